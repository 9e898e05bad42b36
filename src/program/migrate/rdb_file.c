/*
 * A file has a magic word with the version, items, and from version 5 on a CRC-64. Each item begins
 * with an opcode or with the type of a value, and none states its size. So one that is unknown ends
 * the reading, and all others have to be parsed even if they cannot be stored.
 *
 * By default Redis loads packed strings and counters without looking into them, and writes them out
 * again. So a file counts as damaged only if its checksum is wrong or the next item cannot be
 * found. Any other fault is the obstacle of one item.
 */
#include "program/migrate/rdb_file.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/crc.h"
#include "command/rdb/module.h"
#include "program/migrate/inspect.h"
#include "program/migrate/opcodes.h"

#define MAGIC_BYTES 9u
#define CHECKSUM_VERSION 5u
#define PROGRESS_BYTES ((uint64_t)4 * MIB)
/* `redis-cli --rdb -` leaves the mark that ends a diskless transfer. */
#define END_MARK_BYTES 40u
/* The module's id takes 9, the moment of loading and a count 2 each, and the end 1. */
#define EMPTY_AUX_BYTES 14u
#define TYPE_ARRAY 28u
#define AOF_ADVICE "start Redis on it, and import the dump that SAVE writes"

const char rdb_series_obstacle[] =
    "it is a time series, which only `dougong import --follow` brings, from a running server";

enum array_tag {
    ARRAY_STRING,
    ARRAY_INTEGER,
    ARRAY_DOUBLE,
    ARRAY_SHORT_STRING,
};

static void fail(struct rdb_file *f, const char *why)
{
    (void)error_set(&f->error, STATUS_MALFORMED, "%s", why);
}

static bool is_good(const struct rdb_file *f)
{
    return f->error.code == STATUS_OK && f->in.verdict == RDB_GOOD && !f->in.left.has_failed;
}

static uint64_t offset_of(const struct rdb_file *f, const struct rdb_input *in)
{
    return (uint64_t)(in->left.rest.data - f->bytes.data);
}

static void report(struct rdb_file *f, uint64_t offset)
{
    if (f->on_progress != NULL && offset / PROGRESS_BYTES != f->reported) {
        f->reported = offset / PROGRESS_BYTES;
        f->on_progress(f->owner, offset);
    }
}

void rdb_file_pass(struct rdb_file *f, const struct rdb_input *in)
{
    report(f, offset_of(f, in));
}

/* ---- the two ends ---------------------------------------------------------------------------- */

static bool begins_with(struct bytes bytes, const char *start)
{
    return bytes.size >= strlen(start) && memcmp(bytes.data, start, strlen(start)) == 0;
}

static const char *name_other_format(struct bytes bytes)
{
    static const struct {
        const char *start;
        const char *what;
    } formats[] = {
        {"\x1f\x8b", "it is compressed; use `gzip -dc FILE | dougong import -`"},
        {"\x28\xb5\x2f\xfd", "it is compressed; use `zstd -dc FILE | dougong import -`"},
        {"\3757zXZ", "it is compressed; use `xz -dc FILE | dougong import -`"},
        {"BZh", "it is compressed; use `bzip2 -dc FILE | dougong import -`"},
        {"\x04\x22\x4d\x18", "it is compressed; use `lz4 -dc FILE | dougong import -`"},
        {"PK\3\4", "it is a ZIP archive; unpack it first"},
        {"*", "it is an append-only file; " AOF_ADVICE},
        {"#TS:", "it is an append-only file; " AOF_ADVICE},
        {"file ", "it is the manifest of an append-only file; " AOF_ADVICE},
        {"\xff\xfe", "it has been converted to text; copy the dump again, as a binary file"},
        {"\xef\xbb\xbf", "it has been converted to text; copy the dump again, as a binary file"},
    };
    for (size_t i = 0; i < COUNT_OF(formats); i++) {
        if (begins_with(bytes, formats[i].start)) {
            return formats[i].what;
        }
    }
    return bytes.size == 0 ? "it is empty"
                           : "it is no dump of Redis or Valkey; unpack an archive first, and give "
                             "a backup to `dougong restore`";
}

/* Later versions only add types and opcodes, so they are read as the last one that is known. */
static unsigned version_of(struct bytes magic)
{
    bool is_valkey = begins_with(magic, "VALKEY");
    unsigned version = 0;
    if (!is_valkey && !begins_with(magic, "REDIS")) {
        return 0;
    }
    for (size_t i = strlen(is_valkey ? "VALKEY" : "REDIS"); i < magic.size; i++) {
        if (!isdigit(magic.data[i])) {
            return 0;
        }
        version = version * 10 + (unsigned)(magic.data[i] - '0');
    }
    unsigned last = is_valkey ? RDB_VALKEY_VERSION_LAST : RDB_REDIS_VERSION_LAST;
    return MIN(version, last);
}

void rdb_file_open(struct rdb_file *f, struct bytes bytes)
{
    *f = (struct rdb_file){.bytes = bytes};
    f->in = rdb_input_of(&f->view, &(struct rdb_value){.bytes = bytes, .is_of_file = true});
    buf_init(&f->key, LIMIT_VALUE_BYTES);
    buf_init(&f->text, LIMIT_BITMAP_BYTES);
    f->version = version_of(decode_bytes(&f->in.left, MAGIC_BYTES));
    if (f->version == 0) {
        fail(f, name_other_format(bytes));
    }
}

void rdb_file_close(struct rdb_file *f)
{
    buf_deinit(&f->key);
    buf_deinit(&f->text);
}

/* Redis ignores what follows a dump. Returns NULL if that cannot be data, or else the obstacle. */
static const char *name_trailer(struct bytes rest)
{
    bool is_idle = true;
    for (size_t i = 0; i < rest.size && is_idle; i++) {
        uint8_t c = rest.data[i];
        is_idle = c == 0 || isspace(c) || (i < END_MARK_BYTES && isxdigit(c));
    }
    if (begins_with(rest, "*") || begins_with(rest, "#TS:")) {
        return "the commands behind the dump: this is an append-only file; " AOF_ADVICE;
    }
    return is_idle ? NULL : "the bytes behind the dump; give each dump as a file of its own";
}

static uint64_t crc_up_to(struct rdb_file *f, uint64_t end)
{
    uint64_t crc = 0;
    for (uint64_t at = 0; at < end; at += PROGRESS_BYTES) {
        crc = crc64_jones(crc, f->bytes.data + at, MIN(end - at, PROGRESS_BYTES));
        report(f, at);
    }
    return crc;
}

/* Fails at the current byte. The file's last bytes show whether it was written like this. */
static void give_up(struct rdb_file *f, const char *what, const char *suspicion)
{
    size_t end = f->bytes.size - sizeof(uint64_t);
    bool is_intact = get_u64_le(f->bytes.data + end) == crc_up_to(f, end);
    (void)error_set(&f->error,
                    STATUS_MALFORMED,
                    "%s, at byte %" PRIu64 " of %zu: %s",
                    what,
                    offset_of(f, &f->in),
                    f->bytes.size,
                    is_intact ? "its checksum is right, so it was written like this, by a faulty "
                                "program or with a feature that this one does not know"
                              : suspicion);
}

uint64_t rdb_file_verify(struct rdb_file *f)
{
    if (f->error.code != STATUS_OK) {
        return 0;
    }
    ensure(f->has_ended);
    uint64_t crc = crc_up_to(f, offset_of(f, &f->in));
    uint64_t stated = f->version >= CHECKSUM_VERSION ? decode_u64(&f->in.left) : 0;
    if (f->in.left.has_failed) {
        fail(f, "it is cut off in its checksum");
    } else if (stated != 0 && stated != crc) {
        fail(f, "it is damaged: its checksum is wrong");
    }
    return crc;
}

/* ---- values ---------------------------------------------------------------------------------- */

static uint64_t take_count(struct rdb_file *f)
{
    return rdb_decode_count(&f->in.left);
}

static void skip_counts(struct rdb_file *f, uint64_t count)
{
    for (; count > 0 && is_good(f); count--) {
        (void)take_count(f);
    }
}

static struct bytes take_string(struct rdb_file *f, struct buf *scratch)
{
    struct bytes string;
    (void)rdb_input_judge(&f->in, rdb_input_string(&f->in, scratch, &string));
    return string;
}

struct bytes rdb_next_bitmap_page(struct bytes text, size_t *inout_offset)
{
    static const uint8_t zeros[STRING_PAGE_BYTES];
    for (; *inout_offset < text.size; *inout_offset += sizeof zeros) {
        size_t size = MIN(text.size - *inout_offset, sizeof zeros);
        if (memcmp(text.data + *inout_offset, zeros, size) != 0) {
            return bytes_of(text.data + *inout_offset, size);
        }
    }
    return (struct bytes){0};
}

static void take_value_of_string(struct rdb_file *f, struct rdb_item *item)
{
    struct rdb_input *in = &f->in;
    struct bytes text;
    enum rdb_verdict verdict =
        rdb_take_string_up_to(in->view, &in->left, &f->text, LIMIT_BITMAP_BYTES, &text);
    (void)rdb_input_judge(in, verdict);
    if (verdict == RDB_TOO_LARGE && item->obstacle == NULL) {
        item->obstacle = "it is a string of more than 512 MiB";
    }
    item->text = verdict == RDB_GOOD ? text : (struct bytes){0};
    in->unpacked_bytes += item->text.size;
    item->estimate.bytes = rdb_item_is_bitmap(item) ? STRING_FLAT_BYTES : item->text.size;
    for (size_t at = 0; rdb_item_is_bitmap(item) && rdb_next_bitmap_page(text, &at).size > 0;
         at += STRING_PAGE_BYTES) {
        item->estimate.bytes += STRING_PAGE_BYTES;
    }
}

static void skip_module_fields(struct rdb_file *f)
{
    for (uint64_t field; is_good(f) && (field = take_count(f)) != RDB_FIELD_END;) {
        if (field == RDB_FIELD_STRING) {
            (void)take_string(f, &f->text);
        } else if (field == RDB_FIELD_FLOAT || field == RDB_FIELD_DOUBLE) {
            (void)decode_bytes(&f->in.left,
                               field == RDB_FIELD_FLOAT ? sizeof(float) : sizeof(double));
        } else {
            decoder_require(&f->in.left, field == RDB_FIELD_SIGNED || field == RDB_FIELD_UNSIGNED);
            (void)take_count(f);
        }
        rdb_file_pass(f, &f->in);
    }
}

/* Returns the obstacle. */
static const char *skip_module(struct rdb_file *f, const char *what)
{
    char name[RDB_MODULE_NAME_BYTES + 1];
    rdb_module_name(take_count(f), name);
    skip_module_fields(f);
    (void)snprintf(f->obstacle, sizeof f->obstacle, "%s of a module (%s)", what, name);
    return f->obstacle;
}

/* The end of the value is found first, so that one that cannot be stored is only an obstacle. */
static void take_value_of_module(struct rdb_file *f, struct rdb_item *item)
{
    const char *unknown = skip_module(f, "it is a value");
    struct bytes value = item->value.bytes;
    value.size -= f->in.left.rest.size;
    buf_clear(&f->text, SIZE_MAX);
    f->in.is_too_large = false; /* Only the module knows how large its strings may be. */
    enum rdb_verdict verdict = rdb_module_read(&f->view, value.size, value, &f->text, &item->type);
    if (verdict == RDB_GOOD) {
        item->text = buf_bytes(&f->text);
        item->weight = item->text.size;
        /* A value that is stored like a bitmap has directories too. */
        item->estimate.bytes =
            item->text.size + (item->text.size > LIMIT_VALUE_BYTES ? STRING_FLAT_BYTES : 0);
    } else if (item->obstacle == NULL && strstr(unknown, "(TSDB-TYPE)") != NULL) {
        item->type = OBJECT_TYPE_TIMESERIES;
        item->obstacle = rdb_series_obstacle;
    } else if (item->obstacle == NULL) {
        item->obstacle = verdict == RDB_MODULE      ? unknown
                         : verdict == RDB_TOO_LARGE ? "it is larger than its type may be here"
                                                    : "it is malformed, or nested too deeply";
    }
}

static void skip_array(struct rdb_file *f)
{
    uint64_t left = take_count(f);
    skip_counts(f,
                take_count(f)); /* A flag says whether the place of the next insertion follows. */
    for (; left > 0 && is_good(f); left--) {
        (void)take_count(f); /* This is the index. */
        uint64_t tag = take_count(f);
        if (tag == ARRAY_INTEGER || tag == ARRAY_DOUBLE) {
            (void)decode_u64(&f->in.left);
        } else {
            decoder_require(&f->in.left, tag == ARRAY_STRING || tag == ARRAY_SHORT_STRING);
            (void)take_string(f, &f->text);
        }
        rdb_file_pass(f, &f->in);
    }
}

/* Returns false for an empty collection. */
static bool walk_value(struct rdb_file *f, struct rdb_item *item)
{
    enum rdb_verdict verdict = rdb_value_type(&item->value, &item->type);
    if (verdict == RDB_GOOD) {
        f->in = inspect_collection(f, item);
        return item->weight > 0 || f->in.is_too_large || f->in.is_flawed;
    }
    if (verdict == RDB_STREAM) {
        item->type = OBJECT_TYPE_STREAM;
        f->in = inspect_stream(f, item);
    } else if (item->value.type == RDB_TYPE_STRING) {
        item->type = OBJECT_TYPE_STRING;
        take_value_of_string(f, item);
    } else if (item->value.type == RDB_TYPE_MODULE_2) {
        take_value_of_module(f, item);
    } else if (item->value.type == TYPE_ARRAY && f->version < RDB_VALKEY_VERSION_FIRST) {
        item->obstacle = "it is an array";
        skip_array(f);
    } else {
        (void)snprintf(f->obstacle,
                       sizeof f->obstacle,
                       "it has the unknown type %u",
                       item->value.type);
        give_up(f, f->obstacle, "it is damaged, or uses a feature that is newer than this program");
    }
    return true;
}

/* In a file, unlike a payload, Redis reads each type under any version. */
static unsigned version_for(const struct rdb_file *f, uint8_t type)
{
    if (type >= RDB_TYPE_EXPIRING_HASH) {
        return MAX(f->version, RDB_EXPIRING_HASH_VERSION);
    }
    return type > RDB_TYPE_LAST_OF_VERSION_10 ? MAX(f->version, RDB_VERSION + 1) : f->version;
}

static bool is_arriving(const struct rdb_file *f, unsigned slot)
{
    return (f->arriving[slot / 8] & 1u << slot % 8) != 0;
}

static bool take_key(struct rdb_file *f, uint8_t type, struct rdb_item *item)
{
    f->in.is_too_large = false;
    f->in.is_flawed = false;
    item->key = take_string(f, &f->key);
    item->database = f->database;
    item->value = (struct rdb_value){.bytes = f->in.left.rest,
                                     .version = version_for(f, type),
                                     .type = type,
                                     .is_of_file = true};
    if (f->in.is_too_large || item->key.size > LIMIT_KEY_BYTES) {
        item->obstacle = "the key is longer than 64 KiB";
    } else if (f->database >= LIMIT_DATABASES) {
        item->obstacle = "the databases end at 15";
    } else if (f->has_arriving_slots && is_arriving(f, slot_of_key(item->key))) {
        item->obstacle = "its slot was still arriving from another master, whose dump has the key";
    }
    f->in.unpacked_bytes = 0;
    if (!is_good(f) || (!walk_value(f, item) && is_good(f))) {
        *item = (struct rdb_item){0};
        return false;
    }
    item->value.bytes.size -= f->in.left.rest.size;
    if (item->weight < f->in.unpacked_bytes) {
        item->weight = f->in.unpacked_bytes;
    }
    if (f->in.is_flawed) {
        item->obstacle = "its encoding contradicts itself, or a score or a time in it is no number";
    } else if (f->in.is_too_large && item->obstacle == NULL) {
        item->obstacle = "it has a string of more than 64 MiB";
    }
    return true;
}

/* ---- items ----------------------------------------------------------------------------------- */

/* This and the following functions return true once the item is complete. */
static bool give_other(struct rdb_item *item, const char *obstacle)
{
    *item = (struct rdb_item){.kind = RDB_ITEM_OTHER, .obstacle = obstacle};
    return true;
}

/* Redis' search may write its two tables even if they are empty. */
static bool take_module_aux(struct rdb_file *f, struct rdb_item *item)
{
    size_t before = f->in.left.rest.size;
    const char *obstacle = skip_module(f, "settings or indexes");
    bool is_empty = before - f->in.left.rest.size <= EMPTY_AUX_BYTES;
    if (strstr(obstacle, "(ft_index0)") != NULL) {
        item->kind = is_empty ? item->kind : RDB_ITEM_INDEXES;
        return !is_empty;
    }
    return !(is_empty && strstr(obstacle, "(scdtype00)") != NULL) && give_other(item, obstacle);
}

static bool take_aux(struct rdb_file *f, struct rdb_item *item)
{
    struct bytes name = take_string(f, &f->key);
    int64_t number = 0;
    if (!bytes_to_i64(take_string(f, &f->text), &number) || number <= 0) {
        return false;
    }
    if (bytes_equal_text(name, "repl-stream-db")) {
        f->stream_database = (uint64_t)number;
    }
    return bytes_equal_text(name, "aof-base") &&
           give_other(item,
                      "the later writes of the append-only file whose base this is; " AOF_ADVICE);
}

/* This has the name of a migration, and its ranges of slots. */
static void take_arriving_slots(struct rdb_file *f)
{
    f->has_arriving_slots = true;
    (void)take_string(f, &f->text);
    for (uint64_t ranges = take_count(f); ranges > 0 && is_good(f); ranges--) {
        uint64_t slot = take_count(f);
        for (uint64_t last = take_count(f); slot <= last && slot < SLOT_COUNT; slot++) {
            f->arriving[slot / 8] |= (uint8_t)(1u << slot % 8);
        }
    }
}

/* Redis and Valkey have given the same opcode to different things. */
static bool take_key_meta(struct rdb_file *f, struct rdb_item *item)
{
    if (f->version >= RDB_VALKEY_VERSION_FIRST) {
        take_arriving_slots(f);
        return false;
    }
    for (uint64_t classes = take_count(f); classes > 0 && is_good(f); classes--) {
        (void)decode_u32(&f->in.left);
        skip_module_fields(f);
    }
    item->obstacle = "a module has attached data to it";
    return false;
}

static bool take_library(struct rdb_file *f, struct rdb_item *item)
{
    *item = (struct rdb_item){.kind = RDB_ITEM_LIBRARY, .text = take_string(f, &f->text)};
    return true;
}

/* Release candidates of Redis 7.0 wrote the name, the engine, a description and the bare code. */
static bool take_early_library(struct rdb_file *f, struct rdb_item *item)
{
    struct buf text = buf_empty(SIZE_MAX);
    struct bytes name = take_string(f, &f->key);
    buf_append_text(&text, "#!");
    buf_append_bytes(&text, take_string(f, &f->text));
    buf_append_text(&text, " name=");
    buf_append_bytes(&text, name);
    buf_append_text(&text, "\n");
    if (take_count(f) != 0) {
        (void)take_string(f, &f->text);
    }
    buf_append_bytes(&text, take_string(f, &f->text));
    buf_deinit(&f->text);
    f->text = text;
    *item = (struct rdb_item){.kind = RDB_ITEM_LIBRARY, .text = buf_bytes(&f->text)};
    return true;
}

static bool take_end(struct rdb_file *f, struct rdb_item *item)
{
    struct decoder behind = f->in.left;
    (void)decode_bytes(&behind, f->version >= CHECKSUM_VERSION ? sizeof(uint64_t) : 0);
    const char *obstacle = behind.has_failed ? NULL : name_trailer(behind.rest);
    f->has_ended = true;
    return obstacle != NULL && give_other(item, obstacle);
}

/* Redis takes -1 for no expiry. */
static bool note_expiry(struct rdb_item *item, int64_t ms)
{
    item->is_odd = ms == -1;
    item->expires_ms = ms == -1 ? 0 : (uint64_t)MAX(ms, 1);
    return false;
}

static bool take_part(struct rdb_file *f, struct rdb_item *item)
{
    uint8_t opcode = decode_u8(&f->in.left);
    switch (opcode) {
    case RDB_OPCODE_KEY_META:
        return take_key_meta(f, item);
    case RDB_OPCODE_LIBRARY:
        return take_library(f, item);
    case RDB_OPCODE_EARLY_LIBRARY:
        return take_early_library(f, item);
    case RDB_OPCODE_MODULE_AUX:
        return take_module_aux(f, item);
    case RDB_OPCODE_AUX:
        return take_aux(f, item);
    case RDB_OPCODE_EXPIRY_MS:
        return note_expiry(item, (int64_t)decode_u64(&f->in.left));
    case RDB_OPCODE_EXPIRY_S:
        return note_expiry(item, (int64_t)decode_u32(&f->in.left) * 1000);
    case RDB_OPCODE_SLOT_INFO:
        skip_counts(f, 3);
        return false;
    case RDB_OPCODE_RESIZE:
        skip_counts(f, 2);
        return false;
    case RDB_OPCODE_IDLE:
        skip_counts(f, 1);
        return false;
    case RDB_OPCODE_FREQUENCY:
        (void)decode_u8(&f->in.left);
        return false;
    case RDB_OPCODE_SELECT:
        f->database = take_count(f);
        return false;
    case RDB_OPCODE_END:
        return take_end(f, item);
    default:
        return take_key(f, opcode, item);
    }
}

bool rdb_file_next(struct rdb_file *f, struct rdb_item *out_item)
{
    bool is_complete = false;
    *out_item = (struct rdb_item){0};
    while (!is_complete && !f->has_ended && is_good(f)) {
        rdb_file_pass(f, &f->in);
        is_complete = take_part(f, out_item);
    }
    if (!is_good(f) && f->error.code == STATUS_OK) {
        give_up(f, "the reading ends early", "it is cut off or damaged");
    }
    return is_complete && is_good(f);
}
