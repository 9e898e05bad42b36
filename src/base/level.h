/*
 * A level is a number that names the features shared by all builds in a cluster. It only grows. A
 * build understands all levels up to its LEVEL_NEWEST. A cluster runs at the highest level that all
 * its members understand and have recorded in DIR/node. Until the level rises, nothing unknown to
 * the lower level is logged, stored or sent, so each member can still go back to its earlier build.
 *
 * A release adds one level, so all new features take level 25 until that is released. If you add a
 * command number or a kind of row, record, entry or message, or change the effect of an existing
 * command, give that level a further name here, and check it before using the feature. Check:
 * - the group's level (shard_level) for anything that replicas must agree on,
 * - this node's level (DIR/node) for data that only this node reads,
 * - the other node's level (from its HELLO) for data sent to that node alone.
 */
#ifndef BASE_LEVEL_H
#define BASE_LEVEL_H

/* These numbers are stored on disk and sent over the wire, so only append to them. */
enum level {
    LEVEL_FIRST = 0, /* the first released build */
    /*
     * A group's state records when keys were deleted (TXN-22). RESTORE accepts dumps of later Redis
     * versions. Nodes report when their disks are too full even for deletions.
     */
    LEVEL_DELETIONS = 1,
    LEVEL_FRAGMENTS = 1, /* large entries are sent and logged in fragments */
    /*
     * Followers ask the leader for a read index and answer reads themselves. Reads between the
     * writes of a pipeline share the entry of those writes. Nodes report slow disks. Transactions
     * can contain whole-database commands, which lock the database.
     */
    LEVEL_READS = 2,
    /*
     * There are lists and hashes, and large objects have pages. A group's state may lie between two
     * commands of an entry. Keys are counted and their expiries indexed by band.
     */
    LEVEL_PAGES = 3,
    /*
     * There are sets and sorted sets, and the commands of HyperLogLog, geo and SORT. DUMP and
     * RESTORE take all types.
     */
    LEVEL_SETS = 4,
    /* Leaders run scripts and log what they changed. Nodes ask each other about scripts. */
    LEVEL_SCRIPTS = 5,
    LEVEL_PUBSUB = 5, /* Nodes send each other published messages. */
    LEVEL_WAITS = 5,  /* There are blocking pops, and waiters register at leaders. */
    /* Nodes send each other changes of keys. The effects of a gateway include their events. */
    LEVEL_CHANGES = 5,
    /* The metadata group has a map of the nodes, which join and leave. Replicas move with it. */
    LEVEL_MAP = 6,
    /*
     * There are named locks and fences. A group's operation counter is raised to the time, and a
     * key that a transaction deletes and writes again gets a new created version.
     */
    LEVEL_LOCKS = 7,
    /* The metadata group may have users. A script carries the rights of its user with it. */
    LEVEL_USERS = 8,
    /*
     * DIR/node lists the node's recent starts, and the log says how far each node is known to have
     * come. So a directory that has gone back in time is recognised.
     */
    LEVEL_LINEAGE = 9,
    LEVEL_FAREWELL = 9,   /* Subscribers and feeds of changes outlast the loss of a peer. */
    LEVEL_TERM_FLOOR = 9, /* Each entry raises its group's operation counter to its time. */
    LEVEL_STALLS = 9,     /* Nodes tell each other which voters make no progress. */
    LEVEL_STOPS = 9,      /* A node says that it stops, and asks the others before it closes. */
    /* Transactions may lock whole databases and come in pieces. Scripts list and flush keys. */
    LEVEL_LARGE = 10,
    /* A script's reply may tell its gateway what it has called, and may nest deeply. */
    LEVEL_TRACES = 10,
    LEVEL_JOIN_PASSWORD = 10, /* A member checks the password of a node that asks to join. */
    LEVEL_USER_PATCHES = 10,  /* A version of the users may hold only what has changed. */
    /* Work over many groups shares its rounds and its messages. */
    LEVEL_MANY_GROUPS = 11,
    /* Bytes and pages are counted by band. Groups split, and commands name a range version. */
    LEVEL_SPLITS = 12,
    LEVEL_STREAMS = 13,
    LEVEL_FIELD_EXPIRY = 13, /* The fields of a hash may expire. */
    LEVEL_REDIS_8 = 13,      /* There are the commands and options that came after Redis 7.0. */
    /* A transaction can freeze all groups for a backup, and a group can load one. */
    LEVEL_BACKUP = 14,
    /* Nodes give each other health reports, and the cluster remembers its last backup. */
    LEVEL_MONITORING = 15,
    /* The data may have a limit, and keys may be evicted. A link has the size of its leaf. */
    LEVEL_EVICTION = 16,
    /* The map has all addresses for clients. A node may ask another to try its peer address. */
    LEVEL_ENDPOINTS = 17,
    /* Group 1 has a tree and sessions for ZooKeeper's clients. */
    LEVEL_ZOOKEEPER = 18,
    /* Nodes compare their clocks, and a group's time can be set back. */
    LEVEL_CLOCKS = 19,
    LEVEL_CUT_LAPSE = 19, /* The locks of a backup's cut may end before its outcome is known. */
    LEVEL_RESTORED_SETTINGS = 19, /* Backups hold the settings, and a lock delay can be lifted. */
    LEVEL_STAND_INS = 19, /* A node on an empty volume replaces a member only where that is safe. */
    /* Pipelines of several nodes do not conflict, and commands take fewer round trips. */
    LEVEL_PIPELINES = 20,
    /* Nodes measure their links. Windows, timers and the places of leaders follow from that. */
    LEVEL_LINKS = 21,
    /* Commands about connections reach all nodes. Groups may have five voters, and be recovered. */
    LEVEL_HOSTS = 22,
    LEVEL_SENTINEL_PORTS = 22, /* Nodes tell each other the ports that are only Sentinels. */
    LEVEL_SERVER_NAME = 22,    /* Scripts may say `server` for `redis`. */
    LEVEL_FIELD_COUNTS = 22,   /* Hashes with fields that expire are counted. */
    LEVEL_REFUSALS = 22,       /* Health reports count what made clients fail. */
    /* Leases are renewed and ended ahead of the commands that wait for their group. */
    LEVEL_LEASE_PRIORITY = 23,
    LEVEL_SASL = 23,          /* There are logins by SASL, and the ACL schemes `sasl` and `x509`. */
    LEVEL_SESSION_USERS = 23, /* ZooKeeper's sessions end with their users. */
    LEVEL_LARGE_ZNODES = 23,  /* The limit of a znode can be raised. */
    LEVEL_SUBTREES = 23,      /* A subtree can be imported into a tree that is in use. */
    LEVEL_ENSEMBLE = 23,      /* Nodes tell each other what the four-letter words show. */
    LEVEL_RECYCLING = 23,     /* A segment of the log may take the file of a released one. */
    /* Groups may keep a history of their changes, for the change feed, deltas and standbys. */
    LEVEL_HISTORY = 24,
    LEVEL_BUDGETS = 24, /* An entry may limit the memory that each of its commands takes. */
    /* A cluster can be demoted to the standby of its own standby. */
    LEVEL_SWITCHOVER = 25,
    LEVEL_CHECKED_LOADS = 25,  /* A cluster stays closed from a flush to the load that follows. */
    LEVEL_STANDBY_READS = 25,  /* A standby serves reads while it applies a large delta. */
    LEVEL_SHARED_HISTORY = 25, /* A busy group may use the history-size that others leave. */
    LEVEL_FEED_SCOPES = 25,    /* A position of the change feed names its reader's rights. */
    LEVEL_HOLDS = 25,          /* Health reports count why writes have waited. */
    LEVEL_OPTION_EDITS = 25,   /* DIR/node notes edits, and keyspace events' flags have an age. */
    LEVEL_TRACED_WRITES = 25,  /* A script's trace names the keys that it has written. */
    LEVEL_SHORT_SCORES = 25,   /* Replies have scores in their shortest form. */
    LEVEL_COMMIT_ORDER = 25,   /* Groups order the TIME and the messages of their commits. */
    LEVEL_KEY_COUNTS = 25,     /* Leaders tell all nodes how many keys their groups have. */
    LEVEL_LONG_SCANS = 25,     /* HSCAN, SSCAN and ZSCAN use up a COUNT of any size. */
    LEVEL_SPARSE_STRINGS = 25, /* Bit offsets reach 2^32, in strings that store no zeros. */
    LEVEL_ROTATIONS = 25,      /* One element wakes all waiters that only rotate its list. */
    LEVEL_DELETION_LOG = 25,   /* Groups keep the hashes of the keys that they deleted last. */
    LEVEL_LATE_POPS = 25,      /* A waiter may pop from a key that has expired while it waited. */
    LEVEL_STALE_MEMBERS = 25,  /* A large removal leaves the hash of a sorted set to a sweep. */
    LEVEL_BACKLOGS = 25,       /* A backup can ask whether groups work through a backlog. */
    LEVEL_UNRESERVE = 25,      /* A gateway can give up reservations without a vote. */
    LEVEL_EVICTED_KEYS = 25,   /* DIR/node notes the evictions for short disks. */
    LEVEL_LOCK_MEMORY = 25,    /* An entry may limit the memory of its group's named locks. */
    LEVEL_WIDER_BUDGETS = 25,  /* Budgets hold for znodes, and for sequenced transactions. */
    LEVEL_WHOLE_ELEMENTS = 25, /* A budget admits one stored element of any size. */
    LEVEL_QUIET_STREAMS = 25,  /* WATCH does not see the work of consumer groups. */
    LEVEL_SCRUB = 25,          /* The replicas of a group compare their rows. */
    LEVEL_MODULE_TYPES = 25,   /* There are JSON documents and Bloom filters. */
    LEVEL_SEARCH = 25,         /* There are indexes. */
    LEVEL_NEWEST = LEVEL_SWITCHOVER,
};

/* These are the levels of all releases. The Makefile, the tests and the simulator read them here.
 */
#define LEVELS_RELEASED 0, 8, 18, 24

#endif
