#include "model/evict/history_share.h"

#include "base/assert.h"

/*
 * Trimming begins this part of history-size below it, because writes go on until a trim is applied.
 * It frees as much again, so that few entries need one.
 */
#define MARGIN_PART 32u

static uint64_t slices_bytes(const struct history_usage *u, unsigned count)
{
    return u->bytes * count / HISTORY_SLICES;
}

struct history_usage history_usage_of(const struct history *h)
{
    struct history_usage u = {0};
    if (h->milestone_count == 0) {
        return u;
    }
    u.bytes = h->end - h->start;
    for (uint32_t slice = 0, i = 0; slice < HISTORY_SLICES; slice++) {
        uint64_t end = h->start + slices_bytes(&u, slice + 1);
        while (i + 1 < h->milestone_count && h->milestones[i].offset < end) {
            i++;
        }
        u.written_ms[slice] = h->milestones[i].time_ms;
    }
    return u;
}

/* Returns the group whose next slice is the oldest. Groups of the same age take turns. */
static uint32_t find_oldest(const struct census *c, const uint8_t *taken)
{
    uint32_t oldest = 0;
    uint64_t oldest_ms = 0;
    for (uint32_t g = 1; g <= c->group_last; g++) {
        const struct history_usage *u = &c->groups[g].usage.history;
        if (u->bytes == 0 || taken[g] == HISTORY_SLICES) {
            continue;
        }
        uint64_t ms = u->written_ms[taken[g]];
        if (oldest == 0 || ms < oldest_ms || (ms == oldest_ms && taken[g] < taken[oldest])) {
            oldest = g;
            oldest_ms = ms;
        }
    }
    ensure(oldest != 0);
    return oldest;
}

/* A group without a leader gets its part too. Otherwise an election could cost the others all. */
bool history_share_excess(const struct census *c,
                          uint64_t max_bytes,
                          uint64_t out_bytes[LIMIT_GROUPS + 1])
{
    uint64_t margin = max_bytes / MARGIN_PART;
    uint64_t sum = 0;
    for (uint32_t g = 1; g <= c->group_last; g++) {
        sum += c->groups[g].usage.history.bytes;
    }
    if (c->group_last == 1 || sum <= max_bytes - margin) {
        return false; /* The entries of a single group keep the limit by themselves. */
    }
    uint8_t taken[LIMIT_GROUPS + 1] = {0};
    memset(out_bytes, 0, (LIMIT_GROUPS + 1) * sizeof *out_bytes);
    for (uint64_t excess = sum - (max_bytes - 2 * margin); excess > 0;) {
        uint32_t g = find_oldest(c, taken);
        uint64_t slice = slices_bytes(&c->groups[g].usage.history, ++taken[g]) - out_bytes[g];
        out_bytes[g] += MIN(slice, excess);
        excess -= MIN(slice, excess);
    }
    return true;
}
