/* The process tests compare the replies with a model. These tests cover what they cannot see. */
#include "collection_world.h"
#include "model/keyspace/chores.h"
#include "model/keyspace/timeseries/rules.h"

#define TIMES 20000u

static struct object stored(const char *key)
{
    struct object object = {0};
    CHECK_EQ(get_row(NULL, bytes_of_text(key), &object), STATUS_OK);
    return object;
}

static enum status verify(const struct object *object)
{
    struct verifier v;
    verifier_open(&v, NULL, object);
    for (uint32_t i = 0; i < object->extent.count; i++) {
        struct page_name name = extent_page(&object->extent, i);
        struct blob *page = NULL;
        CHECK_EQ(world.ops.get_page(&world.p.view, &name, &page), STATUS_OK);
        verifier_page(&v, i, blob_bytes(page));
    }
    verifier_finish(&v, &world.p.view);
    return verifier_close(&v);
}

static void check_sound(const char *key)
{
    struct object object = stored(key);
    CHECK_EQ(verify(&object), STATUS_OK);
}

static void fill(unsigned first, unsigned end)
{
    for (unsigned time = first; time < end; time++) {
        CHECK_EQ(number_in(ask("TS.ADD s %u %u", time, time % 7)), time);
    }
}

/* The series s sums buckets of ten into d. */
static void begin_with_rule(void)
{
    world.p.view.spans_groups = true;
    CHECK_TEXT(ask("TS.CREATE s DUPLICATE_POLICY LAST LABELS a b"), "+OK\r\n");
    CHECK_TEXT(ask("TS.CREATE d"), "+OK\r\n");
    CHECK_TEXT(ask("TS.CREATERULE s d AGGREGATION sum 10"), "+OK\r\n");
}

TEST(a_chunk_has_these_bytes)
{
    static const struct ts_sample samples[] = {{1000, 7}, {2000, 6}, {3000, 20.1}, {4001, 0x1p-30}};
    static const uint8_t golden[] =
        {14, 0x81, 0xd0, 0x0f, 101, 0x86, 0x03, 0x80 + 112, 2, 0x3e, 0x10};
    struct ts_chunk c;
    ts_chunk_clear(&c);
    for (size_t i = 0; i < COUNT_OF(samples); i++) {
        ts_chunk_append(&c, samples[i]);
    }
    CHECK_BYTES(bytes_of(c.bytes, c.size), bytes_of(golden, sizeof golden));
}

static double any_value(struct prng *random)
{
    static const double odd[] = {-0.0, 0x1p53, -0x1p53 + 1, 1e-6, 5e-324, 1.7e308, 0.1 + 0.2};
    uint64_t bits = prng_next(random);
    double value = 0;
    memcpy(&value, &bits, sizeof value);
    switch (prng_below(random, 4)) {
    case 0:
        return value;
    case 1:
        return odd[bits % COUNT_OF(odd)];
    case 2:
        return (double)(bits % 90);
    default:
        return (double)((int64_t)bits >> bits % 64) / (double)(1 + bits % 2 * 999);
    }
}

TEST(a_chunk_gives_back_each_bit_and_survives_any_damage)
{
    struct ts_sample in[TS_CHUNK_SAMPLES_MAX];
    struct ts_sample out[TS_CHUNK_SAMPLES_MAX];
    struct ts_context context;
    struct ts_chunk c;
    struct prng random;
    prng_init(&random, 1);
    for (unsigned round = 0; round < 20000; round++) {
        ts_chunk_clear(&c);
        for (uint64_t time = prng_below(&random, 9); !ts_chunk_is_full(&c) && time <= TS_TIME_MAX;
             time += 1 + (prng_next(&random) >> (1 + prng_below(&random, 63)))) {
            in[c.count] = (struct ts_sample){time, any_value(&random)};
            ts_chunk_append(&c, in[c.count]);
        }
        CHECK_EQ(ts_chunk_decode(c.first, bytes_of(c.bytes, c.size), out, &context), c.count);
        for (size_t i = 0; i < c.count; i++) {
            CHECK(in[i].time == out[i].time && ts_bits_of(in[i].value) == ts_bits_of(out[i].value));
        }
        c.bytes[prng_below(&random, c.size)] = (uint8_t)prng_next(&random);
        size_t count = ts_chunk_decode(c.first, bytes_of(c.bytes, c.size), out, &context);
        for (size_t i = 1; i < count; i++) {
            CHECK(out[i - 1].time < out[i].time && out[i].time <= TS_TIME_MAX);
        }
    }
}

TEST(most_adds_write_only_the_row)
{
    uint64_t writes = 0;
    begin();
    for (unsigned time = 0; time < TIMES; time++) {
        fill(time, time + 1);
        writes += world.p.writes;
    }
    CHECK(writes < TIMES + TIMES / 100);
    CHECK(stored("s").item_bytes < TIMES * 5 / 4);
    end();
}

TEST(samples_in_reverse_order_fill_their_chunks_by_half)
{
    begin();
    for (unsigned time = TIMES; time > 0; time--) {
        fill(time, time + 1);
    }
    CHECK(stored("s").item_bytes < TIMES * 3 / 2);
    check_sound("s");
    end();
}

TEST(a_shorter_retention_is_seen_at_once_and_swept_later)
{
    begin();
    fill(0, 5 * TIMES);
    CHECK_TEXT(ask("TS.ALTER s RETENTION 1"), "+OK\r\n");
    CHECK(starts(ask("TS.INFO s"), "*28\r\n+totalSamples\r\n:2\r\n"));
    struct object object = stored("s");
    CHECK(ts_needs_chore(&object));
    CHECK_EQ(chores_sweep_round(&world.p.view, bytes_of_text("s"), &object), STATUS_OK);
    object = stored("s");
    CHECK(!ts_needs_chore(&object) && object.item_bytes < 3 * (uint64_t)TS_CHUNK_BYTES);
    CHECK_TEXT(ask("TS.ALTER s RETENTION 0"), "+OK\r\n");
    fill(5, 6);
    CHECK(starts(ask("TS.RANGE s - +"), "*3\r\n*2\r\n:5\r\n+5\r\n*2\r\n:99998\r\n"));
    check_sound("s");
    end();
}

TEST(a_late_sample_corrects_a_bucket_whose_start_is_hidden)
{
    begin();
    world.p.view.spans_groups = true;
    CHECK_TEXT(ask("TS.CREATE s RETENTION 2000 DUPLICATE_POLICY LAST"), "+OK\r\n");
    CHECK_TEXT(ask("TS.CREATE d"), "+OK\r\n");
    CHECK_TEXT(ask("TS.CREATERULE s d AGGREGATION count 10000"), "+OK\r\n");
    fill(0, 11000);
    fill(9999, 10000);
    CHECK_TEXT(ask("TS.RANGE d - +"), "*1\r\n*2\r\n:0\r\n+10000\r\n");
    end();
}

static struct ts_queue_name queue; /* of the last peek */

static struct blob *peek(void)
{
    struct object object = stored("s");
    struct buf parcel = buf_empty(BUF_UNBOUNDED);
    struct tree tree;
    struct timeseries s;
    tree_open(&tree, &world.p.view, bytes_of_text("s"), &object);
    ts_open(&s, &tree);
    queue = ts_queue_name(0, bytes_of_text("s"), s.rules[0].id);
    ts_peek(&s, &queue, UINT64_MAX, &parcel);
    struct blob *copy = blob_copy(bytes_from(buf_bytes(&parcel), sizeof(uint32_t)));
    ts_close(&s);
    tree_close(&tree);
    buf_deinit(&parcel);
    return copy;
}

/* Runs an internal command with one key, and returns the bytes of its answer. */
static struct bytes tell(enum command_id id, const char *key, struct bytes argument)
{
    struct blob *kept = blob_copy(argument);
    struct bytes args[] = {{0}, bytes_of_text(key), blob_bytes(kept)};
    struct command_call call =
        {command_by_id((uint16_t)id), args, COUNT_OF(args), 2, &world.reply, .view = &world.p.view};
    world.reply.size = 0;
    CHECK_EQ(call.command->handler(&call), COMMAND_DONE);
    blob_unref(kept);
    size_t size = id == COMMAND_ID_TS_DELIVER ? TS_RECEIPT_BYTES : 0;
    return bytes_of(world.reply.data + world.reply.size - 2 - size, size);
}

static void move(const struct blob *parcel)
{
    (void)tell(COMMAND_ID_TS_RECEIVE, "s", tell(COMMAND_ID_TS_DELIVER, "d", blob_bytes(parcel)));
}

static bool has_queue(void)
{
    struct object object;
    return get_row(NULL, ts_queue_key(&queue), &object) == STATUS_OK;
}

TEST(a_queue_lies_in_the_slot_of_its_source)
{
    for (uint16_t slot = 0; slot < SLOT_COUNT; slot++) {
        uint8_t tag[SLOT_TAG_BYTES];
        slot_tag(slot, tag);
        struct ts_queue_name name = ts_queue_name(0, bytes_of(tag, sizeof tag), slot);
        CHECK_EQ(slot_of_key(ts_queue_key(&name)), slot);
    }
}

TEST(a_queue_outlasts_its_source)
{
    begin();
    begin_with_rule();
    fill(0, 6001);
    struct blob *parcel = peek();
    CHECK_TEXT(ask("DEL s"), ":1\r\n");
    CHECK_TEXT(ask("TS.GET d"), "*2\r\n:5990\r\n+32\r\n");
    move(parcel);
    CHECK(!has_queue());
    CHECK_TEXT(ask("TS.GET d"), "*2\r\n:5990\r\n+32\r\n");
    blob_unref(parcel);
    end();
}

TEST(an_old_parcel_neither_undoes_a_correction_nor_removes_it_from_the_queue)
{
    begin();
    begin_with_rule();
    fill(0, 11);
    struct blob *old = peek();
    CHECK_TEXT(ask("TS.ADD s 0 100"), ":0\r\n");
    struct blob *new = peek();
    move(old);
    CHECK(has_queue());
    move(new);
    CHECK(!has_queue());
    move(old);
    CHECK_TEXT(ask("TS.RANGE d - +"), "*1\r\n*2\r\n:0\r\n+124\r\n");
    blob_unref(old);
    blob_unref(new);
    end();
}

static void prepare(void)
{
    begin_with_rule();
    fill(0, 6000);
}

TEST(commands_may_be_stopped_anywhere)
{
    static const char *const commands[] = {
        "TS.ADD s 17 0.5",
        "TS.MADD s 7000 1 d 9000 2 s 30 3",
        "TS.DEL s 995 5000",
        "TS.REVRANGE s - + AGGREGATION std.s 700 EMPTY",
        "TS.RANGE d 900 5100 LATEST",
        "TS.ALTER s RETENTION 100 LABELS c d",
        "TS.DELETERULE s d",
        "TS.CREATERULE d s AGGREGATION max 5",
        "TS.INFO s",
    };
    check_stops(prepare, commands, COUNT_OF(commands));
}

/* Returns how many damaged rows the verifier refuses. The others must be no damage to a command. */
static unsigned damage(bool takes_queue)
{
    unsigned refused = 0;
    begin();
    begin_with_rule();
    fill(0, takes_queue ? 100 : 600);
    check_sound("s");
    check_sound("d");
    blob_unref(peek());
    struct bytes key = takes_queue ? ts_queue_key(&queue) : bytes_of_text("s");
    struct object object;
    CHECK_EQ(get_row(NULL, key, &object), STATUS_OK);
    CHECK_EQ(verify(&object), STATUS_OK);
    struct blob *sound = blob_copy(object.value);
    for (size_t bit = 0; bit < (size_t)sound->size * 8; bit += 3) {
        struct blob *damaged = blob_copy(blob_bytes(sound));
        damaged->data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        object.value = blob_bytes(damaged);
        if (verify(&object) != STATUS_OK) {
            refused++;
        } else {
            CHECK_EQ(put_row(&world.p.view, key, &object), STATUS_OK);
            (void)ask("TS.MADD s 300 1 s 700 1");
            (void)ask("TS.DEL s 100 400");
            (void)ask("TS.RANGE d - + LATEST");
            CHECK(!world.p.is_damaged);
        }
        blob_unref(damaged);
    }
    blob_unref(sound);
    end();
    return refused;
}

TEST(a_damaged_row_is_refused_or_harmless)
{
    CHECK(damage(false) > 500);
    CHECK(damage(true) > 500);
}
