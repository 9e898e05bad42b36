/* Compares with libmemcached, which is only asked where a key belongs and contacts no server. */
#include <libmemcached/memcached.h>
#include <string.h>

#include "fixture.h"
#include "ring_internal.h"

#define SERVERS_MAX 100 /* libmemcached aborts beyond this. */

/* libmemcached's headers have the array of points, but leave this type incomplete. */
struct memcached_continuum_item_st {
    uint32_t index;
    uint32_t value;
};

struct server {
    struct text host;
    in_port_t port;
    uint32_t weight;
};

static memcached_st *their_ring(const struct server *servers, unsigned count)
{
    memcached_st *theirs = memcached_create(NULL);
    CHECK_EQ(memcached_behavior_set(theirs, MEMCACHED_BEHAVIOR_KETAMA_WEIGHTED, 1), 0);
    memcached_server_list_st list = NULL;
    for (unsigned i = 0; i < count; i++) {
        memcached_return_t status;
        list = memcached_server_list_append_with_weight(list,
                                                        servers[i].host.bytes,
                                                        servers[i].port,
                                                        servers[i].weight,
                                                        &status);
        CHECK_EQ(status, MEMCACHED_SUCCESS);
    }
    CHECK_EQ(memcached_server_push(theirs, list), MEMCACHED_SUCCESS);
    memcached_server_list_free(list);
    return theirs;
}

static struct dougong_ring *our_ring(const struct server *servers, unsigned count)
{
    char names[SERVERS_MAX][48];
    struct dougong_ring_node nodes[SERVERS_MAX];
    for (unsigned i = 0; i < count; i++) {
        (void)snprintf(names[i], sizeof *names, "%s:%u", servers[i].host.bytes, servers[i].port);
        nodes[i] = (struct dougong_ring_node){names[i], servers[i].weight, (void *)(uintptr_t)i};
    }
    struct dougong_ring *ours = create_empty(DOUGONG_RING_KETAMA);
    CHECK_OK(dougong_ring_add(ours, nodes, count));
    return ours;
}

static void compare_key(const struct dougong_ring *ours,
                        memcached_st *theirs,
                        const char *key,
                        size_t size)
{
    const struct dougong_ring_node *node;
    CHECK_OK(dougong_ring_lookup(ours, key, size, &node));
    CHECK_EQ(number_of(node), memcached_generate_hash(theirs, key, size));
}

static int compare_hosts(const void *a, const void *b)
{
    return strcmp(((const struct server *)a)->host.bytes, ((const struct server *)b)->host.bytes);
}

static void compare(struct server *servers, unsigned count)
{
    /* Where two points coincide, the two agree only if libmemcached's list is sorted. */
    qsort(servers, count, sizeof *servers, compare_hosts);
    memcached_st *theirs = their_ring(servers, count);
    struct dougong_ring *ours = our_ring(servers, count);
    CHECK_EQ(ours->circle.point_count, theirs->ketama.continuum_points_counter);
    for (uint32_t i = 0; i < ours->circle.point_count; i++) {
        struct point point = ours->circle.points[i];
        CHECK_EQ(point.position, theirs->ketama.continuum[i].value);
        CHECK_EQ(number_of(&ours->by_label[point.member_index]->node),
                 theirs->ketama.continuum[i].index);
    }
    char key[300];
    for (size_t size = 0; size < sizeof key; size++) {
        compare_key(ours, theirs, key, size);
        key[size] = (char)random_below(256);
    }
    for (unsigned i = 0; i < count; i++) {
        /* This key lies exactly on a point of the server. */
        const char *name = ours->by_age[i]->name;
        int size = snprintf(key, sizeof key, "%.*s-0", (int)ours->by_age[i]->label_size, name);
        compare_key(ours, theirs, key, (size_t)size);
    }
    dougong_ring_destroy(ours);
    memcached_free(theirs);
}

TEST(equal_servers_have_the_points_and_keys_of_libmemcached)
{
    struct server servers[SERVERS_MAX];
    for (unsigned count = 1; count <= SERVERS_MAX; count++) {
        servers[count - 1] = (struct server){numbered("10.0.0.", 100 + count), 11211, 1};
        compare(servers, count);
    }
}

TEST(weighted_servers_on_any_port_have_the_points_and_keys_of_libmemcached)
{
    const in_port_t ports[] = {11211, 11211, 11212, 1121, 1, 6379, 65535};
    const uint32_t weights_max[] = {2, 10, 1000, 1 << 25, UINT32_MAX};
    const char *hosts[] = {"cache-", "192.168.0.", "fe80::", "\xc3\xa4"};
    for (unsigned list = 0; list < 200; list++) {
        struct server servers[SERVERS_MAX];
        unsigned count = 1 + random_below(list % 8 == 0 ? SERVERS_MAX : 12);
        for (unsigned i = 0; i < count; i++) {
            servers[i].host = numbered(hosts[random_below(4)], 100 + i);
            servers[i].port = ports[random_below(7)];
            servers[i].weight = 1 + random_below(weights_max[list % 5]);
        }
        compare(servers, count);
    }
}

TEST(the_default_port_may_be_left_out)
{
    struct dougong_ring *ring = create_empty(DOUGONG_RING_KETAMA);
    CHECK_OK(add_named(ring, "a:11211", 1));
    CHECK_EQ(add_named(ring, "a", 1), DOUGONG_RING_DUPLICATE);
    CHECK_OK(add_named(ring, "a:111211", 1));
    CHECK_OK(dougong_ring_remove(ring, "a"));
    CHECK_EQ(dougong_ring_remove(ring, "a:11211"), DOUGONG_RING_NOT_FOUND);
    dougong_ring_destroy(ring);
}

TEST(a_server_without_points_is_the_last_replica_and_takes_load)
{
    struct dougong_ring *ring =
        create((struct dougong_ring_options){.scheme = DOUGONG_RING_KETAMA, .load_percent = 100});
    add(ring, 0, 1);
    add(ring, 1, 100);
    unsigned loads[2] = {0};
    for (unsigned key = 0; key < 1010; key++) {
        unsigned order[2];
        replicas(ring, key, 2, order);
        CHECK(order[0] == 1 && order[1] == 0);
        loads[acquire(ring, key)]++;
    }
    CHECK_EQ(loads[0], 10);
    dougong_ring_destroy(ring);
}

TEST(of_two_points_in_one_place_the_lower_name_wins_in_any_order)
{
    const char *names[] = {"h521", "h543"};
    const char *key = "h543-34"; /* It lies on that place. */
    for (unsigned first = 0; first < 2; first++) {
        struct dougong_ring *ring = create_empty(DOUGONG_RING_KETAMA);
        CHECK_OK(add_named(ring, names[first], 1));
        CHECK_OK(add_named(ring, names[1 - first], 1));
        unsigned there = 0;
        for (uint32_t i = 0; i < ring->circle.point_count; i++) {
            there +=
                ring->circle.points[i].position == dougong_ring__ketama_position(key, strlen(key));
        }
        CHECK_EQ(there, 2);
        const struct dougong_ring_node *node;
        CHECK_OK(dougong_ring_lookup(ring, key, strlen(key), &node));
        CHECK_TEXT(node->name, names[0]);
        dougong_ring_destroy(ring);
    }
}
