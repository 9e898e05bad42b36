/* These tests give a loading group the records of another, whole, in parts and changed. */
#include "fill_world.h"
#include "model/keyspace/string/string.h"

static struct buf records;

static void make_records(const struct sample *sample)
{
    struct shard_world *w = start_loads(&sw, 0);
    run_steps(w, sample->making);
    buf_init(&records, SIZE_MAX / 2);
    append_key(w, "k", &records);
    stop(&sw);
}

static struct shard_world *start_loading(unsigned misses)
{
    struct shard_world *w = start_loads(&sw, misses);
    CHECK_EQ(enter(w, LOAD_LOADING), LOAD_LOADING);
    return w;
}

static char fill_next(struct shard_world *w, struct bytes bytes)
{
    return fill(w, (struct loading_fill){.after = w->shard->state.load.progress.position}, bytes);
}

static void check_state_is_stored(const struct loading_state *state)
{
    struct loading_state again;
    struct buf bytes;
    buf_init(&bytes, KIB);
    loading_state_append(&bytes, state);
    struct decoder d = decoder_of(buf_bytes(&bytes));
    loading_state_decode(&d, &again);
    CHECK(decoder_is_done(&d) && again.progress.balance == state->progress.balance);
    CHECK_EQ(again.progress.pages.count, state->progress.pages.count);
    CHECK_EQ(again.progress.pieces.count, state->progress.pieces.count);
    buf_deinit(&bytes);
}

/* Sends each record in two halves, and each half twice, until `most` halves are there. */
static void fill_in_halves(struct shard_world *w, unsigned most)
{
    struct loading_fill head = {0};
    struct bytes rest = buf_bytes(&records);
    for (struct backup_record r; backup_record_take(&rest, &r) == STATUS_OK;) {
        size_t end = records.size - rest.size;
        for (unsigned left = 2; left > 0 && most > 0; left--, most--) {
            struct bytes half = bytes_of(records.data + head.after, (end - head.after) / left);
            head.is_piece = left > 1;
            CHECK_EQ(fill(w, head, half), 'O');
            CHECK_EQ(fill(w, head, half), 'T');
            head.after += half.size;
            CHECK(shard_page_counts(w->shard).chores > 0 || shard_audit_pages(w->shard));
            check_state_is_stored(&w->shard->state.load);
            world_push_out(w);
        }
        head.open = r.kind == BACKUP_OBJECT ? bytes_of(records.data, end) : head.open;
    }
}

TEST(objects_arrive_once_in_any_parts)
{
    for (const struct sample *sample = samples; sample < samples + SAMPLE_COUNT; sample++) {
        struct buf again;
        make_records(sample);
        struct shard_world *w = start_loading(700);
        w->shard->options.step_work = WORK_PAGE;
        fill_in_halves(w, UINT32_MAX);
        finish(w, LOAD_ENDED);
        CHECK(shard_page_counts(w->shard).pages > 0);
        buf_init(&again, MIB);
        append_key(w, "k", &again);
        CHECK_BYTES(buf_bytes(&again), buf_bytes(&records));
        buf_deinit(&again);
        buf_deinit(&records);
        stop(&sw);
    }
}

static void make_list_at(unsigned level)
{
    struct shard_world *w = start_missing(&sw, 0);
    shard_raise_level(w->shard, level);
    run_steps(w, samples[0].making);
    buf_init(&records, SIZE_MAX / 2);
    append_key(w, "k", &records);
    stop(&sw);
}

TEST(a_list_of_any_level_arrives_with_its_size)
{
    static const unsigned levels[] = {LEVEL_USERS, LEVEL_EVICTION};
    for (unsigned i = 0; i < 2; i++) {
        uint64_t estimates = 0;
        make_list_at(levels[i]);
        struct shard_world *w = start_loading(700);
        CHECK(levels[i] < LEVEL_EVICTION || fill_next(w, buf_bytes(&records)) == 'E');
        shard_raise_level(w->shard, LEVEL_EVICTION);
        fill_in_halves(w, UINT32_MAX);
        finish(w, LOAD_ENDED);
        CHECK(shard_audit_bytes(w->shard, &estimates) && estimates == 0);
        buf_deinit(&records);
        stop(&sw);
    }
}

TEST(half_an_object_leaves_nothing)
{
    make_records(samples);
    for (unsigned halves = 1; halves < 7; halves++) {
        struct shard_world *w = start_loading(0);
        fill_in_halves(w, halves);
        expect_refusal(w, "FLUSHALL", "either records");
        CHECK_EQ(fill_next(w, buf_bytes(&records)), 'E');
        finish(w, halves % 3 == 0 ? LOAD_ENDED : LOAD_ABORTED);
        CHECK_EQ(shard_stored_rows(w->shard), 0);
        stop(&sw);
    }
    buf_deinit(&records);
}

TEST(a_stream_goes_on_with_its_sweep)
{
    struct shard_world *w = start_loads(&sw, 0);
    expect_script(w,
                  "for i = 1, 1500 do redis.call('XADD', 'k', i, 1, 2) end return 1",
                  "1 k",
                  ":1\r\n");
    repeat(w, 2, "XGROUP CREATE k g# 0");
    repeat(w, 2, "XREADGROUP GROUP g# c STREAMS k >");
    check_exec(w,
               0,
               "XGROUP DESTROY k g1;XGROUP DELCONSUMER k g2 c",
               TXN_STATE_COMMITTED,
               ":1\r\n:1500\r\n");
    buf_init(&records, SIZE_MAX / 2);
    append_key(w, "k", &records);
    stop(&sw);
    w = start_loading(0);
    CHECK_EQ(fill_next(w, buf_bytes(&records)), 'O');
    CHECK_EQ(shard_page_counts(w->shard).chores, 1);
    finish(w, LOAD_ENDED);
    expect(w, "XLEN k", ":1500\r\n");
    stop(&sw);
    buf_deinit(&records);
}

static struct bytes strings(const char *names, size_t value_bytes)
{
    static uint8_t zeros[LOAD_FILL_BYTES_MAX];
    struct backup_record r = {BACKUP_OBJECT,
                              .object = {OBJECT_TYPE_STRING, 1, 1, .value = {zeros, value_bytes}}};
    buf_clear(&records, 0);
    for (; *names != '\0'; names++) {
        r.key.name = bytes_of(names, 1);
        backup_record_append(&records, &r);
    }
    return buf_bytes(&records);
}

/* The slots of the keys b, c, d and a ascend. */
TEST(no_key_is_created_twice)
{
    struct shard_world *w = start_loading(700);
    buf_init(&records, SIZE_MAX / 2);
    CHECK_EQ(fill_next(w, strings("bb", 0)), 'E');
    CHECK_EQ(fill_next(w, strings("cb", 0)), 'E');
    CHECK_EQ(fill_next(w, strings("bc", 0)), 'O');
    world_push_out(w);
    CHECK_EQ(fill_next(w, strings("b", 0)), 'E');
    CHECK_EQ(fill_next(w, strings("c", 0)), 'E');
    w->shard->state.range.end = slot_of_key(bytes_of_text("a"));
    shard_update_home(w->shard);
    CHECK_EQ(fill_next(w, strings("da", 0)), 'T');
    w->shard->state.range.end = SLOT_COUNT;
    shard_update_home(w->shard);
    finish(w, LOAD_ABORTED);
    CHECK_EQ(fill_next(w, strings("b", 0)), 'E');
    order.number++;
    CHECK_EQ(enter(w, LOAD_LOADING), LOAD_LOADING);
    expect_script(w, "return redis.call('INCR', KEYS[1])", "1 b", ":1\r\n");
    CHECK_EQ(fill_next(w, strings("b", 0)), 'E');
    world_stop(w);
    scripts_deinit(&sw.scripts);
    buf_deinit(&records);
}

TEST(limits_of_one_command)
{
    struct shard_world *w = start_loading(0);
    uint8_t length[sizeof(uint32_t)];
    struct backup_record r = {BACKUP_OBJECT,
                              {1, bytes_of_text("k")},
                              .object = {OBJECT_TYPE_STRING, 1, .created_version = 1}};
    buf_init(&records, SIZE_MAX / 2);
    size_t most = LOAD_FILL_BYTES_MAX - strings("b", 0).size;
    CHECK_EQ(fill_next(w, strings("b", most + 1)), 'E');
    CHECK_EQ(fill_next(w, strings("b", most)), 'O');
    put_u32_le(length, LIMIT_VALUE_BYTES);
    r.object.value = bytes_of(length, sizeof length);
    r.object.extent.count = LIMIT_VALUE_BYTES / STRING_PAGE_BYTES;
    buf_clear(&records, 0);
    backup_record_append(&records, &r);
    for (unsigned i = 0; i <= LOAD_FILL_RECORDS_MAX; i++) {
        most = records.size;
        backup_record_append(&records, &(struct backup_record){.kind = BACKUP_PAGE});
    }
    CHECK_EQ(fill_next(w, buf_bytes(&records)), 'E');
    CHECK_EQ(fill_next(w, bytes_of(records.data, most)), 'O');
    stop(&sw);
    buf_deinit(&records);
}

/* Whatever the group accepts, commands can use it up without meeting damage. */
static bool is_accepted(const struct sample *sample)
{
    struct shard_world *w = start_loading(0);
    bool is_taken = fill_next(w, buf_bytes(&records)) == 'O';
    if (is_taken) {
        finish(w, LOAD_ENDED);
        run_steps(w, sample->using);
    }
    CHECK(!w->env.base.is_halted && (is_taken || shard_stored_rows(w->shard) == 0));
    world_stop(w);
    scripts_deinit(&sw.scripts);
    return is_taken;
}

TEST(a_changed_byte_is_refused_or_harmless)
{
    for (const struct sample *sample = samples; sample < samples + SAMPLE_COUNT; sample++) {
        make_records(sample);
        CHECK(is_accepted(sample));
        for (size_t i = 0; i < records.size; i++) {
            uint8_t bit = (uint8_t)(1u << i % 8);
            if (records.data[i] != '0') {
                records.data[i] ^= bit;
                (void)is_accepted(sample);
                records.data[i] ^= bit;
            }
        }
        buf_deinit(&records);
    }
}
