#include "shard/snapshot/flow.h"

#include "base/assert.h"
#include "base/numbers.h"

void throttle_update(struct throttle *t, uint64_t written, uint64_t affordable)
{
    if (t->periods < THROTTLE_PERIODS || written > t->demand) {
        t->demand = written;
    }
    t->periods = affordable < t->demand ? t->periods + 1 : 0;
    uint64_t lowest = t->demand / THROTTLE_PART;
    t->periods_stalled = affordable < lowest ? t->periods_stalled + 1 : 0;
    if (t->periods < THROTTLE_PERIODS || t->periods_stalled > THROTTLE_PERIODS) {
        t->rate = 0;
    } else if (affordable >= lowest) {
        t->rate = affordable;
    } else if (t->rate > 0) {
        t->rate = lowest; /* A period at full speed would undo the gains of many. */
    }
}

void meter_update(struct meter *m, uint64_t total, uint64_t elapsed_us, unsigned periods_max)
{
    ensure(total >= m->total && elapsed_us > 0 && periods_max > 0);
    uint64_t rate = (total - m->total) * SECOND_US / elapsed_us;
    m->periods = m->rate == 0 ? 1 : MIN(m->periods + 1, periods_max);
    m->rate = (m->rate * (m->periods - 1) + rate) / m->periods;
    m->total = total;
}
