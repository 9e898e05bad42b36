#include "gateway/session/multi_queue.h"

#include "base/assert.h"
#include "base/mem.h"
#include "command/growth.h"
#include "command/script/script.h"

/* This capacity fits a queue that reaches all limits at once. */
#define QUEUE_BYTES_MAX                                                                            \
    (LIMIT_MULTI_BYTES + LIMIT_MULTI_COMMANDS * sizeof(struct queued) +                            \
     LIMIT_MULTI_ARGUMENTS * sizeof(uint32_t))
#define QUEUE_BYTES_KEPT (1u * KIB)

/* A command is stored as this header, then one u32 size per argument, then the arguments. */
struct queued {
    const struct command *command;
    uint32_t arg_count;
    uint32_t database;
};

void multi_queue_init(struct multi_queue *q)
{
    *q = (struct multi_queue){0};
    buf_init(&q->bytes, QUEUE_BYTES_MAX);
}

void multi_queue_deinit(struct multi_queue *q)
{
    buf_deinit(&q->bytes);
}

void multi_queue_clear(struct multi_queue *q)
{
    struct buf bytes = q->bytes;
    buf_clear(&bytes, QUEUE_BYTES_KEPT);
    *q = (struct multi_queue){.bytes = bytes};
}

uint64_t multi_queue_memory(const struct multi_queue *q)
{
    return q->bytes.capacity;
}

static bool may_write(const struct txn_command *c)
{
    return (c->command->flags & COMMAND_PAUSED_AS_WRITE) != 0 &&
           ((c->command->flags & COMMAND_SCRIPT) == 0 ||
            !script_program_only_reads(c->args[c->arg_count - 1]));
}

static bool fits(const struct multi_queue *q, const struct txn_command *c, size_t arg_bytes)
{
    return q->count < LIMIT_MULTI_COMMANDS &&
           q->arg_count + c->arg_count <= LIMIT_MULTI_ARGUMENTS &&
           q->bytes.size + arg_bytes <= LIMIT_MULTI_BYTES;
}

enum status multi_queue_add(struct multi_queue *q, const struct txn_command *c)
{
    size_t arg_bytes = 0;
    for (size_t i = 0; i < c->arg_count; i++) {
        arg_bytes += c->args[i].size;
    }
    if (!fits(q, c, arg_bytes)) {
        reached("server: transaction too large");
        return STATUS_TOO_LARGE;
    }
    struct queued queued = {
        .command = c->command,
        .arg_count = (uint32_t)c->arg_count,
        .database = c->database,
    };
    buf_append(&q->bytes, &queued, sizeof queued);
    for (size_t i = 0; i < c->arg_count; i++) {
        uint32_t size = (uint32_t)c->args[i].size;
        buf_append(&q->bytes, &size, sizeof size);
    }
    for (size_t i = 0; i < c->arg_count; i++) {
        buf_append_bytes(&q->bytes, c->args[i]);
    }
    q->count++;
    q->weight += sizeof queued + command_weight(c->command, c->args, c->arg_count);
    q->arg_count += c->arg_count;
    q->keyed += c->command->policy != COMMAND_LOCAL ? 1 : 0;
    q->messages += (c->command->flags & COMMAND_PUBLISHES) != 0 ? 1 : 0;
    q->times += (c->command->flags & COMMAND_TIMED) != 0 ? 1 : 0;
    q->has_writes = q->has_writes || may_write(c);
    return STATUS_OK;
}

void multi_queue_next(const struct multi_queue *q,
                      struct multi_cursor *cursor,
                      struct txn_command *commands,
                      struct bytes *args)
{
    struct queued queued;
    ensure(cursor->command < q->count);
    memcpy(&queued, q->bytes.data + cursor->byte, sizeof queued);
    const uint8_t *sizes = q->bytes.data + cursor->byte + sizeof queued;
    cursor->byte += sizeof queued + queued.arg_count * sizeof(uint32_t);
    commands[cursor->command++] = (struct txn_command){
        .command = queued.command,
        .args = args + cursor->arg,
        .arg_count = queued.arg_count,
        .database = (uint8_t)queued.database,
    };
    for (uint32_t i = 0; i < queued.arg_count; i++) {
        uint32_t size = 0;
        memcpy(&size, sizes + i * sizeof size, sizeof size);
        args[cursor->arg++] = bytes_of(q->bytes.data + cursor->byte, size);
        cursor->byte += size;
    }
    ensure(cursor->command < q->count || cursor->byte == q->bytes.size);
}

enum status multi_queue_restrict(struct multi_queue *q, struct bytes rights)
{
    struct multi_queue old = *q;
    struct txn_command *commands = mem_alloc((old.count + 1) * sizeof *commands);
    struct bytes *args = mem_alloc((old.arg_count + 1) * sizeof *args);
    struct buf program = buf_empty(BUF_UNBOUNDED);
    enum status status = STATUS_OK;
    multi_queue_init(q);
    for (struct multi_cursor at = {0}; status == STATUS_OK && at.command < old.count;) {
        multi_queue_next(&old, &at, commands, args);
        const struct txn_command *c = &commands[at.command - 1];
        if ((c->command->flags & COMMAND_SCRIPT) != 0 || c->command->policy == COMMAND_BY_INDEX) {
            buf_clear(&program, SIZE_MAX);
            buf_append_bytes(&program, args[at.arg - 1]);
            script_program_restrict(&program, rights);
            args[at.arg - 1] = buf_bytes(&program);
        }
        status = multi_queue_add(q, c);
    }
    buf_deinit(&program);
    mem_free(args);
    mem_free(commands);
    multi_queue_deinit(&old);
    return status;
}

void multi_queue_list(const struct multi_queue *q, struct txn_command *commands, struct bytes *args)
{
    for (struct multi_cursor cursor = {0}; cursor.command < q->count;) {
        multi_queue_next(q, &cursor, commands, args);
    }
}
