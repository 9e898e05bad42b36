/* These tests give a loading group the records of another, whole, in parts and changed. */
#include "format/backup_record.h"
#include "keyspace/string.h"
#include "loading_world.h"

static struct script_world sw;
static struct buf records;

/* Runs a command for each number from 1 to `count`, whatever it replies. # stands for the number.
 */
static void repeat(struct shard_world *w, unsigned count, const char *text)
{
    struct buf line;
    buf_init(&line, MIB);
    for (unsigned i = 1; i <= count; i++) {
        struct ask a;
        buf_clear(&line, MIB);
        for (const char *c = text; *c != '\0'; c++) {
            if (*c == '#') {
                buf_printf(&line, "%u", i);
            } else if (*c == '_') {
                buf_printf(&line, "%0900u", 0u);
            } else {
                buf_append(&line, c, 1);
            }
        }
        buf_append(&line, "", 1);
        w->watermark = w->sequence;
        ask(w, &a, (const char *)line.data);
        await(w, &a);
        buf_deinit(&a.reply);
    }
    buf_deinit(&line);
}

static void append_key(struct shard_world *w, const char *name, struct buf *out)
{
    struct backup_record r = {BACKUP_OBJECT, .key.name = bytes_of_text(name)};
    struct view *view = &w->shard->read_view.base;
    w->store.is_starting = true; /* It then misses no row. */
    shard_view_begin(w->shard, &w->shard->read_view, 0);
    CHECK_EQ(view_get(view, r.key.name, &r.object), STATUS_OK);
    r.object.version = r.object.created_version = 1;
    backup_record_append(out, &r);
    for (uint32_t i = 0; i < r.object.extent.count; i++) {
        struct page_name page_name = extent_page(&r.object.extent, i);
        struct blob *page = NULL;
        CHECK_EQ(view->ops->get_page(view, &page_name, &page), STATUS_OK);
        backup_record_append(out, &(struct backup_record){BACKUP_PAGE, .bytes = blob_bytes(page)});
    }
    w->store.is_starting = false;
}

#define ELEMENTS 6u
#define STEPS_MAX 5u

/* Each step runs for all elements. An underscore is 900 zeros, so all of these have pages. */
static const struct sample {
    const char *making[STEPS_MAX];
    const char *using[STEPS_MAX];
} samples[] = {
    {{"RPUSH k _# _ _", "LPOP k 2"}, {"LPUSH k _", "RPOP k 2"}},
    {{"HSET k # _", "HPEXPIRE k 9999# FIELDS 2 1 5"}, {"HPEXPIRE k 1 FIELDS 1 #", "HGETALL k"}},
    {{"SADD k _#"}, {"SPOP k"}},
    {{"ZADD k # _#"}, {"ZPOPMIN k"}},
    {{"SETRANGE k 16384 #"}, {"GET k"}},
    {{"XADD k # f _",
      "XGROUP CREATE k g 4",
      "XREADGROUP GROUP g c# COUNT 1 STREAMS k >",
      "XTRIM k MAXLEN 5"},
     {"XINFO STREAM k FULL", "XACK k g #", "XGROUP DELCONSUMER k g c#", "XDEL k #"}},
};
#define SAMPLE_COUNT (sizeof samples / sizeof samples[0])

static void run_steps(struct shard_world *w, const char *const steps[STEPS_MAX])
{
    for (unsigned i = 0; i < STEPS_MAX && steps[i] != NULL; i++) {
        repeat(w, ELEMENTS, steps[i]);
    }
}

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

/* Returns the first letter of the reply: that of OK, ERR or TRYAGAIN. */
static char fill(struct shard_world *w, struct loading_fill head, struct bytes bytes)
{
    struct bytes args[ARGS_MAX];
    struct buf encoded;
    struct ask a;
    size_t count = words_of("DOUGONG FILL k", args);
    buf_init(&encoded, MIB);
    head.first = head.after;
    loading_fill_append(&encoded, &head);
    args[count++] = buf_bytes(&encoded);
    args[count++] = bytes;
    w->watermark = w->sequence;
    ask_args(w, &a, args, count, (struct request_id){0}, 0);
    await(w, &a);
    char letter = (char)a.reply.data[1];
    buf_deinit(&a.reply);
    buf_deinit(&encoded);
    return letter;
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

static void finish(struct shard_world *w, enum loading_phase phase)
{
    CHECK_EQ(enter(w, phase), phase);
    for (unsigned i = 0; shard_page_counts(w->shard).chores > 0; i++) {
        CHECK(i < TIMEOUT_MS);
        tick(w);
    }
    CHECK(shard_audit_pages(w->shard) && shard_audit_bands(w->shard));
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
