/*
 * Clients of Dougong's locks. bench/load.c cannot do this, as a release needs the token of a reply.
 *
 *     lock_client PORT CLIENTS ROUNDS own|shared PAUSE_US lease|session|set|two-sets
 *
 * rounds.h explains the arguments but the last. It says who owns the locks: a name with a lease of
 * its own, or a session for each client. "set" and "two-sets" put SETs of the lock's name to the
 * owner's name in the place of a round.
 */
#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "rounds.h"

#define EVENTS 256
#define SILENCE_NS UINT64_C(20000000000)
#define WORD_BYTES 64
#define MESSAGE_BYTES 512
/* No run lasts as long, so no lease is renewed and no wait ends with nil. */
#define LONG_MS "600000"

enum kind {
    KIND_LEASE,
    KIND_SESSION,
    KIND_SET,
    KIND_TWO_SETS,
    KIND_END
};

struct client;
typedef void reply_handler(struct client *c, const char *reply);
typedef void step(struct client *c);

struct client {
    int fd;
    char name[WORD_BYTES];
    char owner[WORD_BYTES];
    char token[WORD_BYTES];
    uint64_t since_ns;
    reply_handler *on_reply;
    size_t in_size;
    char in[MESSAGE_BYTES];
};

struct pause {
    struct client *client; /* or NULL */
    step *next;
    uint64_t until_ns;
};

static struct rounds rounds;
static struct pause paused;
static enum kind kind;
static int epoll;
static size_t asking; /* clients that wait for a reply */

/* ---- requests and replies -------------------------------------------------------------------- */

/* The words end with NULL. */
static void ask(struct client *c, reply_handler *on_reply, const char *const *words)
{
    char out[MESSAGE_BYTES];
    size_t count = 0;
    while (words[count] != NULL) {
        count++;
    }
    int size = sprintf(out, "*%zu\r\n", count);
    for (size_t i = 0; i < count; i++) {
        size += sprintf(out + size, "$%zu\r\n%s\r\n", strlen(words[i]), words[i]);
    }
    c->on_reply = on_reply;
    asking++;
    if (send(c->fd, out, (size_t)size, MSG_NOSIGNAL) != size) {
        fail("a connection broke");
    }
}

#define ASK(c, on_reply, ...) ask(c, on_reply, (const char *const[]){__VA_ARGS__, NULL})

/* No string in these replies has a line break, so counting lines is enough. */
static bool is_whole(const char *reply)
{
    for (long lines = 1; lines > 0; lines--) {
        const char *end = strchr(reply, '\n');
        if (end == NULL) {
            return false;
        }
        if ((reply[0] == '*' || reply[0] == '$') && reply[1] != '-') {
            lines += reply[0] == '*' ? strtol(reply + 1, NULL, 10) : 1;
        }
        reply = end + 1;
    }
    return true;
}

static void expect(const char *reply, const char *wanted)
{
    if (strcmp(reply, wanted) != 0) {
        fail(reply);
    }
}

static void take_input(struct client *c)
{
    ssize_t got = recv(c->fd, c->in + c->in_size, sizeof c->in - 1 - c->in_size, 0);
    if (got <= 0) {
        fail("a connection ended");
    }
    c->in_size += (size_t)got;
    c->in[c->in_size] = '\0';
    if (is_whole(c->in)) {
        c->in_size = 0;
        asking--;
        c->on_reply(c, c->in);
    }
}

/* The others go on during a pause, in which the former holder gets back into the queue. */
static void pause_before(struct client *c, step *next)
{
    if (rounds.pause_ns == 0) {
        next(c);
        return;
    }
    if (paused.client != NULL) {
        fail("only one client can pause at a time");
    }
    paused = (struct pause){c, next, now_ns() + rounds.pause_ns};
}

/* Runs until no client has anything left to do. */
static void run(void)
{
    struct epoll_event events[EVENTS];
    while (asking > 0 || paused.client != NULL) {
        uint64_t at_ns = now_ns();
        struct client *c = paused.client;
        if (c != NULL && at_ns >= paused.until_ns) {
            paused.client = NULL;
            paused.next(c);
            continue;
        }
        struct timespec wait = timespec_of(c != NULL ? paused.until_ns - at_ns : SILENCE_NS);
        int ready = epoll_pwait2(epoll, events, EVENTS, &wait, NULL);
        if ((ready == 0 && c == NULL) || (ready < 0 && errno != EINTR)) {
            fail("no reply for 20 s");
        }
        for (int i = 0; i < ready; i++) {
            take_input(events[i].data.ptr);
        }
    }
}

/* ---- rounds ---------------------------------------------------------------------------------- */

static void begin_round(struct client *c);

static void on_released(struct client *c, const char *reply)
{
    expect(reply, ":1\r\n");
    if (!rounds.is_shared) {
        rounds_end(&rounds, c->since_ns);
    }
    begin_round(c);
}

static void release(struct client *c)
{
    rounds_release(&rounds);
    ASK(c, on_released, "LOCK.RELEASE", c->name, c->owner, c->token);
}

static void on_granted(struct client *c, const char *reply)
{
    if (sscanf(reply, "*3 $%*[0-9] %63[0-9]", c->token) != 1) {
        fail(reply);
    }
    if (rounds.is_shared) {
        rounds_grant(&rounds, strtoull(c->token, NULL, 10));
        pause_before(c, release);
    } else {
        release(c);
    }
}

static void on_last_set(struct client *c, const char *reply)
{
    expect(reply, "+OK\r\n");
    rounds_end(&rounds, c->since_ns);
    begin_round(c);
}

static void on_first_set(struct client *c, const char *reply)
{
    expect(reply, "+OK\r\n");
    ASK(c, on_last_set, "SET", c->name, c->owner);
}

static void send_first(struct client *c)
{
    c->since_ns = now_ns();
    if (kind == KIND_LEASE) {
        ASK(c, on_granted, "LOCK.ACQUIRE", c->name, c->owner, "WAIT", LONG_MS, "TTL", LONG_MS);
    } else if (kind == KIND_SESSION) {
        ASK(c, on_granted, "LOCK.ACQUIRE", c->name, c->owner, "WAIT", LONG_MS);
    } else {
        ASK(c, kind == KIND_SET ? on_last_set : on_first_set, "SET", c->name, c->owner);
    }
}

static void begin_round(struct client *c)
{
    if (!rounds_begin(&rounds)) {
        return;
    }
    if (rounds.is_shared) {
        send_first(c);
    } else {
        pause_before(c, send_first);
    }
}

/* ---- main ------------------------------------------------------------------------------------ */

static void on_opened(struct client *c, const char *reply)
{
    if (sscanf(reply, "$%*[0-9] %63s", c->owner) != 1) {
        fail(reply);
    }
}

static void on_closed(struct client *c, const char *reply)
{
    (void)c;
    expect(reply, ":1\r\n");
}

static void open_client(struct client *c, size_t number)
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(rounds.port)};
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = c};
    int on = 1;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    c->fd = socket(AF_INET, SOCK_STREAM, 0);
    if (c->fd < 0 || connect(c->fd, (struct sockaddr *)&to, sizeof to) != 0 ||
        setsockopt(c->fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on) != 0 ||
        epoll_ctl(epoll, EPOLL_CTL_ADD, c->fd, &event) != 0) {
        fail("cannot connect");
    }
    (void)sprintf(c->name, "lock-%zu", rounds.is_shared ? 0 : number);
    (void)sprintf(c->owner, "client-%zu", number);
    if (kind == KIND_SESSION) {
        ASK(c, on_opened, "SESSION.OPEN", "TTL", LONG_MS);
    }
}

static enum kind kind_of(const char *word)
{
    static const char *const WORDS[KIND_END] = {"lease", "session", "set", "two-sets"};
    for (enum kind k = KIND_LEASE; k < KIND_END; k++) {
        if (strcmp(word, WORDS[k]) == 0) {
            return k;
        }
    }
    fail("the last argument is lease, session, set or two-sets");
}

int main(int argc, char **argv)
{
    if (argc != ROUNDS_ARGUMENTS + 1) {
        fail("PORT CLIENTS ROUNDS own|shared PAUSE_US lease|session|set|two-sets");
    }
    rounds_init(&rounds, argv);
    kind = kind_of(argv[ROUNDS_ARGUMENTS]);
    epoll = epoll_create1(0);
    size_t count = rounds.clients;
    struct client *clients = take(count, sizeof *clients);
    for (size_t i = 0; i < count; i++) {
        open_client(&clients[i], i);
    }
    run();
    for (size_t i = 0; i < count; i++) {
        begin_round(&clients[i]);
    }
    run();
    for (size_t i = 0; i < count && kind == KIND_SESSION; i++) {
        ASK(&clients[i], on_closed, "SESSION.CLOSE", clients[i].owner);
    }
    run();
    rounds_print(&rounds);
    free(clients);
    return 0;
}
