/*
 * A download fetches a backup's chunks before its tool pulls them, so that no round trip lies
 * between two chunks, or between two groups (BACKUP-11).
 *
 *   tool                 gateway                         a node with the frozen group
 *   PULL 0, sections --> BACKUP_KEEP, id             --> (asked of all, unless the gateway has it)
 *   PULL 1, 2, 3 ...                                 <-- yes, id
 *                        SECTION, id + 1, request    -->
 *                                                    <-- chunks, as id + 1, id + 2 ...
 *                    <-- the oldest chunk
 *                        SECTION_TAKEN, id + 1, bytes --> sends more, up to a window
 *
 * A few sections are fetched at once. After any failure the pulls are answered with null, and the
 * tool begins a new download at its own position, on any node.
 */
#include "base/mem.h"
#include "base/units.h"
#include "gateway/backups/internal.h"
#include "shard/snapshot/cuts.h"
#include "shard/snapshot/flow.h"

/* A section's first chunk takes two round trips, which the sections before it have to cover. */
#define SECTIONS_OPEN 4u
/* A node that has not said by then that it has a group counts as lacking it. */
#define SEARCH_MS 500u
#define SEARCH_TRIPS 4u
/* All nodes hear this often that the backup goes on, and a waiting pull looks for a failure. */
#define KEEP_MS 250u

enum section_state {
    SECTION_NONE,
    SECTION_SEARCHING,
    SECTION_ARRIVING,
    SECTION_COMPLETE,
    SECTION_FAILED, /* The chunks that have arrived are still good. */
};

struct chunk {
    struct list link;
    size_t size;
    uint8_t data[];
};

struct section {
    enum section_state state;
    struct bytes request; /* in download.requests */
    uint32_t node;        /* that sends it; 0 for this one */
    uint32_t awaited;     /* nodes that have not answered the search */
    uint64_t connection;  /* to that node */
    uint64_t first_id;    /* of its first chunk */
    uint64_t next_id;     /* Only an answer with this id counts, so no gap goes unnoticed. */
    struct list chunks;
    uint64_t held_bytes; /* in `chunks` */
    uint64_t taken_bytes;
};

struct download {
    struct list link; /* in gateway_backups.downloads, the most recently pulled last */
    struct gateway_backups *backups;
    struct cut_pull next; /* the pull that is due, without sections */
    struct buf requests;
    struct decoder unopened;
    struct section sections[SECTIONS_OPEN]; /* a ring */
    unsigned current;
    struct routine *waiter; /* It sleeps, or this is NULL. */
    uint64_t arrived_us;    /* of the latest chunk of any section */
    uint64_t kept_us;
    struct env_timer silence;
};

/* ---- sections -------------------------------------------------------------------------------- */

static void fetch(struct gateway_backups *g, struct section *s, uint32_t node)
{
    s->node = node;
    s->connection = g->routines->channel.links[node].connection;
    s->first_id = ++s->next_id;
    bool is_asked = question_send(g->routines, node, QUESTION_SECTION, s->first_id, s->request);
    s->state = is_asked ? SECTION_ARRIVING : SECTION_FAILED;
}

/* A request begins with the name of its frozen group, which is all that the nodes read of it. */
static uint32_t ask_to_keep(struct gateway_backups *g, const struct section *s, uint64_t id)
{
    uint32_t asked = 0;
    for (uint32_t node = 1; node <= g->routines->channel.last; node++) {
        asked += question_send(g->routines,
                               node,
                               QUESTION_BACKUP_KEEP,
                               id,
                               bytes_of(s->request.data, CUT_NAME_BYTES));
    }
    return asked;
}

static void open_next(struct download *d, struct section *s)
{
    struct gateway_backups *g = d->backups;
    *s = (struct section){.request = decode_sized(&d->unopened)};
    list_init(&s->chunks);
    if (s->request.size == 0) {
        return;
    }
    s->next_id = env_random(g->routines->env) >> 1 | 1;
    if (backups_keep(g, s->request)) {
        fetch(g, s, 0);
        return;
    }
    s->awaited = ask_to_keep(g, s, s->next_id);
    s->state = s->awaited > 0 ? SECTION_SEARCHING : SECTION_FAILED;
}

static void acknowledge(struct gateway_backups *g, const struct section *s, uint64_t bytes)
{
    uint8_t encoded[sizeof bytes];
    put_u64_le(encoded, bytes);
    struct bytes about = bytes_of(encoded, sizeof encoded);
    if (s->state == SECTION_ARRIVING && !g->routines->is_stopped) {
        (void)question_send(g->routines, s->node, QUESTION_SECTION_TAKEN, s->first_id, about);
    }
}

static void hold(struct section *s, struct bytes text)
{
    struct decoder d = decoder_of(text);
    struct cut_reply reply = cut_reply_decode(&d);
    if (d.has_failed || s->held_bytes >= COPY_WINDOW_BYTES_MAX) {
        s->state = SECTION_FAILED;
        return;
    }
    struct chunk *chunk = mem_alloc(sizeof *chunk + text.size);
    chunk->size = bytes_copy(chunk->data, text).size;
    list_append(&s->chunks, &chunk->link);
    s->held_bytes += text.size;
    s->next_id++;
    if (cut_reply_is_last(&reply)) {
        s->state = SECTION_COMPLETE;
    }
}

static void take_answer(struct download *d,
                        struct section *s,
                        uint32_t node,
                        bool is_yes,
                        struct bytes text)
{
    if (s->state == SECTION_ARRIVING && node == s->node) {
        d->arrived_us = env_now_us(d->backups->routines->env);
        hold(s, text);
    } else if (s->state == SECTION_SEARCHING && is_yes) {
        reached("backup: a section comes from another node");
        fetch(d->backups, s, node);
    } else if (s->state == SECTION_SEARCHING && --s->awaited == 0) {
        s->state = SECTION_FAILED;
    }
    if (d->waiter != NULL) {
        routine_wake(d->waiter);
    }
}

void downloads_answered(void *state, uint32_t node, uint64_t id, bool is_yes, struct bytes text)
{
    struct gateway_backups *g = state;
    list_each(link, &g->downloads) {
        struct download *d = container_of(link, struct download, link);
        for (struct section *s = d->sections; s < d->sections + SECTIONS_OPEN; s++) {
            if (s->state != SECTION_NONE && id == s->next_id) {
                take_answer(d, s, node, is_yes, text);
                return;
            }
        }
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

/* A waiter finds out by itself that its download has gone. */
static void destroy(struct download *d)
{
    for (struct section *s = d->sections; s < d->sections + SECTIONS_OPEN; s++) {
        acknowledge(d->backups, s, CUTS_CANCEL);
        list_drain(link, &s->chunks) {
            mem_free(container_of(link, struct chunk, link));
        }
    }
    if (!d->backups->routines->is_stopped) {
        env_timer_stop(d->backups->routines->env, &d->silence);
    }
    list_remove(&d->link);
    buf_deinit(&d->requests);
    mem_free(d);
}

static void on_silence(struct env_timer *timer)
{
    destroy(container_of(timer, struct download, silence));
}

void downloads_end(struct gateway_backups *g, uint64_t backup)
{
    list_each_safe(link, &g->downloads) {
        struct download *d = container_of(link, struct download, link);
        if (backup == 0 || d->next.backup == backup) {
            destroy(d);
        }
    }
}

/* A pull from a connection that the tool has given up must not end the download that follows. */
static void begin(struct gateway_backups *g, const struct cut_pull *pull)
{
    unsigned others = 0;
    list_each(link, &g->downloads) {
        const struct download *d = container_of(link, struct download, link);
        if (d->next.backup == pull->backup && d->next.download >= pull->download) {
            return;
        }
        others += d->next.backup != pull->backup;
    }
    if (others == CUTS_BACKUPS_MAX) {
        destroy(container_of(g->downloads.next, struct download, link));
    } else {
        downloads_end(g, pull->backup);
    }
    struct download *d = mem_alloc_zero(sizeof *d);
    d->backups = g;
    d->next = (struct cut_pull){.backup = pull->backup, .download = pull->download};
    d->silence.cb = on_silence;
    buf_init(&d->requests, BUF_UNBOUNDED);
    buf_append_bytes(&d->requests, pull->sections);
    d->unopened = decoder_of(buf_bytes(&d->requests));
    list_append(&g->downloads, &d->link);
    for (unsigned i = 0; i < SECTIONS_OPEN; i++) {
        open_next(d, &d->sections[i]);
    }
}

/* ---- pulls ----------------------------------------------------------------------------------- */

/* Returns the download of which this is the next pull, unless another routine has that too. */
static struct download *claim(struct routine *routine, const struct cut_pull *pull)
{
    list_each(link, &backups_of(routine)->downloads) {
        struct download *d = container_of(link, struct download, link);
        if (d->next.backup == pull->backup && d->next.download == pull->download &&
            d->next.number == pull->number && (d->waiter == NULL || d->waiter == routine)) {
            d->waiter = NULL;
            return d;
        }
    }
    return NULL;
}

static void keep_alive(struct download *d, const struct section *s)
{
    struct gateway_backups *g = d->backups;
    uint64_t now_us = env_now_us(g->routines->env);
    env_timer_start(g->routines->env, &d->silence, CUTS_SILENCE_MS);
    list_remove(&d->link);
    list_append(&g->downloads, &d->link);
    if (s->state != SECTION_NONE && now_us - d->kept_us >= KEEP_MS * MS_US) {
        d->kept_us = now_us;
        (void)backups_keep(g, s->request);
        (void)ask_to_keep(g, s, 0);
    }
}

static bool is_coming(const struct download *d, const struct section *s, uint64_t since_us)
{
    struct env *env = d->backups->routines->env;
    const struct channel_link *link = &d->backups->routines->channel.links[s->node];
    if (s->state == SECTION_SEARCHING) {
        return env_now_us(env) - since_us < env_patience_ms(env, SEARCH_MS, SEARCH_TRIPS) * MS_US;
    }
    return s->state == SECTION_ARRIVING &&
           (s->node == 0 || (link->is_up && link->connection == s->connection)) &&
           env_now_us(env) - MAX(since_us, d->arrived_us) <
               backups_chunk_patience_ms(d->backups) * MS_US;
}

static void hand_out(struct download *d, struct section *s, struct buf *out)
{
    struct chunk *chunk = container_of(s->chunks.next, struct chunk, link);
    list_remove(&chunk->link);
    resp_write_bulk(out, bytes_of(chunk->data, chunk->size));
    d->next.number++;
    s->held_bytes -= chunk->size;
    s->taken_bytes += chunk->size;
    mem_free(chunk);
    acknowledge(d->backups, s, s->taken_bytes);
    if (s->state == SECTION_COMPLETE && list_is_empty(&s->chunks)) {
        open_next(d, s);
        d->current = (d->current + 1) % SECTIONS_OPEN;
    }
}

void downloads_pull(struct routine *routine, const struct cut_pull *pull)
{
    struct gateway_backups *g = backups_of(routine);
    uint64_t began_us = env_now_us(g->routines->env);
    if (pull->number == 0 && !g->routines->is_stopped) {
        begin(g, pull);
    }
    for (struct download *d; (d = claim(routine, pull)) != NULL;) {
        struct section *s = &d->sections[d->current];
        keep_alive(d, s);
        if (!list_is_empty(&s->chunks)) {
            hand_out(d, s, &routine->out);
            return;
        }
        if (!is_coming(d, s, began_us)) {
            destroy(d);
            break;
        }
        d->waiter = routine;
        if (!routine_sleep(routine, KEEP_MS)) {
            return;
        }
    }
    resp_write_null(&routine->out, routine->resp);
}
