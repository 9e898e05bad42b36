/*
 * This file lets a follower learn of a commit before its leader does (EARLY-1). With at most three
 * voters, the two are a majority. So once the leader has reported its own sync, the follower's sync
 * commits the entry, and the follower's node can answer its client a round trip sooner.
 *
 *     gateway and follower                     leader
 *         request ───────────────────────────► proposes
 *         syncs   ◄─────────────────────────── append
 *         applies ◄─────────────────────────── sync report
 *         answers; acknowledgement ──────────► commits
 *
 * The price is that reads must wait for all that the leader has reported (EARLY-3). Those entries
 * were sent before the read arrived, so they are normally committed when its read round ends. If
 * they are not, as with full disks, the leader recalls its report, and the follower says how much
 * it can have used of it (EARLY-4).
 */
#include "base/assert.h"
#include "replication/consensus/replica_internal.h"

/* With a nearer voter, a report costs about as much as the round trip that it saves. */
#define FAR_ROUND_TRIP_MS 1u
/* A voter gets reports for this long after its node has forwarded a write. */
#define WRITER_MS 1000u
/* Reads wait for at most so many bytes of entries to cross a link. */
#define REPORTED_BYTES_MAX (1u * MIB)
/* After a recall nothing is reported for this long, so that slow disks delay few reads. */
#define PAUSE_MS 2000u

static void send_to(struct replica *r, uint64_t id, struct message_sync m)
{
    struct message_route route = {r->options.group, .sender = r->options.id, .receiver = id};
    m.term = r->term;
    buf_clear(&r->scratch, REPLICA_SCRATCH_BYTES_KEPT);
    message_sync_encode(&route, &m, &r->scratch);
    struct bytes part = buf_bytes(&r->scratch);
    /* A lost report costs a round trip, and a recall is repeated. One class keeps them in order. */
    (void)peers_send(r->peers, replica_node(id), PEER_URGENT, &part, 1);
}

/* ---- leading --------------------------------------------------------------------------------- */

static uint64_t round_trip_ms(const struct replica *r, uint32_t node)
{
    return r->options.round_trip_ms != NULL ? r->options.round_trip_ms(r->options.network, node)
                                            : 0;
}

uint64_t replica_reported_index(const struct replica *r)
{
    uint64_t index = 0;
    for (unsigned i = 0; i < EARLY_FOLLOWERS_MAX; i++) {
        index = MAX(index, r->early.followers[i].reported);
    }
    return index;
}

/*
 * Brings the ids of the followers up to date, and returns true, if reports are safe and pay now.
 * Another id may take a place, because all that was reported precedes the committed change.
 */
static bool may_report(struct replica *r)
{
    struct early_commit *e = &r->early;
    struct engine_config config;
    if (!replica_settled_config(r, &config) || engine_config_is_joint(&config) ||
        engine_config_voters(&config) > EARLY_FOLLOWERS_MAX + 1 ||
        !engine_config_is_voter(&config, r->options.id)) {
        return false;
    }
    unsigned count = 0;
    bool is_any_near = false;
    for (unsigned i = 0; i < config.count && count < EARLY_FOLLOWERS_MAX; i++) {
        uint64_t id = config.members[i].id;
        if (config.members[i].is_voter && id != r->options.id) {
            e->followers[count++].id = id;
            is_any_near |= round_trip_ms(r, replica_node(id)) < FAR_ROUND_TRIP_MS &&
                           peers_is_connected(r->peers, replica_node(id));
        }
    }
    for (; count < EARLY_FOLLOWERS_MAX; count++) {
        e->followers[count] = (struct early_follower){0};
    }
    return !is_any_near && r->index_commit >= e->recalled && replica_now_ms(r) >= e->resume_ms;
}

static struct early_follower *find_follower(struct replica *r, uint32_t node)
{
    for (unsigned i = 0; i < EARLY_FOLLOWERS_MAX; i++) {
        struct early_follower *f = &r->early.followers[i];
        if (f->id != 0 && replica_node(f->id) == node) {
            return f;
        }
    }
    return NULL;
}

bool replica_note_writer(struct replica *r, uint32_t node)
{
    if (node == replica_node(r->options.id) || round_trip_ms(r, node) < FAR_ROUND_TRIP_MS) {
        return false;
    }
    struct early_follower *f = may_report(r) ? find_follower(r, node) : NULL;
    if (f != NULL) {
        f->writes_until_ms = replica_now_ms(r) + WRITER_MS + round_trip_ms(r, node);
    }
    return f != NULL;
}

static void report(struct replica *r, struct early_follower *f, uint64_t index)
{
    if (replica_reported_index(r) <= r->index_commit) {
        r->early.progress_ms = replica_now_ms(r);
    }
    f->reported = MAX(f->reported, index);
    send_to(r, f->id, (struct message_sync){SYNC_REPORT, .index = index});
}

/* Returns the last durable entry for which reads would not have to wait long. */
static uint64_t reportable_index(const struct replica *r)
{
    uint64_t index = replica_commit_index(r);
    for (uint64_t bytes = 0; index < r->index_durable; index++) {
        uint32_t size = replica_entry(r, index + 1)->size;
        bytes += size;
        if (size > r->pull_bytes || bytes > REPORTED_BYTES_MAX) {
            break;
        }
    }
    return index;
}

void replica_report_sync(struct replica *r)
{
    for (unsigned i = 0; i < EARLY_FOLLOWERS_MAX; i++) {
        struct early_follower *f = &r->early.followers[i];
        if (f->writes_until_ms == 0 || !may_report(r) || replica_now_ms(r) >= f->writes_until_ms ||
            !peers_is_connected(r->peers, replica_node(f->id))) {
            continue;
        }
        if (peers_link(r->peers, replica_node(f->id))->full_ms > 0) {
            continue; /* Reads would wait for entries that wait for the link. */
        }
        uint64_t index = reportable_index(r);
        if (index > MAX(f->reported, replica_commit_index(r))) {
            report(r, f, index);
        }
    }
}

bool replica_report_read_index(struct replica *r, uint64_t replica_id)
{
    struct early_follower *f = may_report(r) ? find_follower(r, replica_node(replica_id)) : NULL;
    if (f == NULL || f->id != replica_id) {
        return false;
    }
    reached("consensus: a read index is not known to be committed");
    report(r, f, replica_reported_index(r));
    return true;
}

void replica_recall_if_stuck(struct replica *r)
{
    struct early_commit *e = &r->early;
    if (replica_reported_index(r) <= r->index_commit || !replica_is_leader(r)) {
        return;
    }
    uint64_t now_ms = replica_now_ms(r);
    if (e->progress_index != r->index_commit) {
        e->progress_index = r->index_commit;
        e->progress_ms = now_ms;
    }
    uint64_t trip_ms = 0;
    for (unsigned i = 0; i < EARLY_FOLLOWERS_MAX; i++) {
        trip_ms = MAX(trip_ms, round_trip_ms(r, replica_node(e->followers[i].id)));
    }
    if (now_ms < e->progress_ms + r->options.heartbeat_ms + 2 * trip_ms) {
        return;
    }
    e->progress_ms = now_ms;
    e->resume_ms = now_ms + PAUSE_MS + 2 * trip_ms;
    e->recalled = MAX(e->recalled, replica_reported_index(r));
    for (unsigned i = 0; i < EARLY_FOLLOWERS_MAX; i++) {
        if (e->followers[i].reported > r->index_commit) {
            send_to(r,
                    e->followers[i].id,
                    (struct message_sync){SYNC_RECALL, .index = e->recalled});
        }
    }
}

/* Any report after a recall is of a higher index, so a late answer cannot lower that. */
static void take_recalled(struct replica *r, uint64_t sender, const struct message_sync *m)
{
    struct early_follower *f = find_follower(r, replica_node(sender));
    if (f != NULL && f->id == sender && f->reported <= m->index && m->durable < f->reported) {
        reached("consensus: a recall lowers the read index");
        f->reported = m->durable;
        read_index_advanced(r->read_index, &r->questions);
        r->events->read_index_fell(r->owner);
    }
}

/* ---- following ------------------------------------------------------------------------------- */

/*
 * A majority commits an entry only if each of them has got it in the entry's own term. Otherwise a
 * replica that lacks it may yet be elected (figure 8 of the Raft paper).
 */
void replica_commit_early(struct replica *r)
{
    uint64_t index = MIN(r->early.leader_synced, r->index_durable);
    if (index > MAX(r->told_index, r->index_commit) && r->early.leader_term == r->term &&
        replica_has_entry(r, index) && replica_entry(r, index)->term == r->early.leader_term) {
        reached("consensus: a follower commits before its leader");
        r->told_index = index;
        r->told_term = replica_entry(r, index)->term;
    }
}

void replica_receive_sync(struct replica *r,
                          const struct message_route *route,
                          const struct message_sync *m)
{
    if (route->receiver != r->options.id || m->term == 0 || m->term != replica_durable_term(r) ||
        r->is_installing || replica_is_leader(r) != (m->type == SYNC_RECALLED)) {
        return;
    }
    switch (m->type) {
    case SYNC_REPORT:
        r->early.leader_synced = m->index;
        r->early.leader_term = m->term;
        replica_settle(r, STATUS_OK);
        return;
    case SYNC_RECALL:
        /* An earlier process may have applied more than this one has, but only what is durable. */
        r->early.leader_synced = 0;
        send_to(
            r,
            route->sender,
            (struct message_sync){SYNC_RECALLED, .index = m->index, .durable = r->index_durable});
        return;
    case SYNC_RECALLED:
        take_recalled(r, route->sender, m);
        return;
    }
}
