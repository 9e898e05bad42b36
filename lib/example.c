/*
 * Prints where three keys lie, before and after a node is removed.
 *
 *     cc example.c $(pkg-config --cflags --libs dougong-ring)
 */
#include <dougong/ring.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(enum dougong_ring_status status)
{
    if (status != DOUGONG_RING_OK) {
        (void)fprintf(stderr, "example: %s\n", dougong_ring_status_text(status));
        exit(EXIT_FAILURE);
    }
}

static void show(const struct dougong_ring *ring)
{
    const char *keys[] = {"apple", "cherry", "plum"};
    for (size_t i = 0; i < 3; i++) {
        const struct dougong_ring_node *nodes[2];
        check(dougong_ring_replicas(ring, keys[i], strlen(keys[i]), 2, nodes));
        printf("%s: %s, then %s\n", keys[i], nodes[0]->name, nodes[1]->name);
    }
}

int main(void)
{
    const struct dougong_ring_options options = {DOUGONG_RING_RENDEZVOUS, 0, 0};
    const struct dougong_ring_node nodes[] = {
        {"north", 1, NULL},
        {"south", 1, NULL},
        {"west", 2, NULL},
    };
    struct dougong_ring *ring;
    check(dougong_ring_create(&options, &ring));
    check(dougong_ring_add(ring, nodes, 3));
    show(ring);

    puts("without west:");
    check(dougong_ring_remove(ring, "west"));
    show(ring);
    dougong_ring_destroy(ring);
    return 0;
}
