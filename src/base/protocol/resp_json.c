#include "base/protocol/resp_json.h"

#include <inttypes.h>
#include <math.h>

#include "base/escape.h"
#include "base/protocol/resp_reply.h"

/* An array or map whose end was not written yet. */
struct open_value {
    int64_t left; /* values still to come, including map keys */
    bool is_map;
    bool has_any;
};

static void append_json_scalar(struct buf *out, const struct resp_value *v)
{
    if (resp_value_is_text(v)) {
        escape_json(out, v->text);
    } else if (v->type == RESP_TYPE_INTEGER) {
        buf_printf(out, "%" PRId64, v->integer);
    } else if (v->type == RESP_TYPE_BOOL) {
        buf_append_text(out, v->integer != 0 ? "true" : "false");
    } else if (v->type == RESP_TYPE_DOUBLE && isfinite(v->number)) {
        buf_printf(out, "%.17g", v->number);
    } else {
        buf_append_text(out, "null");
    }
}

static void append_separator(struct buf *out, struct open_value *within)
{
    bool is_value_of_key = within->is_map && within->left % 2 != 0;
    buf_append_text(out, is_value_of_key ? ":" : within->has_any ? "," : "");
    within->has_any = true;
    within->left--;
}

/* Returns false if the key is not a scalar. */
static bool append_json_key(struct buf *out, const struct resp_value *v)
{
    if (resp_value_is_list(v) || resp_value_is_map(v)) {
        return false;
    }
    const char *quote = resp_value_is_text(v) ? "" : "\"";
    buf_append_text(out, quote);
    append_json_scalar(out, v);
    buf_append_text(out, quote);
    return true;
}

enum status resp_to_json(struct bytes reply, struct buf *out)
{
    struct open_value open[RESP_REPLY_LEVELS_MAX];
    size_t depth = 0;
    struct bytes rest = reply;
    do {
        struct resp_value v = {0};
        if (resp_value_read(&rest, &v) != STATUS_OK) {
            return STATUS_MALFORMED;
        }
        bool is_key = false;
        if (depth > 0) {
            is_key = open[depth - 1].is_map && open[depth - 1].left % 2 == 0;
            append_separator(out, &open[depth - 1]);
        }
        if (is_key) {
            if (!append_json_key(out, &v)) {
                return STATUS_MALFORMED;
            }
        } else if (resp_value_is_list(&v) || resp_value_is_map(&v)) {
            if (depth == RESP_REPLY_LEVELS_MAX) {
                return STATUS_MALFORMED;
            }
            buf_append_text(out, resp_value_is_map(&v) ? "{" : "[");
            open[depth++] = (struct open_value){.is_map = resp_value_is_map(&v), .left = v.count};
        } else {
            append_json_scalar(out, &v);
        }
        for (; depth > 0 && open[depth - 1].left == 0; depth--) {
            buf_append_text(out, open[depth - 1].is_map ? "}" : "]");
        }
    } while (depth > 0);
    buf_append_text(out, "\n");
    return rest.size == 0 ? STATUS_OK : STATUS_MALFORMED;
}
