#include "model/query/text.h"

#include <libstemmer.h>
#include <utf8proc.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/numbers.h"

/* As in RediSearch, a shorter word is its own stem. */
#define STEMMED_BYTES_MIN 4u
/* Ordering a run of accents takes quadratic time, so a long text is folded in pieces. */
#define PIECE_BYTES SEARCH_WORD_BYTES
/* No character folds and decomposes into more code points than so many for each of its bytes. */
#define POINTS_PER_BYTE 3u
#define FOLDING (UTF8PROC_STABLE | UTF8PROC_COMPOSE | UTF8PROC_CASEFOLD)
#define ASCII_END 0x80u
/* Raise this with any change of this room that gives a key another extract. */
#define RULES_VERSION 1u

/* ---- stems ----------------------------------------------------------------------------------- */

const char *search_find_language(struct bytes name)
{
    const char **language = sb_stemmer_list();
    while (*language != NULL && !bytes_equal_nocase(name, *language)) {
        language++;
    }
    return *language;
}

void stemmer_deinit(struct stemmer *s)
{
    sb_stemmer_delete(s->snowball);
    s->snowball = NULL;
}

struct bytes stemmer_stem(struct stemmer *s, struct bytes word)
{
    int32_t point = 0;
    /* The stemmers trust their input to be UTF-8. */
    for (size_t at = 0; at < word.size; at++) {
        if (word.data[at] >= ASCII_END) {
            ssize_t size = utf8proc_iterate(word.data + at, (ssize_t)(word.size - at), &point);
            if (size < 0) {
                return word;
            }
            at += (size_t)size - 1;
        }
    }
    if (word.size < STEMMED_BYTES_MIN) {
        return word;
    }
    s->snowball = s->snowball != NULL ? s->snowball : sb_stemmer_new(s->language, NULL);
    ensure(s->snowball != NULL);
    const sb_symbol *stem = sb_stemmer_stem(s->snowball, word.data, (int)word.size);
    ensure(stem != NULL); /* Only a lack of memory makes it fail. */
    int size = sb_stemmer_length(s->snowball);
    return size > 0 ? bytes_of(stem, (size_t)size) : word;
}

/* ---- folding --------------------------------------------------------------------------------- */

/* Returns the size of a beginning of at most `most` bytes that divides no character. */
static size_t whole_characters(struct bytes text, size_t most)
{
    size_t size = MIN(text.size, most);
    while (size < text.size && size + 3 > most && (text.data[size] & 0xc0u) == 0x80u) {
        size--;
    }
    return size;
}

/* Bytes that are not UTF-8 stay as they are. */
static void append_folded(struct buf *out, struct bytes piece)
{
    int32_t points[PIECE_BYTES * POINTS_PER_BYTE + 1];
    const ssize_t room = COUNT_OF(points) - 1;
    ssize_t size = utf8proc_decompose(piece.data, (ssize_t)piece.size, points, room, FOLDING);
    size = size >= 0 && size <= room ? utf8proc_reencode(points, size, FOLDING) : -1;
    buf_append_bytes(out, size >= 0 ? bytes_of(points, (size_t)size) : piece);
}

void search_fold(struct buf *text, size_t from)
{
    unsigned bits = 0;
    for (size_t i = from; i < text->size; i++) {
        uint8_t c = text->data[i];
        text->data[i] = c >= 'A' && c <= 'Z' ? (uint8_t)(c + ('a' - 'A')) : c;
        bits |= c;
    }
    if (bits < ASCII_END) {
        return;
    }
    struct buf folded = buf_empty(BUF_UNBOUNDED);
    for (struct bytes rest = bytes_from(buf_bytes(text), from); rest.size > 0;) {
        size_t size = whole_characters(rest, PIECE_BYTES);
        append_folded(&folded, bytes_of(rest.data, size));
        rest = bytes_from(rest, size);
    }
    text->size = from;
    buf_append_bytes(text, buf_bytes(&folded));
    buf_deinit(&folded);
}

/* ---- words ----------------------------------------------------------------------------------- */

static bool is_ascii_of_word(uint8_t c)
{
    uint8_t lower = c | 0x20u;
    return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '_' || c == '\\';
}

size_t search_separator_size(struct bytes text)
{
    int32_t point = 0;
    if (text.size == 0 || text.data[0] < ASCII_END) {
        return text.size > 0 && !is_ascii_of_word(text.data[0]) ? 1 : 0;
    }
    ssize_t size = utf8proc_iterate(text.data, (ssize_t)text.size, &point);
    utf8proc_category_t category = size > 0 ? utf8proc_category(point) : UTF8PROC_CATEGORY_LO;
    bool is_punctuation = category >= UTF8PROC_CATEGORY_PD && category <= UTF8PROC_CATEGORY_PO;
    bool is_blank = category >= UTF8PROC_CATEGORY_ZS && category <= UTF8PROC_CATEGORY_CC;
    return is_punctuation || is_blank || point == 0xfeff ? (size_t)size : 0;
}

void search_take_word(struct bytes *inout_rest, struct buf *out)
{
    struct bytes text = *inout_rest;
    size_t at = 0;
    buf_clear(out, SIZE_MAX);
    uint8_t *word = buf_reserve(out, SEARCH_WORD_BYTES + 1);
    size_t size = 0;
    while (at < text.size && search_separator_size(bytes_from(text, at)) == 0) {
        at += text.data[at] == '\\' ? 1 : 0;
        if (at < text.size && size <= SEARCH_WORD_BYTES) {
            word[size++] = text.data[at];
        }
        at += at < text.size ? 1 : 0;
    }
    *inout_rest = bytes_from(text, at);
    buf_extend(out, whole_characters(bytes_of(word, size), SEARCH_WORD_BYTES));
    search_fold(out, 0);
}

bool search_next_word(struct bytes *inout_rest, struct buf *out)
{
    for (size_t size; (size = search_separator_size(*inout_rest)) > 0;) {
        *inout_rest = bytes_from(*inout_rest, size);
    }
    if (inout_rest->size == 0) {
        return false;
    }
    search_take_word(inout_rest, out);
    return out->size > 0;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || (c >= '\t' && c <= '\r');
}

struct bytes search_trim(struct bytes text)
{
    while (text.size > 0 && is_blank(text.data[0])) {
        text = bytes_from(text, 1);
    }
    while (text.size > 0 && is_blank(text.data[text.size - 1])) {
        text.size--;
    }
    return text;
}

/* ---- similar words --------------------------------------------------------------------------- */

/* A byte that is not UTF-8 counts as a character. */
static size_t decode_word(struct bytes word, int32_t out_points[SEARCH_WORD_BYTES])
{
    size_t count = 0;
    for (; word.size > 0 && count < SEARCH_WORD_BYTES; count++) {
        ssize_t size = utf8proc_iterate(word.data, (ssize_t)word.size, &out_points[count]);
        out_points[count] = size > 0 ? out_points[count] : -word.data[0];
        word = bytes_from(word, size > 0 ? (size_t)size : 1);
    }
    return count;
}

static size_t behind_character(struct bytes text, size_t at)
{
    do {
        at++;
    } while (at < text.size && (text.data[at] & 0xc0u) == 0x80u);
    return at;
}

/* After a mismatch, only the last star takes a further character. */
bool search_fits_pattern(struct bytes pattern, struct bytes text)
{
    size_t star = 0; /* the place in the pattern behind it, or 0 */
    size_t starred_to = 0;
    size_t p = 0;
    for (size_t at = 0; at < text.size;) {
        int special = p < pattern.size ? pattern.data[p] : 0;
        size_t literal = special == '\\' ? p + 1 : p;
        if (special == '*') {
            star = ++p;
            starred_to = at;
        } else if (special == '?') {
            p++;
            at = behind_character(text, at);
        } else if (literal < pattern.size && pattern.data[literal] == text.data[at]) {
            p = literal + 1;
            at++;
        } else if (star > 0) {
            p = star;
            at = starred_to = behind_character(text, starred_to);
        } else {
            return false;
        }
    }
    while (p < pattern.size && pattern.data[p] == '*') {
        p++;
    }
    return p == pattern.size;
}

/* This is Levenshtein's distance, row by row. It ends once a whole row is too far. */
bool search_is_near(struct bytes a, struct bytes b, unsigned edits)
{
    int32_t from[SEARCH_WORD_BYTES];
    int32_t to[SEARCH_WORD_BYTES];
    size_t row[SEARCH_WORD_BYTES + 1];
    size_t from_count = decode_word(a, from);
    size_t to_count = decode_word(b, to);
    size_t least = MAX(from_count, to_count) - MIN(from_count, to_count);
    for (size_t j = 0; j <= to_count; j++) {
        row[j] = j;
    }
    for (size_t i = 0; i < from_count && least <= edits; i++) {
        size_t diagonal = row[0];
        least = row[0] = i + 1;
        for (size_t j = 0; j < to_count; j++) {
            size_t changed = diagonal + (from[i] != to[j] ? 1 : 0);
            diagonal = row[j + 1];
            row[j + 1] = MIN(changed, MIN(row[j], diagonal) + 1);
            least = MIN(least, row[j + 1]);
        }
    }
    return least <= edits && row[to_count] <= edits;
}

/* libstemmer tells no version, so its languages and the stems that releases have changed stand in.
 */
uint32_t search_text_version(void)
{
    static const char *const probes[] = {"emergency",
                                         "organization",
                                         "university",
                                         "skis",
                                         "pasted"};
    const char *unicode = utf8proc_unicode_version();
    uint32_t sum = crc32c(RULES_VERSION, unicode, strlen(unicode));
    struct stemmer english = {.language = "english"};
    for (size_t i = 0; i < COUNT_OF(probes); i++) {
        struct bytes stem = stemmer_stem(&english, bytes_of_text(probes[i]));
        sum = crc32c(sum, stem.data, stem.size);
    }
    for (const char **language = sb_stemmer_list(); *language != NULL; language++) {
        sum = crc32c(sum, *language, strlen(*language));
    }
    stemmer_deinit(&english);
    return sum;
}
