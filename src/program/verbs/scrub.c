/* `dougong verify` has all groups scrubbed now, and watches them. */
#include <inttypes.h>
#include <stdio.h>

#include "planning/placement/map.h"
#include "program/verbs/order.h"
#include "program/verbs/progress.h"
#include "program/verbs/show.h"

#define LOOK_MS 200u
/* The tool gives up if nothing advances for so long. A node restarts within this time. */
#define STUCK_MS 30000u
/* A copy gets at least so long to catch up. Writers yield to it after a third of that. */
#define CATCH_UP_MS 60000u
#define LINE_BYTES 200u

struct sight {
    int64_t groups;
    int64_t done;
    int64_t different;
    int64_t replaced;
    int64_t compared_bytes;
    int64_t bytes;
    int64_t late_group; /* one that is not done */
    int64_t awaited_node;
};

struct watch {
    struct order_watch base;
    char order[sizeof "-9223372036854775808"]; /* empty at first */
    struct sight seen;
    struct sight best;
    uint8_t said_replaced[LIMIT_GROUPS + 1];
    bool said_different[LIMIT_GROUPS + 1];
    int64_t copied_bytes[LIMIT_GROUPS + 1]; /* the most that a snapshot of the group has reached */
    int64_t awaited_entries[LIMIT_GROUPS + 1]; /* the fewest that its late replica has lacked */
    uint64_t began_ms;
    uint64_t moving_ms;
};

static void say_findings(struct watch *w, struct bytes row, int64_t group)
{
    char line[LINE_BYTES];
    int64_t replaced = MIN(show_number(row, "replaced"), UINT8_MAX);
    if (replaced > w->said_replaced[group]) {
        w->said_replaced[group] = (uint8_t)replaced;
        w->copied_bytes[group] = w->awaited_entries[group] = 0;
        (void)snprintf(line,
                       sizeof line,
                       "group %" PRId64 ": the replica on node %" PRId64
                       " is damaged or differs from the others, and is filled anew",
                       group,
                       show_number(row, "replaced_node"));
        progress_note(line);
    }
    if (bytes_equal_text(show_text(row, "state"), "different") && !w->said_different[group]) {
        w->said_different[group] = true;
        (void)snprintf(line,
                       sizeof line,
                       "group %" PRId64 ": its replicas are damaged or differ, and no majority "
                       "agrees",
                       group);
        progress_note(line);
    }
}

static void count_group(struct watch *w, struct bytes row, int64_t group)
{
    struct sight *seen = &w->seen;
    bool is_different = bytes_equal_text(show_text(row, "state"), "different");
    bool is_done = is_different || bytes_equal_text(show_text(row, "state"), "equal");
    int64_t compared = show_number(row, "compared_bytes");
    seen->groups++;
    seen->done += is_done ? 1 : 0;
    seen->different += is_different ? 1 : 0;
    seen->replaced += w->said_replaced[group];
    seen->compared_bytes += compared;
    seen->bytes += is_done ? compared : MAX(compared, show_number(row, "bytes"));
    if (!is_done && seen->awaited_node == 0) {
        seen->late_group = group;
        seen->awaited_node = show_number(row, "awaited_node");
    }
}

/*
 * A replica that gets entries, but no faster than they are written, makes no progress. Nor does a
 * snapshot that only begins again. Snapshots take turns, so that of any group counts.
 */
static void note_catching_up(struct watch *w, struct bytes row, int64_t group)
{
    int64_t entries = show_number(row, "awaited_entries");
    int64_t *fewest = &w->awaited_entries[group];
    if (entries > 0 && (*fewest == 0 || entries < *fewest)) {
        *fewest = entries;
        w->moving_ms = ask_now_ms();
    }
    int64_t bytes = show_number(row, "snapshot_bytes");
    if (bytes > w->copied_bytes[group]) {
        w->copied_bytes[group] = bytes;
        w->moving_ms = ask_now_ms();
    }
}

static enum status look(struct order_watch *base)
{
    struct watch *w = container_of(base, struct watch, base);
    struct asker *a = base->asker;
    struct question q = {.words = {"DOUGONG", "VERIFY", w->order[0] != '\0' ? w->order : NULL},
                         .timeout_ms = ORDER_TIMEOUT_MS};
    enum status s = query_ask_any(a, &q);
    struct bytes rows = a->rest;
    w->seen = (struct sight){0};
    for (struct bytes row; s == STATUS_OK && resp_reply_take(&rows, &row);) {
        int64_t group = show_number(row, "group");
        if (group < 0 || group > LIMIT_GROUPS) {
            return ask_refuse_reply(a, ask_current(a));
        }
        (void)snprintf(w->order, sizeof w->order, "%" PRId64, show_number(row, "order"));
        say_findings(w, row, group);
        count_group(w, row, group);
        note_catching_up(w, row, group);
    }
    return s != STATUS_OK || w->seen.groups > 0 ? s : ask_refuse_reply(a, ask_current(a));
}

/* An old replica is filled too if it needs a snapshot, of which the map knows nothing. */
static bool is_filling(const struct watch *w)
{
    uint32_t group = (uint32_t)w->seen.late_group;
    struct map *map = NULL;
    bool is_so = false;
    if (query_map(w->base.asker, &map) == STATUS_OK && group < map->group_count) {
        const struct map_group *row = &map->groups[group];
        for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
            const struct map_node *node = map_node(map, r->node);
            bool is_fed = map_is_filling(r) ||
                          (r->node == w->seen.awaited_node && w->copied_bytes[group] > 0);
            is_so = is_so || (is_fed && node->health == MAP_UP && !node->is_full);
        }
    }
    map_destroy(map);
    return is_so;
}

/*
 * Filling a replica may take much longer than STUCK_MS, and behind a full link it never ends. The
 * entries that pile up during a long snapshot take long to dwindle, so patience grows with the
 * wait.
 */
static bool awaits_filling(const struct watch *w)
{
    return ask_now_ms() < w->moving_ms + MAX(CATCH_UP_MS, w->moving_ms - w->began_ms) &&
           is_filling(w);
}

static enum status conclude(struct watch *w)
{
    const struct sight *seen = &w->seen;
    if (seen->different > 0) {
        return error_set(&w->base.asker->error,
                         STATUS_CORRUPT,
                         "nothing was discarded in these groups; see `dougong doctor`");
    }
    (void)printf("the replicas of all %" PRId64 " groups are equal: compared %s, replaced %" PRId64
                 "\n",
                 seen->groups,
                 progress_size((uint64_t)seen->compared_bytes).text,
                 seen->replaced);
    return STATUS_OK;
}

static enum status give_up(struct watch *w)
{
    const struct sight *seen = &w->seen;
    char cause[LINE_BYTES] = "makes no progress";
    if (seen->awaited_node > 0) {
        (void)snprintf(cause, sizeof cause, "waits for node %" PRId64, seen->awaited_node);
    }
    return error_set(&w->base.asker->error,
                     STATUS_BUSY,
                     "only %" PRId64 " of %" PRId64 " groups are verified; group %" PRId64
                     " %s; see `dougong doctor`",
                     seen->done,
                     seen->groups,
                     seen->late_group,
                     cause);
}

static enum status judge(struct order_watch *base, const struct map *map)
{
    (void)map;
    struct watch *w = container_of(base, struct watch, base);
    const struct sight *seen = &w->seen;
    if (seen->done == seen->groups) {
        progress_end();
        return conclude(w);
    }
    progress_show("verifying", (uint64_t)seen->compared_bytes, (uint64_t)seen->bytes);
    bool is_late = ask_now_ms() >= w->moving_ms + STUCK_MS;
    if (seen->done != w->best.done || seen->compared_bytes != w->best.compared_bytes ||
        seen->replaced != w->best.replaced) {
        w->best = *seen;
        w->moving_ms = ask_now_ms();
        return STATUS_INCOMPLETE;
    }
    return is_late && !awaits_filling(w) ? give_up(w) : STATUS_INCOMPLETE;
}

enum status order_verify(struct asker *a)
{
    struct watch w = {.base = {a, LOOK_MS, look, judge}, .began_ms = ask_now_ms()};
    w.moving_ms = w.began_ms;
    enum status s = look(&w.base);
    s = s == STATUS_OK ? order_watch(&w.base) : s;
    progress_end();
    return s;
}
