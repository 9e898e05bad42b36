/* Reads the arguments of FT.CREATE and FT.SEARCH. The first failure sticks. */
#ifndef QUERY_ARGUMENTS_H
#define QUERY_ARGUMENTS_H

#include "base/bytes.h"
#include "base/numbers.h"
#include "base/status.h"

/* An error quotes so much of a client's text. Use the macro with "%.*s". */
#define SEARCH_QUOTED_BYTES 64u
#define SEARCH_QUOTE(text) (int)MIN((text).size, SEARCH_QUOTED_BYTES), (const char *)(text).data

struct search_args {
    const struct bytes *list;
    size_t left;
    struct error *error; /* Its text is a whole error reply without the dash. */
};

/* An option of RediSearch that is left out, with what to do instead. A NULL word ends a list. */
struct search_refusal {
    const char *word;
    const char *hint;
};

/* Keeps an earlier error, and returns false. */
__attribute__((format(printf, 2, 3))) bool search_fail(struct error *error,
                                                       const char *format,
                                                       ...);

static inline bool search_has_more(const struct search_args *a)
{
    return a->left > 0 && a->error->code == STATUS_OK;
}

/* Passes the next argument if it is this word, in any case. */
bool search_accept(struct search_args *a, const char *word);
/* These take the next argument, which belongs to the option `what`. */
struct bytes search_take(struct search_args *a, const char *what);
uint64_t search_take_count(struct search_args *a, const char *what, uint64_t most);
double search_take_number(struct search_args *a, const char *what);
/* Takes a count and so many arguments, which it returns. */
struct search_args search_take_list(struct search_args *a, const char *what, uint64_t most);
/* Fails at the next argument, with its hint if it has one. */
void search_refuse(struct search_args *a, const struct search_refusal *refusals);

/* Arguments are stored and sent as a sequence of sized texts. */
void search_args_append(struct buf *out, const struct bytes *args, size_t count);
/* Fills `out_list` with a struct bytes for each, which borrows from the encoded ones. */
struct search_args search_args_decode(struct bytes encoded,
                                      struct buf *out_list,
                                      struct error *error);

#endif
