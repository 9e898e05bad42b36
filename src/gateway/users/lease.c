/*
 * This file keeps the node's copy of the users current. A routine of its own, the renewer, reads
 * their version again and again, and each read is a lease (ACL-2). A cluster without users is
 * spared that, because nodes that know of users tell each node that they are connected to (ACL-3).
 */
#include "base/codec.h"
#include "base/level.h"
#include "base/units.h"
#include "gateway/users/users.h"

/* The preset is stored this soon after the cluster has reached its level. */
#define PRESET_PAUSE_MS 50u
/* A connected node would have told by then that the level is confirmed, or that there are users. */
#define NEWS_AWAITED_MS 1000u
#define NEWS_AWAITED_TRIPS 6u

static uint64_t news_awaited_ms(const struct gateway_users *g)
{
    return env_patience_ms(g->routines->env, NEWS_AWAITED_MS, NEWS_AWAITED_TRIPS);
}

/* ---- telling other nodes --------------------------------------------------------------------- */

/* Sends the version to the nodes that lack it. */
static void send_users_version(struct gateway_users *g)
{
    const struct acl *acl = g->acl;
    uint8_t notice[USERS_NOTICE_BYTES];
    for (uint32_t node = 1; node <= g->routines->channel.last; node++) {
        struct encoder e = encoder_of(notice, sizeof notice);
        encode_u64(&e, (uint64_t)acl->version_heard);
        encode_u8(&e, g->was_away[node]);
        if (acl->state == ACL_GUARDED && g->routines->channel.links[node].has_gap &&
            question_send(g->routines, node, QUESTION_USERS, 0, bytes_of(notice, sizeof notice))) {
            channel_set_gap(&g->routines->channel, node, false);
        }
    }
}

void users_connected(void *state, uint32_t node)
{
    struct gateway_users *g = state;
    g->was_away[node] = g->acl->state == ACL_GUARDED;
    g->connected_us[node] = env_now_us(g->routines->env);
    send_users_version(g);
}

/* A node that has only just connected is not silent, because its notice may be on the way. */
static bool has_silent_peer(const struct gateway_users *g)
{
    uint64_t now_us = env_now_us(g->routines->env);
    for (uint32_t node = 1; node <= g->routines->channel.last; node++) {
        if (channel_is_up(&g->routines->channel, node) &&
            now_us - g->connected_us[node] >= news_awaited_ms(g) * MS_US) {
            return true;
        }
    }
    return false;
}

/* ---- the renewer ----------------------------------------------------------------------------- */

/* No group may see a command above the confirmed level, and the users are in a hash. */
static bool await_hashes(struct routine *routine)
{
    for (uint32_t ms = 0; *routine->all->level < LEVEL_PAGES; ms += PRESET_PAUSE_MS) {
        if (ms >= news_awaited_ms(users_of(routine)) || !routine_sleep(routine, PRESET_PAUSE_MS)) {
            return false;
        }
    }
    return true;
}

static bool renew(struct routine *routine, uint64_t started_us)
{
    struct gateway_users *g = users_of(routine);
    struct acl *acl = g->acl;
    if (!await_hashes(routine)) {
        return false;
    }
    bool may_preset = *g->routines->level >= LEVEL_USERS;
    if (!(may_preset ? users_read(routine) : routine_read_series(routine, &g->series))) {
        return false;
    }
    users_clear(&acl->saved); /* A recovery may have left no users to replace them. */
    acl->lease_until_us =
        acl->state == ACL_GUARDED ? started_us + (uint64_t)ACL_LEASE_MS * MS_US : 0;
    return true;
}

static uint64_t pause_ms_after(const struct acl *acl, uint64_t started_us, bool is_renewed)
{
    uint64_t took_ms = (env_now_us(acl->env) - started_us) / MS_US;
    uint64_t period_ms = acl->has_preset || !is_renewed ? PRESET_PAUSE_MS : ACL_RENEW_MS;
    bool is_behind = is_renewed && acl->version < acl->version_heard;
    return took_ms < period_ms && !is_behind ? period_ms - took_ms : 1;
}

static void run_renewer(struct routine *routine)
{
    struct gateway_users *g = users_of(routine);
    struct acl *acl = g->acl;
    /* The other nodes may be silent only because they have lost their DIR/users, too. */
    bool owes_read = acl->state == ACL_UNSURE;
    while (!g->routines->is_stopped && (acl->state != ACL_OPEN || acl->has_preset || owes_read)) {
        uint64_t started_us = env_now_us(acl->env);
        buf_clear(&routine->out, 0);
        routine_renew(routine);
        send_users_version(g);
        bool awaits_level =
            acl->state == ACL_OPEN && !owes_read && *g->routines->level < LEVEL_USERS;
        bool is_renewed = awaits_level || renew(routine, started_us);
        owes_read = owes_read && !is_renewed;
        if (g->routines->is_stopped) {
            break;
        }
        /* If the metadata group is down, the silence of the other nodes has to do meanwhile. */
        if (acl->state == ACL_UNSURE && (is_renewed || has_silent_peer(g))) {
            acl->state = ACL_OPEN;
        }
        g->is_renewer_asleep = true;
        if (!routine_sleep(routine, pause_ms_after(acl, started_us, is_renewed))) {
            break;
        }
        g->is_renewer_asleep = false;
    }
    g->renewer = NULL;
}

void users_start_renewer(struct gateway_users *g)
{
    if (g->routines->is_stopped) {
        return;
    }
    if (g->renewer == NULL) {
        g->renewer = routine_start(g->routines, run_renewer, 0);
        g->renewer->is_renewal = true;
    } else if (g->is_renewer_asleep) {
        env_timer_start(g->routines->env, &g->renewer->timer, 0);
    }
    g->is_renewer_asleep = false;
}

/* ---- hearing of users ------------------------------------------------------------------------ */

void users_guard(struct gateway_users *g, int64_t version, bool is_late)
{
    struct acl *acl = g->acl;
    bool is_news = acl->state != ACL_GUARDED || version > acl->version;
    if (acl->state != ACL_GUARDED) {
        acl->has_missed_them = is_late;
        acl->open_until_us = acl->state == ACL_OPEN ? env_now_us(acl->env) : 0;
        acl->state = ACL_GUARDED;
    }
    acl->version_heard = MAX(acl->version_heard, version);
    if (is_news) {
        users_start_renewer(g);
    }
}

bool users_take_notice(void *state, const struct peer_question *q)
{
    struct gateway_users *g = state;
    struct decoder d = decoder_of(q->about);
    uint64_t version = decode_u64(&d);
    bool is_late = decode_u8(&d) != 0;
    bool is_good = decoder_is_done(&d) && version <= INT64_MAX;
    if (is_good) {
        users_guard(g, (int64_t)version, is_late);
    }
    return is_good && g->acl->version < g->acl->version_heard;
}
