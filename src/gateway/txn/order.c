/*
 * The results of TIME, and the messages of scripts and transactions, follow the order of the
 * commits on each key. This file is the coordinator's part of that (TIME-2, TIME-3, PUBSUB-13).
 */
#include "base/mem.h"
#include "gateway/txn/fetched/large.h"

static bool is_ordered(const struct txn *t)
{
    return txn_has_level(t->m, LEVEL_COMMIT_ORDER) && !t->is_unordered;
}

/* A vote that only ends reservations, or only confirms an error, may commit too (SCRIPT-9). */
bool txn_publishes(const struct txn *t)
{
    if (t->plan.way != TXN_WAY_GATEWAY) {
        return t->publishes;
    }
    return (t->publishes || t->fetched.runner.has_published) && is_ordered(t) &&
           !txn_run_is_stopped(t) && txn_outcome_of_run(t) == TXN_COMMITTED;
}

struct told_time txn_told_time(const struct txn *t)
{
    bool has_time = t->plan.way == TXN_WAY_GATEWAY && t->fetched.runner.told.last_us != 0;
    return has_time && is_ordered(t) ? t->fetched.runner.told : (struct told_time){0};
}

bool txn_needs_order(const struct txn *t)
{
    return t->plan.group_count > 0 && !t->stale.is_on &&
           (txn_publishes(t) || txn_told_time(t).last_us != 0);
}

bool txn_drops_order(struct txn *t, const struct call *refused)
{
    if (refused->outcome != REPLY_NO_SPACE || !txn_needs_order(t)) {
        return false;
    }
    if (t->plan.way == TXN_WAY_GATEWAY && !t->fetched.has_effects) {
        t->is_unordered = t->fetched.cannot_reserve = true;
    } else if (t->plan.way != TXN_WAY_GATEWAY && !t->plan.may_write) {
        t->is_unordered = t->must_read = true;
        t->publishes = false;
    }
    return t->is_unordered && !txn_needs_order(t) && !t->fetched.has_effects;
}

struct told_time txn_time_floor(struct txn_manager *m)
{
    uint64_t last_us = m->options.scripts != NULL ? m->options.scripts->timestamps.last_us : 0;
    return (struct told_time){.last_us = txn_has_level(m, LEVEL_COMMIT_ORDER) ? last_us : 0};
}

void txn_hear_time(struct txn_manager *m, const struct txn_answer *answer)
{
    if (answer->told_us != 0 && m->options.scripts != NULL) {
        (void)timestamps_hear(&m->options.scripts->timestamps, m->env, answer->told_us);
    }
}

void txn_place_by_answer(struct txn *t, const struct txn_answer *answer)
{
    uint64_t number = answer->commit_number;
    if (number != 0) {
        t->places = mem_alloc(sizeof *t->places);
        *t->places = (struct commit_place){t->plan.groups[0].group, number - 1, number};
    }
}

/*
 * All commits that share a key with this one had their numbers before its votes. It must not wait
 * for later ones, as two groups may apply the same two COMMITs in different orders.
 */
void txn_place_by_votes(struct txn *t, const struct txn_attempt *attempt)
{
    t->places = mem_alloc_zero(attempt->part_count * sizeof *t->places);
    for (uint32_t i = 0; i < attempt->part_count; i++) {
        struct txn_answer vote = {0};
        (void)txn_answer_of(&attempt->parts[i].call, &vote);
        /* If a recovery has committed it here, the answer has its own number. */
        bool is_own = vote.state == TXN_STATE_COMMITTED && vote.commit_number > 0;
        t->places[i].group = attempt->parts[i].group;
        t->places[i].after = vote.commit_number - (is_own ? 1 : 0);
    }
}

const struct bytes *txn_time_args(struct txn_manager *m)
{
    return script_time_args(m->options.scripts);
}
