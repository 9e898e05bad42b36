#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/config/amount.h"
#include "base/config/directive.h"
#include "base/config/foreign.h"
#include "base/config/sources_internal.h"
#include "base/config/spelling.h"
#include "base/mem.h"

#define WILDCARDS "*?["
#define LIST_SEPARATORS ", \t\r\n"

char *sources_keep(struct sources *s, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    size_t size = (size_t)vsnprintf(NULL, 0, format, args) + 1;
    va_end(args);
    char *text = mem_alloc(size);
    va_start(args, format);
    (void)vsnprintf(text, size, format, args);
    va_end(args);
    buf_append(&s->texts, (const void *)&text, sizeof text);
    return text;
}

void sources_add_note(struct sources *s, bool is_error, const char *text)
{
    struct note note = {.is_error = is_error, .origin = s->at, .text = text};
    buf_append(&s->notes, &note, sizeof note);
    s->error_count += is_error ? 1 : 0;
}

void sources_refuse_unsupported(struct sources *s, const char *name, const char *reason)
{
    refuse(s, "%s is not supported: %s. Remove the line", name, reason);
    s->unsupported_count++;
}

/* ---- options --------------------------------------------------------------------------------- */

const struct option *sources_find_option(struct bytes name)
{
    for (const struct option *o = options_server_table; o->name != NULL; o++) {
        if (bytes_equal_text(name, o->name + 2)) {
            return o;
        }
    }
    return NULL;
}

static const struct option *option_of(const char *name)
{
    static const char *const of_redis[][2] = {
        {"bind", "listen"},
        {"dir", "data"},
        {"lua-time-limit", "busy-reply-threshold"},
    };
    for (size_t i = 0; i < COUNT_OF(of_redis); i++) {
        if (is(name, of_redis[i][0])) {
            name = of_redis[i][1];
        }
    }
    return sources_find_option(bytes_of_text(name));
}

static bool is_list(const struct option *o)
{
    return o->type == OPTION_ADDRESSES || (o->value != NULL && strchr(o->value, ',') != NULL);
}

/* A path in a file starts at that file, so that it means the same wherever the node is started. */
static const char *path_of(struct sources *s, const char *path)
{
    const char *file = s->at.source == SOURCE_FILE ? s->at.name : "";
    const char *slash = strrchr(file, '/');
    bool is_pipe = is(file, "/dev/stdin") || strstr(file, "/dev/fd/") == file ||
                   strstr(file, "/proc/") == file;
    bool stays = slash == NULL || is_pipe || path[0] == '/' || path[0] == '\0';
    return sources_keep(s, "%.*s%s", stays ? 0 : (int)(slash + 1 - file), file, path);
}

/* Turns a host of Redis' `bind` into an address. With a dash before it, the machine may lack it. */
static const char *address_of(struct sources *s, const struct option *listen, const char *word)
{
    const char *host = word[0] == '-' ? word + 1 : word;
    host = is(host, "*") ? "0.0.0.0" : is(host, "::*") ? "::" : host;
    const char *port = strrchr(listen->fallback, ':');
    bool is_ipv6 = host[0] != '[' && strchr(host, ':') != strrchr(host, ':');
    const char *address =
        is_ipv6 ? sources_keep(s, "[%s]%s", host, port) : sources_keep(s, "%s%s", host, port);
    if (address_host(bytes_of_text(address)).size == 0) {
        refuse(s, "bind takes only hosts; write listen HOST:PORT");
        return listen->fallback;
    }
    if (word[0] == '-' && !s->host.has_address(address)) {
        warn(s, "bind leaves out %s, which this machine does not have", host);
        return NULL;
    }
    return address;
}

static const char *list_of(struct sources *s, const struct option *o, const struct directive *d)
{
    struct buf list = buf_empty(BUF_UNBOUNDED);
    char *rest = sources_keep(s, "%s", d->value);
    for (const char *word = NULL; (word = strsep(&rest, LIST_SEPARATORS)) != NULL;) {
        word = word[0] == '\0' ? NULL : is(d->name, "bind") ? address_of(s, o, word) : word;
        if (word != NULL) {
            buf_printf(&list, "%s%s", list.size > 0 ? "," : "", word);
        }
    }
    buf_append(&list, "", 1);
    const char *text = sources_keep(s, "%s", (const char *)list.data);
    buf_deinit(&list);
    return text;
}

/* Returns the value as a flag would have it. */
static const char *value_of(struct sources *s, const struct option *o, const struct directive *d)
{
    if (d->word_count == 0) {
        return "yes";
    }
    if (is_list(o)) {
        return list_of(s, o, d);
    }
    if (is(o->value, "FILE") || is(o->value, "DIR")) {
        return path_of(s, d->value);
    }
    char *value = sources_keep(s, "%s", d->value);
    for (char *c = value; *c != '\0' && (is(o->value, "WHEN") || is(o->value, "ENGINE")); c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    return s->at.source == SOURCE_FILE ? sources_nearest_value(s, o, value) : value;
}

/* Returns NULL, or what is wrong apart from the value itself. */
static const char *misuse_of(const struct sources *s,
                             const struct option *o,
                             const struct directive *d)
{
    if (is(d->name, "config")) {
        return "cannot stand in a file; write include FILE";
    }
    if (is(d->name, "check") ||
        (is(d->name, "reset-default-user") && s->at.source == SOURCE_FILE)) {
        return "is for one run; give it as a flag";
    }
    if (d->word_count == 0 && o->type != OPTION_FLAG) {
        return "needs a value";
    }
    if (is(d->name, "bind") && d->value[0] == '\0') {
        return "needs a host, since clients connect only by TCP";
    }
    if (d->word_count > 1 && !is_list(o) && !parser_is_amount(o) && !is(o->value, "LIST")) {
        return "takes one value; quote it if it has blanks";
    }
    return NULL;
}

static void set_origin(struct sources *s, size_t row)
{
    if (s->origins[row].source != s->at.source) {
        s->beaten[row] = s->origins[row];
    }
    s->origins[row] = s->at;
}

static void take_option(struct sources *s, const struct option *o, const struct directive *d)
{
    const char *misuse = misuse_of(s, o, d);
    if (misuse != NULL) {
        refuse(s, "%s %s", d->name, misuse);
        return;
    }
    size_t row = (size_t)(o - options_server_table);
    /* A stronger source begins a list anew. So does each `bind`, as in Redis. */
    if (s->origins[row].source != s->at.source || is(d->name, "bind")) {
        s->parser.given[row] = (struct given){0};
    }
    if (is(o->name, "--listen")) {
        s->is_bound = is(d->name, "bind");
    }
    s->parser.repeated = NULL;
    struct error error;
    if (parser_take_value(&s->parser, o, value_of(s, o, d), NULL, &error) != STATUS_OK) {
        refuse(s, "%s", error.text + strspn(error.text, "-"));
    } else if (s->parser.repeated != NULL && s->origins[row].name == s->at.name) {
        warn(s, "%s stands on line %u too; the last one counts", d->name, s->origins[row].line);
    }
    set_origin(s, row);
}

/* ---- other directives ------------------------------------------------------------------------ */

static void add_preset(struct sources *s, const struct directive *d, const char *value)
{
    struct preset preset = {sources_keep(s, "%s", d->name), sources_keep(s, "%s", value), s->at};
    struct preset *all = (void *)s->presets.data;
    for (size_t i = 0; i < s->presets.size / sizeof preset; i++) {
        if (is(all[i].name, d->name)) {
            all[i] = preset;
            return;
        }
    }
    buf_append(&s->presets, &preset, sizeof preset);
}

static void note_unknown(struct sources *s, const struct directive *d)
{
    struct spelling spelling = {.typed = bytes_of_text(d->name)};
    for (const struct option *o = options_server_table; o->name != NULL; o++) {
        spelling_offer(&spelling, o->name + 2);
    }
    for (size_t i = 0; s->host.setting_name(i) != NULL; i++) {
        spelling_offer(&spelling, s->host.setting_name(i));
    }
    const char *meant = is(d->name, "password") ? "requirepass" : spelling.best;
    const char *hint = meant != NULL ? sources_keep(s, "did you mean %s?", meant)
                                     : "`dougong server --help` lists them";
    if (s->at.source == SOURCE_VARIABLE) {
        warn(s, "unknown option, which is ignored; %s", hint);
    } else if (d->word_count == 0 || is(d->value, "=")) {
        /* A word alone may be a password that has slipped onto its own line, also in Base64. */
        refuse(s, "unknown option; %s", hint);
    } else {
        refuse(s, "%s: unknown option; %s", d->name, hint);
    }
}

static void take_setting(struct sources *s, const struct directive *d)
{
    struct error why = {0};
    enum status status = s->host.preset(s->host.settings, d->name, d->value, &why);
    const struct foreign *f = foreign_find(d->name);
    /* A variable such as DOUGONG_USER may be meant for an application. */
    bool is_refused = f != NULL && s->at.source == SOURCE_FILE && foreign_is_refused(f, d->value);
    /* CONFIG shows "protected-mode no", but unlike in Redis that opens nothing. */
    if (status == STATUS_OK && !is(d->name, "protected-mode")) {
        if (why.code != STATUS_OK) {
            warn(s, "%s counts as \"%s\" here", d->name, why.text);
        }
        add_preset(s, d, why.code != STATUS_OK ? why.text : d->value);
    } else if (status == STATUS_INVALID) {
        refuse(s, "%s: %s", d->name, why.text);
    } else if (is_refused) {
        sources_refuse_unsupported(s, d->name, f->reason);
    } else if (foreign_forbids_dumps(d->name, d->value)) {
        s->options->forbids_dumps = true;
    } else if (f != NULL || status == STATUS_UNSUPPORTED) {
        warn(s, "%s has no effect: %s", d->name, f != NULL ? f->reason : why.text);
    } else {
        note_unknown(s, d);
    }
}

static void take(struct sources *s, const struct directive *d)
{
    const struct option *o = option_of(d->name);
    if (o != NULL) {
        take_option(s, o, d);
    } else {
        take_setting(s, d);
    }
}

/* ---- files ----------------------------------------------------------------------------------- */

/* These are the files that are being read. The last one comes first. */
struct open_files {
    uint32_t depth;
    struct open_file {
        struct origin at;
        struct bytes rest;
    } file[LIMIT_CONFIG_FILES];
};

static void open_path(struct sources *s,
                      struct open_files *files,
                      const char *path,
                      bool is_optional)
{
    if (path[0] == '\0') {
        refuse(s, "the name of the configuration file is empty");
        return;
    }
    if (s->file_count == LIMIT_CONFIG_FILES) {
        refuse(s, "more than %u files; does one include itself?", LIMIT_CONFIG_FILES);
        return;
    }
    struct buf text = buf_empty(LIMIT_CONFIG_FILE_BYTES + 1);
    struct error error;
    enum status status = s->host.read(path, &text, &error);
    if (status != STATUS_OK) {
        if (status != STATUS_NOT_FOUND || !is_optional) {
            refuse(s, "%s: %s", path, error.text);
        }
    } else if (text.size > LIMIT_CONFIG_FILE_BYTES) {
        refuse(s, "%s: it is larger than %u bytes", path, LIMIT_CONFIG_FILE_BYTES);
    } else if (text.size > 0 && memchr(text.data, '\0', text.size) != NULL) {
        refuse(s, "%s: it has a zero byte; save it as UTF-8, not UTF-16", path);
    } else {
        buf_append(&text, "", 1);
        s->file_count++;
        files->file[files->depth++] = (struct open_file){
            .at = {.source = SOURCE_FILE, .name = path},
            .rest = bytes_of_text(sources_keep(s, "%s", (const char *)text.data)),
        };
    }
    buf_deinit(&text);
}

/* With a dash before its name the file may be missing, as in a unit of systemd. */
static void open_file(struct sources *s, struct open_files *files, const char *name)
{
    bool is_optional = name[0] == '-';
    open_path(s, files, path_of(s, is_optional ? name + 1 : name), is_optional);
}

/* As in Redis, a pattern may match nothing. The directory of the including file is no pattern. */
static void open_matches(struct sources *s, struct open_files *files, const char *name)
{
    const char *path = path_of(s, name);
    struct buf pattern = buf_empty(BUF_UNBOUNDED);
    for (size_t i = 0; i < strlen(path) - strlen(name); i++) {
        buf_printf(&pattern, "%s%c", strchr(WILDCARDS "\\", path[i]) != NULL ? "\\" : "", path[i]);
    }
    buf_append(&pattern, name, strlen(name) + 1);
    struct buf found = buf_empty(BUF_UNBOUNDED);
    struct error error;
    uint32_t errors_before = s->error_count;
    if (s->host.expand((const char *)pattern.data, &found, &error) != STATUS_OK) {
        refuse(s, "%s: %s", path, error.text);
    } else if (found.size == 0) {
        open_path(s, files, path, true); /* The brackets may be part of its name. */
    }
    for (size_t at = found.size; at > 0 && s->error_count == errors_before; at--) {
        if (at == 1 || found.data[at - 2] == '\0') {
            open_path(s, files, sources_keep(s, "%s", (const char *)found.data + at - 1), false);
        }
    }
    buf_deinit(&found);
    buf_deinit(&pattern);
}

/* Returns the path of the file, or NULL if it was not read. */
static const char *read_file(struct sources *s, const char *name)
{
    struct open_files files = {0};
    open_file(s, &files, name);
    while (files.depth > 0) {
        struct open_file *file = &files.file[files.depth - 1];
        struct bytes line;
        if (!directive_next_line(&file->rest, &line)) {
            files.depth--;
            continue;
        }
        file->at.line++;
        s->at = file->at;
        if (s->error_count - s->unsupported_count >= LIMIT_CONFIG_ERRORS) {
            refuse(s, "too many errors; the rest is not read");
            break;
        }
        struct directive d;
        const char *problem = directive_from_line(line, &s->scratch, &d);
        if (problem != NULL) {
            refuse(s, "%s", problem);
        } else if (is(d.name, "include") && strpbrk(d.value, WILDCARDS) != NULL) {
            open_matches(s, &files, d.value[0] == '-' ? d.value + 1 : d.value);
        } else if (is(d.name, "include")) {
            open_file(s, &files, d.value);
        } else if (d.name[0] != '\0' && !sources_put_off_guard(s, &d)) {
            take(s, &d);
        }
    }
    return files.file[0].at.name;
}

/* ---- variables and flags --------------------------------------------------------------------- */

static struct origin *origin_of(struct sources *s, const char *name)
{
    const struct option *o = option_of(name);
    ensure(o != NULL);
    return &s->origins[o - options_server_table];
}

static bool enter_variable(struct sources *s, const char *entry, struct directive *out)
{
    if (!directive_from_variable(entry, &s->scratch, out)) {
        return false;
    }
    s->at = (struct origin){.source = SOURCE_VARIABLE,
                            .name = sources_keep(s, "%.*s", (int)strcspn(entry, "="), entry)};
    /* An empty variable counts as unset, but a secret that got lost must not open the node. */
    return out->word_count > 0 || strstr(out->name, "requirepass") != NULL ||
           strstr(out->name, "data-key") != NULL;
}

/*
 * With these an application says where its server is, and how long it waits. As options they would
 * put all nodes into one failure domain, move the port, and close idle connections.
 */
static bool is_for_application(const struct sources *s, const char *variable)
{
    bool has_host = false;
    for (char *const *entry = s->host.variables; *entry != NULL; entry++) {
        has_host =
            has_host || (strstr(*entry, "DOUGONG_HOST=") == *entry && !is(*entry, "DOUGONG_HOST="));
    }
    return is(variable, "DOUGONG_HOST") || is(variable, "DOUGONG_TIMEOUT") ||
           (has_host && is(variable, "DOUGONG_PORT"));
}

static void read_variables(struct sources *s)
{
    for (char *const *entry = s->host.variables; *entry != NULL; entry++) {
        struct directive d;
        if (!enter_variable(s, *entry, &d) || is(d.name, "config")) {
            continue;
        }
        if (is_for_application(s, s->at.name)) {
            warn(s,
                 "ignored, since it may be an application's; the option is DOUGONG_NODE%s%s",
                 strchr(s->at.name, '_'),
                 is(d.name, "host") ? ", and the node's address is DOUGONG_LISTEN" : "");
        } else {
            take(s, &d);
        }
    }
}

bool sources_is_variable(const char *entry)
{
    struct buf scratch = buf_empty(BUF_UNBOUNDED);
    struct directive d;
    bool is_variable = directive_from_variable(entry, &scratch, &d);
    buf_deinit(&scratch);
    return is_variable;
}

/* The weakest source is read first, but the stronger ones name it. Returns NULL if none does. */
static const char *find_file(struct sources *s, int arg_count, char **args)
{
    struct options flags = {0};
    struct parser p = {.table = options_server_table, .to = &flags};
    enum status reported_later = parser_take_args(&p, arg_count, args, NULL);
    (void)reported_later;
    for (char *const *entry = s->host.variables; *entry != NULL && flags.config == NULL; entry++) {
        struct directive d;
        if (enter_variable(s, *entry, &d) && is(d.name, "config")) {
            *origin_of(s, "config") = s->at;
            return sources_keep(s, "%s", d.value);
        }
    }
    return flags.config;
}

static void read_flags(struct sources *s, int arg_count, char **args)
{
    s->at = (struct origin){.source = SOURCE_FLAG};
    struct parser p = {.table = options_server_table, .to = s->options};
    struct error error;
    if (parser_take_args(&p, arg_count, args, &error) != STATUS_OK) {
        refuse(s, "%s", error.text);
    }
    s->options->repeated = p.repeated;
    for (size_t row = 0; row < OPTION_ROWS_MAX; row++) {
        if (p.given[row].value != NULL) {
            s->parser.given[row] = p.given[row];
            set_origin(s, row);
        }
    }
    s->is_bound = s->is_bound && origin_of(s, "listen")->source != SOURCE_FLAG;
}

/* ---- all together ---------------------------------------------------------------------------- */

/* Returns true, and forgets the origin of the option, if its rival is from a stronger source. */
static bool give_way(struct sources *s, const char *name, const char *rival)
{
    struct origin *origin = origin_of(s, name);
    if (origin->source >= origin_of(s, rival)->source) {
        return false;
    }
    *origin = (struct origin){0};
    return true;
}

/* A file may come from Redis, and so has its units. The flag and the variable stay binary. */
static void settle_maxmemory(struct sources *s)
{
    struct options *o = s->options;
    const struct origin *origin = origin_of(s, "maxmemory");
    o->maxmemory_binary = o->maxmemory;
    if (origin->source == SOURCE_FILE) {
        const char *text = s->parser.given[origin - s->origins].value;
        bool is_size = amount_parse(text, AMOUNT_MEMORY, &o->maxmemory);
        ensure(is_size);
    }
}

static void settle(struct sources *s)
{
    struct options *o = s->options;
    if (give_way(s, "requirepass", "requirepass-file")) {
        explicit_bzero(o->requirepass, sizeof o->requirepass);
    }
    if (give_way(s, "requirepass-file", "requirepass")) {
        o->requirepass_file = NULL;
    }
    if (give_way(s, "data-key-file", "data-key-command")) {
        o->data_key.file = NULL;
    }
    if (give_way(s, "data-key-command", "data-key-file")) {
        o->data_key.command = NULL;
    }
    if (give_way(s, "sentinel-requirepass", "sentinel-requirepass-file")) {
        explicit_bzero(o->sentinel_requirepass, sizeof o->sentinel_requirepass);
    }
    if (give_way(s, "sentinel-requirepass-file", "sentinel-requirepass")) {
        o->sentinel_requirepass_file = NULL;
    }
    /* A closed plain port stays closed (CONFIG-1). */
    if (o->port != 0 && !s->is_bound && give_way(s, "port", "listen")) {
        o->port = OPTIONS_PORT_NOT_GIVEN;
    }
    settle_maxmemory(s);
    parser_find_small_sizes(&s->parser, &o->small_sizes);
    struct error error;
    if (options_settle(o, &error) != STATUS_OK) {
        sources_locate(s, &error);
        refuse(s, "%s", error.text);
    }
}

struct sources *sources_read(const struct sources_host *host,
                             int arg_count,
                             char **args,
                             struct options *out_options)
{
    struct sources *s = mem_alloc_zero(sizeof *s);
    *out_options = (struct options){.port = OPTIONS_PORT_NOT_GIVEN};
    s->host = *host;
    s->options = out_options;
    s->parser = (struct parser){.table = options_server_table, .to = out_options};
    buf_init(&s->guards, BUF_UNBOUNDED);
    buf_init(&s->notes, BUF_UNBOUNDED);
    buf_init(&s->presets, BUF_UNBOUNDED);
    buf_init(&s->texts, BUF_UNBOUNDED);
    buf_init(&s->scratch, BUF_UNBOUNDED);

    parser_set_defaults(&s->parser);
    const char *name = find_file(s, arg_count, args);
    const char *path = name != NULL ? read_file(s, name) : NULL;
    read_variables(s);
    read_flags(s, arg_count, args);
    out_options->config = path;
    sources_judge_guards(s);
    if (s->error_count == s->unsupported_count) {
        settle(s);
    }
    return s;
}

void sources_destroy(struct sources *s)
{
    char **texts = (char **)(void *)s->texts.data;
    for (size_t i = 0; i < s->texts.size / sizeof *texts; i++) {
        mem_free(texts[i]);
    }
    buf_deinit(&s->guards);
    buf_deinit(&s->notes);
    buf_deinit(&s->presets);
    buf_deinit(&s->texts);
    buf_deinit(&s->scratch);
    mem_free(s);
}
