/* These tests log in with passwords that the node remembers, as it does after scrypt. */
#include "fake_server.h"
#include "security/acl/acl_world.h"

#define WRONG "-WRONGPASS invalid username-password pair or user is disabled.\r\n"

static void remember(struct fake_server *f, const char *name, struct bytes password)
{
    struct user *user = users_find(&f->acl.users, bytes_of_text(name));
    struct digest digest = password_digest(password);
    struct digest hash = password_hash(&user->salt, &digest);
    acl_remember(&f->acl, user, &digest, &hash);
}

static void install(struct fake_server *f, int64_t version, const char *rules_of_ann)
{
    struct users users = {0};
    (void)add_user(&users, "default", "on >d +@all");
    (void)add_user(&users, "ann", rules_of_ann);
    acl_install(&f->acl, &users, version);
    client_log_out(&f->client, &f->acl);
}

static void start(struct fake_server *f, const char *rules_of_ann)
{
    fake_server_init(f);
    install(f, 1, rules_of_ann);
    remember(f, "default", bytes_of_text("d"));
    remember(f, "ann", bytes_of_text("a"));
}

TEST(only_a_right_password_changes_the_user)
{
    static const struct fake_case cases[] = {
        {"AUTH a", WRONG},
        {"AUTH ann d", WRONG},
        {"AUTH nobody a", WRONG},
        {"AUTH ann a more", "-ERR syntax error\r\n"},
        {"AUTH ann a", "+OK\r\n"},
        {"AUTH default a", WRONG},
        {"HELLO 2 AUTH default a", WRONG},
        {"ACL WHOAMI", "$3\r\nann\r\n"},
        {"AUTH d", "+OK\r\n"},
        {"ACL WHOAMI", "$7\r\ndefault\r\n"},
    };
    struct fake_server f;
    start(&f, "on >a");
    CHECK(client_must_log_in(&f.client));
    CHECK(strncmp(ask(&f, "HELLO 3"), "-NOAUTH ", 8) == 0 && f.client.resp == 2);
    CHECK_CASES(&f, cases);
    CHECK(!client_must_log_in(&f.client));
    CHECK(strstr(ask(&f, "ACL LOG"), "nobody") != NULL);
    CHECK_TEXT(ask(&f, "RESET"), "+RESET\r\n");
    CHECK(client_must_log_in(&f.client));
    CHECK(ask(&f, "HELLO 3 SETNAME auth AUTH ann a")[0] == '%');
    CHECK_TEXT(ask(&f, "ACL WHOAMI"), "$3\r\nann\r\n");
    fake_server_deinit(&f);
}

TEST(memory_lasts_only_as_long_as_its_password)
{
    struct fake_server f;
    start(&f, "on >a");
    install(&f, 2, "on >b >a +get");
    CHECK_TEXT(ask(&f, "AUTH ann a"), "+OK\r\n");
    install(&f, 3, "off >a");
    CHECK_TEXT(ask(&f, "AUTH ann a"), WRONG);
    install(&f, 5, "on >b");
    install(&f, 4, "on >a");
    remember(&f, "ann", bytes_of_text("a"));
    CHECK_TEXT(ask(&f, "AUTH ann a"), WRONG);
    install(&f, 6, "on nopass");
    CHECK_TEXT(ask(&f, "AUTH ann anything"), "+OK\r\n");
    fake_server_deinit(&f);
}

TEST(a_wrong_password_needs_no_scrypt_once_all_right_ones_are_known)
{
    struct fake_server f;
    struct digest wrong = {0};
    bool is_sure = true;
    start(&f, "on >a >b");
    const struct user *ann = users_find(&f.acl.users, bytes_of_text("ann"));
    CHECK(!acl_knows_password(&f.acl, ann, &wrong, &is_sure) && !is_sure);
    remember(&f, "ann", bytes_of_text("b"));
    CHECK(!acl_knows_password(&f.acl, ann, &wrong, &is_sure) && is_sure);
    fake_server_deinit(&f);
}

TEST(the_longest_password_of_a_rule_is_taken)
{
    static const uint8_t password[LIMIT_RULES_BYTES + 1];
    struct credentials c = {.password = bytes_of(password, sizeof password - 1)};
    struct digest digest;
    CHECK(credentials_digest(&c, &digest));
    c.password.size++;
    CHECK(!credentials_digest(&c, &digest));
}

TEST(the_log_keeps_to_its_setting)
{
    struct fake_server f;
    start(&f, "on >a");
    f.settings.acllog_max_len = 2;
    (void)ask(&f, "AUTH x a");
    (void)ask(&f, "AUTH y a");
    (void)ask(&f, "AUTH z a");
    CHECK(strncmp(ask(&f, "ACL LOG"), "*2\r\n", 4) == 0);
    CHECK_TEXT(ask(&f, "CONFIG SET acllog-max-len 16384"), "+OK\r\n");
    CHECK(ask(&f, "CONFIG SET acllog-max-len 16385")[0] == '-');
    fake_server_deinit(&f);
}
