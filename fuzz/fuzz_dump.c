/*
 * Fuzzes the parser of DUMP payloads. Each input is tried as it is, and with a valid footer
 * appended so that the code after the checksum test is reached. An accepted value must survive
 * being dumped and parsed again.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/bytes.h"
#include "base/crc.h"
#include "base/endian.h"
#include "base/limits.h"
#include "base/mem.h"
#include "command/rdb/collection.h"
#include "command/rdb/module.h"
#include "command/rdb/stream.h"

#define VERSION 12u
#define PIECE_BYTES 100u /* Even short inputs are compressed in pieces. */
#define SEED 1u
/* Compressed inputs could otherwise make the fuzzer spend its time on a few of them. */
#define WORK_MAX (4u * WORK_STEP)

static struct view unpaused;

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_again(struct bytes value)
{
    struct buf payload;
    struct buf scratch;
    struct bytes again;
    buf_init(&payload, value.size + RDB_PAYLOAD_EXTRA_BYTES);
    buf_init(&scratch, LIMIT_VALUE_BYTES);
    ensure(rdb_string_dump(&unpaused, &payload, value, PIECE_BYTES));
    ensure(rdb_check_footer(&unpaused, buf_bytes(&payload), false) == RDB_GOOD);
    ensure(rdb_string_restore(&unpaused, buf_bytes(&payload), &scratch, &again) == RDB_GOOD);
    ensure(bytes_equal(again, value));
    buf_deinit(&payload);
    buf_deinit(&scratch);
}

static void check_string(struct bytes payload)
{
    struct buf scratch;
    struct bytes value;
    buf_init(&scratch, LIMIT_VALUE_BYTES);
    if (rdb_string_restore(&unpaused, payload, &scratch, &value) == RDB_GOOD) {
        check_again(value);
    }
    buf_deinit(&scratch);
}

/* Tries the payload as a module's value, whatever its type says. */
static void check_module(struct bytes payload)
{
    struct buf stored = buf_empty(MIB);
    struct buf dumped = buf_empty(BUF_UNBOUNDED);
    struct buf again = buf_empty(MIB);
    struct object object = {0};
    if (payload.size > RDB_FOOTER_BYTES &&
        rdb_module_read(&unpaused, SEED, rdb_value_of(payload).bytes, &stored, &object.type) ==
            RDB_GOOD) {
        struct string s;
        object.value = buf_bytes(&stored);
        string_open(&s, &unpaused, bytes_of_text("k"), &object);
        ensure(rdb_module_write(&s, &(struct rdb_output){.buf = &dumped}));
        ensure(rdb_module_read(&unpaused, SEED, buf_bytes(&dumped), &again, &object.type) ==
               RDB_GOOD);
        ensure(bytes_equal(buf_bytes(&again), buf_bytes(&stored)));
    }
    buf_deinit(&stored);
    buf_deinit(&dumped);
    buf_deinit(&again);
}

/*
 * Restores a collection and, unless that fails, dumps it to `out`. The tree is never saved, so it
 * has all its pages itself.
 */
static bool rewrite(struct bytes payload, uint64_t work_max, struct buf *out)
{
    static const struct view_ops ops;
    struct execution execution = {.has_pages = true, .work_max = work_max};
    struct view view = {.ops = &ops, .execution = &execution};
    enum object_type type = OBJECT_TYPE_STREAM;
    struct stream stream;
    struct tree t;
    enum rdb_verdict verdict = rdb_collection_type(payload, &type);
    bool is_stream = verdict == RDB_STREAM;
    if (verdict != RDB_GOOD && !is_stream) {
        return false;
    }
    tree_open_new(&t, &view, bytes_of_text("k"), type);
    stream_open(&stream, &t);
    verdict = is_stream ? rdb_stream_restore(&stream, payload)
                        : rdb_collection_restore(&t, payload, SEED);
    bool is_good = verdict == RDB_GOOD && tree_is_good(&t);
    if (is_good) {
        execution.work_max = UINT64_MAX;
        ensure(t.pages.charged_bytes <= rdb_collection_size_max(payload));
        ensure((is_stream ? rdb_stream_dump(&t, out) : rdb_collection_dump(&t, out)) &&
               tree_is_good(&t));
    }
    tree_close(&t);
    return is_good;
}

static void check_collection(struct bytes payload)
{
    struct buf first;
    struct buf second;
    buf_init(&first, LIMIT_REPLY_ELEMENTS_BYTES);
    buf_init(&second, LIMIT_REPLY_ELEMENTS_BYTES);
    if (rewrite(payload, WORK_MAX, &first)) {
        ensure(rdb_check_footer(&unpaused, buf_bytes(&first), true) == RDB_GOOD);
        ensure(rewrite(buf_bytes(&first), UINT64_MAX, &second));
        ensure(bytes_equal(buf_bytes(&first), buf_bytes(&second)));
    }
    buf_deinit(&first);
    buf_deinit(&second);
}

static void check_payload(struct bytes payload)
{
    if (rdb_check_footer(&unpaused, payload, true) == RDB_GOOD) {
        check_string(payload);
        check_module(payload);
        check_collection(payload);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_payload(bytes_of(data, size));
    /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
    uint8_t *sealed = mem_alloc(size + RDB_FOOTER_BYTES);
    if (size > 0) {
        memcpy(sealed, data, size);
    }
    put_u16_le(sealed + size, VERSION);
    put_u64_le(sealed + size + 2, crc64_jones(0, sealed, size + 2));
    check_payload(bytes_of(sealed, size + RDB_FOOTER_BYTES));
    mem_free(sealed);
    check_again(bytes_of(data, size));
    return 0;
}
