#include "sim/checkers/backup_image.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "base/protocol/resp_parser.h"
#include "base/protocol/resp_writer.h"
#include "command/command.h"
#include "model/keyspace/string/string.h"

#define COMMAND_BYTES 128u
#define SERIAL_STEP ((uint64_t)1 << 20) /* No object has so many pages. */

static struct image *image_of(struct view *v)
{
    return container_of(v, struct image, view);
}

static struct bytes key_of(struct bytes name)
{
    return bytes_of(name.data + 1, name.size - 1);
}

/* ---- the view -------------------------------------------------------------------------------- */

static struct object object_of(const struct omap_item *item)
{
    struct object object;
    enum status status = object_of_row(item->value, &object);
    ensure(status == STATUS_OK);
    return object;
}

static bool is_live(const struct image *m, const struct omap_item *item, struct object *out_object)
{
    *out_object = object_of(item);
    return !object_is_expired(out_object, m->now_ms);
}

static enum status get(struct view *v, struct bytes key, struct object *out_object)
{
    struct image *m = image_of(v);
    struct omap_item item;
    struct object object;
    if (!omap_get(&m->objects, key_name(&m->name, m->database, key), &item) ||
        !is_live(m, &item, &object)) {
        return STATUS_NOT_FOUND;
    }
    object_hide_due_fields(&object, m->now_ms);
    *out_object = object;
    return STATUS_OK;
}

static struct blob *find_page(const struct image *m, uint64_t number)
{
    struct omap_item item;
    return omap_get(&m->pages, bytes_of(&number, sizeof number), &item) ? item.value : NULL;
}

static enum status get_page(struct view *v, const struct page_name *name, struct blob **out_page)
{
    *out_page = find_page(image_of(v), name->extent.serial + name->number);
    ensure(*out_page != NULL);
    return STATUS_OK;
}

static void select_database(struct view *v, uint8_t database)
{
    image_of(v)->database = database;
}

static void damaged(struct view *v)
{
    (void)v;
    unreachable("the objects of a backup fit their pages");
}

void image_init(struct image *m)
{
    static const struct view_ops ops = {.get = get,
                                        .select = select_database,
                                        .get_page = get_page,
                                        .damaged = damaged};
    *m = (struct image){.view = {.ops = &ops, .slot_end = SLOT_COUNT}, .version_min = UINT64_MAX};
    omap_init(&m->objects);
    omap_init(&m->scripts);
    omap_init(&m->pages);
    libraries_init(&m->libraries);
    buf_init(&m->name, SIZE_MAX / 2);
    buf_init(&m->replies, SIZE_MAX / 2);
}

void image_deinit(struct image *m)
{
    omap_deinit(&m->objects);
    omap_deinit(&m->scripts);
    omap_deinit(&m->pages);
    libraries_deinit(&m->libraries);
    users_clear(&m->users);
    blob_unref(m->stored_users);
    blob_unref(m->stored_libraries);
    buf_deinit(&m->name);
    buf_deinit(&m->replies);
}

/* ---- reading a chain ------------------------------------------------------------------------- */

static void add_page(struct image *m, uint64_t number, struct blob *page)
{
    omap_put(&m->pages, bytes_of(&number, sizeof number), page);
}

static void add_object(struct image *m, struct backup_key key, struct object o, uint64_t serial)
{
    m->page_next = serial;
    o.extent.id = (struct extent_id){.origin = 1, .serial = serial};
    o.extent.slot = slot_of_key(key.name);
    m->version_min = MIN(m->version_min, o.created_version);
    m->version_min = MIN(m->version_min, o.version);
    m->version_max = MAX(m->version_max, o.version);
    omap_put(&m->objects, key_name(&m->name, key.database, key.name), object_row(&o, NULL));
}

static bool add_patch(struct image *m, const struct backup_record *r)
{
    struct omap_item item;
    if (!omap_get(&m->objects, key_name(&m->name, r->key.database, r->key.name), &item)) {
        return false;
    }
    struct object old = object_of(&item);
    add_object(m, r->key, r->object, old.extent.id.serial);
    m->patches++;
    return object_has_pages(&old) && old.type == r->object.type;
}

static bool add_users(struct image *m, struct bytes stored)
{
    m->stored_users = blob_copy(stored);
    return users_decode(&m->users, stored);
}

static bool add_libraries(struct image *m, struct bytes stored)
{
    struct library library;
    m->stored_libraries = blob_copy(stored);
    for (struct bytes rest = bytes_of(stored.data + 1, stored.size - 1); rest.size > 0;) {
        if (!library_take(&rest, &library) ||
            !libraries_add(&m->libraries, &library, &m->replies)) {
            return false;
        }
    }
    return true;
}

static bool add(struct image *m, const struct backup_record *r)
{
    switch ((unsigned)r->kind) {
    case BACKUP_OBJECT:
        m->serial += SERIAL_STEP;
        add_object(m, r->key, r->object, m->serial);
        return true;
    case BACKUP_PAGE:
        add_page(m, m->page_next++, blob_copy(r->bytes));
        return true;
    case BACKUP_PATCH:
        return add_patch(m, r);
    case BACKUP_PATCH_PAGE:
        add_page(m, m->page_next + r->number, blob_copy(r->bytes));
        return true;
    case BACKUP_DELETED:
        omap_remove(&m->objects, key_name(&m->name, r->key.database, r->key.name));
        return true;
    case BACKUP_SCRIPT:
        omap_put(&m->scripts, r->bytes, NULL);
        return true;
    case BACKUP_INDEXES:
        return true; /* A restore checks the definitions. */
    case BACKUP_LIBRARIES:
        return r->bytes.size > 0 && add_libraries(m, r->bytes);
    default:
        return r->kind == BACKUP_USERS && add_users(m, r->bytes);
    }
}

enum status image_read(struct image *m, struct backup_chain *chain, struct error *error)
{
    struct backup_record record;
    enum status status = backup_chain_next(chain, &record, error);
    for (; status == STATUS_OK; status = backup_chain_next(chain, &record, error)) {
        if (!add(m, &record)) {
            return error_set(error, STATUS_CORRUPT, "a record of kind %d is bad", (int)record.kind);
        }
    }
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    const struct backup_range *first = backup_chain_range(chain, 0);
    m->version_max = MAX(m->version_max, backup_chain_summary(chain)->operations);
    m->cut_ms = first != NULL ? first->time_ms : 0;
    return STATUS_OK;
}

/* ---- folding deltas -------------------------------------------------------------------------- */

static void inherit_keys(struct image *m, const struct image *base, uint32_t flushed)
{
    m->serial = base->serial;
    omap_each(item, &base->objects) {
        if ((flushed >> item.key.data[0] & 1u) == 0) {
            struct extent extent = object_of(&item).extent;
            omap_put(&m->objects, item.key, blob_ref(item.value));
            for (uint64_t n = extent.id.serial; n < extent.id.serial + extent.count; n++) {
                add_page(m, n, blob_ref(find_page(base, n)));
            }
        }
    }
}

static void inherit_catalog(struct image *m, const struct image *base)
{
    omap_each(item, &base->scripts) {
        omap_put(&m->scripts, item.key, NULL);
    }
    bool is_good =
        (base->stored_users == NULL || add_users(m, blob_bytes(base->stored_users))) &&
        (base->stored_libraries == NULL || add_libraries(m, blob_bytes(base->stored_libraries)));
    ensure(is_good);
}

static enum status check_pages(const struct image *m, struct error *error)
{
    omap_each(item, &m->objects) {
        struct extent extent = object_of(&item).extent;
        for (uint32_t n = 0; n < extent.count; n++) {
            if (find_page(m, extent.id.serial + n) == NULL) {
                return error_set(error, STATUS_CORRUPT, "a patch lacks the new page %u", n);
            }
        }
    }
    return STATUS_OK;
}

enum status image_fold(struct image *m,
                       const struct image *base,
                       struct backup_reader *file,
                       struct error *error)
{
    struct backup_record record;
    const struct backup_manifest *manifest = backup_reader_manifest(file);
    for (uint32_t i = 0; i < manifest->range_count; i++) {
        m->version_max = MAX(m->version_max, manifest->ranges[i].operations);
    }
    m->cut_ms = manifest->time_ms;
    inherit_keys(m, base, manifest->flushed);
    if (!manifest->has_catalog) {
        inherit_catalog(m, base);
    }
    enum status status = backup_reader_next(file, &record, error);
    for (; status == STATUS_OK; status = backup_reader_next(file, &record, error)) {
        if (!add(m, &record)) {
            return error_set(error, STATUS_CORRUPT, "a record of kind %d is bad", (int)record.kind);
        }
    }
    return status == STATUS_NOT_FOUND ? check_pages(m, error) : status;
}

/* ---- commands -------------------------------------------------------------------------------- */

struct view *image_view(struct image *m, uint8_t database, struct execution *out_execution)
{
    *out_execution = (struct execution){.has_pages = true, .work_max = UINT64_MAX};
    m->database = database;
    m->view.execution = out_execution;
    m->view.spans_groups = true; /* A destination of a rule is read with its source. */
    return &m->view;
}

struct bytes image_run(struct image *m, uint8_t database, struct bytes commands)
{
    struct execution execution;
    struct view *view = image_view(m, database, &execution);
    struct resp_parser parser;
    resp_parser_init(&parser);
    buf_clear(&m->replies, SIZE_MAX);
    while (commands.size > 0) {
        struct command_call call = {
            .resp = 2,
            .reply = &m->replies,
            .view = view,
            .database = database,
            .now_ms = m->now_ms,
            .level = LEVEL_NEWEST,
        };
        size_t used = 0;
        enum resp_parse parse =
            resp_parser_next(&parser, commands, &used, &call.args, &call.arg_count);
        ensure(parse == RESP_PARSE_COMMAND);
        call.command = command_find(call.args, call.arg_count);
        enum command_result result = call.command->handler(&call);
        ensure(result != COMMAND_NOT_CACHED);
        commands = bytes_of(commands.data + used, commands.size - used);
    }
    m->view.execution = NULL;
    resp_parser_deinit(&parser);
    return buf_bytes(&m->replies);
}

struct bytes image_ask(struct image *m, const char *format, ...)
{
    char command[COMMAND_BYTES];
    va_list arguments;
    va_start(arguments, format);
    int size = vsnprintf(command, sizeof command, format, arguments);
    va_end(arguments);
    ensure(size > 0 && (size_t)size < sizeof command);
    command[size] = '\n';
    return image_run(m, 0, bytes_of(command, (size_t)size + 1));
}

bool image_hides_fields(const struct image *m, struct bytes name)
{
    struct omap_item item;
    struct object object;
    return omap_get(&m->objects, name, &item) && is_live(m, &item, &object) &&
           expiry_has_come(object.fields.first_ms, m->now_ms);
}

static bool is_sparse(const struct image *m, struct bytes name)
{
    struct omap_item item;
    struct object object;
    return omap_get(&m->objects, name, &item) && is_live(m, &item, &object) &&
           object.type == OBJECT_TYPE_STRING && string_size_of(&object) > LIMIT_VALUE_BYTES;
}

static bool is_series(const struct image *m, struct bytes name)
{
    struct omap_item item;
    return omap_get(&m->objects, name, &item) && object_of(&item).type == OBJECT_TYPE_TIMESERIES;
}

void image_put_reads(const struct image *m, struct bytes name, bool hides_fields, struct buf *out)
{
    const char *whole = is_sparse(m, name) ? "BITCOUNT" : "DUMP"; /* It is too long for a DUMP. */
    const char *const reads[IMAGE_KEY_READS] = {hides_fields ? "HGETALL" : whole, "PEXPIRETIME"};
    for (unsigned i = 0; i < IMAGE_KEY_READS; i++) {
        bool is_newest = i == 0 && is_series(m, name); /* It has no DUMP, and its own checker. */
        resp_write_array(out, 2);
        resp_write_bulk_text(out, is_newest ? "TS.GET" : reads[i]);
        resp_write_bulk(out, key_of(name));
    }
}

uint64_t image_count(struct image *m, uint8_t database)
{
    struct omap_item item;
    struct object object;
    uint64_t count = 0;
    for (const struct omap_node *at = NULL; omap_next(&m->objects, &at, &item);) {
        count += item.key.data[0] == database && is_live(m, &item, &object) ? 1 : 0;
    }
    return count;
}

/* ---- comparing ------------------------------------------------------------------------------- */

static bool differ(struct error *error, const char *what, struct bytes name)
{
    (void)
        error_set(error, STATUS_INVALID, "%s %.*s", what, (int)name.size, (const char *)name.data);
    return false;
}

static bool is_same_key(struct image *a, struct image *b, struct bytes name)
{
    struct buf reads;
    buf_init(&reads, SIZE_MAX / 2);
    image_put_reads(a, name, image_hides_fields(a, name) || image_hides_fields(b, name), &reads);
    bool is_same = bytes_equal(image_run(a, name.data[0], buf_bytes(&reads)),
                               image_run(b, name.data[0], buf_bytes(&reads)));
    buf_deinit(&reads);
    return is_same;
}

static bool is_same_user(const struct user *a, struct user *b)
{
    bool is_same = b != NULL && a->flags == b->flags && salt_equal(&a->salt, &b->salt) &&
                   bytes_equal(buf_bytes(&a->rights), buf_bytes(&b->rights));
    for (size_t i = 0; is_same && i < a->password_count; i++) {
        is_same = user_find_password(b, &a->passwords[i].hash) != NULL;
    }
    return is_same;
}

static bool is_within(struct image *a, struct image *b, uint32_t ignored, struct error *error)
{
    struct omap_item item;
    for (const struct omap_node *at = NULL; omap_next(&a->objects, &at, &item);) {
        bool is_queue = item.key.data[0] == DATABASE_MARKS && is_series(a, item.key);
        if ((ignored >> item.key.data[0] & 1u) == 0 && !is_queue && !is_same_key(a, b, item.key)) {
            return differ(error, "the key", key_of(item.key));
        }
    }
    for (const struct omap_node *at = NULL; omap_next(&a->scripts, &at, &item);) {
        if (!omap_has(&b->scripts, item.key)) {
            return differ(error, "the script", item.key);
        }
    }
    for (size_t i = 0; i < a->users.count; i++) {
        struct bytes name = buf_bytes(&a->users.all[i]->name);
        if (!is_same_user(a->users.all[i], users_find(&b->users, name))) {
            return differ(error, "the user", name);
        }
    }
    return bytes_equal(buf_bytes(&a->libraries.bytes), buf_bytes(&b->libraries.bytes)) ||
           differ(error, "the", bytes_of_text("libraries"));
}

bool image_is_equal(struct image *a, struct image *b, uint32_t ignored, struct error *error)
{
    return is_within(a, b, ignored, error) && is_within(b, a, ignored, error);
}

static bool is_same_blob(struct blob *a, struct blob *b)
{
    return a == NULL || b == NULL ? a == b : bytes_equal(blob_bytes(a), blob_bytes(b));
}

static bool has_row(const struct image *a, const struct omap_item *row, const struct image *b)
{
    struct omap_item item;
    if (!omap_get(&b->objects, row->key, &item)) {
        return false;
    }
    struct extent extent = object_of(row).extent;
    struct object other = object_of(&item);
    uint64_t serial = other.extent.id.serial;
    other.extent.id = extent.id;
    struct blob *renumbered = object_row(&other, NULL);
    bool is_same = is_same_blob(row->value, renumbered);
    for (uint32_t n = 0; is_same && n < extent.count; n++) {
        is_same = is_same_blob(find_page(a, extent.id.serial + n), find_page(b, serial + n));
    }
    blob_unref(renumbered);
    return is_same;
}

bool image_is_identical(const struct image *a, const struct image *b, struct error *error)
{
    omap_each(item, &a->objects) {
        if (!has_row(a, &item, b)) {
            return differ(error, "the key", key_of(item.key));
        }
    }
    if (a->objects.count != b->objects.count) {
        return differ(error, "the", bytes_of_text("number of keys"));
    }
    return (is_same_blob(a->stored_users, b->stored_users) &&
            is_same_blob(a->stored_libraries, b->stored_libraries)) ||
           differ(error, "the", bytes_of_text("catalog"));
}
