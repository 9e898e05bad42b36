#include "command/admin/settings_table.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/config/address.h"
#include "base/config/amount.h"
#include "base/config/database_list.h"
#include "command/client.h"
#include "command/words.h"
#include "messaging/notify/event.h"
#include "security/acl/acl.h"

#define VALUE_BYTES 1024u
#define NUMBER_BYTES 32u
#define INT_MAX_32 2147483647
#define BULK_BYTES_MIN (1024 * 1024)
#define KEEPALIVE_S_MAX 32767
#define CLIENTS_MAX 4294967295
/* These are the classes of key misses, and those that Redis 8 has added. */
#define EVENTS_OF_REDIS_ONLY "mocaSTIV"

/* ---- computed values ------------------------------------------------------------------------- */

/* Redis has a single port, so this lists only the hosts that share the first address's port. */
static void append_hosts(const char *const *addresses, struct buf *out)
{
    for (size_t i = 0; addresses[i] != NULL; i++) {
        struct bytes address = bytes_of_text(addresses[i]);
        if (address_port(address) == address_port(bytes_of_text(addresses[0]))) {
            buf_append_text(out, i > 0 ? " " : "");
            buf_append_bytes(out, address_host(address));
        }
    }
}

void setting_append_port(const char *address, struct buf *out)
{
    buf_printf(out, "%d", address != NULL ? address_port(bytes_of_text(address)) : 0);
}

static void show_dir(const struct command_admin *admin, struct buf *out)
{
    buf_append_text(out, admin->data_dir);
}

static void show_socket(const struct command_admin *admin, struct buf *out)
{
    const char *path = admin->listen != NULL ? admin->listen->unix_socket.path : NULL;
    buf_append_text(out, path != NULL ? path : "");
}

static void show_socket_mode(const struct command_admin *admin, struct buf *out)
{
    buf_printf(out, "%" PRIo32, admin->listen != NULL ? admin->listen->unix_socket.file_mode : 0);
}

static void show_output_limit(const struct command_admin *admin, struct buf *out)
{
    buf_printf(out, "normal %u 0 0 slave 0 0 0 pubsub ", LIMIT_OUTPUT_BYTES);
    buf_printf(out, "%" PRIu64 " 0 0", admin->settings->subscriber_bytes);
}

static void show_password(const struct command_admin *admin, struct buf *out)
{
    buf_append_text(out, acl_shown_password(admin->acl));
}

static void show_copies(const struct command_admin *admin, struct buf *out)
{
    buf_printf(out, "%" PRIu32, admin->copies != NULL ? admin->copies(admin->owner) : 0);
}

static void show_log_level(const struct command_admin *admin, struct buf *out)
{
    buf_append_text(out, admin->log_level != NULL ? admin->log_level : "notice");
}

static void show_io_threads(const struct command_admin *admin, struct buf *out)
{
    buf_printf(out, "%" PRIu32, admin->settings->io_threads + 1);
}

static void show_max_buffer(const struct command_admin *admin, struct buf *out)
{
    buf_printf(out, "%" PRIu32, admin->settings->zookeeper_max_buffer);
}

static void show_order(const struct command_admin *admin, struct buf *out)
{
    buf_append_text(out, client_order_name((enum client_order)admin->settings->client_order));
}

/* ---- the table ------------------------------------------------------------------------------- */

#define HINT_ADDRESS "addresses are given at the start, see --listen"
#define HINT_LIMIT "limits are part of the program"
#define HINT_EVICTION "eviction tunes itself; see maxmemory-policy"
#define HINT_LOG "every acknowledged write is logged and synced, always"
#define HINT_SAVE "every acknowledged write is on disk already, there is nothing to schedule"
#define HINT_REPLICAS "a write is acknowledged by a majority of its group's replicas, always"
#define HINT_EVENTS "key misses (m) are not announced, because reads are not logged"
#define HINT_OUTPUT "only the hard limit of pubsub can change, from 1 to that of normal"
#define HINT_WORK "this server works without it"

/* clang-format off */
#define TUNING(name_, type_, value_, hint_)                                                        \
    .name = (name_), .type = (type_), .value = (value_), .hint = (hint_), .only_tunes = true
#define TUNING_TEXT(name_, value_, hint_) {TUNING(name_, SETTING_TEXT, value_, hint_)}
#define TUNING_YES_NO(name_, value_, hint_) {TUNING(name_, SETTING_YES_NO, value_, hint_)}
#define TUNING_NUMBER(name_, value_, min_, max_, hint_)                                            \
    {TUNING(name_, SETTING_NUMBER, value_, hint_), .min = (min_), .max = (max_)}
#define TUNING_MEMORY(name_, value_, min_, hint_)                                                  \
    {TUNING(name_, SETTING_MEMORY, value_, hint_), .min = (min_), .max = INT64_MAX}
#define TUNING_CHOICE(name_, value_, choices_, hint_)                                              \
    {TUNING(name_, SETTING_CHOICE, value_, hint_), .choices = (choices_)}
#define IMMUTABLE(name_, value_)                                                                   \
    {.name = (name_), .change = SETTING_IMMUTABLE, .value = (value_)}
#define SHOWN(name_, change_, show_)                                                               \
    {.name = (name_), .change = (change_), .show = (show_)}
#define LIVE(name_, member, min_, max_, limit_, hint_)                                             \
    {.name = (name_), .type = SETTING_NUMBER, .change = SETTING_LIVE, .min = (min_),               \
     .max = (max_), .offset = offsetof(struct settings, member), .limit = (limit_),                \
     .hint = (hint_)}
#define TLS(name_, which) {.name = (name_), .change = SETTING_TLS, .tls = (which)}
#define THRESHOLD(name_, member, type_, min_, max_)                                                \
    {.name = (name_), .type = (type_), .change = SETTING_LIVE, .min = (min_), .max = (max_),       \
     .offset = offsetof(struct settings, thresholds.member)}

const struct setting setting_table[] = {
    /* Settings that can be changed at run time. */
    LIVE("busy-reply-threshold", script_time_ms, 0, INT64_MAX, 0, NULL),
    LIVE("lua-time-limit", script_time_ms, 0, INT64_MAX, 0, NULL),
    {.name = "client-order", .type = SETTING_CHOICE, .change = SETTING_LIVE, .show = show_order,
     .choices = "strict, key", .offset = offsetof(struct settings, client_order)},
    LIVE("latency-monitor-threshold", latency_threshold_ms, 0, INT64_MAX, 0, NULL),
    LIVE("maxclients", max_clients, 1, CLIENTS_MAX, LIMIT_CONNECTIONS,
         "a node takes at most a million connections"),
    {.name = "notify-keyspace-events", .type = SETTING_EVENTS, .change = SETTING_LIVE,
     .offset = offsetof(struct settings, event_flags), .limit = EVENTS_MISS - 1,
     .goes_by_pubsub = true, .hint = HINT_EVENTS},
    LIVE("slowlog-log-slower-than", slowlog_slower_than_us, -1, INT64_MAX, 0, NULL),
    LIVE("slowlog-max-len", slowlog_max_len, 0, INT64_MAX, 0, NULL),
    LIVE("timeout", client_timeout_s, 0, INT_MAX_32, 0, NULL),
    LIVE("tracking-table-max-keys", tracked_keys, 0, INT64_MAX, 0, NULL),

    /* The thresholds of encodings, with their names from before Redis 7. */
    THRESHOLD("hash-max-listpack-entries", hash_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("hash-max-ziplist-entries", hash_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("hash-max-listpack-value", hash_value, SETTING_MEMORY, 0, INT64_MAX),
    THRESHOLD("hash-max-ziplist-value", hash_value, SETTING_MEMORY, 0, INT64_MAX),
    THRESHOLD("list-max-listpack-size", list_size, SETTING_NUMBER, INT32_MIN, INT_MAX_32),
    THRESHOLD("list-max-ziplist-size", list_size, SETTING_NUMBER, INT32_MIN, INT_MAX_32),
    THRESHOLD("list-compress-depth", list_depth, SETTING_NUMBER, 0, INT_MAX_32),
    THRESHOLD("set-max-intset-entries", set_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("zset-max-listpack-entries", zset_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("zset-max-ziplist-entries", zset_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("zset-max-listpack-value", zset_value, SETTING_MEMORY, 0, INT64_MAX),
    THRESHOLD("zset-max-ziplist-value", zset_value, SETTING_MEMORY, 0, INT64_MAX),
    THRESHOLD("set-max-listpack-entries", set_listpack_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("set-max-listpack-value", set_listpack_value, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("hll-sparse-max-bytes", hll_bytes, SETTING_MEMORY, 0, INT64_MAX),
    THRESHOLD("stream-node-max-bytes", stream_bytes, SETTING_MEMORY, 0, INT64_MAX),
    THRESHOLD("stream-node-max-entries", stream_entries, SETTING_NUMBER, 0, INT64_MAX),
    THRESHOLD("activerehashing", rehashes, SETTING_YES_NO, 0, 1),
    THRESHOLD("rdbcompression", compresses, SETTING_YES_NO, 0, 1),

    /* Addresses and storage. */
    {.name = "bind", .source = SETTING_FROM_HOSTS, .number = LISTEN_PLAIN, .hint = HINT_ADDRESS},
    {.name = "port", .type = SETTING_NUMBER, .source = SETTING_FROM_PORT, .number = LISTEN_PLAIN,
     .max = UINT16_MAX, .hint = HINT_ADDRESS},
    SHOWN("dir", SETTING_PROTECTED, show_dir),
    {.name = "databases", .change = SETTING_IMMUTABLE, .number = LIMIT_DATABASES},
    {.name = "tls-port", .type = SETTING_NUMBER, .source = SETTING_FROM_PORT, .number = LISTEN_TLS,
     .max = UINT16_MAX, .hint = "addresses are given at the start, see --tls-port"},
    SHOWN("unixsocket", SETTING_IMMUTABLE, show_socket),
    SHOWN("unixsocketperm", SETTING_IMMUTABLE, show_socket_mode),

    /* TLS. */
    TLS("tls-auth-clients", TLS_AUTH_CLIENTS),
    TLS("tls-auth-clients-user", TLS_AUTH_CLIENTS_USER),
    TLS("tls-ca-cert-dir", TLS_CA_CERT_DIR),
    TLS("tls-ca-cert-file", TLS_CA_CERT_FILE),
    TLS("tls-cert-file", TLS_CERT_FILE),
    TLS("tls-ciphers", TLS_CIPHERS),
    TLS("tls-ciphersuites", TLS_CIPHERSUITES),
    TLS("tls-client-cert-file", TLS_CLIENT_CERT_FILE),
    TLS("tls-client-key-file", TLS_CLIENT_KEY_FILE),
    TLS("tls-client-key-file-pass", TLS_CLIENT_KEY_FILE_PASS),
    TLS("tls-cluster", TLS_CLUSTER),
    TLS("tls-crl-file", TLS_CRL_FILE),
    TLS("tls-key-file", TLS_KEY_FILE),
    TLS("tls-key-file-pass", TLS_KEY_FILE_PASS),
    TLS("tls-peer-ca-cert-file", TLS_PEER_CA_CERT_FILE),
    TLS("tls-peer-cert-file", TLS_PEER_CERT_FILE),
    TLS("tls-peer-key-file", TLS_PEER_KEY_FILE),
    TLS("tls-peer-key-file-pass", TLS_PEER_KEY_FILE_PASS),
    TLS("tls-protocols", TLS_PROTOCOLS),
    TUNING_YES_NO("tls-session-caching", "no", "a resumed session would skip the certificates"),

    /* How the process runs. */
    IMMUTABLE("always-show-logo", "no"),
    IMMUTABLE("cluster-enabled", "no"), /* no client has to know where keys are */
    IMMUTABLE("daemonize", "no"),
    IMMUTABLE("enable-debug-command", "yes"),
    IMMUTABLE("enable-module-command", "no"),
    IMMUTABLE("enable-protected-configs", "no"),
    SHOWN("io-threads", SETTING_IMMUTABLE, show_io_threads),
    SHOWN("zookeeper-max-buffer", SETTING_IMMUTABLE, show_max_buffer),
    IMMUTABLE("logfile", ""),
    IMMUTABLE("pidfile", ""),
    IMMUTABLE("replicaof", ""),
    IMMUTABLE("slaveof", ""),
    IMMUTABLE("supervised", "no"),
    IMMUTABLE("syslog-enabled", "no"),
    {.name = "loglevel", .type = SETTING_CHOICE, .show = show_log_level,
     .choices = "debug, verbose, notice, warning, nothing"},

    /* Limits. */
    {.name = "client-output-buffer-limit", .type = SETTING_OUTPUT, .change = SETTING_LIVE,
     .show = show_output_limit, .offset = offsetof(struct settings, subscriber_bytes),
     .hint = HINT_OUTPUT, .only_tunes = true},
    {.name = "client-query-buffer-limit", .type = SETTING_MEMORY, .number = LIMIT_COMMAND_BYTES,
     .min = BULK_BYTES_MIN, .max = INT64_MAX, .hint = HINT_LIMIT, .only_tunes = true},
    {.name = "proto-max-bulk-len", .type = SETTING_MEMORY, .number = LIMIT_VALUE_BYTES,
     .min = BULK_BYTES_MIN, .max = INT64_MAX, .hint = HINT_LIMIT, .only_tunes = true},
    LIVE("tcp-keepalive", keepalive_s, 0, INT_MAX_32, KEEPALIVE_S_MAX,
         "Linux takes at most 32767 seconds"),

    /* The history of changes. */
    {.name = "history-size", .type = SETTING_MEMORY, .change = SETTING_CLUSTER,
     .field = EVICT_FIELD_HISTORY_BYTES, .min = HISTORY_BYTES_MIN, .max = INT64_MAX},
    {.name = "history-time", .type = SETTING_TIME, .change = SETTING_CLUSTER,
     .field = EVICT_FIELD_HISTORY_MS, .max = LIMIT_HISTORY_MS},
    {.name = "history-value-bytes", .type = SETTING_MEMORY, .change = SETTING_CLUSTER,
     .field = EVICT_FIELD_HISTORY_VALUE_BYTES, .max = LIMIT_HISTORY_VALUE_BYTES},

    /* Memory. */
    {.name = "maxmemory", .type = SETTING_MEMORY, .change = SETTING_CLUSTER,
     .field = EVICT_FIELD_MAX_BYTES, .max = INT64_MAX},
    TUNING_MEMORY("maxmemory-clients", "0", 0, "see --buffer-memory"),
    {.name = "maxmemory-databases", .type = SETTING_DATABASES, .change = SETTING_CLUSTER,
     .field = EVICT_FIELD_DATABASES},
    {.name = "maxmemory-policy", .type = SETTING_POLICY, .change = SETTING_CLUSTER,
     .field = EVICT_FIELD_POLICY,
     .choices = "volatile-lru, volatile-lfu, volatile-random, volatile-ttl, allkeys-lru, "
                "allkeys-lfu, allkeys-random, noeviction"},
    TUNING_NUMBER("maxmemory-samples", "5", 1, INT_MAX_32, HINT_EVICTION),
    TUNING_NUMBER("lfu-decay-time", "1", 0, INT_MAX_32, HINT_EVICTION),
    TUNING_NUMBER("lfu-log-factor", "10", 0, INT_MAX_32, HINT_EVICTION),
    TUNING_YES_NO("activedefrag", "no", HINT_WORK),
    TUNING_YES_NO("lazyfree-lazy-eviction", "yes", "memory is never freed while others wait"),
    TUNING_YES_NO("lazyfree-lazy-expire", "yes", "memory is never freed while others wait"),
    TUNING_YES_NO("lazyfree-lazy-server-del", "yes", "memory is never freed while others wait"),
    TUNING_YES_NO("lazyfree-lazy-user-del", "yes", "memory is never freed while others wait"),
    TUNING_YES_NO("lazyfree-lazy-user-flush", "yes", "FLUSHALL takes constant time"),

    /* Background work. */
    TUNING_NUMBER("hz", "10", INT32_MIN, INT_MAX_32, HINT_WORK),
    TUNING_YES_NO("dynamic-hz", "yes", HINT_WORK),
    TUNING_NUMBER("active-expire-effort", "1", 1, 10, HINT_WORK),

    /* Durability. */
    TUNING_YES_NO("appendonly", "yes", HINT_LOG),
    TUNING_CHOICE("appendfsync", "always", "everysec, always, no", HINT_LOG),
    TUNING_YES_NO("no-appendfsync-on-rewrite", "no", HINT_LOG),
    TUNING_TEXT("save", "", HINT_SAVE),
    TUNING_YES_NO("stop-writes-on-bgsave-error", "yes", "a write that cannot be kept is refused"),
    {.name = "copies", .type = SETTING_TEXT, .show = show_copies,
     .hint = "that moves data, and has its own command: DOUGONG COPIES 3|5"},
    TUNING_NUMBER("min-replicas-to-write", "0", 0, INT_MAX_32, HINT_REPLICAS),
    TUNING_NUMBER("min-replicas-max-lag", "10", 0, INT_MAX_32, HINT_REPLICAS),

    /* Users. */
    {.name = "requirepass", .change = SETTING_PASSWORD, .show = show_password,
     .hint = "set it by itself, and outside MULTI"},
    LIVE("acllog-max-len", acllog_max_len, 0, INT64_MAX, LIMIT_DENIALS, HINT_LIMIT),
    {.name = "acl-pubsub-default", .type = SETTING_CHOICE, .value = "resetchannels",
     .choices = "allchannels, resetchannels", .hint = "give each user the rule allchannels"},
    IMMUTABLE("aclfile", ""),

    /* Features that are not implemented. */
    TUNING_TEXT("masterauth", "", "nodes know each other by their certificates"),
    {.name = "protected-mode", .type = SETTING_YES_NO, .value = "no", .hint = "see --insecure"},
    {.name = NULL},
};
/* clang-format on */

/* ---- showing --------------------------------------------------------------------------------- */

const struct setting *setting_find(struct bytes name)
{
    for (const struct setting *s = setting_table; s->name != NULL; s++) {
        if (bytes_equal_nocase(name, s->name)) {
            return s;
        }
    }
    return NULL;
}

const struct evict_settings *setting_maxmemory(const struct command_admin *admin)
{
    static const struct evict_settings defaults = {0};
    return admin->maxmemory != NULL ? admin->maxmemory : &defaults;
}

static int64_t live_value(const struct setting *s, const struct command_admin *admin)
{
    if (s->change == SETTING_CLUSTER) {
        return (int64_t)evict_settings_get(setting_maxmemory(admin), s->field);
    }
    int64_t value = 0;
    memcpy(&value, (const uint8_t *)admin->settings + s->offset, sizeof value);
    return value;
}

void setting_show(const struct setting *s, const struct command_admin *admin, struct buf *out)
{
    if (s->type == SETTING_EVENTS) {
        event_flags_append(out, (unsigned)live_value(s, admin));
    } else if (s->type == SETTING_POLICY) {
        buf_append_text(out, evict_policy_name((enum evict_policy)live_value(s, admin)));
    } else if (s->type == SETTING_DATABASES) {
        database_list_append(out, (uint16_t)live_value(s, admin));
    } else if (s->type == SETTING_TIME) {
        int64_t ms = live_value(s, admin);
        buf_printf(out,
                   "%" PRId64 "%s",
                   ms % 1000 == 0 ? ms / 1000 : ms,
                   ms % 1000 == 0 ? "" : "ms");
    } else if (s->show != NULL) {
        s->show(admin, out);
    } else if (s->change == SETTING_LIVE && s->type == SETTING_YES_NO) {
        buf_append_text(out, live_value(s, admin) != 0 ? "yes" : "no");
    } else if (s->change == SETTING_LIVE || s->change == SETTING_CLUSTER) {
        buf_printf(out, "%" PRId64, live_value(s, admin));
    } else if (s->change == SETTING_TLS) {
        buf_append_text(out, tls_settings_show(admin->tls, s->tls));
    } else if (s->source == SETTING_FROM_HOSTS) {
        ensure(admin->listen != NULL);
        append_hosts(listen_either(admin->listen, s->number), out);
    } else if (s->source == SETTING_FROM_PORT) {
        ensure(admin->listen != NULL);
        setting_append_port(admin->listen->at[s->number][0], out);
    } else if (s->source == SETTING_FROM_OPTION) {
        ensure(admin->config != NULL);
        const void *option = (const uint8_t *)admin->config + s->number;
        buf_printf(out, "%" PRIu32, *(const uint32_t *)option);
    } else if (s->value == NULL) {
        buf_printf(out, "%" PRIu32, s->number);
    } else {
        buf_append_text(out, s->value);
    }
}

/* ---- reading values -------------------------------------------------------------------------- */

__attribute__((format(printf, 2, 3))) static bool fail(struct setting_value *out,
                                                       const char *format,
                                                       ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(out->problem, sizeof out->problem, format, args);
    va_end(args);
    return false;
}

static bool is_in_range(const struct setting *s, struct setting_value *out)
{
    return (out->number >= s->min && out->number <= s->max) ||
           fail(out,
                "argument must be between %" PRId64 " and %" PRId64 " inclusive",
                s->min,
                s->max);
}

/* Returns the index of text in a list such as "a, b, c", or -1. */
static int64_t choice_of(const char *choices, struct bytes text)
{
    int64_t index = 0;
    for (const char *at = choices; *at != '\0'; index++) {
        size_t size = strcspn(at, ",");
        char word[NUMBER_BYTES] = {0};
        ensure(size < sizeof word);
        memcpy(word, at, size);
        if (bytes_equal_nocase(text, word)) {
            return index;
        }
        at += size + strspn(at + size, ", ");
    }
    return -1;
}

/* Takes only Redis' spellings, such as "100" or "64mb". As there, no digits mean 0. */
static bool parse_memory(struct bytes text, int64_t *out_value)
{
    char copy[1 + NUMBER_BYTES] = "0";
    if (text.size >= NUMBER_BYTES) {
        return false;
    }
    (void)bytes_copy(copy + 1, text);
    struct bytes unit = bytes_from(text, strspn(copy + 1, "0123456789"));
    uint64_t bytes = 0;
    bool is_good = (unit.size == 0 || choice_of("b, k, kb, m, mb, g, gb", unit) >= 0) &&
                   amount_parse(copy, AMOUNT_MEMORY, &bytes);
    *out_value = (int64_t)bytes;
    return is_good;
}

static bool parse_time(const struct setting *s, struct bytes text, struct setting_value *out)
{
    char copy[NUMBER_BYTES] = "";
    uint64_t ms = 0;
    if (text.size < sizeof copy) {
        (void)bytes_copy(copy, text);
    }
    if (strlen(copy) != text.size || !amount_parse(copy, AMOUNT_SECONDS, &ms) ||
        ms > (uint64_t)s->max) {
        return fail(out,
                    "argument must be a time such as 90s or 1h, of at most %" PRId64 " seconds",
                    s->max / 1000);
    }
    out->number = (int64_t)ms;
    return true;
}

static bool parse_choice(const struct setting *s, struct bytes text, struct setting_value *out)
{
    out->number = choice_of(s->choices, text);
    return out->number >= 0 ||
           fail(out, "argument(s) must be one of the following: %s", s->choices);
}

/* The choices only make the error, in Redis' order. */
static bool parse_policy(const struct setting *s, struct bytes text, struct setting_value *out)
{
    enum evict_policy policy = EVICT_NOEVICTION;
    bool is_good = parse_choice(s, text, out) && evict_policy_parse(text, &policy);
    out->number = policy;
    return is_good;
}

static bool parse_databases(struct bytes text, struct setting_value *out)
{
    uint16_t mask = 0;
    bool is_good = text.size <= VALUE_BYTES && database_list_parse(text, &mask);
    out->number = mask;
    return is_good || fail(out, "argument " DATABASE_LIST_HINT);
}

static bool parse_events(struct bytes text, struct setting_value *out)
{
    unsigned flags = 0;
    if (!event_flags_parse(text, &flags)) {
        return fail(out, "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
    }
    out->number = flags;
    return true;
}

/* Takes a class with its three limits from the text. Only pubsub changes the value. */
static bool parse_class(struct bytes *text, struct setting_value *out)
{
    enum {
        NORMAL,
        PUBSUB
    };
    struct bytes words[4];
    int64_t hard = 0;
    int64_t soft = 0;
    int64_t seconds = 0;
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (!words_next(text, &words[i])) {
            return fail(out, "Wrong number of arguments in buffer limit configuration.");
        }
    }
    int64_t kind = choice_of("normal, pubsub, slave, replica", words[0]);
    if (kind < 0) {
        return fail(out, "Invalid client class specified in buffer limit configuration.");
    }
    if (!parse_memory(words[1], &hard) || !parse_memory(words[2], &soft) ||
        !bytes_to_i64(words[3], &seconds) || seconds < 0) {
        return fail(out,
                    "Error in hard, soft or soft_seconds setting in buffer limit configuration.");
    }
    int64_t most = (int64_t)LIMIT_OUTPUT_BYTES;
    bool is_possible =
        kind == PUBSUB ? hard > 0 && hard <= most : hard == (kind == NORMAL ? most : 0);
    if (!is_possible || soft != 0 || seconds != 0) {
        out->is_valid = true;
    } else if (kind == PUBSUB) {
        out->number = hard;
    }
    return true;
}

static bool parse_output(struct bytes text, struct setting_value *out)
{
    bool is_good = text.size <= VALUE_BYTES || fail(out, "argument is too long");
    while (is_good && text.size > 0) {
        is_good = parse_class(&text, out);
    }
    out->is_valid = out->is_valid && is_good;
    return out->is_valid ? fail(out, HINT_OUTPUT) : is_good;
}

/* Parses text according to the setting's type. For SETTING_TEXT, out->number is meaningless. */
static bool parse(const struct setting *s, struct bytes text, struct setting_value *out)
{
    switch (s->type) {
    case SETTING_TEXT:
        out->number = 0;
        return true;
    case SETTING_NUMBER:
        return bytes_to_i64(text, &out->number)
                   ? is_in_range(s, out)
                   : fail(out, "argument couldn't be parsed into an integer");
    case SETTING_MEMORY:
        return parse_memory(text, &out->number) ? is_in_range(s, out)
                                                : fail(out, "argument must be a memory value");
    case SETTING_TIME:
        return parse_time(s, text, out);
    case SETTING_YES_NO:
        out->number = bytes_equal_nocase(text, "yes") ? 1 : 0;
        return out->number != 0 || bytes_equal_nocase(text, "no")
                   ? true
                   : fail(out, "argument must be 'yes' or 'no'");
    case SETTING_CHOICE:
        return parse_choice(s, text, out);
    case SETTING_POLICY:
        return parse_policy(s, text, out);
    case SETTING_DATABASES:
        return parse_databases(text, out);
    case SETTING_EVENTS:
        return parse_events(text, out);
    case SETTING_OUTPUT:
        return parse_output(text, out);
    }
    unreachable("every type of setting is parsed");
}

bool setting_recognizes(const struct setting *s, struct bytes text)
{
    struct setting_value value = {0};
    return s->type != SETTING_TEXT && parse(s, text, &value);
}

/* ---- changing -------------------------------------------------------------------------------- */

static bool is_its_value(const struct setting *s,
                         const struct command_admin *admin,
                         struct bytes text,
                         int64_t value)
{
    struct setting_value own = {0};
    struct buf shown = buf_empty(VALUE_BYTES);
    setting_show(s, admin, &shown);
    bool is_same = s->type == SETTING_TEXT
                       ? bytes_equal(buf_bytes(&shown), text)
                       : parse(s, buf_bytes(&shown), &own) && own.number == value;
    buf_deinit(&shown);
    return is_same;
}

/* The text is that of Redis. */
static bool has_files_for(const struct command_admin *admin, struct setting_value *out)
{
    uint32_t most = admin->clients_max != NULL ? admin->clients_max(admin->owner) : UINT32_MAX;
    return out->number <= most ||
           fail(out,
                "The operating system is not able to handle the specified number of clients, "
                "try with %" PRIu32,
                most);
}

bool setting_accepts(const struct setting *s,
                     const struct command_admin *admin,
                     struct bytes text,
                     struct setting_value *out)
{
    if (s->change == SETTING_CLUSTER) {
        return parse(s, text, out);
    }
    ensure(s->change == SETTING_FIXED || s->change == SETTING_PASSWORD ||
           s->change == SETTING_LIVE);
    /* A text may name only a part of its setting, and the rest then stays as it is. */
    out->number = s->change == SETTING_LIVE ? live_value(s, admin) : 0;
    if (!parse(s, text, out)) {
        return false;
    }
    bool is_refused = s->change == SETTING_LIVE ? s->limit > 0 && out->number > s->limit
                                                : !is_its_value(s, admin, text, out->number);
    if (is_refused) {
        out->is_valid = true;
        return fail(out, "%s", s->hint != NULL ? s->hint : "it cannot be changed in this server");
    }
    return s->offset != offsetof(struct settings, max_clients) || has_files_for(admin, out);
}

void setting_apply(const struct setting *s, const struct command_admin *admin, int64_t value)
{
    if (s->change == SETTING_LIVE) {
        memcpy((uint8_t *)admin->settings + s->offset, &value, sizeof value);
        admin->settings->given |= SETTINGS_BIT(s->offset);
    }
}

/* ---- at the start ---------------------------------------------------------------------------- */

static bool is_threshold(const struct setting *s)
{
    size_t first = offsetof(struct settings, thresholds);
    return s->offset >= first && s->offset < first + sizeof(struct settings_thresholds);
}

/* Appends the nearest possible value if Redis takes the text and this server does not. */
static bool find_nearest(const struct setting *s, const char *text, struct buf *out)
{
    if (s->type == SETTING_EVENTS) {
        for (const char *at = text; *at != '\0'; at++) {
            buf_append(out, at, strchr(EVENTS_OF_REDIS_ONLY, *at) == NULL ? 1 : 0);
        }
        return out->size < strlen(text);
    }
    int64_t value = 0;
    buf_printf(out, "%" PRId64, s->limit);
    return s->limit > 0 && bytes_to_i64(bytes_of_text(text), &value) && value > s->limit;
}

static bool preset_nearest(const struct setting *s,
                           const struct command_admin *admin,
                           const char *text,
                           struct error *out_taken)
{
    struct setting_value value = {0};
    struct buf nearest = buf_empty(BUF_UNBOUNDED);
    bool is_taken =
        find_nearest(s, text, &nearest) && setting_accepts(s, admin, buf_bytes(&nearest), &value);
    if (is_taken) {
        setting_apply(s, admin, value.number);
        buf_append(&nearest, "", 1);
        (void)error_set(out_taken, STATUS_UNSUPPORTED, "%s", (const char *)nearest.data);
    }
    buf_deinit(&nearest);
    return is_taken;
}

enum status setting_preset(struct settings *settings,
                           const char *name,
                           const char *text,
                           struct error *error)
{
    const struct command_admin admin = {.settings = settings};
    const struct setting *s = setting_find(bytes_of_text(name));
    if (s == NULL) {
        return STATUS_NOT_FOUND;
    }
    if (s->change == SETTING_IMMUTABLE) {
        return is_its_value(s, &admin, bytes_of_text(text), 0)
                   ? STATUS_OK
                   : error_set(error, STATUS_UNSUPPORTED, "it cannot be changed in this server");
    }
    struct setting_value value = {0};
    if (setting_accepts(s, &admin, bytes_of_text(text), &value)) {
        setting_apply(s, &admin, value.number);
        return is_threshold(s)
                   ? error_set(error, STATUS_UNSUPPORTED, "all replicas must store the same bytes")
                   : STATUS_OK;
    }
    if (preset_nearest(s, &admin, text, error)) {
        return STATUS_OK;
    }
    /* Every redis.conf has limits of output that this server lacks. */
    bool is_wrong = s->change == SETTING_LIVE && s->type != SETTING_OUTPUT && !is_threshold(s);
    return error_set(error, is_wrong ? STATUS_INVALID : STATUS_UNSUPPORTED, "%s", value.problem);
}

const char *setting_name_at(size_t index)
{
    return setting_table[index].name;
}
