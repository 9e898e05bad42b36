/* This file finds a moment at which all groups can be frozen, and describes it in the manifest. */
#include <inttypes.h>
#include <stdlib.h>

#include "base/crc.h"
#include "base/level.h"
#include "model/format/txn_message.h"
#include "program/backup/catalog.h"
#include "program/backup/settings.h"
#include "program/backup/take_internal.h"

/* After a cut that has given way, writers are left alone for so many times what it may cost them.
 */
#define REST_FACTOR 10u
/* An error shows so much of the list of lost groups. */
#define LOST_SHOWN_BYTES 80u

enum status take_begin(struct take *t)
{
    const struct backup_manifest *base = t->options.base;
    struct client_reply reply;
    enum status s = client_call(t->link, &reply, NULL, "BACKUP BEGIN %" PRIu64, t->id);
    if (s != STATUS_OK) {
        return s;
    }
    struct resp_value v = reply.value;
    if (v.text.size != BACKUP_ID_BYTES) {
        return client_refuse_reply(t->link);
    }
    if (base != NULL && memcmp(base->cluster, v.text.data, BACKUP_ID_BYTES) != 0) {
        return error_set(&t->link->error,
                         STATUS_INVALID,
                         "the file of --since is from another cluster; take a full backup");
    }
    bytes_copy(t->manifest.cluster, v.text);
    return STATUS_OK;
}

static enum status refuse_lost(struct take *t, bool is_any_left)
{
    struct bytes shown = buf_bytes(&t->lost);
    while (shown.size > LOST_SHOWN_BYTES ||
           (shown.size < t->lost.size && shown.data[shown.size - 1] != ',')) {
        shown.size--;
    }
    bool is_one = memchr(shown.data, ',', shown.size) == NULL;
    return error_set(&t->link->error,
                     STATUS_BUSY,
                     "%s %.*s%s %s no majority, or too much load to answer; %s",
                     is_one ? "group" : "the groups",
                     (int)shown.size,
                     (const char *)shown.data,
                     shown.size < t->lost.size ? "..." : "",
                     is_one ? "has" : "have",
                     is_any_left
                         ? "`dougong backup FILE --partial` saves the others"
                         : "no group of data is left for --partial, so see `dougong doctor`");
}

/* A group that works through a backlog is not lost, so the patience does not run (BACKUP-15). */
static bool is_overloaded(struct take *t, struct bytes rest)
{
    struct resp_value steps;
    int64_t before = t->backlog_steps;
    t->backlog_steps = resp_value_read(&rest, &steps) == STATUS_OK ? steps.integer : 0;
    return t->backlog_steps != 0 && t->backlog_steps != before;
}

/*
 * Groups count as lost if they fail two probes in a row. The second goes through another node if
 * there is one, because the first may be the one that is cut off.
 */
static enum status probe(struct take *t)
{
    struct client_reply reply;
    struct resp_value count;
    struct resp_value list;
    enum status s = client_call(t->link, &reply, NULL, "BACKUP PROBE %" PRIu64, t->id);
    t->manifest.is_partial = false;
    t->manifest.has_catalog = true;
    if (s != STATUS_OK) {
        return client_last_error(t->link, s) == CLIENT_SYNTAX ? STATUS_OK : s; /* an older build */
    }
    if (resp_value_read(&reply.rest, &count) != STATUS_OK ||
        resp_value_read(&reply.rest, &list) != STATUS_OK) {
        return client_refuse_reply(t->link);
    }
    struct lost_groups lost = lost_groups_of(list.text);
    struct lost_groups before = lost_groups_of(buf_bytes(&t->lost));
    bool is_confirmed = true;
    for (size_t i = 0; i < sizeof lost.bits; i++) {
        is_confirmed = is_confirmed && (lost.bits[i] & ~before.bits[i]) == 0;
    }
    buf_clear(&t->lost, SIZE_MAX);
    buf_append_bytes(&t->lost, list.text);
    if (lost.count == 0) {
        return STATUS_OK;
    }
    if (is_overloaded(t, reply.rest)) {
        reached("backup: it waits for a group with a backlog");
        t->retry.end_ms = 0;
        buf_clear(&t->lost, SIZE_MAX);
        return error_set(&t->link->error, STATUS_BUSY, "a group has too much load to answer");
    }
    t->manifest.is_partial = true;
    t->manifest.has_catalog = !lost_groups_has(&lost, 0);
    bool is_any_left = lost.count < count.integer + (t->manifest.has_catalog ? 0 : 1);
    if (is_confirmed && is_any_left && t->options.may_be_partial) {
        return STATUS_OK;
    }
    /* A whole backup waits for the groups as long as for any other trouble. */
    t->retry.is_hopeless = is_confirmed && t->options.may_be_partial;
    return refuse_lost(t, is_any_left);
}

static int compare_slots(const void *left, const void *right)
{
    const struct cut_summary *a = left;
    const struct cut_summary *b = right;
    return a->slots.first - b->slots.first;
}

/* A cluster of one group answers without an array. The writer checks that no slot is missing. */
static enum status freeze(struct take *t)
{
    struct client_reply reply;
    uint64_t start_ms = t->link->now_ms(t->link);
    struct bytes lost = buf_bytes(&t->lost);
    enum status s = t->manifest.is_partial
                        ? client_call(t->link, &reply, &lost, "PARTIALCUT %" PRIu64, t->id)
                        : client_call(t->link, &reply, NULL, "CUT %" PRIu64, t->id);
    t->manifest.doubts.count = t->manifest.doubts.size = 0;
    if (s == STATUS_BUSY) {
        uint64_t took_ms = t->link->now_ms(t->link) - start_ms;
        uint64_t held_ms = MIN(took_ms, TXN_CUT_HOLD_MS);
        /* The id parts two backups that have stood in each other's way. */
        t->link->sleep(t->link,
                       REST_FACTOR * held_ms + t->id % (took_ms + 1) % t->retry.pause_ms_max);
    }
    if (s != STATUS_OK) {
        return s;
    }
    struct resp_value v = reply.value;
    bool is_array = v.type == RESP_TYPE_ARRAY;
    int64_t count = is_array ? v.count : 1;
    bool is_good = count > 0 && count <= LIMIT_GROUPS;
    for (int64_t i = 0; is_good && i < count; i++) {
        is_good = !is_array || resp_value_read(&reply.rest, &v) == STATUS_OK;
        struct decoder d = decoder_of(v.text);
        if (t->manifest.is_partial) {
            doubts_decode(&d, &t->manifest.doubts);
        }
        t->groups[i] = cut_summary_decode(&d);
        is_good = is_good && decoder_is_done(&d);
    }
    if (!is_good) {
        return client_refuse_reply(t->link);
    }
    t->manifest.range_count = (uint32_t)count;
    qsort(t->groups, (size_t)count, sizeof t->groups[0], compare_slots);
    return STATUS_OK;
}

static bool has_ancestry(const struct take *t)
{
    bool has_level = false;
    for (uint32_t i = 0; i < t->manifest.range_count; i++) {
        has_level = has_level || t->groups[i].level >= LEVEL_SWITCHOVER;
    }
    return has_level && !t->manifest.is_partial;
}

static enum status read_ancestry(struct take *t)
{
    struct client_reply reply;
    enum status s = client_call(t->link, &reply, NULL, "CATALOG ANCESTRY");
    if (s != STATUS_OK) {
        return s;
    }
    struct decoder d = decoder_of(reply.value.text);
    ancestry_decode(&d, &t->manifest.ancestry);
    t->manifest.every_ms = (uint32_t)t->every_ms;
    return decoder_is_done(&d) ? STATUS_OK : client_refuse_reply(t->link);
}

/*
 * Users may change without a pause, as where each job gets one, and so may functions and indexes.
 * After half of the patience, the backup has those from just behind its cut, which miss no change
 * that was answered before it.
 */
static enum status read_after_cut(struct take *t, struct backup_catalog *inout_catalog)
{
    struct backup_catalog before = *inout_catalog;
    uint64_t now_ms = t->link->now_ms(t->link);
    if (t->later_catalog_ms != 0 && now_ms >= t->later_catalog_ms) {
        reached("backup: the catalog is that from behind the cut");
        buf_clear(&t->catalog, SIZE_MAX);
        return backup_catalog_read(t->link, inout_catalog, &t->catalog);
    }
    enum status s = backup_catalog_read(t->link, inout_catalog, NULL);
    if (s != STATUS_OK || backup_catalog_is_same(before, *inout_catalog)) {
        return s;
    }
    if (t->later_catalog_ms == 0) {
        t->later_catalog_ms = now_ms + t->retry.patience_ms / 2;
    }
    return error_set(&t->link->error, STATUS_BUSY, "users or functions change all the time");
}

/* The metadata group takes no part in transactions, so it is read before and after (BACKUP-4). */
static enum status cut(void *context)
{
    struct take *t = context;
    struct backup_catalog catalog = {0};
    buf_clear(&t->catalog, SIZE_MAX);
    /* On spent disks, a new leader answers a probe only once BEGIN has let it log (BACKUP-10). */
    enum status s = take_begin(t);
    s = s == STATUS_OK ? probe(t) : s;
    if (s == STATUS_OK && !t->manifest.has_catalog) {
        return freeze(t);
    }
    s = s == STATUS_OK ? backup_catalog_read(t->link, &catalog, &t->catalog) : s;
    s = s == STATUS_OK ? freeze(t) : s;
    s = s == STATUS_OK ? backup_settings_read(t->link, &t->manifest) : s;
    s = s == STATUS_OK ? read_after_cut(t, &catalog) : s;
    if (s != STATUS_OK || !has_ancestry(t)) {
        return s;
    }
    /* A standby may be between two cuts, and have a change that was taken back (SWITCH-4). */
    t->catalog_versions = catalog.users_version + catalog.libraries_version;
    return read_ancestry(t);
}

/* The scripts may be many, so their version stands for them. It is read before they are. */
static enum status sum_catalog(void *context)
{
    struct take *t = context;
    struct client_reply reply;
    enum status s = client_call(t->link, &reply, NULL, "CATALOG SCRIPTS VERSION");
    if (s == STATUS_OK) {
        t->manifest.catalog_crc = (uint64_t)reply.value.integer + t->catalog_versions;
    }
    if (s == STATUS_OK && t->catalog.size > 0) {
        t->manifest.catalog_crc ^= crc64_jones(0, t->catalog.data, t->catalog.size);
    }
    return s;
}

static void fill_manifest(struct take *t)
{
    struct backup_manifest *m = &t->manifest;
    memcpy(m->id, t->options.id, BACKUP_ID_BYTES);
    if (t->options.base != NULL) {
        memcpy(m->base, t->options.base->id, BACKUP_ID_BYTES);
        m->depth = (uint8_t)(t->options.base->depth + 1);
    }
    for (uint32_t i = 0; i < m->range_count; i++) {
        const struct cut_summary *g = &t->groups[i];
        m->ranges[i] =
            (struct backup_range){g->operations, g->time_ms, g->slots, g->name.group, g->history};
        m->time_ms = MAX(m->time_ms, g->time_ms);
        m->level = (uint8_t)MAX(m->level, g->level);
        m->bytes += g->bytes;
        for (unsigned database = 0; database < DATABASES_STORED; database++) {
            m->keys[database] += g->keys[database];
            t->keys_total += g->keys[database];
        }
    }
}

enum status take_cut(struct take *t)
{
    t->later_catalog_ms = 0;
    enum status s = client_persist(&t->retry, cut, t);
    s = s == STATUS_OK && t->every_ms > 0 ? client_persist(&t->retry, sum_catalog, t) : s;
    if (s == STATUS_OK) {
        fill_manifest(t);
    }
    return s;
}
