/* The files of the catalog share these definitions. Other rooms must not include this header. */
#ifndef GATEWAY_CATALOG_INTERNAL_H
#define GATEWAY_CATALOG_INTERNAL_H

#include "base/fiber.h"
#include "base/protocol/resp_writer.h"
#include "gateway/call/call.h"
#include "gateway/catalog/catalog.h"
#include "gateway/catalog/libraries.h"
#include "gateway/catalog/records.h"
#include "gateway/catalog/texts.h"
#include "model/format/cut_message.h"
#include "model/format/loading.h"
#include "planning/recovery/message.h"
#include "replication/peer/channel.h"

/* These are the node's options for maxmemory, on their way to the cluster (EVICT-5). */
struct limit_options {
    struct evict_change given;
    uint64_t binary_bytes; /* an earlier build's reading of the limit; 0 if that is the same */
    bool is_exact;         /* Its record gets the mark that says so. */
    uint8_t deferred;      /* These fields are named only once the cluster has LEVEL_HISTORY. */
    bool are_inherited;
    bool has_routine;
    bool has_late_routine; /* for the deferred fields */
    bool are_applied;
    bool are_noted;
};

/* The refresher is the routine that reads the libraries for those who run functions. */
struct refresher {
    uint64_t wanted;    /* the highest refresh that has been asked for */
    bool is_for_leader; /* A leader has asked since the last look for an announcement. */
    bool has_routine;
    int64_t unstable;    /* the last version that could not be trusted */
    uint64_t restate_us; /* when to store that version anew */
};

/* After a recovery, this node stores its copy of a series anew, up to that version. */
struct restater {
    const struct series *series; /* NULL if no routine does that */
    int64_t version;
    uint64_t floors[RECOVERY_SERIES_COUNT]; /* the highest that any order has had */
};

struct catalog {
    struct catalog_options options;
    struct channel channel; /* A link has a gap until its node is told that there are users. */
    struct buf report;      /* scratch for an answer */
    struct list downloads;
    struct list routines;
    uint32_t routine_count; /* the length of `routines` */
    struct texts seen;      /* came by EVAL, and may exist nowhere else */
    struct texts loaded;    /* copies of what SCRIPT LOAD has stored */
    uint64_t flushes;       /* how often those have been forgotten */
    struct omap fetching;   /* Each name is reserved by one living routine, see routine_reserve. */
    struct libraries libraries;
    int64_t libraries_version;  /* It never falls. Version 0 has no libraries. */
    bool are_changes_announced; /* That version has LIBRARIES_FORMAT_ANNOUNCED. */
    struct functions functions;
    struct refresher refresher;
    struct restater restater;
    struct buf user_patches; /* this node's version of the users; empty if it is stored whole */
    struct catalog_routine *renewer; /* NULL while the users need no lease */
    bool is_renewer_asleep;
    uint64_t hashed_us; /* when a change of users last waited for scrypt; UINT64_MAX meanwhile */
    struct limit_options limit;
    bool settles_load;  /* A routine of catalog_settle_load lives. */
    bool asks_for_load; /* So does one of catalog_ask_for_load. */
    bool has_closer;    /* A routine of catalog_close_if_new lives. */
    bool has_closed_if_new;
    bool was_away[LIMIT_NODES + 1]; /* That node has connected after this one learned of users. */
    uint64_t connected_us[LIMIT_NODES + 1];
    uint64_t announced_backup; /* No node has connected since it was announced. It may be 0. */
    bool is_stopped;           /* No routine may use the env or the router any more. */
};

/* These numbers are sent between nodes, so only append to them. */
enum catalog_question {
    CATALOG_FIND = 1, /* Who has the text of this digest? */
    CATALOG_FORGET = 2,
    CATALOG_KILL_SCRIPTS = 3,
    CATALOG_KILL_FUNCTIONS = 4,
    CATALOG_USERS = 5, /* There are users, of at least this version. */
    CATALOG_HOT_KEYS = 6,
    /* The next three are about a cut_name (LEVEL_BACKUP). */
    CATALOG_BACKUP_BEGIN = 7, /* Yes means that the node needs more time. */
    CATALOG_BACKUP_KEEP = 8,  /* Who has this frozen group? */
    CATALOG_BACKUP_END = 9,
    CATALOG_CHUNK = 10, /* One node answers a cut_request, once it has read the rows. */
    CATALOG_HEALTH = 11,
    CATALOG_SLOWLOG = 12,
    CATALOG_LIMIT = 13, /* The cluster has these struct evict_settings. */
    /* These two are those of a download (LEVEL_LINKS). The second gets no answer. */
    CATALOG_SECTION = 14,
    CATALOG_SECTION_TAKEN = 15,
    CATALOG_POLL = 16,    /* Only the sessions know what it asks (LEVEL_HOSTS). */
    CATALOG_RECOVER = 17, /* a struct recovery_order, which is answered with a report */
};

/*
 * A routine prepares one command. It runs on a fiber, so it reads as one function although it waits
 * for other nodes. Each call that waits returns false if the routine must end at once; the reply is
 * then complete. Nothing that was borrowed from the catalog is valid after such a call.
 *
 * A routine waits for one thing at a time: its call, its hashing, or its timer, which the answers
 * of peers may cut short. It ends with no reservation and no open question.
 */
struct catalog_routine {
    struct list link; /* in catalog.routines */
    struct catalog *catalog;
    struct catalog_request *request; /* It points back here, and is NULL once it is cancelled. */
    const struct command *command;
    struct bytes *args;
    size_t arg_count;
    uint8_t resp;
    bool may_repeat; /* see catalog_request */
    uint16_t pass;   /* that its writes carry, and that the request gets back */
    struct buf out;  /* what the request gets */
    uint64_t deadline_us;
    struct view view;  /* only takes the routine's work */
    struct call call;  /* to the metadata group */
    struct buf answer; /* the text in the first yes of a peer */
    struct hashing hashing;
    struct bytes restored_users; /* borrowed during routine_restore_users */
    /* private */
    void (*run)(struct catalog_routine *routine);
    struct buf arg_bytes;
    struct execution execution;
    struct fiber *fiber;
    struct env_timer timer;
    uint64_t correlation_id; /* of the open question to the peers, or 0 */
    uint32_t awaited;        /* peers that have not answered it; above 0 while the routine waits */
    uint32_t yes_node;       /* that has said the first yes; 0 for this one */
    uint32_t reservations;   /* its names in catalog.fetching */
    bool is_running;         /* Nothing may wake a routine from its own fiber. */
    bool has_yes;
    bool is_ahead; /* The series that it has read last lacks a version that some node has. */
    bool gathers;  /* `out` gets the answer of each node, as a bulk string. */
};

static inline struct bytes routine_last_arg(const struct catalog_routine *routine)
{
    return routine->args[routine->arg_count - 1];
}

/* catalog.c */
/* Creates a routine without a request, which begins at its first routine_wake. */
struct catalog_routine *routine_create(struct catalog *c,
                                       void (*run)(struct catalog_routine *routine));
/* Gives the routine the whole request timeout from now on. */
void routine_renew(struct catalog_routine *routine);
/* Writes an error reply and returns false. */
bool routine_fail(struct catalog_routine *routine, const char *text);
/* Returns false, with an error reply, once the request timeout has passed. */
MUST_CHECK bool routine_has_time(struct catalog_routine *routine);
/* Waits for this time, or until routine_wake. */
MUST_CHECK bool routine_sleep(struct catalog_routine *routine, uint64_t delay_ms);
/* Lets a sleeping routine go on. It may be freed afterwards. */
void routine_wake(struct catalog_routine *routine);
/*
 * Runs a command on a key of the metadata group; `args` follow its key. The result is in
 * routine->call.value. An error of the group becomes the routine's reply.
 */
MUST_CHECK bool routine_ask_metadata(struct catalog_routine *routine,
                                     enum command_id id,
                                     const char *key,
                                     const struct bytes args[2]);
/* Does the same for any call. */
MUST_CHECK bool routine_ask_group(struct catalog_routine *routine,
                                  const struct call_request *request);
/* Returns false if the call has failed, which then becomes the routine's reply. */
MUST_CHECK bool routine_has_value(struct catalog_routine *routine, const struct call *call);
/*
 * Keeps many routines from fetching the same text at once. If another has reserved the name, this
 * waits until it has released it, and returns false: the text is probably in memory then.
 */
MUST_CHECK bool routine_reserve(struct catalog_routine *routine, struct bytes name);
void routine_release(struct catalog_routine *routine, struct bytes name);
/* Returns false, with an error reply, if a script or a library is longer than it may be. */
MUST_CHECK bool routine_text_fits(struct catalog_routine *routine, struct bytes text);
/* Returns true if the arguments from the third on are those that FLUSH takes. */
bool routine_has_flush_mode(const struct catalog_routine *routine);

/* series.c */
struct series {
    const char *key;
    /* Returns the version that this node has. */
    int64_t (*known)(const struct catalog *c);
    /* Installs a version, unless the node has a newer one by now. False is an error. */
    bool (*take)(struct catalog_routine *routine, struct bytes stored, int64_t version);
    /* Writes this node's copy, so that it can be stored as this version. False is an error. */
    bool (*restate)(struct catalog_routine *routine, int64_t version, struct buf *out);
    enum recovery_series number;
};
/* Runs a command on the field of a version. */
MUST_CHECK bool routine_ask_version(struct catalog_routine *routine,
                                    const char *key,
                                    enum command_id id,
                                    int64_t version,
                                    struct bytes value);
/* Brings this node to the newest version that was stored before the call. */
MUST_CHECK bool routine_read_series(struct catalog_routine *routine, const struct series *series);
/* Returns true if the value has become this version. If another has, the routine has no reply. */
MUST_CHECK bool routine_extend_series(struct catalog_routine *routine,
                                      const struct series *series,
                                      int64_t version,
                                      struct bytes value);
/* Reads one version, which is empty if it has been trimmed. It borrows from routine->call. */
MUST_CHECK bool routine_read_version(struct catalog_routine *routine,
                                     const struct series *series,
                                     int64_t version,
                                     struct bytes *out_stored);
/* Empties a version that the newest does not need. Version 0 is not stored, and is left alone. */
void routine_trim_series(struct catalog_routine *routine,
                         const struct series *series,
                         int64_t version);

/* Stores this node's copy as each missing version up to this one (RECOVER-7). */
void routine_restate_series(struct catalog_routine *routine,
                            const struct series *series,
                            int64_t last);

/* recovery.c */
void catalog_recover(struct catalog_routine *routine);
struct bytes catalog_answer_recovery(struct catalog *c, struct bytes about);

/* users.c */
extern const struct series catalog_users;
void catalog_set_user(struct catalog_routine *routine);
void catalog_remove_users(struct catalog_routine *routine);
void catalog_set_password(struct catalog_routine *routine);
/* Replaces all users with those of a backup. */
MUST_CHECK bool routine_restore_users(struct catalog_routine *routine, struct bytes stored);
/* Reads the users, and gives the default one the password of --requirepass if that is new. */
MUST_CHECK bool routine_store_preset(struct catalog_routine *routine);

/* users_lease.c */
/* A notice is a version in eight bytes, and one that is 1 if its receiver has been away. */
#define USERS_NOTICE_BYTES 9u
bool catalog_take_notice(struct catalog *c, struct bytes notice);
/* Notes that users are stored, or are about to be. */
void catalog_guard(struct catalog *c, int64_t version, bool is_late);
void catalog_users_connected(struct catalog *c, uint32_t node);

/* peers.c */
extern const struct channel_protocol catalog_protocol;
/* Sends a question whose answer does not matter. Returns false if there is no room for it. */
bool catalog_tell(struct catalog *c,
                  uint32_t node,
                  enum catalog_question question,
                  struct bytes about);
/* Does the same for a question whose answers go to catalog_download_answered. */
bool catalog_ask(struct catalog *c,
                 uint32_t node,
                 enum catalog_question question,
                 uint64_t correlation_id,
                 struct bytes about);
/*
 * Asks this node and all connected ones. Afterwards routine->has_yes says if one has said yes. FIND
 * and BACKUP_KEEP end with the first yes, whose text is then in routine->answer.
 */
MUST_CHECK bool routine_ask_nodes(struct catalog_routine *routine,
                                  enum catalog_question question,
                                  struct bytes about);
/* In these two, node 0 is this one. routine->answer gets the chunk, or stays empty. */
MUST_CHECK bool routine_ask_chunk(struct catalog_routine *routine,
                                  uint32_t node,
                                  struct bytes request,
                                  uint64_t wait_ms);
void catalog_answer_late(struct catalog *c,
                         uint32_t node,
                         uint64_t correlation_id,
                         struct bytes text);
void catalog_run_poll(struct catalog_routine *routine);
void catalog_kill(struct catalog_routine *routine);
/* These prepare a command with a bulk string for the answer of each node. */
void catalog_hot_keys(struct catalog_routine *routine);
void catalog_health(struct catalog_routine *routine);
void catalog_slowlog(struct catalog_routine *routine);

/* scripts.c */
/* Returns the error for the number of keys in args[2], or NULL. */
const char *catalog_key_count_problem(const struct bytes *args, size_t arg_count);
/* Prepares a script or a function that needs no routine. Returns false for any other. */
bool catalog_prepare_known(struct catalog *c,
                           const struct command *command,
                           const struct bytes *args,
                           size_t arg_count,
                           struct buf *out);
/* Writes the program, or the error if the command may only read and the flags say that it writes.
 */
void catalog_write_program(const struct command *command,
                           const struct sandbox_program *program,
                           unsigned flags,
                           struct buf *out);
void catalog_eval(struct catalog_routine *routine);
void catalog_evalsha(struct catalog_routine *routine);
void catalog_script_debug(struct catalog_routine *routine);
void catalog_script_exists(struct catalog_routine *routine);
void catalog_script_flush(struct catalog_routine *routine);
void catalog_script_load(struct catalog_routine *routine);

/* library_changes.c */
extern const struct series catalog_libraries;
/* Brings catalog.libraries to the newest version that was stored before the call. */
MUST_CHECK bool routine_read_libraries(struct catalog_routine *routine);
MUST_CHECK bool routine_flush_libraries(struct catalog_routine *routine);
/* Tries to store the newest version, unchanged, as the next. */
void routine_restate_libraries(struct catalog_routine *routine);
void catalog_function_delete(struct catalog_routine *routine);
void catalog_function_flush(struct catalog_routine *routine);
void catalog_function_load(struct catalog_routine *routine);
void catalog_function_restore(struct catalog_routine *routine);
void catalog_restore_libraries(struct catalog_routine *routine);
/* These check the libraries of a delta, and replace all with them. Empty bytes stand for none. */
MUST_CHECK bool routine_check_libraries(struct catalog_routine *routine, struct bytes stored);
MUST_CHECK bool routine_replace_libraries(struct catalog_routine *routine, struct bytes stored);

/* revocation.c */
void catalog_refresher_init(struct catalog *c);
/* Makes sure that no leader trusts an earlier version of the libraries, now or later. */
MUST_CHECK bool routine_revoke_libraries(struct catalog_routine *routine, int64_t version);

/* records.c */
void catalog_records(struct catalog_routine *routine);

/* backups.c */
bool catalog_answer_backup(struct catalog *c, enum catalog_question question, struct bytes about);
/* Takes CHUNK, SECTION or SECTION_TAKEN. Returns false if the question needs an answer at once. */
bool catalog_serve_chunks(struct catalog *c,
                          uint32_t node,
                          enum catalog_question question,
                          uint64_t correlation_id,
                          struct bytes about);
uint64_t catalog_chunk_patience_ms(const struct catalog *c);
void catalog_backup(struct catalog_routine *routine);
void catalog_pull(struct catalog_routine *routine);

/* downloads.c */
void catalog_pull_download(struct catalog_routine *routine, const struct cut_pull *pull);
/* Takes an answer that no routine waits for. Node 0 is this one. */
void catalog_download_answered(struct catalog *c,
                               uint32_t node,
                               uint64_t id,
                               bool is_yes,
                               struct bytes text);
/* Backup 0 stands for all. */
void catalog_end_downloads(struct catalog *c, uint64_t backup);

/* each_group.c */
/* It may wait. False ends the round. */
typedef bool (*routine_take_fn)(struct catalog_routine *routine,
                                uint32_t group,
                                const struct resp_value *value,
                                void *context);
/*
 * Sends the request to all groups from request->group on, many at once, and hands over their
 * answers in that order. Groups behind one that ends the round may have got it too.
 */
MUST_CHECK bool routine_ask_each_group(struct catalog_routine *routine,
                                       const struct call_request *request,
                                       routine_take_fn take,
                                       void *context);
/* Fills an empty buffer with the groups that answer no read in that time, as in "0,3,7". */
MUST_CHECK bool routine_find_lost_groups(struct catalog_routine *routine,
                                         uint64_t patience_ms,
                                         struct buf *out);
/* Works like routine_ask_group, but asks again if the group has split. */
MUST_CHECK bool routine_ask_past_splits(struct catalog_routine *routine,
                                        const struct call_request *request);

/* loading.c */
void catalog_load(struct catalog_routine *routine);
/* Brings all groups to the latest load that any of them knows, and to its outcome (RECOVER-10). */
MUST_CHECK bool routine_align_loads(struct catalog_routine *routine,
                                    uint32_t delay_ms,
                                    bool *out_is_closed);
/* This needs LEVEL_RESTORED_SETTINGS. */
MUST_CHECK bool routine_read_facts(struct catalog_routine *routine,
                                   uint32_t group,
                                   struct loading_facts *out_facts);
void catalog_stage_users(struct catalog_routine *routine);

/* standby.c */
void catalog_standby(struct catalog_routine *routine);

/* limit.c */
void catalog_set_limit(struct catalog_routine *routine);
bool catalog_take_limit(struct catalog *c, struct bytes encoded);
void catalog_tell_limit(struct catalog *c, uint32_t node);

/* nodes.c */
void catalog_drain(struct catalog_routine *routine);
void catalog_remove(struct catalog_routine *routine);
void catalog_prefer(struct catalog_routine *routine);
void catalog_copies(struct catalog_routine *routine);
void catalog_split(struct catalog_routine *routine);

/* functions.c */
/* In a payload of FUNCTION DUMP, this byte precedes the text of each library. */
#define CATALOG_RDB_LIBRARY 245u
/* Works like catalog_prepare_known, for FCALL. */
bool catalog_prepare_by_name(const struct catalog *c,
                             const struct bytes *args,
                             size_t arg_count,
                             struct buf *out);
void catalog_fcall(struct catalog_routine *routine);
void catalog_function_dump(struct catalog_routine *routine);
void catalog_function_list(struct catalog_routine *routine);
void catalog_function_stats(struct catalog_routine *routine);

#endif
