/* What the schemes promise: little movement, balance, weights, distinct replicas, bounded loads. */
#include <math.h>
#include <string.h>

#include "fixture.h"

#define NODES 12

/* The keys' orders on a ring with some node must be those without it, plus that node. */
static void check_only_difference(const struct dougong_ring *with,
                                  const struct dougong_ring *without,
                                  unsigned count_without,
                                  unsigned node)
{
    for (unsigned key = 0; key < 500; key++) {
        unsigned longer[NODES];
        unsigned shorter[NODES];
        replicas(with, key, count_without + 1, longer);
        replicas(without, key, count_without, shorter);
        for (unsigned i = 0, at = 0; i < count_without; i++, at++) {
            at += longer[at] == node;
            CHECK_EQ(longer[at], shorter[i]);
        }
    }
}

/* Ketama keeps this only for equal weights, and for numbers of nodes that round alike. */
TEST(adding_or_removing_a_node_leaves_the_order_of_the_others)
{
    for (EACH_SCHEME(scheme)) {
        bool has_weights = scheme == DOUGONG_RING_KARGER || scheme == DOUGONG_RING_RENDEZVOUS;
        struct dougong_ring *with = create_equal(scheme, 1);
        struct dougong_ring *without = create_equal(scheme, 1);
        for (unsigned node = 1; node < NODES; node++) {
            uint32_t weight = has_weights ? 1 + random_below(5) : 1;
            add(with, node, weight);
            check_only_difference(with, without, node, node);
            add(without, node, weight);
        }
        for (unsigned left = NODES - 1; left > 0; left--) {
            unsigned node = scheme == DOUGONG_RING_JUMP ? left : left * 5 % NODES;
            struct text name = numbered("n", node);
            CHECK_OK(dougong_ring_remove(without, name.bytes));
            check_only_difference(with, without, left, node);
            CHECK_OK(dougong_ring_remove(with, name.bytes));
        }
        dougong_ring_destroy(with);
        dougong_ring_destroy(without);
    }
}

TEST(the_order_of_adding_does_not_matter)
{
    for (enum dougong_ring_scheme scheme = 1; scheme < DOUGONG_RING_JUMP; scheme++) {
        struct dougong_ring *rings[2] = {create_empty(scheme), create_empty(scheme)};
        add(rings[1], NODES, 7);
        for (unsigned i = 0; i < NODES; i++) {
            add(rings[0], i, 1 + i);
            add(rings[1], i * 7 % NODES, 1 + i * 7 % NODES);
        }
        CHECK_OK(dougong_ring_remove(rings[1], "n12"));
        for (unsigned key = 0; key < 2000; key++) {
            CHECK_EQ(lookup(rings[0], key), lookup(rings[1], key));
            CHECK_EQ(acquire(rings[0], key), acquire(rings[1], key));
        }
        dougong_ring_destroy(rings[0]);
        dougong_ring_destroy(rings[1]);
    }
}

TEST(replicas_are_distinct_and_a_larger_count_only_appends)
{
    const unsigned counts[] = {1, 2, 7, DOUGONG_RING_REPLICAS_MAX, 70};
    for (EACH_SCHEME(scheme)) {
        for (unsigned c = 0; c < 5; c++) {
            struct dougong_ring *ring = create_equal(scheme, counts[c]);
            unsigned most = c < 4 ? counts[c] : DOUGONG_RING_REPLICAS_MAX;
            for (unsigned key = 0; key < 100; key++) {
                unsigned all[DOUGONG_RING_REPLICAS_MAX];
                unsigned some[DOUGONG_RING_REPLICAS_MAX];
                bool is_seen[70] = {false};
                replicas(ring, key, most, all);
                for (unsigned i = 0; i < most; i++) {
                    CHECK(!is_seen[all[i]]);
                    is_seen[all[i]] = true;
                }
                CHECK_EQ(lookup(ring, key), all[0]);
                replicas(ring, key, 1 + key % most, some);
                CHECK(memcmp(all, some, (1 + key % most) * sizeof *some) == 0);
            }
            dougong_ring_destroy(ring);
        }
    }
}

/* The share of a node with p points deviates by about 1 / sqrt(p), that of k keys likewise. */
static void check_share(enum dougong_ring_scheme scheme, unsigned held, double fair, double points)
{
    bool has_circle = scheme == DOUGONG_RING_KETAMA || scheme == DOUGONG_RING_KARGER;
    CHECK(fabs(held / fair - 1) < 4 * sqrt(1 / fair + (has_circle ? 1 / points : 0)));
}

TEST(equal_nodes_get_equal_shares_of_each_replica)
{
    for (EACH_SCHEME(scheme)) {
        struct dougong_ring *ring = create_equal(scheme, NODES);
        unsigned held[3][NODES] = {{0}};
        for (unsigned key = 0; key < 5000 * NODES; key++) {
            unsigned order[3];
            replicas(ring, key, 3, order);
            for (unsigned place = 0; place < 3; place++) {
                held[place][order[place]]++;
            }
        }
        for (unsigned i = 0; i < 3 * NODES; i++) {
            check_share(scheme, held[i / NODES][i % NODES], 5000, 160);
        }
        dougong_ring_destroy(ring);
    }
}

TEST(shares_follow_the_weights)
{
    for (enum dougong_ring_scheme scheme = 1; scheme < DOUGONG_RING_JUMP; scheme++) {
        bool is_karger = scheme == DOUGONG_RING_KARGER;
        struct dougong_ring *ring =
            create((struct dougong_ring_options){scheme, is_karger ? 5000 : 0, 0});
        unsigned held[3] = {0};
        for (unsigned node = 0; node < 3; node++) {
            add(ring, node, 1U << node);
        }
        for (unsigned key = 0; key < 70000; key++) {
            held[lookup(ring, key)]++;
        }
        for (unsigned node = 0; node < 3; node++) {
            check_share(scheme, held[node], 10000 << node, (is_karger ? 5000 : 68) << node);
        }
        dougong_ring_destroy(ring);
    }
}

TEST(rendezvous_orders_the_nodes_by_the_public_score)
{
    struct dougong_ring *ring = create_empty(DOUGONG_RING_RENDEZVOUS);
    uint32_t weights[40];
    uint64_t hashes[40];
    for (unsigned node = 0; node < 40; node++) {
        struct text name = numbered("n", node);
        hashes[node] = dougong_ring_hash(name.bytes, name.size);
        weights[node] = UINT32_MAX >> random_below(8);
        add(ring, node, weights[node]);
    }
    for (unsigned key = 0; key < 5000; key++) {
        struct text text = numbered("key:", key);
        uint64_t hash = dougong_ring_hash(text.bytes, text.size);
        unsigned order[4];
        unsigned place = key % 4;
        replicas(ring, key, place + 1, order);
        double score = dougong_ring_score(hash, hashes[order[place]], weights[order[place]]);
        unsigned better = 0;
        for (unsigned node = 0; node < 40; node++) {
            better += dougong_ring_score(hash, hashes[node], weights[node]) > score;
        }
        CHECK_EQ(better, place);
    }
    dougong_ring_destroy(ring);
}

static void check_loads_are_bounded(enum dougong_ring_scheme scheme, uint32_t percent)
{
    struct dougong_ring *ring = create((struct dougong_ring_options){scheme, 0, percent});
    uint64_t loads[NODES] = {0};
    uint64_t load = 0;
    uint64_t weight = 0;
    for (unsigned node = 0; node < NODES; node++) {
        add(ring, node, 1 + node % 3);
        weight += 1 + node % 3;
    }
    for (unsigned step = 0; step < 3000; step++) {
        unsigned node = random_below(NODES);
        if (step % 3 == 0 && loads[node] > 0) {
            CHECK_OK(dougong_ring_release(ring, numbered("n", node).bytes));
            loads[node]--;
            load--;
        } else if (step % 500 == 1) {
            CHECK_OK(dougong_ring_remove(ring, numbered("n", node).bytes));
            add(ring, node, 1 + node % 3);
            load -= loads[node];
            loads[node] = 0;
        }
        /* Half of the load is for one hot key. */
        unsigned key = step % 2 * step;
        unsigned order[NODES];
        replicas(ring, key, NODES, order);
        unsigned got = acquire(ring, key);
        loads[got]++;
        load++;
        for (unsigned i = 0; i == 0 || order[i - 1] != got; i++) {
            uint64_t allowed = (percent ? percent : 125) * load * (1 + order[i] % 3);
            uint64_t bound = (allowed + 100 * weight - 1) / (100 * weight);
            CHECK(order[i] == got ? loads[got] <= bound : loads[order[i]] >= bound);
        }
    }
    dougong_ring_destroy(ring);
}

TEST(load_goes_to_the_first_node_that_stays_within_its_bound)
{
    for (enum dougong_ring_scheme scheme = 1; scheme < DOUGONG_RING_JUMP; scheme++) {
        check_loads_are_bounded(scheme, 0);
        check_loads_are_bounded(scheme, 100);
        check_loads_are_bounded(scheme, 300);
    }
}

/* Other results would move the data of every user. These follow from lib/README.md. */
TEST(results_never_change)
{
    const uint64_t wanted[] = {0x6c550cb46190256b,
                               0x9f9c989074a28457,
                               0x9aaafeabd38753aa,
                               0xd2ed84a864d2b730};
    for (EACH_SCHEME(scheme)) {
        struct dougong_ring *ring = create_empty(scheme);
        for (unsigned node = 0; node < NODES; node++) {
            add(ring, node, scheme == DOUGONG_RING_JUMP ? 1 : 1 + node % 3);
        }
        uint64_t sum = 0;
        for (unsigned key = 0; key < 1000; key++) {
            unsigned order[3];
            replicas(ring, key, 3, order);
            for (unsigned place = 0; place < 3; place++) {
                sum = sum * 31 + order[place];
            }
        }
        CHECK_EQ(sum, wanted[scheme - 1]);
        dougong_ring_destroy(ring);
    }
}
