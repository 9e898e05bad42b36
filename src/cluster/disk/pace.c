#include "cluster/disk/pace.h"

#include "base/assert.h"
#include "base/numbers.h"

uint64_t disk_pace_mean_with(uint64_t mean_us, uint64_t us)
{
    return (mean_us * (DISK_PACE_WRITES - 1) + us) / DISK_PACE_WRITES;
}

static struct disk_pace_mean with_write(const struct disk_pace *p, uint64_t us, uint64_t bytes)
{
    return (struct disk_pace_mean){
        .us = disk_pace_mean_with(p->mean.us, us),
        .small_us = disk_pace_mean_with(p->mean.small_us, us / (1 + bytes / DISK_PACE_BYTES)),
    };
}

struct disk_pace_mean disk_pace_now(const struct disk_pace *p, uint64_t us, uint64_t bytes)
{
    struct disk_pace_mean now = with_write(p, us, bytes);
    now.us = MAX(now.us, p->mean.us);
    now.small_us = MAX(now.small_us, p->mean.small_us);
    return now;
}

void disk_pace_wrote(struct disk_pace *p, uint64_t us, uint64_t bytes)
{
    p->mean = with_write(p, us, bytes);
    p->is_mean_old = false;
}

void disk_pace_look(struct disk_pace *p,
                    bool is_awaited,
                    const struct disk_pace_mean *now,
                    uint64_t others_us)
{
    if (p->is_slow) {
        if (!p->is_mean_old &&
            (now->us < DISK_PACE_SOUND_US || now->small_us < DISK_PACE_SOUND * others_us)) {
            reached("node: a slow disk has recovered");
            p->is_slow = false;
            p->awaited = 0;
        }
        return;
    }
    p->awaited = (p->awaited << 1 | (is_awaited ? 1u : 0u)) & ((1u << DISK_PACE_LOOKS) - 1);
    bool is_much = now->us >= DISK_PACE_SLOW_US_MIN && others_us > 0 &&
                   now->small_us >= DISK_PACE_SLOW * others_us;
    if (is_much && __builtin_popcount(p->awaited) >= (int)DISK_PACE_AWAITED) {
        reached("node: a group waits for its leader's disk alone");
        p->is_slow = true;
        p->is_mean_old = true;
    }
}
