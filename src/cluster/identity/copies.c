/*
 * This file keeps copies of directories out of the cluster. Both sides of a new connection judge
 * the other's hello by the first row that applies:
 *
 *   the other node                                  verdict
 *   is a start that was found to be a twin          refuse it
 *   is connected already, by a later start of it    refuse it
 *   is connected already, by another process        wait: ask that process whether it lives
 *   lacks what it had when it was sighted           refuse it
 *   shows that this node is a twin or outdated      refuse it, and usually halt
 *   otherwise                                       admit it
 *
 * A node thus believes only those that it would admit. Copies of all nodes know each other's later
 * starts, but they cannot halt the originals, which find them outdated or twins first (COPY-5).
 */
#include <assert.h>
#include <inttypes.h>

#include "base/assert.h"
#include "cluster/identity/origin.h"
#include "cluster/internal.h"

/*
 * A node that was started alone takes itself for an emptied member if it is called for one so soon
 * after its first start. Members that run call every few seconds, and those with a leader are no
 * leftovers.
 */
#define EMPTIED_AGE_MS 10000u
#define EMPTIED_AGE_WITH_LEADER_MS 60000u

static_assert(LINEAGE_NOTE_BYTES_MAX + ORIGIN_NOTE_BYTES_MAX <= PEER_NOTE_BYTES_MAX,
              "a note fits into a hello");

/* ---- halting --------------------------------------------------------------------------------- */

/* A copy from when the node was alone has led groups of its own, which the others would reject. */
static const char *advice_for(const struct cluster *c)
{
    const struct map *map = c->identity.map;
    uint32_t nodes = identity_node_count(&c->identity);
    uint32_t voting = map != NULL ? map_count_voting_nodes(map) : nodes;
    if (nodes == 1) {
        return "empty it and start it with --join, or restore all nodes from one backup";
    }
    if (voting == 2 && !identity_has_spare(&c->identity)) {
        return "make a backup from the other node with dougong rescue, or accept the loss with "
               "dougong rebuild --keep-data";
    }
    return c->damage_hint;
}

enum status cluster_ban_error(const struct cluster *c, enum identity_ban ban, struct error *error)
{
    const char *dir = c->options.data_dir;
    const char *advice = advice_for(c);
    switch (ban) {
    case IDENTITY_BAN_OUTDATED:
        return error_set(error,
                         STATUS_INVALID,
                         "this directory has gone back in time: other nodes have seen a later "
                         "state of node %" PRIu32 ". If the newer directory exists, use that; "
                         "else %s",
                         c->identity.number,
                         advice);
    case IDENTITY_BAN_TWIN:
        return error_set(error,
                         STATUS_INVALID,
                         "this directory is a twin: it is a copy of node %" PRIu32
                         ", which was running elsewhere. To add a node, empty it and start it with "
                         "--join. Only if that node is gone for good, %s",
                         c->identity.number,
                         advice);
    case IDENTITY_BAN_REPLACED:
        return error_set(error, STATUS_INVALID, "%s", refusal_text(REFUSAL_REPLACED));
    case IDENTITY_BAN_EMPTIED:
        if (identity_initial_member_count(&c->identity) != 1) {
            return error_set(error,
                             STATUS_INVALID,
                             "this directory is of a second cluster, which --auto-join founded "
                             "while the first was out of reach. Bring the old directory back, or "
                             "empty this one to join the first; dougong rescue can save its keys. "
                             "To keep it as another cluster: dougong rebuild --keep-data --data %s",
                             dir);
        }
        return error_set(error,
                         STATUS_INVALID,
                         "this directory is new, but a cluster has a member at its address. Check "
                         "--data and the mount, or empty it and start it with --join. To keep it "
                         "as another cluster: dougong rebuild --keep-data --data %s",
                         dir);
    case IDENTITY_BAN_NONE:
    case IDENTITY_BAN_COUNT:
        break;
    }
    unreachable("no such ban");
}

static void halt(struct cluster *c)
{
    struct error error;
    (void)cluster_ban_error(c, c->ban.reason, &error);
    env_halt(c->env, "%s", error.text);
}

static void on_ban_written(struct env_work *work)
{
    struct cluster *c = container_of(work, struct cluster, identity_write.work);
    if (c->identity_write.status != STATUS_OK) {
        env_log(c->env, ENV_LEVEL_WARNING, "%s", c->identity_write.error.text);
    } else if (c->ban.reason == IDENTITY_BAN_REPLACED && c->options.want_stop(c->options.owner)) {
        c->identity_write.is_under_way = false;
        c->ban.starts_over = true;
        return;
    }
    halt(c);
}

/* The ban is stored so that a restart cannot meet only nodes that know nothing (COPY-6). */
void cluster_copies_flush(struct cluster *c)
{
    if (c->ban.reason == IDENTITY_BAN_NONE || c->identity_write.is_under_way ||
        c->ban.starts_over) {
        return;
    }
    struct identity banned = c->identity;
    if (c->ban.reason == IDENTITY_BAN_REPLACED) {
        banned.level = MAX(banned.level, (uint32_t)LEVEL_STAND_INS);
    } else if (c->ban.start_number_seen > 0 || origin_unattended_ms(c->map) != 0) {
        /* A node that was sighted had this level, and all builds with --auto-join understand it. */
        banned.level = MAX(banned.level, (uint32_t)LEVEL_LINEAGE);
    }
    if (banned.level < LEVEL_LINEAGE) {
        halt(c);
        return;
    }
    banned.ban = c->ban.reason;
    banned.replica_epoch_seen = c->ban.replica_epoch_seen;
    banned.start_number = MAX(banned.start_number, c->ban.start_number_seen);
    cluster_write_identity(c, &banned, on_ban_written);
}

/* The halt waits for the end of the turn, so that the other node still gets its answer. */
void cluster_ban(struct cluster *c, enum identity_ban reason)
{
    ensure(c->ban.reason == IDENTITY_BAN_NONE);
    c->ban.reason = reason;
    for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
        peers_drop(c->peers, n);
    }
}

/* ---- twins ----------------------------------------------------------------------------------- */

static void send_start(struct cluster *c,
                       uint32_t to,
                       enum lineage_message type,
                       uint32_t number,
                       const struct sighting *start)
{
    struct buf list = buf_empty(SIGHTING_BYTES);
    sighting_append(&list, number, start);
    cluster_lineage_send(c, to, type, buf_bytes(&list));
    buf_deinit(&list);
}

void cluster_copies_claimed(struct cluster *c, uint32_t from, const struct sighting *claimant)
{
    if (c->ban.twin_logged != claimant->stamp) {
        c->ban.twin_logged = claimant->stamp;
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "twin refused by=%" PRIu32 " incarnation=%" PRIu32
                ": a second process runs on a copy of this node's directory",
                from,
                claimant->start_number);
    }
    send_start(c, from, LINEAGE_MESSAGE_ALIVE, c->identity.number, claimant);
}

/* The answer shows that both processes ran at once, which the lock on one directory rules out. */
void cluster_copies_alive(struct cluster *c, uint32_t from, const struct sighting *claimant)
{
    c->presences[from - 1].twin_stamp = claimant->stamp;
}

/* The question also makes a machine that has lost power reset the old connection. */
static void ask_original(struct cluster *c, const struct peer_hello *hello, uint64_t stamp)
{
    struct presence *p = &c->presences[hello->number - 1];
    if (stamp != 0 && stamp != p->asked_stamp) {
        p->asked_stamp = stamp;
        struct sighting claimant = {.start_number = hello->start_number, .stamp = stamp};
        send_start(c, hello->number, LINEAGE_MESSAGE_CLAIMED, hello->number, &claimant);
    }
}

/* ---- judging --------------------------------------------------------------------------------- */

bool cluster_note_of(const struct peer_hello *hello, struct lineage_note *out_note)
{
    return lineage_note_decode(bytes_of(hello->note, hello->note_size), out_note) &&
           lineage_newest(&out_note->lineage)->number == hello->start_number;
}

/* Returns 0 for an older build. */
static uint64_t stamp_of(const struct peer_hello *hello)
{
    struct lineage_note note;
    return cluster_note_of(hello, &note) ? lineage_newest(&note.lineage)->stamp : 0;
}

uint32_t cluster_copies_introduce(void *owner,
                                  uint32_t number,
                                  uint8_t out_note[PEER_NOTE_BYTES_MAX])
{
    const struct cluster *c = owner;
    if (c->router == NULL || c->options.level_newest < LEVEL_LINEAGE) {
        return 0; /* A guest has no start yet. */
    }
    struct lineage_note note = {
        .replica_epoch = c->identity.replica_epoch,
        .lineage = c->identity.lineage,
        .has_leader =
            c->has_started_groups && router_leader_of(c->router, NODE_GROUP_METADATA) != 0,
    };
    if (number > 0) {
        const struct presence *p = &c->presences[number - 1];
        memcpy(note.of_receiver, p->sightings, sizeof note.of_receiver);
        note.twin_stamp = p->twin_stamp;
        note.original_stamp = p->twin_stamp != 0 ? p->stamp : 0;
    }
    uint32_t size = lineage_note_encode(&note, out_note);
    return size + cluster_rivals_introduce(c, number, out_note + size);
}

/* The log of a running process falls behind a sighting only if its machine was set back whole. */
static bool is_outdated(const struct cluster *c, const struct sighting *s)
{
    return !lineage_contains(&c->identity.lineage, c->identity.replica_epoch, s) ||
           (s->stamp == cluster_stamp(c) && s->batch > log_batch_reached(c->log));
}

static bool is_accused_by_most(const struct cluster *c)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        count += c->presences[n - 1].accuses && map_has_node(c->map, n) ? 1 : 0;
    }
    return count > map_count_nodes(c->map) / 2;
}

/*
 * If the other process started while this one was a member, this one is the original. It then gives
 * way only to a majority. The clocks decide only who halts: the two nodes stay apart in any case.
 */
static bool must_give_way(const struct cluster *c, uint64_t other_stamp)
{
    return !c->ban.was_admitted || other_stamp <= cluster_stamp(c) || is_accused_by_most(c);
}

static enum peer_verdict judge_self(struct cluster *c,
                                    uint32_t from,
                                    const struct lineage_note *note,
                                    const char **out_reason)
{
    bool is_twin = note->twin_stamp == cluster_stamp(c);
    uint64_t other_stamp = is_twin ? note->original_stamp : UINT64_MAX;
    bool is_accused = is_twin;
    for (unsigned i = 0; i < SIGHTING_SOURCE_COUNT; i++) {
        const struct sighting *s = &note->of_receiver[i];
        /* What was seen of another node with this number says nothing about this one. */
        if (s->start_number / MAP_TENANCY_STARTS == c->identity.start_number / MAP_TENANCY_STARTS) {
            c->ban.replica_epoch_seen = MAX(c->ban.replica_epoch_seen, s->replica_epoch);
            c->ban.start_number_seen = MAX(c->ban.start_number_seen, s->start_number);
        }
        if (is_outdated(c, s)) {
            is_accused = true;
            other_stamp = MIN(other_stamp, s->stamp);
        }
    }
    c->presences[from - 1].accuses = is_accused;
    if (!is_accused) {
        return PEER_ADMIT;
    }
    if (must_give_way(c, other_stamp)) {
        cluster_ban(c, is_twin ? IDENTITY_BAN_TWIN : IDENTITY_BAN_OUTDATED);
    } else {
        reached("node: the original does not give way to one accuser");
    }
    *out_reason = "it knows another copy of the refusing node's directory";
    return PEER_REFUSE_WITH_HELLO;
}

/* Returns true if the connected process has this start in its lineage. */
static bool is_succeeded(const struct peer_hello *connected, uint32_t start_number, uint64_t stamp)
{
    struct lineage_note note;
    const struct lineage_start *start =
        cluster_note_of(connected, &note) ? lineage_find(&note.lineage, start_number) : NULL;
    return start != NULL && start->stamp == stamp;
}

static enum peer_verdict judge_rival(struct cluster *c,
                                     const struct peer_hello *hello,
                                     const struct peer_hello *connected,
                                     const char **out_reason)
{
    uint64_t stamp = stamp_of(hello);
    if (stamp != 0 && stamp == c->presences[hello->number - 1].twin_stamp) {
        *out_reason = "it is a twin: another process with a copy of its directory is running";
        return PEER_REFUSE_WITH_HELLO;
    }
    if (is_succeeded(connected, hello->start_number, stamp)) {
        *out_reason = "a later start of this node is connected";
        return PEER_REFUSE_WITH_HELLO;
    }
    ask_original(c, hello, stamp);
    *out_reason = "another process of this node is still connected; stop one if it is a twin";
    return PEER_WAIT;
}

enum peer_verdict cluster_copies_judge(struct cluster *c,
                                       const struct peer_hello *hello,
                                       const char **out_reason)
{
    if (c->ban.reason != IDENTITY_BAN_NONE) {
        *out_reason = "the refusing node is halting";
        return PEER_REFUSE;
    }
    /* What others have seen is not of a directory that is not formed yet. Bootstrap judges that. */
    if (hello->number == 0 || c->options.level_newest < LEVEL_LINEAGE || !c->identity.is_formed) {
        return PEER_ADMIT;
    }
    const struct presence *p = &c->presences[hello->number - 1];
    const struct peer_hello *connected = peers_hello(c->peers, hello->number);
    if (connected != NULL &&
        (connected->start_number != hello->start_number || p->stamp != stamp_of(hello))) {
        return judge_rival(c, hello, connected, out_reason);
    }
    struct lineage_note note;
    bool has_note = cluster_note_of(hello, &note);
    for (const struct sighting *s = p->sightings; s < p->sightings + SIGHTING_SOURCE_COUNT; s++) {
        if (has_note ? !lineage_contains(&note.lineage, note.replica_epoch, s)
                     : s->start_number > map_start_closed(c->map, hello->number)) {
            *out_reason = "its directory has gone back in time: a later state of it was seen";
            return PEER_REFUSE_WITH_HELLO;
        }
    }
    return has_note ? judge_self(c, hello->number, &note, out_reason) : PEER_ADMIT;
}

void cluster_copies_connected(struct cluster *c, const struct peer_hello *hello)
{
    struct presence *p = &c->presences[hello->number - 1];
    c->ban.was_admitted = true;
    p->stamp = stamp_of(hello);
}

/* ---- an emptied member ----------------------------------------------------------------------- */

void cluster_copies_mistaken(struct cluster *c, const struct peer_hello *hello, uint32_t target)
{
    const struct lineage_start *first = lineage_find(&c->identity.lineage, 1);
    bool was_founded_alone = identity_initial_member_count(&c->identity) == 1;
    if (c->state != NODE_STATE_RUNNING || !was_founded_alone || first == NULL ||
        c->ban.reason != IDENTITY_BAN_NONE) {
        return;
    }
    struct lineage_note note;
    bool has_leader = cluster_note_of(hello, &note) && note.has_leader;
    uint64_t age_ms = cluster_age_ms(c, lineage_stamp_ms(first->stamp));
    if (age_ms < (has_leader ? EMPTIED_AGE_WITH_LEADER_MS : EMPTIED_AGE_MS)) {
        env_log(c->env,
                ENV_LEVEL_WARNING,
                "node %" PRIu32 " of another cluster calls this address for its node %" PRIu32,
                hello->number,
                target);
        cluster_ban(c, IDENTITY_BAN_EMPTIED);
    }
}
