/* The tests of users share these: rules as they are typed, and a few commands to name in them. */
#ifndef ACL_ACL_WORLD_H
#define ACL_ACL_WORLD_H

#include "base/assert.h"
#include "harness.h"
#include "security/acl/rights.h"
#include "security/acl/rules.h"

#define RULES_MAX 64u

static inline enum command_kind fake_kind_of(struct bytes name)
{
    if (bytes_equal_nocase(name, "config")) {
        return COMMAND_KIND_CONTAINER;
    }
    if (bytes_equal_nocase(name, "config|get") || bytes_equal_nocase(name, "config|set")) {
        return COMMAND_KIND_SUBCOMMAND;
    }
    bool is_plain = bytes_equal_nocase(name, "get") || bytes_equal_nocase(name, "set") ||
                    bytes_equal_nocase(name, "getex") || bytes_equal_nocase(name, "select") ||
                    bytes_equal_nocase(name, "ping");
    return is_plain ? COMMAND_KIND_PLAIN : COMMAND_KIND_UNKNOWN;
}

static inline bool hash_at_once(struct rules_host *host,
                                const struct salt *salt,
                                const struct digest *digest,
                                struct digest *out_hash)
{
    (void)host;
    *out_hash = password_hash(salt, digest);
    return true;
}

/* Ends the text with a NUL, and frees the buffer. The result is valid until the next call. */
static inline const char *text_of(struct buf *b)
{
    static char text[1 << 16];
    ensure(b->size < sizeof text);
    text[bytes_copy(text, buf_bytes(b)).size] = '\0';
    buf_deinit(b);
    return text;
}

/* Returns the error, or an empty text. */
static inline const char *apply_rules(struct user *user, const struct bytes *rules, size_t count)
{
    struct rules_host host = {.kind_of = fake_kind_of, .hash = hash_at_once};
    struct buf reply;
    buf_init(&reply, SIZE_MAX / 2);
    bool is_good = rules_apply(user, rules, count, &host, &reply);
    CHECK_EQ(is_good, reply.size == 0);
    return text_of(&reply);
}

static inline const char *apply(struct user *user, const char *line)
{
    struct bytes rules[RULES_MAX];
    struct bytes rest = bytes_of_text(line);
    size_t count = 0;
    while (rights_split(&rest, ' ', &rules[count])) {
        count++;
        ensure(count < RULES_MAX);
    }
    return apply_rules(user, rules, count);
}

static inline struct user *add_user(struct users *users, const char *name, const char *line)
{
    struct user *user = users_add(users, bytes_of_text(name), 0, (struct salt){.cost = 1});
    CHECK_TEXT(apply(user, line), "");
    return user;
}

#endif
