/*
 * Fuzzes the decoder of log entries and forwarded commands. A command that entry_next accepts must
 * be readable to its end and must encode to the same bytes again.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "model/format/entry.h"
#include "model/format/script_message.h"

#define ENCODED_BYTES_MAX ((size_t)64 * 1024 * 1024)

static void check_outcomes(struct bytes input, struct buf *again)
{
    struct script_outcome outcome;
    for (struct bytes rest = input; rest.size > 0;) {
        if (script_outcome_take(&rest, &outcome) != STATUS_OK) {
            return;
        }
        script_outcome_append(again, &outcome);
    }
    ensure(bytes_equal(buf_bytes(again), input));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/*
 * Re-encodes the next command of r into `again`. Returns another status than OK if there is none.
 */
static enum status read_command(struct entry_reader *r, struct buf *again)
{
    struct entry_command c;
    struct entry_reader behind = *r;
    enum status status = entry_skip(&behind, &c);
    if (status != STATUS_OK) {
        return status;
    }
    struct bytes *args = mem_alloc((c.arg_count + (size_t)1) * sizeof args[0]);
    status = entry_args(bytes_of(r->at, (size_t)(behind.at - r->at)), c.arg_count, args);
    ensure(entry_next(r, &c) == status);
    if (status != STATUS_OK) {
        mem_free(args);
        return status;
    }
    for (uint32_t i = 0; i < c.arg_count; i++) {
        struct bytes arg;
        enum status s = entry_next_arg(r, &arg);
        ensure(s == STATUS_OK && bytes_equal(arg, args[i]));
    }
    size_t before = again->size;
    entry_append(again, &c, args);
    ensure(again->size - before == entry_command_size(args, c.arg_count));
    mem_free(args);
    return STATUS_OK;
}

static void check_entry(struct bytes input, struct buf *again)
{
    struct entry_reader r;
    if (entry_read(input, &r) != STATUS_OK) {
        return;
    }
    entry_start(again);
    for (uint32_t i = 0; i < r.header.count; i++) {
        if (read_command(&r, again) != STATUS_OK) {
            return;
        }
    }
    if (r.header.count > 0 && entry_is_read(&r)) {
        entry_finish(again->data, &r.header);
        ensure(bytes_equal(buf_bytes(again), input));
    }
}

static void check_bare(struct bytes input, struct buf *again)
{
    struct entry_reader r;
    entry_reader_of(input, &r);
    while (!entry_is_read(&r)) {
        if (read_command(&r, again) != STATUS_OK) {
            return;
        }
    }
    ensure(bytes_equal(buf_bytes(again), input));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf again;
    buf_init(&again, ENCODED_BYTES_MAX);
    check_entry(bytes_of(data, size), &again);
    buf_clear(&again, SIZE_MAX);
    check_bare(bytes_of(data, size), &again);
    buf_clear(&again, SIZE_MAX);
    check_outcomes(bytes_of(data, size), &again);
    buf_deinit(&again);
    return 0;
}
