/* DUMP and RESTORE of lists, hashes, sets and sorted sets. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/crc.h"
#include "base/level.h"
#include "base/mem.h"
#include "command/command.h"
#include "command/rdb/collection.h"
#include "model/keyspace/page_view.h"
#include "rdb_golden.h"

#define WORDS_MAX 32u
#define NOW_MS 1000u
#define OK "+OK\r\n"
#define BAD_FORMAT "-ERR Bad data format\r\n"

/* The view has one key, whatever its name. The word "?" in a command stands for the payload. */
static struct world {
    struct page_view p;
    struct view_ops ops;
    struct buf payload;
    struct buf reply;
    struct buf kept;
    uint8_t level;
    enum command_result result;
} w;

static enum status get_row(struct view *v, struct bytes key, struct object *out_object)
{
    (void)v;
    (void)key;
    return w.p.row != NULL ? object_of_row(w.p.row, out_object) : STATUS_NOT_FOUND;
}

static void begin(void)
{
    w = (struct world){.level = LEVEL_SETS};
    page_view_init(&w.p);
    w.ops = *w.p.view.ops;
    w.ops.get = get_row;
    w.p.view.ops = &w.ops;
    buf_init(&w.payload, SIZE_MAX / 2);
    buf_init(&w.reply, SIZE_MAX / 2);
    buf_init(&w.kept, SIZE_MAX / 2);
}

static void end(void)
{
    CHECK(!w.p.is_damaged);
    page_view_deinit(&w.p);
    buf_deinit(&w.payload);
    buf_deinit(&w.reply);
    buf_deinit(&w.kept);
}

__attribute__((format(printf, 1, 2))) static const char *ask(const char *format, ...)
{
    static uint8_t zeros[LIMIT_VALUE_BYTES];
    char text[256];
    va_list list;
    va_start(list, format);
    (void)vsnprintf(text, sizeof text, format, list);
    va_end(list);
    struct blob *payload = blob_copy(buf_bytes(&w.payload)); /* A read beyond its end is seen. */
    struct bytes args[WORDS_MAX];
    struct command_call call = {
        .args = args,
        .resp = 2,
        .reply = &w.reply,
        .view = &w.p.view,
        .now_ms = NOW_MS,
        .level = w.level,
    };
    for (char *rest = text; rest != NULL; call.arg_count++) {
        const char *word = strsep(&rest, " ");
        args[call.arg_count] = word[0] == '?'   ? blob_bytes(payload)
                               : word[0] == '#' ? bytes_of(zeros, strtoul(word + 1, NULL, 10))
                                                : bytes_of_text(word);
    }
    w.reply.size = 0;
    w.p.writes = w.p.pauses = w.p.execution.work = 0;
    call.command = command_find(args, call.arg_count);
    w.result = call.command->handler(&call);
    CHECK(w.result == COMMAND_DONE || w.p.writes == 0);
    blob_unref(payload);
    *buf_reserve(&w.reply, 1) = '\0';
    return (const char *)w.reply.data;
}

static const char *restore(void)
{
    return ask("RESTORE e 0 ? REPLACE");
}

static void append_hex(const char *hex)
{
    for (; *hex != '\0'; hex += 2) {
        hex += *hex == ' ' ? 1 : 0;
        uint8_t byte = (uint8_t)strtoul((const char[]){hex[0], hex[1], '\0'}, NULL, 16);
        buf_append(&w.payload, &byte, 1);
    }
}

static void set_hex(const char *hex)
{
    w.payload.size = 0;
    append_hex(hex);
}

static void seal(unsigned version)
{
    uint8_t *footer = buf_reserve(&w.payload, RDB_FOOTER_BYTES);
    put_u16_le(footer, (uint16_t)version);
    put_u64_le(footer + 2, crc64_jones(0, w.payload.data, w.payload.size + 2));
    buf_extend(&w.payload, RDB_FOOTER_BYTES);
}

static void dump(void)
{
    const char *reply = ask("DUMP e");
    CHECK_EQ(reply[0], '$');
    w.payload.size = 0;
    buf_append(&w.payload, strchr(reply, '\n') + 1, strtoul(reply + 1, NULL, 10));
}

static void keep_reply(const char *command)
{
    (void)ask("%s", command);
    CHECK_EQ(w.result, COMMAND_DONE);
    w.kept.size = 0;
    buf_append_bytes(&w.kept, buf_bytes(&w.reply));
}

static void check_same_reply(const char *command)
{
    (void)ask("%s", command);
    CHECK_BYTES(buf_bytes(&w.reply), buf_bytes(&w.kept));
}

/* Makes a plain payload of the numbers below `count`. A sorted set gets the shortest scores. */
static void set_numbers(enum rdb_type type, unsigned count)
{
    w.payload.size = 0;
    buf_append(&w.payload, &(uint8_t){(uint8_t)type}, 1);
    rdb_append_length(&w.payload, count);
    for (unsigned i = 0; i < count; i++) {
        uint8_t number[] = {0xc1, (uint8_t)i, (uint8_t)(i >> 8)};
        buf_append(&w.payload, number, sizeof number);
        append_hex(type == RDB_TYPE_HASH ? "00" : type == RDB_TYPE_ZSET ? "fe" : "");
    }
    seal(RDB_VERSION);
}

static const enum rdb_type plain_types[] = {RDB_TYPE_LIST,
                                            RDB_TYPE_HASH,
                                            RDB_TYPE_SET,
                                            RDB_TYPE_ZSET};

/* ---- good payloads --------------------------------------------------------------------------- */

TEST(golden_payloads_become_what_commands_make)
{
    for (size_t i = 0; i < COUNT_OF(golden); i++) {
        const char *reading = samples[golden[i].sample].reading;
        begin();
        (void)ask("%s", samples[golden[i].sample].making);
        keep_reply(reading);
        dump();
        size_t size = w.payload.size;
        CHECK_TEXT(ask("DEL e"), ":1\r\n");
        CHECK_TEXT(restore(), OK);
        check_same_reply(reading);
        set_hex(golden[i].hex);
        CHECK_TEXT(restore(), OK);
        check_same_reply(reading);
        dump();
        CHECK_EQ(w.payload.size, size);
        end();
    }
}

TEST(dump_writes_the_plain_types)
{
    static const char *const cases[][2] = {
        {"RPUSH e a 300 ", "01 03 0161 c12c01 00"},
        {"HSET e z 1 a b", "04 02 017a c001 0161 0162"},
        {"SADD e 2 1", "02 02 c001 c002"},
        {"ZADD e 1.5 a -inf b", "05 02 0162 000000000000f0ff 0161 000000000000f83f"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        begin();
        (void)ask("%s", cases[i][0]);
        dump();
        buf_append_bytes(&w.kept, buf_bytes(&w.payload));
        set_hex(cases[i][1]);
        seal(RDB_VERSION);
        CHECK_BYTES(buf_bytes(&w.kept), buf_bytes(&w.payload));
        end();
    }
}

TEST(expiry_and_replace_are_as_for_strings)
{
    begin();
    set_numbers(RDB_TYPE_SET, 2000);
    CHECK_TEXT(ask("RESTORE e 50 ?"), OK);
    CHECK_EQ(page_view_object(&w.p).expires_ms, NOW_MS + 50);
    CHECK_TEXT(ask("RESTORE e 0 ?"), "-BUSYKEY Target key name already exists.\r\n");
    CHECK_TEXT(restore(), OK);
    CHECK_EQ(page_view_object(&w.p).expires_ms, 0u);
    CHECK_TEXT(ask("RESTORE e %u ? REPLACE ABSTTL", NOW_MS + 1), OK);
    CHECK_EQ(page_view_object(&w.p).expires_ms, NOW_MS + 1);
    CHECK_TEXT(ask("RESTORE e %u ? REPLACE ABSTTL", NOW_MS), OK);
    CHECK(w.p.row == NULL && w.p.writes == 1);
    set_numbers(RDB_TYPE_SET, 0);
    CHECK_TEXT(ask("RESTORE e %u ? REPLACE ABSTTL", NOW_MS), BAD_FORMAT);
    end();
}

TEST(below_the_level_only_strings_are_taken)
{
    static const char other[] =
        "-ERR only strings can be restored here, the payload is of another type\r\n";
    begin();
    w.level = LEVEL_PAGES;
    (void)ask("RPUSH e a");
    CHECK_TEXT(ask("DUMP e"), "-ERR only strings can be dumped here\r\n");
    for (size_t i = 0; i < COUNT_OF(golden); i++) {
        set_hex(golden[i].hex);
        CHECK_TEXT(restore(), other);
    }
    for (size_t i = 0; i < COUNT_OF(foreign); i++) {
        set_hex(foreign[i].hex);
        CHECK_TEXT(restore(), other);
    }
    end();
}

/* ---- bad payloads ---------------------------------------------------------------------------- */

TEST(foreign_types_are_named)
{
    begin();
    for (size_t i = 0; i < COUNT_OF(foreign); i++) {
        char expected[128];
        (void)snprintf(expected,
                       sizeof expected,
                       "-ERR the payload is %s, which cannot be restored here\r\n",
                       foreign[i].what);
        set_hex(foreign[i].hex);
        CHECK_TEXT(restore(), expected);
    }
    end();
}

TEST(every_truncation_is_refused)
{
    begin();
    for (size_t i = 0; i < COUNT_OF(golden); i++) {
        set_hex(golden[i].hex);
        unsigned version = rdb_version_of(buf_bytes(&w.payload));
        for (size_t size = w.payload.size - RDB_FOOTER_BYTES; size-- > 0;) {
            w.payload.size = size;
            seal(version);
            CHECK_TEXT(restore(), BAD_FORMAT);
        }
    }
    end();
}

/* Each row has a good body, and then bodies that differ from it in one defect. */
static const char *const defects[][12] = {
    {"01 01 0161", "01 00", "01 02 0161", "01 81ffffffffffffffff 0161", "08 01 0161", "16 01 0161"},
    {"02 02 0131 c002", "02 02 0131 c001", "02 00", "02 8000400000 0161"},
    {"04 02 0161 00 0162 00", "04 02 0161 00 0161 0162", "04 00"},
    {"03 01 0161 0131", "03 01 0161 fd", "03 01 0161 036e616e", "03 01 0161 0178", "03 00"},
    {"05 01 0161 000000000000f07f",
     "05 01 0161 000000000000f87f",
     "05 02 0161 000000000000f07f 0161 0000000000000000"},
    {"0b 0c 02000000 02000000 ffff 0100",
     "0b 0c 02000000 02000000 0100 ffff",
     "0b 0c 02000000 02000000 0100 0100",
     "0b 0c 02000000 03000000 ffff 0100",
     "0b 0c 01000000 04000000 0102 0304",
     "0b 0b 02000000 01000000 0100 02",
     "0b 08 02000000 00000000"},
    {"09 07 01 0161 010062 ff",
     "09 07 02 0161 010062 ff",
     "09 07 01 0161 010162 ff",
     "09 04 00 0161 ff",
     "09 02 00 ff",
     "09 0c 02 0161 010062 0161 010063 ff"},
    {"0a 10 10000000 0d000000 ffff 000161 03f2 ff",
     "0a 10 11000000 0d000000 0200 000161 03f2 ff",
     "0a 10 10000000 0a000000 0200 000161 03f2 ff",
     "0a 10 10000000 0d000000 0300 000161 03f2 ff",
     "0a 10 10000000 0d000000 0200 000161 02f2 ff",
     "0a 10 10000000 0d000000 0200 000161 03c1 ff",
     "0a 10 10000000 0d000000 0200 000161 0301 ff",
     "0a 10 10000000 0d000000 0200 000161 03f2 00",
     "0a 0b 0b000000 0a000000 0000 ff"},
    {"0d 14 14000000 0d000000 0200 000161 fe03000000f2 ff",
     "0d 0e 0e000000 0a000000 0100 000161 ff"},
    {"14 0c 0c000000 ffff 816102 0101 ff",
     "14 0c 0d000000 0200 816102 0101 ff",
     "14 0c 0c000000 0100 816102 0101 ff",
     "14 0c 0c000000 0200 816103 0101 ff",
     "14 0c 0c000000 0200 816182 0101 ff",
     "14 0c 0c000000 0200 816102 f501 ff",
     "14 0c 0c000000 0200 816102 ff01 ff",
     "14 0c 0c000000 0200 813102 0101 ff",
     "14 07 07000000 0000 ff"},
    {"11 0c 0c000000 0200 816102 0101 ff",
     "11 0f 0f000000 0200 816102 836e616e04 ff",
     "11 0a 0a000000 0100 816102 ff"},
    {"12 02 02 07 07000000 0000 ff 01 0161",
     "12 01 02 07 07000000 0000 ff",
     "12 01 03 09 09000000 0100 0101 ff",
     "12 01 01 00",
     "12 00"},
};

TEST(defects_are_refused_and_change_nothing)
{
    begin();
    for (size_t i = 0; i < COUNT_OF(defects); i++) {
        for (size_t j = 0; defects[i][j] != NULL; j++) {
            set_hex(defects[i][j]);
            seal(RDB_VERSION + 1);
            CHECK_TEXT(restore(), j == 0 ? OK : BAD_FORMAT);
        }
    }
    set_hex("14 09 09000000 0100 0101 ff");
    seal(RDB_VERSION); /* That version has no sets in listpacks. */
    CHECK_TEXT(restore(), BAD_FORMAT);
    end();
}

/* ---- limits and steps ------------------------------------------------------------------------ */

TEST(a_claimed_count_needs_bytes)
{
    struct rdb_reader r;
    begin();
    set_hex("02 03 0161");
    seal(RDB_VERSION);
    rdb_reader_open(&r, &w.p.view, buf_bytes(&w.payload));
    CHECK(r.in.verdict == RDB_BAD_FORMAT && r.count == 0);
    rdb_reader_close(&r);
    end();
}

TEST(unpacked_bytes_are_limited)
{
    begin();
    set_hex("01 02 0161 0162");
    seal(RDB_VERSION);
    struct rdb_reader r;
    struct element_parts element;
    rdb_reader_open(&r, &w.p.view, buf_bytes(&w.payload));
    r.in.unpacked_bytes = LIMIT_WORKTABLE_BYTES - 1;
    CHECK(rdb_reader_next(&r, &element));
    CHECK(!rdb_reader_next(&r, &element));
    CHECK_EQ(r.in.verdict, RDB_TOO_MUCH);
    rdb_reader_close(&r);
    set_hex("01 01 c3 8000100000 8004000001"); /* One MiB claims a byte beyond the largest value. */
    memset(buf_reserve(&w.payload, MIB), 0, MIB);
    buf_extend(&w.payload, MIB);
    seal(RDB_VERSION);
    CHECK(strstr(restore(), "proto-max-bulk-len") != NULL);
    end();
}

TEST(a_tree_that_is_too_large_is_refused)
{
    begin();
    w.p.execution.has_pages = false;
    for (size_t i = 0; i < COUNT_OF(plain_types); i++) {
        set_numbers(plain_types[i], 1000);
        CHECK(strstr(restore(), "-ERR the command is too large") == (const char *)w.reply.data);
        CHECK(strstr(ask("RESTORE e 1 ? ABSTTL"), "too large") != NULL);
    }
    end();
}

TEST(a_payload_stays_within_its_buffer)
{
    begin();
    (void)ask("HSET e a #20000 #20000 b");
    dump();
    struct object object = page_view_object(&w.p);
    for (size_t size = w.payload.size - 1; size < w.payload.size + 16; size++) {
        struct tree t;
        struct buf out;
        tree_open(&t, &w.p.view, bytes_of_text("e"), &object);
        buf_init(&out, size);
        bool fits = rdb_collection_dump(&t, &out);
        CHECK(fits ? out.size == w.payload.size : size < w.payload.size + 15);
        buf_deinit(&out);
        tree_close(&t);
    }
    end();
}

TEST(dump_names_the_reply_limit)
{
    begin();
    (void)ask("RPUSH e #%u #%u", LIMIT_REPLY_ELEMENTS_BYTES - LIMIT_VALUE_BYTES, LIMIT_VALUE_BYTES);
    CHECK(strstr(ask("DUMP e"), "-ERR the payload would be larger than 67633152 bytes") != NULL);
    end();
}

TEST(growth_bounds_the_pages)
{
    for (size_t i = 0; i < COUNT_OF(plain_types); i++) {
        begin();
        set_numbers(plain_types[i], 0xc3); /* No byte looks like the start of compressed ones. */
        struct bytes args[] = {bytes_of_text("RESTORE"), {0}, {0}, buf_bytes(&w.payload)};
        uint64_t growth = command_find(args, COUNT_OF(args))->growth_of(args, COUNT_OF(args));
        CHECK_TEXT(restore(), OK);
        CHECK(w.p.writes * LIMIT_PAGE_BYTES <= growth + LIMIT_PAGE_BYTES);
        end();
    }
    begin();
    set_hex(golden[1].hex); /* The elements have 20 KiB, and are compressed. */
    CHECK(rdb_collection_size_max(buf_bytes(&w.payload)) > 32 * KIB);
    end();
}

/* Stops the command ever later, until it gets through. */
static void run_stopped(const char *command)
{
    w.p.execution.work_max = 0;
    for ((void)ask("%s", command); w.result == COMMAND_NOT_CACHED; (void)ask("%s", command)) {
        w.p.execution.work_max += w.p.execution.work_max / 4 + WORK_ITEM;
    }
    CHECK(w.p.execution.work_max > 0);
    w.p.execution.work_max = UINT64_MAX;
}

static void check_stops(void)
{
    keep_reply("RESTORE e 0 ? REPLACE");
    keep_reply("DUMP e");
    (void)ask("DEL e");
    run_stopped("RESTORE e 0 ?");
    CHECK_TEXT((const char *)w.reply.data, OK);
    run_stopped("DUMP e");
    CHECK_BYTES(buf_bytes(&w.reply), buf_bytes(&w.kept));
}

TEST(stops_change_no_result)
{
    begin();
    for (size_t i = 0; i < COUNT_OF(golden); i++) {
        set_hex(golden[i].hex);
        check_stops();
    }
    for (size_t i = 0; i < COUNT_OF(plain_types); i++) {
        set_numbers(plain_types[i], 600);
        check_stops();
    }
    end();
}

static bool pause_for_a_step(struct execution *e)
{
    e->work = 0;
    return page_view_pause(e);
}

TEST(the_checksum_is_computed_in_steps)
{
    begin();
    w.p.execution.pause = pause_for_a_step;
    w.p.execution.work_max = MIB - 1;
    memset(buf_reserve(&w.payload, 4 * MIB), 1, 4 * MIB);
    buf_extend(&w.payload, 4 * MIB);
    append_hex("0000000000000000");
    CHECK_TEXT(restore(), "-ERR DUMP payload version or checksum are wrong\r\n");
    CHECK_EQ(w.p.pauses, 4u);
    end();
}
