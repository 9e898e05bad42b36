#include "program/backup/settings.h"

#include <inttypes.h>

#include "base/config/database_list.h"
#include "messaging/notify/event.h"
#include "model/format/loading.h"

enum status backup_settings_read(struct client_link *link, struct backup_manifest *m)
{
    struct client_reply reply;
    struct loading_facts facts;
    m->origin = (struct backup_origin){0};
    m->settings = (struct backup_settings){0};
    enum status s = client_call(link, &reply, NULL, "CATALOG SETTINGS");
    if (s != STATUS_OK || reply.value.text.size == 0) {
        return client_last_error(link, s) == CLIENT_SYNTAX ? STATUS_OK : s;
    }
    struct decoder d = decoder_of(reply.value.text);
    loading_facts_decode(&d, &facts);
    m->origin = (struct backup_origin){.term = facts.term, .index = facts.index};
    m->settings = (struct backup_settings){facts.settings, decode_u32(&d)};
    return decoder_is_done(&d) ? STATUS_OK : client_refuse_reply(link);
}

struct backup_settings_text backup_settings_text(const struct backup_settings *settings)
{
    struct backup_settings_text t = {0};
    struct buf words;
    buf_init(&words, sizeof t.text - 1);
    if (settings->limit.version > 0) {
        buf_printf(&words,
                   "maxmemory %" PRIu64 " maxmemory-policy %s maxmemory-databases ",
                   settings->limit.max_bytes,
                   evict_policy_name(settings->limit.policy));
        database_list_append(&words, settings->limit.databases);
    }
    if (evict_settings_have_history(&settings->limit)) {
        buf_printf(&words,
                   " history-time %" PRIu64 "ms history-size %" PRIu64
                   " history-value-bytes %" PRIu64,
                   settings->limit.history.time_ms,
                   evict_settings_get(&settings->limit, EVICT_FIELD_HISTORY_BYTES),
                   settings->limit.history.value_bytes);
    }
    if (settings->event_flags != 0) {
        buf_printf(&words, "%snotify-keyspace-events ", words.size > 0 ? " " : "");
        event_flags_append(&words, settings->event_flags);
        /* That is the text of CONFIG GET, which hides "n" beside an "A" that does not include it.
         */
        unsigned hiding = EVENTS_ALL | EVENTS_NEW;
        buf_append_text(&words, (settings->event_flags & hiding) == hiding ? "n" : "");
    }
    bytes_copy(t.text, buf_bytes(&words));
    buf_deinit(&words);
    return t;
}

enum status backup_settings_store(struct client_link *link, const struct backup_settings *settings)
{
    struct backup_settings_text words = backup_settings_text(settings);
    struct client_reply reply;
    return words.text[0] != '\0' ? client_config(link, &reply, "SET", words.text) : STATUS_OK;
}

enum status backup_settings_clear_events(struct client_link *link)
{
    struct client_reply reply;
    struct bytes args[] = {bytes_of_text("CONFIG"),
                           bytes_of_text("SET"),
                           bytes_of_text("notify-keyspace-events"),
                           bytes_of_text("")};
    enum status s = link->send(link, args, COUNT_OF(args));
    return s == STATUS_OK ? client_receive(link, &reply) : s;
}
