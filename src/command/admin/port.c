#include "command/admin/port.h"

#include "base/config/node_config.h"
#include "command/admin/cluster_mode.h"

/* ---- commands -------------------------------------------------------------------------------- */

struct walk {
    enum port_mode mode;
    void (*fn)(void *ctx, const struct command *command);
    void *ctx;
};

static void visit(void *ctx, const struct command *command)
{
    const struct walk *w = ctx;
    if (port_command(w->mode, command) != NULL) {
        w->fn(w->ctx, command);
    }
}

void port_each_command(enum port_mode mode,
                       void (*fn)(void *ctx, const struct command *command),
                       void *ctx)
{
    command_each(visit, &(struct walk){mode, fn, ctx});
    for (size_t i = 0; mode == PORT_CLUSTER && command_table_cluster_mode[i].name != NULL; i++) {
        fn(ctx, &command_table_cluster_mode[i]);
    }
}

static void count_one(void *ctx, const struct command *command)
{
    (void)command;
    ++*(size_t *)ctx;
}

size_t port_command_count(enum port_mode mode)
{
    if (mode == PORT_STANDALONE) {
        return command_count();
    }
    size_t count = 0;
    port_each_command(mode, count_one, &count);
    return count;
}

const struct command *port_command(enum port_mode mode, const struct command *command)
{
    if (mode == PORT_SENTINEL && command != NULL && !command->is_of_sentinel) {
        return NULL;
    }
    if (mode == PORT_CLUSTER && command != NULL && (command->flags & COMMAND_REFUSED) != 0) {
        command = cluster_mode_command(command);
    }
    return command != NULL && (command->flags & COMMAND_REFUSED) == 0 ? command : NULL;
}

/* ---- settings -------------------------------------------------------------------------------- */

static void show_peer_port(const struct command_admin *admin, struct buf *out)
{
    setting_append_port(admin->peer_listen, out);
}

static void show_announced_host(const struct command_admin *admin, struct buf *out)
{
    buf_append_text(out, admin->config->announce_host != NULL ? admin->config->announce_host : "");
}

#define FROM(source_, number_) .source = SETTING_FROM_##source_, .number = (number_)
#define FIELD(member) FROM(OPTION, offsetof(struct node_config, member))
#define SEE(option) .hint = "it is given at the start, see " option
#define FACT(value_, hint_) .type = SETTING_YES_NO, .value = (value_), .hint = (hint_)

/* These replace the settings of the same names. */
static const struct setting cluster_settings[] = {
    {"bind", FROM(HOSTS, LISTEN_CLUSTER), SEE("--listen-cluster-clients")},
    {"port", FROM(PORT, LISTEN_CLUSTER), SEE("--listen-cluster-clients")},
    {"tls-port", FROM(PORT, LISTEN_CLUSTER_TLS), SEE("--listen-cluster-clients-tls")},
    {"cluster-enabled", .change = SETTING_IMMUTABLE, .value = "yes"},
    {"cluster-port", .change = SETTING_IMMUTABLE, .show = show_peer_port},
    {"cluster-node-timeout", FIELD(election_timeout_ms), SEE("--election-timeout")},
    {"cluster-announce-ip", .show = show_announced_host, SEE("--announce-host")},
    {"cluster-announce-port",
     FIELD(announce_ports[ENDPOINT_CLUSTER]),
     SEE("--announce-cluster-port")},
    {"cluster-announce-tls-port",
     FIELD(announce_ports[ENDPOINT_CLUSTER_TLS]),
     SEE("--announce-cluster-tls-port")},
    {"cluster-require-full-coverage", FACT("no", "each group serves while it has a majority")},
    {"cluster-allow-reads-when-down", FACT("no", "a read needs a majority of its group")},
    {"cluster-allow-pubsubshard-when-down", FACT("no", "messages need a majority of the nodes")},
    {"cluster-allow-replica-migration", FACT("yes", "replicas move by themselves")},
    {"cluster-replica-no-failover", FACT("no", "groups elect their leaders by themselves")},
    {"cluster-slave-no-failover", FACT("no", "groups elect their leaders by themselves")},
};

static const struct setting *find_own(enum port_mode mode, struct bytes name)
{
    for (size_t i = 0; mode == PORT_CLUSTER && i < COUNT_OF(cluster_settings); i++) {
        if (bytes_equal_nocase(name, cluster_settings[i].name)) {
            return &cluster_settings[i];
        }
    }
    return NULL;
}

const struct setting *port_setting(enum port_mode mode, struct bytes name)
{
    const struct setting *own = find_own(mode, name);
    return own != NULL ? own : setting_find(name);
}

const struct setting *port_next_setting(enum port_mode mode, const struct setting *s)
{
    if (s == NULL) {
        return mode == PORT_CLUSTER ? cluster_settings : setting_table;
    }
    s = s == &cluster_settings[COUNT_OF(cluster_settings) - 1] ? setting_table : s + 1;
    for (; s->name != NULL; s++) {
        const struct setting *own = find_own(mode, bytes_of_text(s->name));
        if (own == NULL || own == s) {
            return s;
        }
    }
    return NULL;
}
