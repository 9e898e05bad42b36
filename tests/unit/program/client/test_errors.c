#include "harness.h"
#include "program/client/errors.h"

/* The texts are spelled out, because released nodes send them whatever the source says now. */
TEST(errors_of_released_nodes_keep_their_kinds)
{
    static const struct {
        const char *text;
        enum client_error kind;
        bool is_transient;
    } cases[] = {
        {"TRYAGAIN a group has just split", CLIENT_TRY_AGAIN, true},
        {"CLUSTERDOWN no leader", CLIENT_CLUSTER_DOWN, true},
        {"UNKNOWNRESULT repeat this", CLIENT_UNKNOWN_RESULT, true},
        {"ERR the clock of the node this client talks to is ahead of the others'",
         CLIENT_CLOCK_AHEAD,
         true},
        {"LOADING a restore", CLIENT_LOADING, false},
        {"BUSYKEY Target key name already exists.", CLIENT_OTHER_CODE, false},
        {"ERR syntax error", CLIENT_SYNTAX, false},
        {"ERR syntax error, LIMIT cannot be used", CLIENT_BAD_COMMAND, false},
        {"ERR unknown command 'the clock of'", CLIENT_UNKNOWN_COMMAND, false},
        {"ERR unknown subcommand 'HEALTH'. Try DOUGONG HELP.", CLIENT_UNKNOWN_SUBCOMMAND, false},
        {"ERR AUTH <password> called without any password", CLIENT_NEEDLESS_AUTH, false},
        {"ERR this port requires TLS", CLIENT_NEEDS_TLS, false},
        {"ERR the load of this connection has ended", CLIENT_LOAD_ENDED, false},
        {"ERR somebody has given this import up, or has begun another", CLIENT_IMPORT_OVER, false},
        {"", CLIENT_OTHER_CODE, false},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        struct resp_value reply = {.type = RESP_TYPE_ERROR, .text = bytes_of_text(cases[i].text)};
        CHECK_EQ(client_error_of(&reply), cases[i].kind);
        CHECK(client_error_is_transient(cases[i].kind) == cases[i].is_transient);
        reply.type = RESP_TYPE_BULK;
        CHECK_EQ(client_error_of(&reply), CLIENT_NO_ERROR);
    }
}
