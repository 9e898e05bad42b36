/* This file knows since when each transaction is prepared here, and shows them to recovery. */
#include "base/endian.h"
#include "shard/txn/parts.h"

#define SINCE_BYTES                                                                                \
    17u /* time of the vote in microseconds, its number, and whether it may wait                   \
         */
#define SINCE_NUMBER 8u
#define SINCE_MAY_WAIT 16u

void shard_prepared_init(struct shard *s)
{
    s->votes->last = 1;
}

void shard_prepared_deinit(struct shard *s)
{
    omap_deinit(&s->votes->since);
}

void shard_prepared_add(struct shard *s, const struct txn_work *work)
{
    struct bytes all = work->participants;
    bool is_last = get_u16_le(all.data + all.size - TXN_PARTICIPANT_BYTES) == s->options.group;
    struct blob *value = blob_create(SINCE_BYTES);
    put_u64_le(value->data, env_now_us(s->env));
    put_u64_le(value->data + SINCE_NUMBER, ++s->votes->last);
    value->data[SINCE_MAY_WAIT] =
        (work->flags & TXN_IS_LARGE) != 0 || ((work->flags & TXN_WAITS_FOR_LOCKS) != 0 && !is_last);
    omap_put(&s->votes->since, txn_id_name(&work->id), value);
}

bool shard_txn_may_wait(const struct shard *s, const struct txn_id *id)
{
    struct omap_item item;
    return !omap_get(&s->votes->since, txn_id_name(id), &item) ||
           item.value->data[SINCE_MAY_WAIT] != 0;
}

void shard_prepared_remove(struct shard *s, const struct txn_id *id)
{
    omap_remove(&s->votes->since, txn_id_name(id));
}

uint64_t shard_txn_last_vote(const struct shard *s)
{
    return s->votes->last;
}

uint64_t shard_txn_oldest_vote(const struct shard *s)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    uint64_t oldest = UINT64_MAX;
    if (s->votes->since.count < participant_prepared_count(s->state.participant)) {
        return 0;
    }
    while (omap_next(&s->votes->since, &at, &item)) {
        uint64_t number = get_u64_le(item.value->data + SINCE_NUMBER);
        oldest = MIN(oldest, number);
    }
    return oldest;
}

bool shard_prepared_has_firm(const struct shard *s, uint64_t number)
{
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        struct omap_item item;
        if (!participant_is_tentative(s->state.participant, &p) &&
            (!omap_get(&s->votes->since, txn_id_name(&p.id), &item) ||
             get_u64_le(item.value->data + SINCE_NUMBER) <= number)) {
            return true;
        }
    }
    return false;
}

bool shard_txn_is_between_pieces(const struct shard *s)
{
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        if (shard_txn_state(s, &p.head) == TXN_STATE_COMMITTED) {
            return true;
        }
    }
    return false;
}

void shard_each_prepared(struct shard *s,
                         void (*fn)(void *ctx,
                                    const struct txn_id *id,
                                    const struct txn_record *record,
                                    uint64_t since_us),
                         void *ctx)
{
    if (!replica_is_leader(s->replica)) {
        return;
    }
    for (struct prepared p = {0}; participant_next_prepared(s->state.participant, &p);) {
        struct omap_item item;
        struct txn_id later;
        /* A head that has not voted, or is settled, is as old as its latest piece (PIECE-5). */
        if (p.record.piece > 0 &&
            (participant_next_piece(s->state.participant, &p.head, p.id.sequence, &later) ||
             shard_txn_state(s, &p.head) == TXN_STATE_YES)) {
            continue;
        }
        bool has_age = omap_get(&s->votes->since, txn_id_name(&p.id), &item);
        uint64_t voted_us = has_age ? get_u64_le(item.value->data) : 0;
        fn(ctx, &p.head, &p.record, MAX(voted_us, s->led_since_us));
    }
}

struct shard_txn_counts shard_txn_counts(const struct shard *s)
{
    return (struct shard_txn_counts){
        .prepared = participant_prepared_count(s->state.participant),
        .records = participant_record_count(s->state.participant),
    };
}

enum txn_state shard_txn_state(const struct shard *s, const struct txn_id *id)
{
    return participant_state(s->state.participant, id);
}

void shard_prepared_check(const struct shard *s)
{
    ensure(s->votes->since.count <= participant_prepared_count(s->state.participant));
}
