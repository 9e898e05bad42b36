/* `dougong split [GROUP]` asks the cluster for a split, and waits for its end. */
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

#include "planning/placement/map.h"
#include "program/verbs/order.h"
#include "program/verbs/show.h"

#define LOOK_MS 50u
/* The order is repeated for so long. */
#define PATIENCE_MS 60000u
/* A planned split gets longer to end than an overloaded group does. */
#define PLAN_PATIENCE_MS 600000u

struct plan {
    struct order_watch watch;
    uint64_t end_ms; /* The verb waits no longer than until then. */
    int64_t parent;
    int64_t child;
    int64_t border;
    int64_t epoch;
};

/* An order that is given twice splits twice, so only one that was refused is repeated. */
static enum status give(struct asker *a, const char *group, struct plan *out)
{
    struct question probe = {.words = {"DOUGONG", "STATUS"}, .timeout_ms = ASK_TIMEOUT_MS};
    struct question order = {.words = {"DOUGONG", "SPLIT", group}, .timeout_ms = PATIENCE_MS};
    uint64_t end_ms = ask_now_ms() + PATIENCE_MS;
    enum status s = query_ask_any(a, &probe);
    if (s != STATUS_OK) {
        return s;
    }
    s = query_ask(a, ask_current(a), &order);
    while (client_error_of(&a->head) == CLIENT_TRY_AGAIN && ask_now_ms() < end_ms) {
        (void)usleep(LOOK_MS * MS_US);
        s = query_ask(a, ask_current(a), &order);
    }
    if (s != STATUS_OK) {
        return s;
    }
    struct bytes reply = buf_bytes(&a->reply);
    *out = (struct plan){
        .parent = show_number(reply, "group"),
        .child = show_number(reply, "new_group"),
        .border = show_number(reply, "slot"),
        .epoch = show_number(reply, "map_epoch"),
    };
    return out->child > 0 && out->epoch > 0 ? STATUS_OK : ask_refuse_reply(a, ask_current(a));
}

/* The next plan may reuse the child's number, so the epoch tells which plan the map shows. */
static enum status judge(struct order_watch *w, const struct map *map)
{
    const struct plan *p = container_of(w, struct plan, watch);
    bool stands = p->child <= map->group_count && map->groups[p->child].epoch == p->epoch;
    if (stands && p->child < map->group_count) {
        return STATUS_OK;
    }
    if (stands || map->epoch < p->epoch) {
        return error_set(&w->asker->error,
                         ask_now_ms() < p->end_ms ? STATUS_INCOMPLETE : STATUS_BUSY,
                         "the split is planned, but has not ended yet; see `dougong status`");
    }
    return error_set(&w->asker->error,
                     STATUS_BUSY,
                     "the split was called off, because group %" PRId64
                     " or one of its nodes was not ready in time, or it has too many named locks;"
                     " nothing has changed",
                     p->parent);
}

enum status order_split(struct asker *a, const struct options_order *o)
{
    struct plan p = {0};
    enum status s = give(a, o->word, &p);
    if (s == STATUS_OK && !o->is_detached) {
        p.watch = (struct order_watch){a, LOOK_MS, .judge = judge};
        p.end_ms = ask_now_ms() + PLAN_PATIENCE_MS;
        s = order_watch(&p.watch);
    }
    if (s == STATUS_OK) {
        (void)printf("group %" PRId64 " %s its slots from %" PRId64 " on to group %" PRId64 "\n",
                     p.parent,
                     o->is_detached ? "is giving" : "has given",
                     p.border,
                     p.child);
    }
    return s;
}
