/*
 * DOUGONG VERIFY gives all leaders an *order*, a number above all earlier ones. A group is verified
 * once a scrub has ended that began under that order or a later one. The tool repeats the command
 * with its order, which thus also reaches new leaders.
 */
#include "base/mem.h"
#include "gateway/scrub/internal.h"

/* A leader says this about each of its groups. */
struct report {
    uint64_t bytes;
    uint64_t awaited_entries;
    struct scrub_state state;
    uint32_t awaited_node;
    bool is_known;
};

static uint32_t node_in_the_way(const struct gateway_scrub *g, uint32_t group)
{
    uint32_t node = scrub_awaited_node(g, group);
    return node == 0 && g->late_group == group ? g->late_node : node;
}

/* Returns how many entries the node's replica lacks, or 0 if it has none or is to be replaced. */
static uint64_t entries_lacking(const struct router_group *own, uint32_t node)
{
    const struct replica *r = own->replica;
    struct engine_config config;
    replica_config(r, &config);
    for (const struct engine_member *m = config.members; m < config.members + config.count; m++) {
        if (replica_node(m->id) == node && m->id != replica_id(r) &&
            m->id != shard_scrub_state(own->shard)->outvoted && replica_match(r, m->id) > 0) {
            return replica_last_index(r) - MIN(replica_last_index(r), replica_match(r, m->id));
        }
    }
    return 0;
}

bool scrub_answer_verify(void *state, const struct peer_question *q)
{
    struct gateway_scrub *g = state;
    struct decoder d = decoder_of(q->about);
    uint64_t order = decode_u64(&d);
    if (order != 0) {
        g->look_us = order > g->order ? 0 : g->look_us;
        g->order = MAX(g->order, order);
        g->order_us = env_now_us(g->routines->env);
    }
    buf_append_u64(q->text, g->order);
    group_set_each(group, g->held) {
        const struct shard *s = scrub_led(g, group);
        if (s != NULL) {
            uint32_t awaited = node_in_the_way(g, group);
            buf_append_u32(q->text, group);
            buf_append_u32(q->text, awaited);
            buf_append_u64(q->text, entries_lacking(&g->groups[group], awaited));
            buf_append_u64(q->text, shard_bytes(s));
            scrub_state_append(q->text, shard_scrub_state(s));
        }
    }
    return true;
}

struct gathering {
    struct report *reports; /* by group */
    uint32_t count;
    uint64_t order_max;
};

static void take_answer(struct gathering *all, struct bytes answer)
{
    struct decoder d = decoder_of(answer);
    uint64_t order = decode_u64(&d);
    all->order_max = MAX(all->order_max, order);
    while (d.rest.size > 0) {
        uint32_t group = decode_u32(&d);
        struct report r = {.awaited_node = decode_u32(&d), .is_known = true};
        r.awaited_entries = decode_u64(&d);
        r.bytes = decode_u64(&d);
        r.state = scrub_state_decode(&d);
        all->order_max = MAX(all->order_max, r.state.order);
        if (!d.has_failed && group < all->count) {
            all->reports[group] = r;
        }
    }
}

/* The groups are counted afterwards, so that the child of a split is not overlooked. */
static bool gather(struct routine *routine, uint64_t order, struct gathering *out)
{
    uint8_t about[sizeof order];
    struct resp_value answer;
    put_u64_le(about, order);
    if (!routine_ask_nodes(routine, QUESTION_VERIFY, bytes_of(about, sizeof about))) {
        return false;
    }
    mem_free(out->reports);
    out->count = router_slots(routine->all->router)->group_count + 1;
    out->reports = mem_alloc_zero(out->count * sizeof out->reports[0]);
    struct bytes answers = buf_bytes(&routine->out);
    while (resp_value_read(&answers, &answer) == STATUS_OK) {
        take_answer(out, answer.text);
    }
    buf_clear(&routine->out, 0);
    return true;
}

static const char *word_of(const struct report *r, uint64_t order)
{
    if (!r->is_known) {
        return "leaderless";
    }
    if (r->state.order >= order && !r->state.is_running) {
        return r->state.has_dispute ? "different" : "equal";
    }
    return r->awaited_node != 0 ? "waiting" : "running";
}

static void write_row(struct routine *routine, uint32_t group, struct report r, uint64_t order)
{
    const struct gateway_scrub *g = routine_state(routine, &scrub_service);
    struct buf *out = &routine->out;
    bool has_begun = r.state.order >= order;
    resp_write_map(out, routine->resp, 10);
    resp_field_integer(out, "order", (int64_t)order);
    resp_field_integer(out, "group", group);
    resp_field_text(out, "state", word_of(&r, order));
    resp_field_integer(out, "compared_bytes", has_begun ? (int64_t)r.state.bytes : 0);
    resp_field_integer(out, "bytes", (int64_t)r.bytes);
    resp_field_integer(out, "awaited_node", r.awaited_node);
    resp_field_integer(out, "awaited_entries", (int64_t)r.awaited_entries);
    resp_field_integer(out, "snapshot_bytes", (int64_t)g->snapshot_bytes(g->owner, group));
    resp_field_integer(out, "replaced", has_begun ? r.state.replaced : 0);
    resp_field_integer(out, "replaced_node", replica_node(r.state.outvoted));
}

void scrub_run_verify(struct routine *routine)
{
    struct gathering all = {0};
    int64_t given = 0;
    int64_t now_ms = (int64_t)env_time_ms(routine->all->env);
    if (routine->arg_count > 2 && (!bytes_to_i64(routine->args[2], &given) || given <= 0)) {
        (void)routine_fail(routine, "ERR this is no order of an earlier DOUGONG VERIFY");
        return;
    }
    bool goes_on = gather(routine, 0, &all);
    uint64_t next = MAX(all.order_max + 1, (uint64_t)now_ms);
    uint64_t order = given > 0 ? (uint64_t)given : next;
    if (goes_on && order > next) {
        goes_on = routine_fail(routine, "ERR this is no order of an earlier DOUGONG VERIFY");
    }
    if (goes_on && gather(routine, order, &all)) {
        resp_write_array(&routine->out, all.count);
        for (uint32_t group = 0; group < all.count; group++) {
            write_row(routine, group, all.reports[group], order);
        }
    }
    mem_free(all.reports);
}
