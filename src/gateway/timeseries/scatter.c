/* This file divides many keys among their groups, and asks those in rounds of one command each. */
#include "base/mem.h"
#include "gateway/timeseries/internal.h"

#define COMMAND_BYTES_MAX (1u * MIB)
/* A group gets up to so many commands in a round, so that few rounds are needed at a distance. */
#define GROUP_COMMANDS_MAX 8u
#define ROUND_COMMANDS_MAX 64u

/* These are the requests of one command. */
struct share {
    uint32_t group;
    struct buf args;     /* struct bytes */
    struct buf requests; /* pointers */
    size_t bytes;
};

struct round {
    const struct scatter *scatter;
    struct share shares[ROUND_COMMANDS_MAX];
    struct call_request requests[ROUND_COMMANDS_MAX];
    size_t count;
    struct omap failed; /* the numbers of groups that are not asked again */
};

void key_requests_add(struct buf *requests,
                      struct bytes key,
                      struct bytes argument,
                      struct bytes subject)
{
    struct key_request e = {blob_copy(key), blob_copy(argument), blob_copy(subject), false};
    buf_append(requests, &e, sizeof e);
}

void key_requests_clear(struct buf *requests)
{
    key_requests_each(e, requests) {
        blob_unref(e->key);
        blob_unref(e->argument);
        blob_unref(e->subject);
    }
    buf_clear(requests, 0);
}

static bool has_room(const struct round *l, const struct share *s)
{
    return s->requests.size / sizeof(void *) < l->scatter->keys_max && s->bytes < COMMAND_BYTES_MAX;
}

/* Returns NULL if the round has no room for another request of this group. */
static struct share *share_for(struct round *l, uint32_t group)
{
    size_t commands = 0;
    for (struct share *s = l->shares; s < l->shares + l->count; s++) {
        if (s->group == group && has_room(l, s)) {
            return s;
        }
        commands += s->group == group ? 1 : 0;
    }
    if (commands == GROUP_COMMANDS_MAX || l->count == ROUND_COMMANDS_MAX) {
        return NULL;
    }
    struct share *s = &l->shares[l->count++];
    *s = (struct share){group, buf_empty(BUF_UNBOUNDED), buf_empty(BUF_UNBOUNDED), 0};
    if (l->scatter->head.size > 0) {
        buf_append(&s->args, &l->scatter->head, sizeof l->scatter->head);
    }
    return s;
}

/* It does not pause, so that all commands go by one slot table. */
static void divide(struct routine *routine,
                   struct round *l,
                   struct key_request *first,
                   struct key_request *end)
{
    const struct router *router = routine->all->router;
    const struct slot_table *slots = router_slots(router);
    for (struct key_request *e = first; e < end; e++) {
        struct bytes args[] = {blob_bytes(e->key), blob_bytes(e->argument)};
        uint32_t group = e->is_done ? 0 : slots->owners[slot_of_key(args[0])];
        bool is_left = e->is_done || omap_has(&l->failed, bytes_of(&group, sizeof group)) ||
                       (l->scatter->goes_on && !router_is_steady(router, group));
        struct share *s = is_left ? NULL : share_for(l, group);
        if (s != NULL) {
            buf_append(&s->args, args, sizeof args);
            buf_append(&s->requests, &e, sizeof(void *));
            s->bytes += args[0].size + args[1].size;
        }
    }
    for (size_t i = 0; i < l->count; i++) {
        const struct share *s = &l->shares[i];
        l->requests[i] = (struct call_request){s->group,
                                               l->scatter->id,
                                               .keys = (const void *)s->args.data,
                                               .key_count = s->args.size / sizeof(struct bytes),
                                               .database = l->scatter->database,
                                               .pass = routine->pass,
                                               .groups_seen = slots->group_count};
    }
}

static bool take_answers(struct routine *routine, size_t index, const struct call *call, void *ctx)
{
    struct round *l = ctx;
    const struct share *s = &l->shares[index];
    struct key_request **requests = (void *)s->requests.data;
    struct bytes rest = call->rest;
    struct resp_value answer;
    if (call->outcome == REPLY_MOVED) {
        return true;
    }
    if (call->outcome != REPLY_VALUE && l->scatter->goes_on) {
        omap_put(&l->failed, bytes_of(&s->group, sizeof s->group), NULL);
        return true;
    }
    bool is_good = routine_has_value(routine, call);
    for (size_t i = 0; is_good && i < s->requests.size / sizeof(void *); i++) {
        requests[i]->is_done = true;
        is_good = (resp_value_read(&rest, &answer) == STATUS_OK ||
                   routine_fail(routine, "ERR the answer of a group makes no sense")) &&
                  view_spend(&routine->view, WORK_SEEK + answer.text.size) &&
                  (l->scatter->take == NULL ||
                   l->scatter->take(routine, requests[i], answer.text, l->scatter->ctx));
    }
    return is_good;
}

/* It looks at a window of the requests, so that dividing them takes no long step. */
bool scatter_run(struct routine *routine, const struct scatter *scatter, struct buf *requests)
{
    struct round *l = mem_alloc_zero(sizeof *l);
    struct key_request *first = (void *)requests->data;
    size_t left = requests->size / sizeof *first;
    size_t window = scatter->keys_max * GROUP_COMMANDS_MAX * 2;
    bool is_good = true;
    l->scatter = scatter;
    while (left > 0 && is_good) {
        size_t count = MIN(left, window);
        is_good = !routine->all->is_stopped || routine_fail(routine, "TRYAGAIN the node stops");
        if (is_good) {
            divide(routine, l, first, first + count);
            is_good = routine_ask_many(routine, l->requests, l->count, take_answers, l);
        }
        first += l->count == 0 ? count : 0;
        left -= l->count == 0 ? count : 0;
        for (; l->count > 0; l->count--) {
            buf_deinit(&l->shares[l->count - 1].args);
            buf_deinit(&l->shares[l->count - 1].requests);
        }
    }
    omap_deinit(&l->failed);
    mem_free(l);
    return is_good;
}
