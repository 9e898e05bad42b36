/* These words show figures and settings. What ZooKeeper has and a node lacks is left out. */
#include "base/config/address.h"
#include "ports/front/zookeeper/words.h"

static const struct {
    const char *name;
    const char *state;
} modes[] = {
    [ZK_ROLE_FOLLOWER] = {"follower", "following"},
    [ZK_ROLE_LEADER] = {"leader", "leading"},
    [ZK_ROLE_OBSERVER] = {"observer", "observing"},
};

static uint64_t node_count(const struct zk_facts *f)
{
    return f->tree.summary.nodes > 0 ? f->tree.summary.nodes : ZNODE_BUILT_IN;
}

static struct extremes latency_us(const struct zk_traffic *t)
{
    struct extremes all = t->read_us;
    extremes_merge(&all, &t->write_us);
    return all;
}

/* ZooKeeper shows -1 until it has seen a size. */
static int64_t size_of(const struct extremes *sizes, uint64_t size)
{
    return sizes->count > 0 ? (int64_t)size : -1;
}

void zk_write_srvr(const struct zk_facts *f, struct buf *out)
{
    struct zk_member m = f->ensemble->member(f->ensemble);
    struct extremes us = latency_us(&m.traffic);
    const struct extremes *orders = &f->tree.order_bytes;
    buf_printf(out,
               "Latency min/avg/max: %" PRIu64 "/%.4f/%" PRIu64 "\n",
               us.min / MS_US,
               extremes_mean(&us) / MS_US,
               us.max / MS_US);
    buf_printf(out, "Received: %" PRIu64 "\n", m.traffic.counts[ZK_COUNT_RECEIVED]);
    buf_printf(out, "Sent: %" PRIu64 "\n", m.traffic.counts[ZK_COUNT_SENT]);
    buf_printf(out, "Connections: %" PRIu64 "\n", m.traffic.counts[ZK_COUNT_CONNECTIONS]);
    buf_printf(out, "Outstanding: %" PRIu64 "\n", m.traffic.counts[ZK_COUNT_OUTSTANDING]);
    buf_printf(out, "Zxid: 0x%" PRIx64 "\n", f->tree.summary.zxid);
    buf_printf(out, "Mode: %s\n", modes[m.role].name);
    buf_printf(out, "Node count: %" PRIu64 "\n", node_count(f));
    if (m.role == ZK_ROLE_LEADER) {
        buf_printf(out,
                   "Proposal sizes last/min/max: %" PRId64 "/%" PRId64 "/%" PRId64 "\n",
                   size_of(orders, orders->last),
                   size_of(orders, orders->min),
                   size_of(orders, orders->max));
    }
}

void zk_run_srst(const struct zk_facts *f, struct buf *out)
{
    (void)out;
    zk_traffic_reset(f->port);
    f->ensemble->reset_siblings(f->ensemble);
}

/* ---- mntr ------------------------------------------------------------------------------------ */

static void put(struct buf *out, const char *name, uint64_t value)
{
    buf_printf(out, "zk_%s\t%" PRIu64 "\n", name, value);
}

static void put_sizes(struct buf *out, const char *name, const struct extremes *e)
{
    buf_printf(out, "zk_last_%s_size\t%" PRId64 "\n", name, size_of(e, e->last));
    buf_printf(out, "zk_min_%s_size\t%" PRId64 "\n", name, size_of(e, e->min));
    buf_printf(out, "zk_max_%s_size\t%" PRId64 "\n", name, size_of(e, e->max));
}

static void put_range(struct buf *out, const char *name, const struct extremes *e, uint64_t per_ms)
{
    buf_printf(out, "zk_avg_%s\t%.4f\n", name, extremes_mean(e) / (double)per_ms);
    buf_printf(out, "zk_min_%s\t%" PRIu64 "\n", name, e->min / per_ms);
    buf_printf(out, "zk_max_%s\t%" PRIu64 "\n", name, e->max / per_ms);
}

static void put_times(struct buf *out, const char *name, const struct extremes *e, uint64_t per_ms)
{
    put_range(out, name, e, per_ms);
    buf_printf(out, "zk_cnt_%s\t%" PRIu64 "\n", name, e->count);
    buf_printf(out, "zk_sum_%s\t%" PRIu64 "\n", name, e->sum / per_ms);
}

static void put_traffic(struct buf *out, const struct zk_traffic *t)
{
    struct extremes us = latency_us(t);
    put_range(out, "latency", &us, MS_US);
    put(out, "packets_received", t->counts[ZK_COUNT_RECEIVED]);
    put(out, "packets_sent", t->counts[ZK_COUNT_SENT]);
    put(out, "num_alive_connections", t->counts[ZK_COUNT_CONNECTIONS]);
    put(out, "outstanding_requests", t->counts[ZK_COUNT_OUTSTANDING]);
    put(out, "bytes_received_count", t->counts[ZK_COUNT_RECEIVED_BYTES]);
    put(out, "response_bytes", t->reply_bytes.sum);
    put(out, "connection_request_count", t->counts[ZK_COUNT_HANDSHAKES]);
    put(out, "connection_drop_count", t->counts[ZK_COUNT_DROPPED]);
    put(out, "connection_rejected", t->counts[ZK_COUNT_REJECTED]);
    put(out, "cnxn_closed_without_zk_server_running", t->counts[ZK_COUNT_UNSERVED]);
    put(out, "auth_failed_count", t->counts[ZK_COUNT_AUTH_FAILED]);
    put_sizes(out, "client_response", &t->reply_bytes);
    put_times(out, "readlatency", &t->read_us, MS_US);
    put_times(out, "updatelatency", &t->write_us, MS_US);
}

static void put_machine(struct buf *out, const struct zk_facts *f)
{
    const struct server *s = f->port->server;
    const struct stat_stage *syncs = &s->stats->stage_log;
    struct zk_machine machine = f->ensemble->machine(f->ensemble);
    put(out, "uptime", (env_now_us(s->env) - s->started_us) / MS_US);
    if (machine.open_files > 0) {
        put(out, "open_file_descriptor_count", machine.open_files);
        put(out, "max_file_descriptor_count", machine.files_max);
    }
    buf_printf(out,
               "zk_avg_fsynctime\t%.4f\n",
               (double)syncs->sum_us / (double)MAX(syncs->count, 1) / MS_US);
    put(out, "max_fsynctime", syncs->max_us / MS_US);
    put(out, "cnt_fsynctime", syncs->count);
    put(out, "sum_fsynctime", syncs->sum_us / MS_US);
}

/* ZooKeeper 3.6 has renamed `followers` to `learners`, and many monitors know only one of them. */
static void put_leader(struct buf *out, const struct zk_facts *f, const struct zk_member *m)
{
    put(out, "learners", m->learners);
    put(out, "followers", m->learners);
    put(out, "synced_followers", m->synced_followers);
    put(out, "synced_non_voting_followers", m->synced_without_vote);
    put(out, "synced_observers", m->synced_observers);
    put(out, "pending_syncs", 0); /* A `sync` is a read here, which no leader queues. */
    put(out, "leader_uptime", m->leader_age_ms);
    put(out, "proposal_count", f->tree.order_bytes.count);
    put(out, "commit_count", f->tree.order_bytes.count);
    put_sizes(out, "proposal", &f->tree.order_bytes);
}

void zk_write_mntr(const struct zk_facts *f, struct buf *out)
{
    struct zk_member m = f->ensemble->member(f->ensemble);
    buf_printf(out, "zk_server_state\t%s\n", modes[m.role].name);
    buf_printf(out, "zk_peer_state\t%s - broadcast\n", modes[m.role].state);
    put_traffic(out, &m.traffic);
    put(out, "znode_count", node_count(f));
    put(out, "watch_count", m.traffic.counts[ZK_COUNT_WATCHES]);
    put(out, "ephemerals_count", f->tree.summary.ephemerals);
    put(out, "approximate_data_size", f->tree.summary.bytes);
    if (f->tree.has_counts) {
        put(out, "global_sessions", f->tree.sessions);
    }
    put(out, "local_sessions", 0);
    put(out, "quorum_size", m.voters);
    put(out, "looking_count", m.leaderless_ms.count);
    put_times(out, "unavailable_time", &m.leaderless_ms, 1);
    put_machine(out, f);
    if (m.role == ZK_ROLE_LEADER) {
        put_leader(out, f, &m);
    }
}

/* ---- settings -------------------------------------------------------------------------------- */

static int port_of(const struct zk_facts *f, bool is_tls)
{
    const struct client *asker = &f->asker->connection->session.client;
    const char *first = f->port->listen->at[is_tls ? LISTEN_ZOOKEEPER_TLS : LISTEN_ZOOKEEPER][0];
    if (first == NULL) {
        return -1;
    }
    return (int)address_port(bytes_of_text(asker->is_tls == is_tls ? asker->local : first));
}

/* There is no tick, but tools expect one. ZooKeeper's shortest timeout is two of them. */
void zk_write_conf(const struct zk_facts *f, struct buf *out)
{
    struct zk_member m = f->ensemble->member(f->ensemble);
    struct zk_machine machine = f->ensemble->machine(f->ensemble);
    buf_printf(out, "clientPort=%d\nsecureClientPort=%d\n", port_of(f, false), port_of(f, true));
    if (f->is_trusted) {
        buf_printf(out, "dataDir=%s\ndataLogDir=%s\n", machine.store_dir, machine.log_dir);
    }
    buf_printf(out, "dataDirSize=%" PRIu64 "\n", machine.store_bytes);
    buf_printf(out, "dataLogSize=%" PRIu64 "\n", machine.log_bytes);
    buf_printf(out, "tickTime=%u\nmaxClientCnxns=0\n", f->port->timeouts.min_ms / 2);
    buf_printf(out, "minSessionTimeout=%u\n", f->port->timeouts.min_ms);
    buf_printf(out, "maxSessionTimeout=%u\n", f->port->timeouts.max_ms);
    buf_printf(out, "serverId=%" PRIu32 "\npeerType=%d\n", m.id, m.role == ZK_ROLE_OBSERVER);
    if (f->is_trusted) {
        f->ensemble->write_members(f->ensemble, out);
    }
}

void zk_write_envi(const struct zk_facts *f, struct buf *out)
{
    if (f->is_trusted) {
        f->ensemble->write_system(f->ensemble, out);
    }
}

void zk_write_dirs(const struct zk_facts *f, struct buf *out)
{
    struct zk_machine machine = f->ensemble->machine(f->ensemble);
    buf_printf(out, "datadir_size: %" PRIu64 "\n", machine.store_bytes);
    buf_printf(out, "logdir_size: %" PRIu64 "\n", machine.log_bytes);
}

void zk_write_wchs(const struct zk_facts *f, struct buf *out)
{
    struct watches_counts counts = watches_count(f->port->watches);
    buf_printf(out,
               "%" PRIu64 " connections watching %" PRIu64 " paths\nTotal watches:%" PRIu64 "\n",
               counts.watchers,
               counts.paths,
               counts.watches);
}
