#include "model/format/partial_cut.h"

struct lost_groups lost_groups_of(struct bytes text)
{
    struct lost_groups lost = {0};
    for (size_t from = 0, to = 0; text.size > 0 && to <= text.size; to++) {
        int64_t group = 0;
        if (to < text.size && text.data[to] != ',') {
            continue;
        }
        if (!bytes_to_i64(bytes_of(text.data + from, to - from), &group) || group < 0 ||
            group > LIMIT_GROUPS || lost_groups_has(&lost, (uint32_t)group)) {
            return (struct lost_groups){0};
        }
        lost.bits[group / 8] |= (uint8_t)(1u << group % 8);
        lost.count++;
        from = to + 1;
    }
    return lost;
}

bool lost_groups_strand(const struct lost_groups *lost, const struct txn_record *vote)
{
    for (size_t i = 0; vote->participant_count > 1 && i < vote->participant_count; i++) {
        if (lost_groups_has(lost,
                            get_u16_le(vote->participants.data + i * TXN_PARTICIPANT_BYTES))) {
            return true;
        }
    }
    return false;
}

bool doubts_add(struct doubts *doubts, const struct txn_lock *lock)
{
    struct buf encoded = buf_empty(BUF_UNBOUNDED);
    txn_lock_append(&encoded, lock);
    bool fits = encoded.size <= DOUBTS_BYTES_MAX - doubts->size;
    if (fits) {
        bytes_copy(doubts->locks + doubts->size, buf_bytes(&encoded));
        doubts->size += (uint32_t)encoded.size;
    }
    doubts->count++;
    buf_deinit(&encoded);
    return fits;
}

void doubts_append(struct buf *out, const struct doubts *doubts)
{
    buf_append_u64(out, doubts->count);
    buf_append_sized(out, doubts_listed(doubts));
}

void doubts_decode(struct decoder *d, struct doubts *doubts)
{
    uint64_t count = doubts->count + decode_u64(d);
    struct bytes locks = decode_sized(d);
    decoder_require(d, locks.size <= DOUBTS_BYTES_MAX);
    while (locks.size > 0 && !d->has_failed) {
        struct txn_lock lock = {0};
        decoder_require(d, txn_lock_take(&locks, &lock) == STATUS_OK);
        if (!d->has_failed) {
            (void)doubts_add(doubts, &lock);
        }
    }
    decoder_require(d, doubts->count <= count);
    doubts->count = count;
}
