/*
 * Measures the ring library and libmemcached for bench/ring.py.
 *
 *     ring-bench NODES ROUNDS
 *
 * Prints a line for each scheme, with tabs between its name, its balance, the keys moved by adding
 * and by removing a node, and the nanoseconds per lookup of each round. No server is contacted.
 */
#include <dougong/ring.h>
#include <libmemcached/memcached.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define KEYS 1000000
#define KEYS_TIMED 100000
#define KEY_SIZE 16
#define NODES_MAX 1000
#define ROUNDS_MAX 99
#define PORT 11211
/* libmemcached aborts beyond this many servers. */
#define MEMCACHED_NODES_MAX 100

struct scheme {
    const char *name;
    struct dougong_ring_options options; /* With a load_percent, keys are acquired. */
    double ns[ROUNDS_MAX];
};

/* libmemcached comes last, so that it can be left out. */
static struct scheme schemes[] = {
    {.name = "rendezvous", .options = {DOUGONG_RING_RENDEZVOUS, 0, 0}},
    {.name = "jump", .options = {DOUGONG_RING_JUMP, 0, 0}},
    {.name = "Karger", .options = {DOUGONG_RING_KARGER, 0, 0}},
    {.name = "Karger, loads bounded at 125 %", .options = {DOUGONG_RING_KARGER, 0, 125}},
    {.name = "Karger, loads bounded at 105 %", .options = {DOUGONG_RING_KARGER, 0, 105}},
    {.name = "ketama", .options = {DOUGONG_RING_KETAMA, 0, 0}},
    {.name = "libmemcached"},
};
#define SCHEMES (sizeof schemes / sizeof *schemes)

static char keys[KEYS][KEY_SIZE + 1];
static char names[NODES_MAX + 1][32];

struct subject {
    struct dougong_ring *ring;
    memcached_st *memcached;
    bool is_bounded;
};

static void require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "ring-bench: %s\n", what);
        exit(EXIT_FAILURE);
    }
}

static void check(enum dougong_ring_status status)
{
    if (status != DOUGONG_RING_OK) {
        require(false, dougong_ring_status_text(status));
    }
}

static struct subject subject_create(const struct scheme *scheme, unsigned count)
{
    struct subject subject = {.is_bounded = scheme->options.load_percent > 0};
    if (scheme->options.scheme != 0) {
        static struct dougong_ring_node nodes[NODES_MAX + 1];
        for (unsigned i = 0; i < count; i++) {
            nodes[i] = (struct dougong_ring_node){names[i], 1, names[i]};
        }
        check(dougong_ring_create(&scheme->options, &subject.ring));
        check(dougong_ring_add(subject.ring, nodes, count));
        return subject;
    }
    subject.memcached = memcached_create(NULL);
    memcached_return_t status =
        memcached_behavior_set(subject.memcached, MEMCACHED_BEHAVIOR_KETAMA_WEIGHTED, 1);
    for (unsigned i = 0; i < count && status == MEMCACHED_SUCCESS; i++) {
        status = memcached_server_add_with_weight(subject.memcached, names[i], PORT, 1);
    }
    require(status == MEMCACHED_SUCCESS, "libmemcached refuses the servers");
    return subject;
}

static double cpu_ns(void)
{
    struct timespec now;
    require(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0, "no clock of CPU time");
    return (double)now.tv_sec * 1e9 + (double)now.tv_nsec;
}

/* Notes the node of each key on a new ring; returns the nanoseconds that a key took. */
static double place(const struct scheme *scheme, unsigned count, size_t key_count, uint32_t *out)
{
    struct subject subject = subject_create(scheme, count);
    double started = cpu_ns();
    for (size_t i = 0; i < key_count; i++) {
        if (subject.memcached) {
            out[i] = memcached_generate_hash(subject.memcached, keys[i], KEY_SIZE);
            continue;
        }
        const struct dougong_ring_node *node;
        check(subject.is_bounded ? dougong_ring_acquire(subject.ring, keys[i], KEY_SIZE, &node)
                                 : dougong_ring_lookup(subject.ring, keys[i], KEY_SIZE, &node));
        out[i] = (uint32_t)((size_t)((char *)node->data - (char *)names) / sizeof *names);
    }
    double took = cpu_ns() - started;
    dougong_ring_destroy(subject.ring);
    memcached_free(subject.memcached);
    return took / (double)key_count;
}

static uint32_t before[KEYS];
static uint32_t after[KEYS];

static double peak_over_average(unsigned count)
{
    unsigned held[NODES_MAX] = {0};
    unsigned peak = 0;
    for (size_t i = 0; i < KEYS; i++) {
        held[before[i]]++;
        peak = held[before[i]] > peak ? held[before[i]] : peak;
    }
    return (double)peak * count / KEYS;
}

/* The keys that move, as a multiple of those of the node that comes or goes. */
static double moved(const struct scheme *scheme, unsigned count_after, unsigned changed)
{
    place(scheme, count_after, KEYS, after);
    unsigned all = 0;
    unsigned needed = 0;
    for (size_t i = 0; i < KEYS; i++) {
        all += before[i] != after[i];
        needed += before[i] == changed || after[i] == changed;
    }
    return (double)all / needed;
}

static void report(const struct scheme *scheme, unsigned count, unsigned rounds)
{
    place(scheme, count, KEYS, before);
    printf("%s\t%f", scheme->name, peak_over_average(count));
    printf("\t%f", moved(scheme, count + 1, count));
    printf("\t%f", moved(scheme, count - 1, count - 1));
    for (unsigned round = 0; round < rounds; round++) {
        printf("\t%f", scheme->ns[round]);
    }
    printf("\n");
}

static unsigned number(const char *text, unsigned min, unsigned max)
{
    char *end;
    unsigned long value = strtoul(text, &end, 10);
    require(*end == '\0' && value >= min && value <= max, "2 to 1000 nodes, and 1 to 99 rounds");
    return (unsigned)value;
}

int main(int argc, char **argv)
{
    require(argc == 3, "usage: ring-bench NODES ROUNDS");
    unsigned count = number(argv[1], 2, NODES_MAX);
    unsigned rounds = number(argv[2], 1, ROUNDS_MAX);
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(keys[i], sizeof *keys, "key:%012u", i);
    }
    for (unsigned i = 0; i <= count; i++) {
        (void)snprintf(names[i], sizeof *names, "node%u.example", i);
    }
    size_t scheme_count = count < MEMCACHED_NODES_MAX ? SCHEMES : SCHEMES - 1;
    for (unsigned round = 0; round < rounds; round++) {
        for (size_t i = 0; i < scheme_count; i++) {
            struct scheme *scheme = &schemes[round % 2 ? scheme_count - 1 - i : i];
            scheme->ns[round] = place(scheme, count, KEYS_TIMED, before);
        }
    }
    for (size_t i = 0; i < scheme_count; i++) {
        report(&schemes[i], count, rounds);
    }
    return 0;
}
