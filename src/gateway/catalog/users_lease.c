/*
 * This file keeps the node's copy of the users current. A routine of its own, the renewer, reads
 * their version again and again, and each read is a lease (ACL-2). A cluster without users is
 * spared that, because nodes that know of users tell each node that they are connected to (ACL-3).
 */
#include "base/codec.h"
#include "base/level.h"
#include "base/units.h"
#include "gateway/catalog/internal.h"

/* The preset is stored this soon after the cluster has reached its level. */
#define PRESET_PAUSE_MS 50u
/* A connected node would have told by then that the level is confirmed, or that there are users. */
#define NEWS_AWAITED_MS 1000u
#define NEWS_AWAITED_TRIPS 6u

static uint64_t news_awaited_ms(const struct catalog *c)
{
    return env_patience_ms(c->options.env, NEWS_AWAITED_MS, NEWS_AWAITED_TRIPS);
}

/* ---- telling other nodes --------------------------------------------------------------------- */

/* Sends the version to the nodes that lack it. */
static void send_users_version(struct catalog *c)
{
    const struct acl *acl = c->options.acl;
    uint8_t notice[USERS_NOTICE_BYTES];
    for (uint32_t node = 1; node <= c->channel.last; node++) {
        struct encoder e = encoder_of(notice, sizeof notice);
        encode_u64(&e, (uint64_t)acl->version_heard);
        encode_u8(&e, c->was_away[node]);
        if (acl->state == ACL_GUARDED && c->channel.links[node].has_gap &&
            catalog_tell(c, node, CATALOG_USERS, bytes_of(notice, sizeof notice))) {
            channel_set_gap(&c->channel, node, false);
        }
    }
}

void catalog_users_connected(struct catalog *c, uint32_t node)
{
    c->was_away[node] = c->options.acl->state == ACL_GUARDED;
    c->connected_us[node] = env_now_us(c->options.env);
    send_users_version(c);
}

/* A node that has only just connected is not silent, because its notice may be on the way. */
static bool has_silent_peer(const struct catalog *c)
{
    uint64_t now_us = env_now_us(c->options.env);
    for (uint32_t node = 1; node <= c->channel.last; node++) {
        if (channel_is_up(&c->channel, node) &&
            now_us - c->connected_us[node] >= news_awaited_ms(c) * MS_US) {
            return true;
        }
    }
    return false;
}

/* ---- the renewer ----------------------------------------------------------------------------- */

/* No group may see a command above the confirmed level, and the users are in a hash. */
static bool await_hashes(struct catalog_routine *routine)
{
    for (uint32_t ms = 0; *routine->catalog->options.level < LEVEL_PAGES; ms += PRESET_PAUSE_MS) {
        if (ms >= news_awaited_ms(routine->catalog) || !routine_sleep(routine, PRESET_PAUSE_MS)) {
            return false;
        }
    }
    return true;
}

static bool renew(struct catalog_routine *routine, uint64_t started_us)
{
    struct catalog *c = routine->catalog;
    struct acl *acl = c->options.acl;
    if (!await_hashes(routine)) {
        return false;
    }
    bool may_preset = *c->options.level >= LEVEL_USERS;
    if (!(acl->has_preset && may_preset ? routine_store_preset(routine)
                                        : routine_read_series(routine, &catalog_users))) {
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

static void run_renewer(struct catalog_routine *routine)
{
    struct catalog *c = routine->catalog;
    struct acl *acl = c->options.acl;
    /* The other nodes may be silent only because they have lost their DIR/users, too. */
    bool owes_read = acl->state == ACL_UNSURE;
    while (!c->is_stopped && (acl->state != ACL_OPEN || acl->has_preset || owes_read)) {
        uint64_t started_us = env_now_us(acl->env);
        buf_clear(&routine->out, 0);
        routine_renew(routine);
        send_users_version(c);
        bool awaits_level = acl->state == ACL_OPEN && !owes_read && *c->options.level < LEVEL_USERS;
        bool is_renewed = awaits_level || renew(routine, started_us);
        owes_read = owes_read && !is_renewed;
        if (c->is_stopped) {
            break;
        }
        /* If the metadata group is down, the silence of the other nodes has to do meanwhile. */
        if (acl->state == ACL_UNSURE && (is_renewed || has_silent_peer(c))) {
            acl->state = ACL_OPEN;
        }
        c->is_renewer_asleep = true;
        if (!routine_sleep(routine, pause_ms_after(acl, started_us, is_renewed))) {
            break;
        }
        c->is_renewer_asleep = false;
    }
    c->renewer = NULL;
}

void catalog_start(struct catalog *c)
{
    if (c->is_stopped) {
        return;
    }
    if (c->renewer == NULL) {
        c->renewer = routine_create(c, run_renewer);
        c->is_renewer_asleep = true;
    }
    if (c->is_renewer_asleep) {
        c->is_renewer_asleep = false;
        env_timer_start(c->options.env, &c->renewer->timer, 0);
    }
}

/* ---- hearing of users ------------------------------------------------------------------------ */

void catalog_guard(struct catalog *c, int64_t version, bool is_late)
{
    struct acl *acl = c->options.acl;
    bool is_news = acl->state != ACL_GUARDED || version > acl->version;
    if (acl->state != ACL_GUARDED) {
        acl->has_missed_them = is_late;
        acl->open_until_us = acl->state == ACL_OPEN ? env_now_us(acl->env) : 0;
        acl->state = ACL_GUARDED;
    }
    acl->version_heard = MAX(acl->version_heard, version);
    if (is_news) {
        catalog_start(c);
    }
}

bool catalog_take_notice(struct catalog *c, struct bytes notice)
{
    struct decoder d = decoder_of(notice);
    uint64_t version = decode_u64(&d);
    bool is_late = decode_u8(&d) != 0;
    bool is_good = decoder_is_done(&d) && version <= INT64_MAX;
    if (is_good) {
        catalog_guard(c, (int64_t)version, is_late);
    }
    return is_good;
}
