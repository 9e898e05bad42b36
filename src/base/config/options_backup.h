/*
 * The options of the verbs that move a whole data set in or out. They are parsed as options.h
 * describes. A file that is not given is NULL, and "-" is standard input or output.
 */
#ifndef CONFIG_OPTIONS_BACKUP_H
#define CONFIG_OPTIONS_BACKUP_H

#include "base/config/options.h"

#define OPTIONS_PATHS_MAX 1024u
#define OPTIONS_SLOTS 16384u
#define OPTIONS_SOURCE_AUTH_VARIABLE "DOUGONG_SOURCE_AUTH"

struct options_paths {
    uint32_t count;
    const char *path[OPTIONS_PATHS_MAX];
};

/* `dougong backup FILE`, `dougong backup --verify FILE...`, `dougong backup --follow DIR` */
struct options_backup {
    struct options_access access;
    struct options_paths files; /* exactly one, unless it verifies */
    const char *since;
    const char *key_file;
    const char *keep;
    uint64_t keep_ms; /* It may be too long for an OPTION_DURATION. */
    uint64_t keep_free;
    uint32_t every_ms;
    uint32_t full_every_ms;
    bool follows;
    bool has_keep_free;
    bool may_be_partial;
    bool verifies;
};

/* `dougong restore FILE...`, or without a file for `--abort` and the like */
struct options_restore {
    struct options_access access;
    struct options_paths files; /* With none, one option says what to do. */
    const char *key_file;
    const char *catalog_from;
    const char *until;
    const char *fill_slots;
    bool is_lost[OPTIONS_SLOTS]; /* by that text */
    uint64_t token_floor;        /* 0 if not given */
    uint32_t lock_delay_ms;
    bool accepts_loss;
    bool keeps_settings;
    bool flushes;
    bool aborts;
    bool opens;
    bool lists;
    bool follows;
    bool promotes;
};

/* `dougong switchover --source HOST:PORT` */
struct options_switchover {
    struct options_access access; /* of the standby */
    struct options_access source;
    uint32_t lock_delay_ms;
    bool has_lock_delay;
    bool keeps_settings;
    bool aborts;
};

/* `dougong recover NODE...` */
struct options_recover {
    struct options_access access;
    struct options_paths nodes; /* their numbers or addresses */
    uint64_t token_floor;
    uint32_t lock_delay_ms;
    bool accepts_loss;
};

/* `dougong rescue --data DIR FILE --accept-loss` */
struct options_rescue {
    struct options_paths data;
    struct options_paths data_key_files;
    struct options_paths data_key_commands;
    const char *file;
    const char *key_file;
    const char *work_dir; /* NULL if not given */
    bool accepts_loss;
};

/* `dougong import FILE.rdb...`, `dougong import --follow HOST:PORT` */
struct options_import {
    struct options_access access;
    struct options_paths files;   /* none if the source runs */
    const char *follow;           /* NULL if not given */
    const char *zookeeper;        /* likewise */
    const char *top;              /* the path behind its servers, or "/" */
    struct options_access source; /* from one of those and the --source-… options */
    bool skips;
    bool switches;
    bool accepts_loss;
    bool replaces;
    bool uses_sasl;
    bool flushes;
};

/* `dougong export BACKUP... FILE.rdb` */
struct options_export {
    struct options_paths backups;
    const char *field_expiry; /* NULL if not given */
    const char *until;        /* likewise */
    const char *file;
    const char *key_file;
    bool has_new_listpacks;
    bool skips;
};

MUST_CHECK enum status options_parse_backup(struct command_line *line, struct options_backup *o);
MUST_CHECK enum status options_parse_restore(struct command_line *line, struct options_restore *o);
MUST_CHECK enum status options_parse_switchover(struct command_line *line,
                                                struct options_switchover *o);
MUST_CHECK enum status options_parse_recover(struct command_line *line, struct options_recover *o);
MUST_CHECK enum status options_parse_rescue(struct command_line *line, struct options_rescue *o);
MUST_CHECK enum status options_parse_import(struct command_line *line, struct options_import *o);
MUST_CHECK enum status options_parse_export(struct command_line *line, struct options_export *o);

/* Makes an error about --connect and its companions name the options of the source. Returns s. */
enum status options_blame_source(const char *option, enum status s, struct error *error);

#endif
