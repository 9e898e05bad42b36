#include "command/admin/client_filter.h"

#include "base/protocol/resp_writer.h"
#include "base/units.h"
#include "command/admin/clients.h"
#include "command/argument.h"
#include "security/acl/acl.h"

static bool fail_shown(struct command_call *call, const char *format, struct bytes word)
{
    resp_write_errorf(call->reply, "ERR %s '%s'", format, argument_shown(word).text);
    return false;
}

bool client_type_read(struct command_call *call, struct bytes word, enum client_type *out_type)
{
    static const struct {
        const char *name;
        enum client_type type;
    } types[] = {
        {"normal", CLIENT_TYPE_NORMAL},
        {"pubsub", CLIENT_TYPE_PUBSUB},
        {"master", CLIENT_TYPE_NOBODY},
        {"replica", CLIENT_TYPE_NOBODY},
        {"slave", CLIENT_TYPE_NOBODY},
    };
    for (size_t i = 0; i < COUNT_OF(types); i++) {
        if (bytes_equal_nocase(word, types[i].name)) {
            *out_type = types[i].type;
            return true;
        }
    }
    return fail_shown(call, "Unknown client type", word);
}

bool client_has_type(const struct client *client, enum client_type type)
{
    bool is_subscriber = subscriber_is_active(&client->subscriber);
    return type == CLIENT_TYPE_ANY ||
           type == (is_subscriber ? CLIENT_TYPE_PUBSUB : CLIENT_TYPE_NORMAL);
}

static bool read_option(struct command_call *call,
                        struct bytes option,
                        struct bytes word,
                        struct client_filter *f)
{
    if (bytes_equal_nocase(option, "id")) {
        return (bytes_to_i64(word, &f->id) && f->id > 0) ||
               argument_refuse(call, "ERR client-id should be greater than 0");
    }
    if (bytes_equal_nocase(option, "maxage")) {
        if (!bytes_to_i64(word, &f->age_s)) {
            return argument_refuse(call, "ERR maxage is not an integer or out of range");
        }
        return f->age_s > 0 || argument_refuse(call, "ERR maxage should be greater than 0");
    }
    if (bytes_equal_nocase(option, "type")) {
        return client_type_read(call, word, &f->type);
    }
    if (bytes_equal_nocase(option, "addr")) {
        f->address = word;
        f->has_address = true;
        return true;
    }
    if (bytes_equal_nocase(option, "laddr")) {
        f->local_address = word;
        f->has_local_address = true;
        return true;
    }
    if (bytes_equal_nocase(option, "user")) {
        f->user = users_find(&call->server->acl->users, word);
        return f->user != NULL || fail_shown(call, "No such user", word);
    }
    if (bytes_equal_nocase(option, "skipme")) {
        f->skips_me = bytes_equal_nocase(word, "yes");
        return f->skips_me || bytes_equal_nocase(word, "no") || argument_refuse(call, ERROR_SYNTAX);
    }
    return argument_refuse(call, ERROR_SYNTAX);
}

bool client_filter_read(struct command_call *call, struct client_filter *out)
{
    if (call->arg_count == 3) {
        *out = (struct client_filter){.address = call->args[2], .has_address = true};
        return true;
    }
    *out = (struct client_filter){.skips_me = true};
    for (size_t i = 2; i < call->arg_count; i += 2) {
        if (i + 1 == call->arg_count) {
            return argument_refuse(call, ERROR_SYNTAX);
        }
        if (!read_option(call, call->args[i], call->args[i + 1], out)) {
            return false;
        }
    }
    return true;
}

bool client_filter_fits(const struct client_filter *f,
                        const struct client *client,
                        const struct client *me)
{
    return client_has_type(client, f->type) && (f->id == 0 || client->id == (uint64_t)f->id) &&
           (client->now_us - client->created_us) / SECOND_US >= (uint64_t)f->age_s &&
           (!f->has_address || bytes_equal_text(f->address, client->peer)) &&
           (!f->has_local_address || bytes_equal_text(f->local_address, client->local)) &&
           (f->user == NULL || f->user == client->user) && !(f->skips_me && client == me);
}

struct search {
    uint64_t id;
    struct client *found;
};

static bool take_first(void *ctx, struct client *client)
{
    struct search *s = ctx;
    s->found = client->id == s->id ? client : NULL;
    return false;
}

struct client *client_find(const struct command_clients *clients, uint64_t id)
{
    struct search search = {.id = id};
    clients->each(clients->owner, id, take_first, &search);
    return search.found;
}

struct page {
    enum client_type type;
    struct buf *text;
    size_t size_max;
    unsigned visits;
    uint64_t next_id;
};

static bool list_one(void *ctx, struct client *client)
{
    struct page *p = ctx;
    if (p->visits++ == CLIENT_PAGE_VISITS || p->text->size >= p->size_max) {
        p->next_id = client->id;
        return false;
    }
    if (client_has_type(client, p->type)) {
        client_describe(client, p->text);
    }
    return true;
}

uint64_t client_list_page(const struct command_clients *clients,
                          enum client_type type,
                          uint64_t first_id,
                          struct buf *out)
{
    struct page page = {.type = type, .text = out, .size_max = out->size + CLIENT_PAGE_BYTES};
    clients->each(clients->owner, first_id, list_one, &page);
    return page.next_id;
}
