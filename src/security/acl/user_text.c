/* This file shows a user in the words of ACL SETUSER. */
#include "base/protocol/resp_writer.h"
#include "security/acl/rights.h"
#include "security/acl/users.h"

#define FLAG_WORDS_MAX 5u

static size_t flag_words(const struct user *user, const char *out_words[FLAG_WORDS_MAX])
{
    size_t count = 0;
    out_words[count++] = (user->flags & USER_ON) != 0 ? "on" : "off";
    if ((user->flags & USER_NOPASS) != 0) {
        out_words[count++] = "nopass";
    }
    if ((user->flags & USER_SKIPS_SANITIZING) != 0) {
        out_words[count++] = "skip-sanitize-payload";
    }
    if ((user->flags & USER_SANITIZES) != 0) {
        out_words[count++] = "sanitize-payload";
    }
    if ((user->flags & USER_ORDERS) != 0) {
        out_words[count++] = (user->flags & USER_ORDER_KEY) != 0 ? "order-key" : "order-strict";
    }
    return count;
}

static void append_keys(struct bytes keys, struct buf *out)
{
    static const char *const prefixes[] = {"%~", "%R~", "%W~", "~"};
    struct bytes word;
    if (bytes_equal_text(keys, RIGHTS_ANY)) {
        buf_append_text(out, "~*");
        return;
    }
    while (rights_split(&keys, ' ', &word) && word.size > 0) {
        buf_append_text(out, prefixes[word.data[0] & (KEY_READ | KEY_WRITE)]);
        buf_append(out, word.data + 1, word.size - 1);
        buf_append_text(out, keys.size > 0 ? " " : "");
    }
}

static struct bytes shown_channels(struct bytes channels)
{
    return bytes_equal_text(channels, RIGHTS_ANY) ? bytes_of_text("&*") : channels;
}

static void describe_selector(const struct selector *s, struct buf *out)
{
    append_keys(s->keys, out);
    buf_append_text(out, s->keys.size > 0 ? " " : "");
    buf_append_text(out, bytes_equal_text(s->channels, RIGHTS_ANY) ? "" : "resetchannels ");
    buf_append_bytes(out, shown_channels(s->channels));
    buf_append_text(out, s->channels.size > 0 ? " " : "");
    buf_append_bytes(out, s->commands);
}

void user_describe(const struct user *user, struct buf *out)
{
    const char *words[FLAG_WORDS_MAX];
    size_t count = flag_words(user, words);
    struct bytes rights = buf_bytes(&user->rights);
    struct selector s;
    buf_append_text(out, "user ");
    buf_append_bytes(out, buf_bytes(&user->name));
    for (size_t i = 0; i < count; i++) {
        buf_printf(out, " %s", words[i]);
    }
    for (bool is_root = true; rights_next_selector(&rights, &s); is_root = false) {
        buf_append_text(out, is_root ? " " : " (");
        describe_selector(&s, out);
        buf_append_text(out, is_root ? "" : ")");
    }
}

/* Writes three pairs of a map. */
static void write_selector(const struct selector *s, struct buf *reply)
{
    struct buf keys = buf_empty(BUF_UNBOUNDED);
    append_keys(s->keys, &keys);
    resp_field_bulk(reply, "commands", s->commands);
    resp_field_bulk(reply, "keys", buf_bytes(&keys));
    resp_field_bulk(reply, "channels", shown_channels(s->channels));
    buf_deinit(&keys);
}

static void write_selectors(struct bytes rights, uint8_t resp, struct buf *reply)
{
    struct selector s;
    size_t count = 0;
    (void)rights_next_selector(&rights, &s);
    write_selector(&s, reply);
    for (struct bytes rest = rights; rights_next_selector(&rest, &s);) {
        count++;
    }
    resp_write_bulk_text(reply, "selectors");
    resp_write_array(reply, count);
    while (rights_next_selector(&rights, &s)) {
        resp_write_map(reply, resp, 3);
        write_selector(&s, reply);
    }
}

void user_write_reply(const struct user *user, uint8_t resp, struct buf *reply)
{
    const char *words[FLAG_WORDS_MAX];
    size_t count = flag_words(user, words);
    resp_write_map(reply, resp, 6);
    resp_write_bulk_text(reply, "flags");
    resp_write_set(reply, resp, count);
    for (size_t i = 0; i < count; i++) {
        resp_write_bulk_text(reply, words[i]);
    }
    resp_write_bulk_text(reply, "passwords");
    resp_write_array(reply, user->password_count);
    for (size_t i = 0; i < user->password_count; i++) {
        resp_write_bulk_text(reply, PASSWORD_SHOWN);
    }
    write_selectors(buf_bytes(&user->rights), resp, reply);
}
