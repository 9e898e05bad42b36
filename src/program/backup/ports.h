/*
 * The ports through which files are written and read. Their calls block. The program implements
 * them with descriptors; the simulator and the tests keep files in memory.
 */
#ifndef BACKUP_PORTS_H
#define BACKUP_PORTS_H

#include "base/bytes.h"
#include "base/status.h"

struct backup_sink {
    /* Appends all of the bytes. */
    enum status (*write)(struct backup_sink *s, struct bytes bytes, struct error *error);
};

struct backup_source {
    /* Appends `size` bytes from the offset on to `out`. They are fewer only if the file ends. */
    enum status (*read)(struct backup_source *s,
                        uint64_t offset,
                        size_t size,
                        struct buf *out,
                        struct error *error);
    const char *name; /* The caller of `read` adds it to errors. */
    bool is_device;   /* Other bytes may follow those that were written. */
    bool is_own; /* This process has written it, as a plain file whatever the key of the others. */
};

/* A file in memory. Its sink returns NO_SPACE beyond bytes.size_max. */
struct backup_memory {
    struct backup_sink sink;
    struct backup_source source;
    struct buf bytes;
};

void backup_memory_init(struct backup_memory *m, const char *name);
void backup_memory_deinit(struct backup_memory *m);

#endif
