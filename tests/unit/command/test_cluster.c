/*
 * Tests which request each DOUGONG subcommand passes to the node, and its RESP2 and RESP3 replies.
 */
#include "base/protocol/resp_writer.h"
#include "command/admin/cluster.h"
#include "command/command.h"
#include "fake_view.h"

#define WORDS_MAX 4
#define REPLY_BYTES_MAX 4096u

#define HELP                                                                                       \
    "*65\r\n"                                                                                      \
    "+DOUGONG <subcommand> [<arg> [value] [opt] ...]. Subcommands are:\r\n"                        \
    "+STATUS\r\n"                                                                                  \
    "+    Return who this node is, and whether the cluster is healthy.\r\n"                        \
    "+DOCTOR\r\n"                                                                                  \
    "+    Ask all nodes, and return what is wrong, why, and what mends it.\r\n"                    \
    "+HOLDS\r\n"                                                                                   \
    "+    Ask all nodes how often writes have waited, and for what.\r\n"                           \
    "+HEALTH\r\n"                                                                                  \
    "+    Return the nodes' health reports in binary, for `dougong doctor`.\r\n"                   \
    "+NODES\r\n"                                                                                   \
    "+    Return the nodes, their addresses, and how many groups each leads.\r\n"                  \
    "+GROUPS\r\n"                                                                                  \
    "+    Return the groups, their slots, leaders and replicas.\r\n"                               \
    "+LOCATE <key>\r\n"                                                                            \
    "+    Return the group and the nodes that hold <key>.\r\n"                                     \
    "+TRANSACTIONS\r\n"                                                                            \
    "+    Return the transactions over groups that are open, as far as this node knows.\r\n"       \
    "+METRICS\r\n"                                                                                 \
    "+    Return this node's figures in the text format of Prometheus.\r\n"                        \
    "+MOVES\r\n"                                                                                   \
    "+    Return the replicas that are being copied, changed or dropped.\r\n"                      \
    "+EVENTS\r\n"                                                                                  \
    "+    Return what this node has lately seen happen to the cluster.\r\n"                        \
    "+SLOWLOG\r\n"                                                                                 \
    "+    Return the latest slow commands of all nodes.\r\n"                                       \
    "+LOCKS [COUNT <count>]\r\n"                                                                   \
    "+    Return the named locks that are in use, each with its oldest holder.\r\n"                \
    "+MAP\r\n"                                                                                     \
    "+    Return the table of nodes and replicas as text.\r\n"                                     \
    "+DRAIN <node> [FORCE|UNDO]\r\n"                                                               \
    "+    Move the node's replicas and leaderships away. FORCE accepts two copies.\r\n"            \
    "+REMOVE <node> [FORCE]\r\n"                                                                   \
    "+    Drain the node, and then take it out of the cluster for good.\r\n"                       \
    "+COPIES 3|5\r\n"                                                                              \
    "+    Give each group so many voters. With five, any two nodes may fail.\r\n"                  \
    "+RECOVER [AUTH <user> <password>] CHECK|ACCEPT-LOSS <nodes> <lock-delay> <token-floor>\r\n"   \
    "+    Take the next step of `dougong recover`, or only say what it may lose.\r\n"              \
    "+SPLIT [<group>]\r\n"                                                                         \
    "+    Plan to give half of the group, or of the largest one, to a new group.\r\n"              \
    "+BACKUP BEGIN|PROBE|END|DONE <id>\r\n"                                                        \
    "+BACKUP FOLLOW|DELTA <interval-ms>\r\n"                                                       \
    "+BACKUPHEALTH\r\n"                                                                            \
    "+CUT <id>\r\n"                                                                                \
    "+PARTIALCUT <id> <lost-groups>\r\n"                                                           \
    "+PULL <request>\r\n"                                                                          \
    "+    Freeze all groups at one moment, and read them, for `dougong backup`.\r\n"               \
    "+LOAD BEGIN|END|ABORT <id>\r\n"                                                               \
    "+    Close an empty cluster to all other clients; open it; empty and open it.\r\n"            \
    "+LOAD FLUSH <number> [ZNODES]\r\n"                                                            \
    "+    Empty the cluster for a load, if its latest one has this number.\r\n"                    \
    "+LOAD OPEN\r\n"                                                                               \
    "+    Let clients into a cluster that awaits a restore.\r\n"                                   \
    "+LOAD DELAY <milliseconds>\r\n"                                                               \
    "+    Shorten the time for which a restored cluster grants no lock.\r\n"                       \
    "+LOAD STATE\r\n"                                                                              \
    "+FILL <key> <head> <records>\r\n"                                                             \
    "+    Return how far the groups are, and give one records, for `dougong restore`.\r\n"         \
    "+STANDBY (BEGIN | STORE | COMMIT | STATE | CLUSTER) ...\r\n"                                  \
    "+    Stage a delta and have all groups apply it, for `dougong restore`.\r\n"                  \
    "+CATALOG (STATE | READ | SETTINGS | SCRIPTS <cursor>|VERSION | STORE <kind> <bytes>)\r\n"     \
    "+    Give or take users, libraries and scripts, for `dougong backup` and `restore`.\r\n"      \
    "+ZNODES <key> <step>\r\n"                                                                     \
    "+    Take a step of `dougong import --zookeeper`.\r\n"                                        \
    "+HELP\r\n"                                                                                    \
    "+    Prints this help.\r\n"

/* What the node was asked. */
struct asked {
    unsigned count;
    enum command_cluster what;
    char key[16];
    uint8_t resp;
};

static void answer(void *owner,
                   enum command_cluster what,
                   struct bytes key,
                   uint8_t resp,
                   struct buf *reply)
{
    struct asked *asked = owner;
    asked->count++;
    asked->what = what;
    asked->resp = resp;
    CHECK(key.size < sizeof asked->key);
    memset(asked->key, 0, sizeof asked->key);
    if (key.size > 0) {
        memcpy(asked->key, key.data, key.size);
    }
    resp_write_simple(reply, "answered");
}

static void run_words(struct asked *asked, const struct bytes *words, size_t count, struct buf *out)
{
    *asked = (struct asked){0};
    const struct command_server server = {.cluster = answer, .owner = asked};
    const struct command *c = command_resolve(words, count, out);
    if (c != NULL) {
        struct command_call call = {
            .command = c,
            .args = words,
            .arg_count = count,
            .resp = 3,
            .reply = out,
            .server = &server,
        };
        (void)c->handler(&call);
    }
}

/* Runs DOUGONG with these words (NULL ends them) and checks the reply. */
static void check_run(struct asked *asked, const char *first, const char *second, const char *reply)
{
    struct bytes words[WORDS_MAX] = {bytes_of_text("dougong")};
    size_t count = 1;
    if (first != NULL) {
        words[count++] = bytes_of_text(first);
    }
    if (second != NULL) {
        words[count++] = bytes_of_text(second);
    }
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    run_words(asked, words, count, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of_text(reply));
    buf_deinit(&out);
}

TEST(each_subcommand_asks_its_question)
{
    static const struct {
        const char *first;
        const char *second;
        enum command_cluster what;
        const char *key;
    } cases[] = {
        {"STATUS", NULL, COMMAND_CLUSTER_STATUS, ""},
        {"nodes", NULL, COMMAND_CLUSTER_NODES, ""},
        {"Groups", NULL, COMMAND_CLUSTER_GROUPS, ""},
        {"Transactions", NULL, COMMAND_CLUSTER_TRANSACTIONS, ""},
        {"metrics", NULL, COMMAND_CLUSTER_METRICS, ""},
        {"moves", NULL, COMMAND_CLUSTER_MOVES, ""},
        {"map", NULL, COMMAND_CLUSTER_MAP, ""},
        {"LOCATE", "a key", COMMAND_CLUSTER_LOCATE, "a key"},
        {"LOCATE", "", COMMAND_CLUSTER_LOCATE, ""},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct asked asked;
        check_run(&asked, cases[i].first, cases[i].second, "+answered\r\n");
        CHECK_EQ(asked.count, 1u);
        CHECK_EQ(asked.what, cases[i].what);
        CHECK_TEXT(asked.key, cases[i].key);
        CHECK_EQ(asked.resp, 3u);
    }
}

TEST(wrong_words_ask_nothing)
{
    static const struct {
        const char *first;
        const char *second;
        const char *reply;
    } cases[] = {
        {NULL, NULL, "-ERR wrong number of arguments for 'dougong' command\r\n"},
        {"STATUS", "x", "-ERR wrong number of arguments for 'dougong|status' command\r\n"},
        {"LOCATE", NULL, "-ERR wrong number of arguments for 'dougong|locate' command\r\n"},
        {"HELP", "x", "-ERR wrong number of arguments for 'dougong|help' command\r\n"},
        {"nosuch", NULL, "-ERR unknown subcommand 'nosuch'. Try DOUGONG HELP.\r\n"},
        {"HELP", NULL, HELP},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct asked asked;
        check_run(&asked, cases[i].first, cases[i].second, cases[i].reply);
        CHECK_EQ(asked.count, 0u);
    }
}

TEST(located_key_has_a_limit)
{
    static uint8_t key[LIMIT_KEY_BYTES + 1];
    struct bytes words[] = {bytes_of_text("dougong"),
                            bytes_of_text("locate"),
                            bytes_of(key, sizeof key)};
    struct asked asked;
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    run_words(&asked, words, 3, &out);
    CHECK_BYTES(buf_bytes(&out), bytes_of_text("-ERR key is longer than 65536 bytes\r\n"));
    CHECK_EQ(asked.count, 0u);
    buf_deinit(&out);
}

/* Returns the reply. No client can name this command. */
static const char *swap(struct fake_view *f, const char *text)
{
    static char shown[64];
    struct bytes args[] = {bytes_of_text("mapswap"), bytes_of_text("map"), bytes_of_text(text)};
    struct buf reply;
    buf_init(&reply, sizeof shown - 1);
    CHECK(command_find(args, 3) == NULL);
    struct command_call call = {
        .command = command_by_id(COMMAND_ID_MAPSWAP),
        .args = args,
        .arg_count = 3,
        .resp = 2,
        .reply = &reply,
        .view = f->view,
    };
    CHECK_EQ(call.command->handler(&call), COMMAND_DONE);
    (void)snprintf(shown, sizeof shown, "%.*s", (int)reply.size, (const char *)reply.data);
    buf_deinit(&reply);
    return shown;
}

/* MOVE-10 */
TEST(only_the_next_map_is_stored)
{
    struct fake_view f;
    fake_view_init(&f);
    CHECK_TEXT(swap(&f, "map 2 a"), "$-1\r\n");
    CHECK_TEXT(swap(&f, "map 1 a"), "+OK\r\n");
    CHECK_TEXT(swap(&f, "map 1 b"), "$7\r\nmap 1 a\r\n");
    CHECK_TEXT(swap(&f, "map 3 b"), "$7\r\nmap 1 a\r\n");
    CHECK_TEXT(swap(&f, "no map"), "$7\r\nmap 1 a\r\n");
    CHECK_TEXT(swap(&f, "map 2 b"), "+OK\r\n");
    CHECK_TEXT(value_of(&f, "map"), "map 2 b");
}

/* ---- golden replies: programs read these fields ---------------------------------------------- */

static void check_reply(struct buf *out, const char *reply)
{
    CHECK_BYTES(buf_bytes(out), bytes_of_text(reply));
    buf_deinit(out);
}

TEST(status_golden)
{
    static const uint32_t late[] = {1, 3};
    const struct cluster_status status = {
        .cluster_id = "00ff",
        .node = 2,
        .node_count = 3,
        .group_count = 17,
        .is_formed = true,
        .groups_led = 6,
        .groups_without_leader = 1,
        .disks_full = 2,
        .is_healthy = false,
        .version = "1.2.3",
        .uptime_s = 60,
        .level = 1,
        .upgrades_awaited = {late, 2},
        .map_epoch = 8,
        .moves = 2,
        .healing = "node 3 is down",
        .splits = "none",
        .loading = bytes_of_text("id"),
        .blocks = {4, 5, 6},
        .copies = 5,
        .failures_tolerated = 1,
    };
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_status(&out, 3, &status);
    check_reply(&out,
                "%24\r\n$10\r\ncluster_id\r\n$4\r\n00ff\r\n$4\r\nnode\r\n:2\r\n"
                "$5\r\nnodes\r\n:3\r\n$6\r\ngroups\r\n:17\r\n$6\r\nformed\r\n#t\r\n"
                "$7\r\nleaders\r\n:6\r\n$21\r\ngroups_without_leader\r\n:1\r\n"
                "$10\r\ndisks_full\r\n:2\r\n$7\r\nhealthy\r\n#f\r\n$7\r\nversion\r\n$5\r\n1.2.3\r\n"
                "$14\r\nuptime_seconds\r\n:60\r\n$5\r\nlevel\r\n:1\r\n"
                "$16\r\nupgrades_awaited\r\n*2\r\n:1\r\n:3\r\n$9\r\nmap_epoch\r\n:8\r\n"
                "$5\r\nmoves\r\n:2\r\n$7\r\nhealing\r\n$14\r\nnode 3 is down\r\n"
                "$6\r\nsplits\r\n$4\r\nnone\r\n$7\r\nloading\r\n$2\r\nid\r\n"
                "$13\r\nlock_delay_ms\r\n:4\r\n$9\r\npaused_ms\r\n:5\r\n"
                "$13\r\nscript_age_ms\r\n:6\r\n"
                "$6\r\ncopies\r\n:5\r\n$18\r\nfailures_tolerated\r\n:1\r\n"
                "$7\r\nstandby\r\n#f\r\n");
}

TEST(nodes_golden)
{
    const struct cluster_node node = {
        .node = 1,
        .peer = "h:2",
        .client = "",
        .is_self = true,
        .is_connected = false,
        .groups_led = 4,
        .replicas = 17,
        .is_disk_full = true,
        .state = "member",
        .health = "up",
        .zone = "z",
        .host = "h",
        .weight = 7,
        .bytes = 1,
        .disk_free_bytes = 2,
        .disk_total_bytes = 3,
        .is_preferred = true,
        .has_round_trip = true,
        .round_trip_us = 70012,
    };
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    resp_write_array(&out, 1);
    cluster_write_node(&out, 2, &node);
    check_reply(&out,
                "*1\r\n*40\r\n$4\r\nnode\r\n:1\r\n$4\r\npeer\r\n$3\r\nh:2\r\n"
                "$6\r\nclient\r\n$0\r\n\r\n$4\r\nself\r\n:1\r\n$9\r\nconnected\r\n:0\r\n"
                "$5\r\nleads\r\n:4\r\n$8\r\nreplicas\r\n:17\r\n$9\r\ndisk_full\r\n:1\r\n"
                "$5\r\nstate\r\n$6\r\nmember\r\n$6\r\nhealth\r\n$2\r\nup\r\n"
                "$4\r\nzone\r\n$1\r\nz\r\n$4\r\nhost\r\n$1\r\nh\r\n$6\r\nweight\r\n:7\r\n"
                "$5\r\nbytes\r\n:1\r\n$15\r\ndisk_free_bytes\r\n:2\r\n"
                "$16\r\ndisk_total_bytes\r\n:3\r\n"
                "$9\r\npreferred\r\n:1\r\n$10\r\nnon_voting\r\n:0\r\n"
                "$13\r\nround_trip_ms\r\n$6\r\n70.012\r\n$11\r\nlag_seconds\r\n$-1\r\n");
}

TEST(groups_golden)
{
    static const uint32_t nodes[] = {1, 3};
    const struct cluster_group here = {
        .group = 16,
        .slot_first = 15360,
        .slot_last = 16383,
        .leader = 3,
        .replicas = {nodes, 2},
        .voting = {nodes, 1},
        .is_here = true,
        .term = 4,
        .applied_index = 9,
        .commit_index = 10,
        .voters = 3,
        .learners = 1,
        .reads_per_second = 5,
        .writes_per_second = 6,
        .bytes_per_second = 700,
        .bytes = 8,
        .is_counted = true,
    };
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_group(&out, 3, &here);
    check_reply(&out,
                "%15\r\n$5\r\ngroup\r\n:16\r\n$5\r\nslots\r\n$11\r\n15360-16383\r\n"
                "$6\r\nleader\r\n:3\r\n$4\r\nterm\r\n:4\r\n$8\r\nreplicas\r\n*2\r\n:1\r\n:3\r\n"
                "$7\r\napplied\r\n:9\r\n$6\r\ncommit\r\n:10\r\n"
                "$6\r\nvoters\r\n:3\r\n$8\r\nlearners\r\n:1\r\n$4\r\nhere\r\n#t\r\n"
                "$6\r\nvoting\r\n*1\r\n:1\r\n"
                "$16\r\nreads_per_second\r\n:5\r\n$17\r\nwrites_per_second\r\n:6\r\n"
                "$16\r\nbytes_per_second\r\n:700\r\n$5\r\nbytes\r\n:8\r\n");

    /* The metadata group has no slots; of a group that is elsewhere little is known. */
    const struct cluster_group elsewhere = {.term = 7,
                                            .applied_index = 7,
                                            .commit_index = 7,
                                            .voters = 7};
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_group(&out, 3, &elsewhere);
    check_reply(
        &out,
        "%15\r\n$5\r\ngroup\r\n:0\r\n$5\r\nslots\r\n$0\r\n\r\n$6\r\nleader\r\n_\r\n"
        "$4\r\nterm\r\n_\r\n$8\r\nreplicas\r\n*0\r\n$7\r\napplied\r\n_\r\n"
        "$6\r\ncommit\r\n_\r\n$6\r\nvoters\r\n_\r\n$8\r\nlearners\r\n_\r\n$4\r\nhere\r\n#f\r\n"
        "$6\r\nvoting\r\n*0\r\n"
        "$16\r\nreads_per_second\r\n:0\r\n$17\r\nwrites_per_second\r\n:0\r\n"
        "$16\r\nbytes_per_second\r\n:0\r\n$5\r\nbytes\r\n_\r\n");
}

TEST(transactions_golden)
{
    static const uint16_t groups[] = {1, 16};
    struct cluster_transaction t = {
        .node = 2,
        .start_number = 3,
        .sequence = 4,
        .is_coordinator = true,
        .group = 9,
        .state = "preparing",
        .age_ms = 1500,
        .participants = groups,
        .participant_count = 2,
        .gateway = "gone",
    };
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_transaction(&out, 3, &t);
    check_reply(&out,
                "%7\r\n$2\r\nid\r\n$5\r\n2-3-4\r\n$4\r\nrole\r\n$11\r\ncoordinator\r\n"
                "$5\r\ngroup\r\n_\r\n$5\r\nstate\r\n$9\r\npreparing\r\n$6\r\nage_ms\r\n:1500\r\n"
                "$12\r\nparticipants\r\n*2\r\n:1\r\n:16\r\n$7\r\ngateway\r\n$4\r\ngone\r\n");
    t.is_coordinator = false;
    t.node = UINT32_MAX;
    t.start_number = UINT32_MAX;
    t.sequence = UINT64_MAX;
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_transaction(&out, 2, &t);
    check_reply(&out,
                "*14\r\n$2\r\nid\r\n$42\r\n4294967295-4294967295-18446744073709551615\r\n"
                "$4\r\nrole\r\n$11\r\nparticipant\r\n$5\r\ngroup\r\n:9\r\n"
                "$5\r\nstate\r\n$9\r\npreparing\r\n$6\r\nage_ms\r\n:1500\r\n"
                "$12\r\nparticipants\r\n*2\r\n:1\r\n:16\r\n$7\r\ngateway\r\n$4\r\ngone\r\n");
}

TEST(moves_golden)
{
    struct cluster_move move = {1, 4, "copy", "why", 5000, 25, 100, 500};
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_move(&out, 3, &move);
    check_reply(&out,
                "%8\r\n$5\r\ngroup\r\n:1\r\n$4\r\nnode\r\n:4\r\n$6\r\naction\r\n$4\r\ncopy\r\n"
                "$7\r\npercent\r\n:25\r\n$5\r\nbytes\r\n:5000\r\n"
                "$16\r\nbytes_per_second\r\n:10000\r\n$12\r\nseconds_left\r\n:2\r\n"
                "$6\r\nreason\r\n$3\r\nwhy\r\n");
    move = (struct cluster_move){.group = 1, .node = 4, .action = "copy", .reason = "why"};
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_move(&out, 3, &move);
    check_reply(&out,
                "%8\r\n$5\r\ngroup\r\n:1\r\n$4\r\nnode\r\n:4\r\n$6\r\naction\r\n$4\r\ncopy\r\n"
                "$7\r\npercent\r\n_\r\n$5\r\nbytes\r\n_\r\n$16\r\nbytes_per_second\r\n_\r\n"
                "$12\r\nseconds_left\r\n_\r\n$6\r\nreason\r\n$3\r\nwhy\r\n");
}

TEST(place_golden)
{
    static const uint32_t nodes[] = {1, 2, 3};
    struct cluster_place place = {
        .key = bytes_of("a\0b", 3),
        .slot = 16383,
        .group = 16,
        .leader = 1,
        .replicas = {nodes, 3},
    };
    struct buf out;
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_place(&out, 3, &place);
    static const char reply[] = "%5\r\n$3\r\nkey\r\n$3\r\na\0b\r\n$4\r\nslot\r\n:16383\r\n"
                                "$5\r\ngroup\r\n:16\r\n$6\r\nleader\r\n:1\r\n"
                                "$8\r\nreplicas\r\n*3\r\n:1\r\n:2\r\n:3\r\n";
    CHECK_BYTES(buf_bytes(&out), bytes_of(reply, sizeof reply - 1));
    buf_deinit(&out);

    place.leader = CLUSTER_NODE_NONE;
    place.key = bytes_of_text("k");
    buf_init(&out, REPLY_BYTES_MAX);
    cluster_write_place(&out, 2, &place);
    check_reply(&out,
                "*10\r\n$3\r\nkey\r\n$1\r\nk\r\n$4\r\nslot\r\n:16383\r\n$5\r\ngroup\r\n:16\r\n"
                "$6\r\nleader\r\n$-1\r\n$8\r\nreplicas\r\n*3\r\n:1\r\n:2\r\n:3\r\n");
}
