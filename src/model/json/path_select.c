/*
 * Selects values depth first, so that no step has to keep its results. The order is that of
 * RFC 9535: a value's own matches come before those of its descendants.
 */
#include "base/assert.h"
#include "base/decimal.h"
#include "base/escape.h"
#include "model/json/compare.h"
#include "model/json/parse.h"
#include "model/json/path_node.h"

/* A filter's query may start at the root again. This bounds the stack for all of them together. */
#define CALLS_MAX (2u * LIMIT_JSON_DEPTH)

struct selection {
    struct json_job *job;
    struct json_path *path;
    struct bytes document;
    unsigned calls;
};

/* This collects what one query selects. The functions that fill it return false to end that. */
struct sink {
    struct selection *s;
    uint64_t most;
    struct buf *matches; /* may be NULL */
    struct path_result result;
};

/* This says where a selector's results go on. */
struct step {
    struct sink *sink;
    uint32_t segment;
    unsigned depth; /* of those results */
};

/* NOLINTBEGIN(misc-no-recursion): CALLS_MAX and LIMIT_JSON_FILTER_DEPTH bound the depth */
static bool go_on(const struct step *step, struct json_item item);
static bool holds(struct selection *s, uint32_t test, struct bytes value);

/* ---- selectors ------------------------------------------------------------------------------- */

static bool select_name(const struct step *step, struct bytes name, struct bytes value)
{
    struct json_job *job = step->sink->s->job;
    struct json_items items = json_items_of(job, value);
    for (struct json_item item; items.has_names && json_next(&items, &item);) {
        if (json_is_same(job, item.name, name)) {
            return go_on(step, item);
        }
    }
    return true;
}

/* The test is PATH_NONE for a wildcard. */
static bool select_items(const struct step *step, uint32_t test, struct bytes value)
{
    struct json_items items = json_items_of(step->sink->s->job, value);
    for (struct json_item item; json_next(&items, &item);) {
        if ((test == PATH_NONE || holds(step->sink->s, test, item.value)) && !go_on(step, item)) {
            return false;
        }
    }
    return true;
}

static bool select_index(const struct step *step, int64_t index, struct bytes array)
{
    struct json_job *job = step->sink->s->job;
    struct json_item item;
    index += index < 0 ? (int64_t)json_count(job, array) : 0;
    return index < 0 || !json_item_at(job, array, (uint64_t)index, &item) || go_on(step, item);
}

/* Text can only be read forwards, so a slice that goes down first notes where its elements are. */
static bool go_on_downwards(const struct step *step, struct bytes array, const struct buf *places)
{
    const uint32_t *place = (const void *)places->data;
    for (size_t i = places->size / sizeof *place; i-- > 0;) {
        struct json_item item = {bytes_of(array.data + place[i], 0), bytes_from(array, place[i])};
        item.value.size = json_skip(step->sink->s->job, item.value);
        if (!go_on(step, item)) {
            return false;
        }
    }
    return true;
}

static bool select_slice(const struct step *step, const struct path_node *n, struct bytes array)
{
    struct json_job *job = step->sink->s->job;
    int64_t count = (int64_t)json_count(job, array);
    int64_t stride = n->slice.step;
    int64_t start = n->slice.start + (n->slice.start < 0 ? count : 0);
    int64_t end = n->slice.end + (n->slice.end < 0 ? count : 0);
    start = stride > 0 ? MAX(start, 0) : MIN(start, count - 1);
    int64_t low = stride > 0 ? start : end + 1;
    int64_t high = stride > 0 ? end - 1 : start;
    struct buf places = buf_empty(BUF_UNBOUNDED);
    struct json_items items = json_items_of(job, array);
    struct json_item item;
    bool goes_on = true;
    for (int64_t i = 0; stride != 0 && goes_on && i <= high && json_next(&items, &item); i++) {
        uint32_t place = (uint32_t)(item.value.data - array.data);
        if (i >= low && (i - start) % stride == 0) {
            goes_on = stride > 0 ? go_on(step, item)
                                 : json_append(job, &places, bytes_of(&place, sizeof place));
        }
    }
    goes_on = goes_on && go_on_downwards(step, array, &places);
    buf_deinit(&places);
    return goes_on;
}

static bool select_by(const struct step *step, const struct path_node *n, struct bytes value)
{
    if (n->kind == PATH_NAME) {
        return select_name(step, path_literal(step->sink->s->path, n), value);
    }
    if (n->kind == PATH_WILDCARD || n->kind == PATH_FILTER) {
        return select_items(step, n->child, value);
    }
    return !json_is_array(value) ||
           (n->kind == PATH_INDEX ? select_index(step, n->slice.start, value)
                                  : select_slice(step, n, value));
}

/* ---- queries --------------------------------------------------------------------------------- */

static bool take(const struct step *step, struct json_item item)
{
    struct sink *sink = step->sink;
    struct selection *s = sink->s;
    sink->result.first = sink->result.count++ == 0 ? item.value : sink->result.first;
    if (sink->matches == NULL) {
        return sink->result.count < sink->most;
    }
    if (sink->result.count > LIMIT_JSON_MATCHES) {
        return json_fail(s->job, "ERR a path may select at most %u values", LIMIT_JSON_MATCHES);
    }
    struct json_match match = {
        .item_at = (uint32_t)(item.name.data - s->document.data),
        .at = (uint32_t)(item.value.data - s->document.data),
        .size = (uint32_t)item.value.size,
        .depth = step->depth,
    };
    return json_append(s->job, sink->matches, bytes_of(&match, sizeof match)) &&
           sink->result.count < sink->most;
}

/* Applies the step's segment and all later ones to an item. */
static bool go_on(const struct step *step, struct json_item item)
{
    struct selection *s = step->sink->s;
    if (step->segment == PATH_NONE) {
        return json_spend(s->job, JSON_WORK_VALUE) && take(step, item);
    }
    if (!json_is_container(item.value)) {
        return true;
    }
    const struct path_node *segment = path_node(s->path, step->segment);
    struct step next = {step->sink, segment->next, step->depth + 1};
    bool goes_on =
        ++s->calls <= CALLS_MAX || json_fail(s->job, "ERR the path's filters descend too deeply");
    for (uint32_t i = segment->child; goes_on && i != PATH_NONE; i = path_node(s->path, i)->next) {
        goes_on = json_spend(s->job, JSON_WORK_VALUE) &&
                  select_by(&next, path_node(s->path, i), item.value);
    }
    next.segment = step->segment;
    goes_on = goes_on && (!segment->has_descendants || select_items(&next, PATH_NONE, item.value));
    s->calls--;
    return goes_on && json_is_good(s->job);
}

static struct path_result run(struct sink sink, uint32_t segment, struct bytes value)
{
    (void)go_on(&(struct step){&sink, segment, 0},
                (struct json_item){bytes_of(value.data, 0), value});
    return sink.result;
}

/* A query has one place in its path, so it is always asked for the same number of results. */
static struct path_result ask(struct selection *s, uint32_t query, struct bytes at, uint64_t most)
{
    struct path_node *n = path_node(s->path, query);
    struct sink sink = {.s = s, .most = most};
    if (!n->query.is_absolute) {
        return run(sink, n->child, at);
    }
    if (n->query.known_in_run != s->path->run) {
        n->query.known = run(sink, n->child, s->document);
        n->query.known_in_run = s->path->run;
    }
    return n->query.known;
}

/* ---- filters --------------------------------------------------------------------------------- */

static uint64_t count_characters(struct json_job *job, struct bytes string)
{
    uint8_t room[UTF8_BYTES_MAX];
    uint64_t count = 0;
    for (struct bytes rest = json_inside(string); rest.size > 0 && json_is_good(job);) {
        struct bytes piece = json_take_characters(job, &rest, room);
        for (size_t i = 0; i < piece.size; i++) {
            count += (piece.data[i] & 0xc0) != 0x80 ? 1 : 0;
        }
    }
    return count;
}

/* Returns a value, which may lie in `room`, or no bytes for what the RFC calls Nothing. */
static struct bytes evaluate(struct selection *s, uint32_t operand, struct bytes at, uint8_t *room)
{
    const struct path_node *n = path_node(s->path, operand);
    if (n->kind == PATH_LITERAL) {
        return path_literal(s->path, n);
    }
    if (n->kind == PATH_COUNT) {
        return decimal_of_u64(ask(s, n->child, at, UINT64_MAX).count, room);
    }
    if (n->kind == PATH_LENGTH) {
        struct bytes value = evaluate(s, n->child, at, room);
        if (json_kind_of(value) == JSON_STRING) {
            return decimal_of_u64(count_characters(s->job, value), room);
        }
        return json_is_container(value) ? decimal_of_u64(json_count(s->job, value), room)
                                        : (struct bytes){0};
    }
    struct path_result result = ask(s, n->kind == PATH_VALUE ? n->child : operand, at, 2);
    return result.count == 1 ? result.first : (struct bytes){0};
}

static bool compare(struct selection *s, const struct path_node *n, struct bytes at)
{
    uint8_t rooms[2][DECIMAL_BYTES];
    struct bytes a = evaluate(s, n->child, at, rooms[0]);
    struct bytes b = evaluate(s, path_node(s->path, n->child)->next, at, rooms[1]);
    if ((n->relations & PATH_LESS) != 0 && json_is_less(s->job, a, b)) {
        return true;
    }
    if ((n->relations & PATH_GREATER) != 0 && json_is_less(s->job, b, a)) {
        return true;
    }
    return (n->relations & (PATH_EQUAL | PATH_UNEQUAL)) != 0 &&
           (n->relations & (json_is_equal(s->job, a, b, false) ? PATH_EQUAL : PATH_UNEQUAL)) != 0;
}

static bool holds(struct selection *s, uint32_t test, struct bytes value)
{
    const struct path_node *n = path_node(s->path, test);
    if (!json_spend(s->job, JSON_WORK_VALUE / 2)) {
        return false;
    }
    if (n->kind == PATH_QUERY) {
        return ask(s, test, value, 1).count > 0;
    }
    if (n->kind == PATH_COMPARE) {
        return compare(s, n, value);
    }
    if (n->kind == PATH_NOT) {
        return !holds(s, n->child, value);
    }
    ensure(n->kind == PATH_OR || n->kind == PATH_AND);
    bool decides = n->kind == PATH_OR;
    for (uint32_t i = n->child; i != PATH_NONE; i = path_node(s->path, i)->next) {
        if (holds(s, i, value) == decides) {
            return decides;
        }
    }
    return !decides;
}
/* NOLINTEND(misc-no-recursion) */

size_t json_select(struct json_job *job,
                   struct json_path *path,
                   struct bytes document,
                   size_t most,
                   struct buf *matches)
{
    struct selection s = {.job = job, .path = path, .document = document};
    buf_clear(matches, SIZE_MAX);
    path->run++;
    if (json_is_good(job)) {
        uint32_t first = json_path_is_root(path) ? PATH_NONE : path_node(path, 0)->child;
        (void)run((struct sink){.s = &s, .most = most, .matches = matches}, first, document);
    }
    return json_is_good(job) ? matches->size / sizeof(struct json_match) : 0;
}
