/*
 * A series is a hash in the metadata group whose field n has a value after its n-th change.
 * So HLEN tells the newest version, and HSETNX of the next field succeeds only if nobody else has
 * changed that. Older fields are emptied, unless the newest builds on them.
 */
#include <inttypes.h>
#include <stdio.h>

#include "gateway/routine/routine.h"

#define NUMBER_BYTES 24u

bool routine_ask_version(struct routine *routine,
                         const char *key,
                         enum command_id id,
                         int64_t version,
                         struct bytes value)
{
    char field[NUMBER_BYTES];
    (void)snprintf(field, sizeof field, "%" PRId64, version);
    struct bytes args[2] = {bytes_of_text(field), value};
    return routine_ask_metadata(routine, id, key, args);
}

bool routine_ask_newest(struct routine *routine, const char *key)
{
    return routine_ask_version(routine, key, COMMAND_ID_HLEN, 0, (struct bytes){0});
}

bool routine_read_version(struct routine *routine, const char *key, int64_t version)
{
    return routine_ask_version(routine, key, COMMAND_ID_HGET, version, (struct bytes){0});
}

/* Returns false only after an error. A version that has been emptied meanwhile is skipped. */
static bool fetch(struct routine *routine, const struct series *series, int64_t version)
{
    const struct bytes *stored = &routine->call.value.text;
    if (!routine_reserve(routine, bytes_of_text(series->key))) {
        return true;
    }
    bool is_good = routine_read_version(routine, series->key, version) &&
                   (stored->size == 0 || series->take(routine, *stored, version));
    routine_release(routine, bytes_of_text(series->key));
    return is_good;
}

bool routine_read_series(struct routine *routine, const struct series *series)
{
    int64_t newest = 0;
    int64_t known_before = *series->known;
    do {
        if (!routine_has_time(routine) || !routine_ask_newest(routine, series->key)) {
            return false;
        }
        newest = routine->call.value.integer;
        routine->is_ahead = newest < known_before || (uint64_t)newest < series->floor;
        if (newest > *series->known && !fetch(routine, series, newest)) {
            return false;
        }
    } while (newest > *series->known);
    return true;
}

bool routine_extend_series(struct routine *routine,
                           const struct series *series,
                           int64_t version,
                           struct bytes value)
{
    /* A gap would make HLEN wrong, and an empty value would pass for a trimmed one. */
    ensure(version > 0 && version - 1 <= *series->known && value.size > 0);
    if (routine->is_ahead) {
        return routine_fail(routine,
                            "TRYAGAIN `dougong recover` has not ended; nothing was changed");
    }
    return routine_ask_version(routine, series->key, COMMAND_ID_HSETNX, version, value) &&
           routine->call.value.integer == 1;
}

void routine_trim_series(struct routine *routine, const struct series *series, int64_t version)
{
    ensure_slow(version < *series->known); /* The newest version stays. */
    if (version > 0 && !routine->all->is_stopped &&
        !routine_ask_version(routine, series->key, COMMAND_ID_HSET, version, bytes_of_text(""))) {
        buf_clear(&routine->out, 0); /* The old version only wastes its space. */
    }
}

/* A write that was sent before the loss may have landed beyond the end, so HLEN hid a gap. */
static void fill_gaps(struct routine *routine,
                      const struct series *series,
                      int64_t last,
                      struct bytes value)
{
    bool goes_on = true;
    for (int64_t version = last - 1; goes_on && version > 0; version--) {
        routine_renew(routine);
        goes_on = routine_ask_newest(routine, series->key) && routine->call.value.integer < last &&
                  routine_ask_version(routine, series->key, COMMAND_ID_HSETNX, version, value);
    }
}

void routine_restate_series(struct routine *routine, const struct series *series, int64_t last)
{
    struct buf value = buf_empty(BUF_UNBOUNDED);
    bool goes_on = routine_read_series(routine, series) && routine_ask_newest(routine, series->key);
    int64_t version = goes_on ? routine->call.value.integer + 1 : 0;
    goes_on = goes_on && version <= last && series->restate(routine, version, &value);
    for (; goes_on && version <= last; version++) {
        reached("recovery: a series is stored anew");
        goes_on = routine_ask_version(routine,
                                      series->key,
                                      version < last ? COMMAND_ID_HSETNX : COMMAND_ID_HSET,
                                      version,
                                      buf_bytes(&value));
        if (goes_on && routine->call.value.integer == 1 && version <= *series->known) {
            routine_trim_series(routine, series, version - 1);
        }
    }
    if (goes_on) {
        fill_gaps(routine, series, last, buf_bytes(&value));
    }
    buf_deinit(&value);
}
