#include "program/backup/reader.h"

#include "base/assert.h"
#include "base/mem.h"
#include "program/backup/frames.h"

#define BLOCK_BYTES_KEPT (2u * BACKUP_FRAME_BYTES_MAX)
#define TRAILER_BYTES_MAX KIB

enum stage {
    STAGE_MANIFEST,
    STAGE_RECORDS,
    STAGE_ENDED,
    STAGE_FAILED
};

struct backup_reader {
    const char *name;
    struct backup_frames *frames;
    enum stage stage;
    struct buf block;
    struct bytes lent;  /* the block's current record */
    struct bytes rest;  /* those behind it */
    struct buf trailer; /* It is empty until a pass has ended. */
    struct backup_manifest manifest;
    struct backup_tally tally;
};

static enum status explain(const char *name, enum status s, struct error *error)
{
    if (s == STATUS_CORRUPT) {
        return error_wrap(error, s, "%s: it is damaged", name);
    }
    if (s == STATUS_UNSUPPORTED) {
        return error_wrap(error, s, "%s: it needs a newer build of Dougong", name);
    }
    return error_wrap(error, s, "%s", name);
}

static enum status refuse_order(struct error *error)
{
    return error_set(error, STATUS_CORRUPT, "a block is out of place");
}

static enum status read_manifest(struct backup_reader *r, struct error *error)
{
    uint8_t kind = 0;
    r->stage = STAGE_RECORDS;
    enum status s = backup_frames_read(r->frames, &kind, &r->block, error);
    return s == STATUS_OK && kind != BACKUP_FRAME_MANIFEST ? refuse_order(error) : s;
}

enum status backup_reader_open(struct backup_source *source,
                               struct bytes secret,
                               struct backup_reader **out_reader,
                               struct error *error)
{
    struct backup_key_cache cache = {0};
    return backup_reader_open_cached(source, secret, &cache, out_reader, error);
}

enum status backup_reader_open_cached(struct backup_source *source,
                                      struct bytes secret,
                                      struct backup_key_cache *cache,
                                      struct backup_reader **out_reader,
                                      struct error *error)
{
    struct backup_frames *frames = NULL;
    enum status s = backup_frames_open(source, secret, cache, &frames, error);
    if (s != STATUS_OK) {
        return explain(source->name, s, error);
    }
    struct backup_reader *r = mem_alloc_zero(sizeof *r);
    r->name = source->name;
    r->frames = frames;
    buf_init(&r->block, BACKUP_RECORD_BYTES_MAX);
    buf_init(&r->trailer, TRAILER_BYTES_MAX);
    s = read_manifest(r, error);
    if (s == STATUS_OK) {
        s = backup_manifest_decode(buf_bytes(&r->block), &r->manifest, error);
    }
    if (s != STATUS_OK) {
        backup_reader_close(r);
        return explain(source->name, s, error);
    }
    *out_reader = r;
    return STATUS_OK;
}

void backup_reader_close(struct backup_reader *r)
{
    if (r != NULL) {
        backup_frames_destroy(r->frames);
        buf_deinit(&r->block);
        buf_deinit(&r->trailer);
        mem_free(r);
    }
}

const struct backup_manifest *backup_reader_manifest(const struct backup_reader *r)
{
    return &r->manifest;
}

const struct backup_counts *backup_reader_counts(const struct backup_reader *r)
{
    return &r->tally.counts;
}

static enum status check_trailer(struct backup_reader *r, struct error *error)
{
    struct buf expected = buf_empty(TRAILER_BYTES_MAX);
    backup_counts_append(&expected, &r->tally.counts);
    backup_frames_append_digest(r->frames, &expected);
    enum status s = STATUS_OK;
    if (!bytes_equal(buf_bytes(&expected), buf_bytes(&r->block))) {
        s = error_set(error, STATUS_CORRUPT, "its counts or its digest differ from its contents");
    } else if (r->trailer.size > 0 && !bytes_equal(buf_bytes(&expected), buf_bytes(&r->trailer))) {
        s = error_set(error, STATUS_CORRUPT, "it has another digest");
    } else {
        s = backup_tally_end(&r->tally, error);
    }
    if (s == STATUS_OK) {
        s = backup_frames_read_end(r->frames, error);
    }
    if (s == STATUS_OK) {
        buf_move(&r->trailer, &expected);
        r->stage = STAGE_ENDED;
    }
    buf_deinit(&expected);
    return s;
}

static bool is_one_record(struct bytes block)
{
    struct backup_record record;
    return backup_record_take(&block, &record) != STATUS_OK || block.size == 0;
}

static enum status read_block(struct backup_reader *r, struct error *error)
{
    backup_reader_release(r);
    uint8_t kind = BACKUP_FRAME_PART;
    bool has_parts = false;
    while (kind == BACKUP_FRAME_PART) {
        has_parts = r->block.size > 0;
        enum status s = backup_frames_read(r->frames, &kind, &r->block, error);
        if (s != STATUS_OK) {
            return s;
        }
    }
    if (kind == BACKUP_FRAME_TRAILER && !has_parts) {
        return check_trailer(r, error);
    }
    /* A large block must end with its first record, or it could not be released after that. */
    if (kind != BACKUP_FRAME_RECORDS || (has_parts && !is_one_record(buf_bytes(&r->block)))) {
        return refuse_order(error);
    }
    r->rest = buf_bytes(&r->block);
    return STATUS_OK;
}

enum status backup_reader_next(struct backup_reader *r,
                               struct backup_record *out_record,
                               struct error *error)
{
    ensure(r->stage != STAGE_FAILED);
    enum status s = r->stage == STAGE_MANIFEST ? read_manifest(r, error) : STATUS_OK;
    if (s == STATUS_OK && r->stage == STAGE_RECORDS && r->rest.size == 0) {
        s = read_block(r, error);
    }
    if (r->stage == STAGE_ENDED) {
        return STATUS_NOT_FOUND;
    }
    if (s == STATUS_OK) {
        r->lent = r->rest;
        s = backup_tally_take(&r->tally, &r->manifest, &r->rest, out_record, error);
        r->lent.size -= r->rest.size;
    }
    if (s == STATUS_OK) {
        return s;
    }
    /* The failure of a source must not pass for the end of its file. */
    ensure(s != STATUS_NOT_FOUND);
    r->stage = STAGE_FAILED;
    if (r->trailer.size > 0 && s != STATUS_IO) {
        return error_wrap(error,
                          STATUS_CORRUPT,
                          "%s: it has changed since it was checked",
                          r->name);
    }
    return explain(r->name, s, error);
}

struct bytes backup_reader_encoded(const struct backup_reader *r)
{
    return r->lent;
}

void backup_reader_release(struct backup_reader *r)
{
    r->lent = (struct bytes){0};
    if (r->rest.size == 0) {
        buf_clear(&r->block, BLOCK_BYTES_KEPT);
    }
}

enum status backup_reader_finish(struct backup_reader *r, struct error *error)
{
    struct backup_record record;
    enum status s = STATUS_OK;
    while (s == STATUS_OK) {
        s = backup_reader_next(r, &record, error);
    }
    return s == STATUS_NOT_FOUND ? STATUS_OK : s;
}

void backup_reader_rewind(struct backup_reader *r)
{
    ensure(r->stage != STAGE_FAILED);
    backup_frames_rewind(r->frames);
    r->stage = STAGE_MANIFEST;
    r->rest = (struct bytes){0};
    backup_reader_release(r);
    memset(&r->tally, 0, sizeof r->tally);
}
