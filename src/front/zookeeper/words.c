/*
 * A four-letter word takes the place of a connection's first length, and gets text and a close.
 * Monitors parse that text, so its lines are exactly ZooKeeper's.
 */
#include <inttypes.h>

#include "base/endian.h"
#include "base/level.h"
#include "base/units.h"
#include "config/address.h"
#include "front/zookeeper/client.h"
#include "gateway/session/foreign.h"
#include "znode/znode.h"

#define WORD_BYTES 4u
/* Some monitors need the date. It is fixed, so that builds are reproducible. */
#define VERSION "3.8.0-dougong, built on 2022-02-25 00:00 UTC"

struct facts {
    const struct zk_port *port;
    const struct session *asker;
    struct znode_summary tree;
};

struct zk_word {
    const char *name;
    const char *text; /* starts the answer; NULL if the word is refused */
    void (*write)(const struct facts *f, struct buf *out);
    bool reads_tree; /* That also proves that the node can serve. */
};

/* ---- answers --------------------------------------------------------------------------------- */

static const char *mode(const struct zk_port *port)
{
    return router_leader_of(port->server->router, ZK_GROUP) == port->node ? "leader" : "follower";
}

static uint64_t received(const struct stats *stats)
{
    return stats->zookeeper_reads + stats->zookeeper_writes + stats->zookeeper_pings;
}

static uint64_t node_count(const struct facts *f)
{
    return f->tree.nodes > 0 ? f->tree.nodes : ZNODE_BUILT_IN;
}

static double mean_ms(const struct zk_latency *l)
{
    return l->count > 0 ? (double)l->sum_us / (double)l->count / MS_US : 0;
}

static void write_totals(const struct facts *f, struct buf *out)
{
    const struct zk_port *port = f->port;
    const struct zk_latency *l = &port->latency;
    buf_printf(out,
               "Latency min/avg/max: %" PRIu64 "/%.4f/%" PRIu64 "\n",
               l->min_us / MS_US,
               mean_ms(l),
               l->max_us / MS_US);
    buf_printf(out, "Received: %" PRIu64 "\n", received(port->server->stats));
    buf_printf(out, "Sent: %" PRIu64 "\n", port->server->stats->zookeeper_sent);
    buf_printf(out, "Connections: %" PRIu64 "\n", port->connections);
    buf_printf(out, "Outstanding: %" PRIu64 "\n", port->outstanding);
    buf_printf(out, "Zxid: 0x%" PRIx64 "\n", f->tree.zxid);
    buf_printf(out, "Mode: %s\n", mode(port));
    buf_printf(out, "Node count: %" PRIu64 "\n", node_count(f));
}

/* A word has no login, so addresses are shown only where a client needs none. */
static void write_clients(const struct facts *f, bool has_sessions, struct buf *out)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (!session_is_stranger(f->asker) && omap_next(&f->port->attached, &at, &item)) {
        const struct zk_client *z = omap_pointer_of(&item);
        const struct session *session = &z->connection->session;
        buf_printf(out,
                   " /%s[1](queued=%" PRIu64 ",recved=%" PRIu64 ",sent=%" PRIu64,
                   session->client.peer,
                   session->request_count,
                   z->received,
                   z->received - session->request_count + z->events);
        if (has_sessions) {
            buf_printf(out,
                       ",sid=0x%" PRIx64 ",to=%" PRIu32 ",lzxid=0x%" PRIx64,
                       z->id,
                       z->timeout_ms,
                       z->zxid);
        }
        buf_append_text(out, ")\n");
    }
    buf_append_text(out, "\n");
}

static void write_stat(const struct facts *f, struct buf *out)
{
    write_clients(f, false, out);
    write_totals(f, out);
}

static void write_cons(const struct facts *f, struct buf *out)
{
    write_clients(f, true, out);
}

static void write_mntr(const struct facts *f, struct buf *out)
{
    const struct zk_port *port = f->port;
    const struct server *s = port->server;
    const struct {
        const char *name;
        uint64_t value;
    } rows[] = {
        {"min_latency", port->latency.min_us / MS_US},
        {"max_latency", port->latency.max_us / MS_US},
        {"packets_received", received(s->stats)},
        {"packets_sent", s->stats->zookeeper_sent},
        {"num_alive_connections", port->connections},
        {"outstanding_requests", port->outstanding},
        {"znode_count", node_count(f)},
        {"watch_count", watches_count(port->watches).watches},
        {"ephemerals_count", f->tree.ephemerals},
        {"approximate_data_size", f->tree.bytes},
        {"uptime", (env_now_us(s->env) - s->started_us) / MS_US},
    };
    buf_printf(out, "zk_server_state\t%s\n", mode(port));
    buf_printf(out, "zk_avg_latency\t%.4f\n", mean_ms(&port->latency));
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        buf_printf(out, "zk_%s\t%" PRIu64 "\n", rows[i].name, rows[i].value);
    }
}

/* There is no tick, but tools expect one. ZooKeeper's shortest timeout is two of them. */
static void write_conf(const struct facts *f, struct buf *out)
{
    const struct client *asker = &f->asker->client;
    unsigned port = address_port(bytes_of_text(asker->local));
    buf_printf(out, "%s=%u\n", asker->is_tls ? "secureClientPort" : "clientPort", port);
    buf_printf(out, "tickTime=%u\nmaxClientCnxns=0\n", f->port->timeouts.min_ms / 2);
    buf_printf(out, "minSessionTimeout=%u\n", f->port->timeouts.min_ms);
    buf_printf(out, "maxSessionTimeout=%u\n", f->port->timeouts.max_ms);
    buf_printf(out, "serverId=%" PRIu32 "\n", f->port->node);
}

static void write_wchs(const struct facts *f, struct buf *out)
{
    struct watches_counts counts = watches_count(f->port->watches);
    buf_printf(out,
               "%" PRIu64 " connections watching %" PRIu64 " paths\nTotal watches:%" PRIu64 "\n",
               counts.watchers,
               counts.paths,
               counts.watches);
}

static const struct zk_word words[] = {
    {"ruok", "imok", NULL, false},
    {"envi", "Environment:\nzookeeper.version=" VERSION "\n", NULL, false},
    {"conf", "", write_conf, false},
    {"wchs", "", write_wchs, false},
    {"isro", "rw", NULL, true},
    {"srvr", "Zookeeper version: " VERSION "\n", write_totals, true},
    {"stat", "Zookeeper version: " VERSION "\nClients:\n", write_stat, true},
    {"cons", "", write_cons, true},
    {"mntr", "zk_version\t" VERSION "\n", write_mntr, true},
    {.name = "crst"},
    {.name = "dirs"},
    {.name = "dump"},
    {.name = "gtmk"},
    {.name = "hash"},
    {.name = "srst"},
    {.name = "stmk"},
    {.name = "wchc"},
    {.name = "wchp"},
};

/* ---- connections ----------------------------------------------------------------------------- */

const struct zk_word *zk_word_find(struct bytes input)
{
    for (size_t i = 0; input.size >= WORD_BYTES && i < COUNT_OF(words); i++) {
        if (memcmp(input.data, words[i].name, WORD_BYTES) == 0) {
            return &words[i];
        }
    }
    return NULL;
}

void zk_word_begin(struct zk_client *z)
{
    struct session *session = &z->connection->session;
    enum admission admission =
        z->word->reads_tree ? session_await_cluster(session, LEVEL_ZOOKEEPER) : ADMISSION_REFUSED;
    if (admission == ADMISSION_WAITS) {
        return;
    }
    session->client.must_close = true;
    if (admission == ADMISSION_REFUSED) {
        zk_word_end(z, bytes_of(NULL, 0));
        return;
    }
    uint8_t request[sizeof(int32_t)];
    put_u32_be(request, ZK_SUMMARY);
    session_assume_user(session, z->port->user);
    zk_submit(z,
              0,
              &(struct zk_order){.verb = ZK_VERB_READ, .body = bytes_of(request, sizeof request)});
}

void zk_word_end(struct zk_client *z, struct bytes summary)
{
    const struct zk_word *word = z->word;
    struct facts f = {.port = z->port, .asker = &z->connection->session};
    struct buf *out = &z->port->scratch;
    if (word->text == NULL) {
        buf_printf(out, "%s is not executed because it is not in the whitelist.\n", word->name);
    } else if (word->reads_tree &&
               (!znode_summary_decode(summary, &f.tree) || f.tree.import != 0)) {
        buf_append_text(out,
                        word->write == NULL
                            ? "null"
                            : "This ZooKeeper instance is not currently serving requests\n");
    } else {
        buf_append_text(out, word->text);
        if (word->write != NULL) {
            word->write(&f, out);
        }
    }
    output_take(&z->connection->output, out);
}
