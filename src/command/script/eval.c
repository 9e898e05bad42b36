/*
 * EVAL, FCALL and their kind. The gateway has looked the program up and appended it as the last
 * argument. The handler runs it, and gives each command that it calls to the script's runner.
 */
#include "base/level.h"
#include "base/prng.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/admin/admin.h"
#include "command/growth.h"
#include "command/pubsub.h"
#include "command/rights.h"
#include "command/script/script.h"
#include "command/uses.h"
#include "security/audit/log.h"

#define KEYS_AT 3u
/* A script's further refusals do not reach ACL LOG, and the audit log only counts them. */
#define DENIALS_BYTES_MAX (4u * KIB)
/* INFO asks the kernel about the process, and looks at every client. */
#define INFO_WORK 200000u

static enum command_result eval_run(struct command_call *call);

#define WRITE_NOTE "We cannot tell how the keys will be used so we assume the worst, RW and UPDATE"
#define READ_NOTE "We cannot tell how the keys will be used so we assume the worst, RO and ACCESS"
#define SCRIPT_COMMAND(job, flag, key_access, key_note)                                            \
    .handler = eval_run, .semantics = 1, .level = LEVEL_SCRIPTS, .arity = -3,                      \
    .flags = (flag) | COMMAND_SCRIPT | COMMAND_PREPARED | COMMAND_NO_SCRIPT | COMMAND_STALE_OK |   \
             COMMAND_SKIP_MONITOR,                                                                 \
    .preparation = (job), .policy = COMMAND_ONE_SHARD, .section = SECTION_SCRIPTING,               \
    .keys = {.first = KEYS_AT,                                                                     \
             .last = -1,                                                                           \
             .step = 1,                                                                            \
             .is_counted = true,                                                                   \
             .access = (key_access),                                                               \
             .note = (key_note)}

const struct command command_table_eval[] = {
    {
        .name = "eval",
        .id = COMMAND_ID_EVAL,
        SCRIPT_COMMAND(PREPARE_EVAL, COMMAND_WRITE, "RW access update", WRITE_NOTE),
        .syntax = "script numkeys:int [key ...] [arg ...]",
        .since = "2.6.0",
        .complexity = "Depends on the script that is executed.",
        .summary = "Execute a Lua script server side",
    },
    {
        .name = "eval_ro",
        .id = COMMAND_ID_EVAL_RO,
        SCRIPT_COMMAND(PREPARE_EVAL, COMMAND_READ, "RO access", READ_NOTE),
        .syntax = "script numkeys:int [key ...] [arg ...]",
        .since = "7.0.0",
        .complexity = "Depends on the script that is executed.",
        .summary = "Execute a read-only Lua script server side",
    },
    {
        .name = "evalsha",
        .id = COMMAND_ID_EVALSHA,
        SCRIPT_COMMAND(PREPARE_EVALSHA, COMMAND_WRITE, "RW access update", NULL),
        .syntax = "sha1 numkeys:int [key ...] [arg ...]",
        .since = "2.6.0",
        .complexity = "Depends on the script that is executed.",
        .summary = "Execute a Lua script server side",
    },
    {
        .name = "evalsha_ro",
        .id = COMMAND_ID_EVALSHA_RO,
        SCRIPT_COMMAND(PREPARE_EVALSHA, COMMAND_READ, "RO access", NULL),
        .syntax = "sha1 numkeys:int [key ...] [arg ...]",
        .since = "7.0.0",
        .complexity = "Depends on the script that is executed.",
        .summary = "Execute a read-only Lua script server side",
    },
    {
        .name = "fcall",
        .id = COMMAND_ID_FCALL,
        SCRIPT_COMMAND(PREPARE_FCALL, COMMAND_WRITE, "RW access update", WRITE_NOTE),
        .syntax = "function numkeys:int [key ...] [arg ...]",
        .since = "7.0.0",
        .complexity = "Depends on the function that is executed.",
        .summary = "Invoke a function",
    },
    {
        .name = "fcall_ro",
        .id = COMMAND_ID_FCALL_RO,
        SCRIPT_COMMAND(PREPARE_FCALL, COMMAND_READ, "RO access", READ_NOTE),
        .syntax = "function numkeys:int [key ...] [arg ...]",
        .since = "7.0.0",
        .complexity = "Depends on the function that is executed.",
        .summary = "Invoke a read-only function",
    },
    {.name = NULL},
};

/* This is one run of a script. */
struct evaluation {
    struct script script;
    struct command_call *call;
    uint8_t database; /* SELECT changes it until the script ends. */
    bool is_read_only;
    bool is_no_touch;
    bool has_told_time;
    bool may_exceed; /* maxmemory no longer stops it, so that it cannot end half done. */
    uint64_t seed;
    struct bytes rights;
    struct buf denials;
    uint64_t denial_count;
    uint64_t kept_denial_count;
    const struct command *flush; /* the last command that has changed whole databases, or NULL */
    struct buf messages;         /* what it has published, as records */
    uint32_t message_count;
    size_t message_bytes;
    struct buf fenced; /* the error of the guard that has stopped it */
    struct script_trace trace;
};

/* ---- the commands of a script ---------------------------------------------------------------- */

/* Returns why the script may not call the command, which may be NULL; or NULL if it may. */
static const char *problem_of(const struct evaluation *e,
                              const struct command *command,
                              size_t arg_count)
{
    if (command == NULL || (command->subcommands != NULL && arg_count > 1)) {
        return "ERR Unknown Redis command called from script";
    }
    if (!command_arity_fits(command, arg_count) || command->handler == NULL) {
        return "ERR Wrong number of args calling Redis command from script";
    }
    if ((command->flags & (COMMAND_NO_SCRIPT | COMMAND_REFUSED)) != 0) {
        return "ERR This Redis command is not allowed from script";
    }
    if (e->is_read_only && (command->flags & (COMMAND_WRITE | COMMAND_PUBLISHES)) != 0) {
        return "ERR Write commands are not allowed from read-only scripts.";
    }
    if ((command->flags & COMMAND_PUBLISHES) != 0) {
        return NULL;
    }
    if (command->policy == COMMAND_LOCAL) {
        return command->runs_on_any_node
                   ? NULL
                   : "ERR This Redis command is not allowed from script, which "
                     "may run on any node; call it outside the script";
    }
    return command->keys.first != 0 || command_is_of_databases(command)
               ? NULL
               : "ERR This Redis command is not allowed from script";
}

/* The arguments of a client are checked as they are parsed; those of a script are checked here. */
static bool sizes_fit(const struct bytes *args, size_t arg_count, struct buf *reply)
{
    for (size_t i = 0; i < arg_count; i++) {
        if (args[i].size > LIMIT_VALUE_BYTES) {
            resp_write_errorf(reply, "ERR argument is longer than %u bytes", LIMIT_VALUE_BYTES);
            return false;
        }
    }
    return true;
}

/* Each script gets a time of its own, also within one transaction (TIME-1). */
static uint64_t wall_us(void *owner)
{
    struct evaluation *e = owner;
    struct script_runner *r = e->call->runner;
    struct scripts *node = r->scripts;
    bool is_first = r->told.last_us == 0;
    for (size_t i = 0; is_first && i < COUNT_OF(r->floor_us); i++) {
        (void)timestamps_hear(&node->timestamps, node->env, r->floor_us[i]);
    }
    uint64_t now_us = e->has_told_time ? timestamps_now(&node->timestamps, node->env)
                                       : timestamps_next(&node->timestamps, node->env);
    e->has_told_time = true;
    if (is_first && r->told.first_us != 0) {
        now_us = r->told.first_us;
    }
    r->told.first_us = is_first ? now_us : MIN(r->told.first_us, now_us);
    r->told.last_us = now_us;
    return now_us;
}

static uint32_t acknowledged_replicas(void *owner)
{
    const struct evaluation *e = owner;
    const struct command_admin *node = e->call->runner->scripts->server->admin;
    return node->acknowledged_replicas(node->owner);
}

static void write_info(void *owner,
                       const struct client *client,
                       const struct bytes *sections,
                       size_t count,
                       struct buf *out)
{
    const struct command_call *call = owner;
    const struct command_server *node = call->runner->scripts->server;
    node->info(node->owner, client, sections, count, out);
    call->view->execution->work += INFO_WORK;
}

static void run_local(struct evaluation *e, struct command_call *call)
{
    struct command_admin admin = {
        .wall_us = wall_us,
        .acknowledged_replicas = acknowledged_replicas,
        .owner = e,
    };
    struct command_server server = {
        .admin = &admin,
        .info = write_info,
        .owner = call,
        .pubsub = call->runner->scripts->pubsub,
    };
    struct client client = {.resp = call->resp, .database = e->database};
    size_t before = call->reply->size;
    call->server = &server;
    call->client = &client;
    (void)call->command->handler(call);
    if ((call->command->flags & COMMAND_PUBSUB) != 0) {
        call->view->execution->work += command_pubsub_steps(call, call->reply->size - before);
    }
    call->server = NULL;
    call->client = NULL;
    e->database = client.database;
}

/* Keeps the message for the gateway. Returns false if the script has been stopped meanwhile. */
static bool publish(struct evaluation *e, struct command_call *call)
{
    struct pubsub_record message;
    uint64_t *steps = &call->runner->published_steps;
    uint64_t steps_before = *steps;
    size_t size = call->args[1].size + call->args[2].size;
    if (e->message_count == LIMIT_SCRIPT_MESSAGES ||
        e->message_bytes + size > LIMIT_MESSAGE_BYTES) {
        resp_write_errorf(call->reply,
                          "ERR a script publishes at most %u messages, of %u bytes together",
                          LIMIT_SCRIPT_MESSAGES,
                          LIMIT_MESSAGE_BYTES);
    } else if (command_check_message(call, call->runner->scripts->pubsub, &message, steps)) {
        pubsub_record_append(&e->messages, &message);
        e->message_count++;
        e->message_bytes += size;
    }
    return e->script.host.spend(&e->script.host, *steps - steps_before + size / 4);
}

/* Returns false after writing OOM. */
static bool has_memory(const struct command_call *call)
{
    struct script_runner *runner = call->runner;
    if (runner->is_out_of_memory == NULL || !runner->is_out_of_memory(runner, call)) {
        return true;
    }
    resp_write_error(call->reply, ERROR_OOM);
    return false;
}

/* A guard's error stops the script, because pcall could otherwise catch it and write on. */
static bool run_on_keys(struct evaluation *e, struct command_call *call)
{
    size_t before = call->reply->size;
    const struct env *env = call->runner->scripts->env;
    if (memory_is_any_small(env) &&
        !command_fits_memory(env, call->command, call->args, call->arg_count, 0, call->reply)) {
        return true;
    }
    if (command_may_use(call->recency, call->command, e->is_no_touch)) {
        command_note_uses(call);
    }
    view_select(call->view, call->database);
    enum command_result result = call->runner->run(call->runner, call);
    if (result == COMMAND_ERROR && (call->command->flags & COMMAND_GUARDS) != 0) {
        buf_append(&e->fenced, call->reply->data + before, call->reply->size - before);
        return false;
    }
    return result != COMMAND_NOT_CACHED;
}

static enum sandbox_permission on_may(struct sandbox_host *host,
                                      const struct bytes *args,
                                      size_t arg_count)
{
    struct evaluation *e = container_of(host, struct evaluation, script.host);
    const struct command *command = command_find(args, arg_count);
    if (command == NULL || (command->subcommands != NULL && arg_count > 1)) {
        return SANDBOX_NO_SUCH_COMMAND;
    }
    struct verdict v = command_may(e->rights, command, args, arg_count);
    e->call->view->execution->work += v.steps;
    return v.reason == DENIAL_NONE ? SANDBOX_ALLOWED : SANDBOX_FORBIDDEN;
}

static bool is_allowed(struct evaluation *e, const struct verdict *v, struct buf *reply)
{
    if (v->reason != DENIAL_NONE) {
        verdict_write(v, VERDICT_IN_SCRIPT, reply);
        e->denial_count++;
    }
    if (v->reason != DENIAL_NONE && e->denials.size < (size_t)DENIALS_BYTES_MAX) {
        verdict_append(v, &e->denials);
        e->kept_denial_count++;
    }
    return v->reason == DENIAL_NONE;
}

/* Runs a command that has passed all checks. Returns false if the script has to stop. */
static bool run_checked(struct evaluation *e, struct command_call *call)
{
    const struct command *named = call->command;
    size_t before = call->reply->size;
    bool goes_on = true;
    call->command = command_variant(named, call->args, call->arg_count);
    if ((named->flags & COMMAND_PUBLISHES) != 0) {
        goes_on = publish(e, call);
    } else if (named->policy == COMMAND_LOCAL) {
        run_local(e, call);
    } else {
        goes_on = run_on_keys(e, call);
    }
    if (goes_on) {
        bool has_failed = call->reply->data[before] == '-';
        if (!has_failed && named->policy == COMMAND_ALL_GROUPS &&
            (named->flags & COMMAND_WRITE) != 0) {
            e->flush = named;
        }
        call->command = named;
        call->database = e->database;
        call->view->execution->work += script_trace_note(&e->trace, call, has_failed);
    }
    return goes_on;
}

static bool on_call(struct sandbox_host *host,
                    const struct bytes *args,
                    size_t arg_count,
                    uint8_t resp,
                    struct buf *reply)
{
    struct evaluation *e = container_of(host, struct evaluation, script.host);
    struct command_call call = *e->call;
    const struct command *command = command_find(args, arg_count);
    const char *problem = problem_of(e, command, arg_count);
    struct verdict verdict = {0};
    if (problem == NULL) {
        verdict = command_may(e->rights, command, args, arg_count);
    }
    if (!host->spend(host, WORK_PAGE + verdict.steps)) {
        return false;
    }
    if (problem != NULL) {
        resp_write_error(reply, problem);
    }
    if (problem != NULL || !is_allowed(e, &verdict, reply) || !sizes_fit(args, arg_count, reply) ||
        !command_keys_fit(command, args, arg_count, reply) ||
        !command_level_permits(command_extended(command, args, arg_count), call.level, reply)) {
        script_trace_reject(&e->trace, command);
        return true;
    }
    call.command = command;
    call.args = args;
    call.arg_count = arg_count;
    call.resp = resp;
    call.reply = reply;
    call.database = e->database;
    call.seed = e->seed++;
    call.is_in_script = true;
    if (!e->may_exceed && command_needs_room(command) && !has_memory(&call)) {
        script_trace_reject(&e->trace, command);
        return true;
    }
    e->may_exceed = e->may_exceed || (command->flags & COMMAND_WRITE) != 0;
    return run_checked(e, &call);
}

/* ---- the script ------------------------------------------------------------------------------ */

/* As in Redis, such a program is judged by its flags, and any other by its first write. */
static bool declares_flags(const struct sandbox_program *program)
{
    return program->function.size > 0 ||
           (program->text.size >= 2 && memcmp(program->text.data, "#!", 2) == 0);
}

/* The gateway writes the lines that name the client, but only from a reply that reaches it. */
static void audit_run(const struct evaluation *e, bool stands)
{
    struct env *env = e->call->runner->scripts->env;
    uint64_t lost = e->denial_count - (stands ? e->kept_denial_count : 0);
    if (lost > 0) {
        audit_write(env, &(struct audit_line){.event = AUDIT_EVENT_LOSS, .dropped = lost});
    }
    if (stands && e->flush != NULL) {
        struct audit_line line = {
            .event = AUDIT_EVENT_ADMIN,
            .outcome = AUDIT_OUTCOME_BEGUN,
            .context = "lua",
            .command = e->flush->name,
        };
        audit_write(env, &line);
    }
}

static enum command_result run(struct command_call *call,
                               const struct sandbox_input *input,
                               unsigned flags,
                               struct bytes rights)
{
    struct evaluation e = {
        .call = call,
        .database = call->database,
        .is_read_only =
            (call->command->flags & COMMAND_READ) != 0 || (flags & SANDBOX_NO_WRITES) != 0,
        .is_no_touch = (flags & SCRIPT_NO_TOUCH) != 0,
        .may_exceed = declares_flags(&input->program),
        .seed = prng_mix(call->seed),
        .rights = rights,
    };
    struct script_runner *runner = call->runner;
    struct sandbox_host *host = &e.script.host;
    enum sandbox_result result = SANDBOX_STOPPED;
    size_t reply_at = call->reply->size;
    runner->rights = rights;
    buf_init(&e.messages, BUF_UNBOUNDED);
    buf_init(&e.fenced, BUF_UNBOUNDED);
    buf_init(&e.denials, BUF_UNBOUNDED);
    script_trace_init(&e.trace, flags, &runner->traces);
    if (script_begin(&e.script, runner->scripts, call->view)) {
        bool is_first = runner->started_us == 0;
        runner->started_us = is_first ? e.script.started_us : runner->started_us;
        e.script.started_us = runner->started_us;
        e.script.time_limit_ms = runner->time_limit_ms;
        e.script.granted_us = &runner->granted_us;
        e.script.function = input->program.function;
        e.script.args = call->args;
        e.script.arg_count = call->arg_count - 1;
        host->call = on_call;
        host->may = on_may;
        if (is_first || host->spend(host, 0)) {
            result = sandbox_run(runner->scripts->sandbox, host, input, call->reply);
        }
    }
    runner->end = script_end(&e.script, result, call->reply);
    runner->is_out_of_time = runner->end == SCRIPT_KILLED && !e.script.is_killed;
    if (runner->end == SCRIPT_STOPPED && e.fenced.size > 0) {
        runner->end = SCRIPT_FENCED;
        buf_append_bytes(call->reply, buf_bytes(&e.fenced));
    }
    buf_deinit(&e.fenced);
    bool stands = runner->end == SCRIPT_RETURNED && (result == SANDBOX_DONE || !runner->is_strict);
    runner->has_published = runner->has_published || (stands && e.message_count > 0);
    buf_take(&e.denials, &e.messages);
    if (stands && e.denials.size > 0) {
        command_wrap_reply(call->reply, reply_at, buf_bytes(&e.denials));
    }
    if (stands) {
        script_trace_wrap(&e.trace, call->reply, reply_at);
    }
    script_trace_deinit(&e.trace);
    buf_deinit(&e.denials);
    buf_deinit(&e.messages);
    if (runner->end == SCRIPT_STOPPED) {
        return COMMAND_NOT_CACHED;
    }
    audit_run(&e, stands);
    return result == SANDBOX_DONE ? COMMAND_DONE : COMMAND_ERROR;
}

static enum command_result run_program(struct command_call *call,
                                       struct sandbox_input *input,
                                       unsigned flags,
                                       struct bytes rights)
{
    if (declares_flags(&input->program) && (flags & (SANDBOX_ALLOW_OOM | SANDBOX_NO_WRITES)) == 0 &&
        !has_memory(call)) {
        call->runner->end = SCRIPT_OVER_LIMIT;
        return COMMAND_ERROR;
    }
    input->keys = call->args + KEYS_AT;
    input->key_count = command_key_count(call->command, call->args, call->arg_count - 1);
    input->args = input->keys + input->key_count;
    input->arg_count = call->arg_count - 1 - KEYS_AT - input->key_count;
    return run(call, input, flags, rights);
}

/* The reference keeps the text alive if its library goes while it pauses (CVE-2026-23631). */
static enum command_result run_by_name(struct command_call *call,
                                       struct sandbox_input *input,
                                       unsigned asked,
                                       struct bytes rights)
{
    const struct functions *f = call->runner->scripts->functions;
    unsigned flags = 0;
    struct shared *memory =
        f != NULL ? f->find(f->owner, call->args[1], &input->program, &flags) : NULL;
    if (memory == NULL) {
        return command_fail(call, ERROR_NO_FUNCTION);
    }
    bool is_allowed =
        (flags & SANDBOX_NO_WRITES) != 0 || (call->command->flags & COMMAND_READ) == 0;
    enum command_result result =
        is_allowed ? run_program(call, input, asked | (flags & ~SCRIPT_NO_TOUCH), rights)
                   : command_fail(call, ERROR_SCRIPT_WRITES);
    shared_unref(memory);
    return result;
}

static enum command_result eval_run(struct command_call *call)
{
    struct bytes prepared = call->args[call->arg_count - 1];
    struct sandbox_input input = {
        .resp = call->resp,
        .seed = call->seed,
        .is_shallow = call->level < LEVEL_TRACES,
    };
    struct bytes rights;
    unsigned flags = 0;
    if (script_is_refusal(prepared)) {
        buf_append_bytes(call->reply, prepared);
        return COMMAND_ERROR;
    }
    if (call->arg_count <= KEYS_AT ||
        !script_program_read(prepared, &input.program, &flags, &rights)) {
        return command_fail(call, "ERR malformed script");
    }
    if (script_brings_text(call->command)) {
        input.program.text = call->args[1];
    }
    if (script_is_by_name(call->command, prepared)) {
        return run_by_name(call, &input, flags, rights);
    }
    return run_program(call, &input, flags, rights);
}
