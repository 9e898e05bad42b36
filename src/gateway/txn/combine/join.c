/*
 * Scripts, writes and reads take different ways through a leader, so a pipeline would have to wait
 * at each change. Instead, its first requests for one group are *joined*: they travel as one
 * SCRIPTRUN, and the leader runs them in order as one transaction (shard/script/joined.c).
 *
 * They have one request id and one outcome. So no retry, lock, failed compare or split can come
 * between them, and their order needs no further proof (JOIN-1). The leader may execute only the
 * first of them. The others then return to the pipeline, whose next round is of another kind.
 */
#include "gateway/txn/combine/join.h"

#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "model/format/script_message.h"

/* A cut makes the next round no shorter than this. An older leader takes so many scripts. */
#define FEW_COMMANDS 32u
/* The number of other rounds between two tries doubles with each failure, up to so many times. */
#define FAILURES_MAX 6u

struct join {
    struct list link;
    struct txn_manager *m;
    struct member *member;
    struct call call;
};

/* ---- which requests -------------------------------------------------------------------------- */

/* Only the leader runs a read here, so it need not be exact (COMMAND-4). */
static bool may_all_combine(struct bytes commands)
{
    struct entry_reader reader;
    struct entry_command c;
    for (entry_reader_of(commands, &reader); !entry_is_read(&reader);) {
        enum status status = entry_skip(&reader, &c);
        ensure(status == STATUS_OK);
        const struct command *command = command_by_id(c.id);
        if (!command_is_inexact_read(command) && !plan_may_combine(command)) {
            return false;
        }
    }
    return true;
}

static bool examine_txn(const struct txn *t, struct round_candidate *c)
{
    const struct txn_plan *plan = &t->plan;
    bool has_one_group = plan->way == TXN_WAY_ONE || plan->way == TXN_WAY_SCRIPT;
    bool has_no_keys = plan->way == TXN_WAY_GATEWAY && plan->group_count == 0 &&
                       txn_has_level(t->m, LEVEL_PIPELINES);
    if (!(has_one_group || has_no_keys) || plan_is_outdated(plan, t->m) || t->is_strict ||
        t->request->watch_count > 0 || t->request->absence_id.node != 0) {
        return false;
    }
    c->group = has_one_group ? plan->groups[0].group : 0;
    c->size.commands = (uint32_t)plan->command_count;
    c->size.keys = (uint32_t)plan->key_count;
    c->size.runs_here = plan->has_script;
    c->size.writes = !plan->is_reading;
    return true;
}

static bool examine_command(const struct router_request *request, struct round_candidate *c)
{
    if (c->group == 0 || !command_is_of_body(request->command) || request->command->follows_links) {
        return false;
    }
    c->size.commands = 1;
    c->size.keys = request->command->keys.last == 1 ? 1 : (uint32_t)request->arg_count - 1;
    c->size.writes = (request->command->flags & COMMAND_WRITE) != 0;
    return true;
}

/*
 * An older leader executes all or nothing, and loses long replies, so it gets only scripts. Without
 * a leader, commands go by runs, whose timeouts then count from their arrival.
 */
bool join_examine(const struct txn_manager *m,
                  const struct router_request *request,
                  struct round_candidate *c)
{
    const struct txn *t = txn_of_request(request);
    if (t != NULL ? !examine_txn(t, c) : !examine_command(request, c)) {
        return false;
    }
    if (!c->size.runs_here && (!txn_has_level(m, LEVEL_PIPELINES) || request->pipeline->pass != 0 ||
                               !router_is_steady(m->router, c->group))) {
        return false;
    }
    if (!txn_has_level(m, LEVEL_PIPELINES)) {
        request->pipeline->joined_max = FEW_COMMANDS;
    }
    c->size.bytes = (uint32_t)member_commands_of(request).size;
    return may_all_combine(member_commands_of(request));
}

/* ---- answers --------------------------------------------------------------------------------- */

static uint32_t commands_in(struct list *link)
{
    const struct txn *t = txn_of_request(router_request_of(link));
    return t != NULL ? (uint32_t)t->plan.command_count : 1;
}

/* Returns true if so many commands are those of the member's first requests. */
static bool are_whole_requests(const struct member *member, uint32_t commands)
{
    uint32_t sum = 0;
    list_each(link, &member->requests) {
        sum += sum < commands ? commands_in(link) : 0;
    }
    return sum == commands;
}

/* What is sent in vain stays in proportion to what is executed. */
static void plan_next_round(const struct member *member, uint32_t executed)
{
    struct router_pipeline *p = member->pipeline;
    p->join_failures = executed > 0 ? 0 : (uint16_t)MIN(p->join_failures + 1u, FAILURES_MAX);
    if (executed < member->round.size.commands) {
        reached("txn: joined requests are cut");
        p->unjoined = (uint16_t)MAX((1u << p->join_failures) / 2, 1);
        p->joined_max = MAX(executed, FEW_COMMANDS / 2);
    }
    p->joined_max = MIN(2 * p->joined_max, ROUND_JOINED_MAX);
}

/* The last answer may free the pipeline, but a request that returns keeps it alive. */
static void answer_first(struct txn_manager *m, struct member *member, struct txn_answer answer)
{
    plan_next_round(member, answer.reply_count);
    while (answer.reply_count > 0) {
        struct list *link = member->requests.next;
        struct bytes own = answer.replies;
        for (uint32_t i = commands_in(link); i > 0; i--, answer.reply_count--) {
            struct bytes reply;
            bool is_there = resp_reply_take(&answer.replies, &reply);
            ensure(is_there); /* txn_answer_of has counted them. */
        }
        own.size -= answer.replies.size;
        member_finish(m, router_request_of(link), TXN_COMMITTED, own);
    }
    if (list_is_empty(&member->requests)) {
        mem_free(member);
    } else {
        member_return(m, member);
    }
}

static void answer_in_order(const struct join *j, struct txn_answer answer)
{
    uint64_t number = answer.commit_number;
    txn_hear_time(j->m, &answer);
    if (number != 0) {
        struct commit_place place = {j->member->round.group, number - 1, number};
        pubsub_commit_begin(j->m->options.scripts->pubsub, &place, 1);
    }
    answer_first(j->m, j->member, answer);
    if (number != 0) {
        pubsub_commit_end(j->m->options.scripts->pubsub);
    }
}

/* No request waits for a second timeout. */
static void refuse_all(struct txn_manager *m, struct member *member, struct bytes error)
{
    list_drain(link, &member->requests) {
        member_finish(m, router_request_of(link), TXN_NOT_EXECUTED, error);
    }
    mem_free(member);
}

static void join_free(struct join *j)
{
    list_remove(&j->link);
    call_deinit(&j->call);
    mem_free(j);
}

/* Requests return only if no copy of the call will execute them (JOIN-1). */
static void on_answered(struct call *c)
{
    static const char unknown[] = "-UNKNOWNRESULT the command may or may not have been executed "
                                  "(no answer of its group in time, or a lost reply)\r\n";
    struct join *j = container_of(c, struct join, call);
    struct txn_answer answer;
    j->member->pipeline->proxy = NULL;
    if (txn_answer_of(c, &answer) && are_whole_requests(j->member, answer.reply_count)) {
        answer_in_order(j, answer);
    } else if (!call_is_refused(c)) {
        reached("txn: the outcome of joined requests is unknown");
        member_give_up(j->m, j->member, bytes_of_text(unknown));
    } else if (c->outcome == REPLY_TRANSIENT && call_is_undelivered(c)) {
        refuse_all(j->m, j->member, buf_bytes(&c->reply));
    } else {
        reached("txn: joined requests are refused, and go by themselves");
        answer_first(j->m, j->member, (struct txn_answer){0});
    }
    join_free(j);
}

/* ---- sending --------------------------------------------------------------------------------- */

/* The router has encoded a plain command with its gateway's id, which a body must not have. */
static void append_commands(const struct router_request *request, struct buf *out)
{
    struct entry_reader reader;
    if (txn_of_request(request) != NULL) {
        buf_append_bytes(out, member_commands_of(request));
        return;
    }
    reached("txn: a plain command is joined");
    entry_reader_of(member_commands_of(request), &reader);
    for (struct txn_command c; plan_read_command(&reader, NULL, &c);) {
        plan_append(out, c, c.resp);
        plan_free_command(&c);
    }
}

static void append_request(const struct join *j, struct buf *out)
{
    uint8_t ends[ROUND_JOINED_MAX] = {0};
    struct script_request r = {.is_joined = true, .work.time_ms = txn_script_time_ms(j->m)};
    r.work.told = txn_time_floor(j->m);
    r.work.flags = member_publishes(j->member) ? TXN_PUBLISHES : 0u;
    list_each(link, &j->member->requests) {
        r.work.command_count += commands_in(link);
        ensure(r.work.command_count > 0 && r.work.command_count <= ROUND_JOINED_MAX);
        ends[r.work.command_count - 1] = 1;
    }
    if (txn_has_level(j->m, LEVEL_PIPELINES)) {
        r.ends = bytes_of(ends, r.work.command_count);
    }
    txn_name_witness(j->m, j->member->round.group, &r);
    script_request_append(out, &r);
    list_each(link, &j->member->requests) { /* The body is the rest of the request. */
        append_commands(router_request_of(link), out);
    }
}

void join_start(struct txn_manager *m,
                struct list *joins,
                struct router_pipeline *pipeline,
                const struct round *round)
{
    struct join *j = mem_alloc(sizeof *j);
    struct call_request request = {
        .group = round->group,
        .groups_seen = txn_group_count(m),
        .id = COMMAND_ID_SCRIPTRUN,
        .writer = pipeline->writer,
        .pass = pipeline->pass,
    };
    j->m = m;
    j->member = member_take(pipeline, round);
    list_append(joins, &j->link);
    call_init(&j->call, on_answered);
    pipeline->proxy = &j->call.pipeline;
    append_request(j, txn_scratch(m));
    txn_call(m, &j->call, &request, &m->scratch);
}

void join_destroy_all(struct list *joins)
{
    list_drain(link, joins) {
        struct join *j = container_of(link, struct join, link);
        mem_free(j->member);
        join_free(j);
    }
}
