/* These tests change and read the users. */
#include "gateway/users/users_world.h"
#include "security/acl/restored.h"

/* ---- leases ---------------------------------------------------------------------------------- */

TEST(a_cluster_without_users_is_read_at_most_once)
{
    for (unsigned is_restart = 0; is_restart < 2; is_restart++) {
        start(is_restart ? ACL_UNSURE : ACL_OPEN, NULL);
        CHECK_EQ(is_current(), !is_restart);
        pass(3000);
        CHECK(is_current() && w.acl.state == ACL_OPEN);
        CHECK_EQ(w.reads, is_restart);
        stop();
    }
}

TEST(a_lease_counts_from_the_start_of_its_read)
{
    start(ACL_GUARDED, NULL);
    fake_env_advance(&w.env, 0);
    fake_env_advance(&w.env, 1000);
    CHECK(!is_current() && step() && is_current());
    w.is_down = true;
    pass(ACL_LEASE_MS - 1000 - 1);
    CHECK(is_current());
    pass(1);
    CHECK(!is_current());
    w.is_down = false;
    pass(100);
    CHECK(is_current());
    stop();
}

/* All nodes may have lost power before any had written DIR/users. */
TEST(a_node_that_has_relied_on_silence_still_reads_the_users)
{
    start(ACL_UNSURE, NULL);
    store_default("on >a");
    w.level = LEVEL_MAP;
    w.is_down = true;
    pass(500);
    CHECK(!is_current());
    channels_connected(&w.channels, 1, LEVEL_NEWEST);
    pass(900);
    CHECK(!is_current()); /* The peer's notice may be on the way. */
    pass(200);
    CHECK(is_current() && w.acl.version == 0);
    w.is_down = false;
    pass(100);
    CHECK(w.acl.state == ACL_GUARDED && has_password("a"));
    stop();
}

TEST(the_users_are_not_read_before_a_level_with_hashes_is_confirmed)
{
    start(ACL_UNSURE, NULL);
    store_default("on >a");
    w.level = LEVEL_FIRST;
    pass(3000);
    CHECK(w.reads == 0 && !is_current());
    w.level = LEVEL_PAGES;
    pass(100);
    CHECK(w.acl.state == ACL_GUARDED && has_password("a"));
    stop();
}

TEST(a_notice_ends_the_lease_until_its_version_is_read)
{
    uint8_t notice[USERS_NOTICE_BYTES] = {1};
    start(ACL_GUARDED, NULL);
    pass(1);
    store_default("on >a");
    CHECK(
        !users_take_notice(&w.users,
                           &(struct peer_question){.about = bytes_of(notice, sizeof notice - 1)}) &&
        is_current());
    CHECK(users_take_notice(&w.users,
                            &(struct peer_question){.about = bytes_of(notice, sizeof notice)}) &&
          !is_current());
    pass(0);
    CHECK(is_current() && has_password("a"));
    stop();
}

TEST(damaged_users_give_no_lease)
{
    start(ACL_UNSURE, NULL);
    store_default("on nopass");
    w.fields[1].size--;
    channels_connected(&w.channels, 1, LEVEL_NEWEST);
    pass(1500);
    CHECK(!is_current());
    stop();
}

/* ---- changes --------------------------------------------------------------------------------- */

TEST(nodes_are_told_before_the_first_users_are_stored)
{
    start(ACL_OPEN, NULL);
    channels_connected(&w.channels, 1, LEVEL_NEWEST);
    CHECK_TEXT(ask("ACL SETUSER ann"), "+OK\r\n");
    channels_disconnected(&w.channels, 1);
    channels_connected(&w.channels, 1, LEVEL_NEWEST);
    CHECK_BYTES(buf_bytes(&w.notices), bytes_of_text("00 00 11 11L "));
    stop();
}

TEST(a_change_is_made_again_on_the_version_that_came_first)
{
    struct routine_request r;
    start(ACL_OPEN, NULL);
    begin(&r, "ACL SETUSER ann on >b");
    CHECK(step());
    store_default("on >a");
    CHECK_TEXT(finish(&r), "+OK\r\n");
    CHECK(w.newest == 2 && w.acl.users.count == 2 && has_password("a"));
    CHECK_EQ(w.acl.users.all[0]->born, 2u);
    CHECK_EQ(w.fields[1].size, 0u);
    stop();
}

TEST(a_refused_or_empty_change_stores_nothing)
{
    start(ACL_OPEN, NULL);
    CHECK(ask("ACL SETUSER ann on +nonsense")[0] == '-');
    CHECK(ask("ACL DELUSER ann default")[0] == '-');
    CHECK_TEXT(ask("ACL DELUSER ann"), ":0\r\n");
    CHECK(w.newest == 0 && w.acl.state == ACL_OPEN && w.acl.users.count == 1);
    stop();
}

TEST(a_node_may_die_at_each_step_of_a_change)
{
    for (unsigned steps = 0; steps < 5; steps++) {
        struct routine_request r;
        start(ACL_OPEN, NULL);
        store_default("on nopass");
        begin(&r, "ACL SETUSER ann >a");
        for (unsigned i = 0; i < steps; i++) {
            CHECK(step());
        }
        CHECK(r.routine != NULL);
        routine_cancel(&r);
        buf_deinit(&r.prepared);
        stop();
    }
}

/* Each rule is compared with all earlier ones, which in one turn could cause an election. */
TEST(many_rules_are_applied_in_steps)
{
    struct routine_request r;
    struct buf line;
    buf_init(&line, SIZE_MAX / 2);
    buf_append_text(&line, "ACL SETUSER ann");
    for (int i = 0; i < 60; i++) {
        buf_printf(&line, " ~%0250d", i);
    }
    start(ACL_OPEN, NULL);
    begin(&r, text_of(&line));
    while (step()) {
    }
    CHECK_EQ(w.newest, 0);
    CHECK_TEXT(finish(&r), "+OK\r\n");
    stop();
}

static const char *ask_long(const char *before, int size)
{
    char line[KIB];
    (void)snprintf(line, sizeof line, "%s %0*d", before, size, 0);
    return ask(line);
}

TEST(names_and_the_default_password_are_limited)
{
    start(ACL_OPEN, NULL);
    CHECK_TEXT(ask_long("ACL SETUSER", LIMIT_USER_NAME_BYTES), "+OK\r\n");
    CHECK_TEXT(ask_long("ACL SETUSER", LIMIT_USER_NAME_BYTES + 1),
               "-ERR a user's name is longer than 256 bytes\r\n");
    CHECK_TEXT(ask_long("CONFIG SET requirepass", LIMIT_PASSWORD_BYTES), "+OK\r\n");
    CHECK_TEXT(ask_long("CONFIG SET requirepass", LIMIT_PASSWORD_BYTES + 1),
               "-ERR a password is longer than 512 bytes\r\n");
    stop();
}

/* The users leave room for exactly the user "z", by their count or by their bytes. */
static void store_nearly_all(size_t count)
{
    static const size_t room = 35 + sizeof "z" RIGHTS_NONE - 1;
    char name[32];
    struct users users = {0};
    struct buf *stored = &w.fields[VERSIONS_MAX];
    (void)add_user(&users, "default", "");
    while (users.count < count) {
        (void)snprintf(name, sizeof name, "u%05zu", users.count);
        (void)add_user(&users, name, "");
    }
    users_encode(&users, stored);
    size_t left = count < LIMIT_USERS - 1 ? (size_t)LIMIT_USERS_BYTES - room - stored->size : 0;
    for (size_t i = 0; i < left; i++) {
        buf_append_text(&users.all[i % count]->rights, "x");
    }
    store(&users);
}

TEST(all_users_together_are_limited)
{
    static const char full[] =
        "-ERR a cluster has at most 4096 users, of 2097152 bytes together\r\n";
    for (int by_count = 0; by_count < 2; by_count++) {
        start(ACL_OPEN, NULL);
        store_nearly_all(by_count ? LIMIT_USERS - 1 : 200);
        CHECK_TEXT(ask("ACL SETUSER z"), "+OK\r\n");
        CHECK_TEXT(ask(by_count ? "ACL SETUSER zz" : "ACL SETUSER z ~"), full);
        stop();
    }
}

/* ---- --requirepass --------------------------------------------------------------------------- */

TEST(each_value_of_the_option_is_stored_once)
{
    start(ACL_OPEN, "a");
    w.level = LEVEL_LOCKS;
    pass(200);
    CHECK(is_current() && has_password("a") && w.reads == 0);
    w.level = LEVEL_USERS;
    pass(200);
    CHECK(is_current() && has_password("a") && w.newest == 1);
    CHECK_TEXT(ask("CONFIG SET requirepass b"), "+OK\r\n");
    restart("a");
    CHECK(has_password("b") && w.env.warnings == 1 && w.newest == 2);
    restart("c");
    CHECK(has_password("c"));
    CHECK_TEXT(ask("ACL SETUSER default nopass"), "+OK\r\n");
    restart("a");
    CHECK(has_password("a"));
    stop();
}

static void start_anew(enum acl_seeding seeding, const char *requirepass)
{
    crash();
    boot(ACL_GUARDED, requirepass);
    w.acl.seeding = seeding;
    pass(1);
    CHECK(is_current());
}

TEST(a_first_start_replaces_no_password)
{
    start(ACL_OPEN, "a");
    pass(200);
    start_anew(ACL_PRESET_JOINS, "typo");
    CHECK(has_password("a") && w.env.warnings == 1);
    restart("typo");
    CHECK(has_password("a"));
    start_anew(ACL_PRESET_FOUNDS, "b");
    CHECK(has_password("a") && w.env.warnings == 1);
    restart("b");
    CHECK(has_password("b"));
    stop();
}

static bool is_default_on(void)
{
    return (users_default(&w.acl.users)->flags & USER_ON) != 0;
}

TEST(a_new_value_turns_default_on_only_if_nobody_can_log_in)
{
    start(ACL_OPEN, "a");
    pass(200);
    CHECK_TEXT(ask("ACL SETUSER app on >secret"), "+OK\r\n");
    CHECK_TEXT(ask("ACL SETUSER default off"), "+OK\r\n");
    restart("b");
    CHECK(!is_default_on());
    CHECK_TEXT(ask("ACL SETUSER app resetpass"), "+OK\r\n");
    restart("a");
    start_anew(ACL_PRESET_JOINS, "c");
    CHECK(!is_default_on());
    restart("d");
    CHECK(is_default_on() && has_password("d"));
    stop();
}

/* ---- patches --------------------------------------------------------------------------------- */

static void check_users(const struct buf *wanted)
{
    struct buf own;
    buf_init(&own, SIZE_MAX / 2);
    users_encode(&w.acl.users, &own);
    CHECK_BYTES(buf_bytes(&own), buf_bytes(wanted));
    CHECK_EQ(w.acl.users_bytes, own.size);
    buf_deinit(&own);
}

TEST(patches_need_their_level_and_leave_at_most_two_values)
{
    unsigned patched = 0;
    start(ACL_OPEN, NULL);
    for (unsigned i = 0; i < 100; i++) {
        w.level = i < 40 ? LEVEL_USER_PATCHES - 1 : LEVEL_USER_PATCHES;
        change_a_user(i);
        int64_t base = patches_base(buf_bytes(&w.fields[w.newest]));
        CHECK(base == 0 || i >= 40);
        patched += base > 0 ? 1 : 0;
        for (int64_t version = 1; version < w.newest; version++) {
            CHECK_EQ(w.fields[version].size > 0, version == base);
        }
    }
    CHECK(patched > 40 && patched < 60);
    stop();
}

TEST(an_order_needs_its_level_and_can_be_restored)
{
    struct buf stored = buf_empty(BUF_UNBOUNDED);
    struct users restored = {0};
    start(ACL_OPEN, NULL);
    w.level = LEVEL_PIPELINES - 1;
    CHECK(strstr(ask("ACL SETUSER default order-key"), "level 20") != NULL);
    CHECK(ask("ACL SETUSER u reset")[0] == '+');
    w.level = LEVEL_PIPELINES;
    CHECK(ask("ACL SETUSER default order-key")[0] == '+');
    users_encode(&w.acl.users, &stored);
    CHECK(restored_decode(&restored, buf_bytes(&stored)));
    CHECK((users_default(&restored)->flags & USER_ORDER_KEY) != 0);
    users_clear(&restored);
    buf_deinit(&stored);
    stop();
}

static void count_change(void *owner)
{
    ++*(unsigned *)owner;
}

TEST(a_node_comes_from_any_version_to_the_newest_in_one_change)
{
    struct buf states[VERSIONS_MAX];
    int64_t versions[VERSIONS_MAX];
    static unsigned changes;
    start(ACL_OPEN, "a");
    w.level = LEVEL_USER_PATCHES;
    pass(200);
    for (unsigned i = 0; i < 60; i++) {
        change_a_user(i);
        buf_init(&states[i], SIZE_MAX / 2);
        users_encode(&w.acl.users, &states[i]);
        versions[i] = w.newest;
        for (unsigned old = i > 12 ? i - 12 : 0; versions[old] < w.newest; old++) {
            struct users users = {0};
            crash();
            boot(ACL_GUARDED, NULL);
            CHECK(users_decode(&users, buf_bytes(&states[old])));
            acl_install(&w.acl, &users, versions[old]);
            changes = 0;
            w.acl.changed = count_change;
            w.acl.owner = &changes;
            pass(1);
            CHECK(is_current() && changes == 1);
            check_users(&states[i]);
        }
    }
    for (unsigned i = 0; i < 60; i++) {
        buf_deinit(&states[i]);
    }
    stop();
}

TEST(patches_keep_the_values_of_the_option)
{
    start_with_patches();
    restart("a");
    restart("b");
    CHECK(has_password("c"));
    stop();
}

TEST(a_base_may_go_while_its_patches_are_read)
{
    start_with_patches();
    crash();
    boot(ACL_GUARDED, NULL);
    fake_env_advance(&w.env, 0);
    CHECK(step());
    buf_clear(&w.fields[w.newest - 2], 0);
    store_default("on >d");
    CHECK(step() && step() && !is_current());
    pass(1);
    CHECK(is_current() && has_password("d"));
    stop();
}

TEST(damaged_patches_give_no_lease)
{
    start_with_patches();
    while (--w.fields[w.newest].size > 0) {
        crash();
        boot(ACL_GUARDED, NULL);
        pass(1);
        CHECK(!is_current() && w.acl.version == 0);
    }
    stop();
}

/* ---- slow changes, recoveries and SASL ------------------------------------------------------- */

TEST(a_change_outwaits_the_slow_hashing_of_the_one_before)
{
    struct routine_request first;
    struct routine_request second;
    start(ACL_OPEN, NULL);
    begin(&first, "ACL SETUSER ann >secret");
    begin(&second, "ACL SETUSER bob");
    while (!w.acl.hasher.is_busy) {
        CHECK(step());
    }
    for (unsigned ms = 0; ms < 3 * TIMEOUT_MS; ms++) {
        fake_env_advance(&w.env, 1);
    }
    CHECK_TEXT(finish(&first), "+OK\r\n");
    CHECK_TEXT(finish(&second), "+OK\r\n");
    stop();
}

/* Some other survivor has version 2, which the metadata group has lost (RECOVER-7). */
TEST(a_lost_version_is_not_given_to_another_change)
{
    start(ACL_OPEN, NULL);
    CHECK_TEXT(ask("ACL SETUSER ann"), "+OK\r\n");
    w.users.series.floor = 2;
    CHECK(strstr(ask("ACL SETUSER bob"), "TRYAGAIN") != NULL);
    CHECK_EQ(w.acl.version, 1);
    stop();
}

TEST(a_sasl_secret_waits_for_its_level)
{
    start(ACL_OPEN, NULL);
    w.acl.offers_sasl = true;
    for (w.level = LEVEL_SASL - 1; w.level <= LEVEL_SASL; w.level++) {
        CHECK(ask("ACL SETUSER default >a")[0] == '+');
        CHECK_EQ(acl_has_sasl_secrets(&w.acl, users_default(&w.acl.users)), w.level == LEVEL_SASL);
    }
    stop();
}

TEST(new_passwords_keep_sasl_while_no_port_is_known)
{
    start(ACL_OPEN, NULL);
    w.level = LEVEL_SASL;
    w.acl.offers_sasl = true;
    CHECK(ask("ACL SETUSER default >a")[0] == '+');
    w.acl.offers_sasl = false;
    CHECK(ask("ACL SETUSER default reset on >b ~* +@all")[0] == '+');
    CHECK(user_has_sasl_secret(users_default(&w.acl.users)));
    CHECK(ask("ACL SETUSER default resetpass")[0] == '+');
    CHECK(ask("ACL SETUSER default >b")[0] == '+');
    CHECK(!user_has_sasl_secret(users_default(&w.acl.users)));
    stop();
}
