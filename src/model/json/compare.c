#include "model/json/compare.h"

#include "base/escape.h"
#include "model/json/members.h"
#include "model/json/number.h"
#include "model/json/parse.h"

static int compare_numbers(struct json_job *job, struct bytes a, struct bytes b)
{
    struct json_number x;
    struct json_number y;
    (void)json_number_read(a, &x);
    (void)json_number_read(b, &y);
    (void)json_spend(job, x.is_integer && y.is_integer ? JSON_WORK_VALUE : JSON_WORK_NUMBER / 2);
    return json_number_compare(&x, &y);
}

struct comparison {
    struct json_job *job;
    bool is_strict;
};

static bool is_equal(const struct comparison *c, struct bytes a, struct bytes b, unsigned depth);

/* NOLINTBEGIN(misc-no-recursion): the depth is at most LIMIT_JSON_DEPTH */
static bool are_arrays_equal(const struct comparison *c,
                             struct bytes a,
                             struct bytes b,
                             unsigned depth)
{
    struct json_items mine = json_items_of(c->job, a);
    struct json_items others = json_items_of(c->job, b);
    for (struct json_item x, y; json_next(&mine, &x);) {
        if (!json_next(&others, &y) || !is_equal(c, x.value, y.value, depth)) {
            return false;
        }
    }
    return others.rest.size == 0;
}

static bool are_objects_equal(const struct comparison *c,
                              struct bytes a,
                              struct bytes b,
                              unsigned depth)
{
    struct json_items mine = json_items_of(c->job, a);
    struct json_members others;
    json_members_of(&others, c->job, b);
    uint32_t left = others.count;
    bool is_so = true;
    for (struct json_item x; is_so && json_next(&mine, &x); left--) {
        const struct json_member *y = json_members_find(&others, b.data, x.name);
        is_so = y != NULL && is_equal(c, x.value, json_member_in(b.data, y).value, depth);
    }
    json_members_deinit(&others);
    return is_so && left == 0;
}

static bool is_equal(const struct comparison *c, struct bytes a, struct bytes b, unsigned depth)
{
    enum json_kind kind = json_kind_of(a);
    enum json_kind other = json_kind_of(b);
    if (json_is_same(c->job, a, b)) {
        return true;
    }
    if (json_is_number(kind) && json_is_number(other)) {
        return (kind == other || !c->is_strict) && compare_numbers(c->job, a, b) == 0;
    }
    if (kind != other || !json_is_container(a) || !json_may_nest(c->job, 1, depth)) {
        return false;
    }
    return kind == JSON_ARRAY ? are_arrays_equal(c, a, b, depth + 1)
                              : are_objects_equal(c, a, b, depth + 1);
}
/* NOLINTEND(misc-no-recursion) */

bool json_is_equal(struct json_job *job, struct bytes a, struct bytes b, bool is_strict)
{
    return is_equal(&(struct comparison){job, is_strict}, a, b, 0);
}

/* This is a cursor over the characters of a string. */
struct characters {
    struct bytes rest;
    struct bytes piece;
    uint8_t room[UTF8_BYTES_MAX];
};

static size_t fill(struct json_job *job, struct characters *c)
{
    c->piece = c->piece.size > 0 ? c->piece : json_take_characters(job, &c->rest, c->room);
    return c->piece.size;
}

static bool is_string_less(struct json_job *job, struct bytes a, struct bytes b)
{
    struct characters x = {.rest = json_inside(a)};
    struct characters y = {.rest = json_inside(b)};
    for (;;) {
        size_t mine = fill(job, &x);
        size_t size = MIN(mine, fill(job, &y));
        if (size == 0) {
            return y.piece.size > 0;
        }
        int order = memcmp(x.piece.data, y.piece.data, size);
        if (order != 0) {
            return order < 0;
        }
        x.piece = bytes_from(x.piece, size);
        y.piece = bytes_from(y.piece, size);
    }
}

bool json_is_less(struct json_job *job, struct bytes a, struct bytes b)
{
    enum json_kind kind = json_kind_of(a);
    enum json_kind other = json_kind_of(b);
    if (json_is_number(kind) && json_is_number(other)) {
        return compare_numbers(job, a, b) < 0;
    }
    return kind == JSON_STRING && other == JSON_STRING && is_string_less(job, a, b);
}
