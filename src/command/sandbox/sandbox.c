#include "command/sandbox/sandbox.h"

#include <sha1.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/prng.h"
#include "base/protocol/resp_writer.h"
#include "command/sandbox/functions.h"
#include "command/sandbox/interpreter.h"
#include "command/sandbox/lib_support.h"
#include "command/sandbox/libraries.h"
#include "command/sandbox/redis_api.h"
#include "command/sandbox/run.h"
#include "command/sandbox/shebang.h"
#include "command/sandbox/values.h"
#include "command/sandbox/vm.h"

#define IDLE_INTERPRETERS_MAX 2u
#define RUN_WORK 200u
/* This is what Lua's collector starts with for its pause and for its step size. */
#define COLLECTOR_SETTING 200
/* The text of an error is cut here, so that its place still fits behind it. */
#define ERROR_TEXT_BYTES_MAX ((int)RESP_ERROR_TEXT_BYTES_MAX - 256)

/* These stay at the bottom of an interpreter's stack. */
enum {
    ERROR_HANDLER = 1,
    JOB_STARTER
};

struct sandbox {
    struct heap_budget memory;
    struct interpreter *idle[IDLE_INTERPRETERS_MAX];
    unsigned idle_count;
};

/* A job is a run together with what it is for. */
struct job {
    struct run run;
    /* It runs in protected mode, and appends the reply unless it raises an error. */
    void (*perform)(lua_State *L, struct job *job);
    unsigned flags;
    void (*on_function)(void *ctx, const struct sandbox_function *f);
    void *ctx;
};

struct sandbox *sandbox_create(void)
{
    struct sandbox *s = mem_alloc_zero(sizeof *s);
    s->memory.held_max = LIMIT_SCRIPTS_MEMORY_BYTES;
    return s;
}

void sandbox_limit_memory(struct sandbox *s, uint64_t bytes)
{
    ensure(s->memory.held == 0);
    s->memory.held_max = MIN(s->memory.held_max, bytes);
}

void sandbox_destroy(struct sandbox *s)
{
    if (s == NULL) {
        return;
    }
    while (s->idle_count > 0) {
        interpreter_destroy(s->idle[--s->idle_count]);
    }
    ensure(s->memory.held == 0);
    mem_free(s);
}

uint64_t sandbox_memory(const struct sandbox *s)
{
    return s->memory.held;
}

void sandbox_digest(struct bytes text, char out_digest[SANDBOX_DIGEST_BYTES])
{
    char digest[SHA1_DIGEST_STRING_LENGTH];
    SHA1Data(text.size > 0 ? text.data : (const uint8_t *)"", text.size, digest);
    memcpy(out_digest, digest, SANDBOX_DIGEST_BYTES);
}

/* Writes the error on top of the stack, which is a table unless the error handler has failed. */
static void write_error(lua_State *L, const struct run *r)
{
    const struct sandbox_program *program = &r->input->program;
    struct bytes name = program->function.size > 0 ? program->function : program->digest;
    if (!lua_istable(L, -1)) {
        resp_write_errorf(r->reply,
                          "ERR Error running script %.*s, %.100s",
                          (int)name.size,
                          (const char *)name.data,
                          lua_tostring(L, -1));
        return;
    }
    values_push_field(L, -1, "err");
    const char *text = lua_tostring(L, -1);
    if (r->stage != RUN_STAGE_RUNNING) {
        resp_write_errorf(r->reply,
                          "ERR Error registering functions: %.*s",
                          ERROR_TEXT_BYTES_MAX,
                          text);
    } else if (values_push_field(L, -2, "source") == LUA_TSTRING) {
        values_push_field(L, -3, "line");
        resp_write_errorf(r->reply,
                          "%.*s script: %.*s, on %s:%d.",
                          ERROR_TEXT_BYTES_MAX,
                          text,
                          (int)name.size,
                          (const char *)name.data,
                          lua_tostring(L, -2),
                          (int)lua_tointeger(L, -1));
    } else {
        resp_write_error(r->reply, text[0] != '\0' ? text : "ERR");
    }
}

static int start_job(lua_State *L)
{
    struct job *job = lua_touserdata(L, 1);
    job->perform(L, job);
    return 0;
}

/*
 * What this calls outside of lua_pcall could only fail for lack of memory, and then the allocator
 * leaves the run. So Lua never panics.
 */
static void perform(struct job *job)
{
    struct run *r = &job->run;
    if (r->interpreter->L == NULL) {
        interpreter_open(r->interpreter);
        lua_pushcfunction(r->interpreter->L, redis_api_describe_error);
        lua_pushcfunction(r->interpreter->L, start_job);
    }
    lua_State *L = r->interpreter->L;
    vm_count_instructions(L);
    lua_pushvalue(L, JOB_STARTER);
    lua_pushlightuserdata(L, job);
    if (lua_pcall(L, 1, 0, ERROR_HANDLER) != 0) {
        r->reply->size = r->reply_start;
        write_error(L, r);
        lua_settop(L, JOB_STARTER);
    }
    bool is_error = r->reply->size > r->reply_start && r->reply->data[r->reply_start] == '-';
    r->result = is_error ? SANDBOX_ERROR : SANDBOX_DONE;
}

/* Returns false if the run was left in the middle. */
static bool perform_to_the_end(struct job *job)
{
    jmp_buf exit;
    job->run.exit = &exit;
    if (setjmp(exit) != 0) {
        job->run.exit = NULL;
        return false;
    }
    perform(job);
    job->run.exit = NULL;
    return true;
}

static void drop_interpreter(struct run *r)
{
    for (uint64_t work = 1; work > 0;) {
        work = heap_release_some(&r->interpreter->heap);
        r->work += work;
        if (r->work >= RUN_SLICE_WORK) {
            (void)run_report(r);
        }
    }
    interpreter_destroy(r->interpreter);
}

/* Versions and names are sealed into the globals, so an upgrade outdates the idle interpreters. */
static struct interpreter *take_interpreter(struct sandbox *s, const struct sandbox_host *host)
{
    while (s->idle_count > 0) {
        struct interpreter *in = s->idle[--s->idle_count];
        if (in->is_held_back == host->is_held_back &&
            in->lacks_valkey_names == host->lacks_valkey_names) {
            return in;
        }
        interpreter_destroy(in);
    }
    return interpreter_create(&s->memory);
}

static enum sandbox_result run_job(struct sandbox *s,
                                   struct sandbox_host *host,
                                   const struct sandbox_input *input,
                                   struct job *job,
                                   struct buf *reply)
{
    struct run *r = &job->run;
    *r = (struct run){
        .work = RUN_WORK,
        .host = host,
        .interpreter = take_interpreter(s, host),
        .input = input,
        .reply = reply,
        .reply_start = reply->size,
        .call_resp = 2,
        .chance = prng_mix(input->seed),
        .collector_settings = {COLLECTOR_SETTING, COLLECTOR_SETTING},
    };
    running = r;
    if (perform_to_the_end(job) && interpreter_rest(r->interpreter) &&
        s->idle_count < IDLE_INTERPRETERS_MAX) {
        s->idle[s->idle_count++] = r->interpreter;
    } else {
        drop_interpreter(r);
    }
    (void)run_report(r);
    running = NULL;
    return r->result;
}

static void push_list(lua_State *L, const struct bytes *items, size_t count)
{
    lua_createtable(L, (int)count, 0);
    for (size_t i = 0; i < count; i++) {
        lib_push_bytes(L, items[i]);
        lua_rawseti(L, -2, (int)i + 1);
    }
}

/* Sets the globals that loadstring gives to what it compiles. */
static void use_globals(lua_State *L, enum kept globals)
{
    interpreter_push(L, globals);
    lua_replace(L, LUA_GLOBALSINDEX);
}

static void call_and_reply(lua_State *L, int arg_count)
{
    lib_json_reset(L);
    running->stage = RUN_STAGE_RUNNING;
    lua_call(L, arg_count, 1);
    values_write_reply(L);
}

static void run_script(lua_State *L, struct job *job)
{
    const struct sandbox_input *input = job->run.input;
    if (!interpreter_push_program(L, KEPT_SCRIPTS, &input->program)) {
        return;
    }
    use_globals(L, KEPT_SCRIPT_GLOBALS);
    lua_pushvalue(L, LUA_GLOBALSINDEX);
    push_list(L, input->keys, input->key_count);
    interpreter_set_sealed(L, "KEYS");
    push_list(L, input->args, input->arg_count);
    interpreter_set_sealed(L, "ARGV");
    lua_pop(L, 1);
    call_and_reply(L, 0);
}

static void run_function(lua_State *L, struct job *job)
{
    const struct sandbox_input *input = job->run.input;
    if (!interpreter_push_program(L, KEPT_LIBRARIES, &input->program)) {
        return;
    }
    use_globals(L, KEPT_FUNCTION_GLOBALS);
    if (!functions_find(L)) {
        resp_write_error(job->run.reply, "ERR Function not found");
        return;
    }
    push_list(L, input->keys, input->key_count);
    push_list(L, input->args, input->arg_count);
    call_and_reply(L, 2);
}

enum sandbox_result sandbox_run(struct sandbox *s,
                                struct sandbox_host *host,
                                const struct sandbox_input *input,
                                struct buf *reply)
{
    struct job job = {.perform = input->program.function.size > 0 ? run_function : run_script};
    return run_job(s, host, input, &job, reply);
}

static void check_script(lua_State *L, struct job *job)
{
    const struct sandbox_program *script = &job->run.input->program;
    struct shebang shebang = {0};
    if (shebang_of_script(script->text, &shebang, job->run.reply)) {
        job->flags = shebang.flags;
        (void)interpreter_push_program(L, KEPT_SCRIPTS, script);
    }
}

enum sandbox_result sandbox_check_script(struct sandbox *s,
                                         struct sandbox_host *host,
                                         const struct sandbox_program *script,
                                         unsigned *out_flags,
                                         struct buf *reply)
{
    struct sandbox_input input = {.program = *script};
    struct job job = {.perform = check_script};
    enum sandbox_result result = run_job(s, host, &input, &job, reply);
    *out_flags = job.flags;
    return result;
}

static void check_library(lua_State *L, struct job *job)
{
    const struct sandbox_program *library = &job->run.input->program;
    struct shebang shebang = {.library_name = &job->run.interpreter->library_name};
    if (!shebang_of_library(library->text, &shebang, job->run.reply) ||
        !interpreter_push_program(L, KEPT_LIBRARIES, library)) {
        return;
    }
    if (!functions_list(L, job->on_function, job->ctx)) {
        resp_write_error(job->run.reply, "ERR No functions registered");
    }
}

enum sandbox_result sandbox_check_library(struct sandbox *s,
                                          struct sandbox_host *host,
                                          const struct sandbox_program *library,
                                          void (*fn)(void *ctx, const struct sandbox_function *f),
                                          void *ctx,
                                          struct buf *reply)
{
    struct sandbox_input input = {.program = *library};
    struct job job = {.perform = check_library, .on_function = fn, .ctx = ctx};
    return run_job(s, host, &input, &job, reply);
}
