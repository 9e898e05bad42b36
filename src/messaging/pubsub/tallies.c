/*
 * This file keeps what a node knows of the messages of each process, and finds those that it has
 * missed (PUBSUB-3).
 */
#include "base/assert.h"
#include "messaging/pubsub/pubsub_internal.h"

static struct tally *tallies_end(struct link *l)
{
    return l->tallies + PUBSUB_TALLIES;
}

static bool is_linked(const struct link *l, const struct tally *t)
{
    return l->linked == t;
}

const struct tally *tallies_newest(const struct link *l)
{
    const struct tally *newest = l->tallies;
    for (const struct tally *t = l->tallies; t < l->tallies + PUBSUB_TALLIES; t++) {
        newest = t->start_number > newest->start_number ? t : newest;
    }
    return newest;
}

struct pubsub_record tally_record(const struct tally *t, uint32_t node, bool has_nonce)
{
    return (struct pubsub_record){
        .type = has_nonce ? PUBSUB_NONCE_TALLY : PUBSUB_TALLY,
        .node = node,
        .start_number = t->start_number,
        .count = t->published,
        .nonce = t->nonce,
    };
}

/* ---- learning -------------------------------------------------------------------------------- */

static void tell(struct pubsub *p, uint32_t node, struct tally *t)
{
    if (t->has_news) {
        struct pubsub_record record = tally_record(t, node, pubsub_has_level(p));
        t->has_news = false;
        pubsub_record_append(&p->outbox, &record);
    }
}

void tallies_tell_news(struct pubsub *p)
{
    for (uint32_t node = 1; node <= p->link_count; node++) {
        struct link *l = links_of(p, node);
        for (struct tally *t = l->tallies; t < tallies_end(l); t++) {
            tell(p, node, t);
        }
    }
}

/*
 * The pause grows with the nodes that are told, so the messages in a second do not. It delays only
 * the finding of a gap. The tallies of a node that does not vote matter only while voters change.
 */
void tallies_tick(struct pubsub *p)
{
    uint32_t pause =
        p->link_count / PUBSUB_NODES_PER_TICK * (pubsub_votes(p) ? 1 : PUBSUB_LAZY_TICKS);
    if (p->untold_ticks++ >= pause) {
        p->untold_ticks = 0;
        tallies_tell_news(p);
    }
}

/* The tally makes room for that of the record's process. */
static void replace(struct pubsub *p, struct tally *t, const struct pubsub_record *r)
{
    tell(p, r->node, t);
    if (t->settled < t->published) {
        subscribers_disconnect_all(p);
    }
    *t = (struct tally){.start_number = r->start_number, .nonce = r->nonce};
    pubsub_renew_waiters(p);
}

static struct tally *find_or_add(struct pubsub *p, const struct pubsub_record *r)
{
    struct link *l = links_of(p, r->node);
    struct tally *oldest = NULL;
    for (struct tally *t = l->tallies; t < tallies_end(l); t++) {
        if (t->start_number == r->start_number) {
            t->nonce = t->nonce != 0 ? t->nonce : r->nonce;
            return t;
        }
        if (!is_linked(l, t) && (oldest == NULL || t->start_number < oldest->start_number)) {
            oldest = t;
        }
    }
    ensure(oldest != NULL);
    replace(p, oldest, r);
    return oldest;
}

/* A directory that was restored from a copy repeats a start number, and counts from 0 again. */
static bool is_of_namesake(const struct tally *t, const struct pubsub_record *r)
{
    return r->start_number == t->start_number && r->nonce != 0 && r->nonce != t->nonce;
}

void tallies_hear(struct pubsub *p, const struct pubsub_record *r)
{
    if (r->start_number == 0) {
        return; /* Older builds also send the tallies of nodes that they have never met. */
    }
    bool is_own = r->node == p->options.node;
    struct tally *t = is_own ? &p->own : find_or_add(p, r);
    if (is_of_namesake(t, r) || r->start_number > t->start_number) {
        if (r->count > 0) {
            subscribers_disconnect_all(p);
        }
    } else if (!is_own && r->count > t->published) {
        t->published = r->count;
    }
    if (r->type == PUBSUB_POLL && !is_own && !t->is_polled) {
        t->is_polled = true;
        t->has_news = true;
    }
}

void tallies_link(struct pubsub *p, const struct pubsub_record *r)
{
    struct link *l = links_of(p, r->node);
    struct tally *t = find_or_add(p, r);
    if (is_of_namesake(t, r)) {
        subscribers_disconnect_all(p);
        replace(p, t, r);
    }
    if (r->count > t->settled) {
        subscribers_disconnect_all(p);
    }
    /* Only an introduction with a nonce repeats messages. */
    if (r->count > t->settled || r->type == PUBSUB_TALLY) {
        t->settled = r->count;
    }
    t->published = MAX(t->published, t->settled);
    t->has_news = t->has_news || r->count > 0;
    t->grace_ticks = 0;
    l->linked = t;
    l->messages = r->count;
}

bool tallies_count_message(struct link *l)
{
    struct tally *t = l->linked;
    t->has_news = true;
    if (++l->messages <= t->settled) {
        return false;
    }
    t->settled = l->messages;
    t->published = MAX(t->published, t->settled);
    return true;
}

/* ---- gaps ------------------------------------------------------------------------------------ */

/* Over a link the messages will arrive, or the link will be lost. */
static bool is_missing(const struct link *l, const struct tally *t)
{
    return t->settled < t->published && !is_linked(l, t);
}

void tallies_settle(struct pubsub *p, bool is_tick)
{
    for (struct link *l = p->links; l < p->links + p->link_count; l++) {
        for (struct tally *t = l->tallies; t < tallies_end(l); t++) {
            if (!is_missing(l, t)) {
                continue;
            }
            t->grace_ticks += is_tick ? 1 : 0;
            bool may_come =
                t == tallies_newest(l) && t->grace_ticks < pubsub_grace_ms(p) / PUBSUB_TICK_MS;
            if (!may_come || list_is_empty(&p->subscribers)) {
                subscribers_disconnect_all(p);
                t->settled = t->published;
                t->grace_ticks = 0;
            }
        }
    }
}

bool tallies_have_work(const struct link *l)
{
    for (const struct tally *t = l->tallies; t < l->tallies + PUBSUB_TALLIES; t++) {
        if (t->has_news || is_missing(l, t)) {
            return true;
        }
    }
    return false;
}
