/*
 * The tests that run scripts at a leader share this fixture. stop() compares the shard with a
 * replica that applies the same log, never misses a row, and has no Lua to run.
 */
#ifndef SHARD_SCRIPT_WORLD_H
#define SHARD_SCRIPT_WORLD_H

#include "shard/script/parts.h"
#include "txn_world.h"

#define TIMEOUT_MS 2000u

static bool is_joined;         /* for the requests that are made from now on */
static unsigned program_flags; /* of the scripts that are sent */

struct script_world {
    struct shard_world w;
    struct scripts scripts;
};

static inline void tick(struct shard_world *w)
{
    world_turn(w);
    if (w->shard->options.scripts != NULL) {
        scripts_end_turn(w->shard->options.scripts);
    }
    world_apply_all(w);
    world_confirm(w);
    fake_env_advance(&w->env, SHARD_RESUME_MS);
}

static inline void await(struct shard_world *w, const struct ask *a)
{
    for (unsigned i = 0; !a->is_done; i++) {
        CHECK(i < 2 * TIMEOUT_MS);
        tick(w);
    }
}

static inline void expect(struct shard_world *w, const char *text, const char *reply)
{
    struct ask a;
    ask(w, &a, text);
    await(w, &a);
    check_reply(&a, reply);
}

static inline struct shard_world *start_missing(struct script_world *sw, unsigned misses)
{
    world_start_missing(&sw->w, NULL, misses);
    scripts_init(&sw->scripts, &sw->w.env.base, TIMEOUT_MS);
    sw->w.shard->options.scripts = &sw->scripts;
    shard_raise_level(sw->w.shard, LEVEL_SCRIPTS);
    world_settle(&sw->w);
    return &sw->w;
}

static inline struct shard_world *start(struct script_world *sw)
{
    return start_missing(sw, 0);
}

static inline void stop(struct script_world *sw)
{
    static struct shard_world other;
    world_settle(&sw->w);
    world_start(&other);
    other.replica.is_leader = false;
    for (uint64_t i = 1; i <= sw->w.replica.index_last; i++) {
        other.replica.entries[i] = sw->w.replica.entries[i];
        other.replica.pending_bytes += other.replica.entries[i].size;
        other.replica.index_last = i;
    }
    for (unsigned i = 0; other.replica.index_applied < other.replica.index_last; i++) {
        CHECK(i < TIMEOUT_MS);
        tick(&other);
    }
    CHECK_EQ(shard_hash(other.shard), shard_hash(sw->w.shard));
    other.replica.index_last = 0; /* The entries are borrowed. */
    world_stop(&other);
    world_stop(&sw->w);
    scripts_deinit(&sw->scripts);
}

/* `keys` starts with their number, as in EVAL. */
static inline void work_add_script(struct work *k, const char *text, const char *keys)
{
    char digest[SANDBOX_DIGEST_BYTES];
    struct bytes args[ARGS_MAX + 2] = {bytes_of_text(text)};
    struct buf program;
    size_t count = 1 + words_of(keys, args + 1);
    buf_init(&program, KIB);
    sandbox_digest(args[0], digest);
    script_program_append(&program,
                          &(struct sandbox_program){.digest = bytes_of(digest, sizeof digest)},
                          program_flags);
    args[count++] = buf_bytes(&program);
    struct entry_command c = {.id = COMMAND_ID_EVAL,
                              .semantics = 1,
                              .resp = 2,
                              .arg_count = (uint32_t)count};
    entry_append(&k->body, &c, args);
    k->work.command_count++;
    buf_deinit(&program);
}

/* Frees the work. With an id, the request is a repeated one. */
static inline void ask_run(struct shard_world *w,
                           struct ask *a,
                           struct work *k,
                           struct request_id id)
{
    struct buf argument;
    buf_init(&argument, SIZE_MAX / 2);
    k->work.compares = buf_bytes(&k->compares);
    k->work.body = buf_bytes(&k->body);
    script_request_append(&argument,
                          &(struct script_request){id.sequence != 0, is_joined, .work = k->work});
    ask_internal(w, a, COMMAND_ID_SCRIPTRUN, buf_bytes(&argument), id, 0);
    buf_deinit(&argument);
    work_deinit(k);
}

static inline void eval_as(struct shard_world *w,
                           struct ask *a,
                           const char *text,
                           const char *keys,
                           struct request_id id)
{
    struct work k;
    work_init(&k);
    work_add_script(&k, text, keys);
    ask_run(w, a, &k, id);
}

static inline void eval(struct shard_world *w, struct ask *a, const char *text, const char *keys)
{
    eval_as(w, a, text, keys, (struct request_id){0});
}

static inline void expect_answer(struct shard_world *w, struct ask *a, const char *reply)
{
    await(w, a);
    check_answer(a, TXN_STATE_COMMITTED, reply);
}

static inline void expect_script(struct shard_world *w,
                                 const char *text,
                                 const char *keys,
                                 const char *reply)
{
    struct ask a;
    eval(w, &a, text, keys);
    expect_answer(w, &a, reply);
}

static inline void expect_error(struct shard_world *w, struct ask *a, const char *part)
{
    await(w, a);
    CHECK_EQ(a->verdict, SHARD_DONE);
    CHECK(a->reply.data[0] == '-' &&
          memmem(a->reply.data, a->reply.size, part, strlen(part)) != NULL);
    buf_deinit(&a->reply);
}

static inline void run_until_alone(struct shard_world *w)
{
    for (unsigned i = 0; w->shard->script_queue->alone_count == 0; i++) {
        CHECK(i < 10);
        tick(w);
    }
}

#endif
