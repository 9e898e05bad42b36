#include "cluster/identity/identity.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/level.h"
#include "cluster/disk/space.h"
#include "planning/placement/planner.h"
#include "planning/placement/words.h"

#define READ_BYTES 16384u /* enough for the longest list and all other fields but the map */
#define FRESH_FILE "node.new"
#define FILE_BYTES_MAX (READ_BYTES + MAP_TEXT_BYTES_MAX)
#define NO_LIST "-"
#define JOINED "joined"

bool identity_id_is_set(const uint8_t id[IDENTITY_ID_BYTES])
{
    static const uint8_t zeros[IDENTITY_ID_BYTES];
    return memcmp(id, zeros, IDENTITY_ID_BYTES) != 0;
}

void identity_deinit(struct identity *identity)
{
    map_destroy(identity->map);
    identity->map = NULL;
}

uint32_t identity_node_count(const struct identity *identity)
{
    return identity->map != NULL ? map_count_nodes(identity->map)
                                 : identity_initial_member_count(identity);
}

bool identity_has_spare(const struct identity *identity)
{
    const struct map *map = identity->map;
    if (map == NULL) {
        return identity_initial_member_count(identity) > PLANNER_VOTERS_MIN;
    }
    return map_count_voting_nodes(map) > PLANNER_VOTERS_MIN ||
           !map_has_voting_node(map, identity->number);
}

uint32_t identity_initial_member_count(const struct identity *identity)
{
    uint32_t count = identity->has_joined ? 0 : 1;
    for (const char *c = identity->initial_members; *c != '\0'; c++) {
        count += *c == ',' ? 1 : 0;
    }
    return count;
}

static void print_id(const char *name, const uint8_t id[IDENTITY_ID_BYTES], struct buf *out)
{
    buf_printf(out, "%s ", name);
    words_print_id(id, out);
    buf_append_text(out, "\n");
}

static const char *const ban_names[IDENTITY_BAN_COUNT] = {"none",
                                                          "outdated",
                                                          "twin",
                                                          "emptied",
                                                          "replaced"};

static void print_start(const char *name, const struct lineage_start *start, struct buf *out)
{
    buf_printf(out,
               "%s %" PRIu32 " %" PRIu64 " %" PRIu64 "\n",
               name,
               start->number,
               start->stamp,
               start->batch);
}

static void print_lineage(const struct identity *identity, struct buf *out)
{
    const struct lineage *l = &identity->lineage;
    buf_printf(out,
               "ban %s %" PRIu32 "\nwaived %" PRIu32 "\n",
               ban_names[identity->ban],
               identity->replica_epoch_seen,
               l->waived);
    print_start("forgotten", &l->forgotten, out);
    for (uint32_t i = 0; i < l->count; i++) {
        print_start("start", &l->starts[i], out);
    }
}

static void print_edits(const struct option_edits *edits, struct buf *out)
{
    buf_printf(out, "options %" PRIu64 "\n", edits->known_from_ms);
    for (const struct option_edit *e = edits->all; e < edits->all + edits->count; e++) {
        buf_printf(out, "option %s %" PRIu64 " %" PRIu64 "\n", e->name, e->value, e->edited_ms);
    }
}

static void print_key(const struct identity *identity, struct buf *out)
{
    const struct data_key *k = &identity->data_key;
    buf_append_text(out, "key ");
    words_print_hex(bytes_of(&k->wrapped, sizeof k->wrapped), out);
    buf_append_text(out, "\nmac ");
    struct cipher_key mac = identity->mac;
    if (k->is_unwrapped) {
        cipher_derive(&k->plain, "node", buf_bytes(out), &mac);
    }
    words_print_hex(bytes_of(mac.bytes, sizeof mac.bytes), out);
    buf_append_text(out, "\n");
}

static void print(const struct identity *identity, unsigned format, struct buf *out)
{
    const char *list = identity->initial_members[0] != '\0' ? identity->initial_members : NO_LIST;
    bool is_encrypted = identity->data_key.is_set;
    buf_printf(out, "dougong %u\n", format + (is_encrypted ? IDENTITY_FORMAT_ENCRYPTED : 0));
    print_id("node", identity->node, out);
    buf_printf(out, "number %" PRIu32 "\n", identity->number);
    buf_printf(out, "founders %s\n", identity->has_joined ? JOINED : list);
    buf_printf(out, "groups %" PRIu32 "\n", identity->groups);
    buf_printf(out, "formed %u\n", identity->is_formed ? 1u : 0u);
    print_id("cluster", identity->cluster, out);
    for (uint32_t i = 0; i < identity_initial_member_count(identity); i++) {
        print_id("member", identity->members[i], out);
    }
    buf_printf(out, "incarnation %" PRIu32 "\n", identity->start_number);
    if (format > IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH) {
        buf_printf(out, "life %" PRIu32 "\n", identity->replica_epoch);
    }
    buf_printf(out, "log %u\n", identity->has_log ? 1u : 0u);
    if (identity->level >= LEVEL_LINEAGE) {
        print_lineage(identity, out);
    }
    for (uint32_t n = 1; n <= LIMIT_NODES; n++) {
        if (identity->is_lost[n - 1]) {
            buf_printf(out, "lost %" PRIu32 "\n", n);
        }
    }
    if (identity->level >= LEVEL_OPTION_EDITS && identity->edits.are_noted) {
        print_edits(&identity->edits, out);
    }
    if (identity->level >= LEVEL_EVICTED_KEYS && identity->evicted.count > 0) {
        const struct evicted_keys *e = &identity->evicted;
        buf_printf(out, "evicted %" PRIu64 " %" PRIu64 "\n", e->count, e->last_ms);
    }
    if (identity->map != NULL) {
        map_print(identity->map, out);
    }
    if (is_encrypted) {
        print_key(identity, out);
    }
    buf_printf(out, "checksum %08" PRIx32 "\n", crc32c(0, out->data, out->size));
}

static enum status damaged(const char *path, struct error *error)
{
    return error_set(error,
                     STATUS_CORRUPT,
                     "%s is damaged; this copy of the data must not be used (restore a backup; "
                     "`dougong rebuild` needs this file whole)",
                     path);
}

/* Printing the identity must reproduce the text exactly. This verifies checksum and numbers. */
static bool is_exact(const struct identity *identity, unsigned format, const char *text)
{
    struct buf exact = buf_empty(FILE_BYTES_MAX);
    print(identity, format, &exact);
    bool is_same = bytes_equal_text(buf_bytes(&exact), text);
    buf_deinit(&exact);
    return is_same;
}

/* Format 2 predates levels and counts as LEVEL_FIRST. */
static uint32_t level_of(unsigned format)
{
    return format > IDENTITY_FORMAT ? format - IDENTITY_FORMAT : LEVEL_FIRST;
}

/* Takes the name of a line if it is this one. Returns `rest`, for taking the values. */
static struct bytes *after(const char *name, struct bytes *rest)
{
    struct bytes values = *rest;
    if (bytes_equal_text(words_take(&values), name)) {
        *rest = values;
    }
    return rest;
}

/* The text ends with a NUL, so strtoull stays inside it. */
static uint64_t take_u64(struct bytes *rest)
{
    return strtoull((const char *)words_take(rest).data, NULL, 10);
}

static void take_start(struct bytes *rest, struct lineage_start *out)
{
    out->number = words_take_number(rest, 0, UINT32_MAX);
    out->stamp = take_u64(rest);
    out->batch = take_u64(rest);
}

static void take_edits(struct bytes *rest, struct option_edits *out)
{
    out->are_noted = words_take_if(rest, "options");
    out->known_from_ms = out->are_noted ? take_u64(rest) : 0;
    while (out->count < OPTION_EDITS_MAX && words_take_if(rest, "option")) {
        struct option_edit *e = &out->all[out->count++];
        struct bytes name = words_take(rest);
        memcpy(e->name, name.data, MIN(name.size, sizeof e->name - 1));
        e->value = take_u64(rest);
        e->edited_ms = take_u64(rest);
    }
}

static void take_lineage(struct bytes *rest, struct identity *out)
{
    struct lineage *l = &out->lineage;
    out->ban =
        (enum identity_ban)words_take_name(after("ban", rest), ban_names, IDENTITY_BAN_COUNT);
    out->replica_epoch_seen = words_take_number(rest, 0, UINT32_MAX);
    l->waived = words_take_number(after("waived", rest), 0, UINT32_MAX);
    take_start(after("forgotten", rest), &l->forgotten);
    struct bytes line = *rest;
    while (l->count < LINEAGE_STARTS_MAX && bytes_equal_text(words_take(&line), "start")) {
        take_start(&line, &l->starts[l->count++]);
        *rest = line;
    }
}

static void take_key(struct bytes rest, struct identity *out)
{
    struct data_key_wrapped *w = &out->data_key.wrapped;
    words_take_hex(after("key", &rest), (uint8_t *)w, sizeof *w);
    w->cost = (uint8_t)MAX(w->cost, CIPHER_COST_MIN);
    w->cost = (uint8_t)MIN(w->cost, CIPHER_COST_MAX);
    words_take_hex(after("mac", &rest), out->mac.bytes, sizeof out->mac.bytes);
}

/* Returns false for too many members. Any other fault is left for is_exact to find. */
static bool take_identity(struct bytes rest, unsigned format, struct identity *out)
{
    (void)words_take(after("dougong", &rest));
    words_take_id(after("node", &rest), out->node);
    out->number = words_take_number(after("number", &rest), 0, UINT32_MAX);
    struct bytes list = words_take(after("founders", &rest));
    list.size = strcspn((const char *)list.data, " \t\n\v\f\r");
    out->has_joined = bytes_equal_text(list, JOINED);
    if (!out->has_joined && !bytes_equal_text(list, NO_LIST) &&
        list.size <= IDENTITY_LIST_BYTES_MAX) {
        bytes_copy(out->initial_members, list);
    }
    out->groups = words_take_number(after("groups", &rest), 0, UINT32_MAX);
    out->is_formed = words_take_number(after("formed", &rest), 0, 1) == 1;
    words_take_id(after("cluster", &rest), out->cluster);
    uint32_t count = identity_initial_member_count(out);
    for (uint32_t i = 0; i < count && i < IDENTITY_INITIAL_MEMBERS_MAX; i++) {
        words_take_id(after("member", &rest), out->members[i]);
    }
    out->start_number = words_take_number(after("incarnation", &rest), 0, UINT32_MAX);
    if (format > IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH) {
        out->replica_epoch = words_take_number(after("life", &rest), 0, UINT32_MAX);
    }
    out->has_log = words_take_number(after("log", &rest), 0, 1) == 1;
    if (out->level >= LEVEL_LINEAGE) {
        take_lineage(&rest, out);
    }
    while (out->level >= LEVEL_HOSTS && words_take_if(&rest, "lost")) {
        out->is_lost[words_take_number(&rest, 1, LIMIT_NODES) - 1] = true;
    }
    take_edits(&rest, &out->edits);
    if (words_take_if(&rest, "evicted")) {
        out->evicted.count = take_u64(&rest);
        out->evicted.last_ms = take_u64(&rest);
    }
    const char *map = (const char *)rest.data;
    const char *end = strstr(map, out->data_key.is_set ? "\nkey " : "\nchecksum ");
    out->map = end != NULL ? map_parse(bytes_of(map, (size_t)(end + 1 - map))) : NULL;
    if (out->data_key.is_set) {
        take_key(end != NULL ? bytes_of_text(end + 1) : rest, out);
    }
    return count <= IDENTITY_INITIAL_MEMBERS_MAX;
}

static bool fits_map(const struct identity *identity)
{
    const struct map *map = identity->map;
    return identity->level >= LEVEL_MAP && identity->is_formed &&
           map_has_node(map, identity->number) &&
           map_find_id(map, identity->node) == identity->number &&
           map_founded_groups(map) == identity->groups &&
           memcmp(map->cluster, identity->cluster, IDENTITY_ID_BYTES) == 0;
}

static bool fits_lineage(const struct identity *identity)
{
    const struct lineage *l = &identity->lineage;
    const struct lineage_start *last = l->count > 0 ? lineage_newest(l) : &l->forgotten;
    return lineage_is_valid(l) && last->number <= identity->start_number &&
           l->waived <= identity->start_number;
}

/* Rejects combinations of fields that no node writes, even if the checksum is valid. */
static bool is_consistent(const struct identity *identity)
{
    uint32_t count = identity_initial_member_count(identity);
    if ((identity->map != NULL && !fits_map(identity)) || !fits_lineage(identity)) {
        return false;
    }
    if (identity->has_joined) {
        return identity->map != NULL || (identity->number == 0 && !identity->is_formed);
    }
    if (identity->number == 0 || identity->number > count ||
        memcmp(identity->members[identity->number - 1], identity->node, IDENTITY_ID_BYTES) != 0 ||
        identity_id_is_set(identity->cluster) != identity->is_formed) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        if (identity->is_formed && !identity_id_is_set(identity->members[i])) {
            return false;
        }
    }
    return true;
}

static enum status parse(const char *text,
                         const char *path,
                         uint32_t level_newest,
                         struct identity *out,
                         struct error *error)
{
    unsigned stored = 0;
    /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
    bool has_format = sscanf(text, "dougong %u\n", &stored) == 1;
    bool is_encrypted = stored >= IDENTITY_FORMAT_ENCRYPTED + IDENTITY_FORMAT;
    unsigned format = stored - (is_encrypted ? IDENTITY_FORMAT_ENCRYPTED : 0);
    if (has_format &&
        (format < IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH || level_of(format) > level_newest)) {
        return error_set(error,
                         STATUS_UNSUPPORTED,
                         format < IDENTITY_FORMAT
                             ? "%s: format %u was written by an older version, which this one "
                               "does not read"
                             : "%s: format %u was written by a newer version; upgrade this node",
                         path,
                         stored);
    }
    struct identity identity = {.level = level_of(format), .data_key.is_set = is_encrypted};
    if (!take_identity(bytes_of_text(text), format, &identity) ||
        !is_exact(&identity, format, text) || !is_consistent(&identity)) {
        identity_deinit(&identity);
        return damaged(path, error);
    }
    *out = identity;
    return STATUS_OK;
}

enum status identity_load(struct env *env,
                          const char *dir,
                          uint32_t level_newest,
                          struct identity *out_identity,
                          struct error *error)
{
    char path[DISK_PATH_BYTES];
    disk_path(path, dir, IDENTITY_FILE);
    struct env_file *file = NULL;
    enum status s = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (s == STATUS_NOT_FOUND) {
        return s;
    }
    if (s != STATUS_OK) {
        return error_set(error, s, "%s: cannot open", path);
    }
    struct buf text = buf_empty(FILE_BYTES_MAX + READ_BYTES + 1);
    size_t size = READ_BYTES;
    while (s == STATUS_OK && size == READ_BYTES && text.size <= FILE_BYTES_MAX) {
        s = env_file_read(env, file, text.size, buf_reserve(&text, READ_BYTES), READ_BYTES, &size);
        buf_extend(&text, s == STATUS_OK ? size : 0);
    }
    env_file_close(env, file);
    buf_append(&text, "", 1);
    s = s == STATUS_OK ? parse((const char *)text.data, path, level_newest, out_identity, error)
                       : error_set(error, s, "%s: cannot read", path);
    buf_deinit(&text);
    return s;
}

static enum status unwrap(struct identity *identity,
                          const char *dir,
                          struct data_secret secret,
                          struct error *error)
{
    unsigned format = IDENTITY_FORMAT + identity->level;
    struct buf loaded = buf_empty(FILE_BYTES_MAX + 1);
    print(identity, format, &loaded);
    buf_append(&loaded, "", 1);
    enum status s = STATUS_OK;
    if (!data_key_unwrap(&identity->data_key, secret)) {
        s = error_set(error,
                      STATUS_INVALID,
                      "the key is wrong: %s is encrypted with another one",
                      dir);
    } else if (!is_exact(identity, format, (const char *)loaded.data)) {
        s = error_set(error,
                      STATUS_CORRUPT,
                      "%s/node was changed without the key; this copy of the data must not be used",
                      dir);
    }
    buf_deinit(&loaded);
    return s;
}

enum status identity_unlock(struct identity *identity,
                            const char *dir,
                            struct data_secret secret,
                            struct error *error)
{
    bool has_secret = secret.bytes.size > 0;
    if (has_secret == identity->data_key.is_set) {
        return has_secret ? unwrap(identity, dir, secret, error) : STATUS_OK;
    }
    if (!has_secret) {
        return error_set(error,
                         STATUS_INVALID,
                         "%s is encrypted; give its key with --data-key-file or --data-key-command",
                         dir);
    }
    return error_set(error,
                     STATUS_INVALID,
                     "%s is not encrypted, and only an empty node can be; leave out the key, or %s",
                     dir,
                     identity_has_spare(identity) ? "empty this node with `dougong rebuild` first"
                                                  : "let a new, encrypted node join in its place");
}

static enum status write_anew(struct env *env, const char *fresh, struct bytes bytes)
{
    enum status s = env_file_remove(env, fresh);
    if (s != STATUS_OK && s != STATUS_NOT_FOUND) {
        return s;
    }
    struct env_file *file = NULL;
    s = env_file_open(env, fresh, ENV_OPEN_CREATE, &file);
    if (s != STATUS_OK) {
        return s;
    }
    s = env_file_write(env, file, 0, bytes);
    if (s == STATUS_OK) {
        s = env_file_sync(env, file);
    }
    env_file_close(env, file);
    return s;
}

/*
 * Writes and syncs a temporary file, renames it over DIR/node, and syncs the directory. NO_SPACE
 * guarantees that the old file is still in place.
 */
static enum status replace(struct env *env, const char *dir, struct bytes bytes)
{
    char fresh[DISK_PATH_BYTES];
    char path[DISK_PATH_BYTES];
    disk_path(fresh, dir, FRESH_FILE);
    disk_path(path, dir, IDENTITY_FILE);
    enum status s = write_anew(env, fresh, bytes);
    if (s == STATUS_OK) {
        s = env_file_rename(env, fresh, path);
    }
    if (s != STATUS_OK) {
        return s;
    }
    s = env_dir_sync(env, dir);
    return s == STATUS_NO_SPACE ? STATUS_IO : s; /* Either file could be the durable one now. */
}

/* The text is written twice, as a start makes it a little longer. */
void identity_hold_space(struct env *env, const char *dir, const struct identity *identity)
{
    char fresh[DISK_PATH_BYTES];
    struct buf text = buf_empty(FILE_BYTES_MAX);
    struct buf twice = buf_empty(BUF_UNBOUNDED);
    disk_path(fresh, dir, FRESH_FILE);
    print(identity, IDENTITY_FORMAT + identity->level, &text);
    buf_append_bytes(&twice, buf_bytes(&text));
    buf_append_bytes(&twice, buf_bytes(&text));
    if (write_anew(env, fresh, buf_bytes(&twice)) == STATUS_OK) {
        reached("node: a start holds the space for its identity");
    }
    buf_deinit(&text);
    buf_deinit(&twice);
}

enum status identity_store(struct env *env,
                           const char *dir,
                           const struct identity *identity,
                           struct error *error)
{
    struct buf text = buf_empty(FILE_BYTES_MAX);
    ensure(is_consistent(identity));
    print(identity, IDENTITY_FORMAT + identity->level, &text);
    enum status s = replace(env, dir, buf_bytes(&text));
    buf_deinit(&text);
    if (s != STATUS_OK) {
        return error_set(error, s, "%s/node: cannot write: %s", dir, status_text(s));
    }
    return STATUS_OK;
}
