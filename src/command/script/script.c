#include "command/script/script.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/fiber.h"
#include "base/protocol/error_texts.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "security/acl/rights.h"

#define US_WORK 1000u
/* The paused scripts share this much of a turn, and one alone takes half of it. */
#define SHARED_COST (8000u * US_WORK)
/* Beyond this cost in a turn no script starts, and the steps of the others are short. */
#define TURN_COST (2u * SHARED_COST)
#define SHORT_STEP_COST (250u * US_WORK)
/* Time counts only up to this multiple of the work; the rest was spent in other processes. */
#define COST_PER_WORK_MAX 16u
#define LOG_TEXT_BYTES 512u
/* A line of the log counts as this much work, so that a loop of them soon pauses. */
#define LOG_WORK (100u * US_WORK)

#define PROGRAM_VERSION 1u
/* This version ends with the rights of the script's user, and their size in four bytes. */
#define PROGRAM_VERSION_RESTRICTED 2u
/* The size of the function precedes the digest. The function and the text follow it. */
enum program_field {
    PROGRAM_AT_VERSION = 0,
    PROGRAM_AT_FLAGS = 1,
    PROGRAM_AT_DIGEST = 6,
};

_Static_assert(SANDBOX_STACK_BYTES <= FIBER_DEEP_BYTES, "scripts run on deep fibers");

static struct script *script_of(const struct list *link)
{
    return container_of(link, struct script, link);
}

/* ---- all scripts of a node ------------------------------------------------------------------- */

void scripts_init(struct scripts *s, struct env *env, uint32_t request_timeout_ms)
{
    *s = (struct scripts){
        .env = env,
        .sandbox = sandbox_create(),
        .time_limit_ms = request_timeout_ms / 2,
    };
    list_init(&s->running);
    buf_init(&s->time_program, BUF_UNBOUNDED);
}

/* No flush or snapshot does this, as a paused script still needs its Lua (CVE-2026-23631). */
void scripts_deinit(struct scripts *s)
{
    ensure(s->running_count == 0);
    sandbox_destroy(s->sandbox);
    timestamps_deinit(&s->timestamps);
    buf_deinit(&s->time_program);
}

bool scripts_are_spent(const struct scripts *s)
{
    return s->turn_cost > (uint64_t)TURN_COST;
}

bool scripts_kill(struct scripts *s, bool are_functions)
{
    uint64_t now_us = env_now_us(s->env);
    bool has_killed = false;
    list_each(link, &s->running) {
        struct script *script = script_of(link);
        if ((script->function.size > 0) == are_functions &&
            now_us - script->started_us >= (uint64_t)SCRIPT_KILL_AGE_MS * MS_US) {
            script->is_killed = true;
            has_killed = true;
        }
    }
    return has_killed;
}

bool scripts_is_killed(const struct scripts *s, const struct view *view)
{
    list_each(link, &s->running) {
        if (script_of(link)->view == view) {
            return script_of(link)->is_killed;
        }
    }
    return false;
}

uint64_t scripts_oldest_age_us(const struct scripts *s)
{
    return s->running_count > 0 ? env_now_us(s->env) - script_of(s->running.next)->started_us : 0;
}

const struct script *scripts_oldest_function(const struct scripts *s)
{
    list_each(link, &s->running) {
        if (script_of(link)->function.size > 0) {
            return script_of(link);
        }
    }
    return NULL;
}

/* ---- one script ------------------------------------------------------------------------------ */

/* Uses up the view's step, which pauses the script or, where it cannot pause, stops it. */
static bool end_step(struct view *view)
{
    return view_spend(view, view->execution->work_max + 1);
}

/* Adds the cost of this work, and of what the script's commands have done since the last call. */
static void count_cost(struct script *script, uint64_t work)
{
    uint64_t now_us = env_now_us(script->scripts->env);
    uint64_t view_work = script->view->execution->work;
    uint64_t cost = (now_us - script->counted_us) * US_WORK;
    if (view_work < script->counted_work) {
        cost = 0; /* A command has paused. */
        script->step_cost = 0;
        script->counted_work = 0;
    }
    work += view_work - script->counted_work;
    cost = cost < work ? work : cost < COST_PER_WORK_MAX * work ? cost : COST_PER_WORK_MAX * work;
    script->step_cost += cost;
    script->scripts->turn_cost += cost;
    script->counted_us = now_us;
}

static bool is_step_over(const struct script *script)
{
    uint32_t count = script->scripts->running_count;
    return script->step_cost > SHARED_COST / MAX(count, 2) ||
           (script->step_cost > (uint64_t)SHORT_STEP_COST && scripts_are_spent(script->scripts));
}

static bool on_spend(struct sandbox_host *host, uint64_t work)
{
    struct script *script = container_of(host, struct script, host);
    struct scripts *s = script->scripts;
    const struct execution *e = script->view->execution;
    count_cost(script, work);
    bool is_over = is_step_over(script) || e->work + work > e->work_max;
    if (!(is_over ? end_step(script->view) : view_spend(script->view, work))) {
        return false;
    }
    if (is_over) {
        script->counted_us = env_now_us(s->env);
        script->step_cost = 0;
    }
    script->counted_work = e->work;
    uint64_t granted_us = script->granted_us != NULL ? *script->granted_us : 0;
    script->is_out_of_time = script->counted_us - script->started_us >
                             (uint64_t)script->time_limit_ms * MS_US + granted_us;
    return !script->is_killed && !script->is_out_of_time;
}

static void on_log(struct sandbox_host *host, unsigned level, struct bytes text)
{
    static const enum env_level levels[] = {
        ENV_LEVEL_DEBUG,
        ENV_LEVEL_DEBUG,
        ENV_LEVEL_INFO,
        ENV_LEVEL_WARNING,
    };
    struct script *script = container_of(host, struct script, host);
    char line[LOG_TEXT_BYTES];
    size_t size = MIN(text.size, sizeof line);
    ensure(level < COUNT_OF(levels));
    for (size_t i = 0; i < size; i++) {
        line[i] = (char)(text.data[i] < ' ' || text.data[i] > '~' ? '?' : text.data[i]);
    }
    env_log(script->scripts->env, levels[level], "script text=%.*s", (int)size, line);
    script->view->execution->work += (uint64_t)LOG_WORK;
}

static uint64_t on_now_us(struct sandbox_host *host)
{
    return env_now_us(container_of(host, struct script, host)->scripts->env);
}

bool script_begin(struct script *script, struct scripts *scripts, struct view *view)
{
    *script = (struct script){
        .host = {.spend = on_spend,
                 .log = on_log,
                 .now_us = on_now_us,
                 .is_held_back = command_is_held_back(scripts->server),
                 .lacks_valkey_names = command_lacks_level(scripts->server, LEVEL_SERVER_NAME)},
        .scripts = scripts,
        .time_limit_ms = scripts->time_limit_ms,
        .view = view,
    };
    list_init(&script->link);
    while (view->execution->pause != NULL &&
           (scripts->running_count >= SCRIPTS_RUNNING_MAX || scripts_are_spent(scripts))) {
        reached("command: a script waits for others to end");
        if (!end_step(view)) {
            return false;
        }
    }
    script->started_us = script->counted_us = env_now_us(scripts->env);
    script->counted_work = view->execution->work;
    list_append(&scripts->running, &script->link);
    scripts->running_count++;
    return true;
}

enum script_end script_end(struct script *script, enum sandbox_result result, struct buf *reply)
{
    script->scripts->running_count -= list_is_empty(&script->link) ? 0 : 1;
    list_remove(&script->link);
    if (result != SANDBOX_STOPPED) {
        count_cost(script, WORK_PAGE);
        return result == SANDBOX_OVER_LIMIT ? SCRIPT_OVER_LIMIT : SCRIPT_RETURNED;
    }
    if (script->is_killed) {
        resp_write_errorf(reply,
                          ERROR_SCRIPT_KILLED " with %s KILL; nothing was changed",
                          script->function.size > 0 ? "FUNCTION" : "SCRIPT");
    } else if (script->is_out_of_time) {
        resp_write_errorf(reply,
                          ERROR_SCRIPT_TIME " %u ms (see busy-reply-threshold); "
                                            "nothing was changed",
                          (unsigned)script->time_limit_ms);
    }
    return script->is_killed || script->is_out_of_time ? SCRIPT_KILLED : SCRIPT_STOPPED;
}

/* ---- the prepared argument ------------------------------------------------------------------- */

void script_program_append(struct buf *out, const struct sandbox_program *program, unsigned flags)
{
    ensure(program->digest.size == SANDBOX_DIGEST_BYTES && flags <= UINT8_MAX);
    uint8_t head[] = {PROGRAM_VERSION, (uint8_t)(flags & ~SCRIPT_NO_TOUCH)};
    buf_append(out, head, sizeof head);
    buf_append_u32(out, (uint32_t)program->function.size);
    buf_append_bytes(out, program->digest);
    buf_append_bytes(out, program->function);
    buf_append_bytes(out, program->text);
}

void script_program_append_by_name(struct buf *out)
{
    static const uint8_t zeros[SANDBOX_DIGEST_BYTES];
    script_program_append(out, &(struct sandbox_program){.digest = {zeros, sizeof zeros}}, 0);
}

const struct bytes *script_time_args(struct scripts *s)
{
    if (s->time_program.size == 0) {
        char digest[SANDBOX_DIGEST_BYTES];
        s->time_args[0] = bytes_of_text("eval_ro");
        s->time_args[1] = bytes_of_text("return redis.call('TIME')");
        s->time_args[2] = bytes_of_text("0");
        sandbox_digest(s->time_args[1], digest);
        struct sandbox_program program = {.digest = bytes_of(digest, sizeof digest)};
        script_program_append(&s->time_program, &program, 0);
        s->time_args[3] = buf_bytes(&s->time_program);
    }
    return s->time_args;
}

bool script_is_by_name(const struct command *command, struct bytes last_arg)
{
    struct sandbox_program program;
    struct bytes rights;
    unsigned flags = 0;
    return command->preparation == PREPARE_FCALL &&
           script_program_read(last_arg, &program, &flags, &rights) && program.text.size == 0;
}

uint64_t script_mark(const struct command *command, const struct bytes *args, size_t arg_count)
{
    struct bytes prepared = args[arg_count - 1];
    if (command->preparation == PREPARE_FCALL ||
        prepared.size < PROGRAM_AT_DIGEST + SANDBOX_DIGEST_BYTES) {
        return omap_hash(args[1], 0);
    }
    return get_u64_le(prepared.data + PROGRAM_AT_DIGEST);
}

static bool take_rights(struct bytes *prepared, struct bytes *out_rights)
{
    *out_rights = bytes_of_text(RIGHTS_ALL);
    if (prepared->size < sizeof(uint32_t) ||
        prepared->data[PROGRAM_AT_VERSION] != PROGRAM_VERSION_RESTRICTED) {
        return prepared->size > 0 && prepared->data[PROGRAM_AT_VERSION] == PROGRAM_VERSION;
    }
    prepared->size -= sizeof(uint32_t);
    size_t size = get_u32_le(prepared->data + prepared->size);
    if (size > prepared->size) {
        return false;
    }
    prepared->size -= size;
    *out_rights = bytes_of(prepared->data + prepared->size, size);
    return true;
}

struct command_call script_take_rights(const struct command_call *call)
{
    struct command_call own = *call;
    struct sandbox_program none;
    unsigned flags = 0;
    bool is_read =
        call->is_in_script ||
        script_program_read(call->args[--own.arg_count], &none, &flags, &call->runner->rights);
    ensure(is_read); /* This node has appended it. */
    return own;
}

void script_program_restrict(struct buf *program, struct bytes rights)
{
    struct bytes plain = buf_bytes(program);
    struct bytes old_rights;
    if (script_is_refusal(plain)) {
        return;
    }
    if (take_rights(&plain, &old_rights)) {
        program->size = plain.size;
        program->data[PROGRAM_AT_VERSION] = PROGRAM_VERSION;
    }
    if (!bytes_equal_text(rights, RIGHTS_ALL)) {
        program->data[PROGRAM_AT_VERSION] = PROGRAM_VERSION_RESTRICTED;
        buf_append_bytes(program, rights);
        buf_append_u32(program, (uint32_t)rights.size);
    }
}

void script_program_ask(struct buf *program, unsigned parts)
{
    if (!script_is_refusal(buf_bytes(program))) {
        program->data[PROGRAM_AT_FLAGS] |= (uint8_t)parts;
    }
}

bool script_program_asks(struct bytes prepared, enum trace_part part)
{
    return !script_is_refusal(prepared) && (prepared.data[PROGRAM_AT_FLAGS] & part) != 0;
}

bool script_program_only_reads(struct bytes prepared)
{
    return !script_is_refusal(prepared) &&
           (prepared.data[PROGRAM_AT_FLAGS] & SANDBOX_NO_WRITES) != 0;
}

bool script_program_read(struct bytes prepared,
                         struct sandbox_program *out_program,
                         unsigned *out_flags,
                         struct bytes *out_rights)
{
    if (!take_rights(&prepared, out_rights)) {
        return false;
    }
    struct decoder d = decoder_of(prepared);
    (void)decode_u8(&d); /* take_rights has checked the version. */
    *out_flags = decode_u8(&d);
    uint32_t function_bytes = decode_u32(&d);
    *out_program = (struct sandbox_program){.digest = decode_bytes(&d, SANDBOX_DIGEST_BYTES)};
    out_program->function = decode_bytes(&d, function_bytes);
    out_program->text = decode_rest(&d);
    return !d.has_failed;
}
