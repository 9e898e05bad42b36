/*
 * A four-letter word takes the place of a connection's first length, and gets text and a close.
 * Monitors parse that text, so its lines are exactly ZooKeeper's.
 *
 * Most words read the tree's summary, which is exact and proves that the node serves. A read may
 * wait behind other clients' commands, though, and a probe that fails gets its node restarted. So
 * after a moment a node that hears the leader answers by the leader's last figures (ZK-24).
 */
#include "ports/front/zookeeper/words.h"

#include "base/assert.h"
#include "base/endian.h"
#include "base/level.h"
#include "command/admin/client_audit.h"
#include "gateway/session/foreign.h"

#define WORD_BYTES 4u
/* Some monitors need the date. It is fixed, so that builds are reproducible. */
#define VERSION "3.8.0-dougong, built on 2022-02-25 00:00 UTC"
#define PATIENCE_MS 300u
#define PATIENCE_TRIPS 3u
/* Nothing can stand in for what `dump` reads. */
#define DUMP_PATIENCE_MS 2000u

enum need {
    NEEDS_NOTHING,
    NEEDS_SERVICE,
    NEEDS_TRUST, /* and service */
};

struct zk_word {
    const char *name;
    const char *text; /* starts the answer; NULL if the word is refused */
    zk_word_fn *write;
    enum need need;
};

static const struct zk_word words[] = {
    {"ruok", "imok", NULL, NEEDS_NOTHING},
    {"envi", "Environment:\nzookeeper.version=" VERSION "\n", zk_write_envi, NEEDS_NOTHING},
    {"isro", "rw", NULL, NEEDS_SERVICE},
    {"srvr", "Zookeeper version: " VERSION "\n", zk_write_srvr, NEEDS_SERVICE},
    {"stat", "Zookeeper version: " VERSION "\nClients:\n", zk_write_stat, NEEDS_SERVICE},
    {"mntr", "zk_version\t" VERSION "\n", zk_write_mntr, NEEDS_SERVICE},
    {"conf", "", zk_write_conf, NEEDS_SERVICE},
    {"cons", "", zk_write_cons, NEEDS_SERVICE},
    {"dirs", "", zk_write_dirs, NEEDS_SERVICE},
    {"wchs", "", zk_write_wchs, NEEDS_SERVICE},
    {"wchc", "", zk_write_wchc, NEEDS_TRUST},
    {"wchp", "", zk_write_wchp, NEEDS_TRUST},
    {"dump", "SessionTracker dump:\n", zk_write_dump, NEEDS_TRUST},
    {"crst", "Connection stats reset.\n", zk_run_crst, NEEDS_TRUST},
    {"srst", "Server stats reset.\n", zk_run_srst, NEEDS_TRUST},
    /* There is no mask for traces, and no digest of the tree. */
    {.name = "gtmk"},
    {.name = "stmk"},
    {.name = "hash"},
};

const struct zk_word *zk_word_find(struct bytes input)
{
    for (size_t i = 0; input.size >= WORD_BYTES && i < COUNT_OF(words); i++) {
        if (memcmp(input.data, words[i].name, WORD_BYTES) == 0) {
            return &words[i];
        }
    }
    return NULL;
}

/* ---- answering ------------------------------------------------------------------------------- */

static bool is_trusted(struct zk_client *z)
{
    struct session *session = &z->connection->session;
    if (!acl_is_current(&session->server->acl, env_now_us(session->server->env))) {
        return false;
    }
    session_assume_user(session, z->port->user);
    return !session_is_stranger(session) && session_has_right(session, TREE_RIGHT_READ);
}

static void audit_refusal(const struct zk_client *z)
{
    const struct session *session = &z->connection->session;
    struct audit_line line = {
        .event = AUDIT_EVENT_ACCESS,
        .command = z->word->name,
        .reason = session_is_stranger(session) ? AUDIT_REASON_LOGIN : "command",
    };
    client_audit_refusal(&session->server->acl, &session->client, line);
}

static bool is_open(const struct tree_figures *tree)
{
    return tree->has_summary && !tree->is_loading && tree->summary.import == 0;
}

/* The connection does not wait for reads that are still under way. */
static void answer(struct zk_client *z, struct tree_figures tree)
{
    const struct zk_word *word = z->word;
    struct zk_facts f = {z->port, z->port->ensemble, z, tree, is_trusted(z)};
    struct buf *out = &z->port->scratch;
    if (word->need != NEEDS_NOTHING && !is_open(&tree)) {
        buf_append_text(out,
                        word->write == NULL
                            ? "null"
                            : "This ZooKeeper instance is not currently serving requests\n");
    } else if (word->text == NULL || (word->need == NEEDS_TRUST && !f.is_trusted)) {
        buf_printf(out, "%s is not executed because it is not in the whitelist.\n", word->name);
        audit_refusal(z);
    } else {
        buf_append_text(out, word->text);
        if (word->write != NULL) {
            word->write(&f, out);
        }
    }
    output_take(&z->connection->output, out);
    list_remove(&z->newcomer_link);
    session_cut(&z->connection->session);
    session_mark_dirty(&z->connection->session);
}

static void answer_without_tree(struct zk_client *z)
{
    answer(z, (struct tree_figures){0});
}

/* ---- waiting --------------------------------------------------------------------------------- */

void zk_word_ask(struct zk_client *z, enum zk_opcode opcode, uint64_t session)
{
    uint8_t request[2 * sizeof(int32_t)] = {0};
    put_u32_be(request, (uint32_t)opcode);
    struct zk_order order = {
        .verb = ZK_VERB_READ,
        .session = session,
        .body = bytes_of(request, session != 0 ? sizeof request : sizeof(int32_t)),
    };
    z->heard_us = z->connection->session.taken_us = env_now_us(z->port->server->env);
    zk_submit(z, 0, &order);
}

void zk_word_begin(struct zk_client *z)
{
    struct session *session = &z->connection->session;
    if (z->word->need == NEEDS_NOTHING || zk_port_outage(z->port) != NULL) {
        answer_without_tree(z);
        return;
    }
    zk_port_add_newcomer(z);
    enum admission admission = session_await_cluster(session, LEVEL_ZOOKEEPER);
    if (admission == ADMISSION_REFUSED) {
        answer_without_tree(z);
    } else if (admission == ADMISSION_GRANTED) {
        session->client.must_close = true;
        zk_word_ask(z, ZK_SUMMARY, 0);
    }
}

void zk_word_take(struct zk_client *z, const struct zk_answer *from_tree)
{
    if (z->dump != NULL) {
        if (!zk_dump_take(z, from_tree)) {
            answer(z, (struct tree_figures){.has_summary = true});
        }
        return;
    }
    struct tree_figures tree = z->port->ensemble->tree(z->port->ensemble);
    tree.has_summary = znode_summary_decode(from_tree->body, &tree.summary);
    tree.is_loading = false;
    bool dumps = z->word->write == zk_write_dump && is_open(&tree) && is_trusted(z);
    if (!dumps || !zk_dump_begin(z)) {
        answer(z, tree);
    }
}

void zk_word_tick(struct zk_client *z, bool has_outage, bool has_leader)
{
    struct env *env = z->port->server->env;
    uint64_t floor_ms = z->word->write == zk_write_dump ? DUMP_PATIENCE_MS : PATIENCE_MS;
    uint64_t due_us = z->heard_us + env_patience_ms(env, floor_ms, PATIENCE_TRIPS) * MS_US;
    if (has_outage) {
        answer_without_tree(z);
    } else if (has_leader && z->routed > 0 && env_now_us(env) >= due_us) {
        struct tree_figures tree = z->port->ensemble->tree(z->port->ensemble);
        if (tree.has_summary) {
            answer(z, tree);
        }
    }
}
