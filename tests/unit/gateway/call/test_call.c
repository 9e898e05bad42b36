/* The test stands in for the router, and ends each call by hand. */
#include "gateway/call/call.h"
#include "harness.h"

static struct router_request *routed;
static unsigned done_count;

void router_pipeline_init(struct router_pipeline *pipeline)
{
    *pipeline = (struct router_pipeline){0};
}

void router_submit_to_group(struct router *r, uint32_t group, struct router_request *request)
{
    (void)r;
    CHECK(group == 7 && request->arg_count == 2 && request->reply->size == 0);
    CHECK_BYTES(request->args[0], bytes_of_text("get"));
    CHECK_BYTES(request->args[1], bytes_of_text("key"));
    routed = request;
}

static void on_done(struct call *c)
{
    CHECK(!c->is_busy);
    done_count++;
}

static void ask(struct call *c, struct call_request request)
{
    request.group = 7;
    request.id = COMMAND_ID_GET;
    request.args[0] = bytes_of_text("key");
    done_count = 0;
    call_start(c, NULL, &request);
    CHECK(c->is_busy && done_count == 0);
}

static void answer(enum router_outcome outcome, const char *reply)
{
    buf_append_text(routed->reply, reply);
    routed->outcome = outcome;
    routed->done(routed);
    CHECK_EQ(done_count, 1);
}

TEST(each_reply_has_its_outcome)
{
    static const struct {
        const char *reply;
        enum router_outcome routed;
        enum reply_kind outcome;
        bool is_refused;
    } cases[] = {
        {"+TRYAGAIN x\r\n", ROUTER_DONE, REPLY_VALUE, false},
        {"$-1\r\n", ROUTER_DONE, REPLY_VALUE, false},
        {"-UNKNOWNRESULT x\r\n", ROUTER_UNKNOWN, REPLY_UNKNOWN, false},
        {"$5\r\nab", ROUTER_DONE, REPLY_GARBLED, false},
        {"", ROUTER_DONE, REPLY_GARBLED, false},
        {"", ROUTER_REFUSED, REPLY_DROPPED, true},
        {"-CLUSTERDOWN x\r\n", ROUTER_REFUSED, REPLY_TRANSIENT, true},
        {"-TRYAGAIN x\r\n", ROUTER_DONE, REPLY_TRANSIENT, true},
        {"-MISCONF x\r\n", ROUTER_REFUSED, REPLY_NO_SPACE, true},
        {"-NOSESSION x\r\n", ROUTER_DONE, REPLY_NO_SESSION, true},
        {"-FENCED x\r\n", ROUTER_DONE, REPLY_FENCED, true},
        {"-ERR TRYAGAIN x\r\n", ROUTER_DONE, REPLY_INVALID, true},
        {"-NOSCRIPT x\r\n", ROUTER_DONE, REPLY_INVALID, true},
        {"-TRYAGAINST x\r\n", ROUTER_DONE, REPLY_OTHER_ERROR, true},
        {"-", ROUTER_DONE, REPLY_OTHER_ERROR, true},
    };
    struct call c;
    call_init(&c, on_done);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        ask(&c, (struct call_request){0});
        answer(cases[i].routed, cases[i].reply);
        CHECK_EQ(c.outcome, cases[i].outcome);
        CHECK_EQ(call_is_refused(&c), cases[i].is_refused);
        CHECK_EQ(call_is_undelivered(&c), cases[i].routed == ROUTER_REFUSED);
        CHECK_EQ(c.value.type == RESP_TYPE_ERROR, c.outcome != REPLY_VALUE);
    }
    call_deinit(&c);
}

TEST(a_request_leaves_nothing_to_the_next)
{
    struct router_pipeline client = {0};
    struct call c;
    call_init(&c, on_done);
    ask(&c, (struct call_request){.resp = 3, .writer = 9, .pipeline = &client});
    CHECK(routed->pipeline == &client && routed->resp == 3);
    answer(ROUTER_DONE, "*1\r\n:5\r\n");
    CHECK(c.value.type == RESP_TYPE_ARRAY && c.value.count == 1);
    CHECK_BYTES(c.rest, bytes_of_text(":5\r\n"));
    ask(&c, (struct call_request){0});
    CHECK(routed->pipeline != &client && routed->pipeline->writer == 0 && routed->resp == 2);
    call_deinit(&c);
}
