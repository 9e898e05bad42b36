#include "security/acl/throttle.h"

#include <arpa/inet.h>
#include <assert.h>

#include "base/assert.h"
#include "base/config/address.h"
#include "base/limits.h"
#include "base/mem.h"
#include "base/siphash.h"
#include "base/units.h"

/* A sender has one of so many places in the table. */
#define WAYS 8u
#define TRIES_KEPT 32u
#define RIGHT_KEPT 4u
#define IPV6_PREFIX_BYTES 8u
/* A /64 may be one machine or a whole network, so it gets the turns of so many addresses. */
#define SUBNET_SHARES 16u

static_assert(LIMIT_PASSWORD_SENDERS % WAYS == 0, "the table consists of whole sets");

struct tried {
    uint64_t tag; /* 0 if this is unused */
    uint64_t turn_us;
    bool is_wrong;
};

/* The two times are leaky buckets: each event moves one ahead of the present by an interval. */
struct sender {
    uint64_t id;
    uint64_t turns_until_us;
    uint64_t failures_until_us;
    uint64_t right[RIGHT_KEPT];     /* the tags of its logins, latest first */
    struct tried tries[TRIES_KEPT]; /* its other passwords, likewise */
};

struct throttle {
    uint64_t key[2];
    uint64_t interval_us;
    uint32_t waiting; /* attempts with a delay */
    struct sender *senders[LIMIT_PASSWORD_SENDERS];
};

struct throttle *throttle_create(uint32_t interval_ms, const struct digest *secret)
{
    ensure(interval_ms > 0);
    struct throttle *t = mem_alloc_zero(sizeof *t);
    struct digest key = password_digest(bytes_of(secret->bytes, DIGEST_BYTES));
    memcpy(t->key, key.bytes, sizeof t->key);
    t->interval_us = (uint64_t)interval_ms * MS_US;
    return t;
}

void throttle_destroy(struct throttle *t)
{
    for (size_t i = 0; t != NULL && i < LIMIT_PASSWORD_SENDERS; i++) {
        mem_free(t->senders[i]);
    }
    mem_free(t);
}

/* ---- senders --------------------------------------------------------------------------------- */

/* The result is never 0. */
static uint64_t hash(const struct throttle *t, const struct digest *digests, size_t count)
{
    uint64_t words[2 * DIGEST_BYTES / sizeof(uint64_t)];
    ensure(count <= 2);
    memcpy(words, digests, count * DIGEST_BYTES);
    return siphash(t->key, words, count * DIGEST_BYTES / sizeof words[0]) | (uint64_t)1 << 63;
}

static uint64_t id_of(const struct throttle *t, const struct guess *g, struct bytes address)
{
    struct digest parts[2] = {password_digest(address)};
    if (g->is_user_known) {
        parts[1] = password_digest(g->user);
    }
    parts[1].bytes[0] ^= g->is_sasl ? 1 : 0;
    return hash(t, parts, COUNT_OF(parts));
}

/* IPv4 counts the same on either kind of socket. */
static uint64_t sender_id(const struct throttle *t, const struct guess *g, uint64_t *out_subnet)
{
    char host[ADDRESS_BYTES] = "";
    struct in6_addr v6;
    struct in_addr v4;
    struct bytes text = bytes_copy(host, address_host(bytes_of_text(g->peer)));
    *out_subnet = 0;
    if (inet_pton(AF_INET6, host, &v6) != 1) {
        return id_of(t, g, inet_pton(AF_INET, host, &v4) == 1 ? bytes_of(&v4, sizeof v4) : text);
    }
    if (IN6_IS_ADDR_V4MAPPED(&v6)) {
        return id_of(t, g, bytes_of(v6.s6_addr + sizeof v6 - sizeof v4, sizeof v4));
    }
    *out_subnet = id_of(t, g, bytes_of(v6.s6_addr, IPV6_PREFIX_BYTES));
    return id_of(t, g, bytes_of(&v6, sizeof v6));
}

/* A crowd of newcomers must clear neither a guesser's record nor an application's. */
static uint64_t worth_of(const struct throttle *t, const struct sender *s, uint64_t now_us)
{
    uint64_t is_guessing = s->turns_until_us > now_us + t->interval_us;
    uint64_t has_logged_in = s->right[0] != 0;
    return is_guessing << 63 | has_logged_in << 62 | s->turns_until_us;
}

/* The next call may give the sender's memory to another. */
static struct sender *sender_of(struct throttle *t, uint64_t id, uint64_t now_us)
{
    struct sender **set = &t->senders[id % (LIMIT_PASSWORD_SENDERS / WAYS) * WAYS];
    struct sender *s = NULL;
    for (unsigned i = 0; i < WAYS; i++) {
        set[i] = set[i] != NULL ? set[i] : mem_alloc_zero(sizeof *s);
        if (set[i]->id == id || set[i]->id == 0) {
            s = set[i];
            break;
        }
        s = s == NULL || worth_of(t, set[i], now_us) < worth_of(t, s, now_us) ? set[i] : s;
    }
    if (s->id != id) {
        *s = (struct sender){.id = id};
    }
    s->turns_until_us = MAX(s->turns_until_us, now_us);
    s->failures_until_us = MAX(s->failures_until_us, now_us);
    return s;
}

/* These two return the password's place, or else the last one. */
static size_t find_right(const struct sender *s, uint64_t tag)
{
    size_t at = 0;
    while (at < RIGHT_KEPT - 1 && s->right[at] != tag) {
        at++;
    }
    return at;
}

static size_t find_try(const struct sender *s, uint64_t tag)
{
    size_t at = 0;
    while (at < TRIES_KEPT - 1 && s->tries[at].tag != tag) {
        at++;
    }
    return at;
}

static void keep_try(struct sender *s, struct tried tried)
{
    memmove(&s->tries[1], &s->tries[0], find_try(s, tried.tag) * sizeof tried);
    s->tries[0] = tried;
}

/* ---- attempts -------------------------------------------------------------------------------- */

static uint64_t wait_us_of(const struct throttle *t, uint64_t until_us, uint64_t now_us)
{
    uint64_t free_us = now_us + (LIMIT_GUESSES_AT_ONCE - 1) * t->interval_us;
    return until_us > free_us ? until_us - free_us : 0;
}

/* Returns the delay. A client that gives up waiting finds its turn kept when it comes again. */
static uint64_t schedule(struct attempt *a, uint64_t wait_us_max, uint64_t now_us)
{
    struct throttle *t = a->throttle;
    uint64_t subnet_us = a->subnet != 0 ? sender_of(t, a->subnet, now_us)->turns_until_us : 0;
    struct sender *s = sender_of(t, a->sender, now_us);
    if (s->right[find_right(s, a->tag)] == a->tag) {
        return 0;
    }
    struct tried tried = s->tries[find_try(s, a->tag)];
    bool is_new = tried.tag != a->tag;
    if (is_new) {
        tried = (struct tried){a->tag,
                               .turn_us = now_us +
                                          wait_us_of(t, MAX(s->turns_until_us, subnet_us), now_us)};
    }
    uint64_t wait_us = tried.turn_us > now_us ? tried.turn_us - now_us : 0;
    if (wait_us > wait_us_max) {
        a->is_refused = true;
        return wait_us_max;
    }
    s->turns_until_us += is_new ? t->interval_us : 0;
    keep_try(s, tried);
    /* A repetition teaches its sender nothing, so it need not be refused if it cannot wait. */
    wait_us = tried.is_wrong ? wait_us_of(t, s->failures_until_us, now_us) : wait_us;
    if (is_new && a->subnet != 0) {
        sender_of(t, a->subnet, now_us)->turns_until_us += t->interval_us / SUBNET_SHARES;
    }
    return MIN(wait_us, wait_us_max);
}

struct attempt *attempt_create(struct throttle *t, const struct guess *guess, uint64_t now_us)
{
    struct bytes user = bytes_of(guess->user.data, MIN(guess->user.size, LIMIT_USER_NAME_BYTES));
    struct attempt *a = mem_alloc_zero(sizeof *a + user.size);
    a->throttle = t;
    a->user = bytes_copy(a->text, user);
    a->sender = sender_id(t, guess, &a->subnet);
    a->tag = hash(t, &guess->password, 1);
    bool may_wait = guess->may_wait && t->waiting < LIMIT_GUESSES_WAITING;
    uint64_t delay_us = schedule(a, may_wait ? LIMIT_GUESS_WAIT_MS * MS_US : 0, now_us);
    a->delay_ms = (uint32_t)((delay_us + MS_US - 1) / MS_US);
    t->waiting += a->delay_ms > 0 ? 1 : 0;
    return a;
}

bool attempt_is_for(const struct attempt *a, const struct guess *guess)
{
    uint64_t subnet = 0;
    return a->tag == hash(a->throttle, &guess->password, 1) &&
           a->sender == sender_id(a->throttle, guess, &subnet);
}

void attempt_settle(const struct attempt *a, bool is_right, uint64_t now_us)
{
    ensure(!a->is_refused);
    uint64_t interval_us = a->throttle->interval_us;
    struct sender *s = sender_of(a->throttle, a->sender, now_us);
    size_t at = find_right(s, a->tag);
    if (!is_right) {
        s->right[at] = s->right[at] == a->tag ? 0 : s->right[at];
        s->failures_until_us =
            MIN(s->failures_until_us + interval_us, now_us + LIMIT_GUESSES_AT_ONCE * interval_us);
        keep_try(s, (struct tried){a->tag, .is_wrong = true});
        return;
    }
    memmove(&s->right[1], &s->right[0], at * sizeof a->tag);
    s->right[0] = a->tag;
    struct tried *tried = &s->tries[find_try(s, a->tag)];
    if (tried->tag == a->tag) {
        *tried = (struct tried){0};
        s->turns_until_us -= MIN(interval_us, s->turns_until_us - now_us);
        if (a->subnet != 0) {
            s = sender_of(a->throttle, a->subnet, now_us);
            s->turns_until_us -= MIN(interval_us / SUBNET_SHARES, s->turns_until_us - now_us);
        }
    }
}

void attempt_destroy(struct attempt *a)
{
    if (a != NULL) {
        a->throttle->waiting -= a->delay_ms > 0 ? 1 : 0;
        mem_free(a);
    }
}
