#include "base/config/foreign.h"

#include "base/glob.h"

/* clang-format off */
static const struct foreign table[] = {
    {"user aclfile", .is_refused = true,
     .reason = "the cluster stores its users; set a password with requirepass-file, and make "
               "users with ACL SETUSER"},
    /* The harmless commands do nothing here anyway, or do nothing then (foreign_forbids_dumps). */
    {"rename-command", .is_refused = true,
     .harmless = "bgrewriteaof?* bgsave?* failover?* migrate?* module?* pfdebug?* pfselftest?* "
                 "psync?* replconf?* replicaof?* save?* slaveof?* swapdb?* sync?*",
     .reason = "commands keep their names; take one from a user, as in ACL SETUSER default "
               "-flushall"},
    {"enable-debug-command", .is_refused = true, .harmless = "yes",
     .reason = "DEBUG is always there; take it from a user with ACL SETUSER"},
    {"tls-replication", .is_refused = true, .harmless = "no",
     .reason = "one setting covers all traffic between nodes; write tls-cluster yes instead"},
    {"replicaof slaveof", .is_refused = true, .harmless = "no?one",
     .reason = "a node follows no primary; see cluster and join, or `dougong import` for the "
               "data of a Redis"},
    /* The images of Redis 8 and Valkey load these data types unasked. Others may check logins. */
    {"loadmodule", .is_refused = true,
     .harmless = "*redisbloom.so* *redisearch.so* *rejson.so* *redistimeseries.so* *libjson.so* "
                 "*libsearch.so* *libvalkey_bloom.so*",
     .reason = "no module is loaded; JSON, Bloom filters, time series and search are built in"},
    {"sentinel", .is_refused = true,
     .reason = "every node answers as a Sentinel by itself; see sentinel-masters and "
               "listen-sentinel"},

    {"protected-mode",
     .reason = "beyond loopback a node needs a password and TLS, unless it has insecure, which "
               "lets everybody connect"},
    {"enable-module-command enable-protected-configs",
     .reason = "clients can neither load modules nor move files"},
    {"ts-compaction-policy ts-duplicate-policy ts-retention-policy ts-ignore-*",
     .reason = "series have no configured defaults; give these to TS.CREATE or TS.CREATERULE"},
    {"search-* ts-* bf-* cf-* search.* json.* bf.*",
     .reason = "no module is loaded, and the built-in types have no settings"},
    {"lua-enable-* lua.*",
     .reason = "what scripts may call is fixed"},
    {"debug-context enable-debug-assert use-exit-on-panic watchdog-period key-load-delay",
     .reason = "it serves to debug Redis itself"},
    {"hide-user-data-from-log",
     .reason = "a crash logs no keys or values, but what scripts log is always shown"},
    {"sanitize-dump-payload",
     .reason = "RESTORE always checks its payload"},
    {"tls-dh-params-file tls-prefer-server-ciphers",
     .reason = "only tls-protocols, tls-ciphers and tls-ciphersuites shape the handshake"},
    {"tls-session-cache-*",
     .reason = "sessions are not resumed, as that would skip the certificates"},
    {"tls-auto-reload-interval",
     .reason = "changed certificates are always loaded"},
    {"masteruser primaryuser primaryauth",
     .reason = "nodes know each other by their certificates"},
    {"daemonize supervised pidfile",
     .reason = "a node stays in the foreground; run it as a service"},
    {"logfile syslog-* crash-* log-timestamp-format",
     .reason = "log lines go to the standard error; see log-format and loglevel"},
    {"always-show-logo set-proc-title proc-title-template ignore-warnings",
     .reason = "a node has no logo, title or warnings about the kernel"},
    {"rdma-* mptcp",
     .reason = "clients connect by TCP or by a Unix socket; see listen and unixsocket"},
    {"tcp-backlog bind-source-addr socket-mark-id max-new-*",
     .reason = "a node sets up its sockets by itself"},
    {"dbfilename rdb-* rdbchecksum loading-process-events-* persistence-available",
     .reason = "a node neither reads nor writes dumps; see `dougong import` and `dougong backup`"},
    {"appendfilename appenddirname aof-* auto-aof-*",
     .reason = "every write goes to the node's own log; see log-size"},
    {"repl-* replica-* slave-* min-slaves-* dual-channel-* propagation-error-behavior",
     .reason = "nodes replicate by Raft, and a majority has every acknowledged write"},
    {"cluster-announce-*",
     .reason = "see announce-host and announce-cluster-port"},
    {"cluster-* slot-migration-*",
     .reason = "this is not Redis Cluster, and any node serves any key; see cluster and join"},
    {"availability-zone",
     .reason = "copies are placed by the option zone"},
    {"databases",
     .reason = "there are always 16"},
    {"maxmemory-eviction-tenacity",
     .reason = "eviction keeps pace with the writes by itself"},
    {"active-defrag-* jemalloc-* disable-thp vm-* really-use-vm maxheap heapdir",
     .reason = "data is kept on disk, and a node manages its own memory; see cache-memory"},
    {"list-max-ziplist-entries list-max-ziplist-value hash-max-zipmap-*",
     .reason = "all replicas must store the same bytes"},
    {"lazyexpire-*",
     .reason = "no command sees an expired key, and the leader deletes it"},
    {"oom-score-adj* *-cpulist",
     .reason = "that is left to the service manager"},
    {"io-threads-do-reads events-per-io-thread prefetch-batch-max-size lookahead "
     "*-avoid-copy-reply* reply-copy-avoidance-* glueoutputbuf",
     .reason = "I/O threads read and write as the load demands; see io-threads"},
    {"tracking-table-max-fill",
     .reason = "see tracking-table-max-keys"},
    {"shutdown-* auto-failover-on-shutdown",
     .reason = "a stopping node always hands its groups over, and has nothing to save"},
    {"latency-tracking*",
     .reason = "latencies are always tracked, with fixed percentiles"},
    {"slowlog-entry-* commandlog-*",
     .reason = "the slow log has only slowlog-log-slower-than and slowlog-max-len"},
    {"locale-collate",
     .reason = "all replicas must sort alike, so strings compare by their bytes"},
    {"extended-redis-compatibility",
     .reason = "a node always presents itself as Redis"},
    {"lua-replicate-commands",
     .reason = "scripts are always replicated by their effects"},
    {"array-* vset-* hash-seed stream-idmp-* key-memory-histograms import-mode gopher-enabled",
     .reason = "this server lacks that feature"},
};
/* clang-format on */

static bool matches_any(const char *patterns, const char *text)
{
    for (const char *at = patterns; *at != '\0'; at += strspn(at, " ")) {
        struct bytes pattern = bytes_of(at, strcspn(at, " "));
        if (glob_matches_nocase(pattern, bytes_of_text(text))) {
            return true;
        }
        at += pattern.size;
    }
    return false;
}

const struct foreign *foreign_find(const char *name)
{
    for (size_t i = 0; i < COUNT_OF(table); i++) {
        if (matches_any(table[i].names, name)) {
            return &table[i];
        }
    }
    return NULL;
}

bool foreign_is_refused(const struct foreign *f, const char *value)
{
    return f->is_refused && (f->harmless == NULL || !matches_any(f->harmless, value));
}

bool foreign_forbids_dumps(const char *name, const char *value)
{
    return matches_any("rename-command", name) && matches_any("sync?* replconf?*", value);
}
