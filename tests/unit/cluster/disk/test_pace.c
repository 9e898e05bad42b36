#include "cluster/disk/pace.h"
#include "harness.h"

#define SLOW_US 200000u
#define FAST_US 500u

static void look(struct disk_pace *p,
                 unsigned awaited,
                 unsigned of,
                 uint64_t own_us,
                 uint64_t others_us)
{
    const struct disk_pace_mean now = {.us = own_us, .small_us = own_us};
    for (unsigned i = 0; i < of; i++) {
        disk_pace_look(p, i % of < awaited, &now, others_us);
    }
}

/* Within a second. */
TEST(a_disk_that_all_wait_for_is_slow)
{
    struct disk_pace p = {0};
    look(&p, DISK_PACE_AWAITED - 1, DISK_PACE_AWAITED - 1, SLOW_US, FAST_US);
    CHECK(!p.is_slow);
    look(&p, 1, 1, SLOW_US, FAST_US);
    CHECK(p.is_slow);
}

TEST(a_disk_that_nobody_waits_for_is_not)
{
    struct disk_pace p = {0};
    for (unsigned i = 0; i < 100; i++) {
        look(&p, 2, 3, SLOW_US, FAST_US);
        CHECK(!p.is_slow);
    }
}

/* One of them may be behind for long: that of the leader, too. */
TEST(disks_that_are_alike_are_not)
{
    struct disk_pace p = {0};
    look(&p, 1000, 1000, SLOW_US, SLOW_US / DISK_PACE_SLOW + 1);
    CHECK(!p.is_slow);
    look(&p, 1000, 1000, SLOW_US, 0);
    CHECK(!p.is_slow);
    look(&p, 1, 1, SLOW_US, SLOW_US / DISK_PACE_SLOW);
    CHECK(p.is_slow);
}

/* All wait for it, but for a moment only. */
TEST(a_fast_disk_is_not_slow)
{
    struct disk_pace p = {0};
    look(&p, 100, 100, DISK_PACE_SLOW_US_MIN - 1, 1);
    CHECK(!p.is_slow);
}

TEST(a_slow_disk_recovers_when_it_is_like_the_others)
{
    struct disk_pace p = {0};
    const uint64_t others_us = 10000;
    look(&p, DISK_PACE_LOOKS, DISK_PACE_LOOKS, SLOW_US, others_us);
    look(&p, 0, 100, FAST_US, others_us); /* Each wait for a segment begins at the old mean. */
    disk_pace_wrote(&p, SLOW_US, 0);
    look(&p, 0, 100, DISK_PACE_SOUND * others_us, others_us);
    look(&p, 0, 100, DISK_PACE_SOUND_US, 0);
    CHECK(p.is_slow);
    look(&p, 0, 1, DISK_PACE_SOUND * others_us - 1, others_us);
    CHECK(!p.is_slow);
    look(&p, DISK_PACE_LOOKS, DISK_PACE_LOOKS, SLOW_US, 1);
    CHECK(p.is_slow);
    disk_pace_wrote(&p, FAST_US, 0);
    look(&p, 0, 1, DISK_PACE_SOUND_US - 1, 1); /* fast enough, whatever the others' are like */
    CHECK(!p.is_slow);
    look(&p, DISK_PACE_AWAITED - 1, DISK_PACE_AWAITED - 1, SLOW_US, FAST_US);
    CHECK(!p.is_slow); /* it begins anew */
}

/* A slow disk makes its own writes large, as more gathers meanwhile. */
TEST(large_writes_hold_up_others_too)
{
    struct disk_pace p = {0};
    const struct disk_pace_mean now = {.us = SLOW_US, .small_us = DISK_PACE_SOUND_US};
    for (unsigned i = 0; i < DISK_PACE_LOOKS; i++) {
        disk_pace_look(&p, true, &now, DISK_PACE_SOUND_US / DISK_PACE_SLOW);
    }
    CHECK(p.is_slow);
    disk_pace_wrote(&p, SLOW_US, 0);
    disk_pace_look(&p, true, &now, DISK_PACE_SOUND_US / DISK_PACE_SLOW);
    CHECK(p.is_slow);
}

/* A few writes tell it, and one that does not end. Large ones may take longer. */
TEST(the_pace_is_that_of_the_last_writes)
{
    struct disk_pace p = {0};
    for (unsigned i = 0; i < 100; i++) {
        disk_pace_wrote(&p, 1000, 100);
    }
    struct disk_pace_mean now = disk_pace_now(&p, 0, 100);
    uint64_t before_us = now.us;
    CHECK(before_us > 900 && before_us <= 1000);
    CHECK_EQ(now.small_us, before_us);
    CHECK_EQ(disk_pace_now(&p, 500, 100).us, before_us);
    now = disk_pace_now(&p, 16 * before_us, 15 * (uint64_t)DISK_PACE_BYTES);
    CHECK_EQ(now.small_us, before_us);
    CHECK(now.us > before_us * 3 / 2);
    CHECK_EQ(disk_pace_now(&p, 1000000 + before_us, 100).small_us, before_us + 62500);
    disk_pace_wrote(&p, 50000, 100);
    CHECK(disk_pace_now(&p, 0, 100).us > 3 * before_us);
    for (unsigned i = 0; i < 100; i++) {
        disk_pace_wrote(&p, 50000, 49 * (uint64_t)DISK_PACE_BYTES);
    }
    now = disk_pace_now(&p, 0, 100);
    CHECK(now.small_us <= 1100 && now.us > 45000);
}
