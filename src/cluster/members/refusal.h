/*
 * A refusal of a connection travels as a sentence, because older builds send nothing else. One
 * table has the sentences that a node acts on, for writing them and for recognizing them.
 */
#ifndef CLUSTER_MEMBERS_REFUSAL_H
#define CLUSTER_MEMBERS_REFUSAL_H

/* Any sentence that ends with this is REFUSAL_FINAL. */
#define REFUSAL_ADVICE "use the directory it had"
/* Messages to the operator repeat these parts. */
#define REFUSAL_WAS_REMOVED "was removed from the cluster; to join again, empty its directory"
#define REFUSAL_UPGRADE_FIRST "all nodes must be up and upgraded first"

enum refusal {
    REFUSAL_FINAL, /* The directory can never become an initial member. */
    REFUSAL_REMOVED,
    REFUSAL_TOO_EARLY, /* The cluster has no map yet, so no node can join. */
    REFUSAL_OTHER_CLUSTER,
    REFUSAL_REPLACED, /* It was removed after another node had taken its address. */
    REFUSAL_RIVAL,    /* The other cluster has the very address that was called. */
    REFUSAL_UNKNOWN,  /* It has no sentence of its own. */
};

const char *refusal_text(enum refusal refusal);
enum refusal refusal_of(const char *text);

#endif
