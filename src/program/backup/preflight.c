#include "program/backup/preflight.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "base/escape.h"
#include "program/backup/footprint.h"

#define PROBE_WORDS_MAX 4u
/* The rights for this many keys are tried in one round trip. */
#define KEY_PROBES_MAX 512u
#define KEY_SHOWN_BYTES 100u
/* An objection takes no further key once its list has this size. */
#define KEY_LIST_BYTES 200u

__attribute__((format(printf, 3, 4))) static void object(struct error *all,
                                                         enum status code,
                                                         const char *format,
                                                         ...)
{
    char text[sizeof all->text];
    va_list values;
    va_start(values, format);
    (void)vsnprintf(text, sizeof text, format, values);
    va_end(values);
    error_join(all, code, text);
}

enum status preflight_conclude(struct client_link *link, const struct error *all)
{
    return all->code == STATUS_OK ? STATUS_OK : error_set(&link->error, all->code, "%s", all->text);
}

/* ---- limits ---------------------------------------------------------------------------------- */

/* Returns nothing if the lines lack the field. */
static struct bytes field_of(struct bytes lines, const char *name)
{
    char head[64];
    size_t size = (size_t)snprintf(head, sizeof head, "\n%s:", name);
    const uint8_t *at = lines.size > 0 ? memmem(lines.data, lines.size, head, size) : NULL;
    if (at == NULL) {
        return (struct bytes){0};
    }
    struct bytes rest = bytes_from(lines, (size_t)(at - lines.data) + size);
    const uint8_t *end = memchr(rest.data, '\r', rest.size);
    return bytes_of(rest.data, end != NULL ? (size_t)(end - rest.data) : 0);
}

/* A number outside the range stands for no limit. */
static uint64_t limit_of(struct bytes lines, const char *name, int64_t least, int64_t end)
{
    int64_t n = 0;
    bool is_limit = bytes_to_i64(field_of(lines, name), &n) && n >= least && n < end;
    return is_limit ? (uint64_t)n : MEMORY_UNBOUNDED;
}

static struct preflight_limits limits_of(struct bytes lines)
{
    enum evict_policy policy = EVICT_NOEVICTION;
    uint64_t used = limit_of(lines, "maxmemory_used", 0, INT64_MAX);
    (void)evict_policy_parse(field_of(lines, "maxmemory_policy"), &policy);
    return (struct preflight_limits){
        .maxmemory = limit_of(lines, "maxmemory", 1, MEMORY_UNBOUNDED),
        .used_bytes = used < MEMORY_UNBOUNDED ? used : 0,
        .evicts = policy != EVICT_NOEVICTION,
        .request_bytes =
            limit_of(lines, "request_bytes_max", MEMORY_ELEMENT_BYTES_MIN, LIMIT_COMMAND_BYTES),
        .element_bytes =
            limit_of(lines, "element_bytes_max", MEMORY_ELEMENT_BYTES_MIN, LIMIT_VALUE_BYTES),
        .disk_capacity = limit_of(lines, "disk_capacity", 0, INT64_MAX),
        .disk_capacity_ample = limit_of(lines, "disk_capacity_ample", 0, INT64_MAX),
        .disk_free = limit_of(lines, "disk_free", 0, INT64_MAX),
        .disk_free_ample = limit_of(lines, "disk_free_ample", 0, INT64_MAX),
    };
}

struct preflight_limits preflight_no_limits(void)
{
    return limits_of((struct bytes){0});
}

/* An older node tells a part of them in INFO, if the user may ask for that. */
enum status preflight_ask(struct client_link *link, struct preflight_limits *out_limits)
{
    struct bytes info[] = {bytes_of_text("INFO"), bytes_of_text("memory")};
    struct client_reply reply;
    enum status s = client_call(link, &reply, NULL, "LOAD LIMITS");
    if (s == STATUS_INVALID) {
        s = link->send(link, info, COUNT_OF(info));
        s = s == STATUS_OK ? client_receive(link, &reply) : s;
    }
    *out_limits = s == STATUS_OK ? limits_of(reply.value.text) : preflight_no_limits();
    return s == STATUS_INVALID ? STATUS_OK : s;
}

void preflight_check_maxmemory(const struct preflight_limits *l, uint64_t bytes, struct error *all)
{
    if (bytes > l->maxmemory) {
        object(all,
               STATUS_TOO_LARGE,
               "the data has about %" PRIu64 " bytes, and the cluster a maxmemory of %" PRIu64
               " bytes, so keys would be evicted or writes refused; first raise it, or lift "
               "it with `CONFIG SET maxmemory 0`",
               bytes,
               l->maxmemory);
    }
}

uint64_t preflight_disk_bytes_max(const struct preflight_limits *l)
{
    return l->evicts ? l->disk_capacity_ample : l->disk_capacity;
}

void preflight_check_disks(const struct preflight_limits *l, uint64_t bytes, struct error *all)
{
    if (bytes > preflight_disk_bytes_max(l)) {
        object(all,
               STATUS_NO_SPACE,
               "the data takes about %" PRIu64 " MiB, and the cluster's disks are %s at %" PRIu64
               " MiB; first make room, add nodes, or lower --disk-reserve",
               (bytes + MIB - 1) / MIB,
               l->evicts ? "so short that keys are evicted" : "full",
               preflight_disk_bytes_max(l) / MIB);
    }
}

/* ---- rights ---------------------------------------------------------------------------------- */

/* Rights are judged before arguments, so these change nothing. */
static const struct probe {
    enum preflight_right right;
    const char *rule;
    const char *words[PROBE_WORDS_MAX];
} probes[] = {
    {PREFLIGHT_RECORDS, "+dougong|catalog", {"DOUGONG", "CATALOG", "STATE"}},
    {PREFLIGHT_SETTINGS, "+config|set", {"CONFIG", "SET", "check-of-rights", ""}},
    {PREFLIGHT_DELTAS, "+dougong|standby", {"DOUGONG", "STANDBY", "CLUSTER"}},
    {PREFLIGHT_CLOCK, "+time", {"TIME"}},
};

static enum status try_probe(struct client_link *link, const struct probe *p, struct error *all)
{
    struct bytes args[PROBE_WORDS_MAX];
    struct client_reply reply;
    size_t count = 0;
    for (; count < PROBE_WORDS_MAX && p->words[count] != NULL; count++) {
        args[count] = bytes_of_text(p->words[count]);
    }
    enum status s = link->send(link, args, count);
    s = s == STATUS_OK ? client_receive(link, &reply) : s;
    if (client_last_error(link, s) == CLIENT_NO_PERMISSION) {
        object(all,
               s,
               "%s: this takes the rights %s%s",
               link->error.text,
               p->rule,
               p->right == PREFLIGHT_SETTINGS ? ", or --keep-settings" : "");
    }
    return s == STATUS_INVALID ? STATUS_OK : s;
}

enum status preflight_check_rights(struct client_link *link, unsigned rights, struct error *all)
{
    enum status s = STATUS_OK;
    for (size_t i = 0; i < COUNT_OF(probes) && s == STATUS_OK; i++) {
        if ((probes[i].right & rights) != 0) {
            s = try_probe(link, &probes[i], all);
        }
    }
    return s;
}

/* ---- records --------------------------------------------------------------------------------- */

/* A record has a key and some framing besides its element, whose name may be as large. */
uint64_t preflight_record_bytes_max(uint64_t element_bytes)
{
    return 2 * (element_bytes + LIMIT_KEY_BYTES);
}

static void describe_key(struct buf *out, struct backup_key key)
{
    buf_clear(out, SIZE_MAX);
    buf_append_text(out, "\"");
    escape_for_terminal(out, bytes_of(key.name.data, MIN(key.name.size, KEY_SHOWN_BYTES)));
    buf_printf(out, "\"%s of ", key.name.size > KEY_SHOWN_BYTES ? "..." : "");
    if (key.database == DATABASE_ZNODES) {
        buf_append_text(out, "the znodes");
    } else {
        buf_printf(out, "database %u", key.database);
    }
}

static enum status send_key_probe(struct client_link *link, struct bytes key)
{
    struct bytes none = bytes_of_text("");
    struct bytes args[] = {bytes_of_text("DOUGONG"), bytes_of_text("FILL"), key, none, none};
    return link->send(link, args, COUNT_OF(args));
}

static enum status receive_key_probes(struct client_link *link, size_t count, uint64_t *refusals)
{
    for (struct client_reply reply; count > 0; count--) {
        enum status s = client_receive(link, &reply);
        *refusals += client_last_error(link, s) == CLIENT_NO_PERMISSION;
        if (s != STATUS_OK && s != STATUS_INVALID) {
            return s;
        }
    }
    return STATUS_OK;
}

/* Ends with the first round trip that has a refusal. */
static enum status probe_each_key(struct client_link *link,
                                  struct backup_chain *chain,
                                  uint64_t *refusals)
{
    struct backup_record r;
    struct error ignored;
    enum status s = STATUS_OK;
    size_t sent = 0;
    backup_chain_rewind(chain);
    while (s == STATUS_OK && *refusals == 0 &&
           backup_chain_next(chain, &r, &ignored) == STATUS_OK) {
        if (backup_has_key(r.kind)) {
            s = send_key_probe(link, r.key.name);
            sent++;
        }
        if (s == STATUS_OK && sent == KEY_PROBES_MAX) {
            s = receive_key_probes(link, sent, refusals);
            sent = 0;
        }
    }
    backup_chain_rewind(chain);
    return s == STATUS_OK ? receive_key_probes(link, sent, refusals) : s;
}

/* Only ~* is likely to match the key "\1". A user who has that needs no pass through the keys. */
enum status preflight_check_keys(struct client_link *link,
                                 struct backup_chain *chain,
                                 struct error *all)
{
    uint64_t refusals = 0;
    enum status s = send_key_probe(link, bytes_of_text("\1"));
    s = s == STATUS_OK ? receive_key_probes(link, 1, &refusals) : s;
    if (s == STATUS_OK && refusals > 0 && chain != NULL) {
        refusals = 0;
        s = probe_each_key(link, chain, &refusals);
    }
    if (refusals > 0) {
        error_join(
            all,
            STATUS_INVALID,
            "NOPERM the user may not restore all keys: this takes the rights ~* +dougong|fill");
    }
    return s;
}

/* Nodes see only the pieces of a large record, and could not refuse to join them (MEM-2). */
void preflight_check_records(const struct preflight_limits *l,
                             struct backup_chain *chain,
                             void (*note)(const char *line),
                             struct error *all)
{
    uint64_t largest = backup_chain_summary(chain)->largest_bytes;
    uint64_t most = preflight_record_bytes_max(l->element_bytes);
    if (largest <= most) {
        return;
    }
    struct buf key = buf_empty(BUF_UNBOUNDED); /* It is empty once it has been named. */
    struct buf list = buf_empty(BUF_UNBOUNDED);
    struct error ignored;
    uint64_t count = 0;
    backup_chain_rewind(chain);
    for (struct backup_record r; backup_chain_next(chain, &r, &ignored) == STATUS_OK;) {
        if (backup_has_key(r.kind)) {
            describe_key(&key, r.key);
        }
        if (key.size == 0 || backup_chain_encoded(chain).size <= most) {
            continue;
        }
        if (list.size < KEY_LIST_BYTES) {
            buf_append_text(&list, count > 0 ? ", " : "");
            buf_append_bytes(&list, buf_bytes(&key));
        }
        if (note != NULL) {
            buf_append_text(&key, " has an element that is too large");
            buf_append_u8(&key, '\0');
            note((const char *)key.data);
        }
        count++;
        buf_clear(&key, SIZE_MAX);
    }
    backup_chain_rewind(chain);
    buf_append_u8(&list, '\0');
    object(all,
           STATUS_TOO_LARGE,
           "an element takes %" PRIu64 " bytes, but may have at most %" PRIu64 " " MEMORY_HINT
           "; keys in the way (%" PRIu64 "): %s",
           largest,
           2 * l->element_bytes,
           count,
           (const char *)list.data);
    buf_deinit(&key);
    buf_deinit(&list);
}

void preflight_check_backup(const struct preflight_limits *l,
                            struct backup_chain *chain,
                            void (*note)(const char *line),
                            struct error *all)
{
    /* Data that fits without compression needs no further pass. */
    if (backup_chain_summary(chain)->counts.bytes > preflight_disk_bytes_max(l)) {
        preflight_check_disks(l, footprint_of_chain(chain), all);
    }
    preflight_check_records(l, chain, note, all);
}
