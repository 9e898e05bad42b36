/*
 * Redis commands that Dougong refuses, each with a hint. Replication and failover are
 * automatic under Raft, and the other commands have no meaning in this cluster. COMMAND hides them
 * all, so a client that checks for one sees that it is unavailable.
 */
#include "base/protocol/resp_writer.h"
#include "command/admin/modules.h"
#include "command/admin/sync.h"
#include "command/command.h"
#include "command/help.h"

static enum command_result module_list_run(struct command_call *call);

#define ROW(container_, name_, arity_, flags_, hint_)                                              \
    {                                                                                              \
        .name = (name_), .container = (container_), .handler = command_refuse, .arity = (arity_),  \
        .flags = COMMAND_REFUSED | COMMAND_STALE_OK | (flags_), .hint = (hint_),                   \
    }

#define HINT_REPLICAS                                                                              \
    "ERR replicas follow their leaders by themselves here; see DOUGONG NODES and DOUGONG GROUPS; " \
    "'dougong import --follow' copies a running Redis"
#define HINT_MODULES "ERR modules cannot be loaded into this server"
#define HINT_CUCKOO                                                                                \
    "ERR there are no cuckoo filters; a Bloom filter will do, or a set if items must go"
#define HINT_SKETCH                                                                                \
    "ERR there are no count-min sketches; HINCRBY counts exactly, also beyond memory"
#define HINT_TOP "ERR there is no top-k; ZINCRBY and ZRANGE count and rank exactly"
#define HINT_DIGEST "ERR there is no t-digest; a sorted set gives exact ranks and quantiles"
#define HINT_AGGREGATE                                                                             \
    "ERR there are no aggregations; use FT.SEARCH, and group its results in the application"
#define HINT_ALTER                                                                                 \
    "ERR an index cannot be changed or have an alias; create another, and then drop this one"
#define HINT_ENGINE                                                                                \
    "ERR FT.SEARCH has no scores, suggestions, synonyms, dictionaries or plans to show"
#define HINT_VECTOR_SETS                                                                           \
    "ERR there are no vector sets; FT.CREATE indexes the vectors of hashes and JSON documents"
/* A standalone Redis gives the same reply. */
#define HINT_CLUSTER "ERR This instance has cluster support disabled"

#define REFUSED(name, arity, hint) ROW(NULL, name, arity, 0, hint)
/* Redis aborts a transaction for these, and for MODULE with enable-module-command no. */
#define NO_MULTI_ROW(name, arity, hint) ROW(NULL, name, arity, COMMAND_NO_MULTI, hint)
#define MODULE_ROW(name, arity) ROW("module", name, arity, COMMAND_NO_MULTI, HINT_MODULES)
#define CLUSTER_ROW(name, arity) ROW("cluster", name, arity, 0, HINT_CLUSTER)

static const char *const help_lines[] = {
    "LIST",
    "    Return a list of loaded modules.",
    "LOAD <path> [<arg> ...]",
    "    Load a module library from <path>, passing to it any optional arguments.",
    "LOADEX <path> [[CONFIG NAME VALUE] [CONFIG NAME VALUE]] [ARGS ...]",
    ("    Load a module library from <path>, while passing it module "
     "configurations and optional arguments."),
    "UNLOAD <name>",
    "    Unload a module.",
    NULL,
};

static const struct command module_subcommands[] = {
    {
        HELP_COMMAND(help_lines),
        .container = "module",
        .section = SECTION_SERVER,
        .since = "5.0.0",
        .summary = HELP_SUMMARY,
    },
    {
        .name = "list",
        .audit = AUDIT_NEVER,
        .container = "module",
        .handler = module_list_run,
        .arity = 2,
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT,
        .section = SECTION_SERVER,
        .since = "4.0.0",
        .complexity = "O(N) where N is the number of loaded modules.",
        .summary = "List all modules loaded by the server",
        .tips = "nondeterministic_output_order",
    },
    MODULE_ROW("load", -3),
    MODULE_ROW("loadex", -3),
    MODULE_ROW("unload", 3),
    {.name = NULL},
};

static const struct command cluster_subcommands[] = {
    CLUSTER_ROW("addslots", -3),
    CLUSTER_ROW("addslotsrange", -4),
    CLUSTER_ROW("bumpepoch", 2),
    CLUSTER_ROW("count-failure-reports", 3),
    CLUSTER_ROW("countkeysinslot", 3),
    CLUSTER_ROW("delslots", -3),
    CLUSTER_ROW("delslotsrange", -4),
    CLUSTER_ROW("failover", -2),
    CLUSTER_ROW("flushslots", 2),
    CLUSTER_ROW("forget", 3),
    CLUSTER_ROW("getkeysinslot", 4),
    CLUSTER_ROW("help", 2),
    CLUSTER_ROW("info", 2),
    CLUSTER_ROW("keyslot", 3),
    CLUSTER_ROW("links", 2),
    CLUSTER_ROW("meet", -4),
    CLUSTER_ROW("myid", 2),
    CLUSTER_ROW("myshardid", 2),
    CLUSTER_ROW("nodes", 2),
    CLUSTER_ROW("replicas", 3),
    CLUSTER_ROW("replicate", 3),
    CLUSTER_ROW("reset", -2),
    CLUSTER_ROW("saveconfig", 2),
    CLUSTER_ROW("set-config-epoch", 3),
    CLUSTER_ROW("setslot", -4),
    CLUSTER_ROW("shards", 2),
    CLUSTER_ROW("slaves", 3),
    CLUSTER_ROW("slots", 2),
    {.name = NULL},
};

const struct command command_table_refused[] = {
    REFUSED("replicaof", 3, HINT_REPLICAS),
    REFUSED("slaveof", 3, HINT_REPLICAS),
    REFUSED("failover",
            -1,
            "ERR groups elect their leaders by themselves here; see DOUGONG GROUPS"),
    NO_MULTI_ROW("psync", -3, SYNC_NO_STREAM),
    REFUSED("swapdb", 3, "ERR databases cannot be swapped: their keys are spread over all groups"),
    {
        .name = "migrate",
        .handler = command_refuse,
        .arity = -6,
        .flags = COMMAND_REFUSED | COMMAND_STALE_OK,
        .secrets = SECRETS_REMOTE_LOGIN, /* Clients send them although it is refused. */
        .hint =
            "ERR keys are not moved between servers by this one; copy them with DUMP and RESTORE",
    },
    REFUSED("restore-asking",
            -4,
            "ERR no slot is ever migrated to this server by clients; use RESTORE"),
    REFUSED("pfdebug",
            3,
            "ERR a HyperLogLog cannot be debugged here; GET returns it in the format of Redis"),
    REFUSED("pfselftest",
            1,
            "ERR this server has no built-in tests; PFADD, PFCOUNT and PFMERGE work as in Redis"),
    REFUSED("ft.aggregate", -1, HINT_AGGREGATE),
    REFUSED("ft.cursor", -1, HINT_AGGREGATE),
    REFUSED("ft.hybrid", -1, HINT_AGGREGATE),
    REFUSED("ft.tagvals", -1, HINT_AGGREGATE),
    REFUSED("ft.alter", -1, HINT_ALTER),
    REFUSED("ft.aliasadd", -1, HINT_ALTER),
    REFUSED("ft.aliasupdate", -1, HINT_ALTER),
    REFUSED("ft.aliasdel", -1, HINT_ALTER),
    REFUSED("ft.explain", -1, HINT_ENGINE),
    REFUSED("ft.explaincli", -1, HINT_ENGINE),
    REFUSED("ft.profile", -1, HINT_ENGINE),
    REFUSED("ft.spellcheck", -1, HINT_ENGINE),
    REFUSED("ft.sugadd", -1, HINT_ENGINE),
    REFUSED("ft.sugget", -1, HINT_ENGINE),
    REFUSED("ft.sugdel", -1, HINT_ENGINE),
    REFUSED("ft.suglen", -1, HINT_ENGINE),
    REFUSED("ft.synupdate", -1, HINT_ENGINE),
    REFUSED("ft.syndump", -1, HINT_ENGINE),
    REFUSED("ft.dictadd", -1, HINT_ENGINE),
    REFUSED("ft.dictdel", -1, HINT_ENGINE),
    REFUSED("ft.dictdump", -1, HINT_ENGINE),
    REFUSED("ft.config", -1, "ERR search has no settings; give DIALECT with each FT.SEARCH"),
    REFUSED("ft.get", -1, "ERR use HGETALL or JSON.GET"),
    REFUSED("ft.mget", -1, "ERR use HGETALL or JSON.MGET"),
    REFUSED("ft.drop", -1, "ERR use FT.DROPINDEX, with DD to delete the documents"),
    REFUSED("vadd", -1, HINT_VECTOR_SETS),
    REFUSED("vsim", -1, HINT_VECTOR_SETS),
    REFUSED("cf.reserve", -2, HINT_CUCKOO),
    REFUSED("cf.add", -2, HINT_CUCKOO),
    REFUSED("cf.addnx", -2, HINT_CUCKOO),
    REFUSED("cf.insert", -2, HINT_CUCKOO),
    REFUSED("cf.insertnx", -2, HINT_CUCKOO),
    REFUSED("cf.exists", -2, HINT_CUCKOO),
    REFUSED("cf.mexists", -2, HINT_CUCKOO),
    REFUSED("cf.del", -2, HINT_CUCKOO),
    REFUSED("cf.count", -2, HINT_CUCKOO),
    REFUSED("cf.scandump", -2, HINT_CUCKOO),
    REFUSED("cf.loadchunk", -2, HINT_CUCKOO),
    REFUSED("cf.info", -2, HINT_CUCKOO),
    REFUSED("cms.initbydim", -2, HINT_SKETCH),
    REFUSED("cms.initbyprob", -2, HINT_SKETCH),
    REFUSED("cms.incrby", -2, HINT_SKETCH),
    REFUSED("cms.query", -2, HINT_SKETCH),
    REFUSED("cms.merge", -2, HINT_SKETCH),
    REFUSED("cms.info", -2, HINT_SKETCH),
    REFUSED("topk.reserve", -2, HINT_TOP),
    REFUSED("topk.add", -2, HINT_TOP),
    REFUSED("topk.incrby", -2, HINT_TOP),
    REFUSED("topk.query", -2, HINT_TOP),
    REFUSED("topk.count", -2, HINT_TOP),
    REFUSED("topk.list", -2, HINT_TOP),
    REFUSED("topk.info", -2, HINT_TOP),
    REFUSED("tdigest.create", -2, HINT_DIGEST),
    REFUSED("tdigest.reset", -2, HINT_DIGEST),
    REFUSED("tdigest.add", -2, HINT_DIGEST),
    REFUSED("tdigest.merge", -2, HINT_DIGEST),
    REFUSED("tdigest.min", -2, HINT_DIGEST),
    REFUSED("tdigest.max", -2, HINT_DIGEST),
    REFUSED("tdigest.quantile", -2, HINT_DIGEST),
    REFUSED("tdigest.byrank", -2, HINT_DIGEST),
    REFUSED("tdigest.byrevrank", -2, HINT_DIGEST),
    REFUSED("tdigest.cdf", -2, HINT_DIGEST),
    REFUSED("tdigest.rank", -2, HINT_DIGEST),
    REFUSED("tdigest.revrank", -2, HINT_DIGEST),
    REFUSED("tdigest.trimmed_mean", -2, HINT_DIGEST),
    REFUSED("tdigest.info", -2, HINT_DIGEST),
    REFUSED("asking", 1, HINT_CLUSTER),
    REFUSED("readonly", 1, HINT_CLUSTER),
    REFUSED("readwrite", 1, HINT_CLUSTER),
    {
        .name = "module",
        CONTAINER_COMMAND(module_subcommands),
        .section = SECTION_SERVER,
        .since = "4.0.0",
        .summary = "A container for module commands",
    },
    {
        .name = "cluster",
        .role = ROLE_OF_SLOTS,
        .arity = -2,
        .flags = COMMAND_REFUSED,
        .hint = HINT_CLUSTER,
        .subcommands = cluster_subcommands,
    },
    {.name = NULL},
};

static enum command_result module_list_run(struct command_call *call)
{
    modules_write(call, call->resp);
    return COMMAND_DONE;
}
