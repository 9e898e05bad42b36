#include "program/client/errors.h"

#include "base/glob.h"
#include "base/protocol/error_texts.h"
#include "model/format/loading.h"
#include "model/znode/import.h"

/* The first row that matches counts. */
static const struct {
    const char *pattern;
    enum client_error kind;
} rows[] = {
    {"TRYAGAIN *", CLIENT_TRY_AGAIN},
    {ERROR_NOT_FORMED "*", CLIENT_NOT_FORMED},
    {ERROR_NOT_JOINED "*", CLIENT_NOT_JOINED},
    {ERROR_TOO_MANY_CLIENTS, CLIENT_NO_ROOM},
    {"CLUSTERDOWN *", CLIENT_CLUSTER_DOWN},
    {"UNKNOWNRESULT *", CLIENT_UNKNOWN_RESULT},
    {"LOADING *", CLIENT_LOADING},
    {"BUSY *", CLIENT_REDIS_BUSY},
    {"NOMASTERLINK *", CLIENT_REDIS_BUSY},
    {"MASTERDOWN *", CLIENT_REDIS_BUSY},
    {"NOAUTH *", CLIENT_NO_AUTH},
    {"WRONGPASS *", CLIENT_WRONG_PASSWORD},
    {"NOPERM *", CLIENT_NO_PERMISSION},
    {"NOTEMPTY *", CLIENT_NOT_EMPTY},
    {"LOADED *", CLIENT_LOADED},
    {"MISCONF *", CLIENT_NO_SPACE},
    {"OOM *", CLIENT_OUT_OF_MEMORY},
    {ERROR_CLOCK_AHEAD, CLIENT_CLOCK_AHEAD},
    {ERROR_SYNTAX, CLIENT_SYNTAX},
    {ERROR_UNKNOWN_COMMAND "*", CLIENT_UNKNOWN_COMMAND},
    {ERROR_UNKNOWN_SUBCOMMAND "*", CLIENT_UNKNOWN_SUBCOMMAND},
    {ERROR_NEEDLESS_AUTH "*", CLIENT_NEEDLESS_AUTH},
    {ERROR_NEEDS_TLS, CLIENT_NEEDS_TLS},
    {LOAD_HAS_ENDED, CLIENT_LOAD_ENDED},
    {ZNODE_STEP_IS_MALFORMED, CLIENT_SYNTAX},
    {ZNODE_IMPORT_IS_OVER, CLIENT_IMPORT_OVER},
    {"ERR *", CLIENT_BAD_COMMAND},
    {"EXECABORT *", CLIENT_BAD_COMMAND},
};

enum client_error client_error_of_text(struct bytes text)
{
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        if (glob_matches(bytes_of_text(rows[i].pattern), text)) {
            return rows[i].kind;
        }
    }
    return CLIENT_OTHER_CODE;
}

enum client_error client_error_of(const struct resp_value *reply)
{
    bool is_error = reply->type == RESP_TYPE_ERROR || reply->type == RESP_TYPE_BULK_ERROR;
    return is_error ? client_error_of_text(reply->text) : CLIENT_NO_ERROR;
}

bool client_error_is_transient(enum client_error e)
{
    return e == CLIENT_TRY_AGAIN || e == CLIENT_CLUSTER_DOWN || e == CLIENT_UNKNOWN_RESULT ||
           e == CLIENT_CLOCK_AHEAD || e == CLIENT_NO_ROOM || client_error_is_of_guest(e);
}

bool client_error_is_of_guest(enum client_error e)
{
    return e == CLIENT_NOT_FORMED || e == CLIENT_NOT_JOINED;
}
