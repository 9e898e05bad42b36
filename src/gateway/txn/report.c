/* This file shows the counters, the memory and the open transactions of a node. */
#include "base/codec.h"
#include "gateway/txn/internal.h"

struct txn_counts txn_counts(const struct txn_manager *m)
{
    return m->counts;
}

struct show {
    void (*fn)(void *ctx, const struct txn_shown *shown);
    void *ctx;
    uint64_t now_us;
    uint32_t group;
};

static void copy_participants(struct txn_shown *shown, struct bytes participants)
{
    struct decoder d = decoder_of(participants);
    while (d.rest.size > 0 && shown->participant_count < TXN_PARTICIPANTS_MAX) {
        shown->participants[shown->participant_count++] = decode_u16(&d);
    }
}

static void show_prepared(void *ctx,
                          const struct txn_id *id,
                          const struct txn_record *record,
                          uint64_t since_us)
{
    const struct show *show = ctx;
    struct txn_shown shown = {
        .id = *id,
        .group = show->group,
        .state = "prepared",
        .age_us = show->now_us > since_us ? show->now_us - since_us : 0,
    };
    copy_participants(&shown, record->participants);
    show->fn(show->ctx, &shown);
}

/* If show->now_us is 0, all ages are reported as 0. */
static void show_own(const struct txn_manager *m, const struct show *show)
{
    static const char *const states[] = {
        [TXN_OPEN] = "voting",
        [TXN_COMMITS] = "committing",
        [TXN_ABORTS] = "aborting",
    };
    list_each(link, &m->attempts) {
        const struct txn_attempt *attempt = container_of(link, struct txn_attempt, link);
        struct txn_shown shown = {
            .id = attempt->id,
            .is_coordinator = true,
            .is_carrier = (attempt->flags & TXN_IS_COMBINED) != 0 && attempt->withheld == NULL,
            .state = states[attempt->decision],
            .age_us = show->now_us > attempt->since_us ? show->now_us - attempt->since_us : 0,
        };
        copy_participants(&shown, buf_bytes(&attempt->participants));
        show->fn(show->ctx, &shown);
    }
}

void txn_each_open(struct txn_manager *m,
                   void (*fn)(void *ctx, const struct txn_shown *shown),
                   void *ctx)
{
    struct show show = {.fn = fn, .ctx = ctx, .now_us = env_now_us(m->env)};
    show_own(m, &show);
    for (uint32_t g = 1; g <= txn_group_count(m); g++) {
        show.group = g;
        if (m->options.groups[g].shard != NULL) {
            shard_each_prepared(m->options.groups[g].shard, show_prepared, &show);
        }
    }
}

void txn_each_own(const struct txn_manager *m,
                  void (*fn)(void *ctx, const struct txn_shown *shown),
                  void *ctx)
{
    struct show show = {.fn = fn, .ctx = ctx};
    show_own(m, &show);
}

uint64_t txn_memory(const struct txn_manager *m)
{
    return m->memory;
}
