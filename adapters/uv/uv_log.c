#include "uv_log.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/escape.h"

#define MESSAGE_BYTES 1024
#define TIME_BYTES 48
#define KEY_LETTERS "abcdefghijklmnopqrstuvwxyz_"
/* Readers that keep numbers as doubles would round longer ones. */
#define NUMBER_DIGITS_MAX 15u

static bool is_json;
static _Atomic unsigned own_sibling;
static _Atomic unsigned own_node;

static const char *level_name(enum env_level level)
{
    switch (level) {
    case ENV_LEVEL_DEBUG:
        return "debug";
    case ENV_LEVEL_INFO:
        return "info";
    case ENV_LEVEL_WARNING:
        return "warning";
    case ENV_LEVEL_ERROR:
        return "error";
    }
    unreachable("log level");
}

static void write_stderr(const char *data, size_t size)
{
    while (size > 0) {
        ssize_t written = write(STDERR_FILENO, data, size);
        if (written < 0 && errno == EINTR) {
            continue;
        }
        if (written <= 0) {
            return; /* there is nowhere to report this error */
        }
        data += written;
        size -= (size_t)written;
    }
}

/* Control characters would let a client's bytes forge lines. */
static void make_printable(char *text, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if ((unsigned char)text[i] < ' ' || text[i] == '\x7f') {
            text[i] = '?';
        }
    }
}

/* Returns the next " key=" from `at` on whose key is new in the message, or else the end. */
static const char *next_field(const char *message, const char *at)
{
    for (; *at != '\0'; at++) {
        size_t size = *at == ' ' ? strspn(at + 1, KEY_LETTERS) : 0;
        if (size > 0 && at[size + 1] == '=' &&
            memmem(message, (size_t)(at - message), at, size + 2) == NULL) {
            break;
        }
    }
    return at;
}

/* These fields end their lines. Others may have chosen the text, so it must not make more fields.
 */
static bool is_free_text(struct bytes key)
{
    static const char *const keys[] = {"command", "queued", "reason", "subject", "text"};
    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        if (bytes_equal_text(key, keys[i])) {
            return true;
        }
    }
    return false;
}

/* Takes a message of the form "event key=value …" apart. A sentence adds nothing. */
static void append_event(struct buf *out, const char *message)
{
    const char *at = next_field(message, message);
    size_t size = (size_t)(at - message);
    if (strspn(message, *at != '\0' ? KEY_LETTERS " " : KEY_LETTERS) < size) {
        return;
    }
    buf_printf(out, ",\"event\":\"%.*s\",\"fields\":{", (int)size, message);
    for (const char *comma = ""; *at != '\0'; comma = ",") {
        struct bytes key = bytes_of(at + 1, strspn(at + 1, KEY_LETTERS));
        const char *start = at + key.size + 2;
        at = is_free_text(key) ? start + strlen(start) : next_field(message, start);
        struct bytes value = bytes_of(start, (size_t)(at - start));
        buf_printf(out, "%s\"%.*s\":", comma, (int)key.size, (const char *)key.data);
        int64_t number = 0;
        if (!is_free_text(key) && value.size <= NUMBER_DIGITS_MAX && bytes_to_i64(value, &number)) {
            buf_append_bytes(out, value);
        } else {
            escape_json(out, value);
        }
    }
    buf_append_text(out, "}");
}

static void show_now(char out_text[TIME_BYTES])
{
    struct timespec now;
    struct tm utc;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    (void)gmtime_r(&now.tv_sec, &utc);
    size_t size = strftime(out_text, TIME_BYTES, "%Y-%m-%dT%H:%M:%S", &utc);
    (void)snprintf(out_text + size, TIME_BYTES - size, ".%03ldZ", now.tv_nsec / 1000000);
}

static void append_sibling(struct buf *line)
{
    unsigned sibling = own_sibling;
    unsigned node = own_node;
    if (sibling == 0) {
        return;
    }
    buf_printf(line, is_json ? ",\"sibling\":%u" : "[sibling %u", sibling);
    if (node != 0) {
        buf_printf(line, is_json ? ",\"node\":%u" : ", node %u", node);
    }
    buf_append_text(line, is_json ? "" : "] ");
}

void uv_log_line(enum env_level level, const char *format, ...)
{
    char message[MESSAGE_BYTES];
    va_list args;
    va_start(args, format);
    (void)vsnprintf(message, sizeof message, format, args);
    va_end(args);
    char now[TIME_BYTES];
    show_now(now);

    struct buf line;
    buf_init(&line, SIZE_MAX / 2);
    if (is_json) {
        buf_printf(&line, "{\"time\":\"%s\",\"level\":\"%s\",\"message\":", now, level_name(level));
        escape_json(&line, bytes_of_text(message));
        append_sibling(&line);
        append_event(&line, message);
        buf_append_text(&line, "}\n");
    } else {
        make_printable(message, strlen(message));
        buf_printf(&line, "%s %s ", now, level_name(level));
        append_sibling(&line);
        buf_printf(&line, "%s\n", message);
    }
    write_stderr((const char *)line.data, line.size);
    buf_deinit(&line);
}

static void log_failure(const char *text)
{
    uv_log_line(ENV_LEVEL_ERROR, "%s", text);
}

void uv_log_use_json(void)
{
    is_json = true;
    assert_report_to(log_failure);
}

void uv_log_set_sibling(unsigned sibling, unsigned node)
{
    if (own_sibling == 0) {
        assert_report_to(log_failure);
    }
    own_sibling = sibling;
    own_node = node;
}

bool uv_log_takes_all(void)
{
    return is_json || own_sibling != 0;
}
