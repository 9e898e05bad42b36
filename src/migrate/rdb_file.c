/*
 * A file has a magic word with the version, items, and from version 5 on a CRC-64. Each item begins
 * with an opcode or with the type of a value, and none states its size. So one that is unknown ends
 * the reading, and all others have to be parsed even if they cannot be stored.
 */
#include "migrate/rdb_file.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "base/crc.h"
#include "migrate/batch.h"
#include "migrate/opcodes.h"

#define MAGIC_BYTES 9u
#define CHECKSUM_VERSION 5u
#define PROGRESS_BYTES ((uint64_t)4 * MIB)
#define ELEMENT_WEIGHT 24u
/* `redis-cli --rdb -` leaves the mark that ends a diskless transfer. */
#define END_MARK_BYTES 40u
#define TYPE_ARRAY 28u
#define MODULE_NAME_BYTES 9u
#define MODULE_LETTER_BITS 6u
/* XADD needs three arguments besides the fields and values. */
#define ENTRY_PAIRS_MAX ((LIMIT_ARGUMENTS - 3) / 2)
/* A sorted set stores each member twice, and one command has to write both pages. */
#define MEMBER_BYTES_MAX (LIMIT_CHANGED_PAGES_BYTES / 2 - MIB)
#define AOF_ADVICE "start Redis on it, and import the dump that SAVE writes"

enum module_field {
    MODULE_END,
    MODULE_SIGNED,
    MODULE_UNSIGNED,
    MODULE_FLOAT,
    MODULE_DOUBLE,
    MODULE_STRING,
};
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
    buf_init(&f->text, LIMIT_VALUE_BYTES);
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

static bool is_end_mark(struct bytes rest)
{
    bool is_mark = rest.size == END_MARK_BYTES;
    for (size_t i = 0; i < rest.size && is_mark; i++) {
        is_mark = isxdigit(rest.data[i]) != 0;
    }
    return is_mark;
}

uint64_t rdb_file_verify(struct rdb_file *f)
{
    uint64_t crc = 0;
    if (f->error.code != STATUS_OK) {
        return crc;
    }
    ensure(f->has_ended);
    for (uint64_t at = 0, end = offset_of(f, &f->in); at < end; at += PROGRESS_BYTES) {
        crc = crc64_jones(crc, f->bytes.data + at, MIN(end - at, PROGRESS_BYTES));
        report(f, at);
    }
    uint64_t stated = f->version >= CHECKSUM_VERSION ? decode_u64(&f->in.left) : 0;
    struct bytes rest = f->in.left.rest;
    if (f->in.left.has_failed) {
        fail(f, "it is cut off in its checksum");
    } else if (stated != 0 && stated != crc) {
        fail(f, "it is damaged: its checksum is wrong");
    } else if (begins_with(rest, "*") || begins_with(rest, "#TS:")) {
        fail(f, "it is an append-only file with commands behind a dump; " AOF_ADVICE);
    } else if (rest.size > 0 && !is_end_mark(rest)) {
        fail(f, "other bytes follow the dump; give each dump as a file of its own");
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

static void walk_collection(struct rdb_file *f, struct rdb_item *item)
{
    struct rdb_reader r;
    rdb_reader_open_value(&r, &f->view, &item->value);
    for (struct element_parts e; rdb_reader_next(&r, &e); rdb_file_pass(f, &r.in)) {
        item->weight += e.name.size + e.value.size + ELEMENT_WEIGHT;
        estimate_add_element(&item->estimate, &e);
        if (e.name.size + e.value.size > BATCH_COMMAND_BYTES_MAX) {
            item->obstacle = "a field and its value have more than 77 MiB together";
        } else if (item->type == OBJECT_TYPE_ZSET && e.name.size > MEMBER_BYTES_MAX) {
            item->obstacle = "a member has more than 63 MiB";
        }
    }
    f->in = r.in;
    rdb_reader_close(&r);
}

static void walk_entries(struct rdb_file *f, struct rdb_stream_reader *r, struct rdb_item *item)
{
    struct stream_id top = STREAM_ID_MIN;
    uint64_t length = 0;
    uint64_t pairs = 0;
    for (struct stream_id id; rdb_stream_next_entry(r, &id, &pairs); top = id, length++) {
        uint64_t size = stream_size_bytes(2 * pairs);
        for (struct bytes string; rdb_stream_next_string(r, &string);) {
            size += stream_size_bytes(string.size) + string.size;
        }
        bool fits = pairs <= ENTRY_PAIRS_MAX && stream_body_fits(size, 2 * pairs);
        (void)rdb_stream_require(r, pairs > 0 && stream_id_is_before(top, id));
        (void)rdb_stream_judge(r, fits ? RDB_GOOD : RDB_TOO_LARGE);
        item->weight += size + ELEMENT_WEIGHT;
        estimate_add_part(&item->estimate, ESTIMATE_ENTRY, size);
        rdb_file_pass(f, &r->in);
    }
    struct stream_summary m = rdb_stream_summary(r);
    (void)rdb_stream_require(r,
                             r->in.is_too_large ||
                                 (m.length == length && !stream_id_is_before(m.last, top)));
}

static void walk_group(struct rdb_file *f, struct rdb_stream_reader *r, struct estimate *e)
{
    struct stream_id top = STREAM_ID_MIN;
    uint64_t unowned = 0;
    for (struct stream_pending p; rdb_stream_next_pending(r, &p); top = p.id, unowned++) {
        (void)rdb_stream_require(r, stream_id_is_before(top, p.id));
        estimate_add_part(e, ESTIMATE_PENDING, 0);
        rdb_file_pass(f, &r->in);
    }
    for (struct stream_consumer c; rdb_stream_next_consumer(r, &c);) {
        estimate_add_part(e, ESTIMATE_CONSUMER, c.name.size);
        for (struct stream_id id; rdb_stream_next_owned(r, &id); unowned--) {
            rdb_file_pass(f, &r->in);
        }
    }
    (void)rdb_stream_require(r, unowned == 0);
}

static void walk_stream(struct rdb_file *f, struct rdb_item *item)
{
    struct rdb_stream_reader r;
    rdb_stream_open(&r, &f->view, &item->value);
    walk_entries(f, &r, item);
    for (struct stream_group group; rdb_stream_next_group(&r, &group);) {
        estimate_add_part(&item->estimate, ESTIMATE_GROUP, group.name.size);
        walk_group(f, &r, &item->estimate);
    }
    if (r.in.is_too_large) {
        item->obstacle =
            "an entry is larger than 64 MiB, or the name of a group or consumer than 4 KiB";
    }
    f->in = r.in;
    rdb_stream_close(&r);
}

static void skip_module_fields(struct rdb_file *f)
{
    for (uint64_t field; is_good(f) && (field = take_count(f)) != MODULE_END;) {
        if (field == MODULE_STRING) {
            (void)take_string(f, &f->text);
        } else if (field == MODULE_FLOAT || field == MODULE_DOUBLE) {
            (void)decode_bytes(&f->in.left, field == MODULE_FLOAT ? sizeof(float) : sizeof(double));
        } else {
            decoder_require(&f->in.left, field == MODULE_SIGNED || field == MODULE_UNSIGNED);
            (void)take_count(f);
        }
        rdb_file_pass(f, &f->in);
    }
}

/* The high bits of a module's id spell the name of its type. Returns the obstacle. */
static const char *skip_module(struct rdb_file *f, const char *what)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";
    char name[MODULE_NAME_BYTES + 1] = {0};
    uint64_t id = take_count(f);
    for (size_t i = 0; i < MODULE_NAME_BYTES; i++, id <<= MODULE_LETTER_BITS) {
        name[i] = letters[id >> (64 - MODULE_LETTER_BITS)];
    }
    skip_module_fields(f);
    (void)snprintf(f->obstacle, sizeof f->obstacle, "%s of a module (%s)", what, name);
    return f->obstacle;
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
        walk_collection(f, item);
        return item->weight > 0 || f->in.is_too_large;
    }
    if (verdict == RDB_STREAM) {
        item->type = OBJECT_TYPE_STREAM;
        walk_stream(f, item);
    } else if (item->value.type == RDB_TYPE_STRING) {
        item->type = OBJECT_TYPE_STRING;
        item->text = take_string(f, &f->text);
        item->estimate.bytes = item->text.size;
    } else if (item->value.type == RDB_TYPE_MODULE_2) {
        item->obstacle = skip_module(f, "it is a value");
    } else if (item->value.type == TYPE_ARRAY && f->version < RDB_VALKEY_VERSION_FIRST) {
        item->obstacle = "it is an array";
        skip_array(f);
    } else {
        (void)error_set(&f->error,
                        STATUS_MALFORMED,
                        "near byte %" PRIu64 " it has the unknown type %u: it is damaged, or uses "
                        "a feature that is newer than this program",
                        offset_of(f, &f->in),
                        item->value.type);
    }
    return true;
}

static bool take_key(struct rdb_file *f, uint8_t type, struct rdb_item *item)
{
    f->in.is_too_large = false;
    item->key = take_string(f, &f->key);
    item->database = f->database;
    item->value = (struct rdb_value){.bytes = f->in.left.rest,
                                     .version = f->version,
                                     .type = type,
                                     .is_of_file = true};
    if (f->in.is_too_large || item->key.size > LIMIT_KEY_BYTES) {
        item->obstacle = "the key is longer than 64 KiB";
    } else if (f->database >= LIMIT_DATABASES) {
        item->obstacle = "the databases end at 15";
    }
    f->in.unpacked_bytes = 0;
    if (!is_good(f) || !walk_value(f, item)) {
        *item = (struct rdb_item){0};
        return false;
    }
    item->value.bytes.size -= f->in.left.rest.size;
    if (item->weight < f->in.unpacked_bytes) {
        item->weight = f->in.unpacked_bytes;
    }
    if (f->in.is_too_large && item->obstacle == NULL) {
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

/* Redis and Valkey have given the same opcode to different things. */
static bool take_key_meta(struct rdb_file *f, struct rdb_item *item)
{
    if (f->version >= RDB_VALKEY_VERSION_FIRST) {
        fail(f, "it was written while slots were moving; let that end, and try again");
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

static bool note_expiry(struct rdb_item *item, int64_t ms)
{
    item->expires_ms = ms > 0 ? (uint64_t)ms : 1;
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
    case RDB_OPCODE_MODULE_AUX:
        return give_other(item, skip_module(f, "settings or indexes"));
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
        f->has_ended = true;
        return false;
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
        (void)error_set(&f->error,
                        STATUS_MALFORMED,
                        "it is cut off or damaged, at byte %" PRIu64 " of %zu",
                        offset_of(f, &f->in),
                        f->bytes.size);
    }
    return is_complete && is_good(f);
}
