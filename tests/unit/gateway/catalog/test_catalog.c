/* These tests let routines wait: for another that fetches their script, or while the node stops. */
#include "fake_env.h"
#include "gateway/catalog/internal.h"
#include "gateway/router/internal.h"
#include "harness.h"

#define TIMEOUT_MS 100u
#define DIGEST "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

static void on_done(struct catalog_request *r)
{
    (void)r;
}

/* The other routine holds its claim beyond the deadline. The router only tells the timeout. */
static void prepare_late(const struct sandbox_program *fetched, struct buf *out)
{
    static struct router router = {.options.request_timeout_ms = TIMEOUT_MS};
    struct fake_env env;
    fake_env_init(&env);
    struct catalog *c =
        catalog_create(&(struct catalog_options){.env = &env.base, .router = &router});
    struct catalog_request r = {.resp = 2, .done = on_done};
    struct bytes args[] = {bytes_of_text("evalsha"), bytes_of_text(DIGEST), bytes_of_text("0")};
    buf_init(&r.prepared, KIB);
    omap_put(&c->fetching, args[1], NULL);
    CHECK(!catalog_prepare(c, &r, command_by_id(COMMAND_ID_EVALSHA), args, 3));
    if (fetched != NULL) {
        texts_put(&c->loaded, fetched, 0);
    }
    fake_env_advance(&env, 2 * TIMEOUT_MS);
    CHECK(r.routine == NULL);
    *out = r.prepared;
    catalog_destroy(c);
    fake_env_deinit(&env);
}

TEST(a_late_routine_gives_either_its_script_or_an_error)
{
    struct sandbox_program script = {.digest = bytes_of_text(DIGEST),
                                     .text = bytes_of_text("return 1")};
    struct buf wanted;
    struct buf got;
    buf_init(&wanted, KIB);
    script_program_append(&wanted, &script, 0);
    prepare_late(&script, &got);
    CHECK_BYTES(buf_bytes(&got), buf_bytes(&wanted));
    buf_deinit(&got);
    buf_deinit(&wanted);
    prepare_late(NULL, &got);
    CHECK_BYTES(buf_bytes(&got),
                bytes_of_text("-TRYAGAIN the command has taken too long; nothing was changed\r\n"));
    buf_deinit(&got);
}

static void ask_after_a_wait(struct catalog_routine *routine)
{
    CHECK(!routine_sleep(routine, TIMEOUT_MS));
    CHECK(!routine_ask_metadata(routine, COMMAND_ID_DEL, "key", (struct bytes[2]){{0}}));
    CHECK(!routine->call.is_busy);
}

TEST(a_routine_asks_no_group_once_its_node_has_stopped)
{
    static struct router router = {.options.request_timeout_ms = TIMEOUT_MS};
    struct fake_env env;
    fake_env_init(&env);
    struct catalog *c =
        catalog_create(&(struct catalog_options){.env = &env.base, .router = &router});
    routine_wake(routine_create(c, ask_after_a_wait));
    catalog_stop(c);
    catalog_destroy(c);
    fake_env_deinit(&env);
}
