/*
 * This program passes loopback connections on with a delay and a limited rate. relay.py starts it
 * and describes its model. It answers each line of its input with a number, and ends with that
 * input:
 *
 *   route FROM TO PORT         listens, and answers with the port; FROM -1 is read from a HELLO
 *   way FROM TO DELAY_US RATE  sets one direction of a link; RATE is in bytes per second, or 0
 *   carried FROM TO            answers with the bytes that have entered that direction
 */
#define _GNU_SOURCE
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#define PLACES 32
#define ROUTES_MAX 256
#define CONNECTIONS_MAX 2048
#define SECOND_US 1000000LL
/* Linux lets TCP send 4 MiB in a round trip, of which half is on its way at any time. */
#define FLIGHT_BYTES_MAX (2 << 20)
/* The socket's receive buffer is the queue in front of a slow link. */
#define QUEUE_BYTES (256 << 10)
#define PACKET_BYTES_MIN 1500
#define PACKET_BYTES_MAX (120 << 10)
/* A limited link takes packets that last this long, which bounds how often the relay wakes. */
#define PACKET_US 4000
/* It takes them this much ahead, so that a relay which is woken late loses none of the rate. */
#define AHEAD_US 20000
#define HELLO_MAGIC "DGONGPER"
#define HELLO_AT_SENDER 36

/* A way is one direction of a link. All connections between its two places share it. */
struct way {
    long long delay_us;
    long long rate;
    long long busy_until_us;
    long long carried;
};

struct route {
    int listener;
    int from;
    int to;
    int port;
};

/* An empty packet is the end of its flow. */
struct packet {
    struct packet *next;
    long long sent_us;
    size_t size;
    size_t written;
    char data[];
};

/* A flow is what one end of a connection sends to the other. */
struct flow {
    int source;
    struct packet *first;
    struct packet *last;
    size_t bytes;
    bool has_ended;
};

struct connection {
    struct route route;
    struct flow flows[2]; /* from the caller, and back */
};

static struct way ways[PLACES][PLACES];
static struct route routes[ROUTES_MAX];
static struct connection connections[CONNECTIONS_MAX];
static int route_count;
static int connection_count;

static void require(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "relay: %s (%s)\n", what, strerror(errno));
        exit(1);
    }
}

static long long now_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return t.tv_sec * SECOND_US + t.tv_nsec / 1000;
}

static struct sockaddr_in loopback(int port)
{
    return (struct sockaddr_in){
        .sin_family = AF_INET,
        .sin_port = htons((uint16_t)port),
        .sin_addr.s_addr = htonl(INADDR_LOOPBACK),
    };
}

/* Accepted sockets inherit these options. */
static int new_socket(void)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    require(fd >= 0, "no socket");
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){QUEUE_BYTES}, sizeof(int));
    return fd;
}

static int add_route(int from, int to, int port)
{
    struct sockaddr_in address = loopback(0);
    socklen_t size = sizeof address;
    int fd = new_socket();
    require(route_count < ROUTES_MAX && bind(fd, &address, size) == 0 &&
                listen(fd, SOMAXCONN) == 0 && getsockname(fd, &address, &size) == 0,
            "cannot listen");
    routes[route_count++] = (struct route){fd, from, to, port};
    return ntohs(address.sin_port);
}

static void obey(void)
{
    char line[128];
    char verb[16] = "";
    int from = 0;
    int to = 0;
    long long first = 0;
    long long second = 0;
    if (fgets(line, sizeof line, stdin) == NULL) {
        exit(0);
    }
    sscanf(line, "%15s %d %d %lld %lld", verb, &from, &to, &first, &second);
    bool is_route = strcmp(verb, "route") == 0;
    require(from >= (is_route ? -1 : 0) && from < PLACES && to >= 0 && to < PLACES, line);
    if (strcmp(verb, "way") == 0) {
        ways[from][to].delay_us = first;
        ways[from][to].rate = second;
    }
    printf("%lld\n", is_route ? add_route(from, to, (int)first) : ways[from][to].carried);
    fflush(stdout);
}

static void accept_caller(const struct route *route)
{
    int caller = accept4(route->listener, NULL, NULL, SOCK_NONBLOCK);
    if (caller < 0) {
        return;
    }
    require(connection_count < CONNECTIONS_MAX, "too many connections");
    struct sockaddr_in address = loopback(route->port);
    int callee = new_socket();
    (void)connect(callee, &address, sizeof address); /* A refusal shows in the first read. */
    connections[connection_count++] =
        (struct connection){*route, {{.source = caller}, {.source = callee}}};
}

static struct way *way_of(const struct connection *c, int side)
{
    int from = MAX(c->route.from, 0);
    return side == 0 ? &ways[from][c->route.to] : &ways[c->route.to][from];
}

/* A node writes its HELLO at once, so the first read has it. Any other caller is in place 0. */
static int place_of_caller(int fd)
{
    unsigned char hello[HELLO_AT_SENDER + 1];
    bool is_hello = recv(fd, hello, sizeof hello, MSG_PEEK) == sizeof hello &&
                    memcmp(hello, HELLO_MAGIC, strlen(HELLO_MAGIC)) == 0;
    return is_hello && hello[HELLO_AT_SENDER] < PLACES ? hello[HELLO_AT_SENDER] : 0;
}

static void take(struct connection *c, int side)
{
    struct flow *f = &c->flows[side];
    if (side == 0 && c->route.from < 0) {
        c->route.from = place_of_caller(f->source);
    }
    struct way *way = way_of(c, side);
    int ready = 0;
    ioctl(f->source, FIONREAD, &ready);
    long long most = MIN(ready + 1, PACKET_BYTES_MAX);
    if (way->rate > 0) {
        most = MIN(most, MAX(way->rate * PACKET_US / SECOND_US, PACKET_BYTES_MIN));
    }
    struct packet *p = malloc(sizeof *p + (size_t)most);
    require(p != NULL, "no memory");
    ssize_t size = read(f->source, p->data, (size_t)most);
    if (size < 0 && errno == EAGAIN) {
        free(p);
        return;
    }
    size = MAX(size, 0);
    long long now = now_us();
    way->busy_until_us = MAX(way->busy_until_us, now);
    way->busy_until_us += way->rate > 0 ? size * SECOND_US / way->rate : 0;
    way->carried += size;
    *p = (struct packet){.sent_us = way->busy_until_us, .size = (size_t)size};
    *(f->first == NULL ? &f->first : &f->last->next) = p;
    f->last = p;
    f->bytes += p->size;
    f->has_ended = size == 0;
}

/* Writes the packets that are due. A flow whose receiver has gone ends, and they are dropped. */
static void deliver(struct connection *c, int side, long long now)
{
    struct flow *f = &c->flows[side];
    int sink = c->flows[1 - side].source;
    while (f->first != NULL && f->first->sent_us + way_of(c, side)->delay_us <= now) {
        struct packet *p = f->first;
        ssize_t size = send(sink, p->data + p->written, p->size - p->written, MSG_NOSIGNAL);
        if (size < 0 && errno != EAGAIN) {
            f->has_ended = true;
        } else if ((p->written += (size_t)MAX(size, 0)) < p->size) {
            return;
        } else if (p->size == 0) {
            shutdown(sink, SHUT_WR);
        }
        f->first = p->next;
        f->bytes -= p->size;
        free(p);
    }
}

static void deliver_all(long long now)
{
    for (int i = connection_count - 1; i >= 0; i--) {
        struct flow *f = connections[i].flows;
        deliver(&connections[i], 0, now);
        deliver(&connections[i], 1, now);
        if (f[0].has_ended && f[1].has_ended && f[0].first == NULL && f[1].first == NULL) {
            close(f[0].source);
            close(f[1].source);
            connections[i] = connections[--connection_count];
        }
    }
}

/* Returns what one socket waits for, and lowers *wake_us to when that changes by itself. */
static struct pollfd wish(const struct connection *c, int side, long long now, long long *wake_us)
{
    const struct flow *f = &c->flows[side];
    const struct packet *arriving = c->flows[1 - side].first;
    short events = 0;
    long long free_us = way_of(c, side)->busy_until_us - AHEAD_US;
    if (free_us > now) {
        *wake_us = MIN(*wake_us, free_us);
    } else if (!f->has_ended && f->bytes < FLIGHT_BYTES_MAX) {
        events |= POLLIN;
    }
    if (arriving != NULL) {
        long long due_us = arriving->sent_us + way_of(c, 1 - side)->delay_us;
        if (due_us > now) {
            *wake_us = MIN(*wake_us, due_us);
        } else {
            events |= POLLOUT;
        }
    }
    return (struct pollfd){.fd = events != 0 ? f->source : -1, .events = events};
}

int main(void)
{
    static struct pollfd fds[2 * CONNECTIONS_MAX + ROUTES_MAX + 1];
    for (;;) {
        long long now = now_us();
        long long wake_us = now + SECOND_US / 2;
        deliver_all(now);
        int ends = 2 * connection_count;
        int input = ends + route_count;
        for (int i = 0; i < ends; i++) {
            fds[i] = wish(&connections[i / 2], i % 2, now, &wake_us);
        }
        for (int i = ends; i <= input; i++) {
            int fd = i < input ? routes[i - ends].listener : STDIN_FILENO;
            fds[i] = (struct pollfd){.fd = fd, .events = POLLIN};
        }
        ppoll(fds, (nfds_t)input + 1, &(struct timespec){.tv_nsec = (wake_us - now) * 1000}, NULL);
        for (int i = 0; i <= input; i++) {
            if ((fds[i].events & POLLIN) == 0 || (fds[i].revents & ~POLLOUT) == 0) {
                continue;
            }
            if (i < ends) {
                take(&connections[i / 2], i % 2);
            } else if (i < input) {
                accept_caller(&routes[i - ends]);
            } else {
                obey();
            }
        }
    }
}
