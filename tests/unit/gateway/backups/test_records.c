/* These tests take the users into a backup, and out of it into another cluster. */
#include "gateway/backups/internal.h"
#include "gateway/users/users_world.h"

static const struct buf *restoring; /* NULL once run_restore has ended */

static void add_services(void)
{
    static struct gateway_scripts scripts;
    static struct gateway_backups backups;
    if (w.routines.services[1].service == NULL) {
        scripts = (struct gateway_scripts){.routines = &w.routines};
        backups = (struct gateway_backups){.routines = &w.routines};
        routines_register(&w.routines, &scripts_service, &scripts);
        routines_register(&w.routines, &backups_service, &backups);
    }
}

/* Runs DOUGONG CATALOG. The reply is valid until the next call. */
static struct bytes ask_catalog(const char *word, const struct buf *users, bool is_loader)
{
    struct bytes args[] = {bytes_of_text("DOUGONG"),
                           bytes_of_text("CATALOG"),
                           bytes_of_text(word),
                           bytes_of_text("USERS"),
                           users != NULL ? buf_bytes(users) : bytes_of_text("")};
    struct routine_request r = {.resp = 2, .pass = is_loader, .done = on_done};
    size_t count = users != NULL ? 5 : 3;
    add_services();
    buf_init(&r.prepared, MIB);
    if (!routine_prepare(&w.routines, &r, command_find(args, count), args, count)) {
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

static void run_restore(struct routine *routine)
{
    CHECK(users_restore(routine, buf_bytes(restoring)));
    restoring = NULL;
}

/* Does what the end of a load does. */
static void restore(const struct buf *users)
{
    restoring = users;
    (void)routine_start(&w.routines, run_restore, 0);
    while (restoring != NULL) {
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
    CHECK(!records_append_users(newest, w.newest, bytes_of_text(""), &records));
    CHECK(records_append_users(newest, w.newest, buf_bytes(&w.fields[w.newest - 2]), &records));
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
