#include "security/audit/line.h"

#include <inttypes.h>
#include <time.h>

#include "base/escape.h"
#include "base/units.h"

#define ELLIPSIS "..."

static const char *const events[] = {
    [AUDIT_EVENT_LOGIN] = "login",
    [AUDIT_EVENT_ACCESS] = "access",
    [AUDIT_EVENT_TLS] = "tls",
    [AUDIT_EVENT_PEER] = "peer",
    [AUDIT_EVENT_ADMIN] = "admin",
    [AUDIT_EVENT_SETTING] = "setting",
    [AUDIT_EVENT_USERS] = "users",
    [AUDIT_EVENT_CERTIFICATE] = "certificate",
    [AUDIT_EVENT_MEMBER] = "member",
    [AUDIT_EVENT_BACKUP] = "backup",
    [AUDIT_EVENT_START] = "start",
    [AUDIT_EVENT_REOPEN] = "reopen",
    [AUDIT_EVENT_STOP] = "stop",
    [AUDIT_EVENT_LOSS] = "loss",
};

static const char *const outcomes[] = {
    [AUDIT_OUTCOME_OK] = "ok",
    [AUDIT_OUTCOME_REFUSED] = "refused",
    [AUDIT_OUTCOME_BEGUN] = "begun",
    [AUDIT_OUTCOME_FAILED] = "failed",
    [AUDIT_OUTCOME_DISCARDED] = "discarded",
    [AUDIT_OUTCOME_UNKNOWN] = "unknown",
};

static void append_string(struct buf *out, struct bytes text)
{
    char cut[AUDIT_TEXT_BYTES + sizeof ELLIPSIS];
    if (text.size > AUDIT_TEXT_BYTES) {
        memcpy(cut, text.data, AUDIT_TEXT_BYTES);
        memcpy(cut + AUDIT_TEXT_BYTES, ELLIPSIS, sizeof ELLIPSIS);
        text = bytes_of(cut, sizeof cut - 1);
    }
    escape_json(out, text);
}

void audit_append_argument(struct buf *arguments, struct bytes argument)
{
    buf_append_text(arguments, arguments->size > 0 ? "," : "");
    append_string(arguments, argument);
}

static void append_bytes(struct buf *out, const char *name, struct bytes value)
{
    if (value.data != NULL) {
        buf_printf(out, ",\"%s\":", name);
        append_string(out, value);
    }
}

static void append_text(struct buf *out, const char *name, const char *value)
{
    if (value != NULL) {
        append_bytes(out, name, bytes_of_text(value));
    }
}

static void append_number(struct buf *out, const char *name, uint64_t value)
{
    if (value != 0) {
        buf_printf(out, ",\"%s\":%" PRIu64, name, value);
    }
}

void audit_line_append(struct buf *out, const struct audit_line *l, uint64_t wall_ms, uint32_t node)
{
    char date[32] = "";
    time_t seconds = (time_t)(wall_ms / SECOND_MS);
    struct tm parts = {0};
    (void)gmtime_r(&seconds, &parts);
    (void)strftime(date, sizeof date, "%Y-%m-%dT%H:%M:%S", &parts);
    buf_printf(out, "{\"time\":\"%s.%03uZ\"", date, (unsigned)(wall_ms % SECOND_MS));
    append_number(out, "node", node);
    append_text(out, "event", events[l->event]);
    append_text(out, "outcome", outcomes[l->outcome]);
    append_number(out, "id", l->id);
    append_text(out, "client", l->client);
    append_text(out, "port", l->port);
    append_bytes(out, "user", l->user);
    append_text(out, "method", l->method);
    append_text(out, "context", l->context);
    append_text(out, "command", l->command);
    if (l->arguments.size > 0) {
        buf_append_text(out, ",\"arguments\":[");
        buf_append_bytes(out, l->arguments);
        buf_append_text(out, "]");
    }
    append_text(out, "reason", l->reason);
    append_bytes(out, "object", l->object);
    append_text(out, "state", l->state);
    append_number(out, "dropped", l->dropped);
    buf_append_text(out, "}\n");
}
