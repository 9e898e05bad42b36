/* This file merges the replies of a plan's groups into one reply for each command. */
#include "base/assert.h"
#include "base/mem.h"
#include "base/prng.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/keys/scan.h"
#include "gateway/txn/internal.h"

/* All walks of one transaction share this state. */
struct whole_walks {
    uint64_t keys; /* keys examined so far, in all groups */
    struct prng random;
    uint8_t resp;
};

/* Moves the first reply to `out`. Returns false if there is none. */
static bool pass_on(struct bytes *replies, struct buf *out)
{
    struct bytes reply;
    bool is_there = resp_reply_take(replies, &reply);
    if (is_there) {
        buf_append_bytes(out, reply);
    }
    return is_there;
}

/* Adds one group's examined and matching keys to the counts. Returns false on a malformed reply. */
static bool open_walk(struct bytes *reply, uint64_t *looked_at, size_t *count)
{
    struct resp_value value;
    if (resp_value_read(reply, &value) != STATUS_OK || value.type != RESP_TYPE_ARRAY ||
        value.count < 1) {
        return false;
    }
    *count += (size_t)value.count - 1;
    bool is_good = resp_value_read(reply, &value) == STATUS_OK && value.type == RESP_TYPE_INTEGER &&
                   value.integer >= 0;
    *looked_at += is_good ? (uint64_t)value.integer : 0;
    return is_good;
}

/* Turns the replies to WALK into that of KEYS, SCAN or RANDOMKEY. */
static bool merge_walk(struct whole_walks *walks,
                       const struct command *command,
                       struct bytes *parts,
                       uint32_t part_count,
                       struct buf *out)
{
    size_t count = 0;
    for (uint32_t i = 0; i < part_count; i++) {
        if (!open_walk(&parts[i], &walks->keys, &count)) {
            return false;
        }
    }
    if (walks->keys > LIMIT_MULTI_WALK_KEYS) {
        reached("txn: the groups together have too many keys");
        (void)scan_walk_too_many(out);
        return true;
    }
    if (command->policy == COMMAND_CLUSTER_SCAN && command->merge != COMMAND_MERGE_ARRAY) {
        uint64_t at = count > 0 ? prng_below(&walks->random, count) : 0;
        for (uint32_t i = 0; i < part_count; i++) {
            if (router_pick_value(parts[i], &at, out)) {
                return true;
            }
        }
        resp_write_null(out, walks->resp);
        return true;
    }
    if (command->policy == COMMAND_CLUSTER_SCAN) {
        resp_write_array(out, count);
    } else {
        scan_write_header(out, 0, count); /* cursor 0: the walk is complete */
    }
    for (uint32_t i = 0; i < part_count; i++) {
        buf_append_bytes(out, parts[i]);
    }
    return true;
}

/* Appends the elements in the order of the keys. Returns false unless each key has exactly one. */
static bool merge_by_key(const struct plan_command *p, struct bytes *parts, struct buf *out)
{
    int64_t elements = 0;
    for (uint32_t i = 0; i < p->part_count; i++) {
        struct resp_value value;
        if (resp_value_read(&parts[i], &value) != STATUS_OK || value.type != RESP_TYPE_ARRAY ||
            value.count < 0) {
            return false;
        }
        elements += value.count;
    }
    resp_write_array(out, p->key_count);
    for (size_t i = 0; i < p->key_count; i++) {
        if (!pass_on(&parts[p->part_of_key[i]], out)) {
            return false;
        }
    }
    return elements == (int64_t)p->key_count;
}

static void write_merged(const struct plan_command *p,
                         struct bytes *parts,
                         struct whole_walks *walks,
                         struct buf *out)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < p->part_count; i++) {
        bytes += parts[i].size;
        if (reply_is_error(parts[i])) {
            buf_append_bytes(out, parts[i]);
            return;
        }
    }
    size_t before = out->size;
    bool is_array = p->command->merge == COMMAND_MERGE_ARRAY;
    bool fits = true;
    if (is_array && bytes > LIMIT_REPLY_VALUES_BYTES + p->key_count * RESP_FRAME_BYTES_MAX) {
        router_write_too_large(out);
    } else if (whole_walks(p->command)) {
        fits = merge_walk(walks, p->command, parts, p->part_count, out);
    } else if (is_array) {
        fits = merge_by_key(p, parts, out);
    } else {
        fits = router_merge_replies(p->command->merge, parts, p->part_count, out);
    }
    if (!fits) {
        out->size = before;
        router_write_unexpected(out);
    }
}

static bool merge_one(const struct plan_command *p,
                      struct txn_answer *answers,
                      struct whole_walks *walks,
                      struct buf *out)
{
    if (p->part_count == 0) {
        return pass_on(&answers[p->place].replies, out);
    }
    struct bytes *parts = mem_alloc(p->part_count * sizeof parts[0]);
    bool is_good = true;
    for (uint32_t i = 0; i < p->part_count && is_good; i++) {
        is_good =
            resp_reply_take(&answers[p->places != NULL ? p->places[i] : i].replies, &parts[i]);
    }
    if (is_good) {
        write_merged(p, parts, walks, out);
    }
    mem_free(parts);
    return is_good;
}

bool plan_merge(const struct txn_plan *plan, struct txn_answer *answers, struct buf *out)
{
    size_t before = out->size;
    bool is_good = true;
    struct whole_walks walks = {.resp = plan->resp};
    prng_init(&walks.random, plan->seed);
    for (size_t i = 0; i < plan->command_count && is_good; i++) {
        is_good = merge_one(&plan->commands[i], answers, &walks, out);
    }
    for (uint32_t i = 0; i < plan->group_count && is_good; i++) {
        is_good =
            answers[i].replies.size == 0 && answers[i].reply_count == plan->groups[i].command_count;
    }
    if (!is_good) {
        out->size = before;
    }
    return is_good;
}
