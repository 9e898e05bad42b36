/* The values of those columns of the command table by which a gateway treats a command. */
#ifndef COMMAND_COLUMNS_H
#define COMMAND_COLUMNS_H

/* This selects the routine for a command with COMMAND_PREPARED (gateway/routine). */
enum command_preparation {
    PREPARE_NOTHING,
    PREPARE_EVAL,
    PREPARE_EVALSHA,
    PREPARE_FCALL,
    PREPARE_SCRIPT_DEBUG,
    PREPARE_SCRIPT_EXISTS,
    PREPARE_SCRIPT_LOAD, /* This has no effect, because a digest can mean only one text. */
    PREPARE_FUNCTION_DUMP,
    PREPARE_FUNCTION_LIST,
    PREPARE_FUNCTION_STATS,
    PREPARE_HOT_KEYS,
    PREPARE_HEALTH,
    PREPARE_SLOWLOG,
    PREPARE_SEARCH,
    PREPARE_INDEX_INFO,
    PREPARE_INDEX_LIST,
    PREPARE_SERIES_QUERY,
    /* The preparations from here on change what other commands do, or end them. */
    PREPARE_FIRST_WITH_EFFECT,
    PREPARE_SCRIPT_FLUSH = PREPARE_FIRST_WITH_EFFECT,
    PREPARE_SCRIPT_KILL,
    PREPARE_FUNCTION_DELETE,
    PREPARE_FUNCTION_FLUSH,
    PREPARE_FUNCTION_KILL,
    PREPARE_FUNCTION_LOAD,
    PREPARE_FUNCTION_RESTORE,
    PREPARE_BACKUP,
    PREPARE_PULL,
    PREPARE_RECORDS,
    PREPARE_LOAD,
    PREPARE_STANDBY,
    PREPARE_DRAIN,
    PREPARE_REMOVE,
    PREPARE_SPLIT,
    PREPARE_PREFER,
    PREPARE_RECOVER,
    PREPARE_COPIES,
    PREPARE_VERIFY,
    PREPARE_REMOVE_USERS,
    PREPARE_SET_USER,
    PREPARE_SET_PASSWORD,
    PREPARE_SET_LIMIT,
    PREPARE_INDEX_CREATE,
    PREPARE_INDEX_DROP,
    PREPARE_INDEX_FLUSH,
    PREPARE_COUNT,
};

/* This says which arguments MONITOR, SLOWLOG and the log must hide (secret.h). */
enum command_secrets {
    SECRETS_NONE,
    SECRETS_LOGIN,        /* [user] password */
    SECRETS_LOGIN_OPTION, /* AUTH user password */
    SECRETS_REMOTE_LOGIN, /* AUTH password, or AUTH2 user password */
    SECRETS_SETTINGS,     /* the values of some settings */
    SECRETS_RULES,        /* a user's rules */
    SECRETS_RECORDS,      /* records that may be users, with the hashes of their passwords */
};

/* This says when the node's log gets a line about the command (gateway/session/audit.c). */
enum command_audit {
    AUDIT_BY_FLAGS,
    AUDIT_NEVER, /* Monitoring or backups call it all the time. */
    AUDIT_ALWAYS,
    AUDIT_RESET,   /* if its last argument is RESET */
    AUDIT_RECORDS, /* unless it is about the catalog's state or scripts */
    AUDIT_IMPORT,  /* unless the step of the import carries znodes */
    AUDIT_SERVE,   /* only if its last argument is SERVE */
};

/* This says what becomes of a command while the node cannot confirm its users (ACL-7). */
enum command_outage {
    OUTAGE_WAITS,
    OUTAGE_OBSERVES, /* It runs, because it shows no data and changes only its connection. */
    OUTAGE_FAILS,    /* It shows too much for that, but waiting would hold up an exporter. */
};

/* A session looks at a command with a role even when it does not run the handler. */
enum command_role {
    ROLE_NONE,
    ROLE_COMMITS,
    ROLE_WATCHES,
    ROLE_SELECTS,
    ROLE_SILENCES,
    ROLE_CONFIGURES,
    ROLE_RELAYED, /* Another node may have it run here, on behalf of a client there. */
    /* A container's role holds for its subcommands (command_container_role). */
    ROLE_OF_CLIENTS,
    ROLE_OF_USERS,
    ROLE_OF_OPERATORS,
    ROLE_OF_SENTINELS,
    ROLE_OF_SLOTS,
};

#endif
