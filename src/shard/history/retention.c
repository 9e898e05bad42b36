/*
 * Each entry ends by trimming the history to the settings, so all replicas do that alike and need
 * no message. A leader logs HISTORYTRIM only if no other entry comes, if all groups together
 * have too much, or if disks are filling.
 */
#include <inttypes.h>

#include "base/level.h"
#include "model/keyspace/history.h"
#include "shard/history/parts.h"

/* A milestone stands for at most these parts of history-time and of the group's share. */
#define TIME_PARTS 32u
#define SIZE_PARTS 16u
#define WATCH_MS 1000u
/* A filling disk halves the history, and gets so long to show the space before the next time. */
#define RELIEF_MS 5000u
/* A history of this size is not worth a reader's position. */
#define RELIEF_BYTES_MIN (8u * HISTORY_ROW_BYTES)

_Static_assert(TIME_PARTS + SIZE_PARTS + 4 <= HISTORY_MILESTONES_MAX, "steady settings fit");

const struct history *shard_history(const struct shard *s)
{
    return &s->state.history;
}

void shard_history_connect(struct shard *s)
{
    s->apply.view.history = s->state.history.is_on ? &s->state.history : NULL;
    s->apply.view.history_value_bytes = s->state.maxmemory.history.value_bytes;
}

static void trim(struct shard *s, uint64_t offset)
{
    if (offset > s->state.history.start) {
        s->stats->bytes_deleted +=
            history_trim(&s->state.history, s->store, &s->saved.home, offset);
    }
}

/* Returns the group's part of history-size, if all slots change alike. */
static uint64_t share_of(const struct shard *s)
{
    uint64_t all = evict_settings_get(&s->state.maxmemory, EVICT_FIELD_HISTORY_BYTES);
    uint64_t slots = (uint64_t)(s->state.range.end - s->state.range.first);
    return all / SLOT_COUNT * slots + all % SLOT_COUNT * slots / SLOT_COUNT;
}

/* A burst must not cost records before the leader has even seen what the other groups leave. */
static uint64_t bytes_max(const struct shard *s)
{
    if (s->state.level < LEVEL_SHARED_HISTORY) {
        return share_of(s);
    }
    return evict_settings_get(&s->state.maxmemory, EVICT_FIELD_HISTORY_BYTES);
}

/* Returns the offset before which all records are older than history-time. */
static uint64_t outdated_end(const struct shard *s, uint64_t now_ms)
{
    const struct history *h = &s->state.history;
    uint64_t offset = h->start;
    for (uint32_t i = 0; i < h->milestone_count &&
                         h->milestones[i].time_ms + s->state.maxmemory.history.time_ms < now_ms;
         i++) {
        offset = h->milestones[i].offset;
    }
    return offset;
}

/* Beyond its share a group runs out of milestones, and drops the one that says the least. */
static void thin_milestones(struct history *h, uint64_t part_ms)
{
    struct history_milestone *m = h->milestones;
    uint64_t least_bytes = UINT64_MAX;
    uint32_t least = 0;
    for (uint32_t i = 0; i + 1 < h->milestone_count; i++) {
        uint64_t bytes = m[i + 1].offset - (i > 0 ? m[i - 1].offset : h->start);
        if (m[i].time_ms / part_ms == m[i + 1].time_ms / part_ms && bytes < least_bytes) {
            least_bytes = bytes;
            least = i;
        }
    }
    if (least_bytes < UINT64_MAX) {
        h->milestone_count--;
        memmove(&m[least], &m[least + 1], (h->milestone_count - least) * sizeof *m);
    }
}

static void set_milestone(struct shard *s)
{
    struct history *h = &s->state.history;
    struct history_milestone now = {h->end, s->state.time_ms};
    uint32_t count = h->milestone_count;
    /* After a rewind, records would otherwise stay until the wrong time has come. */
    h->start_ms = MIN(h->start_ms, now.time_ms);
    for (uint32_t i = count; i > 0 && h->milestones[i - 1].time_ms > now.time_ms; i--) {
        h->milestones[i - 1].time_ms = now.time_ms;
    }
    if (h->end == (count > 0 ? h->milestones[count - 1].offset : h->start)) {
        return;
    }
    uint64_t part_ms = s->state.maxmemory.history.time_ms / TIME_PARTS + 1;
    uint64_t part_bytes = share_of(s) / SIZE_PARTS + 1;
    bool is_near = count > 0 &&
                   h->milestones[count - 1].time_ms / part_ms == now.time_ms / part_ms &&
                   h->milestones[count - 1].offset / part_bytes == now.offset / part_bytes;
    if (!is_near && count == HISTORY_MILESTONES_MAX && s->state.level >= LEVEL_SHARED_HISTORY) {
        thin_milestones(h, part_ms);
    }
    h->milestone_count += is_near || h->milestone_count == HISTORY_MILESTONES_MAX ? 0 : 1;
    h->milestones[h->milestone_count - 1] = now;
}

void shard_history_settle(struct shard *s)
{
    struct history *h = &s->state.history;
    bool is_wanted = s->state.maxmemory.history.time_ms > 0 && s->state.level >= LEVEL_HISTORY &&
                     s->options.group != 0;
    if (is_wanted && h->is_on) {
        set_milestone(s);
        uint64_t most = bytes_max(s);
        trim(s, outdated_end(s, s->state.time_ms));
        trim(s, h->end > most ? h->end - most : 0);
        shard_history_watch(s);
    } else if (is_wanted) {
        history_begin(h, s->progress.seed + s->options.group, s->state.time_ms);
        shard_history_connect(s);
    } else if (h->is_on) {
        trim(s, h->end);
        history_close(h);
        shard_history_connect(s);
    }
}

void shard_history_split(struct shard *s, uint16_t group, struct group_state *child)
{
    if (!s->state.history.is_on) {
        return;
    }
    history_begin(&child->history, s->progress.seed + group, s->state.time_ms);
    struct history_record record = {
        .kind = HISTORY_SPLIT,
        .version = s->state.operations,
        .slots = child->range,
        .child = group,
        .birth = history_end(&child->history),
    };
    history_add(&s->apply.view, &record);
}

/* ---- HISTORYTRIM ----------------------------------------------------------------------------- */

static bool may_propose(const struct shard *s)
{
    return replica_is_leader(s->replica) && s->retention->proposal <= s->proposals.applied &&
           !s->is_stopped && !shard_is_out_of_space(s);
}

static void propose_trim(struct shard *s, uint64_t offset)
{
    uint8_t number[sizeof offset];
    struct bytes argument = bytes_of(number, sizeof number);
    put_u64_le(number, offset);
    s->retention->proposal = shard_gather_own(s, COMMAND_ID_HISTORYTRIM, 0, &argument, 1);
}

void shard_history_make_room(struct shard *s, uint64_t bytes)
{
    if (bytes > 0 && replica_is_settled(s->replica) && may_propose(s)) {
        reached("history: a group makes room for all");
        propose_trim(s, s->state.history.start + bytes);
    }
}

static void on_timer(struct shard *s)
{
    const struct history *h = &s->state.history;
    struct retention *r = s->retention;
    bool is_short = r->are_disks_short;
    r->are_disks_short = false;
    shard_history_watch(s);
    if (!may_propose(s)) {
        return;
    }
    uint64_t now_us = env_now_us(s->env);
    uint64_t offset = 0; /* By then the settings may be others, so age is left to the entry. */
    if (is_short && h->end - h->start > RELIEF_BYTES_MIN &&
        now_us - r->relieved_us >= RELIEF_MS * MS_US) {
        r->relieved_us = now_us;
        offset = h->start + (h->end - h->start) / 2;
        env_log(s->env,
                ENV_LEVEL_WARNING,
                "trimming the history for a short disk group=%u bytes_left=%" PRIu64,
                (unsigned)s->options.group,
                h->end - offset);
    } else if (outdated_end(s, shard_now_ms(s)) == h->start) {
        return;
    }
    propose_trim(s, offset);
}

void shard_history_note_short_disks(struct shard *s)
{
    s->retention->are_disks_short = shard_timer_runs(&s->retention->timer);
}

void shard_history_watch(struct shard *s)
{
    if (s->state.history.start < s->state.history.end && !shard_timer_runs(&s->retention->timer) &&
        replica_is_leader(s->replica)) {
        shard_timer_start(s, &s->retention->timer, on_timer, WATCH_MS);
    }
}

enum status shard_history_validate_trim(struct bytes argument)
{
    return argument.size == sizeof(uint64_t) ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_history_trim(struct shard *s, const struct command_call *call)
{
    uint64_t offset = get_u64_le(call->args[1].data);
    trim(s, MIN(offset, s->state.history.end));
    return STATUS_OK;
}

void shard_history_check(const struct shard *s)
{
    const struct history *h = &s->state.history;
    ensure(h->start <= h->end && (s->apply.view.history != NULL) == h->is_on);
    ensure(s->apply.view.history_value_bytes == s->state.maxmemory.history.value_bytes);
    ensure(h->milestone_count == 0 || h->milestones[0].offset > h->start);
}
