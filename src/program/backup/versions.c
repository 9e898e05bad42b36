#include "program/backup/versions.h"

#include "base/omap.h"
#include "base/prng.h"

#define PIECE_BYTES ((size_t)4 * KIB)

static uint64_t hash_of(const struct backup_record *r)
{
    return omap_hash(r->key.name, prng_mix(r->object.version)) + r->key.database;
}

enum status backup_versions_list(struct backup_reader *base,
                                 struct backup_sink *list,
                                 struct error *error)
{
    struct backup_record record;
    struct buf piece = buf_empty(PIECE_BYTES);
    enum status s = STATUS_OK;
    while (s == STATUS_OK && (s = backup_reader_next(base, &record, error)) == STATUS_OK) {
        if (backup_has_key(record.kind)) {
            buf_append_u64(&piece, hash_of(&record));
        }
        if (piece.size == PIECE_BYTES) {
            s = list->write(list, buf_bytes(&piece), error);
            buf_clear(&piece, SIZE_MAX);
        }
    }
    if (s == STATUS_NOT_FOUND) {
        s = list->write(list, buf_bytes(&piece), error);
    }
    buf_deinit(&piece);
    return s;
}

void backup_versions_init(struct backup_versions *v, struct backup_source *list)
{
    *v = (struct backup_versions){.list = list};
    buf_init(&v->piece, PIECE_BYTES);
}

void backup_versions_deinit(struct backup_versions *v)
{
    buf_deinit(&v->piece);
}

static enum status read_piece(struct backup_versions *v, struct error *error)
{
    buf_clear(&v->piece, SIZE_MAX);
    enum status s = v->list->read(v->list, v->offset, PIECE_BYTES, &v->piece, error);
    v->offset += v->piece.size;
    v->left = decoder_of(buf_bytes(&v->piece));
    if (s == STATUS_OK && v->piece.size == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "the cluster has gone back to a state before the file of --since; take a "
                         "full backup");
    }
    return s;
}

static enum status seek(struct backup_versions *v, uint64_t hash, struct error *error)
{
    enum status s = STATUS_OK;
    do {
        s = v->left.rest.size > 0 ? STATUS_OK : read_piece(v, error);
    } while (s == STATUS_OK && decode_u64(&v->left) != hash);
    return s;
}

enum status backup_versions_check(struct backup_versions *v,
                                  struct bytes records,
                                  struct error *error)
{
    struct backup_record record;
    enum status s = STATUS_OK;
    while (s == STATUS_OK && backup_record_take(&records, &record) == STATUS_OK) {
        s = record.kind == BACKUP_UNCHANGED ? seek(v, hash_of(&record), error) : STATUS_OK;
    }
    return s;
}
