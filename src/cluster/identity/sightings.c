/*
 * This file keeps the sightings of other nodes (cluster/identity/lineage.h) up to date and durable
 * (COPY-2).
 *
 *   what is new               it is sent                          the receiver logs it
 *   this node's start         first on each connection            at once
 *   a batch of this node      with the next message, or a tick    with the next batch, or a tick
 *   another node's start      to all, at once                     at once
 *   the end of a connection   its last sighting, to all           with the next batch, or a tick
 *
 * Only neighbours get the last three by themselves; other nodes get them with the next status.
 *
 * So a busy cluster pays no extra packet or sync for them. A new connection also gets all
 * sightings, and so a node that has caught up knows as much as the one that has filled it.
 */
#include "base/assert.h"
#include "base/codec.h"
#include "cluster/internal.h"

static struct sighting own_sighting(const struct cluster *c)
{
    return (struct sighting){
        .replica_epoch = c->identity.replica_epoch,
        .start_number = c->identity.start_number,
        .stamp = cluster_stamp(c),
        .batch = log_batch_reached(c->log),
    };
}

static const struct sighting *first_hand(const struct cluster *c, uint32_t number)
{
    return &c->presences[number - 1].sightings[SIGHTING_FIRST_HAND];
}

struct sighting cluster_sighting(const struct cluster *c, uint32_t number)
{
    return number == c->identity.number ? own_sighting(c) : *first_hand(c, number);
}

/* ---- sending --------------------------------------------------------------------------------- */

void cluster_lineage_send(struct cluster *c,
                          uint32_t number,
                          enum lineage_message type,
                          struct bytes sightings)
{
    const uint8_t head[LINEAGE_MESSAGE_HEAD_BYTES] = {MESSAGE_LINEAGE, (uint8_t)type};
    struct bytes parts[] = {bytes_of(head, sizeof head), sightings};
    if (sightings.size > 0 && c->options.level_newest >= LEVEL_LINEAGE &&
        peers_level(c->peers, number) >= LEVEL_LINEAGE &&
        !peers_send(c->peers, number, PEER_URGENT, parts, 2)) {
        reached("node: sightings dropped"); /* Later ones supersede them. */
    }
}

static struct buf *begin_list(struct cluster *c)
{
    buf_clear(&c->sightings.scratch, SIGHTINGS_BYTES_MAX);
    return &c->sightings.scratch;
}

static struct bytes list_known(struct cluster *c, enum sighting_source source, bool is_all)
{
    struct buf *list = begin_list(c);
    for (uint32_t n = 1; n <= c->sightings.last; n++) {
        const struct presence *p = &c->presences[n - 1];
        if (p->sightings[source].start_number > 0 && (is_all || p->is_unlogged[source])) {
            sighting_append(list, n, &p->sightings[source]);
        }
    }
    return buf_bytes(list);
}

static void tell_news(struct cluster *c, uint32_t number)
{
    struct presence *p = &c->presences[number - 1];
    if (p->news_told == c->sightings.news || !peers_is_connected(c->peers, number)) {
        return;
    }
    struct buf *list = begin_list(c);
    for (uint32_t n = 1; n <= c->sightings.last; n++) {
        if (n != number && c->presences[n - 1].news_at > p->news_told) {
            sighting_append(list, n, first_hand(c, n));
        }
    }
    p->news_told = c->sightings.news;
    cluster_lineage_send(c, number, LINEAGE_MESSAGE_SIGHTINGS, buf_bytes(list));
}

static void pass_on(struct cluster *c, uint32_t subject)
{
    c->presences[subject - 1].news_at = ++c->sightings.news;
    for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
        if (cluster_is_neighbour(c, n)) {
            tell_news(c, n);
        }
    }
}

/* Below LEVEL_LINEAGE the directory would forget this start, so nobody may remember it. */
static void tell(struct cluster *c, uint32_t number)
{
    struct presence *p = &c->presences[number - 1];
    struct sighting own = own_sighting(c);
    if (c->identity.level < LEVEL_LINEAGE || p->batch_untold > own.batch) {
        return;
    }
    p->batch_untold = own.batch + 1;
    struct buf *list = begin_list(c);
    sighting_append(list, c->identity.number, &own);
    cluster_lineage_send(c, number, LINEAGE_MESSAGE_SIGHTINGS, buf_bytes(list));
}

static void tell_along(void *ctx, uint32_t number)
{
    struct cluster *c = ctx;
    if (peers_queued_bytes(c->peers, number, PEER_LOG) > 0 ||
        peers_queued_bytes(c->peers, number, PEER_URGENT) > 0) {
        tell(c, number);
        tell_news(c, number);
    }
}

void cluster_sightings_tell(struct cluster *c)
{
    peers_each_sending(c->peers, tell_along, c);
}

void cluster_sightings_connected(struct cluster *c, uint32_t number)
{
    c->presences[number - 1].batch_untold = 0;
    c->presences[number - 1].news_told = c->sightings.news;
    tell(c, number);
    for (enum sighting_source source = 0; source < SIGHTING_SOURCE_COUNT; source++) {
        cluster_lineage_send(c, number, LINEAGE_MESSAGE_SIGHTINGS, list_known(c, source, true));
    }
}

void cluster_sightings_disconnected(struct cluster *c, uint32_t number)
{
    if (first_hand(c, number)->start_number > 0) {
        c->sightings.is_due = c->sightings.has_unlogged;
        pass_on(c, number);
    }
}

/* ---- learning -------------------------------------------------------------------------------- */

static void set_sighting(struct cluster *c,
                         uint32_t number,
                         enum sighting_source source,
                         const struct sighting *s)
{
    c->presences[number - 1].sightings[source] = *s;
    c->sightings.last = MAX(c->sightings.last, number);
}

static void record(struct cluster *c,
                   uint32_t number,
                   enum sighting_source source,
                   const struct sighting *s)
{
    struct presence *p = &c->presences[number - 1];
    c->sightings.is_due = c->sightings.is_due || s->stamp != p->sightings[source].stamp;
    c->sightings.has_unlogged = true;
    p->is_unlogged[source] = true;
    set_sighting(c, number, source, s);
}

/*
 * Hearsay counts against a connected process only if it is of an earlier time. A later start is of
 * a twin, or of a successor that this node will hear itself (COPY-5).
 */
static void learn_by_hearsay(struct cluster *c, uint32_t number, const struct sighting *s)
{
    const struct peer_hello *hello = peers_hello(c->peers, number);
    struct lineage_note note;
    if (hello == NULL) {
        if (sighting_is_later(s, &c->presences[number - 1].sightings[SIGHTING_HEARSAY])) {
            record(c, number, SIGHTING_HEARSAY, s);
        }
    } else if (cluster_note_of(hello, &note) && s->stamp < lineage_newest(&note.lineage)->stamp &&
               !lineage_contains(&note.lineage, note.replica_epoch, s)) {
        reached("node: a connected node is found outdated by hearsay");
        record(c, number, SIGHTING_HEARSAY, s);
        peers_drop(c->peers, number);
    }
}

/* A node that is connected has been judged, so its start descends from all that was known of it. */
static void learn(struct cluster *c, uint32_t from, uint32_t number, const struct sighting *s)
{
    const struct sighting *known = first_hand(c, number);
    if (s->stamp == known->stamp) {
        if (s->batch > known->batch) {
            record(c, number, SIGHTING_FIRST_HAND, s);
        }
    } else if (from == number) {
        record(c, number, SIGHTING_FIRST_HAND, s);
        pass_on(c, number);
    } else {
        learn_by_hearsay(c, number, s);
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

enum status cluster_sightings_receive(struct cluster *c, uint32_t from, struct bytes message)
{
    struct decoder d = decoder_of(message);
    decoder_require(&d, decode_u8(&d) == MESSAGE_LINEAGE);
    uint8_t type = decode_u8(&d);
    struct bytes list = decode_rest(&d);
    if (list.size == 0 || !is_list(list) || type < LINEAGE_MESSAGE_SIGHTINGS ||
        type > LINEAGE_MESSAGE_ALIVE) {
        return STATUS_MALFORMED;
    }
    for (size_t at = 0; at < list.size; at += SIGHTING_BYTES) {
        struct sighting s;
        uint32_t number = sighting_decode(list.data + at, &s);
        if (type == LINEAGE_MESSAGE_CLAIMED) {
            cluster_copies_claimed(c, from, &s);
        } else if (type == LINEAGE_MESSAGE_ALIVE) {
            cluster_copies_alive(c, from, &s);
        } else if (number != c->identity.number) {
            learn(c, from, number, &s);
        }
    }
    return STATUS_OK;
}

/* ---- the log --------------------------------------------------------------------------------- */

enum status cluster_sightings_replay(struct cluster *c,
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
        set_sighting(c, number, (enum sighting_source)record->index, &s);
    }
    return STATUS_OK;
}

static void append_to_log(struct cluster *c, bool is_all)
{
    if (log_level(c->log) < LEVEL_LINEAGE) {
        return;
    }
    for (enum sighting_source source = 0; source < SIGHTING_SOURCE_COUNT; source++) {
        struct log_record record = {.kind = LOG_KIND_SIGHTINGS, .index = source};
        struct bytes list = list_known(c, source, is_all);
        if (list.size > 0) {
            (void)log_append(c->log, &record, list);
        }
        for (uint32_t n = 1; n <= c->sightings.last; n++) {
            c->presences[n - 1].is_unlogged[source] = false;
        }
    }
    c->sightings.has_unlogged = false;
    c->sightings.is_due = false;
}

/* A full disk keeps its space for deletions, so it takes sightings only along with other records.
 */
static bool is_worth_a_batch(const struct cluster *c)
{
    return c->sightings.is_due && !disk_is_full(c->disk);
}

void cluster_sightings_flush(struct cluster *c)
{
    if (c->sightings.has_unlogged && c->state < NODE_STATE_CLOSING && log_writing_us(c->log) == 0 &&
        !log_is_full(c->log) && (log_is_gathering(c->log) || is_worth_a_batch(c))) {
        append_to_log(c, false);
    }
}

/* Only the records of groups let old segments go, so a node without any logs little. */
static bool has_replicas(const struct cluster *c)
{
    for (uint32_t g = 0; g < c->group_count; g++) {
        if (c->groups[g].replica != NULL) {
            return true;
        }
    }
    return false;
}

void cluster_sightings_repeat(struct cluster *c)
{
    if (has_replicas(c)) {
        append_to_log(c, true);
    }
}

void cluster_sightings_tick(struct cluster *c)
{
    for (uint32_t n = 1; n <= peers_last(c->peers); n++) {
        if (cluster_is_neighbour(c, n) || cluster_is_stopping(c)) {
            tell(c, n);
            tell_news(c, n);
        }
    }
    if (c->sightings.has_unlogged && has_replicas(c)) {
        c->sightings.is_due = true;
    }
}

void cluster_sightings_stop(struct cluster *c)
{
    cluster_sightings_tick(c);
    if (is_worth_a_batch(c)) {
        append_to_log(c, false);
    }
}
