/* These tests cover segments that take the files of released ones (LOG-19). */
#include "base/level.h"
#include "log_pair.h"
#include "storage/log/log_internal.h"

#define SEGMENT_4 DIR "/0000000000000004.log"
#define SEGMENT_5 DIR "/0000000000000005.log"
#define SEGMENT_BYTES ((uint64_t)LOG_SEGMENT_BYTES_MIN)

static void write_size(struct log_world *w, size_t size)
{
    (void)world_append_size(w, size);
    log_flush(&w->log);
    fake_env_run_all(&w->env);
}

/* Segment 4 is being written and 5 is not prepared yet. The release of 1 to 3 is about to run. */
static void start(struct pair *p, uint32_t level)
{
    struct log_world *w = &p->left;
    pair_init(p);
    log_set_level(&w->log, level);
    log_allow_spares(&w->log, true);
    while (w->log.segment.id < 4) {
        write_size(w, 500);
    }
    world_die(w);
    world_open(w);
    log_set_level(&w->log, level);
    log_allow_spares(&w->log, true);
    log_files_rotated(&w->log);
    fake_env_forget(&w->env);
    log_release(&w->log, 3);
}

static void with_spares(struct pair *p)
{
    start(p, LEVEL_RECYCLING);
    fake_env_run_all(&p->left.env);
    CHECK_EQ(log_spare_bytes(&p->left.log), 3 * SEGMENT_BYTES);
    CHECK_EQ(log_disk_bytes(&p->left.log), 4 * SEGMENT_BYTES);
}

static void reopen(struct log_world *w, uint64_t index)
{
    world_open(w);
    CHECK_EQ(w->status, STATUS_OK);
    CHECK_EQ(w->index, index);
}

TEST(old_batches_are_neither_replayed_nor_a_torn_tail)
{
    struct pair p;
    with_spares(&p);
    uint64_t last = halted_rotation(&p, 0) + 1;
    CHECK(p.left.log.segment.is_recycled);
    CHECK_EQ(p.left.env.file_count, 4u);
    CHECK(memchr(world_file(&p.left, SEGMENT_5)->data + p.left.log.offset, 'x', 200) != NULL);
    copy_files(&p);
    reopen(&p.next, last);
    CHECK_EQ(p.next.log.stats.cut_bytes, 0u);
    CHECK_EQ(p.next.env.file_count, 2u);
    pair_deinit(&p);
}

TEST(a_recycled_segment_tells_a_torn_tail_from_damage)
{
    struct pair p;
    with_spares(&p);
    uint64_t last = halted_rotation(&p, 0) + 1;
    uint64_t second = p.left.log.offset;
    world_batch(&p.left, "torn----");
    for (uint64_t at = second; at < p.left.log.offset; at += 8) {
        copy_files(&p);
        world_file(&p.next, SEGMENT_5)->data[at] ^= 0xff;
        reopen(&p.next, last);
        CHECK(p.next.log.stats.cut_bytes > 0);
        check_zero_from(&p.next, SEGMENT_5, second);
    }
    world_idle(&p.left);
    copy_files(&p);
    world_file(&p.next, SEGMENT_5)->data[second] ^= 0xff;
    world_open(&p.next);
    CHECK_EQ(p.next.status, STATUS_CORRUPT);
    pair_deinit(&p);
}

TEST(a_torn_batch_without_a_valid_part_is_zeroed_too)
{
    struct pair p;
    with_spares(&p);
    uint64_t last = halted_rotation(&p, 0) + 1;
    uint64_t second = p.left.log.offset;
    world_batch(&p.left, "torn----");
    copy_files(&p);
    world_file(&p.next, SEGMENT_5)->data[second] ^= 0xff;
    world_file(&p.next, SEGMENT_5)->data[p.left.log.offset - 1] ^= 0xff;
    reopen(&p.next, last);
    check_zero_from(&p.next, SEGMENT_5, second);
    pair_deinit(&p);
}

TEST(the_oldest_spare_goes_first_and_may_be_missing)
{
    struct pair p;
    with_spares(&p);
    CHECK_EQ(env_file_remove(&p.left.env.base, DIR "/0000000000000001.log.new"), STATUS_OK);
    uint64_t last = halted_rotation(&p, 0) + 1;
    check_zero_from(&p.left, SEGMENT_5, p.left.log.offset);
    copy_files(&p);
    reopen(&p.next, last);
    pair_deinit(&p);
}

TEST(a_rotation_into_a_spare_may_stop_anywhere)
{
    for (uint64_t call = 1; call <= 8; call++) {
        struct pair p;
        with_spares(&p);
        uint64_t last = halted_rotation(&p, call) + (call == 8 ? 1 : 0);
        CHECK(p.left.log.rotated.is_recycled);
        copy_files(&p);
        reopen(&p.next, last);
        world_batch(&p.next, "new");
        world_die(&p.next);
        reopen(&p.next, last + 1);
        pair_deinit(&p);
    }
}

/* Any trace of the first batch shows that the seal had been synced. */
TEST(a_bad_seal_before_a_used_spare_is_damage)
{
    for (int has_records = 0; has_records < 2; has_records++) {
        struct pair p;
        with_spares(&p);
        (void)halted_rotation(&p, 8);
        copy_files(&p);
        world_file(&p.next, SEGMENT_4)->data[p.left.log.offset] ^= 0xff;
        uint8_t *first = world_file(&p.next, SEGMENT_5)->data + FIRST;
        if (has_records) {
            memset(first, 0, LOG_BATCH_HEADER_BYTES);
        } else {
            memset(first + 1, 0, SEGMENT_BYTES - FIRST - 1);
        }
        world_open(&p.next);
        CHECK_EQ(p.next.status, STATUS_CORRUPT);
        pair_deinit(&p);
    }
}

TEST(a_spare_grows_for_a_large_batch)
{
    struct pair p;
    with_spares(&p);
    write_size(&p.left, 3 * SEGMENT_BYTES);
    CHECK(p.left.log.segment.is_recycled);
    copy_files(&p);
    reopen(&p.next, p.left.index);
    pair_deinit(&p);
}

TEST(each_spare_loses_its_name_durably)
{
    struct pair p;
    with_spares(&p);
    const char *at = fake_env_events(&p.left.env);
    for (unsigned i = 0; i < 3; i++) {
        at = strstr(at, "rename");
        CHECK(at != NULL);
        at = strchr(at, '\n') + 1;
        CHECK(strstr(at, "dir_sync") == at);
    }
    pair_deinit(&p);
}

TEST(a_long_log_leaves_a_bounded_number_of_files)
{
    struct pair p;
    with_spares(&p);
    while (p.left.log.segment.id < LOG_SPARES_MAX + 8) {
        write_size(&p.left, 3000);
        fake_env_forget(&p.left.env);
    }
    log_release(&p.left.log, p.left.log.segment.id - 2);
    fake_env_run_all(&p.left.env);
    CHECK_EQ(p.left.env.file_count, LOG_SPARES_MAX);
    pair_deinit(&p);
}

TEST(an_earlier_level_keeps_no_spares)
{
    struct pair p;
    start(&p, LEVEL_RECYCLING - 1);
    fake_env_run_all(&p.left.env);
    CHECK_EQ(p.left.env.file_count, 1u);
    pair_deinit(&p);
}

/* Each cause may also come while the spares are being made. */
TEST(spares_go_when_space_is_short_or_the_log_rests_or_closes)
{
    for (unsigned i = 0; i < 6; i++) {
        struct pair p;
        struct log_world *w = &p.left;
        start(&p, LEVEL_RECYCLING);
        if (i >= 3) {
            fake_env_run_all(&w->env);
        }
        if (i % 3 == 0) {
            log_allow_spares(&w->log, false);
        } else if (i % 3 == 1) {
            fake_env_advance(&w->env, LOG_SPARE_MS);
        } else {
            log_close(&w->log, on_closed);
        }
        fake_env_run_all(&w->env);
        CHECK_EQ(w->is_closed, i % 3 == 2);
        CHECK_EQ(log_spare_bytes(&w->log), 0u);
        CHECK_EQ(w->env.file_count, w->log.prepared != NULL ? 2u : 1u);
        pair_deinit(&p);
    }
}

/* Returns how many file calls the preparation that follows one batch of this size takes. */
static uint64_t calls_to_prepare(size_t batch_bytes)
{
    struct log_world w;
    world_init(&w);
    world_open(&w);
    w.log.options.segment_bytes = (uint64_t)2 << 20;
    write_size(&w, batch_bytes);
    uint64_t before = w.env.operations;
    log_files_prepare(&w.log);
    fake_env_run_all(&w.env);
    uint64_t calls = w.env.operations - before;
    world_deinit(&w);
    return calls;
}

TEST(without_a_spare_the_zeros_keep_up_with_large_batches)
{
    CHECK(3 * calls_to_prepare(400000) < calls_to_prepare(10000));
}
