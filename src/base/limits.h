/* The limits that a client or peer can run into, each defined once. Sizes are in bytes. */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

#include "base/units.h"

#define LIMIT_VALUE_BYTES (64u * MIB)
#define LIMIT_KEY_BYTES (64u * KIB)
#define LIMIT_ARGUMENTS 2097152u
#define LIMIT_COMMAND_KEYS 1048576u
/* Builds below LEVEL_LARGE take no more than these from a peer or a log. */
#define LIMIT_OLD_ARGUMENTS 1048576u
#define LIMIT_OLD_KEYS 65536u
/* SORT and GEORADIUS have fewer, because their options are searched for keys again and again. */
#define LIMIT_OPTION_ARGUMENTS 4096u
/* Limits the total size of a command's arguments: the largest value, plus keys and options. */
#define LIMIT_COMMAND_BYTES (LIMIT_VALUE_BYTES + 16u * MIB)
#define LIMIT_INLINE_BYTES (64u * KIB)
#define LIMIT_CONNECTIONS 10000u
/* A cluster has at most this many nodes at one time, each with at most this weight. */
#define LIMIT_NODES 256u
#define LIMIT_WEIGHT 1000u
/* A node listens for clients on at most this many addresses, as in Redis. */
#define LIMIT_LISTEN_ADDRESSES 16u
/* So many host names are looked up at once, and so many addresses of one name are used. */
#define LIMIT_LOOKUPS 320u
#define LIMIT_NAME_ADDRESSES 16u
/* A connection waits this long for a look-up. The next one goes on waiting for the same. */
#define LIMIT_LOOKUP_MS 15000u
/* Limits the total size of the values in the reply to a multi-key read. */
#define LIMIT_REPLY_VALUES_BYTES LIMIT_VALUE_BYTES
/*
 * Limits a reply with elements of a collection, including the framing of all but the last. There
 * is room for the largest value with its key or field.
 */
#define LIMIT_REPLY_ELEMENTS_BYTES (LIMIT_REPLY_VALUES_BYTES + 512u * KIB)
/*
 * These limit the elements that one command sorts or combines, and their total size. They are all
 * in memory at once, and a write holds back its group meanwhile.
 */
#define LIMIT_WORKTABLE_ELEMENTS 4194304u
#define LIMIT_WORKTABLE_BYTES (256u * MIB)
/* Limits a stream's entry with the framing of its strings, so that a reply always holds one. */
#define LIMIT_STREAM_ENTRY_BYTES LIMIT_VALUE_BYTES
#define LIMIT_STREAM_NAME_BYTES 4096u /* of a consumer group or a consumer */
#define LIMIT_STREAMS_READ 16384u     /* by one XREAD or XREADGROUP */
/* XREADGROUP and XAUTOCLAIM leave further entries for the next call, as if COUNT said so. */
#define LIMIT_STREAM_DELIVERIES 131072u
/* Limits the total size of the strings that one BITOP reads. It may name a key many times. */
#define LIMIT_BITOP_BYTES (8u * LIMIT_VALUE_BYTES)
/*
 * Limits the pattern of KEYS, a scan or PSUBSCRIBE. In the worst case, every byte of every key is
 * compared with the whole pattern.
 */
#define LIMIT_PATTERN_BYTES 256u
/*
 * Limits the pairs of prefixes that one LCS compares, to about 0.05 s of work. The formula is that
 * of Redis, which needs 4 bytes per pair and allocates at most the maximum value size.
 */
#define LIMIT_LCS_CELLS (LIMIT_VALUE_BYTES / 4u)
/* A connection is closed when its buffered replies exceed this size, twice the largest reply. */
#define LIMIT_OUTPUT_BYTES (128u * MIB)
/* No further command of a connection starts while its unsent output exceeds this size. */
#define LIMIT_OUTPUT_PAUSE_BYTES (1u * MIB)
/*
 * Caps the memory budget for the input, output and proposals of all connections, so that the writes
 * that accumulate during one sync fit into the largest batch of the log.
 */
#define LIMIT_BUFFER_MEMORY_BYTES ((uint64_t)1024u * MIB)
/* A connection is paused once this many of its commands are waiting for a reply. */
#define LIMIT_PIPELINE_COMMANDS 16384u
/* These limit the commands of one MULTI … EXEC, and the number and size of their arguments. */
#define LIMIT_MULTI_COMMANDS 1048576u
#define LIMIT_MULTI_ARGUMENTS 8388608u
#define LIMIT_MULTI_BYTES (LIMIT_COMMAND_BYTES - MIB)
/*
 * Limits the keys visited by all KEYS, SCAN and RANDOMKEY commands of one transaction. Their entry
 * cannot be divided, and every replica has to visit the keys.
 */
#define LIMIT_MULTI_WALK_KEYS 10000u
/* Limits the same commands by size. Each key counts as its length times (1 + pattern length). */
#define LIMIT_MULTI_WALK_BYTES (32u * MIB)
/*
 * These limit the number and total size of the keys that a connection watches, because each EXEC
 * sends all of them.
 */
#define LIMIT_WATCH_KEYS 32768u
#define LIMIT_WATCH_BYTES (8u * MIB)
/*
 * A transaction with more keys than this is large: it runs at its gateway and goes to the groups in
 * pieces, because one entry with all of it would stall every replica.
 */
#define LIMIT_DIRECT_KEYS 32768u
/* These limit the keys that a large transaction reads one by one, and all that it fetches. */
#define LIMIT_LARGE_KEYS 2097152u
#define LIMIT_LARGE_FETCHED_BYTES ((uint64_t)1024u * MIB)
/* Limits the keys and values in the pieces of a large transaction, which replicas hold in memory.
 */
#define LIMIT_LARGE_PIECES_BYTES (256u * MIB)
#define LIMIT_DATABASES 16u
/* Only so many keys of one command count as used, because noting them cannot pause. */
#define LIMIT_USED_KEYS 65536u
/*
 * An entry collects writes up to this size, unless a single command is larger. This much can be
 * sent in one append message and logged in one piece (see src/consensus).
 */
#define LIMIT_ENTRY_BYTES (256u * KIB)
/*
 * An entry also stops collecting writes when the rows it would write reach this size. A short
 * command can produce a long string, and all rows of an entry are in memory at once. A command that
 * is alone in its entry may exceed the limit, but only with its one row.
 */
#define LIMIT_ENTRY_ROWS_BYTES LIMIT_VALUE_BYTES
/*
 * Limits the row bytes that a transaction writes in one group, because it can be neither divided
 * nor abandoned halfway. Every write to a string without pages counts its whole row; other rows
 * count once.
 */
#define LIMIT_TRANSACTION_ROWS_BYTES (2u * LIMIT_VALUE_BYTES + MIB)
/*
 * Limits the pages of one object that a command changes, because they all take effect in one step.
 * Here and in a transaction's limit, a smaller page counts as LIMIT_PAGE_BYTES.
 */
#define LIMIT_CHANGED_PAGES_BYTES (2u * LIMIT_VALUE_BYTES)
#define LIMIT_PAGE_BYTES (4u * KIB)
/* Limits a transaction's replies from one group. There is room for the largest value. */
#define LIMIT_TRANSACTION_REPLIES_BYTES (LIMIT_REPLY_VALUES_BYTES + MIB)
/* Limits the text of a script or a library. It travels to the leader with every call. */
#define LIMIT_SCRIPT_BYTES (1u * MIB)
/* These limit the memory of one running script, and of all that run on a node. */
#define LIMIT_SCRIPT_MEMORY_BYTES (256u * MIB)
#define LIMIT_SCRIPTS_MEMORY_BYTES (2u * LIMIT_SCRIPT_MEMORY_BYTES)
/* To a script, a longer string is not a number, because parsing it could not pause. */
#define LIMIT_SCRIPT_NUMERAL_BYTES (4u * KIB)
/* A script's reply is cut at this depth of arrays, as in Redis. Maps and sets count for more. */
#define LIMIT_SCRIPT_REPLY_LEVELS 7995u
/*
 * One search or substitution with a Lua pattern may take this many steps, about a second, and
 * more for each byte of its subject, so that only backtracking reaches the limit.
 */
#define LIMIT_SCRIPT_PATTERN_STEPS 100000000u
#define LIMIT_SCRIPT_PATTERN_STEPS_PER_BYTE 256u
/* Limits the repeated items of a Lua pattern that a match can go back to. */
#define LIMIT_SCRIPT_PATTERN_CHOICES 1024u
/* A node keeps this many of the texts that came by EVAL, and at most this many bytes of them. */
#define LIMIT_SCRIPT_TEXTS 500u
#define LIMIT_SCRIPT_TEXTS_BYTES (64u * MIB)
/* These limit all libraries together, because each change stores all of them anew. */
#define LIMIT_LIBRARIES_BYTES (8u * MIB)
#define LIMIT_FUNCTIONS 16384u
/* Limits the nesting of JSON in a script, whatever the script allows, because it takes stack. */
#define LIMIT_SCRIPT_JSON_LEVELS 3000u
#define LIMIT_CHANNEL_BYTES LIMIT_KEY_BYTES
/* Limits a published message, and also all messages of one script together. */
#define LIMIT_MESSAGE_BYTES (16u * MIB)
#define LIMIT_SCRIPT_MESSAGES 65536u
/* A subscriber that leaves more than this unread is closed, as in Redis. */
#define LIMIT_SUBSCRIBER_BYTES (32u * MIB)
/* These limit the subscriptions of a node's clients, because every node keeps their names. */
#define LIMIT_SUBSCRIPTIONS 131072u
#define LIMIT_SUBSCRIPTIONS_BYTES (32u * MIB)
/* Limits the names in one SUBSCRIBE, which cannot pause. */
#define LIMIT_SUBSCRIBE_NAMES 16384u
/* Limits the steps of matching one message with all patterns, to some milliseconds. */
#define LIMIT_MATCH_STEPS 4000000u
/*
 * A transaction's messages are all delivered in one turn, so it publishes no more once they have
 * taken this many steps: about a million deliveries.
 */
#define LIMIT_PUBLISH_STEPS 16000000u
/* So many names of a Sentinel's master can be configured, and a node remembers as many others. */
#define LIMIT_MASTER_NAMES 16u
#define LIMIT_MASTER_NAME_BYTES 255u
/* These limit the keys that a node's clients wait for. Each counts two bytes more than it has. */
#define LIMIT_WAIT_KEYS 131072u
#define LIMIT_WAIT_KEYS_BYTES (16u * MIB)
/* These limit the arguments of named locks. The name of a session counts as an owner. */
#define LIMIT_LOCK_NAME_BYTES (4u * KIB)
#define LIMIT_LOCK_OWNER_BYTES (1u * KIB)
#define LIMIT_LOCK_DATA_BYTES (64u * KIB)
#define LIMIT_LOCKS_AT_ONCE 256u
/* Limits a TTL, a DELAY and a WAIT, to a week. */
#define LIMIT_LEASE_MS (7u * 24u * 60u * 60u * 1000u)
/*
 * These limit the holders and waiters of one lock, and the locks of one session in one group,
 * because a single command may grant or end them all.
 */
#define LIMIT_LOCK_CLAIMS 16384u
#define LIMIT_SESSION_CLAIMS 16384u
/*
 * These limit a group's holders, waiters and sessions, and the size of their names, owners and
 * data. Every replica keeps them in memory.
 */
#define LIMIT_GROUP_LEASES 262144u
#define LIMIT_ZOOKEEPER_SESSIONS (LIMIT_GROUP_LEASES / 2u) /* The rest is left to named locks. */
#define LIMIT_GROUP_LOCK_BYTES (32u * MIB)
/* Limits a packet of a ZooKeeper client, and with it a znode's data, as ZooKeeper does. */
#define LIMIT_ZNODE_REQUEST_BYTES (MIB - 1u)
/* Limits the reply to a read of znodes, such as a list of children. */
#define LIMIT_ZNODE_REPLY_BYTES (32u * MIB)
#define LIMIT_ZNODE_PATH_BYTES (4u * KIB)
/* Limits the names in a path, because a new znode is counted in each of its ancestors. */
#define LIMIT_ZNODE_DEPTH 256u
/* Each request compares the entries of an ACL with the identities of its connection. */
#define LIMIT_ZNODE_ACL_ENTRIES 256u
#define LIMIT_ZNODE_ACL_BYTES (16u * KIB)
#define LIMIT_ZNODE_AUTH_IDS 32u
#define LIMIT_ZNODE_AUTH_IDS_BYTES (4u * KIB)
/* Limits the rows that one multi, or one step of a session's end, holds in memory. */
#define LIMIT_ZNODE_WRITE_BYTES (64u * MIB)
/* A session with more ephemerals loses them in several steps. */
#define LIMIT_ZNODES_AT_ONCE 16384u
/*
 * Limits the changes of keys that wait in one place for listeners: in a transaction, in a group's
 * turn or on a node. Each counts with its key and 22 bytes. More make a gap.
 */
#define LIMIT_CHANGES_BYTES (16u * MIB)
/* These limit the keys that a node's clients track. Beyond them the oldest is invalidated. */
#define LIMIT_TRACKED_KEYS 262144u
#define LIMIT_TRACKED_KEYS_BYTES (32u * MIB)
/* A command or transaction that reads more is followed by an invalidation of everything. */
#define LIMIT_TRACKED_READ_KEYS 8192u
#define LIMIT_TRACKED_READ_BYTES (4u * MIB)
/* So is a read behind which more invalidations than this have to wait. */
#define LIMIT_HELD_INVALIDATIONS_BYTES (128u * KIB)
/* These limit CLIENT TRACKING BCAST, which compares each changed key with all prefixes. */
#define LIMIT_PREFIX_BYTES 1024u
#define LIMIT_CLIENT_PREFIXES 256u
#define LIMIT_PREFIXES 16384u
/* Limits the paths that one ZooKeeper connection watches. */
#define LIMIT_WATCHED_PATHS 262144u
/* A connection is closed if more events than this wait for its replies. */
#define LIMIT_HELD_EVENTS_BYTES (16u * MIB)
#define LIMIT_CLIENT_NAME_BYTES 256u
/* Limits a password that comes from the command line, a file or the environment. */
#define LIMIT_PASSWORD_BYTES 512u
/* These limit all users of a cluster, as they are stored, and each of them. */
#define LIMIT_USERS 4096u
#define LIMIT_USERS_BYTES (2u * MIB)
#define LIMIT_USER_NAME_BYTES 256u
#define LIMIT_USER_PASSWORDS 16u
#define LIMIT_RIGHTS_BYTES (16u * KIB)
/* Limits the rules of one ACL SETUSER, and with that the password that AUTH takes. */
#define LIMIT_RULES_BYTES (32u * KIB)
/* Limits the work of matching one command with a user's patterns. A step takes about 2 ns. */
#define LIMIT_RIGHTS_STEPS 32000000u
/* Limits a command of a client that has yet to log in. */
#define LIMIT_STRANGER_BYTES (64u * KIB)
/* A ZooKeeper client has this long for its handshake and its login. */
#define LIMIT_ZOOKEEPER_LOGIN_MS 10000u
/* Its first requests wait this long for a login that follows them within so many bytes. */
#define LIMIT_ZOOKEEPER_LATE_LOGIN_MS 1000u
#define LIMIT_ZOOKEEPER_LATE_LOGIN_BYTES (2u * MIB)
/* Limits a node's new sessions in a minute that no login follows, because each takes a lease. */
#define LIMIT_ZOOKEEPER_STRANGERS 16384u
/* Unless options name another, a session's timeout is brought into this range, as in ZooKeeper. */
#define LIMIT_ZOOKEEPER_TIMEOUT_MIN_MS 4000u
#define LIMIT_ZOOKEEPER_TIMEOUT_MAX_MS 40000u
#define LIMIT_DENIALS 16384u
/* So many clients may be in their TLS handshake at once, each for so long. */
#define LIMIT_TLS_HANDSHAKES 1024u
#define LIMIT_TLS_HANDSHAKE_MS 10000u
/* Limits what the other side sends in a handshake, most of which is its chain of certificates. */
#define LIMIT_TLS_HANDSHAKE_BYTES (128u * KIB)
/* Limits a file of certificates or keys, and also all files in a directory of authorities. */
#define LIMIT_TLS_FILE_BYTES (4u * MIB)
/* The HTTP port keeps so many connections. A further one replaces the one that has waited longest.
 */
#define LIMIT_HTTP_CONNECTIONS 128u
/* Limits the line and the headers of a request, which has no body. */
#define LIMIT_HTTP_REQUEST_BYTES (16u * KIB)
/* A request has this long to arrive, from its first byte on. */
#define LIMIT_HTTP_REQUEST_MS 10000u
/* A connection has this long to read a response and ask again. It outlasts a minute between
 * scrapes. */
#define LIMIT_HTTP_IDLE_MS 75000u
/*
 * Limits the input that is read before it can be executed. More is read only from a client that is
 * not reading its replies (it may write everything first), or from one that is waiting (it may
 * disconnect meanwhile).
 */
#define LIMIT_INPUT_AHEAD_BYTES (1u * MIB)
/* DEBUG SLEEP and CLIENT PAUSE are capped at these durations. */
#define LIMIT_SLEEP_MS (10u * 60u * 1000u)
#define LIMIT_PAUSE_MS (24u * 60u * 60u * 1000u)
/* After this much idle time, TCP keepalive checks whether the client is still there. */
#define LIMIT_SILENCE_S 300u
/* A MONITOR that leaves more than this unread is closed. */
#define LIMIT_MONITOR_BYTES (16u * MIB)
/* MONITOR truncates a longer argument, and omits the remaining arguments of a longer line. */
#define LIMIT_MONITOR_ARGUMENT_BYTES (64u * KIB)
#define LIMIT_MONITOR_LINE_BYTES (256u * KIB)
/* MONITOR shows about this much of what the scripts of one transaction call. */
#define LIMIT_MONITOR_SCRIPT_BYTES (1u * MIB)
#define LIMIT_SLOWLOG_ENTRIES 4096u
/* A configuration has so many files, counting each include, of this size each. */
#define LIMIT_CONFIG_FILES 16u
#define LIMIT_CONFIG_FILE_BYTES (1u * MIB)
/* Reading ends after so many wrong lines, as it is probably some other file. */
#define LIMIT_CONFIG_ERRORS 50u
/* Each node contributes so many keys to HOTKEYS, which shows so much of each. */
#define LIMIT_HOT_KEYS 32u
#define LIMIT_HOT_KEY_BYTES 256u
/* DOUGONG EVENTS keeps so many lines of the log, and so much of each. */
#define LIMIT_EVENTS 128u
#define LIMIT_EVENT_BYTES 256u
/* DOUGONG SLOWLOG lists at most so many commands. */
#define LIMIT_CLUSTER_SLOWLOG_ENTRIES 32u
#define LIMIT_GROUPS 1024u /* data groups, not counting the metadata group 0 */

#endif
