#include <stdio.h>

#include "base/config/options.h"
#include "harness.h"
#include "typed.h"

static struct options_query query;

/* `option` and `value` may be NULL. */
static enum status parse(const char *connect, const char *option, const char *value)
{
    const char *args[] = {"--connect", connect, option, value};
    return options_parse_query(type(option != NULL ? 4 : 2, (char **)(uintptr_t)args),
                               false,
                               &query);
}

TEST(urls_and_lists)
{
    static const struct {
        const char *text;
        const char *last;
        const char *user;
        const char *pass;
        uint32_t count;
        bool is_tls;
    } rows[] = {
        {"a:1, b:2,a:1,", "b:2", "", "", 2, false},
        {"redis://a", "a:6379", "", "", 1, false},
        {"REDIS://[::1]/", "[::1]:6379", "", "", 1, false},
        {"rediss://[::1]:2/15", "[::1]:2", "", "", 1, true},
        {"redis://:p@a:1/0", "a:1", "", "p", 1, false},
        {"redis://u%20v:%2c%3A%zz%4@a:1", "a:1", "u v", ",:%zz%4", 1, false},
        {"redis://u:a,b@c/d?e#f:g@a:1", "a:1", "u", "a,b@c/d?e#f:g", 1, false},
        {"rediss://u:p@a:1,b:2/0", "b:2", "u", "p", 2, true},
        {"c:3,redis://u:p@a:1/0, redis://u:p@b:2/0", "b:2", "u", "p", 3, false},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct options_access *a = &query.access;
        CHECK_EQ(parse(rows[i].text, NULL, NULL), STATUS_OK);
        CHECK_EQ(a->nodes.count, rows[i].count);
        CHECK_TEXT(a->nodes.text[a->nodes.count - 1], rows[i].last);
        CHECK_TEXT(a->url_user, rows[i].user);
        CHECK_TEXT(a->pass, rows[i].pass);
        CHECK_EQ(a->is_tls, rows[i].is_tls);
    }
    CHECK_EQ(parse("rediss://a", "--cacert", "f"), STATUS_OK);
}

TEST(refusals_never_quote_a_password)
{
    static const char *const rows[][4] = {
        {"", "name a node"},
        {"redis://:secret@", "name a node"},
        {"redis://:secret", "write a URL as"},
        {"redis://u:secret@a:0", "write a URL as"},
        {"redis://u:secret@a/x", "write a URL as"},
        {"redis://a?password=secret", "leave out the ?"},
        {"redis://:secret%00@a", "%00"},
        {"http://u:secret@a:1", "begins with redis://"},
        {"u:secret@a:1", "begins with redis://"},
        {"redis://a,rediss://b", "all URLs"},
        {"redis://:secret@a,redis://:other@b", "another password"},
        {"redis://:secret@a", "another password", "--pass", "other"},
        {"redis://u:secret@a", "another user", "--user", "v"},
        {"redis://:secret@a", "not both", "--pass-file", "f"},
        {"a:1", "did you mean --connect?", "redis://:secret@a", "--json"},
        {"a:1", "did you mean --connect?", "--url=redis://:secret@a", "--json"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        CHECK_EQ(parse(rows[i][0], rows[i][2], rows[i][3]), STATUS_INVALID);
        CHECK(strstr(typed.error.text, rows[i][1]) != NULL);
        CHECK(strstr(typed.error.text, "secret") == NULL);
    }
}

TEST(limits_and_one_beyond)
{
    for (unsigned beyond = 0; beyond <= 1; beyond++) {
        enum status wanted = beyond == 0 ? STATUS_OK : STATUS_INVALID;
        char text[2 * LIMIT_PASSWORD_BYTES];
        (void)
            snprintf(text, sizeof text, "redis://:%0*d@a", (int)(LIMIT_PASSWORD_BYTES + beyond), 1);
        CHECK_EQ(parse(text, NULL, NULL), wanted);
        (void)snprintf(text,
                       sizeof text,
                       "redis://%0*d:p@a",
                       (int)(LIMIT_USER_NAME_BYTES + beyond),
                       1);
        CHECK_EQ(parse(text, NULL, NULL), wanted);
        size_t size = 0;
        for (unsigned port = 1; port <= LIMIT_LISTEN_ADDRESSES + beyond; port++) {
            size += (size_t)snprintf(text + size, sizeof text - size, "a:%u,", port);
        }
        CHECK_EQ(parse(text, NULL, NULL), wanted);
    }
}
