/*
 * Fuzzes the decoder of consensus messages. An input must be either rejected or the only encoding
 * of the decoded message. Entry lists are reused between inputs, as in a node.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/mem.h"
#include "replication/consensus/message.h"

#define ENCODED_BYTES_MAX ((size_t)64 * 1024 * 1024)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_message(struct bytes input, struct message_entries *entries)
{
    struct message_route route;
    struct engine_message m;
    if (message_decode(input, &route, &m, entries) != STATUS_OK) {
        return;
    }
    ensure(m.peer == route.sender);
    m.peer = route.receiver;
    struct buf again;
    buf_init(&again, ENCODED_BYTES_MAX);
    message_encode(&route, &m, &again);
    ensure(bytes_equal(buf_bytes(&again), input));
    buf_deinit(&again);
}

static void check_probe(struct bytes input)
{
    uint64_t number = 0;
    uint32_t count = 0;
    if (message_read_round_decode(input, &number, &count) != STATUS_OK) {
        return;
    }
    struct message_read_round_item *items = mem_alloc((count + (size_t)1) * sizeof items[0]);
    for (uint32_t i = 0; i < count; i++) {
        items[i] = message_read_round_item(input, i);
    }
    struct buf again;
    buf_init(&again, ENCODED_BYTES_MAX);
    message_read_round_encode((enum message_kind)input.data[0], number, items, count, &again);
    ensure(bytes_equal(buf_bytes(&again), input));
    buf_deinit(&again);
    mem_free(items);
}

static void check_read_index(struct bytes input)
{
    uint64_t number = 0;
    uint64_t clock_ms = 0;
    uint32_t count = 0;
    if (message_read_index_decode(input, &number, &clock_ms, &count) != STATUS_OK) {
        return;
    }
    struct message_read_index_item *items = mem_alloc((count + (size_t)1) * sizeof items[0]);
    for (uint32_t i = 0; i < count; i++) {
        items[i] = message_read_index_item(input, i);
    }
    struct buf again;
    buf_init(&again, ENCODED_BYTES_MAX);
    message_read_index_encode(number, clock_ms, items, count, &again);
    ensure(bytes_equal(buf_bytes(&again), input));
    buf_deinit(&again);
    mem_free(items);
}

static void check_sync(struct bytes input)
{
    struct message_route route;
    struct message_sync m;
    if (message_sync_decode(input, &route, &m) != STATUS_OK) {
        return;
    }
    struct buf again = buf_empty(input.size);
    message_sync_encode(&route, &m, &again);
    ensure(bytes_equal(buf_bytes(&again), input));
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct message_entries entries;
    check_message(bytes_of(data, size), &entries);
    check_probe(bytes_of(data, size));
    check_read_index(bytes_of(data, size));
    check_sync(bytes_of(data, size));
    return 0;
}
