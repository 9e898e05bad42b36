#include "node/node_rescue.h"

#include <stdio.h>

#include "base/mem.h"
#include "node/node_internal.h"
#include "replication/consensus/replica_rescue.h"
#include "storage/log/log_cipher.h"

static enum status load_identity(struct node *node, struct error *error)
{
    struct identity *identity = &node->cluster.identity;
    enum status s = identity_load(node->env,
                                  node->options.config.data_dir,
                                  node->cluster.options.level_newest,
                                  identity,
                                  error);
    if (s != STATUS_OK) {
        return s == STATUS_NOT_FOUND ? error_set(error, s, "this is no node's data directory") : s;
    }
    if (identity->number == 0 || !identity->is_formed || !identity->has_log ||
        (identity->map != NULL && !map_has_node(identity->map, identity->number))) {
        return error_set(error,
                         STATUS_INVALID,
                         "this node has no data: it is new, removed or being rebuilt");
    }
    return identity_unlock(identity,
                           node->options.config.data_dir,
                           node->options.data_secret,
                           error);
}

static bool has_state(const struct node *node, uint32_t group)
{
    return node->groups[group].replica != NULL && replica_applied(node->groups[group].replica) > 0;
}

/* The map is not asked, because it may be older than the split (SPLIT-6). */
static enum status adopt(struct node *node, uint16_t child, struct error *error)
{
    if (node->groups[child].replica == NULL) {
        node_create_group(node, child, 0);
    }
    return replica_rescue_adopt(node->groups[child].replica, GENERATION_BIRTH, error);
}

/* A child has a higher number than its parent, so its turn comes after the parent's. */
static enum status rescue_group(struct node *node,
                                uint16_t number,
                                struct node_copy *copies,
                                struct error *error)
{
    const struct router_group *group = &node->groups[number];
    struct node_copy *copy = &copies[number];
    uint32_t loan_count = node->loans.count;
    enum status s = STATUS_OK;
    if (group->replica != NULL && replica_has_begun(group->replica)) {
        s = replica_rescue_begin(group->replica, error);
        s = s == STATUS_OK ? shard_rescue_apply_tail(group->shard, error) : s;
    }
    copy->is_split_off = copy->is_split_off && !has_state(node, number);
    if (s == STATUS_OK && !has_state(node, number) &&
        loans_find(&node->loans, number, GENERATION_BIRTH) != NULL) {
        s = adopt(node, number, error);
        s = s == STATUS_OK ? shard_rescue_apply_tail(group->shard, error) : s;
    }
    if (s != STATUS_OK || !has_state(node, number)) {
        return s;
    }
    if (!copy->is_split_off) {
        copy->group = number;
        copy->replica_id = replica_id(group->replica);
        replica_base(group->replica, &copy->base);
    }
    for (uint32_t i = loan_count; i < node->loans.count; i++) {
        struct node_copy *child = &copies[node->loans.list[i].child];
        *child = *copy;
        child->is_split_off = true;
    }
    copy->shard = group->shard;
    copy->slots = shard_range(group->shard);
    return STATUS_OK;
}

/* In the other phases of a load, a group has all of its data, or only what clients have written. */
static bool is_half_loaded(const struct shard *s)
{
    const struct loading_state *load = &shard_rescue_state(s)->load;
    enum loading_phase phase = load->order.phase;
    return !loading_is_standby(load) &&
           (phase == LOAD_LOADING || phase == LOAD_ENDING || phase == LOAD_ABORTING);
}

static bool serves_tree(const struct shard *s)
{
    const struct group_state *state = shard_rescue_state(s);
    return state->databases[DATABASE_ZNODES].keys > 0 && !loading_owns_tree(&state->load);
}

enum status node_rescue_open(struct node *node,
                             const char *hint,
                             struct buf *copies,
                             struct error *error)
{
    ensure(node->cluster.state == NODE_STATE_CREATED && node->options.open_engine != NULL);
    (void)snprintf(node->cluster.damage_hint, sizeof node->cluster.damage_hint, "%s", hint);
    node->disk.held = &node->held;
    node->disk.watch.env = node->env;
    node->disk.options.log_segment_bytes = LOG_SEGMENT_BYTES_DEFAULT;
    enum status s = node_name_dirs(node, error);
    s = s == STATUS_OK ? load_identity(node, error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    node_create_peers(node);
    s = node_replay(node, error);
    struct node_copy *found = mem_alloc_zero((LIMIT_GROUPS + 1) * sizeof *found);
    for (uint16_t g = 0; g < node_groups_max(node) && s == STATUS_OK; g++) {
        s = rescue_group(node, g, found, error);
        if (found[g].shard == NULL) {
            continue;
        }
        found[g].is_half_loaded = is_half_loaded(found[g].shard);
        if (!found[g].is_half_loaded || serves_tree(found[g].shard)) {
            buf_append(copies, &found[g], sizeof found[g]);
        }
    }
    mem_free(found);
    return node_add_hint(node, s, error);
}

void node_rescue_destroy(struct node *node)
{
    env_file_close(node->env, node->log.file);
    node_destroy(node);
}

const struct identity *node_rescue_identity(const struct node *node)
{
    return &node->cluster.identity;
}

/* ---- the transactions in the log ------------------------------------------------------------- */

struct log_visit {
    struct node *node;
    struct txn_visitor *visitor;
    struct buf
        fragments[LIMIT_GROUPS + 1]; /* Each has room only between a first and a last fragment. */
};

static enum status visit_record(void *ctx,
                                const struct log_record *record,
                                struct bytes payload,
                                struct error *error)
{
    struct log_visit *visit = ctx;
    (void)error;
    if (record->group >= node_groups_max(visit->node) || !has_state(visit->node, record->group)) {
        return STATUS_OK;
    }
    struct shard *shard = visit->node->groups[record->group].shard;
    struct buf *fragments = &visit->fragments[record->group];
    bool is_first = record->kind == LOG_KIND_FRAGMENT_FIRST;
    bool is_last = record->kind == LOG_KIND_FRAGMENT_LAST;
    if (record->kind == LOG_KIND_ENTRY || record->kind == LOG_KIND_RELOCATED_ENTRY) {
        shard_rescue_visit_entry(shard, payload, visit->visitor);
    } else if (is_first) {
        buf_deinit(fragments);
        buf_init(fragments, PEER_MESSAGE_BYTES_MAX);
    }
    if ((is_first || is_last || record->kind == LOG_KIND_FRAGMENT) &&
        payload.size < buf_room(fragments)) {
        buf_append_bytes(fragments, payload);
    }
    if (is_last && fragments->size > 0) {
        shard_rescue_visit_entry(shard, buf_bytes(fragments), visit->visitor);
        buf_deinit(fragments);
        *fragments = (struct buf){0};
    }
    return STATUS_OK;
}

enum status node_rescue_visit_log(struct node *node, struct txn_visitor *v, struct error *error)
{
    struct log_visit visit = {.node = node, .visitor = v};
    struct log_segments segments;
    struct log_tail tail;
    log_segments_init(&segments, node_groups_max(node));
    struct log_cipher *cipher = log_cipher_create(node_data_key(node));
    enum status s = log_recover(node->env,
                                node->log_dir,
                                node->log.options.node_id,
                                cipher,
                                visit_record,
                                &visit,
                                &tail,
                                &segments,
                                error);
    log_cipher_destroy(cipher);
    log_segments_deinit(&segments);
    for (uint32_t g = 0; g <= LIMIT_GROUPS; g++) {
        buf_deinit(&visit.fragments[g]);
    }
    return s;
}
