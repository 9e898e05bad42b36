#include "base/config/spelling.h"

#include <ctype.h>

/* No name is longer. */
#define WORD_BYTES_MAX 32u
/* A word may have one slip, and one more for each so many letters. */
#define LETTERS_PER_SLIP 6u
/* A shorter word is part of too many names to say anything. */
#define PART_BYTES_MIN 3u

/* Returns the length of the result, or 0 if the word is too long. */
static size_t fold(struct bytes word, char out_text[WORD_BYTES_MAX + 1])
{
    size_t size = 0;
    for (size_t i = 0; i < word.size; i++) {
        if (size == WORD_BYTES_MAX) {
            return 0;
        }
        if (size > 0 || word.data[i] != '-') {
            out_text[size++] = (char)(word.data[i] == '_' ? '-' : tolower(word.data[i]));
        }
    }
    out_text[size] = '\0';
    return size;
}

/* Counts letters that are missing, surplus, wrong, or swapped with their neighbour. */
static size_t count_slips(const char *a, size_t a_size, const char *b, size_t b_size)
{
    size_t d[WORD_BYTES_MAX + 1][WORD_BYTES_MAX + 1];
    for (size_t i = 0; i <= a_size; i++) {
        for (size_t j = 0; j <= b_size; j++) {
            if (i == 0 || j == 0) {
                d[i][j] = i + j;
                continue;
            }
            size_t replaced = d[i - 1][j - 1] + (a[i - 1] != b[j - 1] ? 1 : 0);
            d[i][j] = MIN(replaced, MIN(d[i - 1][j], d[i][j - 1]) + 1);
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                d[i][j] = MIN(d[i][j], d[i - 2][j - 2] + 1);
            }
        }
    }
    return d[a_size][b_size];
}

void spelling_offer(struct spelling *s, const char *name)
{
    char typed[WORD_BYTES_MAX + 1];
    char meant[WORD_BYTES_MAX + 1];
    size_t typed_size = fold(s->typed, typed);
    size_t meant_size = fold(bytes_of_text(name), meant);
    if (typed_size == 0 || meant_size == 0) {
        return;
    }
    bool is_part = typed_size >= PART_BYTES_MIN &&
                   (strstr(meant, typed) != NULL || strncmp(typed, meant, meant_size) == 0);
    size_t slips_max = 1 + typed_size / LETTERS_PER_SLIP;
    if (!is_part && (typed_size > meant_size + slips_max || meant_size > typed_size + slips_max)) {
        return;
    }
    size_t cost = count_slips(typed, typed_size, meant, meant_size);
    bool is_close = is_part || cost <= slips_max;
    if (is_close && (s->best == NULL || cost < s->best_cost)) {
        s->best = name;
        s->best_cost = cost;
    }
}
