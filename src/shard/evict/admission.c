/*
 * Writes wait for room in a plain queue in front of the lock queue. In a full cache that is the
 * normal state, so only the first is looked at, and no keys are indexed (EVICT-7).
 */
#include "command/growth.h"
#include "shard/evict/parts.h"
#include "shard/txn/internal.h"

struct demand {
    uint64_t bytes;   /* 0 if the write needs no room */
    uint64_t further; /* It adds these too, unless its commands change the same keys. */
    bool is_deniable;
    bool copies; /* It may also add as much as its keys have. */
};

void admission_init(struct shard *s)
{
    list_init(&s->admission->waiting);
}

/* A filling disk limits the data even without maxmemory. */
static bool shard_has_limit(const struct shard *s)
{
    return s->state.maxmemory.max_bytes > 0 || s->eviction->is_limited;
}

bool admission_is_needed(const struct shard *s)
{
    return shard_has_limit(s) || !list_is_empty(&s->admission->waiting);
}

bool admission_is_limited(const struct shard *s, uint16_t pass)
{
    return shard_has_limit(s) && s->options.group != 0 && pass == 0 &&
           !loading_is_closed(&s->state.load);
}

/* ---- what a write needs ---------------------------------------------------------------------- */

static struct demand demand_of_work(struct shard *s, const struct txn_work *work)
{
    if ((work->flags & TXN_IS_EFFECTS) != 0) {
        return (struct demand){
            .bytes = (work->flags & (TXN_GROWS | TXN_IS_DENIABLE)) != 0 ? work->body.size : 0,
            .is_deniable = (work->flags & TXN_IS_DENIABLE) != 0,
        };
    }
    uint64_t sum = 0;
    unsigned flags = 0;
    uint64_t largest = 0;
    for (struct body b = body_of(work); body_next(s, &b);) {
        uint64_t bytes =
            command_growth(b.c.command, s->body_args.list, (size_t)b.c.head.arg_count + 1);
        largest = MAX(largest, bytes);
        sum += bytes;
        flags |= b.c.command->flags;
    }
    /* Many changes far out in one string must not add up to more than the limit. */
    uint64_t most = largest + work->body.size;
    return (struct demand){
        .bytes = MIN(sum, most),
        .further = sum < most ? 0 : sum - most,
        .is_deniable = true,
        .copies = (flags & COMMAND_COPIES) != 0,
    };
}

/* The command is decoded in s->args. */
static struct demand demand_of(struct shard *s, const struct shard_command *c)
{
    if (!admission_is_limited(s, c->head.pass)) {
        return (struct demand){0};
    }
    if (c->command->argument == ARGUMENT_WORK) {
        struct txn_work work = shard_work_in(s->args.list[1]);
        return demand_of_work(s, &work);
    }
    return (struct demand){
        .bytes = command_growth(c->command, s->args.list, (size_t)c->head.arg_count + 1),
        .is_deniable = true,
        .copies = (c->command->flags & COMMAND_COPIES) != 0,
    };
}

/* ---- letting it go --------------------------------------------------------------------------- */

/* In a pipeline of DEL and SET, the SET is judged by what the DEL leaves. */
static void note_deletion(const struct shard_admission *a, struct shard_request *r)
{
    if (r->is_continuation || (r->order_token != 0 && r->order_token == a->freeing_token)) {
        r->write.proposal = a->freeing_proposal;
    }
}

static enum shard_room room_for(struct shard *s, const struct shard_request *r, struct demand d)
{
    enum shard_room room = d.bytes > 0 ? shard_room(s, d.bytes) : SHARD_ROOM_ENOUGH;
    if (room != SHARD_ROOM_NONE) {
        return room;
    }
    if (!d.is_deniable) {
        return SHARD_ROOM_ENOUGH;
    }
    return r->write.proposal > s->proposals.applied ? SHARD_ROOM_SOON : SHARD_ROOM_NONE;
}

/*
 * What a write copies may itself be in flight, and so not in the rows yet. If that is a copy too,
 * the room that it has taken says nothing about its size.
 */
static uint64_t guess_source(struct shard *s, uint64_t found_bytes)
{
    uint64_t bytes = shard_room_taken(s);
    if (bytes > 0 && found_bytes == 0) {
        bytes = MAX(bytes, s->admission->copy_bytes);
    }
    s->admission->copy_bytes = MAX(bytes, found_bytes);
    return bytes;
}

static void pass_on(struct shard *s,
                    struct shard_request *r,
                    struct shard_command *c,
                    struct demand d,
                    enum shard_room room,
                    bool has_keys)
{
    if (room == SHARD_ROOM_NONE) {
        reached("evict: a write is denied");
        s->stats->writes_denied++;
        shard_gather_denial(s, r, c);
        return;
    }
    uint64_t token = r->order_token;
    uint64_t copied = d.copies ? shard_rows_bytes(s, c->command, r->bytes) : 0;
    uint64_t guessed = d.further + (d.copies ? guess_source(s, copied) : 0);
    if (!has_keys && lock_queue_write(s, r, c)) {
        return; /* It takes no room while it waits for locks, and asks again afterwards. */
    }
    shard_gather_write(s, r, c);
    if (d.bytes > 0) {
        shard_room_take(s, d.bytes + copied);
        shard_room_guess(s, guessed);
    } else if ((c->command->flags & COMMAND_FREES) != 0) {
        s->admission->freeing_token = token;
        s->admission->freeing_proposal = s->proposals.last;
    }
}

bool admission_release(struct shard *s, struct shard_request *r, struct shard_command *c)
{
    struct demand d = r->write.is_own ? (struct demand){0} : demand_of(s, c);
    r->write.proposal = 0;
    note_deletion(s->admission, r);
    enum shard_room room = room_for(s, r, d);
    if (room == SHARD_ROOM_SOON) {
        s->admission->holds_lock_queue = true;
        return false;
    }
    pass_on(s, r, c, d, room, true);
    return true;
}

void admission_resume(struct shard *s)
{
    if (s->admission->holds_lock_queue) {
        s->admission->holds_lock_queue = false;
        lock_queue_recheck(s);
    }
}

/* ---- the queue ------------------------------------------------------------------------------- */

/* But for continuations, the requests of one order token arrive together. */
static bool must_queue(const struct shard_admission *a,
                       const struct shard_request *r,
                       struct demand d)
{
    return !list_is_empty(&a->waiting) &&
           (d.bytes > 0 || r->is_continuation ||
            (r->order_token != 0 && r->order_token == request_of(a->waiting.prev)->order_token));
}

void admission_submit(struct shard *s, struct shard_request *r)
{
    struct shard_admission *a = s->admission;
    struct shard_command c;
    shard_decode(s, r->bytes, &c);
    struct demand d = demand_of(s, &c);
    note_deletion(a, r);
    enum shard_room room = must_queue(a, r, d) ? SHARD_ROOM_SOON : room_for(s, r, d);
    if (room != SHARD_ROOM_SOON) {
        pass_on(s, r, &c, d, room, false);
    } else if (a->waiting_bytes >= ADMISSION_BYTES_MAX) {
        r->done(r, SHARD_REFUSED);
    } else {
        s->stats->holds[HOLD_EVICTION]++;
        s->stats->room_waits++;
        r->write.ticket = s->script_ticket;
        a->waiting_bytes += r->bytes.size;
        list_append(&a->waiting, &r->link);
    }
}

void admission_flush(struct shard *s)
{
    struct shard_admission *a = s->admission;
    while (!list_is_empty(&a->waiting)) {
        struct shard_request *r = request_of(a->waiting.next);
        struct shard_command c;
        shard_decode(s, r->bytes, &c);
        struct demand d = demand_of(s, &c);
        note_deletion(a, r);
        enum shard_room room = room_for(s, r, d);
        if (room == SHARD_ROOM_SOON) {
            return;
        }
        if (!shard_has_space_for(s, r)) {
            admission_refuse(s); /* Each gets the verdict of the disks when it comes again. */
            return;
        }
        list_remove(&r->link);
        a->waiting_bytes -= r->bytes.size;
        pass_on(s, r, &c, d, room, false);
    }
}

void admission_refuse(struct shard *s)
{
    s->admission->waiting_bytes = 0;
    shard_fail_writes(&s->admission->waiting, SHARD_REFUSED);
}

/* Scripts run first in a turn, so they leave the room to writes that have waited longer. */
bool admission_holds_script(struct shard *s, uint64_t ticket, uint64_t bytes)
{
    struct list *waiting = &s->admission->waiting;
    return (!list_is_empty(waiting) && request_of(waiting->next)->write.ticket < ticket) ||
           shard_room(s, bytes) == SHARD_ROOM_SOON;
}

void admission_check(const struct shard *s)
{
    uint64_t bytes = 0;
    list_each(link, &s->admission->waiting) {
        bytes += request_of(link)->bytes.size;
    }
    ensure(bytes == s->admission->waiting_bytes);
}
