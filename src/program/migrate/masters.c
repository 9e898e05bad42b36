#include "program/migrate/masters.h"

#include <ctype.h>
#include <stdio.h>

#include "base/crc.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"

/* A reply that ends early yields empty values. */
static struct resp_value take_value(struct bytes *reply)
{
    struct resp_value v = {0};
    return resp_value_read(reply, &v) == STATUS_OK ? v : (struct resp_value){0};
}

enum status master_ask(struct master m,
                       const char *const *words,
                       struct bytes *out_text,
                       struct error *error)
{
    struct bytes reply = {0};
    enum status s = m.all->source->ask(m.all->source, master_address(m), words, &reply, error);
    *out_text = take_value(&reply).text;
    return s;
}

/* ---- INFO ------------------------------------------------------------------------------------ */

/* Returns all that follows these words, or a decoder that has failed. */
static struct decoder behind(struct bytes info, const char *words)
{
    const uint8_t *at = info.size > 0 ? memmem(info.data, info.size, words, strlen(words)) : NULL;
    struct decoder d = decoder_of(info);
    (void)decode_bytes(&d, at != NULL ? (size_t)(at - info.data) + strlen(words) : SIZE_MAX);
    return d;
}

/* Also takes the character that ends the number. */
static uint64_t take_number(struct decoder *d)
{
    uint64_t number = 0;
    for (uint8_t c = decode_u8(d); isdigit(c); c = decode_u8(d)) {
        number = number * 10 + (uint64_t)(c - '0');
    }
    return number;
}

enum status master_info(struct master m, struct master_info *out_info, struct error *error)
{
    struct bytes info;
    enum status s = master_ask(m, (const char *[]){"INFO", NULL}, &info, error);
    return s == STATUS_OK ? master_info_read(m, info, out_info, error) : s;
}

static void read_history(struct bytes info, struct master_info *out_info)
{
    struct decoder run = behind(info, "\nrun_id:");
    struct decoder id = behind(info, "\nmaster_replid2:");
    struct decoder offset = behind(info, "\nsecond_repl_offset:");
    struct decoder time = behind(info, "\nserver_time_usec:");
    struct bytes run_id = decode_bytes(&run, REPLICATION_ID_BYTES);
    /* A replica's process vouches for nothing, because any full sync replaces its data. */
    if (out_info->is_master && !run.has_failed) {
        out_info->position.process = crc64_jones(0, run_id.data, run_id.size);
    }
    decode_into(&id, out_info->previous.id, REPLICATION_ID_BYTES);
    out_info->previous.offset = take_number(&offset);
    out_info->time_ms = take_number(&time) / MS_US;
}

enum status master_info_read(struct master m,
                             struct bytes info,
                             struct master_info *out_info,
                             struct error *error)
{
    struct decoder version = behind(info, "\nredis_version:");
    struct decoder offset = behind(info, "\nmaster_repl_offset:");
    struct decoder id = behind(info, "\nmaster_replid:");
    uint64_t major = take_number(&version);
    if (major < 6 || (major == 6 && take_number(&version) < 2)) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s: a Redis before 6.2 cannot pause its writes for the switch; upgrade "
                         "it, or stop its clients and import a dump",
                         master_address(m));
    }
    if (id.has_failed || offset.has_failed || !behind(info, "\ndougong_version:").has_failed) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s has no replication stream; --follow names Redis itself, not a "
                         "Sentinel, a proxy or Dougong",
                         master_address(m));
    }
    *out_info = (struct master_info){.position.offset = take_number(&offset),
                                     .is_master = !behind(info, "\nrole:master").has_failed,
                                     .is_cluster = !behind(info, "\ncluster_enabled:1").has_failed,
                                     .has_functions = major >= 7};
    decode_into(&id, out_info->position.id, REPLICATION_ID_BYTES);
    read_history(info, out_info);
    for (unsigned d = 0; d < LIMIT_DATABASES; d++) {
        char words[24];
        (void)snprintf(words, sizeof words, "\ndb%u:keys=", d);
        struct decoder keys = behind(info, words);
        out_info->keys[d] = take_number(&keys);
    }
    return STATUS_OK;
}

/* ---- CLUSTER SLOTS --------------------------------------------------------------------------- */

/*
 * A node without a known host is on that of the asked one. A node has no port either once another
 * has answered in its place, as after a restart on an empty volume. Its id then keeps it apart from
 * other such nodes.
 */
static bool take_address(struct bytes *range, const char *asked, char out_address[ADDRESS_BYTES])
{
    (void)take_value(range);
    struct bytes host = take_value(range).text;
    int64_t port = take_value(range).integer;
    if (port == 0) {
        (void)snprintf(out_address,
                       ADDRESS_BYTES,
                       "node %.64s",
                       target_quote(take_value(range).text).text);
        return true;
    }
    if (host.size == 0) {
        host = address_host(bytes_of_text(asked));
    }
    bool is_ipv6 = memchr(host.data, ':', host.size) != NULL;
    int size = snprintf(out_address,
                        ADDRESS_BYTES,
                        "%s%.*s%s:%d",
                        is_ipv6 ? "[" : "",
                        (int)host.size,
                        (const char *)host.data,
                        is_ipv6 ? "]" : "",
                        (int)port);
    bool is_good = size > 0 && size < (int)ADDRESS_BYTES;
    for (size_t i = 0; i < host.size && is_good; i++) {
        is_good = isgraph(host.data[i]) != 0;
    }
    return is_good;
}

/* From 6.2 on, Redis lists the ranges in the order of their slots. */
static bool take_slots(struct masters *m, struct bytes reply, const char *asked)
{
    m->count = 0;
    for (size_t slot = 0; slot < SLOT_COUNT; slot++) {
        m->owner[slot] = IMPORT_MASTERS_MAX;
    }
    (void)take_value(&reply);
    for (struct bytes range; resp_reply_take(&reply, &range);) {
        char address[ADDRESS_BYTES] = {0};
        uint32_t number = 0;
        (void)take_value(&range);
        uint64_t first = (uint64_t)take_value(&range).integer;
        uint64_t last = (uint64_t)take_value(&range).integer;
        bool is_good = take_address(&range, asked, address);
        while (number < m->count && strcmp(m->address[number], address) != 0) {
            number++;
        }
        if (!is_good || last >= SLOT_COUNT || number == IMPORT_MASTERS_MAX) {
            return false;
        }
        if (number == m->count) {
            memcpy(m->address[m->count++], address, sizeof address);
        }
        for (uint64_t slot = first; slot <= last; slot++) {
            m->owner[slot] = (uint16_t)number;
        }
    }
    return m->count > 0;
}

static enum status find_at(struct masters *m, const char *address, struct error *error)
{
    struct master_info info = {0};
    struct bytes reply;
    m->count = 1;
    (void)snprintf(m->address[0], ADDRESS_BYTES, "%s", address);
    enum status s = master_info((struct master){m, 0}, &info, error);
    m->is_cluster = info.is_cluster;
    if (s == STATUS_OK && !m->is_cluster && m->source->addresses->count > 1) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s is in no Cluster, so it must be the only address of --follow",
                         address);
    }
    if (s != STATUS_OK || !m->is_cluster) {
        return s;
    }
    s = m->source->ask(m->source,
                       address,
                       (const char *[]){"CLUSTER", "SLOTS", NULL},
                       &reply,
                       error);
    if (s == STATUS_OK && !take_slots(m, reply, address)) {
        return error_set(error,
                         STATUS_IO,
                         "%s: CLUSTER SLOTS does not name 1 to %u masters",
                         address,
                         IMPORT_MASTERS_MAX);
    }
    return s;
}

enum status masters_find(struct masters *m, struct error *error)
{
    const struct address_list *given = m->source->addresses;
    uint32_t count = given->count + (m->is_cluster ? m->count : 0);
    struct masters *found = mem_alloc_zero(sizeof *found);
    enum status s = STATUS_IO;
    found->source = m->source;
    for (uint32_t i = 0; i < count && s == STATUS_IO; i++) {
        s = find_at(found, i < given->count ? given->text[i] : m->address[i - given->count], error);
    }
    if (s == STATUS_OK) {
        *m = *found;
    }
    mem_free(found);
    return s;
}

uint64_t masters_layout(const struct masters *m)
{
    return crc64_jones(m->count, m->owner, sizeof m->owner);
}
