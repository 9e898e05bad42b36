/*
 * The settings of maxmemory and of the history hold for the whole cluster. The metadata
 * group orders their versions, and each other group keeps a copy in its state (EVICT-4).
 */
#ifndef EVICT_SETTINGS_H
#define EVICT_SETTINGS_H

#include "base/codec.h"
#include "base/status.h"
#include "model/evict/policy.h"

#define EVICT_ALL_DATABASES UINT16_MAX
#define EVICT_SETTINGS_BYTES 19u
/* Settings of the history other than the defaults follow these bytes, and need LEVEL_HISTORY. */
#define EVICT_SETTINGS_BYTES_MAX (EVICT_SETTINGS_BYTES + 24u)
#define HISTORY_BYTES_MIN 1024u
#define HISTORY_BYTES_DEFAULT (UINT64_C(1) << 30)

/* All zeros are the defaults. */
struct history_settings {
    uint64_t time_ms;     /* 0 for no history */
    uint64_t max_bytes;   /* 0 for HISTORY_BYTES_DEFAULT */
    uint64_t value_bytes; /* 0 for no values */
};

/* All zeros is a cluster that has never had settings: there is no limit, and nothing is evicted. */
struct evict_settings {
    uint64_t version;
    uint64_t max_bytes; /* 0 for no limit */
    enum evict_policy policy;
    uint16_t databases; /* a bit for each database whose keys the policy may evict */
    struct history_settings history;
};

/* These numbers are stored. */
enum evict_field {
    EVICT_FIELD_MAX_BYTES,
    EVICT_FIELD_POLICY,
    EVICT_FIELD_DATABASES,
    EVICT_FIELD_HISTORY_MS,
    EVICT_FIELD_HISTORY_BYTES,
    EVICT_FIELD_HISTORY_VALUE_BYTES,
    EVICT_FIELD_COUNT,
};

#define EVICT_FIELDS_OF_HISTORY (7u << EVICT_FIELD_HISTORY_MS)

/* CONFIG SET and a node's options name some of the fields. All zeros names none. */
struct evict_change {
    uint8_t named; /* a bit for each field */
    uint64_t values[EVICT_FIELD_COUNT];
};

uint64_t evict_settings_get(const struct evict_settings *s, enum evict_field field);
/* Returns true if the change would leave every field as it is. */
bool evict_settings_have(const struct evict_settings *s, const struct evict_change *change);
/* Returns true unless the settings of the history are the defaults. */
bool evict_settings_have_history(const struct evict_settings *s);
/* Returns the next version. */
struct evict_settings evict_settings_changed(const struct evict_settings *s,
                                             const struct evict_change *change);
void evict_settings_append(struct buf *out, const struct evict_settings *s);
void evict_settings_decode(struct decoder *d, struct evict_settings *out);
/* Returns false unless the bytes are exactly one valid encoding. */
MUST_CHECK bool evict_settings_read(struct bytes bytes, struct evict_settings *out);

void evict_change_set(struct evict_change *change, enum evict_field field, uint64_t value);
/*
 * Returns what a node changes whose options were `before` at its last start (EVICT-5). An option
 * that is gone brings the default back, unless its value has been replaced since.
 */
struct evict_change evict_change_between(const struct evict_change *before,
                                         const struct evict_change *now,
                                         const struct evict_settings *in_force);
void evict_change_append(struct buf *out, const struct evict_change *change);
MUST_CHECK bool evict_change_read(struct bytes bytes, struct evict_change *out);

#endif
