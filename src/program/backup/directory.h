/*
 * The directory of `dougong backup --follow`: its port, and the names of its files. Cuts are
 * numbered from 1 without gaps. Each has a delta, a full backup, or both, as in
 *
 *   0000000042-20270105T140200.123Z.delta
 *
 * The number gives the order, because time may be set back.
 */
#ifndef BACKUP_DIRECTORY_H
#define BACKUP_DIRECTORY_H

#include "program/backup/manifest.h"
#include "program/backup/ports.h"

/* Its calls block, and their errors name the file. */
struct backup_directory {
    /* Appends the names of all files in any order, each with a NUL behind it. */
    enum status (*list)(struct backup_directory *d, struct buf *names, struct error *error);
    /* Returns NOT_FOUND if there is no such file. The source outlives the file's removal. */
    enum status (*open)(struct backup_directory *d,
                        const char *name,
                        struct backup_source **out_source,
                        struct error *error);
    void (*close)(struct backup_directory *d, struct backup_source *source);
    /* Begins a file, which nobody sees yet. Either `commit` or `discard` ends the sink. */
    enum status (*create)(struct backup_directory *d,
                          const char *name,
                          struct backup_sink **out_sink,
                          struct error *error);
    /* Makes the file durable, and then gives it its name. */
    enum status (*commit)(struct backup_directory *d,
                          struct backup_sink *sink,
                          struct error *error);
    void (*discard)(struct backup_directory *d, struct backup_sink *sink);
    /* A file that is gone already is no error. */
    enum status (*remove)(struct backup_directory *d, const char *name, struct error *error);
    /* It may be NULL, and returns true if another process is known to be writing a file. */
    bool (*is_being_written)(struct backup_directory *d);
    const char *name;
};

/* This is what the name of a file says. */
struct backup_file {
    uint64_t sequence;
    uint64_t time_ms;
    bool is_delta;
};

struct backup_file_name {
    char text[64];
};

struct backup_file backup_file_of(const struct backup_manifest *m);
struct backup_file_name backup_file_name(struct backup_file file);
/* Accepts only what backup_file_name returns. */
MUST_CHECK bool backup_file_parse(const char *name, struct backup_file *out_file);
/* Does the same for the last part of a path. */
MUST_CHECK bool backup_file_parse_path(const char *path, struct backup_file *out_file);

/* The files ascend by sequence, and a cut's delta precedes its full backup. */
struct backup_listing {
    struct backup_file *files;
    size_t count;
};

/* Replaces a listing, which begins as all zeros. Files with other names are left out. */
MUST_CHECK enum status backup_directory_list(struct backup_directory *d,
                                             struct backup_listing *listing,
                                             struct error *error);
void backup_listing_deinit(struct backup_listing *listing);

#endif
