/* The users of a node whose metadata group and peer the test plays. */
#ifndef TESTS_USERS_WORLD_H
#define TESTS_USERS_WORLD_H

#include <stdio.h>

#include "base/level.h"
#include "fake_env.h"
#include "gateway/router/internal.h"
#include "gateway/users/users.h"
#include "security/acl/acl_world.h"
#include "security/acl/patches.h"

#define TIMEOUT_MS 1000u
#define VERSIONS_MAX 256u
#define AT_QUESTION 1u

static struct world {
    struct fake_env env;
    struct channels channels;
    struct acl acl;
    struct routines routines;
    struct gateway_users users;
    uint32_t level;
    struct router_request *asked;
    struct buf fields[VERSIONS_MAX + 1];
    int64_t newest;
    unsigned reads;
    bool is_down;       /* the metadata group */
    struct buf notices; /* for each: the newest version then, the one told, and if it is late */
} w;

/* ---- fakes ----------------------------------------------------------------------------------- */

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

/* The command takes effect at once, and is answered later. */
void router_submit_to_group(struct router *r, uint32_t group, struct router_request *request)
{
    int64_t field = 0;
    enum command_id id = request->command->id;
    (void)r;
    CHECK(group == 0 && w.asked == NULL);
    CHECK(id == COMMAND_ID_HLEN || bytes_to_i64(request->args[2], &field));
    w.asked = request;
    if (w.is_down) {
        resp_write_error(request->reply, "CLUSTERDOWN");
    } else if (!bytes_equal_text(request->args[1], USERS_KEY)) {
        resp_write_integer(request->reply, 0);
    } else if (id == COMMAND_ID_HLEN) {
        w.reads++;
        resp_write_integer(request->reply, w.newest);
    } else if (id == COMMAND_ID_HGET) {
        resp_write_bulk(request->reply, buf_bytes(&w.fields[field]));
    } else {
        bool is_new = field > w.newest;
        if (is_new || id == COMMAND_ID_HSET) {
            buf_clear(&w.fields[field], 0);
            buf_append_bytes(&w.fields[field], request->args[3]);
        }
        w.newest += is_new ? 1 : 0;
        resp_write_integer(request->reply, is_new);
    }
}

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)class;
    (void)owner;
    (void)node;
    (void)is_late;
    return true;
}

static void send_to(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    (void)owner;
    CHECK_EQ(class, PEER_URGENT);
    CHECK(node == 1 && body.size > 0 && head.data[AT_QUESTION] == QUESTION_USERS);
    buf_printf(&w.notices, "%d%u%s ", (int)w.newest, body.data[0], body.data[8] ? "L" : "");
}

/* ---- the world ------------------------------------------------------------------------------- */

static bool step(void)
{
    struct router_request *request = w.asked;
    w.asked = NULL;
    if (request != NULL) {
        request->done(request);
    }
    return request != NULL || fake_env_run(&w.env);
}

static void pass(uint64_t ms)
{
    for (uint64_t i = 0; i <= ms; i++) {
        fake_env_advance(&w.env, i > 0 ? 1 : 0);
        while (step()) {
        }
    }
}

static void boot(enum acl_state state, const char *requirepass)
{
    fake_env_init(&w.env);
    acl_init(&w.acl,
             &w.env.base,
             &(struct acl_options){state, requirepass, 1, .seeding = ACL_PRESET_CHANGES});
    w.routines = (struct routines){&w.env.base, .level = &w.level};
    w.users = (struct gateway_users){.routines = &w.routines, .acl = &w.acl};
    routines_init(&w.routines, &w.channels);
    routines_register(&w.routines, &users_service, &w.users);
    users_start_renewer(&w.users);
}

static void start(enum acl_state state, const char *requirepass)
{
    w = (struct world){.level = LEVEL_USERS, .channels = {.has_room = has_room, .send = send_to}};
    for (size_t i = 0; i <= VERSIONS_MAX; i++) {
        buf_init(&w.fields[i], SIZE_MAX / 2);
    }
    buf_init(&w.notices, KIB);
    boot(state, requirepass);
}

/* This is the order of node_destroy. */
static void crash(void)
{
    w.asked = NULL;
    acl_deinit(&w.acl);
    routines_deinit(&w.routines);
    fake_env_deinit(&w.env);
}

static void stop(void)
{
    crash();
    for (size_t i = 0; i <= VERSIONS_MAX; i++) {
        buf_deinit(&w.fields[i]);
    }
    buf_deinit(&w.notices);
}

/* Another node stores these users, and tells nobody. */
static void store(struct users *users)
{
    users_encode(users, &w.fields[++w.newest]);
    users_clear(users);
}

static void store_default(const char *rules)
{
    struct users users = {0};
    (void)add_user(&users, "default", rules);
    store(&users);
}

static void on_done(struct routine_request *r)
{
    (void)r;
}

static void begin(struct routine_request *r, const char *line)
{
    struct bytes args[RULES_MAX];
    struct bytes rest = bytes_of_text(line);
    size_t count = 0;
    while (rights_split(&rest, ' ', &args[count])) {
        count++;
    }
    bool is_config = bytes_equal_text(args[0], "CONFIG");
    *r = (struct routine_request){.resp = 2, .done = on_done};
    buf_init(&r->prepared, KIB);
    bool is_done = routine_prepare(&w.routines,
                                   r,
                                   is_config ? &command_set_password : command_find(args, count),
                                   args,
                                   count);
    CHECK_EQ(is_done, r->routine == NULL);
}

static const char *finish(struct routine_request *r)
{
    for (unsigned ms = 0; r->routine != NULL; ms++) {
        CHECK(ms < 2 * TIMEOUT_MS);
        while (step()) {
        }
        pass(1);
    }
    return text_of(&r->prepared);
}

static const char *ask(const char *line)
{
    struct routine_request r;
    begin(&r, line);
    return finish(&r);
}

static bool is_current(void)
{
    return acl_is_current(&w.acl, w.env.now_us);
}

static bool has_password(const char *password)
{
    struct user *user = users_default(&w.acl.users);
    struct digest digest = password_digest(bytes_of_text(password));
    struct digest hash = password_hash(&user->salt, &digest);
    return user->password_count == 1 && user_find_password(user, &hash) != NULL;
}

static void restart(const char *requirepass)
{
    crash();
    boot(ACL_GUARDED, requirepass);
    pass(1);
    CHECK(is_current());
}

/* Names come and go, so that the patches of one version add, replace and remove the same user. */
static void change_a_user(unsigned i)
{
    char line[64];
    (void)snprintf(line,
                   sizeof line,
                   "ACL %s u%u ~%u",
                   i % 4 == 3 ? "DELUSER" : "SETUSER",
                   i < 30 ? i : i % 3,
                   i);
    CHECK(ask(line)[0] != '-');
}

static void start_with_patches(void)
{
    start(ACL_OPEN, "a");
    pass(200);
    for (unsigned i = 0; i < 30; i++) {
        change_a_user(i);
    }
    w.level = LEVEL_USER_PATCHES;
    restart("b");
    CHECK_TEXT(ask("CONFIG SET requirepass c"), "+OK\r\n");
    CHECK_EQ(patches_base(buf_bytes(&w.fields[w.newest])), w.newest - 2);
}

#endif
