#include "shard/client_sessions.h"

#include <assert.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/prng.h"
#include "model/format/script_message.h"

/* Most replies are as short as "+OK" or ":1", so they are stored without an allocation. */
#define REPLY_INLINE_BYTES 16u
#define RING_FIRST 64u
/* An empty ring stays allocated if its capacity is at most this. */
#define RING_KEPT 1024u

/* The group row's format version also covers these row values (docs/internals/disk-format.md). */
#define GATEWAY_ROW_BYTES 24u

/* This is the first byte of a record's row. The numbers are on disk: only append to the list. */
enum record_state {
    RECORD_DONE = 1, /* The reply follows. */
    RECORD_LOST = 2, /* The request was executed, but its reply is lost (DUP-8). */
};

struct record {
    bool is_done;
    bool is_saved; /* The record has a row. */
    uint32_t size; /* size of the reply; 0 if it is lost */
    union {
        uint8_t near[REPLY_INLINE_BYTES];
        uint8_t *far; /* if size > REPLY_INLINE_BYTES */
    };
};

struct gateway {
    uint32_t node;
    uint32_t start_number;
    uint64_t watermark;
    uint64_t newest;      /* highest sequence with a record, or the watermark if none */
    uint64_t count;       /* number of records */
    uint64_t reply_bytes; /* total size of the separately allocated replies */
    struct record *ring;  /* indexed by sequence % capacity */
    size_t capacity;      /* a power of two >= newest - watermark, or 0 */

    /* These fields mirror the saved rows, whose sequences are saved_watermark+1 … saved_newest. */
    bool is_saved;
    uint32_t saved_start_number;
    uint64_t saved_watermark;
    uint64_t saved_newest;
    uint64_t unsaved_first; /* lower bound of the unsaved sequences; UINT64_MAX if none */
};

struct client_sessions {
    struct gateway *gateways; /* sorted by node */
    size_t count;
    size_t capacity;
    struct buf row; /* scratch for client_sessions_save */
};

static_assert((CLIENT_SESSION_WINDOW & (CLIENT_SESSION_WINDOW - 1)) == 0,
              "rings double up to the window");
static_assert(SCRIPT_JOINED_REPLY_BYTES_MAX <= UINT32_MAX, "sizes of replies are kept in 32 bits");

/* ---- records of one gateway ------------------------------------------------------------------ */

static struct record *record_at(const struct gateway *g, uint64_t sequence)
{
    return &g->ring[sequence & (g->capacity - 1)];
}

static struct bytes record_reply(const struct record *r)
{
    return bytes_of(r->size > REPLY_INLINE_BYTES ? r->far : r->near, r->size);
}

static void record_drop(struct gateway *g, uint64_t sequence)
{
    struct record *r = record_at(g, sequence);
    g->count -= r->is_done ? 1 : 0;
    if (r->size > REPLY_INLINE_BYTES) {
        g->reply_bytes -= r->size;
        mem_free(r->far);
    }
    *r = (struct record){0};
}

static void ring_free(struct gateway *g)
{
    mem_free(g->ring);
    g->ring = NULL;
    g->capacity = 0;
}

/* Only a higher acked watermark or a newer start number drops records (DUP-3). */
static void gateway_raise(struct gateway *g, uint64_t watermark)
{
    if (watermark <= g->watermark) {
        return;
    }
    uint64_t last = MIN(watermark, g->newest);
    for (uint64_t i = 1; i <= last - g->watermark; i++) {
        record_drop(g, g->watermark + i);
    }
    g->watermark = watermark;
    if (g->newest <= watermark) {
        g->newest = watermark;
        if (g->capacity > RING_KEPT) {
            ring_free(g);
        }
    }
    ensure(g->newest > watermark || g->reply_bytes == 0);
}

/* Grows the ring to hold this sequence, which must be in the window. */
static void ring_reach(struct gateway *g, uint64_t sequence)
{
    size_t capacity = g->capacity > 0 ? g->capacity : RING_FIRST;
    while (sequence - g->watermark > capacity) {
        capacity *= 2;
    }
    if (capacity == g->capacity) {
        return;
    }
    ensure(capacity <= CLIENT_SESSION_WINDOW);
    struct gateway grown = *g;
    grown.ring = mem_alloc_zero(capacity * sizeof grown.ring[0]);
    grown.capacity = capacity;
    for (uint64_t i = 1; i <= g->newest - g->watermark; i++) {
        *record_at(&grown, g->watermark + i) = *record_at(g, g->watermark + i);
    }
    mem_free(g->ring);
    *g = grown;
}

static void gateway_deinit(struct gateway *g)
{
    gateway_raise(g, UINT64_MAX);
    ring_free(g);
}

/* Resets a restarted gateway. The saved_* fields stay, so that its old rows can be deleted. */
static void gateway_renew(struct gateway *g, uint32_t start_number)
{
    gateway_deinit(g);
    *g = (struct gateway){
        .node = g->node,
        .start_number = start_number,
        .is_saved = g->is_saved,
        .saved_start_number = g->saved_start_number,
        .saved_watermark = g->saved_watermark,
        .saved_newest = g->saved_newest,
        .unsaved_first = UINT64_MAX,
    };
}

static bool is_in_window(const struct gateway *g, uint64_t sequence)
{
    return sequence > g->watermark && sequence - g->watermark <= CLIENT_SESSION_WINDOW;
}

/* ---- gateways -------------------------------------------------------------------------------- */

/* Returns the node's position in d->gateways, or the position to insert it at. */
static size_t gateway_place(const struct client_sessions *d, uint32_t node)
{
    size_t low = 0;
    size_t high = d->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (d->gateways[middle].node < node) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static struct gateway *gateway_find(const struct client_sessions *d, uint32_t node)
{
    size_t at = gateway_place(d, node);
    return at < d->count && d->gateways[at].node == node ? &d->gateways[at] : NULL;
}

static struct gateway *gateway_add(struct client_sessions *d, uint32_t node, uint32_t start_number)
{
    if (d->count == d->capacity) {
        d->capacity = d->capacity > 0 ? 2 * d->capacity : 8;
        d->gateways = mem_realloc(d->gateways, d->capacity * sizeof d->gateways[0]);
    }
    size_t at = gateway_place(d, node);
    struct gateway *g = &d->gateways[at];
    memmove(g + 1, g, (d->count - at) * sizeof *g);
    d->count++;
    *g = (struct gateway){
        .node = node,
        .start_number = start_number,
        .unsaved_first = UINT64_MAX,
    };
    return g;
}

/* ---- the table ------------------------------------------------------------------------------- */

struct client_sessions *client_sessions_create(void)
{
    struct client_sessions *d = mem_alloc_zero(sizeof *d);
    buf_init(&d->row, 1 + SCRIPT_JOINED_REPLY_BYTES_MAX);
    return d;
}

struct client_sessions *client_sessions_fork(const struct client_sessions *from)
{
    struct client_sessions *d = client_sessions_create();
    for (size_t i = 0; i < from->count; i++) {
        const struct gateway *g = &from->gateways[i];
        gateway_raise(gateway_add(d, g->node, g->start_number), g->watermark);
    }
    return d;
}

void client_sessions_destroy(struct client_sessions *d)
{
    if (d == NULL) {
        return;
    }
    for (size_t i = 0; i < d->count; i++) {
        gateway_deinit(&d->gateways[i]);
    }
    mem_free(d->gateways);
    buf_deinit(&d->row);
    mem_free(d);
}

enum client_sessions_verdict client_sessions_judge(struct client_sessions *d,
                                                   const struct request_id *id,
                                                   uint64_t watermark,
                                                   struct bytes *out_reply)
{
    *out_reply = (struct bytes){0};
    bool is_anonymous = id->sequence == 0;
    if (is_anonymous && id->node == 0) {
        return REQUEST_NEW; /* The shard's own commands have no gateway. */
    }
    struct gateway *g = gateway_find(d, id->node);
    if (g == NULL) {
        g = gateway_add(d, id->node, id->start_number);
    } else if (id->start_number < g->start_number) {
        reached("client sessions: copy from an earlier start");
        return is_anonymous ? REQUEST_NEW : REQUEST_FINISHED;
    } else if (id->start_number > g->start_number) {
        gateway_renew(g, id->start_number);
    }
    gateway_raise(g, watermark);
    if (is_anonymous) {
        return REQUEST_NEW;
    }
    if (!is_in_window(g, id->sequence)) {
        reached("client sessions: copy of a finished request");
        return REQUEST_FINISHED;
    }
    if (id->sequence > g->newest || !record_at(g, id->sequence)->is_done) {
        return REQUEST_NEW;
    }
    reached("client sessions: retry of an executed request");
    *out_reply = record_reply(record_at(g, id->sequence));
    return REQUEST_EXECUTED;
}

void client_sessions_close(struct client_sessions *d, uint32_t node, uint32_t start_number)
{
    struct request_id next = {.node = node, .start_number = start_number + 1};
    struct bytes none;
    (void)client_sessions_judge(d, &next, 0, &none);
}

uint64_t client_sessions_newest(const struct client_sessions *d,
                                uint32_t node,
                                uint32_t start_number)
{
    const struct gateway *g = gateway_find(d, node);
    return g != NULL && g->start_number == start_number ? g->newest : 0;
}

bool client_sessions_find(const struct client_sessions *d,
                          const struct request_id *id,
                          struct bytes *out_reply)
{
    const struct gateway *g = gateway_find(d, id->node);
    if (g == NULL || g->start_number != id->start_number || !is_in_window(g, id->sequence) ||
        id->sequence > g->newest || !record_at(g, id->sequence)->is_done) {
        return false;
    }
    *out_reply = record_reply(record_at(g, id->sequence));
    return true;
}

/*
 * Adds a record for a sequence in the window that has none. The reply must not exceed
 * SCRIPT_JOINED_REPLY_BYTES_MAX.
 */
static struct record *record_add(struct gateway *g, uint64_t sequence, struct bytes reply)
{
    ensure(is_in_window(g, sequence));
    ring_reach(g, sequence);
    struct record *r = record_at(g, sequence);
    ensure(!r->is_done);
    r->is_done = true;
    g->count++;
    g->newest = MAX(g->newest, sequence);
    r->size = (uint32_t)reply.size;
    if (r->size > REPLY_INLINE_BYTES) {
        r->far = mem_alloc(r->size);
        g->reply_bytes += r->size;
        memcpy(r->far, reply.data, r->size);
    } else if (r->size > 0) {
        memcpy(r->near, reply.data, r->size);
    }
    return r;
}

void client_sessions_remember_whole(struct client_sessions *d,
                                    const struct request_id *id,
                                    struct bytes reply)
{
    if (id->sequence == 0) {
        return;
    }
    struct gateway *g = gateway_find(d, id->node);
    ensure(g != NULL && g->start_number == id->start_number);
    ensure(reply.size <= SCRIPT_JOINED_REPLY_BYTES_MAX);
    (void)record_add(g, id->sequence, reply);
    g->unsaved_first = MIN(g->unsaved_first, id->sequence);
}

void client_sessions_remember(struct client_sessions *d,
                              const struct request_id *id,
                              struct bytes reply)
{
    if (reply.size > CLIENT_SESSION_REPLY_BYTES_MAX) {
        reached("client sessions: reply too large to remember");
        reply.size = 0;
    }
    client_sessions_remember_whole(d, id, reply);
}

/* ---- rows ------------------------------------------------------------------------------------ */

struct saving {
    struct client_sessions *client_sessions;
    void (*row)(void *ctx, uint32_t node, uint64_t sequence, const struct bytes *value);
    void *ctx;
};

static void save_record(const struct saving *s, const struct gateway *g, uint64_t sequence)
{
    const struct record *r = record_at(g, sequence);
    uint8_t state = r->size > 0 ? RECORD_DONE : RECORD_LOST;
    struct buf *row = &s->client_sessions->row;
    buf_clear(row, SIZE_MAX);
    buf_append(row, &state, 1);
    buf_append_bytes(row, record_reply(r));
    struct bytes value = buf_bytes(row);
    s->row(s->ctx, g->node, sequence, &value);
}

/* Deletes the rows of dropped records. Sequences rarely have gaps, so few deletes are wasted. */
static void delete_rows(const struct saving *s, const struct gateway *g)
{
    bool is_renewed = g->start_number != g->saved_start_number;
    uint64_t last = is_renewed || g->watermark > g->saved_newest ? g->saved_newest : g->watermark;
    for (uint64_t i = 1; last > g->saved_watermark && i <= last - g->saved_watermark; i++) {
        s->row(s->ctx, g->node, g->saved_watermark + i, NULL);
    }
}

static void save_records(const struct saving *s, struct gateway *g)
{
    uint64_t first = g->unsaved_first > g->watermark ? g->unsaved_first : g->watermark + 1;
    for (uint64_t i = 0; first <= g->newest && i <= g->newest - first; i++) {
        struct record *r = record_at(g, first + i);
        if (r->is_done && !r->is_saved) {
            r->is_saved = true;
            save_record(s, g, first + i);
        }
    }
    g->unsaved_first = UINT64_MAX;
}

static void save_gateway(const struct saving *s, struct gateway *g)
{
    bool is_same = g->is_saved && g->start_number == g->saved_start_number &&
                   g->watermark == g->saved_watermark && g->newest == g->saved_newest;
    if (!is_same) {
        if (g->is_saved) {
            delete_rows(s, g);
        }
        uint8_t bytes[GATEWAY_ROW_BYTES];
        struct encoder e = encoder_of(bytes, sizeof bytes);
        encode_u32(&e, g->start_number);
        encode_zeros(&e, 4);
        encode_u64(&e, g->watermark);
        encode_u64(&e, g->newest);
        struct bytes value = bytes_of(bytes, sizeof bytes);
        s->row(s->ctx, g->node, 0, &value);
        g->is_saved = true;
        g->saved_start_number = g->start_number;
        g->saved_watermark = g->watermark;
        g->saved_newest = g->newest;
    }
    /* This must follow the deletes, because a restarted gateway reuses sequences. */
    save_records(s, g);
}

void client_sessions_save(
    struct client_sessions *d,
    void (*row)(void *ctx, uint32_t node, uint64_t sequence, const struct bytes *value),
    void *ctx)
{
    const struct saving s = {.client_sessions = d, .row = row, .ctx = ctx};
    for (size_t i = 0; i < d->count; i++) {
        save_gateway(&s, &d->gateways[i]);
    }
    buf_clear(&d->row, 0);
}

static enum status load_gateway(struct client_sessions *d, uint32_t node, struct bytes value)
{
    struct decoder row = decoder_of(value);
    uint32_t start_number = decode_u32(&row);
    bool is_known = decode_zeros(&row, 4);
    uint64_t watermark = decode_u64(&row);
    uint64_t newest = decode_u64(&row);
    if (!decoder_is_done(&row)) {
        return STATUS_CORRUPT;
    }
    if (!is_known) {
        return STATUS_UNSUPPORTED;
    }
    if (newest < watermark || newest - watermark > CLIENT_SESSION_WINDOW ||
        gateway_find(d, node) != NULL) {
        return STATUS_CORRUPT;
    }
    struct gateway *g = gateway_add(d, node, start_number);
    g->watermark = watermark;
    g->newest = watermark; /* Loading the records raises it. */
    g->is_saved = true;
    g->saved_start_number = g->start_number;
    g->saved_watermark = watermark;
    g->saved_newest = newest;
    return STATUS_OK;
}

enum status client_sessions_load(struct client_sessions *d,
                                 uint32_t node,
                                 uint64_t sequence,
                                 struct bytes value)
{
    if (sequence == 0) {
        return load_gateway(d, node, value);
    }
    struct gateway *g = gateway_find(d, node);
    if (g == NULL || sequence <= g->newest || sequence > g->saved_newest) {
        return STATUS_CORRUPT;
    }
    if (value.size > 0 && value.data[0] > RECORD_LOST) {
        return STATUS_UNSUPPORTED;
    }
    bool is_good = value.size > 0 && value.size <= 1 + SCRIPT_JOINED_REPLY_BYTES_MAX &&
                   value.data[0] == (value.size > 1 ? RECORD_DONE : RECORD_LOST);
    if (!is_good) {
        return STATUS_CORRUPT;
    }
    record_add(g, sequence, bytes_from(value, 1))->is_saved = true;
    return STATUS_OK;
}

enum status client_sessions_loaded(const struct client_sessions *d)
{
    for (size_t i = 0; i < d->count; i++) {
        if (d->gateways[i].newest != d->gateways[i].saved_newest) {
            return STATUS_CORRUPT;
        }
    }
    return STATUS_OK;
}

uint64_t client_sessions_rows(const struct client_sessions *d)
{
    uint64_t count = d->count;
    for (size_t i = 0; i < d->count; i++) {
        count += d->gateways[i].count;
    }
    return count;
}

uint64_t client_sessions_memory(const struct client_sessions *d)
{
    uint64_t size = sizeof *d + d->capacity * sizeof d->gateways[0];
    for (size_t i = 0; i < d->count; i++) {
        const struct gateway *g = &d->gateways[i];
        size += g->capacity * sizeof g->ring[0] + g->reply_bytes;
    }
    return size;
}

static uint64_t hash_bytes(uint64_t hash, struct bytes bytes)
{
    uint64_t word = 0;
    for (size_t i = 0; i < bytes.size; i++) {
        word = word << 8 | bytes.data[i];
        if (i % 8 == 7 || i + 1 == bytes.size) {
            hash = prng_mix(hash ^ word);
            word = 0;
        }
    }
    return prng_mix(hash ^ bytes.size);
}

uint64_t client_sessions_hash(const struct client_sessions *d)
{
    uint64_t hash = d->count;
    for (size_t i = 0; i < d->count; i++) {
        const struct gateway *g = &d->gateways[i];
        hash = prng_mix(hash ^ g->node);
        hash = prng_mix(hash ^ g->start_number);
        hash = prng_mix(hash ^ g->watermark);
        for (uint64_t s = 1; s <= g->newest - g->watermark; s++) {
            const struct record *r = record_at(g, g->watermark + s);
            if (r->is_done) {
                hash = hash_bytes(prng_mix(hash ^ s), record_reply(r));
            }
        }
    }
    return hash;
}
