/*
 * A series is a hash in the metadata group whose field n has a value after its n-th change.
 * So HLEN tells the newest version, and HSETNX of the next field succeeds only if nobody else has
 * changed that. Older fields are emptied, unless the newest builds on them.
 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "command/admin/cluster.h"
#include "gateway/routine/routine.h"

#define NUMBER_BYTES 24u
/* One read asks for at most so many versions, which is more than a round trip can bring. */
#define SPAN_VERSIONS_MAX 4096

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

static bool ask_span(struct routine *routine, const char *key, int64_t first, size_t count)
{
    char *fields = mem_alloc(count * NUMBER_BYTES);
    struct bytes *args = mem_alloc((1 + count) * sizeof *args);
    args[0] = bytes_of_text(key);
    for (size_t i = 0; i < count; i++) {
        (void)snprintf(fields + i * NUMBER_BYTES, NUMBER_BYTES, "%" PRId64, first + (int64_t)i);
        args[1 + i] = bytes_of_text(fields + i * NUMBER_BYTES);
    }
    struct call_request request = {
        .group = CLUSTER_GROUP_METADATA,
        .id = COMMAND_ID_HMGET,
        .keys = args,
        .key_count = 1 + count,
        .pass = routine->pass,
        .is_renewal = routine->is_renewal,
    };
    bool is_answered = routine_ask_group(routine, &request);
    mem_free(args);
    mem_free(fields);
    return is_answered;
}

/* Takes the newest of these versions. What lies behind a gap is not part of the series. */
static bool take_of_span(struct routine *routine,
                         const struct series *series,
                         int64_t first,
                         size_t count)
{
    if (!ask_span(routine, series->key, first, count)) {
        return false;
    }
    struct bytes rest = routine->call.rest;
    struct bytes stored = {0};
    struct resp_value v;
    int64_t version = 0;
    for (int64_t at = first; resp_value_read(&rest, &v) == STATUS_OK && !resp_value_is_null(&v);
         at++) {
        if (v.text.size > 0) {
            stored = v.text;
            version = at;
        }
    }
    return version == 0 || series->take(routine, stored, version);
}

static bool take_one(struct routine *routine, const struct series *series, int64_t version)
{
    const struct bytes *stored = &routine->call.value.text;
    return routine_read_version(routine, series->key, version) &&
           (stored->size == 0 || series->take(routine, *stored, version));
}

/*
 * Returns false only after an error. A version that has been emptied meanwhile is skipped. Far from
 * a busy writer that happens each time, so a further attempt also asks for the versions that may
 * come during its round trip: twice as many as have come since the one that it has `missed`.
 */
static bool fetch(struct routine *routine,
                  const struct series *series,
                  int64_t version,
                  int64_t missed)
{
    if (!routine_reserve(routine, bytes_of_text(series->key))) {
        return true;
    }
    int64_t span = missed > 0 ? MIN(2 * (version - missed), SPAN_VERSIONS_MAX) : 0;
    bool is_good = span > 0 ? take_of_span(routine, series, version, (size_t)span)
                            : take_one(routine, series, version);
    routine_release(routine, bytes_of_text(series->key));
    return is_good;
}

bool routine_read_series(struct routine *routine, const struct series *series)
{
    int64_t newest = 0;
    int64_t known_before = *series->known;
    do {
        int64_t missed = newest;
        if (!routine_has_time(routine) || !routine_ask_newest(routine, series->key)) {
            return false;
        }
        newest = routine->call.value.integer;
        routine->is_ahead = newest < known_before || (uint64_t)newest < series->floor;
        if (newest > *series->known && !fetch(routine, series, newest, missed)) {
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
