/* A recovery sends all survivors the same order, and each answers with a report. */
#ifndef RECOVERY_MESSAGE_H
#define RECOVERY_MESSAGE_H

#include "base/codec.h"
#include "base/limits.h"
#include "replication/consensus/engine.h"

/* Tokens must stay below 2^53, where Lua's numbers are exact. */
#define RECOVERY_TOKEN_FLOOR_MAX (UINT64_C(1) << 52)

/* Nodes keep copies of these contents of the metadata group, which may outlive its log. */
enum recovery_series {
    RECOVERY_USERS,
    RECOVERY_LIBRARIES,
    RECOVERY_SERIES_COUNT
};

/* A replica becomes the only voter of its group in this term, if its log still ends as stated. */
struct recovery_force {
    uint16_t group;
    uint64_t id;
    uint64_t last_term;
    uint64_t last_index;
    uint64_t term;
};

struct recovery_order {
    bool is_lost[LIMIT_NODES]; /* at [number - 1] */
    bool fences;               /* The receiver shuts the lost nodes out for good. */
    uint64_t token_floor;
    uint32_t lock_delay_ms;
    /* No node changes a series until the metadata group has this version of it. */
    uint64_t floors[RECOVERY_SERIES_COUNT];
    /* Unless it is 0, this node stores its copy of the series anew, up to the floor. */
    uint16_t restater;
    enum recovery_series series;
    struct bytes forces; /* read with recovery_force_take */
};

struct recovery_replica {
    uint16_t group;
    uint64_t id;
    uint64_t term;
    uint64_t last_term;
    uint64_t last_index; /* 0 if it has no state */
    uint64_t last_ms;    /* the time of that entry */
    uint64_t counter;    /* of operations */
    uint32_t prepared;
    uint32_t split_epoch;
    bool leads;      /* It has also applied all that it has inherited. */
    bool is_at_rest; /* Its log stays as it is until a leader changes it. */
    struct engine_config config;
};

struct recovery_report {
    uint16_t node;
    uint16_t group_count; /* It may know of a split that its map has only as planned. */
    uint32_t map_epoch;
    uint32_t recovered; /* as in its durable map */
    uint16_t heard;     /* the lost node that it has heard last, or 0 */
    uint64_t silent_ms; /* since then, or since its start */
    bool has_fence;     /* It shuts some member out. */
    bool is_fenced;     /* It shuts all lost nodes out, even after a restart. */
    bool is_full;       /* Its disk has no room. */
    uint64_t versions[RECOVERY_SERIES_COUNT]; /* of its copies */
    uint64_t floors[RECOVERY_SERIES_COUNT];   /* the versions for which it waits */
    struct bytes replicas;                    /* read with recovery_replica_take */
};

void recovery_force_append(struct buf *out, const struct recovery_force *force);
void recovery_replica_append(struct buf *out, const struct recovery_replica *r);
void recovery_order_append(struct buf *out, const struct recovery_order *order);
void recovery_report_append(struct buf *out, const struct recovery_report *report);

/* These take the next item off the front, and return false if there is no valid one. */
MUST_CHECK bool recovery_force_take(struct bytes *rest, struct recovery_force *out);
MUST_CHECK bool recovery_replica_take(struct bytes *rest, struct recovery_replica *out);
/* These validate the items too. The result borrows from the bytes. */
MUST_CHECK bool recovery_order_read(struct bytes bytes, struct recovery_order *out);
MUST_CHECK bool recovery_report_read(struct bytes bytes, struct recovery_report *out);

#endif
