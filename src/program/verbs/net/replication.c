/*
 * A master drops a replica that falls behind or is silent. So each replication has a thread, which
 * appends the dump and then the stream to a temporary file as fast as they come, and sends
 * acknowledgements. What the import has stored becomes a hole in that file.
 */
#include "program/verbs/net/replication.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

#include "base/codec.h"
#include "base/config/options_backup.h"
#include "base/list.h"
#include "base/mem.h"
#include "base/protocol/resp_reply.h"
#include "program/verbs/files/mapping.h"
#include "program/verbs/net/remote.h"

#define SILENCE_MS 60000u /* the default of Redis' repl-timeout */
#define ACKNOWLEDGE_MS 100u
#define HOLE_BYTES ((uint64_t)1 * MIB)
#define END_MARK_BYTES 40u

struct replication {
    const struct asker *access;
    pthread_t thread;
    struct remote *remote;        /* only for the thread */
    uint64_t acknowledged_ms;     /* only for the thread */
    struct bytes mapping;         /* only for the import */
    uint64_t hole_end;            /* only for the import */
    struct import_position start; /* fixed once is_ready is set */
    uint64_t dump_bytes;          /* likewise */
    _Atomic uint64_t size;        /* of the file */
    _Atomic uint64_t stored;      /* the offset up to which the cluster has the stream */
    struct error error;           /* fixed once has_ended is set */
    struct temporary file;
    bool has_dump; /* fixed once is_ready is set */
    atomic_bool is_ready;
    atomic_bool has_ended;
    atomic_bool is_closing;
    char address[ADDRESS_BYTES];
};

/* ---- questions ------------------------------------------------------------------------------- */

static enum status open_remote(struct remote_options options, struct remote **out_remote)
{
    struct bytes host;
    uint16_t port;
    if (!address_split(bytes_of_text(options.address), &host, &port)) {
        return error_set(options.error,
                         STATUS_IO,
                         "%s: its Cluster knows no address of it",
                         options.address);
    }
    options.input_bytes_max = ASK_REPLY_BYTES_MAX;
    enum status s = remote_open(&options, out_remote);
    return s == STATUS_BUSY ? STATUS_IO : s;
}

static enum status check_reply(struct bytes reply, const char *address, struct error *error)
{
    struct resp_value v;
    if (resp_value_read(&reply, &v) != STATUS_OK || v.type != RESP_TYPE_ERROR) {
        return STATUS_OK;
    }
    enum client_error kind = client_error_of(&v);
    enum status s =
        kind == CLIENT_LOADING || kind == CLIENT_REDIS_BUSY ? STATUS_IO : STATUS_INVALID;
    const char *advice = "a service that withholds it can only be imported from a dump";
    return ask_explain(error, s, address, v.text, kind == CLIENT_UNKNOWN_COMMAND ? advice : NULL);
}

static enum status ask_all(struct import_source *port,
                           const char *address,
                           const struct batch *commands,
                           struct buf *out_replies,
                           struct error *error)
{
    struct asker *a = container_of(port, struct replication_source, port)->asker;
    struct remote_options options = {.access = a,
                                     .address = address,
                                     .error = error,
                                     .timeout_ms = SILENCE_MS / 4};
    struct remote *remote = NULL;
    struct decoder d = batch_read(commands);
    struct buf args = buf_empty(SIZE_MAX);
    size_t awaited = 0;
    enum status s = open_remote(options, &remote);
    for (size_t count; s == STATUS_OK && (count = batch_next(&d, &args)) > 0; awaited++) {
        remote_queue(remote, (const void *)args.data, count);
    }
    for (struct bytes reply = {0}; s == STATUS_OK && awaited > 0; awaited--) {
        s = remote_receive(remote, &reply);
        s = s == STATUS_OK ? check_reply(reply, address, error) : s;
        if (s == STATUS_OK && reply.size > buf_room(out_replies)) {
            s = error_set(error, STATUS_INVALID, "%s: its replies are too large", address);
        } else if (s == STATUS_OK) {
            buf_append_bytes(out_replies, reply);
        }
    }
    remote_close(remote);
    buf_deinit(&args);
    return s == STATUS_OK ? s : options_blame_source("--follow", s, error);
}

static enum status ask(struct import_source *port,
                       const char *address,
                       const char *const *words,
                       struct bytes *out_reply,
                       struct error *error)
{
    struct asker *a = container_of(port, struct replication_source, port)->asker;
    struct batch command;
    batch_init(&command);
    batch_begin(&command, 0, "");
    for (; *words != NULL; words++) {
        batch_add(&command, bytes_of_text(*words));
    }
    buf_clear(&a->reply, 0);
    enum status s = ask_all(port, address, &command, &a->reply, error);
    batch_deinit(&command);
    *out_reply = buf_bytes(&a->reply);
    return s;
}

/* ---- the thread ------------------------------------------------------------------------------ */

static bool is_wanted(void *owner)
{
    const struct replication *r = owner;
    return !r->is_closing;
}

/* Behind a diskless dump, the stream begins only with the first acknowledgement. */
static enum status acknowledge(struct replication *r)
{
    char offset[24];
    if (!r->is_ready || ask_now_ms() - r->acknowledged_ms < ACKNOWLEDGE_MS) {
        return STATUS_OK;
    }
    r->acknowledged_ms = ask_now_ms();
    (void)snprintf(offset, sizeof offset, "%" PRIu64, atomic_load(&r->stored));
    remote_queue_words(r->remote, (const char *[]){"REPLCONF", "ACK", offset, NULL});
    return remote_flush(r->remote);
}

/* A failure of a connection that has worked, even of its TLS, is worth another try. */
static enum status await_more(struct replication *r)
{
    size_t size = remote_input(r->remote).size;
    for (unsigned waited_ms = 0; waited_ms < SILENCE_MS && is_wanted(r);) {
        struct pollfd p = {.fd = remote_fd(r->remote), .events = POLLIN};
        if (acknowledge(r) != STATUS_OK || remote_read(r->remote) != STATUS_OK) {
            return STATUS_IO;
        }
        if (remote_input(r->remote).size > size) {
            return STATUS_OK;
        }
        waited_ms += poll(&p, 1, ACKNOWLEDGE_MS) == 0 ? ACKNOWLEDGE_MS : 0;
    }
    return error_set(&r->error, STATUS_IO, "%s: it has fallen silent", r->address);
}

static enum status refuse(struct replication *r)
{
    return error_set(&r->error,
                     STATUS_MALFORMED,
                     "%s does not answer PSYNC like Redis",
                     r->address);
}

/* While a master prepares its dump, it sends bare newlines. */
static enum status take_line(struct replication *r, struct decoder *out_line)
{
    for (;;) {
        struct bytes input = remote_input(r->remote);
        const uint8_t *end = input.size > 0 ? memchr(input.data, '\n', input.size) : NULL;
        size_t size = end != NULL ? (size_t)(end - input.data) + 1 : 0;
        remote_skip(r->remote, size);
        if (size > 2) {
            *out_line = decoder_of(bytes_of(input.data, size - 2));
            return check_reply(input, r->address, &r->error);
        }
        if (end == NULL && input.size > RESP_REPLY_LINE_BYTES_MAX) {
            return refuse(r);
        }
        if (end == NULL && await_more(r) != STATUS_OK) {
            return STATUS_IO;
        }
    }
}

static bool take_word(struct decoder *line, const char *word)
{
    struct decoder behind = *line;
    bool is_there = bytes_equal_text(decode_bytes(&behind, strlen(word)), word);
    if (is_there) {
        *line = behind;
    }
    return is_there;
}

static uint64_t take_number(struct decoder *line)
{
    int64_t number = -1;
    decoder_require(line, bytes_to_i64(decode_rest(line), &number) && number >= 0);
    return (uint64_t)number;
}

static enum status spool(struct replication *r, size_t size)
{
    struct bytes fresh = bytes_of(remote_input(r->remote).data, size);
    if (temporary_write(&r->file, r->size, fresh, &r->error) != STATUS_OK) {
        return STATUS_NO_SPACE;
    }
    remote_skip(r->remote, size);
    r->size += size;
    return STATUS_OK;
}

static enum status spool_until(struct replication *r, uint64_t end)
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK && r->size < end) {
        size_t size = remote_input(r->remote).size;
        s = size > 0 ? spool(r, MIN(size, end - r->size)) : await_more(r);
    }
    return s;
}

static enum status spool_until_mark(struct replication *r, const uint8_t mark[END_MARK_BYTES])
{
    enum status s = STATUS_OK;
    while (s == STATUS_OK) {
        struct bytes input = remote_input(r->remote);
        const uint8_t *at =
            input.size > 0 ? memmem(input.data, input.size, mark, END_MARK_BYTES) : NULL;
        if (at != NULL) {
            s = spool(r, (size_t)(at - input.data));
            remote_skip(r->remote, END_MARK_BYTES);
            return s;
        }
        s = input.size > END_MARK_BYTES ? spool(r, input.size - END_MARK_BYTES) : await_more(r);
    }
    return s;
}

static enum status receive_dump(struct replication *r)
{
    uint8_t mark[END_MARK_BYTES];
    struct decoder line = {0};
    enum status s = take_line(r, &line);
    if (s != STATUS_OK) {
        return s;
    }
    if (take_word(&line, "$EOF:")) {
        decode_into(&line, mark, sizeof mark);
        return decoder_is_done(&line) ? spool_until_mark(r, mark) : refuse(r);
    }
    decoder_require(&line, take_word(&line, "$"));
    uint64_t size = take_number(&line);
    return decoder_is_done(&line) ? spool_until(r, size) : refuse(r);
}

/* Valkey sends the expiries of fields only to a replica of version 9. Redis refuses that option. */
static enum status introduce(struct replication *r)
{
    struct bytes reply = {0};
    remote_queue_words(r->remote, (const char *[]){"REPLCONF", "version", "9.0.0", NULL});
    remote_queue_words(r->remote,
                       (const char *[]){"REPLCONF", "capa", "eof", "capa", "psync2", NULL});
    enum status s = remote_receive(r->remote, &reply);
    s = s == STATUS_OK ? remote_receive(r->remote, &reply) : s;
    return s == STATUS_OK ? check_reply(reply, r->address, &r->error) : s;
}

static enum status synchronize(struct replication *r)
{
    bool has_position = r->start.id[0] != '\0';
    struct decoder line = {0};
    char next[24];
    (void)snprintf(next, sizeof next, "%" PRIu64, r->start.offset + 1);
    remote_queue_words(r->remote,
                       (const char *[]){"PSYNC",
                                        has_position ? r->start.id : "?",
                                        has_position ? next : "-1",
                                        NULL});
    enum status s = remote_flush(r->remote);
    s = s == STATUS_OK ? take_line(r, &line) : s;
    if (s != STATUS_OK) {
        return s;
    }
    r->has_dump = take_word(&line, "+FULLRESYNC ");
    decoder_require(&line, r->has_dump || (has_position && take_word(&line, "+CONTINUE ")));
    decode_into(&line, r->start.id, REPLICATION_ID_BYTES);
    if (r->has_dump) {
        decoder_require(&line, take_word(&line, " "));
        r->start.offset = take_number(&line);
    }
    if (!decoder_is_done(&line) || r->start.id[0] == '\0') {
        return refuse(r);
    }
    return r->has_dump ? receive_dump(r) : STATUS_OK;
}

static enum status replicate(struct replication *r)
{
    struct remote_options options = {.access = r->access,
                                     .address = r->address,
                                     .error = &r->error,
                                     .keeps_waiting = is_wanted,
                                     .owner = r,
                                     .timeout_ms = SILENCE_MS / 4};
    if (temporary_open(&r->file, &r->error) != STATUS_OK) {
        return STATUS_NO_SPACE;
    }
    enum status s = open_remote(options, &r->remote);
    s = s == STATUS_OK ? introduce(r) : s;
    s = s == STATUS_OK ? synchronize(r) : s;
    if (s != STATUS_OK) {
        return s;
    }
    r->dump_bytes = r->size;
    r->is_ready = true;
    return spool_until(r, UINT64_MAX);
}

static void *run(void *context)
{
    struct replication *r = context;
    (void)options_blame_source("--follow", replicate(r), &r->error);
    remote_close(r->remote);
    r->has_ended = true;
    return NULL;
}

/* ---- the port -------------------------------------------------------------------------------- */

static struct replication *open_replication(struct import_source *port,
                                            const char *address,
                                            const struct import_position *from)
{
    struct replication *r = mem_alloc_zero(sizeof *r);
    r->access = container_of(port, struct replication_source, port)->asker;
    r->start = *from;
    (void)snprintf(r->address, sizeof r->address, "%s", address);
    int failed = pthread_create(&r->thread, NULL, run, r);
    ensure(failed == 0);
    return r;
}

static void close_replication(struct replication *r)
{
    r->is_closing = true;
    (void)pthread_join(r->thread, NULL);
    mapping_close(&r->mapping);
    temporary_close(&r->file);
    mem_free(r);
}

static struct replication_state state_of(struct replication *r)
{
    const struct error *end = r->has_ended ? &r->error : NULL;
    if (!r->is_ready) {
        return (struct replication_state){.end = end};
    }
    return (struct replication_state){.end = end,
                                      .start = r->start,
                                      .is_ready = true,
                                      .has_dump = r->has_dump};
}

static enum status map_dump(struct replication *r, struct bytes *out_bytes, struct error *error)
{
    ensure(r->is_ready && r->hole_end == 0);
    enum status s = mapping_open_temporary(&r->mapping, &r->file, 0, r->dump_bytes, error);
    *out_bytes = r->mapping;
    return s;
}

static enum status map_stream(struct replication *r,
                              uint64_t offset,
                              struct bytes *out_bytes,
                              struct error *error)
{
    uint64_t size = r->size;
    uint64_t at = r->dump_bytes + (offset - r->start.offset);
    ensure(r->is_ready && at >= r->hole_end && at <= size);
    if (at - r->hole_end >= HOLE_BYTES) {
        /* On a file system without holes, the file only grows. */
        r->hole_end = at - at % HOLE_BYTES;
        (void)fallocate(r->file.fd,
                        FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
                        0,
                        (off_t)r->hole_end);
    }
    enum status s = mapping_open_temporary(&r->mapping, &r->file, at, size - at, error);
    *out_bytes = r->mapping;
    return s;
}

static void set_stored(struct replication *r, uint64_t offset)
{
    r->stored = offset;
}

void replication_source_init(struct replication_source *s, struct asker *a)
{
    *s = (struct replication_source){.port = {.addresses = a->nodes,
                                              .ask = ask,
                                              .open = open_replication,
                                              .close = close_replication,
                                              .state = state_of,
                                              .dump = map_dump,
                                              .stream = map_stream,
                                              .acknowledge = set_stored,
                                              .ask_all = ask_all},
                                     .asker = a};
}
