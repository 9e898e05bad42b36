/* The users of two sites are not told which takes writes, and judge what either answers. */
#include <inttypes.h>

#include "base/protocol/resp_reply.h"
#include "sim/clients/deltas/churn.h"
#include "sim/clients/switchover/sites.h"

#define ACCOUNTS 4u
#define THINK_US_MAX (700 * MS_US)
#define TTL_MS_MAX 4000u
#define DRIFT_US (20 * MS_US)
#define STRAY_PER_MILLE 150

struct attempt {
    struct tool *link;
    unsigned round;
    bool is_too_late; /* The other site had taken over before it was sent. */
};

static bool goes_on(const struct site_user *u)
{
    return !u->sites->is_quiet && !tool_must_end(u->links);
}

static struct attempt begin_attempt(struct site_user *u, uint64_t think_us_max)
{
    const struct sites *s = u->sites;
    struct prng *p = &u->links->prng;
    tool_sleep(u->links, prng_below(p, think_us_max));
    u->site ^= prng_chance(p, STRAY_PER_MILLE);
    if (s->round == 0) {
        u->site = 0; /* The other cluster is still open, and must stay empty. */
    }
    return (struct attempt){&u->links[u->site],
                            s->round,
                            s->has_arrived && u->site != s->round % SITES};
}

static void end_attempt(struct site_user *u, const struct attempt *a, bool has_written)
{
    struct sites *s = u->sites;
    if (!has_written) {
        u->site ^= 1;
    } else if (a->round == s->round && a->is_too_late) {
        world_fail(a->link->world, "both clusters take writes, says %s", a->link->name);
    } else if (a->round == s->round && u->site == s->round % SITES) {
        s->has_arrived = true;
    }
}

/* Returns how many numbers the replies have. */
static size_t take_numbers(struct bytes replies, int64_t *out_numbers, size_t most)
{
    size_t count = 0;
    for (struct resp_value v; count < most && resp_value_read(&replies, &v) == STATUS_OK;) {
        out_numbers[count] = v.integer;
        count += v.type == RESP_TYPE_INTEGER ||
                 (v.type == RESP_TYPE_BULK && bytes_to_i64(v.text, &out_numbers[count]));
    }
    return count;
}

/* ---- transfers ------------------------------------------------------------------------------- */

/* Each transfer sets a bit of its own, and looks at those of earlier ones. */
struct payer {
    struct site_user *user;
    unsigned sent;
    unsigned paid;    /* the last that was acknowledged, or 0 */
    unsigned refused; /* the last that got READONLY, or 0 */
    int64_t count;    /* of the bits at that acknowledgement */
};

enum {
    REPLY_PAID = ACCOUNTS,
    REPLY_REFUSED,
    REPLY_REPEATED,
    REPLY_COUNT,
    REPLIES
};

static void put_transfer(struct payer *p, struct buf *out)
{
    int key = (int)(p->user - p->user->sites->users);
    int64_t sum = 0;
    buf_append_text(out, "MULTI\n");
    for (unsigned i = 1; i <= ACCOUNTS; i++) {
        int64_t amount = i < ACCOUNTS ? (int64_t)prng_below(&p->user->links->prng, 100) : -sum;
        buf_printf(out, "INCRBY account:%u %" PRId64 "\n", i, amount);
        sum += amount;
    }
    buf_printf(out, "GETBIT paid:%d %u\nGETBIT paid:%d %u\n", key, p->paid, key, p->refused);
    buf_printf(out, "SETBIT paid:%d %u 1\nBITCOUNT paid:%d\nEXEC\n", key, ++p->sent, key);
}

static void judge_transfer(struct payer *p, const int64_t replies[REPLIES])
{
    struct world *world = p->user->links->world;
    int64_t sum = 0;
    for (unsigned i = 0; i < ACCOUNTS; i++) {
        sum += replies[i];
    }
    if (sum != 0) {
        world_fail(world, "a transfer is half there");
    } else if (replies[REPLY_PAID] != (p->paid > 0) || replies[REPLY_COUNT] <= p->count) {
        world_fail(world, "an acknowledged transfer is lost");
    } else if (replies[REPLY_REFUSED] != 0 || replies[REPLY_REPEATED] != 0) {
        world_fail(world, "a transfer has run although it was refused, or twice");
    }
    p->paid = p->sent;
    p->count = replies[REPLY_COUNT];
    p->user->sites->transfers++;
}

static bool transfer(struct payer *p)
{
    struct attempt a = begin_attempt(p->user, THINK_US_MAX);
    struct buf commands = buf_empty(BUF_UNBOUNDED);
    int64_t numbers[REPLIES];
    put_transfer(p, &commands);
    struct bytes replies = tool_ask(a.link, buf_bytes(&commands), REPLIES + 2);
    bool is_paid = take_numbers(replies, numbers, REPLIES) == REPLIES;
    if (is_paid) {
        judge_transfer(p, numbers);
    } else if (tool_has_code(replies, "READONLY")) {
        p->refused = p->sent;
    }
    end_attempt(p->user, &a, is_paid);
    buf_deinit(&commands);
    return is_paid;
}

void site_payer_run(void *ctx)
{
    struct payer p = {.user = ctx};
    while (goes_on(p.user)) {
        (void)transfer(&p);
    }
    while (!transfer(&p) && !tool_must_end(p.user->links)) {
    }
}

/* ---- the others ------------------------------------------------------------------------------ */

/* It never releases its lock, and asks under a new name each time. */
void site_locker_run(void *ctx)
{
    struct site_user *u = ctx;
    struct world *world = u->links->world;
    struct buf command = buf_empty(BUF_UNBOUNDED);
    uint64_t held_until_us = 0;
    int64_t highest = 0;
    for (unsigned owner = 0; goes_on(u); owner++) {
        struct attempt a = begin_attempt(u, THINK_US_MAX);
        uint64_t ttl_ms = prng_between(&a.link->prng, 100, TTL_MS_MAX);
        uint64_t sent_us = world->now_us;
        int64_t token = 0;
        buf_clear(&command, SIZE_MAX);
        buf_printf(&command, "LOCK.ACQUIRE door %u TTL %" PRIu64 "\n", owner, ttl_ms);
        struct bytes reply = tool_ask(a.link, buf_bytes(&command), 1);
        bool is_granted = take_numbers(reply, &token, 1) == 1;
        if (is_granted && token <= highest) {
            world_fail(world, "a token does not rise");
        } else if (is_granted && world->now_us + DRIFT_US < held_until_us) {
            world_fail(world, "a lock is granted while its last holder trusts its lease");
        } else if (is_granted) {
            highest = token;
            held_until_us = sent_us + ttl_ms * MS_US;
            u->sites->grants++;
        }
        if (is_granted || tool_has_code(reply, "READONLY")) {
            end_attempt(u, &a, is_granted);
        }
    }
    buf_deinit(&command);
}

void site_churner_run(void *ctx)
{
    struct site_user *u = ctx;
    while (goes_on(u)) {
        struct attempt a = begin_attempt(u, 3 * THINK_US_MAX);
        if (!a.is_too_late) {
            (void)churn(a.link);
        }
        u->site = (u->sites->round + !u->sites->has_arrived) % SITES;
    }
}
