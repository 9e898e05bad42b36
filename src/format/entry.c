#include "format/entry.h"

#include "base/assert.h"
#include "base/endian.h"

#define ENTRY_VERSION 2u
#define ARG_HEADER_BYTES 4u

enum command_field {
    COMMAND_ID = 0,
    COMMAND_SEMANTICS = 2,
    COMMAND_RESP = 3,
    COMMAND_DATABASE = 4,
    COMMAND_ZEROS = 5, /* three bytes */
    COMMAND_ARG_COUNT = 8,
    COMMAND_NODE = 12,
    COMMAND_START_NUMBER = 16,
    COMMAND_SIZE = 20, /* size of the command with its arguments */
    COMMAND_SEQUENCE = 24,
    COMMAND_WATERMARK = 32,
};

void entry_start(struct buf *entry)
{
    ensure(entry->size == 0);
    memset(buf_reserve(entry, ENTRY_HEADER_BYTES), 0, ENTRY_HEADER_BYTES);
    buf_extend(entry, ENTRY_HEADER_BYTES);
}

void entry_finish(uint8_t *entry, const struct entry_header *h)
{
    ensure(h->count > 0);
    memset(entry, 0, ENTRY_HEADER_BYTES);
    entry[0] = ENTRY_KIND_COMMANDS;
    entry[1] = ENTRY_VERSION;
    put_u32_le(entry + 4, h->count);
    put_u64_le(entry + 8, h->stamp_ms);
    put_u64_le(entry + 16, h->seed);
}

size_t entry_command_size(const struct bytes *args, size_t arg_count)
{
    size_t size = ENTRY_COMMAND_HEADER_BYTES;
    for (size_t i = 0; i < arg_count; i++) {
        size += ARG_HEADER_BYTES + args[i].size;
    }
    return size;
}

static void put_header(uint8_t *p, const struct entry_command *c, size_t size)
{
    ensure(size <= UINT32_MAX);
    memset(p, 0, ENTRY_COMMAND_HEADER_BYTES);
    put_u16_le(p + COMMAND_ID, c->id);
    p[COMMAND_SEMANTICS] = c->semantics;
    p[COMMAND_RESP] = c->resp;
    p[COMMAND_DATABASE] = c->database;
    put_u32_le(p + COMMAND_ARG_COUNT, c->arg_count);
    put_u32_le(p + COMMAND_NODE, c->request.node);
    put_u32_le(p + COMMAND_START_NUMBER, c->request.start_number);
    put_u32_le(p + COMMAND_SIZE, (uint32_t)size);
    put_u64_le(p + COMMAND_SEQUENCE, c->request.sequence);
    put_u64_le(p + COMMAND_WATERMARK, c->watermark);
}

void entry_append(struct buf *out, const struct entry_command *c, const struct bytes *args)
{
    size_t size = entry_command_size(args, c->arg_count);
    uint8_t *p = buf_reserve(out, size);
    put_header(p, c, size);
    p += ENTRY_COMMAND_HEADER_BYTES;
    for (uint32_t i = 0; i < c->arg_count; i++) {
        put_u32_le(p, (uint32_t)args[i].size);
        p += ARG_HEADER_BYTES;
        if (args[i].size > 0) {
            memcpy(p, args[i].data, args[i].size);
            p += args[i].size;
        }
    }
    ensure(p == out->data + out->size + size);
    buf_extend(out, size);
}

/* Returns true if the arguments lie in `memory` in order, with space for a header between them. */
static bool are_apart(const struct buf *memory, const struct bytes *args, size_t count)
{
    const uint8_t *end = memory->data;
    for (size_t i = 0; i < count; i++) {
        if (args[i].data < end || args[i].data > memory->data + memory->size) {
            return false;
        }
        end = args[i].data + args[i].size + ARG_HEADER_BYTES;
    }
    return end - ARG_HEADER_BYTES <= memory->data + memory->size;
}

static size_t find_largest(const struct bytes *args, size_t count)
{
    size_t largest = 0;
    for (size_t i = 1; i < count; i++) {
        largest = args[i].size > args[largest].size ? i : largest;
    }
    return largest;
}

bool entry_join(struct buf *memory,
                const struct entry_command *c,
                const struct bytes *args,
                struct bytes *out_command)
{
    if (c->arg_count == 0 || !are_apart(memory, args, c->arg_count)) {
        return false;
    }
    size_t largest = find_largest(args, c->arg_count);
    size_t front = entry_command_size(args, largest) + ARG_HEADER_BYTES;
    size_t at = (size_t)(args[largest].data - memory->data);
    if (at < ENTRY_HEADER_BYTES + front) {
        return false;
    }
    uint8_t *p = memory->data + at;
    put_u32_le(p - ARG_HEADER_BYTES, (uint32_t)args[largest].size);
    p -= ARG_HEADER_BYTES;
    for (size_t i = largest; i-- > 0;) { /* Earlier arguments move right. */
        p -= args[i].size;
        memmove(p, args[i].data, args[i].size);
        p -= ARG_HEADER_BYTES;
        put_u32_le(p, (uint32_t)args[i].size);
    }
    uint8_t *command = p - ENTRY_COMMAND_HEADER_BYTES;
    p = memory->data + at + args[largest].size;
    for (size_t i = largest + 1; i < c->arg_count; i++) { /* Later arguments move left. */
        memmove(p + ARG_HEADER_BYTES, args[i].data, args[i].size);
        put_u32_le(p, (uint32_t)args[i].size);
        p += ARG_HEADER_BYTES + args[i].size;
    }
    *out_command = bytes_of(command, (size_t)(p - command));
    put_header(command, c, out_command->size);
    return true;
}

void entry_stamp(uint8_t *command, uint64_t sequence, uint64_t watermark)
{
    put_u64_le(command + COMMAND_SEQUENCE, sequence);
    put_u64_le(command + COMMAND_WATERMARK, watermark);
}

static size_t left(const struct entry_reader *r)
{
    return (size_t)(r->end - r->at);
}

enum status entry_read(struct bytes entry, struct entry_reader *out_reader)
{
    if (entry.size < ENTRY_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    if (entry.data[0] != ENTRY_KIND_COMMANDS || entry.data[1] != ENTRY_VERSION ||
        get_u16_le(entry.data + 2) != 0) {
        return STATUS_UNSUPPORTED;
    }
    *out_reader = (struct entry_reader){
        .header.count = get_u32_le(entry.data + 4),
        .header.stamp_ms = get_u64_le(entry.data + 8),
        .header.seed = get_u64_le(entry.data + 16),
        .at = entry.data + ENTRY_HEADER_BYTES,
        .end = entry.data + entry.size,
    };
    return STATUS_OK;
}

void entry_reader_of(struct bytes commands, struct entry_reader *out_reader)
{
    *out_reader = (struct entry_reader){
        .at = commands.data,
        .end = commands.size > 0 ? commands.data + commands.size : commands.data,
    };
}

/* Returns true if `count` arguments fill these bytes exactly. */
static bool args_fill(struct bytes args, uint32_t count)
{
    size_t at = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (args.size - at < ARG_HEADER_BYTES) {
            return false;
        }
        size_t size = get_u32_le(args.data + at);
        at += ARG_HEADER_BYTES;
        if (size > args.size - at) {
            return false;
        }
        at += size;
    }
    return at == args.size;
}

enum status entry_next(struct entry_reader *r, struct entry_command *out_command)
{
    if (left(r) < ENTRY_COMMAND_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    const uint8_t *p = r->at;
    size_t size = get_u32_le(p + COMMAND_SIZE);
    if (p[COMMAND_ZEROS] != 0 || get_u16_le(p + COMMAND_ZEROS + 1) != 0) {
        return STATUS_UNSUPPORTED; /* A field that a newer build added must not be ignored. */
    }
    if (size < ENTRY_COMMAND_HEADER_BYTES || size > left(r)) {
        return STATUS_CORRUPT;
    }
    /* This rejects an absurd count before it is used to size an allocation. */
    uint32_t arg_count = get_u32_le(p + COMMAND_ARG_COUNT);
    struct bytes args = bytes_of(p + ENTRY_COMMAND_HEADER_BYTES, size - ENTRY_COMMAND_HEADER_BYTES);
    if (!args_fill(args, arg_count)) {
        return STATUS_CORRUPT;
    }
    *out_command = (struct entry_command){
        .id = get_u16_le(p + COMMAND_ID),
        .semantics = p[COMMAND_SEMANTICS],
        .resp = p[COMMAND_RESP],
        .database = p[COMMAND_DATABASE],
        .request.node = get_u32_le(p + COMMAND_NODE),
        .request.start_number = get_u32_le(p + COMMAND_START_NUMBER),
        .request.sequence = get_u64_le(p + COMMAND_SEQUENCE),
        .watermark = get_u64_le(p + COMMAND_WATERMARK),
        .arg_count = arg_count,
    };
    r->at += ENTRY_COMMAND_HEADER_BYTES;
    return STATUS_OK;
}

enum status entry_next_arg(struct entry_reader *r, struct bytes *out_arg)
{
    if (left(r) < ARG_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    size_t size = get_u32_le(r->at);
    r->at += ARG_HEADER_BYTES;
    if (size > left(r)) {
        return STATUS_CORRUPT;
    }
    *out_arg = bytes_of(r->at, size);
    r->at += size;
    return STATUS_OK;
}
