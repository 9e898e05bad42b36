#include "command/types/sort_pattern.h"

#include "model/evict/recency.h"
#include "model/keyspace/hash.h"

/* Redis searches a pattern as a C string. Nothing beyond the length of a key could name one. */
static struct bytes searched(struct bytes text)
{
    size_t most = MIN(text.size, LIMIT_KEY_BYTES + 3);
    return bytes_of(text.data, most > 0 ? strnlen((const char *)text.data, most) : 0);
}

/* Returns the offset of a word in the text, or SIZE_MAX. */
static size_t offset_of(struct bytes text, const char *word)
{
    text = searched(text);
    const uint8_t *found = text.size > 0 ? memmem(text.data, text.size, word, strlen(word)) : NULL;
    return found != NULL ? (size_t)(found - text.data) : SIZE_MAX;
}

bool sort_pattern_names_keys(struct bytes pattern)
{
    return offset_of(pattern, "*") != SIZE_MAX;
}

void sort_patterns_init(struct sort_patterns *p, struct command_call *call, struct worktable *table)
{
    *p = (struct sort_patterns){.call = call, .table = table};
    buf_init(&p->key, LIMIT_KEY_BYTES);
}

static void release(struct sort_patterns *p)
{
    if (p->held == OBJECT_TYPE_STRING) {
        string_close(&p->string);
    } else if (p->held == OBJECT_TYPE_HASH) {
        tree_close(&p->hash);
    }
    p->held = 0;
}

void sort_patterns_deinit(struct sort_patterns *p)
{
    release(p);
    buf_deinit(&p->key);
}

/* Builds the key, and finds the field, which may be empty. Returns false if no key can match. */
static bool expand(struct sort_patterns *p,
                   struct bytes pattern,
                   struct bytes element,
                   struct bytes *out_field)
{
    size_t star = offset_of(pattern, "*");
    if (star == SIZE_MAX) {
        return false;
    }
    struct bytes suffix = bytes_from(pattern, star + 1);
    size_t arrow = offset_of(suffix, "->");
    *out_field = (struct bytes){0};
    if (arrow != SIZE_MAX && arrow + 2 < suffix.size && suffix.data[arrow + 2] != 0) {
        *out_field = bytes_from(suffix, arrow + 2);
        suffix.size = arrow;
    }
    if (star + element.size + suffix.size > LIMIT_KEY_BYTES) {
        return false;
    }
    buf_clear(&p->key, SIZE_MAX);
    buf_append(&p->key, pattern.data, star);
    buf_append_bytes(&p->key, element);
    buf_append_bytes(&p->key, suffix);
    return true;
}

static enum status read_value(struct sort_patterns *p, struct bytes field, struct bytes *out_value)
{
    struct bytes key = buf_bytes(&p->key);
    struct object object;
    enum status status = command_look_up(p->call, key, &object);
    if (status != STATUS_OK ||
        object.type != (field.size > 0 ? OBJECT_TYPE_HASH : OBJECT_TYPE_STRING)) {
        return status != STATUS_OK ? status : STATUS_NOT_FOUND;
    }
    if (object.type == OBJECT_TYPE_STRING && string_size_of(&object) > LIMIT_VALUE_BYTES) {
        pages_fail(&p->table->tree->pages, STATUS_TOO_MUCH_WORK);
        return STATUS_TOO_MUCH_WORK;
    }
    if (p->call->recency != NULL && recency_admits(p->call->recency, false)) {
        recency_note(p->call->recency, p->call->database, key, false);
    }
    p->held = object.type;
    if (object.type == OBJECT_TYPE_STRING) {
        string_open(&p->string, p->call->view, key, &object);
        view_expect_all(p->call->view, &object.extent);
        *out_value = string_whole(&p->string);
        return p->string.pages.status;
    }
    tree_open(&p->hash, p->call->view, key, &object);
    bool is_there = hash_get(&p->hash, field, out_value);
    return is_there || !tree_is_good(&p->hash) ? tree_status(&p->hash) : STATUS_NOT_FOUND;
}

bool sort_pattern_look_up(struct sort_patterns *p,
                          struct bytes pattern,
                          struct bytes element,
                          struct bytes *out_value)
{
    struct bytes field;
    size_t size = pattern.size + element.size;
    release(p);
    if (!worktable_pass(p->table, size)) {
        return false;
    }
    if (bytes_equal_text(searched(pattern), "#")) {
        *out_value = element;
        return true;
    }
    if (!pages_spend(&p->table->tree->pages, WORK_PAGE + size) ||
        !expand(p, pattern, element, &field)) {
        return false;
    }
    enum status status = read_value(p, field, out_value);
    p->has_missed = p->has_missed || status == STATUS_NOT_CACHED;
    return status == STATUS_OK && worktable_pass(p->table, out_value->size);
}

void sort_patterns_settle(struct sort_patterns *p)
{
    pages_fail(&p->table->tree->pages, p->has_missed ? STATUS_NOT_CACHED : STATUS_OK);
}
