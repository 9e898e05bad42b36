/*
 * The command table, which holds each fact about a command in one place. Arity errors, key
 * extraction, routing, the command numbers in the log and the replies of COMMAND all derive from
 * it.
 */
#ifndef COMMAND_COMMAND_H
#define COMMAND_COMMAND_H

#include "base/bytes.h"
#include "base/limits.h"
#include "command/client.h"
#include "command/columns.h"
#include "command/id.h"
#include "command/internal_traits.h"
#include "model/keyspace/view.h"
#include "security/acl/rights.h"

enum command_flags {
    COMMAND_READ = 1u << 0,
    COMMAND_WRITE = 1u << 1, /* never combined with READ */
    COMMAND_GROWS = 1u << 2, /* may use more memory (Redis' "denyoom") */
    COMMAND_FAST = 1u << 3,
    COMMAND_NO_AUTH = 1u << 4,
    COMMAND_STALE_OK = 1u << 5, /* needs no data (Redis' "loading" and "stale") */
    COMMAND_NO_SCRIPT = 1u << 6,
    COMMAND_INTERNAL = 1u << 7, /* not for clients */
    COMMAND_ADMIN = 1u << 8,
    COMMAND_NO_MULTI = 1u << 9,
    COMMAND_SKIP_MONITOR = 1u << 10,
    COMMAND_SKIP_SLOWLOG = 1u << 11,
    COMMAND_BLOCKING =
        1u << 12, /* Outside MULTI and scripts, the gateway waits (types/blocking.h). */
    COMMAND_ALLOW_BUSY = 1u << 13, /* Redis' "allow_busy": may run during a long script */
    COMMAND_REFUSED = 1u << 14,    /* always fails with a hint; hidden from COMMAND */
    COMMAND_NOT_QUEUED = 1u << 15, /* runs immediately inside MULTI */
    COMMAND_REWRITES = 1u << 16,   /* writes rows derived from its keys' existing rows */
    COMMAND_FREES = 1u << 17,      /* only deletes, so it is allowed on a full disk */
    COMMAND_COPIES = 1u << 18,     /* may write as many pages as its keys have */
    /* The result may differ between processors, so the command is never logged (COMMAND-4). */
    COMMAND_INEXACT = 1u << 19,
    /* The command runs Lua, so it is never logged either, and may name no key (script/script.h). */
    COMMAND_SCRIPT = 1u << 20,
    /* Before the command runs, a routine of the gateway appends an argument with its result. */
    COMMAND_PREPARED = 1u << 21,
    /* The command runs on the gateway, but only after the connection's earlier ones (PUBSUB-5). */
    COMMAND_PUBSUB = 1u << 22,
    COMMAND_PUSHES = 1u << 23, /* changes subscriptions, and answers with a push for each */
    COMMAND_PUBLISHES = 1u << 24,
    COMMAND_LINKED = 1u << 25, /* waits until the gateway is linked to a majority of the nodes */
    /* The command runs only in a transaction or a script, all of which its error undoes. */
    COMMAND_GUARDS = 1u << 26,
    COMMAND_TIMED = 1u << 27,         /* needs cluster time, although it starts on the gateway */
    COMMAND_MAY_REPLICATE = 1u << 28, /* only reads here, but may write in Redis */
    COMMAND_QUIET = 1u << 29, /* changes no entry of a stream, so WATCH ignores it (TXN-22) */
};

#define COMMAND_PAUSED_AS_WRITE (COMMAND_WRITE | COMMAND_PUBLISHES | COMMAND_MAY_REPLICATE)

/*
 * The policy says where a command runs. enum command_merge says how the replies of several groups
 * are combined.
 */
enum command_policy {
    COMMAND_LOCAL,          /* on the gateway, even if it names keys (WATCH) */
    COMMAND_ONE_SHARD,      /* on the group of its key */
    COMMAND_FAN_OUT_BY_KEY, /* may fan out into one command per key */
    COMMAND_ALL_GROUPS,     /* without keys, on every group at once */
    COMMAND_BY_CURSOR,      /* on the group of the slot in the cursor args[1] (SCAN) */
    COMMAND_CLUSTER_SCAN,   /* on the gateway, which SCANs one group after another */
    COMMAND_LOCKER,         /* on the gateway's locker, after the handler has parsed it (locks.h) */
    COMMAND_CHANGE_FEED,    /* on the gateway's change feed, likewise (changes.h) */
    COMMAND_BY_INDEX,       /* in its routine; within a transaction, under a lock on the database */
};

enum command_merge {
    COMMAND_MERGE_FIRST,
    COMMAND_MERGE_SUM,
    COMMAND_MERGE_ARRAY, /* one element per key, in the order of the keys */
    COMMAND_MERGE_OK,    /* all parts give the same reply, which is passed on */
    COMMAND_MERGE_WALK,  /* WALK: the original command's reply, built from all keys */
    COMMAND_MERGE_EACH,  /* an array of the replies of all groups */
};

/* COMMAND DOCS calls the section of the manual to which a command belongs its "group". */
enum command_section {
    SECTION_GENERIC = 1,
    SECTION_STRING,
    SECTION_BITMAP,
    SECTION_HYPERLOGLOG,
    SECTION_LIST,
    SECTION_HASH,
    SECTION_SET,
    SECTION_SORTED_SET,
    SECTION_GEO,
    SECTION_STREAM,
    SECTION_PUBSUB,
    SECTION_TRANSACTIONS,
    SECTION_SCRIPTING,
    SECTION_CONNECTION,
    SECTION_SERVER,
    SECTION_CLUSTER,
    SECTION_LOCKS,
    SECTION_CHANGES,
    SECTION_JSON,
    SECTION_BLOOM,
    SECTION_SEARCH,
    SECTION_TIMESERIES,
};

/* This describes to COMMAND INFO the keys that follow an option. */
struct command_option_key {
    const char *access;  /* NULL ends a list of these. */
    const char *keyword; /* NULL if clients cannot find the keys by themselves */
    int start_from;      /* the first argument that may be the keyword */
    const char *note;
};

/*
 * The keys are the arguments first, first + step, …, last. A negative `last` counts from the end.
 * `first` is 0 if the command has no keys.
 */
struct command_keys {
    int first;
    int last;
    int step;
    bool is_counted;      /* The argument before `first` says how many of these are keys. */
    bool has_destination; /* args[1] is a key too, and precedes the counted ones. */
    /*
     * These are the key spec's flags for COMMAND INFO, separated by spaces. "A|B" declares two key
     * specs: A for the first key and B for the rest.
     */
    const char *access;
    const char *note; /* the key spec's note, or NULL */
    /*
     * Returns the position of a further key to which an option sends the result, or 0. Without that
     * key, the read-only command `reader` does the same. All three fields may be left out.
     */
    size_t (*stored_at)(const struct bytes *args, size_t arg_count);
    enum command_id reader;
    const struct command_option_key *options;
    /*
     * If this is set, the keys are the first half of the arguments behind STREAMS. It returns their
     * position, which is usually `first`, or 0 if the arguments are invalid.
     */
    size_t (*streams_at)(const struct bytes *args, size_t arg_count);
    /* Returns true if the command reads keys that its arguments do not name. This may be NULL. */
    bool (*finds_more)(const struct bytes *args, size_t arg_count);
    /* If not 0, the keys are in this database of the group's own, not in the selected one. */
    uint8_t database;
};

enum command_result {
    COMMAND_DONE,
    COMMAND_ERROR,      /* the reply is an error; nothing was changed */
    COMMAND_NOT_CACHED, /* see keyspace/view.h; the reply so far is discarded */
};

enum command_cluster {
    COMMAND_CLUSTER_STATUS,
    COMMAND_CLUSTER_NODES,
    COMMAND_CLUSTER_GROUPS,
    COMMAND_CLUSTER_LOCATE,
    COMMAND_CLUSTER_TRANSACTIONS,
    COMMAND_CLUSTER_METRICS,
    COMMAND_CLUSTER_MOVES,
    COMMAND_CLUSTER_MAP,
    COMMAND_CLUSTER_EVENTS,
};

struct acl;             /* acl/acl.h */
struct command_clients; /* command/admin/clients.h: the connections of this node */
struct command_admin;   /* command/admin/admin.h: the node, its settings */
struct script_runner;   /* command/script/script.h */
struct lock_order;      /* command/locks.h */
struct changes_query;   /* command/changes.h */
struct recency;         /* evict/recency.h */
struct command_call;

/* Gives handlers of LOCAL commands access to the server and the node. */
struct command_server {
    /*
     * Appends the named sections of INFO, each once and in the standard order. A count of 0 selects
     * the default sections. `client` has asked, and may be NULL.
     */
    void (*info)(void *owner,
                 const struct client *client,
                 const struct bytes *sections,
                 size_t count,
                 struct buf *out);
    /*
     * Writes a whole DOUGONG reply using command/admin/cluster.h. key is only for LOCATE and may be
     * empty.
     */
    void (*cluster)(void *owner,
                    enum command_cluster what,
                    struct bytes key,
                    uint8_t resp,
                    struct buf *reply);
    /* Writes the reply to HOTKEYS, with at most `count` keys, from the nodes' answers. */
    void (*hot_keys)(void *owner,
                     struct bytes answers,
                     uint64_t count,
                     uint8_t resp,
                     struct buf *reply);
    /* These write the replies to DOUGONG HEALTH, DOCTOR and HOLDS. */
    void (*health)(void *owner, struct command_call *call);
    void (*doctor)(void *owner, struct command_call *call);
    void (*holds)(void *owner, struct command_call *call);
    /* Answers a subcommand of SENTINEL (command/admin/sentinel.h). */
    enum command_result (*sentinel)(void *owner, struct command_call *call);
    /* Returns true while this level awaits an upgrade. NULL means that none ever does. */
    bool (*lacks_level)(void *owner, unsigned level);
    void *owner;
    const struct command_clients *clients;
    const struct command_admin *admin;
    struct pubsub *pubsub;
    struct notify *notify;
    struct recency *recency;
    struct acl *acl;
};

static inline bool command_lacks_level(const struct command_server *server, unsigned level)
{
    return server != NULL && server->lacks_level != NULL &&
           server->lacks_level(server->owner, level);
}

static inline bool command_is_held_back(const struct command_server *server)
{
    return command_lacks_level(server, LEVEL_REDIS_8);
}

/* Counts key lookups as Redis does for INFO's keyspace_hits and keyspace_misses. */
struct command_lookups {
    uint64_t hits;
    uint64_t misses;
};

/* Counts what the WALKs of one transaction have visited, to enforce LIMIT_MULTI_WALK_*. */
struct command_walked {
    uint64_t keys;
    uint64_t bytes;
};

/* Holds the inputs and outputs of one handler invocation. */
struct command_call;

/*
 * Copying a large value into a read's reply would stall the loop. The handler leaves a gap for a
 * value of at least VIEW_LARGE_BYTES_MIN, and its caller fills the gap afterwards.
 */
struct command_gap {
    size_t at;          /* offset in call->reply */
    struct bytes bytes; /* borrowed from the view */
};
struct command_gaps {
    struct command_gap *items;
    size_t count;
    size_t capacity;
};
/* Works like command_write_bulk for bytes of an object's row, but may leave a gap for them. */
MUST_CHECK bool command_write_value(struct command_call *call, struct bytes value);

struct command_call {
    const struct command *command;
    const struct bytes *args; /* args[0] is the name */
    size_t arg_count;
    uint8_t resp; /* RESP version of the reply: 2 or 3 */
    struct buf *reply;
    struct command_gaps *gaps; /* NULL if the reply must not have gaps */

    /* These fields are set for commands that access keys. */
    struct view *view;
    uint8_t database; /* the client's database, initially selected in the view */
    /*
     * For a write, now_ms is the group time, which is the same on all replicas. For a read it is
     * the later of group time and this node's clock. No key visible in the view has expired by
     * then.
     */
    uint64_t now_ms;
    uint64_t seed;  /* the same on all replicas */
    unsigned level; /* the group's level (base/level.h), the same on all replicas */
    struct command_lookups *lookups; /* counters to add to, or NULL */
    struct command_walked *walked;   /* counters to add to; used only by WALK */
    struct script_runner *runner;    /* set for COMMAND_SCRIPT */
    /* This is NULL where several replicas run the command and must agree (EVICT-15). */
    struct recency *recency;
    bool is_lfu;        /* Where it is NULL, this tells of the group's policy. */
    bool is_in_script;  /* Only a reply may depend on this, because the log does not have it. */
    bool keeps_expired; /* The cluster loads, so the view has expired keys too (LOAD-5). */

    /* These fields are set for LOCAL commands. */
    struct client *client;
    const struct command_server *server;

    union {
        struct lock_order *order;    /* receives the result of a LOCKER command's handler */
        struct changes_query *query; /* the same for CHANGE_FEED */
    };
};

/* Returns the time up to which a new expiry deletes its key or field at once. */
static inline uint64_t command_expired_ms(const struct command_call *call)
{
    return call->keeps_expired ? 0 : call->now_ms;
}

typedef enum command_result (*command_fn)(struct command_call *call);

struct command {
    const char *name;      /* lower case; a subcommand's name omits the container */
    const char *container; /* a subcommand's parent command, or NULL */
    command_fn handler;    /* NULL for a pure container, or if the shard runs the command */
    enum command_id id;
    uint8_t semantics; /* version of the handler's behavior, logged and sent with the id */
    uint8_t level;     /* minimum group level; older builds do not know the command */
    uint8_t argument;  /* enum internal_argument */
    uint8_t traits;    /* enum internal_trait; see command_has_trait */
    /* As in Redis, this is the number of arguments, or their negated minimum. Names count too. */
    int arity;
    int arity_max;         /* limits a negative arity, unless it is 0 */
    enum object_type type; /* of the keys of a command on one type of collection, or 0 */
    unsigned form;         /* tells a handler that serves several commands what this one wants */
    enum command_section section;
    unsigned flags;
    enum command_policy policy;
    enum command_merge merge;
    struct command_keys keys;
    /*
     * Returns the database of the key in args[arg]. NULL means that the command uses only the
     * selected database.
     */
    uint8_t (*database_of)(const struct bytes *args,
                           size_t arg_count,
                           size_t arg,
                           uint8_t selected);
    /*
     * Returns how large a row the command may create, regardless of existing data. Only writes
     * whose row can be far larger than their arguments have this. NULL means that the command
     * writes about its own size, plus that of its keys' rows if it has COMMAND_REWRITES.
     */
    uint64_t (*growth_of)(const struct bytes *args, size_t arg_count);
    /*
     * Returns true if the command only deletes, given its arguments and now_ms. Anything it writes
     * to the reply is discarded. NULL means that COMMAND_FREES alone decides.
     */
    bool (*frees_with)(struct command_call *call);
    enum command_preparation preparation;
    enum command_secrets secrets;
    enum command_audit audit;
    enum command_role role;
    enum command_outage outage;
    bool sets_context;       /* If it failed, the commands behind it would mean something else. */
    bool ignores_pause;      /* An operator needs it to log in or to end a pause (SERVER-8). */
    bool serves_subscribers; /* A connection that only listens may send it. */
    bool is_of_sentinel;     /* The port that is only a Sentinel has it. */
    bool runs_on_any_node;   /* It is LOCAL, but needs no connection, so a script may call it. */
    bool follows_links;   /* It may read keys that its keys name; see command_asks_for_gateway. */
    bool uses_queues;     /* It may use rows that its arguments do not name (SERIES-5). */
    bool is_forwarded;    /* It is internal and has a handler, and gateways send it by itself. */
    bool only_asks_nodes; /* It is prepared from the nodes' memory, without any group. */
    const char *since;
    const char *complexity; /* NULL where Redis has none */
    const char *summary;
    /* ACL categories follow from the flags and the section, but for these (enum category). */
    unsigned also_in;
    unsigned not_in;
    const char *tips;        /* for COMMAND INFO, space separated, or NULL */
    const char *hint;        /* the error reply of a refused command */
    const char *const *help; /* the lines of a HELP reply, up to a NULL (help.h) */
    const struct command *subcommands;
    /*
     * Options that an old command has gained run as its extension: a row of the same name, with a
     * number and a level of its own (COMMAND-5). Both fields are NULL if there is none.
     */
    const struct command *extension;
    bool (*is_extended)(const struct bytes *args, size_t arg_count);
    const char *syntax; /* the arguments behind the name (syntax.h), or NULL if there are none */
};

/* Returns the command's extension if the arguments need it, and otherwise the command. */
static inline const struct command *command_extended(const struct command *command,
                                                     const struct bytes *args,
                                                     size_t arg_count)
{
    bool is_needed = command->extension != NULL && command->is_extended(args, arg_count);
    return is_needed ? command->extension : command;
}

/*
 * A lone read with follows_links tries its group first, and gives this error if it needs other
 * keys. The gateway then runs it, as it always does within a transaction. No client sees the error.
 */
#define COMMAND_ASKS_FOR_GATEWAY "ERR the command needs the keys of several groups"

static inline bool command_asks_for_gateway(const struct command *command, struct bytes reply)
{
    return command->follows_links && bytes_equal_text(reply, "-" COMMAND_ASKS_FOR_GATEWAY "\r\n");
}

/* Most commands on keys share these facts. */
#define ONE_SHARD_COMMAND(section_)                                                                \
    .semantics = 1, .policy = COMMAND_ONE_SHARD, .section = (section_)
#define FAN_OUT_COMMAND(section_, merge_)                                                          \
    .semantics = 1, .policy = COMMAND_FAN_OUT_BY_KEY, .merge = (merge_), .section = (section_)
/* A pure container has no handler, so it needs a subcommand. */
#define CONTAINER_COMMAND(subcommands_)                                                            \
    .subcommands = (subcommands_), .arity = -2, .complexity = "Depends on subcommand."

static inline bool command_has_trait(const struct command *command, enum internal_trait trait)
{
    unsigned traits = command->handler != NULL ? TRAITS_ORDINARY : command->traits;
    return (traits & (unsigned)trait) != 0;
}

/* Returns true if the command works on whole databases, and therefore on all groups. */
static inline bool command_is_of_databases(const struct command *command)
{
    return command->policy == COMMAND_ALL_GROUPS || command->policy == COMMAND_BY_CURSOR ||
           command->policy == COMMAND_CLUSTER_SCAN || command->policy == COMMAND_BY_INDEX;
}

/* Each family of commands has its own table, which ends with a NULL name. */
#define FAMILY(name) extern const struct command command_table_##name[];
#include "command/families.def"
#undef FAMILY

/*
 * Finds a client's command by name, ignoring case, or returns NULL. If args[1] names one of its
 * subcommands, returns that subcommand.
 */
const struct command *command_find(const struct bytes *args, size_t arg_count);
/* Finds a name in one table, ignoring case, or returns NULL. */
const struct command *command_find_in(const struct command *table, struct bytes name);
/* Returns the role of a subcommand's container, and ROLE_NONE for other commands. */
enum command_role command_container_role(const struct command *command);
/* Returns the command with this number, or NULL if it is unknown (from a newer build). */
const struct command *command_by_id(uint16_t id);

/* Writes the error for a command that does not exist. */
void command_refuse_unknown(const struct bytes *args, size_t arg_count, struct buf *reply);
/*
 * Finds and checks a client's command before it runs. Writes an error reply and returns NULL for an
 * unknown command or wrong arity (with Redis' texts), and for keys that exceed our limits.
 */
const struct command *command_resolve(const struct bytes *args,
                                      size_t arg_count,
                                      struct buf *reply);

#define ERROR_OOM "OOM command not allowed when used memory > 'maxmemory'."

/* Returns true if maxmemory holds the command back. The marks of FENCEMIN are not counted. */
static inline bool command_needs_room(const struct command *command)
{
    return (command->flags & (COMMAND_GROWS | COMMAND_GUARDS)) == COMMAND_GROWS;
}

/* A routine prepares this in place of a CONFIG SET for which command_sets_password holds. */
extern const struct command command_set_password;
bool command_sets_password(const struct command *command,
                           const struct bytes *args,
                           size_t arg_count,
                           const struct acl *acl);

#define COMMAND_WORD_BYTES 32u /* The name in a row is shorter than this. */

/* A full name is "command", or "command|subcommand". */
struct command_name {
    char text[2 * COMMAND_WORD_BYTES];
};

struct command_name command_name(const struct command *command);
/* Finds a client's command by its full name, ignoring case, or returns NULL. */
const struct command *command_by_name(struct bytes name);

/* Writes the error for a wrong number of arguments, and returns COMMAND_ERROR. */
enum command_result command_refuse_arity(const struct command *command, struct buf *reply);
/* Writes the error for a command that needs a higher level than the current one (base/level.h). */
void command_refuse_level(const struct command *command,
                          unsigned needed,
                          unsigned level,
                          struct buf *reply);
/* If level is too low for the command, writes the error reply and returns false. */
bool command_level_permits(const struct command *command, unsigned level, struct buf *reply);

/*
 * Like view_get, but counts a keyspace hit or miss. Use it when the command wants the key's
 * contents, and view_get when it reads the key only to change it.
 */
MUST_CHECK enum status command_look_up(struct command_call *call,
                                       struct bytes key,
                                       struct object *out_object);

static inline bool command_prepares_effect(const struct command *command)
{
    return command->preparation >= PREPARE_FIRST_WITH_EFFECT;
}
/* This handler passes on the reply that a routine has prepared. */
enum command_result command_reply_prepared(struct command_call *call);
/* These reply an integer or OK, and return COMMAND_DONE. */
enum command_result command_integer(struct command_call *call, int64_t value);
enum command_result command_ok(struct command_call *call);
/* Fails with the hint of a command that is marked COMMAND_REFUSED. */
enum command_result command_refuse(struct command_call *call);
/* Writes text as the error reply and returns COMMAND_ERROR. */
enum command_result command_fail(struct command_call *call, const char *text);
__attribute__((format(printf, 2, 3))) enum command_result command_failf(struct command_call *call,
                                                                        const char *format,
                                                                        ...);
/*
 * Ends a command whose pages have failed with this status (keyspace/pages.h). Beyond a limit it
 * replaces what the command has replied since reply_before with an error that names the limit.
 */
enum command_result command_stop(struct command_call *call,
                                 enum status status,
                                 size_t reply_before);
/* Appends a bulk string to the reply, a large one in steps. False is as in view_copy. */
MUST_CHECK bool command_write_bulk(struct command_call *call, struct bytes value);

/* Calls fn for each command in table order, except internal and refused ones and subcommands. */
void command_each(void (*fn)(void *ctx, const struct command *command), void *ctx);
size_t command_count(void);

/*
 * Returns true if the command may be in the body of a transaction: WALK, or a client command that
 * reads or writes keys or whole databases and is no script.
 */
bool command_is_of_body(const struct command *command);

/* Returns the number of keys that a command with counted keys states, or 0 if it is invalid. */
size_t command_stated_key_count(const struct command *command,
                                const struct bytes *args,
                                size_t arg_count);
/*
 * These return the number of keys among the arguments, and the index of the i-th key. An invalid
 * stated count is taken as 1, so that the command reaches a group, where its handler refuses it. A
 * script needs no key for that.
 */
size_t command_key_count(const struct command *command, const struct bytes *args, size_t arg_count);
size_t command_key_at(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      size_t i);
/* Returns the database in which the command looks for its keys first. */
static inline uint8_t command_database(const struct command *command, uint8_t selected)
{
    return command->keys.database != 0 ? command->keys.database : selected;
}
/* The callback returns false to stop the iteration. */
typedef bool (*command_key_fn)(void *ctx, uint8_t database, struct bytes key, bool is_written);
/*
 * Visits the keys among the arguments, and returns false if fn has. A key that may be in another
 * database than the selected one (COPY, MOVE) is visited in both.
 */
bool command_each_key(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      uint8_t selected,
                      command_key_fn fn,
                      void *ctx);
/* Returns the command that does the work: the same, its extension, or its reader. */
const struct command *command_variant(const struct command *command,
                                      const struct bytes *args,
                                      size_t arg_count);
/* Returns true if no group can apply the command, even if all the keys that it names are there. */
bool command_needs_gateway(const struct command *command,
                           const struct bytes *args,
                           size_t arg_count);

/* These limits on keys are Dougong's own. Redis allows a key to be as large as a value. */
enum command_keys_verdict {
    COMMAND_KEYS_FIT,
    COMMAND_KEYS_TOO_MANY,
    COMMAND_KEYS_TOO_LONG,
    COMMAND_KEYS_AMONG_TOO_MANY, /* They would have to be found among too many options. */
};

enum command_keys_verdict command_judge_keys(const struct command *command,
                                             const struct bytes *args,
                                             size_t arg_count);
/* If the keys exceed a limit, writes the error reply and returns false. */
bool command_keys_fit(const struct command *command,
                      const struct bytes *args,
                      size_t arg_count,
                      struct buf *reply);
bool command_arity_fits(const struct command *command, size_t arg_count);
/* Returns how many of a running command's arguments have come from its client. */
static inline size_t command_own_arg_count(const struct command *command, size_t arg_count)
{
    return arg_count - ((command->flags & COMMAND_PREPARED) != 0 ? 1 : 0);
}
static inline size_t command_arity_min(const struct command *command)
{
    return (size_t)(command->arity < 0 ? -command->arity : command->arity);
}

const char *command_section_name(const struct command *command);
/* Returns the command's ACL categories, as bits of enum category. */
unsigned command_categories(const struct command *command);

/* Aborts if the table is inconsistent. It runs at startup and in a unit test. */
void command_table_check(void);

#endif
