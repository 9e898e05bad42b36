#include "replication/peer/peer_queue.h"

#include "base/assert.h"
#include "base/mem.h"

struct message {
    struct list link;
    size_t size;
    size_t sent;
    struct shared *memory; /* owner of the body, or NULL if there is no body */
    struct bytes body;     /* sent after `data` */
    uint8_t data[];
};

static struct message *message_of(struct list *link)
{
    return container_of(link, struct message, link);
}

static void message_destroy(struct peer_queue *q, struct message *m)
{
    q->memory -= sizeof *m + m->size;
    shared_unref(m->memory);
    list_remove(&m->link);
    mem_free(m);
}

void peer_queue_init(struct peer_queue *q)
{
    *q = (struct peer_queue){0};
    for (unsigned class = 0; class < PEER_CLASS_COUNT; class ++) {
        list_init(&q->messages[class]);
    }
}

void peer_queue_clear(struct peer_queue *q)
{
    for (unsigned class = 0; class < PEER_CLASS_COUNT; class ++) {
        while (!list_is_empty(&q->messages[class])) {
            message_destroy(q, message_of(q->messages[class].next));
        }
        q->bytes[class] = 0;
    }
    ensure(q->memory == 0);
}

/*
 * Queues a message with space for data_size bytes before `body`. Returns NULL if the window is
 * full.
 */
static struct message *add(struct peer_queue *q,
                           enum peer_class class,
                           size_t data_size,
                           struct bytes body)
{
    ensure((unsigned)class < PEER_CLASS_COUNT);
    if (q->bytes[class] >= PEER_WINDOW_BYTES) {
        reached("peer: window full");
        return NULL;
    }
    ensure(body.size <= PEER_MESSAGE_BYTES_MAX);
    ensure(data_size <= PEER_MESSAGE_BYTES_MAX - body.size);
    size_t size = data_size + body.size;
    ensure(size > 0);
    struct message *m = mem_alloc(sizeof *m + data_size);
    *m = (struct message){.size = size, .body = body};
    list_append(&q->messages[class], &m->link);
    q->bytes[class] += size;
    q->memory += sizeof *m + size;
    return m;
}

bool peer_queue_add(struct peer_queue *q,
                    enum peer_class class,
                    const struct bytes *parts,
                    size_t part_count)
{
    size_t size = 0;
    for (size_t i = 0; i < part_count; i++) {
        ensure(parts[i].size <= PEER_MESSAGE_BYTES_MAX - size);
        size += parts[i].size;
    }
    struct message *m = add(q, class, size, bytes_of(NULL, 0));
    size_t at = 0;
    for (size_t i = 0; m != NULL && i < part_count; i++) {
        at += bytes_copy(m->data + at, parts[i]).size;
    }
    return m != NULL;
}

bool peer_queue_add_shared(struct peer_queue *q,
                           enum peer_class class,
                           struct bytes head,
                           struct bytes body,
                           struct shared *memory)
{
    ensure(shared_holds(memory, body));
    struct message *m = add(q, class, head.size, body);
    if (m != NULL) {
        memcpy(m->data, head.data, head.size);
        m->memory = shared_ref(memory);
    }
    return m != NULL;
}

/* Returns the unsent rest of `data`, or of `body` once `data` is sent. */
static struct bytes next_bytes(const struct message *m)
{
    size_t data_size = m->size - m->body.size;
    if (m->sent < data_size) {
        return bytes_of(m->data + m->sent, data_size - m->sent);
    }
    size_t at = m->sent - data_size;
    return bytes_of(m->body.data + at, m->body.size - at);
}

struct peer_chunk peer_queue_peek(const struct peer_queue *q,
                                  enum peer_class class,
                                  size_t size_max)
{
    ensure(size_max > 0 && !list_is_empty(&q->messages[class]));
    const struct message *m = message_of(q->messages[class].next);
    struct bytes next = next_bytes(m);
    ensure(next.size > 0);
    next.size = MIN(next.size, size_max);
    return (struct peer_chunk){
        .class = class,
        .bytes = next,
        .is_last = m->sent + next.size == m->size,
    };
}

void peer_queue_drop(struct peer_queue *q, const struct peer_chunk *chunk)
{
    ensure(!list_is_empty(&q->messages[chunk->class]));
    struct message *m = message_of(q->messages[chunk->class].next);
    ensure(chunk->bytes.data == next_bytes(m).data);
    m->sent += chunk->bytes.size;
    q->bytes[chunk->class] -= chunk->bytes.size;
    ensure(chunk->is_last == (m->sent == m->size));
    if (chunk->is_last) {
        message_destroy(q, m);
    }
}

uint64_t peer_queue_bytes(const struct peer_queue *q)
{
    uint64_t bytes = 0;
    for (unsigned i = 0; i < PEER_CLASS_COUNT; i++) {
        bytes += q->bytes[i];
    }
    return bytes;
}

bool peer_queue_is_empty(const struct peer_queue *q)
{
    return q->memory == 0;
}
