/*
 * This file exchanges what the four-letter words show of other nodes. The reports of src/cluster
 * would come a second late, in which two members could both claim to lead. A cluster without the
 * port sends nothing.
 */
#include "node/zookeeper/ensemble.h"

#include "base/mem.h"
#include "node/report/readings.h"

/* These numbers are sent. */
enum news {
    NEWS_PORT = 1,
    NEWS_TREE = 2,
    NEWS_TRAFFIC = 3,
    NEWS_RESET = 4,
};

static uint32_t self(const struct ensemble *e)
{
    return e->node->cluster.identity.number;
}

static bool has_port(const struct ensemble *e)
{
    return !e->lacks_port[self(e)];
}

/* ---- sending --------------------------------------------------------------------------------- */

static bool tell(struct ensemble *e, uint32_t node, enum news news, struct bytes body)
{
    const uint8_t head[] = {MESSAGE_ENSEMBLE, (uint8_t)news};
    return channel_send(&e->channel, node, bytes_of(head, sizeof head), body);
}

static void greet(struct ensemble *e, uint32_t node)
{
    if (has_port(e) && e->channel.links[node].has_gap &&
        tell(e, node, NEWS_PORT, bytes_of_text(""))) {
        channel_set_gap(&e->channel, node, false);
    }
}

static void tell_siblings(struct ensemble *e, enum news news, struct bytes body)
{
    for (uint32_t n = 1; e->node->options.siblings != NULL && n <= e->channel.last; n++) {
        if (ensemble_is_same_server(e->node->cluster.map, n, self(e))) {
            (void)tell(e, n, news, body);
        }
    }
}

static bool leads(const struct ensemble *e)
{
    const struct replica *replica = e->node->groups[ZK_GROUP].replica;
    return e->node->cluster.has_started_groups && replica != NULL && replica_is_leader(replica);
}

/* The store takes no more reads while it closes. */
static void update_tree(struct ensemble *e)
{
    if (e->node->cluster.state == NODE_STATE_RUNNING) {
        tree_figures_update(&e->own_tree, e->node->groups[ZK_GROUP].shard);
    }
}

static void tell_tree(struct ensemble *e)
{
    struct buf body = buf_empty(KIB);
    update_tree(e);
    tree_figures_append(&body, &e->own_tree);
    for (uint32_t n = 1; n <= e->channel.last; n++) {
        if (!e->lacks_port[n]) {
            (void)tell(e, n, NEWS_TREE, buf_bytes(&body));
        }
    }
    buf_deinit(&body);
}

static void tell_traffic(struct ensemble *e)
{
    struct buf body = buf_empty(KIB);
    struct zk_traffic traffic = zk_traffic_of(e->node->front.zookeeper);
    zk_traffic_append(&body, &traffic);
    tell_siblings(e, NEWS_TRAFFIC, buf_bytes(&body));
    buf_deinit(&body);
}

static void on_tick(struct env_timer *timer)
{
    struct ensemble *e = container_of(timer, struct ensemble, timer);
    env_timer_start(e->node->env, timer, ENSEMBLE_TICK_MS);
    if (leads(e)) {
        tell_tree(e);
    } else {
        e->own_tree = (struct tree_figures){0};
    }
    if (has_port(e)) {
        for (uint32_t n = 1; n <= e->channel.last; n++) {
            greet(e, n);
        }
        tell_traffic(e);
        ensemble_contact_tick(e);
        zk_port_tick(e->node->front.zookeeper);
    }
}

/* ---- receiving ------------------------------------------------------------------------------- */

static void forget_traffic(struct ensemble *e)
{
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        mem_free(e->traffic[n]);
        e->traffic[n] = NULL;
    }
}

static void on_connected(struct channel *channel, uint32_t node)
{
    struct ensemble *e = container_of(channel, struct ensemble, channel);
    e->lacks_port[node] = channel_is_up(channel, node);
    greet(e, node);
}

static void on_disconnected(struct channel *channel, uint32_t node)
{
    struct ensemble *e = container_of(channel, struct ensemble, channel);
    mem_free(e->traffic[node]);
    e->traffic[node] = NULL;
    if (e->teller == node) {
        e->teller = 0;
    }
}

static void take_tree(struct ensemble *e, uint32_t node, struct decoder *d)
{
    struct tree_figures tree;
    tree_figures_decode(d, &tree);
    if (!d->has_failed) {
        e->told_tree = tree;
        e->teller = node;
    }
}

static void take_traffic(struct ensemble *e, uint32_t node, struct decoder *d)
{
    struct zk_traffic traffic;
    zk_traffic_decode(d, &traffic);
    if (d->has_failed) {
        return;
    }
    if (e->traffic[node] == NULL) {
        e->traffic[node] = mem_alloc(sizeof traffic);
    }
    *e->traffic[node] = traffic;
}

/* A later build may add news, and append to these. */
static enum status on_received(struct channel *channel, uint32_t node, struct bytes message)
{
    struct ensemble *e = container_of(channel, struct ensemble, channel);
    struct decoder d = decoder_of(bytes_from(message, 1));
    uint8_t news = decode_u8(&d);
    if (!channel_is_up(channel, node)) {
        return STATUS_MALFORMED;
    }
    if (news == NEWS_PORT) {
        e->lacks_port[node] = false;
        e->node->server.acl.offers_sasl = true; /* Passwords that are set here serve there. */
        env_timer_start_if_idle(e->node->env, &e->timer, ENSEMBLE_TICK_MS);
    } else if (news == NEWS_TREE) {
        take_tree(e, node, &d);
    } else if (news == NEWS_TRAFFIC) {
        take_traffic(e, node, &d);
    } else if (news == NEWS_RESET && has_port(e)) {
        zk_traffic_reset(e->node->front.zookeeper);
    }
    return d.has_failed ? STATUS_MALFORMED : STATUS_OK;
}

/* ---- what the port asks ---------------------------------------------------------------------- */

/* A replica here may have applied more than the leader had when it last told its figures. */
static struct tree_figures describe_tree(struct zk_ensemble *face)
{
    struct ensemble *e = ensemble_of(face);
    const struct router_group *group = &e->node->groups[ZK_GROUP];
    bool is_told = e->teller != 0 && e->teller == router_leader_of(e->node->router, ZK_GROUP);
    if (group->shard == NULL || (group->is_passing && !leads(e))) {
        return is_told ? e->told_tree : (struct tree_figures){0};
    }
    update_tree(e);
    bool is_newer =
        e->own_tree.has_summary && e->own_tree.summary.zxid >= e->told_tree.summary.zxid;
    return is_told && !is_newer ? e->told_tree : e->own_tree;
}

static struct zk_machine describe_machine(struct zk_ensemble *face)
{
    struct node *node = ensemble_of(face)->node;
    struct zk_machine m = {
        .store_dir = node->store_dir,
        .log_dir = node->log_dir,
        .store_bytes = store_disk_bytes(&node->store),
        .log_bytes = log_disk_bytes(&node->log),
    };
    if (node->options.count_files != NULL) {
        m.open_files = node->options.count_files(&m.files_max);
    }
    return m;
}

static void write_system(struct zk_ensemble *face, struct buf *out)
{
    static const char *const names[] = {"os.name", "os.version", "os.arch"};
    struct readings r = {.node = ensemble_of(face)->node};
    readings_of_process(&r);
    if (r.node->cluster.profile.host[0] != '\0') {
        buf_printf(out, "host.name=%s\n", r.node->cluster.profile.host);
    }
    const char *at = r.process.os;
    for (size_t i = 0; i < COUNT_OF(names) && *at != '\0'; i++) {
        size_t size = strcspn(at, " ");
        buf_printf(out, "%s=%.*s\n", names[i], (int)size, at);
        at += size + strspn(at + size, " ");
    }
}

static void reset_siblings(struct zk_ensemble *face)
{
    tell_siblings(ensemble_of(face), NEWS_RESET, bytes_of_text(""));
}

enum lockout ensemble_lockout(struct ensemble *e)
{
    if (has_port(e)) {
        return zk_port_lockout(e->node->front.zookeeper);
    }
    return e->node->options.config.zookeeper_user != NULL ? LOCKOUT_NO_PORT : LOCKOUT_NONE;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

struct ensemble *ensemble_create(struct node *node)
{
    static const struct channel_protocol protocol = {
        .kind = MESSAGE_ENSEMBLE,
        .class = PEER_URGENT,
        .level = LEVEL_ENSEMBLE,
        .connected = on_connected,
        .disconnected = on_disconnected,
        .received = on_received,
    };
    const struct node_options *o = &node->options;
    struct ensemble *e = mem_alloc_zero(sizeof *e);
    e->face = (struct zk_ensemble){
        .contact = ensemble_contact,
        .tree = describe_tree,
        .member = ensemble_member,
        .machine = describe_machine,
        .write_members = ensemble_write_members,
        .write_system = write_system,
        .reset_siblings = reset_siblings,
    };
    e->node = node;
    e->timer.cb = on_tick;
    e->lacks_port[self(e)] = listen_either(&o->listen, LISTEN_ZOOKEEPER)[0] == NULL;
    channel_init(&e->channel, &node->channels, &protocol);
    return e;
}

void ensemble_start(struct ensemble *e)
{
    if (has_port(e)) {
        env_timer_start(e->node->env, &e->timer, ENSEMBLE_TICK_MS);
    } else if (ensemble_lockout(e) != LOCKOUT_NONE) {
        zk_log_lockout(e->node->env, LOCKOUT_NO_PORT, bytes_of_text(""));
    }
}

void ensemble_stop(struct ensemble *e)
{
    env_timer_stop(e->node->env, &e->timer);
}

void ensemble_destroy(struct ensemble *e)
{
    if (e != NULL) {
        forget_traffic(e);
        channel_deinit(&e->channel);
        mem_free(e);
    }
}
