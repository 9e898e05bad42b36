#include "base/limits.h"
#include "base/mem.h"
#include "base/yield.h"
#include "cluster/disk/space.h"
#include "fake_env.h"
#include "harness.h"

#define DIR "d"
#define RESERVE (64u * KIB)
#define FILE_BYTES (RESERVE / 2)
#define HIGH (RESERVE + RESERVE / 4)
#define MARK (RESERVE / DISK_SPENT_PART)

static struct fake_env env;
static struct disk_watch watch;
static unsigned changes;
static bool is_full;

static void on_changed(void *owner)
{
    CHECK(owner == &env);
    changes++;
    is_full = disk_watch_is_full(&watch);
}

static void begin(uint64_t space, uint64_t reserve)
{
    changes = 0;
    is_full = false;
    fake_env_init(&env);
    env.space = space;
    disk_watch_init(&watch, &env.base, DIR, reserve, on_changed, &env);
}

/* What others have on the disk. */
static void fill_to(uint64_t bytes)
{
    struct env_file *file = NULL;
    struct fake_file *there = fake_env_file(&env, DIR "/other");
    if (there != NULL) {
        there->bytes.size = (size_t)bytes;
        return;
    }
    CHECK_EQ(env_file_open(&env.base, DIR "/other", ENV_OPEN_CREATE, &file), STATUS_OK);
    uint8_t *zeros = mem_alloc_zero((size_t)bytes);
    CHECK_EQ(env_file_write(&env.base, file, 0, bytes_of(zeros, (size_t)bytes)), STATUS_OK);
    mem_free(zeros);
    env_file_close(&env.base, file);
}

static bool has_reserve(void)
{
    return fake_env_file(&env, DIR "/reserve") != NULL;
}

static void look(void)
{
    fake_env_advance(&env, DISK_WATCH_MS);
    fake_env_run_all(&env);
}

static void end(void)
{
    disk_watch_stop(&watch);
    fake_env_run_all(&env);
    CHECK(!disk_watch_is_busy(&watch));
    fake_env_deinit(&env);
}

/* Every row of the table, at its edges. */
TEST(table)
{
    static const struct {
        enum disk_state state;
        bool has_file;
        uint64_t free;
        enum disk_state next;
        enum disk_action action;
    } rows[] = {
        {DISK_STATE_OK, true, RESERVE - 1, DISK_STATE_FULL, DISK_ACTION_RELEASE},
        {DISK_STATE_OK, false, MARK, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_OK, false, MARK - 1, DISK_STATE_SPENT, DISK_ACTION_NONE},
        {DISK_STATE_OK, true, 0, DISK_STATE_FULL, DISK_ACTION_RELEASE}, /* the file is enough */
        {DISK_STATE_OK, false, RESERVE - 1, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_OK, true, RESERVE, DISK_STATE_OK, DISK_ACTION_NONE},
        {DISK_STATE_OK, false, RESERVE, DISK_STATE_OK, DISK_ACTION_NONE},
        {DISK_STATE_OK, false, HIGH + FILE_BYTES, DISK_STATE_OK, DISK_ACTION_NONE},
        {DISK_STATE_OK, false, HIGH + FILE_BYTES + 1, DISK_STATE_OK, DISK_ACTION_RESERVE},
        {DISK_STATE_OK, true, HIGH + FILE_BYTES + 1, DISK_STATE_OK, DISK_ACTION_NONE},
        {DISK_STATE_FULL, false, 0, DISK_STATE_SPENT, DISK_ACTION_NONE},
        {DISK_STATE_FULL, false, MARK - 1, DISK_STATE_SPENT, DISK_ACTION_NONE},
        {DISK_STATE_FULL, false, MARK, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_SPENT, false, MARK + MARK / 2 - 1, DISK_STATE_SPENT, DISK_ACTION_NONE},
        {DISK_STATE_SPENT, false, MARK + MARK / 2, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_SPENT, false, RESERVE, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_SPENT, false, HIGH + FILE_BYTES + 1, DISK_STATE_OK, DISK_ACTION_RESERVE},
        {DISK_STATE_FULL, true, 0, DISK_STATE_FULL, DISK_ACTION_RELEASE},
        {DISK_STATE_FULL, true, RESERVE, DISK_STATE_FULL, DISK_ACTION_RELEASE},
        {DISK_STATE_FULL, false, RESERVE, DISK_STATE_FULL, DISK_ACTION_NONE},
        /* The file that has just gone is not the space that was waited for. */
        {DISK_STATE_FULL, false, RESERVE + FILE_BYTES, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_FULL, false, HIGH + FILE_BYTES, DISK_STATE_FULL, DISK_ACTION_NONE},
        {DISK_STATE_FULL, false, HIGH + FILE_BYTES + 1, DISK_STATE_OK, DISK_ACTION_RESERVE},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        struct disk_look look = {
            .free = rows[i].free,
            .reserve = RESERVE,
            .file = {.bytes = FILE_BYTES, .exists = rows[i].has_file},
        };
        enum disk_action action = DISK_ACTION_NONE;
        CHECK_EQ(disk_judge(rows[i].state, &look, &action), rows[i].next);
        CHECK_EQ(action, rows[i].action);
    }
}

TEST(default_reserve)
{
    const uint64_t gib = 1024u * (uint64_t)MIB;
    CHECK_EQ(disk_reserve(123, gib), 123u);
    CHECK_EQ(disk_reserve(0, 100 * gib), gib);
    CHECK_EQ(disk_reserve(0, 10 * gib), 10 * gib / 100 * 5);
    CHECK_EQ(disk_reserve(0, gib), 64u * MIB);
    CHECK_EQ(disk_reserve(0, 100u * MIB), 25u * MIB);
}

/* However small a reserve was asked for, the store has room to open; a small disk serves, too. */
TEST(room_to_start)
{
    const uint64_t gib = 1024u * (uint64_t)MIB;
    CHECK_EQ(disk_start_bytes(gib, 100 * gib), MIB);
    CHECK_EQ(disk_start_bytes(1, 100 * gib), MIB);
    CHECK_EQ(disk_start_bytes(1, gib), MIB);
    CHECK_EQ(disk_start_bytes(64u * MIB, 256u * MIB), MIB);
    CHECK_EQ(disk_start_bytes(1, 256u * MIB), 256u * KIB);
    CHECK_EQ(disk_start_bytes(256u * KIB, 8u * MIB), 16u * KIB);
}

/* The jobs of the fake env run on this thread, and so leave it their kind. */
TEST(the_reserve_is_freed_without_pauses)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_look(&watch);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    fill_to(1024u * KIB - FILE_BYTES);
    yield_set_share(YIELD_WRITE, YIELD_SHARE_MIN);
    yield_begin(YIELD_WRITE);
    CHECK(has_reserve() && yield_is_wanted());
    look();
    CHECK(!has_reserve() && !yield_is_wanted());
    yield_reset(NULL);
    end();
}

/* Full, then not, and neither state flutters when the file comes and goes. */
TEST(full_and_back)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_look(&watch);
    CHECK(!disk_watch_is_full(&watch) && !has_reserve());
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    CHECK(has_reserve());
    CHECK_EQ(fake_env_file(&env, DIR "/reserve")->bytes.size, FILE_BYTES);
    CHECK_EQ(changes, 0u);

    fill_to(1024u * KIB - FILE_BYTES - RESERVE); /* just enough is left */
    look();
    CHECK_EQ(changes, 0u);
    fill_to(1024u * KIB - FILE_BYTES - RESERVE + 1);
    look();
    CHECK(is_full && disk_watch_is_full(&watch));
    CHECK_EQ(changes, 1u);
    CHECK(!has_reserve());
    CHECK_EQ(env.warnings, 1u);
    for (unsigned i = 0; i < 3; i++) {
        look();
        CHECK(is_full && !has_reserve());
    }
    CHECK_EQ(changes, 1u);

    fill_to(1024u * KIB - HIGH - FILE_BYTES);
    look();
    CHECK(is_full && !has_reserve());
    fill_to(1024u * KIB - HIGH - FILE_BYTES - 1);
    look();
    CHECK(!is_full && has_reserve());
    CHECK_EQ(changes, 2u);
    look();
    CHECK_EQ(changes, 2u);
    CHECK_EQ(env.warnings, 1u);
    end();
}

/* A node that starts on a full disk has what was reserved before it writes anything. */
TEST(start_on_a_full_disk)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    CHECK(has_reserve());
    disk_watch_stop(&watch);
    fill_to(1024u * KIB - FILE_BYTES);
    disk_watch_init(&watch, &env.base, DIR, RESERVE, on_changed, &env);
    disk_watch_look(&watch);
    CHECK(disk_watch_is_full(&watch) && !has_reserve());
    CHECK_EQ(changes, 0u);
    end();
}

#define START_BYTES (2 * disk_start_bytes(RESERVE, 1024u * KIB))

/* Fills the disk as a program does that also takes the space of the first file. */
static void fill_twice(void)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    look();
    look();
    CHECK_EQ(watch.missing, MARK);
    fill_to(1024u * KIB - 4 * RESERVE);
    look();
    look();
    CHECK_EQ(watch.missing, 0u);
    fill_to(1024u * KIB - START_BYTES - MARK - FILE_BYTES);
    look();
    fill_to(1024u * KIB - START_BYTES - MARK);
}

TEST(only_deletions_get_the_last_file)
{
    fill_twice();
    for (unsigned i = 0; i < 100; i++) {
        look();
        CHECK(watch.free == 0 && watch.kept == MARK);
    }
    watch.wants_last = true;
    look();
    look();
    CHECK_EQ(watch.free, MARK);
    CHECK(disk_watch_is_spent(&watch)); /* The space is not for clients. */
    end();
}

TEST(a_start_gets_the_last_file)
{
    fill_twice();
    disk_watch_stop(&watch);
    disk_watch_init(&watch, &env.base, DIR, RESERVE, on_changed, &env);
    disk_watch_look(&watch);
    CHECK_EQ(watch.released, MARK);
    CHECK(fake_env_file(&env, DIR "/reserve.last") == NULL);
    end();
}

TEST(only_a_start_without_any_space_gets_the_third_file)
{
    fill_twice();
    watch.wants_last = true;
    look();
    for (unsigned is_taken = 0; is_taken < 2; is_taken++) {
        CHECK(fake_env_file(&env, DIR "/reserve.start") != NULL);
        disk_watch_stop(&watch);
        disk_watch_init(&watch, &env.base, DIR, RESERVE, on_changed, &env);
        disk_watch_look(&watch);
        CHECK_EQ(watch.released, is_taken * START_BYTES);
        fill_to(1024u * KIB - START_BYTES);
    }
    CHECK(fake_env_file(&env, DIR "/reserve.start") == NULL);
    end();
}

/* A file that an earlier process did not finish is finished. */
TEST(half_a_file)
{
    struct env_file *file = NULL;
    begin(1024u * KIB, RESERVE);
    CHECK_EQ(env_file_open(&env.base, DIR "/reserve", ENV_OPEN_CREATE, &file), STATUS_OK);
    CHECK_EQ(env_file_write(&env.base, file, 0, bytes_of_text("half")), STATUS_OK);
    env_file_close(&env.base, file);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    CHECK_EQ(fake_env_file(&env, DIR "/reserve")->bytes.size, FILE_BYTES);
    end();
}

/* A file that an earlier build has left. */
static void write_zeros(const char *path, size_t size)
{
    static const uint8_t zeros[FILE_BYTES];
    struct env_file *file = NULL;
    CHECK_EQ(env_file_open(&env.base, path, ENV_OPEN_CREATE, &file), STATUS_OK);
    CHECK_EQ(env_file_write(&env.base, file, 0, bytes_of(zeros, size)), STATUS_OK);
    env_file_close(&env.base, file);
}

static bool are_files_random(void)
{
    const struct buf *first = &fake_env_file(&env, DIR "/reserve")->bytes;
    const struct buf *last = &fake_env_file(&env, DIR "/reserve.last")->bytes;
    size_t repeats = 0;
    CHECK(first->size == FILE_BYTES && last->size == MARK);
    for (size_t i = 0; i < first->size; i++) {
        uint8_t other = last->data[i % last->size];
        repeats += first->data[i] == 0 || other == 0 || first->data[i] == other;
    }
    return repeats < first->size / 50;
}

TEST(new_reserve_files_do_not_compress)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    fill_to(1024u * KIB - FILE_BYTES - MARK - 2 * RESERVE);
    look();
    CHECK(fake_env_file(&env, DIR "/reserve.last") != NULL && are_files_random());
    end();
}

TEST(zeros_are_overwritten_once_there_is_room)
{
    begin(1024u * KIB, RESERVE);
    write_zeros(DIR "/reserve", FILE_BYTES);
    write_zeros(DIR "/reserve.last", MARK);
    fill_to(1024u * KIB - FILE_BYTES - MARK - RESERVE);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    look();
    CHECK(!are_files_random());
    fill_to(1024u * KIB - FILE_BYTES - MARK - 2 * RESERVE);
    look();
    look();
    CHECK(are_files_random());
    CHECK_EQ(changes, 0u);
    end();
}

/* Writing a lot triggers a check at once; writing a little does not. */
TEST(looks_sooner)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    disk_watch_wrote(&watch, RESERVE / 16); /* one is under way */
    fake_env_run_all(&env);
    CHECK(!disk_watch_is_busy(&watch));
    disk_watch_wrote(&watch, 1);
    CHECK(!disk_watch_is_busy(&watch));
    fill_to(1024u * KIB - FILE_BYTES - 1);
    disk_watch_wrote(&watch, RESERVE / 16);
    CHECK(disk_watch_is_busy(&watch));
    fake_env_run_all(&env);
    CHECK(is_full);
    end();
}

/* A failed write overrides a check that began earlier. */
TEST(failing_writer)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    fake_env_run_all(&env);
    fake_env_advance(&env, DISK_WATCH_MS); /* a check has begun */
    disk_watch_set_failing(&watch, true);
    CHECK(is_full && disk_watch_is_spent(&watch));
    CHECK_EQ(changes, 1u);
    fake_env_run_all(&env);
    look();
    CHECK(is_full && disk_watch_is_spent(&watch)); /* although a check finds enough */
    disk_watch_set_failing(&watch, false);
    look();
    CHECK(!is_full && has_reserve());
    CHECK_EQ(changes, 2u);
    end();
}

/* One that fails is not used any more (LOG-16). */
TEST(failing_disk)
{
    for (uint64_t operation = 1; operation <= 6; operation++) {
        begin(1024u * KIB, RESERVE);
        disk_watch_start(&watch);
        env.fail_at = env.operations + operation;
        fake_env_run_all(&env);
        CHECK_EQ(changes, 0u);
        CHECK(strstr(env.halt_reason, "the disk cannot be used") != NULL);
        end();
    }
}

/* There is room, but the file cannot be made: that is tried once, and nothing of it stays. */
TEST(file_cannot_be_made)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    env.fail_as = STATUS_NO_SPACE;
    env.fail_at = env.operations + 5; /* space, open, open, open, write */
    fake_env_run_all(&env);
    CHECK(!has_reserve());
    uint64_t before = env.operations;
    look();
    CHECK_EQ(env.operations, before + 1);
    CHECK_EQ(changes, 0u);

    fill_to(1024u * KIB - 1); /* It is tried again once the disk has been full. */
    look();
    fill_to(1);
    look();
    CHECK(!is_full && has_reserve());
    end();
}

TEST(stop_with_a_look_under_way)
{
    begin(1024u * KIB, RESERVE);
    disk_watch_start(&watch);
    fill_to(1024u * KIB - 1);
    disk_watch_stop(&watch);
    CHECK(disk_watch_is_busy(&watch));
    fake_env_run_all(&env);
    CHECK(!disk_watch_is_busy(&watch));
    fake_env_advance(&env, 10 * DISK_WATCH_MS);
    CHECK_EQ(env.job_count, 0u);
    CHECK_EQ(changes, 0u);
    end();
}
