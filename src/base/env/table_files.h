/*
 * RocksDB reads its tables through these calls. Its threads may outlive the env, so they need none.
 * A negative result is an errno.
 */
#ifndef ENV_TABLE_FILES_H
#define ENV_TABLE_FILES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct table_files {
    int (*open_file)(const char *path);
    void (*close_file)(int file);
    /* Returns the number of bytes, which is less than `size` only at the end of the file. */
    int64_t (*read_at)(int file, uint64_t offset, void *out_data, size_t size);
    /* Never waits for the disk. Returns false unless the kernel's page cache has all the bytes. */
    bool (*read_cached)(int file, uint64_t offset, void *out_data, size_t size);
    /* These two only advise the kernel. */
    void (*read_ahead)(int file, uint64_t offset, size_t size);
    void (*set_random)(int file, bool is_random);
};

#endif
