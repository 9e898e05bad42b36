/* Divides text into words, folds their case and finds their stems, alike in documents and queries.
 */
#ifndef QUERY_TEXT_H
#define QUERY_TEXT_H

#include "base/bytes.h"

/* A longer word is known by its first bytes. */
#define SEARCH_WORD_BYTES 256u

struct sb_stemmer;

/* One thread uses a stemmer. All but its language begins as zeros. */
struct stemmer {
    const char *language;
    struct sb_stemmer *snowball; /* is made for the first word */
};

/* Returns the name under which a language has a stemmer, or NULL. */
const char *search_find_language(struct bytes name);
void stemmer_deinit(struct stemmer *s);
/* Returns the stem of a folded word, which is valid until the next call. */
struct bytes stemmer_stem(struct stemmer *s, struct bytes word);

/* Returns the size of the blank or punctuation with which the text begins, or 0. */
size_t search_separator_size(struct bytes text);
/*
 * Takes all up to the next separator off the text, and replaces `out` with its folded form. A
 * backslash makes the next character a part of the word.
 */
void search_take_word(struct bytes *inout_rest, struct buf *out);
/* Skips separators first. Returns false if no word is left. */
bool search_next_word(struct bytes *inout_rest, struct buf *out);
/* Folds the case of what `text` has from `from` on, and composes its accents. */
void search_fold(struct buf *text, size_t from);
struct bytes search_trim(struct bytes text);
/* Unlike in base/glob.h, `?` stands for a whole character. Only `*` and `\` are special besides. */
bool search_fits_pattern(struct bytes pattern, struct bytes text);
/* Returns true if so many insertions, deletions or changes of characters make two words equal. */
bool search_is_near(struct bytes a, struct bytes b, unsigned edits);

/* Returns a number that changes with the libraries' rules, and then outdates all indexes. */
uint32_t search_text_version(void);

#endif
