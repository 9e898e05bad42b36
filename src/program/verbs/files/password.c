#include "program/verbs/files/password.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/bytes.h"
#include "base/config/options.h"

#define BYTE_ORDER_MARK "\xef\xbb\xbf"
#define MARK_BYTES (sizeof BYTE_ORDER_MARK - 1)
/* One more byte than a mark and the longest password tells a line that is too long. */
#define READ_BYTES (MARK_BYTES + LIMIT_PASSWORD_BYTES + 1)

static struct bytes without_mark(struct bytes line)
{
    bool has_mark = line.size >= MARK_BYTES && memcmp(line.data, BYTE_ORDER_MARK, MARK_BYTES) == 0;
    return has_mark ? bytes_from(line, MARK_BYTES) : line;
}

/* Returns NULL, or what is wrong with the line. */
static const char *take_line(struct bytes line, char out_password[LIMIT_PASSWORD_BYTES + 1])
{
    line = without_mark(line);
    if (line.size == 0) {
        return "its first line is empty; put the password there";
    }
    if (memchr(line.data, '\0', line.size) != NULL) {
        return "its first line has a zero byte; save it as UTF-8, not UTF-16";
    }
    if (line.size > LIMIT_PASSWORD_BYTES) {
        return "its first line is longer than 512 bytes";
    }
    if (isblank(line.data[0]) || isblank(line.data[line.size - 1])) {
        return "its first line begins or ends with a blank, which nobody would see; remove it";
    }
    memcpy(out_password, line.data, line.size);
    out_password[line.size] = '\0';
    return NULL;
}

enum status password_read(const char *option,
                          const char *path,
                          char out_password[LIMIT_PASSWORD_BYTES + 1],
                          struct error *error)
{
    FILE *file = fopen(path, "rbe");
    if (file == NULL) {
        return error_set(error, STATUS_INVALID, "%s %s: %s", option, path, strerror(errno));
    }
    uint8_t line[READ_BYTES];
    size_t size = 0;
    int c = 0;
    while (size < sizeof line && (c = getc(file)) != EOF && c != '\n' && c != '\r') {
        line[size++] = (uint8_t)c;
    }
    const char *problem =
        ferror(file) != 0 ? strerror(errno) : take_line(bytes_of(line, size), out_password);
    (void)fclose(file);
    explicit_bzero(line, sizeof line);
    return problem == NULL ? STATUS_OK
                           : error_set(error, STATUS_INVALID, "%s %s: %s", option, path, problem);
}

enum status password_from_variable(const char *name,
                                   char out_password[LIMIT_PASSWORD_BYTES + 1],
                                   struct error *error)
{
    const char *text = getenv(name);
    if (text == NULL) {
        text = "";
    }
    struct bytes line = without_mark(bytes_of(text, strcspn(text, "\r\n")));
    if (line.size > LIMIT_PASSWORD_BYTES) {
        return error_set(error, STATUS_INVALID, "%s is longer than 512 bytes", name);
    }
    memcpy(out_password, line.data, line.size);
    out_password[line.size] = '\0';
    return STATUS_OK;
}

static void hide_logins(char *urls)
{
    char *start = strstr(urls, "://");
    char *end = strrchr(urls, '@');
    if (start != NULL && end != NULL && start + 3 < end) {
        memset(start + 3, '*', (size_t)(end - (start + 3)));
    }
}

void password_hide(int arg_count, char **args)
{
    for (int i = 0; i < arg_count && strcmp(args[i], "--") != 0; i++) {
        bool is_secret = options_is_secret(args[i]);
        char *equals = strchr(args[i], '=');
        if (!is_secret && strncmp(args[i], "--connect", strlen("--connect")) != 0 &&
            strncmp(args[i], "--follow", strlen("--follow")) != 0) {
            continue;
        }
        char *value = equals != NULL ? equals + 1 : NULL;
        if (value == NULL && i + 1 < arg_count) {
            value = args[++i];
        }
        if (value != NULL && is_secret) {
            memset(value, '*', strlen(value));
        } else if (value != NULL) {
            hide_logins(value);
        }
    }
}
