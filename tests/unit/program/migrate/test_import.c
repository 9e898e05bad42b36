/* Imports into a model of the cluster, in which one chosen transaction meets a fault. */
#include <stdio.h>

#include "base/protocol/resp_writer.h"
#include "command/rdb/string.h"
#include "harness.h"
#include "program/migrate/target.h"

#define ID "0123456789012345678901234567890123456789"
#define OTHER_ID "9876543210987654321098765432109876543210"
#define EMPTY_DUMP "REDIS0004\xff"
#define INCR "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n"
#define BLOCK "*1\r\n$5\r\nMULTI\r\n" INCR INCR "*1\r\n$4\r\nEXEC\r\n"
#define SORT "*5\r\n$4\r\nSORT\r\n$1\r\nl\r\n$5\r\nALPHA\r\n$5\r\nSTORE\r\n$1\r\nk\r\n"
#define COPY "*3\r\n$4\r\nCOPY\r\n$1\r\nk\r\n$1\r\nc\r\n"
#define LPOP "*2\r\n$4\r\nLPOP\r\n$1\r\nk\r\n"
#define ARRIVING_BYTES 30u /* The stream arrives in pieces that end inside of commands. */
#define ELEMENTS 30u
#define ELEMENT_BYTES 100000u

enum fault {
    FAULT_NOT_RUN,
    FAULT_REPLY_LOST,
    FAULT_LATE, /* It commits only after the import has looked at the checkpoint again. */
    FAULT_KILL,
    FAULT_TAKEN_OVER,
};

struct state {
    uint64_t version;
    uint64_t writes; /* increments and elements since the last flush */
    size_t size;
    uint8_t checkpoint[128];
};

static struct world {
    struct client_link link;
    struct state state, queued, late;
    struct buf replies, stream;
    size_t replied, arrived;
    const char *last_words; /* which the source writes just before it is paused */
    const char *news;       /* which is part of each of its replies */
    uint64_t now_ms, watched, transactions, fault_at, source_keys;
    enum fault fault;
    bool is_dead, is_joined, is_open, is_paused, is_full_sync, is_doomed, tries_rights;
    bool is_source_dead, has_restarted, accepts_loss, replaces;
    uint64_t fetches, restores, acknowledged, index_notes;
    const char *during_fetch; /* which the source writes behind the first DUMP */
} w;

static struct {
    uint64_t round_trip_ms;
    uint64_t writes_max; /* of one transaction; 0 for any number */
} far;

/* ---- the cluster ----------------------------------------------------------------------------- */

static const char *execute(void)
{
    bool is_faulty = ++w.transactions == w.fault_at;
    w.queued.version++;
    if (w.is_doomed || (far.writes_max > 0 && w.queued.writes > w.state.writes + far.writes_max)) {
        return "-EXECABORT because of: ERR too long\r\n";
    }
    if (w.watched != UINT64_MAX && w.watched != w.state.version) {
        return "_\r\n";
    }
    if (is_faulty && w.fault == FAULT_LATE) {
        w.late = w.queued;
    } else if (!is_faulty || w.fault != FAULT_NOT_RUN) {
        w.state = w.queued;
    }
    w.is_dead = is_faulty && w.fault == FAULT_KILL;
    if (is_faulty && w.fault == FAULT_TAKEN_OVER) {
        w.state.checkpoint[0]++;
    }
    return is_faulty ? "-UNKNOWNRESULT no answer\r\n" : "*1\r\n+OK\r\n";
}

static const char *answer(const struct bytes *args, size_t count)
{
    if (w.tries_rights || (bytes_equal_text(args[0], "MULTI") && count == 1)) {
        w.tries_rights =
            !bytes_equal_text(args[0], "DISCARD") && !bytes_equal_text(args[0], "EXEC");
        return "+OK\r\n";
    }
    if (bytes_equal_text(args[0], "DOUGONG") && !bytes_equal_text(args[2], "STATE") &&
        !bytes_equal_text(args[2], "LIMITS")) {
        w.is_joined = true;
        w.is_open = bytes_equal_text(args[2], "END");
    } else if (bytes_equal_text(args[0], "EXISTS") && !w.is_joined) {
        return "-LOADING closed\r\n";
    } else if (bytes_equal_text(args[0], "WATCH")) {
        w.watched = w.state.version;
        w.now_ms += far.round_trip_ms;
    } else if (bytes_equal_text(args[0], "GET")) {
        resp_write_bulk(&w.replies, bytes_of(w.state.checkpoint, w.state.size));
        return "";
    } else if (bytes_equal_text(args[0], "MULTI")) {
        w.queued = w.state = w.late.version > w.state.version ? w.late : w.state;
        w.is_doomed = false;
    } else if (bytes_equal_text(args[0], "SET")) {
        w.queued.size = bytes_copy(w.queued.checkpoint, args[2]).size;
    } else if (bytes_equal_text(args[0], "INCR") || bytes_equal_text(args[0], "RPUSH")) {
        w.queued.writes += count > 2 ? count - 2 : 1;
    } else if (bytes_equal_text(args[0], "FLUSHDB")) {
        w.queued.writes = 0;
    } else if (bytes_equal_text(args[0], "RESTORE")) {
        w.restores++;
    } else if (bytes_equal_text(args[0], "APPEND")) {
        w.is_doomed = true;
    } else if (bytes_equal_text(args[0], "SSCAN")) {
        return "*2\r\n$1\r\n0\r\n*0\r\n";
    }
    return bytes_equal_text(args[0], "EXEC") ? execute() : "+OK\r\n";
}

static enum status on_connect(struct client_link *l)
{
    (void)l;
    w.replied = w.replies.size;
    w.is_joined = false;
    w.watched = UINT64_MAX;
    return w.is_dead ? STATUS_INVALID : STATUS_OK;
}

static enum status on_send(struct client_link *l, const struct bytes *args, size_t count)
{
    (void)l;
    buf_append_text(&w.replies, answer(args, count));
    return STATUS_OK;
}

static enum status on_receive(struct client_link *l, struct bytes *out_reply)
{
    struct bytes rest = bytes_of(w.replies.data + w.replied, w.replies.size - w.replied);
    (void)l;
    CHECK(resp_reply_take(&rest, out_reply));
    w.replied += out_reply->size;
    return STATUS_OK;
}

static void on_sleep(struct client_link *l, uint64_t duration_ms)
{
    (void)l;
    w.now_ms += duration_ms;
    CHECK(w.now_ms < 1000000);
}

static uint64_t on_now(struct client_link *l)
{
    (void)l;
    return w.now_ms;
}

/* ---- the source ------------------------------------------------------------------------------ */

static enum status on_ask(struct import_source *s,
                          const char *address,
                          const char *const *words,
                          struct bytes *out_reply,
                          struct error *error)
{
    static char reply[256];
    char info[200];
    (void)s, (void)address;
    if (w.is_source_dead) {
        return error_set(error, STATUS_IO, "connection refused");
    }
    if (strcmp(words[0], "CLUSTER") == 0 && strcmp(words[1], "SLOTS") == 0) {
        *out_reply = bytes_of_text("*1\r\n*3\r\n:0\r\n:16383\r\n*2\r\n$0\r\n\r\n:1\r\n");
        return STATUS_OK;
    }
    if (strcmp(words[0], "CLIENT") == 0) {
        w.is_paused = strcmp(words[1], "PAUSE") == 0;
        buf_append_text(&w.stream, w.last_words);
        w.last_words = "";
    }
    int size = snprintf(info,
                        sizeof info,
                        "\nredis_version:6.2.0\nrole:master\nmaster_replid:%s"
                        "\nmaster_repl_offset:%zu\ndb0:keys=%u,%s",
                        w.has_restarted ? OTHER_ID : ID,
                        w.stream.size,
                        (unsigned)w.source_keys,
                        w.news);
    (void)snprintf(reply, sizeof reply, "$%d\r\n%s\r\n", size, info);
    *out_reply = bytes_of_text(reply);
    return STATUS_OK;
}

static struct replication *on_open(struct import_source *s,
                                   const char *address,
                                   const struct import_position *from)
{
    (void)address;
    w.is_full_sync = strcmp(from->id, w.has_restarted ? OTHER_ID : ID) != 0;
    return (struct replication *)s;
}

static void on_close(struct replication *f)
{
    (void)f;
}

/* A dump is always empty, and stands for all of the stream that has arrived before. */
static struct replication_state on_state(struct replication *f)
{
    (void)f;
    struct replication_state state = {.start.offset = w.arrived,
                                      .is_ready = true,
                                      .has_dump = w.is_full_sync};
    memcpy(state.start.id, w.has_restarted ? OTHER_ID : ID, sizeof ID);
    return state;
}

static enum status on_dump(struct replication *f, struct bytes *out_bytes, struct error *error)
{
    (void)f, (void)error;
    *out_bytes = bytes_of_text(EMPTY_DUMP);
    return STATUS_OK;
}

static enum status on_stream(struct replication *f,
                             uint64_t offset,
                             struct bytes *out_bytes,
                             struct error *error)
{
    (void)f, (void)error;
    w.arrived =
        w.arrived + ARRIVING_BYTES < w.stream.size ? w.arrived + ARRIVING_BYTES : w.stream.size;
    *out_bytes = bytes_of(w.stream.data + offset, w.arrived - offset);
    return STATUS_OK;
}

static void on_acknowledge(struct replication *f, uint64_t offset)
{
    (void)f;
    w.acknowledged = offset;
}

static enum status on_ask_all(struct import_source *s,
                              const char *address,
                              const struct batch *commands,
                              struct buf *out_replies,
                              struct error *error)
{
    static const uint8_t payload[3 + RDB_FOOTER_BYTES] = {0, 1, 'v', 9};
    struct decoder d = batch_read(commands);
    struct bytes info = {0};
    struct buf args;
    buf_init(&args, SIZE_MAX);
    CHECK_EQ(w.acknowledged, 0u);
    while (batch_next(&d, &args) > 0) {
        const struct bytes *name = (const void *)args.data;
        if (bytes_equal_text(*name, "INFO")) {
            CHECK_EQ(on_ask(s, address, (const char *[]){"INFO", "", NULL}, &info, error),
                     STATUS_OK);
            buf_append_bytes(out_replies, info);
        } else if (bytes_equal_text(*name, "DUMP")) {
            resp_write_bulk(out_replies, bytes_of(payload, sizeof payload));
            buf_append_text(&w.stream, w.fetches++ == 0 ? w.during_fetch : "");
        } else {
            resp_write_integer(out_replies, -1);
        }
    }
    buf_deinit(&args);
    return STATUS_OK;
}

/* ---- tests ----------------------------------------------------------------------------------- */

static void on_note(const char *line)
{
    w.index_notes += strstr(line, IMPORT_INDEXES_NOTE) != NULL ? 1 : 0;
}

static void on_progress(const char *label, struct bytes dump, uint64_t offset)
{
    (void)label, (void)dump, (void)offset;
}

static void begin(const char *stream, enum fault fault, uint64_t fault_at)
{
    buf_deinit(&w.replies);
    buf_deinit(&w.stream);
    w = (struct world){.link = {.connect = on_connect,
                                .send = on_send,
                                .receive = on_receive,
                                .sleep = on_sleep,
                                .now_ms = on_now},
                       .last_words = BLOCK,
                       .news = "",
                       .during_fetch = "",
                       .fault = fault,
                       .fault_at = fault_at};
    buf_init(&w.replies, SIZE_MAX);
    buf_init(&w.stream, SIZE_MAX);
    buf_append_text(&w.stream, stream);
}

static void end(void)
{
    buf_deinit(&w.replies);
    buf_deinit(&w.stream);
}

/* Without a dump, it follows and switches. */
static enum status run(struct bytes dump, bool skips)
{
    static const struct address_list addresses = {1, {"redis:1"}};
    struct import_source source = {&addresses,
                                   on_ask,
                                   on_open,
                                   on_close,
                                   on_state,
                                   on_dump,
                                   on_stream,
                                   on_acknowledge,
                                   on_ask_all};
    struct import_options o = {&w.link,
                               on_note,
                               on_progress,
                               w.transactions,
                               skips,
                               w.accepts_loss,
                               .replaces = w.replaces};
    w.is_dead = false;
    return dump.size > 0 ? import_dumps(&o, &(struct import_dump){"dump", dump}, 1)
                         : import_follow(&o, &source, true);
}

static void check_each_fault(struct bytes dump, uint64_t writes)
{
    for (enum fault fault = FAULT_NOT_RUN; fault <= FAULT_KILL; fault++) {
        uint64_t at = 0;
        do {
            begin(INCR BLOCK INCR, fault, ++at);
            enum status s = run(dump, false);
            CHECK_EQ(w.is_dead ? run(dump, false) : s, STATUS_OK);
            CHECK_EQ(w.state.writes, writes);
            CHECK(w.is_open && w.is_paused == (dump.size == 0));
        } while (at < w.transactions);
        CHECK(at > (far.round_trip_ms > 0 ? 2 : 3));
    }
    end();
}

TEST(each_command_of_a_stream_runs_once)
{
    check_each_fault((struct bytes){0}, 6);
}

static void check_file(unsigned elements)
{
    static const uint8_t element[ELEMENT_BYTES];
    struct buf dump;
    buf_init(&dump, SIZE_MAX);
    buf_append_text(&dump, "REDIS0004\1\1k");
    rdb_append_length(&dump, elements);
    for (unsigned i = 0; i < elements; i++) {
        rdb_append_length(&dump, sizeof element);
        buf_append(&dump, element, sizeof element);
    }
    buf_append_text(&dump, "\xff");
    check_each_fault(buf_bytes(&dump), elements);
    buf_deinit(&dump);
}

TEST(each_piece_of_a_file_is_stored_once)
{
    check_file(ELEMENTS);
}

TEST(a_far_cluster_gets_batches_together_as_far_as_they_fit)
{
    far.round_trip_ms = 70;
    check_file(2 * ELEMENTS);
    CHECK(w.transactions <= 4);
    far.writes_max = ELEMENTS;
    check_file(2 * ELEMENTS);
    CHECK(w.transactions > 6);
    memset(&far, 0, sizeof far);
}

TEST(a_run_that_is_taken_over_ends)
{
    begin(BLOCK, FAULT_TAKEN_OVER, 5);
    CHECK_EQ(run((struct bytes){0}, false), STATUS_BUSY);
    CHECK(w.transactions == 5 && !w.is_open);
    end();
}

TEST(a_full_sync_replaces_the_copy)
{
    begin(BLOCK "*3\r\n$6\r\nSWAPDB\r\n$1\r\n0\r\n$1\r\n1\r\n", FAULT_NOT_RUN, 0);
    CHECK_EQ(run((struct bytes){0}, false), STATUS_OK);
    CHECK_EQ(w.state.writes, 2);
    end();
}

TEST(commands_of_search_are_left_out_unless_they_change_keys)
{
    static const struct {
        const char *name, *option;
        uint64_t writes; /* A full sync leaves only the last two, and an obstacle the first. */
    } cases[] = {
        {"FT.CREATE", "SCHEMA", 3},
        {"_FT._CREATEIFNX", "SCHEMA", 3},
        {"ft._aliasaddifnx", "dd", 3},
        {"_FT._DROPINDEXIFX", "_FORCEKEEPDOCS", 3},
        {"FT.DROPINDEX", NULL, 3},
        {"FT._DROPIFX", "KEEPDOCS", 3},
        {"FT._DROPINDEXIFX", "DD", 2},
        {"_FT._DROPIFX", NULL, 2},
        {"FT.SUGADD", "word", 1},
        {"_FT.DEL", "key", 1},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        begin(INCR, FAULT_NOT_RUN, 0);
        resp_write_array(&w.stream, cases[i].option != NULL ? 3 : 2);
        resp_write_bulk_text(&w.stream, cases[i].name);
        resp_write_bulk_text(&w.stream, "i");
        if (cases[i].option != NULL) {
            resp_write_bulk_text(&w.stream, cases[i].option);
        }
        CHECK_EQ(run((struct bytes){0}, false), cases[i].writes > 1 ? STATUS_OK : STATUS_INVALID);
        CHECK_EQ(w.state.writes, cases[i].writes);
        CHECK_EQ(w.index_notes > 0, cases[i].writes == 3);
    }
    end();
}

TEST(only_what_cannot_be_applied_is_skipped)
{
    static const char *const streams[] = {
        INCR "*3\r\n$6\r\nAPPEND\r\n$1\r\nk\r\n$1\r\nv\r\n" INCR,
        INCR "*3\r\n$4\r\nEVAL\r\n$1\r\n1\r\n$1\r\n0\r\n" INCR,
        INCR "*1\r\n$8\r\nSHUTDOWN\r\n" INCR,
        INCR "*1\r\n$4\r\nXADD\r\n" INCR,
    };
    for (size_t i = 0; i < sizeof streams / sizeof streams[0]; i++) {
        begin(streams[i], FAULT_NOT_RUN, 0);
        CHECK_EQ(run((struct bytes){0}, false), STATUS_INVALID);
        CHECK(w.state.writes == 1 && !w.is_open);
        CHECK_EQ(run((struct bytes){0}, true), STATUS_OK);
        CHECK_EQ(w.state.writes, 4);
    }
    end();
}

TEST(moving_slots_cannot_be_skipped)
{
    begin("*1\r\n$14\r\nRESTORE-ASKING\r\n", FAULT_NOT_RUN, 0);
    CHECK_EQ(run((struct bytes){0}, true), STATUS_INVALID);
    CHECK(strstr(w.link.error.text, "slots are moving") != NULL);
    end();
}

TEST(a_source_that_could_have_writes_elsewhere_is_not_left)
{
    static const char *const news[] = {"__sentinel__:hello", "\ncluster_enabled:1 [7->-new]"};
    for (size_t i = 0; i < sizeof news / sizeof news[0]; i++) {
        begin(INCR, FAULT_NOT_RUN, 0);
        w.news = news[i];
        CHECK_EQ(run((struct bytes){0}, true), STATUS_INVALID);
        CHECK(!w.is_open && !w.is_paused);
    }
    end();
}

TEST(a_copy_that_lacks_keys_is_not_opened)
{
    begin(INCR, FAULT_NOT_RUN, 0);
    w.source_keys = 1;
    CHECK_EQ(run((struct bytes){0}, false), STATUS_INVALID);
    CHECK(!w.is_open && !w.is_paused);
    end();
}

TEST(a_copy_without_its_source_has_only_whole_blocks)
{
    unsigned opened = 0;
    for (uint64_t at = 1; at <= 7; at++) {
        begin(BLOCK BLOCK BLOCK, FAULT_KILL, at);
        CHECK(run((struct bytes){0}, false) != STATUS_OK);
        w.is_source_dead = true;
        CHECK(run((struct bytes){0}, false) != STATUS_OK && !w.is_open);
        w.accepts_loss = true;
        CHECK_EQ(run((struct bytes){0}, false) == STATUS_OK, at >= 5); /* The dump is stored. */
        CHECK_EQ(w.state.writes % 2, 0u);
        opened += w.is_open && w.state.writes > 0;
    }
    CHECK_EQ(opened, 2u);
    end();
}

TEST(a_restarted_source_empties_the_copy_only_if_asked)
{
    for (unsigned replaces = 0; replaces < 2; replaces++) {
        begin(BLOCK, FAULT_KILL, 6);
        w.last_words = "";
        CHECK(run((struct bytes){0}, false) != STATUS_OK);
        w.has_restarted = true;
        CHECK_EQ(run((struct bytes){0}, true), STATUS_INVALID);
        CHECK(w.state.writes == 2 && !w.is_open);
        w.replaces = replaces;
        w.accepts_loss = !replaces;
        CHECK_EQ(run((struct bytes){0}, false), STATUS_OK);
        CHECK_EQ(w.state.writes, replaces ? 0u : 2u);
    }
    end();
}

TEST(an_uncertain_result_is_fetched_with_what_came_of_it)
{
    begin(SORT COPY, FAULT_NOT_RUN, 0);
    CHECK_EQ(run((struct bytes){0}, false), STATUS_OK);
    CHECK_EQ(w.restores, 2u);
    end();
}

TEST(an_uncertain_key_that_changes_meanwhile_is_fetched_again)
{
    begin(SORT, FAULT_NOT_RUN, 0);
    w.during_fetch = LPOP;
    CHECK_EQ(run((struct bytes){0}, false), STATUS_OK);
    CHECK(w.fetches == 2 && w.restores == 1);
    end();
}
