/*
 * This file decides what may be cut off the log. A batch is written only after the previous one was
 * synced (LOG-1). So any valid part of a later batch proves that a bad batch had been synced, which
 * means damage. A bad last batch without such proof is taken to be a write whose sync never
 * returned, so nothing that depended on it has left this node (LOG-5).
 */
#include "storage/log/log_recovery.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "storage/log/log_cipher.h"

#define SEGMENT_NAME_FORMAT "%016" PRIx64 ".log"
#define SEGMENT_NAME_BYTES 32u
#define ZERO_BYTES (64u * 1024u)

struct recovery {
    struct env *env;
    const char *dir;
    const uint8_t *node_id;
    struct log_cipher *cipher;
    log_replay_fn replay;
    void *replay_ctx;
    struct error *error;
    struct log_segments *segments;
    uint64_t *ids;
    size_t id_count;
    uint64_t batch_expected;
    uint64_t batch_reached; /* see struct log_tail */
    uint64_t cannot_remove; /* id of an unfinished segment that could not be removed, or 0 */
};

/* This is one segment, read into memory. */
struct segment {
    struct log_segment_header header;
    struct log_place place;
    uint8_t *bytes;
    uint8_t *plain; /* the decrypted payloads, at the same offsets; NULL in a plain log */
    uint64_t size;
    uint64_t last;  /* where the last whole batch begins; 0: there is none */
    uint64_t end;   /* where the last whole batch ends */
    bool is_sealed; /* The last whole batch is a seal. */
};

void log_segment_path(char out_path[LOG_PATH_BYTES],
                      const char *dir,
                      uint64_t id,
                      const char *suffix)
{
    int size = snprintf(out_path, LOG_PATH_BYTES, "%s/" SEGMENT_NAME_FORMAT "%s", dir, id, suffix);
    ensure(size > 0 && (unsigned)size < LOG_PATH_BYTES);
}

static enum status damaged(struct recovery *r, uint64_t id, uint64_t offset, const char *what)
{
    return error_set(r->error,
                     STATUS_CORRUPT,
                     "segment %016" PRIx64 " at byte %" PRIu64 ": %s. The log is damaged; this "
                     "copy of the data must not be used",
                     id,
                     offset,
                     what);
}

static enum status io_failed(struct recovery *r, uint64_t id, const char *what)
{
    return error_set(r->error, STATUS_IO, "segment %016" PRIx64 ": %s failed", id, what);
}

/* ---- the list of segments ------------------------------------------------------------------- */

/* Returns the id in a segment's file name, or 0 if the name is not in the exact format. */
static uint64_t id_of_name(const char *name, const char *suffix)
{
    uint64_t id = strtoull(name, NULL, 16);
    char exact[SEGMENT_NAME_BYTES];
    (void)snprintf(exact, sizeof exact, SEGMENT_NAME_FORMAT "%s", id, suffix);
    return strcmp(name, exact) == 0 ? id : 0;
}

static void note_name(void *ctx, const char *name)
{
    struct recovery *r = ctx;
    uint64_t id = id_of_name(name, "");
    if (id > 0) {
        r->ids = mem_realloc(r->ids, (r->id_count + 1) * sizeof r->ids[0]);
        r->ids[r->id_count++] = id;
        return;
    }
    id = id_of_name(name, LOG_NEW_SUFFIX);
    if (id > 0) {
        char path[LOG_PATH_BYTES];
        log_segment_path(path, r->dir, id, LOG_NEW_SUFFIX);
        if (env_file_remove(r->env, path) != STATUS_OK) {
            r->cannot_remove = id;
        }
    }
}

static enum status list_segments(struct recovery *r)
{
    enum status s = env_dir_list(r->env, r->dir, note_name, r);
    if (s != STATUS_OK) {
        return error_set(r->error, s, "%s: cannot list", r->dir);
    }
    if (r->cannot_remove != 0) {
        return io_failed(r, r->cannot_remove, "removal of its unfinished file");
    }
    for (size_t i = 1; i < r->id_count; i++) {
        ensure(r->ids[i] > r->ids[i - 1]); /* env_dir_list sorts the names. */
        if (r->ids[i] != r->ids[i - 1] + 1) {
            return damaged(r, r->ids[i - 1] + 1, 0, "the segment is missing");
        }
    }
    return STATUS_OK;
}

/* ---- one segment ----------------------------------------------------------------------------- */

static enum status open_segment(struct recovery *r, uint64_t id, struct env_file **out_file)
{
    char path[LOG_PATH_BYTES];
    log_segment_path(path, r->dir, id, "");
    return env_file_open(r->env, path, ENV_OPEN_WRITE, out_file);
}

static enum status read_segment(struct recovery *r, uint64_t id, struct segment *seg)
{
    struct env_file *file = NULL;
    if (open_segment(r, id, &file) != STATUS_OK) {
        return io_failed(r, id, "open");
    }
    enum status s = env_file_size(r->env, file, &seg->size);
    if (s == STATUS_OK) {
        size_t got = 0;
        seg->bytes = mem_alloc((size_t)seg->size);
        s = env_file_read(r->env, file, 0, seg->bytes, (size_t)seg->size, &got);
        if (s == STATUS_OK && got != seg->size) {
            s = STATUS_IO;
        }
    }
    if (s == STATUS_OK) {
        /* The content may be only in the page cache, so it is synced before use (LOG-8). */
        s = env_file_sync(r->env, file);
    }
    env_file_close(r->env, file);
    return s == STATUS_OK ? STATUS_OK : io_failed(r, id, "read");
}

static enum status check_header(struct recovery *r, uint64_t id, struct segment *seg)
{
    if (seg->size < LOG_SEGMENT_HEADER_BYTES) {
        return damaged(r, id, 0, "the segment is shorter than its header");
    }
    enum status s = log_segment_header_decode(seg->bytes, &seg->header);
    if (s == STATUS_UNSUPPORTED) {
        return error_set(r->error,
                         s,
                         "segment %016" PRIx64 ": written by another version; upgrade this node",
                         id);
    }
    if (s != STATUS_OK || seg->header.id != id) {
        return damaged(r, id, 0, "the segment header is damaged");
    }
    if (seg->size < seg->header.size) {
        return damaged(r, id, seg->size, "the end of the file is missing");
    }
    if (memcmp(seg->header.node_id, r->node_id, LOG_NODE_ID_BYTES) != 0) {
        return damaged(r,
                       id,
                       0,
                       "the segment belongs to another node, or to an earlier life of it");
    }
    seg->place = (struct log_place){.segment = id, .salt = seg->header.salt};
    return STATUS_OK;
}

/* Returns true if a whole, valid batch with the expected number starts at `offset`. */
static bool batch_is_whole(const struct segment *seg,
                           uint64_t offset,
                           uint64_t expected,
                           struct log_batch_header *out_header)
{
    struct log_batch_header h;
    if (!log_batch_decode(seg->bytes, seg->size, offset, &seg->place, &h) || h.number != expected ||
        h.size > seg->size - offset - LOG_BATCH_HEADER_BYTES) {
        return false;
    }
    uint64_t at = offset + LOG_BATCH_HEADER_BYTES;
    uint64_t end = at + h.size;
    for (uint32_t i = 0; i < h.count; i++) {
        uint64_t number = 0;
        struct log_record record;
        struct bytes payload;
        if (!log_record_decode(seg->bytes, end, at, &seg->place, &number, &record, &payload) ||
            number != expected) {
            return false;
        }
        at += log_record_size(payload.size);
    }
    *out_header = h;
    return at == end;
}

/* Validates one record and adds it to the segment's summary, without replaying it yet. */
static enum status note_record(struct recovery *r,
                               const struct segment *seg,
                               uint64_t offset,
                               const struct log_record *record,
                               struct bytes payload)
{
    enum status s = log_record_check(record, payload.size);
    if (s == STATUS_UNSUPPORTED) {
        return error_set(r->error,
                         s,
                         "segment %016" PRIx64 ": record kind %u is unknown; upgrade this node",
                         seg->header.id,
                         (unsigned)record->kind);
    }
    if (s != STATUS_OK) {
        return damaged(r, seg->header.id, offset, "a record contradicts its kind");
    }
    struct log_segment *about = log_segments_newest(r->segments);
    log_tops_note(about->tops, r->segments->group_count, record);
    about->has_start = about->has_start || record->kind == LOG_KIND_GROUP;
    if (record->kind != LOG_KIND_SIGHTINGS) {
        r->batch_reached = r->batch_expected;
    }
    return STATUS_OK;
}

enum visit {
    VISIT_NOTE,
    VISIT_REPLAY
};

/* Visits each record of the validated batch at *at, and advances *at past the batch. */
static enum status each_record(struct recovery *r,
                               const struct segment *seg,
                               uint64_t *at,
                               enum visit visit)
{
    struct log_batch_header h;
    bool is_batch = log_batch_decode(seg->bytes, seg->size, *at, &seg->place, &h);
    ensure(is_batch);
    bool has_tag = r->cipher != NULL && h.count > 0;
    *at += LOG_BATCH_HEADER_BYTES + (has_tag ? log_record_size(sizeof(struct log_tag)) : 0);
    for (uint32_t i = has_tag ? 1 : 0; i < h.count; i++) {
        uint64_t number = 0;
        struct log_record record;
        struct bytes payload;
        bool is_valid =
            log_record_decode(seg->bytes, seg->size, *at, &seg->place, &number, &record, &payload);
        ensure(is_valid); /* batch_is_whole has checked it. */
        if (has_tag) {
            payload.data = seg->plain + (payload.data - seg->bytes);
        }
        enum status s = visit == VISIT_NOTE ? note_record(r, seg, *at, &record, payload)
                                            : r->replay(r->replay_ctx, &record, payload, r->error);
        if (s != STATUS_OK) {
            return s;
        }
        *at += log_record_size(payload.size);
    }
    return STATUS_OK;
}

/* Decrypts the whole batch at the segment's end, if it needs that. Returns false for a forgery. */
static bool decrypt(struct recovery *r, struct segment *seg, const struct log_batch_header *h)
{
    if (r->cipher == NULL || h->count == 0) {
        return true;
    }
    if (seg->plain == NULL) {
        seg->plain = mem_alloc((size_t)seg->size);
    }
    uint64_t at = seg->end;
    return log_cipher_decrypt(r->cipher, seg->bytes + at, h, &seg->place, at, seg->plain + at);
}

/* Finds the end of the segment's valid batches. */
static enum status scan_segment(struct recovery *r, struct segment *seg)
{
    if (seg->header.batch_first != r->batch_expected) {
        return damaged(r, seg->header.id, 0, "batches before this segment are missing");
    }
    struct log_segment *about = log_segments_add(r->segments, &seg->header, seg->size);
    struct log_batch_header h;
    while (!seg->is_sealed && batch_is_whole(seg, seg->end, r->batch_expected, &h)) {
        /* No crash leaves good CRCs around a bad tag, so even the last batch is not cut off. */
        if (!decrypt(r, seg, &h)) {
            return damaged(r, seg->header.id, seg->end, "a batch was changed without the key");
        }
        seg->last = seg->end;
        enum status s = each_record(r, seg, &seg->end, VISIT_NOTE);
        if (s != STATUS_OK) {
            return s;
        }
        seg->is_sealed = (h.flags & LOG_BATCH_SEAL) != 0;
        about->batch_last = r->batch_expected++;
    }
    return STATUS_OK;
}

/*
 * Replays a segment's records. The owner may act on them at once, so the segment must already be
 * repaired and synced (LOG-8).
 */
static enum status deliver_segment(struct recovery *r, const struct segment *seg)
{
    enum status s = STATUS_OK;
    for (uint64_t at = LOG_SEGMENT_HEADER_BYTES; at < seg->end && s == STATUS_OK;) {
        s = each_record(r, seg, &at, VISIT_REPLAY);
    }
    return s;
}

/* ---- the cut rule ---------------------------------------------------------------------------- */

static bool rest_is_zero(const struct segment *seg)
{
    if (seg->end >= seg->size) {
        return true;
    }
    /* Comparing each byte with the next lets memcmp do the work, many bytes at a time. */
    const uint8_t *rest = seg->bytes + seg->end;
    return rest[0] == 0 && memcmp(rest, rest + 1, (size_t)(seg->size - seg->end - 1)) == 0;
}

/* Old values fill a recycled segment. Among so many bytes, a CRC alone could match by chance. */
static bool is_in_place(const struct segment *seg, const struct log_batch_header *h, uint64_t at)
{
    return !seg->header.is_recycled ||
           (h->synced.segment == seg->header.id && h->synced.offset == at);
}

/*
 * Searches the rest of the segment for a valid header or record of a batch after `number` (LOG-4).
 */
static bool has_later_fragment(const struct segment *seg, uint64_t number)
{
    for (uint64_t at = seg->end; at < seg->size; at += 8) {
        struct log_batch_header h;
        if (log_batch_decode(seg->bytes, seg->size, at, &seg->place, &h) && h.number > number &&
            is_in_place(seg, &h, at)) {
            return true;
        }
        uint64_t batch = 0;
        struct log_record record;
        struct bytes payload;
        if (log_record_decode(seg->bytes, seg->size, at, &seg->place, &batch, &record, &payload) &&
            batch > number) {
            return true;
        }
    }
    return false;
}

/* Returns true if the rest of the segment has nothing of batch `number` or of a later one. */
static bool rest_is_unused(const struct segment *seg, uint64_t number)
{
    return seg->header.is_recycled ? !has_later_fragment(seg, number - 1) : rest_is_zero(seg);
}

/* Even a recycled segment has zeros in the place of its first batch's header (LOG-19). */
static bool is_empty(const struct segment *seg)
{
    struct segment front = *seg;
    front.size = MIN(seg->size, LOG_SEGMENT_HEADER_BYTES + LOG_BATCH_HEADER_BYTES);
    return rest_is_zero(&front) && rest_is_unused(seg, seg->header.batch_first);
}

/*
 * The sync of the newest batch may have failed. The batch is then in the page cache but not on
 * disk, and the kernel considers its pages clean, so only writing it again makes it durable. No
 * older batch can be affected, because a failed sync ends the process (LOG-1, LOG-16).
 */
static enum status rewrite_last_batch(struct recovery *r, const struct segment *seg)
{
    struct env_file *file = NULL;
    enum status s = open_segment(r, seg->header.id, &file);
    if (s == STATUS_OK) {
        struct bytes batch = bytes_of(seg->bytes + seg->last, (size_t)(seg->end - seg->last));
        s = env_file_write(r->env, file, seg->last, batch);
        if (s == STATUS_OK) {
            s = env_file_sync(r->env, file);
        }
        env_file_close(r->env, file);
    }
    return s == STATUS_OK ? STATUS_OK : io_failed(r, seg->header.id, "write");
}

/* Zeroes the segment from `end` on, optionally writes the missing seal there, and syncs (LOG-9). */
static enum status clean_tail(struct recovery *r, const struct segment *seg, bool with_seal)
{
    struct env_file *file = NULL;
    if (open_segment(r, seg->header.id, &file) != STATUS_OK) {
        return io_failed(r, seg->header.id, "open");
    }
    uint8_t *zeros = mem_alloc_zero(ZERO_BYTES);
    enum status s = STATUS_OK;
    for (uint64_t at = seg->end; at < seg->size && s == STATUS_OK; at += ZERO_BYTES) {
        uint64_t left = seg->size - at;
        s = env_file_write(r->env,
                           file,
                           at,
                           bytes_of(zeros, left < ZERO_BYTES ? (size_t)left : ZERO_BYTES));
    }
    if (s == STATUS_OK) {
        s = env_file_sync(r->env, file);
    }
    if (s == STATUS_OK && with_seal) {
        uint8_t seal[LOG_BATCH_HEADER_BYTES];
        struct log_batch_header h = {
            .number = r->batch_expected,
            .flags = LOG_BATCH_SEAL,
            .synced = {.segment = seg->header.id, .offset = seg->end},
        };
        log_batch_finish(seal, &h, &seg->place, seg->end);
        s = env_file_write(r->env, file, seg->end, bytes_of(seal, sizeof seal));
        if (s == STATUS_OK) {
            s = env_file_sync(r->env, file);
        }
    }
    mem_free(zeros);
    env_file_close(r->env, file);
    return s == STATUS_OK ? STATUS_OK : io_failed(r, seg->header.id, "write");
}

/* Checks the rest of the last segment, which is unused, a torn tail to cut off, or damage. */
static enum status settle_last(struct recovery *r,
                               const struct segment *seg,
                               struct log_tail *out_tail)
{
    if (seg->is_sealed) {
        return damaged(r, seg->header.id + 1, 0, "the segment is missing");
    }
    uint64_t cut = 0;
    if (!rest_is_unused(seg, r->batch_expected)) {
        if (has_later_fragment(seg, r->batch_expected)) {
            return damaged(r, seg->header.id, seg->end, "a batch that had been synced is bad");
        }
        reached("log: torn tail cut");
        cut = seg->size - seg->end;
    }
    /* Old bytes may hide parts of torn records, which another torn batch could complete. */
    if (!rest_is_zero(seg)) {
        enum status s = clean_tail(r, seg, false);
        if (s != STATUS_OK) {
            return s;
        }
    }
    if (seg->last > 0) {
        enum status s = rewrite_last_batch(r, seg);
        if (s != STATUS_OK) {
            return s;
        }
    }
    *out_tail = (struct log_tail){
        .segment = seg->header,
        .offset = seg->end,
        .batch_next = r->batch_expected,
        .batch_reached = r->batch_reached,
        .cut_bytes = cut,
    };
    return STATUS_OK;
}

/*
 * A segment with a successor must end in a seal. Only the second-to-last segment may have a missing
 * or torn seal, and only if the last is empty: the crash interrupted the rotation (LOG-10). The
 * successor's header implies the seal's number, so a lost batch is not mistaken for a lost seal.
 */
static enum status settle_inner(struct recovery *r,
                                const struct segment *seg,
                                const struct segment *next)
{
    bool next_is_last = next->header.id == r->ids[r->id_count - 1];
    if (seg->is_sealed) {
        /* If the last segment is empty, the seal is the newest batch. */
        return next_is_last && is_empty(next) ? rewrite_last_batch(r, seg) : STATUS_OK;
    }
    if (!next_is_last || !is_empty(next) || next->header.batch_first != r->batch_expected + 1 ||
        has_later_fragment(seg, r->batch_expected)) {
        return damaged(r, seg->header.id, seg->end, "a batch that had been synced is bad");
    }
    reached("log: missing seal written again");
    enum status s = clean_tail(r, seg, true);
    if (s == STATUS_OK) {
        log_segments_newest(r->segments)->batch_last = r->batch_expected++;
    }
    return s;
}

/* ---- the whole log --------------------------------------------------------------------------- */

/* The caller frees the segment's bytes, even after a failure. */
static enum status load(struct recovery *r, uint64_t id, struct segment *out_segment)
{
    *out_segment = (struct segment){.end = LOG_SEGMENT_HEADER_BYTES};
    enum status s = read_segment(r, id, out_segment);
    return s == STATUS_OK ? check_header(r, id, out_segment) : s;
}

static enum status recover_segments(struct recovery *r, struct log_tail *out_tail)
{
    struct segment seg;
    enum status s = load(r, r->ids[0], &seg);
    r->batch_expected = seg.header.batch_first;
    for (size_t i = 0; i < r->id_count && s == STATUS_OK; i++) {
        bool is_last = i + 1 == r->id_count;
        struct segment next = {0};
        s = scan_segment(r, &seg);
        if (s == STATUS_OK && !is_last) {
            s = load(r, r->ids[i + 1], &next);
        }
        if (s == STATUS_OK) {
            s = is_last ? settle_last(r, &seg, out_tail) : settle_inner(r, &seg, &next);
        }
        if (s == STATUS_OK) {
            s = deliver_segment(r, &seg);
        }
        mem_free(seg.bytes);
        mem_free(seg.plain);
        seg = next;
    }
    mem_free(seg.bytes);
    return s;
}

enum status log_recover(struct env *env,
                        const char *dir,
                        const uint8_t node_id[LOG_NODE_ID_BYTES],
                        struct log_cipher *cipher,
                        log_replay_fn replay,
                        void *replay_ctx,
                        struct log_tail *out_tail,
                        struct log_segments *segments,
                        struct error *error)
{
    struct recovery r = {
        .env = env,
        .dir = dir,
        .node_id = node_id,
        .cipher = cipher,
        .replay = replay,
        .replay_ctx = replay_ctx,
        .error = error,
        .segments = segments,
    };
    struct log_tail tail = {.is_empty = true};
    enum status s = list_segments(&r);
    /* A segment's name must be durable before recovery seals its predecessor (LOG-8, LOG-10). */
    if (s == STATUS_OK && env_dir_sync(env, dir) != STATUS_OK) {
        s = error_set(error, STATUS_IO, "%s: sync failed", dir);
    }
    if (s == STATUS_OK && r.id_count > 0) {
        s = recover_segments(&r, &tail);
    }
    mem_free(r.ids);
    if (s == STATUS_OK) {
        *out_tail = tail;
    }
    return s;
}
