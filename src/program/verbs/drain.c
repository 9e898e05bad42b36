/* `dougong drain NODE` and `dougong remove NODE` give the cluster an order and watch it work. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "planning/placement/moves.h"
#include "program/verbs/order.h"
#include "program/verbs/show.h"

#define LOOK_MS 200u
/* A node whose copies cannot move gets this many ms to hand over the groups that it leads. */
#define HAND_OVER_MS 10000u
/* A node that is still up after this many ms is only cut off from the one that is asked. */
#define DOWN_MS_MAX 15000u
#define PROGRESS_EVERY_MS 1000u
#define LINE_BYTES 400u

/* This is what one look at the cluster shows. */
struct sight {
    const char *address; /* of the node that has told the state */
    char state[ASK_PRINTABLE_BYTES];
    int64_t replicas;
    int64_t leads;
    bool is_connected;
    bool is_down;
    bool is_guarded; /* Others could take a vote of the node, but for MOVE-16. */
    int64_t moving;  /* moves of any node that are not stuck */
    int64_t percent; /* of the copy that will take longest; -1 if none is known */
    int64_t seconds_left;
    int64_t bytes_per_second; /* of all copies */
};

struct order {
    struct order_watch watch;
    struct options_order *options;
    struct asker *asker;
    bool is_removal;
    int64_t number;
    struct sight seen;
    const char *witness; /* This address of --connect has shown the order last. NULL at first. */
    uint64_t moving_ms;  /* when a copy was last seen to move */
    uint64_t said_ms;
    char said[LINE_BYTES];
};

/* ---- replies --------------------------------------------------------------------------------- */

/* Sends DOUGONG with this subcommand, and returns the rows of the reply. */
static enum status ask_rows(struct order *o, const char *what, struct bytes *out_rows)
{
    struct question q = {.words = {"DOUGONG", what}, .timeout_ms = ASK_TIMEOUT_MS};
    enum status s = query_ask_any(o->asker, &q);
    *out_rows = o->asker->rest;
    if (s == STATUS_OK && o->asker->head.type != RESP_TYPE_ARRAY) {
        return ask_refuse_reply(o->asker, ask_current(o->asker));
    }
    return s;
}

/* ---- giving the order ------------------------------------------------------------------------ */

static bool stays(const struct order *o, struct bytes row)
{
    return show_number(row, "node") != o->number && show_number(row, "connected") == 1 &&
           bytes_equal_text(show_text(row, "state"), "member");
}

/* The address alone would not do, as nodes on different machines may all announce loopback. */
static bool has_sibling(const struct order *o, struct bytes rows, struct bytes own)
{
    struct bytes row;
    while (resp_reply_take(&rows, &row)) {
        if (stays(o, row) && bytes_equal(show_text(row, "client"), show_text(own, "client")) &&
            bytes_equal(address_host(show_text(row, "peer")),
                        address_host(show_text(own, "peer")))) {
            return true;
        }
    }
    return false;
}

/*
 * A node that is removed stops before the end. If it is the current node, and no sibling keeps its
 * port open, this puts a node that stays in its place in --connect, and returns true.
 */
static bool replace_current(struct order *o, struct bytes rows)
{
    struct bytes row;
    struct bytes other = {0};
    bool is_port_lost = false;
    for (struct bytes rest = rows; resp_reply_take(&rest, &row);) {
        if (show_number(row, "node") == o->number) {
            is_port_lost = show_number(row, "self") == 1 && !has_sibling(o, rows, row);
        } else if (stays(o, row)) {
            other = show_text(row, "client");
        }
    }
    if (!o->is_removal || !is_port_lost || address_port(other) == 0) {
        return false;
    }
    char *address = o->options->access.nodes.text[o->asker->current];
    (void)snprintf(address, ADDRESS_BYTES, "%.*s", (int)other.size, (const char *)other.data);
    return true;
}

static enum status send_order(struct order *o, const char *address)
{
    char number[sizeof "-9223372036854775808"];
    (void)snprintf(number, sizeof number, "%" PRId64, o->number);
    const char *how = o->options->is_undone ? "UNDO" : o->options->is_forced ? "FORCE" : NULL;
    struct question q = {.words = {"DOUGONG", o->is_removal ? "REMOVE" : "DRAIN", number, how},
                         .timeout_ms = ORDER_TIMEOUT_MS};
    return query_ask(o->asker, address, &q);
}

static enum status give(struct order *o)
{
    struct bytes rows;
    enum status s = ask_rows(o, "NODES", &rows);
    s = s == STATUS_OK ? query_find_node(rows, o->options->word, &o->number, &o->asker->error) : s;
    if (s != STATUS_OK) {
        return s;
    }
    char asked[ADDRESS_BYTES];
    memcpy(asked, ask_current(o->asker), sizeof asked);
    /* A node that has a plain port announces that one, which --tls cannot use. */
    if (replace_current(o, rows) && o->asker->tls != NULL && !o->options->is_detached &&
        ask_rows(o, "NODES", &rows) != STATUS_OK) {
        return error_set(&o->asker->error,
                         STATUS_INVALID,
                         "the removal could not be watched at %s; --connect to a node that stays, "
                         "or give --no-wait",
                         ask_current(o->asker));
    }
    return send_order(o, asked);
}

/* ---- watching -------------------------------------------------------------------------------- */

static void count_move(struct bytes row, struct sight *seen)
{
    seen->moving += bytes_equal_text(show_text(row, "action"), "stuck") ? 0 : 1;
    int64_t rate = show_number(row, "bytes_per_second");
    seen->bytes_per_second += rate > 0 && rate < INT32_MAX ? rate : 0;
    if (show_number(row, "seconds_left") > seen->seconds_left) {
        seen->seconds_left = show_number(row, "seconds_left");
        seen->percent = show_number(row, "percent");
    }
}

static bool is_guarded(struct bytes move)
{
    struct bytes reason = show_text(move, "reason");
    size_t size = strlen(MOVE_REASON_GUARDED);
    return reason.size >= size &&
           memcmp(reason.data + reason.size - size, MOVE_REASON_GUARDED, size) == 0;
}

static enum status look(struct order_watch *w)
{
    struct order *o = container_of(w, struct order, watch);
    struct sight *out = &o->seen;
    struct bytes rows;
    struct bytes row;
    *out = (struct sight){.percent = -1, .seconds_left = -1};
    enum status s = ask_rows(o, "NODES", &rows);
    out->address = ask_current(o->asker);
    while (s == STATUS_OK && resp_reply_take(&rows, &row)) {
        if (show_number(row, "node") == o->number) {
            ask_printable(show_text(row, "state"), out->state);
            out->replicas = show_number(row, "replicas");
            out->leads = show_number(row, "leads");
            out->is_down = !bytes_equal_text(show_text(row, "health"), "up");
            out->is_connected = show_number(row, "connected") == 1;
        }
    }
    s = s == STATUS_OK ? ask_rows(o, "MOVES", &rows) : s;
    while (s == STATUS_OK && resp_reply_take(&rows, &row)) {
        count_move(row, out);
        out->is_guarded |= show_number(row, "node") == o->number && is_guarded(row);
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
                        o->is_removal ? "being removed" : seen->state,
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

/*
 * A dead host's nodes are removed one by one, and the first has nobody to leave its votes to. They
 * help no group, so it goes without heirs. That gives no other host a majority.
 */
static enum status drop_votes(struct order *o)
{
    (void)printf("node %" PRId64
                 " is down, and no other host or zone may take its votes; its groups "
                 "lack a voter until the rest of its own is back, replaced or removed\n",
                 o->number);
    o->options->is_forced = true;
    enum status s = send_order(o, ask_current(o->asker));
    o->moving_ms = ask_now_ms();
    return s == STATUS_OK ? STATUS_INCOMPLETE : s;
}

static enum status end_stuck(struct order *o, const struct sight *seen)
{
    if (o->is_removal && !o->options->is_forced && seen->is_guarded && !seen->is_connected) {
        /* The cluster is given its usual time to call the node down. */
        if (seen->is_down) {
            return drop_votes(o);
        }
        if (ask_now_ms() < o->moving_ms + DOWN_MS_MAX) {
            return STATUS_INCOMPLETE;
        }
    }
    if (o->is_removal) {
        return error_set(
            &o->asker->error,
            STATUS_BUSY,
            "the copies of node %" PRId64
            " have nowhere to go; it leaves as soon as another node joins or comes back, "
            "or the rest of its host or zone is removed too; see `dougong moves`",
            o->number);
    }
    (void)printf(
        "node %" PRId64
        " %s, but its copy has nowhere to go; join another node, or drain it with --force\n",
        o->number,
        seen->leads > 0 ? "still leads" : "leads nothing");
    return STATUS_OK;
}

static enum status judge(struct order_watch *w, const struct map *map)
{
    (void)map;
    struct order *o = container_of(w, struct order, watch);
    const struct sight *seen = &o->seen;
    bool is_member = strcmp(seen->state, "member") == 0;
    /* Any node but the witness may only be late to hear of the order, so it gets some time. */
    bool is_witness = seen->address == o->witness;
    bool is_overdue = o->witness != NULL && ask_now_ms() >= o->moving_ms + DOWN_MS_MAX;
    if (is_member && (is_witness || is_overdue)) {
        return error_set(&o->asker->error,
                         STATUS_INVALID,
                         "node %" PRId64 " is not drained any more",
                         o->number);
    }
    if (is_member || seen->state[0] == '\0') {
        ask_turn_to_next(o->asker);
        return STATUS_INCOMPLETE;
    }
    o->witness = seen->address;
    if (o->is_removal ? strcmp(seen->state, "gone") == 0 : seen->replicas == 0) {
        (void)printf("node %" PRId64 " is %s\n", o->number, o->is_removal ? "removed" : "drained");
        return STATUS_OK;
    }
    if (seen->moving > 0 || seen->replicas == 0 || !is_witness) {
        o->moving_ms = ask_now_ms();
    }
    uint64_t patience_ms = seen->leads > 0 ? HAND_OVER_MS : PROGRESS_EVERY_MS;
    if (ask_now_ms() >= o->moving_ms + patience_ms) {
        return end_stuck(o, seen);
    }
    say_progress(o, seen);
    return STATUS_INCOMPLETE;
}

enum status order_drain(struct asker *a, struct options_order *options, bool is_removal)
{
    struct order o = {.watch = {a, LOOK_MS, look, judge},
                      .options = options,
                      .asker = a,
                      .is_removal = is_removal};
    enum status s = give(&o);
    if (s == STATUS_OK && options->is_undone) {
        (void)printf("node %" PRId64 " may hold copies and lead again\n", o.number);
    } else if (s == STATUS_OK && options->is_detached) {
        (void)printf("node %" PRId64 " is being %s; see `dougong moves`\n",
                     o.number,
                     is_removal ? "removed" : "drained");
    } else if (s == STATUS_OK) {
        s = order_watch(&o.watch);
    }
    return s;
}
