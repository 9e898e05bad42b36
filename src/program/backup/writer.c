#include "program/backup/writer.h"

#include "base/assert.h"
#include "base/mem.h"
#include "program/backup/frames.h"

struct backup_writer {
    struct backup_frames *frames;
    struct buf block; /* whole records that are not written yet */
    size_t block_bytes;
    bool is_open; /* It has begun, and neither failed nor finished. */
    struct backup_manifest manifest;
    struct backup_tally tally;
};

struct backup_writer *backup_writer_create(const struct backup_writer_config *config)
{
    ensure(config->block_bytes <= BACKUP_FRAME_BYTES_MAX);
    struct backup_writer *w = mem_alloc_zero(sizeof *w);
    w->frames = backup_frames_create(config);
    w->block_bytes = config->block_bytes > 0 ? config->block_bytes : BACKUP_FRAME_BYTES_MAX;
    buf_init(&w->block, BACKUP_FRAME_BYTES_MAX);
    return w;
}

void backup_writer_destroy(struct backup_writer *w)
{
    if (w != NULL) {
        backup_frames_destroy(w->frames);
        buf_deinit(&w->block);
        mem_free(w);
    }
}

static enum status flush(struct backup_writer *w, uint8_t kind, struct error *error)
{
    struct bytes contents = buf_bytes(&w->block);
    w->block.size = 0;
    return contents.size > 0 ? backup_frames_write(w->frames, kind, contents, error) : STATUS_OK;
}

enum status backup_writer_begin(struct backup_writer *w,
                                const struct backup_manifest *manifest,
                                struct error *error)
{
    ensure(!w->is_open && w->block.size == 0);
    backup_manifest_append(&w->block, manifest);
    enum status s = backup_manifest_decode(buf_bytes(&w->block), &w->manifest, error);
    if (s == STATUS_OK) {
        s = flush(w, BACKUP_FRAME_MANIFEST, error);
    }
    w->is_open = s == STATUS_OK;
    return s;
}

/* A large record is a block of its own, and is not copied. */
static enum status write_large(struct backup_writer *w, struct bytes rest, struct error *error)
{
    ensure(w->block.size == 0);
    while (rest.size > w->block_bytes) {
        struct bytes part = bytes_of(rest.data, w->block_bytes);
        enum status s = backup_frames_write(w->frames, BACKUP_FRAME_PART, part, error);
        if (s != STATUS_OK) {
            return s;
        }
        rest = bytes_from(rest, part.size);
    }
    return backup_frames_write(w->frames, BACKUP_FRAME_RECORDS, rest, error);
}

static enum status add_first(struct backup_writer *w, struct bytes *records, struct error *error)
{
    struct bytes encoded = *records;
    struct backup_record record;
    enum status s = backup_tally_take(&w->tally, &w->manifest, records, &record, error);
    encoded.size -= records->size;
    if (s == STATUS_OK && w->block.size + encoded.size > w->block_bytes) {
        s = flush(w, BACKUP_FRAME_RECORDS, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    if (encoded.size > w->block_bytes) {
        return write_large(w, encoded, error);
    }
    buf_append_bytes(&w->block, encoded);
    return STATUS_OK;
}

enum status backup_writer_add(struct backup_writer *w, struct bytes records, struct error *error)
{
    ensure(w->is_open);
    enum status s = STATUS_OK;
    while (s == STATUS_OK && records.size > 0) {
        s = add_first(w, &records, error);
    }
    w->is_open = s == STATUS_OK;
    return s;
}

enum status backup_writer_finish(struct backup_writer *w, struct error *error)
{
    ensure(w->is_open);
    w->is_open = false;
    enum status s = backup_tally_end(&w->tally, error);
    if (s == STATUS_OK) {
        s = flush(w, BACKUP_FRAME_RECORDS, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    backup_counts_append(&w->block, &w->tally.counts);
    backup_frames_append_digest(w->frames, &w->block);
    return flush(w, BACKUP_FRAME_TRAILER, error);
}

const struct backup_manifest *backup_writer_manifest(const struct backup_writer *w)
{
    return &w->manifest;
}

const struct backup_counts *backup_writer_counts(const struct backup_writer *w)
{
    return &w->tally.counts;
}
