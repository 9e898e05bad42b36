/*
 * When a transaction stays prepared for too long, the group's leader asks all participants for
 * their votes and sends the outcome that follows from them (TXN-13). Any number of nodes may
 * recover the same transaction at once.
 */
#include "base/assert.h"
#include "base/endian.h"
#include "gateway/txn/internal.h"

#define GUESSED_KEYS_LOGGED 64u
#define GUESSED_KEY_BYTES 128u

struct search {
    struct txn_manager *m;
    uint32_t group;
    uint64_t now_us;
    uint32_t count;
    struct list found; /* struct txn_attempt: recoveries to start */
};

bool txn_may_have_lost(const struct txn_manager *m)
{
    return m->options.may_have_lost != NULL && *m->options.may_have_lost;
}

static void begin(struct search *s, const struct txn_id *id, const struct txn_record *record)
{
    struct txn_attempt *attempt = txn_attempt_create(s->m, record->participant_count);
    attempt->is_recovery = true;
    attempt->id = *id;
    attempt->home = s->group;
    buf_append_bytes(&attempt->participants, record->participants);
    for (uint32_t i = 0; i < record->participant_count; i++) {
        attempt->parts[i].group = get_u16_le(record->participants.data + 2u * i);
    }
    list_append(&s->found, &attempt->link);
    omap_put(&s->m->recovering, txn_id_name(id), NULL);
    s->count++;
}

/*
 * A live coordinator finishes its own transaction if it can reach all groups, so it gets more time.
 * Its PREPARE may be in another group's lock queue, where a CHECK would record a no (TXN-6).
 * One that has a successor is committed, and holds up all sequenced transactions here (SEQ-7).
 */
static bool is_overdue(const struct search *s, const struct txn_id *id, uint64_t since_us)
{
    if (s->now_us < since_us + TXN_RECOVERY_MS * MS_US) {
        return false;
    }
    const struct env *env = s->m->env;
    uint64_t age_ms = (s->now_us - since_us) / MS_US;
    return age_ms >= env_patience_ms(env, TXN_RECOVERY_HEARD_MS, TXN_RECOVERY_HEARD_TRIPS) ||
           !router_is_alive(s->m->router, id->node, id->start_number) ||
           (age_ms >= env_patience_ms(env, TXN_RECOVERY_MS, TXN_RECOVERY_TRIPS) &&
            shard_txn_is_awaited(s->m->options.groups[s->group].shard, id));
}

/* The coordinator may have learned of a split before this node. Participants are sorted. */
static bool knows_participants(const struct txn_manager *m, const struct txn_record *record)
{
    struct bytes all = record->participants;
    return get_u16_le(all.data + all.size - sizeof(uint16_t)) <= txn_group_count(m);
}

static void on_prepared(void *ctx,
                        const struct txn_id *id,
                        const struct txn_record *record,
                        uint64_t since_us)
{
    struct search *s = ctx;
    const struct txn_manager *m = s->m;
    bool is_own = id->node == m->options.node && id->start_number == m->options.start_number;
    bool has_room = m->recovering.count < TXN_RECOVERIES_MAX && s->count < TXN_RECOVERIES_AT_ONCE;
    if (!knows_participants(m, record)) {
        return;
    }
    if (txn_may_have_lost(m) && id->sequence <= txn_watermark(m, s->group)) {
        is_own = false; /* The attempt is over, and the group has lost its outcome. */
    }
    /* This process is already driving its own attempts to their outcome. */
    if (!is_own && has_room && is_overdue(s, id, since_us) &&
        !omap_has(&m->recovering, txn_id_name(id))) {
        reached("txn: recovery of a transaction");
        begin(s, id, record);
    }
}

static void look_through(struct txn_due *due)
{
    struct txn_manager *m = container_of(due, struct txn_manager, recovery_due);
    struct search s = {.m = m, .now_us = env_now_us(m->env)};
    list_init(&s.found);
    for (s.group = 1; s.group <= txn_group_count(m); s.group++) {
        struct shard *shard = m->options.groups[s.group].shard;
        if (shard != NULL) {
            shard_each_prepared(shard, on_prepared, &s);
        }
    }
    list_drain(link, &s.found) {
        list_append(&m->recoveries, link);
        txn_attempt_ask(container_of(link, struct txn_attempt, link));
    }
    txn_due_set(m, due, look_through, TXN_RECOVERY_TICK_MS);
}

static void log_keys(void *ctx,
                     const struct txn_id *id,
                     const struct txn_record *record,
                     uint64_t since_us)
{
    const struct txn_attempt *attempt = ctx;
    struct bytes locks = txn_id_equal(id, &attempt->id) ? record->locks : (struct bytes){0};
    struct txn_lock lock;
    (void)since_us;
    for (unsigned count = 0; count < GUESSED_KEYS_LOGGED && txn_lock_next(&locks, &lock); count++) {
        char key[GUESSED_KEY_BYTES] = "";
        for (size_t i = 0; i < MIN(lock.key.size, sizeof key - 1); i++) {
            key[i] =
                (char)(lock.key.data[i] > ' ' && lock.key.data[i] <= '~' ? lock.key.data[i] : '?');
        }
        reached("recovery: an outcome is guessed");
        env_log(attempt->m->env,
                ENV_LEVEL_WARNING,
                "transaction_guessed group=%u db=%u key=%s",
                (unsigned)attempt->home,
                (unsigned)lock.database,
                key);
    }
}

void txn_log_guess(struct txn_attempt *attempt)
{
    struct shard *shard = attempt->m->options.groups[attempt->home].shard;
    if (shard != NULL) {
        shard_each_prepared(shard, log_keys, attempt);
    }
}

void txn_recover_init(struct txn_manager *m)
{
    txn_due_set(m, &m->recovery_due, look_through, TXN_RECOVERY_TICK_MS);
}
