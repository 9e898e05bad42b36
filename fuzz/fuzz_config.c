/* Fuzzes a configuration file, which is also each file that it includes, and a variable. */
#include <stdio.h>

#include "base/assert.h"
#include "base/config/sources.h"
#include "command/admin/settings_table.h"

#define VARIABLE_BYTES 256

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct bytes input;

static enum status read_input(const char *path, struct buf *out, struct error *error)
{
    if (path[0] == '/') {
        return error_set(error, STATUS_NOT_FOUND, "it is missing");
    }
    buf_append(out, input.data, input.size < buf_room(out) ? input.size : buf_room(out));
    return STATUS_OK;
}

static enum status expand(const char *pattern, struct buf *out, struct error *error)
{
    (void)error;
    for (const char *at = strchr(pattern, '*'); at != NULL; at = strchr(at + 1, '*')) {
        buf_append(out, "a", sizeof "a");
    }
    return STATUS_OK;
}

static bool is_hash_of(const char *hash, const char *password)
{
    return hash[0] == password[0];
}

static bool has_address(const char *address)
{
    return address[0] != '[';
}

static void check_note(bool is_error, const char *text)
{
    (void)is_error;
    ensure(text[0] != '\0' && strpbrk(text, "\r\n\x1b") == NULL);
}

/* If the input has a zero byte, the variable follows it. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    input = bytes_of(data, strnlen((const char *)data, size));
    char variable[VARIABLE_BYTES] = "";
    if (input.size + 1 < size) {
        int rest = (int)(size - input.size - 1);
        (void)snprintf(variable,
                       sizeof variable,
                       "DOUGONG_%.*s",
                       rest,
                       (const char *)data + input.size + 1);
    }
    struct settings settings = SETTINGS_DEFAULT;
    const struct sources_host host = {
        .variables = (char *[]){variable, NULL},
        .read = read_input,
        .expand = expand,
        .is_hash_of = is_hash_of,
        .has_address = has_address,
        .preset = setting_preset,
        .setting_name = setting_name_at,
        .settings = &settings,
    };
    char config[] = "--config=etc/file";
    char dir[] = "--data=d";
    static struct options options;
    struct sources *s = sources_read(&host, 2, (char *[]){config, dir}, &options);
    sources_each_note(s, check_note);
    if (!sources_have_failed(s)) {
        ensure(strcmp(options.node.data_dir, "d") == 0 && options.listen[LISTEN_PLAIN].count > 0 &&
               !options.only_checks);
        struct buf text;
        buf_init(&text, SIZE_MAX / 2);
        sources_describe(s, &text);
        buf_deinit(&text);
    }
    sources_destroy(s);
    return 0;
}
