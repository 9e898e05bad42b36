#include "main/order.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "config/options.h"
#include "main/ask.h"
#include "main/query.h"
#include "main/show.h"
#include "main/usage.h"

#define LOOK_US (200u * 1000u)
/* An order waits for a leader within the node's request timeout, which may have been raised. */
#define ORDER_TIMEOUT_MS 60000u
/* A node whose copies cannot move gets so long to hand over the groups that it leads. */
#define HAND_OVER_MS 10000u
#define PROGRESS_EVERY_MS 1000u
#define LINE_BYTES 400u

struct order {
    struct options_order options;
    bool is_removal;
    int64_t number;
    char watched[ADDRESS_BYTES]; /* the node that is asked how it goes */
    struct buf reply;
    struct error error;
    bool has_begun;     /* The watched node has heard of the order. */
    uint64_t moving_ms; /* when a copy was last seen to move */
    uint64_t said_ms;
    char said[LINE_BYTES];
};

/* This is what one look at the cluster shows. */
struct sight {
    char state[ASK_PRINTABLE_BYTES];
    int64_t replicas;
    int64_t leads;
    int64_t moving;  /* moves of any node that are not stuck */
    int64_t percent; /* of the copy that will take longest; -1 if none is known */
    int64_t seconds_left;
    int64_t bytes_per_second; /* of all copies */
};

/* ---- replies --------------------------------------------------------------------------------- */

/* Sends DOUGONG with this subcommand, and returns the rows of the reply. */
static enum status ask_rows(struct order *o, const char *what, struct bytes *out_rows)
{
    struct bytes words[] = {bytes_of_text("DOUGONG"), bytes_of_text(what)};
    struct resp_value head = {0};
    enum status s = query_ask(o->watched, words, 2, ASK_TIMEOUT_MS, &o->reply, &o->error);
    *out_rows = buf_bytes(&o->reply);
    if (s == STATUS_OK &&
        (resp_value_read(out_rows, &head) != STATUS_OK || head.type != RESP_TYPE_ARRAY)) {
        return error_set(&o->error,
                         STATUS_MALFORMED,
                         "%s does not answer like a dougong node",
                         o->watched);
    }
    return s;
}

static bool take_row(struct bytes *rows, struct bytes *out_row)
{
    size_t size = 0;
    if (resp_reply_size(*rows, &size) != STATUS_OK) {
        return false;
    }
    *out_row = bytes_of(rows->data, size);
    *rows = bytes_of(rows->data + size, rows->size - size);
    return true;
}

/* Returns -1 for a field that is null or missing. */
static int64_t number_in(struct bytes row, const char *name)
{
    struct resp_value v = {0};
    return show_field(row, name, &v) == STATUS_OK && !resp_value_is_null(&v) ? v.integer : -1;
}

static struct bytes text_in(struct bytes row, const char *name)
{
    struct resp_value v = {0};
    return show_field(row, name, &v) == STATUS_OK ? v.text : bytes_of_text("");
}

/* ---- giving the order ------------------------------------------------------------------------ */

static bool has_address(struct bytes row, const char *address)
{
    return !bytes_equal_text(text_in(row, "state"), "gone") &&
           (address_is_same(text_in(row, "peer"), bytes_of_text(address)) ||
            address_is_same(text_in(row, "client"), bytes_of_text(address)));
}

/* A new node may have taken over the address of a dead one, and must not be removed for it. */
static enum status find_number(struct order *o, struct bytes rows)
{
    const char *name = o->options.node;
    struct bytes row;
    unsigned count = 0;
    if (bytes_to_i64(bytes_of_text(name), &o->number)) {
        return STATUS_OK;
    }
    while (take_row(&rows, &row)) {
        if (has_address(row, name)) {
            o->number = number_in(row, "node");
            count++;
        }
    }
    return count == 1 ? STATUS_OK
                      : error_set(&o->error,
                                  STATUS_INVALID,
                                  "%s: %s; `dougong nodes` shows the numbers",
                                  name,
                                  count == 0 ? "no node has this address"
                                             : "several nodes have had this address");
}

/* A node that is removed stops before the end, so another one is watched. */
static void choose_watched(struct order *o, struct bytes rows)
{
    struct bytes row;
    struct bytes other = {0};
    bool is_self = false;
    while (take_row(&rows, &row)) {
        if (number_in(row, "node") == o->number) {
            is_self = number_in(row, "self") == 1;
        } else if (number_in(row, "connected") == 1 &&
                   bytes_equal_text(text_in(row, "state"), "member")) {
            other = text_in(row, "client");
        }
    }
    if (o->is_removal && is_self && other.size > 0) {
        ask_printable(other, o->watched);
    }
}

static enum status give(struct order *o)
{
    struct bytes rows;
    enum status s = ask_rows(o, "NODES", &rows);
    s = s == STATUS_OK ? find_number(o, rows) : s;
    if (s != STATUS_OK) {
        return s;
    }
    choose_watched(o, rows);
    char number[sizeof "-9223372036854775808"];
    (void)snprintf(number, sizeof number, "%" PRId64, o->number);
    struct bytes words[] = {
        bytes_of_text("DOUGONG"),
        bytes_of_text(o->is_removal ? "REMOVE" : "DRAIN"),
        bytes_of_text(number),
        bytes_of_text(o->options.is_undone ? "UNDO" : "FORCE"),
    };
    size_t count = o->options.is_undone || o->options.is_forced ? 4 : 3;
    return query_ask(o->options.connect, words, count, ORDER_TIMEOUT_MS, &o->reply, &o->error);
}

/* ---- watching -------------------------------------------------------------------------------- */

static void count_move(struct bytes row, struct sight *seen)
{
    seen->moving += bytes_equal_text(text_in(row, "action"), "stuck") ? 0 : 1;
    int64_t rate = number_in(row, "bytes_per_second");
    seen->bytes_per_second += rate > 0 && rate < INT32_MAX ? rate : 0;
    if (number_in(row, "seconds_left") > seen->seconds_left) {
        seen->seconds_left = number_in(row, "seconds_left");
        seen->percent = number_in(row, "percent");
    }
}

static enum status look(struct order *o, struct sight *out)
{
    struct bytes rows;
    struct bytes row;
    *out = (struct sight){.percent = -1, .seconds_left = -1};
    enum status s = ask_rows(o, "NODES", &rows);
    while (s == STATUS_OK && take_row(&rows, &row)) {
        if (number_in(row, "node") == o->number) {
            ask_printable(text_in(row, "state"), out->state);
            out->replicas = number_in(row, "replicas");
            out->leads = number_in(row, "leads");
        }
    }
    s = s == STATUS_OK ? ask_rows(o, "MOVES", &rows) : s;
    while (s == STATUS_OK && take_row(&rows, &row)) {
        count_move(row, out);
    }
    return s;
}

static void say_progress(struct order *o, const struct sight *seen)
{
    char line[LINE_BYTES];
    int size = snprintf(line,
                        sizeof line,
                        "node %" PRId64 " is %s: holds %" PRId64 ", leads %" PRId64,
                        o->number,
                        seen->state,
                        seen->replicas,
                        seen->leads);
    if (seen->percent >= 0) {
        (void)snprintf(line + size,
                       sizeof line - (size_t)size,
                       "; copying: %" PRId64 " %%, %.1f MB/s, %" PRId64 " s left",
                       seen->percent,
                       (double)seen->bytes_per_second / 1e6,
                       seen->seconds_left);
    }
    if (strcmp(line, o->said) != 0 && ask_now_ms() >= o->said_ms + PROGRESS_EVERY_MS) {
        o->said_ms = ask_now_ms();
        memcpy(o->said, line, sizeof line);
        (void)puts(line);
        (void)fflush(stdout);
    }
}

static enum status end_stuck(struct order *o, const struct sight *seen)
{
    if (o->is_removal) {
        return error_set(
            &o->error,
            STATUS_BUSY,
            "the copies of node %" PRId64
            " have nowhere to go; it leaves as soon as another node joins or comes back",
            o->number);
    }
    (void)printf(
        "node %" PRId64
        " %s, but its copy has nowhere to go; join another node, or drain it with --force\n",
        o->number,
        seen->leads > 0 ? "still leads" : "leads nothing");
    return STATUS_OK;
}

/* Returns INCOMPLETE while the order is being carried out. */
static enum status judge(struct order *o, const struct sight *seen)
{
    bool is_member = strcmp(seen->state, "member") == 0;
    if (is_member && o->has_begun) {
        return error_set(&o->error,
                         STATUS_INVALID,
                         "node %" PRId64 " is not drained any more",
                         o->number);
    }
    o->has_begun = !is_member && seen->state[0] != '\0';
    if (!o->has_begun) {
        return STATUS_INCOMPLETE;
    }
    if (o->is_removal ? strcmp(seen->state, "gone") == 0 : seen->replicas == 0) {
        (void)printf("node %" PRId64 " is %s\n", o->number, o->is_removal ? "removed" : "drained");
        return STATUS_OK;
    }
    o->moving_ms = seen->moving > 0 || seen->replicas == 0 ? ask_now_ms() : o->moving_ms;
    uint64_t patience_ms = seen->leads > 0 ? HAND_OVER_MS : PROGRESS_EVERY_MS;
    if (ask_now_ms() >= o->moving_ms + patience_ms) {
        return end_stuck(o, seen);
    }
    say_progress(o, seen);
    return STATUS_INCOMPLETE;
}

static enum status watch(struct order *o)
{
    enum status s = STATUS_INCOMPLETE;
    o->moving_ms = ask_now_ms();
    while (s == STATUS_INCOMPLETE) {
        struct sight seen;
        (void)usleep(LOOK_US);
        s = look(o, &seen);
        if (s != STATUS_OK) {
            return error_wrap(&o->error, s, "the order stands, but cannot be watched");
        }
        s = judge(o, &seen);
    }
    return s;
}

int order_run(bool is_removal, int arg_count, char **args)
{
    struct order o = {.is_removal = is_removal};
    if (options_parse_order(arg_count, args, is_removal, &o.options, &o.error) != STATUS_OK) {
        return usage_refuse(&o.error);
    }
    usage_note_repeated(o.options.repeated);
    (void)snprintf(o.watched, sizeof o.watched, "%s", o.options.connect);
    buf_init(&o.reply, ASK_REPLY_BYTES_MAX);
    enum status s = give(&o);
    if (s == STATUS_OK && o.options.is_undone) {
        (void)printf("node %" PRId64 " may hold copies and lead again\n", o.number);
    } else if (s == STATUS_OK && o.options.is_detached) {
        (void)printf("node %" PRId64 " is being %s; see `dougong moves`\n",
                     o.number,
                     is_removal ? "removed" : "drained");
    } else if (s == STATUS_OK) {
        s = watch(&o);
    }
    buf_deinit(&o.reply);
    if (s != STATUS_OK) {
        (void)fprintf(stderr, "dougong: %s\n", o.error.text);
    }
    return s == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
