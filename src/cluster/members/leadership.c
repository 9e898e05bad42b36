#include "cluster/members/leadership.h"

#include <stddef.h>

static bool is_better(enum disk_health own, const struct leadership_voter *v)
{
    return v->is_able && v->health < own;
}

bool leadership_should_yield(enum disk_health own,
                             const struct leadership_voter *others,
                             unsigned count)
{
    for (unsigned i = 0; i < count; i++) {
        if (is_better(own, &others[i])) {
            return true;
        }
    }
    return false;
}

static bool precedes(const struct leadership_voter *a, const struct leadership_voter *b)
{
    if (a->health != b->health) {
        return a->health < b->health;
    }
    return a->rank != b->rank ? a->rank < b->rank : a->behind < b->behind;
}

uint64_t leadership_heir(enum disk_health own,
                         const struct leadership_voter *others,
                         unsigned count,
                         uint32_t group)
{
    const struct leadership_voter *heir = NULL;
    for (unsigned i = 0; i < count; i++) {
        const struct leadership_voter *v = &others[(i + group) % count];
        if (!is_better(own, v) || v->behind > LEADERSHIP_BEHIND_MAX) {
            continue;
        }
        if (heir == NULL || precedes(v, heir)) {
            heir = v;
        }
    }
    return heir != NULL ? heir->id : 0;
}

uint64_t leadership_better_placed(uint32_t own_rank,
                                  const struct leadership_voter *others,
                                  unsigned count,
                                  uint32_t group)
{
    uint64_t heir = leadership_heir(DISK_HEALTH_SLOW, others, count, group);
    for (unsigned i = 0; i < count; i++) {
        if (others[i].id == heir && others[i].rank < own_rank) {
            return heir;
        }
    }
    return 0;
}

bool leadership_needs_stopping(const struct leadership_voter *others, unsigned count)
{
    unsigned needed = (count + 1) / 2; /* With the leader, so many are a majority. */
    unsigned staying = 0;
    unsigned current = 0;
    for (unsigned i = 0; i < count; i++) {
        if (others[i].is_able && others[i].health < DISK_HEALTH_SPENT) {
            staying++;
            current += others[i].behind <= LEADERSHIP_BEHIND_MAX ? 1 : 0;
        }
    }
    return staying >= needed && current < needed;
}
