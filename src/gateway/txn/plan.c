/* A plan chooses how a transaction runs, and divides it among the groups. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "gateway/txn/internal.h"
#include "gateway/txn/standby.h"
#include "model/data/slot.h"
#include "model/format/partial_cut.h"

/* A write with more arguments than this is a bulk write. */
#define BULK_ARGUMENTS 262144u

/* ---- what a transaction may contain ---------------------------------------------------------- */

static bool is_keyed(const struct command *command)
{
    return command->policy == COMMAND_ONE_SHARD || command->policy == COMMAND_FAN_OUT_BY_KEY;
}

bool txn_allows(const struct command *command, unsigned level, const char **out_error)
{
    if (is_keyed(command) || command->policy == COMMAND_LOCAL || level >= LEVEL_READS) {
        return true;
    }
    *out_error = "ERR this command looks at whole databases, which have no version, so it cannot "
                 "be in a transaction; call it outside MULTI";
    return false;
}

/* A guard would undo the others too, and a key gets its version only with the commit. */
bool plan_may_combine(const struct command *command)
{
    return is_keyed(command) && command->id != COMMAND_ID_OBJECT_VERSION &&
           (command->flags &
            (COMMAND_GUARDS | COMMAND_INEXACT | COMMAND_INTERNAL | COMMAND_ADMIN)) == 0;
}

static bool spans_groups(const struct router *router,
                         const struct command *command,
                         const struct bytes *args,
                         size_t arg_count)
{
    size_t count = is_keyed(command) ? command_key_count(command, args, arg_count) : 0;
    return count > 1 && router_group_of_keys(router, command, args, arg_count, count) == 0;
}

/*
 * A bulk write, such as a ZADD of a million members, would hold back its group for seconds, on each
 * replica. So it runs at the gateway as a large transaction, and the group only stores its pages.
 */
static bool is_bulk_write(const struct command *command, const struct bytes *args, size_t arg_count)
{
    return arg_count > BULK_ARGUMENTS && (command->flags & COMMAND_WRITE) != 0 &&
           entry_command_size(args, arg_count) <= TXN_BYTES_MAX;
}

bool txn_needs(const struct router *router,
               const struct command *command,
               const struct bytes *args,
               size_t arg_count)
{
    return command_needs_gateway(command, args, arg_count) ||
           (is_keyed(command) && (command_key_count(command, args, arg_count) > TXN_KEYS_MAX ||
                                  is_bulk_write(command, args, arg_count))) ||
           spans_groups(router, command, args, arg_count);
}

/* ---- keys and groups ------------------------------------------------------------------------- */

static uint32_t group_of(const struct txn_plan *plan, const struct txn_manager *m, struct bytes key)
{
    return plan->groups_seen == 1 ? 1 : plan_owner(plan, m, slot_of_key(key));
}

/* Returns the i-th key of a command together with its database. */
static struct txn_key key_of(const struct txn_command *c, size_t i)
{
    size_t at = command_key_at(c->command, c->args, c->arg_count, i);
    uint8_t database = command_database(c->command, c->database);
    if (c->command->database_of != NULL) {
        database = c->command->database_of(c->args, c->arg_count, at, c->database);
    }
    return (struct txn_key){.database = database, .key = c->args[at]};
}

static size_t key_count(const struct txn_command *c)
{
    return command_key_count(c->command, c->args, c->arg_count);
}

static int compare_groups(const void *a, const void *b)
{
    const struct plan_group *left = a;
    const struct plan_group *right = b;
    return (left->group > right->group) - (left->group < right->group);
}

uint32_t plan_place(const struct txn_plan *plan, uint32_t group)
{
    const struct plan_group wanted = {.group = group};
    const struct plan_group *found =
        bsearch(&wanted, plan->groups, plan->group_count, sizeof wanted, compare_groups);
    ensure(found != NULL);
    return (uint32_t)(found - plan->groups);
}

static void include_group(struct txn_plan *plan, struct txn_manager *m, uint32_t group)
{
    uint32_t *place = &m->place_of_group[group];
    if (*place == 0) {
        *place = 1;
        plan->group_count++;
    }
}

static void include_key(struct txn_plan *plan, struct txn_manager *m, struct bytes key)
{
    plan->key_count++;
    plan->key_bytes += txn_key_bytes(key.size);
    include_group(plan, m, group_of(plan, m, key));
}

void plan_group_init(struct plan_group *group, uint32_t number)
{
    *group = (struct plan_group){.group = number};
    buf_init(&group->body, BUF_UNBOUNDED);
    buf_init(&group->keys, BUF_UNBOUNDED);
    buf_init(&group->compares, BUF_UNBOUNDED);
    buf_init(&group->watched, BUF_UNBOUNDED);
    buf_init(&group->watch_versions, BUF_UNBOUNDED);
}

void plan_group_deinit(struct plan_group *group)
{
    buf_deinit(&group->body);
    buf_deinit(&group->keys);
    buf_deinit(&group->compares);
    buf_deinit(&group->watched);
    buf_deinit(&group->watch_versions);
}

/*
 * Gives the plan a plan_group for each group flagged in place_of_group, in ascending order. It has
 * had `old_count` of them before.
 */
static void create_groups(struct txn_plan *plan, struct txn_manager *m, uint32_t old_count)
{
    struct plan_group *old = plan->groups;
    uint32_t kept = 0;
    uint32_t place = 0;
    plan->groups = mem_alloc(plan->group_count * sizeof plan->groups[0]);
    for (uint32_t g = 0; g <= plan->groups_seen; g++) {
        if (kept < old_count && old[kept].group == g) {
            plan->groups[place++] = old[kept++];
        } else if (m->place_of_group[g] != 0) {
            plan_group_init(&plan->groups[place++], g);
        }
        m->place_of_group[g] = 0;
    }
    ensure(place == plan->group_count);
    mem_free(old);
}

static bool is_partial_cut(const struct txn_request *r)
{
    return r->commands[0].command->id == COMMAND_ID_PARTIALCUT;
}

static void include_all(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    struct lost_groups lost =
        lost_groups_of(is_partial_cut(r) ? r->commands[0].args[3] : (struct bytes){0});
    for (uint32_t g = 1; g <= plan->groups_seen; g++) {
        if (!lost_groups_has(&lost, g)) {
            include_group(plan, m, g);
        }
    }
    if (is_partial_cut(r) && (lost.count == 0 || plan->group_count == 0)) {
        resp_write_error(&plan->error, LOST_GROUPS_INVALID);
    }
}

static void find_groups(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    for (size_t i = 0; i < r->command_count; i++) {
        for (size_t k = 0, count = key_count(&r->commands[i]); k < count; k++) {
            include_key(plan, m, key_of(&r->commands[i], k).key);
        }
    }
    for (size_t i = 0; i < r->watch_count; i++) {
        include_key(plan, m, r->watches[i].key);
    }
    if (plan->has_whole) {
        include_all(plan, m, r);
    }
    if (plan->has_script && plan->groups_seen == 1) {
        include_group(plan, m, 1); /* Whatever keys a script comes up with, they are there. */
    }
    create_groups(plan, m, 0);
}

/* ---- commands -------------------------------------------------------------------------------- */

/* An MSET with a missing value is not fanned out, so that its handler reports the error. */
static bool can_fan_out(const struct txn_command *c)
{
    return c->command->policy == COMMAND_FAN_OUT_BY_KEY &&
           key_count(c) * (size_t)c->command->keys.step == c->arg_count - 1;
}

static void add_key(struct plan_group *group, const struct txn_key *key)
{
    txn_key_append(&group->keys, key);
    group->key_count++;
}

static void add_command(struct txn_plan *plan, struct txn_manager *m, const struct txn_command *c)
{
    struct plan_command *p = &plan->commands[plan->command_count++];
    *p = (struct plan_command){.command = c->command};
    if (command_is_of_databases(c->command)) {
        plan_fan_out_whole(plan, *c);
        return;
    }
    /* A lone group needs no list of keys, because nothing is validated or reserved there. */
    bool is_divided = plan->way != TXN_WAY_ONE;
    p->place = is_divided ? plan_place(plan, group_of(plan, m, key_of(c, 0).key)) : 0;
    if (is_divided && spans_groups(m->router, c->command, c->args, c->arg_count)) {
        plan_fan_out(plan, m, *c);
    } else {
        plan_append(&plan->groups[p->place].body, *c, plan->resp);
        plan->groups[p->place].command_count++;
    }
    for (size_t k = 0, count = is_divided ? key_count(c) : 0; k < count; k++) {
        struct txn_key key = key_of(c, k);
        add_key(&plan->groups[plan_place(plan, group_of(plan, m, key.key))], &key);
    }
}

/* Adds a key to what is fetched, unless it is there already. */
static void add_once(struct txn_plan *plan,
                     struct txn_manager *m,
                     struct omap *seen,
                     const struct txn_key *key)
{
    key_name(&m->scratch, key->database, key->key);
    if (!omap_has(seen, buf_bytes(&m->scratch))) {
        omap_put(seen, buf_bytes(&m->scratch), NULL);
        add_key(&plan->groups[plan_place(plan, group_of(plan, m, key->key))], key);
    }
}

static void add_fetched(struct txn_plan *plan,
                        struct txn_manager *m,
                        struct omap *seen,
                        const struct txn_command *c)
{
    for (size_t k = 0, count = key_count(c); k < count; k++) {
        struct txn_key key = key_of(c, k);
        struct txn_key here = {command_database(c->command, c->database), .key = key.key};
        add_once(plan, m, seen, &key);
        if (here.database != key.database) {
            add_once(plan, m, seen, &here); /* MOVE reads the key in both databases. */
        }
    }
}

/* Keeps the commands whole. If they run at the gateway, each key is fetched once. */
static void add_flat(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    struct omap seen;
    omap_init(&seen);
    for (size_t i = 0; i < r->command_count; i++) {
        const struct txn_command *c = &r->commands[i];
        ensure(c->command->id != COMMAND_ID_NONE || plan->is_large);
        plan_append(&plan->flat, *c, r->resp);
        plan->command_count++;
        if (plan->way == TXN_WAY_GATEWAY && !plan->is_large) {
            add_fetched(plan, m, &seen, c);
        }
    }
    omap_deinit(&seen);
}

void plan_take_back(struct txn_plan *plan, struct txn_manager *m)
{
    struct entry_reader flat;
    struct omap seen;
    ensure(plan->way == TXN_WAY_SCRIPT);
    plan->way = TXN_WAY_GATEWAY;
    entry_reader_of(buf_bytes(&plan->flat), &flat);
    omap_init(&seen);
    for (struct txn_command c; plan_read_command(&flat, NULL, &c);) {
        add_fetched(plan, m, &seen, &c);
        plan_free_command(&c);
    }
    omap_deinit(&seen);
}

void plan_add_watches(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    for (size_t i = 0; i < r->watch_count; i++) {
        struct txn_compare compare = r->watches[i];
        struct plan_group *group = &plan->groups[plan_place(plan, group_of(plan, m, compare.key))];
        struct txn_key key = {.database = compare.database, .key = compare.key};
        compare.is_watched = true;
        compare.version = txn_version(compare.version);
        txn_compare_append(&group->compares, &compare);
        group->compare_count++;
        group->watch_count++;
        group->watch_bytes = group->compares.size;
        txn_key_append(&group->watched, &key);
        buf_append_u64(&group->watch_versions, compare.version);
    }
}

/* ---- choosing how to run --------------------------------------------------------------------- */

/* Returns whether the command would make groups log what only one node may compute (COMMAND-4). */
static bool runs_once(const struct txn_plan *plan, const struct txn_command *c)
{
    bool may_be_logged = !plan->is_reading || plan->group_count > 1 || plan->has_whole;
    return command_needs_gateway(c->command, c->args, c->arg_count) || c->command->follows_links ||
           ((c->command->flags & COMMAND_INEXACT) != 0 && may_be_logged);
}

/* Decides from the request, because the commands have not been copied into the plan yet. */
static enum txn_way choose_way(const struct txn_plan *plan,
                               const struct txn_manager *m,
                               const struct txn_request *r)
{
    if (plan->has_script && plan->group_count == 1) {
        return TXN_WAY_SCRIPT;
    }
    for (size_t i = 0; i < r->command_count; i++) {
        if (runs_once(plan, &r->commands[i])) {
            return TXN_WAY_GATEWAY;
        }
    }
    if (plan->group_count == 1 && !is_partial_cut(r)) {
        return TXN_WAY_ONE;
    }
    if (plan->has_whole) {
        return TXN_WAY_VOTE; /* a database has no version to validate */
    }
    for (size_t i = 0; i < r->command_count; i++) {
        const struct txn_command *c = &r->commands[i];
        if (spans_groups(m->router, c->command, c->args, c->arg_count) && !can_fan_out(c)) {
            return TXN_WAY_GATEWAY;
        }
    }
    return plan->is_reading && !plan->watches_absent ? TXN_WAY_READ : TXN_WAY_VOTE;
}

/* Commands about whole databases count once for each group, as each gets them. */
static uint64_t request_bytes(const struct txn_plan *plan, const struct txn_request *r)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < r->command_count; i++) {
        const struct txn_command *c = &r->commands[i];
        uint64_t copies = command_is_of_databases(c->command) ? plan->group_count : 1;
        bytes += copies * entry_command_size(c->args, c->arg_count);
    }
    for (size_t i = 0; i < r->watch_count; i++) {
        bytes += r->watches[i].key.size;
    }
    return bytes;
}

/* Returns whether the command cannot be fanned out and has keys in several slots. */
static bool is_spread(const struct txn_command *c)
{
    size_t count = can_fan_out(c) ? 0 : key_count(c);
    for (size_t i = 1; i < count; i++) {
        if (slot_of_key(key_of(c, i).key) != slot_of_key(key_of(c, 0).key)) {
            return true;
        }
    }
    return false;
}

/*
 * Refuses what several groups cannot do even if there is only one group, so that a program does not
 * break on a larger cluster. Spread commands run at the gateway, which cannot see whole databases.
 * A walk may turn out to cover too many keys only after all groups have run it, which is too late
 * to abort a strict transaction.
 */
static bool check_whole(struct txn_plan *plan, const struct txn_request *r)
{
    if (plan->has_walk && r->is_strict) {
        resp_write_error(&plan->error,
                         "ERR KEYS, SCAN and RANDOMKEY cannot be in a strict transaction; call "
                         "them outside MULTI");
        return false;
    }
    for (size_t i = 0; i < r->command_count && plan->has_whole; i++) {
        if (runs_once(plan, &r->commands[i])) {
            resp_write_errorf(
                &plan->error,
                "ERR this '%s' cannot be in one transaction with a command about whole "
                "databases; use two transactions",
                r->commands[i].command->name);
            return false;
        }
        if (is_spread(&r->commands[i])) {
            resp_write_errorf(&plan->error,
                              "ERR '%s' of keys in several slots cannot be in one transaction with "
                              "a command about whole databases; give its keys a common {tag}, or "
                              "use two transactions",
                              r->commands[i].command->name);
            return false;
        }
    }
    return true;
}

/* Returns false and sets plan->error if the transaction exceeds a limit. */
static bool check_limits(struct txn_plan *plan, const struct txn_request *r)
{
    plan->bytes = request_bytes(plan, r);
    bool is_too_large = plan->bytes > TXN_BYTES_MAX ||
                        (plan->way != TXN_WAY_ONE && plan->key_bytes > TXN_BYTES_MAX);
    if (is_too_large) {
        resp_write_errorf(&plan->error, "ERR transaction of more than %u bytes", TXN_BYTES_MAX);
    } else if (plan->key_count > TXN_KEYS_MAX || r->command_count > TXN_KEYS_MAX) {
        resp_write_errorf(
            &plan->error,
            "ERR more than %u keys in a transaction, until all nodes are upgraded to level %u",
            TXN_KEYS_MAX,
            (unsigned)LEVEL_LARGE);
    }
    return plan->error.size == 0;
}

static void find_kinds(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    for (size_t i = 0; i < r->command_count; i++) {
        const struct txn_command *c = &r->commands[i];
        plan->has_whole |= command_is_of_databases(c->command);
        plan->has_walk |= whole_walks(c->command);
        plan->has_search |= c->command->policy == COMMAND_BY_INDEX;
        plan->has_blocking |= (c->command->flags & COMMAND_BLOCKING) != 0;
        if ((c->command->flags & COMMAND_SCRIPT) != 0) {
            plan->has_script = true;
            plan->script_mark += script_mark(c->command, c->args, c->arg_count);
        }
        plan->has_function |= script_is_by_name(c->command, c->args[c->arg_count - 1]);
        plan->has_bulk |= is_bulk_write(c->command, c->args, c->arg_count);
        plan->may_write |= (c->command->flags & COMMAND_READ) == 0;
        plan->is_reading &=
            (c->command->flags & COMMAND_READ) != 0 && !plan->has_walk && !plan->has_search;
    }
    plan->seed = plan->has_walk ? env_random(m->env) : 0;
}

/* A command without keys counts as one. */
static uint64_t count_keys(const struct txn_request *r)
{
    uint64_t keys = 0;
    for (size_t i = 0; i < r->command_count; i++) {
        size_t count = key_count(&r->commands[i]);
        keys += count > 0 ? count : 1;
    }
    return keys;
}

/* A standby's KEYS must not be bound by the few keys that a vote may walk over. */
static bool lists_standby(const struct txn_plan *plan,
                          const struct txn_manager *m,
                          const struct txn_request *r)
{
    return plan->has_walk && r->command_count == 1 && txn_reads_standby(m, r->commands[0].command);
}

static bool follows_links(const struct txn_request *r)
{
    for (size_t i = 0; i < r->command_count; i++) {
        if (r->commands[i].command->follows_links) {
            return true;
        }
    }
    return false;
}

/*
 * One entry cannot have many keys. Only the gateway can let scripts, and commands that follow
 * links, see whole databases.
 */
static bool is_large(const struct txn_plan *plan,
                     const struct txn_manager *m,
                     const struct txn_request *r)
{
    uint64_t keys = r->watch_count + count_keys(r);
    return r->next_portion != NULL || txn_is_many(m, keys, LIMIT_DIRECT_KEYS) ||
           lists_standby(plan, m, r) ||
           (plan->has_whole && (plan->has_script || follows_links(r)) &&
            txn_has_level(m, LEVEL_LARGE));
}

void plan_make_large(struct txn_plan *plan, struct txn_manager *m)
{
    uint32_t old_count = plan->group_count;
    for (uint32_t g = 1; g <= plan->groups_seen; g++) {
        m->place_of_group[g] = 1;
    }
    plan->group_count = plan->groups_seen;
    create_groups(plan, m, old_count);
    plan->way = TXN_WAY_GATEWAY;
    plan->is_large = true;
}

size_t txn_portion(const struct txn_manager *m, size_t command_count)
{
    return txn_is_many(m, command_count, LIMIT_DIRECT_KEYS) ? txn_piece_keys(m) : command_count;
}

void plan_add_portion(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    ensure(plan->is_large && !plan->is_reading);
    plan->named_keys += count_keys(r);
    find_kinds(plan, m, r);
    add_flat(plan, m, r);
}

static void plan_init(struct txn_plan *plan, const struct txn_manager *m, bool is_reading)
{
    *plan = (struct txn_plan){.is_reading = is_reading, .groups_seen = txn_group_count(m)};
    buf_init(&plan->flat, BUF_UNBOUNDED);
    buf_init(&plan->error, BUF_UNBOUNDED);
}

static void divide(struct txn_plan *plan, struct txn_manager *m, const struct txn_request *r)
{
    find_groups(plan, m, r);
    for (size_t i = 0; i < r->watch_count; i++) {
        plan->watches_absent = plan->watches_absent || txn_version(r->watches[i].version) == 0;
    }
    plan->way = choose_way(plan, m, r);
    if (!check_whole(plan, r) || !check_limits(plan, r)) {
        plan->way = TXN_WAY_ERROR;
        return;
    }
    if (plan->way == TXN_WAY_GATEWAY || plan->way == TXN_WAY_SCRIPT) {
        add_flat(plan, m, r);
    } else {
        plan->commands = mem_alloc_zero(r->command_count * sizeof plan->commands[0]);
        for (size_t i = 0; i < r->command_count; i++) {
            add_command(plan, m, &r->commands[i]);
        }
    }
    plan_add_watches(plan, m, r);
}

/* Decides whether a divided plan may be combined, and keeps its commands whole for that. */
static void ready_to_combine(struct txn_plan *plan, const struct txn_request *r)
{
    plan->may_combine = !r->is_strict && r->watch_count == 0 && plan->way != TXN_WAY_ERROR &&
                        request_bytes(plan, r) <= TXN_COMBINABLE_BYTES;
    for (size_t i = 0; plan->may_combine && i < r->command_count; i++) {
        const struct txn_command *c = &r->commands[i];
        plan->may_combine = plan_may_combine(c->command);
        if (plan->may_combine && (plan->way == TXN_WAY_VOTE || plan->way == TXN_WAY_READ)) {
            plan_append(&plan->flat, *c, r->resp);
        }
    }
}

void plan_make(struct txn_plan *plan,
               struct txn_manager *m,
               const struct txn_request *r,
               enum plan_size size)
{
    ensure(r->command_count > 0);
    plan_init(plan, m, r->next_portion == NULL && !r->publishes);
    plan->resp = r->resp;
    find_kinds(plan, m, r);
    bool must_be_large =
        size == PLAN_LARGE || plan->has_search || (size == PLAN_FITTING && is_large(plan, m, r));
    plan->is_bulk = size == PLAN_FITTING && !must_be_large && plan->has_bulk && !plan->has_script &&
                    !plan->has_whole && txn_has_level(m, LEVEL_LARGE);
    if (!must_be_large && !plan->is_bulk) {
        divide(plan, m, r);
        if (size == PLAN_FITTING && txn_combines(m)) {
            ready_to_combine(plan, r);
        }
        return;
    }
    plan_make_large(plan, m);
    bool may_fall_back = size == PLAN_FITTING && !lists_standby(plan, m, r);
    plan->named_keys = may_fall_back ? r->watch_count + count_keys(r) : 0;
    if (!plan_take_flat(plan, r)) {
        add_flat(plan, m, r);
    }
    plan_add_watches(plan, m, r);
}

static struct txn_key key_of_name(struct bytes name)
{
    return (struct txn_key){.database = name.data[0], .key = bytes_from(name, 1)};
}

void plan_drop_keys(struct txn_plan *plan)
{
    uint32_t kept = 0;
    plan->key_count = 0;
    plan->key_bytes = 0;
    for (uint32_t i = 0; i < plan->group_count; i++) {
        struct plan_group *group = &plan->groups[i];
        buf_clear(&group->keys, SIZE_MAX);
        group->key_count = 0;
        plan->key_count += group->watch_count;
        plan->key_bytes += group->watched.size;
        if (group->watch_count > 0) {
            plan->groups[kept++] = *group;
        } else {
            plan_group_deinit(group);
        }
    }
    plan->group_count = kept;
}

void plan_compare_instead(struct txn_plan *plan)
{
    for (struct plan_group *g = plan->groups; g < plan->groups + plan->group_count; g++) {
        struct bytes keys = buf_bytes(&g->keys);
        buf_clear(&g->body, 0);
        g->command_count = 0;
        g->compares.size = g->watch_bytes;
        g->compare_count = g->watch_count + g->key_count;
        for (struct txn_key key; txn_key_take(&keys, &key) == STATUS_OK;) {
            txn_compare_append(&g->compares, &(struct txn_compare){key.database, .key = key.key});
        }
    }
}

bool plan_add_keys(struct txn_plan *plan, struct txn_manager *m, const struct omap *names)
{
    uint32_t old_count = plan->group_count;
    const struct omap_node *at = NULL;
    struct omap_item item;
    for (uint32_t i = 0; i < old_count; i++) {
        m->place_of_group[plan->groups[i].group] = 1;
    }
    while (omap_next(names, &at, &item)) {
        include_key(plan, m, key_of_name(item.key).key);
    }
    create_groups(plan, m, old_count);
    for (at = NULL; omap_next(names, &at, &item);) {
        struct txn_key key = key_of_name(item.key);
        add_key(&plan->groups[plan_place(plan, group_of(plan, m, key.key))], &key);
    }
    return plan->key_count <= TXN_KEYS_MAX && plan->key_bytes <= TXN_BYTES_MAX;
}

void plan_make_watch(struct txn_plan *plan,
                     struct txn_manager *m,
                     const struct txn_watch_request *r)
{
    plan_init(plan, m, true);
    plan->way = TXN_WAY_WATCH;
    for (size_t i = 0; i < r->key_count; i++) {
        include_key(plan, m, r->keys[i].key);
    }
    create_groups(plan, m, 0);
    plan->place_of = mem_alloc(r->key_count * sizeof plan->place_of[0]);
    for (size_t i = 0; i < r->key_count; i++) {
        plan->place_of[i] = plan_place(plan, group_of(plan, m, r->keys[i].key));
        add_key(&plan->groups[plan->place_of[i]], &r->keys[i]);
    }
}

void plan_deinit(struct txn_plan *plan)
{
    for (uint32_t i = 0; i < plan->group_count; i++) {
        plan_group_deinit(&plan->groups[i]);
    }
    for (size_t i = 0; plan->commands != NULL && i < plan->command_count; i++) {
        mem_free(plan->commands[i].places);
        mem_free(plan->commands[i].part_of_key);
    }
    mem_free(plan->groups);
    mem_free(plan->commands);
    mem_free(plan->place_of);
    buf_deinit(&plan->flat);
    buf_deinit(&plan->error);
}

uint64_t plan_bytes(const struct txn_plan *plan)
{
    uint64_t bytes = plan->flat.size + plan->command_count * sizeof plan->commands[0];
    for (uint32_t i = 0; i < plan->group_count; i++) {
        const struct plan_group *g = &plan->groups[i];
        bytes += sizeof *g + g->body.size + g->keys.size + g->compares.size + g->watched.size;
    }
    return bytes;
}
