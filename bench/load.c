/*
 * A client that sends prepared bytes and measures: for what redis-benchmark cannot say, and fast
 * enough that the servers are what is measured. On Linux alone.
 *
 *     load [-k KEYS [-o ORDER]] PORT CLIENTS TASKS REQUESTS FILE [in-order | RATE [TIMES]]
 *
 * FILE has units: how many bytes and how many replies (u32 each, of this machine), then the bytes.
 * Each of CLIENTS connections has TASKS units under way; as soon as all replies to one have come
 * the next one follows, at random or in the file's order. Prints units per second, and the median
 * and 99th percentile of milliseconds from sending a unit to its last reply. An error in a reply
 * ends it with code 1. With a RATE, so many units a second are due whatever the replies do, each is
 * timed from when it was due, and SIGTERM ends the run early. The file TIMES then gets the
 * milliseconds of each unit, as floats of this machine.
 *
 * REQUESTS may be a time, such as 2.5s. No unit starts after it, and the number of units is printed
 * as a fourth figure.
 *
 * With -k the units have blanks (see blanks.h) for keys from 0 to KEYS - 1, whose ORDER is uniform,
 * zipf, sequential or shuffled. A nil reply is then an error, and the 99.9th percentile is printed
 * as the last figure.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "blanks.h"

#define USAGE "[-k KEYS [-o ORDER]] PORT CLIENTS TASKS REQUESTS FILE [in-order | RATE [TIMES]]"
#define EVENTS 256
#define READ_BYTES 65536u
#define SILENCE_NS UINT64_C(20000000000)
#define UNITS_A_SECOND_MAX 1e7

struct unit {
    const char *bytes;
    uint32_t size;
    uint32_t replies;
};

/* A unit under way. */
struct task {
    uint64_t since_ns;
    uint32_t replies_left;
};

struct connection {
    int fd;
    bool is_blocked;    /* the other end takes no more now */
    struct task *tasks; /* [task_count], a ring: the oldest at `first` */
    size_t first;
    size_t count;
    char *out; /* what is not sent yet */
    size_t out_size;
    size_t out_sent;
    size_t out_capacity;
    char *in; /* what is not understood yet */
    size_t in_size;
    size_t in_capacity;
};

static int epoll;
static struct unit *units;
static size_t unit_count;
static bool is_in_order;
static double rate;        /* units a second, or 0 */
static uint64_t length_ns; /* or 0, if the units are counted */
static volatile sig_atomic_t is_stopped;
static size_t task_count;
static uint64_t to_start; /* units */
static uint64_t done;
static float *times_ms;

static void fail(const char *what)
{
    (void)fprintf(stderr, "load: %s\n", what);
    exit(1);
}

static void *take(void *memory)
{
    if (memory == NULL) {
        fail("no memory");
    }
    return memory;
}

static uint64_t now_ns(void)
{
    struct timespec t;
    (void)clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000000000u + (uint64_t)t.tv_nsec;
}

static const struct unit *next_unit(void)
{
    static size_t taken;
    if (is_in_order) {
        return &units[taken++ % unit_count];
    }
    return &units[next_random() % unit_count];
}

static void read_units(const char *path)
{
    FILE *file = fopen(path, "rb");
    if (file == NULL || fseek(file, 0, SEEK_END) != 0) {
        fail("cannot read the units");
    }
    size_t size = (size_t)ftell(file);
    char *all = take(malloc(size + 1));
    rewind(file);
    if (fread(all, 1, size, file) != size) {
        fail("cannot read the units");
    }
    (void)fclose(file);
    if (key_count > 0 && memchr(all, '~', size) != NULL) {
        make_text();
    }
    units = take(malloc((size / 8 + 1) * sizeof *units));
    for (size_t at = 0; at + 8 <= size; unit_count++) {
        struct unit *u = &units[unit_count];
        memcpy(&u->size, all + at, 4);
        memcpy(&u->replies, all + at + 4, 4);
        u->bytes = all + at + 8;
        at += 8 + u->size;
        if (at > size || u->replies == 0) {
            fail("broken units");
        }
    }
    if (unit_count == 0) {
        fail("no units");
    }
}

/* ---- replies --------------------------------------------------------------------------------- */

/* Bytes of the RESP value at `at`; 0: it is not all there. */
static size_t reply_size(const char *at, size_t size)
{
    size_t used = 0;
    for (uint64_t values = 1; values > 0; values--) {
        const char *line = at + used;
        const char *end = size > used ? memchr(line, '\n', size - used) : NULL;
        if (end == NULL) {
            return 0;
        }
        used = (size_t)(end - at) + 1;
        long number = strtol(line + 1, NULL, 10);
        if (line[0] == '-') {
            (void)fprintf(stderr, "load: %.*s\n", (int)(end - line), line);
            exit(1);
        }
        if (line[0] == '$' && number < 0 && key_count > 0) {
            fail("a key is missing");
        }
        if (line[0] == '*' && number > 0) {
            values += (uint64_t)number;
        } else if (line[0] == '$' && number >= 0) {
            used += (size_t)number + 2;
            if (used > size) {
                return 0;
            }
        }
    }
    return used;
}

/* ---- connections ----------------------------------------------------------------------------- */

static void start_task(struct connection *c, uint64_t at_ns)
{
    if (to_start == 0) {
        return;
    }
    const struct unit *u = next_unit();
    to_start--;
    c->tasks[(c->first + c->count++) % task_count] = (struct task){at_ns, u->replies};
    if (c->out_size + u->size >= c->out_capacity) {
        c->out_capacity = 2 * (c->out_size + u->size);
        c->out = take(realloc(c->out, c->out_capacity));
    }
    memcpy(c->out + c->out_size, u->bytes, u->size);
    if (key_count > 0) {
        c->out[c->out_size + u->size] = '\0';
        fill_blanks(c->out + c->out_size);
    }
    c->out_size += u->size;
}

static void watch_output(struct connection *c, bool is_blocked)
{
    struct epoll_event event = {.events = EPOLLIN | (is_blocked ? EPOLLOUT : 0u), .data.ptr = c};
    if (c->is_blocked != is_blocked && epoll_ctl(epoll, EPOLL_CTL_MOD, c->fd, &event) != 0) {
        fail("epoll_ctl");
    }
    c->is_blocked = is_blocked;
}

static void flush_out(struct connection *c)
{
    while (c->out_sent < c->out_size) {
        ssize_t sent = send(c->fd, c->out + c->out_sent, c->out_size - c->out_sent, MSG_NOSIGNAL);
        if (sent < 0 && errno == EAGAIN) {
            watch_output(c, true);
            return;
        }
        if (sent <= 0) {
            fail("a connection broke");
        }
        c->out_sent += (size_t)sent;
    }
    watch_output(c, false);
    c->out_size = 0;
    c->out_sent = 0;
}

static void take_reply(struct connection *c, uint64_t at_ns)
{
    if (c->count == 0) {
        fail("a reply that nobody asked for");
    }
    struct task *t = &c->tasks[c->first];
    if (--t->replies_left == 0) {
        times_ms[done++] = (float)(at_ns - t->since_ns) / 1e6f;
        c->first = (c->first + 1) % task_count;
        c->count--;
        if (rate == 0) {
            start_task(c, at_ns);
        }
    }
}

static void take_input(struct connection *c)
{
    if (c->in_capacity - c->in_size < READ_BYTES) {
        c->in_capacity = 2 * c->in_capacity + READ_BYTES;
        c->in = take(realloc(c->in, c->in_capacity + 1));
    }
    ssize_t got = recv(c->fd, c->in + c->in_size, c->in_capacity - c->in_size, 0);
    if (got < 0 && errno == EAGAIN) {
        return;
    }
    if (got <= 0) {
        fail("a connection ended");
    }
    uint64_t at_ns = now_ns();
    size_t used = 0;
    size_t size = 0;
    c->in_size += (size_t)got;
    c->in[c->in_size] = '\0'; /* for strtol */
    while ((size = reply_size(c->in + used, c->in_size - used)) > 0) {
        used += size;
        take_reply(c, at_ns);
    }
    memmove(c->in, c->in + used, c->in_size - used);
    c->in_size -= used;
}

static void open_connection(struct connection *c, int port)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    int on = 1;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    c->tasks = take(calloc(task_count, sizeof *c->tasks));
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof to) != 0 ||
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        fcntl(c->fd, F_SETFL, O_NONBLOCK) != 0 ||
        epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &event) != 0) {
        fail("cannot connect");
    }
}

/* One read a time, as others have their turn: epoll tells again what is left. */
static void on_event(struct connection *c, uint32_t events)
{
    if ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0) {
        take_input(c);
    }
    flush_out(c);
}

/* ---- main ------------------------------------------------------------------------------------ */

static int compare_times(const void *a, const void *b)
{
    float left = *(const float *)a;
    float right = *(const float *)b;
    return (left > right) - (left < right);
}

static void on_signal(int number)
{
    (void)number;
    is_stopped = 1;
}

/* Starts the units that are due, on each connection in turn. Returns the time until the next. */
static uint64_t start_due(struct connection *connections, size_t count, uint64_t started_ns)
{
    static uint64_t sent;
    for (; to_start > 0 && connections[sent % count].count < task_count; sent++) {
        uint64_t due_ns = started_ns + (uint64_t)((double)sent * 1e9 / rate);
        uint64_t at_ns = now_ns();
        if (due_ns > at_ns) {
            return due_ns - at_ns;
        }
        start_task(&connections[sent % count], due_ns);
        flush_out(&connections[sent % count]);
    }
    return SILENCE_NS;
}

static void run(struct connection *connections, size_t count, uint64_t requests)
{
    struct epoll_event events[EVENTS];
    uint64_t started_ns = now_ns();
    for (size_t i = 0; i < count && rate == 0; i++) {
        for (size_t t = 0; t < task_count; t++) {
            start_task(&connections[i], started_ns);
        }
        flush_out(&connections[i]);
    }
    while (done < requests && !(is_stopped && done > 0)) {
        uint64_t wait_ns = rate > 0 ? start_due(connections, count, started_ns) : SILENCE_NS;
        struct timespec wait = {(time_t)(wait_ns / 1000000000u), (long)(wait_ns % 1000000000u)};
        int ready = epoll_pwait2(epoll, events, EVENTS, &wait, NULL);
        if ((ready == 0 && wait_ns == SILENCE_NS) || (ready < 0 && errno != EINTR)) {
            fail("no reply for 20 s");
        }
        for (int i = 0; i < ready; i++) {
            on_event(events[i].data.ptr, events[i].events);
        }
        if (length_ns > 0 && now_ns() - started_ns >= length_ns) {
            requests -= to_start;
            to_start = 0;
        }
    }
    requests = done;
    double seconds = (double)(now_ns() - started_ns) / 1e9;
    qsort(times_ms, requests, sizeof *times_ms, compare_times);
    printf("%.1f %.4f %.4f",
           (double)requests / seconds,
           (double)times_ms[requests / 2],
           (double)times_ms[requests * 99 / 100]);
    if (length_ns > 0) {
        printf(" %zu", (size_t)requests);
    }
    if (key_count > 0) {
        printf(" %.4f", (double)times_ms[requests * 999 / 1000]);
    }
    putchar('\n');
}

static void save_times(const char *path)
{
    FILE *file = fopen(path, "wb");
    if (file == NULL || fwrite(times_ms, sizeof *times_ms, done, file) != done ||
        fclose(file) != 0) {
        fail("cannot save the times");
    }
}

static enum key_order key_order_of(const char *name)
{
    enum key_order order = UNIFORM;
    while (strcmp(name, key_order_names[order]) != 0) {
        if (++order == KEY_ORDERS) {
            fail("the orders are uniform, zipf, sequential and shuffled");
        }
    }
    return order;
}

static void read_options(int argc, char **argv)
{
    for (int option = 0; (option = getopt(argc, argv, "+k:o:")) != -1;) {
        if (option == 'o') {
            key_order = key_order_of(optarg);
        } else if (option != 'k' || (key_count = strtoull(optarg, NULL, 10)) == 0) {
            fail(USAGE);
        }
    }
}

int main(int argc, char **argv)
{
    read_options(argc, argv);
    argc -= optind - 1;
    argv += optind - 1;
    is_in_order = argc == 7 && strcmp(argv[6], "in-order") == 0;
    rate = argc == 7 || argc == 8 ? strtod(argv[6], NULL) : 0;
    if (argc != 6 && !is_in_order && rate <= 0) {
        fail(USAGE);
    }
    if (rate > 0) {
        (void)signal(SIGTERM, on_signal);
    }
    size_t count = strtoul(argv[2], NULL, 10);
    task_count = strtoul(argv[3], NULL, 10);
    char *unit = NULL;
    double amount = strtod(argv[4], &unit);
    length_ns = *unit == 's' ? (uint64_t)(amount * 1e9) : 0;
    uint64_t requests = (uint64_t)(*unit == 's' ? amount * UNITS_A_SECOND_MAX : amount);
    if (count == 0 || task_count == 0 || requests == 0) {
        fail("nothing to do");
    }
    to_start = requests;
    random_state += now_ns(); /* Otherwise all short runs would use the same few keys. */
    read_units(argv[5]);
    times_ms = take(malloc(requests * sizeof *times_ms));
    struct connection *connections = take(calloc(count, sizeof *connections));
    epoll = epoll_create1(0);
    for (size_t i = 0; i < count; i++) {
        open_connection(&connections[i], atoi(argv[1]));
    }
    run(connections, count, requests);
    if (argc == 8) {
        save_times(argv[7]);
    }
    return 0;
}
