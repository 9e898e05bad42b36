/* The table of SENTINEL. The answers come from ports/sentinel. */
#include "command/admin/sentinel.h"

#include "command/help.h"

static enum command_result question_run(struct command_call *call)
{
    return call->server->sentinel != NULL
               ? call->server->sentinel(call->server->owner, call)
               : command_fail(call, "ERR this server is no node of a cluster");
}

/* Unlike in Redis these are not administrative, because the users of applications need them. */
#define QUESTION(name_, form_, arity_, since_, summary_)                                           \
    {                                                                                              \
        .name = (name_), .container = "sentinel", .handler = question_run, .form = (form_),        \
        .is_of_sentinel = true, .arity = (arity_), .syntax = (arity_) > 2 ? "master-name" : NULL,  \
        .flags = COMMAND_NO_SCRIPT | COMMAND_STALE_OK, .section = SECTION_CONNECTION,              \
        .since = (since_), .summary = (summary_),                                                  \
        .complexity = "O(N) where N is the number of nodes",                                       \
    }
#define ORDER(name_)                                                                               \
    {                                                                                              \
        .name = (name_), .container = "sentinel", .handler = command_refuse, .arity = -2,          \
        .is_of_sentinel = true, .flags = COMMAND_REFUSED | COMMAND_NO_SCRIPT | COMMAND_STALE_OK,   \
        .hint = "ERR the nodes watch each other and fail over by themselves; to move clients "     \
                "off a node, stop it or use DOUGONG DRAIN",                                        \
    }

static const char *const help_lines[] = {
    "CKQUORUM <master-name>",
    "    Check that this node reaches a majority.",
    "GET-MASTER-ADDR-BY-NAME <master-name>",
    "    Return the address of the node that this client should use. Any name will do.",
    "MASTER <master-name>",
    "    Describe that node.",
    "MASTERS",
    "    Describe it once for each name in the option sentinel-masters.",
    "MYID",
    "    Return the id of this node.",
    "REPLICAS <master-name>",
    "    Return an empty list, because every node takes writes.",
    "SENTINELS <master-name>",
    "    Describe the other nodes.",
    NULL,
};

static const struct command subcommands[] = {
    QUESTION("ckquorum", SENTINEL_QUORUM, 3, "2.8.4", "Check that this node reaches a majority"),
    QUESTION("get-master-addr-by-name",
             SENTINEL_ADDRESS,
             3,
             "2.8.4",
             "Get the address of the node that this client should use"),
    QUESTION("master", SENTINEL_MASTER, 3, "2.8.4", "Describe the node for this client"),
    QUESTION("masters", SENTINEL_MASTERS, 2, "2.8.4", "List the configured names of the master"),
    QUESTION("myid", SENTINEL_MYID, 2, "6.2.0", "Get the id of this node"),
    QUESTION("replicas", SENTINEL_REPLICAS, 3, "5.0.0", "List a node of a standby"),
    QUESTION("sentinels", SENTINEL_SENTINELS, 3, "2.8.4", "List the other nodes"),
    QUESTION("slaves", SENTINEL_REPLICAS, 3, "2.8.0", "List a node of a standby"),
    ORDER("config"),
    ORDER("failover"),
    ORDER("flushconfig"),
    ORDER("monitor"),
    ORDER("remove"),
    ORDER("reset"),
    ORDER("set"),
    {
        HELP_COMMAND(help_lines),
        .is_of_sentinel = true,
        .container = "sentinel",
        .section = SECTION_CONNECTION,
        .since = "6.2.0",
        .summary = HELP_SUMMARY,
    },
    {.name = NULL},
};

const struct command command_table_sentinel[] = {
    {
        .name = "sentinel",
        .is_of_sentinel = true,
        .role = ROLE_OF_SENTINELS,
        CONTAINER_COMMAND(subcommands),
        .section = SECTION_CONNECTION,
        .since = "2.8.4",
        .summary = "A container for the questions of clients in Sentinel mode",
    },
    {.name = NULL},
};
