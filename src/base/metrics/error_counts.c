#include "base/metrics/error_counts.h"

/*
 * Returns the word after the '-'. As in Redis, an error without a short word and a space counts as
 * ERR, and the characters that structure INFO are replaced.
 */
static struct bytes word_of(struct bytes reply, char word[ERROR_COUNTS_WORD_BYTES])
{
    for (size_t i = 1; i < reply.size && i < ERROR_COUNTS_WORD_BYTES; i++) {
        char c = (char)reply.data[i];
        if (c == ' ') {
            return bytes_of(word, i - 1);
        }
        if (c == '\r') {
            break;
        }
        word[i - 1] = (char)(c == ':' || c == '#' || c == '\0' ? '_' : c);
    }
    return bytes_of_text("ERR");
}

void error_counts_note(struct error_counts *counts, struct bytes reply)
{
    if (reply.size == 0 || reply.data[0] != '-') {
        return;
    }
    char room[ERROR_COUNTS_WORD_BYTES];
    error_counts_add(counts, word_of(reply, room), 1);
}

void error_counts_add(struct error_counts *counts, struct bytes word, uint64_t count)
{
    size_t at = 0;
    while (at < counts->size && bytes_compare(bytes_of_text(counts->rows[at].word), word) < 0) {
        at++;
    }
    if (at < counts->size && bytes_equal_text(word, counts->rows[at].word)) {
        counts->rows[at].count += count;
        return;
    }
    if (counts->size == ERROR_COUNTS_WORDS) {
        return;
    }
    memmove(&counts->rows[at + 1], &counts->rows[at], (counts->size - at) * sizeof counts->rows[0]);
    counts->rows[at] = (struct error_count){.count = count};
    memcpy(counts->rows[at].word, word.data, word.size);
    counts->size++;
}
