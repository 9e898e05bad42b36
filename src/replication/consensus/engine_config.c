/* This file converts configurations between our disk and wire format and libraft's forms. */
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "replication/consensus/engine_internal.h"

/*
 * A version byte and a count byte come first. Each member has an 8-byte id, and 0 if it is a
 * learner or else 1 plus its side.
 */
#define CONFIG_VERSION 1u
#define CONFIG_HEADER_BYTES 2u
#define CONFIG_MEMBER_BYTES 9u

unsigned engine_config_voters(const struct engine_config *config)
{
    unsigned voters = 0;
    for (unsigned i = 0; i < config->count; i++) {
        voters += config->members[i].is_voter;
    }
    return voters;
}

bool engine_config_is_voter(const struct engine_config *config, uint64_t id)
{
    for (unsigned i = 0; i < config->count; i++) {
        if (config->members[i].id == id) {
            return config->members[i].is_voter;
        }
    }
    return false;
}

bool engine_config_is_joint(const struct engine_config *config)
{
    for (unsigned i = 0; i < config->count; i++) {
        if (config->members[i].side != ENGINE_STAYING) {
            return true;
        }
    }
    return false;
}

void engine_config_without(const struct engine_config *config,
                           enum engine_side side,
                           struct engine_config *out_config)
{
    ensure(side != ENGINE_STAYING);
    *out_config = *config;
    for (unsigned i = 0; i < config->count; i++) {
        struct engine_member *m = &out_config->members[i];
        *m = (struct engine_member){.id = m->id, .is_voter = m->is_voter && m->side != side};
    }
}

static uint64_t agreed_without(const struct engine_config *config,
                               enum engine_side side,
                               const uint64_t *values)
{
    uint64_t sorted[ENGINE_MEMBERS_MAX];
    unsigned voters = 0;
    for (unsigned i = 0; i < config->count; i++) {
        if (config->members[i].is_voter && config->members[i].side != side) {
            unsigned at = voters++;
            for (; at > 0 && sorted[at - 1] < values[i]; at--) {
                sorted[at] = sorted[at - 1];
            }
            sorted[at] = values[i];
        }
    }
    return voters > 0 ? sorted[voters / 2] : 0;
}

uint64_t engine_config_agreed(const struct engine_config *config, const uint64_t *values)
{
    uint64_t by_old = agreed_without(config, ENGINE_INCOMING, values);
    if (!engine_config_is_joint(config)) {
        return by_old;
    }
    uint64_t by_new = agreed_without(config, ENGINE_OUTGOING, values);
    return MIN(by_old, by_new);
}

/* A sole voter leads without an election (G4), so it is never a set of a joint configuration. */
static bool has_enough_voters(const struct engine_config *config)
{
    struct engine_config old_set;
    struct engine_config new_set;
    engine_config_without(config, ENGINE_INCOMING, &old_set);
    engine_config_without(config, ENGINE_OUTGOING, &new_set);
    unsigned least = engine_config_is_joint(config) ? 2 : 1;
    return engine_config_voters(&old_set) >= least && engine_config_voters(&new_set) >= least;
}

bool engine_config_is_valid(const struct engine_config *config)
{
    if (config->count == 0 || config->count > ENGINE_MEMBERS_MAX) {
        return false;
    }
    for (unsigned i = 0; i < config->count; i++) {
        const struct engine_member *m = &config->members[i];
        if (m->id == 0 || (!m->is_voter && m->side != ENGINE_STAYING)) {
            return false;
        }
        for (unsigned j = 0; j < i; j++) {
            if (config->members[j].id == config->members[i].id) {
                return false;
            }
        }
    }
    return has_enough_voters(config);
}

bool engine_config_is_same(const struct engine_config *a, const struct engine_config *b)
{
    bool is_same = a->count == b->count;
    for (unsigned i = 0; is_same && i < a->count; i++) {
        is_same = a->members[i].id == b->members[i].id &&
                  a->members[i].is_voter == b->members[i].is_voter &&
                  a->members[i].side == b->members[i].side;
    }
    return is_same;
}

bool engine_config_is_one_change(const struct engine_config *from, const struct engine_config *to)
{
    struct engine_config set;
    if (engine_config_is_joint(from)) {
        engine_config_without(from, ENGINE_OUTGOING, &set);
        return engine_config_is_same(&set, to);
    }
    if (engine_config_is_joint(to)) {
        engine_config_without(to, ENGINE_INCOMING, &set);
        return engine_config_is_same(&set, from);
    }
    const struct engine_config *longer = from->count > to->count ? from : to;
    const struct engine_config *shorter = longer == from ? to : from;
    if (longer->count - shorter->count > 1) {
        return false;
    }
    unsigned skipped = 0;
    unsigned changed = 0;
    for (unsigned i = 0; i < shorter->count; i++) {
        const struct engine_member *b = &shorter->members[i];
        if (longer->count > shorter->count && skipped == 0 && longer->members[i].id != b->id) {
            skipped = 1;
        }
        const struct engine_member *a = &longer->members[i + skipped];
        if (a->id != b->id) {
            return false;
        }
        changed += a->is_voter != b->is_voter;
    }
    return changed + (longer->count - shorter->count) == 1;
}

void engine_config_encode(const struct engine_config *config, struct buf *out)
{
    ensure(engine_config_is_valid(config));
    struct encoder e =
        encoder_append(out, CONFIG_HEADER_BYTES + config->count * CONFIG_MEMBER_BYTES);
    encode_u8(&e, CONFIG_VERSION);
    encode_u8(&e, (uint8_t)config->count);
    for (unsigned i = 0; i < config->count; i++) {
        encode_u64(&e, config->members[i].id);
        encode_u8(&e, (uint8_t)(config->members[i].is_voter + config->members[i].side));
    }
}

enum status engine_config_decode(struct bytes payload, struct engine_config *out_config)
{
    struct decoder d = decoder_of(payload);
    decoder_require(&d, decode_u8(&d) == CONFIG_VERSION);
    struct engine_config config = {.count = decode_u8(&d)};
    decoder_require(&d, config.count <= ENGINE_MEMBERS_MAX);
    for (unsigned i = 0; i < config.count && !d.has_failed; i++) {
        config.members[i].id = decode_u64(&d);
        uint8_t role = decode_u8(&d);
        decoder_require(&d, role <= 1 + ENGINE_INCOMING);
        config.members[i].is_voter = role > 0;
        config.members[i].side = role > 0 ? (enum engine_side)(role - 1) : ENGINE_STAYING;
    }
    if (!decoder_is_done(&d) || !engine_config_is_valid(&config)) {
        return STATUS_MALFORMED;
    }
    *out_config = config;
    return STATUS_OK;
}

void engine_config_to_raft(const struct engine_config *config, struct raft_configuration *out)
{
    bool is_joint = engine_config_is_joint(config);
    raft_configuration_init(out);
    for (unsigned i = 0; i < config->count; i++) {
        char address[1 + ENGINE_ADDRESS_BYTES] = {
            (char)(ENGINE_SIDE_LETTER + config->members[i].side)};
        engine_address(config->members[i].id, is_joint ? address + 1 : address);
        /* Learners map to libraft's stand-bys, which receive entries. Its spares do not. */
        int role = config->members[i].is_voter ? RAFT_VOTER : RAFT_STANDBY;
        int rv = raft_configuration_add(out, config->members[i].id, address, role);
        ensure(rv == 0);
    }
}

void engine_config_from_raft(const struct raft_configuration *config,
                             uint64_t index,
                             struct engine_config *out)
{
    ensure(config->n <= ENGINE_MEMBERS_MAX);
    *out = (struct engine_config){.index = index, .count = config->n};
    for (unsigned i = 0; i < config->n; i++) {
        out->members[i].id = config->servers[i].id;
        out->members[i].is_voter = config->servers[i].role == RAFT_VOTER;
    }
    for (unsigned i = 0; engine_is_joint(config) && i < config->n; i++) {
        out->members[i].side =
            (enum engine_side)(config->servers[i].address[0] - ENGINE_SIDE_LETTER);
    }
}

/* Converts a CHANGE payload to libraft's encoding. The caller frees the result with raft_free. */
static struct raft_buffer raft_encode(struct bytes payload)
{
    struct engine_config config;
    enum status s = engine_config_decode(payload, &config);
    ensure(s == STATUS_OK);
    struct raft_configuration configuration;
    engine_config_to_raft(&config, &configuration);
    struct raft_buffer out;
    int rv = raft_configuration_encode(&configuration, &out);
    ensure(rv == 0);
    raft_configuration_close(&configuration);
    return out;
}

void *engine_entries_to_raft(const struct engine_entry *entries,
                             size_t count,
                             struct raft_entry *out)
{
    size_t used = 0;
    uint8_t *block = raft_malloc(1);
    for (size_t i = 0; i < count; i++) {
        out[i] = (struct raft_entry){.term = entries[i].term, .type = RAFT_COMMAND};
        if (entries[i].kind == ENGINE_ENTRY_NOOP) {
            out[i].type = RAFT_BARRIER;
        }
        if (entries[i].kind == ENGINE_ENTRY_CHANGE) {
            struct raft_buffer encoded = raft_encode(entries[i].payload);
            block = raft_realloc(block, used + encoded.len);
            memcpy(block + used, encoded.base, encoded.len);
            out[i].type = RAFT_CHANGE;
            out[i].buf.len = encoded.len;
            used += encoded.len;
            raft_free(encoded.base);
        }
    }
    /* The pointers are set last, because the block may have moved while it grew. */
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        out[i].batch = block;
        out[i].buf.base = out[i].type == RAFT_CHANGE ? block + at : NULL;
        at += out[i].buf.len;
    }
    return block;
}
