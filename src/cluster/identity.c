#include "cluster/identity.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/crc.h"
#include "base/level.h"

#define PATH_BYTES 512u
#define READ_BYTES 8192u /* enough for the longest list and all other fields but the map */
#define FILE_BYTES_MAX (READ_BYTES + MAP_TEXT_BYTES_MAX)
#define HEX_BYTES (2u * IDENTITY_ID_BYTES + 1u)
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

uint32_t identity_initial_member_count(const struct identity *identity)
{
    uint32_t count = identity->has_joined ? 0 : 1;
    for (const char *c = identity->initial_members; *c != '\0'; c++) {
        count += *c == ',' ? 1 : 0;
    }
    return count;
}

static void path_of(char out_path[PATH_BYTES], const char *dir, const char *name)
{
    int size = snprintf(out_path, PATH_BYTES, "%s/%s", dir, name);
    ensure(size > 0 && (unsigned)size < PATH_BYTES);
}

static void to_hex(const uint8_t id[IDENTITY_ID_BYTES], char out_text[HEX_BYTES])
{
    for (unsigned i = 0; i < IDENTITY_ID_BYTES; i++) {
        (void)snprintf(out_text + 2 * i, 3, "%02x", (unsigned)id[i]);
    }
}

static bool from_hex(const char *text, uint8_t out_id[IDENTITY_ID_BYTES])
{
    for (unsigned i = 0; i < IDENTITY_ID_BYTES; i++) {
        char pair[3] = {text[2 * i], text[2 * i + 1], '\0'};
        char *end = NULL;
        out_id[i] = (uint8_t)strtoul(pair, &end, 16);
        if (*end != '\0') {
            return false;
        }
    }
    return true;
}

static const char *const ban_names[IDENTITY_BAN_COUNT] = {"none", "outdated", "twin", "emptied"};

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

static void print(const struct identity *identity, unsigned format, struct buf *out)
{
    char id[HEX_BYTES];
    to_hex(identity->node, id);
    buf_printf(out, "dougong %u\nnode %s\n", format, id);
    const char *list = identity->initial_members[0] != '\0' ? identity->initial_members : NO_LIST;
    to_hex(identity->cluster, id);
    buf_printf(out,
               "number %" PRIu32 "\nfounders %s\ngroups %" PRIu32 "\nformed %u\ncluster %s\n",
               identity->number,
               identity->has_joined ? JOINED : list,
               identity->groups,
               identity->is_formed ? 1u : 0u,
               id);
    uint32_t count = identity_initial_member_count(identity);
    for (uint32_t i = 0; i < count; i++) {
        to_hex(identity->members[i], id);
        buf_printf(out, "member %s\n", id);
    }
    buf_printf(out, "incarnation %" PRIu32 "\n", identity->start_number);
    if (format > IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH) {
        buf_printf(out, "life %" PRIu32 "\n", identity->replica_epoch);
    }
    buf_printf(out, "log %u\n", identity->has_log ? 1u : 0u);
    if (identity->level >= LEVEL_LINEAGE) {
        print_lineage(identity, out);
    }
    if (identity->map != NULL) {
        map_print(identity->map, out);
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
    struct buf exact;
    buf_init(&exact, FILE_BYTES_MAX);
    print(identity, format, &exact);
    bool is_same = bytes_equal_text(buf_bytes(&exact), text);
    buf_deinit(&exact);
    return is_same;
}

/* Parses the lines before the members. *out_size is the offset of the first member line. */
static bool parse_head(const char *text, struct identity *out, int *out_size)
{
    char node[HEX_BYTES] = "";
    char cluster[HEX_BYTES] = "";
    unsigned is_formed = 0;
    static_assert(IDENTITY_LIST_BYTES_MAX == 4095, "the width of founders below");
    /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
    int fields = sscanf(text,
                        "dougong %*u\nnode %32s\nnumber %" SCNu32 "\nfounders %4095s\n"
                        "groups %" SCNu32 "\nformed %u\ncluster %32s\n%n",
                        node,
                        &out->number,
                        out->initial_members,
                        &out->groups,
                        &is_formed,
                        cluster,
                        out_size);
    out->is_formed = is_formed == 1;
    out->has_joined = strcmp(out->initial_members, JOINED) == 0;
    if (out->has_joined || strcmp(out->initial_members, NO_LIST) == 0) {
        out->initial_members[0] = '\0';
    }
    return fields == 6 && *out_size > 0 && from_hex(node, out->node) &&
           from_hex(cluster, out->cluster);
}

/* Format 2 predates levels and counts as LEVEL_FIRST. */
static uint32_t level_of(unsigned format)
{
    return format > IDENTITY_FORMAT ? format - IDENTITY_FORMAT : LEVEL_FIRST;
}

/* Returns the text after the line, or NULL if it does not begin with that name. */
static const char *parse_start(const char *text, const char *name, struct lineage_start *out)
{
    int size = 0;
    if (strncmp(text, name, strlen(name)) != 0) {
        return NULL;
    }
    text += strlen(name);
    /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
    int fields = sscanf(text,
                        " %" SCNu32 " %" SCNu64 " %" SCNu64 "\n%n",
                        &out->number,
                        &out->stamp,
                        &out->batch,
                        &size);
    return fields == 3 ? text + size : NULL;
}

/* Whatever this does not understand is missing from the text that is_exact prints. */
static void parse_lineage(const char *text, struct identity *out)
{
    struct lineage *l = &out->lineage;
    char ban[sizeof "outdated"] = "";
    int size = 0;
    /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
    (void)sscanf(text,
                 "\nban %8s %" SCNu32 "\nwaived %" SCNu32 "\n%n",
                 ban,
                 &out->replica_epoch_seen,
                 &l->waived,
                 &size);
    for (enum identity_ban b = IDENTITY_BAN_NONE; b < IDENTITY_BAN_COUNT; b++) {
        out->ban = strcmp(ban, ban_names[b]) == 0 ? b : out->ban;
    }
    text = parse_start(text + size, "forgotten", &l->forgotten);
    while (text != NULL && l->count < LINEAGE_STARTS_MAX) {
        text = parse_start(text, "start", &l->starts[l->count]);
        l->count += text != NULL ? 1 : 0;
    }
}

/* Parses the lines after the members. */
static bool parse_tail(const char *text, unsigned format, struct identity *out)
{
    unsigned has_log = 0;
    int fields = 0;
    if (format == IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH) {
        fields = /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
            sscanf(text, "incarnation %" SCNu32 "\nlog %u\n", &out->start_number, &has_log) + 1;
    } else {
        /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
        fields = sscanf(text,
                        "incarnation %" SCNu32 "\nlife %" SCNu32 "\nlog %u\n",
                        &out->start_number,
                        &out->replica_epoch,
                        &has_log);
    }
    out->has_log = has_log == 1;
    const char *lineage = strstr(text, "\nban ");
    if (lineage != NULL && out->level >= LEVEL_LINEAGE) {
        parse_lineage(lineage, out);
    }
    const char *map = strstr(text, "\nmap ");
    const char *end = map != NULL ? strstr(map, "\nchecksum ") : NULL;
    out->map = end != NULL ? map_parse(bytes_of(map + 1, (size_t)(end - map))) : NULL;
    return fields == 3;
}

static bool parse_rest(const char *text, unsigned format, struct identity *out)
{
    uint32_t count = identity_initial_member_count(out);
    if (count > IDENTITY_INITIAL_MEMBERS_MAX) {
        return false;
    }
    for (uint32_t i = 0; i < count; i++) {
        char member[HEX_BYTES] = "";
        int size = 0;
        if (sscanf(text, "member %32s\n%n", member, &size) != 1 || size == 0 ||
            !from_hex(member, out->members[i])) {
            return false;
        }
        text += size;
    }
    return parse_tail(text, format, out);
}

static bool fits_map(const struct identity *identity)
{
    const struct map *map = identity->map;
    return identity->level >= LEVEL_MAP && identity->is_formed &&
           map_has_node(map, identity->number) &&
           map_find_id(map, identity->node) == identity->number &&
           map->group_count == identity->groups + 1 &&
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
    unsigned format = 0;
    /* NOLINTNEXTLINE(cert-err34-c): is_exact finds a number that did not convert */
    if (sscanf(text, "dougong %u\n", &format) == 1 &&
        (format < IDENTITY_FORMAT_WITHOUT_REPLICA_EPOCH || level_of(format) > level_newest)) {
        return error_set(error,
                         STATUS_UNSUPPORTED,
                         format < IDENTITY_FORMAT
                             ? "%s: format %u was written by an older version, which this one "
                               "does not read"
                             : "%s: format %u was written by a newer version; upgrade this node",
                         path,
                         format);
    }
    struct identity identity = {.level = level_of(format)};
    int head_size = 0;
    if (!parse_head(text, &identity, &head_size) ||
        !parse_rest(text + head_size, format, &identity) || !is_exact(&identity, format, text) ||
        !is_consistent(&identity)) {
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
    char path[PATH_BYTES];
    path_of(path, dir, IDENTITY_FILE);
    struct env_file *file = NULL;
    enum status s = env_file_open(env, path, ENV_OPEN_READ, &file);
    if (s == STATUS_NOT_FOUND) {
        return s;
    }
    if (s != STATUS_OK) {
        return error_set(error, s, "%s: cannot open", path);
    }
    struct buf text;
    size_t size = READ_BYTES;
    buf_init(&text, FILE_BYTES_MAX + READ_BYTES + 1);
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

/*
 * Writes and syncs a temporary file, renames it over DIR/node, and syncs the directory. NO_SPACE
 * guarantees that the old file is still in place.
 */
static enum status replace(struct env *env, const char *dir, struct bytes bytes)
{
    char fresh[PATH_BYTES];
    char path[PATH_BYTES];
    path_of(fresh, dir, "node.new");
    path_of(path, dir, IDENTITY_FILE);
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
    if (s == STATUS_OK) {
        s = env_file_rename(env, fresh, path);
    }
    if (s != STATUS_OK) {
        return s;
    }
    s = env_dir_sync(env, dir);
    return s == STATUS_NO_SPACE ? STATUS_IO : s; /* Either file could be the durable one now. */
}

enum status identity_store(struct env *env,
                           const char *dir,
                           const struct identity *identity,
                           struct error *error)
{
    struct buf text;
    buf_init(&text, FILE_BYTES_MAX);
    ensure(is_consistent(identity));
    print(identity, IDENTITY_FORMAT + identity->level, &text);
    enum status s = replace(env, dir, buf_bytes(&text));
    buf_deinit(&text);
    if (s != STATUS_OK) {
        return error_set(error, s, "%s/node: cannot write: %s", dir, status_text(s));
    }
    return STATUS_OK;
}
