/* The commands that create and alter series, and add and delete samples. */
#include <math.h>

#include "command/timeseries/handle.h"

#define CHUNK_SIZE_DEFAULT 4096u
#define CHUNK_SIZE_MIN 48u
#define CHUNK_SIZE_MAX 1048576u

#define OPTIONS_SYNTAX                                                                             \
    "[RETENTION milliseconds:int] [ENCODING <COMPRESSED | UNCOMPRESSED>] [CHUNK_SIZE size:int] "   \
    "[DUPLICATE_POLICY policy] [IGNORE time:int change:double]"
#define LABELS_SYNTAX " [LABELS <label value> ...]"
#define GROWS .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_REWRITES
#define ADD_COMPLEXITY "O(1), or for a late sample O(M) where M is the size of its rules' buckets"

static enum command_result create_run(struct command_call *call);
static enum command_result add_run(struct command_call *call);
static enum command_result madd_run(struct command_call *call);
static enum command_result increment_run(struct command_call *call);
static enum command_result del_run(struct command_call *call);

const struct command command_table_timeseries_write[] = {
    {
        TS_COMMAND("ts.create", "Create a time series"),
        TS_ON_GROUP(CREATE),
        TS_KEY("RW insert"),
        GROWS,
        .handler = create_run,
        .arity = -2,
        .syntax = "key " OPTIONS_SYNTAX LABELS_SYNTAX,
        .complexity = "O(1)",
    },
    {
        TS_COMMAND("ts.alter", "Change the settings or the labels of a time series"),
        TS_ON_GROUP(ALTER),
        TS_KEY("RW update"),
        GROWS,
        .handler = create_run,
        .arity = -2,
        .syntax = "key " OPTIONS_SYNTAX LABELS_SYNTAX,
        .complexity = "O(1)",
    },
    {
        TS_COMMAND("ts.add", "Add a sample to a time series"),
        TS_ON_GROUP(ADD),
        TS_KEY("RW insert"),
        GROWS,
        .handler = add_run,
        .uses_queues = true,
        .arity = -4,
        .syntax = "key timestamp value:double " OPTIONS_SYNTAX " [ON_DUPLICATE once]" LABELS_SYNTAX,
        .complexity = ADD_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.madd", "Add samples to existing time series"),
        .semantics = 1,
        .policy = COMMAND_FAN_OUT_BY_KEY,
        .merge = COMMAND_MERGE_ARRAY,
        .id = COMMAND_ID_TS_MADD,
        .keys = {.first = 1, .last = -1, .step = 3, .access = "RW insert"},
        GROWS,
        .handler = madd_run,
        .uses_queues = true,
        .arity = -4,
        .syntax = "<key timestamp value:double> ...",
        .complexity = "That of TS.ADD for each sample",
    },
    {
        TS_COMMAND("ts.incrby", "Add a sample that is so much above the newest"),
        TS_ON_GROUP(INCRBY),
        TS_KEY("RW access update"),
        GROWS,
        .handler = increment_run,
        .uses_queues = true,
        .arity = -3,
        .syntax = "key addend:double [TIMESTAMP timestamp] " OPTIONS_SYNTAX LABELS_SYNTAX,
        .complexity = ADD_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.decrby", "Add a sample that is so much below the newest"),
        TS_ON_GROUP(DECRBY),
        TS_KEY("RW access update"),
        GROWS,
        .handler = increment_run,
        .uses_queues = true,
        .arity = -3,
        .syntax = "key subtrahend:double [TIMESTAMP timestamp] " OPTIONS_SYNTAX LABELS_SYNTAX,
        .complexity = ADD_COMPLEXITY,
    },
    {
        TS_COMMAND("ts.del", "Delete the samples between two times"),
        TS_ON_GROUP(DEL),
        TS_KEY("RW delete"),
        .flags = COMMAND_WRITE | COMMAND_FREES | COMMAND_REWRITES,
        .handler = del_run,
        .uses_queues = true,
        .arity = 4,
        .syntax = "key from to",
        .complexity = "O(N) where N is the number of samples that are deleted",
    },
    {.name = NULL},
};

/* ---- options --------------------------------------------------------------------------------- */

enum option {
    OPTION_LABELS,
    OPTION_RETENTION,
    OPTION_ENCODING,
    OPTION_UNCOMPRESSED,
    OPTION_COMPRESSED,
    OPTION_CHUNK_SIZE,
    OPTION_DUPLICATE_POLICY,
    OPTION_ON_DUPLICATE,
    OPTION_IGNORE,
    OPTION_TIMESTAMP,
    OPTION_COUNT,
};

static const char *const option_names[OPTION_COUNT] = {
    [OPTION_LABELS] = "labels",
    [OPTION_RETENTION] = "retention",
    [OPTION_ENCODING] = "encoding",
    [OPTION_UNCOMPRESSED] = "uncompressed",
    [OPTION_COMPRESSED] = "compressed",
    [OPTION_CHUNK_SIZE] = "chunk_size",
    [OPTION_DUPLICATE_POLICY] = "duplicate_policy",
    [OPTION_ON_DUPLICATE] = "on_duplicate",
    [OPTION_IGNORE] = "ignore",
    [OPTION_TIMESTAMP] = "timestamp",
};

struct options {
    struct ts_settings settings;
    enum ts_policy once;        /* for this sample, or TS_POLICY_COUNT */
    struct bytes time;          /* of TS.INCRBY */
    const struct bytes *labels; /* names and values in turn; NULL without LABELS */
    size_t label_words;
    /* These are the arguments that are still to be read. */
    const struct bytes *next;
    size_t left;
};

/* Returns no bytes at the end, which no option takes for a value. */
static struct bytes take(struct options *o)
{
    if (o->left == 0) {
        return (struct bytes){0};
    }
    o->left--;
    return *o->next++;
}

/* Clients put some options behind the labels, in capitals. Any other word there names a label. */
static bool ends_labels(struct bytes word)
{
    return word.size > 1 && word.data[1] < 'a' &&
           ts_find_word(word, option_names, OPTION_COUNT) < OPTION_COUNT;
}

bool ts_is_label(struct bytes name, struct bytes value)
{
    return name.size > 0 && !ends_labels(name) && value.size > 0 &&
           memchr(value.data, '(', value.size) == NULL &&
           memchr(value.data, ')', value.size) == NULL &&
           memchr(value.data, ',', value.size) == NULL;
}

static const char *read_labels(struct options *o)
{
    size_t bytes = 0;
    o->labels = o->next;
    for (o->label_words = 0; o->left > 0 && !ends_labels(*o->next); o->label_words += 2) {
        struct bytes name = take(o);
        struct bytes value = take(o);
        bytes += 2 * sizeof(uint32_t) + name.size + value.size;
        if (bytes > LIMIT_SERIES_LABELS_BYTES) {
            _Static_assert(LIMIT_SERIES_LABELS_BYTES == 65536, "the text has that number");
            return TS_ERROR("the labels of a series may have at most 65536 bytes");
        }
        if (!ts_is_label(name, value)) {
            return TS_ERROR("Couldn't parse LABELS");
        }
    }
    return NULL;
}

bool ts_is_chunk_size(uint64_t size)
{
    return size >= CHUNK_SIZE_MIN && size <= CHUNK_SIZE_MAX && size % 8 == 0;
}

static const char *read_chunk_size(struct options *o)
{
    uint64_t size = 0;
    if (!ts_read_time(take(o), &size)) {
        return TS_ERROR("Couldn't parse CHUNK_SIZE");
    }
    o->settings.chunk_size = (uint32_t)size;
    return ts_is_chunk_size(size)
               ? NULL
               : TS_ERROR("CHUNK_SIZE value must be a multiple of 8 in the range [48 .. 1048576]");
}

static const char *read_policy(struct options *o, enum ts_policy *out_policy)
{
    *out_policy = ts_find_word(take(o), ts_policy_names, TS_POLICY_COUNT);
    return *out_policy < TS_POLICY_COUNT ? NULL : TS_ERROR("Unknown DUPLICATE_POLICY");
}

static const char *read_option(struct options *o)
{
    struct ts_settings *s = &o->settings;
    enum option option = ts_find_word(take(o), option_names, OPTION_COUNT);
    switch (option) {
    case OPTION_LABELS:
        return read_labels(o);
    case OPTION_RETENTION:
        return ts_read_time(take(o), &s->retention) ? NULL : TS_ERROR("Couldn't parse RETENTION");
    case OPTION_ENCODING:
        option = ts_find_word(take(o), option_names, OPTION_COUNT);
        s->is_uncompressed = option == OPTION_UNCOMPRESSED;
        return s->is_uncompressed || option == OPTION_COMPRESSED
                   ? NULL
                   : TS_ERROR("unknown ENCODING parameter");
    case OPTION_UNCOMPRESSED:
    case OPTION_COMPRESSED:
        s->is_uncompressed = option == OPTION_UNCOMPRESSED;
        return NULL;
    case OPTION_CHUNK_SIZE:
        return read_chunk_size(o);
    case OPTION_DUPLICATE_POLICY:
        return read_policy(o, &s->policy);
    case OPTION_ON_DUPLICATE:
        return read_policy(o, &o->once);
    case OPTION_IGNORE:
        return ts_read_time(take(o), &s->ignored_time) &&
                       ts_read_value(take(o), &s->ignored_change) && s->ignored_change >= 0
                   ? NULL
                   : TS_ERROR("Couldn't parse IGNORE");
    case OPTION_TIMESTAMP:
        o->time = take(o);
        return NULL;
    case OPTION_COUNT:
        break;
    }
    return TS_ERROR("unknown option; labels follow the word LABELS");
}

/* What is not given stays as it is in the series. Returns NULL, or the error. */
static const char *read_options(const struct command_call *call,
                                size_t first,
                                const struct timeseries *s,
                                struct options *o)
{
    const char *error = NULL;
    *o = (struct options){s->settings,
                          TS_POLICY_COUNT,
                          bytes_of_text("*"),
                          .next = call->args + first,
                          .left = call->arg_count - first};
    o->settings.chunk_size = s->exists ? s->settings.chunk_size : CHUNK_SIZE_DEFAULT;
    while (o->left > 0 && error == NULL && pages_spend(&s->tree->pages, WORK_MISS)) {
        error = read_option(o);
    }
    return error;
}

static void configure(struct timeseries *s, const struct options *o)
{
    ts_set_settings(s, &o->settings);
    if (o->labels != NULL) {
        struct buf labels = buf_empty(BUF_UNBOUNDED);
        for (size_t i = 0; i < o->label_words; i++) {
            buf_append_sized(&labels, o->labels[i]);
        }
        ts_set_labels(s, buf_bytes(&labels));
        buf_deinit(&labels);
    }
}

static enum command_result create_run(struct command_call *call)
{
    struct ts_handle h;
    struct options o;
    ts_handle_open(&h, call, call->args[1]);
    const char *error = read_options(call, 2, &h.series, &o);
    if (error == NULL && call->command->id == COMMAND_ID_TS_ALTER) {
        error = ts_require(&h);
    } else if (error == NULL && (h.series.exists || h.is_other_type)) {
        error = TS_ERROR("key already exists");
    }
    if (error == NULL) {
        configure(&h.series, &o);
        (void)command_ok(call);
    }
    return ts_finish(&h, call, error);
}

/* ---- adding ---------------------------------------------------------------------------------- */

static const char *read_time(const struct command_call *call, struct bytes text, uint64_t *out_time)
{
    int64_t negative = 0;
    if (bytes_equal_text(text, "*")) {
        *out_time = call->now_ms;
        return NULL;
    }
    if (ts_read_time(text, out_time)) {
        return NULL;
    }
    return bytes_to_i64(text, &negative)
               ? TS_ERROR("invalid timestamp, must be a nonnegative integer")
               : TS_ERROR("invalid timestamp");
}

static const char *read_sample(const struct command_call *call, size_t at, struct ts_sample *out)
{
    return ts_read_value(call->args[at + 1], &out->value)
               ? read_time(call, call->args[at], &out->time)
               : TS_ERROR("invalid value");
}

/* The destination of a rule ignores nothing. */
static bool is_ignored(const struct timeseries *s, struct ts_sample sample, enum ts_policy policy)
{
    return policy == TS_POLICY_LAST && s->count > 0 && s->source_id == 0 &&
           sample.time >= s->newest.time &&
           sample.time - s->newest.time <= s->settings.ignored_time &&
           fabs(sample.value - s->newest.value) <= s->settings.ignored_change;
}

/* Replies with the time, or returns the error. */
static const char *add(struct command_call *call,
                       struct timeseries *s,
                       struct ts_sample sample,
                       enum ts_policy policy)
{
    if (is_ignored(s, sample, policy)) {
        sample.time = s->newest.time;
    } else {
        enum ts_outcome outcome = ts_add(s, sample, policy, call->now_ms);
        if (outcome != TS_STORED) {
            return outcome == TS_TOO_OLD
                       ? TS_ERROR("Timestamp is older than retention")
                       : TS_ERROR("Error at upsert, update is not supported when DUPLICATE_POLICY "
                                  "is set to BLOCK mode");
        }
    }
    resp_write_integer(call->reply, (int64_t)sample.time);
    return NULL;
}

/* The options only count for a series that the command creates. */
static const char *open_or_create(struct ts_handle *h,
                                  struct command_call *call,
                                  size_t first_option,
                                  struct options *o)
{
    ts_handle_open(h, call, call->args[1]);
    const char *error = read_options(call, first_option, &h->series, o);
    if (error == NULL && !h->series.exists) {
        configure(&h->series, o);
    }
    return h->is_other_type ? TS_NO_SERIES : error;
}

static enum command_result add_run(struct command_call *call)
{
    struct ts_handle h;
    struct options o;
    struct ts_sample sample;
    const char *error = read_sample(call, 2, &sample);
    if (error != NULL) {
        return command_fail(call, error);
    }
    if ((error = open_or_create(&h, call, 4, &o)) == NULL) {
        enum ts_policy policy = o.once < TS_POLICY_COUNT ? o.once : h.series.settings.policy;
        error = add(call, &h.series, sample, policy);
    }
    return ts_finish(&h, call, error);
}

static enum command_result increment_run(struct command_call *call)
{
    struct ts_handle h;
    struct options o;
    struct ts_sample sample;
    const struct timeseries *s = &h.series;
    if (!ts_read_value(call->args[2], &sample.value)) {
        return command_fail(call, TS_ERROR("invalid increase/decrease value"));
    }
    const char *error = open_or_create(&h, call, 3, &o);
    if (error != NULL || (error = read_time(call, o.time, &sample.time)) != NULL) {
        return ts_finish(&h, call, error);
    }
    bool is_down = call->command->id == COMMAND_ID_TS_DECRBY;
    sample.value = is_down ? s->newest.value - sample.value : s->newest.value + sample.value;
    if (sample.time < s->newest.time) {
        error = "TSDB: timestamp must be equal to or higher than the maximum existing timestamp";
    } else if (!isfinite(sample.value)) {
        error = TS_ERROR("invalid increase/decrease value");
    } else {
        error = add(call, &h.series, sample, TS_POLICY_LAST);
    }
    return ts_finish(&h, call, error);
}

/* Each sample has a reply of its own, which may be an error. */
static enum command_result madd_run(struct command_call *call)
{
    struct ts_batch b;
    struct ts_handle *h = NULL;
    if (call->arg_count % 3 != 1) {
        return command_refuse_arity(call->command, call->reply);
    }
    ts_batch_init(&b, call);
    resp_write_array(call->reply, call->arg_count / 3);
    for (size_t at = 1; at < call->arg_count && (h = ts_batch_get(&b, call->args[at])) != NULL;
         at += 3) {
        struct ts_sample sample;
        const char *error = read_sample(call, at + 1, &sample);
        if (b.open.count > LIMIT_SERIES_MADD_KEYS ||
            b.trees > 4 * (uint64_t)LIMIT_SERIES_MADD_KEYS) {
            _Static_assert(LIMIT_SERIES_MADD_KEYS == 65536, "the text has that number");
            return ts_batch_finish(
                &b,
                TS_ERROR("TS.MADD may name at most 65536 series, or 262144 with their rules"));
        }
        if (error == NULL) {
            error = h->series.exists ? add(call, &h->series, sample, h->series.settings.policy)
                                     : TS_NO_SERIES;
        }
        if (error != NULL) {
            resp_write_error(call->reply, error);
        }
    }
    return ts_batch_finish(&b, NULL);
}

static enum command_result del_run(struct command_call *call)
{
    struct ts_handle h;
    struct ts_span span;
    const char *error = ts_read_span(call->args + 2, &span);
    if (error != NULL) {
        return command_fail(call, error);
    }
    ts_handle_open(&h, call, call->args[1]);
    error = ts_require(&h);
    if (error == NULL) {
        resp_write_integer(call->reply, (int64_t)ts_delete(&h.series, span, call->now_ms));
    }
    return ts_finish(&h, call, error);
}
