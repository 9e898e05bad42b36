/* This file says which requests can be combined, and gives them their answers. */
#include "gateway/txn/combine/member.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "gateway/txn/vote/window.h"

/* Applying a combination takes some milliseconds. Running one at the gateway costs more. */
#define COMBINED_KEYS 2048u
#define COMBINED_COMMANDS_HERE 256u
#define COMBINED_KEYS_HERE 1024u

bool work_size_add(const struct txn_manager *m, struct work_size *sum, const struct work_size *more)
{
    struct work_size both = {
        .commands = sum->commands + more->commands,
        .keys = sum->keys + more->keys,
        .bytes = sum->bytes + more->bytes,
        .growth = sum->growth + more->growth,
        .runs_here = sum->runs_here || more->runs_here,
        .writes = sum->writes || more->writes,
    };
    bool fits =
        (both.bytes <= MIB || both.bytes <= router_combined_bytes_max(m->router)) &&
        (both.keys <= COMBINED_KEYS ||
         both.keys <= COMBINED_KEYS * ((round_depth(m->env) + 1) / 2)) &&
        (sum->commands == 0 || more->growth == 0 || both.growth <= window_combined_max(m)) &&
        (!both.runs_here ||
         (both.commands <= COMBINED_COMMANDS_HERE && both.keys <= COMBINED_KEYS_HERE));
    if (fits) {
        *sum = both;
    }
    return fits;
}

/* A late vote stops counting when its attempt is over, as nobody may ask that group again. */
bool member_may_use(const struct txn_manager *m, uint32_t group)
{
    return router_is_heard(m->router, group) && m->groups[group].late <= txn_watermark(m, group);
}

bool member_may_use_all(const struct txn_manager *m, const struct txn_plan *plan)
{
    for (uint32_t i = 0; i < plan->group_count; i++) {
        if (!member_may_use(m, plan->groups[i].group)) {
            return false;
        }
    }
    return true;
}

/* ---- one request ----------------------------------------------------------------------------- */

struct bytes member_commands_of(const struct router_request *request)
{
    const struct txn *t = txn_of_request(request);
    if (t != NULL) {
        return buf_bytes(t->plan.way == TXN_WAY_ONE ? &t->plan.groups[0].body : &t->plan.flat);
    }
    return router_command_of(request);
}

static bool examine_txn(const struct txn_manager *m,
                        const struct txn_plan *plan,
                        struct round_candidate *c)
{
    if (!plan->may_combine || !member_may_use_all(m, plan)) {
        return false;
    }
    if (plan_is_outdated(plan, m)) {
        return false; /* By its old groups, a pipeline within one group might seem to span two. */
    }
    c->size.commands = (uint32_t)plan->command_count;
    c->size.keys = (uint32_t)plan->key_count;
    c->size.runs_here = plan->way == TXN_WAY_GATEWAY || plan->way == TXN_WAY_SCRIPT;
    c->size.writes = !plan->is_reading;
    c->group = plan->group_count > 0 ? plan->groups[0].group : 0;
    c->spans_groups = plan->group_count > 1;
    return true;
}

/* The arguments are gone, so all count as keys unless the command has only one. */
static bool examine_command(const struct txn_manager *m,
                            const struct router_request *request,
                            struct round_candidate *c)
{
    const struct command *command = request->command;
    if (c->group == 0 || !(command_is_inexact_read(command) || plan_may_combine(command)) ||
        router_command_of(request).size > TXN_COMBINABLE_BYTES * round_depth(m->env) ||
        !member_may_use(m, c->group)) {
        return false;
    }
    c->size.commands = 1;
    c->size.runs_here = command_is_inexact_read(command);
    c->size.keys = command->keys.last == 1 ? 1 : (uint32_t)request->arg_count - 1;
    c->size.writes = (command->flags & COMMAND_WRITE) != 0;
    c->is_plain_read = !c->size.writes;
    return true;
}

bool member_examine(const struct txn_manager *m,
                    const struct router_request *request,
                    struct round_candidate *c)
{
    const struct txn *t = txn_of_request(request);
    if (t != NULL ? !examine_txn(m, &t->plan, c) : !examine_command(m, request, c)) {
        return false;
    }
    c->size.bytes = (uint32_t)member_commands_of(request).size;
    if (c->size.writes && window_applies(m, request->pipeline->pass)) {
        c->size.growth = window_growth(member_commands_of(request));
    }
    return true;
}

/* ---- members --------------------------------------------------------------------------------- */

struct member *member_take(struct router_pipeline *pipeline, const struct round *round)
{
    struct member *member = mem_alloc(sizeof *member);
    *member = (struct member){.pipeline = pipeline, .round = *round};
    member->is_apart = round->replaced > 1 && pipeline->carriers_apart > 0;
    pipeline->carriers_apart -= member->is_apart ? 1 : 0;
    list_init(&member->link);
    list_init(&member->requests);
    router_lend(pipeline, round->count, &member->requests);
    return member;
}

void member_append_commands(const struct member *member, struct buf *out)
{
    list_each(link, &member->requests) {
        buf_append_bytes(out, member_commands_of(router_request_of(link)));
    }
}

bool member_publishes(const struct member *member)
{
    list_each(link, &member->requests) {
        const struct txn *t = txn_of_request(router_request_of(link));
        if (t != NULL && t->publishes) {
            return true;
        }
    }
    return false;
}

static size_t reply_count(const struct txn *t)
{
    return t != NULL ? t->plan.command_count : 1;
}

struct txn *member_txn_at(const struct member *member, uint32_t command)
{
    size_t end = 0;
    list_each(link, &member->requests) {
        struct txn *t = txn_of_request(router_request_of(link));
        end += reply_count(t);
        if (command < end) {
            return t;
        }
    }
    unreachable("the member has that command");
}

/* ---- answering ------------------------------------------------------------------------------- */

void member_return(struct txn_manager *m, struct member *member)
{
    router_return_lent(m->router, member->pipeline, &member->requests);
    mem_free(member);
}

void member_finish(struct txn_manager *m,
                   struct router_request *request,
                   enum txn_outcome outcome,
                   struct bytes reply)
{
    static const enum router_outcome routed[] = {
        [TXN_COMMITTED] = ROUTER_DONE,
        [TXN_NOT_EXECUTED] = ROUTER_REFUSED,
        [TXN_UNKNOWN] = ROUTER_UNKNOWN,
    };
    struct txn *t = txn_of_request(request);
    router_end_lent(m->router, request);
    buf_append_bytes(t != NULL ? t->request->replies : request->reply, reply);
    if (t != NULL) {
        t->reads_busy = 0; /* The EXEC of a single group will not come back from the router. */
        txn_finish(t, outcome);
    } else {
        request->outcome = routed[outcome];
        request->done(request);
    }
}

static void note_coverage(const struct txn *t)
{
    if (t == NULL) {
        reached("combine: a command has committed");
    } else if (t->plan.has_script) {
        reached("combine: a script has committed");
    } else if (t->plan.way == TXN_WAY_GATEWAY) {
        reached("combine: a pop or a move has committed");
    } else {
        reached("combine: a transaction has committed");
    }
}

void member_answer(struct txn_manager *m, struct member *member, struct bytes *replies)
{
    m->counts.combined += member->round.count;
    list_drain(link, &member->requests) {
        struct router_request *request = router_request_of(link);
        struct bytes own = *replies;
        for (size_t i = reply_count(txn_of_request(request)); i > 0; i--) {
            struct bytes reply;
            bool is_there = resp_reply_take(replies, &reply);
            ensure(is_there); /* A committed transaction has a reply for each command. */
        }
        own.size -= replies->size;
        note_coverage(txn_of_request(request));
        member_finish(m, request, TXN_COMMITTED, own);
    }
    mem_free(member);
}

/* A read has no effect, so its client may repeat it (ROUTER-6). */
void member_give_up(struct txn_manager *m, struct member *member, struct bytes error)
{
    struct bytes no_answer =
        bytes_of_text("-CLUSTERDOWN a group has not answered; the command was not executed\r\n");
    list_drain(link, &member->requests) {
        struct router_request *request = router_request_of(link);
        const struct txn *t = txn_of_request(request);
        if (t != NULL ? t->plan.is_reading : (request->command->flags & COMMAND_WRITE) == 0) {
            member_finish(m, request, TXN_NOT_EXECUTED, no_answer);
        } else {
            member_finish(m, request, TXN_UNKNOWN, error);
        }
    }
    mem_free(member);
}
