/* What a script has called, on its way to the gateway. */
#include <stdio.h>

#include "command/pubsub.h"
#include "command/script/trace.h"
#include "harness.h"

static void note(struct script_trace *t, const char *name, const char *key)
{
    struct bytes args[] = {bytes_of_text(name), bytes_of_text(key)};
    struct command_call call = {.command = command_find(args, 2), .args = args, .arg_count = 2};
    (void)script_trace_note(t, &call, false);
}

/* Counts the records of each type. Returns false if one is malformed. */
static bool count_records(struct bytes records, size_t out_counts[TRACE_ALL_READS + 1])
{
    memset(out_counts, 0, (TRACE_ALL_READS + 1) * sizeof out_counts[0]);
    while (records.size > 0) {
        struct trace_record r;
        if (!script_trace_take(&records, &r)) {
            return false;
        }
        out_counts[r.type]++;
    }
    return true;
}

TEST(reads_are_named_once_and_up_to_their_limit)
{
    for (unsigned keys = LIMIT_TRACKED_READ_KEYS; keys <= LIMIT_TRACKED_READ_KEYS + 1; keys++) {
        struct trace_budget budget = {0};
        struct script_trace t;
        struct buf reply;
        size_t counts[TRACE_ALL_READS + 1];
        buf_init(&reply, MIB);
        script_trace_init(&t, TRACE_READS, &budget);
        note(&t, "incr", "written");
        for (unsigned i = 0; i < 2 * keys; i++) {
            char key[16];
            (void)snprintf(key, sizeof key, "%u", i / 2);
            note(&t, "get", key);
        }
        buf_append_text(&reply, ":1\r\n");
        script_trace_wrap(&t, &reply, 0);
        struct bytes inner = buf_bytes(&reply);
        CHECK(count_records(script_trace_unwrap(&inner), counts));
        CHECK_BYTES(inner, bytes_of_text(":1\r\n"));
        CHECK_EQ(budget.envelope_bytes, reply.size - inner.size);
        CHECK_EQ(counts[TRACE_READ], LIMIT_TRACKED_READ_KEYS);
        CHECK_EQ(counts[TRACE_ALL_READS], keys == LIMIT_TRACKED_READ_KEYS ? 1u : 0u);
        CHECK_EQ(counts[TRACE_COUNT] + counts[TRACE_LINE], 0u);
        script_trace_deinit(&t);
        buf_deinit(&reply);
    }
}

TEST(an_envelope_of_messages_is_no_trace)
{
    struct buf reply;
    buf_init(&reply, KIB);
    buf_append_text(&reply, ":1\r\n");
    command_wrap_reply(&reply, 0, bytes_of_text("\1"));
    struct bytes inner = buf_bytes(&reply);
    CHECK_EQ(script_trace_unwrap(&inner).size, 0u);
    CHECK_EQ(inner.size, reply.size);
    buf_deinit(&reply);
}

TEST(damaged_records_are_refused)
{
    static const uint8_t good[] = "\2\3\0\0\0[0]"
                                  "\1\17\0\0\0\1\0\0\0\0\0\0\0\0\0\0\0get";
    size_t counts[TRACE_ALL_READS + 1];
    for (size_t size = 1; size < sizeof good; size++) {
        CHECK_EQ(count_records(bytes_of(good, size), counts), size == 8 || size == sizeof good - 1);
    }
    CHECK(!count_records(bytes_of("\2\1\0\0\0\n", 6), counts));
    CHECK(!count_records(bytes_of("\1\1\0\0\0x", 6), counts));
    CHECK(!count_records(bytes_of("\10\0\0\0\0", 5), counts));
}
