/* This test lets a routine wait for another that fetches its script. */
#include "fake_env.h"
#include "gateway/router/internal.h"
#include "gateway/scripts/internal.h"
#include "harness.h"

#define TIMEOUT_MS 100u
#define DIGEST "e0e1f9fabfc9d4800c877a703b823ac0578ff8db"

static void on_done(struct routine_request *r)
{
    (void)r;
}

/* The other routine holds its claim beyond the deadline. The router only tells the timeout. */
static void prepare_late(const struct sandbox_program *fetched, struct buf *out)
{
    static struct router router = {.options.request_timeout_ms = TIMEOUT_MS};
    struct fake_env env;
    fake_env_init(&env);
    struct routines all = {&env.base, .router = &router};
    struct gateway_scripts scripts = {.routines = &all};
    routines_init(&all, NULL);
    routines_register(&all, &scripts_service, &scripts);
    struct routine_request r = {.resp = 2, .done = on_done};
    struct bytes args[] = {bytes_of_text("evalsha"), bytes_of_text(DIGEST), bytes_of_text("0")};
    buf_init(&r.prepared, KIB);
    omap_put(&all.reserved, args[1], NULL);
    CHECK(!routine_prepare(&all, &r, command_by_id(COMMAND_ID_EVALSHA), args, 3));
    if (fetched != NULL) {
        texts_put(&scripts.loaded, fetched, 0);
    }
    fake_env_advance(&env, 2 * TIMEOUT_MS);
    CHECK(r.routine == NULL);
    *out = r.prepared;
    routines_deinit(&all);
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
