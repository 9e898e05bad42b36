#include "command/timeseries/handle.h"

#include <math.h>

#include "base/mem.h"
#include "command/types/number.h"

const char *const ts_policy_names[TS_POLICY_COUNT] = {
    [TS_POLICY_BLOCK] = "block",
    [TS_POLICY_FIRST] = "first",
    [TS_POLICY_LAST] = "last",
    [TS_POLICY_MIN] = "min",
    [TS_POLICY_MAX] = "max",
    [TS_POLICY_SUM] = "sum",
};

/* ---- one series ------------------------------------------------------------------------------ */

static bool writes(const struct command_call *call)
{
    return (call->command->flags & COMMAND_WRITE) != 0;
}

void ts_handle_open(struct ts_handle *h, struct command_call *call, struct bytes key)
{
    struct object object;
    enum status status =
        writes(call) ? view_get(call->view, key, &object) : command_look_up(call, key, &object);
    h->reply_before = call->reply->size;
    h->is_other_type = status == STATUS_OK && object.type != OBJECT_TYPE_TIMESERIES;
    if (status != STATUS_OK || h->is_other_type) {
        object = (struct object){.type = OBJECT_TYPE_TIMESERIES};
    }
    tree_open(&h->tree, call->view, key, &object);
    h->tree.pages.is_scratch = !writes(call);
    if (status == STATUS_NOT_CACHED) {
        pages_fail(&h->tree.pages, status);
    }
    ts_open(&h->series, &h->tree);
    h->series.database = call->database;
}

void ts_handle_close(struct ts_handle *h)
{
    ts_close(&h->series);
    tree_close(&h->tree);
}

enum command_result ts_conclude(struct command_call *call,
                                enum status status,
                                size_t reply_before,
                                const char *error)
{
    if (status != STATUS_OK) {
        return command_stop(call, status, reply_before);
    }
    call->reply->size = error != NULL ? reply_before : call->reply->size;
    return error != NULL ? command_fail(call, error) : COMMAND_DONE;
}

/* Returns NULL, or the error. */
static const char *seal(struct timeseries *s)
{
    ts_seal(s);
    return s->is_overfull ? "TRYAGAIN too many buckets of a series wait for the destination of a "
                            "rule; nothing was changed"
                          : NULL;
}

enum command_result ts_finish(struct ts_handle *h, struct command_call *call, const char *error)
{
    if (error == NULL && writes(call)) {
        error = seal(&h->series);
    }
    enum command_result result = ts_conclude(call, tree_status(&h->tree), h->reply_before, error);
    if (result == COMMAND_DONE && writes(call)) {
        ts_save(&h->series);
    }
    ts_handle_close(h);
    return result;
}

/* ---- several --------------------------------------------------------------------------------- */

void ts_batch_init(struct ts_batch *b, struct command_call *call)
{
    *b = (struct ts_batch){call, .status = STATUS_OK, .reply_before = call->reply->size};
}

struct ts_handle *ts_batch_get(struct ts_batch *b, struct bytes key)
{
    struct omap_item item;
    if (b->status != STATUS_OK) {
        return NULL;
    }
    bool is_open = omap_get(&b->open, key, &item);
    struct ts_handle *h = is_open ? omap_pointer_of(&item) : mem_alloc(sizeof *h);
    if (!is_open) {
        omap_put_pointer(&b->open, key, h);
        ts_handle_open(h, b->call, key);
        b->trees += 1 + h->series.rule_count;
        pages_afford(&h->tree.pages, b->trees * (sizeof *h + LIMIT_PAGE_BYTES));
    }
    (void)pages_spend(&h->tree.pages, is_open ? WORK_SEEK : WORK_PAGE);
    b->status = tree_status(&h->tree);
    return b->status == STATUS_OK ? h : NULL;
}

enum command_result ts_batch_finish(struct ts_batch *b, const char *error)
{
    omap_each(item, &b->open) {
        struct ts_handle *h = omap_pointer_of(&item);
        if (error == NULL && b->status == STATUS_OK) {
            error = seal(&h->series);
        }
        b->status = b->status == STATUS_OK ? tree_status(&h->tree) : b->status;
    }
    enum command_result result = ts_conclude(b->call, b->status, b->reply_before, error);
    omap_each(item, &b->open) {
        struct ts_handle *h = omap_pointer_of(&item);
        if (result == COMMAND_DONE) {
            ts_save(&h->series);
        }
        ts_handle_close(h);
        mem_free(h);
    }
    omap_deinit(&b->open);
    return result;
}

/* ---- arguments ------------------------------------------------------------------------------- */

bool ts_read_time(struct bytes text, uint64_t *out_time)
{
    int64_t time = 0;
    bool is_good = bytes_to_i64(text, &time) && time >= 0;
    *out_time = is_good ? (uint64_t)time : 0;
    return is_good;
}

bool ts_read_value(struct bytes text, double *out_value)
{
    return number_score_parse(text, out_value) && isfinite(*out_value);
}

unsigned ts_find_word(struct bytes word, const char *const *names, size_t count)
{
    unsigned i = 0;
    while (i < count && !bytes_equal_nocase(word, names[i])) {
        i++;
    }
    return i;
}

const char *ts_read_bucketing(const struct bytes *args, size_t count, struct ts_bucketing *out)
{
    int64_t duration = 0;
    if (count < 2 || !bytes_to_i64(args[1], &duration)) {
        return TS_ERROR("Couldn't parse AGGREGATION");
    }
    if (bytes_equal_nocase(args[0], "twa")) {
        return TS_ERROR("there is no time-weighted average; use avg");
    }
    out->aggregator = ts_find_word(args[0], ts_aggregator_names, TS_AGGREGATOR_COUNT);
    out->duration = (uint64_t)duration;
    if (out->aggregator == TS_AGGREGATOR_COUNT) {
        return TS_ERROR("Unknown aggregation type");
    }
    return duration > 0 ? NULL : TS_ERROR("bucketDuration must be greater than zero");
}

const char *ts_read_span(const struct bytes args[2], struct ts_span *out_span)
{
    *out_span = (struct ts_span){0, TS_TIME_MAX};
    if (!bytes_equal_text(args[0], "-") && !ts_read_time(args[0], &out_span->from)) {
        return TS_ERROR("wrong fromTimestamp");
    }
    return bytes_equal_text(args[1], "+") || ts_read_time(args[1], &out_span->to)
               ? NULL
               : TS_ERROR("wrong toTimestamp");
}
