/*
 * This fixture is a gateway with the real router, coordinator and combiner. It leads four real
 * shards on fake replicas. A group that is frozen takes requests, but commits and answers none.
 *
 * Keys b f j n are in group 1, c g k o in 2, d h l p in 3, and a e i m in 4.
 */
#ifndef TXN_COMBINE_WORLD_H
#define TXN_COMBINE_WORLD_H

#include <stdlib.h>

#include "command/script/script.h"
#include "gateway/txn/combine/combine.h"
#include "shard/shard_world.h"

#define GROUPS 4u
#define GROUPS_MAX 6u /* after splits */
#define CLIENTS 5u
#define COMMANDS_MAX 4u /* of a transaction */
#define TIMEOUT_MS 4000u
#define SHOWN_BYTES 40u

struct caller {
    struct router_pipeline pipeline;
    struct buf told; /* each reply in brief, followed by a space */
    unsigned open;
    uint8_t resp;
    uint8_t database;
    bool is_strict;
    const struct txn_compare *watch;
    struct caller *victim; /* Its next reply drops this client. */
};

struct gateway_world {
    struct fake_env env;
    struct stats stats;
    struct scripts scripts;
    struct slot_table slots;
    struct shard_world groups[GROUPS_MAX + 1];
    struct router_group places[GROUPS_MAX + 1];
    struct caller clients[CLIENTS];
    struct router *router;
    struct peers *peers;
    struct txn_manager *m;
    struct combiner *combiner;
    uint32_t level;
    unsigned writes_of[CLIENTS]; /* by the `writer` of their pipelines */
    bool is_frozen[GROUPS_MAX + 1];
};

static struct gateway_world *gw;

uint64_t replica_leader(const struct replica *r)
{
    return r->is_leader ? NODE : 0;
}

/* ---- time ------------------------------------------------------------------------------------ */

/* One turn is also one round: each group answers what the gateway has sent. */
static inline void turn(void)
{
    txn_flush(gw->m);
    router_flush(gw->router);
    for (uint32_t g = 0; g <= gw->slots.group_count; g++) {
        if (!gw->is_frozen[g]) {
            world_turn(&gw->groups[g]);
            world_apply_all(&gw->groups[g]);
            world_confirm(&gw->groups[g]);
        }
        fake_env_forget(&gw->groups[g].env);
    }
    router_flush_replies(gw->router);
    scripts_end_turn(&gw->scripts);
    router_check(gw->router);
    txn_check(gw->m);
    combiner_check(gw->combiner);
}

/* Takes one turn for each millisecond. */
static inline void pass(unsigned ms)
{
    for (unsigned i = 0; i < ms; i++) {
        turn();
        for (uint32_t g = 0; g <= gw->slots.group_count; g++) {
            fake_env_advance(&gw->groups[g].env, 1);
        }
        fake_env_advance(&gw->env, 1);
    }
}

/* Returns the milliseconds until the client has all its replies. */
static inline unsigned await(unsigned client)
{
    unsigned ms = 0;
    for (; gw->clients[client].open > 0; ms++) {
        CHECK(ms < 3 * TIMEOUT_MS);
        pass(1);
    }
    return ms;
}

/* ---- clients --------------------------------------------------------------------------------- */

struct call_of_client {
    struct caller *client;
    struct router_request routed;
    struct txn_request txn;
    struct buf reply;
};

static inline void drop(unsigned client)
{
    router_pipeline_drop(gw->router, &gw->clients[client].pipeline);
}

/* Keeps a reply without its line ends and up to its first space. Frees the call at once. */
static inline void take_reply(struct call_of_client *call)
{
    struct caller *c = call->client;
    const struct buf *reply = &call->reply;
    for (size_t i = 0; i < reply->size && i < SHOWN_BYTES && reply->data[i] != ' '; i++) {
        if (reply->data[i] > ' ') {
            buf_append(&c->told, &reply->data[i], 1);
        }
    }
    buf_append_text(&c->told, reply->size > 0 ? " " : "none ");
    c->open--;
    buf_deinit(&call->reply);
    mem_free(call);
    if (c->victim != NULL && !c->victim->pipeline.is_dropped) {
        router_pipeline_drop(gw->router, &c->victim->pipeline);
    }
}

static inline void submit_call(struct caller *c, const struct txn_command *commands, size_t count);

static inline void on_routed(struct router_request *request)
{
    struct call_of_client *call = container_of(request, struct call_of_client, routed);
    if (request->outcome != ROUTER_MOVED) {
        take_reply(call);
        return;
    }
    struct txn_command c = {request->command, request->args, .arg_count = request->arg_count};
    submit_call(call->client, &c, 1);
    call->client->open--;
    buf_deinit(&call->reply);
    mem_free(call);
}

static inline void on_txn_done(struct txn_request *request, enum txn_outcome outcome)
{
    (void)outcome;
    take_reply(container_of(request, struct call_of_client, txn));
}

/* The word "#7" stands for seven zero bytes. A script gets its program, as from the catalog. */
static inline struct txn_command parse(const char *text, struct bytes *args, struct buf *program)
{
    static const uint8_t zeros[MIB];
    size_t count = words_of(text + strspn(text, " "), args);
    for (size_t i = 0; i < count; i++) {
        if (args[i].data[0] == '#') {
            args[i] = bytes_of(zeros, strtoul((const char *)args[i].data + 1, NULL, 10));
        }
    }
    const struct command *command = command_resolve(args, count, program);
    CHECK(command != NULL);
    if (script_brings_text(command)) {
        char digest[SANDBOX_DIGEST_BYTES];
        sandbox_digest(args[1], digest);
        struct sandbox_program p = {.digest = bytes_of(digest, sizeof digest)};
        script_program_append(program, &p, 0);
        args[count++] = buf_bytes(program);
    } else if (command->preparation == PREPARE_FCALL) {
        script_program_append_by_name(program);
        args[count++] = buf_bytes(program);
    }
    return (struct txn_command){.command = command, .args = args, .arg_count = count};
}

static inline void submit_call(struct caller *c, const struct txn_command *commands, size_t count)
{
    struct call_of_client *call = mem_alloc_zero(sizeof *call);
    call->client = c;
    buf_init(&call->reply, SIZE_MAX / 2);
    c->open++;
    if (count > 1 ||
        txn_needs(gw->router, commands->command, commands->args, commands->arg_count)) {
        call->txn = (struct txn_request){
            .commands = commands,
            .command_count = count,
            .watches = c->watch,
            .watch_count = c->watch != NULL ? 1 : 0,
            .is_strict = c->is_strict,
            .resp = c->resp,
            .pipeline = &c->pipeline,
            .replies = &call->reply,
            .done = on_txn_done,
        };
        txn_submit(gw->m, &call->txn);
        return;
    }
    call->routed = (struct router_request){
        .command = commands->command,
        .args = commands->args,
        .arg_count = commands->arg_count,
        .resp = c->resp,
        .database = c->database,
        .pipeline = &c->pipeline,
        .reply = &call->reply,
        .done = on_routed,
    };
    router_submit(gw->router, &call->routed);
}

/* Submits a pipeline. A ";" ends a request, and "&" joins the commands of a transaction. */
static inline void say(unsigned client, const char *pipeline)
{
    char text[512];
    CHECK(strlen(pipeline) < sizeof text);
    memcpy(text, pipeline, strlen(pipeline) + 1);
    for (char *rest = text; rest != NULL;) {
        struct txn_command commands[COMMANDS_MAX];
        struct bytes args[COMMANDS_MAX][ARGS_MAX + 1];
        struct buf program;
        size_t count = 0;
        char *request = strsep(&rest, ";");
        buf_init(&program, KIB);
        do {
            ensure(count < COMMANDS_MAX);
            commands[count] = parse(strsep(&request, "&"), args[count], &program);
            commands[count++].database = gw->clients[client].database;
        } while (request != NULL);
        submit_call(&gw->clients[client], commands, count);
        buf_deinit(&program);
    }
}

static inline void say_often(unsigned client, const char *pipeline, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        say(client, pipeline);
    }
}

/* Waits for the client's replies, and returns those since the last call. */
static inline const char *told(unsigned client)
{
    struct buf *b = &gw->clients[client].told;
    (void)await(client);
    ensure(b->size > 0);
    b->data[b->size - 1] = '\0';
    b->size = 0;
    return (const char *)b->data;
}

static inline const char *reply_to(const char *pipeline)
{
    say(0, pipeline);
    return told(0);
}

/* ---- the world ------------------------------------------------------------------------------- */

static inline void on_wrote(void *owner, uint32_t writer, uint32_t group, uint64_t sequence)
{
    (void)owner;
    (void)group;
    (void)sequence;
    gw->writes_of[writer]++;
}

static inline void start(void)
{
    gw = mem_alloc_zero(sizeof *gw);
    gw->level = LEVEL_NEWEST;
    fake_env_init(&gw->env);
    slot_table_init(&gw->slots, GROUPS);
    gw->slots.group_max = GROUPS_MAX;
    scripts_init(&gw->scripts, &gw->env.base, TIMEOUT_MS);
    for (uint16_t g = 0; g <= GROUPS; g++) {
        struct shard_world *s = &gw->groups[g];
        world_start_as(s, g, NULL, 0);
        s->shard->state.level = LEVEL_NEWEST;
        s->shard->options.scripts = &gw->scripts;
        gw->places[g] =
            (struct router_group){s->shard, &s->replica, .node_count = 3, .nodes = {NODE, 1, 2}};
    }
    for (struct caller *c = gw->clients; c < gw->clients + CLIENTS; c++) {
        c->resp = 2;
        router_pipeline_init(&c->pipeline);
        buf_init(&c->told, SIZE_MAX / 2);
    }
    struct router_options routing = {
        .node = NODE,
        .start_number = 1,
        .groups = gw->places,
        .slots = &gw->slots,
        .request_timeout_ms = TIMEOUT_MS,
        .wrote = on_wrote,
    };
    struct txn_options options = {
        .node = NODE,
        .start_number = 1,
        .slots = &gw->slots,
        .groups = gw->places,
        .level = &gw->level,
        .scripts = &gw->scripts,
    };
    gw->peers = peers_create(&gw->env.base, &(struct peer_options){.self = 1}, NULL, NULL);
    gw->router = router_create(&gw->env.base, gw->peers, &gw->stats, &routing);
    gw->m = txn_create(&gw->env.base, gw->router, &gw->stats, &options);
    gw->combiner = combiner_create(gw->m);
    pass(5);
}

/* Lets all work end, and checks that nothing is left of it. */
static inline void stop(void)
{
    memset(gw->is_frozen, 0, sizeof gw->is_frozen);
    for (unsigned i = 0; i < CLIENTS; i++) {
        (void)await(i);
        CHECK_EQ(gw->clients[i].pipeline.outstanding, 0u);
        buf_deinit(&gw->clients[i].told);
    }
    for (unsigned ms = 0; txn_memory(gw->m) + router_memory(gw->router) > 0; ms++) {
        CHECK(ms < TIMEOUT_MS);
        pass(1);
    }
    CHECK_EQ(txn_counts(gw->m).open, 0u);
    CHECK_EQ(combiner_counts(gw->combiner).gathering, 0u);
    txn_stop(gw->m);
    router_stop(gw->router);
    for (uint32_t g = gw->slots.group_count + 1; g-- > 0;) {
        world_stop(&gw->groups[g]);
    }
    router_destroy(gw->router);
    peers_destroy(gw->peers);
    txn_destroy(gw->m);
    combiner_destroy(gw->combiner);
    scripts_deinit(&gw->scripts);
    fake_env_deinit(&gw->env);
    mem_free(gw);
}

#endif
