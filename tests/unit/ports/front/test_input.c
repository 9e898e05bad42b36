/* The input yields the same commands, at linear cost, however the bytes arrive and are consumed. */

#include "base/mem.h"
#include "base/prng.h"
#include "base/protocol/resp_parser.h"
#include "cpu_time.h"
#include "harness.h"
#include "ports/front/input.h"

#define COMMANDS 400u
#define LARGE_BYTES (300u * KIB)
#define TEXT_MAX ((size_t)64 * MIB)

static void put_command(struct buf *out, struct prng *prng, unsigned number)
{
    size_t size = (size_t)prng_below(prng, 100);
    if (number % 50 == 7) {
        size = (size_t)prng_between(prng, INPUT_BLOCK_BYTES - 40, LARGE_BYTES);
    }
    if (number % 7 == 0) {
        buf_printf(out, "ECHO %u\r\n", number);
        return;
    }
    buf_printf(out, "*3\r\n$3\r\nSET\r\n$4\r\n%04u\r\n$%zu\r\n", number, size);
    memset(buf_reserve(out, size), 'a' + (int)(number % 26), size);
    buf_extend(out, size);
    buf_append_text(out, "\r\n");
}

static void put_args(struct buf *out, const struct bytes *args, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, "%zu:", args[i].size);
        buf_append_bytes(out, args[i]);
    }
    buf_append_text(out, "\n");
}

/* A large command goes with the memory it lies in: its arguments do not move, with room in front.
 */
static void give(struct input *in, size_t used, const struct bytes *args, size_t count)
{
    struct buf memory;
    size_t size = in->size;
    struct bytes front = input_front(in);
    buf_init(&memory, TEXT_MAX);
    input_give(in, used, &memory);
    CHECK_EQ(in->size, size - used);
    CHECK_EQ(input_front(in).size, front.size - used);
    CHECK(memory.data + memory.size == front.data + used); /* nothing else is behind it */
    CHECK(front.data - memory.data >= (ptrdiff_t)INPUT_ROOM_BYTES);
    memset(memory.data, 0xee, INPUT_ROOM_BYTES);
    CHECK(args[count - 1].data + args[count - 1].size <= memory.data + memory.size);
    buf_deinit(&memory);
}

/* Takes so many commands at most. False: there are no more. */
static bool take(struct input *in, struct resp_parser *p, unsigned count, struct buf *out)
{
    for (unsigned i = 0; i < count; i++) {
        const struct bytes *args = NULL;
        size_t arg_count = 0;
        size_t used = 0;
        struct bytes front = input_front(in);
        enum resp_parse parse = resp_parser_next(p, front, &used, &args, &arg_count);
        CHECK(parse != RESP_PARSE_ERROR);
        if (parse == RESP_PARSE_COMMAND) {
            put_args(out, args, arg_count);
            if (used > 2 * (size_t)INPUT_BLOCK_BYTES) {
                give(in, used, args, arg_count);
                continue;
            }
            input_take(in, used);
            /* What is behind it has not moved. */
            CHECK(front.size == used || input_front(in).data == front.data + used);
        } else if (!input_refill(in)) {
            CHECK(in->is_short);
            return false;
        }
    }
    return true;
}

/* What the parser makes of it in one piece. */
static void take_whole(struct bytes text, struct buf *out)
{
    struct resp_parser p;
    resp_parser_init(&p);
    while (text.size > 0) {
        const struct bytes *args = NULL;
        size_t count = 0;
        size_t used = 0;
        CHECK_EQ(resp_parser_next(&p, text, &used, &args, &count), RESP_PARSE_COMMAND);
        put_args(out, args, count);
        text = bytes_of(text.data + used, text.size - used);
    }
    resp_parser_deinit(&p);
}

static size_t piece_size(struct prng *prng)
{
    static const size_t most[] = {1, 20, 1000, INPUT_BLOCK_BYTES, 5 * INPUT_BLOCK_BYTES};
    return (size_t)prng_between(prng, 1, most[prng_below(prng, COUNT_OF(most))]);
}

TEST(cut_anywhere_and_taken_at_any_time)
{
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct prng prng;
        struct buf text, expected, got;
        struct input in;
        struct resp_parser p;
        prng_init(&prng, seed);
        buf_init(&text, TEXT_MAX);
        buf_init(&expected, TEXT_MAX);
        buf_init(&got, TEXT_MAX);
        input_init(&in);
        resp_parser_init(&p);
        for (unsigned i = 0; i < COMMANDS; i++) {
            put_command(&text, &prng, i);
        }
        take_whole(buf_bytes(&text), &expected);
        for (size_t at = 0; at < text.size;) {
            size_t size = piece_size(&prng);
            size = size < text.size - at ? size : text.size - at;
            input_append(&in, bytes_of(text.data + at, size));
            at += size;
            if (prng_chance(&prng, 300)) {
                (void)take(&in, &p, (unsigned)prng_below(&prng, 20), &got);
            }
            CHECK(in.memory <= 3 * in.size + 4 * (size_t)LARGE_BYTES);
        }
        while (take(&in, &p, 1, &got)) {
        }
        CHECK_BYTES(buf_bytes(&got), buf_bytes(&expected));
        CHECK_EQ(in.size, 0u);
        input_clear(&in);
        CHECK_EQ(in.memory, 0u);
        resp_parser_deinit(&p);
        buf_deinit(&text);
        buf_deinit(&expected);
        buf_deinit(&got);
    }
}

/* All was read before any of it is taken, one command at a time. */
static uint64_t time_taking(unsigned commands)
{
    struct input in;
    struct resp_parser p;
    struct buf got;
    input_init(&in);
    resp_parser_init(&p);
    buf_init(&got, TEXT_MAX);
    for (unsigned i = 0; i < commands; i++) {
        input_append(&in, bytes_of_text("*2\r\n$3\r\nGET\r\n$10\r\n0123456789\r\n"));
    }
    uint64_t started_ns = cpu_ns();
    while (take(&in, &p, 1, &got)) {
        buf_clear(&got, KIB);
    }
    uint64_t took_us = (cpu_ns() - started_ns) / 1000;
    CHECK_EQ(in.size, 0u);
    input_clear(&in);
    resp_parser_deinit(&p);
    buf_deinit(&got);
    return took_us;
}

static uint64_t least_time_taking(unsigned commands)
{
    uint64_t least_us = UINT64_MAX;
    for (unsigned i = 0; i < 3; i++) {
        uint64_t took_us = time_taking(commands);
        least_us = MIN(least_us, took_us);
    }
    return least_us;
}

/* If the rest moved with each command, ten times the input would take a hundred times as long. */
TEST(ten_times_the_input_takes_ten_times_as_long)
{
    uint64_t small_us = least_time_taking(30000);
    uint64_t large_us = least_time_taking(300000);
    CHECK(large_us < 30 * small_us);
}
