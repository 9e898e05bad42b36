/* `dougong import` fills a cluster from dumps, a running Redis or a ZooKeeper. */
#include <sys/random.h>

#include "base/assert.h"
#include "base/config/options_backup.h"
#include "program/verbs/files/input.h"
#include "program/verbs/files/mapping.h"
#include "program/verbs/net/ensemble.h"
#include "program/verbs/net/link.h"
#include "program/verbs/net/replication.h"
#include "program/verbs/progress.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

static void show_progress(const char *label, struct bytes dump, uint64_t offset)
{
    mapping_release(dump);
    progress_show(label, offset, dump.size);
}

static enum status from_files(const struct import_options *import,
                              const struct options_paths *files)
{
    struct import_dump dumps[OPTIONS_PATHS_MAX] = {{0}};
    enum status s = STATUS_OK;
    for (uint32_t i = 0; i < files->count && s == STATUS_OK; i++) {
        struct input *in = NULL;
        s = input_open(files->path[i], INPUT_AGAIN, &in, &import->link->error);
        if (s == STATUS_OK) {
            dumps[i].name = input_source(in)->name;
            s = input_map(in, &dumps[i].bytes, &import->link->error);
        }
        input_close(in);
    }
    s = s == STATUS_OK ? import_dumps(import, dumps, files->count) : s;
    for (uint32_t i = 0; i < files->count; i++) {
        mapping_close(&dumps[i].bytes);
    }
    return s;
}

static int run(const struct options_import *o, struct asker *cluster, struct asker *origin)
{
    struct link link;
    struct replication_source source;
    struct import_options import = {.link = &link.port,
                                    .note = progress_note,
                                    .progress = show_progress,
                                    .skips = o->skips,
                                    .uses_sasl = o->uses_sasl,
                                    .accepts_loss = o->accepts_loss,
                                    .replaces = o->replaces,
                                    .flushes = o->flushes};
    int failed = getentropy(&import.run, sizeof import.run);
    ensure(failed == 0);
    link_init(&link, cluster, "importing");
    replication_source_init(&source, origin);
    enum status s = o->zookeeper != NULL ? ensemble_import(&import, origin, o->top)
                    : o->follow != NULL  ? import_follow(&import, &source.port, o->switches)
                                         : from_files(&import, &o->files);
    progress_end();
    link_deinit(&link);
    return usage_exit_status(s, &link.port.error);
}

int import_run(struct command_line *line)
{
    struct options_import o;
    struct asker cluster = {0};
    struct asker origin = {0};
    int exit_status = 0;
    if (options_parse_import(line, &o) != STATUS_OK ||
        (o.top != NULL &&
         import_znodes_check_top(bytes_of_text(o.top), &line->error) != STATUS_OK)) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    if (asker_init(&cluster, &o.access, line) != STATUS_OK) {
        exit_status = usage_refuse(&line->error);
    } else if (o.files.count == 0 &&
               asker_init_with(&origin, &o.source, OPTIONS_SOURCE_AUTH_VARIABLE, &line->error) !=
                   STATUS_OK) {
        (void)options_blame_source(o.follow != NULL ? "--follow" : "--zookeeper",
                                   STATUS_INVALID,
                                   &line->error);
        exit_status = usage_refuse(&line->error);
    } else {
        exit_status = run(&o, &cluster, &origin);
    }
    asker_deinit(&cluster);
    asker_deinit(&origin);
    return exit_status;
}
