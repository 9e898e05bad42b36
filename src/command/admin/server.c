/* Commands about the server as a whole: INFO, TIME, ROLE, WAIT, SHUTDOWN and the like. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/decimal.h"
#include "base/protocol/resp_writer.h"
#include "base/redis_version.h"
#include "base/units.h"
#include "command/admin/config.h"
#include "command/admin/sentinel.h"
#include "command/argument.h"
#include "command/command.h"

#define INFO_BYTES_MAX (4u * MIB)
/* INFO ignores section names beyond this count, which exceeds the number of sections. */
#define INFO_NAMES_MAX 64u

static enum command_result bgrewriteaof_run(struct command_call *call);
static enum command_result bgsave_run(struct command_call *call);
static enum command_result info_run(struct command_call *call);
static enum command_result lastsave_run(struct command_call *call);
static enum command_result lolwut_run(struct command_call *call);
static enum command_result role_run(struct command_call *call);
static enum command_result save_run(struct command_call *call);
static enum command_result shutdown_run(struct command_call *call);
static enum command_result time_run(struct command_call *call);
static enum command_result wait_run(struct command_call *call);
static enum command_result waitaof_run(struct command_call *call);

const struct command command_table_server[] = {
    {
        .name = "bgrewriteaof",
        .handler = bgrewriteaof_run,
        .arity = 1,
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Asynchronously rewrite the append-only file",
    },
    {
        .name = "bgsave",
        .handler = bgsave_run,
        .arity = -1,
        .syntax = "[SCHEDULE]",
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Asynchronously save the dataset to disk",
    },
    {
        .name = "info",
        .outage = OUTAGE_OBSERVES,
        .is_of_sentinel = true,
        .runs_on_any_node = true,
        .handler = info_run,
        .arity = -1,
        .syntax = "[section ...]",
        .flags = COMMAND_STALE_OK,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Get information and statistics about the server",
        .also_in = CATEGORY_DANGEROUS,
        .tips = "nondeterministic_output request_policy:all_shards response_policy:special",
    },
    {
        .name = "lastsave",
        .handler = lastsave_run,
        .arity = 1,
        .flags = COMMAND_STALE_OK | COMMAND_FAST,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Get the UNIX time stamp of the last successful save to disk",
        .also_in = CATEGORY_ADMIN | CATEGORY_DANGEROUS,
        .tips = "nondeterministic_output",
    },
    {
        .name = "lolwut",
        .handler = lolwut_run,
        .arity = -1,
        .syntax = "[VERSION version:int]",
        .flags = COMMAND_READ | COMMAND_FAST,
        .section = SECTION_SERVER,
        .since = "5.0.0",
        .summary = "Display some computer art and the Redis version",
    },
    {
        .name = "role",
        .is_of_sentinel = true,
        .handler = role_run,
        .form = SENTINEL_ROLE,
        .arity = 1,
        .flags = COMMAND_STALE_OK | COMMAND_FAST | COMMAND_NO_SCRIPT,
        .section = SECTION_SERVER,
        .since = "2.8.12",
        .complexity = "O(1)",
        .summary = "Return the role of the instance in the context of replication",
        .also_in = CATEGORY_ADMIN | CATEGORY_DANGEROUS,
    },
    {
        .name = "save",
        .handler = save_run,
        .arity = 1,
        .flags = COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_NO_MULTI,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(1)",
        .summary = "Synchronously save the dataset to disk",
    },
    {
        .name = "shutdown",
        .handler = shutdown_run,
        .arity = -1,
        .syntax = "[NOSAVE | SAVE] [NOW] [FORCE] [ABORT]",
        .flags = COMMAND_STALE_OK | COMMAND_ADMIN | COMMAND_NO_SCRIPT | COMMAND_NO_MULTI |
                 COMMAND_ALLOW_BUSY,
        .section = SECTION_SERVER,
        .since = "1.0.0",
        .complexity = "O(N) when saving, where N is the total number of keys in all databases when "
                      "saving data, otherwise O(1)",
        .summary = "Synchronously save the dataset to disk and then shut down the server",
    },
    {
        .name = "time",
        .runs_on_any_node = true,
        .handler = time_run,
        .arity = 1,
        .flags = COMMAND_STALE_OK | COMMAND_FAST | COMMAND_TIMED,
        .section = SECTION_SERVER,
        .since = "2.6.0",
        .complexity = "O(1)",
        .summary = "Return the current server time",
        .tips = "nondeterministic_output",
    },
    {
        .name = "wait",
        .runs_on_any_node = true,
        .handler = wait_run,
        .arity = 3,
        .syntax = "numreplicas:int timeout:int",
        .section = SECTION_GENERIC,
        .since = "3.0.0",
        .complexity = "O(1)",
        .summary = "Wait for the synchronous replication of all the write commands sent in the "
                   "context of the current connection",
        .also_in = CATEGORY_CONNECTION,
        .not_in = CATEGORY_KEYSPACE,
        .tips = "request_policy:all_shards response_policy:agg_min",
    },
    {
        .name = "waitaof",
        .runs_on_any_node = true,
        .handler = waitaof_run,
        .arity = 4,
        .syntax = "numlocal:int numreplicas:int timeout:int",
        .section = SECTION_GENERIC,
        .since = "7.2.0",
        .complexity = "O(1)",
        .summary = "Tell how many replicas have synced the connection's earlier writes",
        .also_in = CATEGORY_CONNECTION | CATEGORY_BLOCKING,
        .not_in = CATEGORY_KEYSPACE,
        .tips = "request_policy:all_shards response_policy:agg_min",
    },
    {.name = NULL},
};

/* ---- INFO, LOLWUT ---------------------------------------------------------------------------- */

static enum command_result info_run(struct command_call *call)
{
    struct buf text = buf_empty(INFO_BYTES_MAX);
    const struct command_server *server = call->server;
    size_t count = call->arg_count - 1;
    count = MIN(count, INFO_NAMES_MAX);
    server->info(server->owner, call->client, call->args + 1, count, &text);
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
    return COMMAND_DONE;
}

/* A dougong: the brackets that carry a roof without a nail. */
static const char dougong_art[] = "      _______________________      \n"
                                  "      \\___   ___   ___   ___/      \n"
                                  "          \\_/ | \\_/ | \\_/          \n"
                                  "           |__|__|__|__|           \n"
                                  "            \\___   ___/            \n"
                                  "                \\_/                \n"
                                  "                | |                \n"
                                  "                | |                \n\n";

static enum command_result lolwut_run(struct command_call *call)
{
    int64_t version = 0;
    bool has_version = call->arg_count >= 3 && bytes_equal_nocase(call->args[1], "version");
    if (has_version && !bytes_to_i64(call->args[2], &version)) {
        return command_fail(call, ERROR_NOT_AN_INTEGER);
    }
    struct buf text = buf_empty(4 * KIB);
    if (version == 5 || version == 6) { /* the versions that show art in Redis */
        buf_append_text(&text, dougong_art);
    }
    buf_printf(&text, "Redis ver. %s\n", redis_version(command_is_held_back(call->server)).text);
    resp_write_verbatim(call->reply, call->resp, "txt", buf_bytes(&text));
    buf_deinit(&text);
    return COMMAND_DONE;
}

/* ---- TIME, LASTSAVE -------------------------------------------------------------------------- */

static uint64_t wall_us(const struct command_call *call)
{
    const struct command_admin *admin = admin_of(call);
    return admin->wall_us(admin->owner);
}

static enum command_result time_run(struct command_call *call)
{
    uint64_t now_us = wall_us(call);
    uint8_t text[DECIMAL_BYTES];
    resp_write_array(call->reply, 2);
    resp_write_bulk(call->reply, decimal_of_i64((int64_t)(now_us / SECOND_US), text));
    resp_write_bulk(call->reply, decimal_of_i64((int64_t)(now_us % SECOND_US), text));
    return COMMAND_DONE;
}

/* Nothing is acknowledged before it is on disk, so the last save is always just now. */
static enum command_result lastsave_run(struct command_call *call)
{
    return command_integer(call, (int64_t)(wall_us(call) / SECOND_US));
}

/* ---- SAVE, BGSAVE, BGREWRITEAOF -------------------------------------------------------------- */

/*
 * The connection's earlier writes are on disk when they are answered, and so before this is. But
 * whoever saves in order to copy the dump has no backup, which the doctor tells.
 */
static enum command_result answer_save(struct command_call *call, const char *reply)
{
    const struct command_admin *admin = admin_of(call);
    if (admin->note_save != NULL) {
        admin->note_save(admin->owner);
    }
    resp_write_simple(call->reply, reply);
    return COMMAND_DONE;
}

static enum command_result save_run(struct command_call *call)
{
    return answer_save(call, "OK");
}

static enum command_result bgsave_run(struct command_call *call)
{
    if (call->arg_count > 2 ||
        (call->arg_count == 2 && !bytes_equal_nocase(call->args[1], "schedule"))) {
        return command_fail(call, ERROR_SYNTAX);
    }
    return answer_save(call,
                       call->client->is_executing ? "Background saving scheduled"
                                                  : "Background saving started");
}

static enum command_result bgrewriteaof_run(struct command_call *call)
{
    resp_write_simple(call->reply,
                      call->client->is_executing ? "Background append only file rewriting scheduled"
                                                 : "Background append only file rewriting started");
    return COMMAND_DONE;
}

/* ---- ROLE, WAIT, WAITAOF --------------------------------------------------------------------- */

static enum command_result role_run(struct command_call *call)
{
    if (call->client->is_at_sentinel) {
        return call->server->sentinel(call->server->owner, call);
    }
    const struct command_admin *admin = admin_of(call);
    if (admin_is_replica(admin)) {
        bool is_syncing = admin->role(admin->owner) == REPLICATION_SYNCING;
        resp_write_array(call->reply, 5);
        resp_write_bulk_text(call->reply, "slave");
        resp_write_bulk_text(call->reply, REPLICATION_SOURCE_HOST);
        resp_write_integer(call->reply, 0);
        resp_write_bulk_text(call->reply, is_syncing ? "sync" : "connected");
        return command_integer(call, (int64_t)admin->applied_entries(admin->owner));
    }
    resp_write_array(call->reply, 3);
    resp_write_bulk_text(call->reply, "master");
    resp_write_integer(call->reply, (int64_t)admin->applied_entries(admin->owner));
    resp_write_array(call->reply, 0);
    return COMMAND_DONE;
}

/*
 * The connection's earlier writes are answered before WAIT is, and by then a majority has them. So
 * there is nothing to wait for, and waiting could not guarantee more.
 */
static enum command_result wait_run(struct command_call *call)
{
    int64_t wanted = 0;
    int64_t timeout_ms = 0;
    if (!argument_integer(call, call->args[1], &wanted) ||
        !argument_timeout(call, call->args[2], &timeout_ms)) {
        return COMMAND_ERROR;
    }
    const struct command_admin *admin = admin_of(call);
    return command_integer(call, admin->acknowledged_replicas(admin->owner));
}

/* The same holds here, because a replica counts for a majority only with what it has synced. */
static enum command_result waitaof_run(struct command_call *call)
{
    int64_t wanted = 0;
    int64_t timeout_ms = 0;
    if (!argument_integer(call, call->args[1], &wanted)) {
        return COMMAND_ERROR;
    }
    if (wanted < 0 || wanted > 1) {
        return command_fail(call, "ERR value is out of range, value must between 0 and 1");
    }
    if (!bytes_to_i64(call->args[2], &wanted) || wanted < 0) {
        return command_fail(call, "ERR value is out of range, must be positive");
    }
    if (!argument_timeout(call, call->args[3], &timeout_ms)) {
        return COMMAND_ERROR;
    }
    const struct command_admin *admin = admin_of(call);
    resp_write_array(call->reply, 2);
    resp_write_integer(call->reply, 1);
    return command_integer(call, admin->acknowledged_replicas(admin->owner));
}

/* ---- SHUTDOWN -------------------------------------------------------------------------------- */

static size_t count_word(const struct command_call *call, const char *word)
{
    size_t count = 0;
    for (size_t i = 1; i < call->arg_count; i++) {
        count += bytes_equal_nocase(call->args[i], word) ? 1 : 0;
    }
    return count;
}

/*
 * Every acknowledged write is on disk, so SAVE and NOSAVE are equivalent. Shutdown does not wait
 * for replicas, so NOW and FORCE change nothing and there is never anything to ABORT.
 */
static enum command_result shutdown_run(struct command_call *call)
{
    size_t words = call->arg_count - 1;
    if (words > 0 && count_word(call, "abort") == words) {
        return command_fail(call, "ERR No shutdown in progress.");
    }
    size_t saves = count_word(call, "save");
    size_t nosaves = count_word(call, "nosave");
    size_t known = saves + nosaves + count_word(call, "now") + count_word(call, "force");
    if (known < words || (saves > 0 && nosaves > 0)) {
        return command_fail(call, ERROR_SYNTAX);
    }
    const struct command_admin *admin = admin_of(call);
    if (!admin->stop(admin->owner)) {
        return command_fail(call, "ERR this node cannot be stopped by a command");
    }
    call->client->must_close = true; /* without a reply, as in Redis */
    return COMMAND_DONE;
}
