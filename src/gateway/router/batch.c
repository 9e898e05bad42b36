/*
 * This file brings a request batch to its group's leader, until each command is answered or given
 * up. A transmission sends all unanswered commands, in order, to the node that is believed to lead.
 *
 *     WAITING ─┬─► LOCAL ─────────────┬─ all answered ─► released
 *        ▲     └─► STAGED ─► REMOTE ──┤
 *        └────────────────────────────┴─ refused, lost, silent or disconnected: the transmission is
 * void
 *
 * Each command gets a verdict of its own. A write that is done is answered at once, because the log
 * has ordered it. A read waits for the reads before it, and runs again if one of them must
 * (ROUTER-4). A write without a verdict may be in a log. It goes again under the same sequence, so
 * it executes once, but from then on a timeout means UNKNOWNRESULT (ROUTER-6). README.md proves
 * that no retry swaps two writes.
 */
#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "gateway/router/internal.h"
#include "model/format/script_message.h"

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct router_batch *router_batch_create(struct router *r, struct route *route)
{
    struct list *link = list_take_first(&r->free_batches);
    struct router_batch *b =
        link != NULL ? container_of(link, struct router_batch, all_link) : mem_alloc(sizeof *b);
    *b = (struct router_batch){.route = route,
                               .cursor = &b->subrequests,
                               .state = BATCH_STATE_WAITING};
    list_init(&b->link);
    list_init(&b->bucket_link);
    list_init(&b->continue_link);
    list_init(&b->subrequests);
    list_append(&r->batches, &b->all_link);
    return b;
}

void router_discontinue(struct router_batch *b)
{
    if (b->continued_by != NULL) {
        b->continued_by->run = NULL;
        b->continued_by = NULL;
        list_remove(&b->continue_link);
    }
}

static void batch_release(struct router *r, struct router_batch *b)
{
    struct route *route = b->route;
    ensure(list_is_empty(&b->subrequests) && b->in_shard == 0 && !b->is_submitting);
    router_discontinue(b);
    list_remove(&b->link);
    list_remove(&b->bucket_link);
    if (list_is_empty(&route->waiting)) {
        list_remove(&route->waiting_link);
    }
    list_remove(&b->all_link);
    list_append(&r->free_batches, &b->all_link); /* bounded by the peak number in use */
}

/*
 * Ends the transmission. Commands without a verdict may have been proposed. Undelivered read
 * replies are discarded, because refused reads before them will run later (ORD-7). Late replies are
 * ignored.
 */
static void void_transmission(struct router_batch *b)
{
    ensure(b->in_shard == 0);
    router_discontinue(b);
    b->items = 0;
    list_each(link, &b->subrequests) {
        struct router_subrequest *t = subrequest_of(link);
        t->may_have_executed |= t->is_sent;
        t->is_sent = false;
        t->is_answered = false;
        t->reply.size = 0;
        router_subrequest_charge(t);
    }
    list_remove(&b->bucket_link);
    b->is_following = false;
    b->is_moved = false;
    b->has_failed = false;
    b->is_out_of_space = false;
    b->is_spent = false;
}

/* Reads beyond the turn's reply budget return to their pipeline, where a slow client pauses them.
 */
static bool goes_back(const struct router_batch *b)
{
    const struct router_subrequest *t = subrequest_of(b->subrequests.next);
    return b->is_full && !t->is_write && t->request->subrequest->next_part == NULL;
}

void router_batch_wait(struct router *r, struct router_batch *b)
{
    struct route *route = b->route;
    /* Data that is retried first could fail, and begin the next back-off, again and again. */
    bool is_data = router_batch_track(b) == TRACK_DATA;
    list_insert_before(is_data ? &route->waiting : route->waiting.next, &b->link);
    if (list_is_empty(&route->waiting_link)) {
        list_append(&r->waiting_routes, &route->waiting_link);
    }
}

void router_wait_for_leader(struct router *r, struct router_batch *b)
{
    void_transmission(b);
    if (goes_back(b)) {
        reached("router: reads put back");
        subrequest_of(b->subrequests.next)->request->pipeline->depth_max = ROUTER_DEPTH_MIN;
        router_pipeline_return(r, b);
        batch_release(r, b);
        return;
    }
    r->stats->holds[HOLD_RETRY] += subrequest_of(b->subrequests.next)->is_write;
    b->is_full = false;
    b->has_waited = true;
    b->state = BATCH_STATE_WAITING;
    list_remove(&b->link);
    if (b->is_turned_away) {
        reached("router: turned away by a leader");
        b->is_turned_away = false;
        list_append(&r->turned_away, &b->link);
    } else {
        router_batch_wait(r, b);
    }
}

void router_take_back(struct router *r)
{
    list_drain(link, &r->turned_away) {
        router_batch_wait(r, batch_of(link));
    }
}

/* ---- verdicts -------------------------------------------------------------------------------- */

static void deliver(struct router_batch *b)
{
    while (!list_is_empty(&b->subrequests) && subrequest_of(b->subrequests.next)->is_answered) {
        router_subrequest_answered(subrequest_of(b->subrequests.next));
    }
}

void router_batch_settle(struct router *r, struct router_batch *b)
{
    deliver(b);
    if (b->is_submitting) {
        return;
    }
    if (list_is_empty(&b->subrequests)) {
        batch_release(r, b);
    } else if (b->state == BATCH_STATE_LOCAL && b->in_shard == 0) {
        ensure(b->has_failed);
        router_wait_for_leader(r, b);
    }
}

/* Flags the transmission as failed. It ends once its pending verdicts have been handled. */
static void fail(struct router *r, struct router_batch *b)
{
    if (b->has_failed) {
        return;
    }
    b->has_failed = true;
    if (b->state == BATCH_STATE_REMOTE) {
        b->state = BATCH_STATE_FAILED;
        list_remove(&b->link);
        list_append(&r->failed, &b->link);
    }
}

/*
 * Handles NO_SPACE and returns true if that answers the subrequest: no other copy may be in a log
 * (DUP-6). Otherwise it is retried until it times out. The leader did not consider later
 * subrequests, so a deletion among them is retried, unless the refused write was a deletion too.
 */
static bool answer_no_space(struct router_subrequest *t)
{
    struct router_batch *b = t->batch;
    if (!b->is_out_of_space) {
        b->is_spent = t->is_freeing;
    } else if (t->is_freeing && !b->is_spent) {
        reached("router: a deletion stood behind a write without space");
        b->is_turned_away = true;
        return false;
    }
    b->is_out_of_space = true;
    if (t->has_place) {
        reached("router: no space for a read in the log");
        b->is_turned_away = true; /* without the writes it needs no space (leave_places) */
        return false;
    }
    if (t->may_have_executed) {
        reached("router: disks full, and an older copy may be in a log");
        return false;
    }
    resp_write_errorf(&t->reply,
                      "%s the disks of this group's replicas are nearly full: writes are refused "
                      "until there is space again",
                      status_prefix(STATUS_NO_SPACE));
    t->request->outcome = ROUTER_REFUSED;
    router_note_answer(b, t->router->options.node);
    router_subrequest_answered(t);
    return true;
}

/* If the node and the local replica agree that it leads, it has refused for another reason. */
static bool is_led_by(const struct route *route, uint32_t node, uint32_t hint)
{
    const struct replica *replica = route->where->replica;
    return hint == node && replica != NULL && replica_node(replica_leader(replica)) == node;
}

/* The refusal of a leader whose successor is known here is no reason to search or to back off. */
static bool is_replaced(const struct router *r, const struct router_batch *b)
{
    uint32_t leader = router_leader_of(r, b->route->group);
    return leader != 0 && leader != b->target;
}

/* A pause stops no read that is under way, and each connection may have some (MEM-3). */
static bool lacks_room(const struct router_subrequest *t)
{
    const struct router_options *o = &t->router->options;
    return router_reads_keys(t) && t->request->subrequest->next_part == NULL &&
           t->request->pipeline->is_paused && o->lacks_reply_memory != NULL &&
           o->lacks_reply_memory(o->owner);
}

/*
 * A read returns to its pipeline, as one does that is beyond the turn's budget, if its reply finds
 * no room or it needs other groups. So the reads behind it run again, after the pause or after its
 * owner has taken it over.
 */
static inline enum shard_verdict revise(struct router_subrequest *t, enum shard_verdict verdict)
{
    if (t->reply.size >= ROUTER_LARGE_BYTES && verdict == SHARD_DONE && lacks_room(t)) {
        reached("router: a large reply finds no room");
        buf_clear(&t->reply, 0);
        return SHARD_FULL;
    }
    if (!t->request->command->follows_links || verdict != SHARD_DONE ||
        !command_asks_for_gateway(t->request->command, buf_bytes(&t->reply))) {
        return verdict;
    }
    reached("router: a read asks for the gateway");
    t->asks_for_gateway = true;
    return SHARD_FULL;
}

/* Handles the verdict on one subrequest of the current transmission. Any reply is in t->reply. */
static void judge(struct router *r,
                  struct router_subrequest *t,
                  enum shard_verdict verdict,
                  uint32_t hint)
{
    struct router_batch *b = t->batch;
    t->is_sent = false;
    if (verdict != SHARD_DONE) {
        router_discontinue(b);
    }
    switch (verdict) {
    case SHARD_DONE:
        router_note_answer(b, r->options.node);
        if (t->is_write) {
            router_subrequest_answered(t);
        } else {
            t->is_answered = true; /* delivered after all earlier reads */
            router_subrequest_charge(t);
        }
        return;
    case SHARD_LOST:
        t->may_have_executed = true;
        break;
    case SHARD_NO_SPACE:
        if (answer_no_space(t)) {
            return;
        }
        break;
    case SHARD_FULL:
        b->is_full = b->is_full || !b->has_failed; /* the first failure gives the reason */
        break;
    case SHARD_MOVED:
        t->may_have_executed = false; /* No copy has run, and none will (SPLIT-8). */
        b->is_moved = true;
        b->is_turned_away |= !router_is_outdated(t); /* It then waits for the slot table. */
        fail(r, b);
        return;
    case SHARD_REFUSED:
        break;
    }
    if (b->is_following) {
        b->is_for_leader = b->is_for_leader || verdict == SHARD_REFUSED;
    } else if (!b->has_failed && !b->is_full && !b->is_turned_away) {
        b->is_turned_away = verdict == SHARD_REFUSED && is_led_by(b->route, b->target, hint);
        if (!b->is_turned_away && !is_replaced(r, b)) {
            router_not_leader(r, b->route, b->target, hint);
        }
    }
    fail(r, b);
}

/* ---- local transmissions
 * -------------------------------------------------------------------------- */

static void on_shard_done(struct shard_request *shard, enum shard_verdict verdict)
{
    struct router_subrequest *t = container_of(shard, struct router_subrequest, shard);
    struct router *r = t->router;
    ensure(t->is_in_shard);
    router_enter(r);
    t->is_in_shard = false;
    if (t->request == NULL) {
        reached("router: answer after giving up");
        router_subrequest_release(t);
    } else {
        struct router_batch *b = t->batch;
        ensure(b->state == BATCH_STATE_LOCAL && b->in_shard > 0);
        b->in_shard--;
        const struct router_request *request = t->request;
        uint32_t riders = 0;
        verdict = revise(t, verdict);
        if (verdict == SHARD_DONE && !t->is_write && t->request->subrequest->next_part == NULL) {
            t->request->read_index = shard->read.index;
            t->changed_at = shard->changed_at;
            riders = router_run_riders(t);
        }
        judge(r, t, verdict, replica_node(replica_leader(b->route->where->replica)));
        router_batch_settle(r, b);
        if (riders > 0) {
            router_finish_riders(r, request, riders);
        }
    }
    router_leave(r);
}

/*
 * Submits subrequests in order up to the first refusal, because no later subrequest may run
 * (ORD-7). After NO_SPACE, the remaining subrequests get that verdict without being submitted.
 */
static void submit_here(struct router *r, struct router_batch *b, struct list *link)
{
    struct shard *shard = b->route->where->shard;
    bool is_continuation = b->state == BATCH_STATE_LOCAL;
    b->order_token = is_continuation ? b->order_token : ++r->order_token_last;
    b->state = BATCH_STATE_LOCAL;
    b->is_submitting = true;
    while (link != &b->subrequests && (!b->has_failed || b->is_out_of_space || b->is_moved)) {
        struct router_subrequest *t = subrequest_of(link);
        link = link->next; /* safe: only submitted subrequests can leave the list */
        if (b->is_out_of_space) {
            judge(r, t, SHARD_NO_SPACE, 0);
            continue;
        }
        t->is_sent = true;
        t->is_in_shard = true;
        b->in_shard++;
        t->shard = (struct shard_request){
            .bytes = t->command,
            .memory = t->memory,
            .reply = &t->reply,
            .done = on_shard_done,
            .show_riders = t->request->pipeline->riders > 0 ? router_show_riders : NULL,
            .order_token = b->order_token,
            .is_continuation = is_continuation,
            .may_follow = b->is_following,
            .freshness = b->stale.freshness,
            .is_speculative = t->is_speculative,
        };
        shard_submit(shard, &t->shard);
    }
    b->is_submitting = false;
    router_batch_settle(r, b);
}

/* ---- dispatch -------------------------------------------------------------------------------- */

static void stamp(struct router_batch *b, struct list *from)
{
    uint64_t watermark = router_acked_watermark(b->route);
    for (struct list *link = from; link != &b->subrequests; link = link->next) {
        struct router_subrequest *t = subrequest_of(link);
        if (t->is_write && t->memory == NULL) {
            ensure(watermark < t->sequence && t->sequence - watermark < CLIENT_SESSION_WINDOW);
            entry_stamp(t->bytes.data, t->sequence, watermark);
            if (t->may_have_executed && t->request->command->id == COMMAND_ID_SCRIPTRUN) {
                script_request_repeat(t->bytes.data);
            }
        } else if (t->is_write && !t->is_stamped) {
            /* These bytes are shared from now on, so stamp only once. An old watermark stays
             * true. */
            size_t at = (size_t)(t->command.data - t->memory->buf.data);
            entry_stamp(t->memory->buf.data + at, t->sequence, watermark);
            t->is_stamped = true;
        }
    }
}

/* If only logged reads remain and none can be in a log yet, they become ordinary reads again. */
static void leave_places(struct router_batch *b)
{
    list_each(link, &b->subrequests) {
        if (!subrequest_of(link)->has_place || subrequest_of(link)->may_have_executed) {
            return;
        }
    }
    list_each(link, &b->subrequests) {
        router_leave_place(subrequest_of(link));
    }
}

/* The other internal reads concern what only a leader has, such as the deadlines of leases. */
bool router_reads_replicated_state(const struct router_subrequest *t)
{
    const struct command *command = t->request->command;
    return router_reads_keys(t) ||
           (!t->is_write &&
            (shard_reads_for_txn(command) || router_scans(t) || command->id == COMMAND_ID_DBSIZE ||
             command->id == COMMAND_ID_BANDSIZE || command->id == COMMAND_ID_SEARCH));
}

/* A local follower can serve a batch of such reads; it just needs a read index. A renewal must not
 * wait for the entries that this may take. */
static bool can_follow(const struct router_batch *b)
{
    const struct shard *shard = b->route->where->shard;
    if (b->is_for_leader || subrequest_of(b->subrequests.next)->request->is_renewal ||
        !router_hears_of_leaders(b->route) ||
        !router_reads_replicated_state(subrequest_of(b->subrequests.next)) ||
        !shard_can_follow(shard)) {
        return false;
    }
    list_each(link, &b->subrequests) {
        if (!router_reads_replicated_state(subrequest_of(link))) {
            return false;
        }
    }
    return true;
}

void router_batch_send(struct router *r, struct router_batch *b, struct list *from)
{
    stamp(b, from);
    if (b->target == r->options.node) {
        submit_here(r, b, from);
    } else {
        router_forward(r, b, from);
    }
}

void router_batch_dispatch(struct router *r, struct router_batch *b)
{
    struct route *route = b->route;
    ensure(b->state == BATCH_STATE_WAITING && !b->has_failed && b->in_shard == 0);
    ensure(!list_is_empty(&b->subrequests));
    if (router_drop_untouched(r, b)) {
        return;
    }
    if (router_is_outdated(subrequest_of(b->subrequests.next)) && router_reroute_batch(r, b)) {
        batch_release(r, b);
        return;
    }
    if (subrequest_of(b->subrequests.next)->request->staleness_ms != 0 &&
        router_aim_at_nearest(r, b)) {
        router_batch_send(r, b, b->subrequests.next);
        return;
    }
    /* The cause of a back-off may be a full track, so the others get one attempt at once. */
    bool backs_off = route->retry_us != 0 && env_now_us(r->env) < route->retry_us;
    if (backs_off && (b->target != 0 || router_batch_track(b) == TRACK_DATA)) {
        router_wait_for_leader(r, b);
        return;
    }
    uint32_t target = router_target_of(r, route);
    if (target == 0) {
        router_back_off(r, route);
        router_wait_for_leader(r, b);
        return;
    }
    if (!backs_off) {
        route->retry_us = 0;
    }
    leave_places(b);
    b->is_following = target != r->options.node && can_follow(b);
    b->target = b->is_following ? r->options.node : target;
    router_batch_send(r, b, b->subrequests.next);
}

void router_dispatch_waiting(struct router *r)
{
    uint64_t now_us = env_now_us(r->env);
    struct list routes;
    list_take_all(&routes, &r->waiting_routes);
    struct list *link = NULL;
    while ((link = list_take_first(&routes)) != NULL) {
        struct route *route = container_of(link, struct route, waiting_link);
        if (now_us < route->retry_us) {
            list_append(&r->waiting_routes, link);
            continue;
        }
        struct list batches;
        list_take_all(&batches, &route->waiting);
        while ((link = list_take_first(&batches)) != NULL) {
            router_batch_dispatch(r, batch_of(link));
        }
    }
}

/* ---- remote answers -------------------------------------------------------------------------- */

/* Answers arrive in order and refused subrequests stay listed, so the search resumes at the last
 * hit. */
static struct router_subrequest *find_item(struct router_batch *b, uint32_t item)
{
    struct list *at = b->cursor;
    if (at == &b->subrequests || subrequest_of(at)->item > item) {
        at = b->subrequests.next;
    }
    while (at != &b->subrequests && subrequest_of(at)->item < item) {
        at = at->next;
    }
    if (at == &b->subrequests || subrequest_of(at)->item != item) {
        return NULL;
    }
    b->cursor = at;
    return subrequest_of(at)->is_sent ? subrequest_of(at) : NULL;
}

static enum shard_verdict verdict_of(enum forward_verdict verdict)
{
    for (size_t i = 0; i < COUNT_OF(router_verdicts); i++) {
        if (router_verdicts[i] == verdict) {
            return (enum shard_verdict)i;
        }
    }
    unreachable("forward_replies_read lets no other verdict pass");
}

/* A large reply that ends its message takes over the message's memory instead of being copied. */
static void take_reply(struct router *r,
                       struct buf *to,
                       const struct forward_reader *reader,
                       struct bytes reply)
{
    struct buf message;
    if (reply.size < ROUTER_LARGE_BYTES || !forward_is_read(reader) ||
        !peers_keep_received(r->peers, &message)) {
        buf_append_bytes(to, reply);
        return;
    }
    buf_skip_front(&message, message.size - reply.size);
    buf_move(to, &message);
}

void router_receive_replies(struct router *r, uint32_t node, struct forward_reader *reader)
{
    struct forward_reply reply;
    while (forward_next_reply(reader, &reply)) {
        /* A reply that comes after a cut still keeps the next span from being cut too. */
        if (reply.has_versions && reply.group <= r->options.slots->group_count) {
            r->routes[reply.group].baseline =
                MAX(r->routes[reply.group].baseline, reply.operations);
        }
        struct router_batch *b = router_find_transmission(r, node, reply.correlation_id);
        struct router_subrequest *t = b != NULL ? find_item(b, reply.item) : NULL;
        if (t == NULL) {
            reached("router: reply that nobody waits for");
            continue;
        }
        b->is_guessed = false;
        t->changed_at = reply.has_versions ? reply.changed_at : VERSION_UNKNOWN;
        take_reply(r, &t->reply, reader, reply.reply);
        judge(r, t, revise(t, verdict_of(reply.verdict)), reply.leader);
        router_batch_settle(r, b);
    }
    /* Failed transmissions end only now, so that all replies in the message still count for them.
     */
    while (!list_is_empty(&r->failed)) {
        router_wait_for_leader(r, batch_of(r->failed.next));
    }
}
