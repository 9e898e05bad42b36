#include "command/admin/client_tracking.h"

#include "base/env/shares.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/client_filter.h"
#include "command/admin/clients.h"
#include "command/argument.h"
#include "command/pubsub.h"

#define SWITCH_HINT                                                                                \
    "before disabling tracking for this client, and then re-enabling it with a different mode."

struct options {
    unsigned mode;
    uint64_t target_id;
    struct client *target; /* NULL if it is a client of another node */
    struct bytes prefixes[LIMIT_CLIENT_PREFIXES];
    size_t prefix_count; /* may be more than were kept */
    bool has_long_prefix;
};

bool command_listens(const struct command *command, const struct bytes *args, size_t arg_count)
{
    if (command->handler == client_tracking_run) {
        return bytes_equal_nocase(args[2], "on");
    }
    unsigned subscribes = COMMAND_LINKED | COMMAND_PUSHES;
    if ((command->flags & subscribes) != subscribes ||
        command_topic_kind(command) == TOPIC_SHARD_CHANNEL) {
        return false;
    }
    for (size_t i = 1; i < arg_count; i++) {
        if (topic_is_of_keys((struct topic_name){command_topic_kind(command), args[i]})) {
            return true;
        }
    }
    return false;
}

uint64_t command_redirect_id(const struct command *command,
                             const struct bytes *args,
                             size_t arg_count)
{
    int64_t id = 0;
    for (size_t i = 3; command->handler == client_tracking_run && i + 1 < arg_count; i++) {
        if (bytes_equal_nocase(args[i], "redirect")) {
            return bytes_to_i64(args[i + 1], &id) ? (uint64_t)id : 0;
        }
        i += bytes_equal_nocase(args[i], "prefix") ? 1 : 0;
    }
    return 0;
}

/* ---- options --------------------------------------------------------------------------------- */

/* This and the following functions return the text of an error, or NULL. */
static const char *read_target(struct command_call *call, struct bytes text, struct options *o)
{
    int64_t id = 0;
    if (o->target_id != 0) {
        return "ERR A client can only redirect to a single other client";
    }
    if (!bytes_to_i64(text, &id)) {
        return ERROR_NOT_AN_INTEGER;
    }
    const struct command_clients *clients = call->server->clients;
    o->target_id = (uint64_t)id;
    o->target = client_find(clients, o->target_id);
    if (o->target != NULL) {
        return NULL;
    }
    enum redirect_target found = clients->find_target(clients->owner, call->client, o->target_id);
    bool is_needed = bytes_equal_nocase(call->args[2], "on") && !call->client->is_executing;
    if (found == REDIRECT_UNKNOWN && is_needed) {
        return "TRYAGAIN the node of the client to redirect to does not answer; nothing was "
               "changed";
    }
    return found != REDIRECT_MISSING ? NULL
                                     : "ERR The client ID you want redirect to does not exist";
}

static unsigned mode_of(struct bytes word)
{
    return (bytes_equal_nocase(word, "bcast") ? TRACKING_BCAST : 0) |
           (bytes_equal_nocase(word, "optin") ? TRACKING_OPTIN : 0) |
           (bytes_equal_nocase(word, "optout") ? TRACKING_OPTOUT : 0) |
           (bytes_equal_nocase(word, "noloop") ? TRACKING_NOLOOP : 0);
}

static const char *read_options(struct command_call *call, struct options *o)
{
    const char *error = NULL;
    for (size_t i = 3; i < call->arg_count && error == NULL; i++) {
        struct bytes word = call->args[i];
        bool has_value = i + 1 < call->arg_count;
        if (has_value && bytes_equal_nocase(word, "redirect")) {
            error = read_target(call, call->args[++i], o);
        } else if (has_value && bytes_equal_nocase(word, "prefix")) {
            o->prefixes[o->prefix_count++ % LIMIT_CLIENT_PREFIXES] = call->args[++i];
            o->has_long_prefix = o->has_long_prefix || call->args[i].size > LIMIT_PREFIX_BYTES;
        } else {
            o->mode |= mode_of(word);
            error = mode_of(word) != 0 ? NULL : ERROR_SYNTAX;
        }
    }
    return error;
}

static const char *check_mode(const struct tracker *t, const struct options *o)
{
    const unsigned both = TRACKING_OPTIN | TRACKING_OPTOUT;
    bool is_bcast = (o->mode & TRACKING_BCAST) != 0;
    if (!is_bcast && o->prefix_count > 0) {
        return "ERR PREFIX option requires BCAST mode to be enabled";
    }
    if (tracker_has(t, TRACKING_ON) && tracker_has(t, TRACKING_BCAST) != is_bcast) {
        return "ERR You can't switch BCAST mode on/off " SWITCH_HINT;
    }
    if (is_bcast && (o->mode & both) != 0) {
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    }
    if ((o->mode & both) == both) {
        return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    }
    if (((o->mode | t->mode) & both) == both) {
        return "ERR You can't switch OPTIN/OPTOUT mode " SWITCH_HINT;
    }
    return NULL;
}

/* Writes the error and returns true if one prefix begins with the other. */
static bool overlaps(struct command_call *call, struct bytes a, struct bytes b, const char *which)
{
    size_t size = MIN(a.size, b.size);
    if (!bytes_equal(bytes_of(a.data, size), bytes_of(b.data, size))) {
        return false;
    }
    resp_write_errorf(call->reply,
                      "ERR Prefix '%.*s' overlaps with %s prefix '%.*s'. Prefixes for a single "
                      "client must not overlap.",
                      (int)a.size,
                      (const char *)a.data,
                      which,
                      (int)b.size,
                      (const char *)b.data);
    return true;
}

/* Writes an error unless the tracker can take the prefixes. */
static bool prefixes_fit(struct command_call *call, struct tracker *t, const struct options *o)
{
    size_t count = o->prefix_count > 0 ? o->prefix_count : 1;
    if (o->has_long_prefix || !tracker_has_room(t, count)) {
        resp_write_errorf(call->reply,
                          "ERR a prefix has at most %u bytes, a client %u prefixes, and a node %u",
                          LIMIT_PREFIX_BYTES,
                          LIMIT_CLIENT_PREFIXES,
                          LIMIT_PREFIXES);
        return false;
    }
    if (!tracker_has_memory(t, count)) {
        resp_write_error(call->reply, "ERR there is no room for more prefixes " MEMORY_HINT);
        return false;
    }
    for (size_t i = 0; i < o->prefix_count; i++) {
        list_each(link, &t->prefixes) {
            struct bytes old = container_of(link, struct prefix, link)->name;
            if (overlaps(call, o->prefixes[i], old, "an existing")) {
                return false;
            }
        }
        for (size_t k = i + 1; k < o->prefix_count; k++) {
            if (overlaps(call, o->prefixes[i], o->prefixes[k], "another provided")) {
                return false;
            }
        }
    }
    return true;
}

/* ---- the commands ---------------------------------------------------------------------------- */

static enum command_result turn_on(struct command_call *call, const struct options *o)
{
    if (call->client->is_executing) {
        /* The reads of the transaction have run already, and nobody has marked their keys. */
        return command_fail(call, "ERR tracking cannot be turned on inside a transaction");
    }
    struct tracker *t = client_tracker(call->client, call->server->notify);
    bool is_bcast = (o->mode & TRACKING_BCAST) != 0;
    const char *error = check_mode(t, o);
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (is_bcast && !prefixes_fit(call, t, o)) {
        return COMMAND_ERROR;
    }
    if (o->target != NULL) {
        (void)client_tracker(o->target, call->server->notify);
    }
    tracker_start(t, o->mode, o->target_id);
    for (size_t i = 0; i < o->prefix_count; i++) {
        tracker_add_prefix(t, o->prefixes[i]);
    }
    if (is_bcast && o->prefix_count == 0) {
        tracker_add_prefix(t, bytes_of_text(""));
    }
    return command_ok(call);
}

enum command_result client_tracking_run(struct command_call *call)
{
    struct options o = {0};
    const char *error = read_options(call, &o);
    if (error != NULL) {
        return command_fail(call, error);
    }
    if (bytes_equal_nocase(call->args[2], "on")) {
        return turn_on(call, &o);
    }
    if (!bytes_equal_nocase(call->args[2], "off")) {
        return command_fail(call, ERROR_SYNTAX);
    }
    tracker_stop(call->client->tracker);
    return command_ok(call);
}

enum command_result client_caching_run(struct command_call *call)
{
    struct tracker *t = call->client->tracker;
    bool is_yes = bytes_equal_nocase(call->args[2], "yes");
    if (!tracker_has(t, TRACKING_ON)) {
        return command_fail(call,
                            "ERR CLIENT CACHING can be called only when the client is in tracking "
                            "mode with OPTIN or OPTOUT mode enabled");
    }
    if (!is_yes && !bytes_equal_nocase(call->args[2], "no")) {
        return command_fail(call, ERROR_SYNTAX);
    }
    if (!tracker_has(t, is_yes ? TRACKING_OPTIN : TRACKING_OPTOUT)) {
        return command_failf(
            call,
            "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
            is_yes ? "YES" : "NO",
            is_yes ? "OPTIN" : "OPTOUT");
    }
    /* Inside a transaction, the server has acted on it when EXEC began. */
    t->mode |= call->client->is_executing ? 0 : TRACKING_CACHING;
    return command_ok(call);
}

enum command_result client_getredir_run(struct command_call *call)
{
    return command_integer(call, client_redirect(call->client));
}

static void write_flags(struct command_call *call, const struct tracker *t)
{
    bool is_caching = tracker_has(t, TRACKING_CACHING);
    const char *const words[] = {
        tracker_has(t, TRACKING_ON) ? "on" : "off",
        tracker_has(t, TRACKING_BCAST) ? "bcast" : NULL,
        tracker_has(t, TRACKING_OPTIN) ? "optin" : NULL,
        tracker_has(t, TRACKING_OPTIN) && is_caching ? "caching-yes" : NULL,
        tracker_has(t, TRACKING_OPTOUT) ? "optout" : NULL,
        tracker_has(t, TRACKING_OPTOUT) && is_caching ? "caching-no" : NULL,
        tracker_has(t, TRACKING_NOLOOP) ? "noloop" : NULL,
        tracker_has(t, TRACKING_BROKEN) ? "broken_redirect" : NULL,
    };
    size_t count = 0;
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        count += words[i] != NULL ? 1 : 0;
    }
    resp_write_set(call->reply, call->resp, count);
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        if (words[i] != NULL) {
            resp_write_bulk_text(call->reply, words[i]);
        }
    }
}

enum command_result client_trackinginfo_run(struct command_call *call)
{
    const struct tracker *t = call->client->tracker;
    resp_write_map(call->reply, call->resp, 3);
    resp_write_bulk_text(call->reply, "flags");
    write_flags(call, t);
    resp_field_integer(call->reply, "redirect", client_redirect(call->client));
    resp_write_bulk_text(call->reply, "prefixes");
    resp_write_array(call->reply, t != NULL ? t->prefix_count : 0);
    if (t != NULL) {
        list_each(link, &t->prefixes) {
            resp_write_bulk(call->reply, container_of(link, struct prefix, link)->name);
        }
    }
    return COMMAND_DONE;
}
