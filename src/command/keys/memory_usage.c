/* The MEMORY command: the memory usage of a key and of this node. */
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/argument.h"
#include "command/command.h"
#include "command/help.h"
#include "model/keyspace/bands.h"
#include "model/keyspace/tree/tree.h"

static enum command_result usage_run(struct command_call *call);
static enum command_result doctor_run(struct command_call *call);
static enum command_result malloc_stats_run(struct command_call *call);
static enum command_result purge_run(struct command_call *call);
static enum command_result stats_run(struct command_call *call);

#define EVERY_SHARD "nondeterministic_output request_policy:all_shards response_policy:special"
#define MALLOC_COST "Depends on how much memory is allocated, could be slow"

#define MEMORY_ROW(name_, run, complexity_, summary_, tips_)                                       \
    {                                                                                              \
        .name = (name_), .container = "memory", .handler = (run), .arity = 2,                      \
        .policy = COMMAND_LOCAL, .section = SECTION_SERVER, .since = "4.0.0",                      \
        .complexity = (complexity_), .summary = (summary_), .tips = (tips_),                       \
    }

static const char *const help_lines[] = {
    "DOCTOR",
    "    Return memory problems reports.",
    "MALLOC-STATS",
    "    Return internal statistics report from the memory allocator.",
    "PURGE",
    "    Attempt to purge dirty pages for reclamation by the allocator.",
    "STATS",
    "    Return information about the memory usage of the server.",
    "USAGE <key> [SAMPLES <count>]",
    "    Return memory in bytes used by <key> and its value. Nested values are",
    "    sampled up to <count> times (default: 5, 0 means sample all).",
    NULL,
};

static const struct command memory_subcommands[] = {
    MEMORY_ROW("doctor", doctor_run, "O(1)", "Outputs memory problems report", EVERY_SHARD),
    MEMORY_ROW("malloc-stats",
               malloc_stats_run,
               MALLOC_COST,
               "Show allocator internal stats",
               EVERY_SHARD),
    {
        HELP_COMMAND(help_lines),
        .container = "memory",
        .section = SECTION_SERVER,
        .since = "4.0.0",
        .summary = HELP_SUMMARY,
    },
    MEMORY_ROW("purge",
               purge_run,
               MALLOC_COST,
               "Ask the allocator to release memory",
               "request_policy:all_shards response_policy:all_succeeded"),
    MEMORY_ROW("stats", stats_run, "O(1)", "Show memory usage details", EVERY_SHARD),
    {
        .name = "usage",
        .container = "memory",
        .handler = usage_run,
        .id = COMMAND_ID_MEMORY_USAGE,
        ONE_SHARD_COMMAND(SECTION_SERVER),
        .arity = -3,
        .syntax = "key [SAMPLES count:int]",
        .flags = COMMAND_READ,
        .keys = {.first = 2, .last = 2, .step = 1, .access = "RO"},
        .since = "4.0.0",
        .complexity = "O(N) where N is the number of samples.",
        .summary = "Estimate the memory usage of a key",
    },
    {.name = NULL},
};

const struct command command_table_memory[] = {
    {
        .name = "memory",
        CONTAINER_COMMAND(memory_subcommands),
        .section = SECTION_SERVER,
        .since = "4.0.0",
        .summary = "A container for memory diagnostics commands",
    },
    {.name = NULL},
};

/* ---- USAGE ----------------------------------------------------------------------------------- */

/* The in-memory row map adds this overhead to key and value: a map node, a bucket and a count. */
#define ROW_BOOKKEEPING_BYTES 80u
/* Pages differ much in size, so fewer samples than this would say little. */
#define SAMPLED_PAGES_MIN 16

/* Finds out how many pages to sample. On error, writes the reply and returns false. */
static bool read_samples(struct command_call *call, uint64_t *out_samples)
{
    int64_t samples = SAMPLED_PAGES_MIN;
    for (size_t i = 3; i < call->arg_count; i += 2) {
        bool is_known = bytes_equal_nocase(call->args[i], "samples") && i + 1 < call->arg_count;
        if (is_known && !argument_integer(call, call->args[i + 1], &samples)) {
            return false;
        }
        if (!is_known || samples < 0) {
            return argument_refuse(call, ERROR_SYNTAX);
        }
    }
    *out_samples = samples > SAMPLED_PAGES_MIN ? (uint64_t)samples : SAMPLED_PAGES_MIN;
    *out_samples = samples == 0 ? UINT64_MAX : *out_samples;
    return true;
}

/* Estimates the size of all pages from some that are evenly spread. False means NOT_CACHED. */
static bool sample_pages(struct command_call *call,
                         const struct extent *extent,
                         uint64_t most,
                         uint64_t *out_bytes)
{
    struct pages pages;
    pages_open(&pages, call->view, call->args[2], extent);
    *out_bytes = pages_sample(&pages, most, UINT64_MAX);
    bool is_good = pages.status == STATUS_OK;
    pages_close(&pages);
    return is_good;
}

/*
 * Returns the size of the key's rows in one replica's memory, but for the contents of its pages. On
 * disk they take less, because blocks are compressed.
 */
static int64_t rows_bytes(struct bytes key, const struct object *object)
{
    const struct keyspace space = {0};
    struct buf row_key = buf_empty(ROW_KEY_BYTES_MAX);
    row_key_append(&row_key, &space, key);
    size_t size = row_key.size + object_size(object) + ROW_BOOKKEEPING_BYTES;
    if (object_due_ms(object) != 0) {
        buf_clear(&row_key, SIZE_MAX);
        /* The byte of the band is left out, so that all builds give the same reply. */
        row_key_append_expiry(&row_key, &space, BAND_NONE, object_due_ms(object), key);
        size += row_key.size + ROW_BOOKKEEPING_BYTES;
    }
    buf_clear(&row_key, SIZE_MAX);
    row_key_append_page(&row_key, &space, &(struct page_name){0});
    size += (row_key.size + ROW_BOOKKEEPING_BYTES) * object->extent.count;
    buf_deinit(&row_key);
    return (int64_t)size;
}

static enum command_result usage_run(struct command_call *call)
{
    uint64_t samples = 0;
    uint64_t pages_bytes = 0;
    if (!read_samples(call, &samples)) {
        return COMMAND_ERROR;
    }
    struct object object;
    enum status s = view_get(call->view, call->args[2], &object);
    /* Replicas may store the reply, so below this level it must be that of older builds. */
    if (s == STATUS_OK && call->level >= LEVEL_EVICTION && !tree_lacks_size(&object)) {
        return command_integer(call, (int64_t)bands_bytes_of(call->args[2], &object));
    }
    if (s == STATUS_NOT_CACHED ||
        (s == STATUS_OK && !sample_pages(call, &object.extent, samples, &pages_bytes))) {
        return COMMAND_NOT_CACHED;
    }
    if (s == STATUS_OK) {
        resp_write_integer(call->reply, rows_bytes(call->args[2], &object) + (int64_t)pages_bytes);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    return COMMAND_DONE;
}

/* ---- this node's memory ---------------------------------------------------------------------- */

#define INFO_BYTES_MAX (1u * MIB)

/* Takes the next "name:value" line from INFO text. Returns false if there is none. */
static bool next_field(struct bytes *text, struct bytes *out_name, struct bytes *out_value)
{
    while (text->size > 0) {
        const uint8_t *end = memchr(text->data, '\n', text->size);
        size_t line = end != NULL ? (size_t)(end - text->data) + 1 : text->size;
        struct bytes whole = bytes_of(text->data, line);
        *text = bytes_of(text->data + line, text->size - line);
        while (whole.size > 0 &&
               (whole.data[whole.size - 1] == '\n' || whole.data[whole.size - 1] == '\r')) {
            whole.size--;
        }
        const uint8_t *colon = whole.size > 0 ? memchr(whole.data, ':', whole.size) : NULL;
        if (colon != NULL) {
            size_t name = (size_t)(colon - whole.data);
            *out_name = bytes_of(whole.data, name);
            *out_value = bytes_of(colon + 1, whole.size - name - 1);
            return true;
        }
    }
    return false;
}

/* Maps a field of INFO memory to its name in Redis' MEMORY STATS. Other fields keep their names. */
static struct bytes stats_name(struct bytes field)
{
    static const struct {
        const char *field;
        const char *name;
    } names[] = {
        {"used_memory", "total.allocated"},
        {"used_memory_peak", "peak.allocated"},
        {"used_memory_startup", "startup.allocated"},
        {"used_memory_overhead", "overhead.total"},
        {"used_memory_dataset", "dataset.bytes"},
    };
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (bytes_equal_text(field, names[i].field)) {
            return bytes_of_text(names[i].name);
        }
    }
    return field;
}

/*
 * Writes the integer fields of INFO memory and returns their number. If out is NULL, only counts.
 */
static size_t write_stats(struct bytes info, struct buf *out)
{
    size_t count = 0;
    struct bytes name;
    struct bytes text;
    while (next_field(&info, &name, &text)) {
        int64_t value = 0;
        if (!bytes_to_i64(text, &value)) {
            continue;
        }
        count++;
        if (out != NULL) {
            resp_write_bulk(out, stats_name(name));
            resp_write_integer(out, value);
        }
    }
    return count;
}

static enum command_result stats_run(struct command_call *call)
{
    struct bytes section = bytes_of_text("memory");
    struct buf info = buf_empty(INFO_BYTES_MAX);
    call->server->info(call->server->owner, call->client, &section, 1, &info);
    resp_write_map(call->reply, call->resp, write_stats(buf_bytes(&info), NULL));
    (void)write_stats(buf_bytes(&info), call->reply);
    buf_deinit(&info);
    return COMMAND_DONE;
}

static enum command_result doctor_run(struct command_call *call)
{
    struct bytes text = bytes_of_text(
        "The memory of this node has fixed bounds: cache-memory for rows, buffer-memory for "
        "connections, and what the log has not folded to disk yet. INFO memory shows how much of "
        "each is in use. Keys are on disk; maxmemory limits them apart from this.\n");
    resp_write_verbatim(call->reply, call->resp, "txt", text);
    return COMMAND_DONE;
}

/* Redis gives this reply when it is built without jemalloc. */
static enum command_result malloc_stats_run(struct command_call *call)
{
    resp_write_bulk_text(call->reply, "Stats not supported for the current allocator");
    return COMMAND_DONE;
}

/* PURGE does nothing, as in a Redis built without jemalloc. */
static enum command_result purge_run(struct command_call *call)
{
    return command_ok(call);
}
