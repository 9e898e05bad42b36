/*
 * This file finds the texts for EVAL and EVALSHA, and carries out the subcommands of SCRIPT. A
 * digest is looked up in this node's memory, then in the metadata group, then at the other nodes.
 */
#include <ctype.h>

#include "base/env/shares.h"
#include "gateway/scripts/internal.h"
#include "model/format/loading.h"

#define NO_SCRIPT "NOSCRIPT No matching script. Please use EVAL."
/* To find a program takes only the name of the command, that of the program, and the key count. */
#define PROGRAM_ARGS 3u

/* A script under construction points into this, so it must not be copied. */
struct found {
    char digest[SANDBOX_DIGEST_BYTES];
    struct sandbox_program script;
    unsigned flags;
};

static void start_from_text(struct found *f, struct bytes text)
{
    *f = (struct found){.script = {.digest = bytes_of(f->digest, sizeof f->digest), .text = text}};
    sandbox_digest(text, f->digest);
}

/* Returns false if no script can have this digest. */
static bool start_from_digest(struct found *f, struct bytes digest)
{
    *f = (struct found){.script.digest = bytes_of(f->digest, sizeof f->digest)};
    for (size_t i = 0; i < digest.size && i < sizeof f->digest; i++) {
        f->digest[i] = (char)tolower(digest.data[i]);
    }
    return digest.size == sizeof f->digest;
}

static bool is_in_memory(struct gateway_scripts *g, struct found *f)
{
    return texts_get(&g->loaded, &f->script, &f->flags) ||
           texts_get(&g->seen, &f->script, &f->flags);
}

bool scripts_text_fits(struct routine *routine, struct bytes text)
{
    if (text.size > LIMIT_SCRIPT_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR a script or a library may have at most %u bytes",
                          LIMIT_SCRIPT_BYTES);
    }
    return text.size <= LIMIT_SCRIPT_BYTES;
}

bool scripts_has_flush_mode(const struct routine *routine)
{
    return routine->arg_count == 2 ||
           (routine->arg_count == 3 && (bytes_equal_nocase(routine->args[2], "sync") ||
                                        bytes_equal_nocase(routine->args[2], "async")));
}

static bool compile(struct routine *routine, struct found *f)
{
    struct scripts *scripts = scripts_of(routine)->scripts;
    struct script script;
    enum sandbox_result result = SANDBOX_STOPPED;
    if (script_begin(&script, scripts, &routine->view)) {
        result = sandbox_check_script(scripts->sandbox,
                                      &script.host,
                                      &f->script,
                                      &f->flags,
                                      &routine->out);
    }
    (void)script_end(&script, result, &routine->out);
    return result == SANDBOX_DONE;
}

/* ---- looking up ------------------------------------------------------------------------------ */

/* Checks a text that has come from another node, and keeps it unless a flush has come since. */
static bool adopt(struct routine *routine, struct found *f, struct texts *texts, uint64_t flushes)
{
    char digest[SANDBOX_DIGEST_BYTES];
    sandbox_digest(f->script.text, digest);
    if (memcmp(digest, f->digest, sizeof digest) != 0) {
        return routine_fail(routine, "ERR another node has answered with the wrong script");
    }
    if (!compile(routine, f)) {
        return false;
    }
    if (scripts_of(routine)->flushes == flushes) {
        texts_put(texts, &f->script, f->flags);
    }
    return true;
}

/*
 * Completes a script from its digest. If that fails, the routine has an error reply, or none if the
 * script does not exist. The metadata group's error counts only if no other node can help.
 */
static bool fetch(struct routine *routine, struct found *f)
{
    struct gateway_scripts *g = scripts_of(routine);
    uint64_t flushes = g->flushes;
    bool has_answer = routine_ask_metadata(routine,
                                           COMMAND_ID_HGET,
                                           SCRIPTS_KEY,
                                           (struct bytes[2]){f->script.digest});
    if (has_answer && !resp_value_is_null(&routine->call.value)) {
        f->script.text = routine->call.value.text;
        return adopt(routine, f, &g->loaded, flushes);
    }
    if ((!has_answer && routine->out.size == 0) ||
        !routine_ask_nodes(routine, QUESTION_FIND_SCRIPT, f->script.digest) || !routine->has_yes) {
        return false;
    }
    reached("scripts: a script comes from another node");
    buf_clear(&routine->out, 0);
    f->script.text = buf_bytes(&routine->answer);
    return adopt(routine, f, &g->seen, flushes);
}

/* Works like fetch. If another routine has not found the script, this one still has to ask. */
static bool look_up(struct routine *routine, struct found *f)
{
    bool has_reservation =
        !is_in_memory(scripts_of(routine), f) && routine_reserve(routine, f->script.digest);
    bool is_found =
        is_in_memory(scripts_of(routine), f) || (routine_has_time(routine) && fetch(routine, f));
    if (has_reservation) {
        routine_release(routine, f->script.digest);
    }
    return is_found;
}

/* ---- EVAL, EVALSHA --------------------------------------------------------------------------- */

const char *scripts_key_count_problem(const struct bytes *args, size_t arg_count)
{
    int64_t count = 0;
    if (!bytes_to_i64(args[2], &count)) {
        return "ERR value is not an integer or out of range";
    }
    if (count > (int64_t)arg_count - 3) {
        return "ERR Number of keys can't be greater than number of args";
    }
    return count < 0 ? "ERR Number of keys can't be negative" : NULL;
}

void scripts_write_program(const struct command *command,
                           const struct sandbox_program *program,
                           unsigned flags,
                           struct buf *out)
{
    struct sandbox_program sent = *program;
    bool has_flags = sent.text.size >= 2 && memcmp(sent.text.data, "#!", 2) == 0;
    if (has_flags && (flags & SANDBOX_NO_WRITES) == 0 && (command->flags & COMMAND_READ) != 0) {
        resp_write_error(out, ERROR_SCRIPT_WRITES);
        return;
    }
    sent.text.size = script_brings_text(command) ? 0 : sent.text.size;
    script_program_append(out, &sent, flags);
}

static bool prepare_known(void *state,
                          const struct command *command,
                          const struct bytes *args,
                          size_t arg_count,
                          struct buf *out)
{
    struct gateway_scripts *g = state;
    struct found f;
    bool has_text = script_brings_text(command);
    const char *problem = scripts_key_count_problem(args, arg_count);
    if (command->preparation == PREPARE_FCALL) {
        return function_prepare_by_name(g, args, arg_count, out);
    }
    if (has_text && args[1].size > LIMIT_SCRIPT_BYTES) {
        return false;
    }
    if (has_text) {
        start_from_text(&f, args[1]);
    } else if (!start_from_digest(&f, args[1])) {
        problem = NO_SCRIPT;
    }
    if (problem != NULL) {
        resp_write_error(out, problem);
        return true;
    }
    /* A text that comes by EVAL must outlive the copies of loaded ones, which are dropped often. */
    bool is_known = has_text ? texts_get(&g->seen, &f.script, &f.flags) : is_in_memory(g, &f);
    if (is_known) {
        scripts_write_program(command, &f.script, f.flags, out);
    }
    return is_known;
}

static bool compile_text(struct routine *routine, struct bytes text, struct found *out_found)
{
    if (!scripts_text_fits(routine, text) || !view_spend(&routine->view, text.size)) {
        return false;
    }
    start_from_text(out_found, text);
    return compile(routine, out_found);
}

static void prepare_eval(struct routine *routine)
{
    struct found f;
    if (compile_text(routine, routine->args[1], &f)) {
        texts_put(&scripts_of(routine)->seen, &f.script, f.flags);
        scripts_write_program(routine->command, &f.script, f.flags, &routine->out);
    }
}

static void prepare_evalsha(struct routine *routine)
{
    struct found f;
    if (start_from_digest(&f, routine->args[1]) && look_up(routine, &f)) {
        scripts_write_program(routine->command, &f.script, f.flags, &routine->out);
    } else if (routine->out.size == 0) {
        resp_write_error(&routine->out, NO_SCRIPT);
    }
}

/* ---- SCRIPT ---------------------------------------------------------------------------------- */

/* Clients load scripts that only read, too, so a standby takes them as a replica of Redis does. */
static bool store_text(struct routine *routine, const struct sandbox_program *script)
{
    struct bytes args[2] = {script->digest, script->text};
    if (routine_ask_metadata(routine, COMMAND_ID_HSETNX, SCRIPTS_KEY, args)) {
        return true;
    }
    if (!bytes_equal_text(buf_bytes(&routine->out), "-" LOAD_READ_ONLY "\r\n")) {
        return false;
    }
    uint16_t own_pass = routine->pass;
    buf_clear(&routine->out, 0);
    routine->pass = LOAD_PASS_OF_NODE;
    bool is_stored = routine_ask_metadata(routine, COMMAND_ID_HSETNX, SCRIPTS_KEY, args);
    routine->pass = own_pass;
    return is_stored;
}

void scripts_load(struct routine *routine)
{
    struct gateway_scripts *g = scripts_of(routine);
    uint64_t flushes = g->flushes;
    struct found f;
    if (!compile_text(routine, routine_last_arg(routine), &f) || !store_text(routine, &f.script)) {
        return;
    }
    if (g->flushes == flushes) {
        texts_put(&g->loaded, &f.script, f.flags);
    }
    resp_write_bulk(&routine->out, f.script.digest);
}

/* Each digest may take a round trip, so the reply is built apart from a possible error. */
static bool look_up_all(struct routine *routine, struct buf *reply)
{
    resp_write_array(reply, routine->arg_count - 2);
    for (size_t i = 2; i < routine->arg_count; i++) {
        struct found f;
        if (!view_spend(&routine->view, WORK_SEEK) || !routine_has_time(routine)) {
            return false;
        }
        bool exists = start_from_digest(&f, routine->args[i]) && look_up(routine, &f);
        if (routine->out.size > 0) {
            return false;
        }
        resp_write_integer(reply, exists ? 1 : 0);
    }
    return true;
}

static void script_exists(struct routine *routine)
{
    struct buf reply = buf_empty(BUF_UNBOUNDED);
    if (look_up_all(routine, &reply)) {
        buf_take(&routine->out, &reply);
    }
    buf_deinit(&reply);
}

static void script_flush(struct routine *routine)
{
    if (!scripts_has_flush_mode(routine)) {
        resp_write_error(&routine->out, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    } else if (routine_ask_metadata(routine, COMMAND_ID_DEL, SCRIPTS_KEY, (struct bytes[2]){{0}}) &&
               routine_ask_nodes(routine, QUESTION_FORGET_SCRIPTS, (struct bytes){0})) {
        resp_write_simple(&routine->out, "OK");
    }
}

/* Redis's debugger has a parser of its own, which read beyond its input (CVE-2021-32672). */
static void script_debug(struct routine *routine)
{
    if (bytes_equal_nocase(routine->args[2], "no")) {
        resp_write_simple(&routine->out, "OK");
    } else if (bytes_equal_nocase(routine->args[2], "yes") ||
               bytes_equal_nocase(routine->args[2], "sync")) {
        resp_write_error(
            &routine->out,
            "ERR there is no debugger, because a script may run on any node; use redis.log");
    } else {
        resp_write_error(&routine->out, "ERR Use SCRIPT DEBUG YES/SYNC/NO");
    }
}

static void kill_everywhere(struct routine *routine)
{
    bool are_functions = routine->command->preparation == PREPARE_FUNCTION_KILL;
    if (!routine_ask_nodes(routine,
                           are_functions ? QUESTION_KILL_FUNCTIONS : QUESTION_KILL_SCRIPTS,
                           (struct bytes){0})) {
        return;
    }
    if (routine->has_yes) {
        resp_write_simple(&routine->out, "OK");
    } else {
        resp_write_error(&routine->out, "NOTBUSY No scripts in execution right now.");
    }
}

/* ---- the service ----------------------------------------------------------------------------- */

static bool answer_find(void *state, const struct peer_question *q)
{
    struct gateway_scripts *g = state;
    struct found f = {.script.digest = q->about};
    bool is_there = texts_get(&g->seen, &f.script, &f.flags);
    buf_append_bytes(q->text, f.script.text);
    return is_there;
}

/* A node that was away may have missed a SCRIPT FLUSH, and can read its copies again. */
static void forget_loaded(void *state, uint32_t node)
{
    struct gateway_scripts *g = state;
    (void)node;
    texts_clear(&g->loaded);
    g->flushes++;
}

static bool answer_forget(void *state, const struct peer_question *q)
{
    struct gateway_scripts *g = state;
    texts_clear(&g->seen);
    forget_loaded(g, q->node);
    return true;
}

static bool answer_kill(void *state, const struct peer_question *q)
{
    struct gateway_scripts *g = state;
    return scripts_kill(g->scripts, q->kind == QUESTION_KILL_FUNCTIONS);
}

static void init(void *state)
{
    struct gateway_scripts *g = state;
    texts_init(&g->seen, memory_share(g->routines->env, SHARE_SCRIPT_TEXTS));
    texts_init(&g->loaded, memory_share(g->routines->env, SHARE_SCRIPT_TEXTS));
    libraries_series_init(g);
    refresher_init(g);
}

static void deinit(void *state)
{
    struct gateway_scripts *g = state;
    texts_clear(&g->seen);
    texts_clear(&g->loaded);
    libraries_deinit(&g->libraries);
}

const struct service scripts_service = {
    .preparations[PREPARE_EVAL] = {prepare_eval, prepare_known, PROGRAM_ARGS},
    .preparations[PREPARE_EVALSHA] = {prepare_evalsha, prepare_known, PROGRAM_ARGS},
    .preparations[PREPARE_FCALL] = {function_prepare_call, prepare_known, PROGRAM_ARGS},
    .preparations[PREPARE_SCRIPT_DEBUG] = {.run = script_debug},
    .preparations[PREPARE_SCRIPT_EXISTS] = {.run = script_exists},
    .preparations[PREPARE_SCRIPT_FLUSH] = {.run = script_flush},
    .preparations[PREPARE_SCRIPT_KILL] = {.run = kill_everywhere},
    .preparations[PREPARE_SCRIPT_LOAD] = {.run = scripts_load},
    .preparations[PREPARE_FUNCTION_DELETE] = {.run = function_delete},
    .preparations[PREPARE_FUNCTION_DUMP] = {.run = function_dump},
    .preparations[PREPARE_FUNCTION_FLUSH] = {.run = function_flush},
    .preparations[PREPARE_FUNCTION_KILL] = {.run = kill_everywhere},
    .preparations[PREPARE_FUNCTION_LIST] = {.run = function_list},
    .preparations[PREPARE_FUNCTION_LOAD] = {.run = function_load},
    .preparations[PREPARE_FUNCTION_RESTORE] = {.run = function_restore},
    .preparations[PREPARE_FUNCTION_STATS] = {.run = function_stats},
    .questions[QUESTION_FIND_SCRIPT] = {.answer = answer_find, .is_bulk = true},
    .questions[QUESTION_FORGET_SCRIPTS] = {.answer = answer_forget},
    .questions[QUESTION_KILL_SCRIPTS] = {.answer = answer_kill},
    .questions[QUESTION_KILL_FUNCTIONS] = {.answer = answer_kill},
    .init = init,
    .connected = forget_loaded,
    .deinit = deinit,
};
