/*
 * A step that begins at the first slot of a group also asks the groups behind it, as further parts.
 * Their replies are joined for as long as each ends where the next begins, and the rest is dropped.
 * So few keys take one round trip however many groups there are, and a cursor stays a place.
 *
 *     group     1        2        3          4
 *     reply     a, end   b, end   c, more    d, end     ─►  a, b, c, and the cursor of group 3
 */
#include <inttypes.h>
#include <stdio.h>

#include "gateway/router/internal.h"

#define NUMBER_TEXT_BYTES 24u
/* These are the cursor and three options. */
#define PART_ARGS_MAX 7u

static uint64_t first_place(const struct router *r, uint32_t group)
{
    return (uint64_t)r->options.slots->ranges[group].first << SCAN_CURSOR_SLOT_SHIFT;
}

bool router_is_first_place(const struct router *r, uint64_t cursor)
{
    return cursor == first_place(r, router_group_of_cursor(r, cursor));
}

uint64_t router_scan_place(const struct cluster_scan *scan, uint64_t cursor)
{
    return scan->only != NULL ? scan_cursor_within(cursor, scan->only) : cursor;
}

/*
 * Returns the group with the scan's next slots, or 0. One in trouble would hold up the keys before
 * it. A part stays with its group in a split, which only the group's first place is sure to do.
 */
static uint32_t next_group(const struct router *r, const struct cluster_scan *scan, uint32_t group)
{
    uint64_t end = r->options.slots->ranges[group].end;
    uint64_t place = router_scan_place(scan, end << SCAN_CURSOR_SLOT_SHIFT);
    uint32_t next = router_group_of_cursor(r, place);
    return router_is_first_place(r, place) && router_is_heard(r, next) ? next : 0;
}

static struct router_subrequest *create_part(struct router *r,
                                             struct router_request *request,
                                             const struct cluster_scan *scan,
                                             uint64_t place,
                                             uint32_t keys)
{
    char cursor[NUMBER_TEXT_BYTES];
    char count[NUMBER_TEXT_BYTES];
    (void)snprintf(cursor, sizeof cursor, "%" PRIu64, place);
    (void)snprintf(count, sizeof count, "%" PRIu32, keys);
    struct bytes args[PART_ARGS_MAX];
    size_t arg_count = 0;
    args[arg_count++] = bytes_of_text(cursor);
    args[arg_count++] = bytes_of_text("COUNT");
    args[arg_count++] = bytes_of_text(count);
    if (scan->has_pattern) {
        args[arg_count++] = bytes_of_text("MATCH");
        args[arg_count++] = buf_bytes(&scan->pattern);
    }
    if (scan->has_type) {
        args[arg_count++] = bytes_of_text("TYPE");
        args[arg_count++] = buf_bytes(&scan->type);
    }
    uint32_t group = router_group_of_cursor(r, place);
    struct router_subrequest *part =
        router_subrequest_create(r, request, scan_command(), group, args, arg_count);
    part->scan_keys = keys;
    return part;
}

void router_scan_step(struct router *r,
                      struct router_request *request,
                      struct cluster_scan *scan,
                      uint32_t keys)
{
    struct router_subrequest *last = create_part(r, request, scan, scan->cursor, keys);
    request->subrequest = last;
    last->cluster_scan = scan;
    router_subrequest_charge(last);
    if (!router_is_first_place(r, scan->cursor) || scan->pattern.size > LIMIT_PATTERN_BYTES) {
        return;
    }
    uint32_t parts = 0;
    for (uint32_t g = next_group(r, scan, last->route->group); g != 0 && parts < scan->parts_max;
         g = next_group(r, scan, g)) {
        parts++;
    }
    /* The clock may have moved on since the groups were counted, so that one is no longer heard. */
    uint32_t group = last->route->group;
    for (uint32_t i = 0; i < parts && (group = next_group(r, scan, group)) != 0; i++) {
        /* All parts together do at most the work of one step, because it may be in vain. */
        uint32_t share = MIN(keys, SCAN_KEYS_MAX / parts);
        last->next_part = create_part(r, request, scan, first_place(r, group), share);
        last = last->next_part;
    }
}

static bool follows(const struct router_subrequest *t, uint64_t cursor)
{
    const struct cluster_scan *scan = t->request->subrequest->cluster_scan;
    return t->scan_keys > 0 &&
           router_scan_place(scan, cursor) == first_place(t->router, t->route->group);
}

void router_scan_join(struct router_subrequest *first)
{
    struct scan_step all = {.cursor = first_place(first->router, first->route->group)};
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    const struct router_subrequest *t = first;
    const uint32_t keys_max = first->scan_keys;
    for (struct scan_step step; t != NULL && follows(t, all.cursor); t = t->next_part) {
        if (!router_read_scan(buf_bytes(&t->reply), all.cursor, &step) ||
            all.count + step.count > keys_max || keys.size >= SCAN_REPLY_BYTES) {
            break;
        }
        buf_append_bytes(&keys, step.keys);
        all.count += step.count;
        all.cursor = step.cursor;
        first->scan_keys = t->scan_keys;
    }
    if (t != first) {
        reached("router: a scan looks ahead");
        buf_clear(&first->reply, SIZE_MAX);
        scan_write_header(&first->reply, all.cursor, all.count);
        buf_append_bytes(&first->reply, buf_bytes(&keys));
    }
    buf_deinit(&keys);
    uint32_t parts = 0;
    for (; first->next_part != NULL; parts++) {
        struct router_subrequest *part = first->next_part;
        first->next_part = part->next_part;
        router_subrequest_release(part);
    }
    if (t != NULL) {
        first->cluster_scan->parts_max = parts / 2; /* Fewer parts get more keys each. */
    }
}
