/*
 * The limits that a client or peer can run into, each defined once. Sizes are in bytes.
 *
 * tools/reference-doc makes docs/reference/limits.md of this file. So the first paragraph of each
 * comment is for users: "Limits <what>." or "Is <what>.", and then what happens beyond the limit,
 * unless that is just an error. The end of a name gives the unit: _BYTES, _MS or _S.
 */
#ifndef BASE_LIMITS_H
#define BASE_LIMITS_H

#include "base/units.h"

/* ---- Keys and commands ----------------------------------------------------------------------- */

/* Limits a key. */
#define LIMIT_KEY_BYTES (64u * KIB)
/* Limits a string, or an element of a collection. */
#define LIMIT_VALUE_BYTES (64u * MIB)
/* Limits a string that SETBIT and BITFIELD have made longer than that. It has 2^32 bits. */
#define LIMIT_BITMAP_BYTES (512u * MIB)
/* Limits the databases. */
#define LIMIT_DATABASES 16u
/* Limits the arguments of a command. */
#define LIMIT_ARGUMENTS 2097152u
/*
 * Limits the arguments of SORT, GEORADIUS or GEORADIUSBYMEMBER. They have fewer than other
 * commands, because their options are searched for keys again and again.
 */
#define LIMIT_OPTION_ARGUMENTS 4096u
/*
 * Limits all arguments of a command together. There is room for the largest value, plus keys and
 * options.
 */
#define LIMIT_COMMAND_BYTES (LIMIT_VALUE_BYTES + 16u * MIB)
/* Limits the keys of a command. */
#define LIMIT_COMMAND_KEYS 1048576u
/*
 * Limits the arguments of a command until an upgrade from version 0.1.0 is complete.
 *
 * Builds below LEVEL_LARGE take no more from a peer or a log.
 */
#define LIMIT_OLD_ARGUMENTS 1048576u
/*
 * Limits the keys of a command until an upgrade from version 0.1.0 is complete. Until then it also
 * limits a transaction's commands, and its keys, counting repeated and watched ones.
 *
 * Builds below LEVEL_LARGE take no more from a peer or a log.
 */
#define LIMIT_OLD_KEYS 65536u
/* Limits an inline command, which is a plain line of text instead of a RESP array. */
#define LIMIT_INLINE_BYTES (64u * KIB)
/* Limits all values in the reply to a read of several keys, such as MGET. */
#define LIMIT_REPLY_VALUES_BYTES LIMIT_VALUE_BYTES
/*
 * Limits a reply with elements of a collection, including the framing of all but the last. There is
 * room for the largest value with its key or field. XREAD, XREADGROUP and XAUTOCLAIM leave further
 * entries for the next call.
 */
#define LIMIT_REPLY_ELEMENTS_BYTES (LIMIT_REPLY_VALUES_BYTES + 512u * KIB)
/*
 * Limits the pages of one key that a command changes. Large values are stored in pages, and all
 * changed ones take effect in one step.
 */
#define LIMIT_CHANGED_PAGES_BYTES (2u * LIMIT_VALUE_BYTES)
/* Is the least that a changed page counts, in the limits of a command and of a transaction. */
#define LIMIT_PAGE_BYTES (4u * KIB)
/*
 * Limits the elements that one command sorts or combines. They are all in memory at once, and a
 * write holds back its group meanwhile.
 */
#define LIMIT_WORKTABLE_ELEMENTS 4194304u
/* Limits the total size of the elements that one command sorts or combines. */
#define LIMIT_WORKTABLE_BYTES (256u * MIB)
/* Limits how deeply the arrays and objects of a JSON document nest. */
#define LIMIT_JSON_DEPTH 128u
/* Limits a path of a JSON command. */
#define LIMIT_JSON_PATH_BYTES (64u * KIB)
/* Limits how deeply the filters, parentheses and functions of a path nest. */
#define LIMIT_JSON_FILTER_DEPTH 16u
/* Limits the values that one path selects. */
#define LIMIT_JSON_MATCHES 4194304u
/* Limits the work of a JSON command, as passes over its document for each path. */
#define LIMIT_JSON_PASSES 64u
/* Is the work that a JSON command may do on top of those passes, in about nanoseconds. */
#define LIMIT_JSON_WORK_MIN 134217728u
/* Limits that work in all, however large the documents are. */
#define LIMIT_JSON_WORK_MAX 4000000000u
/* Limits a Bloom filter with all its parts. That is enough for 380 million items at 1 %. */
#define LIMIT_BLOOM_BYTES LIMIT_BITMAP_BYTES
/* Limits the parts of a Bloom filter. It gets a further one whenever it is full. */
#define LIMIT_BLOOM_PARTS 512u
/* Limits the bits that one command tests in a Bloom filter. */
#define LIMIT_BLOOM_PROBES 8388608u
/* Limits the indexes of a cluster. */
#define LIMIT_INDEXES 1024u
/* Limits the arguments of one FT.CREATE. */
#define LIMIT_INDEX_DEFINITION_BYTES (64u * KIB)
/* Limits the definitions of all indexes together. */
#define LIMIT_INDEXES_BYTES (4u * MIB)
/* Limits the prefixes of one index. */
#define LIMIT_INDEX_PREFIXES 64u
/* Limits the fields of one index. */
#define LIMIT_INDEX_FIELDS 1024u
/* Limits the TEXT fields of one index. */
#define LIMIT_INDEX_TEXT_FIELDS 64u
/* Limits the dimensions of a vector. */
#define LIMIT_VECTOR_DIMENSIONS 32768u
/*
 * Limits the words, stems, tags and numbers that an index takes from one document. A document with
 * more is stored, but left out of the index.
 */
#define LIMIT_EXTRACT_VALUES 262144u
/* Limits the size of what an index takes from one document. A larger one is left out of it. */
#define LIMIT_EXTRACT_BYTES (8u * MIB)
/* Limits the number of those values times the size of the key, which each posting repeats. */
#define LIMIT_POSTED_KEY_BYTES (32u * MIB)
/* Limits the arguments of FT.SEARCH. */
#define LIMIT_SEARCH_BYTES MIB
/* Limits the keys of an index that a transaction changes before it searches that index. */
#define LIMIT_SEARCH_PENDING_BYTES (16u * MIB)
/* Limits how deeply the clauses of a query nest. */
#define LIMIT_QUERY_DEPTH 128u
/* Limits the clauses of a query. A parameter counts once more for each 128 bytes, at each use. */
#define LIMIT_QUERY_CLAUSES 8192u
/* Limits the offset and the count of a search together. So it limits a KNN that is sorted anew. */
#define LIMIT_SEARCH_HITS 100000u
/* Limits the labels of a time series, with 8 bytes more for each. */
#define LIMIT_SERIES_LABELS_BYTES (64u * KIB)
/* Limits the rules that one time series is the source of. */
#define LIMIT_SERIES_RULES 32u
/* Limits the buckets that wait in a source for the destination of one rule. */
#define LIMIT_SERIES_QUEUED 1048576u
/* Limits the series that one TS.MADD names in one group. */
#define LIMIT_SERIES_MADD_KEYS 65536u
/* Limits the arguments of a query of time series. */
#define LIMIT_SERIES_QUERY_BYTES (128u * KIB)
/* Limits the values that the filters of such a query ask for. */
#define LIMIT_SERIES_FILTER_VALUES 4000u
/* Limits the samples in the reply to such a query. */
#define LIMIT_SERIES_REPLY_SAMPLES 1048576u
/* Limits the text of a score or another floating-point number. */
#define LIMIT_FLOAT_BYTES (5u * KIB - 1u)
/* Limits the total size of the strings that one BITOP reads. A key counts each time it is named. */
#define LIMIT_BITOP_BYTES (8u * LIMIT_VALUE_BYTES)
/*
 * Limits the pattern of KEYS, a scan or PSUBSCRIBE. In the worst case, every byte of every key is
 * compared with the whole pattern.
 */
#define LIMIT_PATTERN_BYTES 256u
/*
 * Limits the pairs of prefixes that one LCS compares. That is about 0.05 s of work. The formula is
 * that of Redis, which needs 4 bytes per pair and allocates at most the maximum value size.
 */
#define LIMIT_LCS_CELLS (LIMIT_VALUE_BYTES / 4u)
/*
 * Limits the keys of one command that count as recently used. The command itself works on all its
 * keys.
 *
 * Noting the uses cannot pause.
 */
#define LIMIT_USED_KEYS 65536u

/* ---- Connections ----------------------------------------------------------------------------- */

/* Limits `maxclients`, the clients' connections to a node. `ulimit -Hn` may allow fewer. */
#define LIMIT_CONNECTIONS 1000000u
/*
 * Is the default of `maxclients`. Further connections are refused. Above this value, a node's
 * limits on subscriptions, awaited keys and tracked keys grow in proportion to `maxclients`.
 */
#define LIMIT_DEFAULT_CONNECTIONS 10000u
/* Limits the name of a client. */
#define LIMIT_CLIENT_NAME_BYTES 256u
/* Limits the unanswered commands of a connection. Further commands wait. */
#define LIMIT_PIPELINE_COMMANDS 16384u
/* Limits the unsent output with which a connection still starts commands. Further commands wait. */
#define LIMIT_OUTPUT_PAUSE_BYTES (1u * MIB)
/*
 * Limits the buffered replies and invalidations of a connection. Beyond it the client gets an
 * error, and the connection is closed. It is twice the largest reply.
 */
#define LIMIT_OUTPUT_BYTES (128u * MIB)
/*
 * Limits the input that is read before it can be executed. More is read only from a client that is
 * not reading its replies (it may write everything first), or from one that is waiting (it may
 * disconnect meanwhile).
 */
#define LIMIT_INPUT_AHEAD_BYTES (1u * MIB)
/*
 * Limits `--buffer-memory`, the budget for the input, output and pending writes of all connections.
 * When the budget is used up, the connection that uses most is closed.
 *
 * The writes that accumulate during one sync must fit into the largest batch of the log.
 */
#define LIMIT_BUFFER_MEMORY_BYTES ((uint64_t)1024u * MIB)
/*
 * Limits the idle time before TCP keepalive checks whether a client is still there. The setting
 * `tcp-keepalive` changes it.
 */
#define LIMIT_SILENCE_S 300u
/* Limits DEBUG SLEEP. A longer sleep ends after this time. */
#define LIMIT_SLEEP_MS (10u * 60u * 1000u)
/* Limits the bound that CLIENT STALENESS accepts. */
#define LIMIT_STALENESS_MS (60u * 60u * 1000u)
/* Limits CLIENT PAUSE. A longer pause ends after this time. */
#define LIMIT_PAUSE_MS (24u * 60u * 60u * 1000u)

/* ---- Transactions ---------------------------------------------------------------------------- */

/* Limits the commands between MULTI and EXEC. */
#define LIMIT_MULTI_COMMANDS 1048576u
/* Limits the arguments of all commands of a transaction. */
#define LIMIT_MULTI_ARGUMENTS 8388608u
/* Limits the total size of a transaction's arguments. */
#define LIMIT_MULTI_BYTES (LIMIT_COMMAND_BYTES - MIB)
/* Limits the keys that a connection watches. Each EXEC sends all of them to their groups. */
#define LIMIT_WATCH_KEYS 32768u
/* Limits the total size of the keys that a connection watches. */
#define LIMIT_WATCH_BYTES (8u * MIB)
/*
 * Limits the data that a transaction writes in one group. Every replica applies it in one step. Of
 * a collection or a large string only the changed pages count, each once. A string without pages
 * counts in full each time it is written, even by APPEND.
 */
#define LIMIT_TRANSACTION_ROWS_BYTES (2u * LIMIT_VALUE_BYTES + MIB)
/* Limits a transaction's replies from one group. There is room for the largest value. */
#define LIMIT_TRANSACTION_REPLIES_BYTES (LIMIT_REPLY_VALUES_BYTES + MIB)
/*
 * Limits the keys that all KEYS, SCAN and RANDOMKEY commands of a transaction visit, outside
 * scripts. Every replica has to visit them in one step.
 */
#define LIMIT_MULTI_WALK_KEYS 10000u
/*
 * Limits the total size of the keys that KEYS, SCAN and RANDOMKEY visit in a transaction. Each key
 * counts as its length times (1 + the length of the pattern).
 */
#define LIMIT_MULTI_WALK_BYTES (32u * MIB)
/*
 * Limits the keys of an ordinary transaction. With more, it becomes a large transaction: it runs at
 * the client's node and goes to the groups in pieces, because one log entry with all of it would
 * stall every replica.
 */
#define LIMIT_DIRECT_KEYS 32768u
/*
 * Limits the changes, replies and locked keys that each group keeps for a transaction over several
 * groups until it commits. Beyond it the transaction starts over as a large one.
 *
 * They are one row, which must fit into a snapshot chunk.
 */
#define LIMIT_PREPARED_BYTES LIMIT_COMMAND_BYTES
/*
 * Limits the data that a transaction reads from one group, if it runs at the client's node. Beyond
 * it the transaction starts over as a large one.
 *
 * This is the reply of ROWS, which must fit into a message between nodes.
 */
#define LIMIT_FETCHED_ROWS_BYTES (LIMIT_COMMAND_BYTES + LIMIT_VALUE_BYTES / 2u)
/*
 * Limits the data that a transaction writes to one group, if it runs at the client's node. Beyond
 * it the transaction starts over as a large one.
 */
#define LIMIT_TRANSACTION_BYTES (LIMIT_COMMAND_BYTES - MIB)
/* Limits the keys that a large transaction reads one by one, without having listed them. */
#define LIMIT_LARGE_KEYS 2097152u
/* Limits the keys and values that a large transaction fetches. */
#define LIMIT_LARGE_FETCHED_BYTES ((uint64_t)1024u * MIB)
/*
 * Limits the keys and new values in the pieces of a large transaction. The replicas hold them in
 * memory.
 */
#define LIMIT_LARGE_PIECES_BYTES (256u * MIB)
/*
 * Limits what a group keeps for all its undecided transactions, unless there is only one. Every
 * replica has it in memory. A further transaction counts as a conflict, and its node tries again.
 *
 * Transactions may arrive faster than their outcomes.
 */
#define LIMIT_GROUP_PREPARED_BYTES (2u * LIMIT_COMMAND_BYTES)
/*
 * Limits what a group keeps for all its undecided transactions when it takes a large one. There is
 * room for the locks of that transaction as well.
 */
#define LIMIT_GROUP_PIECES_BYTES (3u * LIMIT_LARGE_PIECES_BYTES)

/* ---- Scripts and functions ------------------------------------------------------------------- */

/* Limits the text of a script or a library. It travels to the leader with every call. */
#define LIMIT_SCRIPT_BYTES (1u * MIB)
/* Limits the memory of Lua in one running script. */
#define LIMIT_SCRIPT_MEMORY_BYTES (256u * MIB)
/* Limits the memory of Lua in all scripts that run on a node. */
#define LIMIT_SCRIPTS_MEMORY_BYTES (2u * LIMIT_SCRIPT_MEMORY_BYTES)
/* Limits all libraries together. Each change stores all of them anew. */
#define LIMIT_LIBRARIES_BYTES (8u * MIB)
/* Limits the functions of all libraries. */
#define LIMIT_FUNCTIONS 16384u
/* Limits the texts that a node keeps of the scripts that came by EVAL. */
#define LIMIT_SCRIPT_TEXTS 500u
/* Limits the total size of the texts that a node keeps from EVAL. */
#define LIMIT_SCRIPT_TEXTS_BYTES (64u * MIB)
/* Limits the steps of one search or substitution with a Lua pattern. That is about a second. */
#define LIMIT_SCRIPT_PATTERN_STEPS 100000000u
/*
 * Is the number of further steps that a Lua pattern gets for each byte that it searches. So only
 * backtracking reaches the limit.
 */
#define LIMIT_SCRIPT_PATTERN_STEPS_PER_BYTE 256u
/* Limits the repeated items of a Lua pattern that a match can go back to. */
#define LIMIT_SCRIPT_PATTERN_CHOICES 1024u
/*
 * Limits the nesting of arrays in a script's reply. Maps and sets count for more, so that 2,665
 * maps reach it. As in Redis, an error stands for what lies deeper.
 */
#define LIMIT_SCRIPT_REPLY_LEVELS 7995u
/*
 * Limits the nesting of JSON in `cjson`. It holds whatever the script allows, because nesting takes
 * stack.
 */
#define LIMIT_SCRIPT_JSON_LEVELS 3000u
/*
 * Limits a string that a script converts to a number. A longer one is not a number, because parsing
 * it could not pause.
 */
#define LIMIT_SCRIPT_NUMERAL_BYTES (4u * KIB)

/* ---- Named locks ----------------------------------------------------------------------------- */

/* Limits the name of a lock. */
#define LIMIT_LOCK_NAME_BYTES (4u * KIB)
/* Limits the name of an owner or of a session. */
#define LIMIT_LOCK_OWNER_BYTES (1u * KIB)
/* Limits the `DATA` of a lock. */
#define LIMIT_LOCK_DATA_BYTES (64u * KIB)
/* Limits a `TTL`, a `DELAY` and a `WAIT`. */
#define LIMIT_LEASE_MS (7u * 24u * 60u * 60u * 1000u)
/* Limits the names in one LOCK.ACQUIREALL. */
#define LIMIT_LOCKS_AT_ONCE 256u
/*
 * Limits the holders and waiters of one lock, and its `PERMITS`. A single command may grant them
 * all.
 */
#define LIMIT_LOCK_CLAIMS 16384u
/* Limits the locks of one session in one group. A single command may end them all. */
#define LIMIT_SESSION_CLAIMS 16384u
/* Limits the holders, waiters and sessions of one group. Every replica keeps them in memory. */
#define LIMIT_GROUP_LEASES 262144u
/* Limits the total size of the names, owners and data of one group's locks. */
#define LIMIT_GROUP_LOCK_BYTES (32u * MIB)

/* ---- Streams and blocking commands ----------------------------------------------------------- */

/*
 * Limits an entry of a stream, with about 17 bytes of framing for each field and value. So a reply
 * always has room for one entry.
 */
#define LIMIT_STREAM_ENTRY_BYTES LIMIT_VALUE_BYTES
/* Limits the name of a consumer group or a consumer. */
#define LIMIT_STREAM_NAME_BYTES 4096u
/* Limits the streams of one XREAD or XREADGROUP. */
#define LIMIT_STREAMS_READ 16384u
/*
 * Limits the entries of one XREADGROUP or XAUTOCLAIM. Further entries are left for the next call,
 * as if `COUNT` said so.
 */
#define LIMIT_STREAM_DELIVERIES 131072u
/* Limits the keys that the clients of one node wait for. */
#define LIMIT_WAIT_KEYS 131072u
/*
 * Limits the total size of the keys that the clients of one node wait for. Each counts 2 bytes more
 * than it has. A stream counts 23 more, or 7 and the name of the consumer group.
 */
#define LIMIT_WAIT_KEYS_BYTES (16u * MIB)

/* ---- Publishing and subscribing -------------------------------------------------------------- */

/* Limits the name of a channel. */
#define LIMIT_CHANNEL_BYTES LIMIT_KEY_BYTES
/* Limits a published message, and also all messages of one script together. */
#define LIMIT_MESSAGE_BYTES (16u * MIB)
/* Limits the messages that one script publishes. */
#define LIMIT_SCRIPT_MESSAGES 65536u
/*
 * Limits the output that a subscriber leaves unread. Beyond it the connection is closed, as in
 * Redis. The setting `client-output-buffer-limit` changes it.
 */
#define LIMIT_SUBSCRIBER_BYTES (32u * MIB)
/* Limits the subscriptions of one node's clients. Every node keeps their names. */
#define LIMIT_SUBSCRIPTIONS 131072u
/* Limits the total size of the names that one node's clients subscribe to. */
#define LIMIT_SUBSCRIPTIONS_BYTES (32u * MIB)
/* Limits the names in one SUBSCRIBE. That command cannot pause. */
#define LIMIT_SUBSCRIBE_NAMES 16384u
/* Limits the steps of matching one message with all patterns. They take some milliseconds. */
#define LIMIT_MATCH_STEPS 4000000u
/*
 * Limits the steps after which a transaction publishes no more. A delivery counts as 16 steps, and
 * all messages of a transaction are delivered without a pause.
 */
#define LIMIT_PUBLISH_STEPS 16000000u

/* ---- Key events and client-side caching ------------------------------------------------------ */

/*
 * Limits the changes of keys that wait for listeners in one place: in a transaction, in a group or
 * on a node. Each counts with its key and 22 bytes. Beyond it the listeners have a gap. For changed
 * paths and ACLs of znodes, the node closes its ZooKeeper connections that have watches.
 */
#define LIMIT_CHANGES_BYTES (16u * MIB)
/*
 * Limits the keys that the clients of one node track. A key counts once for each client, and
 * `tracking-table-max-keys` may set a lower limit. Beyond it the oldest key is invalidated.
 */
#define LIMIT_TRACKED_KEYS 262144u
/*
 * Limits the total size of the keys that the clients of one node track. Beyond it the oldest key is
 * invalidated. It also limits the keys that were read and wait to be tracked, each with 24 bytes
 * more; beyond that, a null invalidates the client's whole cache.
 */
#define LIMIT_TRACKED_KEYS_BYTES (32u * MIB)
/*
 * Limits the tracked keys of one command or transaction. Beyond it a null invalidates the client's
 * whole cache.
 */
#define LIMIT_TRACKED_READ_KEYS 8192u
/*
 * Limits the total size of the tracked keys of one command or transaction. Beyond it a null
 * invalidates the client's whole cache.
 */
#define LIMIT_TRACKED_READ_BYTES (4u * MIB)
/*
 * Limits the invalidations that wait behind a client's reads. Beyond it a null invalidates the
 * client's whole cache.
 */
#define LIMIT_HELD_INVALIDATIONS_BYTES (128u * KIB)
/* Limits a prefix of CLIENT TRACKING with `BCAST`. */
#define LIMIT_PREFIX_BYTES 1024u
/* Limits the prefixes of one client. */
#define LIMIT_CLIENT_PREFIXES 256u
/* Limits the prefixes of all clients of a node. Each changed key is compared with all of them. */
#define LIMIT_PREFIXES 16384u
/* Limits the changes in one reply of CHANGES.READ, whatever its `COUNT`. */
#define LIMIT_FEED_CHANGES 10000u
/* Limits the size of a reply of CHANGES.READ, without its last change. The next has the rest. */
#define LIMIT_FEED_REPLY_BYTES (4u * MIB)
/* Limits the prefix of CHANGES.READ. */
#define LIMIT_FEED_PREFIX_BYTES 1024u
/*
 * Limits the changes that a transaction or a single script overwrites again. Each counts with
 * its key, its value and 15 bytes. Beyond it the history has only the last change of each key.
 */
#define LIMIT_INTERIM_BYTES (4u * MIB)

/* ---- The history of changes ------------------------------------------------------------------ */

/* Limits `history-time`. */
#define LIMIT_HISTORY_MS 2592000000u
/* Limits `history-value-bytes`. A longer string may have pages, whose contents no history keeps. */
#define LIMIT_HISTORY_VALUE_BYTES (16u * KIB)

/* ---- ZooKeeper ------------------------------------------------------------------------------- */

/*
 * Limits a request of a ZooKeeper client, and with it a znode's data. Beyond it the connection is
 * closed, as in ZooKeeper. `--zookeeper-max-buffer` changes it.
 *
 * Builds below LEVEL_LARGE_ZNODES take no more data from a log.
 */
#define LIMIT_ZNODE_REQUEST_BYTES (MIB - 1u)
/* Limits `--zookeeper-max-buffer`. */
#define LIMIT_ZOOKEEPER_BUFFER_BYTES LIMIT_VALUE_BYTES
/*
 * Limits the operations of a `multi`, and the paths of a `setWatches`. Beyond it the client gets
 * `BadArguments`. Every replica stores the changes of a `multi` in one step.
 */
#define LIMIT_ZNODE_PARTS 262144u
/*
 * Limits the reply to a read, such as a list of children. Beyond it the client gets
 * `MarshallingError`.
 */
#define LIMIT_ZNODE_REPLY_BYTES (LIMIT_ZOOKEEPER_BUFFER_BYTES + KIB)
/* Limits a path. Beyond it the client gets `BadArguments`. */
#define LIMIT_ZNODE_PATH_BYTES (4u * KIB)
/*
 * Limits the names in a path. Beyond it the client gets `BadArguments`. A new znode is counted in
 * each of its ancestors.
 */
#define LIMIT_ZNODE_DEPTH 256u
/*
 * Limits the entries of an ACL. Beyond it the client gets `InvalidACL`. Each request compares them
 * with the identities of its connection.
 */
#define LIMIT_ZNODE_ACL_ENTRIES 256u
/* Limits the size of an ACL. Beyond it the client gets `InvalidACL`. */
#define LIMIT_ZNODE_ACL_BYTES (16u * KIB)
/* Limits the identities of a connection. Beyond it the client gets `AuthFailed`. */
#define LIMIT_ZNODE_AUTH_IDS 32u
/* Limits the total size of a connection's identities. Beyond it the client gets `AuthFailed`. */
#define LIMIT_ZNODE_AUTH_IDS_BYTES (4u * KIB)
/*
 * Limits what one `multi` reads or writes, including old data and ancestors. Beyond it the client
 * gets `BadArguments`. It also limits each step of a session's end, since all of that is held in
 * memory.
 */
#define LIMIT_ZNODE_WRITE_BYTES (64u * MIB)
/*
 * Limits what a `multi` of more than 1 MiB reads or writes. Up to here, that may be 64 times its
 * own size.
 */
#define LIMIT_ZNODE_LARGE_WRITE_BYTES (512u * MIB)
/*
 * Limits the ephemeral znodes that a session's end deletes in one step. The rest follows under
 * further zxids.
 */
#define LIMIT_ZNODES_AT_ONCE 16384u
/* Limits the paths that one connection watches. Beyond it the client gets `BadArguments`. */
#define LIMIT_WATCHED_PATHS 262144u
/*
 * Limits the events that wait for a connection's earlier replies. Beyond it the connection is
 * closed.
 */
#define LIMIT_HELD_EVENTS_BYTES (16u * MIB)
/*
 * Limits the waiting changes of znodes and their events, if `--zookeeper-max-buffer` is raised.
 * Up to here, they may take 8 times that size.
 */
#define LIMIT_ZNODE_EVENTS_BYTES (128u * MIB)
/*
 * Limits the sessions of ZooKeeper clients. The other half of their group's leases is left to named
 * locks.
 */
#define LIMIT_ZOOKEEPER_SESSIONS (LIMIT_GROUP_LEASES / 2u)
/* Is the shortest timeout that a session gets. `--zookeeper-min-session-timeout` changes it. */
#define LIMIT_ZOOKEEPER_TIMEOUT_MIN_MS 4000u
/* Is the longest timeout that a session gets. `--zookeeper-max-session-timeout` changes it. */
#define LIMIT_ZOOKEEPER_TIMEOUT_MAX_MS 40000u
/* Limits the time for a client's handshake and login. Then the connection is closed. */
#define LIMIT_ZOOKEEPER_LOGIN_MS 10000u
/* Limits the time that a connection's first requests wait for a login behind them. */
#define LIMIT_ZOOKEEPER_LATE_LOGIN_MS 1000u
/* Limits the size of the first requests that wait for a login behind them. */
#define LIMIT_ZOOKEEPER_LATE_LOGIN_BYTES (2u * MIB)
/* Limits a node's new sessions in a minute that no login follows. Each of them takes a lease. */
#define LIMIT_ZOOKEEPER_STRANGERS 16384u
/* Limits the list of paths in the answer to `wchc`, `wchp` or `dump`. */
#define LIMIT_ZOOKEEPER_LISTING_BYTES (8u * MIB)

/* ---- Users ----------------------------------------------------------------------------------- */

/* Limits the users of a cluster. */
#define LIMIT_USERS 4096u
/* Limits all users together, as they are stored. */
#define LIMIT_USERS_BYTES (2u * MIB)
/* Limits the name of a user. */
#define LIMIT_USER_NAME_BYTES 256u
/* Limits the passwords of one user. */
#define LIMIT_USER_PASSWORDS 16u
/* Limits the wrong passwords that an address may try for a user before it is slowed down. */
#define LIMIT_GUESSES_AT_ONCE 10u
/* Limits how long a password waits for its turn. One that would wait longer is not checked. */
#define LIMIT_GUESS_WAIT_MS 4000u
/* Limits the connections of a node that wait because of wrong passwords. */
#define LIMIT_GUESSES_WAITING 256u
/* Limits the pairs of an address and a user whose recent passwords a node remembers. */
#define LIMIT_PASSWORD_SENDERS 4096u
/* Limits `requirepass`, and any password from the command line, a file or the environment. */
#define LIMIT_PASSWORD_BYTES 512u
/* Limits the rules of one user. */
#define LIMIT_RIGHTS_BYTES (16u * KIB)
/* Limits the rules of one ACL SETUSER, and with that the password that AUTH takes. */
#define LIMIT_RULES_BYTES (32u * KIB)
/* Limits the steps of matching one command with a user's patterns. A step takes about 2 ns. */
#define LIMIT_RIGHTS_STEPS 32000000u
/* Limits a command of a client that has yet to log in. */
#define LIMIT_STRANGER_BYTES (64u * KIB)
/* Limits `acllog-max-len`, the length of ACL LOG. */
#define LIMIT_DENIALS 16384u

/* ---- TLS and HTTP ---------------------------------------------------------------------------- */

/* Limits the clients that are in their TLS handshake at once. Others wait their turn. */
#define LIMIT_TLS_HANDSHAKES 1024u
/* Limits the time of a TLS handshake. */
#define LIMIT_TLS_HANDSHAKE_MS 10000u
/* Limits what the other side sends in a handshake, most of which is its chain of certificates. */
#define LIMIT_TLS_HANDSHAKE_BYTES (128u * KIB)
/* Limits a file of certificates or keys, and also all files in a directory of authorities. */
#define LIMIT_TLS_FILE_BYTES (4u * MIB)
/*
 * Limits the connections to the HTTP port. A further one replaces the one that has waited longest.
 */
#define LIMIT_HTTP_CONNECTIONS 128u
/*
 * Limits the request line and the headers of an HTTP request. Beyond it the status is 431. A
 * request has no body.
 */
#define LIMIT_HTTP_REQUEST_BYTES (16u * KIB)
/* Limits the time in which an HTTP request must arrive, from its first byte on. */
#define LIMIT_HTTP_REQUEST_MS 10000u
/*
 * Limits the time that an HTTP connection has to read a response and ask again. It outlasts a
 * minute between scrapes.
 */
#define LIMIT_HTTP_IDLE_MS 75000u

/* ---- Inspecting a cluster -------------------------------------------------------------------- */

/*
 * Limits the output that a client leaves unread after MONITOR. Beyond it the connection is closed.
 */
#define LIMIT_MONITOR_BYTES (16u * MIB)
/* Limits an argument as MONITOR shows it. A longer one is shortened. */
#define LIMIT_MONITOR_ARGUMENT_BYTES (64u * KIB)
/* Limits a command as MONITOR shows it. The remaining arguments are left out. */
#define LIMIT_MONITOR_LINE_BYTES (256u * KIB)
/*
 * Limits the calls that MONITOR shows of one transaction's scripts. Further calls are only counted.
 */
#define LIMIT_MONITOR_SCRIPT_BYTES (1u * MIB)
/* Limits the commands that SLOWLOG keeps on a node. */
#define LIMIT_SLOWLOG_ENTRIES 4096u
/* Limits the commands that DOUGONG SLOWLOG lists. */
#define LIMIT_CLUSTER_SLOWLOG_ENTRIES 32u
/* Limits the keys that each node contributes to HOTKEYS. */
#define LIMIT_HOT_KEYS 32u
/* Limits a key as HOTKEYS shows it. A longer one is shortened. */
#define LIMIT_HOT_KEY_BYTES 256u
/* Limits the log lines that DOUGONG EVENTS keeps. */
#define LIMIT_EVENTS 128u
/* Limits a log line as DOUGONG EVENTS keeps it. A longer one is shortened. */
#define LIMIT_EVENT_BYTES 256u

/* ---- Nodes and clusters ---------------------------------------------------------------------- */

/* Limits the nodes that a cluster has at one time. */
#define LIMIT_NODES 256u
/* Limits the founders, which are the nodes in `--cluster`. */
#define LIMIT_FOUNDERS 16u
/* Limits the nodes of one server, which `--nodes` asks for. */
#define LIMIT_SIBLINGS 32u
/* Limits the weight of a node. */
#define LIMIT_WEIGHT 1000u
/* Limits the groups of data. Group 0, which holds the cluster's metadata, does not count. */
#define LIMIT_GROUPS 1024u
/* Limits the addresses on which a node listens for clients. Redis has the same limit. */
#define LIMIT_LISTEN_ADDRESSES 16u
/* Limits the dumps that a node writes at once for `redis-cli --rdb`. A small node writes one. */
#define LIMIT_DUMPS 4u
/* Limits the path of a Unix socket. Linux has no room for more. */
#define LIMIT_SOCKET_PATH_BYTES 107u
/* Limits the host names that a node looks up at once. */
#define LIMIT_LOOKUPS 320u
/* Limits the addresses of one host name that a node uses. */
#define LIMIT_NAME_ADDRESSES 16u
/*
 * Limits the time that a connection waits for the look-up of a name. The next attempt goes on
 * waiting for the same look-up.
 */
#define LIMIT_LOOKUP_MS 15000u
/*
 * Limits the names in `--sentinel-masters`. A node remembers as many other names that clients have
 * asked for.
 */
#define LIMIT_MASTER_NAMES 16u
/* Limits the name of a master in Sentinel mode. */
#define LIMIT_MASTER_NAME_BYTES 255u
/* Limits a command on the Sentinel port. */
#define LIMIT_SENTINEL_COMMAND_BYTES (4u * KIB)
/* Limits the subscriptions of a connection to the Sentinel port. */
#define LIMIT_SENTINEL_SUBSCRIPTIONS 64u
/* Limits a channel or a pattern on the Sentinel port. */
#define LIMIT_SENTINEL_CHANNEL_BYTES 128u
/* Limits the buffers of the Sentinel port. Beyond it, connections with large ones are closed. */
#define LIMIT_SENTINEL_BUFFER_BYTES (16u * MIB)
/* Limits the files of a configuration, counting each `include`. */
#define LIMIT_CONFIG_FILES 16u
/* Limits each file of a configuration. */
#define LIMIT_CONFIG_FILE_BYTES (1u * MIB)
/*
 * Limits the wrong lines of a configuration that are reported. Reading ends there, as it is
 * probably some other file.
 */
#define LIMIT_CONFIG_ERRORS 50u
/*
 * Limits the commands that are gathered in one log entry, unless a single one is larger. Further
 * commands go into the next entry.
 *
 * This much can be sent in one append message and logged in one piece (see
 * src/replication/consensus).
 */
#define LIMIT_ENTRY_BYTES (256u * KIB)
/*
 * Limits the data that the gathered commands of one log entry write. Further commands go into the
 * next entry.
 *
 * A short command can produce a long string, and all rows of an entry are in memory at once. A
 * command that is alone in its entry may exceed the limit, but only with its one row.
 */
#define LIMIT_ENTRY_ROWS_BYTES LIMIT_VALUE_BYTES

#endif
