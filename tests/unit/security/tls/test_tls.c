#include "tls_world.h"

static struct world w;

static void look(void)
{
    fake_env_advance(&w.b.env, TLS_LOOK_MS);
    world_run(&w);
}

/* Returns whether `b` now shows a certificate with this name. */
static bool serves_as(const char *address)
{
    w.a.end.is_connected = false;
    struct env_conn *conn = dial(&w);
    world_run(&w);
    return w.a.end.is_connected && tls_conn_fits(conn, address);
}

TEST(a_renewed_certificate_is_used)
{
    world_init(&w, TLS_PORT_PEERS);
    world_start(&w);
    issue(&w.b.pair, TLS_HOLDER_NODE, "b,new", &w.authority, NOW_MS + DAY_MS);
    CHECK(!serves_as("new:1"));
    look();
    CHECK(serves_as("new:1"));
    look();
    CHECK_EQ(w.b.env.warnings, 1);
    CHECK_WARNED(w.b, "tls_expires certificate=certificate hours_left=23");
    world_deinit(&w);
}

static void check_kept(const char *reason)
{
    unsigned warnings = w.b.env.warnings;
    look();
    look();
    CHECK_EQ(w.b.env.warnings, warnings + 1);
    CHECK_WARNED(w.b, reason);
    CHECK(serves_as("b:1"));
}

TEST(bad_files_leave_the_old_ones_in_use)
{
    struct tls_pair other = {0};
    world_init(&w, TLS_PORT_PEERS);
    world_start(&w);
    issue(&w.b.pair, TLS_HOLDER_NODE, "b", &w.authority, NOW_MS - DAY_MS);
    check_kept("it has expired");
    issue(&w.b.pair, TLS_HOLDER_NODE, "c", &w.authority, NOW_MS + VALID_MS);
    check_kept("it is not for the host of b:1");
    issue(&other, TLS_HOLDER_AUTHORITY, "ca", NULL, NOW_MS + VALID_MS);
    issue(&w.b.pair, TLS_HOLDER_NODE, "b", &other, NOW_MS + VALID_MS);
    check_kept("own authorities refuse it");
    w.b.pair.key.size /= 2;
    check_kept("tls-key-file key: the key is damaged");
    buf_append_text(&w.b.pair.certificate, "-----BEGIN CERTIFICATE-----\nMIIB\n");
    check_kept("damaged or cut off");
    w.b.pair.certificate.size = 0;
    check_kept("no certificate in PEM format");
    tls_pair_deinit(&other);
    world_deinit(&w);
}

static void mangle(struct buf *text)
{
    struct buf out;
    buf_init(&out, MIB);
    buf_append_text(&out, "\xef\xbb\xbf  ");
    for (size_t i = 0; i + 1 < text->size; i++) {
        buf_append_bytes(&out,
                         text->data[i] == '\n' ? bytes_of_text(" \r\n\r\n\t")
                                               : bytes_of(&text->data[i], 1));
    }
    buf_move(text, &out);
    buf_deinit(&out);
}

TEST(files_may_come_from_any_editor)
{
    world_init(&w, TLS_PORT_PEERS);
    mangle(&w.b.pair.certificate);
    mangle(&w.b.pair.key);
    mangle(&w.authority.certificate);
    world_start(&w);
    CHECK(serves_as("b:1"));
    world_deinit(&w);
}

static void on_changed(void *owner, const struct error *error)
{
    *(enum status *)owner = error != NULL ? error->code : STATUS_OK;
}

TEST(a_change_waits_for_a_look_and_excludes_another)
{
    enum status outcome = STATUS_INCOMPLETE;
    struct error error;
    world_init(&w, TLS_PORT_PEERS);
    set(&w.b.settings, TLS_CLUSTER, "optional");
    world_start(&w);
    tls_look(w.b.tls);
    set(&w.b.settings, TLS_CLUSTER, "yes");
    CHECK_EQ(tls_change(w.b.tls, &w.b.settings, on_changed, &outcome, &error), STATUS_OK);
    CHECK_EQ(tls_change(w.b.tls, &w.b.settings, on_changed, &outcome, &error), STATUS_BUSY);
    CHECK(fake_env_run(&w.b.env));
    CHECK_EQ(outcome, STATUS_INCOMPLETE);
    CHECK_EQ(tls_cluster(w.b.tls), TLS_OPTIONAL);
    world_run(&w);
    CHECK_EQ(outcome, STATUS_OK);
    CHECK_EQ(tls_cluster(w.b.tls), TLS_YES);
    set(&w.b.settings, TLS_CLUSTER, "optional");
    CHECK_EQ(tls_change(w.b.tls, &w.b.settings, on_changed, &outcome, &error), STATUS_INVALID);
    world_deinit(&w);
}
