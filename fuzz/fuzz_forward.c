/*
 * Fuzzes the decoder of forwarded requests and replies. A message must either be refused as a whole
 * or be readable to its end without leaving its bounds (ROUTER-9). Re-encoding it must give the
 * same message.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "gateway/router/forward_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_requests(struct bytes message)
{
    struct forward_reader reader;
    if (forward_requests_read(message, &reader) != STATUS_OK) {
        return;
    }
    struct buf again;
    struct forward_batch batch;
    buf_init(&again, message.size + 1);
    forward_requests_start(&again, reader.start_number);
    while (forward_next_batch(&reader, &batch)) {
        ensure(batch.count > 0 || batch.is_stale);
        forward_batch_append(&again, &batch);
        for (uint32_t i = 0; i < batch.count; i++) {
            forward_command_append(&again, forward_next_command(&reader));
        }
    }
    ensure(bytes_equal(buf_bytes(&again), message));
    buf_deinit(&again);
}

static void check_replies(struct bytes message)
{
    struct forward_reader reader;
    if (forward_replies_read(message, &reader) != STATUS_OK) {
        return;
    }
    struct buf again;
    struct forward_reply reply;
    buf_init(&again, message.size + 1);
    forward_replies_start(&again, reader.start_number);
    while (forward_next_reply(&reader, &reply)) {
        ensure((reply.verdict == FORWARD_DONE) == (reply.reply.size > 0));
        forward_reply_append(&again, &reply);
    }
    ensure(bytes_equal(buf_bytes(&again), message));
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
    uint8_t *copy = mem_alloc(size > 0 ? size : 1);
    for (size_t i = 0; i < size; i++) {
        copy[i] = data[i];
    }
    check_requests(bytes_of(copy, size));
    check_replies(bytes_of(copy, size));
    mem_free(copy);
    return 0;
}
