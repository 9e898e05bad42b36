#include "base/config/options_backup.h"

#include <stdlib.h>

#include "base/config/amount.h"
#include "base/config/options_access.h"
#include "base/config/parser.h"

#define SOURCE_PREFIX "--source-"

static enum status check_inputs(const struct options_paths *files, struct error *error)
{
    uint32_t pipes = 0;
    for (uint32_t i = 0; i < files->count; i++) {
        pipes += strcmp(files->path[i], "-") == 0 ? 1 : 0;
    }
    return pipes > 1 ? options_refuse(error, "only one of the files can be -, the standard input")
                     : STATUS_OK;
}

static bool has_value(const struct parser *p, const char *name)
{
    const struct option *row = p->table;
    while (strcmp(row->name, name) != 0) {
        row++;
    }
    return p->given[row - p->table].value != NULL;
}

static enum status settle_follow(struct options_backup *o, struct error *error)
{
    if (o->files.count != 1 || strcmp(o->files.path[0], "-") == 0) {
        return options_refuse(error, "one DIR is required: `dougong backup --follow DIR`");
    }
    if (o->since != NULL || o->may_be_partial || o->verifies) {
        return options_refuse(error, "--follow goes with none of --since, --partial and --verify");
    }
    /* Whoever writes 14 and means days must not lose all but the last seconds. */
    if (amount_is_bare(o->keep) || !amount_parse(o->keep, AMOUNT_SECONDS, &o->keep_ms) ||
        o->keep_ms == 0) {
        return options_refuse(error, "--keep %s: say a time with its unit, such as 14d", o->keep);
    }
    return options_settle_access(&o->access, error);
}

enum status options_parse_backup(struct command_line *line, struct options_backup *o)
{
    *o = (struct options_backup){0};
    struct parser p = {.table = options_backup_table, .to = o, .out_paths = &o->files};
    enum status s = parser_run(&p, line);
    if (s != STATUS_OK) {
        return s;
    }
    o->has_keep_free = has_value(&p, "--keep-free");
    if (o->has_keep_free && !o->follows) {
        return options_refuse(&line->error, "--keep-free needs --follow");
    }
    if (o->follows) {
        return settle_follow(o, &line->error);
    }
    if (has_value(&p, "--every") || has_value(&p, "--full-every") || has_value(&p, "--keep")) {
        return options_refuse(&line->error, "--every, --full-every and --keep need --follow");
    }
    if (o->files.count == 0) {
        return options_refuse(&line->error,
                              "a FILE is required, or - for a pipe: `dougong backup FILE`");
    }
    if (o->files.count > 1 && !o->verifies) {
        return options_refuse(&line->error,
                              "one FILE only; --since names the base of an incremental backup");
    }
    if (o->may_be_partial && (o->verifies || o->since != NULL)) {
        return options_refuse(&line->error, "--partial goes with neither --since nor --verify");
    }
    if (o->verifies && o->since != NULL) {
        return options_refuse(&line->error,
                              "--verify needs no --since; list the base before the other files");
    }
    s = check_inputs(&o->files, &line->error);
    return s == STATUS_OK ? options_settle_access(&o->access, &line->error) : s;
}

static enum status check_replay(const struct parser *p,
                                const struct options_restore *o,
                                struct error *error)
{
    if ((o->until != NULL || o->lists) + o->follows + o->promotes + o->aborts + o->opens > 1) {
        return options_refuse(
            error,
            "give only one of --follow, --promote, --abort, --open, and --until or --list");
    }
    if (o->files.count > 1 || (o->files.count == 0 && !o->promotes)) {
        return options_refuse(error, "name one directory of `dougong backup --follow`");
    }
    if (o->catalog_from != NULL) {
        return options_refuse(error, "--catalog-from is for files, and not for a directory");
    }
    if (o->flushes && (o->promotes || o->lists)) {
        return options_refuse(error, "--flush goes with neither --promote nor --list");
    }
    if (o->follows && has_value(p, "--lock-delay")) {
        return options_refuse(error, "give --lock-delay to --promote, and not to --follow");
    }
    return STATUS_OK;
}

/* Returns OPTIONS_SLOTS if the text does not begin with a slot. */
static size_t take_slot(const char **at)
{
    size_t digits = strspn(*at, "0123456789");
    size_t slot = digits > 0 ? strtoul(*at, NULL, 10) : OPTIONS_SLOTS;
    *at += digits;
    return MIN(slot, OPTIONS_SLOTS);
}

static enum status settle_lost(struct options_restore *o, struct error *error)
{
    const char *at = o->fill_slots;
    if (o->files.count < 2) {
        return options_refuse(error,
                              "--fill-slots needs a newer backup, and an older one or a DIR");
    }
    do {
        size_t first = take_slot(&at);
        size_t last = first;
        if (*at == '-') {
            at++;
            last = take_slot(&at);
        }
        if (first > last || last == OPTIONS_SLOTS || (*at != ',' && *at != '\0')) {
            return options_refuse(error,
                                  "--fill-slots %s: say ranges such as 0-4095,12288-16383",
                                  o->fill_slots);
        }
        memset(&o->is_lost[first], true, last - first + 1);
    } while (*at++ == ',');
    return STATUS_OK;
}

enum status options_parse_restore(struct command_line *line, struct options_restore *o)
{
    *o = (struct options_restore){0};
    struct parser p = {.table = options_restore_table, .to = o, .out_paths = &o->files};
    enum status s = parser_run(&p, line);
    s = s == STATUS_OK && o->fill_slots != NULL ? settle_lost(o, &line->error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    if ((o->until != NULL && o->files.count < 2) || o->lists || o->follows || o->promotes) {
        s = check_replay(&p, o, &line->error);
        return s == STATUS_OK ? options_settle_access(&o->access, &line->error) : s;
    }
    if (o->aborts && o->files.count > 0) {
        return options_refuse(&line->error, "--abort takes no FILE");
    }
    if (o->flushes && o->files.count == 0) {
        return options_refuse(&line->error, "--flush needs a FILE");
    }
    if (o->opens && (o->aborts || o->files.count > 0)) {
        return options_refuse(&line->error, "--open takes neither a FILE nor --abort");
    }
    if (!o->aborts && !o->opens && o->files.count == 0 && !has_value(&p, "--lock-delay")) {
        return options_refuse(&line->error, "a FILE is required: `dougong restore FILE`");
    }
    s = check_inputs(&o->files, &line->error);
    return s == STATUS_OK ? options_settle_access(&o->access, &line->error) : s;
}

enum status options_parse_switchover(struct command_line *line, struct options_switchover *o)
{
    *o = (struct options_switchover){0};
    struct parser p = {.table = options_switchover_table, .to = o};
    enum status s = parser_run(&p, line);
    if (s != STATUS_OK) {
        return s;
    }
    if (o->source.connect == NULL) {
        return options_refuse(
            &line->error,
            "name the cluster that takes writes now with --source, and its standby with --connect");
    }
    o->has_lock_delay = has_value(&p, "--lock-delay");
    if (o->aborts && o->has_lock_delay) {
        return options_refuse(
            &line->error,
            "--abort takes no --lock-delay: locks wait until the earlier ones would have ended");
    }
    s = options_settle_access(&o->source, &line->error);
    if (s != STATUS_OK) {
        return options_blame_source("--source", s, &line->error);
    }
    return options_settle_access(&o->access, &line->error);
}

enum status options_parse_recover(struct command_line *line, struct options_recover *o)
{
    *o = (struct options_recover){0};
    struct parser p = {.table = options_recover_table, .to = o, .out_paths = &o->nodes};
    enum status s = parser_run(&p, line);
    if (s == STATUS_OK && o->nodes.count == 0) {
        s = options_refuse(&line->error, "name the lost nodes: `dougong recover NODE...`");
    }
    return s == STATUS_OK ? options_settle_access(&o->access, &line->error) : s;
}

enum status options_parse_rescue(struct command_line *line, struct options_rescue *o)
{
    *o = (struct options_rescue){0};
    struct options_paths files = {0};
    struct parser p = {.table = options_rescue_table, .to = o, .out_paths = &files};
    enum status s = parser_run(&p, line);
    if (s != STATUS_OK) {
        return s;
    }
    if (o->data.count == 0 || files.count == 0) {
        return options_refuse(&line->error,
                              "a DIR and a FILE are required: `dougong rescue --data DIR FILE`");
    }
    if (files.count > 1) {
        return options_refuse(&line->error, "one FILE only; write --data before each directory");
    }
    if (!o->accepts_loss) {
        return options_refuse(
            &line->error,
            "writes that only the lost nodes had will be missing. If a majority cannot "
            "be started again, add --accept-loss");
    }
    o->file = files.path[0];
    return STATUS_OK;
}

enum status options_blame_source(const char *option, enum status s, struct error *error)
{
    const char *why = error->text;
    struct buf text = buf_empty(BUF_UNBOUNDED);
    for (const char *at = why; *at != '\0';) {
        bool is_option = (at == why || at[-1] == ' ') && strncmp(at, "--", 2) == 0;
        if (is_option && strncmp(at, "--connect", strlen("--connect")) == 0) {
            buf_append_text(&text, option);
            at += strlen("--connect");
        } else if (strncmp(at, "DOUGONG_AUTH", strlen("DOUGONG_AUTH")) == 0) {
            buf_append_text(&text, OPTIONS_SOURCE_AUTH_VARIABLE);
            at += strlen("DOUGONG_AUTH");
        } else if (is_option) {
            buf_append_text(&text, SOURCE_PREFIX);
            at += 2;
        } else {
            buf_append(&text, at++, 1);
        }
    }
    (void)error_set(error, s, "%.*s", (int)text.size, (const char *)text.data);
    buf_deinit(&text);
    return s;
}

/* As in ZooKeeper's connect string, a path follows the last server. */
static enum status settle_zookeeper(struct options_import *o, struct error *error)
{
    size_t size = strcspn(o->zookeeper, "/@");
    o->top = o->zookeeper[size] != '\0' ? o->zookeeper + size : "/";
    if (size == 0 || o->top[0] != '/' || o->zookeeper[size - 1] == ':') {
        return options_refuse(
            error,
            "--zookeeper takes servers and a path, as in zk1:2181,zk2:2181/kafka");
    }
    struct buf servers = buf_empty(BUF_UNBOUNDED);
    buf_append(&servers, o->zookeeper, size);
    buf_append(&servers, "", 1);
    o->source.connect = (const char *)servers.data;
    enum status s = options_settle_access(&o->source, error);
    o->source.connect = o->zookeeper;
    buf_deinit(&servers);
    return s == STATUS_OK ? s : options_blame_source("--zookeeper", s, error);
}

static enum status settle_source(const struct parser *p,
                                 struct options_import *o,
                                 struct error *error)
{
    if (o->accepts_loss && !o->switches) {
        return options_refuse(error, "--accept-loss needs --switch");
    }
    if (o->accepts_loss && o->replaces) {
        return options_refuse(
            error,
            "--accept-loss keeps the copy, and --replace overwrites it; give only one");
    }
    if (o->flushes && o->switches) {
        return options_refuse(error,
                              "a switch that is repeated must delete nothing; give --flush only to "
                              "the run without --switch");
    }
    if (o->uses_sasl && (o->zookeeper == NULL || o->source.user == NULL)) {
        return options_refuse(error, "--source-sasl needs --zookeeper and --source-user");
    }
    if (o->replaces && o->follow == NULL) {
        return options_refuse(error, "--replace needs --follow");
    }
    if (o->follow != NULL) {
        o->source.connect = o->follow;
        enum status s = options_settle_access(&o->source, error);
        return s == STATUS_OK ? s : options_blame_source("--follow", s, error);
    }
    if (o->zookeeper != NULL && !o->switches) {
        return settle_zookeeper(o, error);
    }
    if (o->switches) {
        return options_refuse(error, "--switch needs --follow");
    }
    bool is_described = o->source.is_tls;
    for (const struct option *row = p->table; row->name != NULL; row++) {
        is_described =
            is_described || (p->given[row - p->table].value != NULL &&
                             strncmp(row->name, SOURCE_PREFIX, strlen(SOURCE_PREFIX)) == 0);
    }
    return is_described
               ? options_refuse(error, "the options of the source need --follow or --zookeeper")
               : STATUS_OK;
}

enum status options_parse_import(struct command_line *line, struct options_import *o)
{
    *o = (struct options_import){0};
    struct parser p = {.table = options_import_table, .to = o, .out_paths = &o->files};
    enum status s = parser_run(&p, line);
    s = s == STATUS_OK ? settle_source(&p, o, &line->error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    if ((o->follow != NULL) + (o->zookeeper != NULL) + (o->files.count > 0) != 1) {
        return options_refuse(
            &line->error,
            "give either FILE.rdb or --follow HOST:PORT or --zookeeper HOST:PORT");
    }
    s = check_inputs(&o->files, &line->error);
    return s == STATUS_OK ? options_settle_access(&o->access, &line->error) : s;
}

enum status options_parse_export(struct command_line *line, struct options_export *o)
{
    *o = (struct options_export){0};
    struct parser p = {.table = options_export_table, .to = o, .out_paths = &o->backups};
    enum status s = parser_run(&p, line);
    if (s != STATUS_OK) {
        return s;
    }
    if (o->backups.count < 2) {
        return options_refuse(&line->error,
                              "two files are required: `dougong export BACKUP FILE.rdb`");
    }
    o->file = o->backups.path[--o->backups.count];
    return check_inputs(&o->backups, &line->error);
}
