/*
 * A backup is a sequence of records, in its file and on its way from and to the groups
 * (docs/internals/disk-format.md). They name no group, generation, flush epoch or extent, so they
 * fit any cluster. Those of the catalog come first; keys follow in the order of backup_key_compare.
 */
#ifndef FORMAT_BACKUP_RECORD_H
#define FORMAT_BACKUP_RECORD_H

#include "model/data/row.h"

/* A page or a row may hold a field and a value that have come in one command. */
#define BACKUP_RECORD_BYTES_MAX (2u * LIMIT_COMMAND_BYTES)

/* These numbers are stored, so only append to them. */
enum backup_kind {
    BACKUP_OBJECT = 1,    /* Its object.extent.count pages follow, from number 0 on. */
    BACKUP_PAGE = 2,      /* one page, as it is stored */
    BACKUP_UNCHANGED = 3, /* The base of this backup has the key, with object.version. */
    BACKUP_SCRIPT = 4,    /* the text of one script */
    BACKUP_LIBRARIES = 5, /* all libraries, as the metadata group stores them */
    BACKUP_USERS = 6,     /* all users, likewise, but never as a patch */
    /* Only deltas have the next three. */
    BACKUP_DELETED = 7, /* The base need not have the key. */
    /* The object keeps its pages below extent.count, except for the `number` that follow. */
    BACKUP_PATCH = 8,
    BACKUP_PATCH_PAGE = 9, /* Their numbers ascend. */
    BACKUP_INDEXES =
        10, /* Any file may have this: the definitions of all indexes, if there were ever any. */
    BACKUP_KIND_END
};

struct backup_key {
    uint8_t database; /* below DATABASES_STORED */
    struct bytes name;
};

/* A record borrows from the bytes that it was decoded from. */
struct backup_record {
    enum backup_kind kind;
    struct backup_key key; /* see backup_has_key */
    struct object object;  /* likewise, but for DELETED; of its extent, only the count is kept */
    struct bytes bytes;    /* all other kinds */
    uint32_t number;       /* PATCH and PATCH_PAGE */
};

static inline bool backup_has_key(enum backup_kind kind)
{
    return kind == BACKUP_OBJECT || kind == BACKUP_UNCHANGED || kind == BACKUP_DELETED ||
           kind == BACKUP_PATCH;
}

static inline bool backup_is_page(enum backup_kind kind)
{
    return kind == BACKUP_PAGE || kind == BACKUP_PATCH_PAGE;
}

/* Returns how many pages follow the record. */
static inline uint32_t backup_pages_after(const struct backup_record *r)
{
    return r->kind == BACKUP_PATCH ? r->number : r->object.extent.count;
}

/* Orders keys like their rows: by database, place and name. */
int backup_key_compare(struct backup_key a, struct backup_key b);

void backup_record_append(struct buf *out, const struct backup_record *record);
/*
 * Takes a record off the front of any bytes. Returns NOT_FOUND if there are none, MALFORMED for
 * invalid ones and UNSUPPORTED for those of a newer build. Values and pages are not looked into.
 */
MUST_CHECK enum status backup_record_take(struct bytes *records, struct backup_record *out_record);

#endif
