#include "cluster/identity/bootstrap.h"

#include <assert.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#define XXH_INLINE_ALL
#include <xxhash.h>

#include "base/assert.h"
#include "base/codec.h"
#include "replication/peer/message_kind.h"

/* The members follow this much of a bootstrap message; see docs/internals/protocol.md. */
#define HEAD_BYTES (8u + 2u * IDENTITY_ID_BYTES)
#define MEMBERS_BYTES(count) ((size_t)(count)*IDENTITY_ID_BYTES)

struct message {
    bool is_formed;
    uint32_t count;
    uint32_t groups;
    const uint8_t *list_digest;
    const uint8_t *cluster;
    const uint8_t *members; /* count ids */
};

/* ---- ids ------------------------------------------------------------------------------------- */

static bool is_same_id(const uint8_t a[IDENTITY_ID_BYTES], const uint8_t b[IDENTITY_ID_BYTES])
{
    return memcmp(a, b, IDENTITY_ID_BYTES) == 0;
}

/* Computes 128 bits of XXH3, big-endian. The result is never all zeros, which means "no id". */
static void digest(struct bytes bytes, uint8_t out_id[IDENTITY_ID_BYTES])
{
    XXH128_canonical_t canonical;
    XXH128_canonicalFromHash(&canonical, XXH3_128bits(bytes.data, bytes.size));
    static_assert(sizeof(canonical.digest) == IDENTITY_ID_BYTES, "an id is a digest");
    memcpy(out_id, canonical.digest, IDENTITY_ID_BYTES);
    if (!identity_id_is_set(out_id)) {
        out_id[IDENTITY_ID_BYTES - 1] = 1;
    }
}

/* Hashes the node ids, the address list and the group count, so all members get the same id. */
static void cluster_id(const struct bootstrap *f, uint8_t out_id[IDENTITY_ID_BYTES])
{
    struct buf all;
    buf_init(&all, MEMBERS_BYTES(f->count) + IDENTITY_LIST_BYTES_MAX + sizeof(uint32_t));
    buf_append(&all, f->identity->members, MEMBERS_BYTES(f->count));
    buf_append_text(&all, f->identity->initial_members);
    buf_append_u32(&all, f->identity->groups);
    digest(buf_bytes(&all), out_id);
    buf_deinit(&all);
}

static uint8_t *member_of(struct bootstrap *f, uint32_t number)
{
    ensure(number >= 1);
    ensure(number <= f->count);
    return f->identity->members[number - 1];
}

/* members is a packed array of node ids. */
static const uint8_t *id_at(const uint8_t *members, uint32_t number)
{
    return members + MEMBERS_BYTES(number - 1);
}

static bool are_all_set(const uint8_t *members, uint32_t count)
{
    for (uint32_t number = 1; number <= count; number++) {
        if (!identity_id_is_set(id_at(members, number))) {
            return false;
        }
    }
    return true;
}

static bool is_complete(const struct bootstrap *f)
{
    return are_all_set(f->identity->members[0], f->count);
}

/* ---- messages -------------------------------------------------------------------------------- */

/* A message holds only durable state, because only keep() changes the identity. */
static void send_to(struct bootstrap *f, uint32_t number)
{
    uint8_t message[HEAD_BYTES + sizeof f->identity->members];
    struct encoder e = encoder_of(message, sizeof message);
    encode_u8(&e, MESSAGE_BOOTSTRAP);
    encode_u8(&e, f->identity->is_formed);
    encode_u16(&e, (uint16_t)f->count);
    encode_u32(&e, f->identity->groups);
    encode_bytes(&e, bytes_of(f->list_digest, IDENTITY_ID_BYTES));
    encode_bytes(&e, bytes_of(f->identity->cluster, IDENTITY_ID_BYTES));
    encode_bytes(&e, bytes_of(f->identity->members, MEMBERS_BYTES(f->count)));
    f->callbacks->send(f->owner, number, bytes_of(message, sizeof message - e.room));
}

static void send_to_all(struct bootstrap *f)
{
    for (uint32_t number = 1; number <= f->count; number++) {
        if (number != f->identity->number) {
            send_to(f, number);
        }
    }
}

static bool decode(struct bytes bytes, uint32_t sender, struct message *out)
{
    struct decoder d = decoder_of(bytes);
    decoder_require(&d, decode_u8(&d) == MESSAGE_BOOTSTRAP);
    out->is_formed = decode_bool(&d);
    out->count = decode_u16(&d);
    out->groups = decode_u32(&d);
    out->list_digest = decode_bytes(&d, IDENTITY_ID_BYTES).data;
    out->cluster = decode_bytes(&d, IDENTITY_ID_BYTES).data;
    out->members = decode_bytes(&d, MEMBERS_BYTES(out->count)).data;
    if (!decoder_is_done(&d) || out->count > IDENTITY_INITIAL_MEMBERS_MAX ||
        identity_id_is_set(out->cluster) != out->is_formed ||
        (out->is_formed && !are_all_set(out->members, out->count))) {
        return false;
    }
    /* The sender must name its own id, unless its list is too short to have its number. */
    return sender > out->count || identity_id_is_set(id_at(out->members, sender));
}

/* ---- outcomes -------------------------------------------------------------------------------- */

/* Formats f->reason, which is always NUL-terminated. */
__attribute__((format(printf, 2, 3))) static void say(struct bootstrap *f, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(f->reason, sizeof(f->reason), format, args);
    va_end(args);
}

static void stop(struct bootstrap *f)
{
    ensure(f->state == BOOTSTRAP_STATE_RECORDING);
    f->state = BOOTSTRAP_STATE_STOPPED;
    f->callbacks->refused(f->owner, f->reason);
}

static void warn(struct bootstrap *f, uint32_t number)
{
    if (!f->is_warned[number - 1]) {
        f->is_warned[number - 1] = true;
        f->callbacks->warning(f->owner, f->reason);
    }
}

/* Only this function changes the identity. Returns false on a full disk or if the node halts. */
static bool keep(struct bootstrap *f, const struct identity *next)
{
    ensure(f->state == BOOTSTRAP_STATE_RECORDING);
    ensure(!f->identity->is_formed);
    enum status s = f->callbacks->store(f->owner, next);
    if (s == STATUS_NO_SPACE) {
        reached("bootstrap: no space to write down what was heard");
        return false;
    }
    if (s != STATUS_OK) {
        f->state = BOOTSTRAP_STATE_STOPPED;
        say(f, "DIR/node could not be written");
        return false;
    }
    *f->identity = *next;
    return true;
}

static void form(struct bootstrap *f)
{
    ensure(is_complete(f));
    struct identity next = *f->identity;
    next.is_formed = true;
    cluster_id(f, next.cluster);
    if (!keep(f, &next)) {
        return;
    }
    f->state = BOOTSTRAP_STATE_FORMED;
    send_to_all(f);
    f->callbacks->formed(f->owner);
}

/* ---- receiving ------------------------------------------------------------------------------- */

/* Checks rule 5 of bootstrap.h. Sets f->reason if it returns false. */
static bool is_same_list(struct bootstrap *f, uint32_t number, const struct message *m)
{
    if (m->groups != f->identity->groups) {
        say(f,
            "founder %" PRIu32 " has --groups %" PRIu32 ", this one %" PRIu32
            "; all founders need the same",
            number,
            m->groups,
            f->identity->groups);
        return false;
    }
    if (m->count != f->count || !is_same_id(m->list_digest, f->list_digest)) {
        say(f,
            "founder %" PRIu32 " has another --cluster list than this one; all founders need the "
            "same text",
            number);
        return false;
    }
    return true;
}

/* Handles a message from a formed member (rule 3). */
static void receive_formed(struct bootstrap *f, uint32_t number, const struct message *m)
{
    const struct identity *own = f->identity;
    uint8_t id[IDENTITY_ID_BYTES];
    if (!is_same_list(f, number, m)) {
        stop(f);
        return;
    }
    if (!is_same_id(id_at(m->members, own->number), own->node)) {
        say(f,
            "founder %" PRIu32 " says that the cluster is formed, and this directory is not part "
            "of it: " REFUSAL_ADVICE,
            number);
        stop(f);
        return;
    }
    cluster_id(f, id);
    if (memcmp(m->members, own->members, MEMBERS_BYTES(f->count)) != 0 ||
        !is_same_id(m->cluster, id)) {
        say(f,
            "founder %" PRIu32 " formed the cluster with what this directory no longer knows: it "
            "was restored from an older copy; " REFUSAL_ADVICE,
            number);
        stop(f);
        return;
    }
    form(f);
}

/* Records a member's id (rule 1). Returns false if the message must be ignored. */
static bool record(struct bootstrap *f, uint32_t number, const uint8_t id[IDENTITY_ID_BYTES])
{
    for (uint32_t other = 1; other <= f->count; other++) {
        if (other != number && is_same_id(id, member_of(f, other))) {
            say(f,
                "founders %" PRIu32 " and %" PRIu32 " have the same identity: one directory is a "
                "copy of the other; empty it",
                other,
                number);
            warn(f, number);
            return false;
        }
    }
    struct identity next = *f->identity;
    memcpy(next.members[number - 1], id, IDENTITY_ID_BYTES);
    if (!keep(f, &next)) {
        return false;
    }
    send_to_all(f);
    return true;
}

static bool is_contradiction(struct bootstrap *f, const struct message *m, uint32_t number)
{
    const uint8_t *theirs = id_at(m->members, number);
    const uint8_t *ours = member_of(f, number);
    return identity_id_is_set(theirs) && identity_id_is_set(ours) && !is_same_id(theirs, ours);
}

/*
 * Returns a node number for which we and the sender recorded different ids, preferring our own, or
 * 0 if there is none. Two such members can never agree.
 */
static uint32_t find_contradiction(struct bootstrap *f, const struct message *m)
{
    if (is_contradiction(f, m, f->identity->number)) {
        return f->identity->number;
    }
    for (uint32_t number = 1; number <= f->count; number++) {
        if (is_contradiction(f, m, number)) {
            return number;
        }
    }
    return 0;
}

#define START_OVER                                                                                 \
    "was emptied; before the cluster is formed empty those of all founders, "                      \
    "else " REFUSAL_ADVICE

/* Handles a message from a member that is not formed (rules 1 and 2). */
static void receive_new(struct bootstrap *f, uint32_t number, const struct message *m)
{
    if (!is_same_list(f, number, m)) {
        warn(f, number);
        return;
    }
    const uint8_t *id = id_at(m->members, number);
    if (!identity_id_is_set(member_of(f, number)) && !record(f, number, id)) {
        return;
    }
    if (!is_same_id(id, member_of(f, number))) {
        reached("bootstrap: late word of an emptied founder");
        return;
    }
    uint32_t contradiction = find_contradiction(f, m);
    if (contradiction != 0) {
        say(f,
            "founder %" PRIu32 " has heard founder %" PRIu32 " with another identity: its "
            "directory " START_OVER,
            number,
            contradiction);
        if (contradiction == f->identity->number) {
            stop(f);
        } else {
            warn(f, number);
        }
        return;
    }
    if (!is_complete(f) || !are_all_set(m->members, f->count)) {
        return;
    }
    f->has_said[number - 1] = true;
    for (uint32_t i = 0; i < f->count; i++) {
        if (!f->has_said[i]) {
            return;
        }
    }
    form(f);
}

/* Handles a message once this node is formed (rule 4). */
static void answer(struct bootstrap *f, uint32_t number, const struct message *m)
{
    if (!is_same_list(f, number, m)) {
        warn(f, number);
    }
    if (!m->is_formed) {
        send_to(f, number);
    }
}

void bootstrap_received(struct bootstrap *f, uint32_t number, struct bytes bytes)
{
    struct message m;
    if (f->state == BOOTSTRAP_STATE_STOPPED || number == 0 || number > f->count ||
        number == f->identity->number) {
        return;
    }
    if (!decode(bytes, number, &m)) {
        say(f, "founder %" PRIu32 " sent a founding message that is not one", number);
        warn(f, number);
    } else if (f->state == BOOTSTRAP_STATE_FORMED) {
        answer(f, number, &m);
    } else if (m.is_formed) {
        receive_formed(f, number, &m);
    } else {
        receive_new(f, number, &m);
    }
}

/* ---- admitting peers ------------------------------------------------------------------------- */

/* A formed node admits only the members on its list (rule 6). */
static bool judge_formed(struct bootstrap *f, const struct peer_hello *hello)
{
    bool is_member = is_same_id(hello->node_id, member_of(f, hello->number));
    if (!identity_id_is_set(hello->cluster_id)) {
        /* A member that crashed before forming is admitted: it can form only this cluster. */
        if (!is_member) {
            say(f, "%s", refusal_text(REFUSAL_FINAL));
        }
        return is_member;
    }
    if (!is_same_id(hello->cluster_id, f->identity->cluster)) {
        say(f, "%s", refusal_text(REFUSAL_OTHER_CLUSTER));
        return false;
    }
    if (!is_member) {
        say(f,
            "founder %" PRIu32 " of this cluster has another identity than this directory",
            hello->number);
    }
    return is_member;
}

bool bootstrap_judge(struct bootstrap *f, const struct peer_hello *hello, const char **out_reason)
{
    bool is_good = false;
    if (f->state == BOOTSTRAP_STATE_STOPPED) {
        *out_reason = "this founder is stopping";
        return false;
    }
    *out_reason = f->reason;
    if (hello->number == 0 || hello->number > f->count || hello->number == f->identity->number) {
        say(f,
            "number %" PRIu32 " is not another founder of %" PRIu32 "; all founders need the same "
            "--cluster list",
            hello->number,
            f->count);
    } else if (!identity_id_is_set(hello->node_id)) {
        say(f, "founder %" PRIu32 " has no identity", hello->number);
    } else if (f->state == BOOTSTRAP_STATE_FORMED) {
        is_good = judge_formed(f, hello);
    } else if (identity_id_is_set(member_of(f, hello->number)) &&
               !is_same_id(hello->node_id, member_of(f, hello->number))) {
        say(f,
            "founder %" PRIu32 " was heard with another identity before: its directory " START_OVER,
            hello->number);
    } else {
        is_good = true;
    }
    return is_good;
}

void bootstrap_refused(struct bootstrap *f,
                       uint32_t number,
                       enum refusal refusal,
                       const char *reason)
{
    if (f->state != BOOTSTRAP_STATE_RECORDING) {
        return;
    }
    say(f, "founder %" PRIu32 " refuses this node: %s", number, reason);
    if (refusal == REFUSAL_FINAL) {
        stop(f);
    } else {
        warn(f, number);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void bootstrap_init(struct bootstrap *f,
                    struct identity *identity,
                    const struct bootstrap_callbacks *callbacks,
                    void *owner)
{
    *f = (struct bootstrap){
        .identity = identity,
        .callbacks = callbacks,
        .owner = owner,
        .state = identity->is_formed ? BOOTSTRAP_STATE_FORMED : BOOTSTRAP_STATE_RECORDING,
        .count = identity_initial_member_count(identity),
    };
    ensure(f->count <= IDENTITY_INITIAL_MEMBERS_MAX);
    if (identity->has_joined) {
        f->state = BOOTSTRAP_STATE_FORMED;
        return;
    }
    ensure(is_same_id(member_of(f, identity->number), identity->node));
    if (identity->is_formed) {
        ensure(identity_id_is_set(identity->cluster));
    }
    digest(bytes_of_text(identity->initial_members), f->list_digest);
    f->has_said[identity->number - 1] = true;
}

bool bootstrap_is_formed(const struct bootstrap *f)
{
    return f->state == BOOTSTRAP_STATE_FORMED;
}

void bootstrap_connected(struct bootstrap *f, uint32_t number)
{
    if (f->state == BOOTSTRAP_STATE_RECORDING) {
        send_to(f, number);
    }
}

void bootstrap_tick(struct bootstrap *f)
{
    if (f->state == BOOTSTRAP_STATE_RECORDING) {
        send_to_all(f);
    }
}
