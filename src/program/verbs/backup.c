/* `dougong backup FILE` writes a backup of a running cluster, and --follow goes on doing so. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/config/options_backup.h"
#include "program/backup/follow.h"
#include "program/backup/take.h"
#include "program/backup/versions.h"
#include "program/verbs/entropy.h"
#include "program/verbs/files/directory.h"
#include "program/verbs/files/input.h"
#include "program/verbs/files/key_file.h"
#include "program/verbs/files/output.h"
#include "program/verbs/files/temporary.h"
#include "program/verbs/net/link.h"
#include "program/verbs/node_disks.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"
#include "program/verbs/verify.h"

/* A rolling restart takes the frozen groups away, and the backup then starts over. */
#define ATTEMPTS_MAX 3u
#define KEY_CHECK_EVERY_MS 1000u

struct job {
    struct options_backup options;
    struct key_file key;
    uint64_t key_checked_ms;
    bool is_key_missing;
    bool is_key_replaced;
    struct backup_manifest base;
    struct temporary versions; /* of the base */
    struct link link;
    struct output *output;
    /* The rest is for --follow. */
    struct error trouble; /* that was shown last, unless all is well again */
    bool has_written;
    bool knows_disks;
    bool is_directory_unfit;
};

/* The whole base is checked, because a backup that builds on a damaged one is worthless. */
static enum status read_base(struct job *j, struct error *error)
{
    struct input *input = NULL;
    struct backup_reader *reader = NULL;
    struct input_progress progress = {0};
    if (output_replaces(j->output, j->options.since)) {
        return error_set(error, STATUS_INVALID, "a backup cannot replace the file of --since");
    }
    enum status s = input_open(j->options.since, INPUT_ONCE, &input, error);
    s = s == STATUS_OK ? backup_reader_open(input_source(input), j->key.secret, &reader, error) : s;
    s = s == STATUS_OK ? temporary_open(&j->versions, error) : s;
    if (s == STATUS_OK) {
        input_watch(input, &progress);
        j->base = *backup_reader_manifest(reader);
        s = backup_versions_list(reader, &j->versions.sink, error);
    }
    backup_reader_close(reader);
    input_close(input);
    return s;
}

/*
 * Names that are used in turn would cut the chain. A manifest names only its own base, so any
 * earlier backup that lies deeper than that may be needed. Counters tell which is earlier, as
 * time may have been set back.
 */
static bool may_be_needed(const struct job *j, const char *path)
{
    struct input *input = NULL;
    struct backup_reader *reader = NULL;
    bool is_needed = false;
    if (!output_is_direct(j->output) && input_open(path, INPUT_ONCE, &input, NULL) == STATUS_OK &&
        backup_reader_open(input_source(input), j->key.secret, &reader, NULL) == STATUS_OK) {
        const struct backup_manifest *m = backup_reader_manifest(reader);
        is_needed = memcmp(m->id, j->base.base, BACKUP_ID_BYTES) == 0 ||
                    (memcmp(m->cluster, j->base.cluster, BACKUP_ID_BYTES) == 0 &&
                     m->depth + 1 < j->base.depth &&
                     m->ranges[0].operations <= j->base.ranges[0].operations);
    }
    backup_reader_close(reader);
    input_close(input);
    return is_needed;
}

/* Standard output may be the backup itself. */
static void report(const struct job *j, const struct backup_writer *writer)
{
    const struct backup_manifest *m = backup_writer_manifest(writer);
    const char *kind = m->is_partial ? "partial" : "full";
    (void)fprintf(stderr,
                  "%s: %s backup of %s, %s%s\n",
                  j->options.files.path[0],
                  j->options.since != NULL ? "incremental" : kind,
                  backup_counts_text(backup_writer_counts(writer)).text,
                  progress_size(output_size(j->output)).text,
                  j->key.secret.size > 0 ? ", encrypted" : "");
    verify_print_gaps(stderr, m);
}

static void warn_if_plain(const struct job *j, struct node_disks disks)
{
    if (disks.is_encrypted && j->key.secret.size == 0) {
        usage_warn("the cluster's disks are encrypted, but without --key-file its backups are "
                   "plain, and not encrypted");
    }
}

/* Fails if the key's file has another key by now. It may be away while it is deployed anew. */
static enum status check_key(struct job *j, struct error *error)
{
    struct options_data_key from = {.file = j->options.key_file};
    struct error why;
    enum status s =
        j->key.is_stored ? key_file_compare(j->key.secret, "key", &from, &why) : STATUS_OK;
    j->key_checked_ms = ask_now_ms();
    if (s == STATUS_CORRUPT) {
        j->is_key_replaced = true;
        return error_set(error,
                         STATUS_INVALID,
                         "--key-file %s has another key than at the start, which does not open "
                         "what was written; %s",
                         from.file,
                         j->options.follows ? "put the old key back, or begin a new directory"
                                            : "take the backup again");
    }
    if (s != STATUS_OK && !j->is_key_missing) {
        progress_end();
        usage_warn("%s; only the key that it had opens the backups", why.text);
    }
    j->is_key_missing = s != STATUS_OK;
    return STATUS_OK;
}

static enum status attempt(struct job *j, struct error *error)
{
    struct backup_take_options take = {.base = j->options.since != NULL ? &j->base : NULL,
                                       .versions = &j->versions.source,
                                       .may_be_partial = j->options.may_be_partial};
    entropy_draw(NULL, take.id, sizeof take.id);
    struct backup_writer *writer = output_create_writer(j->output, j->key.secret);
    enum status s = backup_take(&j->link.port, writer, &take);
    s = s == STATUS_OK ? check_key(j, error) : s;
    s = s == STATUS_OK ? output_commit(j->output, error) : s;
    progress_end();
    if (s == STATUS_OK) {
        report(j, writer);
    }
    /* The age of the last backup must go on rising while some slots have none. */
    if (s == STATUS_OK && !backup_writer_manifest(writer)->is_partial &&
        backup_take_done(&j->link.port, &take) != STATUS_OK) {
        (void)fprintf(stderr,
                      "the backup is good, but the cluster's metrics may not show it: %s\n",
                      j->link.port.error.text);
    }
    backup_writer_destroy(writer);
    return s;
}

static enum status run(struct job *j, struct error *error)
{
    const char *path = j->options.files.path[0];
    j->versions.fd = -1;
    enum status s = output_open(path, &j->output, error);
    if (s == STATUS_OK && output_replaces(j->output, j->options.key_file)) {
        s = error_set(error, STATUS_EXISTS, "%s is the key; name another file", path);
    }
    if (s == STATUS_OK && j->options.may_be_partial && !output_is_direct(j->output) &&
        output_replaces(j->output, path)) {
        s = error_set(error,
                      STATUS_EXISTS,
                      "%s exists, and may have what a partial backup lacks; name another file",
                      path);
    }
    s = s == STATUS_OK && j->options.since != NULL ? read_base(j, error) : s;
    if (s == STATUS_OK && j->base.depth > 0 && may_be_needed(j, path)) {
        s = error_set(
            error,
            STATUS_EXISTS,
            "the file of --since may build on %s; name another file, or take a full backup",
            path);
    }
    for (unsigned count = 1; s == STATUS_OK; count++) {
        s = attempt(j, error);
        if (s != STATUS_NOT_FOUND || count == ATTEMPTS_MAX || output_is_direct(j->output)) {
            break;
        }
        (void)fprintf(stderr, "dougong: %s; starting over\n", error->text);
        output_close(j->output);
        j->output = NULL;
        s = output_open(path, &j->output, error);
    }
    temporary_close(&j->versions);
    output_close(j->output);
    progress_end();
    if (s == STATUS_OK && j->key.secret.size == 0) {
        warn_if_plain(j, node_disks_ask(j->link.asker, NULL));
    }
    return s;
}

/* ---- following ------------------------------------------------------------------------------- */

static volatile sig_atomic_t is_stop_wanted;

/* Deltas are too many for a line each. One is shown only as the sign that they work again. */
static void on_written(void *owner, const struct backup_writer *writer)
{
    struct job *j = owner;
    const struct backup_manifest *m = backup_writer_manifest(writer);
    if (!m->is_delta || !j->has_written || j->trouble.code != STATUS_OK || is_stop_wanted != 0) {
        progress_end();
        (void)fprintf(stderr,
                      "%s: %s of %s%s\n",
                      backup_file_name(backup_file_of(m)).text,
                      m->is_delta ? "delta" : "full backup",
                      backup_counts_text(backup_writer_counts(writer)).text,
                      j->key.secret.size > 0 ? ", encrypted" : "");
    }
    j->has_written = true;
    j->trouble = (struct error){0};
}

static void on_warning(void *owner, const char *text)
{
    struct job *j = owner;
    if (strcmp(j->trouble.text, text) != 0) {
        progress_end();
        (void)fprintf(stderr, "dougong: %s\n", text);
        (void)error_set(&j->trouble, STATUS_BUSY, "%s", text);
    }
}

/* A wrapper such as timeout may pass one SIGTERM on twice, so only Ctrl-C gives the delta up. */
static void on_stop(int number)
{
    static const char text[] = "dougong: writing a last delta; Ctrl-C gives that up\n";
    if (number == SIGINT && is_stop_wanted != 0) {
        _Exit(EXIT_FAILURE);
    }
    is_stop_wanted = 1;
    if (number == SIGINT) {
        int cause = errno; /* NOLINT(bugprone-signal-handler,cert-sig30-c): POSIX allows this. */
        ssize_t written = write(STDERR_FILENO, text, sizeof text - 1);
        (void)written;
        errno = cause;
    }
}

static bool is_stopping(void *owner)
{
    (void)owner;
    return is_stop_wanted != 0;
}

static volatile sig_atomic_t is_full_wanted;

static void on_full_wanted(int number)
{
    (void)number;
    is_full_wanted = 1;
}

static bool wants_full(void *owner)
{
    (void)owner;
    if (is_full_wanted == 0) {
        return false;
    }
    is_full_wanted = 0;
    return true;
}

static enum status step(struct job *j, struct backup_follower *f, struct backup_directory *d)
{
    if (!j->knows_disks) {
        struct node_disks disks = node_disks_ask(j->link.asker, d);
        j->knows_disks = disks.is_known;
        warn_if_plain(j, disks);
        directory_keep_free(d, j->options.has_keep_free ? j->options.keep_free : disks.free_bytes);
    }
    bool is_key_due = ask_now_ms() >= j->key_checked_ms + KEY_CHECK_EVERY_MS;
    enum status s = is_key_due ? check_key(j, &j->link.port.error) : STATUS_OK;
    return s == STATUS_OK ? backup_follower_step(f) : s;
}

/* A new process reads the password again, makes its directory anew, and may be of a newer build. */
static bool is_final(const struct job *j, enum status s)
{
    return j->is_key_replaced || s == STATUS_UNSUPPORTED ||
           (s == STATUS_MALFORMED && !j->has_written) ||
           (s == STATUS_INVALID && (!j->has_written || j->link.is_refused));
}

static enum status follow(struct job *j, struct error *error)
{
    struct backup_follow_options options = {.secret = j->key.secret,
                                            .every_ms = j->options.every_ms,
                                            .full_every_ms = j->options.full_every_ms,
                                            .keep_ms = j->options.keep_ms,
                                            .owner = j,
                                            .random = entropy_draw,
                                            .written = on_written,
                                            .warn = on_warning,
                                            .wants_full = wants_full,
                                            .is_stopping = is_stopping,
                                            .block_bytes = OUTPUT_BLOCK_BYTES};
    ensure(signal(SIGUSR1, on_full_wanted) != SIG_ERR);
    ensure(signal(SIGTERM, on_stop) != SIG_ERR && signal(SIGINT, on_stop) != SIG_ERR);
    enum status s =
        directory_open(j->options.files.path[0], DIRECTORY_WRITE, &options.directory, error);
    if (s != STATUS_OK) {
        j->is_directory_unfit = s == STATUS_UNSUPPORTED;
        return s;
    }
    struct backup_follower *f = backup_follower_create(&j->link.port, &options);
    while (!is_final(j, s = step(j, f, options.directory)) && !is_stopping(j)) {
        if (s != STATUS_OK) {
            error_join(error,
                       s,
                       s == STATUS_NO_SPACE ? "make room, or give a shorter --keep"
                                            : "trying again");
            on_warning(j, error->text);
        }
    }
    if (!is_final(j, s) && (s = backup_follower_finish(f)) != STATUS_OK) {
        (void)error_wrap(error,
                         s,
                         "there is no last delta, so the latest writes may be in no file");
    }
    s = s == STATUS_OK ? check_key(j, error) : s;
    backup_follower_destroy(f);
    directory_close(options.directory);
    return s;
}

int backup_run(struct command_line *line)
{
    static struct job j;
    struct asker a = {0};
    if (options_parse_backup(line, &j.options) != STATUS_OK ||
        key_file_read(&j.key, j.options.key_file, &line->error) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    if (j.options.verifies) {
        return verify_run(j.options.files.path, j.options.files.count, j.key.secret);
    }
    if (asker_init(&a, &j.options.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    if (j.key.secret.size > 0 && !j.key.is_stored) {
        usage_warn("--key-file %s is no file that stays, so there is no proof that its key can be "
                   "had again; try `dougong backup --verify`",
                   j.options.key_file);
    }
    link_init(&j.link, &a, "backing up");
    struct error *error = &j.link.port.error;
    enum status s = j.options.follows ? follow(&j, error) : run(&j, error);
    /* The unit is not started again after a refusal, and each start might leave a file behind. */
    int exit_status = j.is_directory_unfit ? usage_refuse(error) : usage_exit_status(s, error);
    link_deinit(&j.link);
    asker_deinit(&a);
    return exit_status;
}
