/* This file finds the program for FCALL, and answers the subcommands of FUNCTION that only read. */
#include "base/glob.h"
#include "base/units.h"
#include "command/rdb/string.h"
#include "gateway/catalog/internal.h"

/* STATS shows this much of a running command, like SLOWLOG. */
#define SHOWN_ARGS 32u
#define SHOWN_BYTES 128u

void catalog_fcall(struct catalog_job *job)
{
    struct sandbox_program program;
    unsigned flags = 0;
    int64_t count = 0;
    const char *problem = bytes_to_i64(job->args[2], &count)
                              ? catalog_key_count_problem(job->args, job->arg_count)
                              : "ERR Bad number of keys provided";
    if (!job_read_libraries(job)) {
        return;
    }
    if (!libraries_find(&job->catalog->libraries, job->args[1], &program, &flags)) {
        resp_write_error(&job->out, "ERR Function not found");
    } else if (problem != NULL) {
        resp_write_error(&job->out, problem);
    } else {
        catalog_write_program(job->command, &program, flags, &job->out);
    }
}

/* ---- FUNCTION LIST --------------------------------------------------------------------------- */

static void write_flags(struct catalog_job *job, unsigned flags)
{
    /* These are in the order of the bits of enum sandbox_flags. */
    static const char *const names[] = {"no-writes",
                                        "allow-oom",
                                        "allow-stale",
                                        "no-cluster",
                                        "allow-cross-slot-keys"};
    const unsigned count = COUNT_OF(names);
    resp_write_set(&job->out, job->resp, (size_t)__builtin_popcount(flags & ((1u << count) - 1)));
    for (unsigned i = 0; i < count; i++) {
        if ((flags & 1u << i) != 0) {
            resp_write_simple(&job->out, names[i]);
        }
    }
}

static void write_functions(struct catalog_job *job, struct bytes functions)
{
    struct buf *out = &job->out;
    struct sandbox_function f;
    size_t count = 0;
    for (struct bytes rest = functions; library_function_take(&rest, &f);) {
        count++;
    }
    resp_write_array(out, count);
    while (library_function_take(&functions, &f)) {
        resp_write_map(out, job->resp, 3);
        resp_field_bulk(out, "name", f.name);
        resp_write_bulk_text(out, "description");
        if (f.has_description) {
            resp_write_bulk(out, f.description);
        } else {
            resp_write_null(out, job->resp);
        }
        resp_write_bulk_text(out, "flags");
        write_flags(job, f.flags);
    }
}

static void write_library(struct catalog_job *job, const struct library *library, bool has_code)
{
    struct buf *out = &job->out;
    resp_write_map(out, job->resp, has_code ? 4 : 3);
    resp_field_bulk(out, "library_name", library->name);
    resp_field_text(out, "engine", "LUA");
    resp_write_bulk_text(out, "functions");
    write_functions(job, library->functions);
    if (has_code) {
        resp_field_bulk(out, "library_code", library->text);
    }
}

struct listing {
    const struct bytes *pattern; /* NULL for all libraries */
    bool has_code;
};

static bool read_listing(struct catalog_job *job, struct listing *l)
{
    for (size_t i = 2; i < job->arg_count; i++) {
        struct bytes word = job->args[i];
        if (!l->has_code && bytes_equal_nocase(word, "withcode")) {
            l->has_code = true;
        } else if (l->pattern != NULL || !bytes_equal_nocase(word, "libraryname")) {
            resp_write_errorf(&job->out,
                              "ERR Unknown argument %.*s",
                              (int)word.size,
                              (const char *)word.data);
            return false;
        } else if (++i == job->arg_count) {
            return job_fail(job, "ERR library name argument was not given");
        } else {
            l->pattern = &job->args[i];
        }
    }
    if (l->pattern != NULL && l->pattern->size > LIMIT_PATTERN_BYTES) {
        resp_write_errorf(&job->out, "ERR pattern is longer than %u bytes", LIMIT_PATTERN_BYTES);
    }
    return job->out.size == 0;
}

static void write_listed(struct catalog_job *job, const struct listing *l, struct bytes libraries)
{
    struct library library;
    struct buf items;
    size_t count = 0;
    while (library_take(&libraries, &library)) {
        size_t work = library.name.size * (l->pattern != NULL ? l->pattern->size : 1);
        if (!view_spend(&job->view, work + library.functions.size)) {
            return;
        }
        if (l->pattern == NULL || glob_matches_nocase(*l->pattern, library.name)) {
            write_library(job, &library, l->has_code);
            count++;
        }
    }
    items = job->out;
    buf_init(&job->out, items.size_max);
    resp_write_array(&job->out, count);
    buf_append_bytes(&job->out, buf_bytes(&items));
    buf_deinit(&items);
}

/* The commands that may pause work on a copy, because the catalog's may be replaced meanwhile. */
static bool copy_libraries(struct catalog_job *job)
{
    if (!job_read_libraries(job)) {
        return false;
    }
    buf_clear(&job->answer, 0);
    buf_append_bytes(&job->answer, buf_bytes(&job->catalog->libraries.bytes));
    return true;
}

void catalog_function_list(struct catalog_job *job)
{
    struct listing listing = {0};
    if (read_listing(job, &listing) && copy_libraries(job)) {
        write_listed(job, &listing, buf_bytes(&job->answer));
    }
}

/* ---- FUNCTION DUMP, FUNCTION STATS ----------------------------------------------------------- */

void catalog_function_dump(struct catalog_job *job)
{
    static const uint8_t type = CATALOG_RDB_LIBRARY;
    struct library library;
    struct buf payload;
    bool is_good = copy_libraries(job);
    buf_init(&payload, SIZE_MAX / 2);
    for (struct bytes rest = buf_bytes(&job->answer); is_good && library_take(&rest, &library);) {
        buf_append(&payload, &type, 1);
        is_good = rdb_append_string(&job->view, &payload, library.text);
    }
    if (is_good && rdb_append_footer(&job->view, &payload, 0)) {
        resp_write_bulk(&job->out, buf_bytes(&payload));
    }
    buf_deinit(&payload);
}

static void write_running(struct catalog_job *job)
{
    const struct catalog_options *o = &job->catalog->options;
    const struct script *script = scripts_oldest_function(o->scripts);
    struct buf *out = &job->out;
    if (script == NULL) {
        resp_write_null(out, job->resp);
        return;
    }
    size_t count = MIN(script->arg_count, SHOWN_ARGS);
    resp_write_map(out, job->resp, 3);
    resp_field_bulk(out, "name", script->function);
    resp_write_bulk_text(out, "command");
    resp_write_array(out, count);
    for (size_t i = 0; i < count; i++) {
        struct bytes arg = script->args[i];
        resp_write_bulk(out, bytes_of(arg.data, MIN(arg.size, SHOWN_BYTES)));
    }
    resp_field_integer(out,
                       "duration_ms",
                       (int64_t)((env_now_us(o->env) - script->started_us) / MS_US));
}

void catalog_function_stats(struct catalog_job *job)
{
    const struct libraries *set = &job->catalog->libraries;
    struct buf *out = &job->out;
    if (!job_read_libraries(job)) {
        return;
    }
    resp_write_map(out, job->resp, 2);
    resp_write_bulk_text(out, "running_script");
    write_running(job);
    resp_write_bulk_text(out, "engines");
    resp_write_map(out, job->resp, 1);
    resp_write_bulk_text(out, "LUA");
    resp_write_map(out, job->resp, 2);
    resp_field_integer(out, "libraries_count", (int64_t)set->names.count);
    resp_field_integer(out, "functions_count", (int64_t)set->functions.count);
}
