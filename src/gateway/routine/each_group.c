/* A routine that asked one group after the other would take a round trip or two for each. */
#include "base/mem.h"
#include "gateway/routine/routine.h"

#define CALLS_MAX 256u

struct round {
    struct routine *routine;
    uint32_t busy;
    struct call calls[];
};

static void on_called(struct call *call)
{
    struct round *round = call->owner;
    if (--round->busy == 0) {
        routine_wake(round->routine);
    }
}

static struct round *round_create(struct routine *routine, uint32_t count)
{
    struct round *round = mem_alloc(sizeof *round + count * sizeof round->calls[0]);
    *round = (struct round){routine, .busy = count};
    for (uint32_t i = 0; i < count; i++) {
        call_init(&round->calls[i], on_called);
        round->calls[i].owner = round;
    }
    return round;
}

bool routine_ask_past_splits(struct routine *routine, const struct call_request *request)
{
    while (!routine_ask_group(routine, request)) {
        if (routine->all->is_stopped || routine->call.outcome != REPLY_MOVED) {
            return false;
        }
    }
    return true;
}

bool routine_ask_many(struct routine *routine,
                      const struct call_request *requests,
                      size_t count,
                      routine_call_fn take,
                      void *context)
{
    struct round *round = round_create(routine, (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        call_start(&round->calls[i], routine->all->router, &requests[i]);
    }
    /* The pause fails only once the router has gone. */
    bool is_good = count == 0 || fiber_pause(routine->fiber);
    for (size_t i = 0; i < count; i++) {
        is_good = is_good && take(routine, i, &round->calls[i], context);
        call_deinit(&round->calls[i]);
    }
    mem_free(round);
    return is_good;
}

struct asking {
    struct call_request *requests;
    routine_take_fn take;
    void *context;
};

static bool take_of_group(struct routine *routine, size_t i, const struct call *call, void *context)
{
    const struct asking *a = context;
    bool is_moved = call->outcome == REPLY_MOVED;
    call = is_moved ? &routine->call : call;
    return (!is_moved || routine_ask_past_splits(routine, &a->requests[i])) &&
           routine_has_value(routine, call) &&
           a->take(routine, (struct group_answer){a->requests[i].group, call->value}, a->context);
}

static bool ask_some(struct routine *routine,
                     struct call_request request,
                     uint32_t count,
                     routine_take_fn take,
                     void *context)
{
    struct asking a = {mem_alloc(count * sizeof request), take, context};
    for (uint32_t i = 0; i < count; i++, request.group++) {
        a.requests[i] = request;
    }
    bool is_good = routine_ask_many(routine, a.requests, count, take_of_group, &a);
    mem_free(a.requests);
    return is_good;
}

/*
 * A split that is new to this node is in its table once the parent has answered. So no child is
 * missed: a later one inherits.
 */
bool routine_ask_each_group(struct routine *routine,
                            const struct call_request *request,
                            routine_take_fn take,
                            void *context)
{
    for (struct call_request next = *request; !routine->all->is_stopped;) {
        uint32_t last = router_slots(routine->all->router)->group_count;
        if (next.group > last) {
            return true;
        }
        uint32_t count = MIN(last - next.group + 1, CALLS_MAX);
        if (!ask_some(routine, next, count, take, context)) {
            return false;
        }
        next.group += count;
    }
    return routine_fail(routine, "UNKNOWNRESULT the node stops");
}

static bool is_unanswered(const struct call *c)
{
    return c->outcome == REPLY_UNKNOWN || (call_is_undelivered(c) && c->outcome != REPLY_MOVED);
}

/* A read needs a majority, and one without keys waits for no lock. */
bool routine_find_lost_groups(struct routine *routine,
                              const char *metadata_key,
                              uint64_t patience_ms,
                              struct buf *out)
{
    struct router *router = routine->all->router;
    uint32_t count = router_slots(router)->group_count + 1;
    if (routine->all->is_stopped) {
        return routine_fail(routine, "TRYAGAIN the node stops");
    }
    struct round *round = round_create(routine, count);
    for (uint32_t g = 0; g < count; g++) {
        struct call_request request = {.group = g,
                                       .id = g > 0 ? COMMAND_ID_VERSIONS : COMMAND_ID_GET,
                                       .args = {bytes_of_text(g > 0 ? "" : metadata_key)}};
        call_start(&round->calls[g], router, &request);
    }
    bool is_good = routine_sleep(routine, patience_ms);
    round->busy++; /* A call that ends as it is dropped must not wake the running routine. */
    for (uint32_t g = 0; is_good && g < count; g++) {
        call_drop(&round->calls[g], router);
    }
    is_good = is_good && (--round->busy == 0 || fiber_pause(routine->fiber));
    for (uint32_t g = 0; g < count; g++) {
        if (is_good && is_unanswered(&round->calls[g])) {
            buf_printf(out, "%s%u", out->size > 0 ? "," : "", (unsigned)g);
        }
        call_deinit(&round->calls[g]);
    }
    mem_free(round);
    return is_good;
}
