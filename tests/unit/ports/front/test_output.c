/* The output sends every byte once and in order, and does not copy large replies. */
#include "base/limits.h"
#include "base/prng.h"
#include "harness.h"
#include "ports/front/output.h"

#define TEXT_MAX ((size_t)64 * MIB)
#define STEPS 3000u

static void fill(struct buf *reply, struct prng *prng, size_t size)
{
    uint8_t *to = buf_reserve(reply, size);
    for (size_t i = 0; i < size; i += sizeof(uint64_t)) {
        uint64_t word = prng_next(prng);
        memcpy(to + i, &word, size - i < sizeof word ? size - i : sizeof word);
    }
    buf_extend(reply, size);
}

static size_t reply_size(struct prng *prng)
{
    static const size_t most[] = {10, 1000, 20000, 200000};
    return (size_t)prng_below(prng, most[prng_below(prng, COUNT_OF(most))]);
}

TEST(all_bytes_leave_in_order)
{
    for (uint64_t seed = 1; seed <= 5; seed++) {
        struct prng prng;
        struct output out;
        struct buf expected, got, reply;
        prng_init(&prng, seed);
        output_init(&out);
        buf_init(&expected, TEXT_MAX);
        buf_init(&got, TEXT_MAX);
        buf_init(&reply, TEXT_MAX);
        for (unsigned i = 0; i < STEPS || out.size > 0; i++) {
            if (i < STEPS && prng_chance(&prng, 300)) {
                fill(&reply, &prng, reply_size(&prng));
                buf_append_bytes(&expected, buf_bytes(&reply));
                output_take(&out, &reply);
                CHECK_EQ(reply.size, 0u);
            }
            if (prng_chance(&prng, 400)) {
                struct bytes piece = output_next(&out, 30000);
                size_t size = (size_t)prng_below(&prng, piece.size + 1);
                buf_append(&got, piece.data, size);
                output_pass(&out, size);
            }
            CHECK_EQ(out.size, expected.size - got.size);
            CHECK(output_waiting(&out) <= out.size);
            CHECK(out.memory >= out.size);
        }
        CHECK_BYTES(buf_bytes(&got), buf_bytes(&expected));
        CHECK(out.memory <= 2 * KIB);
        output_clear(&out);
        buf_deinit(&expected);
        buf_deinit(&got);
        buf_deinit(&reply);
    }
}

TEST(large_replies_are_not_copied)
{
    struct prng prng;
    struct output out;
    struct buf reply;
    prng_init(&prng, 1);
    output_init(&out);
    buf_init(&reply, TEXT_MAX);
    output_append(&out, bytes_of_text("+OK\r\n"));
    output_pass(&out, output_next(&out, KIB).size);
    fill(&reply, &prng, MIB);
    const uint8_t *written = reply.data;
    output_take(&out, &reply);
    CHECK(output_next(&out, KIB).data == written);
    CHECK_EQ(output_next(&out, KIB).size, KIB);
    output_pass(&out, KIB);
    CHECK(output_next(&out, KIB).data == written + KIB);
    output_clear(&out);
    CHECK_EQ(out.memory, 0u);
    buf_deinit(&reply);
}

/* A partly sent reply is never truncated, or the client would take later bytes for its rest. */
TEST(only_replies_that_have_not_begun_are_dropped)
{
    struct prng prng;
    struct output out;
    struct buf reply;
    prng_init(&prng, 1);
    output_init(&out);
    buf_init(&reply, TEXT_MAX);
    CHECK(!output_drop_waiting(&out));
    for (unsigned i = 0; i < 3; i++) {
        fill(&reply, &prng, 100000 + i);
        output_take(&out, &reply);
    }
    output_pass(&out, output_next(&out, 10).size);
    CHECK(output_drop_waiting(&out));
    CHECK_EQ(out.size, 100000u - 10u);
    CHECK(!output_drop_waiting(&out));
    output_pass(&out, output_next(&out, TEXT_MAX).size);
    CHECK_EQ(out.size, 0u);
    output_append(&out, bytes_of_text("+OK\r\n"));
    CHECK(output_drop_waiting(&out));
    CHECK_EQ(out.size, 0u);
    output_clear(&out);
    buf_deinit(&reply);
}

TEST(equal_pushes_share_memory_and_count_in_full)
{
    struct output outs[3];
    struct shared *latest = NULL;
    for (unsigned i = 0; i < COUNT_OF(outs); i++) {
        output_init(&outs[i]);
    }
    for (unsigned i = 0; i < 1000 * COUNT_OF(outs); i++) {
        output_push(&outs[i % COUNT_OF(outs)], bytes_of_text("+news\r\n"), &latest);
    }
    for (unsigned i = 0; i < COUNT_OF(outs); i++) {
        CHECK(output_next(&outs[i], SIZE_MAX).data == latest->buf.data);
        CHECK(outs[i].memory >= 7000u);
        output_clear(&outs[i]);
    }
    shared_unref(latest);
}

TEST(pushes_of_any_size_leave_in_full_blocks)
{
    static const uint8_t text[100 * KIB];
    for (size_t size = 11 * KIB; size <= sizeof text; size += 11 * KIB) {
        struct output out;
        struct shared *latest = NULL;
        output_init(&out);
        for (unsigned i = 0; i < 20; i++) {
            output_push(&out, bytes_of(text, i % 2 == 0 ? 30 : size), &latest);
        }
        while (out.size > 0) {
            size_t piece = output_next(&out, SIZE_MAX).size;
            CHECK(piece >= 64 * KIB || piece == out.size);
            output_pass(&out, piece);
        }
        output_clear(&out);
        shared_unref(latest);
    }
}

struct listener {
    struct output out;
    struct buf expected;
    size_t got;
};

static void check_next(struct listener *l, size_t size_max)
{
    struct bytes piece = output_next(&l->out, size_max);
    CHECK_EQ(l->out.size, l->expected.size - l->got);
    CHECK(piece.size == 0 || bytes_equal(piece, bytes_of(l->expected.data + l->got, piece.size)));
    l->got += piece.size;
    output_pass(&l->out, piece.size);
}

TEST(outputs_that_share_pushes_send_only_their_own)
{
    struct listener all[5] = {0};
    struct shared *latest = NULL;
    struct buf push = buf_empty(TEXT_MAX);
    struct prng prng;
    prng_init(&prng, 1);
    for (struct listener *l = all; l < all + COUNT_OF(all); l++) {
        output_init(&l->out);
        buf_init(&l->expected, TEXT_MAX);
    }
    for (unsigned i = 0; i < STEPS; i++) {
        bool ends_turn = prng_chance(&prng, 200);
        push.size = 0;
        fill(&push, &prng, prng_chance(&prng, 50) ? reply_size(&prng) : 20);
        for (struct listener *l = all; l < all + COUNT_OF(all); l++) {
            if (prng_chance(&prng, 850)) {
                output_push(&l->out, buf_bytes(&push), &latest);
                buf_append_bytes(&l->expected, buf_bytes(&push));
            } else if (prng_chance(&prng, 300)) {
                output_append(&l->out, bytes_of_text("+PONG\r\n"));
                buf_append_bytes(&l->expected, bytes_of_text("+PONG\r\n"));
            }
            if (ends_turn) {
                check_next(l, prng_chance(&prng, 200) ? 10 : SIZE_MAX);
            }
        }
    }
    for (struct listener *l = all; l < all + COUNT_OF(all); l++) {
        while (l->out.size > 0) {
            check_next(l, SIZE_MAX);
        }
        output_clear(&l->out);
        buf_deinit(&l->expected);
    }
    shared_unref(latest);
    buf_deinit(&push);
}
