/*
 * Importers bring subtrees to the paths on which the clients work. They die, give up, get in each
 * other's way, and repeat steps long after their time. The model judges each step as it is applied.
 */
#include "model/znode/import.h"
#include "sim/clients/znodes/znodes.h"

#define PATIENCE_US SECOND_US
#define LATE_RUNS_MAX 3u
/* Every other source is this much further ahead than the one before, and so ahead of the tree. */
#define EPOCH (UINT64_C(1) << 52)

static const char *const tops[] = {"/b", "/b/a", "/b/b", "/a/b", "/b/b/a"};
static const char *const below[] = {"/a", "/b", "/a/b"};

static void put_node(struct buf *out,
                     struct bytes top,
                     const char *rest,
                     const struct znode_step *step)
{
    static const char anyone[] = "\0\0\0\1\0\0\0\37\0\0\0\5world\0\0\0\6anyone";
    struct zk_stat stat = {.czxid = 1,
                           .mzxid = (int64_t)step->zxid / 2,
                           .pzxid = 2,
                           .version = 3,
                           .cversion = 8,
                           .data_length = sizeof step->run};
    jute_put_part(out, ZK_LOAD, ZK_OK);
    jute_put_i32(out, (int32_t)(top.size + strlen(rest)));
    buf_append_bytes(out, top);
    buf_append_text(out, rest);
    jute_put_bytes(out, bytes_of(&step->run, sizeof step->run));
    buf_append(out, anyone, sizeof anyone - 1);
    jute_put_stat(out, &stat);
}

/* All of a step follows from its run, so that a late one is a true repetition. */
static void put_step(struct buf *out, uint64_t run, enum znode_step_kind kind)
{
    struct bytes top = bytes_of_text(tops[run / 2 % COUNT_OF(tops)]);
    size_t count = 1 + run % COUNT_OF(below);
    struct znode_step step = {kind, run, 1 + count, .zxid = run % 2 == 0 ? run * EPOCH : 2 + run};
    if (kind == ZNODE_STEP_STAGE) {
        step.kind = run % 7 == 0 ? ZNODE_STEP_STAGE : ZNODE_STEP_REPLACE;
        step.top = top;
    }
    znode_step_append(out, &step);
    if (kind != ZNODE_STEP_LOAD && kind != ZNODE_STEP_GRAFT) {
        return;
    }
    jute_put_i32(out, ZK_MULTI);
    for (size_t i = 0; kind == ZNODE_STEP_LOAD && i < count; i++) {
        put_node(out, top, below[i], &step);
    }
    for (size_t size = 1; kind == ZNODE_STEP_GRAFT && size <= top.size; size++) {
        if (size == top.size || top.data[size] == '/') {
            put_node(out, bytes_of(top.data, size), "", &step);
        }
    }
    jute_put_parts_end(out);
}

void znodes_import(struct znodes *z)
{
    static const enum znode_step_kind kinds[] = {ZNODE_STEP_STAGE,
                                                 ZNODE_STEP_LOAD,
                                                 ZNODE_STEP_GRAFT};
    struct buf step = buf_empty(BUF_UNBOUNDED);
    uint64_t number = z->import_steps;
    if (prng_chance(&z->prng, 200)) {
        number -= prng_below(&z->prng, 1 + MIN(number, LATE_RUNS_MAX * COUNT_OF(kinds)));
    } else {
        z->import_steps += prng_chance(&z->prng, 100) ? 2 : 1;
    }
    bool aborts = prng_chance(&z->prng, 70);
    put_step(&step,
             1 + number / COUNT_OF(kinds),
             aborts ? ZNODE_STEP_ABORT : kinds[number % COUNT_OF(kinds)]);
    struct bytes words[] = {bytes_of_text("DOUGONG"),
                            bytes_of_text("ZNODES"),
                            bytes_of_text(ZNODE_SUMMARY_KEY),
                            buf_bytes(&step)};
    asker_add_words(&z->importer, words, COUNT_OF(words));
    asker_send(&z->importer, PATIENCE_US);
    buf_deinit(&step);
}

void znodes_on_imported(void *owner, enum fate fate, struct bytes replies)
{
    struct znodes *z = owner;
    (void)fate;
    (void)replies;
    asker_hang_up(&z->importer);
}
