/*
 * Fuzzes three things with each input: as stored users, as a text of rights, which a script brings
 * from a peer, and as rules of ACL SETUSER, one a line. What ACL LIST shows of accepted rules must
 * give the same user again.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/mem.h"
#include "command/rights.h"
#include "security/acl/patches.h"
#include "security/acl/rights.h"
#include "security/acl/rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum command_kind kind_of(struct bytes name)
{
    if (bytes_equal_nocase(name, "config|get")) {
        return COMMAND_KIND_SUBCOMMAND;
    }
    if (bytes_equal_nocase(name, "config")) {
        return COMMAND_KIND_CONTAINER;
    }
    bool is_plain = bytes_equal_nocase(name, "get") || bytes_equal_nocase(name, "set");
    return is_plain ? COMMAND_KIND_PLAIN : COMMAND_KIND_UNKNOWN;
}

static bool hash(struct rules_host *host,
                 const struct salt *salt,
                 const struct digest *digest,
                 struct digest *out_hash)
{
    (void)host;
    (void)salt;
    *out_hash = *digest;
    return true;
}

static bool apply(struct user *user, struct bytes text, char separator)
{
    struct bytes *rules = mem_alloc((text.size + 1) * sizeof *rules);
    struct buf reply;
    size_t count = 0;
    buf_init(&reply, SIZE_MAX / 2);
    while (rights_split(&text, separator, &rules[count])) {
        (void)rule_is_public(rules[count++]);
    }
    bool is_good =
        rules_apply(user, rules, count, &(struct rules_host){kind_of, hash, NULL}, &reply);
    ensure(is_good == (reply.size == 0));
    buf_deinit(&reply);
    mem_free(rules);
    return is_good;
}

static void judge(struct bytes rights)
{
    static const char *const lines[][3] = {
        {"get", "key", ""},
        {"set", "a", "1"},
        {"config", "get", "x"},
        {"psubscribe", "a*", "b"},
        {"publish", "news", "x"},
    };
    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        struct bytes args[3];
        for (size_t j = 0; j < 3; j++) {
            args[j] = bytes_of_text(lines[i][j]);
        }
        ensure(command_may(rights, command_find(args, 3), args, 3).reason != DENIAL_AUTH);
    }
    (void)rights_allow_all_keys(rights, KEY_READ | KEY_WRITE);
}

/* Whatever decodes must be stored as the same bytes, and survive being shown and changed. */
static void check_stored(struct bytes stored, bool must_be_good)
{
    struct users users = {0};
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    bool is_good = users_decode(&users, stored);
    ensure(is_good || !must_be_good);
    users_encode(&users, &out);
    ensure(!is_good || bytes_equal(buf_bytes(&out), stored));
    for (size_t i = 0; is_good && i < users.count; i++) {
        user_describe(users.all[i], &out);
        user_write_reply(users.all[i], 3, &out);
        (void)apply(users.all[i], bytes_of_text("~a &b +get -@read (+set)"), ' ');
    }
    buf_deinit(&out);
    users_clear(&users);
}

/* As in Redis, "%RW~*" is shown as "~*", and a pattern that ends in ')' seems to end a selector. */
static bool is_ambiguous(struct bytes rights)
{
    return memmem(rights.data, rights.size, "3*", 2) != NULL ||
           memmem(rights.data, rights.size, ") ", 2) != NULL ||
           memmem(rights.data, rights.size, ")\t", 2) != NULL;
}

static void check_round_trip(struct users *users, const struct user *user)
{
    static const size_t head = sizeof "user default " - 1;
    struct user *copy = users_add(users, bytes_of_text("copy"), 1, user->salt);
    struct buf line;
    buf_init(&line, SIZE_MAX / 2);
    user_describe(user, &line);
    if (!is_ambiguous(buf_bytes(&user->rights)) && line.size < (size_t)LIMIT_RULES_BYTES) {
        ensure(apply(copy, bytes_of(line.data + head, line.size - head), ' '));
        ensure(copy->flags == user->flags);
        ensure(bytes_equal(buf_bytes(&copy->rights), buf_bytes(&user->rights)));
    }
    buf_clear(&line, 0);
    users_encode(users, &line);
    check_stored(buf_bytes(&line), true);
    buf_deinit(&line);
}

/* Patches that decode leave users whose stored form and size are as predicted. */
static void check_patches(struct bytes stored, int64_t version)
{
    struct users users = {0};
    struct users patch = {0};
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    (void)users_add(&users, bytes_of_text(USER_DEFAULT), 0, (struct salt){.cost = 1});
    if (patches_decode(stored, version, 0, &patch)) {
        struct users_size size = users_size_patched(&users, users_bytes(&users), &patch);
        users_encode_patched(&users, &patch, &out);
        users_patch(&users, &patch);
        ensure(size.count == users.count && size.bytes == users_bytes(&users));
        ensure(size.bytes == out.size);
        check_stored(buf_bytes(&out), size.count <= LIMIT_USERS);
    }
    buf_deinit(&out);
    users_clear(&patch);
    users_clear(&users);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct users users = {0};
    struct user *user = users_add(&users, bytes_of_text(USER_DEFAULT), 0, (struct salt){.cost = 1});
    check_stored(bytes_of(data, size), false);
    check_patches(bytes_of(data, size), 3);
    judge(bytes_of(data, size));
    if (apply(user, bytes_of(data, size), '\n')) {
        judge(buf_bytes(&user->rights));
        check_round_trip(&users, user);
    }
    users_clear(&users);
    return 0;
}
