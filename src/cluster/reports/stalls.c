#include "cluster/reports/stalls.h"

#include "base/assert.h"
#include "base/codec.h"

static struct stall_watch next_watch(const struct stall_watches *before,
                                     const struct stall_sample *now)
{
    for (unsigned i = 0; i < before->count; i++) {
        struct stall_watch w = before->watches[i];
        if (w.id == now->lag.id && w.index == now->lag.index && w.work >= now->work) {
            w.ticks++;
            return w;
        }
    }
    return (struct stall_watch){
        .id = now->lag.id,
        .index = now->lag.index,
        .work = now->work,
    };
}

void stalls_watch(struct stall_watches *watches,
                  uint32_t group,
                  const struct stall_sample *samples,
                  unsigned count,
                  struct buf *report)
{
    ensure(count <= ENGINE_MEMBERS_MAX);
    struct stall_watches now = {.count = count};
    for (unsigned i = 0; i < count; i++) {
        const struct replica_lag *lag = &samples[i].lag;
        now.watches[i] = next_watch(watches, &samples[i]);
        if (now.watches[i].ticks >=
            STALL_TICKS + samples[i].link_ticks + lag->next_bytes / STALL_BYTES_PER_TICK) {
            struct encoder e = encoder_append(report, STALL_RECORD_BYTES);
            encode_u16(&e, (uint16_t)group);
            encode_u16(&e, (uint16_t)replica_node(lag->id));
        }
    }
    *watches = now;
}
