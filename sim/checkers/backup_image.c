#include "sim/checkers/backup_image.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/level.h"
#include "command/command.h"
#include "protocol/resp_parser.h"
#include "protocol/resp_writer.h"

#define COMMAND_BYTES 128u

static struct image *image_of(struct view *v)
{
    return container_of(v, struct image, view);
}

static struct bytes key_of(struct bytes name)
{
    return bytes_of(name.data + 1, name.size - 1);
}

/* ---- the view -------------------------------------------------------------------------------- */

static bool is_live(const struct image *m, const struct omap_item *item, struct object *out_object)
{
    enum status status = object_of_row(item->value, out_object);
    ensure(status == STATUS_OK);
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

/* The serial of an extent is the number of its first page. */
static enum status get_page(struct view *v, const struct page_name *name, struct blob **out_page)
{
    uint64_t number = name->extent.serial + name->number;
    struct omap_item item;
    bool is_there = omap_get(&image_of(v)->pages, bytes_of(&number, sizeof number), &item);
    ensure(is_there);
    *out_page = item.value;
    return STATUS_OK;
}

static void damaged(struct view *v)
{
    (void)v;
    unreachable("the objects of a backup fit their pages");
}

void image_init(struct image *m)
{
    static const struct view_ops ops = {.get = get, .get_page = get_page, .damaged = damaged};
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
    buf_deinit(&m->name);
    buf_deinit(&m->replies);
}

/* ---- reading a chain ------------------------------------------------------------------------- */

static void add_object(struct image *m, struct backup_key key, struct object o)
{
    o.extent.id = (struct extent_id){.origin = 1, .serial = m->pages.count};
    o.extent.slot = slot_of_key(key.name);
    m->version_min = MIN(m->version_min, o.created_version);
    m->version_min = MIN(m->version_min, o.version);
    m->version_max = MAX(m->version_max, o.version);
    omap_put(&m->objects, key_name(&m->name, key.database, key.name), object_row(&o, NULL));
}

static bool add_libraries(struct image *m, struct bytes stored)
{
    struct library library;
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
    uint64_t number = m->pages.count;
    switch ((unsigned)r->kind) {
    case BACKUP_OBJECT:
        add_object(m, r->key, r->object);
        return true;
    case BACKUP_PAGE:
        omap_put(&m->pages, bytes_of(&number, sizeof number), blob_copy(r->bytes));
        return true;
    case BACKUP_SCRIPT:
        omap_put(&m->scripts, r->bytes, NULL);
        return true;
    case BACKUP_LIBRARIES:
        return r->bytes.size > 0 && add_libraries(m, r->bytes);
    default:
        return r->kind == BACKUP_USERS && users_decode(&m->users, r->bytes);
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
    return status == STATUS_NOT_FOUND ? STATUS_OK : status;
}

/* ---- commands -------------------------------------------------------------------------------- */

struct bytes image_run(struct image *m, uint8_t database, struct bytes commands)
{
    struct execution execution = {.has_pages = true, .work_max = UINT64_MAX};
    struct resp_parser parser;
    resp_parser_init(&parser);
    buf_clear(&m->replies, SIZE_MAX);
    m->database = database;
    m->view.execution = &execution;
    while (commands.size > 0) {
        struct command_call call = {
            .resp = 2,
            .reply = &m->replies,
            .view = &m->view,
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

void image_put_reads(struct bytes name, struct buf *out)
{
    static const char *const reads[IMAGE_KEY_READS] = {"DUMP", "PEXPIRETIME"};
    for (unsigned i = 0; i < IMAGE_KEY_READS; i++) {
        resp_write_array(out, 2);
        resp_write_bulk_text(out, reads[i]);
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
    image_put_reads(name, &reads);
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

static bool is_within(struct image *a, struct image *b, uint8_t ignored, struct error *error)
{
    struct omap_item item;
    for (const struct omap_node *at = NULL; omap_next(&a->objects, &at, &item);) {
        if (item.key.data[0] != ignored && !is_same_key(a, b, item.key)) {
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

bool image_is_equal(struct image *a, struct image *b, uint8_t ignored, struct error *error)
{
    return is_within(a, b, ignored, error) && is_within(b, a, ignored, error);
}
