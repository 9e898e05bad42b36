/* A command for all groups gets a subrequest, a part, for each. Their replies are merged. */
#include "base/assert.h"
#include "base/protocol/resp_writer.h"
#include "gateway/router/internal.h"

void router_fan_out(struct router *r, struct router_request *request)
{
    const struct slot_table *slots = r->options.slots;
    request->memory = NULL; /* No part may take it over. */
    for (uint32_t g = slots->group_count; g > 0; g--) {
        if (request->only == NULL || slot_set_has(request->only, slots->ranges[g].first)) {
            struct router_subrequest *part = router_subrequest_of(r, request, g);
            part->next_part = request->subrequest;
            request->subrequest = part;
        }
    }
    if (request->subrequest == NULL) {
        ensure(request->command->merge == COMMAND_MERGE_SUM);
        resp_write_integer(request->reply, 0);
    }
}

bool router_part_is_possible(const struct router_subrequest *t)
{
    struct bytes reply = buf_bytes(&t->reply);
    return !reply_is_error(reply) || reply_kind_of(reply) == REPLY_UNKNOWN;
}

/* An ordinary error promises "not executed" (DUP-6), which must hold for every part of a write. */
static void merge_error(struct router_request *request, const struct router_subrequest *error)
{
    bool may_have_executed = false;
    for (const struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
        may_have_executed |= t->is_write && router_part_is_possible(t);
    }
    if (!may_have_executed) {
        buf_append_bytes(request->reply, buf_bytes(&error->reply));
        return;
    }
    reached("router: a write was executed in some groups only");
    request->outcome = ROUTER_UNKNOWN;
    resp_write_errorf(request->reply,
                      "%s some groups may have executed the command, some have not: %.*s",
                      status_prefix(STATUS_OUTCOME_UNKNOWN),
                      (int)(error->reply.size - strlen("-\r\n")),
                      (const char *)error->reply.data + 1);
}

void router_merge(struct router *r, struct router_request *request)
{
    struct bytes *replies = router_args(r, r->options.slots->group_count);
    uint32_t count = 0;
    for (const struct router_subrequest *t = request->subrequest; t != NULL; t = t->next_part) {
        if (reply_is_error(buf_bytes(&t->reply))) {
            merge_error(request, t);
            return;
        }
        ensure(count < r->options.slots->group_count); /* No group has two parts. */
        replies[count++] = buf_bytes(&t->reply);
    }
    if (!router_merge_replies(request->command->merge, replies, count, request->reply)) {
        router_write_unexpected(request->reply);
    }
}
