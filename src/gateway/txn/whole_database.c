/*
 * A whole-database command in a transaction goes to every group. This file builds the request and
 * merges the answers. KEYS, SCAN and RANDOMKEY all become the internal command WALK.
 */
#include "base/assert.h"
#include "command/keys/scan.h"
#include "gateway/txn/internal.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"

bool whole_walks(const struct command *command)
{
    return command_is_of_databases(command) && command->policy != COMMAND_ALL_GROUPS;
}

static bool is_keys(const struct command *command)
{
    return command->policy == COMMAND_CLUSTER_SCAN && command->merge == COMMAND_MERGE_ARRAY;
}

void whole_ask(const struct txn_command *c, struct whole_question *out)
{
    bool walks = whole_walks(c->command);
    *out = (struct whole_question){
        .command = walks ? command_by_id(COMMAND_ID_WALK) : c->command,
        .args = c->args + 1,
        .arg_count = c->arg_count - 1,
    };
    if (c->command->policy != COMMAND_CLUSTER_SCAN) {
        return;
    }
    out->own[0] = bytes_of_text("0");
    out->args = out->own;
    out->arg_count = 1;
    if (is_keys(c->command)) {
        out->own[1] = bytes_of_text("MATCH");
        out->own[2] = c->args[1];
        out->arg_count = 3;
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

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

/* Appends the key at index `at`, counting across all parts. */
static bool append_key(struct bytes *parts, uint32_t part_count, uint64_t at, struct buf *out)
{
    for (uint32_t i = 0; i < part_count; i++) {
        while (parts[i].size > 0) {
            struct bytes key;
            if (!resp_reply_take(&parts[i], &key)) {
                return false;
            }
            if (at-- == 0) {
                buf_append_bytes(out, key);
                return true;
            }
        }
    }
    return false;
}

bool whole_merge_walk(struct whole_walks *walks,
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
    if (command->policy == COMMAND_CLUSTER_SCAN && !is_keys(command)) {
        if (count > 0) {
            return append_key(parts, part_count, prng_below(&walks->random, count), out);
        }
        resp_write_null(out, walks->resp);
        return true;
    }
    if (is_keys(command)) {
        resp_write_array(out, count);
    } else {
        scan_write_header(out, 0, count); /* cursor 0: the walk is complete */
    }
    for (uint32_t i = 0; i < part_count; i++) {
        buf_append_bytes(out, parts[i]);
    }
    return true;
}
