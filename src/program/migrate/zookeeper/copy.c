/* Three walks find the obstacles, load the nodes, and compare them (ZK-18). */
#include "program/migrate/zookeeper/copy.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/crc.h"
#include "base/escape.h"
#include "base/glob.h"
#include "base/level.h"
#include "model/format/loading.h"
#include "model/format/zk_message.h"
#include "model/znode/acl.h"
#include "model/znode/edit.h"
#include "model/znode/import.h"
#include "model/znode/path.h"
#include "program/backup/flush.h"
#include "program/backup/footprint.h"
#include "program/backup/preflight.h"
#include "program/client/window.h"
#include "program/migrate/zookeeper/size_limit.h"

/* A node is counted in each ancestor, so the work of a batch follows the names in its paths. */
#define BATCH_NAMES 1024u
#define BATCH_BYTES (256u * KIB)
#define STEPS_MAX 64u
#define PATH_SHOWN_BYTES 100u
/* The cluster keeps its own /zookeeper/config and /zookeeper/quota. */
#define OWN_NODES 2u

struct copy {
    const struct import_options *options;
    struct client_link *link;
    struct walker walker;
    struct size_limit limit;
    struct preflight_limits room;
    struct footprint *footprint;
    struct znode_step step; /* Its kind is 0 in the first walk. */
    struct bytes top;
    bool is_subtree;
    /* The top of a subtree is sent only with the last step, so it is compared here. */
    struct buf top_part;
    struct buf top_acl;
    struct buf batch;
    struct buf scratch;
    /* The steps from `answered` to `queued` lie in a ring. This connection has those before `sent`.
     */
    struct {
        struct buf encoded;
        struct client_flight flight;
    } steps[STEPS_MAX];
    uint64_t answered;
    uint64_t sent;
    uint64_t queued;
    struct client_window window;
    bool awaits_all;
    bool needs_sasl; /* An ACL needs LEVEL_SASL. */
    uint64_t batch_names;
    uint64_t obstacles;
    uint64_t left_out;   /* a sum over their paths, which each walk must arrive at */
    uint64_t bytes;      /* of all walks so far */
    uint64_t bytes_each; /* 0 in the first */
};

__attribute__((format(printf, 2, 3))) static void note(struct copy *c, const char *format, ...)
{
    char line[KIB];
    va_list values;
    va_start(values, format);
    (void)vsnprintf(line, sizeof line, format, values);
    va_end(values);
    c->options->note(line);
}

/* The result lies in the scratch buffer. */
static const char *shown(struct copy *c, struct bytes path)
{
    bool is_cut = path.size > PATH_SHOWN_BYTES;
    buf_clear(&c->scratch, SIZE_MAX);
    escape_for_terminal(&c->scratch, bytes_of(path.data, is_cut ? PATH_SHOWN_BYTES : path.size));
    buf_append_text(&c->scratch, is_cut ? "..." : "");
    buf_append(&c->scratch, "", 1);
    return (const char *)c->scratch.data;
}

/* ---- the cluster ----------------------------------------------------------------------------- */

struct request {
    struct client_link *link;
    struct client_reply *reply;
    struct bytes step;
};

static enum status send_step(void *context)
{
    const struct request *r = context;
    return client_call(r->link, r->reply, &r->step, "ZNODES " ZNODE_SUMMARY_KEY);
}

static enum status persist(struct client_link *l, enum status (*run)(void *context), void *context)
{
    struct client_retry retry = client_retry_of(l, STATUS_BUSY, WALK_PATIENCE_MS);
    retry.end_ms = l->now_ms(l) + WALK_PATIENCE_MS;
    retry.is_connected = true;
    return client_persist(&retry, run, context);
}

/* Repeats the step while it has more to drop. NOT_FOUND means that it has had nothing to do. */
static enum status ask(struct client_link *l, const struct znode_step *step)
{
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    struct client_reply reply = {0};
    bool has_worked = false;
    enum status s = STATUS_OK;
    znode_step_append(&encoded, step);
    for (bool has_more = true; has_more;) {
        s = persist(l, send_step, &(struct request){l, &reply, buf_bytes(&encoded)});
        bool is_taken = s == STATUS_OK && reply.value.type == RESP_TYPE_SIMPLE;
        has_more = is_taken && bytes_equal_text(reply.value.text, ZNODE_STEP_HAS_MORE);
        has_worked = has_worked || is_taken;
    }
    buf_deinit(&encoded);
    return s == STATUS_OK && !has_worked ? STATUS_NOT_FOUND : s;
}

static enum status learn_limit(void *context)
{
    struct copy *c = context;
    enum status s = preflight_ask(c->link, &c->room);
    return s == STATUS_OK ? size_limit_learn(&c->limit, c->link) : s;
}

static enum status refuse_change(struct copy *c, struct bytes path)
{
    return error_set(&c->link->error,
                     STATUS_INVALID,
                     "%s has changed during the import; stop the clients that use it",
                     shown(c, path));
}

static void recall_steps(struct copy *c)
{
    c->sent = c->answered;
    c->window = client_window_of(BATCH_BYTES, (uint64_t)STEPS_MAX * BATCH_BYTES);
}

static enum status launch(struct copy *c)
{
    uint64_t at = c->sent++ % STEPS_MAX;
    struct bytes step = buf_bytes(&c->steps[at].encoded);
    struct bytes args[] = {bytes_of_text("DOUGONG"),
                           bytes_of_text("ZNODES"),
                           bytes_of_text(ZNODE_SUMMARY_KEY),
                           step};
    c->steps[at].flight = client_window_send(&c->window, step.size, c->link->now_ms(c->link));
    return c->link->send(c->link, args, COUNT_OF(args));
}

static enum status land(struct copy *c)
{
    struct client_reply reply;
    enum status s = client_receive(c->link, &reply);
    if (s != STATUS_OK) {
        return s;
    }
    uint64_t at = c->answered++ % STEPS_MAX;
    client_window_land(&c->window, &c->steps[at].flight, c->link->now_ms(c->link));
    buf_deinit(&c->steps[at].encoded);
    return reply.value.type == RESP_TYPE_SIMPLE ? s : refuse_change(c, reply.value.text);
}

/* Steps may be repeated, so after a failure all that are unanswered are sent again, in order. */
static enum status exchange(void *context)
{
    struct copy *c = context;
    uint64_t unanswered_max = c->awaits_all ? 0 : STEPS_MAX - 1;
    enum status s = STATUS_OK;
    while (s == STATUS_OK && (c->sent < c->queued || c->queued - c->answered > unanswered_max)) {
        s = c->sent < c->queued && c->window.unanswered < c->window.bytes ? launch(c) : land(c);
    }
    if (s != STATUS_OK) {
        recall_steps(c);
    }
    return s;
}

static enum status take_step(struct copy *c, enum znode_step_kind kind)
{
    struct buf *encoded = &c->steps[c->queued++ % STEPS_MAX].encoded;
    c->step.kind = kind;
    c->step.zxid = c->walker.zxid;
    c->step.multi = buf_bytes(&c->batch);
    buf_init(encoded, BUF_UNBOUNDED);
    znode_step_append(encoded, &c->step);
    return persist(c->link, exchange, c);
}

static enum status send_batch(struct copy *c)
{
    jute_put_parts_end(&c->batch);
    enum status s = take_step(c, c->step.kind);
    buf_clear(&c->batch, SIZE_MAX);
    c->batch_names = 0;
    return s;
}

static void put_part(struct buf *out, const struct walked *node)
{
    jute_put_part(out, ZK_LOAD, ZK_OK);
    jute_put_bytes(out, node->path);
    jute_put_nullable(out, node->data);
    buf_append_bytes(out, node->acl);
    jute_put_stat(out, &node->stat);
}

static enum status add_to_batch(struct copy *c, const struct walked *node)
{
    if (c->batch.size == 0) {
        jute_put_i32(&c->batch, ZK_MULTI);
    }
    put_part(&c->batch, node);
    for (size_t i = 0; i < node->path.size; i++) {
        c->batch_names += node->path.data[i] == '/';
    }
    return c->batch.size >= BATCH_BYTES || c->batch_names >= BATCH_NAMES ? send_batch(c)
                                                                         : STATUS_OK;
}

/* ---- the source ------------------------------------------------------------------------------ */

/* Whoever lacks the permission ADMIN sees an x for each hash, and no password would fit that. */
static bool is_masked(struct bytes acl)
{
    struct decoder d = decoder_of(acl);
    for (uint32_t left = jute_count(&d); left > 0; left--) {
        (void)jute_i32(&d);
        bool is_digest = bytes_equal_text(jute_bytes(&d), "digest");
        if (glob_matches(bytes_of_text("*:x"), jute_bytes(&d)) && is_digest) {
            return true;
        }
    }
    return false;
}

static const char *obstacle_of(struct copy *c, const struct walked *node)
{
    if (node->error != ZK_OK) {
        return "may not be read; give ZooKeeper's superuser as --source-user, or its owner with "
               "--source-sasl or --source-cert";
    }
    if (node->stat.ephemeral_owner != 0) {
        return "is ephemeral; stop its client, and let the session end";
    }
    if (!znode_path_is_valid(node->path)) {
        return "has a path that is too long or too deep";
    }
    if (node->data.size > c->limit.bytes) {
        return size_limit_explain(&c->limit, node->data.size);
    }
    if (node->data.size + 2 * BATCH_BYTES > c->room.request_bytes) {
        return "has too much data " MEMORY_HINT;
    }
    if (is_masked(node->acl)) {
        return "hides the digests of its ACL; give ZooKeeper's superuser as --source-user";
    }
    if (!znode_acl_resolve(node->acl, (struct bytes){0}, LEVEL_NEWEST, &c->scratch)) {
        return "has an ACL that is too long, or a scheme other than world, ip, digest, sasl and "
               "x509";
    }
    c->needs_sasl = c->needs_sasl ||
                    !znode_acl_resolve(node->acl, (struct bytes){0}, LEVEL_SASL - 1, &c->scratch);
    return NULL;
}

static enum status leave_out(struct copy *c, struct bytes path, const char *obstacle)
{
    if (znode_is_built_in(path) || path.size == c->top.size) {
        return error_set(&c->link->error, STATUS_INVALID, "%s %s", shown(c, path), obstacle);
    }
    if (c->step.kind == 0) {
        note(c, "%s%s %s", c->options->skips ? "left out: " : "", shown(c, path), obstacle);
    }
    c->obstacles++;
    c->left_out += UINT64_C(1) + crc32c(0, path.data, path.size);
    return STATUS_NOT_FOUND;
}

static enum status keep_top(struct copy *c, const struct walked *node)
{
    if (c->step.kind == ZNODE_STEP_LOAD) {
        put_part(&c->top_part, node);
        buf_append_bytes(&c->top_acl, node->acl);
        return STATUS_OK;
    }
    buf_clear(&c->scratch, SIZE_MAX);
    put_part(&c->scratch, node);
    bool is_same = bytes_equal(buf_bytes(&c->scratch), buf_bytes(&c->top_part));
    return is_same ? STATUS_OK : refuse_change(c, node->path);
}

static enum status on_node(void *ctx, const struct walked *node)
{
    struct copy *c = ctx;
    bool is_quota = bytes_equal_text(node->path, "/zookeeper/quota");
    if (is_quota && c->step.kind == 0 && node->stat.children > 0) {
        note(c, "left out: the quotas");
    }
    if (is_quota || bytes_equal_text(node->path, "/zookeeper/config")) {
        return STATUS_NOT_FOUND;
    }
    bool is_top = c->is_subtree && node->path.size == c->top.size;
    if (node->error == ZK_NO_NODE && is_top) {
        return error_set(&c->link->error,
                         STATUS_INVALID,
                         "%s does not exist in the source%s",
                         shown(c, node->path),
                         memchr(c->top.data, ',', c->top.size) != NULL
                             ? "; give one path, behind the last server"
                             : "");
    }
    if (node->error == ZK_NO_NODE) {
        return refuse_change(c, node->path);
    }
    const char *obstacle = obstacle_of(c, node);
    if (obstacle != NULL) {
        return leave_out(c, node->path, obstacle);
    }
    c->step.nodes++;
    c->bytes += node->path.size + node->data.size;
    c->link->progress(c->link, c->bytes, 3 * c->bytes_each);
    if (c->step.kind == 0) {
        footprint_add(c->footprint, node->path);
        footprint_add(c->footprint, node->data);
        return STATUS_OK;
    }
    return is_top ? keep_top(c, node) : add_to_batch(c, node);
}

/* Ancestors belong to other applications too, so they may change, and are no obstacles. */
static enum status on_ancestor(void *ctx, const struct walked *node)
{
    struct copy *c = ctx;
    struct walked made = *node;
    if (obstacle_of(c, node) != NULL) {
        made =
            (struct walked){node->path, .data = bytes_of_text(""), .acl = buf_bytes(&c->top_acl)};
        note(c,
             "%s cannot be copied; if the cluster lacks it, it gets the ACL of the subtree",
             shown(c, node->path));
    } else if (c->batch.size + made.data.size > BATCH_BYTES && made.data.size > 0) {
        made.data.size = 0;
        note(c, "%s is large; if the cluster lacks it, it gets no data", shown(c, node->path));
    }
    put_part(&c->batch, &made);
    return STATUS_NOT_FOUND;
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* Otherwise the import would fail only after it has closed the tree, or flushed it. */
static enum status check_sasl_level(void *context)
{
    struct client_link *link = context;
    struct loading_report report = {0};
    enum status s = tree_report_read(link, &report);
    if (s == STATUS_OK && report.level < LEVEL_SASL) {
        return error_set(&link->error,
                         STATUS_INVALID,
                         "ACLs with sasl or x509 can be imported once all nodes are upgraded");
    }
    return s;
}

static enum status survey(struct copy *c)
{
    enum status s = walker_run(&c->walker, c->top, on_node, c);
    c->bytes_each = c->bytes;
    if (s != STATUS_OK || c->obstacles == 0 || c->options->skips) {
        return s;
    }
    return error_set(&c->link->error,
                     STATUS_INVALID,
                     "%" PRIu64 " of the znodes cannot be imported, so nothing was written; --skip "
                     "leaves them out, with all below them",
                     c->obstacles);
}

/* The keys stay beside the tree, so only the free space counts. */
static enum status check_disks(struct copy *c)
{
    struct preflight_limits left = c->room;
    struct error all = {0};
    left.disk_capacity = MIN(left.disk_capacity, left.disk_free);
    left.disk_capacity_ample = MIN(left.disk_capacity_ample, left.disk_free_ample);
    preflight_check_disks(&left, footprint_bytes(c->footprint), &all);
    return preflight_conclude(c->link, &all);
}

static enum status walk(struct copy *c, enum znode_step_kind kind)
{
    uint64_t listed = c->left_out;
    c->left_out = 0;
    c->step.kind = kind;
    c->step.nodes = c->is_subtree ? 0 : OWN_NODES;
    c->awaits_all = false;
    enum status s = walker_run(&c->walker, c->top, on_node, c);
    s = s == STATUS_OK && c->batch.size > 0 ? send_batch(c) : s;
    c->awaits_all = true; /* The tree must not open while a comparison may still fail (ZK-18). */
    s = s == STATUS_OK ? persist(c->link, exchange, c) : s;
    return s != STATUS_OK || c->left_out == listed ? s
                                                   : refuse_change(c, bytes_of_text("the tree"));
}

static enum status explain_refusal(struct copy *c, enum status s)
{
    struct error *error = &c->link->error;
    enum client_error kind = client_last_error(c->link, s);
    if (kind == CLIENT_LOADING) {
        return error_set(error, s, "a restore or an import from Redis has to end first");
    }
    if (kind == CLIENT_SYNTAX) {
        return error_set(error,
                         s,
                         "%s works once all nodes are upgraded",
                         c->is_subtree ? "the import of a subtree" : "--flush");
    }
    if (kind == CLIENT_NOT_EMPTY && !c->is_subtree) {
        note(c, "a tree that is in use can take a subtree, as in --zookeeper HOST:PORT/PATH");
    }
    return kind == CLIENT_NOT_EMPTY
               ? error_advise(error, s, backup_flush_advice(c->options->flushes))
               : s;
}

static enum status close_tree(struct copy *c)
{
    bool flushes = c->options->flushes;
    struct znode_step step = {flushes ? ZNODE_STEP_FLUSH : ZNODE_STEP_BEGIN, .run = c->step.run};
    if (c->is_subtree) {
        step.kind = flushes ? ZNODE_STEP_REPLACE : ZNODE_STEP_STAGE;
        step.top = c->top;
    }
    enum status s = ask(c->link, &step);
    if (flushes && s == STATUS_OK) {
        note(c,
             "--flush has deleted all znodes of the cluster%s%s",
             c->is_subtree ? " within " : "",
             shown(c, step.top));
    }
    return s == STATUS_NOT_FOUND ? client_refuse_reply(c->link) : explain_refusal(c, s);
}

static enum status graft(struct copy *c)
{
    enum status s = STATUS_OK;
    jute_put_i32(&c->batch, ZK_MULTI);
    for (size_t size = 1; size < c->top.size && s == STATUS_OK; size++) {
        if (c->top.data[size] == '/') {
            s = walker_run(&c->walker, bytes_of(c->top.data, size), on_ancestor, c);
        }
    }
    buf_append_bytes(&c->batch, buf_bytes(&c->top_part));
    jute_put_parts_end(&c->batch);
    return s == STATUS_OK ? take_step(c, ZNODE_STEP_GRAFT) : s;
}

static enum status fill(struct copy *c)
{
    enum status s = walk(c, ZNODE_STEP_LOAD);
    s = s == STATUS_OK ? walk(c, ZNODE_STEP_COMPARE) : s;
    if (s == STATUS_OK) {
        s = c->is_subtree ? graft(c) : take_step(c, ZNODE_STEP_OPEN);
    }
    const char *what = c->is_subtree ? shown(c, c->top) : "the tree";
    bool may_be_open = c->step.kind == ZNODE_STEP_OPEN || c->step.kind == ZNODE_STEP_GRAFT;
    if (s == STATUS_OK && c->is_subtree) {
        note(c,
             "imported and compared %" PRIu64 " znodes; all clients of %s must move together",
             c->step.nodes,
             what);
    } else if (s == STATUS_OK) {
        note(c,
             "imported and compared %" PRIu64 " znodes; stop ZooKeeper before its clients move",
             c->step.nodes);
    } else if (may_be_open && s != STATUS_INVALID) {
        note(c, "all is imported and compared; `dougong doctor` says if %s is still closed", what);
    } else if (client_last_error(c->link, s) != CLIENT_IMPORT_OVER) {
        note(c, "%s stays closed: run this again, or give up with `dougong restore --abort`", what);
    }
    return s;
}

enum status import_znodes_check_top(struct bytes top, struct error *error)
{
    if (!znode_path_is_valid(top)) {
        return error_set(error,
                         STATUS_INVALID,
                         "the path in --zookeeper is not valid; write it like /apps/kafka, without "
                         "a slash at its end");
    }
    if (!znode_path_is_root(top) && !znode_stage_is_allowed(top)) {
        return error_set(error,
                         STATUS_INVALID,
                         "/zookeeper describes the ensemble itself, so it cannot be imported");
    }
    return STATUS_OK;
}

enum status import_znodes(const struct import_options *o, struct walk_source *source)
{
    struct copy c = {.options = o, .link = o->link, .step.run = o->run | 1, .awaits_all = true};
    c.top = source->top;
    c.is_subtree = !znode_path_is_root(c.top);
    ensure(!c.is_subtree || znode_stage_is_allowed(c.top));
    c.footprint = footprint_create();
    recall_steps(&c);
    walker_init(&c.walker, source, c.link);
    buf_init(&c.top_part, BUF_UNBOUNDED);
    buf_init(&c.top_acl, BUF_UNBOUNDED);
    buf_init(&c.batch, BUF_UNBOUNDED);
    buf_init(&c.scratch, BUF_UNBOUNDED);
    enum status s = c.link->connect(c.link);
    s = s == STATUS_OK ? persist(c.link, learn_limit, &c) : s;
    s = s == STATUS_OK ? walker_connect(&c.walker) : s;
    s = s == STATUS_OK ? survey(&c) : s;
    s = s == STATUS_OK ? check_disks(&c) : s;
    s = s == STATUS_OK && c.needs_sasl ? persist(c.link, check_sasl_level, c.link) : s;
    s = s == STATUS_OK ? close_tree(&c) : s;
    s = s == STATUS_OK ? fill(&c) : s;
    for (; c.answered < c.queued; c.answered++) {
        buf_deinit(&c.steps[c.answered % STEPS_MAX].encoded);
    }
    footprint_destroy(c.footprint);
    walker_deinit(&c.walker);
    buf_deinit(&c.top_part);
    buf_deinit(&c.top_acl);
    buf_deinit(&c.batch);
    buf_deinit(&c.scratch);
    return s;
}

enum status import_znodes_abort(struct client_link *link)
{
    struct loading_report report = {0};
    /* A cluster without a tree may not know the step. */
    enum status s = tree_report_read(link, &report);
    if (report.keys[DATABASE_ZNODES] > 0) {
        s = ask(link, &(struct znode_step){ZNODE_STEP_ABORT, .run = 1});
    } else if (s == STATUS_OK) {
        s = STATUS_NOT_FOUND;
    }
    if (s == STATUS_NOT_FOUND) {
        return error_set(&link->error, STATUS_NOT_FOUND, "the cluster has no load to give up");
    }
    return s;
}
