/* Fuzzes what an import reads: a dump, whose values all become pieces, or a replication stream. */
#include "program/migrate/recreate.h"
#include "program/migrate/replay.h"

#define INPUT_BYTES_MAX (8u * KIB)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* No claim of an input may be believed. libFuzzer itself needs two thirds of this. */
const char *sanitizer_options(void) __asm__("__asan_default_options");
const char *sanitizer_options(void)
{
    return "max_allocation_size_mb=32";
}

/* Entries that share their fields can become very many bytes, so one full batch is enough. */
static bool stop(void *owner)
{
    batch_clear(owner);
    return false;
}

static void read_dump(struct bytes dump)
{
    struct rdb_file file;
    struct batch batch;
    struct recreation r = {.file = &file, .batch = &batch, .flush = stop, .owner = &batch};
    batch_init(&batch);
    rdb_file_open(&file, dump);
    for (struct rdb_item item; rdb_file_next(&file, &item);) {
        if (item.kind == RDB_ITEM_KEY && item.obstacle == NULL && !recreate_key(&r, &item)) {
            batch_clear(&batch);
        }
    }
    (void)rdb_file_verify(&file);
    rdb_file_close(&file);
    batch_deinit(&batch);
}

static enum status refuse(struct client_link *l)
{
    (void)l;
    return STATUS_INVALID;
}

static uint64_t now_ms(struct client_link *l)
{
    (void)l;
    return 0;
}

static void note(const char *line)
{
    for (; *line != '\0'; line++) {
        ensure(*line >= ' ' && *line <= '~');
    }
}

/* The first batch is made, and then finds no cluster. */
static void read_stream(struct bytes stream)
{
    static struct masters masters = {.count = 1, .is_cluster = true};
    struct client_link link = {.connect = refuse, .now_ms = now_ms};
    struct import_options options = {.link = &link, .note = note, .skips = true};
    struct target *t = target_create(&options);
    t->is_owner = true;
    ensure(!replay_some(t, (struct master){&masters, 0}, stream));
    enum status s = target_destroy(t);
    ensure(s == STATUS_OK || s == STATUS_INVALID);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size > INPUT_BYTES_MAX) {
        return 0;
    }
    if (size > 0 && data[0] == '*') {
        read_stream(bytes_of(data, size));
    } else {
        read_dump(bytes_of(data, size));
    }
    return 0;
}
