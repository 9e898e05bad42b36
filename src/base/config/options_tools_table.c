/* The options of the verbs that ask a cluster, or move its data. */
#include "base/config/options_table.h"
#include "base/limits.h"

/* clang-format off */
/* All verbs that talk to a node have these rows. */
#define CONNECT_OPTIONS(options)                                                                   \
    {"--connect", "HOST:PORT", OPTION_TEXT, offsetof(struct options, access.connect),              \
     .fallback = "127.0.0.1:7379",                                                                 \
     .help = "the node to ask, by its address for clients or by a URL such as\n"                   \
             "rediss://USER:PASSWORD@HOST:PORT. Up to 16, separated by commas, are tried in\n"     \
             "turn. A Unix socket is unix://PATH."},                                               \
    {"--tls", NULL, OPTION_FLAG, offsetof(struct options, access.is_tls),                          \
     .help = "use TLS. The node's certificate must be for the host of --connect."},                \
    {"--cacert", "FILE", OPTION_TLS, offsetof(struct options, access.tls),                         \
     .setting = TLS_CA_CERT_FILE,                                                                  \
     .help = "the authority of the node's certificate. Default: those of the system."},            \
    {"--crl", "FILE", OPTION_TLS, offsetof(struct options, access.tls), .setting = TLS_CRL_FILE,   \
     .help = "the certificates that the authority of --cacert has revoked."},                      \
    {"--cert", "FILE", OPTION_TLS, offsetof(struct options, access.tls),                           \
     .setting = TLS_CLIENT_CERT_FILE,                                                              \
     .help = "a client's certificate."},                                                           \
    {"--key", "FILE", OPTION_TLS, offsetof(struct options, access.tls),                            \
     .setting = TLS_CLIENT_KEY_FILE,                                                               \
     .help = "the key of --cert."},                                                                \
    {"--user", "NAME", OPTION_TEXT, offsetof(struct options, access.user),                         \
     .help = "the user, if not `default`."},                                                       \
    {"--pass", "PASSWORD", OPTION_SECRET, offsetof(struct options, access.pass),                   \
     .help = "the password. Default: the environment variable DOUGONG_AUTH."},                     \
    {"--pass-file", "FILE", OPTION_TEXT, offsetof(struct options, access.pass_file),               \
     .help = "read the password from the first line of a file."}

/* The verbs that talk to a second server have these. */
#define SOURCE_TLS_OPTIONS(options)                                                                \
    {"--source-tls", NULL, OPTION_FLAG, offsetof(struct options, source.is_tls),                   \
     .help = "use TLS with the source."},                                                          \
    {"--source-cacert", "FILE", OPTION_TLS, offsetof(struct options, source.tls),                  \
     .setting = TLS_CA_CERT_FILE,                                                                  \
     .help = "the authority of the source's certificate. Default: those of the system."},          \
    {"--source-cert", "FILE", OPTION_TLS, offsetof(struct options, source.tls),                    \
     .setting = TLS_CLIENT_CERT_FILE,                                                              \
     .help = "a client's certificate for the source."},                                            \
    {"--source-key", "FILE", OPTION_TLS, offsetof(struct options, source.tls),                     \
     .setting = TLS_CLIENT_KEY_FILE,                                                               \
     .help = "the key of --source-cert."}

static const char force_help[] = "go on even if too few copies are left, such as two of three.";
static const char no_wait_help[] = "return as soon as the cluster has taken the order.";

const struct option options_drain_table[] = {
    CONNECT_OPTIONS(options_order),
    {"--force", NULL, OPTION_FLAG, offsetof(struct options_order, is_forced),
     .help = force_help},
    {"--undo", NULL, OPTION_FLAG, offsetof(struct options_order, is_undone),
     .help = "let the node hold copies and lead again."},
    {"--no-wait", NULL, OPTION_FLAG, offsetof(struct options_order, is_detached),
     .help = no_wait_help},
    {.name = NULL},
};

const struct option options_remove_table[] = {
    CONNECT_OPTIONS(options_order),
    {"--force", NULL, OPTION_FLAG, offsetof(struct options_order, is_forced),
     .help = force_help},
    {"--no-wait", NULL, OPTION_FLAG, offsetof(struct options_order, is_detached),
     .help = no_wait_help},
    {.name = NULL},
};

const struct option options_prefer_table[] = {
    CONNECT_OPTIONS(options_order),
    {"--undo", NULL, OPTION_FLAG, offsetof(struct options_order, is_undone),
     .help = "prefer no zone, so that distances alone decide."},
    {.name = NULL},
};

const struct option options_verify_table[] = {
    CONNECT_OPTIONS(options_order),
    {.name = NULL},
};

const struct option options_order_table[] = {
    CONNECT_OPTIONS(options_order),
    {"--no-wait", NULL, OPTION_FLAG, offsetof(struct options_order, is_detached),
     .help = no_wait_help},
    {.name = NULL},
};

const struct option options_ring_table[] = {
    CONNECT_OPTIONS(options_ring),
    {"--add", "HOST:PORT", OPTION_TEXT, offsetof(struct options_ring, add),
     .help = "list what would move if a node joined there."},
    {"--zone", "NAME", OPTION_TEXT, offsetof(struct options_ring, zone),
     .help = "the zone of the node of --add."},
    {"--host", "NAME", OPTION_TEXT, offsetof(struct options_ring, host),
     .help = "the machine of the node of --add. Default: the host of --add."},
    {"--weight", "W", OPTION_NUMBER, offsetof(struct options_ring, weight),
     .min = 1, .max = LIMIT_WEIGHT, .fallback = "1",
     .help = "the weight of the node of --add"},
    {"--remove", "NODE", OPTION_TEXT, offsetof(struct options_ring, remove),
     .help = "list what would move if this node were removed."},
    {"--svg", "FILE", OPTION_TEXT, offsetof(struct options_ring, svg),
     .help = "also draw the ring, as it is or as it would be."},
    {"--json", NULL, OPTION_FLAG, offsetof(struct options_ring, is_json),
     .help = "print one JSON array instead of a table."},
    {.name = NULL},
};

const struct option options_query_table[] = {
    CONNECT_OPTIONS(options_query),
    {"--json", NULL, OPTION_FLAG, offsetof(struct options_query, is_json),
     .help = "print one JSON array or object instead of a table. Bytes that are not UTF-8 are\n"
             "written \\u00XX."},
    {"--watch", NULL, OPTION_FLAG, offsetof(struct options_query, is_watching),
     .help = "ask again every second, until Ctrl-C."},
    {.name = NULL},
};

const struct option options_lock_table[] = {
    {"--ttl", "TIME", OPTION_DURATION, offsetof(struct options_lock, ttl_ms),
     .min = OPTIONS_LOCK_TTL_MS_MIN, .max = LIMIT_LEASE_MS, .fallback = "30s", .blocks = true,
     .help = "the length of the lease, which is renewed while the command runs. Others wait\n"
             "this long for a holder that has died"},
    {"--wait", "TIME", OPTION_DURATION, offsetof(struct options_lock, wait_ms),
     .max = LIMIT_LEASE_MS,
     .help = "how long to wait for the lock; 0 for not at all. Default: for ever."},
    {"--shared", NULL, OPTION_FLAG, offsetof(struct options_lock, is_shared),
     .help = "hold the lock together with others that give this option."},
    CONNECT_OPTIONS(options_lock),
    {.name = NULL},
};

static const char encrypt_help[] =
    "encrypts and authenticates the backup with the secret in this file.";
static const char decrypt_help[] = "the secret with which the backups were encrypted.";

const struct option options_backup_table[] = {
    {"--since", "FILE", OPTION_TEXT, offsetof(struct options_backup, since),
     .help = "leave out the values that have not changed since this earlier backup."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_backup, key_file),
     .help = encrypt_help},
    {"--partial", NULL, OPTION_FLAG, offsetof(struct options_backup, may_be_partial),
     .help = "leave out the groups that have lost their majority, instead of failing. FILE must\n"
             "not exist yet."},
    {"--verify", NULL, OPTION_FLAG, offsetof(struct options_backup, verifies),
     .help = "check existing backups or a directory of --follow instead, without a cluster."},
    {"--follow", NULL, OPTION_FLAG, offsetof(struct options_backup, follows),
     .help = "take FILE as a directory, and write full backups and deltas to it until stopped.\n"
             "The cluster needs a history-time."},
    {"--every", "TIME", OPTION_DURATION, offsetof(struct options_backup, every_ms),
     .min = 10, .max = 24u * 3600000u, .fallback = "10s",
     .help = "with --follow: the time between two deltas"},
    {"--full-every", "TIME", OPTION_DURATION, offsetof(struct options_backup, full_every_ms),
     .min = 10, .max = 31u * 24u * 3600000u, .fallback = "1d",
     .help = "with --follow: the time between two full backups"},
    {"--keep", "TIME", OPTION_TEXT, offsetof(struct options_backup, keep), .fallback = "14d",
     .help = "with --follow: remove the files that no moment of this last period needs"},
    {"--keep-free", "SIZE", OPTION_BYTES, offsetof(struct options_backup, keep_free),
     .may_be_zero = true,
     .help = "with --follow: the space to leave free on the directory's disk; 0 suits a disk\n"
             "without a node. Default: 2.5 times the reserve of a node there."},
    CONNECT_OPTIONS(options_backup),
    {.name = NULL},
};

const struct option options_restore_table[] = {
    {"--until", "WHEN", OPTION_TEXT, offsetof(struct options_restore, until),
     .help = "restore the last moment of DIR up to this time, which needs its zone:\n"
             "2027-01-05T14:02:00Z or '2027-01-05 15:02 +01:00'. Default: the latest."},
    {"--list", NULL, OPTION_FLAG, offsetof(struct options_restore, lists),
     .help = "only check and print the moments of DIR, or with --until that one."},
    {"--follow", NULL, OPTION_FLAG, offsetof(struct options_restore, follows),
     .help = "keep the cluster at the latest moment of DIR, as a standby that serves reads."},
    {"--promote", NULL, OPTION_FLAG, offsetof(struct options_restore, promotes),
     .help = "open a standby for writes, after the remaining files of DIR if that is given."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_restore, key_file),
     .help = decrypt_help},
    {"--token-floor", "N", OPTION_COUNTER, offsetof(struct options_restore, token_floor),
     .help = "all new fencing tokens and versions are above this number. It is needed only if\n"
             "the old cluster's clocks were ahead of the new one's."},
    {"--lock-delay", "TIME", OPTION_DURATION, offsetof(struct options_restore, lock_delay_ms),
     .max = LIMIT_LEASE_MS, .fallback = "30s", .blocks = true,
     .help = "how long no named lock is granted and no ZooKeeper session begins afterwards,\n"
             "so that the leases of the old cluster can lapse. Without FILE it shortens the delay\n"
             "that is in force, and 0 lifts it"},
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_restore, accepts_loss),
     .help = "go on even if a rescued or partial backup lacks some slots, if --promote cannot\n"
             "apply all files or has no last delta, if --follow finds that the source has lost\n"
             "writes, if --abort would empty a standby, or --follow --flush a cluster that was\n"
             "promoted or restored."},
    {"--flush", NULL, OPTION_FLAG, offsetof(struct options_restore, flushes),
     .help = "first delete all keys, indexes, functions, marks, named locks and znodes, as\n"
             "after a rehearsal. The backup's users replace the cluster's."},
    {"--keep-settings", NULL, OPTION_FLAG, offsetof(struct options_restore, keeps_settings),
     .help = "leave the cluster its own settings, such as maxmemory, instead of the backup's."},
    {"--fill-slots", "RANGES", OPTION_TEXT, offsetof(struct options_restore, fill_slots),
     .help = "after `dougong recover`: restore the newer of two backups, and add the keys that\n"
             "the older one or DIR has in these slots, such as 0-4095,12288-16383."},
    {"--catalog-from", "FILE", OPTION_TEXT, offsetof(struct options_restore, catalog_from),
     .help = "which of the files gives the users, functions and scripts. Default: the one\n"
             "with their newest state."},
    {"--abort", NULL, OPTION_FLAG, offsetof(struct options_restore, aborts),
     .help = "give up an unfinished restore or import, and delete what it wrote. No FILE."},
    {"--open", NULL, OPTION_FLAG, offsetof(struct options_restore, opens),
     .help = "open a cluster that was started with --await-restore, and leave it empty. No FILE."},
    CONNECT_OPTIONS(options_restore),
    {.name = NULL},
};

const struct option options_switchover_table[] = {
    {"--source", "HOST:PORT", OPTION_TEXT, offsetof(struct options_switchover, source.connect),
     .help = "the cluster that takes writes now, in the forms of --connect. Required."},
    {"--abort", NULL, OPTION_FLAG, offsetof(struct options_switchover, aborts),
     .help = "give up an interrupted switch-over, and let the source take writes again."},
    {"--lock-delay", "TIME", OPTION_DURATION, offsetof(struct options_switchover, lock_delay_ms),
     .max = LIMIT_LEASE_MS, .blocks = true,
     .help = "how long the former standby grants no named lock and begins no ZooKeeper session.\n"
             "Default: the longest lease that the source has ended."},
    {"--keep-settings", NULL, OPTION_FLAG, offsetof(struct options_switchover, keeps_settings),
     .help = "leave the standby its own settings, such as maxmemory, instead of the source's."},
    SOURCE_TLS_OPTIONS(options_switchover),
    {"--source-user", "NAME", OPTION_TEXT, offsetof(struct options_switchover, source.user),
     .help = "the user at the source. Without a login of its own, it gets the standby's."},
    {"--source-pass-file", "FILE", OPTION_TEXT,
     offsetof(struct options_switchover, source.pass_file),
     .help = "read the password of the source from the first line of a file. Default: the\n"
             "environment variable DOUGONG_SOURCE_AUTH."},
    CONNECT_OPTIONS(options_switchover),
    {.name = NULL},
};

const struct option options_recover_table[] = {
    CONNECT_OPTIONS(options_recover),
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_recover, accepts_loss),
     .help = "give up the nodes for good, with the writes that only they had. Without it, the\n"
             "tool only says what may be lost."},
    {"--lock-delay", "TIME", OPTION_DURATION, offsetof(struct options_recover, lock_delay_ms),
     .max = LIMIT_LEASE_MS, .fallback = "30s", .blocks = true,
     .help = "for how long the repaired groups grant no named lock and begin no\n"
             "ZooKeeper session, so that leases which only the lost nodes knew can lapse"},
    {"--token-floor", "N", OPTION_COUNTER, offsetof(struct options_recover, token_floor),
     .help = "all new tokens of the repaired groups are above this number. It is needed only if\n"
             "the clocks of the lost nodes were ahead of the survivors'."},
    {.name = NULL},
};

const struct option options_rescue_table[] = {
    {"--data", "DIR", OPTION_PATHS, offsetof(struct options_rescue, data),
     .help = "the directory of a stopped node, or a copy of it. Repeat it for each survivor.\n"
             "It stands for its siblings too, unless one of them is named. Required."},
    {"--data-key-file", "FILE", OPTION_PATHS, offsetof(struct options_rescue, data_key_files),
     .help = "the key of encrypted directories. If they have several, repeat it in any order."},
    {"--data-key-command", "COMMAND", OPTION_PATHS,
     offsetof(struct options_rescue, data_key_commands),
     .help = "a shell command that prints such a key. It may be repeated too."},
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_rescue, accepts_loss),
     .help = "accept that writes which only the lost nodes had are missing. Required."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_rescue, key_file),
     .help = encrypt_help},
    {"--work-dir", "DIR", OPTION_TEXT, offsetof(struct options_rescue, work_dir),
     .help = "where temporary files go. Default: beside FILE, or for a pipe in $TMPDIR or\n"
             "/var/tmp."},
    {.name = NULL},
};

const struct option options_import_table[] = {
    {"--skip", NULL, OPTION_FLAG, offsetof(struct options_import, skips),
     .help = "leave out what cannot be stored, instead of stopping."},
    {"--flush", NULL, OPTION_FLAG, offsetof(struct options_import, flushes),
     .help = "first delete all keys, indexes, functions, marks and named locks, as after a\n"
             "rehearsal. With --zookeeper, delete its znodes instead, or those of the subtree."},
    {"--follow", "HOST:PORT", OPTION_TEXT, offsetof(struct options_import, follow),
     .help = "instead of reading files, follow this running Redis as a replica. A URL such as\n"
             "rediss://USER:PASSWORD@HOST:PORT works too."},
    {"--switch", NULL, OPTION_FLAG, offsetof(struct options_import, switches),
     .help = "with --follow: pause the source's writes, take the last of them, and open the\n"
             "cluster."},
    {"--accept-loss", NULL, OPTION_FLAG, offsetof(struct options_import, accepts_loss),
     .help = "with --switch: if the source is dead or has lost its data, open the copy as it is."},
    {"--replace", NULL, OPTION_FLAG, offsetof(struct options_import, replaces),
     .help = "let a source that has restarted, or another one, overwrite the copy once, even if\n"
             "it is empty."},
    {"--zookeeper", "HOST:PORT", OPTION_TEXT, offsetof(struct options_import, zookeeper),
     .help = "instead of reading files, copy the tree of this ZooKeeper, whose clients must be\n"
             "stopped. Several servers may be listed with commas. The cluster may have keys, but\n"
             "no znodes. With a path, as in zk1:2181,zk2:2181/kafka, only that subtree is\n"
             "copied, and the rest of both trees may be in use."},
    SOURCE_TLS_OPTIONS(options_import),
    {"--source-user", "NAME", OPTION_TEXT, offsetof(struct options_import, source.user),
     .help = "the user at the source, if not `default`. For ZooKeeper, that of a digest."},
    {"--source-sasl", NULL, OPTION_FLAG, offsetof(struct options_import, uses_sasl),
     .help = "with --zookeeper: log in by SASL with DIGEST-MD5 instead of a digest."},
    {"--source-pass", "PASSWORD", OPTION_SECRET, offsetof(struct options_import, source.pass),
     .help = "the password at the source. Default: the environment variable\n"
             "DOUGONG_SOURCE_AUTH."},
    {"--source-pass-file", "FILE", OPTION_TEXT, offsetof(struct options_import, source.pass_file),
     .help = "read the password of the source from the first line of a file."},
    CONNECT_OPTIONS(options_import),
    {.name = NULL},
};

const struct option options_export_table[] = {
    {"--until", "WHEN", OPTION_TEXT, offsetof(struct options_export, until),
     .help = "export the last moment of a directory up to this time, as `dougong restore` does.\n"
             "Default: the latest."},
    {"--field-expiry", "FORM", OPTION_TEXT, offsetof(struct options_export, field_expiry),
     .help = "how to write fields of hashes that expire, if there are any: `redis` for Redis 7.4\n"
             "and later, `valkey` for Valkey 9 and later, or `drop` for older ones, where the\n"
             "fields then stay for good. Default: redis."},
    {"--new-listpacks", NULL, OPTION_FLAG, offsetof(struct options_export, has_new_listpacks),
     .help = "write streams for Redis 8.8, Valkey 9.1 and later. The export says if that matters."},
    {"--skip", NULL, OPTION_FLAG, offsetof(struct options_export, skips),
     .help = "leave out time series, which a dump cannot carry. They are listed either way."},
    {"--key-file", "FILE", OPTION_TEXT, offsetof(struct options_export, key_file),
     .help = decrypt_help},
    {.name = NULL},
};
/* clang-format on */
