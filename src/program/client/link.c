#include "program/client/link.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"

#define ARGS_MAX 17u
#define WORDS_BYTES_MAX 128u

enum status client_refuse_reply(struct client_link *l)
{
    return error_set(&l->error, STATUS_MALFORMED, "the node's answer makes no sense");
}

enum status client_receive(struct client_link *l, struct client_reply *out_reply)
{
    enum status status = l->receive(l, &out_reply->rest);
    if (status != STATUS_OK) {
        return status;
    }
    if (resp_value_read(&out_reply->rest, &out_reply->value) != STATUS_OK) {
        return client_refuse_reply(l);
    }
    enum client_error kind = client_error_of(&out_reply->value);
    if (kind == CLIENT_NO_ERROR) {
        return STATUS_OK;
    }
    struct bytes text = out_reply->value.text;
    status = client_error_is_transient(kind) ? STATUS_BUSY : STATUS_INVALID;
    (void)error_set(&l->error, status, "%.*s", (int)text.size, (const char *)text.data);
    for (char *c = l->error.text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?'; /* The text goes to a terminal (MAIN-3). */
        }
    }
    return status;
}

/* Returns the new count, which leaves room for one more. */
static size_t add_words(struct bytes args[ARGS_MAX], size_t count, const char *words)
{
    for (size_t at = 0; at < strlen(words); at += args[count++].size + 1) {
        ensure(count + 1 < ARGS_MAX);
        args[count] = bytes_of(words + at, strcspn(words + at, " "));
    }
    return count;
}

enum status client_config(struct client_link *l,
                          struct client_reply *out_reply,
                          const char *verb,
                          const char *words)
{
    struct bytes args[ARGS_MAX] = {bytes_of_text("CONFIG"), bytes_of_text(verb)};
    enum status s = l->send(l, args, add_words(args, 2, words));
    return s == STATUS_OK ? client_receive(l, out_reply) : s;
}

enum status client_call(struct client_link *l,
                        struct client_reply *out_reply,
                        const struct bytes *last,
                        const char *format,
                        ...)
{
    struct bytes args[ARGS_MAX] = {bytes_of_text("DOUGONG")};
    char words[WORDS_BYTES_MAX];
    va_list values;
    va_start(values, format);
    size_t size = (size_t)vsnprintf(words, sizeof words, format, values);
    va_end(values);
    ensure(size < sizeof words);
    size_t count = add_words(args, 1, words);
    if (last != NULL) {
        args[count++] = *last;
    }
    enum status s = l->send(l, args, count);
    return s == STATUS_OK ? client_receive(l, out_reply) : s;
}

enum client_error client_last_error(const struct client_link *l, enum status s)
{
    return s == STATUS_OK ? CLIENT_NO_ERROR : client_error_of_text(bytes_of_text(l->error.text));
}
