/* The golden bytes were computed by another program from the description in
 * docs/internals/disk-format.md. */
#include "base/endian.h"
#include "base/mem.h"
#include "base/prng.h"
#include "base/units.h"
#include "harness.h"
#include "model/format/entry.h"

static const char golden[] = "01020000020000000068e5cf8b0100008877665544332211"
                             "01000103050000000300000007000000090000003c000000"
                             "08070605040302010007060504030201030000006b657905"
                             "00000076616c756500000000020001020000000001000000"
                             "01000000020000002d000000030000000000000000000000"
                             "00000000010000006b";
#define FIRST_AT 24u
#define SECOND_AT 84u

static const struct entry_header header = {
    .count = 2,
    .stamp_ms = 1700000000000u,
    .seed = 0x1122334455667788,
};
static const struct entry_command first = {
    .id = 1,
    .semantics = 1,
    .resp = 3,
    .database = 5,
    .request = {.node = 7, .start_number = 9, .sequence = 0x0102030405060708},
    .watermark = 0x0102030405060700,
    .arg_count = 3,
};
static const struct entry_command second = {
    .id = 2,
    .semantics = 1,
    .resp = 2,
    .request = {.node = 1, .start_number = 2, .sequence = 3},
    .arg_count = 1,
};

/* SET key value "" and DEL k, as they would be logged. */
static struct buf sample(void)
{
    struct buf entry;
    buf_init(&entry, 1024);
    entry_start(&entry);
    const struct bytes args[] = {bytes_of_text("key"), bytes_of_text("value"), bytes_of_text("")};
    size_t before = entry.size;
    entry_append(&entry, &first, args);
    CHECK_EQ(entry.size - before, entry_command_size(args, 3));
    const struct bytes key = bytes_of_text("k");
    entry_append(&entry, &second, &key);
    entry_finish(entry.data, &header);
    return entry;
}

/*
 * Reads one command; argument bytes are touched, so that an over-read is noticed. What entry_next
 * has accepted must be readable to the end.
 */
static enum status read_command(struct entry_reader *reader, uint64_t *sum)
{
    struct entry_command c;
    struct entry_reader behind = *reader;
    enum status s = entry_skip(&behind, &c);
    if (s == STATUS_OK) {
        struct bytes *args = mem_alloc((c.arg_count + (size_t)1) * sizeof args[0]);
        s = entry_args(bytes_of(reader->at, (size_t)(behind.at - reader->at)), c.arg_count, args);
        mem_free(args);
    }
    CHECK_EQ(entry_next(reader, &c), s);
    if (s != STATUS_OK) {
        return s;
    }
    for (uint32_t a = 0; a < c.arg_count; a++) {
        struct bytes arg;
        CHECK_EQ(entry_next_arg(reader, &arg), STATUS_OK);
        for (size_t b = 0; b < arg.size; b++) {
            *sum += arg.data[b];
        }
    }
    return STATUS_OK;
}

static enum status read_all(struct bytes entry, uint64_t *sum)
{
    struct entry_reader reader;
    enum status s = entry_read(entry, &reader);
    for (uint32_t i = 0; s == STATUS_OK && i < reader.header.count; i++) {
        s = read_command(&reader, sum);
    }
    if (s == STATUS_OK && !entry_is_read(&reader)) {
        s = STATUS_CORRUPT; /* as everybody does who applies an entry */
    }
    return s;
}

static enum status read_bare(struct bytes commands, uint64_t *sum)
{
    struct entry_reader reader;
    enum status s = STATUS_OK;
    entry_reader_of(commands, &reader);
    while (s == STATUS_OK && !entry_is_read(&reader)) {
        s = read_command(&reader, sum);
    }
    return s;
}

/* The same on a block of exactly that size, so that the sanitizer sees its end. */
static enum status read_copy(struct bytes entry)
{
    uint64_t sum = 0;
    uint8_t *copy = mem_alloc(entry.size);
    memcpy(copy, entry.data, entry.size);
    enum status s = read_all(bytes_of(copy, entry.size), &sum);
    mem_free(copy);
    return s;
}

TEST(entry_golden)
{
    struct buf entry = sample();
    struct buf hex;
    buf_init(&hex, 4096);
    for (size_t i = 0; i < entry.size; i++) {
        buf_printf(&hex, "%02x", (unsigned)entry.data[i]);
    }
    CHECK_BYTES(buf_bytes(&hex), bytes_of_text(golden));
    buf_deinit(&hex);
    buf_deinit(&entry);
}

static void check_command(const struct entry_command *a, const struct entry_command *b)
{
    CHECK_EQ(a->id, b->id);
    CHECK_EQ(a->semantics, b->semantics);
    CHECK_EQ(a->resp, b->resp);
    CHECK_EQ(a->database, b->database);
    CHECK_EQ(a->request.node, b->request.node);
    CHECK_EQ(a->request.start_number, b->request.start_number);
    CHECK_EQ(a->request.sequence, b->request.sequence);
    CHECK_EQ(a->watermark, b->watermark);
    CHECK_EQ(a->arg_count, b->arg_count);
}

TEST(entry_and_back)
{
    struct buf entry = sample();
    struct entry_reader reader;
    struct entry_command c;
    struct bytes arg;
    CHECK_EQ(entry_read(buf_bytes(&entry), &reader), STATUS_OK);
    CHECK_EQ(reader.header.count, header.count);
    CHECK_EQ(reader.header.stamp_ms, header.stamp_ms);
    CHECK_EQ(reader.header.seed, header.seed);
    CHECK_EQ(entry_next(&reader, &c), STATUS_OK);
    check_command(&c, &first);
    const char *texts[] = {"key", "value", ""};
    for (size_t i = 0; i < 3; i++) {
        CHECK_EQ(entry_next_arg(&reader, &arg), STATUS_OK);
        CHECK_BYTES(arg, bytes_of_text(texts[i]));
    }
    CHECK_EQ(entry_next(&reader, &c), STATUS_OK);
    check_command(&c, &second);
    CHECK_EQ(entry_next_arg(&reader, &arg), STATUS_OK);
    CHECK_BYTES(arg, bytes_of_text("k"));
    CHECK_EQ(entry_next(&reader, &c), STATUS_CORRUPT); /* nothing is left */
    CHECK_EQ(entry_next_arg(&reader, &arg), STATUS_CORRUPT);
    buf_deinit(&entry);
}

TEST(truncated_at_every_byte)
{
    struct buf entry = sample();
    for (size_t size = 0; size < entry.size; size++) {
        CHECK_EQ(read_copy(bytes_of(entry.data, size)), STATUS_CORRUPT);
    }
    CHECK_EQ(read_copy(buf_bytes(&entry)), STATUS_OK);
    buf_deinit(&entry);
}

TEST(skipping_stays_within_the_entry)
{
    struct buf entry = sample();
    for (size_t size = ENTRY_HEADER_BYTES; size <= entry.size; size++) {
        struct entry_reader reader;
        struct entry_command c;
        uint32_t count = 0;
        CHECK_EQ(entry_read(bytes_of(entry.data, size), &reader), STATUS_OK);
        while (entry_skip(&reader, &c) == STATUS_OK) {
            count++;
        }
        CHECK_EQ(count == header.count, size == entry.size);
    }
    buf_deinit(&entry);
}

TEST(unknown_kind_or_version)
{
    struct buf entry = sample();
    struct entry_reader reader;
    entry.data[0] = ENTRY_KIND_EFFECTS;
    CHECK_EQ(entry_read(buf_bytes(&entry), &reader), STATUS_UNSUPPORTED);
    entry.data[0] = 0;
    CHECK_EQ(entry_read(buf_bytes(&entry), &reader), STATUS_UNSUPPORTED);
    entry.data[0] = ENTRY_KIND_COMMANDS;
    for (unsigned version = 0; version <= UINT8_MAX; version++) {
        entry.data[1] = (uint8_t)version;
        CHECK_EQ(entry_read(buf_bytes(&entry), &reader),
                 version == 2 ? STATUS_OK : STATUS_UNSUPPORTED);
    }
    buf_deinit(&entry);
}

/* Counts and sizes that lie are noticed before anything is allocated by them. */
TEST(wild_numbers)
{
    const uint32_t wild[] = {4, 0x10000000, 0x7fffffff, 0x80000000, UINT32_MAX};
    /* Commands; arguments and size of the first; bytes of its first argument. */
    const size_t places[] = {4, FIRST_AT + 8, FIRST_AT + 20, FIRST_AT + 40};
    for (size_t w = 0; w < sizeof wild / sizeof wild[0]; w++) {
        for (size_t p = 0; p < sizeof places / sizeof places[0]; p++) {
            struct buf entry = sample();
            put_u32_le(entry.data + places[p], wild[w]);
            CHECK_EQ(read_copy(buf_bytes(&entry)), STATUS_CORRUPT);
            buf_deinit(&entry);
        }
    }
}

TEST(zeros_are_zeros)
{
    struct buf entry = sample();
    CHECK_EQ(entry.data[2], 0);
    entry.data[2] = 128; /* Only the highest bit is unused. */
    CHECK_EQ(read_copy(buf_bytes(&entry)), STATUS_UNSUPPORTED); /* a newer build's */
    buf_deinit(&entry);
}

TEST(the_budget_is_the_fourth_byte)
{
    struct buf entry = sample();
    struct entry_reader reader;
    entry_finish(entry.data, &(struct entry_header){.count = 2, .budget_mib = 200});
    CHECK_EQ(entry.data[3], 200);
    CHECK_EQ(entry_read(buf_bytes(&entry), &reader), STATUS_OK);
    CHECK_EQ(reader.header.budget_mib, 200);
    buf_deinit(&entry);
}

TEST(the_memory_of_locks_is_rounded_up_to_steps_of_the_budget)
{
    static const struct {
        uint8_t budget_mib;
        uint8_t flags;
        uint64_t bytes;
        uint64_t bytes_max;
    } cases[] = {
        {32, 3, 0, 1},
        {32, 5, 1, MIB + 1},
        {32, 5, MIB, MIB + 1},
        {32, 127, UINT32_MAX, 62 * MIB + 1},
        {0, 7, 9 * MIB, 16 * MIB + 1},
    };
    struct buf entry = sample();
    struct entry_reader reader;
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct entry_header h = {2, .rewinds = true, .budget_mib = cases[i].budget_mib};
        CHECK_EQ(entry_lock_bytes_max(&h), 0);
        entry_limit_locks(&h, cases[i].bytes);
        entry_finish(entry.data, &h);
        CHECK_EQ(entry.data[2], cases[i].flags);
        CHECK_EQ(entry_read(buf_bytes(&entry), &reader), STATUS_OK);
        CHECK(reader.header.rewinds);
        CHECK_EQ(entry_lock_bytes_max(&reader.header), cases[i].bytes_max);
    }
    buf_deinit(&entry);
}

/* The size stands for the command: shorter or longer than its arguments is no command. */
TEST(size_agrees_with_arguments)
{
    struct buf entry = sample();
    const size_t starts[] = {FIRST_AT, SECOND_AT};
    for (size_t i = 0; i < 2; i++) {
        uint8_t *field = entry.data + starts[i] + 20;
        uint32_t right = get_u32_le(field);
        for (uint32_t size = 0; size < 256; size++) {
            put_u32_le(field, size);
            CHECK_EQ(read_copy(buf_bytes(&entry)), size == right ? STATUS_OK : STATUS_CORRUPT);
        }
        put_u32_le(field, right);
        uint8_t *count = entry.data + starts[i] + 8;
        uint32_t args = get_u32_le(count);
        for (uint32_t wrong = 0; wrong < 8; wrong++) {
            put_u32_le(count, wrong);
            CHECK_EQ(read_copy(buf_bytes(&entry)), wrong == args ? STATUS_OK : STATUS_CORRUPT);
        }
        put_u32_le(count, args);
    }
    buf_deinit(&entry);
}

/* ---- commands without an entry around them --------------------------------------------------- */

TEST(bare_commands)
{
    struct buf entry = sample();
    struct bytes commands = bytes_of(entry.data + FIRST_AT, entry.size - FIRST_AT);
    struct entry_reader reader;
    struct entry_command c;
    struct bytes arg;
    entry_reader_of(commands, &reader);
    CHECK(!entry_is_read(&reader));
    CHECK_EQ(entry_next(&reader, &c), STATUS_OK);
    check_command(&c, &first);
    for (size_t i = 0; i < 3; i++) {
        CHECK_EQ(entry_next_arg(&reader, &arg), STATUS_OK);
    }
    CHECK_EQ(entry_next(&reader, &c), STATUS_OK);
    check_command(&c, &second);
    CHECK_EQ(entry_next_arg(&reader, &arg), STATUS_OK);
    CHECK_BYTES(arg, bytes_of_text("k"));
    CHECK(entry_is_read(&reader));

    for (size_t size = 0; size < commands.size; size++) {
        uint64_t sum = 0;
        uint8_t *copy = mem_alloc(size + 1);
        memcpy(copy, commands.data, size);
        bool is_whole = size == 0 || size == SECOND_AT - FIRST_AT;
        CHECK_EQ(read_bare(bytes_of(copy, size), &sum), is_whole ? STATUS_OK : STATUS_CORRUPT);
        mem_free(copy);
    }
    buf_deinit(&entry);
}

TEST(no_bare_commands)
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of((struct bytes){0}, &reader);
    CHECK(entry_is_read(&reader));
    CHECK_EQ(entry_next(&reader, &c), STATUS_CORRUPT);
}

/* A retry keeps its bytes; only the sequence and the acked watermark are rewritten. */
TEST(stamped_with_sequence_and_mark)
{
    struct buf entry = sample();
    struct buf command;
    buf_init(&command, 1024);
    buf_append(&command, entry.data + FIRST_AT, SECOND_AT - FIRST_AT);
    entry_stamp(command.data, 0x1112131415161718, 0x2122232425262728);
    struct entry_command stamped = first;
    stamped.request.sequence = 0x1112131415161718;
    stamped.watermark = 0x2122232425262728;
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(buf_bytes(&command), &reader);
    CHECK_EQ(entry_next(&reader, &c), STATUS_OK);
    check_command(&c, &stamped);
    entry_stamp(command.data, first.request.sequence, first.watermark);
    CHECK_BYTES(buf_bytes(&command), bytes_of(entry.data + FIRST_AT, SECOND_AT - FIRST_AT));
    buf_deinit(&command);
    buf_deinit(&entry);
}

/* ---- damage ---------------------------------------------------------------------------------- */

TEST(random_damage_never_reads_beyond)
{
    struct prng prng;
    prng_init(&prng, 5);
    for (unsigned round = 0; round < 20000; round++) {
        struct buf entry = sample();
        for (uint64_t i = prng_between(&prng, 1, 4); i > 0; i--) {
            entry.data[prng_below(&prng, entry.size)] = (uint8_t)prng_next(&prng);
        }
        (void)read_copy(bytes_of(entry.data, prng_between(&prng, 1, entry.size)));
        buf_deinit(&entry);
    }
}

/* ---- commands encoded in place --------------------------------------------------------------- */

#define JOIN_ROOM 256u
#define JOIN_ARGS_MAX 4u

/* Arguments as a client sends them: behind room, with a size in front of each and a line's end. */
static void put_args(struct buf *memory, const size_t *sizes, size_t count, struct bytes *out_args)
{
    size_t at[JOIN_ARGS_MAX];
    buf_init(memory, 64u * 1024u);
    memset(buf_reserve(memory, JOIN_ROOM), 0xee, JOIN_ROOM);
    buf_extend(memory, JOIN_ROOM);
    for (size_t i = 0; i < count; i++) {
        buf_printf(memory, "$%zu\r\n", sizes[i]);
        at[i] = memory->size;
        for (size_t b = 0; b < sizes[i]; b++) {
            uint8_t byte = (uint8_t)(16 * i + b + 1);
            buf_append(memory, &byte, 1);
        }
        buf_append_text(memory, "\r\n");
    }
    for (size_t i = 0; i < count; i++) {
        out_args[i] = bytes_of(memory->data + at[i], sizes[i]);
    }
}

/* The same bytes as entry_append gives, and the largest argument has not moved. */
static void check_join(const size_t *sizes, uint32_t count)
{
    struct buf memory;
    struct buf expected;
    struct bytes args[JOIN_ARGS_MAX];
    struct bytes command;
    struct entry_command c = first;
    c.arg_count = count;
    put_args(&memory, sizes, count, args);
    buf_init(&expected, 64u * 1024u);
    entry_append(&expected, &c, args);
    size_t largest = 0;
    for (size_t i = 0; i < count; i++) {
        largest = sizes[i] > sizes[largest] ? i : largest;
    }
    const uint8_t *place = args[largest].data;
    uint8_t sample_byte = sizes[largest] > 0 ? *place : 0;
    CHECK(entry_join(&memory, &c, args, &command));
    CHECK_BYTES(command, buf_bytes(&expected));
    CHECK(command.data >= memory.data + ENTRY_HEADER_BYTES);
    CHECK(command.data + command.size <= memory.data + memory.size);
    CHECK(sizes[largest] == 0 || *place == sample_byte);
    size_t before = entry_command_size(args, largest) + 4;
    CHECK(command.data + before == place);
    buf_deinit(&memory);
    buf_deinit(&expected);
}

TEST(join_with_sizes_in_every_order)
{
    static const size_t values[] = {0, 1, 5, 200};
    for (uint32_t count = 1; count <= JOIN_ARGS_MAX; count++) {
        for (unsigned which = 0; which < 256; which++) { /* four values for each of four */
            size_t sizes[JOIN_ARGS_MAX];
            for (unsigned i = 0; i < JOIN_ARGS_MAX; i++) {
                sizes[i] = values[which >> (2 * i) & 3u];
            }
            check_join(sizes, count);
        }
    }
}

/* Refused, and everything is as it was: entry_append takes them then. */
static void check_no_join(struct buf *memory, const struct bytes *args, uint32_t count)
{
    struct entry_command c = first;
    struct bytes command = bytes_of(NULL, 77);
    struct buf before;
    c.arg_count = count;
    buf_init(&before, 64u * 1024u);
    buf_append_bytes(&before, buf_bytes(memory));
    CHECK(!entry_join(memory, &c, args, &command));
    CHECK_BYTES(buf_bytes(memory), buf_bytes(&before));
    CHECK_EQ(command.size, 77u);
    buf_deinit(&before);
}

/* The room in front of the largest argument must hold all that goes there, to the byte. */
TEST(join_without_room)
{
    static const size_t sizes[] = {3, 100};
    struct bytes args[JOIN_ARGS_MAX];
    struct buf memory;
    put_args(&memory, sizes, 2, args);
    size_t needed = ENTRY_HEADER_BYTES + ENTRY_COMMAND_HEADER_BYTES + (4 + 3) + 4;
    size_t spare = (size_t)(args[1].data - memory.data) - needed;
    buf_skip_front(&memory, spare + 1);
    check_no_join(&memory, args, 2);
    buf_deinit(&memory);

    put_args(&memory, sizes, 2, args);
    buf_skip_front(&memory, spare);
    struct entry_command c = first;
    struct bytes command;
    c.arg_count = 2;
    CHECK(entry_join(&memory, &c, args, &command));
    CHECK(command.data == memory.data + ENTRY_HEADER_BYTES);
    buf_deinit(&memory);
}

TEST(join_of_arguments_that_are_not_apart)
{
    static const size_t sizes[] = {3, 100, 3};
    struct bytes args[JOIN_ARGS_MAX];
    struct buf memory;
    put_args(&memory, sizes, 3, args);
    check_no_join(&memory, args, 0);
    const struct bytes elsewhere[] = {args[0], bytes_of_text("somewhere else"), args[2]};
    check_no_join(&memory, elsewhere, 3);
    const struct bytes swapped[] = {args[1], args[0], args[2]};
    check_no_join(&memory, swapped, 3);
    const struct bytes twice[] = {args[0], args[0]};
    check_no_join(&memory, twice, 2);
    const struct bytes close[] = {args[0], bytes_of(args[0].data + 3 + 3, 5)};
    check_no_join(&memory, close, 2); /* no room for the size of the second one */
    const struct bytes beyond[] = {args[0], bytes_of(args[2].data, 3 + 2 + 1)};
    check_no_join(&memory, beyond, 2);
    buf_deinit(&memory);
}
