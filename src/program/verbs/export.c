/* `dougong export BACKUP... FILE.rdb` turns backups into a dump of Redis. */
#include "program/migrate/export.h"

#include <inttypes.h>
#include <stdio.h>
#include <strings.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/config/options_backup.h"
#include "program/backup/timestamp.h"
#include "program/verbs/chain.h"
#include "program/verbs/files/key_file.h"
#include "program/verbs/files/output.h"
#include "program/verbs/files/scratch.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"
#include "program/verbs/verify.h"

static const struct {
    const char *word; /* of --field-expiry */
    const char *readers;
} dialects[] = {
    [EXPORT_REDIS_7_0] = {"drop", "Redis 7.0 or later, and Valkey"},
    [EXPORT_REDIS_7_4] = {"redis", "Redis 7.4 or later"},
    [EXPORT_VALKEY_9] = {"valkey", "Valkey 9 or later"},
};

struct job {
    struct options_export options;
    enum export_dialect dialect;
    struct scratch scratch;
    struct key_file key;
    struct input_chain inputs;
    struct output *output;
};

static void show_progress(struct export_port *p, uint64_t done, uint64_t total)
{
    (void)p;
    progress_show("exporting", done, total);
}

static enum status choose_dialect(struct job *j, struct error *error)
{
    const char *word = j->options.field_expiry != NULL ? j->options.field_expiry : "redis";
    for (size_t i = 0; i < COUNT_OF(dialects); i++) {
        if (strcasecmp(word, dialects[i].word) == 0) {
            j->dialect = (enum export_dialect)i;
            return STATUS_OK;
        }
    }
    return error_set(error, STATUS_INVALID, "--field-expiry %s: use redis, valkey or drop", word);
}

/* Whoever forgets to name the dump would otherwise lose the last backup of the list. */
static bool is_backup(const char *path)
{
    struct stat st;
    struct input *in = NULL;
    struct backup_reader *r = NULL;
    if (strcmp(path, "-") == 0 || stat(path, &st) != 0 || st.st_size == 0 ||
        input_open(path, INPUT_ONCE, &in, NULL) != STATUS_OK) {
        return false;
    }
    enum status s = backup_reader_open(input_source(in), (struct bytes){0}, &r, NULL);
    backup_reader_close(r);
    input_close(in);
    return s != STATUS_MALFORMED;
}

static enum status open_files(struct job *j, struct error *error)
{
    const struct options_export *o = &j->options;
    if (is_backup(o->file)) {
        return error_set(
            error,
            STATUS_EXISTS,
            "%s is a backup, and stays; name the dump last: `dougong export BACKUP FILE.rdb`",
            o->file);
    }
    enum status s = output_open(o->file, &j->output, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (output_replaces(j->output, o->key_file)) {
        return error_set(error, STATUS_EXISTS, "%s is the key; name another file", o->file);
    }
    j->inputs = (struct input_chain){.secret = j->key.secret, .until = o->until};
    return input_chain_open(&j->inputs, o->backups.path, o->backups.count, error);
}

static void print_count(const char *what, uint64_t count)
{
    if (count > 0) {
        printf("left out: %s (%" PRIu64 ")\n", what, count);
    }
}

static void print_report(const struct job *j, const struct export_report *r)
{
    const struct backup_summary *sum = backup_chain_summary(j->inputs.chain);
    printf("exported %" PRIu64 " key%s and %" PRIu64 " librar%s, %s, for %s\n",
           r->keys,
           r->keys == 1 ? "" : "s",
           r->libraries,
           r->libraries == 1 ? "y" : "ies",
           progress_size(output_size(j->output)).text,
           dialects[r->dialect].readers);
    if (r->dialect == EXPORT_REDIS_7_0) {
        print_count("the expiries of fields, which now stay for good", r->expiring_fields);
    } else if (j->options.field_expiry == NULL) {
        printf("fields of hashes expire (%" PRIu64 "); Valkey 9 needs --field-expiry valkey, and "
               "older servers --field-expiry drop\n",
               r->expiring_fields);
    }
    if (r->module_keys > 0) {
        printf("keys have types of modules (%" PRIu64 "); only a server with those modules, such "
               "as Redis 8, loads this dump\n",
               r->module_keys);
    }
    if (r->strings_of_two_forms > 0) {
        printf("warning: streams have strings of 16,378 or 2,097,146 bytes (%" PRIu64
               "), on which %s\n",
               r->strings_of_two_forms,
               j->options.has_new_listpacks
                   ? "Redis 7 may crash; for it, leave out --new-listpacks"
                   : "Redis 8.8 and Valkey 9.1 may crash; for them, add --new-listpacks");
    }
    print_count("time series", r->series);
    print_count("keys that had expired", r->expired_keys);
    print_count("marks of FENCEMIN", sum->counts.keys[DATABASE_MARKS]);
    print_count("znodes", sum->counts.znodes);
    print_count("scripts of SCRIPT LOAD", sum->counts.records[BACKUP_SCRIPT]);
    print_count("definitions of search indexes", r->indexes);
    if (sum->counts.records[BACKUP_USERS] > 0) {
        printf("left out: users and their passwords\n");
    }
    if (sum->is_rescued) {
        printf("a rescued backup may lack acknowledged writes\n");
    }
    verify_print_partial(sum);
    print_count("slots that no backup has", sum->missing_slots);
    if (sum->catalog_rival != NULL) {
        printf("the functions come from %s, but %s may have newer ones\n",
               sum->catalog_file,
               sum->catalog_rival);
    }
    if (!sum->has_catalog) {
        printf("left out: functions, which no backup has\n");
    }
}

static enum status write_dump(struct job *j, struct error *error)
{
    struct export_report report;
    struct export_config config = {
        .chain = j->inputs.chain,
        .sink = output_sink(j->output),
        .port = &j->scratch.port,
        .dialect = j->dialect,
        .has_new_listpacks = j->options.has_new_listpacks,
        .skips = j->options.skips,
        .note = progress_note,
        .memory_bytes = SCRATCH_MEMORY_BYTES,
    };
    enum status s = export_write(&config, &report, error);
    if (s == STATUS_OK) {
        s = output_commit(j->output, error);
    }
    progress_end();
    if (s == STATUS_OK) {
        print_report(j, &report);
    }
    return s;
}

int export_run(struct command_line *line)
{
    struct job j = {0};
    scratch_init(&j.scratch);
    j.scratch.port.progress = show_progress;
    if (options_parse_export(line, &j.options) != STATUS_OK ||
        (j.options.until != NULL &&
         timestamp_parse(j.options.until, &(uint64_t){0}, &line->error) != STATUS_OK) ||
        choose_dialect(&j, &line->error) != STATUS_OK ||
        key_file_read(&j.key, j.options.key_file, &line->error) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    enum status s = open_files(&j, &line->error);
    if (s == STATUS_OK) {
        s = write_dump(&j, &line->error);
    }
    input_chain_close(&j.inputs);
    output_close(j.output);
    scratch_deinit(&j.scratch);
    return usage_exit_status(s, &line->error);
}
