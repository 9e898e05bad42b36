/* This file has the table of checks, and runs them. */
#include <stdarg.h>
#include <stdio.h>

#include "base/level.h"
#include "doctor/checks.h"

#define SENTENCES_MAX 5u
#define SENTENCE_BYTES 1024u

/* In a mend, this word stands for the finding's first node. */
#define NODE_WORD "NODE"

#define MEND_MAJORITY                                                                              \
    "Name all nodes with `dougong doctor --connect A,B,C`: the missing ones may only be cut off. " \
    "Start them again, or repair the network; that loses nothing. Only if they are "               \
    "gone for good, stop the others, run `dougong rescue --data DIR FILE --accept-loss`, and "     \
    "fill a new cluster with `dougong restore FILE`."

/* Among findings of one severity, causes come before their effects. */
static const struct check {
    const char *id;
    enum severity severity;
    check_fn *run;
    const char *why;
    const char *mend;
} checks[] = {
    {"not-formed",
     SEVERITY_BROKEN,
     check_not_formed,
     "The first start needs all founders. Until they have met, commands with keys get CLUSTERDOWN.",
     "Start each founder with `dougong server`, all with the same --cluster and --groups. If they "
     "run, their logs say why they refuse each other."},
    {"second-cluster",
     SEVERITY_WARNING,
     check_second_cluster,
     "Clients that reach the other cluster see other keys, and get the same locks. One that "
     "--auto-join has founded by accident halts when the first one calls it.",
     "The log lines `second_cluster` have its addresses. Stop the nodes of the cluster that you do "
     "not want, save its keys with `dougong rescue` if you need them, and empty their directories. "
     "With --await-init no cluster is founded by accident."},
    {"majority-lost",
     SEVERITY_BROKEN,
     check_majority_lost,
     "A group without a majority of its voters serves neither reads nor writes.",
     MEND_MAJORITY},
    {"no-leader",
     SEVERITY_BROKEN,
     check_no_leader,
     "Enough voters run, but no election ends, so commands get CLUSTERDOWN. A vote must be synced "
     "and delivered within the election timeout.",
     "Check the disks and the network of those nodes. If they are just slow, restart the nodes "
     "with a longer --election-timeout. `dougong groups` shows the leaders."},
    {"loading",
     SEVERITY_BROKEN,
     check_loading,
     "Until it ends, clients get LOADING.",
     "Wait for it, or run it again if it was interrupted. `dougong restore --abort` gives it up "
     "and deletes what it has written."},
    {"awaiting-restore",
     SEVERITY_BROKEN,
     check_awaiting_restore,
     "Until a restore or an import has ended, clients get LOADING.",
     "Fill it with `dougong restore FILE`. `dougong restore --open` opens it empty instead."},
    {"tree-closed",
     SEVERITY_BROKEN,
     check_tree_closed,
     "Until it ends, clients of ZooKeeper get no session. Those of Redis are served.",
     "Wait for it, or run it again if it was interrupted. `dougong restore --abort` gives it up, "
     "and deletes only the znodes."},
    {"lock-delay",
     SEVERITY_BROKEN,
     check_lock_delay,
     "Until then no named lock is granted and no session of ZooKeeper begins, because holders in "
     "the old cluster may still trust their leases.",
     "Wait for it. Once those leases have lapsed, `dougong restore --lock-delay 0` lifts it."},
    {"clients-paused",
     SEVERITY_BROKEN,
     check_clients_paused,
     "After CLIENT PAUSE, the writes or all commands of a node's clients wait.",
     "Wait for it, or send `CLIENT UNPAUSE` to each of those nodes."},
    {"long-script",
     SEVERITY_WARNING,
     check_long_script,
     "It may run for as long as busy-reply-threshold allows, and writes to its keys may wait for "
     "it.",
     "`SCRIPT KILL` or `FUNCTION KILL` on any node ends it without any effect."},
    {"node-down",
     SEVERITY_WARNING,
     check_node_down,
     "A node that has stopped, hangs or is cut off does not vote, and its copies fall behind.",
     "Start it again with the same directory and options, as with `systemctl restart dougong`. If "
     "it is lost for good and a majority is left, start a new node with --join, and run "
     "`dougong remove NODE`."},
    {"node-silent",
     SEVERITY_WARNING,
     check_node_silent,
     "It is overloaded, or has just begun to hang. Its clients wait too.",
     "Run `dougong doctor` again. If this stays, check the CPU and the swapping of its machine."},
    {"link-down",
     SEVERITY_WARNING,
     check_link_down,
     "A node needs the leader of each group, so its clients may get CLUSTERDOWN.",
     "Open the peer addresses that `dougong nodes` lists between all machines. If the nodes refuse "
     "each other, their logs say why."},
    {"peer-unreachable",
     SEVERITY_WARNING,
     check_peer_unreachable,
     "It is connected only because it calls the others. Two such nodes cannot reach each other.",
     "Its log has the reason. Check its name and the firewall, or restart it with another --peer "
     "or --listen-peers."},
    {"no-spare",
     SEVERITY_WARNING,
     check_no_spare,
     "A group serves only while more than half of its voters do.",
     "Bring back the nodes that are missing, or add nodes until three run: "
     "`dougong server --data DIR --listen HOST:PORT --join MEMBER`."},
    {"disk-full",
     SEVERITY_WARNING,
     check_disk_full,
     "Below its --disk-reserve a node takes only deletions. Once that holds for half of a group's "
     "voters, writes get MISCONF.",
     "Make space on the machine, or delete keys; never delete files of the node. With other nodes "
     "to take its copies, run `dougong drain NODE`."},
    {"disk-filling",
     SEVERITY_WARNING,
     check_disk_filling,
     "Below its --disk-reserve a node takes only deletions.",
     "Make space on the machine, delete keys, or add a node with --join. `dougong nodes` shows how "
     "much of the space is data."},
    {"disk-eviction",
     SEVERITY_WARNING,
     check_disk_eviction,
     "Once half of a group's voters have less than twice their --disk-reserve free, keys are "
     "evicted although maxmemory is not reached.",
     "Make space on the machines, or add nodes with --join. To have writes refused instead, send "
     "`CONFIG SET maxmemory-policy noeviction`."},
    {"maxmemory-reached",
     SEVERITY_BROKEN,
     check_limit_reached,
     "Writes that add data get OOM. Reads, deletions and named locks go on.",
     "Delete keys, raise the limit with `CONFIG SET maxmemory SIZE`, or let more keys be evicted "
     "by maxmemory-policy and maxmemory-databases."},
    {"maxmemory-beyond-disk",
     SEVERITY_WARNING,
     check_limit_beyond_disk,
     "Deleted data keeps its space for a while, so the disk may fill before the limit is reached.",
     "Lower the limit with `CONFIG SET maxmemory SIZE` until each node's share is at most half of "
     "its disk, or add nodes with --join."},
    {"disk-slow",
     SEVERITY_WARNING,
     check_disk_slow,
     "Each write waits until a majority has synced it.",
     "Find what else uses the disk, or replace it. Meanwhile `dougong drain NODE` moves work away, "
     "and `dougong drain NODE --undo` brings it back."},
    {"replica-lags",
     SEVERITY_WARNING,
     check_replica_lags,
     "A voter that lags cannot stand in for another, and writes wait if a majority needs it.",
     "After a restart this passes; `dougong groups --watch` on that node shows how it catches up. "
     "Otherwise check its disk and network, or move its copies with `dougong drain NODE`."},
    {"clock-skew",
     SEVERITY_WARNING,
     check_clock_skew,
     "A node whose clock is off by over a second does not lead or stamp with it. If half of the "
     "clocks are wrong, or a node runs 0.2.0 or older, keys can expire early or late.",
     "Synchronize the clocks of all machines, as with `timedatectl set-ntp true`."},
    {"time-disputed",
     SEVERITY_BROKEN,
     check_time_disputed,
     "After a start a node serves only when it knows the time, or keys could expire early.",
     "Set the wrong clock right, as with `timedatectl set-ntp true`, or start the missing nodes."},
    {"time-ahead",
     SEVERITY_WARNING,
     check_time_ahead,
     "A clock has been ahead. Until the group's time is set back, relative expiries stand still, "
     "and absolute ones strike early.",
     "This passes once the expired keys are deleted. It needs all nodes upgraded, a majority of "
     "clocks that agree, space on the disks, and no stuck transaction."},
    {"mixed-builds",
     SEVERITY_WARNING,
     check_mixed_builds,
     "New features start only when all nodes have them.",
     "Install the newest build everywhere, and restart one node at a time, as with "
     "`systemctl restart dougong`. In between, wait until `dougong status` says healthy."},
    {"shared-host",
     SEVERITY_WARNING,
     check_shared_host,
     "If that one machine fails, those groups stop, and acknowledged writes may be lost with it.",
     "Add nodes on other machines with `dougong server --data DIR --listen HOST:PORT --join "
     "MEMBER`; the copies move by themselves. If these are separate machines, correct --host."},
    {"certificate-expiry",
     SEVERITY_WARNING,
     check_certificate,
     "Clients and other nodes refuse new connections once a certificate or its authority expires.",
     "Run `dougong cert --dir DIR --renew`, or ask your own authority, and replace the node's "
     "files. It loads them without a restart."},
    {"old-transaction",
     SEVERITY_WARNING,
     check_old_transaction,
     "It keeps its keys locked. Either it is very large, or one of its groups does not answer.",
     "`dougong transactions` on that node lists its groups. It ends by itself once they all "
     "serve."},
    {"hot-key",
     SEVERITY_WARNING,
     check_hot_key,
     "One key lives in one group, so more nodes or groups do not make it faster.",
     "`dougong hotkeys` shows its reads and writes. Spread writes over several keys, and cache "
     "reads in the clients with `CLIENT TRACKING ON`."},
    {"cross-group",
     SEVERITY_WARNING,
     check_cross_group,
     "Such a request needs several rounds between nodes, and one that writes locks its keys.",
     "Give keys that are used together a common tag, as in {user:1}:name and {user:1}:cart. "
     "`dougong locate KEY` shows the group of a key."},
    {"node-joining",
     SEVERITY_NOTE,
     check_node_joining,
     "It is joining, or has just stopped. No group depends on it.",
     "Run `dougong doctor` again in some seconds; by then it serves, or counts as down."},
    {"port-unreachable",
     SEVERITY_NOTE,
     check_port_unreachable,
     "Its report came through another node. Clients on this machine may not reach it either.",
     "If it has another address from here, name that too: `dougong doctor --connect A,B`."},
};

#define CHECK_COUNT COUNT_OF(checks)
_Static_assert(CHECK_COUNT <= DIAGNOSIS_FINDINGS_MAX, "each check has room for its finding");

/* ---- the exam -------------------------------------------------------------------------------- */

uint32_t exam_next(const struct exam *e, uint32_t after)
{
    for (uint32_t n = after + 1; n <= e->map->node_count; n++) {
        if (e->attendance[n] == ATTENDANCE_REPORTED) {
            return n;
        }
    }
    return 0;
}

static enum attendance attendance_of(const struct checkup *c, uint32_t node)
{
    if (!map_has_node(c->map, node)) {
        return ATTENDANCE_NONE;
    }
    if (c->nodes[node].health != NULL) {
        return ATTENDANCE_REPORTED;
    }
    if (map_node(c->map, node)->state == MAP_REMOVING && map_count_replicas(c->map, node) == 0) {
        return ATTENDANCE_NONE; /* It stops by itself. */
    }
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        const struct health *witness = c->nodes[n].health;
        if (witness == NULL || !health_peer(witness, node).is_heard) {
            continue;
        }
        if (health_peer(witness, node).level < LEVEL_MONITORING) {
            return ATTENDANCE_OLDER;
        }
        /* A direct question has waited for longer than the witness takes to miss a node. */
        return c->nodes[node].problem == NULL ? ATTENDANCE_SILENT : ATTENDANCE_DOWN;
    }
    return ATTENDANCE_DOWN;
}

static void exam_init(struct exam *e, const struct checkup *c)
{
    *e = (struct exam){.checkup = c, .map = c->map};
    for (uint32_t n = 1; n <= c->map->node_count; n++) {
        e->attendance[n] = attendance_of(c, n);
    }
    exam_each(witness, e) {
        e->is_formed = e->is_formed || exam_figure(e, witness, HEALTH_IS_FORMED) != 0;
        for (uint32_t n = 1; n <= c->map->node_count; n++) {
            uint32_t stalled = health_peer(exam_health(e, witness), n).stalled_groups;
            if (e->attendance[n] > ATTENDANCE_DOWN && stalled > e->stalled_groups[n]) {
                e->stalled_groups[n] = stalled;
            }
        }
    }
}

bool exam_needs_nodes(const struct exam *e, const struct finding *f)
{
    for (uint32_t g = 0; g < e->map->group_count; g++) {
        const struct map_group *row = &e->map->groups[g];
        uint32_t running = 0;
        uint32_t sound = 0;
        for (const struct map_replica *r = row->replicas; r < row->replicas + row->count; r++) {
            bool votes = r->role == MAP_VOTER && e->attendance[r->node] > ATTENDANCE_DOWN;
            running += votes;
            sound += votes && !f->has_node[r->node];
        }
        if (sound < running && 2 * sound <= map_count_voters(row)) {
            return true;
        }
    }
    return false;
}

/* ---- findings -------------------------------------------------------------------------------- */

uint32_t finding_count_nodes(const struct finding *f)
{
    uint32_t count = 0;
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        count += f->has_node[n];
    }
    return count;
}

void finding_add(struct finding *f, uint32_t node, const char *format, ...)
{
    char text[SENTENCE_BYTES];
    uint32_t before = finding_count_nodes(f);
    ensure(!f->has_node[node]);
    f->has_node[node] = true;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(text, sizeof text, format, args);
    va_end(args);
    if (before < SENTENCES_MAX) {
        buf_printf(&f->what, "%sNode %" PRIu32 " %s.", f->what.size > 0 ? " " : "", node, text);
    } else if (before == SENTENCES_MAX) {
        buf_append_text(&f->what, " There are more such nodes.");
    }
}

void finding_name_nodes(struct finding *f)
{
    const char *before = finding_count_nodes(f) == 1 ? "node " : "nodes ";
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        if (f->has_node[n]) {
            buf_printf(&f->what, "%s%" PRIu32, before, n);
            before = ", ";
        }
    }
}

static struct finding finding_of(const struct check *check)
{
    struct finding f = {.id = check->id, .severity = check->severity, .why = check->why};
    buf_init(&f.what, BUF_UNBOUNDED);
    buf_init(&f.mend, BUF_UNBOUNDED);
    return f;
}

static void write_mend(struct finding *f, const char *text)
{
    uint32_t first = 1;
    while (first < LIMIT_NODES && !f->has_node[first]) {
        first++;
    }
    for (const char *at = strstr(text, NODE_WORD); at != NULL; at = strstr(text, NODE_WORD)) {
        ensure(f->has_node[first]);
        buf_printf(&f->mend, "%.*s%" PRIu32, (int)(at - text), text, first);
        text = at + strlen(NODE_WORD);
    }
    buf_append_text(&f->mend, text);
}

static void insert(struct diagnosis *d, const struct check *check, struct finding *f)
{
    uint32_t at = d->count++;
    if (f->mend.size == 0) {
        write_mend(f, check->mend);
    }
    for (; at > 0 && d->findings[at - 1].severity < f->severity; at--) {
        d->findings[at] = d->findings[at - 1];
    }
    d->findings[at] = *f;
    d->verdict = d->findings[0].severity;
}

void diagnosis_init(struct diagnosis *d, const struct checkup *c)
{
    struct exam e;
    exam_init(&e, c);
    *d = (struct diagnosis){.checkup = c};
    /* Before the founders have met, the advice of all checks but the first would mislead. */
    for (size_t i = 0; i < (e.is_formed ? CHECK_COUNT : 1); i++) {
        struct finding f = finding_of(&checks[i]);
        checks[i].run(&e, &f);
        if (f.what.size > 0) {
            insert(d, &checks[i], &f);
        }
    }
}

static void init_alone(struct diagnosis *d,
                       const struct check *check,
                       const char *what,
                       const char *said)
{
    struct finding f = finding_of(check);
    *d = (struct diagnosis){0};
    buf_printf(&f.what, "%s %s.", what, said);
    insert(d, check, &f);
}

void diagnosis_init_unreachable(struct diagnosis *d, const char *said)
{
    static const struct check check = {
        .id = "unreachable",
        .severity = SEVERITY_BROKEN,
        .why = "Those nodes are down, or cut off from this machine. Others may still serve.",
        .mend = "Name more nodes with `dougong doctor --connect A,B,C`. Start those that are down, "
                "as with `systemctl restart dougong`; `journalctl -u dougong` says why they ended.",
    };
    init_alone(d, &check, "No node that was named answers.", said);
}

void diagnosis_init_without_login(struct diagnosis *d, const char *said)
{
    static const struct check check = {
        .id = "majority-lost",
        .severity = SEVERITY_BROKEN,
        .why = "Group 0 holds the users. A node without its majority lets nobody log in, so "
               "nothing else could be examined.",
        .mend = MEND_MAJORITY,
    };
    init_alone(d, &check, "No node that was named reaches a majority.", said);
}

void diagnosis_deinit(struct diagnosis *d)
{
    for (uint32_t i = 0; i < d->count; i++) {
        buf_deinit(&d->findings[i].what);
        buf_deinit(&d->findings[i].mend);
    }
}
