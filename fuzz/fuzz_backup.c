/*
 * Fuzzes the reader of backups, their chains and the export. Each input is tried as a file. It is
 * then taken as frames, each a kind, a u16 size and the contents, and written with valid checksums.
 * A manifest begins the next file, and an empty trailer stands for the right one.
 */
#include "base/codec.h"
#include "program/backup/chain.h"
#include "program/backup/frames.h"
#include "program/backup/reader.h"
#include "program/migrate/export.h"

#define FILES_MAX 4u
#define INPUT_BYTES_MAX (64u * KIB)
#define SCRATCH_MEMORY_BYTES 100u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* No claim of an input may be believed. libFuzzer itself needs two thirds of this. */
const char *sanitizer_options(void) __asm__("__asan_default_options");
const char *sanitizer_options(void)
{
    return "max_allocation_size_mb=32";
}

static struct backup_memory files[FILES_MAX];
static uint8_t scratch[3 * INPUT_BYTES_MAX];
static struct error error;

static enum status write_scratch(struct export_port *p,
                                 uint64_t offset,
                                 struct bytes bytes,
                                 struct error *e)
{
    (void)p;
    if (offset + bytes.size > sizeof scratch) {
        return error_set(e, STATUS_NO_SPACE, "full");
    }
    bytes_copy(scratch + offset, bytes);
    return STATUS_OK;
}

static enum status read_scratch(struct export_port *p,
                                uint64_t offset,
                                size_t size,
                                struct buf *out,
                                struct error *e)
{
    (void)p;
    (void)e;
    buf_append(out, scratch + offset, size);
    return STATUS_OK;
}

static enum status discard(struct backup_sink *s, struct bytes bytes, struct error *e)
{
    (void)s;
    (void)bytes;
    (void)e;
    return STATUS_OK;
}

/* Whatever its files are, a chain must yield what could be one full backup. */
static void check_records(struct backup_chain *chain)
{
    static const struct backup_manifest full = {
        .has_catalog = true,
        .range_count = 1,
        .ranges = {{.operations = UINT64_MAX, .slots = {0, SLOT_COUNT}}},
    };
    struct backup_tally tally = {0};
    struct backup_record record;
    enum status s = STATUS_OK;
    while ((s = backup_chain_next(chain, &record, &error)) == STATUS_OK) {
        struct bytes encoded = backup_chain_encoded(chain);
        ensure(backup_tally_take(&tally, &full, &encoded, &record, &error) == STATUS_OK);
        ensure(encoded.size == 0);
        ensure(record.object.version <= backup_chain_summary(chain)->operations);
    }
    ensure(s == STATUS_NOT_FOUND && backup_tally_end(&tally, &error) == STATUS_OK);
    backup_chain_rewind(chain);
}

static void read_files(size_t count, enum export_dialect dialect)
{
    struct backup_source *sources[FILES_MAX] = {0};
    struct export_report report;
    struct export_config config = {
        .sink = &(struct backup_sink){discard},
        .port = &(struct export_port){.write_scratch = write_scratch, .read_scratch = read_scratch},
        .dialect = dialect,
        .memory_bytes = SCRATCH_MEMORY_BYTES,
    };
    for (size_t i = 0; i < count; i++) {
        sources[i] = &files[i].source;
    }
    if (backup_chain_open(sources, count, (struct bytes){0}, &config.chain, &error) == STATUS_OK &&
        backup_chain_check(config.chain, &error) == STATUS_OK) {
        check_records(config.chain);
        enum status s = export_write(&config, &report, &error);
        ensure(s == STATUS_OK || s == STATUS_CORRUPT || s == STATUS_NO_SPACE);
    }
    backup_chain_close(config.chain);
    for (size_t i = 0; i < count; i++) {
        backup_memory_deinit(&files[i]);
    }
}

/* Replaces the records of a file with its trailer. */
static struct bytes make_trailer(const struct backup_frames *f, struct buf *records)
{
    struct backup_counts counts = {.bytes = records->size};
    struct backup_record record;
    for (struct bytes rest = buf_bytes(records); backup_record_take(&rest, &record) == STATUS_OK;) {
        backup_counts_add(&counts, &record, 0);
    }
    records->size = 0;
    backup_counts_append(records, &counts);
    backup_frames_append_digest(f, records);
    return buf_bytes(records);
}

static void write_file(struct decoder *d, struct backup_memory *file)
{
    struct buf records;
    buf_init(&records, 2 * INPUT_BYTES_MAX);
    backup_memory_init(file, "f");
    struct backup_frames *f =
        backup_frames_create(&(struct backup_writer_config){.sink = &file->sink});
    do {
        uint8_t kind = decode_u8(d);
        struct bytes contents = decode_bytes(d, decode_u16(d));
        if (kind == BACKUP_FRAME_TRAILER && contents.size == 0) {
            contents = make_trailer(f, &records);
        } else if (kind != BACKUP_FRAME_MANIFEST) {
            buf_append_bytes(&records, contents);
        }
        ensure(backup_frames_write(f, kind, contents, &error) == STATUS_OK);
    } while (d->rest.size > 0 && d->rest.data[0] != BACKUP_FRAME_MANIFEST);
    backup_frames_destroy(f);
    buf_deinit(&records);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0 || size > INPUT_BYTES_MAX) {
        return 0;
    }
    backup_memory_init(&files[0], "f");
    buf_append(&files[0].bytes, data, size);
    read_files(1, EXPORT_REDIS_7_4);

    size_t count = 0;
    for (struct decoder d = decoder_of(bytes_of(data, size));
         d.rest.size > 0 && count < FILES_MAX;) {
        write_file(&d, &files[count++]);
    }
    read_files(count, (enum export_dialect)(size % (EXPORT_VALKEY_9 + 1)));
    return 0;
}
