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
#include "command/rdb_string.h"

#define VERSION 10u
#define PIECE_BYTES 100u /* Even short inputs are compressed in pieces. */
#define FOOTER_BYTES 10u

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
    ensure(rdb_check_footer(buf_bytes(&payload), false) == RDB_GOOD);
    ensure(rdb_string_restore(&unpaused, buf_bytes(&payload), &scratch, &again) == RDB_GOOD);
    ensure(bytes_equal(again, value));
    buf_deinit(&payload);
    buf_deinit(&scratch);
}

static void check_payload(struct bytes payload)
{
    struct buf scratch;
    struct bytes value;
    buf_init(&scratch, LIMIT_VALUE_BYTES);
    if (rdb_check_footer(payload, true) == RDB_GOOD &&
        rdb_string_restore(&unpaused, payload, &scratch, &value) == RDB_GOOD) {
        check_again(value);
    }
    buf_deinit(&scratch);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    check_payload(bytes_of(data, size));
    /* The allocation has the exact size, so that AddressSanitizer catches any overread. */
    uint8_t *sealed = mem_alloc(size + FOOTER_BYTES);
    if (size > 0) {
        memcpy(sealed, data, size);
    }
    put_u16_le(sealed + size, VERSION);
    put_u64_le(sealed + size + 2, crc64_jones(0, sealed, size + 2));
    check_payload(bytes_of(sealed, size + FOOTER_BYTES));
    mem_free(sealed);
    check_again(bytes_of(data, size));
    return 0;
}
