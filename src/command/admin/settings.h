/*
 * The settings that can change at run time. None is saved, but nodes tell each other (CONN-4).
 * There is no change notification, so code reads a field each time it needs it.
 */
#ifndef COMMAND_ADMIN_SETTINGS_H
#define COMMAND_ADMIN_SETTINGS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/limits.h"

/*
 * Clients set the thresholds of Redis' encodings and read them back. Nothing else may read them:
 * the layout of rows must follow from the log alone, or replicas would differ.
 */
struct settings_thresholds {
    int64_t hash_entries;
    int64_t hash_value;
    int64_t list_size;
    int64_t list_depth;
    int64_t set_entries;
    int64_t zset_entries;
    int64_t zset_value;
    int64_t set_listpack_entries;
    int64_t set_listpack_value;
    int64_t hll_bytes;
    int64_t stream_bytes;
    int64_t stream_entries;
    int64_t rehashes;
    int64_t compresses;
};

struct settings {
    int64_t slowlog_slower_than_us; /* negative logs nothing, 0 logs everything */
    uint64_t slowlog_max_len;
    uint64_t acllog_max_len;
    uint64_t latency_threshold_ms; /* 0 turns latency monitoring off */
    uint64_t client_timeout_s;     /* idle time before a connection is closed; 0 for never */
    uint64_t keepalive_s;          /* tcp-keepalive of new connections; 0 for none */
    uint64_t subscriber_bytes;     /* unread output beyond which a subscriber is closed */
    uint64_t max_clients;          /* at most LIMIT_CONNECTIONS */
    uint64_t script_time_ms;       /* busy-reply-threshold; 0 for no limit */
    uint64_t event_flags;          /* notify-keyspace-events, as in notify/event.h */
    uint64_t tracked_keys;         /* tracking-table-max-keys; LIMIT_TRACKED_KEYS holds beside it */
    uint64_t client_order;         /* an enum client_order, for those that have no other */
    uint32_t zookeeper_max_buffer; /* fixed at the start */
    uint32_t io_threads;           /* those beside the loop; fixed at the start */
    bool is_expiring;              /* background expiry is on (DEBUG SET-ACTIVE-EXPIRE) */
    struct settings_thresholds thresholds;
    uint64_t given; /* Each field that has been set, if only to its default, has its bit here. */
};

#define SETTINGS_BIT(offset) (UINT64_C(1) << (offset) / sizeof(uint64_t))
_Static_assert(sizeof(struct settings) <= 64 * sizeof(uint64_t), "each field has a bit");

#define SETTINGS_DEFAULT                                                                           \
    {                                                                                              \
        .slowlog_slower_than_us = 10000, .slowlog_max_len = 128,                                   \
        .max_clients = LIMIT_DEFAULT_CONNECTIONS, .acllog_max_len = 128, .is_expiring = true,      \
        .keepalive_s = LIMIT_SILENCE_S, .subscriber_bytes = LIMIT_SUBSCRIBER_BYTES,                \
        .tracked_keys = LIMIT_TRACKED_KEYS,                                                        \
        .thresholds = {.hash_entries = 512,                                                        \
                       .hash_value = 64,                                                           \
                       .list_size = -2,                                                            \
                       .set_entries = 512,                                                         \
                       .zset_entries = 128,                                                        \
                       .zset_value = 64,                                                           \
                       .set_listpack_entries = 128,                                                \
                       .set_listpack_value = 64,                                                   \
                       .hll_bytes = 3000,                                                          \
                       .stream_bytes = 4096,                                                       \
                       .stream_entries = 100,                                                      \
                       .rehashes = true,                                                           \
                       .compresses = true},                                                        \
    }

#endif
