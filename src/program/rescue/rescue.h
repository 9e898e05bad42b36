/*
 * A rescue turns the directories of stopped nodes into a backup: rescue_add for each of them, then
 * rescue_decide and rescue_write. All calls block. After a failure only rescue_destroy is left.
 */
#ifndef RESCUE_RESCUE_H
#define RESCUE_RESCUE_H

#include "program/backup/writer.h"
#include "program/rescue/inert_env.h"
#include "program/rescue/ledger.h"

/* Each survivor takes this much memory for its rows, and its engine should take as much again. */
#define RESCUE_CACHE_BYTES (32u * MIB)

struct survivor {
    struct list link;
    const char *dir;
    struct node *node;
    struct store_engine *engine; /* until the node takes it over */
    size_t copies_end;           /* Its copies are those after the previous survivor's. */
    struct inert_env env;
};

struct rescue {
    struct env *env;
    struct list survivors;
    struct buf copies; /* an array of struct node_copy */
    /* rescue_decide fills in the rest. */
    struct choice choice;
    struct ledger ledger;
    struct backup_manifest manifest;
};

struct rescue *rescue_create(struct env *env);
void rescue_destroy(struct rescue *r);

/*
 * Replays a directory that no node uses, and borrows its name and its secret. It takes over the
 * engine, which has the rows of that directory's store and must keep its changes elsewhere.
 */
MUST_CHECK enum status rescue_add(struct rescue *r,
                                  const char *dir,
                                  struct data_secret secret,
                                  struct store_engine *engine,
                                  struct error *error);
/* Chooses the copies, and ends the transactions that they have prepared. */
MUST_CHECK enum status rescue_decide(struct rescue *r, struct error *error);
/* Begins, fills and finishes the file. progress() gets bytes; a total of 0 is unknown. */
MUST_CHECK enum status rescue_write(struct rescue *r,
                                    struct backup_writer *writer,
                                    void (*progress)(uint64_t done, uint64_t total),
                                    struct error *error);

const struct survivor *rescue_holder(const struct rescue *r, const struct node_copy *copy);

#endif
