/* This file reads and merges the replies of several groups to one command, also for transactions.
 */
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "gateway/router/router.h"
#include "model/data/slot_set.h"

static bool merge_sum(const struct bytes *replies, uint32_t count, struct buf *out)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct bytes rest = replies[i];
        struct resp_value value;
        if (resp_value_read(&rest, &value) != STATUS_OK || value.type != RESP_TYPE_INTEGER ||
            rest.size > 0 || __builtin_add_overflow(sum, value.integer, &sum)) {
            return false;
        }
    }
    resp_write_integer(out, sum);
    return true;
}

/* Appends the common reply. Returns false if the parts replied differently. */
static bool merge_same(const struct bytes *replies, uint32_t count, struct buf *out)
{
    for (uint32_t i = 1; i < count; i++) {
        if (!bytes_equal(replies[i], replies[0])) {
            return false;
        }
    }
    buf_append_bytes(out, replies[0]);
    return true;
}

bool router_merge_replies(enum command_merge merge,
                          const struct bytes *replies,
                          uint32_t count,
                          struct buf *out)
{
    switch (merge) {
    case COMMAND_MERGE_SUM:
        return merge_sum(replies, count, out);
    case COMMAND_MERGE_OK:
        return merge_same(replies, count, out);
    case COMMAND_MERGE_EACH:
        resp_write_array(out, count);
        for (uint32_t i = 0; i < count; i++) {
            buf_append_bytes(out, replies[i]);
        }
        return true;
    case COMMAND_MERGE_FIRST:
    case COMMAND_MERGE_ARRAY:
    case COMMAND_MERGE_WALK:
        break;
    }
    unreachable("only the coordinator merges replies key by key");
}

bool router_read_scan(struct bytes reply, uint64_t asked, struct scan_step *out)
{
    struct resp_value value;
    if (resp_value_read(&reply, &value) != STATUS_OK || value.type != RESP_TYPE_ARRAY ||
        value.count != 2 || resp_value_read(&reply, &value) != STATUS_OK ||
        value.type != RESP_TYPE_BULK || !scan_cursor_read(value.text, &out->cursor) ||
        resp_value_read(&reply, &value) != STATUS_OK || value.type != RESP_TYPE_ARRAY ||
        value.count < 0) {
        return false;
    }
    out->count = (size_t)value.count;
    out->keys = reply;
    return out->cursor == 0 || out->cursor > asked;
}

void router_narrow_scan(struct scan_step *step, const struct slot_set *slots, struct buf *memory)
{
    step->count = 0;
    for (struct resp_value key; resp_value_read(&step->keys, &key) == STATUS_OK;) {
        if (key.type == RESP_TYPE_BULK && slot_set_has(slots, slot_of_key(key.text))) {
            resp_write_bulk(memory, key.text);
            step->count++;
        }
    }
    step->keys = buf_bytes(memory);
}

bool router_pick_value(struct bytes values, uint64_t *inout_at, struct buf *out)
{
    for (struct bytes value; values.size > 0 && resp_reply_take(&values, &value); --*inout_at) {
        if (*inout_at == 0) {
            buf_append_bytes(out, value);
            return true;
        }
    }
    return false;
}

void router_write_unexpected(struct buf *out)
{
    reached("router: replies that cannot be merged");
    resp_write_error(out, "ERR the groups of these keys answered in different ways");
}

void router_write_too_large(struct buf *out)
{
    resp_write_errorf(out,
                      "ERR values of more than %u bytes in one reply",
                      LIMIT_REPLY_VALUES_BYTES);
}
