/*
 * A SCAN that begins at the first slot of a group also asks the groups behind it, as further parts.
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
/* These are the name, the cursor, three options, and the COUNT that a part gets. */
#define PART_ARGS_MAX 10u
/* A longer command is not copied for each group. */
#define COMMAND_BYTES_MAX (1u * KIB)

static uint64_t first_place(const struct router *r, uint32_t group)
{
    return (uint64_t)r->options.slots->ranges[group].first << SCAN_CURSOR_SLOT_SHIFT;
}

/* Returns the group with the next slots, or 0. One in trouble would hold up the keys before it. */
static uint32_t next_group(const struct router *r, uint32_t group)
{
    uint16_t end = r->options.slots->ranges[group].end;
    uint32_t next = end < SLOT_COUNT ? router_group_of_slot(r, end) : 0;
    return next != 0 && router_is_heard(r, next) ? next : 0;
}

void router_scan_ahead(struct router_subrequest *first,
                       const struct bytes *args,
                       size_t arg_count,
                       uint32_t parts_max)
{
    struct router *r = first->router;
    struct command_call call = {.command = scan_command(), .args = args, .arg_count = arg_count};
    struct scan_options options;
    if (first->command.size > COMMAND_BYTES_MAX || arg_count + 2 > PART_ARGS_MAX ||
        scan_options_read(&call, &options) != NULL ||
        options.cursor != first_place(r, first->route->group)) {
        return;
    }
    uint32_t parts = 0;
    for (uint32_t g = next_group(r, first->route->group); g != 0 && parts < parts_max;
         g = next_group(r, g)) {
        parts++;
    }
    first->scan_keys = (uint32_t)MIN((uint64_t)options.count, SCAN_KEYS_MAX);
    struct bytes own[PART_ARGS_MAX];
    memcpy(own, args, arg_count * sizeof own[0]);
    own[arg_count] = bytes_of_text("COUNT"); /* The last COUNT of a SCAN holds. */
    struct router_subrequest *last = first;
    for (uint32_t i = 0; i < parts; i++, last = last->next_part) {
        char cursor[NUMBER_TEXT_BYTES];
        char count[NUMBER_TEXT_BYTES];
        uint32_t group = next_group(r, last->route->group);
        (void)snprintf(cursor, sizeof cursor, "%" PRIu64, first_place(r, group));
        /* All parts together do at most the work of one SCAN, because it may be in vain. */
        (void)snprintf(count, sizeof count, "%u", MIN(first->scan_keys, SCAN_KEYS_MAX / parts));
        own[1] = bytes_of_text(cursor);
        own[arg_count + 1] = bytes_of_text(count);
        last->next_part = router_subrequest_create(r,
                                                   first->request,
                                                   scan_command(),
                                                   group,
                                                   own + 1,
                                                   arg_count + 1);
    }
}

void router_scan_join(struct router_subrequest *first)
{
    struct scan_step all = {.cursor = first_place(first->router, first->route->group)};
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    const struct router_subrequest *t = first;
    for (struct scan_step step; t != NULL && all.cursor == first_place(t->router, t->route->group);
         t = t->next_part) {
        if (!router_read_scan(buf_bytes(&t->reply), all.cursor, &step) ||
            all.count + step.count > first->scan_keys || keys.size >= SCAN_REPLY_BYTES) {
            break;
        }
        buf_append_bytes(&keys, step.keys);
        all.count += step.count;
        all.cursor = step.cursor;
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
    if (t != NULL && first->cluster_scan != NULL) {
        first->cluster_scan->parts_max = parts / 2; /* Fewer parts get more keys each. */
    }
}
