/*
 * This file tells groups which transaction records they may forget. The finished watermark (TXN-9,
 * TXN-10) travels with every command of an attempt, and in a MARK to groups that get no such
 * commands. Records under this node's earlier start numbers, and those of removed nodes, are
 * retired with CLOSE and END (TXN-12).
 */
#include "base/mem.h"
#include "gateway/txn/internal.h"

static void on_watermark(struct call *c);
static void on_close(struct call *c);
static void watermark_due(struct txn_due *due);
static void close_due(struct txn_due *due);

/* ---- finished watermarks --------------------------------------------------------------------- */

static bool is_behind(const struct txn_group *group)
{
    return group->used > group->told && txn_watermark(group->m, group->group) > group->told;
}

void txn_watermark_told(struct txn_manager *m, uint32_t group, uint64_t watermark)
{
    struct txn_group *g = &m->groups[group];
    g->told = MAX(g->told, watermark);
    g->told_us = env_now_us(m->env);
}

void txn_watermark_changed(struct txn_manager *m)
{
    if (!m->watermark_due.deadline.is_set) {
        txn_due_set(m, &m->watermark_due, watermark_due, TXN_WATERMARK_MS);
    }
}

void txn_watermark_tell(struct txn_group *group)
{
    struct txn_manager *m = group->m;
    if (group->call.is_busy) {
        return;
    }
    struct txn_order order = {
        .id = {.node = m->options.node, .start_number = m->options.start_number},
        .watermark = txn_watermark(m, group->group),
    };
    group->sent = order.watermark;
    group->call.done = on_watermark;
    struct call_request request = {group->group, .id = COMMAND_ID_TXNMARK};
    txn_send_order(m, &group->call, request, order);
}

static void on_watermark(struct call *c)
{
    struct txn_answer answer;
    struct txn_group *group = container_of(c, struct txn_group, call);
    if (txn_answer_of(c, &answer)) {
        txn_watermark_told(group->m, group->group, group->sent);
    }
    if (is_behind(group)) {
        txn_watermark_changed(group->m); /* repeat until confirmed (TXN-10) */
    }
}

static void watermark_due(struct txn_due *due)
{
    struct txn_manager *m = container_of(due, struct txn_manager, watermark_due);
    uint64_t now_us = env_now_us(m->env);
    bool is_any_behind = false;
    for (uint32_t g = 0; g <= txn_group_count(m); g++) {
        struct txn_group *group = &m->groups[g];
        if (!is_behind(group)) {
            continue;
        }
        is_any_behind = true;
        bool is_told_often = now_us < group->told_us + (uint64_t)TXN_WATERMARK_MS * 1000;
        if (!is_told_often) {
            txn_watermark_tell(group);
        }
    }
    if (is_any_behind) {
        txn_watermark_changed(m);
    }
}

/* ---- earlier start numbers ------------------------------------------------------------------- */

static void close_again(struct txn_group *group)
{
    uint64_t delay_ms =
        txn_delay_ms(group->m, group->failures++, TXN_AGAIN_MS_MIN, TXN_AGAIN_MS_MAX);
    txn_due_set(group->m, &group->again, close_due, delay_ms);
}

/*
 * After CLOSE, a group casts no new yes vote for an earlier process of this node. So once it
 * reports that no such transaction is prepared, none ever will be. When all groups have reported
 * that, END lets them forget the records. A group answers only once the slot table has all its
 * children so far, and later ones are born closed (SPLIT-10).
 *
 * The sequencer prepares nothing, so no group waits for it. It gets both commands afterwards.
 */
static void close_old_starts(struct txn_group *group)
{
    struct txn_manager *m = group->m;
    bool is_all_closed = m->closed_count == txn_group_count(m);
    struct txn_order order = {
        .id = {.node = m->options.node, .start_number = m->options.start_number - 1},
    };
    if (group->is_ended || (group->is_closed && !is_all_closed)) {
        return;
    }
    if (group->group == TXN_SEQUENCER && !txn_has_level(m, LEVEL_PIPELINES)) {
        txn_due_set(m, &group->again, close_due, TXN_AGAIN_MS_MAX);
        return;
    }
    if (group->call.is_busy) {
        close_again(group); /* a MARK is in flight */
        return;
    }
    group->call.done = on_close;
    enum command_id id = group->is_closed ? COMMAND_ID_TXNEND : COMMAND_ID_TXNCLOSE;
    txn_send_order(m, &group->call, (struct call_request){group->group, .id = id}, order);
}

static void on_close(struct call *c)
{
    struct txn_group *group = container_of(c, struct txn_group, call);
    struct txn_manager *m = group->m;
    struct txn_answer answer;
    if (!txn_answer_of(c, &answer) || answer.prepared > 0) {
        close_again(group);
        return;
    }
    group->failures = 0;
    if (group->is_closed) {
        group->is_ended = true;
        return;
    }
    group->is_closed = true;
    if (group->group == TXN_SEQUENCER) {
        close_old_starts(group);
        return;
    }
    m->closed_count++;
    for (uint32_t g = 0; m->closed_count == txn_group_count(m) && g <= m->closed_count; g++) {
        close_old_starts(&m->groups[g]);
    }
}

static void close_due(struct txn_due *due)
{
    close_old_starts(container_of(due, struct txn_group, again));
}

/* ---- removed nodes --------------------------------------------------------------------------- */

static bool is_node_closed(const struct txn_manager *m)
{
    return m->closing.next_end > txn_group_count(m);
}

static void close_next(struct txn_manager *m)
{
    struct txn_closing *c = &m->closing;
    bool is_end = c->next_close > txn_group_count(m);
    uint32_t group = is_end ? c->next_end : c->next_close;
    struct call_request request = {group, .id = is_end ? COMMAND_ID_TXNEND : COMMAND_ID_TXNCLOSE};
    txn_send_order(m, &c->call, request, (struct txn_order){.id = c->id});
}

/* A group that still has a prepared transaction recovers it by itself, and is asked again. */
static void on_node_closed(struct call *c)
{
    struct txn_manager *m = container_of(c, struct txn_manager, closing.call);
    struct txn_answer answer;
    if (txn_answer_of(c, &answer) && answer.prepared == 0) {
        bool is_end = c->route.command->id == COMMAND_ID_TXNEND;
        m->closing.next_close += is_end ? 0 : 1;
        m->closing.next_end += is_end ? 1 : 0;
        if (!is_node_closed(m) && !m->is_stopped) {
            close_next(m);
        }
    }
}

bool txn_close_node(struct txn_manager *m, uint32_t node, uint32_t start_number)
{
    struct txn_closing *c = &m->closing;
    if (c->call.is_busy) {
        return false;
    }
    if (c->id.node != node || c->id.start_number != start_number) {
        c->id = (struct txn_id){.node = node, .start_number = start_number};
        c->next_close = 0;
        c->next_end = txn_has_level(m, LEVEL_PIPELINES) ? TXN_SEQUENCER : 1;
    }
    if (!is_node_closed(m)) {
        close_next(m);
    }
    return is_node_closed(m);
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void txn_add_group(struct txn_manager *m, uint32_t number)
{
    if (m->options.start_number > 1) {
        txn_due_set(m, &m->groups[number].again, close_due, TXN_AGAIN_MS_MAX);
    }
}

void txn_watermark_init(struct txn_manager *m)
{
    call_init(&m->closing.call, on_node_closed);
    m->groups = mem_alloc_zero(((size_t)m->options.slots->group_max + 1) * sizeof m->groups[0]);
    for (uint32_t g = 0; g <= m->options.slots->group_max; g++) {
        struct txn_group *group = &m->groups[g];
        group->m = m;
        group->group = g;
        list_init(&group->open);
        call_init(&group->call, NULL);
        if (g > 0 && g <= txn_group_count(m)) {
            txn_add_group(m, g);
        }
    }
}
