/* These tests change and read the users. */
#include "gateway/catalog/users_world.h"
#include "security/acl/restored.h"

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
    CHECK(!catalog_take_notice(w.catalog, bytes_of(notice, sizeof notice - 1)) && is_current());
    CHECK(catalog_take_notice(w.catalog, bytes_of(notice, sizeof notice)) && !is_current());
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
    struct catalog_request r;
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
        struct catalog_request r;
        start(ACL_OPEN, NULL);
        store_default("on nopass");
        begin(&r, "ACL SETUSER ann >a");
        for (unsigned i = 0; i < steps; i++) {
            CHECK(step());
        }
        CHECK(r.routine != NULL);
        catalog_cancel(&r);
        buf_deinit(&r.prepared);
        stop();
    }
}

/* Each rule is compared with all earlier ones, which in one turn could cause an election. */
TEST(many_rules_are_applied_in_steps)
{
    struct catalog_request r;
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

static void restart(const char *requirepass)
{
    crash();
    boot(ACL_GUARDED, requirepass);
    pass(1);
    CHECK(is_current());
}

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

/* ---- backups --------------------------------------------------------------------------------- */

/* Runs DOUGONG CATALOG. The reply is valid until the next call. */
static struct bytes ask_catalog(const char *word, const struct buf *users, bool is_loader)
{
    struct bytes args[] = {bytes_of_text("DOUGONG"),
                           bytes_of_text("CATALOG"),
                           bytes_of_text(word),
                           bytes_of_text("USERS"),
                           users != NULL ? buf_bytes(users) : bytes_of_text("")};
    struct catalog_request r = {.resp = 2, .pass = is_loader, .done = on_done};
    size_t count = users != NULL ? 5 : 3;
    buf_init(&r.prepared, MIB);
    if (!catalog_prepare(w.catalog, &r, command_find(args, count), args, count)) {
        while (r.routine != NULL) {
            pass(1);
        }
    }
    size_t size = r.prepared.size;
    return bytes_of(text_of(&r.prepared), size);
}

static struct bytes read_records(void)
{
    struct bytes rest = ask_catalog("READ", NULL, false);
    struct resp_value v = {0};
    while (rest.size > 0) {
        CHECK_EQ(resp_value_read(&rest, &v), STATUS_OK);
    }
    CHECK_EQ(v.type, RESP_TYPE_BULK);
    return v.text;
}

/* Takes the users out of the cluster, and founds another, whose salts differ. */
static struct buf move_out(const char *requirepass)
{
    struct bytes records = read_records();
    struct backup_record record;
    struct buf users;
    buf_init(&users, MIB);
    CHECK(backup_record_take(&records, &record) == STATUS_OK && record.kind == BACKUP_USERS);
    buf_append_bytes(&users, record.bytes);
    stop();
    start(ACL_OPEN, requirepass);
    users_default(&w.acl.users)->salt.bytes[0]++;
    return users;
}

static void run_restore(struct catalog_routine *routine)
{
    CHECK(routine_restore_users(routine, routine->restored_users));
    w.is_restoring = false;
}

/* Does what the end of a load does. */
static void restore(const struct buf *users)
{
    struct catalog_routine *routine = routine_create(w.catalog, run_restore);
    routine->restored_users = buf_bytes(users);
    w.is_restoring = true;
    routine_wake(routine);
    while (w.is_restoring) {
        pass(1);
    }
}

static void move(const char *requirepass)
{
    struct buf users = move_out(requirepass);
    restore(&users);
    int64_t version = w.newest;
    restore(&users);
    CHECK_EQ(w.newest, version);
    buf_deinit(&users);
    restart(requirepass);
    CHECK_EQ(w.newest, version);
}

TEST(a_backup_has_users_that_the_lease_has_not_seen_yet)
{
    start(ACL_GUARDED, NULL);
    pass(1);
    CHECK(is_current() && read_records().size == 0);
    store_default("on >a");
    move(NULL);
    CHECK(has_password("a"));
    stop();
}

TEST(a_stopped_node_gives_the_same_users)
{
    struct buf records;
    buf_init(&records, MIB);
    start_with_patches();
    struct bytes newest = buf_bytes(&w.fields[w.newest]);
    CHECK(!catalog_record_users(newest, w.newest, bytes_of_text(""), &records));
    CHECK(catalog_record_users(newest, w.newest, buf_bytes(&w.fields[w.newest - 2]), &records));
    CHECK(bytes_equal(read_records(), buf_bytes(&records)));
    buf_deinit(&records);
    stop();
}

TEST(a_restore_keeps_a_new_password_but_brings_back_no_changed_one)
{
    static const char *const cases[][4] = {
        /* the old option, a later change, the new option, and the password in the end */
        {"a", "ACL SETUSER ann", NULL, "a"},
        {"a", "ACL SETUSER ann", "a", "a"},
        {"a", "ACL SETUSER ann", "b", "b"},
        {NULL, "ACL SETUSER ann", "b", "b"},
        {"a", "ACL SETUSER default nopass", "a", "a"},
        {"a", "CONFIG SET requirepass c", "a", "c"},
        {"a", "CONFIG SET requirepass c", "c", "c"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        start(ACL_OPEN, cases[i][0]);
        CHECK_TEXT(ask(cases[i][1]), "+OK\r\n");
        CHECK_TEXT(ask("ACL SETUSER default -get"), "+OK\r\n");
        move(cases[i][2]);
        CHECK(has_password(cases[i][3]) && !user_is_open(users_default(&w.acl.users)));
        CHECK(
            bytes_equal_text(buf_bytes(&users_default(&w.acl.users)->rights), RIGHTS_ALL " -get"));
        stop();
    }
}

TEST(restored_users_replace_all_others_and_are_created_anew)
{
    start_with_patches();
    CHECK_TEXT(ask("ACL SETUSER ann %R~a &b +get (~c +set)"), "+OK\r\n");
    CHECK_TEXT(ask("ACL SETUSER bob"), "+OK\r\n");
    struct buf users = move_out(NULL);
    CHECK_TEXT(ask("ACL SETUSER bob"), "+OK\r\n");
    CHECK_TEXT(ask("ACL SETUSER eve"), "+OK\r\n");
    restore(&users);
    CHECK_EQ(users_find(&w.acl.users, bytes_of_text("ann"))->born, 3);
    CHECK_EQ(users_find(&w.acl.users, bytes_of_text("bob"))->born, 1);
    CHECK(users_find(&w.acl.users, bytes_of_text("eve")) == NULL);
    buf_deinit(&users);
    stop();
}

TEST(only_a_loader_stores_users_and_only_sound_ones)
{
    start(ACL_OPEN, NULL);
    CHECK_TEXT(ask("ACL SETUSER default -get"), "+OK\r\n");
    struct buf users = move_out(NULL);
    CHECK_EQ(ask_catalog("STORE", &users, false).data[0], '-');
    users.data[users.size - strlen("-get")] = ' ';
    for (; users.size > 0; users.size--) {
        CHECK(bytes_equal_text(ask_catalog("STORE", &users, true),
                               "-ERR the users of the backup make no sense\r\n"));
    }
    CHECK_EQ(w.newest, 0);
    buf_deinit(&users);
    stop();
}

TEST(a_change_outwaits_the_slow_hashing_of_the_one_before)
{
    struct catalog_request first;
    struct catalog_request second;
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
    w.catalog->restater.floors[RECOVERY_USERS] = 2;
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
