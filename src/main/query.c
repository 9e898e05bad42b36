#include "main/query.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/limits.h"
#include "config/options.h"
#include "main/ask.h"
#include "main/exit.h"
#include "main/show.h"
#include "main/usage.h"

#define WATCH_SECONDS 1u
#define CLEAR_SCREEN "\033[H\033[2J"

static int complain(const struct error *error, int exit_status)
{
    (void)fprintf(stderr, "dougong: %s\n", error->text);
    return exit_status;
}

/* If the node sent an error reply, turns it into a printable error. */
static enum status check_reply(const char *address, struct bytes reply, struct error *error)
{
    struct bytes rest = reply;
    struct resp_value v = {0};
    if (resp_value_read(&rest, &v) != STATUS_OK ||
        (v.type != RESP_TYPE_ERROR && v.type != RESP_TYPE_BULK_ERROR)) {
        return STATUS_OK;
    }
    char text[ASK_PRINTABLE_BYTES];
    ask_printable(v.text, text);
    const char *hint = strstr(text, "unknown command") != NULL
                           ? "; is it a dougong node of this version?"
                           : ask_hint(text);
    return error_set(error, STATUS_INVALID, "%s: %s%s", address, text, hint != NULL ? hint : "");
}

enum status query_ask(const char *address,
                      const struct ask_access *access,
                      const struct bytes *words,
                      size_t word_count,
                      unsigned timeout_ms,
                      struct buf *out_reply,
                      struct error *error)
{
    struct error why;
    enum status s = ask_node(address, access, words, word_count, timeout_ms, out_reply, &why);
    if (s == STATUS_OK) {
        return check_reply(address, buf_bytes(out_reply), error);
    }
    const char *hint = s == STATUS_IO ? "; is a node running there? (start some with `dougong "
                                        "local`, or give --connect HOST:PORT)"
                                      : "";
    return error_set(error, s, "%s%s", why.text, hint);
}

enum status query_ask_any(struct ask_access *access,
                          const struct bytes *words,
                          size_t word_count,
                          struct buf *out_reply,
                          struct error *error)
{
    struct error all = {0};
    for (uint32_t left = access->nodes->count; left > 0; left--) {
        const char *address = ask_current(access);
        struct error why;
        enum status s = STATUS_OK;
        if (left == 1) { /* The advice is given once, at the end. */
            s = query_ask(address, access, words, word_count, ASK_TIMEOUT_MS, out_reply, &why);
        } else {
            s = ask_node(address, access, words, word_count, ASK_TIMEOUT_MS, out_reply, &why);
            s = s == STATUS_OK ? check_reply(address, buf_bytes(out_reply), &why) : s;
        }
        if (s == STATUS_OK) {
            return s;
        }
        (void)error_set(error, s, "%s%s%s", all.text, all.text[0] != '\0' ? "; " : "", why.text);
        all = *error;
        ask_turn_to_next(access);
    }
    return all.code;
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
    while (show_take_row(&rows, &row)) {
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

enum status query_show(const struct options_query *options,
                       const char *address,
                       struct bytes reply,
                       struct error *error)
{
    struct buf out;
    buf_init(&out, SIZE_MAX / 2);
    if (options->is_watching && !options->is_json && isatty(STDOUT_FILENO)) {
        buf_append_text(&out, CLEAR_SCREEN);
    }
    enum status s = options->is_json ? show_json(reply, &out) : show_table(reply, &out);
    if (s != STATUS_OK) {
        s = error_set(error,
                      s,
                      "%s: this reply cannot be shown; is it a dougong node of this version?",
                      address);
    } else if (fwrite(out.data, 1, out.size, stdout) != out.size || fflush(stdout) != 0) {
        s = error_set(error, STATUS_IO, "standard output takes nothing more");
    }
    buf_deinit(&out);
    return s;
}

int query_run(const struct query *query, int arg_count, char **args)
{
    struct options_query options;
    struct error error;
    if (options_parse_query(arg_count, args, query->needs_key, &options, &error) != STATUS_OK) {
        return usage_refuse(&error);
    }
    usage_note_repeated(options.repeated);
    struct bytes words[3] = {bytes_of_text(query->command != NULL ? query->command : "DOUGONG")};
    size_t word_count = 1;
    if (query->command == NULL) {
        words[word_count++] = bytes_of_text(query->subcommand);
    }
    if (query->needs_key) {
        words[word_count++] = bytes_of_text(options.key);
        if (words[2].size > LIMIT_KEY_BYTES) {
            (void)
                error_set(&error, STATUS_TOO_LARGE, "a key has at most %u bytes", LIMIT_KEY_BYTES);
            return complain(&error, EXIT_USAGE);
        }
    }
    struct ask_access access;
    if (ask_access_init(&access, &options.access, arg_count, args, &error) != STATUS_OK) {
        return usage_refuse(&error);
    }
    struct buf reply;
    buf_init(&reply, ASK_REPLY_BYTES_MAX);
    enum status s = STATUS_OK;
    do {
        s = query_ask_any(&access, words, word_count, &reply, &error);
        s = s == STATUS_OK ? query_show(&options, ask_current(&access), buf_bytes(&reply), &error)
                           : s;
    } while (s == STATUS_OK && options.is_watching && sleep(WATCH_SECONDS) == 0);
    buf_deinit(&reply);
    ask_access_deinit(&access);
    return s == STATUS_OK ? EXIT_SUCCESS : complain(&error, EXIT_FAILURE);
}
