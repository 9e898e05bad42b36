/* Fuzzes the records, state, messages and positions of the history, and a cursor on any rows. */
#include "base/crc.h"
#include "model/format/history_message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct history history;

/* What has been accepted must encode to the same bytes. */
static void check_same(struct buf *again, struct bytes input, size_t unread)
{
    ensure(bytes_equal(buf_bytes(again), bytes_of(input.data, input.size - unread)));
    buf_clear(again, SIZE_MAX);
}

static void decode_all(struct bytes input)
{
    struct buf again = buf_empty(BUF_UNBOUNDED);
    struct history_request request;
    struct history_reply reply;
    struct history_position position;
    if (history_request_read(input, &request)) {
        history_request_append(&again, &request);
        check_same(&again, input, 0);
    }
    if (history_reply_read(input, &reply)) {
        history_reply_append(&again, &reply);
        check_same(&again, input, 0);
    }
    if (history_position_read(input, &position)) {
        history_position_append(&again, &position);
        check_same(&again, input, 0);
    }
    history_position_deinit(&position);
    struct decoder d = decoder_of(input);
    history_decode(&d, &history);
    if (!d.has_failed) {
        history_append(&again, &history);
        check_same(&again, input, d.rest.size);
    }
    buf_deinit(&again);
}

static enum status get_row(void *owner, uint64_t number, struct bytes *out_row)
{
    ensure(number == 0);
    *out_row = bytes_of(owner, HISTORY_ROW_HEADER_BYTES + HISTORY_ROW_BYTES);
    return STATUS_OK;
}

/* The border between a row and the tail lies in the middle of the input. */
static void walk(struct bytes input)
{
    uint8_t row[HISTORY_ROW_HEADER_BYTES + HISTORY_ROW_BYTES] = {0};
    size_t half = input.size / 2;
    bytes_copy(row + sizeof row - half, bytes_of(input.data, half));
    /* The zeros before the input have the checksum 0, which is also that before the first row. */
    history = (struct history){.is_on = true, .end = HISTORY_ROW_BYTES - half};
    struct history_point first = history_end(&history);
    history = (struct history){
        .is_on = true,
        .end = HISTORY_ROW_BYTES + input.size - half,
        .checksum = crc64_jones(0, row + HISTORY_ROW_HEADER_BYTES, HISTORY_ROW_BYTES),
    };
    bytes_copy(history.tail, bytes_from(input, half));
    struct history_cursor c = {.history = &history, .get_row = get_row, .owner = row};
    struct buf again = buf_empty(BUF_UNBOUNDED);
    struct decoder d = decoder_of(input);
    enum status status = history_cursor_open(&c, first);
    ensure(status == STATUS_OK);
    while (status == STATUS_OK) {
        struct history_record record;
        struct bytes before = d.rest;
        history_record_decode(&d, &record);
        status = history_cursor_next(&c, &record);
        ensure(d.has_failed == (status != STATUS_OK));
        if (status == STATUS_OK) {
            history_record_append(&again, &record);
            check_same(&again, before, d.rest.size);
        }
    }
    ensure(status == STATUS_MALFORMED ||
           history_point_equal(history_cursor_point(&c), history_end(&history)));
    history_cursor_deinit(&c);
    buf_deinit(&again);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    decode_all(bytes_of(data, size));
    walk(bytes_of(data, MIN(size, HISTORY_ROW_BYTES)));
    return 0;
}
