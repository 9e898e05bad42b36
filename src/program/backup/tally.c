#include "program/backup/tally.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/codec.h"
#include "base/crc.h"
#include "model/znode/znode.h"

#define PLACE_BITS 48u

void backup_counts_add(struct backup_counts *c, const struct backup_record *record, size_t bytes)
{
    if (backup_has_key(record->kind)) {
        c->keys[record->key.database]++;
        c->znodes +=
            record->key.database == DATABASE_ZNODES && znode_is_key_of_node(record->key.name);
    } else if (record->kind == BACKUP_USERS || record->kind == BACKUP_LIBRARIES ||
               record->kind == BACKUP_INDEXES) {
        c->catalog_crc ^= crc64_jones(record->kind, record->bytes.data, record->bytes.size);
    }
    c->records[record->kind]++;
    c->bytes += bytes;
}

uint64_t backup_counts_keys(const struct backup_counts *c)
{
    uint64_t sum = 0;
    for (unsigned i = 0; i < LIMIT_DATABASES; i++) {
        sum += c->keys[i];
    }
    return sum;
}

struct backup_counts_text backup_counts_text(const struct backup_counts *c)
{
    struct backup_counts_text t;
    uint64_t keys = backup_counts_keys(c);
    int size = snprintf(t.text, sizeof t.text, "%" PRIu64 " key%s", keys, keys == 1 ? "" : "s");
    if (c->znodes > 0) {
        (void)snprintf(t.text + size,
                       sizeof t.text - (size_t)size,
                       " and %" PRIu64 " znodes",
                       c->znodes);
    }
    return t;
}

void backup_counts_append(struct buf *out, const struct backup_counts *c)
{
    _Static_assert(DATABASES_STORED == 19, "another database needs another format");
    for (unsigned i = 0; i <= DATABASE_MARKS; i++) {
        buf_append_u64(out, c->keys[i]);
    }
    buf_append_u64(out, c->records[BACKUP_PAGE]);
    buf_append_u64(out, c->bytes);
    if (c->keys[DATABASE_ZNODES] > 0) {
        buf_append_u64(out, c->keys[DATABASE_ZNODES]);
    }
}

/* These return NULL, or what is wrong with the record. */

static const char *admit_key(struct backup_tally *t,
                             const struct backup_manifest *m,
                             const struct backup_record *r)
{
    uint64_t place = place_of_key(r->key.name);
    uint64_t position = (uint64_t)r->key.database << PLACE_BITS | place;
    bool follows = !t->has_key || position > t->position ||
                   (position == t->position &&
                    bytes_compare(r->key.name, bytes_of(t->name, t->name_size)) > 0);
    if (!follows) {
        return "has a key that is out of order";
    }
    const struct backup_range *range = backup_manifest_range(m, place_slot(place));
    if (range == NULL) {
        return "has a key outside of the backup's slots";
    }
    if (r->object.version > range->operations) {
        return "has a version above its group's counter";
    }
    if (r->kind == BACKUP_UNCHANGED && !backup_manifest_is_incremental(m)) {
        return "refers to a base, but there is none";
    }
    if ((r->kind == BACKUP_DELETED || r->kind == BACKUP_PATCH) &&
        (!m->is_delta || (m->flushed & 1u << r->key.database) != 0)) {
        return "changes a key that no base can have";
    }
    t->has_key = true;
    t->position = position;
    t->name_size = bytes_copy(t->name, r->key.name).size;
    t->pages_due = r->kind == BACKUP_PATCH ? r->number : r->object.extent.count;
    t->page_first = 0;
    t->page_end = r->kind == BACKUP_PATCH ? r->object.extent.count : 0;
    return NULL;
}

static const char *admit(struct backup_tally *t,
                         const struct backup_manifest *m,
                         const struct backup_record *r)
{
    if (r->kind == BACKUP_PAGE || r->kind == BACKUP_PATCH_PAGE) {
        if (t->pages_due == 0 || (r->kind == BACKUP_PATCH_PAGE) != (t->page_end > 0)) {
            return "is a page of no object";
        }
        if (t->page_end > 0 && (r->number < t->page_first || r->number >= t->page_end)) {
            return "is a page that is out of order";
        }
        t->page_first = r->number + 1;
        t->pages_due--;
        return NULL;
    }
    if (t->pages_due > 0) {
        return "stands where a page is missing";
    }
    if (backup_has_key(r->kind)) {
        return admit_key(t, m, r);
    }
    bool is_repeated = r->kind != BACKUP_SCRIPT && t->counts.records[r->kind] > 0;
    return t->has_key || !m->has_catalog || is_repeated ? "is a stray part of the catalog" : NULL;
}

enum status backup_tally_take(struct backup_tally *t,
                              const struct backup_manifest *manifest,
                              struct bytes *records,
                              struct backup_record *out_record,
                              struct error *error)
{
    size_t size = records->size;
    ensure(size > 0);
    enum status s = backup_record_take(records, out_record);
    if (s == STATUS_UNSUPPORTED) {
        return error_set(error, s, "a record is of an unknown kind");
    }
    const char *fault = s == STATUS_OK ? admit(t, manifest, out_record) : "is invalid";
    if (fault != NULL) {
        return error_set(error,
                         STATUS_CORRUPT,
                         "the record after %" PRIu64 " keys %s",
                         backup_counts_keys(&t->counts),
                         fault);
    }
    backup_counts_add(&t->counts, out_record, size - records->size);
    return STATUS_OK;
}

enum status backup_tally_end(const struct backup_tally *t, struct error *error)
{
    return t->pages_due == 0 ? STATUS_OK
                             : error_set(error, STATUS_CORRUPT, "the last object lacks a page");
}
