/*
 * Parses the options of each verb of the command line. One table per verb drives parsing, defaults,
 * bounds and --help. Strings in the results are borrowed from the arguments.
 */
#ifndef CONFIG_OPTIONS_H
#define CONFIG_OPTIONS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/config/address.h"
#include "base/config/listen.h"
#include "base/config/node_config.h"
#include "base/config/tls_settings.h"
#include "base/limits.h"
#include "base/status.h"

#define OPTIONS_INITIAL_MEMBERS_MAX LIMIT_FOUNDERS

/* This limits --zone and --host. */
#define OPTIONS_NAME_BYTES_MAX 255u

#define OPTIONS_STORE_ROCKS "rocks"
#define OPTIONS_STORE_MEM "mem"
/* A smaller memory budget could not serve even one client. */
#define OPTIONS_BUFFER_MEMORY_MIN 4096u
/*
 * --log-size is divided into this many segments, unless their size would fall outside these bounds.
 */
#define OPTIONS_LOG_SEGMENTS 8u
#define OPTIONS_LOG_SEGMENT_BYTES_MIN (1024u * 1024u)
#define OPTIONS_LOG_SEGMENT_BYTES_MAX (32u * 1024u * 1024u)
#define OPTIONS_LOG_SIZE_MIN (2u * OPTIONS_LOG_SEGMENT_BYTES_MIN)
#define OPTIONS_LOG_SIZE_MAX ((uint64_t)1024u * 1024u * 1024u * 1024u)

/* A configuration of Valkey may ask for this many, though fewer are used. */
#define OPTIONS_IO_THREADS_MAX 256u

#define OPTIONS_PORT_NOT_GIVEN UINT32_MAX
#define OPTIONS_ZOOKEEPER_PORT 2181u
/* The authority of `dougong cert` lasts this long. */
#define OPTIONS_CERT_DAYS_MAX 3650u

/* Whoever gives a smaller size without a unit has probably meant megabytes. */
#define OPTIONS_BARE_SIZE_MIN (1024u * 1024u)
#define OPTIONS_SIZES_MAX 8u

/* These options were given less than OPTIONS_BARE_SIZE_MIN without a unit. */
struct options_small_sizes {
    uint32_t count;
    const char *name[OPTIONS_SIZES_MAX];
    uint64_t bytes[OPTIONS_SIZES_MAX];
};

struct command_line {
    const char *verb;
    char **args; /* those after the verb, which end with NULL */
    int count;
    /* If an option that is no list has two different values, the last wins, and this names it. */
    const char *repeated;
    struct error error; /* a reason in one line, with a hint */
};

/* The secret of an encrypted directory comes from at most one of these. The other is NULL. */
struct options_data_key {
    const char *file;
    const char *command;
};

/* `dougong server` */
struct options {
    struct node_config node;
    const char *config;  /* the file that was read, or NULL */
    const char *nodes;   /* a number, or "auto" */
    uint32_t node_count; /* That number. For "auto" it is 0, and the caller fills it in. */
    bool only_checks;
    bool forbids_dumps;             /* The file has renamed SYNC or REPLCONF. */
    bool is_zookeeper_plain_closed; /* --port 0 has closed --listen-zookeeper. */
    const char *log_format;
    const char *audit_log; /* NULL if not given */
    struct address_list listen[LISTEN_KIND_COUNT];
    struct listen_socket unix_socket;
    const char *unixsocketperm; /* as typed; it is applied to `unix_socket` */
    const char *peer;           /* --peer as given, or NULL */
    struct address_list join;
    const char *host;    /* --host as given, or NULL */
    const char *split;   /* "on", "off", or NULL if not given */
    uint32_t io_threads; /* including the loop; 0 if not given */
    bool are_io_threads_always_active;
    bool insecure;
    uint16_t maxmemory_mask;   /* a bit for each of maxmemory_databases */
    uint64_t log_size;         /* bytes; determines log_segment_bytes and log_segments */
    const char *store;         /* one of OPTIONS_STORE_… */
    uint64_t maxmemory;        /* bytes; 0 for no limit */
    uint64_t maxmemory_binary; /* the same text in powers of 1024, which differs only in a file */
    const char *maxmemory_policy;
    const char *maxmemory_databases;
    uint64_t history_size;
    uint64_t history_value_bytes;
    uint32_t history_ms;
    const char *copies; /* the text of node.copies, or NULL */
    uint32_t port;      /* --port as given, or OPTIONS_PORT_NOT_GIVEN; it is applied to `listen` */
    uint32_t tls_port;  /* 0 for none */
    struct tls_settings tls;
    struct options_data_key data_key;
    const char *http;              /* NULL if not given, like the next two */
    const char *http_hosts;        /* names with commas between them */
    const char *http_auth_clients; /* "yes" or "no" */
    const char *requirepass_file;  /* NULL if not given */
    /* This is empty if there is none. The caller fills it in from requirepass_file. */
    char requirepass[LIMIT_PASSWORD_BYTES + 1];
    const char *sentinel_requirepass_file; /* These two are the same for the Sentinel port. */
    char sentinel_requirepass[LIMIT_PASSWORD_BYTES + 1];
    /*
     * This node's peer address is given by --peer or derived from --listen. It is empty if none
     * can be derived, and neither `cluster` nor `join` needs one.
     */
    char peer_listen[ADDRESS_BYTES];
    char host_name[ADDRESS_BYTES]; /* --host, or else the host of peer_listen */
    const char *repeated;          /* as in a command line */
    struct options_small_sizes small_sizes;
};

/* With --port 0, the addresses of --listen only supply the hosts for other ports. */
static inline bool options_binds(const struct options *o, enum listen_kind kind)
{
    return kind != LISTEN_PLAIN || !o->node.is_plain_closed;
}

/* `dougong init` */
struct options_init {
    const char *data;
    uint32_t timeout_ms;
};

/* `dougong rebuild` */
struct options_rebuild {
    const char *data;
    bool keeps_data;
    struct options_data_key data_key;
};

/* `dougong rekey` */
struct options_rekey {
    const char *data;
    struct options_data_key data_key;
    struct options_data_key new_key;
};

/* `dougong local` */
struct options_local {
    const char *data;
    struct options_data_key data_key;
    uint32_t nodes;
    uint32_t port;                 /* first node's client port; the others count up from it */
    uint32_t http_port;            /* likewise; 0 for none, or OPTIONS_PORT_NOT_GIVEN */
    uint32_t cluster_clients_port; /* likewise; 0 for none */
    uint32_t sentinel_port;        /* likewise */
    uint32_t zookeeper_port;       /* likewise */
    bool has_zookeeper;
    uint64_t zookeeper_packet_bytes_max; /* 0 if not given */
    const char *copies;                  /* NULL if not given */
    uint32_t groups;                     /* 0 if not given */
};

/* These are the values of an option that may be repeated. */
struct options_texts {
    uint32_t count;
    const char *text[LIMIT_LISTEN_ADDRESSES];
};

/* `dougong cert` */
struct options_cert {
    const char *dir;
    struct options_texts nodes;
    struct options_texts clients;
    struct options_texts revoked;
    uint32_t days;
    bool renews;
    bool writes_crl;
};

/* All verbs that talk to a node have these options. */
struct options_access {
    const char *connect;
    struct address_list nodes; /* from that */
    bool is_tls;
    struct tls_settings tls;                 /* the authority, and a client's certificate and key */
    const char *user;                        /* NULL if not given */
    char pass[LIMIT_PASSWORD_BYTES + 1];     /* from --pass or a URL; empty if not given */
    const char *pass_file;                   /* NULL if not given */
    char url_user[LIMIT_PASSWORD_BYTES + 1]; /* empty if no URL has one */
    /* The URL says NAME@, which is a user to redis-py and a password to redis-cli. */
    bool may_user_be_pass;
};

/* `dougong status`, `nodes`, `groups`, `transactions`, `moves`, `locate KEY` */
struct options_query {
    struct options_access access;
    const char *key; /* only for locate */
    bool is_json;
    bool is_watching;
};

/* `dougong drain NODE`, `remove NODE`, `prefer ZONE`, `copies [3|5]` and `split [GROUP]` */
struct options_order {
    struct options_access access;
    const char *word; /* This is the node, zone, number or group, or NULL if none is given. */
    uint32_t copies;  /* For `copies`, this is what the word says, or 0. */
    bool is_forced;
    bool is_undone;
    bool is_detached;
};

/* `dougong ring` */
struct options_ring {
    struct options_access access;
    const char *svg;
    const char *add;    /* address for clients of a node that might join */
    const char *remove; /* a node's number, or one of its addresses */
    const char *zone;   /* These describe the node that might join. */
    const char *host;
    uint32_t weight;
    bool is_json;
    char host_name[ADDRESS_BYTES]; /* --host, or else the host of --add */
};

#define OPTIONS_LOCK_TTL_MS_MIN 100u
#define OPTIONS_WAIT_FOR_EVER UINT32_MAX

/* `dougong lock NAME -- COMMAND` */
struct options_lock {
    struct options_access access;
    const char *name;
    char **command; /* the arguments behind `--` */
    uint32_t ttl_ms;
    uint32_t wait_ms; /* OPTIONS_WAIT_FOR_EVER if not given */
    bool is_shared;
};

/* Returns true for --NAME and --NAME=VALUE, if the value of that option must never be shown. */
bool options_is_secret(const char *arg);

/* This is the last step of sources_read: it checks the combination, and derives the rest. */
MUST_CHECK enum status options_settle(struct options *o, struct error *error);
/*
 * Returns INVALID if --cluster lacks this node, or if it is to found a cluster and to join one.
 * Only a node that has moved may start like that.
 */
MUST_CHECK enum status options_check_founder(const struct options *o, struct error *error);

/*
 * These fill in the options of a verb, or return INVALID and set line->error. For `locate`, `--`
 * ends the options, so that a key may start with two dashes. default_data may be NULL.
 */
MUST_CHECK enum status options_parse_init(struct command_line *line,
                                          const char *default_data,
                                          struct options_init *o);
MUST_CHECK enum status options_parse_rebuild(struct command_line *line, struct options_rebuild *o);
/* Returns true if some port for clients lies beyond loopback. */
bool options_serve_network(const struct options *o);
MUST_CHECK enum status options_parse_rekey(struct command_line *line, struct options_rekey *o);
MUST_CHECK enum status options_parse_local(struct command_line *line, struct options_local *o);
MUST_CHECK enum status options_parse_cert(struct command_line *line, struct options_cert *o);
MUST_CHECK enum status options_parse_query(struct command_line *line,
                                           bool needs_key,
                                           struct options_query *o);
MUST_CHECK enum status options_parse_order(struct command_line *line, struct options_order *o);
MUST_CHECK enum status options_parse_ring(struct command_line *line, struct options_ring *o);
/* It lowers line->count to the arguments before `--`. */
MUST_CHECK enum status options_parse_lock(struct command_line *line, struct options_lock *o);

#endif
