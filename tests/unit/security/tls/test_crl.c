#include "tls_world.h"

static struct world w;

/* The list is dated in the future, as by a wrong clock. The holder may be NULL. */
static void list(struct machine *at, const struct tls_pair *authority, const struct machine *holder)
{
    struct tls_order order = {.from_ms = NOW_MS + DAY_MS, .authority = authority};
    struct tls_revocation what = {0};
    if (holder != NULL) {
        what.certificate = buf_bytes(&holder->pair.certificate);
    }
    buf_deinit(&at->crl);
    buf_init(&at->crl, MIB);
    CHECK_EQ(tls_revoke(&order, &what, &at->crl, NULL), STATUS_OK);
}

static void start(enum tls_port port)
{
    world_init(&w, port);
    set(&w.a.settings, TLS_CRL_FILE, "crl");
    set(&w.b.settings, TLS_CRL_FILE, "crl");
    list(&w.a, &w.authority, NULL);
    list(&w.b, &w.authority, NULL);
    world_start(&w);
    (void)dial(&w);
}

static void look(struct machine *m)
{
    tls_look(m->tls);
    world_run(&w);
}

static bool is_open(const struct machine *m)
{
    return m->end.is_connected && m->end.ends + m->end.breaks == 0;
}

TEST(a_revocation_holds_at_any_moment_of_a_connection)
{
    for (unsigned kind = 0; kind < 3; kind++) {
        struct machine *judge = kind == 2 ? &w.a : &w.b;
        bool was_open = false;
        for (unsigned steps = 0; !was_open; steps++) {
            start(kind == 0 ? TLS_PORT_CLIENTS : TLS_PORT_PEERS);
            for (unsigned i = 0; i < steps; i++) {
                CHECK(world_step(&w));
            }
            was_open = is_open(judge);
            list(judge, &w.authority, judge == &w.a ? &w.b : &w.a);
            look(judge);
            CHECK(!is_open(judge));
            CHECK_WARNED(*judge, "its certificate is revoked");
            world_deinit(&w);
        }
    }
}

TEST(a_wrong_clock_holds_no_list_back_and_ends_no_connection)
{
    start(TLS_PORT_PEERS);
    world_run(&w);
    w.b.env.wall_ms += 100 * VALID_MS;
    list(&w.b, &w.authority, &w.b);
    look(&w.b);
    CHECK(tls_health(w.b.tls).is_revoked);
    CHECK(is_open(&w.b));
    list(&w.b, &w.authority, &w.a);
    look(&w.b);
    CHECK(!is_open(&w.b));
    world_deinit(&w);
}

TEST(a_bad_list_leaves_the_old_one_in_force)
{
    struct tls_pair other = {0};
    start(TLS_PORT_CLIENTS);
    list(&w.b, &w.authority, &w.a);
    look(&w.b);
    uint64_t mark = tls_health(w.b.tls).crl_mark;
    issue(&other, TLS_HOLDER_AUTHORITY, "ca", NULL, NOW_MS + VALID_MS);
    list(&w.b, &other, NULL);
    look(&w.b);
    CHECK_WARNED(w.b, "none of the given authorities has signed");
    list(&w.b, &w.authority, NULL);
    buf_append_text(&w.b.crl, "-----BEGIN X509 C");
    look(&w.b);
    CHECK_WARNED(w.b, "damaged or cut off");
    w.b.crl.size = 0;
    look(&w.b);
    CHECK_WARNED(w.b, "no whole CRL");
    CHECK(tls_health(w.b.tls).has_unloaded_files);
    CHECK_EQ(tls_health(w.b.tls).crl_mark, mark);
    list(&w.b, &w.authority, NULL);
    look(&w.b);
    CHECK(!tls_health(w.b.tls).has_unloaded_files);
    CHECK(tls_health(w.b.tls).crl_mark != mark);
    tls_pair_deinit(&other);
    world_deinit(&w);
}
