#include "command/stream/read.h"

#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "command/stream/access.h"

/* STREAMS must be among the first arguments, because finding each key passes over those before. */
#define OPTION_ARGUMENTS_MAX 32u
#define IDS_AT_ONCE 128u

static size_t first_key(const struct bytes *args, size_t arg_count);
static enum command_result xread_run(struct command_call *call);

const struct command command_table_stream_read[] = {
    {
        .name = "xread",
        .handler = xread_run,
        .id = COMMAND_ID_XREAD,
        STREAM_COMMAND,
        .arity = -4,
        .syntax = "[COUNT count:int] [BLOCK milliseconds:int] <STREAMS key ... id ...>",
        .flags = COMMAND_READ | COMMAND_BLOCKING,
        .keys = {.first = 2, .last = -1, .step = 1, .access = "RO access", .streams_at = first_key},
        .since = "5.0.0",
        .complexity = "For each stream mentioned: O(N) with N being the number of elements being "
                      "returned, it means that XREAD-ing with a fixed COUNT is O(1). Note that "
                      "when the BLOCK option is used, XADD will pay O(M) time in order to serve "
                      "the M clients blocked on the stream getting new data.",
        .summary = "Return never seen elements in multiple streams, with IDs greater than the ones "
                   "reported by the caller for each stream. Can block.",
    },
    {
        .name = "xreadgroup",
        .handler = xread_run,
        .id = COMMAND_ID_XREADGROUP,
        STREAM_COMMAND,
        .arity = -7,
        .syntax = "<GROUP group consumer> [COUNT count:int] [BLOCK milliseconds:int] [NOACK] "
                  "<STREAMS key ... id ...>",
        .flags = COMMAND_WRITE | COMMAND_BLOCKING | COMMAND_QUIET,
        .keys = {.first = 5, .last = -1, .step = 1, .access = "RO access", .streams_at = first_key},
        .since = "5.0.0",
        .complexity =
            "For each stream mentioned: O(M) with M being the number of elements returned. If M is "
            "constant (e.g. always asking for the first 10 elements with COUNT), you can consider "
            "it O(1). On the other side when XREADGROUP blocks, XADD will pay the O(N) time in "
            "order to serve the N clients blocked on the stream getting new data.",
        .summary = "Return new entries from a stream using a consumer group, or access the history "
                   "of the pending entries for a given consumer. Can block.",
    },
    {.name = NULL},
};

/* ---- arguments ------------------------------------------------------------------------------- */

struct stream_read {
    const struct bytes *keys;
    const struct bytes *ids;   /* They are not checked yet. */
    size_t count;              /* of both */
    const struct bytes *group; /* NULL for XREAD; the consumer follows it */
    uint64_t most;             /* entries of each stream */
    int64_t block_ms;
    int64_t began_ms;  /* when the wait began, or 0 (WAIT-8) */
    size_t timeout_at; /* 0 unless BLOCK has a number */
    bool resolves;     /* These two say what the gateway has put in its place. */
    bool has_slept;
    bool needs_ack;
};

/* A group or consumer may be called "streams", so the options are skipped with their values. */
static size_t first_key(const struct bytes *args, size_t arg_count)
{
    for (size_t i = 1; i < arg_count && i < OPTION_ARGUMENTS_MAX; i++) {
        if (bytes_equal_nocase(args[i], "streams")) {
            return i + 1 < arg_count && (arg_count - i) % 2 == 1 ? i + 1 : 0;
        }
        i += bytes_equal_nocase(args[i], "group") ? 2 : 0;
    }
    return 0;
}

static bool is_of_group(const struct command_call *call)
{
    return call->command->id == COMMAND_ID_XREADGROUP;
}

static bool permits(struct command_call *call, const char *option)
{
    if (!is_of_group(call)) {
        resp_write_errorf(
            call->reply,
            "ERR The %s option is only supported by XREADGROUP. You called XREAD instead.",
            option);
    }
    return is_of_group(call);
}

static bool parse_streams(struct command_call *call, size_t at, struct stream_read *r)
{
    if (first_key(call->args, call->arg_count) != at) {
        resp_write_errorf(call->reply,
                          "ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' "
                          "must be specified.",
                          call->command->name,
                          is_of_group(call) ? '>' : '$');
        return false;
    }
    r->count = (call->arg_count - at) / 2;
    r->keys = call->args + at;
    r->ids = r->keys + r->count;
    if (r->count > LIMIT_STREAMS_READ) {
        resp_write_errorf(call->reply,
                          "ERR more than %u streams in one command",
                          LIMIT_STREAMS_READ);
        return false;
    }
    if (r->group == NULL) {
        return !is_of_group(call) ||
               argument_refuse(call, "ERR Missing GROUP option for XREADGROUP");
    }
    const char *error = stream_check_name(r->group[0]);
    error = error != NULL ? error : stream_check_name(r->group[1]);
    return error == NULL || argument_refuse(call, error);
}

static bool parse_timeout(struct command_call *call, size_t at, struct stream_read *r)
{
    r->resolves = bytes_equal_text(call->args[at], STREAM_READ_RESOLVES);
    r->has_slept = blocking_has_slept(call, call->args[at], &r->began_ms);
    r->timeout_at = r->resolves || r->has_slept ? 0 : at;
    return r->timeout_at == 0 || argument_timeout(call, call->args[at], &r->block_ms);
}

/* Uses only the call's command and arguments. Writes the error reply if it returns false. */
static bool parse(struct command_call *call, struct stream_read *r)
{
    bool is_good = true;
    *r = (struct stream_read){.most = UINT64_MAX, .needs_ack = true};
    for (size_t i = 1; i < call->arg_count && i < OPTION_ARGUMENTS_MAX && is_good; i++) {
        struct bytes word = call->args[i];
        size_t left = call->arg_count - i - 1;
        int64_t count = 0;
        if (left > 0 && bytes_equal_nocase(word, "streams")) {
            return parse_streams(call, i + 1, r);
        }
        if (left > 0 && bytes_equal_nocase(word, "block")) {
            is_good = parse_timeout(call, ++i, r);
        } else if (left > 0 && bytes_equal_nocase(word, "count")) {
            is_good = argument_integer(call, call->args[++i], &count);
            r->most = count > 0 ? (uint64_t)count : UINT64_MAX;
        } else if (left > 1 && bytes_equal_nocase(word, "group")) {
            is_good = permits(call, "GROUP");
            r->group = call->args + i + 1;
            i += 2;
        } else if (bytes_equal_nocase(word, "noack")) {
            is_good = permits(call, "NOACK");
            r->needs_ack = false;
        } else {
            break;
        }
    }
    return is_good && argument_refuse(call, ERROR_SYNTAX);
}

#define MEANINGLESS(id)                                                                            \
    "ERR The " id " ID is meaningless in the context of XREADGROUP: you want to read the history " \
    "of this consumer by specifying a proper ID, or use the > ID to get new messages. The " id     \
    " ID would just return an empty result set."

static const char *check_id(const struct stream_read *r, struct bytes text)
{
    struct stream_id id;
    if (bytes_equal_text(text, ">")) {
        return r->group != NULL ? NULL
                                : "ERR The > ID can be specified only when calling XREADGROUP "
                                  "using the GROUP <group> <consumer> option.";
    }
    if (bytes_equal_text(text, "$")) {
        return r->group != NULL ? MEANINGLESS("$") : NULL;
    }
    if (bytes_equal_text(text, "+")) {
        return r->group != NULL ? MEANINGLESS("+") : NULL;
    }
    return stream_parse_id(text, &id) ? NULL : STREAM_BAD_ID;
}

/* ---- for the gateway ------------------------------------------------------------------------- */

bool stream_read_blocks(const struct command *command,
                        const struct bytes *args,
                        size_t arg_count,
                        struct blocking_pop *out_pop)
{
    struct buf error;
    struct command_call call = {command, args, arg_count, .reply = &error};
    struct stream_read r;
    buf_init(&error, BUF_UNBOUNDED);
    bool blocks = parse(&call, &r) && r.timeout_at != 0;
    buf_deinit(&error);
    if (blocks) {
        *out_pop = (struct blocking_pop){
            .type = OBJECT_TYPE_STREAM,
            .first_key = (size_t)(r.keys - args),
            .key_count = r.count,
            .timeout_at = r.timeout_at,
            .group_at = r.group != NULL ? (size_t)(r.group - args) : 0,
            .timeout_ms = (uint64_t)r.block_ms,
            .most = r.most,
        };
    }
    return blocks;
}

void stream_read_set_ids(struct bytes *args, const struct blocking_pop *pop, struct bytes resolved)
{
    struct bytes *ids = args + pop->first_key + pop->key_count;
    struct resp_value last;
    for (size_t i = 0; i < pop->key_count && resp_value_read(&resolved, &last) == STATUS_OK; i++) {
        if (bytes_equal_text(ids[i], "$") || bytes_equal_text(ids[i], "+")) {
            ids[i] = last.text;
        }
    }
}

void stream_read_await(const struct bytes *args,
                       const struct blocking_pop *pop,
                       size_t index,
                       struct awaited_key *awaited)
{
    awaited->has_group = pop->group_at != 0;
    if (awaited->has_group) {
        awaited->group = args[pop->group_at];
    } else if (!stream_parse_id(args[pop->first_key + pop->key_count + index], &awaited->after)) {
        awaited->after = STREAM_ID_MIN; /* Only a faulty peer resolves it so. */
    }
}

/* ---- the streams of one command -------------------------------------------------------------- */

struct source {
    struct stream_access a;
    struct source *same; /* the first one with this key, which alone is used */
    bool has_new_consumer;
};

/* All streams stay open to the end, because none may be written before all are read (DATA-3). */
struct reading {
    struct command_call *call;
    struct stream_read r;
    struct source *sources;
    size_t source_count;
    struct omap indexes; /* key → index of its first source */
    struct stream_array answered;
    uint64_t deliveries_left;
};

static struct source *first_with_key(struct reading *g, size_t index)
{
    struct omap_item item;
    if (omap_get(&g->indexes, g->r.keys[index], &item)) {
        memcpy(&index, item.value->data, sizeof index);
    } else if (index + 1 < g->r.count) {
        omap_put(&g->indexes, g->r.keys[index], blob_copy(bytes_of(&index, sizeof index)));
    }
    return &g->sources[index];
}

/* To an XREAD that has slept, a key that has got another type meanwhile is an empty stream. */
static bool open_stream(struct reading *g, struct stream_access *a, struct bytes key)
{
    struct object object;
    if (!g->r.has_slept || g->r.group != NULL) {
        return stream_begin(a, g->call, key);
    }
    g->call->view->past_ms = (uint64_t)g->r.began_ms;
    enum status status = view_get(g->call->view, key, &object);
    g->call->view->past_ms = 0;
    if (status == STATUS_NOT_CACHED) {
        a->c.stop = COMMAND_NOT_CACHED;
        return false;
    }
    if (status != STATUS_OK || object.type != OBJECT_TYPE_STREAM) {
        object = (struct object){.type = OBJECT_TYPE_STREAM};
    }
    if (!collection_open_object(&a->c, g->call, key, &object)) {
        return false;
    }
    stream_open(&a->stream, &a->c.tree);
    return true;
}

/* Refusing the command closes the stream, so a source counts as open only at the end. */
static enum command_result open_source(struct reading *g, size_t index)
{
    struct source *s = &g->sources[index];
    const char *error = check_id(&g->r, g->r.ids[index]);
    s->same = first_with_key(g, index);
    s->has_new_consumer = false;
    if (!view_spend(g->call->view, WORK_PAGE)) {
        return COMMAND_NOT_CACHED;
    }
    if (!open_stream(g, &s->a, g->r.keys[index])) {
        return s->a.c.stop;
    }
    if (g->r.group != NULL && !stream_has_group(&s->a, *g->r.group)) {
        return stream_refuse_group(&s->a);
    }
    if (error != NULL) {
        return collection_refuse(&s->a.c, error);
    }
    g->source_count++;
    return COMMAND_DONE;
}

static struct stream_array begin_answer(struct reading *g,
                                        const struct stream_access *a,
                                        uint64_t likely_count)
{
    if (g->call->resp == 2) {
        resp_write_array(g->call->reply, 2);
    }
    resp_write_bulk(g->call->reply, a->c.tree.pages.key);
    g->answered.count++;
    return stream_array_begin(g->call->reply, likely_count);
}

/* ---- reading --------------------------------------------------------------------------------- */

/* Answers with up to `most` entries from the index on, as far as they fit. Returns their number. */
static uint64_t write_from(struct reading *g,
                           struct stream_access *a,
                           uint64_t index,
                           uint64_t most)
{
    struct stream_array array = {0};
    struct stream_entry entry;
    uint64_t count = MIN(a->stream.summary.length - index, most);
    stream_range(&a->stream, index, count, TREE_FORWARD);
    while (stream_next(&a->stream, &entry) && stream_has_room(a, &entry)) {
        array = array.count > 0 ? array : begin_answer(g, a, count);
        stream_write_entry(a, &entry);
        array.count++;
    }
    if (array.count > 0) {
        stream_array_end(g->call->reply, &array);
    }
    return array.count;
}

static void read_plain(struct reading *g, struct stream_access *a, struct bytes id)
{
    uint64_t length = a->stream.summary.length;
    if (length > 0 && !bytes_equal_text(id, "$")) {
        bool is_last = bytes_equal_text(id, "+");
        uint64_t index = is_last ? length - 1 : stream_count_through(&a->stream, stream_id_of(id));
        (void)write_from(g, a, index, g->r.most);
    }
}

static void deliver_new(struct reading *g,
                        struct stream_access *a,
                        struct stream_consumer *consumer)
{
    struct stream *s = &a->stream;
    struct stream_pending like = {.consumer = consumer->number,
                                  .delivered_ms = (int64_t)g->call->now_ms,
                                  .deliveries = 1};
    if (!stream_id_is_before(a->group.delivered, s->summary.top)) {
        return;
    }
    struct stream_id first = stream_first_id(s);
    uint64_t index = stream_count_through(s, a->group.delivered);
    uint64_t end = index + write_from(g, a, index, MIN(g->r.most, g->deliveries_left));
    g->deliveries_left -= end - index;
    for (; index < end && tree_is_good(s->tree); index += IDS_AT_ONCE) {
        struct stream_id ids[IDS_AT_ONCE];
        struct stream_entry entry;
        size_t count = 0;
        stream_range(s, index, MIN(end - index, IDS_AT_ONCE), TREE_FORWARD);
        while (stream_next(s, &entry)) {
            stream_group_advance(s, &a->group, first, entry.id);
            ids[count++] = entry.id;
        }
        stream_pending_put_all(s, a->group.number, like, ids, g->r.needs_ack ? count : 0);
    }
    stream_group_put(s, &a->group);
    if (g->r.needs_ack) {
        stream_note_active(a, consumer);
    }
}

/* An entry that was deleted while it was pending shows only its id. */
static void deliver_again(struct reading *g, struct stream_access *a, struct stream_cursor cursor)
{
    struct buf *reply = g->call->reply;
    struct stream_array array = begin_answer(g, a, 0);
    struct stream_pending pending;
    struct stream_entry entry;
    uint64_t most = MIN(g->r.most, g->deliveries_left > 0 ? g->deliveries_left : 1);
    for (; array.count < most && collection_reply_fits(&a->c, 0) &&
           stream_pending_next(&a->stream, &cursor, &pending);
         array.count++) {
        if (!stream_find(&a->stream, pending.id, &entry)) {
            resp_write_array(reply, 2);
            stream_write_id(reply, pending.id);
            resp_write_null_array(reply, g->call->resp);
            continue;
        }
        /* An empty list would say that nothing is pending, so the first entry is never left out. */
        if (array.count > 0 && !stream_has_room(a, &entry)) {
            break;
        }
        stream_write_entry(a, &entry);
        pending.delivered_ms = (int64_t)g->call->now_ms;
        pending.deliveries++;
        stream_pending_put(&a->stream, cursor.group, &pending);
    }
    g->deliveries_left -= MIN(array.count, g->deliveries_left);
    stream_array_end(reply, &array);
}

static void read_as_consumer(struct reading *g, struct source *s, struct bytes id)
{
    struct stream_consumer consumer;
    s->has_new_consumer |= stream_meet(&s->a, g->r.group[1], &consumer);
    struct stream_cursor cursor = {
        .group = s->a.group.number,
        .consumer = consumer.number,
        .from = bytes_equal_text(id, ">") ? STREAM_ID_MAX : stream_id_of(id),
    };
    if (stream_id_increment(&cursor.from)) {
        deliver_again(g, &s->a, cursor);
    } else {
        deliver_new(g, &s->a, &consumer);
    }
    stream_seal(&s->a.stream);
}

static void answer_nothing(const struct reading *g)
{
    struct buf ids = buf_empty(BUF_UNBOUNDED);
    if (!g->r.resolves) {
        resp_write_null_array(g->call->reply, g->call->resp);
        return;
    }
    for (size_t i = 0; i < g->r.count; i++) {
        stream_write_id(&ids, g->sources[i].a.stream.summary.last);
    }
    resp_write_bulk(g->call->reply, buf_bytes(&ids));
    buf_deinit(&ids);
}

static enum command_result read_sources(struct reading *g)
{
    struct buf *reply = g->call->reply;
    g->answered = stream_array_begin(reply, g->r.count);
    reply->data[g->answered.at] = g->call->resp == 2 ? '*' : '%';
    for (size_t i = 0; i < g->r.count; i++) {
        struct source *s = g->sources[i].same;
        if (g->r.group != NULL) {
            read_as_consumer(g, s, g->r.ids[i]);
        } else {
            read_plain(g, &s->a, g->r.ids[i]);
        }
        if (!collection_is_good(&s->a.c)) {
            return collection_fail(&s->a.c);
        }
    }
    stream_array_end(reply, &g->answered);
    if (g->answered.count == 0) {
        reply->size = g->answered.at;
        answer_nothing(g);
    }
    for (size_t i = 0; i < g->r.count; i++) {
        if (g->sources[i].has_new_consumer) {
            command_announce(g->call, EVENT_XGROUP_CREATECONSUMER);
        }
        if (g->sources[i].same == &g->sources[i]) {
            tree_save(&g->sources[i].a.c.tree);
        }
    }
    return COMMAND_DONE;
}

static enum command_result xread_run(struct command_call *call)
{
    struct reading g = {.call = call, .deliveries_left = LIMIT_STREAM_DELIVERIES};
    enum command_result result = COMMAND_DONE;
    if (!parse(call, &g.r)) {
        return COMMAND_ERROR;
    }
    g.sources = mem_alloc(g.r.count * sizeof g.sources[0]);
    omap_init(&g.indexes);
    while (result == COMMAND_DONE && g.source_count < g.r.count) {
        result = open_source(&g, g.source_count);
    }
    result = result == COMMAND_DONE ? read_sources(&g) : result;
    while (g.source_count > 0) {
        collection_close(&g.sources[--g.source_count].a.c);
    }
    omap_deinit(&g.indexes);
    mem_free(g.sources);
    return result;
}
