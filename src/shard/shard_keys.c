/*
 * This file decodes a command and finds the keys that it names: in its arguments or, for internal
 * commands, in bodies, compares and effects. It validates internal commands, and lists their code.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "base/mem.h"
#include "command/keys/scan.h"
#include "model/format/script_message.h"
#include "model/index/message.h"
#include "model/keyspace/effects.h"
#include "shard/txn/internal.h"
#include "shard/upkeep/recovery.h"

/* ---- decoding -------------------------------------------------------------------------------- */

/* Repeats the gateway's checks, because the command now comes from a disk or a peer. */
static enum status check_command(const struct shard_command *c,
                                 const struct bytes *args,
                                 size_t args_bytes)
{
    _Static_assert(LIMIT_OPTION_ARGUMENTS <= LIMIT_COMMAND_KEYS, "a short command's keys fit");
    size_t arg_count = (size_t)c->head.arg_count + 1;
    bool is_short = args_bytes <= LIMIT_KEY_BYTES && arg_count < LIMIT_OPTION_ARGUMENTS;
    bool has_database = c->head.database < LIMIT_DATABASES ||
                        (database_has_rows(c->head.database) && c->command->id == COMMAND_ID_CHORE);
    bool is_good =
        has_database && (c->head.resp == 2 || c->head.resp == 3) &&
        command_arity_fits(c->command, arg_count) &&
        (is_short || command_judge_keys(c->command, args, arg_count) == COMMAND_KEYS_FIT);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

/* Decodes the next command as the row `as`, or as that of its id if this is NULL. */
static enum status read_as(const struct shard *s,
                           const struct command *as,
                           struct shard_args *args,
                           struct entry_reader *reader,
                           struct shard_command *out)
{
    const uint8_t *start = reader->at;
    enum status status = entry_skip(reader, &out->head);
    if (status != STATUS_OK) {
        return status;
    }
    size_t needed = (size_t)out->head.arg_count + 1;
    if (needed > args->capacity) {
        args->list = mem_realloc(args->list, needed * sizeof args->list[0]);
        args->capacity = needed;
    }
    struct bytes encoded = bytes_of(start, (size_t)(reader->at - start));
    status = entry_args(encoded, out->head.arg_count, args->list + 1);
    if (status != STATUS_OK) {
        return status;
    }
    const struct command *command = as != NULL ? as : command_by_id(out->head.id);
    if (as == NULL && (command == NULL || out->head.semantics > command->semantics ||
                       command->level > s->options.level_newest)) {
        return STATUS_UNSUPPORTED; /* A newer build wrote it. */
    }
    out->command = command;
    args->list[0] = bytes_of_text(command->name);
    return check_command(out, args->list, encoded.size - ENTRY_COMMAND_HEADER_BYTES);
}

enum status shard_read_command(const struct shard *s,
                               struct shard_args *args,
                               struct entry_reader *reader,
                               struct shard_command *out)
{
    return read_as(s, NULL, args, reader, out);
}

/* ---- commands of a body ---------------------------------------------------------------------- */

static bool may_be_in(const struct body *b, const struct command *command)
{
    if (!b->has_scripts) {
        return command_is_of_body(command) && (!b->needs_keys || command->keys.first != 0);
    }
    return (command->flags & COMMAND_SCRIPT) != 0 ||
           (command_is_of_body(command) && command->keys.first != 0);
}

bool body_try_next(struct shard *s, struct body *b)
{
    const uint8_t *start = b->reader.at;
    if (b->left == 0) {
        return false;
    }
    b->left--;
    b->status = shard_read_command(s, &s->body_args, &b->reader, &b->c);
    if (b->status == STATUS_OK && !may_be_in(b, b->c.command)) {
        b->status = STATUS_CORRUPT;
    }
    b->encoded = bytes_of(start, (size_t)(b->reader.at - start));
    return b->status == STATUS_OK;
}

/* WALK needs an entry like a write, because its rows are collected just before apply. */
static bool needs_entry(const struct command *command)
{
    return (command->flags & COMMAND_WRITE) != 0 || command->id == COMMAND_ID_WALK;
}

static enum status check_body(struct shard *s, struct body b, bool has_entry)
{
    while (body_try_next(s, &b)) {
        if (!has_entry && needs_entry(b.c.command)) {
            return STATUS_CORRUPT;
        }
    }
    return b.status;
}

/* Returns the bit mask of the databases that effects flush. */
static uint32_t flushed_by(struct bytes effects)
{
    uint32_t databases = 0;
    for (struct effect e; effect_take(&effects, &e) == STATUS_OK;) {
        databases |= e.kind == EFFECT_FLUSH ? 1u << e.database : 0;
    }
    return databases;
}

/* A gateway flushes only in the head of a large transaction, and only the databases of clients. */
static enum status check_effects(const struct txn_work *work)
{
    bool is_head = (work->flags & TXN_IS_LARGE) != 0 && work->piece == 0;
    return flushed_by(work->body) >> (is_head ? LIMIT_DATABASES : 0) == 0 ? STATUS_OK
                                                                          : STATUS_CORRUPT;
}

enum status shard_read_scan(struct shard *s, const struct txn_look *look, struct shard_command *out)
{
    struct entry_reader reader;
    entry_reader_of(look->body, &reader);
    enum status status = read_as(s, scan_command(), &s->body_args, &reader, out);
    return status == STATUS_OK && out->head.id == COMMAND_ID_SCAN ? STATUS_OK : STATUS_CORRUPT;
}

/* ---- arguments ------------------------------------------------------------------------------- */

static bool is_participant(const struct txn_work *work, uint16_t group)
{
    for (size_t i = 0; i < work->participants.size; i += 2) {
        if (get_u16_le(work->participants.data + i) == group) {
            return true;
        }
    }
    return false;
}

static enum status check_work(struct shard *s, const struct command *command, struct bytes argument)
{
    struct txn_work w;
    bool is_prepare = command->id == COMMAND_ID_TXNPREPARE;
    enum status status = txn_work_read(argument, &w);
    if (status != STATUS_OK) {
        return status == STATUS_UNSUPPORTED ? status : STATUS_CORRUPT;
    }
    if (is_prepare || w.id.node != 0) {
        bool is_id = w.id.start_number > 0 && w.id.sequence > 0 &&
                     w.id.sequence <= TXN_SEQUENCE_MAX && w.watermark <= TXN_SEQUENCE_MAX;
        if (!is_id || (is_prepare && !is_participant(&w, s->options.group))) {
            return STATUS_CORRUPT;
        }
    }
    if (is_prepare ? !sequenced_is_valid(&w) : (w.flags & TXN_IS_SEQUENCED) != 0) {
        return STATUS_CORRUPT;
    }
    if ((w.flags & TXN_IS_EFFECTS) != 0) {
        return is_prepare ? check_effects(&w) : STATUS_CORRUPT;
    }
    struct body b = body_of(&w);
    b.needs_keys = (w.flags & TXN_IS_SEQUENCED) != 0;
    return check_body(s, b, command->id != COMMAND_ID_EXECREAD);
}

static enum status check_script_request(struct shard *s, struct bytes argument)
{
    struct script_request request;
    enum status status = script_request_read(argument, &request);
    if (status != STATUS_OK) {
        return status == STATUS_UNSUPPORTED ? status : STATUS_CORRUPT;
    }
    return check_body(s, body_of_scripts(&request.work), true);
}

static enum status check_outcomes(struct shard *s, struct bytes outcomes)
{
    enum status status = STATUS_OK;
    while (outcomes.size > 0 && status == STATUS_OK) {
        struct script_outcome o;
        status = script_outcome_take(&outcomes, &o);
        if (status == STATUS_OK) {
            status = check_body(s, body_of(&o.work), true);
        }
        if (status == STATUS_OK && shard_any_database(shard_work_databases(&o.work)) != 0) {
            status = STATUS_CORRUPT;
        }
    }
    return status == STATUS_MALFORMED ? STATUS_CORRUPT : status;
}

static enum status check_keys(struct bytes keys)
{
    struct txn_key key;
    while (keys.size > 0) {
        if (txn_key_take(&keys, &key) != STATUS_OK) {
            return STATUS_CORRUPT;
        }
    }
    return STATUS_OK;
}

static enum status check_look(struct shard *s, struct bytes argument)
{
    struct txn_look look;
    struct shard_command c;
    if (txn_look_read(argument, &look) != STATUS_OK) {
        return STATUS_CORRUPT;
    }
    return look.is_scan ? shard_read_scan(s, &look, &c) : check_keys(look.body);
}

static enum status check_order(const struct shard *s,
                               const struct command *command,
                               struct bytes argument)
{
    struct txn_order order;
    bool is_good = txn_order_read(argument, &order) == STATUS_OK &&
                   (order.id.sequence > 0) == (command->argument == ARGUMENT_TXN) &&
                   sequenced_detail_is_valid(s, command->id, order.detail);
    return is_good ? STATUS_OK : STATUS_CORRUPT;
}

enum status shard_validate(struct shard *s, const struct command *command, struct bytes argument)
{
    switch ((enum internal_argument)command->argument) {
    case ARGUMENT_WORK:
        return check_work(s, command, argument);
    case ARGUMENT_KEYS:
        return check_keys(argument);
    case ARGUMENT_LOOK:
        return check_look(s, argument);
    case ARGUMENT_TXN:
    case ARGUMENT_WATERMARK:
    case ARGUMENT_DEAD_START:
        return check_order(s, command, argument);
    case ARGUMENT_SCRIPTS:
        return check_script_request(s, argument);
    case ARGUMENT_LOCKS:
        return shard_locks_validate(command, argument);
    case ARGUMENT_ZNODES:
        return shard_znodes_validate(s, command, argument);
    case ARGUMENT_LOAD:
        return shard_loading_validate(argument);
    case ARGUMENT_LIMIT:
        return shard_limit_validate(argument);
    case ARGUMENT_HISTORY:
        return shard_history_validate_read(argument);
    case ARGUMENT_TRIM:
        return shard_history_validate_trim(argument);
    case ARGUMENT_SCRUB:
        return shard_scrub_validate(argument);
    case ARGUMENT_SEARCH:
        return STATUS_OK; /* It is never logged, and a bad one gets an error. */
    case ARGUMENT_EMPTY:
        return argument.size == 0 ? STATUS_OK : STATUS_CORRUPT;
    case ARGUMENT_OUTCOMES:
        return check_outcomes(s, argument);
    case ARGUMENT_LEVEL:
        return shard_level_validate(s, argument);
    case ARGUMENT_CHORE:
        return shard_chore_validate(argument);
    case ARGUMENT_BAND:
        return shard_band_validate(s, argument);
    case ARGUMENT_VICTIMS:
        return shard_evict_validate(s, argument);
    case ARGUMENT_RECOVERY:
        return shard_recovery_validate(argument);
    case ARGUMENT_SPLIT:
        return shard_split_validate(s, argument);
    case ARGUMENT_NONE:
        break;
    }
    unreachable("a command with a handler has no such argument");
}

/* ---- keys ------------------------------------------------------------------------------------ */

static bool each_effect(struct bytes effects, command_key_fn fn, void *ctx)
{
    struct effect e;
    while (effects.size > 0 && effect_take(&effects, &e) == STATUS_OK) {
        if ((effect_has_key(&e) || e.interim.is_deleted) && !fn(ctx, e.database, e.key, true)) {
            return false;
        }
    }
    return true;
}

bool shard_each_work_key(struct shard *s, const struct txn_work *work, command_key_fn fn, void *ctx)
{
    struct bytes compares = work->compares;
    struct txn_compare compare;
    while (compares.size > 0 && txn_compare_take(&compares, &compare) == STATUS_OK) {
        if (!fn(ctx, compare.database, compare.key, false)) {
            return false;
        }
    }
    if ((work->flags & TXN_IS_EFFECTS) != 0) {
        return each_effect(work->body, fn, ctx);
    }
    for (struct body b = body_of(work); body_try_next(s, &b);) {
        if (!shard_each_argument(&b.c, s->body_args.list, fn, ctx)) {
            return false;
        }
    }
    return true;
}

bool shard_each_listed_key(struct shard *s, struct bytes keys, command_key_fn fn, void *ctx)
{
    struct txn_key key;
    (void)s;
    while (keys.size > 0 && txn_key_take(&keys, &key) == STATUS_OK) {
        if (!fn(ctx, key.database, key.key, false)) {
            return false;
        }
    }
    return true;
}

/* Visits the keys that a COMMIT is going to change. */
static bool each_prepared(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    return each_effect(shard_commit_effects(s, argument), fn, ctx);
}

/* After a loss an ABORT may meet a committed head, and then writes its next piece (RECOVER-5). */
static bool each_of_torn(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    struct txn_order order;
    return txn_order_read(argument, &order) != STATUS_OK || order.id.sequence == 0 ||
           participant_state(s->state.participant, &order.id) != TXN_STATE_COMMITTED ||
           each_prepared(s, argument, fn, ctx);
}

/* An outcome has a compare for each key that it writes, so none is reported as written. */
static bool each_used(struct shard *s, struct bytes outcomes, command_key_fn fn, void *ctx)
{
    struct txn_work reads = {0};
    for (struct script_outcome o; script_outcome_open(&outcomes, &o) == STATUS_OK;) {
        bool is_repeat = bytes_equal(o.work.compares, reads.compares);
        reads.compares = o.work.compares;
        if (!is_repeat && !shard_each_work_key(s, &reads, fn, ctx)) {
            return false;
        }
    }
    return true;
}

static bool each_in_work(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    struct txn_work work;
    return txn_work_open(argument, &work) != STATUS_OK || shard_each_work_key(s, &work, fn, ctx);
}

static bool each_executed(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    struct bytes locks = sequenced_record_of(s, argument).locks;
    for (struct txn_lock l; txn_lock_next(&locks, &l);) {
        if (!fn(ctx, l.database, l.key, l.is_exclusive)) {
            return false;
        }
    }
    return true;
}

static bool each_looked_at(struct shard *s, struct bytes argument, command_key_fn fn, void *ctx)
{
    struct txn_look look;
    return txn_look_read(argument, &look) != STATUS_OK || look.is_scan ||
           shard_each_listed_key(s, look.body, fn, ctx);
}

/* SCRIPTRUN, LOCKREAD and SEARCH have no handler, because queues and the indexes take them. */
const struct shard_handler shard_handlers[COMMAND_ID_COUNT] = {
    [COMMAND_ID_EXEC] = {shard_exec_apply, each_in_work},
    [COMMAND_ID_EXECREAD] = {shard_read_exec, each_in_work},
    [COMMAND_ID_VERSIONS] = {shard_read_versions, shard_each_listed_key},
    [COMMAND_ID_ROWS] = {shard_read_rows, shard_each_listed_key},
    [COMMAND_ID_TXNREAD] = {shard_read_locked, each_looked_at},
    [COMMAND_ID_TXNRESERVE] = {shard_reserve_apply, shard_each_listed_key},
    [COMMAND_ID_TXNRENEW] = {shard_reserve_apply, NULL},
    [COMMAND_ID_TXNUNRESERVE] = {shard_reserve_apply, NULL},
    [COMMAND_ID_TXNPREPARE] = {shard_prepare_apply, each_in_work},
    [COMMAND_ID_TXNCHECK] = {shard_order_apply, NULL},
    [COMMAND_ID_TXNCOMMIT] = {shard_order_apply, each_prepared},
    [COMMAND_ID_TXNABORT] = {shard_order_apply, each_of_torn},
    [COMMAND_ID_TXNRELEASE] = {shard_order_apply, NULL},
    [COMMAND_ID_TXNSEQUENCE] = {shard_order_apply, NULL},
    [COMMAND_ID_TXNEXECUTE] = {shard_order_apply, each_executed},
    [COMMAND_ID_TXNMARK] = {shard_order_apply, NULL},
    [COMMAND_ID_TXNCLOSE] = {shard_order_apply, NULL},
    [COMMAND_ID_TXNEND] = {shard_order_apply, NULL},
    [COMMAND_ID_LEVEL] = {shard_level_apply, NULL},
    [COMMAND_ID_CHORE] = {shard_chore_apply, NULL},
    [COMMAND_ID_RECOVERED] = {shard_recovery_apply, NULL},
    [COMMAND_ID_SPLIT] = {shard_split_apply, NULL},
    [COMMAND_ID_EVICT] = {shard_evict_apply, shard_evict_each_key},
    [COMMAND_ID_CUT] = {shard_cut_apply, NULL},
    [COMMAND_ID_PARTIALCUT] = {shard_cut_apply, NULL},
    [COMMAND_ID_BAND] = {shard_band_apply, NULL},
    [COMMAND_ID_LOADSTEP] = {shard_loading_step, shard_znodes_name_summary},
    [COMMAND_ID_LOADLOOK] = {shard_loading_look, shard_znodes_name_summary},
    [COMMAND_ID_LOADDELAY] = {shard_loading_shorten_delay, NULL},
    [COMMAND_ID_LOADFACTS] = {shard_loading_facts, NULL},
    [COMMAND_ID_FILL] = {shard_fill, NULL},
    [COMMAND_ID_SETLIMIT] = {shard_limit_apply, NULL},
    [COMMAND_ID_HISTORYREAD] = {shard_history_read, NULL},
    [COMMAND_ID_HISTORYTRIM] = {shard_history_trim, NULL},
    [COMMAND_ID_SCRUB] = {shard_scrub_apply, NULL},
    [COMMAND_ID_DENY] = {shard_deny_apply, NULL},
    [COMMAND_ID_SCRIPTED] = {script_apply, each_used},
    [COMMAND_ID_REVOKE] = {script_functions_revoke, NULL},
    [COMMAND_ID_LOCKTAKE] = {shard_locks_apply, shard_locks_each_key},
    [COMMAND_ID_LOCKFREE] = {shard_locks_apply, shard_locks_each_key},
    [COMMAND_ID_ZNODES] = {shard_znodes_import, NULL},
    [COMMAND_ID_ZKWRITE] = {shard_znodes_run, shard_znodes_each_key},
    [COMMAND_ID_ZKFREE] = {shard_znodes_run, shard_znodes_each_key},
    [COMMAND_ID_ZKREAD] = {shard_znodes_run, shard_znodes_each_key},
};

bool shard_each_key(struct shard *s, const struct shard_command *c, command_key_fn fn, void *ctx)
{
    if (c->command->handler != NULL) {
        return shard_each_argument(c, s->args.list, fn, ctx);
    }
    const struct shard_handler *h = &shard_handlers[c->command->id];
    return h->each_key == NULL || h->each_key(s, s->args.list[1], fn, ctx);
}

/* ---- databases ------------------------------------------------------------------------------- */

static void add_databases(const struct command *command,
                          uint8_t database,
                          struct shard_databases *databases)
{
    uint32_t own = 1u << database;
    if (COMMAND_ID_IS_CUT(command->id) || command->id == COMMAND_ID_LOADLOOK ||
        command->id == COMMAND_ID_LOADFACTS) {
        databases->read |= ((1u << DATABASES_STORED) - 1) & ~(1u << DATABASE_HOLDERS);
        return;
    }
    if (command->handler == NULL || command->keys.first != 0) {
        return;
    }
    if ((command->flags & COMMAND_WRITE) != 0) {
        bool is_one = command->id == COMMAND_ID_FLUSHDB;
        databases->written |= is_one ? own : (1u << LIMIT_DATABASES) - 1;
    } else {
        databases->read |= own;
        databases->walked |= command->id == COMMAND_ID_WALK ? own : 0;
    }
}

struct shard_databases shard_work_databases(const struct txn_work *work)
{
    struct shard_databases databases = {0};
    struct entry_reader reader;
    struct entry_command c;
    if ((work->flags & TXN_IS_SEQUENCED) != 0) {
        return databases; /* All its commands have keys, or it is invalid. */
    }
    if ((work->flags & TXN_IS_EFFECTS) != 0 && (work->flags & TXN_IS_LARGE) != 0) {
        databases.written = flushed_by(work->body);
    }
    entry_reader_of(work->body, &reader);
    for (uint32_t i = 0; i < work->command_count && entry_skip(&reader, &c) == STATUS_OK; i++) {
        const struct command *command = command_by_id(c.id);
        if (command == NULL || c.database >= LIMIT_DATABASES) {
            break; /* Prefetch asks before shard_validate has validated the body. */
        }
        add_databases(command, c.database, &databases);
    }
    return databases;
}

struct shard_databases shard_databases(struct shard *s, const struct shard_command *c)
{
    struct shard_databases databases = {0};
    struct txn_work work;
    if (c->command->argument == ARGUMENT_HISTORY) {
        databases.read =
            shard_history_awaits_votes(s->args.list[1]) ? (1u << LIMIT_DATABASES) - 1 : 0;
    } else if (c->command->argument == ARGUMENT_SEARCH) {
        struct search_order order; /* That of a transaction has the locks already. */
        databases.read = search_order_read(s->args.list[1], &order) && order.locks.size == 0;
    } else if (c->command->argument != ARGUMENT_WORK) {
        add_databases(c->command, c->head.database, &databases);
    } else if (txn_work_open(s->args.list[1], &work) == STATUS_OK) {
        databases = shard_work_databases(&work);
    }
    return databases;
}
