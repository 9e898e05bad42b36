#include "command/collection.h"

#include "command/string_get.h"
#include "protocol/resp_writer.h"

/* A range of this many items takes more than a step. Its reply starts with this much room. */
#define LONG_RANGE_ITEMS (WORK_STEP / WORK_ITEM)
#define LONG_RANGE_BYTES (8u * MIB)

bool collection_open(struct collection *c,
                     struct command_call *call,
                     struct bytes key,
                     enum object_type type)
{
    enum status status = (call->command->flags & COMMAND_READ) != 0
                             ? command_look_up(call, key, &c->object)
                             : view_get(call->view, key, &c->object);
    if (status == STATUS_NOT_CACHED) {
        c->stop = COMMAND_NOT_CACHED;
        return false;
    }
    if (status == STATUS_NOT_FOUND) {
        c->object = (struct object){.type = type};
    }
    if (c->object.type != type) {
        c->stop = command_fail(call, STRING_WRONG_TYPE);
        return false;
    }
    c->call = call;
    c->reply_before = call->reply->size;
    c->is_reply_too_large = false;
    tree_open(&c->tree, call->view, key, &c->object);
    if (!collection_is_good(c)) {
        c->stop = collection_finish(c);
        return false;
    }
    return true;
}

void collection_close(struct collection *c)
{
    tree_close(&c->tree);
}

enum command_result collection_finish(struct collection *c)
{
    enum command_result result = COMMAND_DONE;
    if (collection_is_good(c)) {
        tree_save(&c->tree);
    } else if (c->is_reply_too_large) {
        c->call->reply->size = c->reply_before;
        resp_write_errorf(c->call->reply,
                          "ERR the reply would be larger than %u bytes: ask for fewer elements at "
                          "a time; nothing was changed",
                          LIMIT_REPLY_ELEMENTS_BYTES);
        result = COMMAND_ERROR;
    } else {
        result = command_stop(c->call, tree_status(&c->tree), c->reply_before);
    }
    collection_close(c);
    return result;
}

enum command_result collection_refuse(struct collection *c, const char *text)
{
    if (!collection_is_good(c)) {
        return collection_finish(c);
    }
    collection_close(c);
    return command_fail(c->call, text);
}

/* ---- replies --------------------------------------------------------------------------------- */

bool collection_reply_fits(struct collection *c, uint64_t size)
{
    size_t written = c->call->reply->size - c->reply_before;
    if (written + size > LIMIT_REPLY_ELEMENTS_BYTES && collection_is_good(c)) {
        c->is_reply_too_large = true;
        c->tree.pages.status = STATUS_TOO_LARGE;
    }
    return collection_is_good(c);
}

void collection_write(struct collection *c, struct bytes element)
{
    if (!collection_reply_fits(c, element.size)) {
        return;
    }
    if (element.size <= LIMIT_PAGE_BYTES) {
        resp_write_bulk(c->call->reply, element);
        (void)pages_spend(&c->tree.pages, element.size);
    } else if (!command_write_bulk(c->call, element)) {
        c->tree.pages.status = STATUS_NOT_CACHED;
    }
}

void collection_write_range(struct collection *c, unsigned parts)
{
    struct item item;
    /* A long range becomes a task before it writes, and leaves no outgrown buffers behind. */
    if (tree_left(&c->tree) >= LONG_RANGE_ITEMS && pages_spend(&c->tree.pages, WORK_STEP + 1)) {
        (void)buf_reserve(c->call->reply, LONG_RANGE_BYTES);
    }
    while (tree_next(&c->tree, &item)) {
        if ((parts & COLLECTION_NESTED) != 0) {
            resp_write_array(c->call->reply, 2);
        }
        if ((parts & COLLECTION_FIELDS) != 0) {
            collection_write(c, item.field);
        }
        if ((parts & COLLECTION_VALUES) != 0) {
            collection_write(c, item.value);
        }
    }
}

void collection_write_at(struct collection *c, uint64_t rank, unsigned parts)
{
    tree_range(&c->tree, rank, 1, TREE_FORWARD);
    collection_write_range(c, parts);
}

/* ---- arguments ------------------------------------------------------------------------------- */

const char *collection_read_signed(struct bytes text, int64_t *out_value)
{
    if (!bytes_to_i64(text, out_value)) {
        return STRING_NOT_AN_INTEGER;
    }
    if (*out_value == INT64_MIN) {
        return "ERR value is out of range, value must between -9223372036854775807 and "
               "9223372036854775807";
    }
    return NULL;
}

bool collection_read_count(struct bytes text, uint64_t least, uint64_t *out_count)
{
    int64_t value = 0;
    if (!bytes_to_i64(text, &value) || value < 0 || (uint64_t)value < least) {
        return false;
    }
    *out_count = (uint64_t)value;
    return true;
}
