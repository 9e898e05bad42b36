#include "backup/link.h"

#include "base/glob.h"
#include "gateway/router/reply_kind.h"

enum status backup_link_refuse_reply(struct backup_link *l)
{
    return error_set(&l->error, STATUS_MALFORMED, "the node's answer makes no sense");
}

enum status backup_link_value(struct backup_link *l,
                              struct resp_value *out_value,
                              struct bytes *out_rest)
{
    enum status status = l->receive(l, out_rest);
    if (status != STATUS_OK) {
        return status;
    }
    enum reply_kind kind = reply_kind_of(*out_rest);
    if (resp_value_read(out_rest, out_value) != STATUS_OK) {
        return backup_link_refuse_reply(l);
    }
    if (out_value->type != RESP_TYPE_ERROR) {
        return STATUS_OK;
    }
    struct bytes text = out_value->text;
    /* A gateway whose clock is ahead gets a plain ERR, but the next node may do better. */
    bool may_pass = kind == REPLY_TRANSIENT || kind == REPLY_UNKNOWN ||
                    glob_matches(bytes_of_text("ERR the clock of *"), text);
    status = may_pass ? STATUS_BUSY : STATUS_INVALID;
    (void)error_set(&l->error, status, "%.*s", (int)text.size, (const char *)text.data);
    for (char *c = l->error.text; *c != '\0'; c++) {
        if (*c < ' ' || *c > '~') {
            *c = '?'; /* The text goes to a terminal (MAIN-3). */
        }
    }
    return status;
}
