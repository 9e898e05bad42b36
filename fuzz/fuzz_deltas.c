/*
 * Fuzzes the choice of files from a directory of `backup --follow`. Each input is tried as a time.
 * It then describes cuts: each has a byte for its files, one for their fault, one for the fault's
 * place, and records behind a byte for their size. No file with a fault may ever be chosen.
 */
#include "base/level.h"
#include "program/backup/frames.h"
#include "program/backup/timeline.h"
#include "program/backup/timestamp.h"
#include "sim/machine/backup_directory.h"

#define CUTS_MAX 8u
#define TEXT_BYTES_MAX 64u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum fault {
    FAULT_NONE,
    FAULT_CUT_OFF,
    FAULT_FLIPPED,
    FAULT_RENAMED,
    FAULT_OTHER_BASE,
    FAULT_OTHER_CLUSTER,
    FAULT_FORGED, /* Its manifest is changed under a valid checksum, so it may be good. */
    FAULT_END
};

static struct error error;
static bool may_be_chosen[CUTS_MAX + 1][2];
static bool must_be_reached[CUTS_MAX + 1];

/* The writer would refuse bad records, so the frames are made here. */
static void write_frames(struct backup_sink *sink, struct bytes manifest, struct bytes records)
{
    struct backup_frames *f = backup_frames_create(&(struct backup_writer_config){.sink = sink});
    struct backup_counts counts = {.bytes = records.size};
    struct buf trailer = buf_empty(KIB);
    ensure(backup_frames_write(f, BACKUP_FRAME_MANIFEST, manifest, &error) == STATUS_OK);
    if (records.size > 0) {
        ensure(backup_frames_write(f, BACKUP_FRAME_RECORDS, records, &error) == STATUS_OK);
    }
    for (struct backup_record r; backup_record_take(&records, &r) == STATUS_OK;) {
        backup_counts_add(&counts, &r, 0);
    }
    backup_counts_append(&trailer, &counts);
    backup_frames_append_digest(f, &trailer);
    ensure(backup_frames_write(f, BACKUP_FRAME_TRAILER, buf_bytes(&trailer), &error) == STATUS_OK);
    buf_deinit(&trailer);
    backup_frames_destroy(f);
}

static void write_file(struct backup_directory *dir, uint8_t n, bool is_delta, struct decoder *d)
{
    enum fault fault = (enum fault)(decode_u8(d) % FAULT_END);
    size_t place = decode_u8(d);
    struct bytes records = decode_bytes(d, decode_u8(d));
    struct backup_file_name name = backup_file_name((struct backup_file){n, n, is_delta});
    struct backup_manifest m = {
        .id = {n},
        .base = {is_delta ? n - 1 : 0, fault == FAULT_OTHER_BASE},
        .cluster = {fault == FAULT_OTHER_CLUSTER ? n : 0},
        .time_ms = fault == FAULT_RENAMED ? 0 : n,
        .level = LEVEL_HISTORY,
        .is_delta = is_delta,
        .has_catalog = !is_delta,
        .range_count = 1,
        .ranges = {{.operations = n, .slots = {0, SLOT_COUNT}}},
        .sequence = n,
        .base_time_ms = n - 1u,
    };
    struct backup_sink *sink = NULL;
    struct buf manifest = buf_empty(BUF_UNBOUNDED);
    backup_manifest_append(&manifest, &m);
    manifest.data[place * 3 % manifest.size] ^= fault == FAULT_FORGED ? 0x80 : 0;
    ensure(dir->create(dir, name.text, &sink, &error) == STATUS_OK);
    write_frames(sink, buf_bytes(&manifest), records);
    ensure(dir->commit(dir, sink, &error) == STATUS_OK);
    buf_deinit(&manifest);
    struct buf *bytes = backup_memory_directory_bytes(dir, name.text);
    place = place * bytes->size / (UINT8_MAX + 1);
    bytes->data[place] ^= fault == FAULT_FLIPPED;
    bytes->size = fault == FAULT_CUT_OFF ? place : bytes->size;
    bool is_good = fault == FAULT_NONE && records.size == 0;
    may_be_chosen[n][is_delta] =
        fault == FAULT_NONE || fault == FAULT_FORGED || (fault == FAULT_OTHER_CLUSTER && !is_delta);
    if (is_delta || may_be_chosen[n][is_delta]) {
        must_be_reached[n] = is_good && (!is_delta || must_be_reached[n - 1]);
    }
}

static void check_chosen(const struct timeline_file *f)
{
    ensure(may_be_chosen[f->name.sequence][f->name.is_delta]);
}

static void check_moment(struct timeline *t, uint8_t n)
{
    struct timeline_file f;
    if (timeline_find_path(t, n) != STATUS_OK) {
        ensure(!must_be_reached[n]);
        ensure(strstr(error.text, "000000000") != NULL || t->listing.count == 0 ||
               n < t->listing.files[0].sequence);
        return;
    }
    for (size_t i = 0; i < t->path_count; i++) {
        check_chosen(&t->path[i]);
        ensure(t->path[i].name.sequence + i == t->path->name.sequence);
        ensure(t->path[i].name.is_delta == (i + 1 < t->path_count));
    }
    const struct moment *at = &t->path->moment;
    ensure(at->time_ms <= n && timeline_last_moment(t, at).operations >= at->operations);
    if (timeline_next_delta(t, at, &f) == STATUS_OK ||
        timeline_later_full(t, at, &f) == STATUS_OK) {
        check_chosen(&f);
        ensure(f.moment.sequence > at->sequence && f.moment.cluster[0] == at->cluster[0]);
        timeline_close(t, &f);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char text[TEXT_BYTES_MAX + 1] = "";
    uint64_t ms = 0;
    bytes_copy(text, bytes_of(data, MIN(size, TEXT_BYTES_MAX)));
    ensure(timestamp_parse(text, &ms, &error) != STATUS_OK || ms <= INT64_MAX);

    struct decoder d = decoder_of(bytes_of(data, size));
    struct timeline t = {.directory = backup_memory_directory_create("dir"), .error = &error};
    uint8_t count = 0;
    while (d.rest.size > 0 && count < CUTS_MAX) {
        uint8_t files = decode_u8(&d);
        must_be_reached[++count] = false;
        if ((files & 1) != 0) {
            write_file(t.directory, count, true, &d);
        }
        if ((files & 2) != 0) {
            write_file(t.directory, count, false, &d);
        }
    }
    ensure(timeline_list(&t) == STATUS_OK);
    check_moment(&t, count);
    check_moment(&t, count / 2);
    timeline_deinit(&t);
    backup_memory_directory_destroy(t.directory);
    return 0;
}
