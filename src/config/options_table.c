/* Every option of the command line. */
#include "config/options_table.h"

#include "base/limits.h"

#define TLS_OPTION(name_, value_, setting_, help_)                                                 \
    {                                                                                              \
        .name = (name_), .value = (value_), .type = OPTION_TLS, .setting = (setting_),             \
        .offset = offsetof(struct options, tls), .help = (help_),                                  \
    }

const struct option options_server_table[] = {
    {
        .name = "--data",
        .value = "DIR",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options, data),
        .help = "where this node keeps everything; created if missing. Required.",
    },
    {
        .name = "--listen",
        .value = "HOST:PORT",
        .type = OPTION_ADDRESSES,
        .fallback = "127.0.0.1:7379",
        .offset = offsetof(struct options, listen),
        .help = "address for clients. Give up to 16, separated by commas or in repeated\n"
                "options. Other nodes report the first one",
    },
    {
        .name = "--cluster",
        .value = "P1,P2,P3",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options, cluster),
        .help = "peer addresses of the initial members (the founders), including this node: up\n"
                "to 16, and the same list on each. Default: a cluster of one.",
    },
    {
        .name = "--join",
        .value = "HOST:PORT",
        .type = OPTION_ADDRESSES,
        .offset = offsetof(struct options, join),
        .help =
            "makes an empty DIR a member of the cluster of this node, named by its address for\n"
            "peers or for clients. Give up to 16. Later starts do not need it",
    },
    {
        .name = "--peer",
        .value = "HOST:PORT",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options, peer),
        .help = "this node's address for the other nodes; a founder's is in --cluster. Default:\n"
                "the first --listen address, with its port + 10000.",
    },
    {
        .name = "--zone",
        .value = "NAME",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options, zone),
        .help = "the rack or data centre of this node. Copies of a key avoid sharing one.",
    },
    {
        .name = "--host",
        .value = "NAME",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options, host),
        .help = "the machine of this node. Copies of a key avoid sharing one. Default: the host\n"
                "of its peer address.",
    },
    {
        .name = "--weight",
        .value = "W",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = LIMIT_WEIGHT,
        .fallback = "1",
        .offset = offsetof(struct options, weight),
        .help = "this node's share of the replicas, relative to the other nodes' weights",
    },
    {
        .name = "--down-out",
        .value = "TIME",
        .type = OPTION_DURATION,
        .min = 2000,
        .max = 720u * 3600000u,
        .fallback = "5m",
        .offset = offsetof(struct options, down_out_ms),
        .help = "how long a node may be absent before its copies are made anew on others, with s,\n"
                "m or h. Give all nodes the same",
    },
    {
        .name = "--spread-after",
        .value = "TIME",
        .type = OPTION_DURATION,
        .min = 2000,
        .max = 720u * 3600000u,
        .fallback = "5s",
        .offset = offsetof(struct options, spread_after_ms),
        .help = "how long no node may come or go before the leaders of several groups are spread.\n"
                "Load moves leaders after 3 times as long, and copies after 120 times. Give all\n"
                "nodes the same",
    },
    {
        .name = "--groups",
        .value = "G",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = LIMIT_GROUPS,
        .offset = offsetof(struct options, groups),
        .help = "groups that share the keys; set when the cluster is founded, the same on each\n"
                "node. Default: 1, or 16 with more than five founders",
    },
    {
        .name = "--request-timeout",
        .value = "MS",
        .type = OPTION_MILLISECONDS,
        .min = 100,
        .max = 3600000,
        .fallback = "5000",
        .offset = offsetof(struct options, request_timeout_ms),
        .help = "how long a command may wait for a leader before an error answers it",
    },
    {
        .name = "--busy-reply-threshold",
        .value = "MS",
        .type = OPTION_MILLISECONDS,
        .min = 1,
        .max = 86400000,
        .offset = offsetof(struct options, script_time_ms),
        .help = "how long a script may run (default: half of --request-timeout)",
    },
    {
        .name = "--election-timeout",
        .value = "MS",
        .type = OPTION_MILLISECONDS,
        .min = 50,
        .max = 60000,
        .fallback = "300",
        .offset = offsetof(struct options, election_timeout_ms),
        .help = "how long a leader may be silent before the others elect one",
    },
    {
        .name = "--buffer-memory",
        .value = "SIZE",
        .type = OPTION_BYTES,
        .min = OPTIONS_BUFFER_MEMORY_MIN,
        .offset = offsetof(struct options, buffer_memory),
        .help = "memory for the input, replies and pending writes of all clients. At most 1gb\n"
                "is used. Default: an eighth of the machine's memory.",
    },
    {
        .name = "--cache-memory",
        .value = "SIZE",
        .type = OPTION_BYTES,
        .offset = offsetof(struct options, cache_memory),
        .help = "memory for cached data: half for rows, half for blocks of RocksDB's files. At\n"
                "most the machine's memory is used. Default: an eighth of it, at least 64mb.",
    },
    {
        .name = "--log-size",
        .value = "SIZE",
        .type = OPTION_BYTES,
        .fallback = "256mb",
        .offset = offsetof(struct options, log_size),
        .help = "size above which old parts of the log are freed; under load it may grow to\n"
                "four times that. A longer log takes longer to replay at a start. At least 2mb",
    },
    {
        .name = "--snapshot-rate",
        .value = "SIZE",
        .type = OPTION_BYTES,
        .fallback = "64mb",
        .offset = offsetof(struct options, snapshot_rate),
        .help = "most bytes per second that this node sends in snapshots, which fill nodes that\n"
                "are far behind",
    },
    {
        .name = "--disk-reserve",
        .value = "SIZE",
        .type = OPTION_BYTES,
        .offset = offsetof(struct options, disk_reserve),
        .help = "free space on the disk of DIR below which writes are refused. Deletions work\n"
                "down to a quarter of it. Default: 5 % of the disk, between 64mb and 1gb, but\n"
                "at most a quarter of the disk.",
    },
    {
        .name = "--store",
        .value = "ENGINE",
        .type = OPTION_TEXT,
        .fallback = OPTIONS_STORE_ROCKS,
        .offset = offsetof(struct options, store),
        .help = "rocks: data is on disk. mem: all data is in memory, for comparisons and tests;\n"
                "each start rebuilds it from the log, which is never freed",
    },
    {
        .name = "--requirepass",
        .value = "PASSWORD",
        .type = OPTION_SECRET,
        .offset = offsetof(struct options, requirepass),
        .help = "the password of the user `default`, at most 512 bytes. Other users of this\n"
                "machine can see it while the node starts, so prefer the next option.",
    },
    {
        .name = "--requirepass-file",
        .value = "FILE",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options, requirepass_file),
        .help = "the same, from the first line of a file.",
    },
    {
        .name = "--reset-default-user",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options, resets_default_user),
        .help = "ends a lock-out: turns the cluster's user default on, with this node's password\n"
                "and all rights. Give it for one start of one node.",
    },
    {
        .name = "--port",
        .value = "PORT",
        .type = OPTION_NUMBER,
        .max = UINT16_MAX,
        .offset = offsetof(struct options, port),
        .help = "replaces the port of each --listen address. 0 closes the plain port, and leaves\n"
                "the default of --peer as it is",
    },
    {
        .name = "--tls-port",
        .value = "PORT",
        .type = OPTION_NUMBER,
        .max = UINT16_MAX,
        .fallback = "0",
        .offset = offsetof(struct options, tls_port),
        .help = "port for clients with TLS, on each host of --listen; 0 for none",
    },
    TLS_OPTION("--tls-cluster",
               "WHEN",
               TLS_CLUSTER,
               "yes: other nodes must use TLS, with certificates for their hosts. optional: TLS\n"
               "is used with those that have it, while a cluster switches. Default: no."),
    TLS_OPTION("--tls-cert-file",
               "FILE",
               TLS_CERT_FILE,
               "this node's certificate, followed by any intermediate ones. Like the other\n"
               "files it is in PEM format, and is read again when it changes."),
    TLS_OPTION("--tls-key-file", "FILE", TLS_KEY_FILE, "the key of that certificate."),
    TLS_OPTION("--tls-key-file-pass",
               "PASSWORD",
               TLS_KEY_FILE_PASS,
               "the password of that key, if it is encrypted."),
    TLS_OPTION("--tls-ca-cert-file",
               "FILE",
               TLS_CA_CERT_FILE,
               "the authorities whose certificates clients and other nodes may have."),
    TLS_OPTION("--tls-ca-cert-dir",
               "DIR",
               TLS_CA_CERT_DIR,
               "more authorities, under the names that `openssl rehash` gives them."),
    TLS_OPTION("--tls-auth-clients",
               "WHEN",
               TLS_AUTH_CLIENTS,
               "yes: clients need a certificate. optional: one that they send must be valid. no:\n"
               "none is asked for. Default: yes."),
    TLS_OPTION("--tls-client-cert-file",
               "FILE",
               TLS_CLIENT_CERT_FILE,
               "the certificate with which this node calls others. Default: --tls-cert-file."),
    TLS_OPTION("--tls-client-key-file",
               "FILE",
               TLS_CLIENT_KEY_FILE,
               "the key of that certificate."),
    TLS_OPTION("--tls-client-key-file-pass",
               "PASSWORD",
               TLS_CLIENT_KEY_FILE_PASS,
               "the password of that key, if it is encrypted."),
    TLS_OPTION("--tls-protocols", "LIST", TLS_PROTOCOLS, "TLSv1.2 or TLSv1.3. Default: both."),
    TLS_OPTION("--tls-ciphers",
               "LIST",
               TLS_CIPHERS,
               "ciphers for TLS 1.2, in OpenSSL's syntax. Default: ECDHE+AESGCM:ECDHE+CHACHA20."),
    TLS_OPTION("--tls-ciphersuites",
               "LIST",
               TLS_CIPHERSUITES,
               "ciphers for TLS 1.3, separated by colons. Default: those of OpenSSL."),
    {
        .name = "--insecure",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options, insecure),
        .help = "allow --listen and --peer beyond loopback without all of these: a password, no\n"
                "plain port for clients there, and --tls-cluster yes.",
    },
    {.name = NULL},
};

const struct option options_rebuild_table[] = {
    {
        .name = "--data",
        .value = "DIR",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options_rebuild, data),
        .help = "the directory of the damaged node, which must not run. Required.",
    },
    {
        .name = "--keep-data",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options_rebuild, keeps_data),
        .help = "move nothing, and have the others accept a directory that has gone back in time.\n"
                "Acknowledged writes may be lost: use it only if no majority has newer data.",
    },
    {.name = NULL},
};

const struct option options_local_table[] = {
    {
        .name = "--data",
        .value = "DIR",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options_local, data),
        .help = "node N keeps everything in DIR/N and its log lines in DIR/N.log. Required.",
    },
    {
        .name = "--nodes",
        .value = "N",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = OPTIONS_INITIAL_MEMBERS_MAX,
        .fallback = "3",
        .offset = offsetof(struct options_local, nodes),
        .help = "how many nodes",
    },
    {
        .name = "--port",
        .value = "PORT",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = UINT16_MAX - OPTIONS_PEER_PORT_DISTANCE,
        .fallback = "7379",
        .offset = offsetof(struct options_local, port),
        .help = "client port of node 1, on 127.0.0.1 and [::1]; node 2 has the next, and so on.\n"
                "Peer ports are 10000 higher",
    },
    {
        .name = "--groups",
        .value = "G",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = LIMIT_GROUPS,
        .offset = offsetof(struct options_local, groups),
        .help = "groups that share the keys, as for server",
    },
    {.name = NULL},
};

const struct option options_cert_table[] = {
    {
        .name = "--dir",
        .value = "DIR",
        .type = OPTION_TEXT,
        .offset = offsetof(struct options_cert, dir),
        .help = "where the files go; created if missing. Required.",
    },
    {
        .name = "--node",
        .value = "HOST,HOST",
        .type = OPTION_TEXTS,
        .offset = offsetof(struct options_cert, nodes),
        .help = "makes HOST.crt and HOST.key for a node with these names and IP addresses. Repeat\n"
                "it for up to 16 nodes.",
    },
    {
        .name = "--client",
        .value = "NAME",
        .type = OPTION_TEXTS,
        .offset = offsetof(struct options_cert, clients),
        .help = "makes NAME.crt and NAME.key for a client. Repeat it for up to 16 clients.",
    },
    {
        .name = "--days",
        .value = "N",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = OPTIONS_CERT_DAYS_MAX,
        .fallback = "365",
        .offset = offsetof(struct options_cert, days),
        .help = "how long those certificates are valid, but no longer than the authority",
    },
    {
        .name = "--renew",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options_cert, renews),
        .help = "gives existing certificates new dates, and keeps their keys and names: those of\n"
                "--node and --client, or else all in DIR",
    },
    {.name = NULL},
};

/* clang-format off */
#define CONNECT_OPTIONS(options)                                                                   \
    {.name = "--connect", .value = "HOST:PORT", .type = OPTION_TEXT, .fallback = "127.0.0.1:7379", \
     .offset = offsetof(struct options, connect),                                                  \
     .help = "the node to ask, by its address for clients or by a URL such as\n"                   \
             "rediss://USER:PASSWORD@HOST:PORT. Up to 16, separated by commas, are tried in\n"     \
             "turn"},                                                                              \
    {.name = "--tls", .type = OPTION_FLAG, .offset = offsetof(struct options, access.is_tls),      \
     .help = "use TLS. The node's certificate must be for the host of --connect."},                \
    {.name = "--cacert", .value = "FILE", .type = OPTION_TLS, .setting = TLS_CA_CERT_FILE,         \
     .offset = offsetof(struct options, access.tls),                                               \
     .help = "the authority of that certificate. Default: those of the system."},                  \
    {.name = "--cert", .value = "FILE", .type = OPTION_TLS, .setting = TLS_CLIENT_CERT_FILE,       \
     .offset = offsetof(struct options, access.tls), .help = "a client's certificate."},           \
    {.name = "--key", .value = "FILE", .type = OPTION_TLS, .setting = TLS_CLIENT_KEY_FILE,         \
     .offset = offsetof(struct options, access.tls), .help = "its key."},                          \
    {.name = "--user", .value = "NAME", .type = OPTION_TEXT,                                       \
     .offset = offsetof(struct options, access.user), .help = "the user, if not `default`."},      \
    {.name = "--pass", .value = "PASSWORD", .type = OPTION_SECRET,                                 \
     .offset = offsetof(struct options, access.pass),                                              \
     .help = "the password. Default: the environment variable DOUGONG_AUTH."},                     \
    {.name = "--pass-file", .value = "FILE", .type = OPTION_TEXT,                                  \
     .offset = offsetof(struct options, access.pass_file),                                         \
     .help = "the same, from the first line of a file."}
/* clang-format on */
#define ORDER_FLAG(name_, field, help_)                                                            \
    {                                                                                              \
        .name = (name_), .type = OPTION_FLAG, .offset = offsetof(struct options_order, field),     \
        .help = (help_),                                                                           \
    }
#define FORCE_OPTION                                                                               \
    ORDER_FLAG("--force", is_forced, "go on even if only two copies are left, both of them needed.")
#define NO_WAIT_OPTION                                                                             \
    ORDER_FLAG("--no-wait", is_detached, "return as soon as the cluster has taken the order.")

const struct option options_drain_table[] = {
    CONNECT_OPTIONS(options_order),
    FORCE_OPTION,
    ORDER_FLAG("--undo", is_undone, "let the node hold copies and lead again."),
    NO_WAIT_OPTION,
    {.name = NULL},
};

const struct option options_remove_table[] = {
    CONNECT_OPTIONS(options_order),
    FORCE_OPTION,
    NO_WAIT_OPTION,
    {.name = NULL},
};

#define RING_TEXT(name_, value_, field, help_)                                                     \
    {                                                                                              \
        .name = (name_), .value = (value_), .type = OPTION_TEXT,                                   \
        .offset = offsetof(struct options_ring, field), .help = (help_),                           \
    }

const struct option options_ring_table[] = {
    CONNECT_OPTIONS(options_ring),
    RING_TEXT("--add", "HOST:PORT", add, "list what would move if a node joined there."),
    RING_TEXT("--zone", "NAME", zone, "the zone of that node."),
    RING_TEXT("--host", "NAME", host, "the machine of that node. Default: the host of --add."),
    {
        .name = "--weight",
        .value = "W",
        .type = OPTION_NUMBER,
        .min = 1,
        .max = LIMIT_WEIGHT,
        .fallback = "1",
        .offset = offsetof(struct options_ring, weight),
        .help = "the weight of that node",
    },
    RING_TEXT("--remove", "NODE", remove, "list what would move if this node were removed."),
    RING_TEXT("--svg", "FILE", svg, "also draw the ring, as it is or as it would be."),
    {
        .name = "--json",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options_ring, is_json),
        .help = "one JSON array instead of a table.",
    },
    {.name = NULL},
};

const struct option options_query_table[] = {
    CONNECT_OPTIONS(options_query),
    {
        .name = "--json",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options_query, is_json),
        .help = "one JSON array or object instead of a table; bytes that are not UTF-8 are\n"
                "written \\u00XX.",
    },
    {
        .name = "--watch",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options_query, is_watching),
        .help = "ask again every second, until Ctrl-C.",
    },
    {.name = NULL},
};

const struct option options_lock_table[] = {
    {
        .name = "--ttl",
        .value = "TIME",
        .type = OPTION_DURATION,
        .min = OPTIONS_LOCK_TTL_MS_MIN,
        .max = LIMIT_LEASE_MS,
        .fallback = "30s",
        .offset = offsetof(struct options_lock, ttl_ms),
        .help = "the lease, which is renewed while the command runs. Others wait this long for a\n"
                "holder that has died",
    },
    {
        .name = "--wait",
        .value = "TIME",
        .type = OPTION_DURATION,
        .max = LIMIT_LEASE_MS,
        .offset = offsetof(struct options_lock, wait_ms),
        .help = "how long to wait for the lock; 0 for not at all. Default: for ever.",
    },
    {
        .name = "--shared",
        .type = OPTION_FLAG,
        .offset = offsetof(struct options_lock, is_shared),
        .help = "hold it together with others that say so.",
    },
    CONNECT_OPTIONS(options_lock),
    {.name = NULL},
};
