/* Every option of the command line. */
#include "config/options_table.h"

#include "base/limits.h"
#include "config/policy_names.h"

static const char *const policies[] = {POLICY_NAMES, NULL};
static const char *const log_formats[] = {"text", "json", NULL};
static const char *const log_levels[] = {"debug", "verbose", "notice", "warning", "nothing", NULL};

/* clang-format off */
const struct option options_server_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options, node.data_dir),
     .help = "where this node keeps everything; created if missing. Required."},
    {"--config", "FILE", OPTION_TEXT, offsetof(struct options, config),
     .help = "reads options from this file, one on a line and without the dashes, as in\n"
             "redis.conf. With a dash before its name, the file may be missing."},
    {"--check", NULL, OPTION_FLAG, offsetof(struct options, only_checks),
     .help = "checks the options and certificates, prints each value with its source, and\n"
             "exits. It changes nothing, so the node may be running."},
    {"--listen", "HOST:PORT", OPTION_ADDRESSES, offsetof(struct options, listen),
     .fallback = "127.0.0.1:7379",
     .help = "address for clients. Give up to 16, separated by commas or in repeated\n"
             "options. Other nodes report the first one"},
    {"--cluster", "P1,P2,P3", OPTION_TEXT, offsetof(struct options, node.cluster),
     .help = "peer addresses of the initial members (the founders), including this node: up\n"
             "to 16, and the same list on each. Default: a cluster of one."},
    {"--auto-join", NULL, OPTION_FLAG, offsetof(struct options, node.is_auto_join),
     .help = "lets all nodes have the same --cluster, as in containers. An empty DIR founds\n"
             "the cluster only if all founders are new. Otherwise it joins, and replaces the\n"
             "member that had its address. With --join it never founds."},
    {"--await-init", NULL, OPTION_FLAG, offsetof(struct options, node.awaits_init),
     .help = "with --auto-join, new founders wait for `dougong init`. Then lost volumes never\n"
             "lead to a second cluster."},
    {"--join", "HOST:PORT", OPTION_ADDRESSES, offsetof(struct options, join),
     .help = "makes an empty DIR a member of the cluster of this node, named by its address for\n"
             "peers or for clients. Give up to 16. Later starts do not need it"},
    {"--peer", "HOST:PORT", OPTION_TEXT, offsetof(struct options, peer),
     .help = "this node's address for the other nodes; a founder's is in --cluster. Default:\n"
             "the first --listen address, with its port + 10000."},
    {"--listen-peers", "HOST:PORT", OPTION_ADDRESSES, offsetof(struct options, listen_peers),
     .help = "what this node binds for the other nodes instead of --peer, such as\n"
             "0.0.0.0:17379 in a container. Give up to 16"},
    {"--listen-cluster-clients", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen_cluster),
     .help = "address for clients in Cluster mode. Give up to 16. With --port 0 it speaks TLS,\n"
             "or is closed if the next option is given"},
    {"--listen-cluster-clients-tls", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen_cluster_tls),
     .help = "the same with TLS. It needs --tls-port"},
    {"--listen-zookeeper", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen_zookeeper),
     .help = "address for ZooKeeper's clients. Give up to 16. With --port 0 it speaks TLS, or\n"
             "is closed if the next option is given"},
    {"--listen-zookeeper-tls", "HOST:PORT", OPTION_ADDRESSES,
     offsetof(struct options, listen_zookeeper_tls),
     .help = "the same with TLS. It needs --tls-port"},
    {"--zookeeper-user", "NAME", OPTION_TEXT, offsetof(struct options, node.zookeeper_user),
     .help = "the user whose rights those clients have without a login. Default: the default\n"
             "user, while that has no password."},
    {"--zookeeper-min-session-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.zookeeper_timeout_min_ms),
     .min = 100, .max = 86400000, .fallback = "4000", .blocks = true,
     .help = "the shortest timeout that their sessions get. Give all nodes the same"},
    {"--zookeeper-max-session-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.zookeeper_timeout_max_ms),
     .min = 100, .max = 86400000, .fallback = "40000", .blocks = true,
     .help = "the longest one"},
    {"--announce-host", "HOST", OPTION_TEXT, offsetof(struct options, node.announce_host),
     .help = "the host that clients are told for this node. Default: the first that is bound\n"
             "for them, loopback last, or that of --peer in place of 0.0.0.0 or [::]."},
    {"--announce-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_PLAIN]), .min = 1, .max = UINT16_MAX,
     .help = "the port that clients are told instead of that of --listen"},
    {"--announce-tls-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_TLS]), .min = 1, .max = UINT16_MAX,
     .help = "the same for --tls-port"},
    {"--announce-cluster-port", "PORT", OPTION_NUMBER,
     offsetof(struct options, node.announce_ports[ENDPOINT_CLUSTER]), .min = 1, .max = UINT16_MAX,
     .help = "the same for --listen-cluster-clients"},
    {"--announce-cluster-tls-port", "PORT", OPTION_NUMBER,
    
     offsetof(struct options, node.announce_ports[ENDPOINT_CLUSTER_TLS]),
     .min = 1, .max = UINT16_MAX,
     .help = "the same for --listen-cluster-clients-tls"},
    {"--zone", "NAME", OPTION_TEXT, offsetof(struct options, node.zone),
     .help = "the rack or data centre of this node. Copies of a key avoid sharing one."},
    {"--host", "NAME", OPTION_TEXT, offsetof(struct options, host),
     .help = "the machine of this node. Copies of a key avoid sharing one. Default: the host\n"
             "of its peer address."},
    {"--weight", "W", OPTION_NUMBER, offsetof(struct options, node.weight),
     .min = 1, .max = LIMIT_WEIGHT, .fallback = "1",
     .help = "this node's share of the replicas, relative to the other nodes' weights"},
    {"--sentinel-masters", "NAME,...", OPTION_TEXT, offsetof(struct options, node.sentinel_masters),
     .help = "the names that SENTINEL MASTERS lists, in which redis-py looks for its own. Other\n"
             "clients may use any name. With this option, patterns like * also get the events\n"
             "of Sentinel. Default: mymaster."},
    {"--await-restore", NULL, OPTION_FLAG, offsetof(struct options, node.awaits_restore),
     .help = "keeps a new cluster closed to clients until a restore or an import has ended.\n"
             "Give it to all founders. It has no effect once the cluster has been written to."},
    {"--down-out", "TIME", OPTION_DURATION, offsetof(struct options, node.down_out_ms),
     .min = 2000, .max = 720u * 3600000u, .fallback = "5m",
     .help = "how long a node may be absent before its copies are made anew on others, with s,\n"
             "m or h. Give all nodes the same"},
    {"--spread-after", "TIME", OPTION_DURATION, offsetof(struct options, node.spread_after_ms),
     .min = 2000, .max = 720u * 3600000u, .fallback = "5s",
     .help = "how long no node may come or go before the leaders of several groups are spread.\n"
             "Load moves leaders after 3 times as long, and copies after 120 times. Give all\n"
             "nodes the same"},
    {"--groups", "G", OPTION_NUMBER, offsetof(struct options, node.groups),
     .min = 1, .max = LIMIT_GROUPS,
     .help = "groups that share the keys when the cluster is founded, the same on each founder.\n"
             "They do not split unasked. Default: 1, or 16 with more than five founders"},
    {"--split", "WHEN", OPTION_TEXT, offsetof(struct options, split),
     .help = "off on any node: no group of the cluster splits by itself. on: they do so even\n"
             "if it was founded with --groups. Default: they do unless it was."},
    {"--split-after", "TIME", OPTION_DURATION, offsetof(struct options, node.split_after_ms),
     .min = 100, .max = 720u * 3600000u, .fallback = "20s",
     .help = "how long after the last join groups split, from six nodes on. Space and load\n"
             "split them after 30 times as long. Give all nodes the same"},
    {"--request-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.request_timeout_ms),
     .min = 100, .max = 3600000, .fallback = "5000",
     .help = "how long a command may wait for a leader before an error answers it"},
    {"--busy-reply-threshold", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.script_time_ms),
     .min = 1, .max = 86400000, .blocks = true,
     .help = "how long a script may run (default: half of --request-timeout)"},
    {"--election-timeout", "MS", OPTION_MILLISECONDS,
     offsetof(struct options, node.election_timeout_ms),
     .min = 50, .max = 60000, .fallback = "300",
     .help = "how long a leader may be silent before the others elect one"},
    {"--io-threads", "N", OPTION_NUMBER, offsetof(struct options, io_threads),
     .min = 1, .max = OPTIONS_IO_THREADS_MAX,
     .help = "threads that read, write and encrypt for clients under load. As in Redis, the\n"
             "main thread counts. At most 16 are used. Default: three quarters of the usable\n"
             "cores, up to 6"},
    {"--io-threads-always-active", NULL, OPTION_FLAG,
     offsetof(struct options, are_io_threads_always_active),
     .help = "uses those threads without load too, which is slower. It is meant for tests."},
    {"--buffer-memory", "SIZE", OPTION_BYTES, offsetof(struct options, node.buffer_memory),
     .min = OPTIONS_BUFFER_MEMORY_MIN,
     .help = "memory for the input, replies and pending writes of all clients. At most 1gb\n"
             "is used. Default: an eighth of the machine's or container's memory."},
    {"--cache-memory", "SIZE", OPTION_BYTES, offsetof(struct options, node.cache_memory),
     .help = "memory for cached data: half for rows, half for blocks of RocksDB's files. At\n"
             "most the machine's or container's memory is used. Default: an eighth of it, at\n"
             "least 64mb."},
    {"--maxmemory", "SIZE", OPTION_BYTES, offsetof(struct options, maxmemory),
     .may_be_zero = true, .fallback = "0",
     .help = "limit for one copy of the whole cluster's data, which may be far above memory;\n"
             "0 for none. Like the next two, it changes the cluster's setting when it differs\n"
             "from this node's last start"},
    {"--maxmemory-policy", "POLICY", OPTION_CHOICE, offsetof(struct options, maxmemory_policy),
     .choices = policies, .fallback = "noeviction",
     .help = "what makes room at that limit, or on a filling disk: allkeys-lru, allkeys-lfu,\n"
             "allkeys-random, volatile-lru, volatile-lfu, volatile-random or volatile-ttl.\n"
             "With noeviction, writes are refused"},
    {"--maxmemory-databases", "N,N", OPTION_TEXT, offsetof(struct options, maxmemory_databases),
     .fallback = "all",
     .help = "the databases whose keys that policy may evict, such as 0-3,7"},
    {"--log-size", "SIZE", OPTION_BYTES, offsetof(struct options, log_size),
     .fallback = "256mb",
     .help = "size above which old parts of the log are freed; under load it may grow to\n"
             "four times that. A longer log takes longer to replay at a start. At least 2mb"},
    {"--snapshot-rate", "SIZE", OPTION_BYTES, offsetof(struct options, node.snapshot_rate),
     .fallback = "64mb",
     .help = "most bytes per second that this node sends in snapshots, which fill nodes that\n"
             "are far behind"},
    {"--disk-reserve", "SIZE", OPTION_BYTES, offsetof(struct options, node.disk_reserve),
     .help = "free space on the disk of DIR below which writes are refused. Deletions work\n"
             "down to a quarter of it. Default: 5 % of the disk, between 64mb and 1gb, but\n"
             "at most a quarter of the disk."},
    {"--store", "ENGINE", OPTION_TEXT, offsetof(struct options, store),
     .fallback = OPTIONS_STORE_ROCKS,
     .help = "rocks: data is on disk. mem: all data is in memory, for comparisons and tests;\n"
             "each start rebuilds it from the log, which is never freed"},
    {"--log-format", "FORM", OPTION_CHOICE, offsetof(struct options, log_format),
     .choices = log_formats, .fallback = "text",
     .help = "text, or json for one object on each line of the standard error"},
    {"--loglevel", "LEVEL", OPTION_CHOICE, offsetof(struct options, node.log_level),
     .choices = log_levels, .fallback = "notice",
     .help = "debug or verbose: all log lines. notice: info and above. warning: warnings and\n"
             "errors. nothing: only errors"},
    {"--requirepass", "PASSWORD", OPTION_SECRET, offsetof(struct options, requirepass),
     .help = "the password of the user `default`, at most 512 bytes. Other users of this\n"
             "machine can see it while the node starts, so prefer the next option."},
    {"--requirepass-file", "FILE", OPTION_TEXT, offsetof(struct options, requirepass_file),
     .help = "the same, from the first line of a file."},
    {"--reset-default-user", NULL, OPTION_FLAG, offsetof(struct options, node.resets_default_user),
     .help = "ends a lock-out: turns the cluster's user default on, with this node's password\n"
             "and all rights. Give it for one start of one node."},
    {"--port", "PORT", OPTION_NUMBER, offsetof(struct options, port),
     .max = UINT16_MAX,
     .help = "replaces the port of each --listen address. 0 closes the plain port, and leaves\n"
             "the default of --peer as it is"},
    {"--tls-port", "PORT", OPTION_NUMBER, offsetof(struct options, tls_port),
     .max = UINT16_MAX, .fallback = "0",
     .help = "port for clients with TLS, on each host of --listen; 0 for none"},
    {"--tls-cluster", "WHEN", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLUSTER,
     .help = "yes: other nodes must use TLS, with certificates for their hosts. optional: TLS\n"
             "is used with those that have it, while a cluster switches. Default: no."},
    {"--tls-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CERT_FILE,
     .help = "this node's certificate, followed by any intermediate ones. Like the other\n"
             "files it is in PEM format, and is read again when it changes."},
    {"--tls-key-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_KEY_FILE,
     .help = "the key of that certificate."},
    {"--tls-key-file-pass", "PASSWORD", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_KEY_FILE_PASS,
     .help = "the password of that key, if it is encrypted."},
    {"--tls-ca-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CA_CERT_FILE,
     .help = "the authorities whose certificates clients and other nodes may have."},
    {"--tls-ca-cert-dir", "DIR", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CA_CERT_DIR,
     .help = "more authorities, under the names that `openssl rehash` gives them."},
    {"--tls-auth-clients", "WHEN", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_AUTH_CLIENTS,
     .help = "yes: clients need a certificate. optional: one that they send must be valid. no:\n"
             "none is asked for. Default: yes."},
    {"--tls-client-cert-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLIENT_CERT_FILE,
     .help = "the certificate with which this node calls others. Default: --tls-cert-file."},
    {"--tls-client-key-file", "FILE", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLIENT_KEY_FILE,
     .help = "the key of that certificate."},
    {"--tls-client-key-file-pass", "PASSWORD", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CLIENT_KEY_FILE_PASS,
     .help = "the password of that key, if it is encrypted."},
    {"--tls-protocols", "LIST", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_PROTOCOLS,
     .help = "TLSv1.2 or TLSv1.3. Default: both."},
    {"--tls-ciphers", "LIST", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CIPHERS,
     .help = "ciphers for TLS 1.2, in OpenSSL's syntax. Default: ECDHE+AESGCM:ECDHE+CHACHA20."},
    {"--tls-ciphersuites", "LIST", OPTION_TLS, offsetof(struct options, tls),
     .setting = TLS_CIPHERSUITES,
     .help = "ciphers for TLS 1.3, separated by colons. Default: those of OpenSSL."},
    {"--http", "HOST:PORT", OPTION_TEXT, offsetof(struct options, http),
     .help = "address for the console, /metrics, /healthz and /readyz. With --tls-port it\n"
             "speaks HTTPS. Default: none."},
    {"--http-hosts", "NAME,NAME", OPTION_TEXT, offsetof(struct options, http_hosts),
     .help = "names by which that port may be called, besides IP addresses, localhost, --host\n"
             "and those of the certificate. `*.NAME` stands for all below NAME, and `*` for any."},
    {"--http-auth-clients", "WHEN", OPTION_TEXT, offsetof(struct options, http_auth_clients),
     .help = "yes: --tls-auth-clients holds at that port too, except for probes. no: browsers\n"
             "and Prometheus need no certificate. Default: yes."},
    {"--insecure", NULL, OPTION_FLAG, offsetof(struct options, insecure),
     .help = "allow --listen, --peer and --http beyond loopback without all of these: a password,\n"
             "no plain port for clients there, and --tls-cluster yes."},
    {.name = NULL},
};

const struct option options_init_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options_init, data),
     .help = "the directory of one founder, which runs. Default: DOUGONG_DATA."},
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
    {.name = NULL},
};

const struct option options_local_table[] = {
    {"--data", "DIR", OPTION_TEXT, offsetof(struct options_local, data),
     .help = "node N keeps everything in DIR/N and its log lines in DIR/N.log. Required."},
    {"--nodes", "N", OPTION_NUMBER, offsetof(struct options_local, nodes),
     .min = 1, .max = OPTIONS_INITIAL_MEMBERS_MAX, .fallback = "3",
     .help = "how many nodes"},
    {"--port", "PORT", OPTION_NUMBER, offsetof(struct options_local, port),
     .min = 1, .max = UINT16_MAX - ADDRESS_PEER_PORT_DISTANCE, .fallback = "7379",
     .help = "client port of node 1, on 127.0.0.1 and [::1]; node 2 has the next, and so on.\n"
             "Peer ports are 10000 higher"},
    {"--http-port", "PORT", OPTION_NUMBER, offsetof(struct options_local, http_port),
     .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "port of node 1 for the console and /metrics, and so on; 0 for none. Default: 7879,\n"
             "or with another --port any that are free"},
    {"--cluster-clients-port", "PORT", OPTION_NUMBER,
     offsetof(struct options_local, cluster_clients_port),
     .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "port of node 1 for clients in Cluster mode, and so on. Default: none"},
    {"--zookeeper", NULL, OPTION_FLAG, offsetof(struct options_local, has_zookeeper),
     .help = "also serves ZooKeeper's clients, from port 2181 on, and prints the connect string"},
    {"--zookeeper-port", "PORT", OPTION_NUMBER, offsetof(struct options_local, zookeeper_port),
     .min = 1, .max = UINT16_MAX - OPTIONS_INITIAL_MEMBERS_MAX,
     .help = "the same from this port on"},
    {"--groups", "G", OPTION_NUMBER, offsetof(struct options_local, groups),
     .min = 1, .max = LIMIT_GROUPS,
     .help = "groups that share the keys, as for server"},
    {.name = NULL},
};

const struct option options_cert_table[] = {
    {"--dir", "DIR", OPTION_TEXT, offsetof(struct options_cert, dir),
     .help = "where the files go; created if missing. Required."},
    {"--node", "HOST,HOST", OPTION_TEXTS, offsetof(struct options_cert, nodes),
     .help = "makes HOST.crt and HOST.key for a node with these names and IP addresses. Repeat\n"
             "it for up to 16 nodes."},
    {"--client", "NAME", OPTION_TEXTS, offsetof(struct options_cert, clients),
     .help = "makes NAME.crt and NAME.key for a client. Repeat it for up to 16 clients."},
    {"--days", "N", OPTION_NUMBER, offsetof(struct options_cert, days),
     .min = 1, .max = OPTIONS_CERT_DAYS_MAX, .fallback = "365",
     .help = "how long those certificates are valid, but no longer than the authority"},
    {"--renew", NULL, OPTION_FLAG, offsetof(struct options_cert, renews),
     .help = "gives existing certificates new dates, and keeps their keys and names: those of\n"
             "--node and --client, or else all in DIR"},
    {.name = NULL},
};

/* All verbs that talk to a node have these rows. */
#define CONNECT_OPTIONS(options)                                                                   \
    {"--connect", "HOST:PORT", OPTION_TEXT, offsetof(struct options, access.connect),              \
     .fallback = "127.0.0.1:7379",                                                                 \
     .help = "the node to ask, by its address for clients or by a URL such as\n"                   \
             "rediss://USER:PASSWORD@HOST:PORT. Up to 16, separated by commas, are tried in\n"     \
             "turn"},                                                                              \
    {"--tls", NULL, OPTION_FLAG, offsetof(struct options, access.is_tls),                          \
     .help = "use TLS. The node's certificate must be for the host of --connect."},                \
    {"--cacert", "FILE", OPTION_TLS, offsetof(struct options, access.tls),                         \
     .setting = TLS_CA_CERT_FILE,                                                                  \
     .help = "the authority of that certificate. Default: those of the system."},                  \
    {"--cert", "FILE", OPTION_TLS, offsetof(struct options, access.tls),                           \
     .setting = TLS_CLIENT_CERT_FILE,                                                              \
     .help = "a client's certificate."},                                                           \
    {"--key", "FILE", OPTION_TLS, offsetof(struct options, access.tls),                            \
     .setting = TLS_CLIENT_KEY_FILE,                                                               \
     .help = "its key."},                                                                          \
    {"--user", "NAME", OPTION_TEXT, offsetof(struct options, access.user),                         \
     .help = "the user, if not `default`."},                                                       \
    {"--pass", "PASSWORD", OPTION_SECRET, offsetof(struct options, access.pass),                   \
     .help = "the password. Default: the environment variable DOUGONG_AUTH."},                     \
    {"--pass-file", "FILE", OPTION_TEXT, offsetof(struct options, access.pass_file),               \
     .help = "the same, from the first line of a file."}

static const char force_help[] = "go on even if only two copies are left, both of them needed.";
static const char no_wait_help[] = "return as soon as the cluster has taken the order.";

const struct option options_drain_table[] = {
    CONNECT_OPTIONS(options_order),
    {"--force", NULL, OPTION_FLAG, offsetof(struct options_order, is_forced),
     .help = force_help},
    {"--undo", NULL, OPTION_FLAG, offsetof(struct options_order, is_undone),
     .help = "let the node hold copies and lead again."},
    {"--no-wait", NULL, OPTION_FLAG, offsetof(struct options_order, is_detached),
     .help = no_wait_help},
    {.name = NULL},
};

const struct option options_remove_table[] = {
    CONNECT_OPTIONS(options_order),
    {"--force", NULL, OPTION_FLAG, offsetof(struct options_order, is_forced),
     .help = force_help},
    {"--no-wait", NULL, OPTION_FLAG, offsetof(struct options_order, is_detached),
     .help = no_wait_help},
    {.name = NULL},
};

const struct option options_split_table[] = {
    CONNECT_OPTIONS(options_split),
    {"--no-wait", NULL, OPTION_FLAG, offsetof(struct options_split, is_detached),
     .help = no_wait_help},
    {.name = NULL},
};

const struct option options_ring_table[] = {
    CONNECT_OPTIONS(options_ring),
    {"--add", "HOST:PORT", OPTION_TEXT, offsetof(struct options_ring, add),
     .help = "list what would move if a node joined there."},
    {"--zone", "NAME", OPTION_TEXT, offsetof(struct options_ring, zone),
     .help = "the zone of that node."},
    {"--host", "NAME", OPTION_TEXT, offsetof(struct options_ring, host),
     .help = "the machine of that node. Default: the host of --add."},
    {"--weight", "W", OPTION_NUMBER, offsetof(struct options_ring, weight),
     .min = 1, .max = LIMIT_WEIGHT, .fallback = "1",
     .help = "the weight of that node"},
    {"--remove", "NODE", OPTION_TEXT, offsetof(struct options_ring, remove),
     .help = "list what would move if this node were removed."},
    {"--svg", "FILE", OPTION_TEXT, offsetof(struct options_ring, svg),
     .help = "also draw the ring, as it is or as it would be."},
    {"--json", NULL, OPTION_FLAG, offsetof(struct options_ring, is_json),
     .help = "one JSON array instead of a table."},
    {.name = NULL},
};

const struct option options_query_table[] = {
    CONNECT_OPTIONS(options_query),
    {"--json", NULL, OPTION_FLAG, offsetof(struct options_query, is_json),
     .help = "one JSON array or object instead of a table; bytes that are not UTF-8 are\n"
             "written \\u00XX."},
    {"--watch", NULL, OPTION_FLAG, offsetof(struct options_query, is_watching),
     .help = "ask again every second, until Ctrl-C."},
    {.name = NULL},
};

const struct option options_lock_table[] = {
    {"--ttl", "TIME", OPTION_DURATION, offsetof(struct options_lock, ttl_ms),
     .min = OPTIONS_LOCK_TTL_MS_MIN, .max = LIMIT_LEASE_MS, .fallback = "30s", .blocks = true,
     .help = "the lease, which is renewed while the command runs. Others wait this long for a\n"
             "holder that has died"},
    {"--wait", "TIME", OPTION_DURATION, offsetof(struct options_lock, wait_ms),
     .max = LIMIT_LEASE_MS,
     .help = "how long to wait for the lock; 0 for not at all. Default: for ever."},
    {"--shared", NULL, OPTION_FLAG, offsetof(struct options_lock, is_shared),
     .help = "hold it together with others that say so."},
    CONNECT_OPTIONS(options_lock),
    {.name = NULL},
};

static const char encrypt_help[] =
    "encrypts and authenticates the backup with the secret in this file.";
static const char decrypt_help[] = "the secret with which the backups were encrypted.";

const struct option options_backup_table[] = {
    {"--since", "FILE", OPTION_TEXT, offsetof(struct options_backup, since),
     .help = "leave out the values that have not changed since this earlier backup."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_backup, key_file),
     .help = encrypt_help},
    {"--verify", NULL, OPTION_FLAG, offsetof(struct options_backup, verifies),
     .help = "check one or more existing backups instead, without a cluster."},
    CONNECT_OPTIONS(options_backup),
    {.name = NULL},
};

const struct option options_restore_table[] = {
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_restore, key_file),
     .help = decrypt_help},
    {"--token-floor", "N", OPTION_COUNTER, offsetof(struct options_restore, token_floor),
     .help = "all new fencing tokens and versions are above this number. It is needed only if\n"
             "the old cluster's clocks were ahead of the new one's."},
    {"--lock-delay", "TIME", OPTION_DURATION, offsetof(struct options_restore, lock_delay_ms),
     .max = LIMIT_LEASE_MS, .fallback = "30s", .blocks = true,
     .help = "how long no named lock is granted and no ZooKeeper session begins afterwards,\n"
             "so that the leases of the old cluster can lapse. Without FILE it shortens the delay\n"
             "that is in force, and 0 lifts it"},
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_restore, accepts_loss),
     .help = "go on even if a rescued backup lacks some slots."},
    {"--keep-settings", NULL, OPTION_FLAG, offsetof(struct options_restore, keeps_settings),
     .help = "leave the cluster its own settings, such as maxmemory, instead of the backup's."},
    {"--catalog-from", "FILE", OPTION_TEXT, offsetof(struct options_restore, catalog_from),
     .help = "which of the files gives the users, functions and scripts. Default: the one\n"
             "with their newest state."},
    {"--abort", NULL, OPTION_FLAG, offsetof(struct options_restore, aborts),
     .help = "give up an unfinished restore or import, and delete what it wrote. No FILE."},
    {"--open", NULL, OPTION_FLAG, offsetof(struct options_restore, opens),
     .help = "open a cluster that was started with --await-restore, and leave it empty. No FILE."},
    CONNECT_OPTIONS(options_restore),
    {.name = NULL},
};

const struct option options_rescue_table[] = {
    {"--data", "DIR", OPTION_PATHS, offsetof(struct options_rescue, data),
     .help = "the directory of a stopped node, or a copy of it. Repeat it for each survivor.\n"
             "Required."},
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_rescue, accepts_loss),
     .help = "accept that writes which only the lost nodes had are missing. Required."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_rescue, key_file),
     .help = encrypt_help},
    {"--work-dir", "DIR", OPTION_TEXT, offsetof(struct options_rescue, work_dir),
     .help = "where temporary files go. Default: beside FILE, or for a pipe in $TMPDIR or\n"
             "/var/tmp."},
    {.name = NULL},
};

const struct option options_import_table[] = {
    {"--skip", NULL, OPTION_FLAG, offsetof(struct options_import, skips),
     .help = "leave out what cannot be stored, instead of stopping."},
    {"--follow", "HOST:PORT", OPTION_TEXT, offsetof(struct options_import, follow),
     .help = "instead of reading files, follow this running Redis as a replica. A URL such as\n"
             "rediss://USER:PASSWORD@HOST:PORT works too."},
    {"--switch", NULL, OPTION_FLAG, offsetof(struct options_import, switches),
     .help = "pause the writes of that source, take the last of them, and open the cluster."},
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_import, accepts_loss),
     .help = "with --switch: if the source is dead or has lost its data, open the copy as it is."},
    {"--replace", NULL, OPTION_FLAG, offsetof(struct options_import, replaces),
     .help = "let a source that has restarted, or another one, overwrite the copy once, even if\n"
             "it is empty."},
    {"--zookeeper", "HOST:PORT", OPTION_TEXT, offsetof(struct options_import, zookeeper),
     .help = "instead, copy the tree of this ZooKeeper, whose clients must be stopped. Several\n"
             "servers may be listed with commas. The cluster may have keys, but no znodes."},
    {"--source-tls", NULL, OPTION_FLAG, offsetof(struct options_import, source.is_tls),
     .help = "use TLS with the source."},
    {"--source-cacert", "FILE", OPTION_TLS, offsetof(struct options_import, source.tls),
     .setting = TLS_CA_CERT_FILE,
     .help = "the authority of the source's certificate. Default: those of the system."},
    {"--source-cert", "FILE", OPTION_TLS, offsetof(struct options_import, source.tls),
     .setting = TLS_CLIENT_CERT_FILE,
     .help = "a client's certificate for the source."},
    {"--source-key", "FILE", OPTION_TLS, offsetof(struct options_import, source.tls),
     .setting = TLS_CLIENT_KEY_FILE,
     .help = "its key."},
    {"--source-user", "NAME", OPTION_TEXT, offsetof(struct options_import, source.user),
     .help = "the user at the source, if not `default`. For ZooKeeper, that of a digest."},
    {"--source-pass", "PASSWORD", OPTION_SECRET, offsetof(struct options_import, source.pass),
     .help = "its password. Default: the environment variable " OPTIONS_SOURCE_AUTH_VARIABLE "."},
    {"--source-pass-file", "FILE", OPTION_TEXT, offsetof(struct options_import, source.pass_file),
     .help = "the same, from the first line of a file."},
    CONNECT_OPTIONS(options_import),
    {.name = NULL},
};

const struct option options_export_table[] = {
    {"--field-expiry", "FORM", OPTION_TEXT, offsetof(struct options_export, field_expiry),
     .help = "how to write fields of hashes that expire, if there are any: `redis` for Redis 7.4\n"
             "and later, `valkey` for Valkey 9 and later, or `drop` for older ones, where the\n"
             "fields then stay for good. Default: redis."},
    {"--new-listpacks", NULL, OPTION_FLAG, offsetof(struct options_export, has_new_listpacks),
     .help = "write streams for Redis 8.8, Valkey 9.1 and later. The export says if that matters."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_export, key_file),
     .help = decrypt_help},
    {.name = NULL},
};
/* clang-format on */
