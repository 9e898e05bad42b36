/* This file takes a group through the phases of a load, and keeps other clients out meanwhile. */
#include <inttypes.h>

#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "model/lock/recovery.h"
#include "shard/standby/standby.h"

/* ---- commands of clients --------------------------------------------------------------------- */

/* Open transactions must end, and the nodes must go on reading the users and changing the map. */
static bool needs_pass(const struct shard *s, const struct command *command)
{
    if (s->options.group == 0) {
        return (command->flags & COMMAND_WRITE) != 0 &&
               (command->type == OBJECT_TYPE_HASH || command->id == COMMAND_ID_DEL);
    }
    if (command->argument == ARGUMENT_ZNODES) {
        return loading_is_restore(&s->state.load.order) || s->state.load.order.is_awaited;
    }
    return !command_has_trait(command, TRAIT_ANY_RANGE) &&
           !command_has_trait(command, TRAIT_IN_GROUP_0) && command->id != COMMAND_ID_EXPIRE_DUE &&
           command->id != COMMAND_ID_REVOKE;
}

static bool is_ordinary_write(const struct command *command)
{
    return (command->flags & COMMAND_WRITE) != 0 && command->id != COMMAND_ID_FILL;
}

/* Even the loader changes keys only by records. ZooKeeper's clients cannot do without a session. */
static bool is_client_of_standby(const struct shard *s,
                                 const struct command *command,
                                 uint16_t pass)
{
    if (pass == loading_pass(&s->state.load)) {
        return s->options.group != 0 && command->id != COMMAND_ID_FILL;
    }
    return loading_is_standby(&s->state.load) && command->argument != ARGUMENT_ZNODES;
}

static const char *refusal(const struct shard *s, const struct command *command, uint16_t pass)
{
    const struct loading_state *load = &s->state.load;
    if ((pass == 0 && !loading_shuts_out(load)) ||
        (pass == LOAD_PASS_OF_NODE && s->options.group == 0) || !needs_pass(s, command)) {
        return NULL;
    }
    if (s->options.group == 0 && pass == loading_settler_pass(load)) {
        return NULL;
    }
    /* A leader proposes the end of a lease only once, and the demotion may yet be undone. */
    if (loading_is_demoting(load) &&
        (command->id == COMMAND_ID_LOCKFREE || command->id == COMMAND_ID_ZKFREE)) {
        return NULL;
    }
    if (pass != loading_pass(load) && pass != 0 && (command->flags & COMMAND_WRITE) != 0) {
        return LOAD_HAS_ENDED;
    }
    if (loading_takes_deltas(load) && is_client_of_standby(s, command, pass)) {
        return standby_refusal(s, command);
    }
    if (loading_shuts_out(load) &&
        (pass != loading_pass(load) || command->argument == ARGUMENT_LOCKS)) {
        /* Some clients know this error by its whole text. */
        return "LOADING Redis is loading the dataset in memory";
    }
    if (load->progress.position > 0 && is_ordinary_write(command)) {
        return "ERR a load takes either records or other writes";
    }
    return NULL;
}

bool shard_shuts_out(const struct shard *s,
                     const struct command *command,
                     uint16_t pass,
                     struct buf *reply)
{
    const char *error = refusal(s, command, pass);
    if (error != NULL) {
        resp_write_error(reply, error);
    }
    return error != NULL;
}

static bool has_lock_verb(const struct shard *s, enum lock_verb verb)
{
    struct lock_request request;
    return lock_request_read(s->args.list[1], &request) == STATUS_OK && request.verb == verb;
}

/* ZooKeeper's sessions either go on during a load, or their gateways must learn of their end. */
bool shard_shuts_out_lock_read(struct shard *s, const struct shard_command *c, struct buf *reply)
{
    return loading_shuts_out(&s->state.load) && !has_lock_verb(s, LOCK_RENEW) &&
           shard_shuts_out(s, c->command, c->head.pass, reply);
}

/* Holders of the old cluster may still trust their leases (LOAD-7). */
static bool delays_lock(struct shard *s, const struct command *command, struct buf *reply)
{
    struct loading_state *load = &s->state.load;
    if (s->progress.stamp_ms >= load->locks_from_ms) {
        load->locks_from_ms = 0; /* A slower clock must not bring the delay back. */
        return false;
    }
    /* A time that is set back by hours must not add them to the delay. */
    if (s->state.level >= LEVEL_RESTORED_SETTINGS && load->order.lock_delay_ms > 0 &&
        loading_lock_delay_ms(load, s->progress.stamp_ms) > load->order.lock_delay_ms) {
        load->locks_from_ms = s->progress.stamp_ms + load->order.lock_delay_ms;
    }
    if (command->id != COMMAND_ID_LOCKTAKE || !has_lock_verb(s, LOCK_ACQUIRE)) {
        return false;
    }
    resp_write_errorf(reply,
                      "TRYAGAIN the cluster was just restored, and grants no lock for %" PRIu64
                      " ms more",
                      load->locks_from_ms - s->progress.stamp_ms);
    return true;
}

/* A restored tree is swept, and old clients call on it, without anybody having used it. */
static bool is_upkeep_of_tree(const struct shard *s, const struct command *command)
{
    struct zk_order order;
    return command->argument == ARGUMENT_ZNODES &&
           zk_order_read(s->args.list[1], &order) == STATUS_OK && order.verb != ZK_VERB_WRITE;
}

/* Nodes note their options, as when settings are restored, without any client having come. */
static bool is_upkeep_of_catalog(const struct shard *s, const struct shard_command *c)
{
    return s->options.group == 0 && s->state.level >= LEVEL_HISTORY &&
           c->head.pass == LOAD_PASS_OF_NODE;
}

bool shard_shuts_out_logged(struct shard *s, const struct shard_command *c, struct buf *reply)
{
    if (c->command->id == COMMAND_ID_SCRIPTED) {
        return false; /* Its jobs must hear of their outcomes, so script_apply checks the pass. */
    }
    if (shard_shuts_out(s, c->command, c->head.pass, reply) || delays_lock(s, c->command, reply)) {
        return true;
    }
    if (loading_takes_deltas(&s->state.load)) {
        return c->command->id == COMMAND_ID_EXPIRE_DUE; /* Its entry's time is all that it needs. */
    }
    if (!s->state.load.has_writes && shard_has_loaded(s)) {
        s->state.load.has_writes = is_ordinary_write(c->command) && needs_pass(s, c->command) &&
                                   !is_upkeep_of_tree(s, c->command) && !is_upkeep_of_catalog(s, c);
    }
    return false;
}

bool shard_admits_outcome(struct shard *s, bool writes)
{
    struct loading_state *load = &s->state.load;
    if (s->progress.pass != loading_pass(load) ||
        (writes && (load->progress.position > 0 || loading_takes_deltas(load)))) {
        return false;
    }
    load->has_writes |= writes && shard_has_loaded(s);
    return true;
}

/* ---- reports --------------------------------------------------------------------------------- */

const struct loading_state *shard_loading_state(const struct shard *s)
{
    return &s->state.load;
}

static struct loading_report report_of(const struct shard *s, uint64_t now_ms, bool tree_obstructs)
{
    struct loading_report report = {
        .state = s->state.load,
        .counter = shard_counter_at(s, now_ms),
        .leases = lock_table_rows(s->state.locks) - shard_lock_counts(s).zk_sessions,
        .range = s->state.range,
        .level = (uint8_t)s->state.level,
    };
    for (unsigned i = 0; i < DATABASES_STORED && s->options.group != 0; i++) {
        report.keys[i] = s->state.databases[i].keys;
    }
    if (!tree_obstructs && !loading_owns_tree(&s->state.load)) {
        report.keys[DATABASE_ZNODES] = 0;
    }
    return report;
}

static struct loading_order order_of(const struct command_call *call)
{
    struct decoder d = decoder_of(call->args[1]);
    struct loading_order order;
    loading_order_decode(&d, &order);
    return order;
}

static void answer(const struct shard *s, const struct command_call *call, bool tree_obstructs)
{
    struct loading_report report = report_of(s, call->now_ms, tree_obstructs);
    struct buf bytes = buf_empty(KIB);
    loading_report_append(&bytes, &report);
    resp_write_bulk(call->reply, buf_bytes(&bytes));
    buf_deinit(&bytes);
}

enum status shard_loading_look(struct shard *s, const struct command_call *call)
{
    struct loading_order order = order_of(call);
    bool tree_obstructs = false;
    if (!shard_znodes_obstruct(s, call->view, &order, &tree_obstructs)) {
        return STATUS_NOT_CACHED;
    }
    answer(s, call, tree_obstructs);
    return STATUS_OK;
}

void shard_note_use(struct shard *s, const struct command *command)
{
    if (is_ordinary_write(command) && needs_pass(s, command)) {
        s->state.is_new = false;
    }
}

bool shard_is_used(const struct shard *s)
{
    return shard_has_loaded(s) || (s->state.operations > 0 && !s->state.is_new);
}

enum status shard_loading_facts(struct shard *s, const struct command_call *call)
{
    struct replica_base applied;
    struct buf bytes;
    replica_base(s->replica, &applied);
    struct loading_facts facts = {
        .term = applied.term,
        .index = applied.index,
        .bytes = shard_bytes(s),
        .settings = s->state.maxmemory,
        .is_used = shard_is_used(s),
    };
    buf_init(&bytes, KIB);
    loading_facts_append(&bytes, &facts);
    resp_write_bulk(call->reply, buf_bytes(&bytes));
    buf_deinit(&bytes);
    return STATUS_OK;
}

/* ---- phases ---------------------------------------------------------------------------------- */

enum status shard_loading_validate(struct bytes argument)
{
    struct decoder d = decoder_of(argument);
    struct loading_order order;
    loading_order_decode(&d, &order);
    return decoder_is_done(&d) ? STATUS_OK : STATUS_CORRUPT;
}

/* A COMMIT needs no pass, so it could write into a group that was found or made empty (LOAD-2). */
static bool has_open_votes(const struct shard *s)
{
    return participant_prepared_count(s->state.participant) > 0;
}

static void enter(struct shard *s, const struct loading_order *order)
{
    struct loading_state *load = &s->state.load;
    if (loading_takes_deltas(load)) {
        load->copied_to = s->state.operations;
        lock_queue_wake(s);
    }
    load->order = *order;
    load->order.delta.stage = DELTA_IDLE;
    load->has_writes = false;
    load->has_gap =
        order->phase == LOAD_LOADING && order->delta.attempt > 0 && !loading_can_be_undone(order);
    if (loading_takes_deltas(load) && s->options.group != 0) {
        load->copied_to = VERSION_UNKNOWN;
    }
}

static bool is_flush(const struct shard *s, const struct loading_order *order)
{
    return s->state.level >= LEVEL_HOSTS && loading_is_flush(order);
}

static void close_if_empty(struct shard *s, const struct loading_order *order)
{
    struct loading_report report = report_of(s, 0, false);
    if ((loading_report_count(&report) > 0 && !is_flush(s, order)) || has_open_votes(s)) {
        return;
    }
    if (loading_report_count(&report) > 0) {
        reached("load: a group with keys closes for a flush");
    }
    enter(s, order);
    if (s->options.group == 0) {
        return;
    }
    s->state.operations = MAX(s->state.operations, order->floor);
    /* Records have no events, so clients must forget that they have seen their keys absent. */
    view_tell(&s->apply.view.base, (struct touch){.kind = TOUCH_FLUSHED});
    if (loading_is_restore(order)) {
        shard_znodes_clear(s);
    }
}

/* The holders still trust their leases, so the lock delay says for how long (SWITCH-3). */
static void end_leases(struct shard *s)
{
    struct loading_state *load = &s->state.load;
    uint64_t longest_ms = lock_table_longest_ms(s->state.locks);
    longest_ms = MAX(longest_ms, loading_lock_delay_ms(load, s->progress.stamp_ms));
    if (longest_ms > 0) {
        reached("demotion: leases end");
        load->order.lock_delay_ms = (uint32_t)MIN(longest_ms, UINT32_MAX);
        load->locks_from_ms = s->progress.stamp_ms + longest_ms;
    }
    lock_table_end_named(s->state.locks, s->state.time_ms, shard_lease_clock_us(s));
    shard_znodes_end_sessions(s);
    ensure(lock_table_rows(s->state.locks) == 0);
}

/* A COMMIT or a chore would change rows after the last delta, and beneath later ones. */
static void finish_demotion(struct shard *s)
{
    if (has_open_votes(s) || shard_page_counts(s).chores > 0) {
        reached("demotion: a group is not at rest yet");
        return;
    }
    end_leases(s);
    if (s->options.key_changed != NULL) {
        s->options.key_changed(s->options.owner, SHARD_ALL_DATABASES, NULL, 0);
    }
    s->state.load.order.delta.stage = DELTA_IDLE;
    lock_queue_wake(s);
}

/* After a recovery the order may be of a later delta, so that the group has a gap. */
static void demote(struct shard *s, const struct loading_order *order)
{
    struct loading_state *load = &s->state.load;
    enter(s, order);
    if (s->options.group != 0) {
        load->order.delta = (struct loading_delta){.attempt = 1,
                                                   .decided = 1,
                                                   .moment.time_ms = order->delta.moment.time_ms,
                                                   .serves = true,
                                                   .stage = DELTA_DRAINING};
        finish_demotion(s);
    }
}

static void end(struct shard *s, const struct loading_order *order)
{
    shard_fill_end(s);
    enter(s, order);
    if (order->takes_deltas && s->options.group != 0) {
        s->state.operations = MAX(s->state.operations, order->floor); /* It may have a gap. */
    }
    if (order->time_ms > s->state.time_ms) {
        shard_advance_time(s, order->time_ms);
    }
    if (order->lock_delay_ms > 0) {
        s->state.load.locks_from_ms = s->progress.stamp_ms + order->lock_delay_ms;
    } else if (loading_is_restore(order) && !loading_can_be_undone(order) &&
               s->state.level >= LEVEL_RESTORED_SETTINGS) {
        /* The delay of an earlier restore has gone with its data. */
        s->state.load.locks_from_ms = 0;
    }
}

/* All that the group reports is the load's, or is what a flush is to delete. */
static void empty_and_open(struct shard *s, const struct loading_order *order)
{
    struct view *view = &s->apply.view.base;
    s->state.load.order.phase = LOAD_ABORTING;
    if (has_open_votes(s)) {
        return;
    }
    shard_fill_end(s);
    if (order->is_held) {
        lock_table_end_named(s->state.locks, s->state.time_ms, shard_lease_clock_us(s));
    }
    struct loading_report report = report_of(s, 0, false);
    for (unsigned i = 0; i < DATABASES_STORED; i++) {
        if (report.keys[i] > 0) {
            view_select(view, (uint8_t)i);
            view_flush(view);
        }
    }
    enter(s, order);
}

/* The other groups hear only of what the metadata group has decided, so they skip phases. */
static bool may_follow(const struct shard *s, enum loading_phase next)
{
    static const unsigned deciding[LOAD_PHASE_END] = {
        [LOAD_CLOSING] = 1u << LOAD_LOADING | 1u << LOAD_REFUSING,
        [LOAD_LOADING] = 1u << LOAD_ENDING | 1u << LOAD_ABORTING,
        [LOAD_REFUSING] = 1u << LOAD_ABORTED,
        [LOAD_ABORTING] = 1u << LOAD_ABORTED,
        [LOAD_ENDING] = 1u << LOAD_ENDED,
    };
    static const unsigned following[LOAD_PHASE_END] = {
        [LOAD_LOADING] = 1u << LOAD_ENDED | 1u << LOAD_ABORTED,
        [LOAD_ABORTING] = 1u << LOAD_ABORTED,
    };
    if (s->state.load.order.is_demotion && s->state.load.order.phase == LOAD_CLOSING) {
        return next == LOAD_LOADING || next == LOAD_ENDING;
    }
    const unsigned *table = s->options.group == 0 ? deciding : following;
    return (table[s->state.load.order.phase] & 1u << next) != 0;
}

static void follow(struct shard *s, const struct loading_order *order)
{
    const struct loading_state *load = &s->state.load;
    if (order->number > load->order.number && !loading_is_closed(load)) {
        bool closes = order->phase == (s->options.group == 0 ? LOAD_CLOSING : LOAD_LOADING);
        if (closes && order->is_demotion) {
            demote(s, order);
        } else if (closes) {
            close_if_empty(s, order);
        } else if (order->phase == LOAD_ABORTED ||
                   (order->phase == LOAD_ENDED && order->is_demotion)) {
            enter(s, order); /* A late order to close then has no effect. */
        }
    } else if (order->number == load->order.number && may_follow(s, order->phase) &&
               standby_may_leave(s, order)) {
        if (order->phase == LOAD_ENDED) {
            end(s, order);
        } else if (order->phase == LOAD_ABORTED) {
            empty_and_open(s, order);
        } else {
            enter(s, order);
        }
    }
}

static bool is_about_delta(const struct shard *s, const struct loading_order *order)
{
    const struct loading_order *now = &s->state.load.order;
    return now->takes_deltas && now->phase == LOAD_LOADING && order->phase == LOAD_LOADING &&
           order->number == now->number;
}

static unsigned level_of(const struct loading_order *order)
{
    if (order->is_demotion) {
        return LEVEL_SWITCHOVER;
    }
    if (order->is_held) {
        return LEVEL_CHECKED_LOADS;
    }
    return order->takes_deltas ? LEVEL_HISTORY : LEVEL_BACKUP;
}

/* An order that does not fit has no effect. Its sender learns from the report what holds. */
enum status shard_loading_step(struct shard *s, const struct command_call *call)
{
    struct loading_order order = order_of(call);
    bool tree_obstructs = false;
    if (order.phase == LOAD_LOADING && !is_flush(s, &order) && !order.is_demotion &&
        !shard_znodes_obstruct(s, call->view, &order, &tree_obstructs)) {
        return shard_apply_stopped(s);
    }
    if (is_about_delta(s, &order) && loading_is_demoting(&s->state.load)) {
        finish_demotion(s);
    } else if (is_about_delta(s, &order)) {
        if (!standby_follow(s, &order)) {
            return shard_apply_stopped(s);
        }
    } else if (s->state.level >= level_of(&order) && !tree_obstructs) {
        follow(s, &order);
    }
    answer(s, call, tree_obstructs);
    return STATUS_OK;
}

/* Answers with the delay that is left. A late order must not shorten that of a later load. */
enum status shard_loading_shorten_delay(struct shard *s, const struct command_call *call)
{
    struct loading_order order = order_of(call);
    struct loading_state *load = &s->state.load;
    uint64_t now_ms = s->progress.stamp_ms;
    if (order.number >= load->order.number &&
        order.lock_delay_ms < loading_lock_delay_ms(load, now_ms)) {
        load->locks_from_ms = order.lock_delay_ms > 0 ? now_ms + order.lock_delay_ms : 0;
    }
    resp_write_integer(call->reply, (int64_t)loading_lock_delay_ms(load, now_ms));
    return STATUS_OK;
}
