/* The bytes of an outcome are in logs, so the golden ones here must never change. */
#include "harness.h"
#include "model/format/script_message.h"

/* clang-format off */
static const uint8_t golden[] = {
    9, 0, 0, 0, 0, 0, 0, 1,      /* seed */
    73, 0, 0, 0, 2, 0, 0, 0,     /* bytes of work and of reply */
    2, 0, 0, 0, 3, 0, 0, 0,      /* node, start number */
    5, 0, 0, 0, 0, 0, 0, 0,      /* sequence */
    4, 0, 0, 0, 0, 0, 0, 0,      /* acked watermark */
    0xe8, 3, 0, 0, 0, 0, 0, 0,   /* time */
    0, 0, 0, 0, 0, 0, 0, 0,      /* flags, participants */
    1, 0, 0, 0, 17, 0, 0, 0,     /* compares, and their bytes */
    0, 0, 0, 0, 0, 0, 0, 0,      /* commands, zeros */
    6, 0, 0, 0, 1, 0, 0, 0,      /* database, not watched, zeros, bytes of the key */
    7, 0, 0, 0, 0, 0, 0, 0, 'k', /* version, key */
    'o', 'k',                    /* reply */
};
/* clang-format on */

TEST(an_outcome_has_its_golden_bytes)
{
    struct buf compares;
    struct buf out;
    struct script_outcome read;
    buf_init(&compares, KIB);
    buf_init(&out, KIB);
    txn_compare_append(
        &compares,
        &(struct txn_compare){.database = 6, .version = 7, .key = bytes_of_text("k")});
    struct script_outcome o = {
        .request = {2, 3, 5},
        .watermark = 4,
        .seed = UINT64_C(1) << 56 | 9,
        .work = {.time_ms = 1000, .compare_count = 1, .compares = buf_bytes(&compares)},
        .reply = bytes_of_text("ok"),
    };
    script_outcome_append(&out, &o);
    struct bytes rest = bytes_of(golden, sizeof golden);
    CHECK_BYTES(buf_bytes(&out), rest);
    CHECK_EQ(script_outcome_take(&rest, &read), STATUS_OK);
    CHECK_EQ(rest.size, 0u);
    buf_clear(&out, KIB);
    script_outcome_append(&out, &read);
    CHECK_BYTES(buf_bytes(&out), bytes_of(golden, sizeof golden));
    buf_deinit(&compares);
    buf_deinit(&out);
}

TEST(a_cut_outcome_or_a_reply_too_long_to_remember_is_malformed)
{
    static const uint8_t reply[SCRIPT_JOINED_REPLY_BYTES_MAX + 1];
    struct script_outcome o;
    for (size_t size = 0; size < sizeof golden; size++) {
        struct bytes rest = bytes_of(golden, size);
        CHECK_EQ(script_outcome_take(&rest, &o), STATUS_MALFORMED);
    }
    for (size_t size = sizeof reply - 1; size <= sizeof reply; size++) {
        struct buf out;
        buf_init(&out, MIB);
        script_outcome_append(&out, &(struct script_outcome){.reply = bytes_of(reply, size)});
        struct bytes rest = buf_bytes(&out);
        CHECK_EQ(script_outcome_take(&rest, &o),
                 size < sizeof reply ? STATUS_OK : STATUS_MALFORMED);
        buf_deinit(&out);
    }
}

TEST(a_request_is_marked_as_repeated_inside_its_command)
{
    struct buf argument;
    struct buf command;
    struct script_request request;
    buf_init(&argument, KIB);
    buf_init(&command, KIB);
    script_request_append(&argument,
                          &(struct script_request){.is_joined = true, .work.flags = TXN_STRICT});
    struct bytes bytes = buf_bytes(&argument);
    CHECK_EQ(script_request_read(bytes, &request), STATUS_OK);
    CHECK(!request.is_repeated);
    entry_append(&command, &(struct entry_command){.arg_count = 1}, &bytes);
    script_request_repeat(command.data);
    bytes.data = command.data + command.size - bytes.size;
    CHECK_EQ(script_request_read(bytes, &request), STATUS_OK);
    CHECK(request.is_repeated && request.is_joined && request.work.flags == TXN_STRICT);
    buf_deinit(&argument);
    buf_deinit(&command);
}

TEST(the_ends_and_the_witness_come_before_the_work)
{
    struct buf argument = buf_empty(KIB);
    struct script_request request = {.is_joined = true,
                                     .ends = bytes_of("\0\1", 2),
                                     .witness = {3, 4}};
    script_request_append(&argument, &request);
    CHECK(memcmp(argument.data, "\16\2\0\0\0\0\1\3\0\0\0\0\0\0\0\4\0\0\0\0\0\0\0", 23) == 0);
    for (size_t size = 0; size < argument.size; size++) {
        CHECK_EQ(script_request_read(bytes_of(argument.data, size), &request), STATUS_MALFORMED);
    }
    CHECK_EQ(script_request_read(buf_bytes(&argument), &request), STATUS_OK);
    CHECK(request.witness.replica == 3 && request.witness.term == 4);
    CHECK(bytes_equal(request.ends, bytes_of("\0\1", 2)));
    buf_deinit(&argument);
}
