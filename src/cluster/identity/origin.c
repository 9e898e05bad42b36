#include "cluster/identity/origin.h"

#include "base/codec.h"
#include "base/crc.h"
#include "cluster/identity/identity.h"

/* A marked id has 6 random bytes, 6 of the time, and 4 of the mark. */
#define TIME_AT 6u
#define TIME_MASK (((uint64_t)1 << 48) - 1)
#define MARK_AT 12u
#define MARK 0x6f747561u /* "auto" */
/* One random id may look marked by chance. */
#define MARKED_MIN 2u

void origin_mark(uint8_t id[MAP_ID_BYTES], uint64_t wall_ms)
{
    put_u64_le(id + TIME_AT, wall_ms);
    put_u32_le(id + MARK_AT, MARK);
}

uint64_t origin_unattended_ms(const struct map *map)
{
    uint64_t sorted[IDENTITY_INITIAL_MEMBERS_MAX];
    uint32_t count = 0;
    for (uint32_t n = 1; n <= map->node_count && n <= IDENTITY_INITIAL_MEMBERS_MAX; n++) {
        const uint8_t *id = map_node(map, n)->profile.id;
        if (get_u32_le(id + MARK_AT) != MARK) {
            continue;
        }
        uint64_t ms = get_u64_le(id + TIME_AT) & TIME_MASK;
        uint32_t at = count++;
        for (; at > 0 && sorted[at - 1] > ms; at--) {
            sorted[at] = sorted[at - 1];
        }
        sorted[at] = ms;
    }
    return count >= MARKED_MIN ? sorted[count / 2] : 0;
}

/* A node that is left over from a dead cluster serves nothing, and must not stop its successor. */
bool origin_gives_way(const struct map *map,
                      const struct origin_note *caller,
                      const struct origin_meeting *m)
{
    uint64_t own_ms = origin_unattended_ms(map);
    bool seems_younger = caller->founded_ms < own_ms;
    if (m->age_ms >= ORIGIN_PROBATION_MS) {
        return m->is_unbroken && seems_younger && caller->is_serving;
    }
    /* An older build does not say whom it calls, so it may never have had this address. */
    bool is_proven = m->is_unbroken != m->is_caller_unbroken && caller->callee != 0;
    return own_ms != 0 && (is_proven ? m->is_unbroken : seems_younger);
}

/* ---- bytes ----------------------------------------------------------------------------------- */

uint32_t origin_digest(const char *text)
{
    return text != NULL ? crc32c(0, text, strlen(text)) : 0;
}

uint32_t origin_note_encode(const struct origin_note *note, uint8_t out[ORIGIN_NOTE_BYTES_MAX])
{
    struct encoder e = encoder_of(out, ORIGIN_NOTE_BYTES_MAX);
    encode_u64(&e, note->founded_ms);
    encode_u32(&e, note->callee);
    encode_u8(&e, note->is_serving);
    encode_u32(&e, (uint32_t)strlen(note->peer));
    encode_bytes(&e, bytes_of_text(note->peer));
    return (uint32_t)(e.at - out);
}

bool origin_note_decode(struct bytes bytes, struct origin_note *out_note)
{
    char text[MAP_WORD_BYTES] = "";
    struct decoder d = decoder_of(bytes);
    *out_note = (struct origin_note){.founded_ms = decode_u64(&d)};
    out_note->callee = decode_u32(&d);
    out_note->is_serving = decode_bool(&d);
    struct bytes peer = decode_sized(&d);
    if (d.has_failed || peer.size >= sizeof text) {
        return false;
    }
    bytes_copy(text, peer);
    map_set_word(out_note->peer, text);
    return true;
}
