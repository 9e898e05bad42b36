/* The loop runs only inside RUN_UNTIL, so a test decides how far a thread gets ahead of it. */
#include <errno.h>
#include <netinet/tcp.h>

#include "adapters/uv/uv_io.h"
#include "uv_server.h"

#define PAIRS_MAX 100u
#define STOP_BYTE '!'

/* A connection with both of its ends. */
struct pair {
    struct env_conn *conn;
    struct env_cipher cipher;
    int client_fd;
    int server_fd;
    struct buf read;     /* by the server */
    struct buf received; /* by the client */
    size_t read_at_return;
    size_t outlined;
    bool echoes;
    bool is_connected;
    bool is_paused;
    bool is_blocked;
    bool is_ended;
    bool is_broken;
    bool is_closed;
    bool has_client_seen_end;
};

static struct server server;
static struct pair pairs[PAIRS_MAX];
static unsigned pair_count;
static uint8_t pattern[16 * MIB];
static uint64_t deadline_us;

/* The outline is a copy of the input, in whole pairs of bytes. */
static size_t outline_pairs(struct bytes input, struct buf *outline)
{
    size_t size = input.size - input.size % 2;
    buf_append(outline, input.data, size);
    return size;
}

static void on_read(struct env_conn *conn, struct bytes bytes)
{
    struct pair *p = conn->owner;
    CHECK(!p->is_paused && !p->is_ended);
    CHECK(conn->outline.size <= bytes.size &&
          bytes_equal(conn->outline, bytes_of(bytes.data, conn->outline.size)));
    p->outlined += conn->outline.size;
    buf_append_bytes(&p->read, bytes);
    if (p->echoes) {
        CHECK(env_conn_write(conn, bytes));
    }
}

static void on_ended(struct env_conn *conn)
{
    struct pair *p = conn->owner;
    CHECK(!p->is_paused && !p->is_ended);
    p->is_ended = true;
}

static void on_broken(struct env_conn *conn)
{
    ((struct pair *)conn->owner)->is_broken = true;
    env_conn_close(conn);
}

static void on_unblocked(struct env_conn *conn)
{
    struct pair *p = conn->owner;
    CHECK(p->is_blocked && env_conn_unsent(conn) == 0);
    p->is_blocked = false;
}

static void on_closed(struct env_conn *conn)
{
    ((struct pair *)conn->owner)->is_closed = true;
}

static void on_connected(struct env_conn *conn)
{
    ((struct pair *)conn->owner)->is_connected = true;
}

static const struct env_conn_events peer_events = {
    .connected = on_connected,
    .read = on_read,
    .ended = on_ended,
    .drained = on_unblocked,
    .closed = on_closed,
};

static void stop_loop(void *owner)
{
    uv_env_stop(((struct world *)owner)->uv);
}

static bool nap(void)
{
    (void)usleep(20);
    bool is_in_time = env_now_us(server.w.env) < deadline_us;
    CHECK(is_in_time);
    return is_in_time;
}

#define RUN_UNTIL(condition)                                                                       \
    while (!(condition) && nap()) {                                                                \
        uv_env_run(server.w.uv);                                                                   \
    }

static void begin(unsigned threads)
{
    static const struct env_conn_events events = {
        .read = on_read,
        .ended = on_ended,
        .broken = on_broken,
        .drained = on_unblocked,
        .closed = on_closed,
    };
    server_init(&server, &events);
    server.listener.allows_threads = true;
    server.w.env->turn = stop_loop;
    CHECK_EQ(uv_env_start_io_threads(server.w.uv, threads, true), threads);
    deadline_us = env_now_us(server.w.env) + 3u * GUARD_MS * 1000u;
    pair_count = 0;
    if (pattern[0] == 0) {
        for (size_t i = 0; i < sizeof pattern; i++) {
            pattern[i] = (uint8_t)((i * 2654435761u) >> 13 | 0x80u);
        }
    }
}

static void end(void)
{
    server_deinit(&server);
    for (unsigned i = 0; i < pair_count; i++) {
        (void)close(pairs[i].client_fd);
        buf_deinit(&pairs[i].read);
        buf_deinit(&pairs[i].received);
    }
}

static void say(struct pair *p, const char *text)
{
    CHECK_EQ(send(p->client_fd, text, strlen(text), 0), (ssize_t)strlen(text));
}

/* The loop makes the first read itself, and then lends the socket. */
static struct pair *open_lent(void)
{
    struct pair *p = &pairs[pair_count++];
    int on = 1;
    *p = (struct pair){.client_fd = connect_to(server.port, 0)};
    CHECK_EQ(setsockopt(p->client_fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on), 0);
    buf_init(&p->read, sizeof pattern);
    buf_init(&p->received, sizeof pattern);
    p->server_fd = dup(p->client_fd); /* accept will take the lowest free number too */
    (void)close(p->server_fd);
    server.conn = NULL;
    RUN_UNTIL(server.conn != NULL);
    p->conn = server.conn;
    p->conn->owner = p;
    say(p, "x");
    RUN_UNTIL(p->read.size == 1);
    p->read.size = 0;
    return p;
}

static struct pair *open_peer(void)
{
    const struct env_conn_events *of_clients = next_events;
    server.listener.is_reserved = true;
    next_events = &peer_events;
    struct pair *p = open_lent();
    server.listener.is_reserved = false;
    next_events = of_clients;
    return p;
}

static unsigned count_reports(void)
{
    struct uv_io *io = server.w.uv->io;
    unsigned count = 0;
    uv_mutex_lock(&io->lock);
    list_each(link, &io->reports) {
        count++;
    }
    uv_mutex_unlock(&io->lock);
    return count;
}

static void await_report(void)
{
    while (count_reports() == 0 && nap()) {
    }
}

/* Returns how much the client has got so far. */
static size_t receive(struct pair *p)
{
    static uint8_t data[256 * KIB];
    ssize_t size = recv(p->client_fd, data, sizeof data, MSG_DONTWAIT);
    buf_append(&p->received, data, size > 0 ? (size_t)size : 0);
    p->has_client_seen_end |= size == 0 || (size < 0 && errno != EAGAIN);
    return p->received.size;
}

static void receive_all(struct pair *p)
{
    RUN_UNTIL((receive(p), p->has_client_seen_end));
}

static void set_paused(struct pair *p, bool is_paused)
{
    p->is_paused = is_paused;
    (is_paused ? env_conn_pause : env_conn_resume)(p->conn);
}

static size_t write_pattern(struct pair *p, size_t from, size_t size)
{
    p->is_blocked = !env_conn_write(p->conn, bytes_of(pattern + from, size));
    return size;
}

/* ---- input ----------------------------------------------------------------------------------- */

TEST(what_a_thread_has_read_waits_for_the_end_of_a_pause)
{
    begin(1);
    struct pair *p = open_lent();
    say(p, "one");
    await_report();
    set_paused(p, true);
    say(p, "two");
    CHECK_EQ(shutdown(p->client_fd, SHUT_WR), 0);
    RUN_UNTIL(count_reports() == 0);
    set_paused(p, false);
    CHECK_EQ(p->read.size, 0u);
    RUN_UNTIL(p->is_ended);
    CHECK_BYTES(buf_bytes(&p->read), bytes_of_text("onetwo"));
    CHECK(env_conn_write(p->conn, bytes_of_text("late")));
    RUN_UNTIL(receive(p) == 4);
    end();
}

TEST(an_outline_covers_several_reads_and_comes_once)
{
    begin(1);
    server.listener.outline = outline_pairs;
    struct pair *p = open_lent();
    say(p, "one");
    await_report();
    say(p, "four");
    char byte = 0;
    while (recv(p->server_fd, &byte, 1, MSG_PEEK) > 0 && nap()) {
    }
    RUN_UNTIL(p->read.size == 7);
    CHECK_EQ(p->outlined, 6u);
    say(p, "five");
    RUN_UNTIL(p->read.size == 11);
    CHECK_EQ(p->outlined, 10u);
    set_paused(p, true);
    set_paused(p, false);
    say(p, "by the loop");
    RUN_UNTIL(p->read.size == 22);
    CHECK_EQ(p->outlined, 10u);
    end();
}

TEST(a_reset_is_no_end_even_if_a_thread_has_met_it)
{
    begin(1);
    for (unsigned is_paused = 0; is_paused < 2; is_paused++) {
        struct pair *p = open_lent();
        struct linger at_once = {.l_onoff = 1};
        CHECK_EQ(setsockopt(p->client_fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once), 0);
        (void)close(p->client_fd);
        p->client_fd = -1;
        await_report();
        set_paused(p, is_paused != 0);
        RUN_UNTIL(p->is_closed && count_reports() == 0);
        CHECK(p->is_broken && !p->is_ended);
    }
    end();
}

TEST(the_next_connection_gets_nothing_of_a_closed_one)
{
    begin(1);
    server.listener.outline = outline_pairs;
    struct pair *old = open_lent();
    say(old, "old");
    CHECK_EQ(shutdown(old->client_fd, SHUT_WR), 0);
    await_report();
    env_conn_close(old->conn);
    RUN_UNTIL(old->is_closed);
    struct pair *p = open_lent();
    say(p, "new");
    await_report();
    RUN_UNTIL(p->read.size >= 3);
    CHECK_BYTES(buf_bytes(&p->read), bytes_of_text("new"));
    CHECK(old->read.size == 0 && !old->is_ended && !p->is_ended);
    end();
}

TEST(a_thread_holds_little_input_while_the_loop_stalls)
{
    const size_t each = 24 * KIB;
    begin(1);
    while (pair_count < PAIRS_MAX) {
        (void)open_lent();
    }
    for (unsigned i = 0; i < PAIRS_MAX; i++) {
        CHECK_EQ(send(pairs[i].client_fd, pattern + i, each, 0), (ssize_t)each);
    }
    while (count_reports() < PAIRS_MAX && nap()) {
    }
    size_t held = atomic_load(&server.w.uv->io->threads[0].held_bytes);
    CHECK(held >= IO_HELD_BYTES_MAX && held <= IO_HELD_BYTES_MAX + UV_READ_BUFFER_BYTES);
    for (unsigned i = 0; i < PAIRS_MAX; i++) {
        RUN_UNTIL(pairs[i].read.size >= each);
        CHECK(bytes_equal(buf_bytes(&pairs[i].read), bytes_of(pattern + i, each)));
    }
    end();
}

/* ---- output ---------------------------------------------------------------------------------- */

TEST(neither_a_large_write_nor_closing_overtakes_a_small_write)
{
    begin(1);
    struct pair *p = open_lent();
    size_t size = write_pattern(p, 0, IO_OUTPUT_BYTES_MAX);
    size += write_pattern(p, size, 1);
    CHECK_EQ(server.w.env->io_threads.writes, 1u);
    RUN_UNTIL(receive(p) == size && !p->is_blocked);
    size += write_pattern(p, size, 10);
    env_conn_close(p->conn);
    receive_all(p);
    CHECK(bytes_equal(buf_bytes(&p->received), bytes_of(pattern, size)));
    end();
}

/* Each write waits for the thread, so it is the thread that finds the socket full. */
TEST(small_writes_to_a_deaf_peer_block_and_drain)
{
    begin(1);
    struct pair *p = open_lent();
    int room = 64 * KIB;
    CHECK_EQ(setsockopt(p->server_fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof room), 0);
    size_t size = 0;
    while (!p->is_blocked && size < sizeof pattern / 2) {
        size += write_pattern(p, size, IO_OUTPUT_BYTES_MAX);
        RUN_UNTIL(atomic_load(&server.w.uv->io->threads[0].held_bytes) == 0);
    }
    CHECK(p->is_blocked && env_conn_unsent(p->conn) <= 2 * IO_OUTPUT_BYTES_MAX);
    RUN_UNTIL(receive(p) == size && !p->is_blocked);
    CHECK(bytes_equal(buf_bytes(&p->received), bytes_of(pattern, size)));
    end();
}

/* ---- waking ---------------------------------------------------------------------------------- */

static unsigned add_to_awake(unsigned count)
{
    struct uv_io *io = server.w.uv->io;
    uv_mutex_lock(&io->lock);
    io->awake_count += count;
    unsigned awake_count = io->awake_count;
    uv_mutex_unlock(&io->lock);
    return awake_count;
}

TEST(one_wake_up_reaches_all_threads_with_sends)
{
    begin(3);
    while (pair_count < 3) {
        (void)open_lent();
    }
    for (unsigned i = 0; i < pair_count; i++) {
        CHECK(env_conn_write(pairs[i].conn, bytes_of_text("x")));
    }
    for (unsigned i = 0; i < pair_count; i++) {
        RUN_UNTIL(receive(&pairs[i]) == 1);
    }
    RUN_UNTIL(add_to_awake(0) == 0);
    end();
}

/* The count pretends that the thread is always awake, and the writes make its passes. */
TEST(a_thread_that_never_rests_does_not_hold_input_back)
{
    begin(1);
    struct pair *p = open_lent();
    (void)add_to_awake(1);
    uint64_t said_us = env_now_us(server.w.env);
    say(p, "one");
    for (size_t size = 1; p->read.size == 0 && nap(); size++) {
        CHECK(env_conn_write(p->conn, bytes_of_text("x")));
        RUN_UNTIL(receive(p) == size);
    }
    CHECK(env_now_us(server.w.env) - said_us >= IO_GATHER_US / 2);
    end();
}

/* ---- ciphers --------------------------------------------------------------------------------- */

/* This cipher swaps the case of letters. */
static bool seal(struct env_cipher *cipher, struct bytes plain, struct buf *output)
{
    (void)cipher;
    uint8_t *to = buf_reserve(output, plain.size);
    for (size_t i = 0; i < plain.size; i++) {
        to[i] = plain.data[i] == STOP_BYTE ? STOP_BYTE : plain.data[i] ^ 0x20u;
    }
    buf_extend(output, plain.size);
    return memchr(plain.data, STOP_BYTE, plain.size) == NULL;
}

static bool unseal(struct env_cipher *cipher, struct bytes in, struct buf *plain, struct buf *out)
{
    bool goes_on = seal(cipher, in, plain);
    if (!goes_on) {
        buf_append_text(out, "?");
    }
    return goes_on;
}

static void on_returned(struct env_cipher *cipher)
{
    struct pair *p = container_of(cipher, struct pair, cipher);
    CHECK_EQ(p->read_at_return, 0u);
    p->read_at_return = p->read.size;
}

static void set_cipher(struct pair *p)
{
    p->cipher = (struct env_cipher){unseal, seal, on_returned};
    CHECK(env_conn_set_cipher(p->conn, &p->cipher));
}

TEST(a_cipher_that_stops_returns_after_its_plain_text)
{
    begin(1);
    struct pair *p = open_lent();
    set_cipher(p);
    say(p, "one!");
    await_report();
    say(p, "two");
    CHECK(env_conn_write(p->conn, bytes_of_text("three")));
    RUN_UNTIL(p->read.size == 7);
    CHECK_BYTES(buf_bytes(&p->read), bytes_of_text("ONE!two"));
    CHECK_EQ(p->read_at_return, 4u);
    CHECK(env_conn_write(p->conn, bytes_of_text("four")));

    p->read_at_return = 0;
    set_cipher(p);
    CHECK(env_conn_write(p->conn, bytes_of_text("five!")));
    RUN_UNTIL(receive(p) == 15 && p->read_at_return > 0);
    CHECK_BYTES(buf_bytes(&p->received), bytes_of_text("?THREEfourFIVE!"));
    end();
}

TEST(a_cipher_seals_until_its_owner_hears_of_the_return)
{
    begin(1);
    struct pair *p = open_lent();
    set_cipher(p);
    p->echoes = true;
    say(p, "one!");
    RUN_UNTIL(receive(p) == 5);
    CHECK_BYTES(buf_bytes(&p->received), bytes_of_text("?one!"));
    end();
}

/* ---- peers ----------------------------------------------------------------------------------- */

static struct pair *dial(const char *address)
{
    struct pair *p = &pairs[pair_count++];
    *p = (struct pair){.client_fd = -1, .read = buf_empty(KIB), .received = buf_empty(KIB)};
    p->conn = env_connect(server.w.env, address, &peer_events, p);
    return p;
}

TEST(a_thread_reads_writes_and_seals_for_a_dialled_connection)
{
    begin(1);
    struct pair *p = dial(server.address);
    struct pair *echo = &pairs[pair_count++];
    *echo = (struct pair){.client_fd = -1, .read = buf_empty(KIB), .echoes = true};
    server.listener.allows_threads = false;
    RUN_UNTIL(p->is_connected && server.conn != NULL);
    server.conn->owner = echo;
    set_cipher(p);
    for (size_t size = 2; size <= 6; size += 2) {
        CHECK(env_conn_write(p->conn, bytes_of_text("ab")));
        RUN_UNTIL(p->read.size == size);
    }
    CHECK_BYTES(buf_bytes(&echo->read), bytes_of_text("ABABAB"));
    CHECK_BYTES(buf_bytes(&p->read), bytes_of_text("ababab"));
    CHECK_EQ(server.w.env->io_threads.writes, 3u);
    CHECK_EQ(server.w.env->io_threads.reads, 2u);
    end();
}

TEST(a_dial_says_why_it_has_failed_and_can_be_given_up)
{
    begin(1);
    struct pair *failing = dial("no port");
    struct pair *given_up = dial(server.address);
    server.listener.allows_threads = false;
    env_conn_close(given_up->conn);
    RUN_UNTIL(server.conn != NULL);
    env_conn_pause(server.conn);
    RUN_UNTIL(failing->is_ended && given_up->is_closed);
    CHECK(failing->conn->failure != NULL && !failing->is_connected && !given_up->is_connected);
    end();
}

TEST(the_reset_of_a_peer_is_an_end_after_all_its_input)
{
    begin(1);
    struct pair *p = open_peer();
    struct linger at_once = {.l_onoff = 1};
    say(p, "last");
    await_report();
    CHECK_EQ(setsockopt(p->client_fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once), 0);
    (void)close(p->client_fd);
    p->client_fd = -1;
    RUN_UNTIL(p->is_ended);
    CHECK_BYTES(buf_bytes(&p->read), bytes_of_text("last"));
    end();
}

static uv_sem_t entered;
static uv_sem_t released;

static size_t outline_slowly(struct bytes input, struct buf *outline)
{
    if (input.data[0] == STOP_BYTE) {
        uv_sem_post(&entered);
        uv_sem_wait(&released);
    }
    return outline_pairs(input, outline);
}

TEST(peers_do_not_wait_for_a_thread_that_is_busy_with_clients)
{
    begin(1);
    CHECK(uv_sem_init(&entered, 0) == 0 && uv_sem_init(&released, 0) == 0);
    server.listener.outline = outline_slowly;
    struct pair *client = open_lent();
    while (pair_count <= 2 * IO_PASS_PEER_WRITES + 1) {
        open_peer()->echoes = true;
    }
    say(client, "!");
    uv_sem_wait(&entered);
    for (unsigned i = 1; i < pair_count; i++) {
        say(&pairs[i], "ping");
    }
    while (count_reports() < pair_count - 1 && nap()) {
    }
    for (unsigned i = 1; i < pair_count; i++) {
        RUN_UNTIL(receive(&pairs[i]) == 4);
    }
    uv_sem_post(&released);
    end();
}

/* ---- calls under way ------------------------------------------------------------------------- */

static atomic_int held_fd = -1;

/* This replaces the C library's send. It holds one call for held_fd, which then takes one byte. */
ssize_t send(int fd, const void *data, size_t size, int flags)
{
    if (fd == held_fd) {
        held_fd = -1;
        uv_sem_post(&entered);
        uv_sem_wait(&released);
        size = 1;
    }
    return sendto(fd, data, size, flags, NULL, 0);
}

/* The pause gives a loop that does not wait for the call the time to overtake it. */
static void release_soon(void *unused)
{
    (void)unused;
    (void)usleep(20000);
    uv_sem_post(&released);
}

TEST(nothing_overtakes_what_a_thread_is_just_sending)
{
    begin(1);
    CHECK(uv_sem_init(&entered, 0) == 0 && uv_sem_init(&released, 0) == 0);
    for (size_t large = 0; large <= IO_OUTPUT_BYTES_MAX; large += IO_OUTPUT_BYTES_MAX) {
        struct pair *p = open_peer();
        uv_thread_t releaser;
        held_fd = p->server_fd;
        size_t size = write_pattern(p, 0, 10);
        RUN_UNTIL(uv_sem_trywait(&entered) == 0);
        size += write_pattern(p, size, 10);
        CHECK_EQ(uv_thread_create(&releaser, release_soon, NULL), 0);
        size += write_pattern(p, size, large + 1);
        env_conn_close(p->conn);
        receive_all(p);
        CHECK(bytes_equal(buf_bytes(&p->received), bytes_of(pattern, size)));
        CHECK_EQ(uv_thread_join(&releaser), 0);
    }
    end();
}

/* ---- everything at once ---------------------------------------------------------------------- */

#define ECHOES 8u
#define ECHO_BYTES (2 * (size_t)MIB)

static size_t draw(size_t below)
{
    static uint64_t state = 1;
    state = state * 6364136223846793005u + 1442695040888963407u;
    return (size_t)(state >> 33) % below;
}

static size_t draw_size(size_t most)
{
    size_t size = 1 + draw((size_t)1 << draw(18));
    return size < most ? size : most;
}

static void echo_step(struct pair *p, size_t *sent, size_t *echoed)
{
    ssize_t size = send(p->client_fd, pattern + *sent, draw_size(ECHO_BYTES - *sent), MSG_DONTWAIT);
    *sent += size > 0 ? (size_t)size : 0;
    if (size > 0 && *sent == ECHO_BYTES) {
        CHECK_EQ(shutdown(p->client_fd, SHUT_WR), 0);
    }
    set_paused(p, draw(8) == 0);
    while (!p->is_blocked && draw(3) > 0) {
        struct bytes piece = bytes_of(p->read.data + *echoed, draw_size(p->read.size - *echoed));
        p->is_blocked = !env_conn_write(p->conn, piece);
        *echoed += piece.size;
    }
    if (*sent == ECHO_BYTES || draw(32) == 0) {
        (void)receive(p);
    }
}

TEST(echoes_stay_whole_while_sockets_change_hands)
{
    size_t sent[ECHOES] = {0};
    size_t echoed[ECHOES] = {0};
    begin(3);
    server.listener.outline = outline_pairs;
    for (unsigned i = 0; i < ECHOES; i++) {
        struct pair *p = i < ECHOES / 2 ? open_lent() : open_peer();
        int room = 64 * KIB;
        CHECK_EQ(setsockopt(p->server_fd, SOL_SOCKET, SO_SNDBUF, &room, sizeof room), 0);
        if (i % 2 == 0) {
            set_cipher(p);
        }
    }
    for (unsigned done = 0; done < ECHOES && nap(); uv_env_run(server.w.uv)) {
        server.w.env->io_threads.is_active = draw(8) > 0;
        server.w.uv->io->load.serves_peers = draw(8) > 0;
        done = 0;
        for (unsigned i = 0; i < ECHOES; i++) {
            echo_step(&pairs[i], &sent[i], &echoed[i]);
            done += pairs[i].is_ended && pairs[i].received.size >= ECHO_BYTES ? 1 : 0;
        }
    }
    for (unsigned i = 0; i < ECHOES; i++) {
        CHECK(bytes_equal(buf_bytes(&pairs[i].received), bytes_of(pattern, ECHO_BYTES)));
    }
    end();
}

/* ---- load ------------------------------------------------------------------------------------ */

/* The period is ended by hand, so that the speed of the machine does not matter. */
static bool is_active_after(unsigned calls, unsigned conns)
{
    struct env_timer *period = &server.w.uv->io->load.period_timer;
    for (unsigned i = 0; i < calls; i++) {
        CHECK(env_conn_write(pairs[i % conns].conn, bytes_of_text("x")));
    }
    CHECK(period->deadline.is_set);
    env_timer_stop(server.w.env, period);
    period->cb(period);
    return server.w.env->io_threads.is_active;
}

TEST(threads_work_only_for_many_calls_of_many_clients)
{
    begin(2);
    while (pair_count < IO_ACTIVE_CONNS) {
        (void)open_lent();
    }
    server.w.uv->io->load.is_always_active = false;
    CHECK(!is_active_after(1, 1));
    CHECK(!is_active_after(IO_ACTIVE_CALLS - 1, IO_ACTIVE_CONNS));
    CHECK(!is_active_after(IO_ACTIVE_CALLS, IO_ACTIVE_CONNS - 1));
    CHECK(is_active_after(IO_ACTIVE_CALLS, IO_ACTIVE_CONNS));
    CHECK_EQ(server.w.env->io_threads.writes, 1u);
    CHECK(is_active_after(IO_ACTIVE_CALLS / 2, IO_ACTIVE_CONNS));
    CHECK(!is_active_after(0, 1));
    for (size_t size = 1; size <= 3; size++) {
        say(&pairs[0], "x");
        RUN_UNTIL(pairs[0].read.size == size);
    }
    CHECK_EQ(server.w.env->io_threads.reads, 1u);
    end();
}

static bool serves_peers_after(unsigned clients, unsigned peers, unsigned calls_each)
{
    CHECK(env_conn_write(pairs[0].conn, bytes_of_text("x")));
    for (unsigned i = 0; i < peers * calls_each; i++) {
        CHECK(env_conn_write(pairs[IO_ACTIVE_CONNS + i % peers].conn, bytes_of_text("x")));
    }
    (void)is_active_after(IO_ACTIVE_CALLS, clients);
    uint64_t writes = server.w.env->io_threads.writes;
    CHECK(env_conn_write(pairs[IO_ACTIVE_CONNS].conn, bytes_of_text("x")));
    return server.w.env->io_threads.writes > writes;
}

TEST(peers_stay_on_the_loop_for_a_lone_client_and_on_three_nodes)
{
    const unsigned peers = IO_ACTIVE_CONNS;
    begin(1);
    while (pair_count < IO_ACTIVE_CONNS + peers) {
        (void)(pair_count < IO_ACTIVE_CONNS ? open_lent() : open_peer());
    }
    server.w.uv->io->load.is_always_active = false;
    CHECK(!serves_peers_after(1, 0, 0));
    CHECK(!serves_peers_after(1, peers, IO_ACTIVE_CALLS));
    CHECK(!serves_peers_after(IO_ACTIVE_CONNS, 2, IO_ACTIVE_CALLS));
    CHECK(serves_peers_after(IO_ACTIVE_CONNS, 3, IO_BUSY_PEER_CALLS));
    CHECK(!serves_peers_after(IO_ACTIVE_CONNS, peers, IO_BUSY_PEER_CALLS - 1));
    end();
}
