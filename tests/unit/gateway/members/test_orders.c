/* These tests run DOUGONG DRAIN and REMOVE against a metadata group that the test plays. */
#include "base/level.h"
#include "fake_env.h"
#include "gateway/members/members.h"
#include "gateway/router/internal.h"
#include "planning/placement/map_world.h"

#define TIMEOUT_MS 1000u

struct world {
    struct router router;
    struct fake_env env;
    struct routines routines;
    struct gateway_members members;
    struct routine_request request;
    struct router_request *asked;
    struct map *proposed;
    uint32_t epoch_told;
};

uint32_t router_request_timeout_ms(const struct router *r)
{
    (void)r;
    return TIMEOUT_MS;
}

const struct slot_table *router_slots(const struct router *r)
{
    (void)r;
    return NULL;
}

void router_pipeline_drop(struct router *r, struct router_pipeline *pipeline)
{
    (void)r;
    (void)pipeline;
}

void router_pipeline_init(struct router_pipeline *stream)
{
    (void)stream;
}

void router_submit_to_group(struct router *r, uint32_t group, struct router_request *request)
{
    struct world *w = container_of(r, struct world, router);
    CHECK(group == 0 && w->asked == NULL);
    CHECK_BYTES(request->args[1], bytes_of_text(MAP_KEY));
    w->asked = request;
    map_destroy(w->proposed);
    w->proposed = request->command->id == COMMAND_ID_MAPSWAP ? map_parse(request->args[2]) : NULL;
}

static void on_stored(void *owner, struct bytes text)
{
    ((struct world *)owner)->epoch_told = map_epoch_of(text);
}

static void on_done(struct routine_request *r)
{
    (void)r;
}

static void order(struct world *w, const char *verb, const char *node, const char *mode)
{
    const char *const words[] = {"dougong", verb, node, mode};
    struct bytes args[4];
    size_t count = 0;
    for (; count < 4 && words[count] != NULL; count++) {
        args[count] = bytes_of_text(words[count]);
    }
    static const uint32_t level = LEVEL_HOSTS - 1;
    *w = (struct world){0};
    fake_env_init(&w->env);
    w->routines = (struct routines){&w->env.base, &w->router, .level = &level};
    w->members =
        (struct gateway_members){.routines = &w->routines, .map_stored = on_stored, .owner = w};
    routines_init(&w->routines, NULL);
    routines_register(&w->routines, &members_service, &w->members);
    w->request = (struct routine_request){.resp = 2, .done = on_done};
    buf_init(&w->request.prepared, KIB);
    bool is_done =
        routine_prepare(&w->routines, &w->request, command_find(args, count), args, count);
    CHECK_EQ(is_done, w->asked == NULL);
}

static void answer(struct world *w, const char *reply)
{
    struct router_request *request = w->asked;
    w->asked = NULL;
    buf_append_text(request->reply, reply);
    request->done(request);
}

static void answer_map(struct world *w, const struct map *map)
{
    struct buf text;
    buf_init(&text, MAP_TEXT_BYTES_MAX);
    map_print(map, &text);
    resp_write_bulk(w->asked->reply, buf_bytes(&text));
    buf_deinit(&text);
    answer(w, "");
}

static void finish(struct world *w, const char *reply, uint32_t epoch_told)
{
    CHECK(w->request.routine == NULL && w->asked == NULL);
    CHECK_BYTES(buf_bytes(&w->request.prepared), bytes_of_text(reply));
    CHECK_EQ(w->epoch_told, epoch_told);
    buf_deinit(&w->request.prepared);
    map_destroy(w->proposed);
    routines_deinit(&w->routines);
    fake_env_deinit(&w->env);
}

TEST(an_order_is_planned_again_on_the_map_that_came_first)
{
    struct world w;
    struct map *map = founded(3, 1);
    order(&w, "drain", "2", NULL);
    answer(&w, "$-1\r\n");
    fake_env_advance(&w.env, TIMEOUT_MS / 2);
    answer_map(&w, map);
    CHECK_EQ(w.proposed->epoch, map->epoch + 1);
    CHECK_EQ(join(map), 4);
    answer_map(&w, map);
    CHECK_TEXT(row_of(w.proposed, 1), "2v>l 3v 1v 4n>v");
    CHECK_EQ(w.epoch_told, 0);
    answer(&w, "+OK\r\n");
    finish(&w, "+OK\r\n", map->epoch + 1);
    map_destroy(map);
}

TEST(an_older_cluster_keeps_two_nodes)
{
    struct world w;
    struct map *map = founded(2, 1);
    order(&w, "remove", "2", "force");
    answer_map(&w, map);
    finish(&w, "-ERR fewer than two nodes would be left; upgrade both first\r\n", 0);
    map_destroy(map);
}

/* Each of two removals is allowed alone. */
TEST(an_order_is_checked_again_too)
{
    struct world w;
    struct map *map = founded(3, 1);
    order(&w, "remove", "2", "Force");
    answer_map(&w, map);
    CHECK(map_node(w.proposed, 2)->state == MAP_REMOVING && map_node(w.proposed, 2)->is_forced);
    map_node(map, 3)->state = MAP_REMOVING;
    answer_map(&w, map);
    finish(&w,
           "-ERR fewer than two nodes would be left, which only `remove --force` in a cluster of "
           "two may do; join another node first\r\n",
           0);
    order(&w, "drain", "1", "undo");
    map_node(map, 1)->state = MAP_DRAINING;
    answer_map(&w, map);
    CHECK_EQ(map_node(w.proposed, 1)->state, MAP_MEMBER);
    answer(&w, "-UNKNOWNRESULT\r\n");
    finish(&w, "-UNKNOWNRESULT\r\n", 0);
    map_destroy(map);
}

TEST(wrong_words_and_answers)
{
    static const char *const nodes[] = {"0", "257", "4294967297", "a:1", ""};
    struct world w;
    for (size_t i = 0; i < sizeof nodes / sizeof nodes[0]; i++) {
        order(&w, "drain", nodes[i], NULL);
        finish(&w, "-ERR a node is named by its number; DOUGONG NODES lists them\r\n", 0);
    }
    order(&w, "remove", "1", "undo");
    finish(&w, "-ERR syntax error\r\n", 0);
    order(&w, "remove", "1", NULL);
    answer(&w, "$5\r\nmap 1\r\n");
    finish(&w, "-ERR the answer of the metadata group makes no sense\r\n", 0);
    order(&w, "remove", "1", NULL);
    answer(&w, "$-1\r\n");
    fake_env_advance(&w.env, 2 * TIMEOUT_MS);
    finish(&w, "-TRYAGAIN the command has taken too long; nothing was changed\r\n", 0);
}
