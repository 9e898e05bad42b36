#include "model/evict/settings.h"

#include "base/assert.h"
#include "base/limits.h"

_Static_assert(LIMIT_DATABASES == 16, "a mask has one bit for each database of clients");

/* This is added to the policy if the settings of the history follow. */
#define HAS_HISTORY 0x80u

static const struct {
    uint64_t fallback;
    uint64_t min;
    uint64_t max;
} fields[EVICT_FIELD_COUNT] = {
    [EVICT_FIELD_MAX_BYTES] = {0, 0, INT64_MAX},
    [EVICT_FIELD_POLICY] = {EVICT_NOEVICTION, 0, EVICT_POLICY_COUNT - 1},
    [EVICT_FIELD_DATABASES] = {EVICT_ALL_DATABASES, 1, EVICT_ALL_DATABASES},
    [EVICT_FIELD_HISTORY_MS] = {0, 0, LIMIT_HISTORY_MS},
    [EVICT_FIELD_HISTORY_BYTES] = {HISTORY_BYTES_DEFAULT, HISTORY_BYTES_MIN, INT64_MAX},
    [EVICT_FIELD_HISTORY_VALUE_BYTES] = {0, 0, LIMIT_HISTORY_VALUE_BYTES},
};

static bool is_valid(enum evict_field field, uint64_t value)
{
    return value >= fields[field].min && value <= fields[field].max;
}

static bool names(const struct evict_change *change, enum evict_field field)
{
    return (change->named & 1u << field) != 0;
}

/* ---- settings -------------------------------------------------------------------------------- */

uint64_t evict_settings_get(const struct evict_settings *s, enum evict_field field)
{
    const uint64_t values[EVICT_FIELD_COUNT] = {
        s->max_bytes,
        s->policy,
        s->databases,
        s->history.time_ms,
        s->history.max_bytes > 0 ? s->history.max_bytes : HISTORY_BYTES_DEFAULT,
        s->history.value_bytes,
    };
    return s->version > 0 ? values[field] : fields[field].fallback;
}

static uint64_t value_after(const struct evict_settings *s,
                            const struct evict_change *change,
                            enum evict_field field)
{
    return names(change, field) ? change->values[field] : evict_settings_get(s, field);
}

bool evict_settings_have(const struct evict_settings *s, const struct evict_change *change)
{
    for (enum evict_field f = 0; f < EVICT_FIELD_COUNT; f++) {
        if (value_after(s, change, f) != evict_settings_get(s, f)) {
            return false;
        }
    }
    return true;
}

bool evict_settings_have_history(const struct evict_settings *s)
{
    return s->history.time_ms > 0 || s->history.max_bytes > 0 || s->history.value_bytes > 0;
}

struct evict_settings evict_settings_changed(const struct evict_settings *s,
                                             const struct evict_change *change)
{
    uint64_t history_bytes = value_after(s, change, EVICT_FIELD_HISTORY_BYTES);
    return (struct evict_settings){
        .version = s->version + 1,
        .max_bytes = value_after(s, change, EVICT_FIELD_MAX_BYTES),
        .policy = (enum evict_policy)value_after(s, change, EVICT_FIELD_POLICY),
        .databases = (uint16_t)value_after(s, change, EVICT_FIELD_DATABASES),
        .history.time_ms = value_after(s, change, EVICT_FIELD_HISTORY_MS),
        .history.max_bytes = history_bytes != HISTORY_BYTES_DEFAULT ? history_bytes : 0,
        .history.value_bytes = value_after(s, change, EVICT_FIELD_HISTORY_VALUE_BYTES),
    };
}

void evict_settings_append(struct buf *out, const struct evict_settings *s)
{
    struct encoder e = encoder_append(out, EVICT_SETTINGS_BYTES);
    encode_u64(&e, s->version);
    encode_u64(&e, s->max_bytes);
    encode_u8(&e, (uint8_t)(s->policy | (evict_settings_have_history(s) ? HAS_HISTORY : 0)));
    encode_u16(&e, s->databases);
    if (evict_settings_have_history(s)) {
        buf_append_u64(out, s->history.time_ms);
        buf_append_u64(out, s->history.max_bytes);
        buf_append_u64(out, s->history.value_bytes);
    }
}

void evict_settings_decode(struct decoder *d, struct evict_settings *out)
{
    out->version = decode_u64(d);
    out->max_bytes = decode_u64(d);
    unsigned policy = decode_u8(d);
    out->policy = (enum evict_policy)(policy & ~HAS_HISTORY);
    out->databases = decode_u16(d);
    out->history = (struct history_settings){0};
    if ((policy & HAS_HISTORY) != 0) {
        out->history.time_ms = decode_u64(d);
        out->history.max_bytes = decode_u64(d);
        out->history.value_bytes = decode_u64(d);
        decoder_require(d, out->version > 0 && evict_settings_have_history(out));
    }
    bool is_zero = out->max_bytes == 0 && out->policy == EVICT_NOEVICTION && out->databases == 0;
    decoder_require(d, out->version > 0 ? out->version <= INT64_MAX : is_zero);
    for (enum evict_field f = 0; f < EVICT_FIELD_COUNT; f++) {
        decoder_require(d, is_valid(f, evict_settings_get(out, f)));
    }
}

bool evict_settings_read(struct bytes bytes, struct evict_settings *out)
{
    struct decoder d = decoder_of(bytes);
    evict_settings_decode(&d, out);
    return decoder_is_done(&d);
}

/* ---- changes --------------------------------------------------------------------------------- */

void evict_change_set(struct evict_change *change, enum evict_field field, uint64_t value)
{
    ensure(is_valid(field, value));
    change->named |= (uint8_t)(1u << field);
    change->values[field] = value;
}

struct evict_change evict_change_between(const struct evict_change *before,
                                         const struct evict_change *now,
                                         const struct evict_settings *in_force)
{
    struct evict_change change = {0};
    for (enum evict_field f = 0; f < EVICT_FIELD_COUNT; f++) {
        if (names(now, f) && !(names(before, f) && before->values[f] == now->values[f])) {
            evict_change_set(&change, f, now->values[f]);
        } else if (!names(now, f) && names(before, f) &&
                   before->values[f] == evict_settings_get(in_force, f)) {
            evict_change_set(&change, f, fields[f].fallback);
        }
    }
    return change;
}

void evict_change_append(struct buf *out, const struct evict_change *change)
{
    buf_append(out, &change->named, 1);
    for (enum evict_field f = 0; f < EVICT_FIELD_COUNT; f++) {
        if (names(change, f)) {
            buf_append_u64(out, change->values[f]);
        }
    }
}

bool evict_change_read(struct bytes bytes, struct evict_change *out)
{
    struct decoder d = decoder_of(bytes);
    *out = (struct evict_change){.named = decode_u8(&d)};
    for (enum evict_field f = 0; f < EVICT_FIELD_COUNT; f++) {
        if (names(out, f)) {
            out->values[f] = decode_u64(&d);
            decoder_require(&d, is_valid(f, out->values[f]));
        }
    }
    return decoder_is_done(&d) && out->named < 1u << EVICT_FIELD_COUNT;
}
