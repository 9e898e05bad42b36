#include "model/query/arguments.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/decimal_double.h"

bool search_fail(struct error *error, const char *format, ...)
{
    if (error->code == STATUS_OK) {
        va_list values;
        va_start(values, format);
        (void)vsnprintf(error->text, sizeof error->text, format, values);
        va_end(values);
        error->code = STATUS_INVALID;
    }
    return false;
}

bool search_accept(struct search_args *a, const char *word)
{
    bool is_next = search_has_more(a) && bytes_equal_nocase(a->list[0], word);
    if (is_next) {
        (void)search_take(a, word);
    }
    return is_next;
}

struct bytes search_take(struct search_args *a, const char *what)
{
    if (!search_has_more(a)) {
        (void)search_fail(a->error, "ERR %s lacks an argument", what);
        return bytes_of_text("");
    }
    a->left--;
    return *a->list++;
}

uint64_t search_take_count(struct search_args *a, const char *what, uint64_t most)
{
    int64_t count = 0;
    if (!bytes_to_i64(search_take(a, what), &count) || count < 0 || (uint64_t)count > most) {
        (void)search_fail(a->error, "ERR %s needs an integer from 0 to %" PRIu64, what, most);
        return 0;
    }
    return (uint64_t)count;
}

double search_take_number(struct search_args *a, const char *what)
{
    struct bytes text = search_take(a, what);
    double number = 0;
    if (!decimal_read_double((const char *)text.data, text.size, &number)) {
        (void)search_fail(a->error, "ERR %s needs a number", what);
    }
    return number;
}

struct search_args search_take_list(struct search_args *a, const char *what, uint64_t most)
{
    uint64_t count = search_take_count(a, what, most);
    if (count > a->left) {
        (void)search_fail(a->error, "ERR %s has fewer arguments than it says", what);
        count = 0;
    }
    struct search_args list = {a->list, count, a->error};
    a->list += count;
    a->left -= count;
    return list;
}

void search_refuse(struct search_args *a, const struct search_refusal *refusals)
{
    struct bytes word = search_take(a, "the command");
    for (const struct search_refusal *r = refusals; r != NULL && r->word != NULL; r++) {
        if (bytes_equal_nocase(word, r->word)) {
            (void)search_fail(a->error, "ERR %s is not supported; %s", r->word, r->hint);
        }
    }
    (void)search_fail(a->error, "ERR Unknown argument '%.*s'", SEARCH_QUOTE(word));
}

void search_args_append(struct buf *out, const struct bytes *args, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        buf_append_sized(out, args[i]);
    }
}

struct search_args search_args_decode(struct bytes encoded,
                                      struct buf *out_list,
                                      struct error *error)
{
    struct decoder d = decoder_of(encoded);
    buf_init(out_list, BUF_UNBOUNDED);
    while (d.rest.size > 0) {
        struct bytes arg = decode_sized(&d);
        buf_append(out_list, &arg, sizeof arg);
    }
    if (d.has_failed) {
        (void)search_fail(error, "ERR the arguments are cut off");
    }
    return (struct search_args){(const void *)out_list->data,
                                out_list->size / sizeof(struct bytes),
                                error};
}
