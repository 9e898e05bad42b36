/* This file finds the program for FCALL, and answers the subcommands of FUNCTION that only read. */
#include "base/glob.h"
#include "base/level.h"
#include "base/units.h"
#include "command/rdb/string.h"
#include "gateway/scripts/internal.h"

/* STATS shows this much of a running command, like SLOWLOG. */
#define SHOWN_ARGS 32u
#define SHOWN_BYTES 128u

/* This node's copy may be old. It only keeps calls of unknown functions away from the leaders. */
bool function_prepare_by_name(const struct gateway_scripts *g,
                              const struct bytes *args,
                              size_t arg_count,
                              struct buf *out)
{
    struct sandbox_program program;
    unsigned flags = 0;
    if (!libraries_find(&g->libraries, args[1], &program, &flags) ||
        *g->routines->level < LEVEL_PIPELINES ||
        scripts_key_count_problem(args, arg_count) != NULL) {
        return false;
    }
    script_program_append_by_name(out);
    return true;
}

bool function_only_reads(const struct gateway_scripts *g, struct bytes name)
{
    struct sandbox_program program;
    unsigned flags = 0;
    return libraries_find(&g->libraries, name, &program, &flags) &&
           (flags & SANDBOX_NO_WRITES) != 0;
}

void function_prepare_call(struct routine *routine)
{
    struct sandbox_program program;
    unsigned flags = 0;
    int64_t count = 0;
    const char *problem = bytes_to_i64(routine->args[2], &count)
                              ? scripts_key_count_problem(routine->args, routine->arg_count)
                              : "ERR Bad number of keys provided";
    if (!libraries_read(routine)) {
        return;
    }
    if (!libraries_find(&scripts_of(routine)->libraries, routine->args[1], &program, &flags)) {
        resp_write_error(&routine->out, ERROR_NO_FUNCTION);
    } else if (problem != NULL) {
        resp_write_error(&routine->out, problem);
    } else if (!function_prepare_by_name(scripts_of(routine),
                                         routine->args,
                                         routine->arg_count,
                                         &routine->out)) {
        scripts_write_program(routine->command, &program, flags, &routine->out);
    }
}

/* ---- FUNCTION LIST --------------------------------------------------------------------------- */

static void write_flags(struct routine *routine, unsigned flags)
{
    /* These are in the order of the bits of enum sandbox_flags. */
    static const char *const names[] = {"no-writes",
                                        "allow-oom",
                                        "allow-stale",
                                        "no-cluster",
                                        "allow-cross-slot-keys"};
    const unsigned count = COUNT_OF(names);
    resp_write_set(&routine->out,
                   routine->resp,
                   (size_t)__builtin_popcount(flags & ((1u << count) - 1)));
    for (unsigned i = 0; i < count; i++) {
        if ((flags & 1u << i) != 0) {
            resp_write_simple(&routine->out, names[i]);
        }
    }
}

static void write_functions(struct routine *routine, struct bytes functions)
{
    struct buf *out = &routine->out;
    struct sandbox_function f;
    size_t count = 0;
    for (struct bytes rest = functions; library_function_take(&rest, &f);) {
        count++;
    }
    resp_write_array(out, count);
    while (library_function_take(&functions, &f)) {
        resp_write_map(out, routine->resp, 3);
        resp_field_bulk(out, "name", f.name);
        resp_write_bulk_text(out, "description");
        if (f.has_description) {
            resp_write_bulk(out, f.description);
        } else {
            resp_write_null(out, routine->resp);
        }
        resp_write_bulk_text(out, "flags");
        write_flags(routine, f.flags);
    }
}

static void write_library(struct routine *routine, const struct library *library, bool has_code)
{
    struct buf *out = &routine->out;
    resp_write_map(out, routine->resp, has_code ? 4 : 3);
    resp_field_bulk(out, "library_name", library->name);
    resp_field_text(out, "engine", "LUA");
    resp_write_bulk_text(out, "functions");
    write_functions(routine, library->functions);
    if (has_code) {
        resp_field_bulk(out, "library_code", library->text);
    }
}

struct listing {
    const struct bytes *pattern; /* NULL for all libraries */
    bool has_code;
};

static bool read_listing(struct routine *routine, struct listing *l)
{
    for (size_t i = 2; i < routine->arg_count; i++) {
        struct bytes word = routine->args[i];
        if (!l->has_code && bytes_equal_nocase(word, "withcode")) {
            l->has_code = true;
        } else if (l->pattern != NULL || !bytes_equal_nocase(word, "libraryname")) {
            resp_write_errorf(&routine->out,
                              "ERR Unknown argument %.*s",
                              (int)word.size,
                              (const char *)word.data);
            return false;
        } else if (++i == routine->arg_count) {
            return routine_fail(routine, "ERR library name argument was not given");
        } else {
            l->pattern = &routine->args[i];
        }
    }
    if (l->pattern != NULL && l->pattern->size > LIMIT_PATTERN_BYTES) {
        resp_write_errorf(&routine->out,
                          "ERR pattern is longer than %u bytes",
                          LIMIT_PATTERN_BYTES);
    }
    return routine->out.size == 0;
}

static void write_listed(struct routine *routine, const struct listing *l, struct bytes libraries)
{
    struct library library;
    struct buf items;
    size_t count = 0;
    while (library_take(&libraries, &library)) {
        size_t work = library.name.size * (l->pattern != NULL ? l->pattern->size : 1);
        if (!view_spend(&routine->view, work + library.functions.size)) {
            return;
        }
        if (l->pattern == NULL || glob_matches_nocase(*l->pattern, library.name)) {
            write_library(routine, &library, l->has_code);
            count++;
        }
    }
    items = routine->out;
    buf_init(&routine->out, items.size_max);
    resp_write_array(&routine->out, count);
    buf_append_bytes(&routine->out, buf_bytes(&items));
    buf_deinit(&items);
}

/* The commands that may pause work on a copy, because the node's may be replaced meanwhile. */
static bool copy_libraries(struct routine *routine)
{
    if (!libraries_read(routine)) {
        return false;
    }
    buf_clear(&routine->answer, 0);
    buf_append_bytes(&routine->answer, buf_bytes(&scripts_of(routine)->libraries.bytes));
    return true;
}

void function_list(struct routine *routine)
{
    struct listing listing = {0};
    if (read_listing(routine, &listing) && copy_libraries(routine)) {
        write_listed(routine, &listing, buf_bytes(&routine->answer));
    }
}

/* ---- FUNCTION DUMP, FUNCTION STATS ----------------------------------------------------------- */

void function_dump(struct routine *routine)
{
    static const uint8_t type = RDB_LIBRARY;
    struct library library;
    struct buf payload = buf_empty(BUF_UNBOUNDED);
    bool is_good = copy_libraries(routine);
    for (struct bytes rest = buf_bytes(&routine->answer);
         is_good && library_take(&rest, &library);) {
        buf_append(&payload, &type, 1);
        is_good = rdb_append_string(&routine->view, &payload, library.text);
    }
    if (is_good && rdb_append_footer(&routine->view, &payload, 0)) {
        resp_write_bulk(&routine->out, buf_bytes(&payload));
    }
    buf_deinit(&payload);
}

static void write_running(struct routine *routine)
{
    const struct gateway_scripts *g = scripts_of(routine);
    const struct script *script = scripts_oldest_function(g->scripts);
    struct buf *out = &routine->out;
    if (script == NULL) {
        resp_write_null(out, routine->resp);
        return;
    }
    size_t count = MIN(script->arg_count, SHOWN_ARGS);
    resp_write_map(out, routine->resp, 3);
    resp_field_bulk(out, "name", script->function);
    resp_write_bulk_text(out, "command");
    resp_write_array(out, count);
    for (size_t i = 0; i < count; i++) {
        struct bytes arg = script->args[i];
        resp_write_bulk(out, bytes_of(arg.data, MIN(arg.size, SHOWN_BYTES)));
    }
    resp_field_integer(out,
                       "duration_ms",
                       (int64_t)((env_now_us(routine->all->env) - script->started_us) / MS_US));
}

void function_stats(struct routine *routine)
{
    const struct libraries *set = &scripts_of(routine)->libraries;
    struct buf *out = &routine->out;
    if (!libraries_read(routine)) {
        return;
    }
    resp_write_map(out, routine->resp, 2);
    resp_write_bulk_text(out, "running_script");
    write_running(routine);
    resp_write_bulk_text(out, "engines");
    resp_write_map(out, routine->resp, 1);
    resp_write_bulk_text(out, "LUA");
    resp_write_map(out, routine->resp, 2);
    resp_field_integer(out, "libraries_count", (int64_t)set->names.count);
    resp_field_integer(out, "functions_count", (int64_t)set->functions.count);
}
