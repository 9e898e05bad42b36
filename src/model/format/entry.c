#include "model/format/entry.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/numbers.h"
#include "base/units.h"

#define ENTRY_VERSION 2u
#define ARG_HEADER_BYTES 4u

/* The sequence and the watermark end the header of a command. */
#define STAMP_BYTES 16u
#define RANGE_VERSION_AT 5u
#define FLAG_REWINDS 1u
/* The six bits above that flag hold lock_steps. All of them are about twice the budget. */
#define LOCK_STEPS_MAX 63u
#define LOCK_STEPS_IN_BUDGET 32u
#define FLAGS_KNOWN (FLAG_REWINDS | LOCK_STEPS_MAX << 1)

/* A budget of 0 is one that is too high for its byte. */
static uint64_t lock_step_bytes(const struct entry_header *h)
{
    return (uint64_t)(h->budget_mib > 0 ? h->budget_mib : UINT8_MAX + 1u) * MIB /
           LOCK_STEPS_IN_BUDGET;
}

void entry_limit_locks(struct entry_header *h, uint64_t bytes)
{
    uint64_t step = lock_step_bytes(h);
    h->lock_steps = (uint8_t)MIN(1 + (bytes + step - 1) / step, LOCK_STEPS_MAX);
}

uint64_t entry_lock_bytes_max(const struct entry_header *h)
{
    return h->lock_steps > 0 ? 1 + (h->lock_steps - 1u) * lock_step_bytes(h) : 0;
}

void entry_start(struct buf *entry)
{
    ensure(entry->size == 0);
    memset(encoder_append(entry, ENTRY_HEADER_BYTES).at, 0, ENTRY_HEADER_BYTES);
}

void entry_finish(uint8_t *entry, const struct entry_header *h)
{
    ensure(h->count > 0);
    struct encoder e = encoder_of(entry, ENTRY_HEADER_BYTES);
    encode_u8(&e, ENTRY_KIND_COMMANDS);
    encode_u8(&e, ENTRY_VERSION);
    encode_u8(&e, (uint8_t)((h->rewinds ? FLAG_REWINDS : 0) | (unsigned)h->lock_steps << 1));
    encode_u8(&e, h->budget_mib);
    encode_u32(&e, h->count);
    encode_u64(&e, h->stamp_ms);
    encode_u64(&e, h->seed);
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
    struct encoder e = encoder_of(p, ENTRY_COMMAND_HEADER_BYTES);
    encode_u16(&e, c->id);
    encode_u8(&e, c->semantics);
    encode_u8(&e, c->resp);
    encode_u8(&e, c->database);
    encode_u8(&e, c->range_version);
    encode_u16(&e, c->pass);
    encode_u32(&e, c->arg_count);
    encode_u32(&e, c->request.node);
    encode_u32(&e, c->request.start_number);
    encode_u32(&e, (uint32_t)size);
    encode_u64(&e, c->request.sequence);
    encode_u64(&e, c->watermark);
}

void entry_append(struct buf *out, const struct entry_command *c, const struct bytes *args)
{
    size_t size = entry_command_size(args, c->arg_count);
    struct encoder e = encoder_append(out, size);
    put_header(encoder_advance(&e, ENTRY_COMMAND_HEADER_BYTES), c, size);
    for (uint32_t i = 0; i < c->arg_count; i++) {
        encode_u32(&e, (uint32_t)args[i].size);
        encode_bytes(&e, args[i]);
    }
    ensure(e.room == 0);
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
    struct encoder e = encoder_of(command + ENTRY_COMMAND_HEADER_BYTES - STAMP_BYTES, STAMP_BYTES);
    encode_u64(&e, sequence);
    encode_u64(&e, watermark);
}

void entry_set_range_version(uint8_t *command, uint8_t range_version)
{
    command[RANGE_VERSION_AT] = range_version;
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
    struct decoder d = decoder_of(entry);
    bool is_known = decode_u8(&d) == ENTRY_KIND_COMMANDS && decode_u8(&d) == ENTRY_VERSION;
    uint8_t flags = decode_u8(&d);
    if (!is_known || (flags & ~FLAGS_KNOWN) != 0) {
        return STATUS_UNSUPPORTED;
    }
    out_reader->header.rewinds = (flags & FLAG_REWINDS) != 0;
    out_reader->header.lock_steps = flags >> 1;
    out_reader->header.budget_mib = decode_u8(&d);
    out_reader->header.count = decode_u32(&d);
    out_reader->header.stamp_ms = decode_u64(&d);
    out_reader->header.seed = decode_u64(&d);
    out_reader->at = d.rest.data;
    out_reader->end = entry.data + entry.size;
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
    struct decoder d = decoder_of(args);
    for (uint32_t i = 0; i < count && !d.has_failed; i++) {
        decode_sized(&d);
    }
    return decoder_is_done(&d);
}

/* Decodes the header of the next command, and finds the bytes of its arguments. */
static inline enum status read_header(const struct entry_reader *r,
                                      struct entry_command *out_command,
                                      struct bytes *out_args)
{
    if (left(r) < ENTRY_COMMAND_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    struct decoder d = decoder_of(bytes_of(r->at, ENTRY_COMMAND_HEADER_BYTES));
    struct entry_command *c = out_command;
    c->id = decode_u16(&d);
    c->semantics = decode_u8(&d);
    c->resp = decode_u8(&d);
    c->database = decode_u8(&d);
    c->range_version = decode_u8(&d);
    c->pass = decode_u16(&d);
    c->arg_count = decode_u32(&d);
    c->request.node = decode_u32(&d);
    c->request.start_number = decode_u32(&d);
    size_t size = decode_u32(&d); /* It includes the header. */
    c->request.sequence = decode_u64(&d);
    c->watermark = decode_u64(&d);
    /* This rejects an absurd count before it is used to size an allocation. */
    if (size < ENTRY_COMMAND_HEADER_BYTES || size > left(r) ||
        c->arg_count > (size - ENTRY_COMMAND_HEADER_BYTES) / ARG_HEADER_BYTES) {
        return STATUS_CORRUPT;
    }
    *out_args = bytes_of(d.rest.data, size - ENTRY_COMMAND_HEADER_BYTES);
    return STATUS_OK;
}

enum status entry_next(struct entry_reader *r, struct entry_command *out_command)
{
    struct bytes args;
    enum status status = read_header(r, out_command, &args);
    if (status != STATUS_OK) {
        return status;
    }
    if (!args_fill(args, out_command->arg_count)) {
        return STATUS_CORRUPT;
    }
    r->at = args.data;
    return STATUS_OK;
}

enum status entry_skip(struct entry_reader *r, struct entry_command *out_command)
{
    struct bytes args;
    enum status status = read_header(r, out_command, &args);
    if (status == STATUS_OK) {
        r->at = args.data + args.size;
    }
    return status;
}

enum status entry_next_arg(struct entry_reader *r, struct bytes *out_arg)
{
    struct decoder d = decoder_of(bytes_of(r->at, left(r)));
    *out_arg = decode_sized(&d);
    r->at = d.rest.data;
    return d.has_failed ? STATUS_CORRUPT : STATUS_OK;
}

enum status entry_args(struct bytes command, uint32_t count, struct bytes *out_args)
{
    struct decoder d = decoder_of(command);
    (void)decode_bytes(&d, ENTRY_COMMAND_HEADER_BYTES);
    for (uint32_t i = 0; i < count; i++) {
        out_args[i] = decode_sized(&d);
    }
    return decoder_is_done(&d) ? STATUS_OK : STATUS_CORRUPT;
}
