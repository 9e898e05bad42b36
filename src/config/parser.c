#include "config/parser.h"

#include <inttypes.h>

#include "base/assert.h"

/* A list of units ends with a NULL name. */
struct unit {
    const char *name;
    uint64_t factor;
};

static const struct unit sizes[] = {{"", 1},
                                    {"kb", KIB},
                                    {"mb", MIB},
                                    {"gb", (uint64_t)1024 * MIB},
                                    {NULL, 0}};
static const struct unit durations[] =
    {{"", 1000}, {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {NULL, 0}};

static bool parse_amount(const char *text, const struct unit *units, uint64_t *out_value)
{
    size_t digits = strspn(text, "0123456789");
    int64_t number = 0;
    if (!bytes_to_i64(bytes_of(text, digits), &number)) {
        return false;
    }
    for (const struct unit *unit = units; unit->name != NULL; unit++) {
        if (bytes_equal_nocase(bytes_of_text(text + digits), unit->name)) {
            *out_value = (uint64_t)number * unit->factor;
            return number > 0 && (uint64_t)number <= INT64_MAX / unit->factor;
        }
    }
    return false;
}

static enum status set_duration(const struct option *o,
                                const char *value,
                                uint32_t *out_field,
                                struct error *error)
{
    uint64_t ms = 0;
    if (!parse_amount(value, durations, &ms) || ms < o->min || ms > o->max) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s %s: must be from %" PRIu32 "s to %" PRIu32
                         "h; say a number with s, m or h",
                         o->name,
                         value,
                         o->min / 1000,
                         o->max / 3600000);
    }
    *out_field = (uint32_t)ms;
    return STATUS_OK;
}

static enum status set_bytes(const struct option *o,
                             const char *value,
                             uint64_t *out_field,
                             struct error *error)
{
    uint64_t bytes = 0;
    if (!parse_amount(value, sizes, &bytes)) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s %s: not a size; say a number with kb, mb or gb",
                         o->name,
                         value);
    }
    if (bytes < o->min) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s %s: must be %" PRIu32 " bytes or more; say a number with kb, mb or gb",
                         o->name,
                         value,
                         o->min);
    }
    *out_field = bytes;
    return STATUS_OK;
}

static enum status set_number(const struct option *o,
                              const char *value,
                              uint32_t *out_field,
                              struct error *error)
{
    int64_t number = 0;
    if (!bytes_to_i64(bytes_of_text(value), &number) || number < o->min || number > o->max) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s %s: must be a number from %" PRIu32 " to %" PRIu32,
                         o->name,
                         value,
                         o->min,
                         o->max);
    }
    *out_field = (uint32_t)number;
    return STATUS_OK;
}

static enum status set_secret(const struct option *o,
                              const char *value,
                              char out_field[LIMIT_PASSWORD_BYTES + 1],
                              struct error *error)
{
    size_t size = strlen(value);
    if (size == 0 || size > LIMIT_PASSWORD_BYTES) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s: a password has 1 to %u bytes",
                         o->name,
                         LIMIT_PASSWORD_BYTES);
    }
    memcpy(out_field, value, size + 1);
    return STATUS_OK;
}

static enum status add_address(const struct option *o,
                               struct bytes address,
                               struct address_list *list,
                               struct error *error)
{
    int size = address.size < ADDRESS_BYTES ? (int)address.size : (int)ADDRESS_BYTES;
    const char *text = (const char *)address.data;
    struct bytes host = {0};
    uint16_t port = 0;
    if (!address_split(address, &host, &port)) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s %.*s: write it as HOST:PORT, IPv6 in brackets",
                         o->name,
                         size,
                         text);
    }
    for (uint32_t i = 0; i < list->count; i++) {
        if (address_is_same(address, bytes_of_text(list->text[i]))) {
            /* Duplicates are ignored: a script may append an address that is already listed. */
            return STATUS_OK;
        }
    }
    if (list->count == LIMIT_LISTEN_ADDRESSES) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s %.*s: more than %u addresses",
                         o->name,
                         size,
                         text,
                         LIMIT_LISTEN_ADDRESSES);
    }
    char *added = list->text[list->count++];
    memcpy(added, address.data, address.size);
    added[address.size] = '\0';
    return STATUS_OK;
}

static enum status add_addresses(const struct option *o,
                                 const char *value,
                                 struct address_list *list,
                                 struct error *error)
{
    for (const char *at = value;; at++) {
        size_t size = strcspn(at, ",");
        enum status s = add_address(o, bytes_of(at, size), list, error);
        at += size;
        if (s != STATUS_OK || *at == '\0') {
            return s;
        }
    }
}

static enum status add_text(const struct option *o,
                            const char *value,
                            struct options_texts *list,
                            struct error *error)
{
    if (list->count == LIMIT_LISTEN_ADDRESSES) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s: more than %u of them",
                         o->name,
                         LIMIT_LISTEN_ADDRESSES);
    }
    list->text[list->count++] = value;
    return STATUS_OK;
}

static enum status set_tls(const struct option *o,
                           const char *value,
                           struct tls_settings *settings,
                           struct error *error)
{
    const char *problem = tls_settings_set(settings, o->setting, bytes_of_text(value));
    return problem == NULL ? STATUS_OK
                           : error_set(error, STATUS_INVALID, "%s: %s", o->name, problem);
}

static enum status set(const struct option *o, const char *value, void *to, struct error *error)
{
    void *field = (char *)to + o->offset;
    switch (o->type) {
    case OPTION_FLAG:
        *(bool *)field = true;
        return STATUS_OK;
    case OPTION_TEXT:
        *(const char **)field = value;
        return STATUS_OK;
    case OPTION_SECRET:
        return set_secret(o, value, field, error);
    case OPTION_NUMBER:
        return set_number(o, value, field, error);
    case OPTION_DURATION:
        return set_duration(o, value, field, error);
    case OPTION_ADDRESSES:
        return add_addresses(o, value, field, error);
    case OPTION_TEXTS:
        return add_text(o, value, field, error);
    case OPTION_TLS:
        return set_tls(o, value, field, error);
    case OPTION_BYTES:
        return set_bytes(o, value, field, error);
    }
    unreachable("every option type is handled");
}

static const struct option *find(const struct option *table, const char *name)
{
    for (const struct option *o = table; o->name != NULL; o++) {
        if (strcmp(o->name, name) == 0) {
            return o;
        }
    }
    return NULL;
}

bool options_is_secret(const char *name)
{
    const struct option *o = find(options_server_table, name);
    o = o != NULL ? o : find(options_query_table, name);
    return o != NULL && (o->type == OPTION_SECRET ||
                         (o->type == OPTION_TLS && tls_setting_is_secret(o->setting)));
}

/* The word may be part of a password that lacks its quotes, or have one behind an equals sign. */
static enum status refuse_unknown(char **args, int index, struct error *error)
{
    if (index >= 2 && options_is_secret(args[index - 2])) {
        return error_set(error,
                         STATUS_INVALID,
                         "an unknown option follows the value of %s; quote a password with blanks",
                         args[index - 2]);
    }
    size_t size = strcspn(args[index], "=");
    return error_set(error,
                     STATUS_INVALID,
                     "%.*s%s: unknown option; see `dougong --help`",
                     (int)size,
                     args[index],
                     args[index][size] == '=' ? "=..." : "");
}

static enum status take_word(const struct parser *p, const char *word, struct error *error)
{
    if (*p->out_word != NULL) {
        return error_set(error, STATUS_INVALID, "%s: %s", word, p->one_only);
    }
    *p->out_word = word;
    return STATUS_OK;
}

static enum status take_value(struct parser *p,
                              const struct option *o,
                              const char *value,
                              struct error *error)
{
    const char **given = &p->given[o - p->table];
    if (o->type == OPTION_ADDRESSES && *given == NULL) {
        *(struct address_list *)(void *)((char *)p->to + o->offset) = (struct address_list){0};
    } else if (o->type != OPTION_ADDRESSES && o->type != OPTION_TEXTS && *given != NULL &&
               strcmp(*given, value) != 0) {
        p->repeated = o->name;
    }
    *given = value;
    return set(o, value, p->to, error);
}

enum status parser_run(struct parser *p, int arg_count, char **args, struct error *error)
{
    const char **out_word = p->out_word;
    for (const struct option *o = p->table; o->name != NULL; o++) {
        ensure(o - p->table < (ptrdiff_t)OPTION_ROWS_MAX);
        enum status s = o->fallback != NULL ? set(o, o->fallback, p->to, NULL) : STATUS_OK;
        ensure(s == STATUS_OK);
    }
    bool has_ended = false; /* "--" was seen */
    for (int i = 0; i < arg_count; i++) {
        bool is_word = has_ended || (out_word != NULL && strncmp(args[i], "--", 2) != 0);
        if (!is_word && out_word != NULL && strcmp(args[i], "--") == 0) {
            has_ended = true;
            continue;
        }
        const struct option *o = is_word ? NULL : find(p->table, args[i]);
        enum status s = STATUS_OK;
        if (is_word) {
            s = take_word(p, args[i], error);
        } else if (o == NULL) {
            s = refuse_unknown(args, i, error);
        } else if (o->type == OPTION_FLAG) {
            s = set(o, NULL, p->to, error);
        } else if (i + 1 < arg_count) {
            s = take_value(p, o, args[++i], error);
        } else {
            s = error_set(error, STATUS_INVALID, "%s needs a value: %s", o->name, o->value);
        }
        if (s != STATUS_OK) {
            return s;
        }
    }
    return STATUS_OK;
}
