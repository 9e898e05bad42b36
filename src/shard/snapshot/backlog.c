#include "shard/snapshot/backlog.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"

/* A block weighs between this fraction of memory_bytes and all of it, plus one entry. */
#define BLOCK_PART 4u
/* Blocks are read until they take the window and this many times memory_bytes. */
#define READ_AHEAD_TIMES 2u
#define APPEND_ENTRIES_MAX 256u
/*
 * A silence lasts this long, and each further one in a row half of that longer. Doubling would
 * leave a receiver idle for as long as it had no room.
 */
#define SILENCE_US ((uint64_t)200000)
/* A receiver that answers none of so many checks counts as having rejected them. */
#define CHECKS_MAX 8u

/* A block has the term, kind and payload of each entry from prev_index + 1 to last_index. */
struct backlog_block {
    struct list link;
    struct spool_block *file;
    uint64_t prev_index;
    uint64_t prev_term;
    uint64_t last_index;
    uint64_t weight; /* of the entries that are not acknowledged */
};

static struct backlog_block *block_of(const struct list *link)
{
    return container_of(link, struct backlog_block, link);
}

static uint64_t weight_of(struct engine_entry entry)
{
    return BACKLOG_ENTRY_BYTES + entry.payload.size;
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void snapshot_backlog_init(struct snapshot_backlog *b,
                           const struct snapshot_backlog_options *options)
{
    *b = (struct snapshot_backlog){.options = *options, .window = 1};
    list_init(&b->blocks);
}

void snapshot_backlog_start(struct snapshot_backlog *b, const struct replica_base *base)
{
    b->match = b->sent = b->pinned = b->applied = base->index;
    b->pinned_term = base->term;
}

void snapshot_backlog_drop(struct snapshot_backlog *b)
{
    list_each(item, &b->blocks) {
        spool_drop(block_of(item)->file);
    }
    snapshot_backlog_deinit(b);
}

void snapshot_backlog_deinit(struct snapshot_backlog *b)
{
    list_drain(item, &b->blocks) {
        mem_free(block_of(item));
    }
}

/* ---- entries come and go --------------------------------------------------------------------- */

/* Returns the entry after `pinned`, and lets the replica drop the one before. */
static struct engine_entry unpin_next(struct snapshot_backlog *b)
{
    ensure(b->pinned < b->applied);
    struct engine_entry entry = replica_applied_entry(b->options.replica, ++b->pinned);
    b->pinned_term = entry.term;
    b->pinned_bytes -= weight_of(entry);
    return entry;
}

static void acknowledge(struct snapshot_backlog *b, uint64_t match)
{
    while (snapshot_backlog_has_blocks(b) && block_of(b->blocks.next)->last_index <= match) {
        struct backlog_block *block = block_of(list_take_first(&b->blocks));
        b->match = block->last_index;
        b->taken_bytes += block->weight;
        spool_drop(block->file);
        mem_free(block);
    }
    if (snapshot_backlog_has_blocks(b)) {
        /* The sizes of the entries may be on the disk, so each counts as the mean of its block. */
        struct backlog_block *block = block_of(b->blocks.next);
        uint64_t share = block->weight * (match - b->match) / (block->last_index - b->match);
        block->weight -= share;
        b->taken_bytes += share;
    }
    while (b->pinned < match) {
        b->taken_bytes += weight_of(unpin_next(b));
    }
    b->match = match;
    b->sent = MAX(b->sent, match);
}

bool snapshot_backlog_update(struct snapshot_backlog *b, uint64_t now_us)
{
    const struct replica *r = b->options.replica;
    if (replica_first_payload(r) > b->pinned + 1) {
        return false;
    }
    while (b->applied < replica_applied(r)) {
        uint64_t weight = weight_of(replica_applied_entry(r, ++b->applied));
        b->pinned_bytes += weight;
        b->added_bytes += weight;
    }
    uint64_t match = replica_match(r, b->options.receiver);
    match = MIN(match, b->applied);
    if (match > b->match) {
        b->window += match - b->match;
        b->silences = 0;
        b->checks = 0;
        b->resend_us = now_us + SILENCE_US;
        b->delay_us_max = 0;
        acknowledge(b, match);
    }
    ensure(snapshot_backlog_has_blocks(b) == (b->match < b->pinned));
    return !snapshot_backlog_has_blocks(b) ||
           block_of(b->blocks.next)->file->state != SPOOL_DAMAGED;
}

/* Returns the weight of the next block, or 0 if none is due. */
static uint64_t block_weight(const struct snapshot_backlog *b)
{
    uint64_t most = b->options.memory_bytes;
    uint64_t room = spool_room(b->options.spool);
    if (b->added_bytes - b->taken_bytes <= most || b->pinned_bytes < most / BLOCK_PART ||
        room < most / BLOCK_PART) {
        return 0;
    }
    uint64_t weight = 0;
    for (uint64_t index = b->pinned + 1; index <= b->applied && weight < most; index++) {
        uint64_t more = weight_of(replica_applied_entry(b->options.replica, index));
        if (weight + more > room) {
            break;
        }
        weight += more;
    }
    return weight;
}

bool snapshot_backlog_spill(struct snapshot_backlog *b)
{
    if (snapshot_backlog_has_blocks(b)) {
        enum spool_state newest = block_of(b->blocks.prev)->file->state;
        if (newest == SPOOL_WRITING || newest == SPOOL_REFUSED) {
            return newest == SPOOL_WRITING;
        }
    }
    uint64_t weight = block_weight(b);
    if (weight == 0) {
        return false;
    }
    reached("snapshots: entries go to the spool");
    struct backlog_block *block = mem_alloc_zero(sizeof *block);
    block->prev_index = b->pinned;
    block->prev_term = b->pinned_term;
    struct buf bytes;
    buf_init(&bytes, weight);
    struct bytes payload = {0};
    while (block->weight < weight) {
        buf_append_bytes(&bytes, payload);
        struct engine_entry entry = unpin_next(b);
        buf_append_u64(&bytes, entry.term);
        buf_append_u32(&bytes, entry.kind);
        buf_append_u32(&bytes, (uint32_t)entry.payload.size);
        payload = entry.payload;
        block->weight += weight_of(entry);
    }
    block->last_index = b->pinned;
    /* Only the last payload can be so large that copying it would stall the loop. */
    struct shared *memory = replica_entry_memory(b->options.replica, b->pinned);
    block->file = spool_write(b->options.spool, &bytes, payload, memory);
    list_append(&b->blocks, &block->link);
    return true;
}

/* ---- sending --------------------------------------------------------------------------------- */

static bool is_in_memory(const struct backlog_block *block)
{
    return block->file->state == SPOOL_LOADED || block->file->state == SPOOL_REFUSED;
}

/* Returns the block with the entry after `sent`, if it is in memory. */
static const struct backlog_block *read_ahead(struct snapshot_backlog *b)
{
    const struct backlog_block *next = NULL;
    uint64_t bytes = 0;
    list_each(item, &b->blocks) {
        const struct backlog_block *block = block_of(item);
        if (block->file->state == SPOOL_STORED) {
            spool_read(block->file);
        }
        if (!is_in_memory(block)) {
            break;
        }
        if (block->prev_index <= b->sent && b->sent < block->last_index) {
            next = block;
        }
        bytes += block->file->size;
        if (bytes >= b->window_bytes + READ_AHEAD_TIMES * b->options.memory_bytes) {
            break;
        }
    }
    return next;
}

static struct engine_entry decode_entry(struct decoder *d)
{
    struct engine_entry entry = {.term = decode_u64(d)};
    entry.kind = (enum engine_entry_kind)decode_u32(d);
    entry.payload = decode_sized(d);
    return entry;
}

static uint64_t send_append(struct snapshot_backlog *b, const struct backlog_block *block)
{
    const struct snapshot_backlog_options *o = &b->options;
    struct decoder d = decoder_of(buf_bytes(&block->file->bytes));
    uint64_t prev_term = block->prev_term;
    for (uint64_t index = block->prev_index; index < b->sent; index++) {
        prev_term = decode_entry(&d).term;
    }
    struct engine_entry entries[APPEND_ENTRIES_MAX];
    uint32_t count = 0;
    uint64_t weight = 0;
    do {
        entries[count] = decode_entry(&d);
        weight += weight_of(entries[count++]);
    } while (d.rest.size > 0 && count < APPEND_ENTRIES_MAX && weight < o->append_bytes);
    reached("snapshots: entries are sent from the spool");
    replica_send_committed(o->replica, o->receiver, b->sent, prev_term, entries, count);
    b->sent += count;
    b->sent_term = entries[count - 1].term;
    return weight;
}

/*
 * The log may begin right behind the transfer's base, as it does after an install. Raft forgets the
 * base's term at the next compaction then, and cannot send the entry that follows it.
 */
static bool is_next_out_of_reach(const struct snapshot_backlog *b)
{
    const struct snapshot_backlog_options *o = &b->options;
    return b->sent == b->pinned && b->pinned < b->applied &&
           replica_match(o->replica, o->receiver) == b->pinned &&
           replica_first_payload(o->replica) > b->pinned;
}

static uint64_t send_next(struct snapshot_backlog *b)
{
    const struct snapshot_backlog_options *o = &b->options;
    struct engine_entry entry = replica_applied_entry(o->replica, ++b->sent);
    b->sent_term = entry.term;
    replica_send_committed(o->replica, o->receiver, b->pinned, b->pinned_term, &entry, 1);
    return weight_of(entry);
}

/* Each entry counts as the mean of its block. */
static uint64_t unacknowledged_weight(const struct snapshot_backlog *b)
{
    uint64_t weight = 0;
    list_each(item, &b->blocks) {
        const struct backlog_block *block = block_of(item);
        uint64_t from = MAX(block->prev_index, b->match);
        if (b->sent <= from) {
            break;
        }
        weight +=
            block->weight * (MIN(b->sent, block->last_index) - from) / (block->last_index - from);
    }
    return weight;
}

static void await_answer(struct snapshot_backlog *b, uint64_t now_us)
{
    b->resend_us = now_us + SILENCE_US + (b->silences + b->checks) * SILENCE_US / 2;
    b->delay_us_max = b->delay_us;
}

/* A slow link or disk is silent too, and must not get its entries twice. */
static void check_arrival(struct snapshot_backlog *b, uint64_t now_us)
{
    const struct snapshot_backlog_options *o = &b->options;
    b->delay_us_max = MAX(b->delay_us_max, b->delay_us);
    if (b->checks > CHECKS_MAX ||
        (b->checks > 0 && replica_lacks_committed(o->replica, o->receiver))) {
        if (b->silences++ == 0) {
            b->window = (b->sent - b->match) / 2 + 1;
        }
        b->sent = b->match;
        b->checks = 0;
    } else if (now_us >= b->resend_us + b->delay_us_max) {
        replica_send_committed(o->replica, o->receiver, b->sent, b->sent_term, NULL, 0);
        /* A slow disk must acknowledge in small steps, or the throttle takes it for stalled. */
        b->window = MIN(b->window, b->sent - b->match) / 2 + 1;
        b->checks++;
        await_answer(b, now_us);
    }
}

uint64_t snapshot_backlog_send(struct snapshot_backlog *b, uint64_t now_us)
{
    if (b->sent > b->match) {
        check_arrival(b, now_us);
    }
    const struct backlog_block *block = read_ahead(b);
    uint64_t window = b->silences > 0 ? 1 : b->window;
    if ((block == NULL && !is_next_out_of_reach(b)) || b->checks > 0 ||
        b->sent - b->match >= window || unacknowledged_weight(b) >= b->window_bytes) {
        return 0;
    }
    if (b->sent == b->match) {
        await_answer(b, now_us);
    }
    return block != NULL ? send_append(b, block) : send_next(b);
}

bool snapshot_backlog_find(const struct snapshot_backlog *b,
                           uint64_t index,
                           struct engine_entry *out_entry)
{
    list_each(item, &b->blocks) {
        const struct backlog_block *block = block_of(item);
        if (!is_in_memory(block) || index <= block->prev_index) {
            return false;
        }
        if (index <= block->last_index) {
            struct decoder d = decoder_of(buf_bytes(&block->file->bytes));
            for (uint64_t at = block->prev_index; at < index; at++) {
                *out_entry = decode_entry(&d);
            }
            return true;
        }
    }
    return false;
}
