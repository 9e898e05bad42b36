/*
 * This file keeps the sightings of other nodes (cluster/lineage.h) up to date and durable (COPY-2).
 *
 *   what is new               it is sent                          the receiver logs it
 *   this node's start         first on each connection            at once
 *   a batch of this node      with the next message, or a tick    with the next batch, or a tick
 *   another node's start      to all, at once                     at once
 *   the end of a connection   its last sighting, to all           with the next batch, or a tick
 *
 * So a busy cluster pays no extra packet or sync for them. A new connection also gets all
 * sightings, and so a node that has caught up knows as much as the one that has filled it.
 */
#include "base/assert.h"
#include "node/node_internal.h"

#define SIGHTINGS_BYTES_MAX (LINEAGE_MESSAGE_HEAD_BYTES + LIMIT_NODES * SIGHTING_BYTES)

static struct sighting own_sighting(const struct node *node)
{
    return (struct sighting){
        .replica_epoch = node->identity.replica_epoch,
        .start_number = node->identity.start_number,
        .stamp = node_stamp(node),
        .batch = log_batch_reached(&node->log),
    };
}

static const struct sighting *first_hand(const struct node *node, uint32_t number)
{
    return &node->presences[number - 1].sightings[SIGHTING_FIRST_HAND];
}

struct sighting node_sighting(const struct node *node, uint32_t number)
{
    return number == node->identity.number ? own_sighting(node) : *first_hand(node, number);
}

/* ---- sending --------------------------------------------------------------------------------- */

void node_lineage_send(struct node *node,
                       uint32_t number,
                       enum lineage_message type,
                       struct bytes sightings)
{
    const uint8_t head[LINEAGE_MESSAGE_HEAD_BYTES] = {MESSAGE_LINEAGE, (uint8_t)type};
    struct bytes parts[] = {bytes_of(head, sizeof head), sightings};
    if (sightings.size > 0 && node_level_newest(node) >= LEVEL_LINEAGE &&
        peers_level(node->peers, number) >= LEVEL_LINEAGE &&
        !peers_send(node->peers, number, PEER_URGENT, parts, 2)) {
        reached("node: sightings dropped"); /* Later ones supersede them. */
    }
}

static struct buf *begin_list(struct node *node)
{
    buf_clear(&node->sightings.scratch, SIGHTINGS_BYTES_MAX);
    return &node->sightings.scratch;
}

static struct bytes list_known(struct node *node, enum sighting_source source, bool is_all)
{
    struct buf *list = begin_list(node);
    for (uint32_t n = 1; n <= node->sightings.last; n++) {
        const struct presence *p = &node->presences[n - 1];
        if (p->sightings[source].start_number > 0 && (is_all || p->is_unlogged[source])) {
            sighting_append(list, n, &p->sightings[source]);
        }
    }
    return buf_bytes(list);
}

static void pass_on(struct node *node, uint32_t subject)
{
    struct buf *list = begin_list(node);
    sighting_append(list, subject, first_hand(node, subject));
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        if (n != subject) {
            node_lineage_send(node, n, LINEAGE_MESSAGE_SIGHTINGS, buf_bytes(list));
        }
    }
}

/* Below LEVEL_LINEAGE the directory would forget this start, so nobody may remember it. */
static void tell(struct node *node, uint32_t number)
{
    struct presence *p = &node->presences[number - 1];
    struct sighting own = own_sighting(node);
    if (node->identity.level < LEVEL_LINEAGE || p->batch_untold > own.batch) {
        return;
    }
    p->batch_untold = own.batch + 1;
    struct buf *list = begin_list(node);
    sighting_append(list, node->identity.number, &own);
    node_lineage_send(node, number, LINEAGE_MESSAGE_SIGHTINGS, buf_bytes(list));
}

void node_sightings_tell(struct node *node)
{
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        if (node->presences[n - 1].batch_untold <= log_batch_reached(&node->log) &&
            (peers_queued_bytes(node->peers, n, PEER_LOG) > 0 ||
             peers_queued_bytes(node->peers, n, PEER_URGENT) > 0)) {
            tell(node, n);
        }
    }
}

void node_sightings_connected(struct node *node, uint32_t number)
{
    node->presences[number - 1].batch_untold = 0;
    tell(node, number);
    for (enum sighting_source source = 0; source < SIGHTING_SOURCE_COUNT; source++) {
        node_lineage_send(node, number, LINEAGE_MESSAGE_SIGHTINGS, list_known(node, source, true));
    }
}

void node_sightings_disconnected(struct node *node, uint32_t number)
{
    if (first_hand(node, number)->start_number > 0) {
        node->sightings.is_due = node->sightings.has_unlogged;
        pass_on(node, number);
    }
}

/* ---- learning -------------------------------------------------------------------------------- */

static void set_sighting(struct node *node,
                         uint32_t number,
                         enum sighting_source source,
                         const struct sighting *s)
{
    node->presences[number - 1].sightings[source] = *s;
    node->sightings.last = number > node->sightings.last ? number : node->sightings.last;
}

static void record(struct node *node,
                   uint32_t number,
                   enum sighting_source source,
                   const struct sighting *s)
{
    struct presence *p = &node->presences[number - 1];
    node->sightings.is_due = node->sightings.is_due || s->stamp != p->sightings[source].stamp;
    node->sightings.has_unlogged = true;
    p->is_unlogged[source] = true;
    set_sighting(node, number, source, s);
}

/*
 * Hearsay counts against a connected process only if it is of an earlier time. A later start is of
 * a twin, or of a successor that this node will hear itself (COPY-5).
 */
static void learn_by_hearsay(struct node *node, uint32_t number, const struct sighting *s)
{
    const struct peer_hello *hello = peers_hello(node->peers, number);
    struct lineage_note note;
    if (hello == NULL) {
        if (sighting_is_later(s, &node->presences[number - 1].sightings[SIGHTING_HEARSAY])) {
            record(node, number, SIGHTING_HEARSAY, s);
        }
    } else if (node_note_of(hello, &note) && s->stamp < lineage_newest(&note.lineage)->stamp &&
               !lineage_contains(&note.lineage, note.replica_epoch, s)) {
        reached("node: a connected node is found outdated by hearsay");
        record(node, number, SIGHTING_HEARSAY, s);
        peers_drop(node->peers, number);
    }
}

/* A node that is connected has been judged, so its start descends from all that was known of it. */
static void learn(struct node *node, uint32_t from, uint32_t number, const struct sighting *s)
{
    const struct sighting *known = first_hand(node, number);
    if (s->stamp == known->stamp) {
        if (s->batch > known->batch) {
            record(node, number, SIGHTING_FIRST_HAND, s);
        }
    } else if (from == number) {
        record(node, number, SIGHTING_FIRST_HAND, s);
        pass_on(node, number);
    } else {
        learn_by_hearsay(node, number, s);
    }
}

/* Checks a list that has come from a peer or from the log. */
static bool is_list(struct bytes list)
{
    struct sighting s;
    if (list.size % SIGHTING_BYTES != 0 || list.size / SIGHTING_BYTES > LIMIT_NODES) {
        return false;
    }
    for (size_t at = 0; at < list.size; at += SIGHTING_BYTES) {
        uint32_t number = sighting_decode(list.data + at, &s);
        if (number == 0 || number > LIMIT_NODES || s.start_number == 0 || s.stamp == 0) {
            return false;
        }
    }
    return true;
}

enum status node_sightings_receive(struct node *node, uint32_t from, struct bytes message)
{
    if (message.size <= LINEAGE_MESSAGE_HEAD_BYTES) {
        return STATUS_MALFORMED;
    }
    uint8_t type = message.data[1];
    struct bytes list = bytes_of(message.data + LINEAGE_MESSAGE_HEAD_BYTES,
                                 message.size - LINEAGE_MESSAGE_HEAD_BYTES);
    if (!is_list(list) || type < LINEAGE_MESSAGE_SIGHTINGS || type > LINEAGE_MESSAGE_ALIVE) {
        return STATUS_MALFORMED;
    }
    for (size_t at = 0; at < list.size; at += SIGHTING_BYTES) {
        struct sighting s;
        uint32_t number = sighting_decode(list.data + at, &s);
        if (type == LINEAGE_MESSAGE_CLAIMED) {
            node_copies_claimed(node, from, &s);
        } else if (type == LINEAGE_MESSAGE_ALIVE) {
            node_copies_alive(node, from, &s);
        } else if (number != node->identity.number) {
            learn(node, from, number, &s);
        }
    }
    return STATUS_OK;
}

/* ---- the log --------------------------------------------------------------------------------- */

enum status node_sightings_replay(struct node *node,
                                  const struct log_record *record,
                                  struct bytes list,
                                  struct error *error)
{
    if (!is_list(list) || record->index >= SIGHTING_SOURCE_COUNT) {
        return error_set(error, STATUS_CORRUPT, "a record of sightings is invalid");
    }
    for (size_t at = 0; at < list.size; at += SIGHTING_BYTES) {
        struct sighting s;
        uint32_t number = sighting_decode(list.data + at, &s);
        set_sighting(node, number, (enum sighting_source)record->index, &s);
    }
    return STATUS_OK;
}

static void append_to_log(struct node *node, bool is_all)
{
    if (log_level(&node->log) < LEVEL_LINEAGE) {
        return;
    }
    for (enum sighting_source source = 0; source < SIGHTING_SOURCE_COUNT; source++) {
        struct log_record record = {.kind = LOG_KIND_SIGHTINGS, .index = source};
        struct bytes list = list_known(node, source, is_all);
        if (list.size > 0) {
            (void)log_append(&node->log, &record, list);
        }
        for (uint32_t n = 1; n <= node->sightings.last; n++) {
            node->presences[n - 1].is_unlogged[source] = false;
        }
    }
    node->sightings.has_unlogged = false;
    node->sightings.is_due = false;
}

/* A full disk keeps its space for deletions, so it takes sightings only along with other records.
 */
static bool is_worth_a_batch(const struct node *node)
{
    return node->sightings.is_due && !node_is_out_of_space(node);
}

void node_sightings_flush(struct node *node)
{
    if (node->sightings.has_unlogged && node->state < NODE_STATE_CLOSING &&
        log_writing_us(&node->log) == 0 && !log_is_full(&node->log) &&
        (log_is_gathering(&node->log) || is_worth_a_batch(node))) {
        append_to_log(node, false);
    }
}

/* Only the records of groups let old segments go, so a node without any logs little. */
static bool has_replicas(const struct node *node)
{
    for (uint32_t g = 0; g < node_groups(node); g++) {
        if (node->groups[g].replica != NULL) {
            return true;
        }
    }
    return false;
}

void node_sightings_repeat(struct node *node)
{
    if (has_replicas(node)) {
        append_to_log(node, true);
    }
}

void node_sightings_tick(struct node *node)
{
    for (uint32_t n = 1; n <= peers_last(node->peers); n++) {
        tell(node, n);
    }
    if (node->sightings.has_unlogged && has_replicas(node)) {
        node->sightings.is_due = true;
    }
}

void node_sightings_stop(struct node *node)
{
    node_sightings_tick(node);
    if (is_worth_a_batch(node)) {
        append_to_log(node, false);
    }
}

void node_sightings_init(struct node *node)
{
    buf_init(&node->sightings.scratch, SIGHTINGS_BYTES_MAX);
}

void node_sightings_deinit(struct node *node)
{
    buf_deinit(&node->sightings.scratch);
}
