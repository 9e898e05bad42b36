/*
 * The spool keeps blocks of bytes on the disk for as long as this process needs them, each in a
 * file DIR/spool.N. A start removes all such files without reading them. Size and checksum of a
 * block stay in memory, so the files have no format that another build must know.
 *
 *   WRITING -> STORED -> READING -> LOADED or DAMAGED
 *           -> REFUSED
 *
 * There are no callbacks: the end of a job causes a turn, in which the owner looks at the state.
 */
#ifndef SNAPSHOT_SPOOL_H
#define SNAPSHOT_SPOOL_H

#include "base/env/env.h"
#include "base/shared.h"
#include "security/cipher/cipher.h"

enum spool_state {
    SPOOL_WRITING,
    SPOOL_REFUSED, /* The disk had no room, so the bytes stay in memory. */
    SPOOL_STORED,
    SPOOL_READING,
    SPOOL_LOADED,
    SPOOL_DAMAGED, /* The file is gone, or is not what was written. */
    SPOOL_REMOVING,
};

struct spool_block {
    struct buf bytes; /* The owner may read them in the states LOADED and REFUSED. */
    uint64_t size;
    enum spool_state state;
    /* private */
    enum status status;
    uint32_t crc;
    uint8_t tag[CIPHER_TAG_BYTES]; /* takes the place of the CRC if the spool is encrypted */
    uint64_t number;
    struct bytes tail;
    struct shared *tail_memory; /* NULL unless the tail is being written */
    struct spool *spool;
    struct list link; /* in spool.blocks or spool.dropped */
    struct env_work work;
};

struct spool {
    uint64_t bytes; /* the sizes of all blocks whose files are not yet removed; read only */
    uint64_t spare; /* free bytes of the disk that nothing else needs; the owner sets this */
    unsigned jobs;  /* read only */
    /* private */
    struct env *env;
    const char *dir;
    bool is_encrypted;
    struct cipher_key key;
    uint64_t number_last;
    struct list blocks;
    struct list dropped; /* Only the first is being removed, so other jobs find free workers. */
};

/* Borrows `dir`. */
void spool_init(struct spool *s, struct env *env, const char *dir);
/* Has a new spool encrypt its files, under a key that ends with this process. */
void spool_encrypt(struct spool *s);
/* Frees all blocks without calling the env. A job may be outstanding only if env is dead. */
void spool_deinit(struct spool *s);
/* Removes the files of an earlier process. It blocks, so call it only at startup. */
MUST_CHECK enum status spool_remove_files(struct env *env, const char *dir);

/* Returns how much more may be written. The spool leaves as much spare space as it takes. */
uint64_t spool_room(const struct spool *s);
/*
 * Writes head and tail as one block. It takes over the head, whose limit must allow for the tail.
 * If `memory` is not NULL it holds the tail, and a worker does the copying.
 */
struct spool_block *spool_write(struct spool *s,
                                struct buf *head,
                                struct bytes tail,
                                struct shared *memory);
/* Starts reading a block in state STORED. */
void spool_read(struct spool_block *b);
/* Gives a block back, in any state. */
void spool_drop(struct spool_block *b);

#endif
