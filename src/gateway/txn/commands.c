/*
 * A plan keeps its commands encoded as for an entry: all together in `flat`, or each in the body of
 * its group. This file writes both forms, and reads the client's commands back from them.
 */
#include "base/mem.h"
#include "gateway/txn/internal.h"
#include "model/data/slot.h"

/* ---- encoding -------------------------------------------------------------------------------- */

/* KEYS and RANDOMKEY have no id, so they keep their names. They never leave the gateway. */
static struct entry_command header_of(const struct txn_command *c, uint8_t resp)
{
    return (struct entry_command){
        .id = (uint16_t)c->command->id,
        .semantics = c->command->semantics,
        .resp = resp,
        .database = c->database,
        .arg_count = (uint32_t)c->arg_count - (c->command->id == COMMAND_ID_NONE ? 0 : 1),
    };
}

void plan_append(struct buf *out, struct txn_command c, uint8_t resp)
{
    struct entry_command header = header_of(&c, c.resp != 0 ? c.resp : resp);
    entry_append(out, &header, c.args + c.arg_count - header.arg_count);
}

bool plan_take_flat(struct txn_plan *plan, const struct txn_request *r)
{
    const struct txn_command *c = r->commands;
    struct entry_command header = header_of(c, r->resp);
    struct bytes encoded;
    if (r->memory == NULL || !entry_join(r->memory, &header, c->args + 1, &encoded)) {
        return false;
    }
    ensure(r->command_count == 1 && header.id != COMMAND_ID_NONE);
    buf_move(&plan->flat, r->memory);
    buf_skip_front(&plan->flat, (size_t)(encoded.data - plan->flat.data));
    plan->flat.size = encoded.size;
    plan->command_count = 1;
    return true;
}

/* All arguments are keys, or keys with their values as in MSET. A counting sort divides them. */
void plan_fan_out(struct txn_plan *plan, struct txn_manager *m, struct txn_command c)
{
    struct plan_command *p = &plan->commands[plan->command_count - 1];
    size_t step = (size_t)c.command->keys.step;
    ensure(c.command->keys.first == 1);
    p->key_count = (c.arg_count - 1) / step;
    p->part_of_key = mem_alloc(p->key_count * sizeof p->part_of_key[0]);
    p->places = mem_alloc(MIN(p->key_count, plan->group_count) * sizeof p->places[0]);
    size_t *ends = mem_alloc_zero((MIN(p->key_count, plan->group_count) + 1) * sizeof ends[0]);
    for (size_t i = 0; i < p->key_count; i++) {
        uint32_t group = plan_owner(plan, m, slot_of_key(c.args[1 + i * step]));
        if (m->place_of_group[group] == 0) {
            p->places[p->part_count] = plan_place(plan, group);
            m->place_of_group[group] = ++p->part_count;
        }
        p->part_of_key[i] = m->place_of_group[group] - 1;
        ends[p->part_of_key[i] + 1] += step;
    }
    for (uint32_t i = 1; i < p->part_count; i++) {
        ends[i] += ends[i - 1]; /* This is the part's start, until its keys are copied. */
    }
    struct bytes *sorted = mem_alloc(c.arg_count * sizeof sorted[0]);
    for (size_t i = 0; i < p->key_count * step; i++) {
        sorted[++ends[p->part_of_key[i / step]]] = c.args[1 + i];
    }
    for (size_t i = 0, begin = 0; i < p->part_count; begin = ends[i++]) {
        struct plan_group *group = &plan->groups[p->places[i]];
        c.args = sorted + begin; /* The first stands for the name, which is not read. */
        c.arg_count = 1 + ends[i] - begin;
        plan_append(&group->body, c, plan->resp);
        group->command_count++;
        m->place_of_group[group->group] = 0;
    }
    mem_free(sorted);
    mem_free(ends);
}

bool whole_walks(const struct command *command)
{
    return command->policy == COMMAND_BY_CURSOR || command->policy == COMMAND_CLUSTER_SCAN;
}

/* KEYS, SCAN and RANDOMKEY all become WALK, which takes the arguments of SCAN. */
void plan_fan_out_whole(struct txn_plan *plan, struct txn_command c)
{
    struct bytes scan[] = {{0},
                           bytes_of_text("0"),
                           bytes_of_text("MATCH"),
                           c.args[c.arg_count - 1]};
    if (c.command->policy == COMMAND_CLUSTER_SCAN) {
        c.args = scan;
        c.arg_count = c.command->merge == COMMAND_MERGE_ARRAY ? COUNT_OF(scan) : 2;
    }
    if (whole_walks(c.command)) {
        c.command = command_by_id(COMMAND_ID_WALK);
    }
    c.resp = plan->resp;
    plan->commands[plan->command_count - 1].part_count = plan->group_count;
    for (uint32_t i = 0; i < plan->group_count; i++) {
        plan_append(&plan->groups[i].body, c, plan->resp);
        plan->groups[i].command_count++;
    }
}

/* ---- decoding -------------------------------------------------------------------------------- */

bool plan_read_command(struct entry_reader *flat, struct view *view, struct txn_command *out)
{
    struct entry_command c;
    if (entry_is_read(flat)) {
        return false;
    }
    enum status status = entry_next(flat, &c);
    ensure(status == STATUS_OK);
    const struct command *command = c.id != COMMAND_ID_NONE ? command_by_id(c.id) : NULL;
    struct bytes *args = mem_alloc(((size_t)c.arg_count + 1) * sizeof args[0]);
    size_t count = 0;
    if (command != NULL) {
        args[count++] = bytes_of_text(command->name);
    }
    for (uint32_t i = 0; i < c.arg_count; i++) {
        status = entry_next_arg(flat, &args[count++]);
        ensure(status == STATUS_OK);
        if (view != NULL && !view_spend(view, WORK_ITEM)) {
            mem_free(args);
            return false;
        }
    }
    if (command == NULL) {
        command = command_find(args, count);
    }
    *out = (struct txn_command){command, args, count, c.database, c.resp};
    return true;
}

void plan_free_command(struct txn_command *c)
{
    mem_free((void *)(uintptr_t)c->args);
}

static struct txn_command next_command(struct entry_reader *reader)
{
    struct txn_command c;
    bool is_read = plan_read_command(reader, NULL, &c);
    ensure(is_read);
    return c;
}

/* Puts the keys of a fan-out, with their values, back into the client's order. */
static struct txn_command join_parts(const struct plan_command *p, struct entry_reader *bodies)
{
    size_t step = (size_t)p->command->keys.step;
    size_t count = 1 + p->key_count * step;
    struct bytes *args = mem_alloc(count * sizeof args[0]);
    struct entry_command head = {0};
    for (uint32_t i = 0; i < p->part_count; i++) {
        enum status status = entry_next(&bodies[p->places[i]], &head);
        ensure(status == STATUS_OK);
    }
    args[0] = bytes_of_text(p->command->name);
    for (size_t i = 0; i < p->key_count * step; i++) {
        uint32_t place = p->places[p->part_of_key[i / step]];
        enum status status = entry_next_arg(&bodies[place], &args[1 + i]);
        ensure(status == STATUS_OK);
    }
    return (struct txn_command){p->command, args, count, head.database, head.resp};
}

/* Undoes plan_fan_out_whole, whose last argument is the pattern of KEYS. */
static struct txn_command join_whole(const struct txn_plan *plan,
                                     const struct plan_command *p,
                                     struct entry_reader *bodies)
{
    struct txn_command c = next_command(&bodies[0]);
    for (uint32_t i = 1; i < plan->group_count; i++) {
        struct txn_command same = next_command(&bodies[i]);
        plan_free_command(&same);
    }
    struct bytes *args = (struct bytes *)(uintptr_t)c.args;
    c.command = p->command;
    args[0] = bytes_of_text(c.command->name);
    if (c.command->policy == COMMAND_CLUSTER_SCAN) {
        args[1] = args[c.arg_count - 1];
        c.arg_count = command_arity_min(c.command);
    }
    return c;
}

struct txn_command *plan_decode(struct bytes flat, size_t count)
{
    struct txn_command *commands = mem_alloc(count * sizeof commands[0]);
    struct entry_reader reader;
    entry_reader_of(flat, &reader);
    for (size_t i = 0; i < count; i++) {
        commands[i] = next_command(&reader);
    }
    return commands;
}

struct txn_command *plan_list_commands(const struct txn_plan *plan)
{
    if (plan->commands == NULL) {
        return plan_decode(buf_bytes(&plan->flat), plan->command_count);
    }
    struct txn_command *commands = mem_alloc(plan->command_count * sizeof commands[0]);
    struct entry_reader *bodies = mem_alloc(plan->group_count * sizeof bodies[0]);
    for (uint32_t i = 0; i < plan->group_count; i++) {
        entry_reader_of(buf_bytes(&plan->groups[i].body), &bodies[i]);
    }
    for (size_t i = 0; i < plan->command_count; i++) {
        const struct plan_command *p = &plan->commands[i];
        if (p->part_count == 0) {
            commands[i] = next_command(&bodies[p->place]);
        } else {
            commands[i] = p->places != NULL ? join_parts(p, bodies) : join_whole(plan, p, bodies);
        }
    }
    mem_free(bodies);
    return commands;
}

void plan_free_commands(struct txn_command *commands, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        plan_free_command(&commands[i]);
    }
    mem_free(commands);
}
