/* The kind is the first byte of every message between nodes. The list is append-only. */
#ifndef PEER_MESSAGE_KIND_H
#define PEER_MESSAGE_KIND_H

enum message_kind {
    MESSAGE_RAFT = 1,       /* consensus: one engine_message of one group */
    MESSAGE_READ_ROUND = 2, /* consensus: a read round for several groups */
    MESSAGE_READ_ROUND_RESULT = 3,
    MESSAGE_REQUESTS = 4,  /* router: forwarded commands */
    MESSAGE_REPLIES = 5,   /* router */
    MESSAGE_BOOTSTRAP = 6, /* node: bootstrap among the initial members */
    MESSAGE_NODE = 7,      /* node: node status, such as replica epoch and a full disk */
    MESSAGE_SNAPSHOT = 8,  /* shard: transfer of a group's state */
    MESSAGE_FRAGMENT = 9,  /* consensus: a fragment of a large entry, or a request for it */
    /* From LEVEL_READS on, followers ask their leader for a read index (read_index.h). */
    MESSAGE_READ_INDEX = 10,
    MESSAGE_READ_INDEX_RESULT = 11,
    MESSAGE_QUESTION = 12, /* routine: an enum question_kind, or its answer (LEVEL_SCRIPTS) */
    MESSAGE_PUBSUB = 13,   /* pubsub: messages and subscriptions (LEVEL_PUBSUB) */
    MESSAGE_WAITS = 14,    /* wait: registrations and notices (LEVEL_WAITS) */
    MESSAGE_CHANGES = 15, /* notify: changes of keys for a node without a replica (LEVEL_CHANGES) */
    MESSAGE_MAP = 16,     /* node: the map, its epoch, and requests to join (LEVEL_MAP) */
    MESSAGE_LOCKS = 17,   /* lock: a notice for a client of the receiver (LEVEL_LOCKS) */
    MESSAGE_LINEAGE = 18, /* node: sightings, and questions about twins (LEVEL_LINEAGE) */
    MESSAGE_USES = 19,    /* evict: keys that clients have used (LEVEL_EVICTION) */
    MESSAGE_CENSUS = 20, /* evict: the bytes of the groups that the sender leads (LEVEL_EVICTION) */
    MESSAGE_ZNODE_CHANGES = 21, /* notify: changes of ZooKeeper's tree (LEVEL_ZOOKEEPER) */
    MESSAGE_CLOCK = 22,         /* clock: a question for the time, or its answer (LEVEL_CLOCKS) */
    MESSAGE_SYNC = 23,          /* consensus: how far a leader has synced (LEVEL_PIPELINES) */
    MESSAGE_CLIENTS = 24,  /* session: settings, pauses, invalidations, MONITOR (LEVEL_HOSTS) */
    MESSAGE_EPOCHS = 25,   /* node: the epochs that clients in Cluster mode see (LEVEL_HOSTS) */
    MESSAGE_ENSEMBLE = 26, /* node: figures for the four-letter words (LEVEL_ENSEMBLE) */
    /* node: the keys of the groups that the sender leads (LEVEL_KEY_COUNTS) */
    MESSAGE_KEY_COUNTS = 27,
};

/* The rooms of the gateway ask these (gateway/routine). The numbers are sent, so only append. */
enum question_kind {
    QUESTION_FIND_SCRIPT = 1, /* Who has the text of this digest? */
    QUESTION_FORGET_SCRIPTS = 2,
    QUESTION_KILL_SCRIPTS = 3,
    QUESTION_KILL_FUNCTIONS = 4,
    QUESTION_USERS = 5, /* There are users, of at least this version. */
    QUESTION_HOT_KEYS = 6,
    /* The next three are about a cut_name (LEVEL_BACKUP). */
    QUESTION_BACKUP_BEGIN = 7, /* Yes means that the node needs more time. */
    QUESTION_BACKUP_KEEP = 8,  /* Who has this frozen group? */
    QUESTION_BACKUP_END = 9,
    QUESTION_CHUNK = 10, /* One node answers a cut_request, once it has read the rows. */
    QUESTION_HEALTH = 11,
    QUESTION_SLOWLOG = 12,
    QUESTION_SETTINGS = 13, /* The cluster has these struct evict_settings. */
    /* These two are those of a download (LEVEL_LINKS). The second gets no answer. */
    QUESTION_SECTION = 14,
    QUESTION_SECTION_TAKEN = 15,
    QUESTION_POLL = 16,        /* Only the sessions know what it asks (LEVEL_HOSTS). */
    QUESTION_RECOVER = 17,     /* a struct recovery_order, which is answered with a report */
    QUESTION_SCRUB_BEGIN = 18, /* Is the node ready for this cut_name (LEVEL_SCRUB)? */
    QUESTION_VERIFY = 19,      /* How far are the scrubs? It may bring an order to hurry. */
    QUESTION_BACKLOGS = 20,    /* How far have these groups come with what they must apply? */
    QUESTION_INDEXES = 21,     /* The indexes may have changed (LEVEL_SEARCH). It gets no answer. */
    QUESTION_COUNT,
};

#endif
