#include "program/backup/take.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/crc.h"
#include "base/level.h"
#include "base/mem.h"
#include "model/format/loading.h"
#include "model/format/txn_message.h"
#include "program/backup/catalog.h"
#include "program/backup/settings.h"
#include "program/backup/take_internal.h"

/* The pauses between attempts at a step grow. */
#define PAUSE_MS_MIN 10u
#define PAUSE_MS_MAX 1000u
/* The file is complete when its success is told, so that is not worth a long wait. */
#define DONE_PATIENCE_MS 2000u
/*
 * So many chunks are asked for in advance, which is more than a connection carries in a round trip.
 * It costs no memory: the node answers only as fast as TCP takes the replies.
 */
#define PULLS_AHEAD 128u
/* The loops of a replica and of the gateway each copy a chunk in one turn, while clients wait. */
#define CHUNK_BYTES (256u * KIB)

/* Another node may have kept the frozen group that this one has not found. */
static struct client_retry retry_of(struct client_link *link, uint64_t patience_ms)
{
    return (struct client_retry){.link = link,
                                 .transient = {STATUS_BUSY, STATUS_NOT_FOUND},
                                 .patience_ms =
                                     patience_ms > 0 ? patience_ms : BACKUP_TAKE_PATIENCE_MS,
                                 .pause_ms = PAUSE_MS_MIN,
                                 .pause_ms_max = PAUSE_MS_MAX};
}

/* ---- records --------------------------------------------------------------------------------- */

static enum status write_records(struct take *t)
{
    enum status s = backup_writer_add(t->writer, buf_bytes(&t->records), &t->link->error);
    if (s == STATUS_UNSUPPORTED && t->manifest.level <= LEVEL_NEWEST) {
        s = error_set(&t->link->error, STATUS_CORRUPT, "a node sends records that are damaged");
    }
    if (s == STATUS_OK && t->options.base != NULL) {
        s = backup_versions_check(&t->versions, buf_bytes(&t->records), &t->link->error);
    }
    buf_clear(&t->records, CUT_PIECE_CHUNKS * CUT_CHUNK_BYTES_MAX);
    /* Unchanged keys bring hardly any bytes, so an incremental backup goes by its keys. */
    uint64_t done = t->options.base == NULL || t->keys_total == 0
                        ? backup_writer_counts(t->writer)->bytes
                        : t->manifest.bytes / t->keys_total * t->keys_done;
    if (!backup_writer_manifest(t->writer)->is_delta) {
        t->link->progress(t->link, done, MAX(done, t->manifest.bytes));
    }
    return s;
}

static enum status pull_scripts(void *context)
{
    struct take *t = context;
    return backup_catalog_scripts(t->link, &t->script_cursor, &t->records);
}

static enum status copy_catalog(struct take *t)
{
    enum status s;
    buf_append_bytes(&t->records, buf_bytes(&t->catalog));
    do {
        s = client_persist(&t->retry, pull_scripts, t);
        s = s == STATUS_OK ? write_records(t) : s;
    } while (s == STATUS_OK && t->script_cursor != 0);
    return s;
}

enum status take_begin_file(struct take *t,
                            struct backup_writer *writer,
                            const struct backup_manifest *manifest)
{
    t->writer = writer;
    enum status s = backup_writer_begin(writer, manifest, &t->link->error);
    return s == STATUS_OK && manifest->has_catalog ? copy_catalog(t) : s;
}

/* Groups only split, and a child counts on from its parent (BACKUP-5). */
static uint64_t unchanged_up_to(const struct backup_manifest *base, struct slot_range slots)
{
    for (uint32_t i = 0; base != NULL && i < base->range_count; i++) {
        const struct backup_range *range = &base->ranges[i];
        if (range->slots.first <= slots.first && slots.end <= range->slots.end) {
            return range->operations;
        }
    }
    return 0;
}

static uint32_t section_count(const struct take *t)
{
    return (uint32_t)(t->sections.size / sizeof(struct take_section));
}

static const struct take_section *section_at(const struct take *t, uint32_t index)
{
    const struct take_section *sections = (const void *)t->sections.data;
    ensure(index < section_count(t));
    return &sections[index];
}

static bool pulls_singly(const struct take *t)
{
    return t->options.pulls_ahead == 1 || t->manifest.level < LEVEL_LINKS;
}

/* A chunk that is pulled singly costs several round trips, so it is as large as possible. */
static uint32_t chunk_bytes(const struct take *t)
{
    if (t->options.chunk_bytes > 0) {
        return t->options.chunk_bytes;
    }
    return pulls_singly(t) ? CUT_CHUNK_BYTES_MAX : CHUNK_BYTES;
}

static struct cut_request request_of(const struct take *t, uint32_t index)
{
    const struct take_section *section = section_at(t, index);
    const struct cut_summary *group = &t->groups[section->group];
    struct bytes selection = {0};
    if (section->subject != CUT_DATABASE) {
        selection = bytes_of(t->selections.data + section->selection_at, section->selection_size);
    }
    return (struct cut_request){
        .name = group->name,
        .unchanged = unchanged_up_to(t->options.base, group->slots),
        .bytes = chunk_bytes(t),
        .database = section->database,
        .subject = section->subject,
        .selection = selection,
    };
}

static void move_to(struct take *t, struct cut_position at)
{
    t->request = request_of(t, t->section);
    t->request.at = at;
    buf_clear(&t->encoded, SIZE_MAX);
    cut_request_append(&t->encoded, &t->request);
}

static enum status send_pull(struct take *t, struct bytes request)
{
    struct bytes args[] = {bytes_of_text("DOUGONG"), bytes_of_text("PULL"), request};
    t->owed++;
    return t->link->send(t->link, args, COUNT_OF(args));
}

/* Takes the replies to pulls behind the end of a download, which are null. */
static enum status drain(struct take *t)
{
    struct bytes reply;
    enum status s = STATUS_OK;
    for (; t->owed > 0 && s == STATUS_OK; t->owed--) {
        s = t->link->receive(t->link, &reply);
    }
    return s;
}

/* Frees the connection for other commands. */
static void end_download(struct take *t)
{
    t->retry.is_connected = t->retry.is_connected && drain(t) == STATUS_OK;
    t->owed = 0;
    t->download_end = 0;
}

void take_plan_anew(struct take *t)
{
    end_download(t);
    buf_clear(&t->sections, 0);
    buf_clear(&t->selections, 0);
    buf_clear(&t->records, SIZE_MAX);
    t->section = 0;
    t->is_in_section = false;
}

void take_plan(struct take *t, struct take_section section)
{
    if (section.subject != CUT_DATABASE) {
        section.selection_size = t->selections.size - section.selection_at;
    }
    buf_append(&t->sections, &section, sizeof section);
}

void take_plan_database(struct take *t, uint8_t database)
{
    for (uint32_t i = 0; i < t->manifest.range_count; i++) {
        uint64_t keys = t->groups[i].keys[database];
        if (keys > 0) {
            take_plan(t, (struct take_section){CUT_DATABASE, i, keys, .database = database});
        }
    }
}

void take_plan_all(struct take *t)
{
    take_plan_anew(t);
    for (uint8_t database = 0; database < DATABASES_STORED; database++) {
        take_plan_database(t, database);
    }
}

bool take_has_section(const struct take *t)
{
    return t->section < section_count(t);
}

static bool is_pause_due(const struct take *t)
{
    return (t->pause_ms > 0 && t->link->now_ms(t->link) >= t->pause_ms) ||
           (t->must_pause != NULL && t->must_pause(t->owner));
}

/* Lists the rest of the current section, and as many of the next as a download may have. */
static void plan_download(struct take *t, struct buf *sections)
{
    struct buf request = buf_empty(BUF_UNBOUNDED);
    uint32_t next = t->section + 1;
    buf_append_sized(sections, buf_bytes(&t->encoded));
    for (; next - t->section < CUT_SECTIONS_MAX && next < section_count(t); next++) {
        struct cut_request r = request_of(t, next);
        buf_clear(&request, SIZE_MAX);
        cut_request_append(&request, &r);
        if (sections->size + sizeof(uint32_t) + request.size > (size_t)CUT_DOWNLOAD_BYTES_MAX) {
            break;
        }
        buf_append_sized(sections, buf_bytes(&request));
    }
    buf_deinit(&request);
    t->download_end = next;
    t->next_pull = (struct cut_pull){t->id, t->next_pull.download + 1, 0, buf_bytes(sections)};
}

/* Asks for the chunk at the current position unless that is done, and for those behind it. */
static enum status ask(struct take *t)
{
    if (pulls_singly(t)) {
        return t->owed == 0 ? send_pull(t, buf_bytes(&t->encoded)) : STATUS_OK;
    }
    struct buf sections = buf_empty(BUF_UNBOUNDED);
    struct buf request = buf_empty(BUF_UNBOUNDED);
    enum status s = STATUS_OK;
    if (t->section >= t->download_end) {
        s = drain(t);
        plan_download(t, &sections);
    }
    while (s == STATUS_OK && t->owed < (is_pause_due(t) ? 1 : t->options.pulls_ahead)) {
        buf_clear(&request, SIZE_MAX);
        cut_pull_append(&request, &t->next_pull);
        s = send_pull(t, buf_bytes(&request));
        t->next_pull.number++;
        t->next_pull.sections = (struct bytes){0};
    }
    buf_deinit(&request);
    buf_deinit(&sections);
    return s;
}

/* A new connection owes nothing, and needs a download from the position that the tool has. */
static enum status reconnect(void *context)
{
    struct take *t = context;
    struct client_reply reply;
    t->owed = 0;
    t->download_end = 0;
    enum status s = t->link->connect(t->link);
    if (s != STATUS_OK || t->every_ms == 0) {
        return s;
    }
    s = client_call(t->link, &reply, NULL, "BACKUP FOLLOW %" PRIu64, t->every_ms);
    return client_last_error(t->link, s) == CLIENT_SYNTAX
               ? error_set(&t->link->error, s, "the cluster is too old for --follow; upgrade it")
               : s;
}

static enum status pull(void *context)
{
    struct take *t = context;
    struct client_reply reply;
    enum status s = ask(t);
    if (s == STATUS_OK) {
        t->owed--;
        s = client_receive(t->link, &reply);
    }
    if (s != STATUS_OK) {
        return s;
    }
    if (resp_value_is_null(&reply.value)) {
        return error_set(&t->link->error,
                         STATUS_NOT_FOUND,
                         "no node that answers has kept group %u frozen: they have restarted, or "
                         "their logs say why they gave the backup up",
                         (unsigned)t->request.name.group);
    }
    struct decoder d = decoder_of(reply.value.text);
    t->reply = cut_reply_decode(&d);
    if (d.has_failed || d.rest.size > buf_room(&t->records)) {
        return client_refuse_reply(t->link);
    }
    buf_append_bytes(&t->records, d.rest);
    move_to(t, t->reply.next);
    /* The node reads the next chunk while this one is compressed. */
    t->retry.is_connected = cut_reply_is_last(&t->reply) || is_pause_due(t) || ask(t) == STATUS_OK;
    return STATUS_OK;
}

enum status take_pull(struct take *t)
{
    const struct take_section *section = section_at(t, t->section);
    if (!t->is_in_section) {
        t->is_in_section = true;
        t->keys_before = t->keys_done;
        move_to(t, (struct cut_position){0});
    }
    enum status s = client_persist(&t->retry, pull, t);
    if (s == STATUS_OK && t->reply.next.offset == 0) {
        t->keys_done += t->reply.keys;
    }
    if (s != STATUS_OK || !cut_reply_is_last(&t->reply)) {
        return s;
    }
    t->is_in_section = false;
    t->section++;
    if (t->keys_done - t->keys_before != section->keys) {
        return error_set(&t->link->error,
                         STATUS_CORRUPT,
                         "group %u counts %" PRIu64 " keys in database %u, but has sent %" PRIu64
                         "; the store of one of its nodes is damaged",
                         (unsigned)t->request.name.group,
                         section->keys,
                         (unsigned)t->request.database,
                         t->keys_done - t->keys_before);
    }
    return s;
}

/* ---- the whole ------------------------------------------------------------------------------- */

/* A store that has lost a row would pass its key off as deleted (DELTA-7). */
static enum status check_removals(struct take *t, const struct take_section *section)
{
    if (section->subject != CUT_KEYS ||
        backup_writer_counts(t->writer)->records[BACKUP_DELETED] <= section->removals) {
        return STATUS_OK;
    }
    return error_set(&t->link->error,
                     STATUS_CORRUPT,
                     "group %u lacks a key of database %u that its history has written; the store "
                     "of one of its nodes is damaged",
                     (unsigned)t->groups[section->group].name.group,
                     (unsigned)section->database);
}

/* Before a pause it stops asking and takes what is under way, so that each call makes progress. */
enum status take_copy(struct take *t)
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK && take_has_section(t)) {
        const struct take_section *section = section_at(t, t->section);
        s = take_pull(t);
        s = s == STATUS_OK && t->reply.next.offset == 0 ? write_records(t) : s;
        s = s == STATUS_OK ? check_removals(t, section) : s;
        if (s == STATUS_OK && t->owed == 0 && take_has_section(t) && is_pause_due(t)) {
            end_download(t);
            return STATUS_INCOMPLETE;
        }
    }
    return s == STATUS_OK ? backup_writer_finish(t->writer, &t->link->error) : s;
}

static enum status run(struct take *t, struct backup_writer *writer)
{
    enum status s = client_connect(&t->retry);
    s = s == STATUS_OK ? take_cut(t) : s;
    if (s != STATUS_OK) {
        return s;
    }
    take_plan_all(t);
    s = take_begin_file(t, writer, &t->manifest);
    return s == STATUS_OK ? take_copy(t) : s;
}

/* If this fails, the nodes forget the backup by themselves. */
void take_end(struct take *t, bool is_complete)
{
    struct client_link *l = t->link;
    struct error error = l->error;
    struct client_reply reply;
    /* A new connection is quicker than the rest of a download. */
    t->retry.is_connected = t->retry.is_connected &&
                            (is_complete || t->owed <= 1 ? drain(t) : reconnect(t)) == STATUS_OK &&
                            client_call(l, &reply, NULL, "BACKUP END %" PRIu64, t->id) != STATUS_IO;
    l->error = error;
}

static uint64_t id_of(const struct backup_take_options *options)
{
    return get_u64_le(options->id) >> 1 | 1;
}

struct take *take_create(struct client_link *link, const struct backup_take_options *options)
{
    struct take *t = mem_alloc_zero(sizeof *t);
    t->link = link;
    t->options = *options;
    t->options.pulls_ahead = options->pulls_ahead > 0 ? options->pulls_ahead : PULLS_AHEAD;
    t->retry = retry_of(link, options->patience_ms);
    t->retry.connect = reconnect;
    t->retry.owner = t;
    t->id = id_of(options);
    buf_init(&t->records, BACKUP_RECORD_BYTES_MAX + CUT_CHUNK_BYTES_MAX);
    buf_init(&t->encoded, BUF_UNBOUNDED);
    buf_init(&t->lost, BUF_UNBOUNDED);
    backup_versions_init(&t->versions, options->versions);
    buf_init(&t->catalog, BACKUP_RECORD_BYTES_MAX);
    buf_init(&t->sections, BUF_UNBOUNDED);
    buf_init(&t->selections, BUF_UNBOUNDED);
    return t;
}

void take_destroy(struct take *t)
{
    buf_deinit(&t->catalog);
    buf_deinit(&t->sections);
    buf_deinit(&t->selections);
    backup_versions_deinit(&t->versions);
    buf_deinit(&t->records);
    buf_deinit(&t->encoded);
    buf_deinit(&t->lost);
    mem_free(t);
}

struct note {
    struct client_link *link;
    const char *word;
    uint64_t number;
};

static enum status send_note(void *context)
{
    const struct note *n = context;
    struct client_reply reply;
    return client_call(n->link, &reply, NULL, "BACKUP %s %" PRIu64, n->word, n->number);
}

enum status take_note(struct take *t, const char *word, uint64_t number)
{
    uint64_t patience_ms = t->retry.patience_ms;
    end_download(t);
    t->retry.patience_ms = DONE_PATIENCE_MS;
    enum status s = client_persist(&t->retry, send_note, &(struct note){t->link, word, number});
    t->retry.patience_ms = patience_ms;
    return s;
}

static enum status announce(void *context)
{
    return take_begin(context);
}

enum status take_announce(struct take *t)
{
    return client_persist(&t->retry, announce, t);
}

struct ancestor_note {
    struct client_link *link;
    uint64_t branch;
    uint64_t time_ms;
};

static enum status send_ancestor(void *context)
{
    const struct ancestor_note *n = context;
    struct client_reply reply;
    return client_call(n->link,
                       &reply,
                       NULL,
                       "CATALOG ANCESTRY %" PRIu64 " %" PRIu64,
                       n->branch,
                       n->time_ms);
}

enum status take_note_ancestor(struct take *t, uint64_t branch, uint64_t time_ms)
{
    struct ancestor_note note = {t->link, branch, MIN(time_ms, LOAD_TIME_MS_MAX)};
    end_download(t);
    return client_persist(&t->retry, send_ancestor, &note);
}

enum status backup_take_done(struct client_link *link, const struct backup_take_options *options)
{
    struct take *t = take_create(link, options);
    enum status s = take_note(t, "DONE", t->id);
    take_destroy(t);
    /* Builds before LEVEL_MONITORING keep no such time, so nothing is missing there. */
    return client_last_error(link, s) == CLIENT_SYNTAX ? STATUS_OK : s;
}

enum status backup_take(struct client_link *link,
                        struct backup_writer *writer,
                        const struct backup_take_options *options)
{
    if (options->base != NULL && options->base->is_rescued) {
        return error_set(&link->error,
                         STATUS_INVALID,
                         "the file of --since comes from a rescue; take a full backup");
    }
    if (options->base != NULL && options->base->is_delta) {
        return error_set(&link->error,
                         STATUS_INVALID,
                         "the file of --since is a delta; name a full or an incremental backup");
    }
    if (options->base != NULL && options->base->is_partial) {
        return error_set(&link->error,
                         STATUS_INVALID,
                         "the file of --since is a partial backup; name a whole one");
    }
    if (options->base != NULL && options->base->depth >= BACKUP_DEPTH_MAX) {
        return error_set(&link->error,
                         STATUS_TOO_LARGE,
                         "the file of --since is the last of %u incremental backups in a row; "
                         "name an earlier one, or take a full backup",
                         BACKUP_DEPTH_MAX);
    }
    struct take *t = take_create(link, options);
    enum status s = run(t, writer);
    take_end(t, s == STATUS_OK);
    take_destroy(t);
    return s;
}
