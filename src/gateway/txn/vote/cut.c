/*
 * A backup's cut writes nothing, so its groups need no common outcome. Each votes as the only
 * participant, and may end its locks whenever it likes (shard/txn/lock_queue.h).
 *
 *   1. All groups log a probe that locks nothing. That finds those that hang (BACKUP-2), and tells
 *      how long a round through the logs takes. Probes go on while they find a large transaction
 *      committing, because that may take longer than a cut may hold anybody up (BACKUP-14).
 *   2. All get their PREPARE at once, except that much slower groups go first.
 *   3. When all have voted, all get TXNRELEASE. If each still had its locks then, all were locked
 *      at one moment, and only then is the cut used (BACKUP-8).
 *
 * prepare.c drives the last two steps. Below LEVEL_CUT_LAPSE an ordinary vote takes their place.
 */
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "gateway/txn/internal.h"

/* A group's fastest probe counts, so that one stall does not raise the bound. */
#define PROBES 2u
/* Near groups would otherwise log a thousand probes a second beside a long commit. */
#define PROBE_PAUSE_MS 20u
/* An open vote may take three rounds to end, and the cut takes one or two. One is to spare. */
#define HOLD_ROUNDS 6u
/* A group is fast if the slowest takes this many times as long. */
#define FAST_FACTOR 4u
#define IS_BUSY "is busy with a long transaction or another backup"

bool txn_is_cut(const struct txn *t)
{
    return t->plan.has_whole && !t->plan.is_large && t->plan.command_count == 1 &&
           COMMAND_ID_IS_CUT(t->plan.commands[0].command->id);
}

/* ---- probes ---------------------------------------------------------------------------------- */

static void probe(struct txn *t);

static void probe_again(struct txn *t)
{
    if (env_now_us(t->m->env) - t->cut.begun_us < txn_timeout_ms(t->m) * MS_US) {
        reached("cut: it probes until a large transaction has committed");
        txn_pause(t, probe, PROBE_PAUSE_MS);
        return;
    }
    t->cut.replies_at = t->request->replies->size;
    t->outcome = TXN_COMMITTED;
    txn_cut_give_way(t, t->cut.busy_group, IS_BUSY);
    txn_finish(t, t->outcome);
}

static void on_probed(struct call *c)
{
    struct txn_reading *reading = container_of(c, struct txn_reading, call);
    struct txn *t = c->owner;
    struct txn_answer answer;
    if (!txn_call_ends(t)) {
        return;
    }
    if (!txn_answer_of(c, &answer)) {
        reached("cut: a group fails its probe");
        resp_write_errorf(t->request->replies,
                          "TRYAGAIN group %u takes no writes: most of its nodes are away, or their "
                          "disks hang; see `dougong doctor`",
                          (unsigned)t->plan.groups[reading - t->readings].group);
        txn_finish(t, TXN_NOT_EXECUTED);
        return;
    }
    uint64_t took_us = env_now_us(t->m->env) - t->cut.probed_us;
    if (t->cut.probes == 1 || took_us < reading->round_us) {
        reading->round_us = took_us;
    }
    /* What a partial cut finds may be stranded. */
    if (answer.prepared > 0 && t->plan.commands[0].command->id != COMMAND_ID_PARTIALCUT) {
        t->cut.busy_probe = t->cut.probes;
        t->cut.busy_group = t->plan.groups[reading - t->readings].group;
    }
    if (t->reads_busy > 0 || txn_is_dropped(t)) {
        return;
    }
    txn_extend_deadline(t);
    if (t->cut.probes == t->cut.busy_probe) {
        probe_again(t);
    } else if (t->cut.probes < PROBES) {
        probe(t);
    } else {
        txn_vote(t);
    }
}

/* A MARK without a watermark changes nothing, and passes locks and full disks. */
static void probe(struct txn *t)
{
    struct txn_manager *m = t->m;
    struct txn_order order = {.id = {m->options.node, m->options.start_number, 0}};
    ensure(t->reads_busy == 0);
    t->cut.probes++;
    t->cut.probed_us = env_now_us(m->env);
    for (uint32_t i = 0; i < t->plan.group_count; i++) {
        struct call_request request = {t->plan.groups[i].group, .id = COMMAND_ID_TXNMARK};
        t->readings[i].call.done = on_probed;
        t->reads_busy++;
        txn_send_order(m, &t->readings[i].call, request, order);
    }
}

void txn_cut_begin(struct txn *t)
{
    txn_create_reads(t);
    txn_enter(t, TXN_PHASE_READING);
    t->cut = (struct txn_cut){.begun_us = env_now_us(t->m->env)};
    probe(t);
}

/* ---- the attempt ----------------------------------------------------------------------------- */

void txn_cut_bound(struct txn_attempt *attempt)
{
    const struct txn_reading *readings = attempt->txn->readings;
    uint64_t slowest_us = 0;
    attempt->is_pessimistic = false;
    attempt->flags |= TXN_WAITS_FOR_LOCKS;
    attempt->txn->cut.replies_at = attempt->txn->request->replies->size;
    attempt->txn->outcome = TXN_COMMITTED;
    for (uint32_t i = 0; i < attempt->part_count; i++) {
        slowest_us = MAX(slowest_us, readings[i].round_us);
    }
    uint64_t hold_ms = HOLD_ROUNDS * slowest_us / MS_US;
    if (hold_ms <= TXN_CUT_HOLD_MS) {
        attempt->hold_ms = TXN_CUT_HOLD_MS;
        return;
    }
    reached("cut: slow rounds raise its bound");
    attempt->hold_ms = (uint16_t)MIN(hold_ms, TXN_CUT_HOLD_MS_MAX);
    for (uint32_t i = 0; i < attempt->part_count; i++) {
        attempt->parts[i].is_fast = readings[i].round_us * FAST_FACTOR <= slowest_us;
    }
}

bool txn_cut_awaits_slow(const struct txn_attempt *attempt)
{
    for (uint32_t i = 0; attempt->hold_ms > 0 && i < attempt->part_count; i++) {
        if (!attempt->parts[i].is_fast && attempt->parts[i].phase != PART_VOTED) {
            return true;
        }
    }
    return false;
}

void txn_cut_give_way(struct txn *t, uint32_t group, const char *reason)
{
    if (t->outcome == TXN_COMMITTED) {
        t->outcome = TXN_NOT_EXECUTED;
        t->request->replies->size = t->cut.replies_at;
        resp_write_errorf(t->request->replies,
                          "TRYAGAIN the backup's cut has given way to writers: group %u %s",
                          (unsigned)group,
                          reason);
    }
}

bool txn_cut_has_lost_vote(struct txn *t)
{
    for (uint32_t i = 0; i < t->attempt->part_count; i++) {
        const struct txn_part *part = &t->attempt->parts[i];
        if (txn_state_is_no(part->state)) {
            txn_cut_give_way(t, part->group, IS_BUSY);
            return true;
        }
    }
    return false;
}

void txn_cut_time_out(struct txn *t)
{
    for (uint32_t i = 0; i < t->attempt->part_count; i++) {
        const struct txn_part *part = &t->attempt->parts[i];
        if (part->phase != PART_NEW && part->phase != PART_VOTED && part->phase != PART_DONE) {
            txn_cut_give_way(t, part->group, "does not answer");
        }
    }
    ensure(t->outcome != TXN_COMMITTED);
    txn_enter(t, TXN_PHASE_APPLYING);
}
