/*
 * A day has thousands of deltas, and may have more bytes than memory. Small ones are merged as for
 * a restore, and put aside on the disk. Whenever the stack is full, it is flattened into the full
 * backup with which the next stack begins.
 */
#include "program/verbs/flatten.h"

#include "base/assert.h"
#include "program/backup/flatten.h"

/* All files of a stack may be at their largest records at once. */
#define RECORDS_BYTES_MAX ((uint64_t)64 * MIB)

struct stack {
    struct timeline *timeline;
    size_t count;
    uint64_t records_bytes;
    struct backup_chain *chains[FLATTEN_FILES_MAX];
    /* Each chain belongs to a file of the path or, where that is NULL, reads a temporary one. */
    struct timeline_file *files[FLATTEN_FILES_MAX];
    struct temporary temporaries[FLATTEN_FILES_MAX];
};

static void clear(struct stack *k)
{
    for (size_t i = 0; i < k->count; i++) {
        if (k->files[i] != NULL) {
            timeline_close(k->timeline, k->files[i]);
        } else {
            backup_chain_close(k->chains[i]);
            temporary_close(&k->temporaries[i]);
        }
    }
    *k = (struct stack){.timeline = k->timeline};
}

/* Takes over a file that was written with the status s. */
static enum status push_temporary(struct stack *k, const struct temporary *file, enum status s)
{
    size_t i = k->count++;
    k->temporaries[i] = *file;
    return s != STATUS_OK ? s
                          : backup_chain_open_one(&k->temporaries[i].source,
                                                  (struct bytes){0},
                                                  &(struct backup_key_cache){0},
                                                  &k->chains[i],
                                                  k->timeline->error);
}

static enum status push_merged(struct stack *k, struct backup_source *merged)
{
    struct error *error = k->timeline->error;
    struct temporary file;
    struct buf piece = buf_empty(MIB);
    enum status s = temporary_open(&file, error);
    do {
        buf_clear(&piece, MIB);
        s = s == STATUS_OK ? merged->read(merged, file.size, MIB, &piece, error) : s;
        s = s == STATUS_OK ? file.sink.write(&file.sink, buf_bytes(&piece), error) : s;
    } while (s == STATUS_OK && piece.size > 0);
    buf_deinit(&piece);
    return push_temporary(k, &file, s);
}

/* Pushes the earliest of the files that are left of the path, or several of them as one. */
static enum status push_next(struct stack *k, size_t *inout_left)
{
    struct timeline *t = k->timeline;
    struct timeline_file *next = &t->path[--*inout_left];
    struct timeline_file merged;
    ensure(k->count < FLATTEN_FILES_MAX);
    enum status s = timeline_open(t, next);
    if (s == STATUS_OK && timeline_merge(t, next, &merged)) {
        *inout_left = (size_t)(t->path->moment.sequence - merged.moment.sequence);
        k->records_bytes += backup_chain_summary(merged.chain)->largest_bytes;
        s = push_merged(k, merged.source);
        timeline_close(t, &merged);
        return s;
    }
    s = s == STATUS_OK ? timeline_open(t, next) : s;
    if (s == STATUS_OK) {
        k->records_bytes += backup_chain_summary(next->chain)->largest_bytes;
        k->files[k->count] = next;
        k->chains[k->count++] = next->chain;
    }
    return s;
}

static enum status collapse(struct stack *k, struct temporary *out_file)
{
    struct error *error = k->timeline->error;
    enum status s = temporary_open(out_file, error);
    s = s == STATUS_OK ? backup_flatten(k->chains, k->count, &out_file->sink, error) : s;
    if (s != STATUS_OK) {
        temporary_close(out_file);
    }
    clear(k);
    return s;
}

enum status flatten_path(struct timeline *t, struct temporary *out_file)
{
    struct stack k = {.timeline = t};
    enum status s = STATUS_OK;
    for (size_t left = t->path_count; s == STATUS_OK && left > 0;) {
        if (k.count == FLATTEN_FILES_MAX || (k.count > 1 && k.records_bytes > RECORDS_BYTES_MAX)) {
            struct temporary full;
            s = collapse(&k, &full);
            s = push_temporary(&k, &full, s);
        }
        s = s == STATUS_OK ? push_next(&k, &left) : s;
    }
    s = s == STATUS_OK ? collapse(&k, out_file) : s;
    clear(&k);
    return s;
}
