/*
 * This file checks that a forwarded command is one that the peer's gateway could have sent to this
 * group (ROUTER-9). Whatever passes reaches a shard and its log, so nothing is taken on trust.
 */
#include "base/endian.h"
#include "gateway/router/internal.h"
#include "messaging/notify/event.h"
#include "model/data/slot.h"
#include "model/format/script_message.h"
#include "model/keyspace/effects.h"

static bool is_script(const struct command *command)
{
    return (command->flags & COMMAND_SCRIPT) != 0;
}

static bool is_request_good(const struct router_peer *peer,
                            const struct command *command,
                            const struct entry_command *c)
{
    if (c->request.node != peer->node || c->request.start_number != peer->start_number) {
        return false; /* a peer may use only its own sequences and watermarks (DUP-1) */
    }
    if ((command->flags & COMMAND_WRITE) == 0 && c->request.sequence == 0) {
        return true;
    }
    bool may_be_logged = (command->flags & COMMAND_WRITE) != 0 || shard_can_have_place(command);
    return may_be_logged && c->request.sequence > c->watermark &&
           c->request.sequence - c->watermark < CLIENT_SESSION_WINDOW;
}

/* A command from before a split never executes, but its gateway must get the group's verdict. */
static bool is_owner(const struct router *r, uint32_t group, uint32_t owner)
{
    while (r->is_checking_old && owner > group) {
        owner = r->options.slots->parents[owner];
    }
    return owner == group;
}

/* Returns whether a gateway would have routed the command to this group. */
static bool is_place_good(const struct router *r,
                          uint32_t group,
                          const struct command *command,
                          const struct bytes *args,
                          size_t arg_count)
{
    if (command->policy == COMMAND_ALL_GROUPS) {
        return group > 0;
    }
    if (command->policy == COMMAND_BY_CURSOR) {
        uint64_t cursor = 0;
        return scan_cursor_read(args[1], &cursor) &&
               is_owner(r, group, router_group_of_cursor(r, cursor));
    }
    if (command_judge_keys(command, args, arg_count) != COMMAND_KEYS_FIT) {
        return false;
    }
    bool has_all_slots = group == 0 || r->options.slots->group_count == 1;
    size_t count = has_all_slots ? 0 : command_key_count(command, args, arg_count);
    for (size_t i = 0; i < count; i++) {
        size_t at = command_key_at(command, args, arg_count, i);
        if (!is_owner(r, group, router_group_of_slot(r, slot_of_key(args[at])))) {
            return false;
        }
    }
    return true;
}

/* ---- one command ----------------------------------------------------------------------------- */

/* Repeats a gateway's general checks, and checks that this build can run the command. */
static bool is_head_good(const struct command *command, const struct entry_command *c)
{
    return c->semantics <= command->semantics && c->database < LIMIT_DATABASES &&
           (c->resp == 2 || c->resp == 3) && c->arg_count < LIMIT_ARGUMENTS &&
           command_arity_fits(command, (size_t)c->arg_count + 1);
}

/* Reads the arguments and checks their sizes and that the keys belong to this group. */
static bool are_args_good(struct router *r,
                          uint32_t group,
                          const struct command *command,
                          const struct entry_command *c,
                          struct entry_reader *reader)
{
    size_t arg_count = (size_t)c->arg_count + 1;
    struct bytes *args = router_args(r, arg_count);
    args[0] = bytes_of_text(command->name);
    for (size_t i = 1; i < arg_count; i++) {
        if (entry_next_arg(reader, &args[i]) != STATUS_OK || args[i].size > LIMIT_VALUE_BYTES) {
            return false;
        }
    }
    return is_place_good(r, group, command, args, arg_count);
}

/* ---- transactions ---------------------------------------------------------------------------- */

static bool is_key_good(const struct router *r, uint32_t group, struct bytes key)
{
    return key.size <= LIMIT_KEY_BYTES &&
           is_owner(r, group, router_group_of_slot(r, slot_of_key(key)));
}

/* The body may have only commands on this group's keys or on databases, without request ids. */
static bool are_commands_good(struct router *r,
                              uint32_t group,
                              const struct txn_work *work,
                              bool has_scripts)
{
    struct entry_reader reader;
    entry_reader_of(work->body, &reader);
    for (uint32_t i = 0; i < work->command_count; i++) {
        struct entry_command c;
        if (entry_next(&reader, &c) != STATUS_OK) {
            return false;
        }
        const struct command *command = command_by_id(c.id);
        if (command == NULL ||
            !(command_is_of_body(command) || (has_scripts && is_script(command))) ||
            !is_head_good(command, &c) || c.request.node != 0 || c.request.start_number != 0 ||
            c.request.sequence != 0 || c.watermark != 0 ||
            !are_args_good(r, group, command, &c, &reader)) {
            return false;
        }
    }
    return true;
}

/* A flush belongs to every group, and so does its event. The shard checks who may send one. */
static bool are_effects_good(const struct router *r, uint32_t group, const struct txn_work *work)
{
    struct bytes effects = work->body;
    while (effects.size > 0) {
        struct effect e;
        if (effect_take(&effects, &e) != STATUS_OK) {
            return false;
        }
        bool is_flush =
            e.kind == EFFECT_FLUSH || (e.kind == EFFECT_EVENT && e.event == EVENT_FLUSHED);
        if (is_flush ? (work->flags & TXN_IS_LARGE) == 0
                     : !is_owner(r, group, router_group_of_slot(r, effect_slot(&e)))) {
            return false;
        }
    }
    return true;
}

static bool are_compares_good(const struct router *r, uint32_t group, const struct txn_work *work)
{
    struct bytes rest = work->compares;
    for (uint32_t i = 0; i < work->compare_count; i++) {
        struct txn_compare compare;
        if (txn_compare_take(&rest, &compare) != STATUS_OK || !is_key_good(r, group, compare.key)) {
            return false;
        }
    }
    return true;
}

static bool are_participants_good(const struct router *r,
                                  uint32_t group,
                                  const struct txn_work *work)
{
    struct bytes participants = work->participants;
    bool is_sequenced = (work->flags & TXN_IS_SEQUENCED) != 0;
    bool is_named = false;
    for (size_t i = 0; i + 1 < participants.size; i += 2) {
        uint16_t participant = get_u16_le(participants.data + i);
        is_named = is_named || participant == group;
        if ((participant == TXN_SEQUENCER && !is_sequenced) ||
            participant > r->options.slots->group_count) {
            return false;
        }
    }
    return is_named;
}

static bool is_empty_id(const struct txn_id *id)
{
    return id->node == 0 && id->start_number == 0 && id->sequence == 0;
}

static bool is_of_peer(const struct router_peer *peer, const struct txn_id *id)
{
    return id->node == peer->node && id->start_number == peer->start_number;
}

static bool is_work_good(struct router *r,
                         const struct router_peer *peer,
                         uint32_t group,
                         enum command_id id,
                         struct bytes argument)
{
    struct txn_work work;
    bool is_prepare = id == COMMAND_ID_TXNPREPARE;
    if (txn_work_read(argument, &work) != STATUS_OK ||
        (id == COMMAND_ID_EXEC && (work.flags & TXN_IS_COMBINED) != 0)) {
        return false;
    }
    bool is_under_lock = id == COMMAND_ID_EXEC && is_of_peer(peer, &work.id) &&
                         work.id.sequence > 0 && work.id.sequence <= TXN_SEQUENCE_MAX;
    bool is_good =
        is_prepare
            ? is_of_peer(peer, &work.id) && work.watermark < work.id.sequence - work.piece &&
                  work.id.sequence <= TXN_SEQUENCE_MAX && are_participants_good(r, group, &work)
            : (is_empty_id(&work.id) || is_under_lock) && work.watermark == 0 &&
                  work.participant_count == 0 &&
                  (work.flags & (TXN_WAITS_FOR_LOCKS | TXN_IS_EFFECTS | TXN_IS_LARGE)) == 0;
    bool is_effects = (work.flags & TXN_IS_EFFECTS) != 0;
    return is_good && are_compares_good(r, group, &work) &&
           (is_effects ? are_effects_good(r, group, &work)
                       : are_commands_good(r, group, &work, false));
}

static bool is_script_request_good(struct router *r, uint32_t group, struct bytes argument)
{
    struct script_request request;
    return script_request_read(argument, &request) == STATUS_OK &&
           are_compares_good(r, group, &request.work) &&
           are_commands_good(r, group, &request.work, true);
}

static bool are_keys_good(const struct router *r, uint32_t group, struct bytes keys)
{
    while (keys.size > 0) {
        struct txn_key key;
        if (txn_key_take(&keys, &key) != STATUS_OK ||
            (group > 0 && !is_key_good(r, group, key.key))) {
            return false;
        }
    }
    return true;
}

static bool is_look_good(const struct router *r, uint32_t group, struct bytes argument)
{
    struct txn_look look;
    return txn_look_read(argument, &look) == STATUS_OK &&
           (look.is_scan || are_keys_good(r, group, look.body));
}

/*
 * Only the coordinator may raise its finished watermark, and only a node itself may declare its
 * earlier start numbers dead, unless it was removed. Any node may send CHECK or an outcome.
 */
static bool is_order_good(const struct router *r,
                          const struct router_peer *peer,
                          const struct command *command,
                          struct bytes argument)
{
    struct txn_order order;
    if (txn_order_read(argument, &order) != STATUS_OK) {
        return false;
    }
    bool is_own = is_of_peer(peer, &order.id);
    bool is_of_one = order.id.sequence > 0 && (order.watermark == 0 || is_own);
    bool is_dead = order.id.node == peer->node && order.id.start_number < peer->start_number;
    bool is_removed =
        r->options.start_closed != NULL && order.id.start_number > 0 &&
        order.id.start_number <= r->options.start_closed(r->options.owner, order.id.node);
    enum internal_argument kind = command->argument;
    bool may_have_detail =
        command->id == COMMAND_ID_TXNEXECUTE || (command->id == COMMAND_ID_TXNSEQUENCE && is_own);
    if (order.detail.size > 0 && !may_have_detail) {
        return false;
    }
    if (kind == ARGUMENT_TXN) {
        return is_of_one && order.watermark < order.id.sequence;
    }
    return order.id.sequence == 0 && (kind == ARGUMENT_WATERMARK ? is_own : is_dead || is_removed);
}

static bool is_lock_request_good(const struct router *r, uint32_t group, struct bytes argument)
{
    struct lock_request request;
    if (lock_request_read(argument, &request) != STATUS_OK ||
        lock_verb_is_of_leader(request.verb)) {
        return false;
    }
    for (struct bytes name;
         lock_verb_has_names(request.verb) && lock_name_take(&request.items, &name);) {
        if (!is_key_good(r, group, name)) {
            return false;
        }
    }
    return request.verb != LOCK_OPEN || is_key_good(r, group, request.owner);
}

static bool is_zk_order_good(struct bytes argument)
{
    struct zk_order order;
    return zk_order_read(argument, &order) == STATUS_OK && order.verb != ZK_VERB_EXPIRE &&
           order.verb != ZK_VERB_SWEEP;
}

/* Checks that a coordinator on the peer could have sent this argument of an internal command. */
static bool is_transact_good(struct router *r,
                             const struct router_peer *peer,
                             uint32_t group,
                             const struct command *command,
                             struct bytes argument)
{
    switch (command->argument) {
    case ARGUMENT_WORK:
        return is_work_good(r, peer, group, command->id, argument);
    case ARGUMENT_SCRIPTS:
        return is_script_request_good(r, group, argument);
    case ARGUMENT_KEYS:
        return are_keys_good(r, group, argument);
    case ARGUMENT_LOOK:
        return is_look_good(r, group, argument);
    case ARGUMENT_TXN:
    case ARGUMENT_WATERMARK:
    case ARGUMENT_DEAD_START:
        return is_order_good(r, peer, command, argument);
    case ARGUMENT_LOCKS:
        return is_lock_request_good(r, group, argument);
    case ARGUMENT_ZNODES:
        return group == ZK_GROUP && is_zk_order_good(argument);
    case ARGUMENT_EMPTY:
        return (command->flags & COMMAND_READ) != 0;
    case ARGUMENT_LOAD:
    case ARGUMENT_LIMIT:
    case ARGUMENT_SEARCH:
    case ARGUMENT_HISTORY:
        return true; /* It has no keys, and the shard checks the rest. */
    default:
        return false; /* The rest, and EXPIREDUE, are for leaders and not for gateways. */
    }
}

/* ---- the check ------------------------------------------------------------------------------- */

bool router_is_good(struct router *r,
                    const struct router_peer *peer,
                    uint32_t group,
                    struct bytes encoded)
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(encoded, &reader);
    if (encoded.size > ROUTER_COMMAND_BYTES_MAX || entry_next(&reader, &c) != STATUS_OK) {
        return false;
    }
    const struct command *command = command_by_id(c.id);
    if (command == NULL || !is_head_good(command, &c) || !is_request_good(peer, command, &c)) {
        return false;
    }
    if (c.range_version > r->options.slots->versions[group]) {
        return false; /* Its keys can be checked once this node has learned of the split. */
    }
    r->is_checking_old = c.range_version < r->options.slots->versions[group];
    if (command->id == COMMAND_ID_MAPSWAP || command->id == COMMAND_ID_UNDEFINE) {
        return group == 0 && are_args_good(r, group, command, &c, &reader) &&
               entry_is_read(&reader);
    }
    if ((command->flags & COMMAND_INTERNAL) != 0 && !command->is_forwarded) {
        /* The trait would also let VERSIONS into the groups that a load has closed. */
        bool is_for_group = group > 0 || command_has_trait(command, TRAIT_IN_GROUP_0) ||
                            command->id == COMMAND_ID_VERSIONS;
        struct bytes argument;
        return entry_next_arg(&reader, &argument) == STATUS_OK && entry_is_read(&reader) &&
               is_for_group && is_transact_good(r, peer, group, command, argument);
    }
    return !is_script(command) && are_args_good(r, group, command, &c, &reader) &&
           entry_is_read(&reader);
}
