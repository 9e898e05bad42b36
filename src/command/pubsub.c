/* SUBSCRIBE, PUBLISH, PUBSUB and their kind. They run on the gateway, with its
 * src/messaging/pubsub. */
#include "command/pubsub.h"

#include "base/env/shares.h"
#include "base/level.h"
#include "base/protocol/resp_reply.h"
#include "base/protocol/resp_writer.h"
#include "command/admin/sentinel.h"
#include "command/client.h"
#include "command/help.h"
#include "messaging/pubsub/pins.h"
#include "model/data/topology.h"

/* PUBSUB CHANNELS looks at all channels, so it may match for longer than a message. */
#define LISTING_STEPS_MAX (4u * (uint64_t)LIMIT_MATCH_STEPS)
/* It takes about so many for each channel, and again for each byte of its pattern. */
#define LISTED_TOPIC_STEPS 20u
/* A change of subscriptions pauses after confirmations of this size (client.names_done). */
#define PIECE_BYTES (64u * KIB)

static enum command_result subscribe_run(struct command_call *call);
static enum command_result unsubscribe_run(struct command_call *call);
static enum command_result publish_run(struct command_call *call);
static enum command_result channels_run(struct command_call *call);
static enum command_result numsub_run(struct command_call *call);
static enum command_result numpat_run(struct command_call *call);

#define ROW(name_, run, arity_, flags_, since_)                                                    \
    .name = (name_), .handler = (run), .level = LEVEL_PUBSUB, .arity = (arity_),                   \
    .flags = COMMAND_PUBSUB | COMMAND_STALE_OK | (flags_), .section = SECTION_PUBSUB,              \
    .since = (since_)
#define SUBSCRIBE(name, since)                                                                     \
    ROW(name, subscribe_run, -2, COMMAND_NO_SCRIPT | COMMAND_PUSHES | COMMAND_LINKED, since)
#define UNSUBSCRIBE(name, since)                                                                   \
    ROW(name, unsubscribe_run, -1, COMMAND_NO_SCRIPT | COMMAND_PUSHES, since)
#define PUBLISH(name, since)                                                                       \
    ROW(name, publish_run, 3, COMMAND_FAST | COMMAND_PUBLISHES | COMMAND_LINKED, since)
#define QUESTION(name, run, arity, since)                                                          \
    ROW(name, run, arity, 0, since), .container = "pubsub", .runs_on_any_node = true
/* A client of Redis Cluster finds the node for a shard channel as for a key. */
#define SHARD_CHANNELS(last_)                                                                      \
    .form = TOPIC_SHARD_CHANNEL,                                                                   \
    .keys = {.first = 1, .last = (last_), .step = 1, .access = "not_key"}

static const char *const help_lines[] = {
    "CHANNELS [<pattern>]",
    "    List the channels that have subscribers on any node.",
    "NUMPAT",
    "    Count the different patterns that have subscribers.",
    "NUMSUB [<channel> ...]",
    "    Count the subscribers of each channel, without those of patterns.",
    "SHARDCHANNELS [<pattern>]",
    "    Like CHANNELS, for shard channels.",
    "SHARDNUMSUB [<shardchannel> ...]",
    "    Like NUMSUB, for shard channels.",
    NULL,
};

static const struct command pubsub_subcommands[] = {
    {
        QUESTION("channels", channels_run, -2, "2.8.0"),
        .syntax = "[pattern]",
        .complexity = "O(N) where N is the number of active channels, and assuming constant "
                      "time pattern matching (relatively short channels and patterns)",
        .summary = "List active channels",
    },
    {
        QUESTION("numpat", numpat_run, 2, "2.8.0"),
        .complexity = "O(1)",
        .summary = "Get the count of unique patterns pattern subscriptions",
    },
    {
        QUESTION("numsub", numsub_run, -2, "2.8.0"),
        .syntax = "[channel ...]",
        .complexity = "O(N) for the NUMSUB subcommand, where N is the number of requested "
                      "channels",
        .summary = "Get the count of subscribers for channels",
    },
    {
        QUESTION("shardchannels", channels_run, -2, "7.0.0"),
        .syntax = "[pattern]",
        .form = TOPIC_SHARD_CHANNEL,
        .complexity = "O(N) where N is the number of active shard channels, and assuming "
                      "constant time pattern matching (relatively short shard channels).",
        .summary = "List active shard channels",
    },
    {
        QUESTION("shardnumsub", numsub_run, -2, "7.0.0"),
        .syntax = "[shardchannel ...]",
        .form = TOPIC_SHARD_CHANNEL,
        .complexity = "O(N) for the SHARDNUMSUB subcommand, where N is the number of "
                      "requested shard channels",
        .summary = "Get the count of subscribers for shard channels",
    },
    {
        HELP_COMMAND(help_lines),
        .container = "pubsub",
        .section = SECTION_PUBSUB,
        .since = "6.2.0",
        .summary = HELP_SUMMARY,
        .not_in = CATEGORY_PUBSUB,
    },
    {.name = NULL},
};

const struct command command_table_pubsub[] = {
    {
        SUBSCRIBE("subscribe", "2.0.0"),
        .is_of_sentinel = true,
        .syntax = "channel ...",
        .complexity = "O(N) where N is the number of channels to subscribe to.",
        .summary = "Listen for messages published to the given channels",
    },
    {
        SUBSCRIBE("psubscribe", "2.0.0"),
        .is_of_sentinel = true,
        .syntax = "pattern ...",
        .form = TOPIC_PATTERN,
        .complexity = "O(N) where N is the number of patterns the client is already "
                      "subscribed to.",
        .summary = "Listen for messages published to channels matching the given patterns",
    },
    {
        SUBSCRIBE("ssubscribe", "7.0.0"),
        .syntax = "shardchannel ...",
        SHARD_CHANNELS(-1),
        .complexity = "O(N) where N is the number of shard channels to subscribe to.",
        .summary = "Listen for messages published to the given shard channels",
    },
    {
        UNSUBSCRIBE("unsubscribe", "2.0.0"),
        .is_of_sentinel = true,
        .syntax = "[channel ...]",
        .complexity = "O(N) where N is the number of clients already subscribed to a channel.",
        .summary = "Stop listening for messages posted to the given channels",
    },
    {
        UNSUBSCRIBE("punsubscribe", "2.0.0"),
        .is_of_sentinel = true,
        .syntax = "[pattern ...]",
        .form = TOPIC_PATTERN,
        .complexity = "O(N+M) where N is the number of patterns the client is already "
                      "subscribed and M is the number of total patterns subscribed in the "
                      "system (by any client).",
        .summary = "Stop listening for messages posted to channels matching the given "
                   "patterns",
    },
    {
        UNSUBSCRIBE("sunsubscribe", "7.0.0"),
        .syntax = "[shardchannel ...]",
        SHARD_CHANNELS(-1),
        .complexity = "O(N) where N is the number of clients already subscribed to a shard "
                      "channel.",
        .summary = "Stop listening for messages posted to the given shard channels",
    },
    {
        PUBLISH("publish", "2.0.0"),
        .syntax = "channel message",
        .complexity = "O(N+M) where N is the number of clients subscribed to the receiving "
                      "channel and M is the total number of subscribed patterns (by any "
                      "client).",
        .summary = "Post a message to a channel",
    },
    {
        PUBLISH("spublish", "7.0.0"),
        .syntax = "shardchannel message",
        SHARD_CHANNELS(1),
        .complexity = "O(N) where N is the number of clients subscribed to the receiving "
                      "shard channel.",
        .summary = "Post a message to a shard channel",
    },
    {
        .name = "pubsub",
        CONTAINER_COMMAND(pubsub_subcommands),
        .section = SECTION_PUBSUB,
        .since = "2.8.0",
        .summary = "A container for Pub/Sub commands",
    },
    {.name = NULL},
};

enum topic_kind command_topic_kind(const struct command *command)
{
    return (command->flags & COMMAND_PUBSUB) != 0 ? (enum topic_kind)command->form : TOPIC_CHANNEL;
}

size_t command_channel_count(const struct command *command, size_t arg_count)
{
    if (command->handler == subscribe_run) {
        return arg_count - 1;
    }
    return command->handler == publish_run && arg_count > 1 ? 1 : 0;
}

static bool name_fits(struct command_call *call, struct topic_name topic)
{
    size_t most = topic_name_bytes_max(topic.kind);
    if (topic.name.size > most) {
        const char *what = topic.kind == TOPIC_PATTERN ? "pattern" : "channel";
        resp_write_errorf(call->reply, "ERR %s is longer than %zu bytes", what, most);
    }
    return topic.name.size <= most;
}

/* ---- subscribing ----------------------------------------------------------------------------- */

bool command_fits_subscriber(const struct command *c,
                             const struct client *client,
                             struct buf *reply)
{
    if (!client_only_listens(client) || (c->flags & COMMAND_PUSHES) != 0 || c->serves_subscribers) {
        return true;
    }
    resp_write_errorf(reply,
                      "ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / "
                      "QUIT / RESET are allowed in this context",
                      command_name(c).text);
    return false;
}

/* Begins the push that confirms a change. The name is NULL if there was nothing to end. */
static void confirm(struct command_call *call, const struct bytes *name)
{
    resp_write_push(call->reply, call->resp, 3);
    resp_write_bulk_text(call->reply, call->command->name);
    if (name != NULL) {
        resp_write_bulk(call->reply, *name);
    } else {
        resp_write_null(call->reply, call->resp);
    }
    call->client->has_subscribed = true;
}

/* Ends that push. As in Redis, channels and patterns count together, and shard channels apart. */
static void write_count(struct command_call *call, enum topic_kind kind)
{
    const struct subscriber *s = &call->client->subscriber;
    size_t count = kind == TOPIC_SHARD_CHANNEL
                       ? subscriber_count(s, kind)
                       : subscriber_count(s, TOPIC_CHANNEL) + subscriber_count(s, TOPIC_PATTERN);
    resp_write_integer(call->reply, (int64_t)count);
}

static size_t name_bytes_after(const struct command_call *call, size_t done)
{
    size_t bytes = 0;
    for (size_t i = 1 + done; i < call->arg_count; i++) {
        bytes += call->args[i].size;
    }
    return bytes;
}

/* Returns false after writing the error. */
static bool names_fit(struct command_call *call, enum topic_kind kind)
{
    if (call->arg_count - 1 > LIMIT_SUBSCRIBE_NAMES) {
        resp_write_errorf(call->reply,
                          "ERR more than %u names in one command",
                          LIMIT_SUBSCRIBE_NAMES);
        return false;
    }
    for (size_t i = 1; i < call->arg_count; i++) {
        if (!name_fits(call, (struct topic_name){kind, call->args[i]})) {
            return false;
        }
    }
    if (!pubsub_has_memory(call->server->pubsub, call->arg_count - 1, name_bytes_after(call, 0))) {
        resp_write_error(call->reply, "ERR there is no room for more subscriptions " MEMORY_HINT);
        return false;
    }
    if (!pubsub_has_room(call->server->pubsub, call->arg_count - 1, name_bytes_after(call, 0))) {
        resp_write_errorf(call->reply,
                          "ERR a node has at most %u subscriptions, with %u bytes of names, for "
                          "every %u of maxclients",
                          LIMIT_SUBSCRIPTIONS,
                          LIMIT_SUBSCRIPTIONS_BYTES,
                          LIMIT_DEFAULT_CONNECTIONS);
        return false;
    }
    return true;
}

/* A client in Cluster mode keeps the key events of a slot that its map may show here (SLOTS-5). */
static void subscribe(struct command_call *call, struct topic_name topic)
{
    const struct topology *t = call->client->topology;
    uint16_t slot = t != NULL ? topic_key_slot(topic) : SLOT_COUNT;
    confirm(call, &topic.name);
    pubsub_subscribe(call->server->pubsub, &call->client->subscriber, topic);
    if (slot < SLOT_COUNT && (slot_set_has(&t->own, slot) || topology_is_former(t, slot))) {
        pubsub_pin(call->server->pubsub, &call->client->subscriber, topic, slot);
    }
    write_count(call, topic.kind);
}

static enum command_result subscribe_run(struct command_call *call)
{
    struct pubsub *pubsub = call->server->pubsub;
    struct subscriber *s = &call->client->subscriber;
    enum topic_kind kind = command_topic_kind(call->command);
    size_t count = call->arg_count - 1;
    size_t done = call->client->names_done;
    if (done == 0 && !names_fit(call, kind)) {
        return COMMAND_ERROR;
    }
    if (call->client->topology != NULL && kind != TOPIC_SHARD_CHANNEL) {
        call->client->topology->update(call->client->topology);
    }
    for (; done < count && call->reply->size < PIECE_BYTES; done++) {
        subscribe(call, (struct topic_name){kind, call->args[1 + done]});
    }
    pubsub_reserve(pubsub, s, count - done, name_bytes_after(call, done));
    call->client->names_done = done < count ? done : 0;
    return COMMAND_DONE;
}

static void unsubscribe(struct command_call *call, struct topic_name topic)
{
    confirm(call, &topic.name);
    pubsub_unsubscribe(call->server->pubsub, &call->client->subscriber, topic);
    write_count(call, topic.kind);
}

static enum command_result unsubscribe_run(struct command_call *call)
{
    const struct subscriber *s = &call->client->subscriber;
    enum topic_kind kind = command_topic_kind(call->command);
    bool is_all = call->arg_count == 1;
    size_t done = call->client->names_done;
    size_t count = is_all ? done + subscriber_count(s, kind) : call->arg_count - 1;
    if (count == 0) {
        confirm(call, NULL);
        write_count(call, kind);
    }
    for (; done < count && call->reply->size < PIECE_BYTES; done++) {
        unsubscribe(call,
                    is_all ? subscriber_oldest(s, kind)
                           : (struct topic_name){kind, call->args[1 + done]});
    }
    call->client->names_done = done < count ? done : 0;
    return COMMAND_DONE;
}

/* ---- publishing ------------------------------------------------------------------------------ */

bool command_check_message(struct command_call *call,
                           struct pubsub *pubsub,
                           struct pubsub_record *out_message,
                           uint64_t *steps)
{
    *out_message = (struct pubsub_record){
        .type = PUBSUB_MESSAGE,
        .topic = {command_topic_kind(call->command), call->args[1]},
        .text = call->args[2],
    };
    if (!name_fits(call, out_message->topic)) {
        return false;
    }
    if (out_message->topic.kind == TOPIC_CHANNEL &&
        bytes_equal_text(out_message->topic.name, SENTINEL_SWITCH_CHANNEL)) {
        resp_write_error(call->reply, "ERR only the nodes publish on " SENTINEL_SWITCH_CHANNEL);
        return false;
    }
    if (out_message->text.size > LIMIT_MESSAGE_BYTES) {
        resp_write_errorf(call->reply, "ERR message is longer than %u bytes", LIMIT_MESSAGE_BYTES);
        return false;
    }
    if (*steps > LIMIT_PUBLISH_STEPS) {
        resp_write_errorf(call->reply,
                          "ERR the messages of this transaction take more than %u steps to match "
                          "and deliver; this one was not published",
                          LIMIT_PUBLISH_STEPS);
        return false;
    }
    struct pubsub_audience audience = pubsub_audience(pubsub, out_message->topic);
    *steps += pubsub_steps_for(audience);
    if (audience.steps > LIMIT_MATCH_STEPS) {
        resp_write_errorf(call->reply,
                          "ERR matching the channel with all subscribed patterns takes more than "
                          "%u steps; the message was not published",
                          LIMIT_MATCH_STEPS);
        return false;
    }
    resp_write_integer(call->reply, (int64_t)audience.receivers);
    return true;
}

static enum command_result publish_run(struct command_call *call)
{
    struct pubsub_record message;
    struct published *published = &call->client->published;
    if (!command_check_message(call, call->server->pubsub, &message, &published->steps)) {
        return COMMAND_ERROR;
    }
    pubsub_publish_from(call->server->pubsub,
                        &call->client->publisher,
                        &message,
                        call->client->is_executing);
    published->bytes += 1 + message.topic.name.size + message.text.size;
    return COMMAND_DONE;
}

void command_wrap_reply(struct buf *reply, size_t reply_at, struct bytes records)
{
    struct buf head = buf_empty(BUF_UNBOUNDED);
    resp_write_push(&head, 3, 2);
    resp_write_bulk(&head, records);
    (void)buf_reserve(reply, head.size);
    memmove(reply->data + reply_at + head.size, reply->data + reply_at, reply->size - reply_at);
    memcpy(reply->data + reply_at, head.data, head.size);
    buf_extend(reply, head.size);
    buf_deinit(&head);
}

struct bytes command_unwrap_reply(struct bytes *reply)
{
    struct bytes rest = *reply;
    struct resp_value v;
    if (rest.size == 0 || rest.data[0] != '>' || resp_value_read(&rest, &v) != STATUS_OK ||
        v.count != 2 || resp_value_read(&rest, &v) != STATUS_OK || v.type != RESP_TYPE_BULK) {
        return (struct bytes){0};
    }
    *reply = rest;
    return v.text;
}

/* ---- PUBSUB ---------------------------------------------------------------------------------- */

struct listing {
    struct buf names;
    size_t count;
};

static void list_name(void *ctx, struct bytes name)
{
    struct listing *l = ctx;
    if (l->names.size <= LIMIT_REPLY_VALUES_BYTES) {
        resp_write_bulk(&l->names, name);
        l->count++;
    }
}

static enum command_result channels_run(struct command_call *call)
{
    enum topic_kind kind = command_topic_kind(call->command);
    const struct bytes *pattern = call->arg_count > 2 ? &call->args[2] : NULL;
    if (call->arg_count > 3) {
        return command_refuse_subcommand(call);
    }
    if (pattern != NULL && !name_fits(call, (struct topic_name){TOPIC_PATTERN, *pattern})) {
        return COMMAND_ERROR;
    }
    struct listing l = {0};
    buf_init(&l.names, BUF_UNBOUNDED);
    bool is_whole =
        pubsub_each_topic(call->server->pubsub, kind, pattern, LISTING_STEPS_MAX, list_name, &l) &&
        l.names.size <= LIMIT_REPLY_VALUES_BYTES;
    if (is_whole) {
        resp_write_array(call->reply, l.count);
        buf_append_bytes(call->reply, buf_bytes(&l.names));
    }
    buf_deinit(&l.names);
    return is_whole ? COMMAND_DONE
                    : command_fail(call, "ERR there are too many channels to match or to list");
}

uint64_t command_pubsub_steps(const struct command_call *call, size_t reply_bytes)
{
    if (call->command->handler != channels_run) {
        return reply_bytes;
    }
    uint64_t topics = pubsub_topic_count(call->server->pubsub, command_topic_kind(call->command));
    uint64_t each = LISTED_TOPIC_STEPS * (1 + (call->arg_count > 2 ? call->args[2].size : 0));
    return reply_bytes + MIN(topics * each, LISTING_STEPS_MAX);
}

/* Clients in Cluster mode ask every node, and add the counts up. */
static enum command_result numsub_run(struct command_call *call)
{
    struct pubsub *p = call->server->pubsub;
    bool is_summed = call->client != NULL && call->client->topology != NULL;
    resp_write_array(call->reply, 2 * (call->arg_count - 2));
    for (size_t i = 2; i < call->arg_count; i++) {
        struct topic_name topic = {command_topic_kind(call->command), call->args[i]};
        resp_write_bulk(call->reply, topic.name);
        uint64_t count =
            is_summed ? pubsub_subscribers_here(p, topic) : pubsub_subscribers_of(p, topic);
        resp_write_integer(call->reply, (int64_t)count);
    }
    return COMMAND_DONE;
}

static enum command_result numpat_run(struct command_call *call)
{
    resp_write_integer(call->reply,
                       (int64_t)pubsub_topic_count(call->server->pubsub, TOPIC_PATTERN));
    return COMMAND_DONE;
}
