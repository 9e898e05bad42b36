#include "base/config/directive.h"

#include <ctype.h>

#include "base/glob.h"
#include "base/quoted.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define NO_BREAK_SPACE "\xc2\xa0"
/* Curly quotes, long dashes and invisible spaces begin with these bytes. */
#define TYPOGRAPHY "\xe2\x80"

static bool is_at(const struct quoted *q, const char *text)
{
    return (size_t)(q->end - q->at) >= strlen(text) && memcmp(q->at, text, strlen(text)) == 0;
}

static bool skip(struct quoted *q, const char *text)
{
    bool is_there = is_at(q, text);
    q->at += is_there ? strlen(text) : 0;
    return is_there;
}

/* Text that was copied from a web page has no-break spaces. Returns false at the end of the line.
 */
static bool skip_blanks(struct quoted *q)
{
    while (quoted_skip_blanks(q)) {
        if (!skip(q, NO_BREAK_SPACE)) {
            return true;
        }
    }
    return false;
}

static void take_name(struct quoted *q, char out_name[DIRECTIVE_NAME_BYTES])
{
    size_t size = 0;
    for (; q->at < q->end && size + 1 < DIRECTIVE_NAME_BYTES; q->at++) {
        int c = *q->at == '_' ? '-' : tolower(*q->at);
        if (c != '-' && c != '.' && !isalnum(c)) {
            break;
        }
        out_name[size++] = (char)c;
    }
    out_name[size] = '\0';
}

static const char *end_value(struct buf *scratch)
{
    buf_append(scratch, "", 1);
    return (const char *)scratch->data;
}

/* ---- files ----------------------------------------------------------------------------------- */

bool directive_next_line(struct bytes *text, struct bytes *out_line)
{
    if (text->size == 0) {
        return false;
    }
    struct quoted q = {.at = text->data, .end = text->data + text->size};
    while (q.at < q.end && *q.at != '\n' && *q.at != '\r') {
        q.at++;
    }
    *out_line = bytes_of(text->data, (size_t)(q.at - text->data));
    (void)skip(&q, "\r");
    (void)skip(&q, "\n");
    *text = bytes_of(q.at, (size_t)(q.end - q.at));
    return true;
}

/* Other formats have "name=value", "name = value" and "name: value". In "name =x" the value is =x.
 */
static bool skip_separator(struct quoted *q)
{
    const uint8_t *start = q->at;
    if (skip(q, "=") || skip(q, ":") || !skip_blanks(q)) {
        return true;
    }
    return skip(q, "= ") || skip(q, "=\t") || q->at > start;
}

/* Redis has no comments behind a name, so a bare password or its hash may begin with #. */
static bool is_at_comment(const struct quoted *q, const struct directive *d)
{
    bool is_password =
        strcmp(d->name, "user") == 0 ||
        (d->word_count == 0 && glob_matches(bytes_of_text("*pass"), bytes_of_text(d->name)));
    return is_at(q, "#") && !(is_password && q->end - q->at > 1 && !isspace(q->at[1]));
}

static const char *take_word(struct quoted *q)
{
    if (is_at(q, TYPOGRAPHY)) {
        return "a value begins with a typographic character; use straight quotes";
    }
    bool is_bare = !is_at(q, "\"") && !is_at(q, "'");
    struct bytes word;
    if (!quoted_take_word(q, &word)) {
        return "a quote is not closed, or no blank follows it";
    }
    if (is_bare && memmem(word.data, word.size, NO_BREAK_SPACE, strlen(NO_BREAK_SPACE)) != NULL) {
        return "a value has a no-break space; remove it, or quote the value";
    }
    return memchr(word.data, '\0', word.size) != NULL ? "a value has a zero byte" : NULL;
}

const char *directive_from_line(struct bytes line, struct buf *scratch, struct directive *out)
{
    *out = (struct directive){.value = ""};
    struct quoted q = {.at = line.data, .end = line.data + line.size, .scratch = scratch};
    (void)skip(&q, BYTE_ORDER_MARK); /* Files that were joined have it on later lines too. */
    if (!skip_blanks(&q) || is_at(&q, "#")) {
        return NULL;
    }
    (void)skip(&q, "--");
    take_name(&q, out->name);
    if (out->name[0] == '\0' || !skip_separator(&q)) {
        return "write a name, a blank and a value, or begin a comment with #";
    }
    buf_clear(scratch, SIZE_MAX);
    (void)buf_reserve(scratch, line.size + 1);
    for (; skip_blanks(&q) && !is_at_comment(&q, out); out->word_count++) {
        buf_append_text(scratch, out->word_count > 0 ? " " : "");
        const char *problem = take_word(&q);
        if (problem != NULL) {
            return problem;
        }
    }
    out->value = end_value(scratch);
    return NULL;
}

/* ---- variables ------------------------------------------------------------------------------- */

static bool is_for_others(const struct directive *d)
{
    /* clang-format off */
    static const char *const names[] = {
        /* The other verbs, the service and the test suite have these. */
        "auth", "source-auth", "lock", "token", "options", "ports", "references", "tier",
        "build", "seed",
        /* All verbs read this before their options. */
        "core-dumps",
        /* Kubernetes sets these for each service whose name begins with "dougong". */
        "*service-host", "*service-port*", "*port-[0-9]*",
    };
    /* clang-format on */
    struct bytes name = bytes_of_text(d->name);
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (glob_matches(bytes_of_text(names[i]), name)) {
            return true;
        }
    }
    /* It also sets DOUGONG_PORT=tcp://10.0.0.1:7379. */
    return glob_matches(bytes_of_text("*port"), name) && strstr(d->value, "://") != NULL;
}

bool directive_from_variable(const char *entry, struct buf *scratch, struct directive *out)
{
    struct bytes text = bytes_of_text(entry);
    struct quoted q = {.at = text.data, .end = text.data + text.size};
    if (!skip(&q, "DOUGONG_")) {
        return false;
    }
    (void)skip(&q, "NODE_"); /* This sets an option apart from an application's variable. */
    take_name(&q, out->name);
    if (!skip(&q, "=")) {
        return false;
    }
    /* A variable is often filled from a file. */
    (void)skip(&q, BYTE_ORDER_MARK);
    while (q.end > q.at && (q.end[-1] == '\n' || q.end[-1] == '\r')) {
        q.end--;
    }
    buf_clear(scratch, SIZE_MAX);
    buf_append(scratch, q.at, (size_t)(q.end - q.at));
    out->word_count = q.at < q.end ? 1 : 0;
    out->value = end_value(scratch);
    return !is_for_others(out);
}
