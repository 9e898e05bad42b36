#include "base/config/parser.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/config/amount.h"
#include "base/config/spelling.h"

/* This holds a number and the unit that the shell has made a word of its own. */
#define AMOUNT_BYTES 64u

/* ---- values ---------------------------------------------------------------------------------- */

bool parser_is_amount(const struct option *o)
{
    return o->type == OPTION_BYTES || o->type == OPTION_DURATION || o->type == OPTION_MILLISECONDS;
}

static enum amount_kind kind_of(const struct option *o)
{
    if (o->type == OPTION_BYTES) {
        return AMOUNT_SIZE;
    }
    return o->type == OPTION_DURATION ? AMOUNT_SECONDS : AMOUNT_MILLISECONDS;
}

const char *parser_show_time(uint32_t ms, char out_text[PARSER_TIME_BYTES])
{
    if (ms > 0 && ms % 3600000 == 0) {
        (void)snprintf(out_text, PARSER_TIME_BYTES, "%" PRIu32 "h", ms / 3600000);
    } else if (ms % 1000 == 0) {
        (void)snprintf(out_text, PARSER_TIME_BYTES, "%" PRIu32 "s", ms / 1000);
    } else {
        (void)snprintf(out_text, PARSER_TIME_BYTES, "%" PRIu32 "ms", ms);
    }
    return out_text;
}

struct assignment {
    const struct option *option;
    const char *value;
    struct error *error;
};

/* The error shows the value, so this is not for secrets. */
#define refuse_value(a, ...)                                                                       \
    error_wrap((a)->error,                                                                         \
               options_refuse((a)->error, __VA_ARGS__),                                            \
               "%s %s",                                                                            \
               (a)->option->name,                                                                  \
               (a)->value)

static enum status set_duration(const struct assignment *a, uint32_t *out_field)
{
    uint64_t ms = 0;
    bool fits = amount_parse(a->value, kind_of(a->option), &ms) && ms >= a->option->min &&
                ms <= a->option->max;
    if (fits && a->option->blocks && ms > AMOUNT_BARE_MS_MAX && amount_is_bare(a->value)) {
        return refuse_value(a,
                            "without a unit this counts %s, and could hold clients up for "
                            "%.1f hours; add ms, s, m or h",
                            a->option->type == OPTION_DURATION ? "seconds" : "milliseconds",
                            (double)ms / 3600000);
    }
    if (fits) {
        *out_field = (uint32_t)ms;
        return STATUS_OK;
    }
    if (a->option->type == OPTION_MILLISECONDS) {
        return refuse_value(a,
                            "must be from %" PRIu32 " to %" PRIu32
                            " ms; say a number, alone or with ms, s or m",
                            a->option->min,
                            a->option->max);
    }
    char min[PARSER_TIME_BYTES];
    char max[PARSER_TIME_BYTES];
    return refuse_value(a,
                        "must be from %s to %s; say a number with s, m or h",
                        parser_show_time(a->option->min, min),
                        parser_show_time(a->option->max, max));
}

static enum status set_bytes(const struct assignment *a, uint64_t *out_field)
{
    uint64_t bytes = 0;
    if (!amount_parse(a->value, AMOUNT_SIZE, &bytes) || (bytes == 0 && !a->option->may_be_zero)) {
        return refuse_value(a, "not a size; say a number with kb, mb or gb");
    }
    if (bytes < a->option->min) {
        return refuse_value(a,
                            "must be %" PRIu32 " bytes or more; say a number with kb, mb or gb",
                            a->option->min);
    }
    if (a->option->max != 0 && bytes > a->option->max) {
        bool is_small = a->option->max < MIB;
        return refuse_value(a,
                            "must be %" PRIu32 "%s or less",
                            a->option->max / (is_small ? KIB : MIB),
                            is_small ? "kb" : "mb");
    }
    *out_field = bytes;
    return STATUS_OK;
}

static enum status set_number(const struct assignment *a, uint32_t *out_field)
{
    int64_t number = 0;
    if (!bytes_to_i64(bytes_of_text(a->value), &number) || number < a->option->min ||
        number > a->option->max) {
        return refuse_value(a,
                            "must be a number from %" PRIu32 " to %" PRIu32,
                            a->option->min,
                            a->option->max);
    }
    *out_field = (uint32_t)number;
    return STATUS_OK;
}

static enum status set_counter(const struct assignment *a, uint64_t *out_field)
{
    int64_t number = 0;
    if (!bytes_to_i64(bytes_of_text(a->value), &number) || number < 0) {
        return refuse_value(a, "must be a number from 0 to %" PRId64, INT64_MAX);
    }
    *out_field = (uint64_t)number;
    return STATUS_OK;
}

static enum status set_choice(const struct assignment *a, const char **out_field)
{
    for (const char *const *choice = a->option->choices; *choice != NULL; choice++) {
        if (bytes_equal_nocase(bytes_of_text(a->value), *choice)) {
            *out_field = *choice;
            return STATUS_OK;
        }
    }
    struct buf all;
    buf_init(&all, sizeof a->error->text);
    for (const char *const *choice = a->option->choices; *choice != NULL; choice++) {
        buf_printf(&all, "%s%s", all.size == 0 ? "" : choice[1] != NULL ? ", " : " and ", *choice);
    }
    (void)refuse_value(a, "there are %.*s", (int)all.size, (const char *)all.data);
    buf_deinit(&all);
    return STATUS_INVALID;
}

/* Only a file or a variable can give a flag a value. */
static enum status set_flag(const struct assignment *a, bool *out_field)
{
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on", "0", "1"};
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (bytes_equal_nocase(bytes_of_text(a->value), words[i])) {
            *out_field = i % 2 == 1;
            return STATUS_OK;
        }
    }
    return refuse_value(a, "there are yes and no");
}

static enum status set_secret(const struct assignment *a, char out_field[LIMIT_PASSWORD_BYTES + 1])
{
    size_t size = strlen(a->value);
    if (size == 0 || size > LIMIT_PASSWORD_BYTES) {
        return options_refuse(a->error,
                              "%s: a password has 1 to %u bytes",
                              a->option->name,
                              LIMIT_PASSWORD_BYTES);
    }
    memcpy(out_field, a->value, size + 1);
    return STATUS_OK;
}

enum status parser_add_address(const char *name,
                               struct bytes address,
                               struct address_list *list,
                               struct error *error)
{
    int size = address.size < ADDRESS_BYTES ? (int)address.size : (int)ADDRESS_BYTES;
    const char *text = (const char *)address.data;
    if (address_host(address).size == 0) {
        return options_refuse(error,
                              "%s %.*s: write it as HOST:PORT, IPv6 in brackets",
                              name,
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
        return options_refuse(error,
                              "%s %.*s: more than %u addresses",
                              name,
                              size,
                              text,
                              LIMIT_LISTEN_ADDRESSES);
    }
    char *added = list->text[list->count++];
    memcpy(added, address.data, address.size);
    added[address.size] = '\0';
    return STATUS_OK;
}

static enum status add_addresses(const struct assignment *a, struct address_list *list)
{
    if (strchr(a->value, '@') != NULL) { /* A password may stand before it. */
        return options_refuse(a->error, "%s takes no URL; write HOST:PORT", a->option->name);
    }
    for (const char *at = a->value;; at++) {
        size_t size = strcspn(at, ",");
        enum status s = parser_add_address(a->option->name, bytes_of(at, size), list, a->error);
        at += size;
        if (s != STATUS_OK || *at == '\0') {
            return s;
        }
    }
}

static enum status add_text(const struct assignment *a, struct options_texts *list)
{
    if (list->count == LIMIT_LISTEN_ADDRESSES) {
        return options_refuse(a->error,
                              "%s: more than %u of them",
                              a->option->name,
                              LIMIT_LISTEN_ADDRESSES);
    }
    list->text[list->count++] = a->value;
    return STATUS_OK;
}

static enum status add_path(const char *path, struct options_paths *list, struct error *error)
{
    if (path[0] == '\0') {
        return options_refuse(error, "the name of a file or directory is empty");
    }
    if (list->count == OPTIONS_PATHS_MAX) {
        return options_refuse(error, "more than %u files or directories", OPTIONS_PATHS_MAX);
    }
    list->path[list->count++] = path;
    return STATUS_OK;
}

static enum status set_tls(const struct assignment *a, struct tls_settings *settings)
{
    const char *problem = tls_settings_set(settings, a->option->setting, bytes_of_text(a->value));
    return problem == NULL ? STATUS_OK
                           : options_refuse(a->error, "%s: %s", a->option->name, problem);
}

static enum status set(const struct option *o, const char *value, void *to, struct error *error)
{
    const struct assignment a = {o, value, error};
    void *field = (char *)to + o->offset;
    switch (o->type) {
    case OPTION_FLAG:
        return set_flag(&a, field);
    case OPTION_CHOICE:
        return set_choice(&a, field);
    case OPTION_TEXT:
        *(const char **)field = value;
        return STATUS_OK;
    case OPTION_SECRET:
        return set_secret(&a, field);
    case OPTION_NUMBER:
        return set_number(&a, field);
    case OPTION_COUNTER:
        return set_counter(&a, field);
    case OPTION_DURATION:
    case OPTION_MILLISECONDS:
        return set_duration(&a, field);
    case OPTION_ADDRESSES:
        return add_addresses(&a, field);
    case OPTION_TEXTS:
        return add_text(&a, field);
    case OPTION_PATHS:
        return add_path(value, field, error);
    case OPTION_TLS:
        return set_tls(&a, field);
    case OPTION_BYTES:
        return set_bytes(&a, field);
    }
    unreachable("every option type is handled");
}

/* ---- words ----------------------------------------------------------------------------------- */

static struct bytes name_in(const char *arg)
{
    return bytes_of(arg, strcspn(arg, "="));
}

static const struct option *find(const struct option *table, struct bytes name)
{
    for (const struct option *o = table; o->name != NULL; o++) {
        if (bytes_equal_text(name, o->name)) {
            return o;
        }
    }
    return NULL;
}

bool parser_is_secret(const struct option *o)
{
    return o != NULL && (o->type == OPTION_SECRET ||
                         (o->type == OPTION_TLS && tls_setting_is_secret(o->setting)));
}

bool options_is_secret(const char *arg)
{
    return parser_is_secret(find(options_server_table, name_in(arg))) ||
           parser_is_secret(find(options_import_table, name_in(arg)));
}

bool parser_wants_help(const struct option *table, bool takes_word, int arg_count, char **args)
{
    for (int i = 0; i < arg_count && strcmp(args[i], "--") != 0; i++) {
        /* With a word behind it, -h is the host of redis-cli. */
        bool is_short = !takes_word && i + 1 == arg_count && strcmp(args[i], "-h") == 0;
        if (is_short || strcmp(args[i], "--help") == 0) {
            return true;
        }
        const struct option *o = find(table, bytes_of_text(args[i]));
        i += o != NULL && o->type != OPTION_FLAG ? 1 : 0;
    }
    return false;
}

/* Returns the option that a word was meant to be, or NULL. */
static const char *guess(const struct option *table, const char *arg)
{
    /* These are the names that other programs have for the same things. */
    static const char *const habits[][2] = {
        {"h", "--connect"},
        {"p", "--connect"},
        {"u", "--connect"},
        {"host", "--connect"},
        {"port", "--connect"},
        {"url", "--connect"},
        {"a", "--pass"},
        {"password-file", "--pass-file"},
        {"password-file", "--requirepass-file"},
        {"password", "--requirepass"},
        {"bind", "--listen"},
        {"dir", "--data"},
        {"timeout", "--wait"},
        {"nonblock", "--wait"},
    };
    struct spelling spelling = {.typed = name_in(arg)};
    for (size_t i = 0; i < COUNT_OF(habits); i++) {
        if (bytes_equal_text(name_in(arg + strspn(arg, "-")), habits[i][0]) &&
            find(table, bytes_of_text(habits[i][1])) != NULL) {
            return habits[i][1];
        }
    }
    if (arg[0] != '-' && strstr(arg, ".conf") != NULL && table == options_server_table) {
        return "--config";
    }
    if (arg[0] != '-' && strchr(arg, ':') != NULL) {
        return find(table, bytes_of_text("--connect")) != NULL ? "--connect" : NULL;
    }
    for (const struct option *o = table; o->name != NULL; o++) {
        spelling_offer(&spelling, o->name);
    }
    spelling_offer(&spelling, "--help");
    return spelling.best;
}

/* The word may be part of a password that lacks its quotes, or have one behind = or before @. */
static enum status refuse_word(const struct parser *p,
                               const char *arg,
                               const char *why,
                               struct error *error)
{
    if (parser_is_secret(p->previous)) {
        return options_refuse(
            error,
            "an unknown option follows the value of %s; quote a password with blanks",
            p->previous->name);
    }
    size_t size = name_in(arg).size;
    const char *login_end = strrchr(arg, '@');
    if (login_end != NULL && (arg[0] != '-' || arg[size] != '=')) {
        return options_refuse(error, "...%s: %s", login_end, why);
    }
    const char *rest = arg[size] == '=' ? "=..." : "";
    return options_refuse(error, "%.*s%s: %s", (int)size, arg, rest, why);
}

static enum status refuse_unknown(const struct parser *p, const char *arg, struct error *error)
{
    const char *meant = guess(p->table, arg);
    if (meant == NULL) {
        return refuse_word(p, arg, "unknown option; --help lists those of this verb", error);
    }
    struct error why;
    (void)options_refuse(&why, "unknown option; did you mean %s?", meant);
    return refuse_word(p, arg, why.text, error);
}

static enum status take_word(const struct parser *p, const char *word, struct error *error)
{
    if (*p->out_word != NULL) {
        return refuse_word(p, word, p->one_only, error);
    }
    *p->out_word = word;
    return STATUS_OK;
}

enum status parser_take_value(struct parser *p,
                              const struct option *o,
                              const char *value,
                              const char *unit,
                              struct error *error)
{
    struct given *given = &p->given[o - p->table];
    struct given now = {.value = value, .unit = unit != NULL ? unit : ""};
    if (o->type == OPTION_ADDRESSES && given->value == NULL) {
        *(struct address_list *)(void *)((char *)p->to + o->offset) = (struct address_list){0};
    } else if (o->type != OPTION_ADDRESSES && o->type != OPTION_TEXTS && o->type != OPTION_PATHS &&
               given->value != NULL &&
               (strcmp(given->value, value) != 0 || strcmp(given->unit, now.unit) != 0)) {
        p->repeated = o->name;
    }
    *given = now;
    char joined[AMOUNT_BYTES];
    if (unit == NULL) {
        return set(o, value, p->to, error);
    }
    if ((size_t)snprintf(joined, sizeof joined, "%s %s", value, unit) >= sizeof joined) {
        return options_refuse(error, "%s: the number is too long", o->name);
    }
    return set(o, joined, p->to, error);
}

/* Takes the option at args[*index] with its value, and leaves *index at the last word of it. */
static enum status take_option(struct parser *p,
                               int arg_count,
                               char **args,
                               int *index,
                               struct error *error)
{
    const char *arg = args[*index];
    const struct option *o = find(p->table, name_in(arg));
    if (o == NULL) {
        return refuse_unknown(p, arg, error);
    }
    p->previous = o;
    const char *equals = strchr(arg, '=');
    if (o->type == OPTION_FLAG) {
        return equals == NULL ? parser_take_value(p, o, "yes", NULL, error)
                              : options_refuse(error, "%s takes no value", o->name);
    }
    if (equals == NULL && *index + 1 == arg_count) {
        return options_refuse(error, "%s needs a value: %s", o->name, o->value);
    }
    const char *value = equals != NULL ? equals + 1 : args[++*index];
    /* In `--down-out 5 min` the last word is a unit, unless the verb still lacks a word. */
    bool has_unit = parser_is_amount(o) && amount_is_bare(value) && *index + 1 < arg_count &&
                    amount_is_unit(args[*index + 1], kind_of(o)) &&
                    (p->out_word == NULL || *p->out_word != NULL);
    return parser_take_value(p, o, value, has_unit ? args[++*index] : NULL, error);
}

void parser_set_defaults(struct parser *p)
{
    for (const struct option *o = p->table; o->name != NULL; o++) {
        ensure(o - p->table < (ptrdiff_t)OPTION_ROWS_MAX);
        enum status s = o->fallback != NULL ? set(o, o->fallback, p->to, NULL) : STATUS_OK;
        ensure(s == STATUS_OK);
    }
}

enum status parser_take_args(struct parser *p, int arg_count, char **args, struct error *error)
{
    const char **out_word = p->out_word;
    bool has_ended = false; /* "--" was seen */
    enum status first = STATUS_OK;
    for (int i = 0; i < arg_count; i++) {
        enum status s = STATUS_OK;
        if (out_word != NULL && (has_ended || strncmp(args[i], "--", 2) != 0)) {
            s = take_word(p, args[i], error);
        } else if (p->out_paths != NULL && (has_ended || args[i][0] != '-' || args[i][1] == '\0')) {
            s = add_path(args[i], p->out_paths, error);
        } else if ((out_word != NULL || p->out_paths != NULL) && strcmp(args[i], "--") == 0) {
            has_ended = true;
        } else {
            s = take_option(p, arg_count, args, &i, error);
        }
        if (s != STATUS_OK && first == STATUS_OK) {
            first = s;
            error = NULL;
        }
    }
    return first;
}

enum status parser_run(struct parser *p, struct command_line *line)
{
    parser_set_defaults(p);
    enum status s = parser_take_args(p, line->count, line->args, &line->error);
    line->repeated = p->repeated;
    return s;
}

void parser_find_small_sizes(const struct parser *p, struct options_small_sizes *out)
{
    for (const struct option *o = p->table; o->name != NULL; o++) {
        const struct given *given = &p->given[o - p->table];
        uint64_t bytes = 0;
        if (o->type == OPTION_BYTES && given->value != NULL && given->unit[0] == '\0' &&
            amount_is_bare(given->value) && amount_parse(given->value, AMOUNT_SIZE, &bytes) &&
            bytes > 0 && bytes < OPTIONS_BARE_SIZE_MIN) {
            ensure(out->count < OPTIONS_SIZES_MAX);
            out->name[out->count] = o->name;
            out->bytes[out->count++] = bytes;
        }
    }
}
