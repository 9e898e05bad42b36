/*
 * `dump` lists the cluster's sessions and their ephemerals. A read has to name its rows in advance
 * (STEP-3), so one read gets the sessions, and then one for each session gets its paths.
 */
#include "base/level.h"
#include "base/mem.h"
#include "ports/front/zookeeper/words.h"

#define SESSION_BYTES (sizeof(int64_t) + sizeof(int32_t))
#define READS_AT_ONCE 64u

struct zk_dump {
    struct buf sessions; /* the reply to ZK_SESSIONS */
    struct buf paths;    /* as text */
    size_t asked;        /* These three count sessions. */
    size_t answered;
    size_t owners;
    bool has_sessions;
};

static size_t count_sessions(const struct zk_dump *d)
{
    return d->sessions.size / SESSION_BYTES;
}

static uint64_t session_at(const struct zk_dump *d, size_t place)
{
    return get_u64_be(d->sessions.data + place * SESSION_BYTES);
}

bool zk_dump_begin(struct zk_client *z)
{
    if (z->port->server->level < LEVEL_ENSEMBLE) {
        return false;
    }
    z->dump = mem_alloc_zero(sizeof *z->dump);
    buf_init(&z->dump->sessions, BUF_UNBOUNDED);
    buf_init(&z->dump->paths, BUF_UNBOUNDED);
    zk_word_ask(z, ZK_SESSIONS, 0);
    return true;
}

void zk_dump_destroy(struct zk_dump *d)
{
    if (d != NULL) {
        buf_deinit(&d->sessions);
        buf_deinit(&d->paths);
        mem_free(d);
    }
}

uint64_t zk_dump_memory(const struct zk_dump *d)
{
    return d != NULL ? d->sessions.capacity + d->paths.capacity : 0;
}

/* Returns false if they do not all fit. */
static bool take_paths(struct zk_dump *d, struct decoder paths)
{
    uint32_t left = jute_count(&paths);
    if (left > 0) {
        d->owners++;
        buf_printf(&d->paths, "0x%" PRIx64 ":\n", session_at(d, d->answered));
    }
    for (; left > 0 && d->paths.size < LIMIT_ZOOKEEPER_LISTING_BYTES; left--) {
        zk_write_path("\t", jute_bytes(&paths), &d->paths);
    }
    d->answered += left == 0 ? 1 : 0;
    return left == 0;
}

bool zk_dump_take(struct zk_client *z, const struct zk_answer *answer)
{
    struct zk_dump *d = z->dump;
    if (answer->verdict != ZK_VERDICT_DONE || answer->error != ZK_OK ||
        z->connection->session.pipeline.is_dropped) {
        return false;
    }
    if (!d->has_sessions) {
        d->has_sessions = true;
        buf_append_bytes(&d->sessions, answer->body);
    } else if (!take_paths(d, decoder_of(answer->body))) {
        return false;
    }
    while (d->asked < count_sessions(d) && d->asked - d->answered < READS_AT_ONCE) {
        zk_word_ask(z, ZK_GET_EPHEMERALS, session_at(d, d->asked++));
    }
    return d->answered < d->asked;
}

static void write_sessions(const struct zk_dump *d, struct buf *out)
{
    buf_printf(out, "Global Sessions(%zu):\n", count_sessions(d));
    for (struct decoder all = decoder_of(buf_bytes(&d->sessions));
         all.rest.size >= SESSION_BYTES;) {
        uint64_t id = (uint64_t)jute_i64(&all);
        uint32_t timeout_ms = (uint32_t)jute_i32(&all) - ZK_LEASE_SLACK_MS;
        buf_printf(out, "0x%" PRIx64 "\t%" PRIu32 "ms\n", id, timeout_ms);
    }
    buf_printf(out, "ephemeral nodes dump:\nSessions with Ephemerals (%zu):\n", d->owners);
    buf_append_bytes(out, buf_bytes(&d->paths));
}

void zk_write_dump(const struct zk_facts *f, struct buf *out)
{
    const struct zk_dump *d = f->asker->dump;
    bool has_sessions = d != NULL && d->has_sessions;
    if (has_sessions) {
        write_sessions(d, out);
    }
    if (!has_sessions || d->answered < count_sessions(d)) {
        buf_append_text(out, ZK_LISTING_CUT);
    }
    buf_append_text(out, "Connections dump:\n");
    omap_each(item, &f->port->attached) {
        const struct zk_client *z = omap_pointer_of(&item);
        buf_printf(out,
                   "\tip: /%s sessionId: 0x%" PRIx64 "\n",
                   z->connection->session.client.peer,
                   z->id);
    }
}
