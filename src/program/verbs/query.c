#include "program/verbs/query.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/limits.h"
#include "planning/placement/map.h"
#include "program/verbs/net/ask.h"
#include "program/verbs/show.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

#define CLEAR_SCREEN "\033[H\033[2J"

static const struct query {
    const char *verb;
    const char *command;
    const char *subcommand; /* NULL if there is none */
    bool needs_key;         /* The key follows the subcommand. */
    bool fits_terminal;
} queries[] = {
    {.verb = "status", .command = "DOUGONG", .subcommand = "STATUS", .fits_terminal = true},
    {.verb = "nodes", .command = "DOUGONG", .subcommand = "NODES", .fits_terminal = true},
    {.verb = "groups", .command = "DOUGONG", .subcommand = "GROUPS", .fits_terminal = true},
    {.verb = "transactions", .command = "DOUGONG", .subcommand = "TRANSACTIONS"},
    {.verb = "moves", .command = "DOUGONG", .subcommand = "MOVES"},
    {.verb = "locks", .command = "DOUGONG", .subcommand = "LOCKS"},
    {.verb = "hotkeys", .command = "HOTKEYS"},
    {.verb = "locate", .command = "DOUGONG", .subcommand = "LOCATE", .needs_key = true},
};

enum status query_try(struct asker *a, const char *address, const struct question *q)
{
    enum status s = ask_node(a, address, q);
    if (s != STATUS_OK || a->refusal == CLIENT_NO_ERROR) {
        return s;
    }
    const char *advice =
        a->refusal == CLIENT_UNKNOWN_COMMAND ? "is it a dougong node of this version?" : NULL;
    return ask_explain(&a->error, STATUS_INVALID, address, a->head.text, advice);
}

/* Adds advice to the error if the node could not be reached. */
static enum status advise(struct asker *a, enum status s)
{
    if (s != STATUS_IO) {
        return s;
    }
    return error_advise(
        &a->error,
        s,
        "is a node running there? (start some with `dougong local`, or give --connect HOST:PORT)");
}

enum status query_ask(struct asker *a, const char *address, const struct question *q)
{
    return advise(a, query_try(a, address, q));
}

enum status query_ask_any(struct asker *a, const struct question *q)
{
    struct error all = {0};
    struct question strict = *q;
    uint32_t last_resort = a->nodes->count;
    strict.needs_current_users = a->nodes->count > 1 && a->password[0] != '\0';
    for (uint32_t i = 0; i < a->nodes->count; i++) {
        enum status s = query_try(a, ask_current(a), &strict);
        if (s == STATUS_OK) {
            return s;
        }
        bool is_unconfirmed = a->refusal == CLIENT_CLUSTER_DOWN && a->head.text.size == 0;
        if (strict.needs_current_users && is_unconfirmed) {
            last_resort = MIN(last_resort, a->current);
        }
        error_join(&all, s, a->error.text);
        ask_turn_to_next(a);
    }
    if (last_resort < a->nodes->count) {
        a->current = last_resort;
        return query_ask(a, ask_current(a), q);
    }
    a->error = all;
    return advise(a, all.code);
}

enum status query_map(struct asker *a, struct map **out_map)
{
    struct question q = {.words = {"DOUGONG", "MAP"}, .timeout_ms = ASK_TIMEOUT_MS};
    enum status s = query_ask_any(a, &q);
    if (s != STATUS_OK) {
        return s;
    }
    *out_map = map_parse(a->head.text);
    if (*out_map == NULL) {
        return error_set(&a->error,
                         STATUS_MALFORMED,
                         "%s: this map cannot be read; is it a dougong node of this version?",
                         ask_current(a));
    }
    return STATUS_OK;
}

static bool has_address(struct bytes row, const char *address)
{
    return !bytes_equal_text(show_text(row, "state"), "gone") &&
           (address_is_same(show_text(row, "peer"), bytes_of_text(address)) ||
            address_is_same(show_text(row, "client"), bytes_of_text(address)));
}

/* A new node may have taken over the address of a dead one, and must not be removed for it. */
enum status query_find_node(struct bytes rows,
                            const char *name,
                            int64_t *out_number,
                            struct error *error)
{
    struct bytes row;
    unsigned count = 0;
    if (bytes_to_i64(bytes_of_text(name), out_number)) {
        return STATUS_OK;
    }
    while (resp_reply_take(&rows, &row)) {
        if (has_address(row, name)) {
            *out_number = show_number(row, "node");
            count++;
        }
    }
    return count == 1 ? STATUS_OK
                      : error_set(error,
                                  STATUS_INVALID,
                                  "%s: %s; `dougong nodes` shows the numbers",
                                  name,
                                  count == 0 ? "no node has this address"
                                             : "several nodes have had this address");
}

enum status query_print(struct asker *a, struct bytes text, bool fits, bool clears)
{
    if (clears && isatty(STDOUT_FILENO)) {
        (void)fputs(CLEAR_SCREEN, stdout);
    }
    struct buf wrapped = buf_empty(BUF_UNBOUNDED);
    if (fits) {
        show_wrapped(text, &wrapped);
        text = buf_bytes(&wrapped);
    }
    bool is_out = fwrite(text.data, 1, text.size, stdout) == text.size && fflush(stdout) == 0;
    buf_deinit(&wrapped);
    return is_out ? STATUS_OK
                  : error_set(&a->error, STATUS_IO, "standard output takes nothing more");
}

enum status query_show(struct asker *a, bool is_json, bool fits, bool is_watching)
{
    struct bytes reply = buf_bytes(&a->reply);
    struct buf out = buf_empty(BUF_UNBOUNDED);
    enum status s = is_json ? resp_to_json(reply, &out) : show_table(reply, fits, &out);
    if (s != STATUS_OK) {
        s = error_set(&a->error,
                      s,
                      "%s: this reply cannot be shown; is it a dougong node of this version?",
                      ask_current(a));
    } else {
        s = query_print(a, buf_bytes(&out), fits && !is_json, is_watching && !is_json);
    }
    buf_deinit(&out);
    return s;
}

int query_run(struct command_line *line)
{
    const struct query *query = queries;
    while (strcmp(query->verb, line->verb) != 0) {
        query++;
        ensure(query < queries + COUNT_OF(queries)); /* The manual knows no other verb. */
    }
    struct options_query options;
    if (options_parse_query(line, query->needs_key, &options) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    if (query->needs_key && strlen(options.key) > LIMIT_KEY_BYTES) {
        (void)error_set(&line->error,
                        STATUS_TOO_LARGE,
                        "a key has at most %u bytes",
                        LIMIT_KEY_BYTES);
        return usage_refuse(&line->error);
    }
    struct asker a;
    if (asker_init(&a, &options.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    struct question q = {.words = {query->command, query->subcommand, options.key},
                         .timeout_ms = ASK_TIMEOUT_MS};
    enum status s = STATUS_OK;
    bool fits = query->fits_terminal && isatty(STDOUT_FILENO);
    do {
        s = query_ask_any(&a, &q);
        s = s == STATUS_OK ? query_show(&a, options.is_json, fits, options.is_watching) : s;
    } while (s == STATUS_OK && options.is_watching && sleep(QUERY_WATCH_SECONDS) == 0);
    asker_deinit(&a);
    return usage_exit_status(s, &a.error);
}
