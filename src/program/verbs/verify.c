#include "program/verbs/verify.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "adapters/uv/uv_env.h"
#include "base/escape.h"
#include "base/list.h"
#include "base/mem.h"
#include "program/backup/settings.h"
#include "program/backup/timestamp.h"
#include "program/verbs/chain.h"
#include "program/verbs/files/directory.h"
#include "program/verbs/moments.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"

struct file {
    struct input *input;
    struct file *base;
    uint8_t id[BACKUP_ID_BYTES];
    uint8_t base_id[BACKUP_ID_BYTES];
    struct backup_file name; /* Its sequence is 0 unless it is a sound file of `backup --follow`. */
    bool is_incremental;
    bool is_base;
};

struct files {
    struct backup_directory port; /* It shows those with a sequence, for reading only. */
    struct backup_key_cache keys;
    struct bytes secret;
    struct file *at;
    size_t count;
};

static void print_doubts(FILE *to, const struct doubts *doubts)
{
    struct bytes locks = doubts_listed(doubts);
    uint64_t left = doubts->count;
    (void)fprintf(
        to,
        "  in doubt these keys lack the writes of transactions that wait for a lost group,\n"
        "           and that may have been committed:\n");
    for (struct txn_lock lock; txn_lock_next(&locks, &lock); left--) {
        struct buf key = buf_empty(BUF_UNBOUNDED);
        escape_json(&key, lock.key);
        buf_append(&key, "", 1);
        (void)fprintf(to,
                      "           db%u %s\n",
                      (unsigned)lock.database,
                      lock.is_database ? "all keys" : (const char *)key.data);
        buf_deinit(&key);
    }
    if (left > 0) {
        (void)fprintf(to, "           and up to %" PRIu64 " more\n", left);
    }
}

void verify_print_gaps(FILE *to, const struct backup_manifest *m)
{
    unsigned first = 0;
    for (uint32_t i = 0; i <= m->range_count; i++) {
        unsigned end = i < m->range_count ? m->ranges[i].slots.first : SLOT_COUNT;
        if (first < end) {
            (void)fprintf(to,
                          "  missing  slots %u-%u%s\n",
                          first,
                          end - 1,
                          first == 0 ? ", and any znodes" : "");
        }
        first = i < m->range_count ? m->ranges[i].slots.end : SLOT_COUNT;
    }
    if (!m->has_catalog) {
        (void)fprintf(to, "  missing  users, functions, scripts and settings\n");
    }
    if (m->doubts.count > 0) {
        print_doubts(to, &m->doubts);
    }
}

void verify_print_partial(const struct backup_summary *summary)
{
    if (summary->is_partial) {
        printf(
            "a partial backup was used: what it lacks is absent, or from another file's moment\n");
    }
    if (summary->doubts > 0) {
        printf("keys in doubt: %" PRIu64 "; `dougong backup --verify` lists them\n",
               summary->doubts);
    }
}

static void print_manifest(const struct backup_manifest *m)
{
    if (m->is_rescued) {
        printf("  kind     rescued, with %u of %u slots; it may lack acknowledged writes\n",
               backup_manifest_slots(m),
               SLOT_COUNT);
    } else if (m->is_partial) {
        printf("  kind     partial, with %u of %u slots\n", backup_manifest_slots(m), SLOT_COUNT);
        verify_print_gaps(stdout, m);
    } else if (m->is_delta) {
        printf("  kind     delta; it follows %s\n", backup_id_text(m->base).text);
        for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
            if ((m->flushed & 1u << i) != 0) {
                printf("  flushed  db%u\n", i);
            }
        }
    } else if (backup_manifest_is_incremental(m)) {
        printf("  kind     incremental; it needs the backup %s\n", backup_id_text(m->base).text);
    } else {
        printf("  kind     full\n");
    }
    printf("  id       %s\n", backup_id_text(m->id).text);
    printf("  time     %s\n", timestamp_format("%F %T UTC", m->time_ms).text);
    printf("  cluster  %s, level %d\n", backup_id_text(m->cluster).text, m->level);
    struct backup_settings_text settings = backup_settings_text(&m->settings);
    if (settings.text[0] != '\0') {
        printf("  settings %s\n", settings.text);
    }
}

static void print_contents(const struct backup_reader *r, uint64_t file_bytes)
{
    const struct backup_counts *c = backup_reader_counts(r);
    printf("  keys     %" PRIu64, backup_counts_keys(c));
    const char *before = ": ";
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        if (c->keys[i] > 0) {
            printf("%s%" PRIu64 " in db%u", before, c->keys[i], i);
            before = ", ";
        }
    }
    printf("\n  marks    %" PRIu64 "\n", c->keys[DATABASE_MARKS]);
    if (c->znodes > 0) {
        printf("  znodes   %" PRIu64 "\n", c->znodes);
    }
    if (backup_manifest_is_incremental(backup_reader_manifest(r))) {
        printf("  changed  %" PRIu64 "\n", c->records[BACKUP_OBJECT]);
    }
    if (backup_reader_manifest(r)->is_delta) {
        printf("  deleted  %" PRIu64 "\n", c->records[BACKUP_DELETED]);
    }
    if (backup_reader_manifest(r)->has_catalog) {
        printf("  catalog  %susers, %sfunctions, %" PRIu64 " script%s\n",
               c->records[BACKUP_USERS] > 0 ? "" : "no ",
               c->records[BACKUP_LIBRARIES] > 0 ? "" : "no ",
               c->records[BACKUP_SCRIPT],
               c->records[BACKUP_SCRIPT] == 1 ? "" : "s");
    } else if (!backup_reader_manifest(r)->is_delta) {
        printf("  catalog  lost, with all users, functions and scripts\n");
    }
    printf("  size     %s, for %s of records\n",
           progress_size(file_bytes).text,
           progress_size(c->bytes).text);
}

static enum status check_file(struct files *all, struct file *f, struct error *error)
{
    struct backup_source *source = input_source(f->input);
    struct backup_reader *r = NULL;
    struct input_progress progress = {0};
    input_watch(f->input, &progress);
    enum status s = backup_reader_open_cached(source, all->secret, &all->keys, &r, error);
    if (s == STATUS_OK) {
        s = backup_reader_finish(r, error);
    }
    input_watch(f->input, NULL);
    progress_end();
    if (s == STATUS_OK) {
        const struct backup_manifest *m = backup_reader_manifest(r);
        memcpy(f->id, m->id, sizeof f->id);
        memcpy(f->base_id, m->base, sizeof f->base_id);
        if (!backup_file_parse_path(source->name, &f->name)) {
            f->name = backup_file_of(m);
        }
        f->is_incremental = backup_manifest_is_incremental(m);
        printf("%s: OK%s%s\n",
               source->name,
               all->secret.size > 0 ? ", encrypted and authentic" : "",
               m->is_partial ? ", but partial" : "");
        print_manifest(m);
        print_contents(r, input_size(f->input));
    }
    backup_reader_close(r);
    return s;
}

static void find_bases(struct file *files, size_t count)
{
    for (struct file *f = files; f < files + count; f++) {
        for (struct file *other = files; f->is_incremental && other < files + count; other++) {
            if (memcmp(other->id, f->base_id, sizeof f->base_id) == 0) {
                f->base = other;
                other->is_base = true;
            }
        }
    }
}

static enum status check_chain(const struct file *tip, struct bytes secret, struct error *error)
{
    struct input_chain c = {.secret = secret};
    ensure(tip != NULL);
    for (const struct file *f = tip; f != NULL && c.count < BACKUP_CHAIN_FILES_MAX; f = f->base) {
        c.inputs[c.count++] = f->input;
    }
    enum status s = input_chain_check(&c, error);
    if (s == STATUS_OK) {
        printf("%s: its chain of %zu files is complete\n", input_source(tip->input)->name, c.count);
    }
    backup_chain_close(c.chain);
    return s;
}

/* ---- deltas ---------------------------------------------------------------------------------- */

static enum status list_named(struct backup_directory *d, struct buf *names, struct error *error)
{
    const struct files *all = container_of(d, struct files, port);
    (void)error;
    for (size_t i = 0; i < all->count; i++) {
        struct backup_file_name name = backup_file_name(all->at[i].name);
        buf_append(names, name.text, strlen(name.text) + 1);
    }
    return STATUS_OK;
}

static enum status open_named(struct backup_directory *d,
                              const char *name,
                              struct backup_source **out_source,
                              struct error *error)
{
    const struct files *all = container_of(d, struct files, port);
    for (size_t i = 0; i < all->count; i++) {
        if (strcmp(backup_file_name(all->at[i].name).text, name) == 0) {
            *out_source = input_source(all->at[i].input);
            return STATUS_OK;
        }
    }
    return error_set(error, STATUS_NOT_FOUND, "%s was not named", name);
}

static void keep_open(struct backup_directory *d, struct backup_source *source)
{
    (void)d;
    (void)source;
}

static enum status check_moments(struct files *all, struct backup_directory *d, struct error *error)
{
    struct timeline_review review = {.trusts_contents = d == &all->port};
    enum status s = moments_review(d, all->secret, &review, error);
    if (s == STATUS_OK) {
        printf("%s: OK, with %zu moment%s from %s to %s\n",
               d->name,
               review.moments,
               review.moments == 1 ? "" : "s",
               timestamp_text(review.first.time_ms).text,
               timestamp_text(review.last.time_ms).text);
    }
    return s;
}

static enum status check_directory(struct files *all, const char *path, struct error *error)
{
    struct backup_directory *d = NULL;
    enum status s = directory_open(path, DIRECTORY_READ, &d, error);
    s = s == STATUS_OK ? check_moments(all, d, error) : s;
    directory_close(d);
    return s;
}

static enum status check_lone_delta(const char *path, struct bytes secret, struct error *error)
{
    struct moment_files moment;
    if (!backup_file_parse_path(path, &(struct backup_file){0})) {
        return error_set(error,
                         STATUS_INCOMPLETE,
                         "a delta alone cannot be restored; name its directory");
    }
    enum status s = moment_files_open(&moment, path, NULL, secret, error);
    if (s == STATUS_OK) {
        printf("%s: its chain of %zu files is complete\n", path, moment.timeline.path_count);
    }
    moment_files_close(&moment);
    return s;
}

/* ---- the whole ------------------------------------------------------------------------------- */

static enum status check_path(struct files *all,
                              struct file *f,
                              const char *path,
                              struct error *error)
{
    if (moments_is_directory(path)) {
        return check_directory(all, path, error);
    }
    enum status s = input_open(path, all->count > 1 ? INPUT_AGAIN : INPUT_ONCE, &f->input, error);
    s = s == STATUS_OK ? check_file(all, f, error) : s;
    if (s != STATUS_OK || all->count > 1) {
        return s;
    }
    if (f->is_incremental) {
        printf("its base was not checked, and a restore needs it; name the whole chain\n");
    }
    return f->name.is_delta ? check_lone_delta(path, all->secret, error) : STATUS_OK;
}

static bool report(enum status s, const struct error *error)
{
    (void)fflush(stdout);
    return usage_exit_status(s, error) == EXIT_SUCCESS;
}

int verify_run(const char *const *paths, size_t count, struct bytes secret)
{
    struct file *files = mem_alloc_zero(count * sizeof *files);
    struct files all = {
        .port = {.list = list_named,
                 .open = open_named,
                 .close = keep_open,
                 .name = "the list of files"},
        .secret = secret,
        .at = files,
        .count = count,
    };
    struct error error;
    bool is_good = true;
    bool has_deltas = false;
    (void)uv_raise_file_limit();
    for (size_t i = 0; i < count; i++) {
        is_good &= report(check_path(&all, &files[i], paths[i], &error), &error);
        has_deltas |= files[i].name.is_delta;
    }
    if (has_deltas && count > 1) {
        is_good &= report(check_moments(&all, &all.port, &error), &error);
    }
    find_bases(files, count);
    for (size_t i = 0; i < count && count > 1; i++) {
        if (files[i].is_incremental && !files[i].is_base) {
            is_good &= report(check_chain(&files[i], secret, &error), &error);
        }
    }
    for (size_t i = 0; i < count; i++) {
        input_close(files[i].input);
    }
    mem_free(files);
    return is_good ? EXIT_SUCCESS : EXIT_FAILURE;
}
