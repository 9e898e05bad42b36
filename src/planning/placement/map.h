/*
 * The map names the cluster's nodes and says where each group should have replicas. The metadata
 * group stores it and every node keeps a copy. It is a wish and a hint: a group's own log decides
 * who its members are (MOVE-4).
 */
#ifndef PLACEMENT_MAP_H
#define PLACEMENT_MAP_H

#include "base/assert.h"
#include "base/bytes.h"
#include "base/endpoint.h"
#include "base/limits.h"
#include "base/status.h"
#include "model/data/slot_table.h"

/* The metadata group has the map under this key. */
#define MAP_KEY "map"
#define MAP_ID_BYTES 16u
/* An address, zone or host fits into this size with its NUL. */
#define MAP_WORD_BYTES 272u
/* A group has one of these numbers of voters, if there are enough nodes. */
#define MAP_COPIES_DEFAULT 3u
#define MAP_COPIES_MAX 5u
/*
 * A group has room for five copies, those of non-voting nodes, and three replacements at a time.
 * The size of a report of roles depends on it.
 */
#define MAP_REPLICAS_MAX 12u
/* The text of the largest map fits into one row. */
#define MAP_TEXT_BYTES_MAX MIB
/* The nodes that hold one number in turn have start numbers from separate ranges of this size. */
#define MAP_TENANCY_STARTS (1u << 24)
#define MAP_TENANCY_MAX 254u
/* The map of a recovery skips a multiple of this, as lost nodes may have used more (RECOVER-3). */
#define MAP_RECOVERY_EPOCHS (1u << 18)

/* A node's state only moves down this list, except from DRAINING back to MEMBER. */
enum map_state {
    MAP_MEMBER,
    MAP_DRAINING, /* Its replicas and leaderships move to other nodes. */
    MAP_REMOVING, /* The same holds, and it stops once it is empty. */
    MAP_CLOSING,  /* No node talks to it, and the groups end its transactions (TXN-12). */
    MAP_GONE,
    MAP_STATE_COUNT
};

enum map_health {
    MAP_UP,
    MAP_DOWN, /* It has been absent for some seconds, so others vote in its place if they can. */
    MAP_OUT,  /* It has been absent for --down-out, so its copies are made anew elsewhere. */
    MAP_HEALTH_COUNT
};

enum map_role {
    MAP_NONE,
    MAP_LEARNER,
    MAP_VOTER,
    MAP_ROLE_COUNT
};

/* A node's options say this about splits. */
enum map_splitting {
    MAP_SPLITTING_DEFAULT,
    MAP_SPLITTING_ON,  /* Groups may split by themselves even if the founders chose their number. */
    MAP_SPLITTING_OFF, /* They split only on an operator's order. */
    MAP_SPLITTING_NEVER, /* The node's store is volatile, and no log has a child's first state. */
    MAP_SPLITTING_COUNT
};

/* A node had this as --copies when it last told the map, from LEVEL_HOSTS on. */
enum map_option {
    MAP_OPTION_NONE,
    MAP_OPTION_THREE,
    MAP_OPTION_FIVE,
    MAP_OPTION_UNTOLD, /* It has joined a cluster that had chosen, and has not told it yet. */
    MAP_OPTION_COUNT
};

/* Groups split by themselves for one of these causes. */
enum map_cause {
    MAP_CAUSE_NONE,
    MAP_CAUSE_NODES,
    MAP_CAUSE_SPACE,
    MAP_CAUSE_LOAD,
    MAP_CAUSE_COUNT
};

/* A node says this about itself. A word is empty if it is unknown. */
struct map_profile {
    uint8_t id[MAP_ID_BYTES];
    uint32_t weight;
    char peer[MAP_WORD_BYTES];
    char client[MAP_WORD_BYTES];
    char zone[MAP_WORD_BYTES];
    char host[MAP_WORD_BYTES];
    bool is_non_voting; /* It has --non-voting. A map says so from LEVEL_LINKS on. */
};

/*
 * These are a node's endpoints besides profile.client, from LEVEL_ENDPOINTS on. A node without a
 * plain port has its ENDPOINT_TLS in both places.
 */
struct map_endpoints {
    char at[ENDPOINT_COUNT - 1][MAP_WORD_BYTES]; /* [kind - 1]; padded with zeros */
};

struct map_node {
    struct map_profile profile;
    struct map_endpoints endpoints;
    uint32_t tenancy;      /* how many nodes have had this number before; at most MAP_TENANCY_MAX */
    uint32_t capacity_mib; /* what its copies may take in all (space.h); 0 if unknown */
    enum map_state state;
    enum map_health health;
    enum map_splitting splitting;
    enum map_option copies_option;
    bool is_forced; /* Its replicas go even if that leaves a group with two. */
    bool is_full;   /* Its disk had no room for a new replica, and is still full. */
};

struct map_replica {
    uint32_t node;      /* Invariant: map_has_node holds for it. */
    uint32_t placed;    /* epoch of the map that first had it; part of its id (MOVE-1) */
    enum map_role wish; /* With NONE it leaves the map once its group has let it go. */
    enum map_role role; /* as the group's leader last reported; NONE until it has caught up */
};

struct map_group {
    uint32_t count;
    struct map_replica replicas[MAP_REPLICAS_MAX]; /* Invariant: at most one for each node. */
    uint32_t size_mib; /* about what one copy takes on a disk (space.h) */
    /* These are 0 for a founded group. Any other got its parent's slots from the border on. */
    uint32_t parent;
    uint32_t border;
    uint32_t epoch; /* of the map that planned the split */
};

struct map {
    uint32_t epoch; /* rises by one with each change; 0 for the map that the founders imply */
    uint8_t cluster[MAP_ID_BYTES];
    uint32_t node_count;    /* the highest node number ever used */
    uint32_t group_count;   /* including the metadata group */
    struct map_node *nodes; /* at [number - 1] */
    /* At [number]. One more row follows: the child of the planned split, or all zeros. */
    struct map_group *groups;
    enum map_cause series;  /* Unless it is NONE, splits follow each other, and moves wait. */
    bool has_chosen_groups; /* The cluster was founded with --groups. */
    uint32_t recovered;     /* the epoch of the last recovery's map, or 0 */
    bool is_founding; /* Clients wait until the votes are spread, from LEVEL_HOSTS on (MOVE-18). */
    uint32_t founding_nodes; /* So many are expected meanwhile for five copies (FIVE-3); or 0. */
    char leader_zone[MAP_WORD_BYTES]; /* preferred for leaders, from LEVEL_LINKS on; or empty */
    uint32_t copies; /* what an operator has chosen, from LEVEL_HOSTS on; or 0 (see map_copies) */
};

/*
 * Group g is founded on the nodes from g + 1 on. This must never change, because founders of any
 * build write the same first entry.
 */
void map_found_group(uint32_t founders, uint32_t number, struct map_group *out_group);
/* Creates the map of epoch 0, with empty profiles. */
struct map *map_create(uint32_t founders, uint32_t group_count);
struct map *map_copy(const struct map *map);
/* Returns a copy with the next epoch, to be changed and proposed. */
struct map *map_draft(const struct map *map);
/* Accepts NULL. */
void map_destroy(struct map *map);

static inline struct map_node *map_node(const struct map *map, uint32_t number)
{
    ensure_slow(number >= 1 && number <= map->node_count);
    return &map->nodes[number - 1];
}

static inline bool map_is_copies(uint64_t count)
{
    return count == MAP_COPIES_DEFAULT || count == MAP_COPIES_MAX;
}

/* Returns how many voters each data group is to have. */
static inline uint32_t map_copies(const struct map *map)
{
    return map->copies != 0 ? map->copies : MAP_COPIES_DEFAULT;
}

/* Returns true if this is the number of a node that the others still talk to. */
static inline bool map_has_node(const struct map *map, uint32_t number)
{
    return number >= 1 && number <= map->node_count && map_node(map, number)->state < MAP_CLOSING;
}

/* Returns false for a founder whose zone, host and weight are not known yet. */
static inline bool map_has_told(const struct map_node *node)
{
    return node->profile.client[0] != '\0';
}

/* Returns true if the node is to have replicas: it is a member that has not been away for long. */
static inline bool map_is_staying(const struct map_node *node)
{
    return node->state == MAP_MEMBER && node->health != MAP_OUT;
}

/* Returns true if it is to have a share of the replicas that vote, or stand by to vote. */
static inline bool map_is_wanted(const struct map_node *node)
{
    return map_is_staying(node) && !node->profile.is_non_voting;
}

/* Returns true if the node may vote and is in the leader zone. */
static inline bool map_is_preferred(const struct map *map, uint32_t number)
{
    const struct map_profile *profile = &map_node(map, number)->profile;
    return map->leader_zone[0] != '\0' && !profile->is_non_voting &&
           strcmp(profile->zone, map->leader_zone) == 0;
}

static inline bool map_is_filling(const struct map_replica *r)
{
    return r->role == MAP_NONE && r->wish != MAP_NONE;
}

/* Returns the row of the planned split's child, whose number is group_count, or NULL. */
static inline struct map_group *map_planned(const struct map *map)
{
    return map->groups[map->group_count].parent != 0 ? &map->groups[map->group_count] : NULL;
}

/* Returns the number of groups with slots that the cluster was founded with. */
uint32_t map_founded_groups(const struct map *map);
/* Gets the slots of the groups, without the planned split. */
void map_slots(const struct map *map, struct slot_table *out_table);
/* Gives the planned child a new replica beside each of its parent's. */
void map_place_child(struct map *map);

/* Returns true if the invariants on the fields hold. */
bool map_is_valid(const struct map *map);
/* Counts the nodes for which map_has_node holds. */
uint32_t map_count_nodes(const struct map *map);
/* Returns true if map_has_node holds, unless the node is non-voting and has given up its votes. */
bool map_has_voting_node(const struct map *map, uint32_t number);
uint32_t map_count_voting_nodes(const struct map *map);
/* Returns true if the node votes in some group. */
bool map_has_vote(const struct map *map, uint32_t number);
/* Returns a node that has replicas although it is down or leaving, or 0. */
uint32_t map_troubled_node(const struct map *map);
/* Returns the number of the node with this id, in any state, or 0. */
uint32_t map_find_id(const struct map *map, const uint8_t id[MAP_ID_BYTES]);
/* Returns the node's replica of the group, or NULL. */
struct map_replica *map_replica(const struct map *map, uint32_t group, uint32_t number);
uint32_t map_count_replicas(const struct map *map, uint32_t number);
uint32_t map_count_voters(const struct map_group *group);
/* Returns true if the group has a replica on a forced node, and so may be left with two voters. */
bool map_is_forced(const struct map *map, uint32_t group);
bool map_is_same_group(const struct map_group *a, const struct map_group *b);
bool map_is_same_profile(const struct map_profile *a, const struct map_profile *b);

/*
 * Gets what clients should call for one of a node's endpoints: a wildcard gives way to the host of
 * its peer address, if it has one.
 */
void map_callable(const struct map_profile *profile,
                  const char *endpoint,
                  char out_address[MAP_WORD_BYTES]);

/* A node's start numbers lie above the floor and at or below the ceiling. */
static inline uint32_t map_start_floor(const struct map_node *node)
{
    return node->tenancy * MAP_TENANCY_STARTS;
}
static inline uint32_t map_start_ceiling(const struct map_node *node)
{
    return map_start_floor(node) + MAP_TENANCY_STARTS - 1;
}
/* Returns the start number up to which all processes with this node number are gone for good. */
uint32_t map_start_closed(const struct map *map, uint32_t number);

/* ---- text (docs/internals/disk-format.md)
 * -------------------------------------------------------------- */

const char *map_state_name(enum map_state state);
const char *map_health_name(enum map_health health);
/* Copies a word into a profile. One that is too long, or has blanks, is stored as unknown. */
void map_set_word(char out_word[MAP_WORD_BYTES], const char *text);

void map_print(const struct map *map, struct buf *out);
/* Returns NULL unless the text is exactly that of a valid map with an epoch above 0. */
struct map *map_parse(struct bytes text);
/* Returns the epoch at the beginning of a map's text, or 0 if there is none. */
uint32_t map_epoch_of(struct bytes text);
void map_profile_print(const struct map_profile *profile, struct buf *out);
MUST_CHECK bool map_profile_parse(struct bytes text, struct map_profile *out_profile);

#endif
