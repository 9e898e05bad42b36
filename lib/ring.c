/* The public functions: they check arguments, keep the members, and ask the ring's scheme. */
#include <stdlib.h>
#include <string.h>

#include "ring_internal.h"

static const char *const status_texts[] = {
    [DOUGONG_RING_OK] = "success",
    [DOUGONG_RING_NO_MEMORY] = "out of memory",
    [DOUGONG_RING_NULL_ARGUMENT] = "a required argument is NULL",
    [DOUGONG_RING_BAD_OPTION] = "an option is out of range or does not apply to the scheme",
    [DOUGONG_RING_BAD_NAME] = "a name is empty or longer than DOUGONG_RING_NAME_SIZE_MAX",
    [DOUGONG_RING_BAD_WEIGHT] = "a weight must be at least 1, and exactly 1 with jump hashing",
    [DOUGONG_RING_DUPLICATE] = "two nodes would have the same name",
    [DOUGONG_RING_NOT_FOUND] = "no node has this name",
    [DOUGONG_RING_NOT_LAST] = "jump hashing can remove only the node that was added last",
    [DOUGONG_RING_TOO_FEW_NODES] = "the ring has fewer nodes than are asked for",
    [DOUGONG_RING_TOO_MANY_NODES] = "more nodes than DOUGONG_RING_NODES_MAX",
    [DOUGONG_RING_TOO_MANY_POINTS] = "more points than DOUGONG_RING_POINTS_MAX; lower the weights",
    [DOUGONG_RING_TOO_MANY_REPLICAS] = "more replicas than DOUGONG_RING_REPLICAS_MAX",
    [DOUGONG_RING_TOO_MUCH_LOAD] = "more load than DOUGONG_RING_LOAD_MAX",
    [DOUGONG_RING_NO_LOAD] = "the node has no load to release",
    [DOUGONG_RING_UNSUPPORTED] = "jump hashing does not support bounded loads",
};

const char *dougong_ring_status_text(enum dougong_ring_status status)
{
    bool is_known = (size_t)status < sizeof status_texts / sizeof *status_texts;
    return is_known ? status_texts[status] : "unknown status";
}

/* ---- life ------------------------------------------------------------------------------------ */

static bool are_options_valid(const struct dougong_ring_options *options)
{
    uint32_t points_max = options->scheme == DOUGONG_RING_KARGER ? DOUGONG_RING_POINTS_MAX : 0;
    uint32_t percent = options->load_percent;
    return options->scheme >= DOUGONG_RING_KETAMA && options->scheme <= DOUGONG_RING_JUMP &&
           options->points_per_weight <= points_max &&
           (percent == 0 ||
            (options->scheme != DOUGONG_RING_JUMP && percent >= DOUGONG_RING_LOAD_PERCENT_MIN &&
             percent <= DOUGONG_RING_LOAD_PERCENT_MAX));
}

enum dougong_ring_status dougong_ring_create(const struct dougong_ring_options *options,
                                             struct dougong_ring **out_ring)
{
    if (!options || !out_ring) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    if (!are_options_valid(options)) {
        return DOUGONG_RING_BAD_OPTION;
    }
    struct dougong_ring *ring = calloc(1, sizeof *ring);
    if (!ring) {
        return DOUGONG_RING_NO_MEMORY;
    }
    ring->options = *options;
    if (options->points_per_weight == 0) {
        ring->options.points_per_weight = DOUGONG_RING_POINTS_DEFAULT;
    }
    if (options->load_percent == 0) {
        ring->options.load_percent = DOUGONG_RING_LOAD_PERCENT_DEFAULT;
    }
    *out_ring = ring;
    return DOUGONG_RING_OK;
}

/* Frees the tables, and of the members all but the oldest `kept`. */
static void discard(struct dougong_ring *ring, uint32_t kept)
{
    for (uint32_t i = kept; i < ring->count; i++) {
        free(ring->by_age[i]);
    }
    free(ring->by_age);
    free(ring->by_label);
    free(ring->circle.points);
    free(ring->circle.arc_starts);
}

void dougong_ring_destroy(struct dougong_ring *ring)
{
    if (ring) {
        discard(ring, 0);
        free(ring);
    }
}

/* ---- members --------------------------------------------------------------------------------- */

struct label {
    const char *text;
    uint32_t size;
};

static enum dougong_ring_status label_of(const struct dougong_ring *ring,
                                         const char *name,
                                         struct label *out_label)
{
    if (!name) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    uint32_t size = (uint32_t)strnlen(name, DOUGONG_RING_NAME_SIZE_MAX + 1);
    if (size == 0 || size > DOUGONG_RING_NAME_SIZE_MAX) {
        return DOUGONG_RING_BAD_NAME;
    }
    if (ring->options.scheme == DOUGONG_RING_KETAMA) {
        size = dougong_ring__ketama_label_size(name, size);
    }
    *out_label = (struct label){name, size};
    return DOUGONG_RING_OK;
}

static int compare_label_with_member(const void *a, const void *b)
{
    const struct label *label = a;
    const struct member *member = *(struct member *const *)b;
    uint32_t common = label->size < member->label_size ? label->size : member->label_size;
    int order = memcmp(label->text, member->name, common);
    return order != 0 ? order : (int)label->size - (int)member->label_size;
}

static int compare_members(const void *a, const void *b)
{
    const struct member *member = *(struct member *const *)a;
    return compare_label_with_member(&(struct label){member->name, member->label_size}, b);
}

static enum dougong_ring_status find(const struct dougong_ring *ring,
                                     const char *name,
                                     struct member **out_member)
{
    struct label label;
    enum dougong_ring_status status =
        ring ? label_of(ring, name, &label) : DOUGONG_RING_NULL_ARGUMENT;
    if (status != DOUGONG_RING_OK) {
        return status;
    }
    if (ring->count == 0) {
        return DOUGONG_RING_NOT_FOUND;
    }
    struct member **found = bsearch(&label,
                                    ring->by_label,
                                    ring->count,
                                    sizeof(struct member *),
                                    compare_label_with_member);
    if (!found) {
        return DOUGONG_RING_NOT_FOUND;
    }
    *out_member = *found;
    return DOUGONG_RING_OK;
}

/* Begins the next ring with all members but `leaving`, and with space for `joining` more. */
static enum dougong_ring_status begin(const struct dougong_ring *ring,
                                      const struct member *leaving,
                                      size_t joining,
                                      struct dougong_ring *next)
{
    *next = (struct dougong_ring){.options = ring->options};
    next->by_age = calloc(ring->count + joining, sizeof(struct member *));
    next->by_label = calloc(ring->count + joining, sizeof(struct member *));
    if (!next->by_age || !next->by_label) {
        return DOUGONG_RING_NO_MEMORY;
    }
    for (uint32_t i = 0; i < ring->count; i++) {
        if (ring->by_age[i] != leaving) {
            next->by_age[next->count++] = ring->by_age[i];
        }
    }
    return DOUGONG_RING_OK;
}

static enum dougong_ring_status join(struct dougong_ring *next,
                                     const struct dougong_ring_node *node)
{
    struct label label;
    enum dougong_ring_status status = label_of(next, node->name, &label);
    if (status != DOUGONG_RING_OK) {
        return status;
    }
    if (node->weight == 0 || (next->options.scheme == DOUGONG_RING_JUMP && node->weight != 1)) {
        return DOUGONG_RING_BAD_WEIGHT;
    }
    size_t size = strlen(node->name) + 1;
    struct member *member = calloc(1, sizeof *member + size);
    if (!member) {
        return DOUGONG_RING_NO_MEMORY;
    }
    memcpy(member->name, node->name, size);
    member->node = *node;
    member->node.name = member->name;
    member->label_size = label.size;
    member->hash = dougong_ring_hash(label.text, label.size);
    next->by_age[next->count++] = member;
    return DOUGONG_RING_OK;
}

/* Derives everything else from by_age. */
static enum dougong_ring_status complete(struct dougong_ring *next)
{
    for (uint32_t i = 0; i < next->count; i++) {
        next->by_label[i] = next->by_age[i];
        next->weight += next->by_age[i]->node.weight;
        next->load += next->by_age[i]->load;
    }
    qsort(next->by_label, next->count, sizeof(struct member *), compare_members);
    for (uint32_t i = 1; i < next->count; i++) {
        if (compare_members(&next->by_label[i - 1], &next->by_label[i]) == 0) {
            return DOUGONG_RING_DUPLICATE;
        }
    }
    enum dougong_ring_scheme scheme = next->options.scheme;
    bool has_circle = scheme == DOUGONG_RING_KETAMA || scheme == DOUGONG_RING_KARGER;
    return has_circle && next->count > 0 ? dougong_ring__circle_build(next) : DOUGONG_RING_OK;
}

/* Replaces the ring by the next one, or drops that one if anything has failed. */
static enum dougong_ring_status finish(struct dougong_ring *ring,
                                       struct dougong_ring *next,
                                       enum dougong_ring_status status)
{
    if (status == DOUGONG_RING_OK) {
        status = complete(next);
    }
    if (status != DOUGONG_RING_OK) {
        discard(next, ring->count);
        return status;
    }
    discard(ring, ring->count);
    *ring = *next;
    return DOUGONG_RING_OK;
}

enum dougong_ring_status dougong_ring_add(struct dougong_ring *ring,
                                          const struct dougong_ring_node *nodes,
                                          size_t count)
{
    if (!ring || (!nodes && count > 0)) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    if (count > DOUGONG_RING_NODES_MAX - ring->count) {
        return DOUGONG_RING_TOO_MANY_NODES;
    }
    if (count == 0) {
        return DOUGONG_RING_OK;
    }
    struct dougong_ring next;
    enum dougong_ring_status status = begin(ring, NULL, count, &next);
    for (size_t i = 0; i < count && status == DOUGONG_RING_OK; i++) {
        status = join(&next, &nodes[i]);
    }
    return finish(ring, &next, status);
}

enum dougong_ring_status dougong_ring_remove(struct dougong_ring *ring, const char *name)
{
    struct member *member;
    enum dougong_ring_status status = find(ring, name, &member);
    if (status != DOUGONG_RING_OK) {
        return status;
    }
    if (ring->options.scheme == DOUGONG_RING_JUMP && member != ring->by_age[ring->count - 1]) {
        return DOUGONG_RING_NOT_LAST;
    }
    struct dougong_ring next;
    status = finish(ring, &next, begin(ring, member, 0, &next));
    if (status == DOUGONG_RING_OK) {
        free(member);
    }
    return status;
}

/* ---- keys ------------------------------------------------------------------------------------ */

static inline enum dougong_ring_status rank(const struct dougong_ring *ring,
                                            const struct query *query,
                                            struct member **out_members)
{
    if (!query->key && query->key_size > 0) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    if (query->count > ring->count) {
        return DOUGONG_RING_TOO_FEW_NODES;
    }
    if (ring->options.scheme == DOUGONG_RING_RENDEZVOUS) {
        dougong_ring__rendezvous_rank(ring, query, out_members);
    } else if (ring->options.scheme == DOUGONG_RING_JUMP) {
        dougong_ring__jump_rank(ring, query, out_members);
    } else {
        dougong_ring__circle_rank(ring, query, out_members);
    }
    return DOUGONG_RING_OK;
}

enum dougong_ring_status dougong_ring_lookup(const struct dougong_ring *ring,
                                             const void *key,
                                             size_t key_size,
                                             const struct dougong_ring_node **out_node)
{
    if (!ring || !out_node) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    struct query query = {.key = key, .key_size = key_size, .count = 1};
    struct member *member;
    enum dougong_ring_status status = rank(ring, &query, &member);
    if (status == DOUGONG_RING_OK) {
        *out_node = &member->node;
    }
    return status;
}

enum dougong_ring_status dougong_ring_replicas(const struct dougong_ring *ring,
                                               const void *key,
                                               size_t key_size,
                                               size_t count,
                                               const struct dougong_ring_node **out_nodes)
{
    if (!ring || !out_nodes) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    if (count > DOUGONG_RING_REPLICAS_MAX) {
        return DOUGONG_RING_TOO_MANY_REPLICAS;
    }
    if (count == 0) {
        return DOUGONG_RING_OK;
    }
    struct query query = {.key = key, .key_size = key_size, .count = count};
    struct member *members[DOUGONG_RING_REPLICAS_MAX];
    enum dougong_ring_status status = rank(ring, &query, members);
    for (size_t i = 0; i < count && status == DOUGONG_RING_OK; i++) {
        out_nodes[i] = &members[i]->node;
    }
    return status;
}

enum dougong_ring_status dougong_ring_acquire(struct dougong_ring *ring,
                                              const void *key,
                                              size_t key_size,
                                              const struct dougong_ring_node **out_node)
{
    if (!ring || !out_node) {
        return DOUGONG_RING_NULL_ARGUMENT;
    }
    if (ring->options.scheme == DOUGONG_RING_JUMP) {
        return DOUGONG_RING_UNSUPPORTED;
    }
    if (ring->load == DOUGONG_RING_LOAD_MAX) {
        return DOUGONG_RING_TOO_MUCH_LOAD;
    }
    struct query query = {.key = key, .key_size = key_size, .count = 1, .needs_room = true};
    struct member *member;
    enum dougong_ring_status status = rank(ring, &query, &member);
    if (status == DOUGONG_RING_OK) {
        member->load++;
        ring->load++;
        *out_node = &member->node;
    }
    return status;
}

enum dougong_ring_status dougong_ring_release(struct dougong_ring *ring, const char *name)
{
    struct member *member;
    enum dougong_ring_status status = find(ring, name, &member);
    if (status != DOUGONG_RING_OK) {
        return status;
    }
    if (member->load == 0) {
        return DOUGONG_RING_NO_LOAD;
    }
    member->load--;
    ring->load--;
    return DOUGONG_RING_OK;
}
