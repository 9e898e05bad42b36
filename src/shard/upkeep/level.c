/*
 * The group's level (base/level.h) is part of its state and is raised by a log entry. All replicas
 * therefore start using a level's features at the same index, and a replica of an older build never
 * meets anything that it does not know.
 */
#include "base/level.h"

#include "base/assert.h"
#include "base/endian.h"
#include "base/protocol/resp_writer.h"
#include "model/format/zk_message.h"
#include "model/znode/import.h"
#include "shard/txn/internal.h"

#define LEVEL_BYTES 4u /* size of the argument of LEVEL */
/* A clock beyond the year 2109 is taken to be wrong, so that tokens stay far below 2^53. */
#define COUNTED_MS_MAX (UINT64_C(1) << 42)
/* A new group's leader refuses writes for at most this long while the level is being confirmed. */
#define LEVEL_WAIT_MS 1000u
#define LEVEL_WAIT_TRIPS 6u

/* ---- raising --------------------------------------------------------------------------------- */

unsigned shard_level(const struct shard *s)
{
    return s->state.level;
}

/* Returns the level at which a command that this leader gathers now will at least be applied. */
static unsigned level_ahead(const struct shard *s)
{
    bool is_rising = s->raise.proposal > s->proposals.applied && s->raise.level > s->state.level;
    return is_rising ? s->raise.level : s->state.level;
}

uint64_t shard_gather_level(struct shard *s, unsigned level)
{
    uint8_t bytes[LEVEL_BYTES];
    put_u32_le(bytes, level);
    struct bytes argument = bytes_of(bytes, sizeof bytes);
    return shard_gather_own(s, COMMAND_ID_LEVEL, 0, &argument, 1);
}

void shard_raise_level(struct shard *s, unsigned level)
{
    ensure(level <= s->options.level_newest);
    if (!replica_is_leader(s->replica) || level <= level_ahead(s)) {
        return;
    }
    s->raise.level = level;
    s->raise.proposal = shard_gather_level(s, level);
}

bool shard_awaits_level(const struct shard *s)
{
    const struct shard_options *o = &s->options;
    if (level_ahead(s) >= LEVEL_TERM_FLOOR || o->group == 0) {
        return false;
    }
    if (o->awaits_floor != NULL && o->awaits_floor(o->owner)) {
        reached("shard: a write waits for the level that raises the counter");
        return true;
    }
    return s->state.operations == 0 && s->raise.level < LEVEL_LOCKS && o->expects_level != NULL &&
           o->expects_level(o->owner) &&
           env_now_us(s->env) - s->led_since_us <
               env_patience_ms(s->env, LEVEL_WAIT_MS, LEVEL_WAIT_TRIPS) * MS_US;
}

enum status shard_level_validate(const struct shard *s, struct bytes argument)
{
    if (argument.size != LEVEL_BYTES || get_u32_le(argument.data) == LEVEL_FIRST) {
        return STATUS_CORRUPT;
    }
    bool is_known = get_u32_le(argument.data) <= s->options.level_newest;
    return is_known ? STATUS_OK : STATUS_UNSUPPORTED;
}

void shard_use_deletions(struct shard *s, struct deletions *deletions)
{
    s->state.deletions = s->apply.view.deletions = s->read_view.deletions = deletions;
    deletions_forget_moments(deletions, s->state.operations);
}

/* Replaces each replica's local history of deletions with a table that all replicas share. */
static void begin_deletions(struct shard *s)
{
    deletions_destroy(s->state.deletions);
    shard_use_deletions(s, deletions_create(s->state.operations));
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        s->state.databases[i].flushed_at = 0;
    }
}

/* No group counts faster for long, so whatever was counted at an earlier time is lower. */
uint64_t shard_counter_floor(uint64_t time_ms)
{
    return MIN(time_ms, COUNTED_MS_MAX) * VERSIONS_PER_MS;
}

uint64_t shard_counter_at(const struct shard *s, uint64_t time_ms)
{
    uint64_t least = shard_counter_floor(time_ms);
    return MAX(s->state.operations, least);
}

/*
 * Every entry does this, and not only the first of a term, because a leader whose machine is
 * resumed from a snapshot goes on in its term. Group time is not used, as gateways can push it
 * ahead.
 */
void shard_count_from_stamp(struct shard *s)
{
    if (s->state.level >= LEVEL_TERM_FLOOR) {
        s->state.operations = shard_counter_at(s, s->progress.stamp_ms);
    }
}

enum status shard_level_apply(struct shard *s, const struct command_call *call)
{
    unsigned level = get_u32_le(call->args[1].data);
    resp_write_simple(call->reply, "OK");
    if (level <= s->state.level) {
        reached("shard: a level that was reached before");
        return STATUS_OK;
    }
    reached("shard: the level rises");
    if (s->state.operations == 0 && level >= LEVEL_RESTORED_SETTINGS) {
        s->state.is_new = true;
    }
    if (s->state.level < LEVEL_DELETIONS) {
        begin_deletions(s);
    }
    if (s->state.level < LEVEL_LOCKS && level >= LEVEL_LOCKS) {
        s->state.operations = shard_counter_at(s, s->state.time_ms);
    }
    s->state.level = level;
    shard_locks_connect(s, call->view);
    /* A replica that resumes the entry after this command does so too. */
    shard_count_from_stamp(s);
    return STATUS_OK;
}

/* ---- commands that need a level -------------------------------------------------------------- */

/* Names a command and the level that it requires. */
struct need {
    const struct command *command;
    unsigned level;
};

/* Inside a transaction, whole-database commands require at least LEVEL_READS. */
static unsigned level_inside(const struct command *command)
{
    bool is_of_databases = command->policy == COMMAND_ALL_GROUPS;
    return is_of_databases && command->level < LEVEL_READS ? LEVEL_READS : command->level;
}

/* Updates *highest with the command in this sequence that requires the highest level. */
static void find_highest(struct bytes commands, struct need *highest)
{
    struct entry_reader reader;
    struct entry_command c;
    entry_reader_of(commands, &reader);
    while (!entry_is_read(&reader) && entry_next(&reader, &c) == STATUS_OK) {
        const struct command *command = command_by_id(c.id);
        if (command != NULL && level_inside(command) > highest->level) {
            *highest = (struct need){.command = command, .level = level_inside(command)};
        }
        struct bytes arg;
        for (uint32_t i = 0; i < c.arg_count; i++) {
            enum status status = entry_next_arg(&reader, &arg);
            ensure(status == STATUS_OK); /* entry_next has validated the arguments. */
        }
    }
}

/* Decodes a command that has arguments, and gives the last one. */
static bool read_internal(struct bytes command,
                          struct entry_command *out,
                          struct bytes *out_argument)
{
    struct entry_reader reader;
    entry_reader_of(command, &reader);
    bool is_read = entry_next(&reader, out) == STATUS_OK && out->arg_count > 0;
    for (uint32_t i = 0; is_read && i < out->arg_count; i++) {
        is_read = entry_next_arg(&reader, out_argument) == STATUS_OK;
    }
    return is_read;
}

/* Runs find_highest on the body of a transaction command. */
static void find_highest_inside(struct bytes command, struct need *highest)
{
    struct entry_command c;
    struct bytes argument;
    struct txn_work work;
    if (!read_internal(command, &c, &argument) || txn_work_read(argument, &work) != STATUS_OK) {
        return;
    }
    if ((work.flags & TXN_IS_SEQUENCED) != 0) {
        highest->level = LEVEL_PIPELINES;
    } else if ((work.flags & TXN_IS_COMBINED) != 0 ||
               (c.id == COMMAND_ID_EXEC && work.id.node != 0)) {
        highest->level = LEVEL_MANY_GROUPS;
    } else if (work.hold_ms > 0) {
        highest->level = LEVEL_CUT_LAPSE;
        find_highest(work.body, highest);
    } else if ((work.flags & TXN_IS_LARGE) != 0) {
        highest->level = LEVEL_LARGE;
    } else if ((work.flags & TXN_IS_EFFECTS) == 0) {
        find_highest(work.body, highest);
    } else if (!effects_are_plain(work.body)) {
        highest->level = LEVEL_PAGES;
    }
}

static bool has_large_request(struct bytes command)
{
    struct bytes argument;
    struct entry_command c;
    struct zk_order order;
    return read_internal(command, &c, &argument) && zk_order_read(argument, &order) == STATUS_OK &&
           order.body.size > LIMIT_ZNODE_REQUEST_BYTES;
}

/* Gateways do not look into the step of an import, so only a confirmed level counts. */
static unsigned level_of_step(const struct shard *s, struct bytes command)
{
    const uint32_t *confirmed = s->options.level_confirmed;
    struct bytes argument;
    struct entry_command c;
    struct znode_step step;
    bool is_read = read_internal(command, &c, &argument) && znode_step_decode(argument, &step);
    return is_read && confirmed != NULL && step.level <= *confirmed ? step.level : 0;
}

bool shard_level_permits(struct shard *s, struct shard_request *r, const struct command *command)
{
    if (s->state.level >= s->options.level_newest) {
        return true; /* The group allows everything that this build knows. */
    }
    const uint32_t *confirmed = s->options.level_confirmed;
    struct need highest = {.command = command, .level = command->level};
    /* A script may call any command, and a new leader may not have raised its group yet. */
    if (command->argument == ARGUMENT_SCRIPTS && confirmed != NULL) {
        highest.level = MAX(highest.level, *confirmed);
    }
    if (command->argument == ARGUMENT_WORK) {
        find_highest_inside(r->bytes, &highest);
    } else if (command->argument == ARGUMENT_ZNODES && has_large_request(r->bytes)) {
        highest.level = LEVEL_LARGE_ZNODES;
    } else if (command == command_by_id(COMMAND_ID_ZNODES)) {
        unsigned level = level_of_step(s, r->bytes);
        highest.level = MAX(highest.level, level);
    }
    if (highest.level <= s->state.level) {
        return true;
    }
    /* From LEVEL_PAGES on, gateways send only commands whose level all nodes have confirmed. */
    bool is_confirmed =
        highest.level >= LEVEL_PAGES || (confirmed != NULL && highest.level <= *confirmed);
    if (is_confirmed && highest.level <= s->options.level_newest) {
        shard_raise_level(s, highest.level);
        return true;
    }
    if (!replica_is_leader(s->replica) || !replica_is_settled(s->replica)) {
        /* The log may hold a higher level, followed by another copy of this command. */
        r->done(r, SHARD_REFUSED);
        return false;
    }
    reached("shard: a command needs a higher level");
    command_refuse_level(highest.command, highest.level, s->state.level, r->reply);
    r->done(r, SHARD_DONE);
    return false;
}
