/* This file merges the replies of a plan's groups into one reply for each command. */
#include "base/assert.h"
#include "base/mem.h"
#include "gateway/txn/internal.h"
#include "protocol/resp_reply.h"
#include "protocol/resp_writer.h"

static void write_merged(const struct plan_command *p,
                         struct bytes *parts,
                         struct whole_walks *walks,
                         struct buf *out)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < p->fan_out.part_count; i++) {
        bytes += parts[i].size;
        if (reply_is_error(parts[i])) {
            buf_append_bytes(out, parts[i]);
            return;
        }
    }
    if (p->command->merge == COMMAND_MERGE_ARRAY && fan_out_plan_is_too_large(&p->fan_out, bytes)) {
        resp_write_errorf(out,
                          "ERR values of more than %u bytes in one reply",
                          LIMIT_REPLY_VALUES_BYTES);
    } else if (whole_walks(p->command)
                   ? !whole_merge_walk(walks, p->command, parts, p->fan_out.part_count, out)
                   : !fan_out_plan_merge(&p->fan_out, p->command->merge, parts, out)) {
        reached("txn: replies that cannot be merged");
        resp_write_error(out, "ERR the groups of these keys answered in different ways");
    }
}

static bool merge_one(const struct txn_plan *plan,
                      const struct plan_command *p,
                      struct bytes *replies,
                      struct whole_walks *walks,
                      struct buf *out)
{
    if (p->fan_out.part_count == 0) {
        struct bytes reply;
        bool is_good = resp_reply_take(&replies[p->place], &reply);
        if (is_good) {
            buf_append_bytes(out, reply);
        }
        return is_good;
    }
    struct bytes *parts = mem_alloc(p->fan_out.part_count * sizeof parts[0]);
    bool is_good = true;
    for (uint32_t i = 0; i < p->fan_out.part_count && is_good; i++) {
        uint32_t place = p->fan_out.groups != NULL ? plan_place(plan, p->fan_out.groups[i]) : i;
        is_good = resp_reply_take(&replies[place], &parts[i]);
    }
    if (is_good) {
        write_merged(p, parts, walks, out);
    }
    mem_free(parts);
    return is_good;
}

bool plan_merge(const struct txn_plan *plan, struct bytes *replies, struct buf *out)
{
    size_t before = out->size;
    bool is_good = true;
    struct whole_walks walks = {.resp = plan->resp};
    prng_init(&walks.random, plan->seed);
    for (size_t i = 0; i < plan->command_count && is_good; i++) {
        is_good = merge_one(plan, &plan->commands[i], replies, &walks, out);
    }
    for (uint32_t i = 0; i < plan->group_count && is_good; i++) {
        is_good = replies[i].size == 0;
    }
    if (!is_good) {
        out->size = before;
    }
    return is_good;
}
