#include "sim/clients/search/droppers.h"

#include "base/level.h"
#include "sim/clients/connection.h"

#define KEYS 6u
#define REST_US_MAX (400 * MS_US)
#define HEAD_START_US_MAX (40 * MS_US)
#define POLL_US (10 * MS_US)

/* In commands, # stands for the number of the round, and ? for that of a key. */
static struct bytes ask(const struct droppers *d, struct tool *t, const char *pattern, unsigned key)
{
    struct buf commands = buf_empty(BUF_UNBOUNDED);
    size_t lines = 0;
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at == '#' || *at == '?') {
            buf_printf(&commands, "%u", *at == '#' ? d->round : key);
        } else {
            buf_append(&commands, at, 1);
        }
        lines += *at == '\n' ? 1 : 0;
    }
    struct bytes replies = tool_ask(t, buf_bytes(&commands), lines);
    buf_deinit(&commands);
    return replies;
}

static bool tell(struct droppers *d, const char *pattern, unsigned key)
{
    return tool_is_served(ask(d, &d->dropper, pattern, key));
}

static bool is_told(struct droppers *d, const char *pattern, unsigned key, const char *reply)
{
    return bytes_has_prefix(ask(d, &d->dropper, pattern, key), bytes_of_text(reply));
}

/* ---- rights ---------------------------------------------------------------------------------- */

/* Returns false if the login has failed, so that the command may have run for the default user. */
static bool try_forbidden(struct droppers *d)
{
    static const char *const attempts[] = {
        "AUTH outsider x\nFT.SEARCH doomed# *\n",
        "AUTH outsider x\nFT.SEARCH doomed# * LIMIT 0 0\n",
        "AUTH outsider x\nFT.INFO doomed#\n",
        "AUTH outsider x\nFT.DROPINDEX doomed#\n",
        "AUTH insider x\nFT.DROPINDEX doomed# DD\n",
    };
    struct tool *t = &d->dropper;
    struct bytes replies = ask(d, t, attempts[prng_below(&t->prng, COUNT_OF(attempts))], 0);
    bool is_logged_in = asker_take(&replies).type != RESP_TYPE_ERROR;
    struct resp_value v = asker_take(&replies);
    if (is_logged_in && resp_value_has_code(&v, "NOPERM")) {
        tally_add(&d->denied, t->world, 1);
    } else if (is_logged_in && (v.type != RESP_TYPE_ERROR ||
                                client_fate_of_error(d->workload, v.text, false) == FATE_BAD)) {
        world_fail(t->world, "a user without the right to doomed%u gets no NOPERM", d->round);
    }
    tool_hang_up(t);
    return is_logged_in;
}

static void try_allowed(struct droppers *d)
{
    struct tool *t = &d->dropper;
    struct bytes replies = ask(d, t, "AUTH insider x\nFT.SEARCH doomed# * LIMIT 0 0\n", 0);
    if (tool_has_code(replies, "NOPERM") ||
        (tool_is_served(replies) && !bytes_equal_text(replies, "+OK\r\n*1\r\n:6\r\n"))) {
        world_fail(t->world, "a user lacks keys of doomed%u that it may read", d->round);
    }
    tool_hang_up(t);
}

/* The outsider may write all keys, and read one document of each index. */
static bool try_users(struct droppers *d)
{
    d->are_users_made =
        d->are_users_made || tell(d,
                                  "ACL SETUSER insider reset on nopass +@all %R~doomed*\n"
                                  "ACL SETUSER outsider reset on nopass +@all ~doomed*:0 %W~*\n",
                                  0);
    if (!d->are_users_made) {
        return true;
    }
    try_allowed(d);
    return try_forbidden(d);
}

/* ---- the race -------------------------------------------------------------------------------- */

static void run_rival(void *ctx)
{
    struct droppers *d = ctx;
    struct tool *t = &d->rival;
    if (prng_chance(&t->prng, 400)) {
        d->is_replaced = tool_is_served(
            ask(d, t, "FT.DROPINDEX doomed#\nFT.CREATE doomed# PREFIX 1 kept#: SCHEMA g TAG\n", 0));
        return;
    }
    for (unsigned i = 0; i < KEYS && tool_is_served(ask(d, t, "SET doomed#:? text\n", i)); i++) {
        d->strings |= 1u << i;
    }
}

/* A drop that comes late may take the new index, but then also the document of that. */
static void race(struct droppers *d)
{
    struct tool *t = &d->dropper;
    d->strings = 0;
    d->is_replaced = false;
    tool_start(&d->rival, run_rival, d);
    tool_sleep(t, world_paced(t->world, prng_below(&t->prng, HEAD_START_US_MAX)));
    struct bytes reply = ask(d, t, "FT.DROPINDEX doomed# DD\n", 0);
    bool is_dropped = tool_is_served(reply);
    bool is_refused = !is_dropped && reply.size > 0 && !tool_has_code(reply, "UNKNOWNRESULT");
    while (!tool_is_idle(&d->rival) && !tool_must_end(t)) {
        tool_sleep(t, POLL_US);
    }
    for (unsigned i = 0; is_refused && i < KEYS; i++) {
        if (is_told(d, "EXISTS doomed#:?\n", i, ":0")) {
            world_fail(t->world, "a refused DD has deleted doomed%u:%u", d->round, i);
        }
    }
    for (unsigned i = 0; d->strings >> i != 0; i++) {
        if (is_told(d, "EXISTS doomed#:?\n", i, ":0")) {
            world_fail(t->world, "DD has deleted the string doomed%u:%u", d->round, i);
        }
        tally_add(&d->spared, t->world, is_dropped ? 1 : 0);
    }
    if (d->is_replaced && is_told(d, "FT.INFO doomed#\n", 0, "-Unknown index name") &&
        is_told(d, "EXISTS kept#:0\n", 0, ":1")) {
        world_fail(t->world, "DD has dropped the successor of doomed%u, but not its key", d->round);
    }
    tally_add(&d->replaced, t->world, d->is_replaced ? 1 : 0);
    if (is_dropped && d->strings != 0 && is_told(d, "TYPE doomed#:?\n", KEYS - 1, "+hash")) {
        world_fail(t->world, "DD has left a document of doomed%u", d->round);
    }
}

static void play_round(struct droppers *d)
{
    bool is_ready = tell(d, "FT.CREATE doomed# PREFIX 1 doomed#: SCHEMA g TAG\n", 0) &&
                    tell(d, "HSET kept#:0 g a\n", 0);
    for (unsigned i = 0; is_ready && i < KEYS; i++) {
        is_ready = tell(d, "HSET doomed#:? g a\n", i);
    }
    if (is_ready && (!d->options.has_users || try_users(d))) {
        race(d);
    }
    (void)tell(d, "FT.DROPINDEX doomed#\n", 0); /* Indexes that pile up make a run dear. */
}

static void run_dropper(void *ctx)
{
    struct droppers *d = ctx;
    struct tool *t = &d->dropper;
    for (; d->options.is_on && !tool_must_end(t); d->round++) {
        if (sim_cluster_has_level(d->workload->network, LEVEL_SEARCH)) {
            play_round(d);
        }
        tool_hang_up(t);
        tool_sleep(t, workload_rest_us(d->workload, &t->prng, REST_US_MAX));
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

void droppers_init(struct droppers *d,
                   struct workload *workload,
                   struct faults *faults,
                   const struct admin *admin,
                   const struct droppers_options *options)
{
    *d = (struct droppers){.workload = workload, .options = *options};
    tool_init(&d->dropper, "dropper", faults, admin);
    tool_init(&d->rival, "rival of the dropper", faults, admin);
}

void droppers_deinit(struct droppers *d)
{
    tool_deinit(&d->dropper);
    tool_deinit(&d->rival);
}

void droppers_start(struct droppers *d)
{
    if (d->options.is_on) {
        tool_start(&d->dropper, run_dropper, d);
    }
}

void droppers_stop(struct droppers *d)
{
    d->options.is_on = false;
}
