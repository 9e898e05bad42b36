/* Bad input, every limit and one beyond it, and a failure of each allocation. */
#include <string.h>

#include "fixture.h"
#include "ring_internal.h"

/* The linker sends the library's calls here. At 0 this one fails; below 0 none does. */
static int allocations_left = -1;

void *__real_calloc(size_t count, size_t size);
void *__wrap_calloc(size_t count, size_t size);

void *__wrap_calloc(size_t count, size_t size)
{
    return allocations_left >= 0 && allocations_left-- == 0 ? NULL : __real_calloc(count, size);
}

static void check_is_as(const struct dougong_ring *ring, unsigned count)
{
    struct dougong_ring *twin = create_equal(ring->options.scheme, count);
    CHECK_EQ(ring->count, count);
    for (unsigned key = 0; key < 100; key++) {
        CHECK_EQ(lookup(ring, key), lookup(twin, key));
    }
    dougong_ring_destroy(twin);
}

TEST(a_failed_allocation_changes_nothing)
{
    const struct dougong_ring_node nodes[] = {{"n3", 1, (void *)3}, {"n4", 1, (void *)4}};
    for (EACH_SCHEME(scheme)) {
        struct dougong_ring *ring = NULL;
        allocations_left = 0;
        CHECK_EQ(dougong_ring_create(&(struct dougong_ring_options){.scheme = scheme}, &ring),
                 DOUGONG_RING_NO_MEMORY);
        CHECK(!ring);
        ring = create_equal(scheme, 3);
        for (int is_removal = 0; is_removal < 2; is_removal++) {
            for (int failing = 0;; failing++) {
                allocations_left = failing;
                enum dougong_ring_status status =
                    is_removal ? dougong_ring_remove(ring, "n4") : dougong_ring_add(ring, nodes, 2);
                bool has_failed = allocations_left < 0;
                allocations_left = -1;
                CHECK_EQ(status, has_failed ? DOUGONG_RING_NO_MEMORY : DOUGONG_RING_OK);
                if (!has_failed) {
                    CHECK(failing >= 2);
                    break;
                }
                check_is_as(ring, is_removal ? 5 : 3);
            }
        }
        check_is_as(ring, 4);
        dougong_ring_destroy(ring);
    }
}

TEST(null_is_refused)
{
    struct dougong_ring *ring = create_equal(DOUGONG_RING_KETAMA, 1);
    const struct dougong_ring_node *node = NULL;
    const enum dougong_ring_status statuses[] = {
        dougong_ring_create(NULL, &ring),
        dougong_ring_create(&ring->options, NULL),
        add_named(NULL, "a", 1),
        add_named(ring, NULL, 1),
        dougong_ring_add(ring, NULL, 1),
        dougong_ring_remove(NULL, "n0"),
        dougong_ring_remove(ring, NULL),
        dougong_ring_lookup(NULL, "k", 1, &node),
        dougong_ring_lookup(ring, NULL, 1, &node),
        dougong_ring_lookup(ring, "k", 1, NULL),
        dougong_ring_replicas(NULL, "k", 1, 1, &node),
        dougong_ring_replicas(ring, NULL, 1, 1, &node),
        dougong_ring_replicas(ring, "k", 1, 1, NULL),
        dougong_ring_acquire(NULL, "k", 1, &node),
        dougong_ring_acquire(ring, NULL, 1, &node),
        dougong_ring_acquire(ring, "k", 1, NULL),
        dougong_ring_release(NULL, "n0"),
        dougong_ring_release(ring, NULL),
    };
    for (size_t i = 0; i < sizeof statuses / sizeof *statuses; i++) {
        CHECK_EQ(statuses[i], DOUGONG_RING_NULL_ARGUMENT);
    }
    CHECK(!node);
    dougong_ring_destroy(ring);
    dougong_ring_destroy(NULL);
}

TEST(options_have_limits)
{
    const struct dougong_ring_options bad[] = {
        {0, 0, 0},
        {DOUGONG_RING_JUMP + 1, 0, 0},
        {DOUGONG_RING_KETAMA, 160, 0},
        {DOUGONG_RING_JUMP, 0, 125},
        {DOUGONG_RING_KARGER, DOUGONG_RING_POINTS_MAX + 1, 0},
        {DOUGONG_RING_KARGER, 0, DOUGONG_RING_LOAD_PERCENT_MIN - 1},
        {DOUGONG_RING_KARGER, 0, DOUGONG_RING_LOAD_PERCENT_MAX + 1},
    };
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct dougong_ring *ring;
        CHECK_EQ(dougong_ring_create(&bad[i], &ring), DOUGONG_RING_BAD_OPTION);
    }
    dougong_ring_destroy(create((struct dougong_ring_options){DOUGONG_RING_KARGER,
                                                              DOUGONG_RING_POINTS_MAX,
                                                              DOUGONG_RING_LOAD_PERCENT_MAX}));
}

TEST(one_bad_node_keeps_all_out)
{
    char name[DOUGONG_RING_NAME_SIZE_MAX + 2] = {0};
    memset(name, 'x', DOUGONG_RING_NAME_SIZE_MAX + 1);
    const struct {
        struct dougong_ring_node node;
        enum dougong_ring_status status;
    } cases[] = {
        {{"", 1, NULL}, DOUGONG_RING_BAD_NAME},
        {{name, 1, NULL}, DOUGONG_RING_BAD_NAME},
        {{"a", 0, NULL}, DOUGONG_RING_BAD_WEIGHT},
        {{"n1", 1, NULL}, DOUGONG_RING_DUPLICATE},
        {{"good", 1, NULL}, DOUGONG_RING_DUPLICATE},
    };
    for (EACH_SCHEME(scheme)) {
        struct dougong_ring *ring = create_equal(scheme, 3);
        for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
            const struct dougong_ring_node nodes[] = {{"good", 1, NULL}, cases[i].node};
            CHECK_EQ(dougong_ring_add(ring, nodes, 2), cases[i].status);
            check_is_as(ring, 3);
        }
        CHECK_OK(add_named(ring, name + 1, 1));
        CHECK_OK(dougong_ring_remove(ring, name + 1));
        dougong_ring_destroy(ring);
    }
}

TEST(a_ring_may_be_empty_and_so_may_a_key)
{
    for (EACH_SCHEME(scheme)) {
        struct dougong_ring *ring = create_empty(scheme);
        for (int round = 0; round < 2; round++) {
            const struct dougong_ring_node *nodes[2];
            CHECK_OK(dougong_ring_add(ring, NULL, 0));
            CHECK_OK(dougong_ring_replicas(ring, "k", 1, 0, nodes));
            CHECK_EQ(dougong_ring_lookup(ring, "k", 1, nodes), DOUGONG_RING_TOO_FEW_NODES);
            CHECK_EQ(dougong_ring_remove(ring, "n0"), DOUGONG_RING_NOT_FOUND);
            add(ring, 0, 1);
            CHECK_OK(dougong_ring_lookup(ring, NULL, 0, nodes));
            CHECK_EQ(dougong_ring_replicas(ring, "k", 1, 2, nodes), DOUGONG_RING_TOO_FEW_NODES);
            CHECK_OK(dougong_ring_remove(ring, nodes[0]->name));
        }
        dougong_ring_destroy(ring);
    }
}

TEST(a_node_outlasts_changes_of_the_others)
{
    struct dougong_ring *ring = create_equal(DOUGONG_RING_KARGER, 1);
    const struct dougong_ring_node *node;
    CHECK_OK(dougong_ring_lookup(ring, "k", 1, &node));
    add(ring, 1, 1);
    CHECK_OK(dougong_ring_remove(ring, "n1"));
    CHECK_TEXT(node->name, "n0");
    dougong_ring_destroy(ring);
}

TEST(jump_has_no_weights_no_loads_and_removes_only_its_last_node)
{
    struct dougong_ring *ring = create_equal(DOUGONG_RING_JUMP, 11);
    const struct dougong_ring_node *node;
    CHECK_EQ(add_named(ring, "a", 2), DOUGONG_RING_BAD_WEIGHT);
    CHECK_EQ(dougong_ring_acquire(ring, "k", 1, &node), DOUGONG_RING_UNSUPPORTED);
    CHECK_EQ(dougong_ring_remove(ring, "n9"), DOUGONG_RING_NOT_LAST);
    CHECK_OK(dougong_ring_remove(ring, "n10"));
    CHECK_OK(dougong_ring_remove(ring, "n9"));
    dougong_ring_destroy(ring);
}

TEST(nodes_and_replicas_have_limits)
{
    static struct text names[DOUGONG_RING_NODES_MAX];
    static struct dougong_ring_node nodes[DOUGONG_RING_NODES_MAX];
    for (unsigned i = 0; i < DOUGONG_RING_NODES_MAX; i++) {
        names[i] = numbered("n", i);
        nodes[i] = (struct dougong_ring_node){names[i].bytes, 1, NULL};
    }
    struct dougong_ring *ring = create_empty(DOUGONG_RING_JUMP);
    CHECK_OK(dougong_ring_add(ring, nodes, DOUGONG_RING_NODES_MAX));
    CHECK_EQ(add_named(ring, "a", 1), DOUGONG_RING_TOO_MANY_NODES);
    CHECK_EQ(dougong_ring_add(ring, nodes, SIZE_MAX), DOUGONG_RING_TOO_MANY_NODES);
    const struct dougong_ring_node *found[DOUGONG_RING_REPLICAS_MAX];
    CHECK_OK(dougong_ring_replicas(ring, "k", 1, DOUGONG_RING_REPLICAS_MAX, found));
    CHECK_EQ(dougong_ring_replicas(ring, "k", 1, DOUGONG_RING_REPLICAS_MAX + 1, found),
             DOUGONG_RING_TOO_MANY_REPLICAS);
    dougong_ring_destroy(ring);
}

TEST(points_have_a_limit)
{
    struct dougong_ring *ring = create((struct dougong_ring_options){DOUGONG_RING_KARGER, 1, 0});
    add(ring, 7, 1);
    CHECK_EQ(lookup(ring, 0), 7);
    CHECK_EQ(add_named(ring, "a", DOUGONG_RING_POINTS_MAX), DOUGONG_RING_TOO_MANY_POINTS);
    CHECK_EQ(add_named(ring, "a", UINT32_MAX), DOUGONG_RING_TOO_MANY_POINTS);
    add(ring, 8, DOUGONG_RING_POINTS_MAX - 1);
    CHECK_EQ(lookup(ring, 0), 8);
    dougong_ring_destroy(ring);
}

/* With the largest weights and loads, the bound's products have more than 64 bits. */
TEST(load_has_a_limit_and_cannot_be_negative)
{
    struct dougong_ring *ring =
        create((struct dougong_ring_options){DOUGONG_RING_RENDEZVOUS, 0, 100});
    const struct dougong_ring_node *node;
    CHECK_EQ(dougong_ring_acquire(ring, "k", 1, &node), DOUGONG_RING_TOO_FEW_NODES);
    for (unsigned i = 0; i < 3; i++) {
        add(ring, i, UINT32_MAX);
        CHECK_EQ(dougong_ring_release(ring, numbered("n", i).bytes), DOUGONG_RING_NO_LOAD);
        ring->by_age[i]->load = DOUGONG_RING_LOAD_MAX / 3 - 10;
        ring->load += ring->by_age[i]->load;
    }
    for (unsigned i = 0; i < 30; i++) {
        acquire(ring, 0);
    }
    for (unsigned i = 0; i < 3; i++) {
        CHECK_EQ(ring->by_age[i]->load, DOUGONG_RING_LOAD_MAX / 3);
    }
    CHECK_EQ(dougong_ring_acquire(ring, "k", 1, &node), DOUGONG_RING_TOO_MUCH_LOAD);
    CHECK_EQ(dougong_ring_release(ring, "a"), DOUGONG_RING_NOT_FOUND);
    dougong_ring_destroy(ring);
}

TEST(every_status_has_a_text_of_its_own)
{
    for (enum dougong_ring_status a = 0; a <= DOUGONG_RING_UNSUPPORTED; a++) {
        for (enum dougong_ring_status b = a + 1; b <= DOUGONG_RING_UNSUPPORTED + 1; b++) {
            CHECK(strcmp(dougong_ring_status_text(a), dougong_ring_status_text(b)) != 0);
        }
    }
    CHECK_TEXT(dougong_ring_status_text((enum dougong_ring_status)INT32_MIN), "unknown status");
}
