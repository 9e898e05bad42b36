#include "sim/clients/scripts.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_writer.h"
#include "command/command.h"
#include "sim/clients/script_text.h"
#include "sim/clients/values.h"

#define WORDS_MAX 128u /* in one command */
#define KEYS_MAX 64u
#define NAME_BYTES 24
#define BUFFER_BYTES_MAX (64u * MIB)
#define WRAP_PER_MILLE 35
#define WRAP_MANY_PER_MILLE 250
#define SPIN_PER_MILLE 35
#define SPIN_ROUNDS_MAX 10000u

bool scripts_are_usable(struct scripts *s)
{
    return s->is_on && sim_cluster_has_level(s->network, LEVEL_SCRIPTS);
}

/* ---- the commands of a call ------------------------------------------------------------------ */

struct command_words {
    struct bytes words[WORDS_MAX];
    size_t count;
};

/* The keys are borrowed from the commands. */
struct queue_op {
    struct buf args;
    size_t arg_count;
    struct bytes keys[KEYS_MAX];
    size_t key_count;
    unsigned verbs;
    bool is_write;
};

static void read_command(struct bytes *rest, struct command_words *out)
{
    struct resp_value v = {0};
    ensure(resp_value_read(rest, &v) == STATUS_OK && v.count > 0 && v.count <= WORDS_MAX);
    out->count = (size_t)v.count;
    for (size_t i = 0; i < out->count; i++) {
        ensure(resp_value_read(rest, &v) == STATUS_OK);
        out->words[i] = v.text;
    }
}

static void put_number(struct buf *out, size_t number)
{
    char text[NAME_BYTES];
    (void)snprintf(text, sizeof text, "%zu", number);
    resp_put_text(out, text);
}

static void add_key(struct queue_op *call, struct bytes key)
{
    for (size_t i = 0; i < call->key_count; i++) {
        if (bytes_equal(call->keys[i], key)) {
            return;
        }
    }
    ensure(call->key_count < KEYS_MAX);
    call->keys[call->key_count++] = key;
}

static void note_needs(struct queue_op *call, const struct command_words *c)
{
    for (unsigned i = 0; i < SCRIPT_VERB_COUNT; i++) {
        if (bytes_equal_text(c->words[0], script_verbs[i].name)) {
            call->verbs |= 1u << i;
            call->is_write = call->is_write || script_verbs[i].is_write;
            for (unsigned k = 0; k < script_verbs[i].key_count; k++) {
                add_key(call, c->words[1 + k]);
            }
            return;
        }
    }
    const struct command *command = command_find(c->words, c->count);
    ensure(command != NULL);
    call->is_write = call->is_write || (command->flags & COMMAND_WRITE) != 0;
    for (size_t i = 0; i < command_key_count(command, c->words, c->count); i++) {
        add_key(call, c->words[command_key_at(command, c->words, c->count, i)]);
    }
}

static void add_command(struct queue_op *call, const struct command_words *c)
{
    note_needs(call, c);
    put_number(&call->args, c->count);
    for (size_t i = 0; i < c->count; i++) {
        resp_put_bulk(&call->args, c->words[i]);
    }
    call->arg_count += 1 + c->count;
}

/* With small steps the script pauses here, while others change the keys that it has read. */
static void add_spin(struct queue_op *call, struct prng *p)
{
    char rounds[NAME_BYTES];
    (void)snprintf(rounds, sizeof rounds, "%u", (unsigned)prng_below(p, SPIN_ROUNDS_MAX));
    struct command_words c = {.words = {bytes_of_text("@spin"), bytes_of_text(rounds)}, .count = 2};
    add_command(call, &c);
}

/* ---- calls ----------------------------------------------------------------------------------- */

static bool is_library(unsigned number)
{
    return number % 2 == 1;
}

/* Writes the first two words of a call. */
static void put_loaded(const struct script_load *load, bool is_read_only, struct buf *out)
{
    if (is_library(load->number)) {
        char name[NAME_BYTES];
        (void)snprintf(name, sizeof name, "%s%u", is_read_only ? "read" : "run", load->number);
        resp_put_text(out, is_read_only ? "FCALL_RO" : "FCALL");
        resp_put_text(out, name);
    } else {
        resp_put_text(out, is_read_only ? "EVALSHA_RO" : "EVALSHA");
        resp_put_bulk(out, bytes_of(load->digest, sizeof load->digest));
    }
}

static void put_eval(unsigned verbs, bool is_read_only, struct buf *out)
{
    struct buf text;
    buf_init(&text, BUFFER_BYTES_MAX);
    script_text_print(verbs, &text);
    resp_put_text(out, is_read_only ? "EVAL_RO" : "EVAL");
    resp_put_bulk(out, buf_bytes(&text));
    buf_deinit(&text);
}

/* The newest load is the one that a node most likely lacks. Returns NULL for an EVAL. */
static const struct script_load *pick_load(const struct scripts *s, struct prng *p)
{
    if (s->load_count == 0 || prng_chance(p, 300)) {
        return NULL;
    }
    return &s->loads[prng_chance(p, 600) ? s->load_count - 1 : prng_below(p, s->load_count)];
}

static bool put_call(const struct scripts *s,
                     struct prng *p,
                     const struct queue_op *call,
                     struct buf *out)
{
    const struct script_load *load = call->verbs > SCRIPT_VERBS_LOADED ? NULL : pick_load(s, p);
    bool is_read_only = !call->is_write && prng_chance(p, 500);
    /* A node learns of the other keys only when the script uses them. */
    size_t declared = prng_chance(p, 750) ? call->key_count : prng_below(p, call->key_count + 1);
    resp_write_array(out, 3 + declared + call->arg_count);
    if (load != NULL) {
        put_loaded(load, is_read_only, out);
    } else {
        put_eval(call->verbs, is_read_only, out);
    }
    put_number(out, declared);
    for (size_t i = 0; i < declared; i++) {
        resp_put_bulk(out, call->keys[i]);
    }
    buf_append_bytes(out, buf_bytes(&call->args));
    world_trace(s->network->world,
                "as a script%s: load %d, %zu of %zu keys declared",
                is_read_only ? " that only reads" : "",
                load != NULL ? (int)load->number : -1,
                declared,
                call->key_count);
    return load != NULL;
}

bool scripts_wrap(struct scripts *s,
                  struct prng *p,
                  struct buf *out,
                  size_t from,
                  enum script_reply reply)
{
    struct buf commands;
    buf_init(&commands, BUFFER_BYTES_MAX);
    buf_append(&commands, out->data + from, out->size - from);
    out->size = from;
    struct queue_op call = {.arg_count = 1};
    buf_init(&call.args, BUFFER_BYTES_MAX);
    resp_put_text(&call.args, reply == SCRIPT_REPLY_ALL ? "all" : "first");
    for (struct bytes rest = buf_bytes(&commands); rest.size > 0;) {
        struct command_words c = {0};
        read_command(&rest, &c);
        add_command(&call, &c);
        if (prng_chance(p, SPIN_PER_MILLE)) {
            add_spin(&call, p);
        }
    }
    bool is_loaded = put_call(s, p, &call, out);
    buf_deinit(&call.args);
    buf_deinit(&commands);
    return is_loaded;
}

static bool has_keys(const struct command_words *c)
{
    const struct command *command = command_find(c->words, c->count);
    return command != NULL && command_key_count(command, c->words, c->count) > 0;
}

void scripts_wrap_some(struct scripts *s, struct prng *p, struct buf *out)
{
    struct buf commands;
    buf_init(&commands, BUFFER_BYTES_MAX);
    buf_append_bytes(&commands, buf_bytes(out));
    out->size = 0;
    for (struct bytes rest = buf_bytes(&commands); rest.size > 0;) {
        struct command_words c = {0};
        struct bytes before = rest;
        size_t from = out->size;
        read_command(&rest, &c);
        buf_append(out, before.data, before.size - rest.size);
        if (prng_chance(p, s->are_many ? WRAP_MANY_PER_MILLE : WRAP_PER_MILLE) && has_keys(&c)) {
            (void)scripts_wrap(s, p, out, from, SCRIPT_REPLY_FIRST);
        }
    }
    buf_deinit(&commands);
}

/* ---- loads ----------------------------------------------------------------------------------- */

static void print_library(unsigned number, struct buf *out)
{
    buf_printf(out, "#!lua name=library%u\nlocal function run(KEYS, ARGV)\n", number);
    script_text_print(SCRIPT_VERBS_LOADED, out);
    buf_printf(out,
               "end\n"
               "redis.register_function('run%u', run)\n"
               "redis.register_function{function_name = 'read%u', callback = run,"
               " flags = {'no-writes'}}\n",
               number,
               number);
}

unsigned scripts_put_load(struct scripts *s, struct buf *out)
{
    unsigned number = s->load_next++;
    ensure(number < SCRIPTS_LOADS_MAX);
    struct buf text;
    buf_init(&text, BUFFER_BYTES_MAX);
    if (is_library(number)) {
        print_library(number, &text);
    } else {
        buf_printf(&text, "-- load %u\n", number);
        script_text_print(SCRIPT_VERBS_LOADED, &text);
    }
    resp_write_array(out, 3);
    resp_put_text(out, is_library(number) ? "FUNCTION" : "SCRIPT");
    resp_put_text(out, "LOAD");
    resp_put_bulk(out, buf_bytes(&text));
    buf_deinit(&text);
    world_trace(s->network->world, "load %u is sent", number);
    return number;
}

bool scripts_take_load(struct scripts *s, unsigned number, const struct resp_value *v)
{
    char name[NAME_BYTES];
    (void)snprintf(name, sizeof name, "library%u", number);
    struct script_load load = {.number = number};
    if (v->type != RESP_TYPE_BULK || (is_library(number) ? !bytes_equal_text(v->text, name)
                                                         : v->text.size != sizeof load.digest)) {
        return false;
    }
    memcpy(load.digest, v->text.data, v->text.size);
    s->loads[s->load_count++] = load;
    return true;
}

void scripts_put_probe(const struct scripts *s, unsigned i, struct buf *out)
{
    resp_write_array(out, 4);
    put_loaded(&s->loads[i], true, out);
    resp_put_text(out, "0");
    resp_put_text(out, "all");
}

/* ---- errors ---------------------------------------------------------------------------------- */

bool scripts_explain_refusal(const struct scripts *s, struct bytes error)
{
    bool is_wiped = false; /* An empty directory lets an older build start again. */
    for (unsigned i = 0; i < s->network->machine_count; i++) {
        is_wiped = is_wiped || s->network->machines[i]->is_wiped;
    }
    bool lacks_level =
        starts_with(error, "ERR the command 'eval") || starts_with(error, "ERR the command 'fcall");
    return s->is_on &&
           (starts_with(error, "ERR the script ran for more than") || (is_wiped && lacks_level));
}
