#include "sim/clients/objects.h"

#include "base/assert.h"
#include "base/level.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "sim/checkers/backup_image.h"
#include "sim/checkers/object_model.h"
#include "sim/clients/client.h"
#include "sim/clients/values.h"

#define PURPOSE_OBJECTS 920u
#define KEY_SETS OBJECTS_KEY_SETS
#define CLIENTS 3u
#define KEEPER 0u
#define FINAL_READER 1u
#define CLIENTS_HOST (SIM_CLIENTS_MAX - 1)
#define ROUND_US_MAX (1000 * MS_US)
/* Readers start within this time after the keeper, which is about when its writes are applied. */
#define READ_US_MAX (12 * MS_US)
#define RETRY_US (50 * MS_US)
/* After this time a brief key has expired by every clock. */
#define EXPIRED_US (8 * SECOND_US)
#define BUFFER_BYTES_MAX (16u * MIB)
#define SCRIPT_PER_MILLE 180
#define SHOWN_BYTES_MAX 160u

struct key_set {
    unsigned name;
    struct model *states;
    size_t count;
    size_t sure;          /* This state has been reached. At most one follows it. */
    uint64_t sure_us;     /* since when that is known */
    bool is_given_up;     /* The keys are being deleted, and reads of them prove nothing. */
    unsigned hot_key;     /* All clients begin with this key in the current round. */
    unsigned renamed_key; /* the target if the last write ended with RENAME, or MODEL_KEYS */
};

enum purpose {
    FOR_READING,
    FOR_WRITING,
    FOR_RESOLVING, /* a read that looks for the effect of a write with an unknown outcome */
    FOR_DELETING,  /* of keys that are given up */
};

struct asked {
    enum purpose purpose;
    struct model_request request;
    struct key_set *key_set;
    unsigned name; /* This and `sure` are those of the key set when the request was sent. */
    size_t sure;
    bool has_expired; /* The brief key of that state must be gone. */
    unsigned replies; /* to MULTI and to queued commands so far */
    bool is_aborted;  /* One of those was an error. */
};

struct object_client {
    struct objects *owner;
    unsigned index;
    unsigned node;
    struct sim_conn *conn;
    bool is_connected;
    bool had_level; /* The node knew all types of this run when the requests were sent. */
    uint64_t sent_us;
    struct buf input;
    struct asked asked[KEY_SETS];
    unsigned asked_count;
    unsigned answered;
    unsigned final_left; /* keys that it has yet to read as the final reader */
};

static void fire_act(void *owner, void *item, uint64_t tag);

/* ---- key sets -------------------------------------------------------------------------------- */

static struct model *add_state(struct key_set *f, struct model state)
{
    f->states = mem_realloc(f->states, (f->count + 1) * sizeof state);
    f->states[f->count] = state;
    return &f->states[f->count++];
}

static void take_new_keys(struct objects *o, struct key_set *f)
{
    *f = (struct key_set){.name = o->name_next++, .states = f->states, .renamed_key = MODEL_KEYS};
    (void)add_state(f, (struct model){.has_sets = o->has_sets});
}

static bool is_in_doubt(const struct key_set *f)
{
    return f->sure + 1 < f->count;
}

static void note_reached(struct objects *o, struct key_set *f, size_t state)
{
    if (state > f->sure) {
        const struct model *was = &f->states[f->sure];
        const struct model *now = &f->states[state];
        tally_add(&o->converted, o->world, now->converted - was->converted);
        tally_add(&o->removed, o->world, now->removed - was->removed);
        tally_add(&o->renamed, o->world, now->renamed - was->renamed);
        tally_add(&o->on_paged_sets, o->world, now->on_paged_sets - was->on_paged_sets);
        f->sure = state;
        f->sure_us = o->world->now_us;
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static void pick_for_keeper(struct objects *o, struct asked *a)
{
    struct key_set *f = a->key_set;
    const struct model *newest = &f->states[f->count - 1];
    if (f->is_given_up) {
        a->purpose = FOR_DELETING;
        a->request = (struct model_request){.is_multi = true, .count = MODEL_KEYS};
        for (unsigned i = 0; i < MODEL_KEYS; i++) {
            a->request.commands[i] = (struct model_command){.verb = VERB_DEL, .key = i};
        }
    } else if (is_in_doubt(f)) {
        a->purpose = FOR_RESOLVING;
        a->request = model_read_whole(newest, 0, MODEL_KEYS);
    } else {
        a->purpose = FOR_WRITING;
        a->request = model_pick_write(newest, &o->prng, f->hot_key);
        (void)model_run(add_state(f, *newest), &a->request, bytes_of(NULL, 0));
        const struct model_command *last = &a->request.commands[a->request.count - 1];
        f->renamed_key = last->verb == VERB_RENAME ? last->other : MODEL_KEYS;
    }
}

static void ask_key_set(struct object_client *c, struct key_set *f, struct buf *out)
{
    struct objects *o = c->owner;
    struct asked *a = &c->asked[c->asked_count++];
    struct buf line;
    *a = (struct asked){.key_set = f, .name = f->name, .sure = f->sure};
    if (c->index == KEEPER) {
        pick_for_keeper(o, a);
    } else if (c->final_left > 0) {
        a->request = model_read_whole(&f->states[f->sure], (c->final_left - 1) % MODEL_KEYS, 1);
        /* An expiry that was set while the clocks were ahead lies that much further off. */
        uint64_t ahead_us =
            o->world->time_right_us != 0 ? (uint64_t)o->world->clock_most_ms * MS_US : 0;
        a->has_expired = f->sure_us + EXPIRED_US + ahead_us < o->world->now_us;
    } else {
        unsigned key = prng_chance(&o->prng, 100) ? MODEL_BRIEF_KEY : f->hot_key;
        a->request = model_pick_read(&f->states[f->sure], &o->prng, key);
    }
    struct scripts *scripts = &o->workload->scripts;
    size_t from = out->size;
    /* A refusal for lack of the level may take seconds, which the final reader does not have. */
    bool may_script = scripts_are_usable(scripts) || (scripts->is_on && c->index == KEEPER);
    a->request.is_script = may_script && prng_chance(&o->prng, SCRIPT_PER_MILLE);
    buf_init(&line, BUFFER_BYTES_MAX);
    model_put(&a->request, f->name, out, &line);
    world_trace(o->world,
                "object client %u asks n%u%.*s",
                c->index,
                c->node + 1,
                (int)line.size,
                (const char *)line.data);
    buf_deinit(&line);
    if (a->request.is_script) {
        enum script_reply reply = a->request.is_multi ? SCRIPT_REPLY_ALL : SCRIPT_REPLY_FIRST;
        (void)scripts_wrap(scripts, &o->prng, out, from, reply);
    }
}

static void ask(struct object_client *c)
{
    struct objects *o = c->owner;
    struct buf out;
    buf_init(&out, BUFFER_BYTES_MAX);
    c->asked_count = c->answered = 0;
    c->sent_us = o->world->now_us;
    unsigned level = o->has_sets ? LEVEL_SETS : LEVEL_PAGES;
    c->had_level = sim_env_has_level(o->workload->network->machines[c->node],
                                     o->workload->scripts.is_on ? LEVEL_SCRIPTS : level);
    if (c->index == KEEPER) {
        for (unsigned i = 0; i < KEY_SETS; i++) {
            ask_key_set(c, &o->key_sets[i], &out);
        }
    } else if (c->final_left > 0) {
        ask_key_set(c, &o->key_sets[(c->final_left - 1) / MODEL_KEYS], &out);
    } else {
        ask_key_set(c, &o->key_sets[prng_below(&o->prng, KEY_SETS)], &out);
    }
    sim_conn_send(c->conn, buf_bytes(&out));
    buf_deinit(&out);
}

/* ---- replies --------------------------------------------------------------------------------- */

static bool shows(const struct asked *a, size_t state, struct bytes reply)
{
    struct model m = a->key_set->states[state];
    if (!(a->has_expired && state == a->sure) && model_run(&m, &a->request, reply)) {
        return true;
    }
    m.keys[MODEL_BRIEF_KEY] = (struct model_object){0};
    return model_run(&m, &a->request, reply);
}

static bool take_read(struct objects *o, const struct asked *a, struct bytes reply)
{
    struct key_set *f = a->key_set;
    if (f->is_given_up || f->name != a->name) {
        return true;
    }
    for (size_t state = a->sure; state < f->count; state++) {
        if (shows(a, state, reply)) {
            note_reached(o, f, state);
            f->is_given_up = a->purpose == FOR_RESOLVING && is_in_doubt(f);
            return true;
        }
    }
    return false;
}

/* Returns whether the reply is right for a request that was executed. */
static bool take_result(struct object_client *c, const struct asked *a, struct bytes reply)
{
    struct key_set *f = a->key_set;
    if (a->purpose == FOR_DELETING) {
        take_new_keys(c->owner, f);
        return true;
    }
    if (a->purpose == FOR_WRITING) {
        struct model m = f->states[a->sure];
        note_reached(c->owner, f, a->sure + 1);
        return model_run(&m, &a->request, reply);
    }
    c->final_left -= c->final_left > 0 ? 1 : 0;
    return take_read(c->owner, a, reply);
}

static enum fate fate_of_error(struct object_client *c, const struct asked *a, struct bytes text)
{
    if (starts_with(text, "ERR the command '")) {
        reached("sim: a list or hash is refused before the level has risen");
        return c->had_level ? FATE_BAD : FATE_REFUSED;
    }
    if (starts_with(text, "EXECABORT ") && !client_is_out_of_memory(text)) {
        return a->is_aborted || client_is_abort_for_users(c->owner->workload, text) ? FATE_REFUSED
                                                                                    : FATE_BAD;
    }
    /* A read needs an entry if it decides an expiry, or falls back to votes. */
    bool may_write = a->purpose == FOR_WRITING || a->request.is_multi || a->request.is_script ||
                     a->request.commands[0].key == MODEL_BRIEF_KEY ||
                     a->request.commands[0].verb == VERB_SUNION;
    return client_fate_of_error(c->owner->workload, text, may_write);
}

/* Returns false if the reply is impossible. v is its first value. */
static bool take_reply(struct object_client *c, const struct resp_value *v, struct bytes reply)
{
    struct asked *a = &c->asked[c->answered];
    bool is_error = v->type == RESP_TYPE_ERROR && !starts_with(v->text, "WRONGTYPE ");
    enum fate fate = is_error ? fate_of_error(c, a, v->text) : FATE_TOLD;
    if (a->request.is_multi && !a->request.is_script && a->replies <= a->request.count) {
        a->is_aborted = a->is_aborted || is_error;
        const char *text = a->replies++ == 0 ? "+OK\r\n" : "+QUEUED\r\n";
        return is_error ? fate != FATE_BAD : bytes_equal_text(reply, text);
    }
    c->answered++;
    c->owner->workload->operations += is_error ? 0 : 1;
    world_trace(c->owner->world,
                "object client %u is told about family %u: %.*s",
                c->index,
                a->name,
                (int)(is_error ? v->text.size : 1),
                (const char *)(is_error ? v->text.data : reply.data));
    if (fate == FATE_REFUSED && a->purpose == FOR_WRITING) {
        return a->key_set->sure < --a->key_set->count; /* No reader may have seen its effect. */
    }
    return is_error ? fate != FATE_BAD : !a->is_aborted && take_result(c, a, reply);
}

static void fail_reply(struct object_client *c, struct bytes reply)
{
    char text[SHOWN_BYTES_MAX + 1] = "";
    for (size_t i = 0; i < reply.size && i < SHOWN_BYTES_MAX; i++) {
        text[i] = (char)(reply.data[i] >= ' ' && reply.data[i] <= '~' ? reply.data[i] : ' ');
    }
    world_fail(c->owner->world,
               "object client %u: no state explains a reply of %zu bytes: '%s'",
               c->index,
               reply.size,
               text);
}

/* ---- backups --------------------------------------------------------------------------------- */

struct objects_known objects_known(const struct objects *o)
{
    struct objects_known known;
    for (unsigned i = 0; i < KEY_SETS; i++) {
        known.states[i] = o->key_sets[i].sure;
        known.names[i] = o->key_sets[i].name;
    }
    return known;
}

static bool is_in_image(struct key_set *f, size_t state, struct image *m)
{
    struct buf command;
    struct buf line;
    bool is_there = true;
    buf_init(&command, BUFFER_BYTES_MAX);
    buf_init(&line, BUFFER_BYTES_MAX);
    for (unsigned key = 0; is_there && key < MODEL_KEYS; key++) {
        struct asked a = {.key_set = f, .request = model_read_whole(&f->states[state], key, 1)};
        buf_clear(&command, SIZE_MAX);
        model_put(&a.request, f->name, &command, &line);
        is_there = shows(&a, state, image_run(m, 0, buf_bytes(&command)));
    }
    buf_deinit(&command);
    buf_deinit(&line);
    return is_there;
}

void objects_judge_backup(struct objects *o, struct image *m, const struct objects_known *known)
{
    for (unsigned i = 0; i < KEY_SETS; i++) {
        struct key_set *f = &o->key_sets[i];
        size_t state = known->states[i];
        if (f->is_given_up || f->name != known->names[i]) {
            continue;
        }
        while (state < f->count && !is_in_image(f, state, m)) {
            state++;
        }
        if (state == f->count) {
            world_fail(o->world, "no state of family %u explains a backup", f->name);
        } else {
            note_reached(o, f, state);
        }
    }
}

/* ---- connections ----------------------------------------------------------------------------- */

static bool is_waiting(const struct object_client *c)
{
    return c->answered < c->asked_count;
}

static void act_later(struct object_client *c, uint64_t us)
{
    world_schedule(c->owner->world, us, fire_act, c, NULL, 0);
}

/* Unanswered writes stay in doubt. */
static void on_ended(void *owner)
{
    struct object_client *c = owner;
    c->conn = NULL;
    c->is_connected = false;
    c->asked_count = c->answered = 0;
    buf_clear(&c->input, 0);
    if (c->final_left > 0) {
        act_later(c, RETRY_US);
    }
}

static void hang_up(struct object_client *c)
{
    world_trace(c->owner->world, "object client %u hangs up", c->index);
    sim_conn_hangup(c->conn);
    on_ended(c);
}

static void on_read(void *owner, struct bytes bytes)
{
    struct object_client *c = owner;
    struct objects *o = c->owner;
    size_t size = 0;
    buf_append_bytes(&c->input, bytes);
    while (!o->world->is_failed &&
           resp_reply_size(buf_bytes(&c->input), &size) != STATUS_INCOMPLETE) {
        struct resp_value v = {0};
        struct bytes reply = bytes_of(c->input.data, size);
        struct bytes rest = reply;
        bool is_sound = resp_value_read(&rest, &v) == STATUS_OK;
        if (is_sound && client_is_eviction(o->workload, &v)) {
            hang_up(c);
            return;
        }
        if (!is_sound || !is_waiting(c) || !take_reply(c, &v, reply)) {
            fail_reply(c, buf_bytes(&c->input));
        }
        buf_drop_front(&c->input, size);
        size = 0;
    }
    if (o->workload->is_draining && !is_waiting(c)) {
        act_later(c, MS_US);
    } else if (!is_waiting(c) && is_waiting(&o->clients[KEEPER]) && prng_chance(&o->prng, 500)) {
        act_later(c, 1); /* The read came too early to meet a write. */
    }
}

static void on_connected(void *owner)
{
    struct object_client *c = owner;
    c->is_connected = true;
    act_later(c, 1);
}

static void connect_client(struct object_client *c)
{
    static const struct sim_client_events events = {
        .connected = on_connected,
        .read = on_read,
        .ended = on_ended,
    };
    struct sim_network *n = c->owner->workload->network;
    if (c->final_left == 0) {
        c->node = (unsigned)prng_below(&c->owner->prng, n->machine_count);
    }
    const char *address = n->machines[c->node]->addresses[SIM_PORT_CLIENT];
    c->conn = sim_connect(n, sim_host_of_client(CLIENTS_HOST), address, &events, c);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct object_client *c = owner;
    const struct workload *w = c->owner->workload;
    (void)item;
    (void)tag;
    if (is_waiting(c)) {
        if (w->options.timeout_us > 0 && c->sent_us + w->options.timeout_us < w->world->now_us) {
            hang_up(c);
        }
    } else if (w->is_draining && c->final_left == 0) {
        if (c->conn != NULL) {
            hang_up(c);
        }
    } else if (c->conn == NULL) {
        connect_client(c);
    } else if (c->is_connected) {
        ask(c);
    }
}

static void fire_round(void *owner, void *item, uint64_t tag)
{
    struct objects *o = owner;
    (void)item;
    (void)tag;
    for (unsigned i = 0; i < KEY_SETS; i++) {
        struct key_set *f = &o->key_sets[i];
        unsigned any = (unsigned)prng_below(&o->prng, MODEL_BRIEF_KEY);
        f->hot_key = f->renamed_key < MODEL_KEYS ? f->renamed_key : any; /* Its pages may move. */
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        act_later(&o->clients[i], i == KEEPER ? 0 : prng_below(&o->prng, READ_US_MAX));
    }
    if (!o->workload->is_draining) {
        /* A round that follows soon meets the chores of this one. */
        uint64_t most = prng_chance(&o->prng, 400) ? ROUND_US_MAX / 8 : ROUND_US_MAX;
        world_schedule(o->world, prng_between(&o->prng, 1, most), fire_round, o, NULL, 0);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void objects_init(struct objects *o, struct workload *workload, bool is_on, bool has_sets)
{
    *o = (struct objects){.world = workload->world,
                          .workload = workload,
                          .is_on = is_on,
                          .has_sets = has_sets};
    o->prng = world_prng(o->world, PURPOSE_OBJECTS);
    o->key_sets = mem_alloc_zero(KEY_SETS * sizeof o->key_sets[0]);
    o->clients = mem_alloc_zero(CLIENTS * sizeof o->clients[0]);
    for (unsigned i = 0; i < KEY_SETS; i++) {
        take_new_keys(o, &o->key_sets[i]);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        o->clients[i].owner = o;
        o->clients[i].index = i;
        buf_init(&o->clients[i].input, BUFFER_BYTES_MAX);
    }
}

void objects_deinit(struct objects *o)
{
    for (unsigned i = 0; i < KEY_SETS; i++) {
        mem_free(o->key_sets[i].states);
    }
    for (unsigned i = 0; i < CLIENTS; i++) {
        buf_deinit(&o->clients[i].input);
    }
    mem_free(o->key_sets);
    mem_free(o->clients);
    *o = (struct objects){0};
}

void objects_start(struct objects *o)
{
    if (o->is_on) {
        world_schedule(o->world, 1, fire_round, o, NULL, 0);
    }
}

void objects_read_all(struct objects *o, unsigned node)
{
    struct object_client *c = &o->clients[FINAL_READER];
    if (o->is_on) {
        ensure(objects_is_idle(o));
        c->final_left = KEY_SETS * MODEL_KEYS;
        c->node = node;
        act_later(c, 1);
    }
}

bool objects_is_idle(const struct objects *o)
{
    for (unsigned i = 0; i < CLIENTS; i++) {
        if (o->clients[i].conn != NULL || o->clients[i].final_left > 0) {
            return false;
        }
    }
    return true;
}
