/* The options of the server, and of the verbs that set nodes up. */
#include "base/config/options_table.h"

#include "base/config/policy_names.h"
#include "base/limits.h"

static const char *const policies[] = {POLICY_NAMES, NULL};
static const char *const client_orders[] = {"strict", "key", NULL};
static const char *const log_formats[] = {"text", "json", NULL};
static const char *const log_levels[] = {"debug", "verbose", "notice", "warning", "nothing", NULL};

/* clang-format off */
const struct option options_server_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options, node.data_dir),
     .topic = OPTION_TOPIC_START,
     .help = "the directory in which this node keeps everything. It is created if it is\n"
             "missing. Required."},
    {"--config", "FILE", OPTION_TEXT, offsetof(struct options, config),
     .topic = OPTION_TOPIC_START,
     .help = "reads options from this file, one on a line and without the dashes, as in\n"
             "redis.conf. With a dash before its name, the file may be missing."},
    {"--check", NULL, OPTION_FLAG, offsetof(struct options, only_checks),
     .topic = OPTION_TOPIC_START,
     .help = "checks the options and certificates, prints each value with its source, and\n"
             "exits. It changes nothing, so the node may be running."},
    {"--listen", "HOST:PORT", OPTION_ADDRESSES, offsetof(struct options, listen[LISTEN_PLAIN]),
     .fallback = "127.0.0.1:7379",
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "address for clients. Give up to 16, separated by commas or in repeated options.\n"
             "Clients are told the first one that is not loopback"},
    {"--cluster", "P1,P2,P3", OPTION_TEXT, offsetof(struct options, node.cluster),
     .topic = OPTION_TOPIC_CLUSTER,
     .help = "peer addresses of the initial members (the founders), including this node: up\n"
             "to 16, and the same list on each. Default: a cluster of one."},
    {"--auto-join", NULL, OPTION_FLAG, offsetof(struct options, node.is_auto_join),
     .topic = OPTION_TOPIC_CLUSTER,
     .help = "lets all nodes have the same --cluster, as in containers. An empty DIR founds\n"
             "the cluster only if all founders are new. Otherwise it joins, and replaces the\n"
             "member that had its address. With --join it never founds."},
    {"--await-init", NULL, OPTION_FLAG, offsetof(struct options, node.awaits_init),
     .topic = OPTION_TOPIC_CLUSTER,
     .help = "with --auto-join, makes new founders wait for `dougong init`. Then lost volumes\n"
             "never lead to a second cluster."},
    {"--rejoin", NULL, OPTION_FLAG, offsetof(struct options, node.rejoins),
     .topic = OPTION_TOPIC_CLUSTER,
     .help = "with --auto-join, lets a node that was removed start again. It moves its data to\n"
             "DIR/replaced.N, and joins as a new node. With --nodes it has no effect."},
    {"--join", "HOST:PORT", OPTION_ADDRESSES, offsetof(struct options, join),
     .topic = OPTION_TOPIC_CLUSTER,
     .help = "makes an empty DIR a member of the cluster of the node at this address, which\n"
             "may be its address for peers or for clients. Give up to 16. Later starts do not\n"
             "need the option."},
    {"--peer", "HOST:PORT", OPTION_TEXT, offsetof(struct options, peer),
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "this node's address for the other nodes; a founder's is in --cluster. Default:\n"
             "the first --listen address, with its port + 10000."},
    {"--listen-peers", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_PEERS]),
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "the address that this node binds for the other nodes instead of --peer, such as\n"
             "0.0.0.0:17379 in a container. Give up to 16."},
    {"--listen-cluster-clients", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_CLUSTER]),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "address for clients in Cluster mode. Give up to 16. With --port 0 it speaks TLS,\n"
             "or is closed if --listen-cluster-clients-tls is given."},
    {"--listen-cluster-clients-tls", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_CLUSTER_TLS]),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "address for clients in Cluster mode that use TLS. It needs --tls-port."},
    {"--listen-zookeeper", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_ZOOKEEPER]),
     .topic = OPTION_TOPIC_ZOOKEEPER,
     .help = "address for ZooKeeper's clients. Give up to 16. With --port 0 it speaks TLS, or\n"
             "is closed if --listen-zookeeper-tls is given."},
    {"--listen-zookeeper-tls", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_ZOOKEEPER_TLS]),
     .topic = OPTION_TOPIC_ZOOKEEPER,
     .help = "address for ZooKeeper's clients that use TLS. It needs --tls-port."},
    {"--zookeeper-user", "NAME", OPTION_TEXT, offsetof(struct options, node.zookeeper_user),
     .topic = OPTION_TOPIC_ZOOKEEPER,
     .help = "the user whose rights ZooKeeper's clients have without a login. Default: the\n"
             "default user, while that has no password."},
    {"--zookeeper-min-session-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.zookeeper_timeout_min_ms),
     .min = 100, .max = 86400000, .fallback = "4000", .blocks = true,
     .topic = OPTION_TOPIC_ZOOKEEPER,
     .help = "the shortest timeout that a ZooKeeper session gets. Give all nodes the same"},
    {"--zookeeper-max-session-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.zookeeper_timeout_max_ms),
     .min = 100, .max = 86400000, .fallback = "40000", .blocks = true,
     .topic = OPTION_TOPIC_ZOOKEEPER,
     .help = "the longest timeout that a ZooKeeper session gets"},
    {"--zookeeper-max-buffer", "SIZE", OPTION_BYTES,
     offsetof(struct options, node.zookeeper_packet_bytes_max),
     .min = KIB, .max = LIMIT_ZOOKEEPER_BUFFER_BYTES,
     .topic = OPTION_TOPIC_ZOOKEEPER,
     .help = "the longest request of a ZooKeeper client, and so the largest znode, like\n"
             "jute.maxbuffer. Give 1kb to 64mb. Default: one byte less than 1mb."},
    {"--announce-host", "HOST", OPTION_TEXT, offsetof(struct options, node.announce_host),
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "the host that clients are told for this node. Default: the first host that is\n"
             "bound for clients, loopback last, or that of --peer in place of 0.0.0.0 or [::]."},
    {"--announce-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_PLAIN]), .min = 1, .max = UINT16_MAX,
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "the port that clients are told instead of that of --listen"},
    {"--announce-tls-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_TLS]), .min = 1, .max = UINT16_MAX,
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "the port that clients are told instead of --tls-port"},
    {"--announce-cluster-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_CLUSTER]), .min = 1, .max = UINT16_MAX,
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the port that clients are told instead of that of --listen-cluster-clients"},
    {"--announce-cluster-tls-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_CLUSTER_TLS]),
     .min = 1, .max = UINT16_MAX,
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the port that clients are told instead of that of --listen-cluster-clients-tls"},
    {"--zone", "NAME", OPTION_TEXT, offsetof(struct options, node.zone),
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "the rack or data centre of this node. Copies of a key avoid sharing one."},
    {"--host", "NAME", OPTION_TEXT, offsetof(struct options, host),
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "the machine of this node. Copies of a key avoid sharing one. Default: the host\n"
             "of its peer address."},
    {"--copies", "N", OPTION_TEXT, offsetof(struct options, copies),
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "voters of each group: 3, or 5 so that any two nodes may fail. It changes the\n"
             "cluster's setting when it differs from this node's last start. Default: what the\n"
             "cluster has, which is 3 at first."},
    {"--weight", "W", OPTION_NUMBER, offsetof(struct options, node.weight),
     .min = 1, .max = LIMIT_WEIGHT, .fallback = "1",
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "this node's share of the replicas, relative to the other nodes' weights"},
    {"--non-voting", NULL, OPTION_FLAG, offsetof(struct options, node.is_non_voting),
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "hold copies for reads, but never vote or lead, so that no write waits for this\n"
             "node. A node that has votes gives them up once enough others can vote."},
    {"--listen-sentinel", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_SENTINEL]),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "address that is only a Sentinel, and reaches no data. Give up to 16. With\n"
             "--port 0 it speaks TLS, or is closed if --listen-sentinel-tls is given."},
    {"--listen-sentinel-tls", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen[LISTEN_SENTINEL_TLS]),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "address that is only a Sentinel, for clients that use TLS. It needs --tls-port."},
    {"--announce-sentinel-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_SENTINEL]), .min = 1, .max = UINT16_MAX,
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the port that clients are told instead of that of --listen-sentinel"},
    {"--announce-sentinel-tls-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_SENTINEL_TLS]),
     .min = 1, .max = UINT16_MAX,
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the port that clients are told instead of that of --listen-sentinel-tls"},
    {"--sentinel-requirepass", "PASSWORD", OPTION_SECRET,
     offsetof(struct options, sentinel_requirepass),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the password of the Sentinel port. Give all nodes the same. Default: none, even\n"
             "if the cluster has one."},
    {"--sentinel-requirepass-file", "FILE", OPTION_TEXT,
     offsetof(struct options, sentinel_requirepass_file),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "reads the password of the Sentinel port from the first line of a file."},
    {"--sentinel-maxclients", "N", OPTION_NUMBER,
     offsetof(struct options, node.sentinel_max_clients),
     .min = 1, .max = LIMIT_CONNECTIONS, .fallback = "4096",
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the most connections to a node's Sentinel port, which --maxclients does not\n"
             "count. They get at most a quarter of the open files"},
    {"--sentinel-masters", "NAME,...", OPTION_TEXT, offsetof(struct options, node.sentinel_masters),
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the names that SENTINEL MASTERS lists, in which redis-py looks for its own. Other\n"
             "clients may use any name. With this option, patterns like * also get the events\n"
             "of Sentinel. Default: mymaster."},
    {"--maxclients", "N", OPTION_NUMBER, offsetof(struct options, node.max_clients),
     .min = 1, .max = LIMIT_CONNECTIONS, .fallback = "10000",
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "the most connections of clients to a server. It is lowered, with a warning, if\n"
             "`ulimit -Hn` allows too few open files"},
    {"--client-order", "ORDER", OPTION_CHOICE, offsetof(struct options, node.client_order),
     .choices = client_orders, .fallback = "strict",
     .topic = OPTION_TOPIC_CLIENTS,
     .help = "which pipelined commands keep their order, unless a connection or its user\n"
             "chooses: all with strict, or with key those on the same key or hash tag"},
    {"--await-restore", NULL, OPTION_FLAG, offsetof(struct options, node.awaits_restore),
     .topic = OPTION_TOPIC_CLUSTER,
     .help = "keeps a new cluster closed to clients until a restore or an import has ended.\n"
             "Give it to all founders. It has no effect once the cluster has been written to."},
    {"--down-out", "TIME", OPTION_DURATION, offsetof(struct options, node.down_out_ms),
     .min = 2000, .max = 720u * 3600000u, .fallback = "5m",
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "how long a node may be absent before its copies are made anew on other nodes.\n"
             "Give all nodes the same"},
    {"--scrub-interval", "TIME", OPTION_DURATION, offsetof(struct options, node.scrub_interval_ms),
     .min = 0, .max = 720u * 3600000u, .fallback = "24h",
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "how long after the last time the replicas of a group are read and compared again.\n"
             "With 0, only `dougong verify` does that. Give all nodes the same"},
    {"--spread-after", "TIME", OPTION_DURATION, offsetof(struct options, node.spread_after_ms),
     .min = 2000, .max = 720u * 3600000u, .fallback = "5s",
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "how long no node may join or leave before the leaders of the groups are spread\n"
             "over the nodes. Uneven load moves leaders after 3 times as long, and copies\n"
             "after 120 times as long. Give all nodes the same"},
    {"--groups", "G", OPTION_NUMBER, offsetof(struct options, node.groups),
     .min = 1, .max = LIMIT_GROUPS,
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "how many groups share the keys when the cluster is founded. Give each founder\n"
             "the same. With this option, groups split by themselves only under --split on.\n"
             "Default: 1, or 16 with more than five founders"},
    {"--split", "WHEN", OPTION_TEXT, offsetof(struct options, split),
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "whether groups split by themselves. With off on any node, no group of the\n"
             "cluster does. With on, they do even if the cluster was founded with --groups.\n"
             "Default: groups split, unless the cluster was founded with --groups."},
    {"--split-after", "TIME", OPTION_DURATION, offsetof(struct options, node.split_after_ms),
     .min = 100, .max = 720u * 3600000u, .fallback = "20s",
     .topic = OPTION_TOPIC_PLACEMENT,
     .help = "how long after the last join a cluster of six or more nodes splits its groups.\n"
             "Splits for space or load wait 30 times as long. Give all nodes the same"},
    {"--request-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.request_timeout_ms),
     .min = 100, .max = 3600000, .fallback = "5000",
     .topic = OPTION_TOPIC_TIMEOUTS,
     .help = "how long a command may wait for a leader before an error answers it. The\n"
             "default grows to 25 round trips. Unless it is set lower, commands wait up to\n"
             "two minutes while links between nodes are full"},
    {"--busy-reply-threshold", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.script_time_ms),
     .max = 86400000, .blocks = true,
     .topic = OPTION_TOPIC_TIMEOUTS,
     .help = "how long a script may run; 0 for no limit. The scripts of one MULTI share this\n"
             "time. Default: half of --request-timeout"},
    {"--election-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.election_timeout_ms),
     .min = 50, .max = 60000, .fallback = "300",
     .topic = OPTION_TOPIC_TIMEOUTS,
     .help = "how long a leader may be silent before the others elect one"},
    {"--nodes", "N", OPTION_TEXT, offsetof(struct options, nodes),
     .fallback = "1",
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "how many nodes this server runs: up to 32, or auto for one for every four cores.\n"
             "They share DIR, memory, threads and ports, but each one's ports for peers and\n"
             "Cluster mode are 16 above the last one's. If N falls, the rest are removed"},
    {"--io-threads", "N", OPTION_NUMBER, offsetof(struct options, io_threads),
     .min = 1, .max = OPTIONS_IO_THREADS_MAX,
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "threads that read, write and encrypt for clients under load. As in Redis, the\n"
             "main thread counts. At most 16 are used. Default: three quarters of the usable\n"
             "cores, up to 6"},
    {"--io-threads-always-active", NULL, OPTION_FLAG,
     offsetof(struct options, are_io_threads_always_active),
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "uses the threads of --io-threads without load too, which is slower. It is meant\n"
             "for tests."},
    {"--memory-limit", "SIZE", OPTION_BYTES, offsetof(struct options, node.memory_limit),
     .min = 64u * MIB,
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "the memory that the server may use, which should be at least 256mb for each node.\n"
             "Up to 7gb, requests that would not fit are refused. Default: the limit of\n"
             "the container or service, if there is one."},
    {"--buffer-memory", "SIZE", OPTION_BYTES, offsetof(struct options, node.buffer_memory),
     .min = OPTIONS_BUFFER_MEMORY_MIN,
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "memory for the input, replies and pending writes of all clients. Give at least\n"
             "4kb; at most 1gb is used. Default: an eighth of the machine's memory, or of\n"
             "--memory-limit."},
    {"--cache-memory", "SIZE", OPTION_BYTES, offsetof(struct options, node.cache_memory),
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "memory for cached rows, and for RocksDB's memtables, filters and indexes. At\n"
             "most the machine's or container's memory is used. Default: an eighth of\n"
             "the machine's memory or of --memory-limit, and at least 32mb; of what a\n"
             "dedicated server has beyond 8gb, 56 %."},
    {"--maxmemory", "SIZE", OPTION_BYTES, offsetof(struct options, maxmemory),
     .may_be_zero = true, .fallback = "0",
     .topic = OPTION_TOPIC_EVICTION,
     .help = "limit for one copy of the whole cluster's data, which may be far above memory; 0\n"
             "for none. Like the other two maxmemory options, it changes the cluster's setting\n"
             "when it differs from this node's last start. In a file, as in CONFIG SET, 2g is\n"
             "2,000,000,000 bytes; 2gb is 2 GiB everywhere"},
    {"--maxmemory-policy", "POLICY", OPTION_CHOICE, offsetof(struct options, maxmemory_policy),
     .choices = policies, .fallback = "noeviction",
     .topic = OPTION_TOPIC_EVICTION,
     .help = "which keys are evicted at --maxmemory, or on a filling disk: allkeys-lru,\n"
             "allkeys-lfu, allkeys-random, volatile-lru, volatile-lfu, volatile-random or\n"
             "volatile-ttl. With noeviction, writes are refused"},
    {"--maxmemory-databases", "N,N", OPTION_TEXT, offsetof(struct options, maxmemory_databases),
     .fallback = "all",
     .topic = OPTION_TOPIC_EVICTION,
     .help = "the databases whose keys may be evicted, such as 0-3,7"},
    {"--history-time", "TIME", OPTION_DURATION, offsetof(struct options, history_ms),
     .max = LIMIT_HISTORY_MS, .fallback = "0", .topic = OPTION_TOPIC_HISTORY,
     .help = "how long changes are kept for the change feed and for deltas; 0 for no history.\n"
             "Like the other two, it changes the cluster's setting when it differs from this\n"
             "node's last start"},
    {"--history-size", "SIZE", OPTION_BYTES, offsetof(struct options, history_size),
     .min = KIB, .fallback = "1gb", .topic = OPTION_TOPIC_HISTORY,
     .help = "limit for one copy of the history, whose oldest changes go first. A change\n"
             "takes 11 bytes and its key. It does not count towards --maxmemory"},
    {"--history-value-bytes", "SIZE", OPTION_BYTES, offsetof(struct options, history_value_bytes),
     .may_be_zero = true, .max = LIMIT_HISTORY_VALUE_BYTES, .fallback = "0",
     .topic = OPTION_TOPIC_HISTORY,
     .help = "the change feed has the strings and JSON documents up to this size; 0 for none"},
    {"--log-size", "SIZE", OPTION_BYTES, offsetof(struct options, log_size),
     .fallback = "256mb",
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "size above which old parts of the log are freed; under load it may grow to four\n"
             "times that. A longer log takes longer to replay at a start. Give at least 2mb"},
    {"--snapshot-rate", "SIZE", OPTION_BYTES, offsetof(struct options, node.snapshot_rate),
     .fallback = "64mb",
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "most bytes per second that this node sends in snapshots, which fill nodes that\n"
             "are far behind"},
    {"--disk-reserve", "SIZE", OPTION_BYTES, offsetof(struct options, node.disk_reserve),
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "free space on the disk of DIR below which writes are refused. Deletions work\n"
             "down to a quarter of it. Default: 5 % of the disk, between 64mb and 1gb, but\n"
             "at most a quarter of the disk."},
    {"--store", "ENGINE", OPTION_TEXT, offsetof(struct options, store),
     .fallback = OPTIONS_STORE_ROCKS,
     .topic = OPTION_TOPIC_RESOURCES,
     .help = "where the data is kept. With rocks it is on disk. With mem, which is meant for\n"
             "comparisons and tests, it is all in memory, and each start rebuilds it from the\n"
             "log, which is never freed"},
    {"--log-format", "FORM", OPTION_CHOICE, offsetof(struct options, log_format),
     .choices = log_formats, .fallback = "text",
     .topic = OPTION_TOPIC_MONITORING,
     .help = "the form of the log lines on the standard error: text, or json for one object on\n"
             "each line"},
    {"--loglevel", "LEVEL", OPTION_CHOICE, offsetof(struct options, node.log_level),
     .choices = log_levels, .fallback = "notice",
     .topic = OPTION_TOPIC_MONITORING,
     .help = "which lines are logged: all with debug or verbose, info and above with notice,\n"
             "warnings and errors with warning, and only errors with nothing"},
    {"--audit-log", "FILE", OPTION_TEXT, offsetof(struct options, audit_log),
     .topic = OPTION_TOPIC_MONITORING,
     .help = "appends a line of JSON to this file for each login, refusal and administrative\n"
             "command, whatever --loglevel says. SIGHUP opens the file anew."},
    {"--requirepass", "PASSWORD", OPTION_SECRET, offsetof(struct options, requirepass),
     .topic = OPTION_TOPIC_ACCESS,
     .help = "the password of the user `default`, at most 512 bytes. Other users of this\n"
             "machine can see it while the node starts, so prefer --requirepass-file."},
    {"--requirepass-file", "FILE", OPTION_TEXT, offsetof(struct options, requirepass_file),
     .topic = OPTION_TOPIC_ACCESS,
     .help = "reads the password of the user `default` from the first line of a file."},
    {"--data-key-file", "FILE", OPTION_TEXT, offsetof(struct options, data_key.file),
     .topic = OPTION_TOPIC_ACCESS,
     .help = "encrypts a new data directory under the key in this file, which each later\n"
             "start needs. Keep it on another disk. `openssl rand -hex 32` prints a good one."},
    {"--data-key-command", "COMMAND", OPTION_TEXT, offsetof(struct options, data_key.command),
     .topic = OPTION_TOPIC_ACCESS,
     .help = "a shell command that prints the key of the data directory. It runs at each\n"
             "start, twice at the first, and has 60 s unless that is at a terminal. Later it\n"
             "runs every 10 minutes and for the doctor, to check that it still does."},
    {"--reset-default-user", NULL, OPTION_FLAG, offsetof(struct options, node.resets_default_user),
     .topic = OPTION_TOPIC_ACCESS,
     .help = "ends a lock-out: turns the cluster's user default on, with this node's password\n"
             "and all rights. Give it for one start of one node."},
    {"--wrong-password-delay", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.wrong_password_delay_ms),
     .max = LIMIT_GUESS_WAIT_MS, .fallback = "250", .topic = OPTION_TOPIC_ACCESS,
     .help = "after 10 wrong passwords for a user, an address may try one more in this time;\n"
             "0 for no limit"},
    {"--port", "PORT", OPTION_NUMBER, offsetof(struct options, port),
     .max = UINT16_MAX,
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "replaces the port of each --listen address. 0 closes the plain port, and leaves\n"
             "the default of --peer as it is"},
    {"--unixsocket", "FILE", OPTION_TEXT, offsetof(struct options, unix_socket.path),
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "a Unix socket for the clients on this machine. Its directory must exist."},
    {"--unixsocketperm", "MODE", OPTION_TEXT, offsetof(struct options, unixsocketperm),
     .topic = OPTION_TOPIC_ADDRESSES,
     .help = "the permissions of that socket in octal, such as 770. Default: what the umask\n"
             "leaves."},
    {"--tls-port", "PORT", OPTION_NUMBER, offsetof(struct options, tls_port),
     .max = UINT16_MAX, .fallback = "0",
     .topic = OPTION_TOPIC_TLS,
     .help = "port for clients with TLS, on each host of --listen; 0 for none"},
    {"--tls-cluster", "WHEN", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLUSTER,
     .topic = OPTION_TOPIC_TLS,
     .help = "whether nodes use TLS with each other. With yes they must, with certificates for\n"
             "their hosts. With optional, TLS is used with those that have it, while a cluster\n"
             "switches. Default: no."},
    {"--tls-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CERT_FILE,
     .topic = OPTION_TOPIC_TLS,
     .help = "this node's certificate, followed by any intermediate ones. Like the other\n"
             "files it is in PEM format, and is read again when it changes."},
    {"--tls-key-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_KEY_FILE,
     .topic = OPTION_TOPIC_TLS,
     .help = "the key of --tls-cert-file."},
    {"--tls-key-file-pass", "PASSWORD", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_KEY_FILE_PASS,
     .topic = OPTION_TOPIC_TLS,
     .help = "the password of --tls-key-file, if that is encrypted."},
    {"--tls-ca-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CA_CERT_FILE,
     .topic = OPTION_TOPIC_TLS,
     .help = "the authorities whose certificates clients and other nodes may have."},
    {"--tls-ca-cert-dir", "DIR", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CA_CERT_DIR,
     .topic = OPTION_TOPIC_TLS,
     .help = "a directory with more authorities, under the names that `openssl rehash` gives\n"
             "them."},
    {"--tls-auth-clients", "WHEN", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_AUTH_CLIENTS,
     .topic = OPTION_TOPIC_TLS,
     .help = "whether clients need a certificate. With optional, one that they send must be\n"
             "valid. With no, none is asked for. Default: yes."},
    {"--tls-auth-clients-user", "FIELD", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_AUTH_CLIENTS_USER, .topic = OPTION_TOPIC_TLS,
     .help = "logs a client in as the user that its certificate names: by its common name with\n"
             "CN, or by a subject alternative name with URI. Default: off."},
    {"--tls-crl-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CRL_FILE, .topic = OPTION_TOPIC_TLS,
     .help = "lists of revoked certificates (CRLs), of clients and of nodes. Their open\n"
             "connections end too. A list stays in force after its date."},
    {"--tls-peer-ca-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_PEER_CA_CERT_FILE, .topic = OPTION_TOPIC_TLS,
     .help = "the only authorities whose certificates other nodes may have. Default: those of\n"
             "--tls-ca-cert-file and --tls-ca-cert-dir."},
    {"--tls-peer-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_PEER_CERT_FILE, .topic = OPTION_TOPIC_TLS,
     .help = "the certificate that this node shows to other nodes. Default: --tls-cert-file."},
    {"--tls-peer-key-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_PEER_KEY_FILE, .topic = OPTION_TOPIC_TLS,
     .help = "the key of --tls-peer-cert-file."},
    {"--tls-peer-key-file-pass", "PASSWORD", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_PEER_KEY_FILE_PASS, .topic = OPTION_TOPIC_TLS,
     .help = "the password of --tls-peer-key-file, if that is encrypted."},
    {"--tls-client-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLIENT_CERT_FILE,
     .topic = OPTION_TOPIC_TLS,
     .help = "the certificate with which this node calls others. Default: --tls-peer-cert-file."},
    {"--tls-client-key-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLIENT_KEY_FILE,
     .topic = OPTION_TOPIC_TLS,
     .help = "the key of --tls-client-cert-file."},
    {"--tls-client-key-file-pass", "PASSWORD", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLIENT_KEY_FILE_PASS,
     .topic = OPTION_TOPIC_TLS,
     .help = "the password of --tls-client-key-file, if that is encrypted."},
    {"--tls-protocols", "LIST", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_PROTOCOLS,
     .topic = OPTION_TOPIC_TLS,
     .help = "the allowed versions of TLS: TLSv1.2 or TLSv1.3. Default: both."},
    {"--tls-ciphers", "LIST", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CIPHERS,
     .topic = OPTION_TOPIC_TLS,
     .help = "ciphers for TLS 1.2, in OpenSSL's syntax. Default: ECDHE+AESGCM:ECDHE+CHACHA20."},
    {"--tls-ciphersuites", "LIST", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CIPHERSUITES,
     .topic = OPTION_TOPIC_TLS,
     .help = "ciphers for TLS 1.3, separated by colons. Default: those of OpenSSL."},
    {"--http", "HOST:PORT", OPTION_TEXT, offsetof(struct options, http),
     .topic = OPTION_TOPIC_MONITORING,
     .help = "address for the console, /metrics and probes such as /readyz. With --tls-port it\n"
             "speaks HTTPS. Default: none."},
    {"--http-hosts", "NAME,NAME", OPTION_TEXT, offsetof(struct options, http_hosts),
     .topic = OPTION_TOPIC_MONITORING,
     .help = "names by which the HTTP port may be called, besides IP addresses, localhost,\n"
             "and the names of the node, its machine and its certificate. `*.NAME` stands for\n"
             "all below NAME, and `*` for any."},
    {"--http-auth-clients", "WHEN", OPTION_TEXT, offsetof(struct options, http_auth_clients),
     .topic = OPTION_TOPIC_MONITORING,
     .help = "whether --tls-auth-clients holds at the HTTP port too, except for probes. With\n"
             "no, browsers and Prometheus need no certificate. Default: yes."},
    {"--insecure", NULL, OPTION_FLAG, offsetof(struct options, insecure),
     .topic = OPTION_TOPIC_ACCESS,
     .help = "allows --listen, --peer and --http beyond loopback although the node is not\n"
             "fully protected. Full protection is a password, no plain port for clients there,\n"
             "and --tls-cluster yes."},
    {.name = NULL},
};

const struct option options_init_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options_init, data),
     .help = "the directory of one founder, which must be running. Default: DOUGONG_DATA."},
    {"--timeout", "TIME", OPTION_DURATION, offsetof(struct options_init, timeout_ms),
     .min = 100, .max = 86400000, .fallback = "2m",
     .help = "how long to wait for all founders"},
    {.name = NULL},
};

const struct option options_rebuild_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options_rebuild, data),
     .help = "the directory of the damaged node, which must not run. Required."},
    {"--keep-data", NULL, OPTION_FLAG, offsetof(struct options_rebuild, keeps_data),
     .help = "move nothing, and have the others accept a directory that has gone back in time.\n"
             "Acknowledged writes may be lost: use it only if no majority has newer data."},
    {"--data-key-file", "FILE", OPTION_TEXT, offsetof(struct options_rebuild, data_key.file),
     .help = "the key of an encrypted directory. Only --keep-data takes it."},
    {"--data-key-command", "COMMAND", OPTION_TEXT,
     offsetof(struct options_rebuild, data_key.command),
     .help = "a shell command that prints that key."},
    {.name = NULL},
};

const struct option options_rekey_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options_rekey, data),
     .help = "the directory of a stopped node. It stands for its siblings too. Required."},
    {"--data-key-file", "FILE", OPTION_TEXT, offsetof(struct options_rekey, data_key.file),
     .help = "the key that the directory has now"},
    {"--data-key-command", "COMMAND", OPTION_TEXT, offsetof(struct options_rekey, data_key.command),
     .help = "a shell command that prints the present key"},
    {"--new-key-file", "FILE", OPTION_TEXT, offsetof(struct options_rekey, new_key.file),
     .help = "the key that the directory is to get"},
    {"--new-key-command", "COMMAND", OPTION_TEXT, offsetof(struct options_rekey, new_key.command),
     .help = "a shell command that fetches the new key. It runs twice, and must print the same."},
    {.name = NULL},
};

const struct option options_local_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options_local, data),
     .help = "node N keeps everything in DIR/N and its log lines in DIR/N.log. Required."},
    {"--data-key-file", "FILE", OPTION_TEXT, offsetof(struct options_local, data_key.file),
     .help = "encrypts the nodes' directories under the key in this file"},
    {"--data-key-command", "COMMAND", OPTION_TEXT, offsetof(struct options_local, data_key.command),
     .help = "a shell command that prints the directories' key. Each node runs it."},
    {"--nodes", "N", OPTION_NUMBER, offsetof(struct options_local, nodes),
     .min = 1, .max = OPTIONS_INITIAL_MEMBERS_MAX, .fallback = "3",
     .help = "how many nodes to run"},
    {"--port", "PORT", OPTION_NUMBER, offsetof(struct options_local, port),
     .min = 1, .max = UINT16_MAX - ADDRESS_PEER_PORT_DISTANCE, .fallback = "7379",
     .help = "client port of node 1, on 127.0.0.1 and [::1]; node 2 has the next, and so on.\n"
             "Peer ports are 10000 higher"},
    {"--http-port", "PORT", OPTION_NUMBER, offsetof(struct options_local, http_port),
     .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "port of node 1 for the console and /metrics; node 2 has the next, and so on. 0\n"
             "opens none. Default: 7879, or any free ports if --port is another"},
    {"--cluster-clients-port", "PORT", OPTION_NUMBER,
     offsetof(struct options_local, cluster_clients_port),
     .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "port of node 1 for clients in Cluster mode; node 2 has the next, and so on.\n"
             "Default: none"},
    {"--sentinel-port", "PORT", OPTION_NUMBER, offsetof(struct options_local, sentinel_port),
     .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "port of node 1 that is only a Sentinel; node 2 has the next, and so on.\n"
             "Default: none"},
    {"--zookeeper", NULL, OPTION_FLAG, offsetof(struct options_local, has_zookeeper),
     .help = "also serves ZooKeeper's clients, from port 2181 on, and prints the connect\n"
             "string."},
    {"--zookeeper-port", "PORT", OPTION_NUMBER, offsetof(struct options_local, zookeeper_port),
     .min = 1, .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "serves ZooKeeper's clients from this port on"},
    {"--zookeeper-max-buffer", "SIZE", OPTION_BYTES,
     offsetof(struct options_local, zookeeper_packet_bytes_max),
     .min = KIB, .max = LIMIT_ZOOKEEPER_BUFFER_BYTES,
     .help = "the longest request of a ZooKeeper client, as for `dougong server`"},
    {"--groups", "G", OPTION_NUMBER, offsetof(struct options_local, groups),
     .min = 1, .max = LIMIT_GROUPS,
     .help = "how many groups share the keys, as for `dougong server`"},
    {"--copies", "N", OPTION_TEXT, offsetof(struct options_local, copies),
     .help = "voters of each group, as for `dougong server`. 5 needs --nodes 5 or more."},
    {.name = NULL},
};

const struct option options_cert_table[] = {
    {"--dir", "DIR", OPTION_TEXT, offsetof(struct options_cert, dir),
     .help = "the directory for the files. It is created if it is missing. Required."},
    {"--node", "HOST,HOST", OPTION_TEXTS, offsetof(struct options_cert, nodes),
     .help = "makes HOST.crt and HOST.key for a node with these names and IP addresses. Repeat\n"
             "it for up to 16 nodes."},
    {"--client", "NAME", OPTION_TEXTS, offsetof(struct options_cert, clients),
     .help = "makes NAME.crt and NAME.key for a client. Repeat it for up to 16 clients."},
    {"--days", "N", OPTION_NUMBER, offsetof(struct options_cert, days),
     .min = 1, .max = OPTIONS_CERT_DAYS_MAX, .fallback = "365",
     .help = "how long the certificates are valid, but no longer than the authority"},
    {"--renew", NULL, OPTION_FLAG, offsetof(struct options_cert, renews),
     .help = "gives existing certificates new dates, and keeps their keys and names. It renews\n"
             "those of --node and --client, or else all in DIR."},
    {"--revoke", "NAME", OPTION_TEXTS, offsetof(struct options_cert, revoked),
     .help = "adds NAME.crt to the list DIR/ca.crl, with the certificates that it was renewed\n"
             "from. Repeat it for up to 16 clients and nodes."},
    {"--crl", NULL, OPTION_FLAG, offsetof(struct options_cert, writes_crl),
     .help = "writes DIR/ca.crl even if nothing is revoked, so that nodes can start with it."},
    {.name = NULL},
};
/* clang-format on */
