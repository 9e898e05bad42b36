/* XADD, XTRIM and XSETID, which work at the ends of a stream. */
#include "command/stream/access.h"
#include "command/stream/references.h"

/* With "~", entries of up to this mean size go by hundreds, like the nodes of Redis. */
#define SMALL_ENTRY_BYTES 256u
#define SMALL_ENTRIES_AT_ONCE 100u

static enum command_result xadd_run(struct command_call *call);
static enum command_result xtrim_run(struct command_call *call);
static enum command_result xsetid_run(struct command_call *call);

const struct command command_table_stream_add[] = {
    {
        .name = "xadd",
        .handler = xadd_run,
        .id = COMMAND_ID_XADD,
        STREAM_COMMAND,
        .arity = -5,
        .syntax = "key [NOMKSTREAM] [KEEPREF | DELREF | ACKED] [<MAXLEN | MINID> [= "
                  "| ~] threshold [LIMIT count:int]] <* | id> <field value> ...",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1,
                 .last = 1,
                 .step = 1,
                 .access = "RW update",
                 .note = "UPDATE instead of INSERT because of the optional trimming feature"},
        .since = "5.0.0",
        .complexity = "O(1) when adding a new entry, O(N) when trimming where N being the number "
                      "of entries evicted.",
        .summary = "Appends a new entry to a stream",
        .tips = "nondeterministic_output",
    },
    {
        .name = "xtrim",
        .handler = xtrim_run,
        .id = COMMAND_ID_XTRIM,
        STREAM_COMMAND,
        .arity = -4,
        .syntax = "key <<MAXLEN | MINID> [= | ~] threshold [LIMIT count:int] [KEEPREF | DELREF "
                  "| ACKED]>",
        .flags = COMMAND_WRITE | COMMAND_FREES,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW delete"},
        .since = "5.0.0",
        .complexity = "O(N), with N being the number of evicted entries. Constant times are very "
                      "small however, since entries are organized in macro nodes containing "
                      "multiple entries that can be released with a single deallocation.",
        .summary = "Trims the stream to (approximately if '~' is passed) a certain size",
        .tips = "nondeterministic_output",
    },
    {
        .name = "xsetid",
        .handler = xsetid_run,
        .id = COMMAND_ID_XSETID,
        STREAM_COMMAND,
        .arity = -3,
        .syntax = "key last-id [ENTRIESADDED entries-added:int] [MAXDELETEDID max-deleted-id]",
        .flags = COMMAND_WRITE | COMMAND_GROWS | COMMAND_FAST,
        .keys = {.first = 1, .last = 1, .step = 1, .access = "RW update"},
        .since = "5.0.0",
        .complexity = "O(1)",
        .summary = "An internal command for replicating stream values",
    },
    {.name = NULL},
};

/* ---- trimming -------------------------------------------------------------------------------- */

struct trim {
    enum {
        TRIM_NOTHING,
        TRIM_MAXLEN,
        TRIM_MINID
    } by;
    enum references references;
    int64_t length;
    struct stream_id id;
    int64_t limit; /* 0 for none */
    bool has_limit;
    bool is_approximate;
    bool needs_stream;
    size_t end; /* the first argument that is no option */
};

static const char *parse_threshold(const struct command_call *call, struct trim *t)
{
    if (t->by != TRIM_NOTHING) {
        return "ERR syntax error, MAXLEN and MINID options at the same time are not compatible";
    }
    t->by = bytes_equal_nocase(call->args[t->end++], "maxlen") ? TRIM_MAXLEN : TRIM_MINID;
    if (t->end + 1 < call->arg_count) {
        t->is_approximate = bytes_equal_text(call->args[t->end], "~");
        t->end += t->is_approximate || bytes_equal_text(call->args[t->end], "=") ? 1 : 0;
    }
    if (t->by == TRIM_MINID) {
        return stream_parse_id(call->args[t->end], &t->id) ? NULL : STREAM_BAD_ID;
    }
    if (!bytes_to_i64(call->args[t->end], &t->length)) {
        return ERROR_NOT_AN_INTEGER;
    }
    return t->length < 0 ? "ERR The MAXLEN argument must be >= 0." : NULL;
}

static const char *parse_limit(const struct command_call *call, struct trim *t)
{
    t->has_limit = true;
    if (!bytes_to_i64(call->args[++t->end], &t->limit)) {
        return ERROR_NOT_AN_INTEGER;
    }
    return t->limit < 0 ? "ERR The LIMIT argument must be >= 0." : NULL;
}

static const char *parse_trim(const struct command_call *call, struct trim *t)
{
    const char *error = NULL;
    for (*t = (struct trim){.end = 2}; t->end < call->arg_count && error == NULL; t->end++) {
        struct bytes word = call->args[t->end];
        bool has_value = t->end + 1 < call->arg_count;
        if (t->end > LIMIT_OPTION_ARGUMENTS) {
            error = ERROR_SYNTAX;
        } else if (has_value &&
                   (bytes_equal_nocase(word, "maxlen") || bytes_equal_nocase(word, "minid"))) {
            error = parse_threshold(call, t);
        } else if (has_value && bytes_equal_nocase(word, "limit")) {
            error = parse_limit(call, t);
        } else if (call->command->id == COMMAND_ID_XADD && bytes_equal_nocase(word, "nomkstream")) {
            t->needs_stream = true;
        } else if (!references_parse(word, &t->references)) {
            break;
        }
    }
    return error;
}

static const char *check_trim(const struct command_call *call, const struct trim *t)
{
    if (t->by == TRIM_NOTHING && t->limit > 0) {
        return "ERR syntax error, LIMIT cannot be used without specifying a trimming strategy";
    }
    if (t->by == TRIM_NOTHING && call->command->id == COMMAND_ID_XTRIM) {
        return "ERR syntax error, XTRIM must be called with a trimming strategy";
    }
    return t->has_limit && !t->is_approximate
               ? "ERR syntax error, LIMIT cannot be used without the special ~ option"
               : NULL;
}

static uint64_t count_excess(struct stream *s, const struct trim *t)
{
    uint64_t length = s->summary.length;
    uint64_t count = t->by == TRIM_MINID ? stream_count_before(s, t->id) : 0;
    if (t->by == TRIM_MAXLEN && length > (uint64_t)t->length) {
        count = length - (uint64_t)t->length;
    }
    count = t->limit > 0 && count > (uint64_t)t->limit ? (uint64_t)t->limit : count;
    if (t->is_approximate && count < length && tree_mean_item_bytes(s->tree) <= SMALL_ENTRY_BYTES) {
        count -= count % SMALL_ENTRIES_AT_ONCE;
    }
    return count;
}

/* To reach an exact length, later entries go in the place of those that have to stay. */
static uint64_t trim_released(struct stream *s, const struct trim *t, uint64_t excess)
{
    bool goes_further = t->by == TRIM_MAXLEN && !t->is_approximate;
    enum release release = RELEASE_DONE;
    struct stream_entry entry;
    uint64_t kept = 0;
    uint64_t count = 0;
    while (release != RELEASE_UNREAD && count + (goes_further ? 0 : kept) < excess &&
           stream_at(s, kept, &entry)) {
        release = references_release(s, t->references, entry.id);
        if (release != RELEASE_DONE) {
            kept++;
        } else if (kept > 0) {
            count += stream_delete(s, entry.id) ? 1 : 0;
        } else {
            stream_trim(s, 1);
            count++;
        }
    }
    return count;
}

static uint64_t trim(struct stream_access *a, const struct trim *t)
{
    uint64_t count = count_excess(&a->stream, t);
    if (t->references > REFERENCES_KEEP) {
        count = trim_released(&a->stream, t, count);
    } else {
        stream_trim(&a->stream, count);
    }
    if (count > 0) {
        command_announce(a->c.call, EVENT_XTRIM);
    }
    return count;
}

static enum command_result xtrim_run(struct command_call *call)
{
    struct stream_access a;
    struct trim t;
    const char *error = parse_trim(call, &t);
    if (error == NULL) {
        error = t.end < call->arg_count ? ERROR_SYNTAX : check_trim(call, &t);
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    return stream_begin(&a, call, call->args[1]) ? stream_finish_count(&a, trim(&a, &t)) : a.c.stop;
}

/* ---- XADD ------------------------------------------------------------------------------------ */

struct wish {
    struct stream_id id;
    bool has_ms;
    bool has_sequence;
};

static bool parse_wish(struct bytes text, struct wish *w)
{
    const uint8_t *dash = text.size > 0 ? memchr(text.data, '-', text.size) : NULL;
    w->has_ms = !bytes_equal_text(text, "*");
    w->has_sequence =
        w->has_ms && (dash == NULL || dash + 2 != text.data + text.size || dash[1] != '*');
    return !w->has_ms ||
           stream_parse_id(bytes_of(text.data, text.size - (w->has_sequence ? 0 : 2)), &w->id);
}

/* The last id outranks the clock (STREAM-1). Returns an error text, or NULL. */
static const char *choose_id(struct wish *w, struct stream_id last)
{
    struct stream_id next = last;
    if (!stream_id_increment(&next)) {
        return "ERR The stream has exhausted the last possible ID, unable to add more items";
    }
    if (w->has_ms ? !w->has_sequence && w->id.ms == next.ms : w->id.ms <= last.ms) {
        w->id = next;
    }
    return stream_id_is_before(last, w->id)
               ? NULL
               : "ERR The ID specified in XADD is equal or smaller than the target stream top item";
}

static const char *append(struct stream *s,
                          struct stream_id id,
                          const struct bytes *strings,
                          size_t count)
{
    struct buf body;
    buf_init(&body, BUF_UNBOUNDED); /* LIMIT_COMMAND_BYTES bounds it. */
    stream_body_begin(&body, count);
    for (size_t i = 0; i < count && tree_is_good(s->tree); i++) {
        stream_body_add(s, &body, strings[i]);
    }
    bool fits = stream_body_fits(body.size, count);
    if (fits) {
        stream_append(s, id, buf_bytes(&body), NULL);
    }
    buf_deinit(&body);
    return fits ? NULL : "ERR Elements are too large to be stored";
}

static enum command_result xadd_run(struct command_call *call)
{
    struct stream_access a;
    struct trim t;
    struct wish w = {.id.ms = call->now_ms};
    const char *error = parse_trim(call, &t);
    if (error == NULL) {
        bool is_bad = t.end < call->arg_count && !parse_wish(call->args[t.end], &w);
        error = is_bad ? STREAM_BAD_ID : check_trim(call, &t);
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    size_t first = t.end + 1;
    if (first >= call->arg_count || (call->arg_count - first) % 2 != 0) {
        return command_refuse_arity(call->command, call->reply);
    }
    if (w.has_sequence && stream_id_equal(w.id, STREAM_ID_MIN)) {
        return command_fail(call, "ERR The ID specified in XADD must be greater than 0-0");
    }
    if (!stream_begin(&a, call, call->args[1])) {
        return a.c.stop;
    }
    if (t.needs_stream && !a.stream.exists) {
        resp_write_null(call->reply, call->resp);
        return stream_finish(&a);
    }
    error = choose_id(&w, a.stream.summary.last);
    error = error != NULL ? error
                          : append(&a.stream, w.id, call->args + first, call->arg_count - first);
    if (error != NULL) {
        return collection_refuse(&a.c, error);
    }
    stream_write_id(call->reply, w.id);
    command_announce(call, EVENT_XADD);
    (void)trim(&a, &t);
    return stream_finish(&a);
}

/* ---- XSETID ---------------------------------------------------------------------------------- */

#define SMALLER "ERR The ID specified in XSETID is smaller than "

struct counters {
    struct stream_id last;
    struct stream_id max_deleted;
    int64_t added;
};

static const char *parse_counter(struct bytes name, struct bytes value, struct counters *c)
{
    if (bytes_equal_nocase(name, "entriesadded")) {
        if (!bytes_to_i64(value, &c->added)) {
            return ERROR_NOT_AN_INTEGER;
        }
        return c->added < 0 ? "ERR entries_added must be positive" : NULL;
    }
    if (!bytes_equal_nocase(name, "maxdeletedid")) {
        return ERROR_SYNTAX;
    }
    if (!stream_parse_id(value, &c->max_deleted)) {
        return STREAM_BAD_ID;
    }
    return stream_id_is_before(c->last, c->max_deleted) ? SMALLER
               "the provided max_deleted_entry_id"
                                                        : NULL;
}

static const char *check_counters(const struct stream_summary *m, const struct counters *c)
{
    if (stream_id_is_before(c->last, m->max_deleted)) {
        return SMALLER "current max_deleted_entry_id";
    }
    if (stream_id_is_before(c->last, m->top)) {
        return SMALLER "the target stream top item";
    }
    return c->added != STREAM_UNKNOWN && (uint64_t)c->added < m->length
               ? "ERR The entries_added specified in XSETID is smaller than the target stream "
                 "length"
               : NULL;
}

static enum command_result xsetid_run(struct command_call *call)
{
    struct stream_access a;
    struct counters c = {.added = STREAM_UNKNOWN};
    const char *error = stream_parse_id(call->args[2], &c.last) ? NULL : STREAM_BAD_ID;
    for (size_t i = 3; i < call->arg_count && error == NULL; i += 2) {
        bool is_pair = i + 1 < call->arg_count && i < LIMIT_OPTION_ARGUMENTS;
        error = is_pair ? parse_counter(call->args[i], call->args[i + 1], &c) : ERROR_SYNTAX;
    }
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (!stream_begin(&a, call, call->args[1])) {
        return a.c.stop;
    }
    struct stream_summary *m = &a.stream.summary;
    error = a.stream.exists ? check_counters(m, &c) : STREAM_NO_KEY;
    if (error != NULL) {
        return collection_refuse(&a.c, error);
    }
    stream_set_last(&a.stream, c.last);
    m->added = c.added != STREAM_UNKNOWN ? (uint64_t)c.added : m->added;
    m->max_deleted = stream_id_equal(c.max_deleted, STREAM_ID_MIN) ? m->max_deleted : c.max_deleted;
    resp_write_simple(call->reply, "OK");
    return stream_finish(&a);
}
