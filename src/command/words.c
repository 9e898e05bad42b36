#include "command/words.h"

bool words_next(struct bytes *inout_rest, struct bytes *out_word)
{
    struct bytes rest = *inout_rest;
    while (rest.size > 0 && rest.data[0] == ' ') {
        rest = bytes_from(rest, 1);
    }
    size_t size = 0;
    while (size < rest.size && rest.data[size] != ' ') {
        size++;
    }
    *out_word = bytes_of(rest.data, size);
    *inout_rest = bytes_from(rest, size);
    return size > 0;
}

size_t words_count(struct bytes words)
{
    size_t count = 0;
    struct bytes word;
    while (words_next(&words, &word)) {
        count++;
    }
    return count;
}
