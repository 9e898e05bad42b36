/* This file converts configurations between our disk and wire format and libraft's forms. */
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "consensus/engine_internal.h"

/* A version byte and a count byte come first, and per member an 8-byte id and 1 if it votes. */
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

bool engine_config_is_valid(const struct engine_config *config)
{
    if (config->count == 0 || config->count > ENGINE_MEMBERS_MAX) {
        return false;
    }
    for (unsigned i = 0; i < config->count; i++) {
        if (config->members[i].id == 0) {
            return false;
        }
        for (unsigned j = 0; j < i; j++) {
            if (config->members[j].id == config->members[i].id) {
                return false;
            }
        }
    }
    return engine_config_voters(config) > 0;
}

bool engine_config_is_one_change(const struct engine_config *from, const struct engine_config *to)
{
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
        encode_u8(&e, config->members[i].is_voter);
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
        config.members[i].is_voter = decode_bool(&d);
    }
    if (!decoder_is_done(&d) || !engine_config_is_valid(&config)) {
        return STATUS_MALFORMED;
    }
    *out_config = config;
    return STATUS_OK;
}

void engine_config_to_raft(const struct engine_config *config, struct raft_configuration *out)
{
    raft_configuration_init(out);
    for (unsigned i = 0; i < config->count; i++) {
        char address[ENGINE_ADDRESS_BYTES];
        engine_address(config->members[i].id, address);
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
