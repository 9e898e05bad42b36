/* These tests register a service of their own, and play the nodes 2 and 3. */
#include "base/codec.h"
#include "fake_env.h"
#include "gateway/router/internal.h"
#include "gateway/routine/routine.h"
#include "harness.h"

#define TIMEOUT_MS 100u
#define PLAIN ((enum question_kind)1)
#define FIRST_YES ((enum question_kind)2)
#define DEFERRED ((enum question_kind)3)
#define UNREGISTERED ((enum question_kind)4)

static struct {
    struct fake_env env;
    struct channels channels;
    struct routines all;
    enum question_kind kind; /* that `ask` asks */
    bool is_alive;
    unsigned sent;
    bool is_yes; /* in the last message sent */
    uint64_t id;
} w;

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)owner, (void)node, (void)class, (void)is_late;
    return true;
}

static void on_send(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)owner, (void)node, (void)class, (void)body;
    w.sent++;
    w.is_yes = head.data[2] != 0;
    w.id = get_u64_le(head.data + 3);
}

static bool is_from_node_2(void *state, const struct peer_question *q)
{
    CHECK(state == &w);
    return q->node == 2;
}

static void begin(void)
{
    static struct router router = {.options.request_timeout_ms = TIMEOUT_MS};
    static const struct service service = {
        .questions[PLAIN] = {.answer = is_from_node_2},
        .questions[FIRST_YES] = {.answer = is_from_node_2, .ends_at_yes = true},
        .questions[DEFERRED] = {.answer = is_from_node_2, .is_deferred = true},
    };
    memset(&w, 0, sizeof w);
    fake_env_init(&w.env);
    w.channels = (struct channels){.has_room = has_room, .send = on_send};
    w.all = (struct routines){&w.env.base, .router = &router};
    routines_init(&w.all, &w.channels);
    routines_register(&w.all, &service, &w);
    channels_connected(&w.channels, 2, LEVEL_NEWEST);
    channels_connected(&w.channels, 3, LEVEL_NEWEST);
}

static void end(void)
{
    routines_stop(&w.all);
    routines_deinit(&w.all);
    fake_env_deinit(&w.env);
}

/* The node sends a question, or with kind 0 a yes. Returns how many messages that causes. */
static unsigned receive(uint32_t node, uint8_t kind)
{
    uint8_t m[11] = {MESSAGE_QUESTION, kind, kind == 0};
    put_u64_le(m + 3, w.id);
    w.sent = 0;
    CHECK_EQ(channels_received(&w.channels, m[0], node, bytes_of(m, sizeof m)), STATUS_OK);
    return w.sent;
}

TEST(only_the_yes_to_a_deferred_question_is_not_sent)
{
    begin();
    CHECK(receive(2, PLAIN) == 1 && w.is_yes);
    CHECK(receive(2, DEFERRED) == 0);
    CHECK(receive(3, DEFERRED) == 1 && !w.is_yes);
    CHECK(receive(2, UNREGISTERED) == 1 && !w.is_yes);
    CHECK(receive(2, UINT8_MAX) == 1 && !w.is_yes);
    end();
}

static void ask(struct routine *routine)
{
    CHECK(routine_ask_nodes(routine, w.kind, (struct bytes){0}));
    CHECK(routine->has_yes && routine->yes_node == 3);
}

TEST(the_row_says_whether_the_first_yes_ends_the_wait)
{
    for (enum question_kind kind = PLAIN; kind <= FIRST_YES; kind++) {
        begin();
        w.kind = kind;
        routine_start_once(&w.all, &w.is_alive, ask, 0);
        routine_start_once(&w.all, &w.is_alive, ask, 0);
        fake_env_advance(&w.env, 1);
        CHECK_EQ(w.sent, 2);
        CHECK(receive(3, 0) == 0 && w.is_alive == (kind == PLAIN));
        CHECK(receive(2, 0) == 0 && !w.is_alive);
        end();
    }
}

static void ask_after_a_wait(struct routine *routine)
{
    CHECK(!routine_sleep(routine, TIMEOUT_MS));
    CHECK(!routine_ask_metadata(routine, COMMAND_ID_DEL, "key", (struct bytes[2]){{0}}));
    CHECK(!routine->call.is_busy);
}

TEST(a_routine_asks_no_group_once_its_node_has_stopped)
{
    begin();
    routine_wake(routine_start(&w.all, ask_after_a_wait, 0));
    end();
}
