/* Each ACL admin has a user of its own, so their changes race only for the next version. */
#include "base/level.h"
#include "sim/clients/users.h"

#define PATIENCE_US (8 * SECOND_US)
#define RETRY_US (50 * MS_US)
#define BAN_PER_MILLE 150

const char *ban_command(unsigned ban)
{
    /* No other client may need these. */
    static const char *const commands[BANS] = {"expiretime",
                                               "pfcount",
                                               "geopos",
                                               "geohash",
                                               "bitfield_ro"};
    return commands[ban];
}

/* ---- asking ---------------------------------------------------------------------------------- */

/* Only a new user is given whole, so a change that gets lost shows in all later ones. */
static void add_change(struct acl_admin *w, struct grant *next, unsigned number)
{
    unsigned u = w->user;
    uint64_t choice = prng_below(&w->prng, 10);
    if (next->life == 0) {
        *next = (struct grant){number, number, number, true, 0};
        asker_add(&w->asker,
                  "ACL SETUSER u%u on >p%u +@all -@admin%s ~{u%u}k0 ~{u%u}k%u",
                  u,
                  number,
                  w->all->options.has_sasl ? " +zk|read" : "",
                  u,
                  u,
                  number);
    } else if (choice < 2) {
        next->life = 0;
        asker_add(&w->asker, "ACL DELUSER u%u", u);
    } else if (choice < 5) {
        asker_add(&w->asker, "ACL SETUSER u%u <p%u >p%u", u, next->password, number);
        next->password = number;
    } else {
        next->may_write = choice < 8;
        if (choice < 9) {
            next->key = number;
        }
        asker_add(&w->asker,
                  "ACL SETUSER u%u resetkeys ~{u%u}k0 %s~{u%u}k%u",
                  u,
                  u,
                  next->may_write ? "" : "%R",
                  u,
                  next->key);
    }
}

/* A change in doubt may take effect at any time, so its user is never changed again. */
static bool find_user(struct acl_admin *w)
{
    struct acl_clients *b = w->all;
    const struct grantee *g = &b->users[w->user];
    if (g->count < GRANTS_CHANGES_MAX && grantee_last(g)->acknowledged_us != GRANTS_NEVER) {
        return true;
    }
    if (b->user_count == GRANTS_USERS_MAX) {
        return false;
    }
    w->user = b->user_count++;
    return true;
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct acl_admin *w = owner;
    struct acl_clients *b = w->all;
    (void)item;
    (void)tag;
    if (b->is_draining || !find_user(w)) {
        return;
    }
    b->has_level =
        sim_cluster_has_level(b->workload->network, b->options.has_sasl ? LEVEL_SASL : LEVEL_USERS);
    if (!b->has_level) {
        acl_admin_act_later(w, RETRY_US);
        return;
    }
    w->is_banning = w == b->acl_admins && b->ban_count < BANS &&
                    (b->ban_count == 0 || prng_chance(&w->prng, BAN_PER_MILLE));
    if (w->is_banning) {
        asker_add(&w->asker, "ACL SETUSER default -%s", ban_command(b->ban_count));
    } else {
        struct grantee *g = &b->users[w->user];
        struct grant *next = &g->grants[g->count];
        *next = *grantee_last(g);
        add_change(w, next, g->count++);
        next->acknowledged_us = GRANTS_NEVER;
    }
    w->asker.node = (unsigned)prng_below(&w->prng, b->workload->network->machine_count);
    asker_send(&w->asker, PATIENCE_US);
}

void acl_admin_act_later(struct acl_admin *w, uint64_t us)
{
    world_schedule(w->all->workload->world, 1 + us, fire_act, w, NULL, 0);
}

/* ---- replies --------------------------------------------------------------------------------- */

static void acknowledge(struct acl_admin *w)
{
    struct acl_clients *b = w->all;
    const struct sim_network *n = b->workload->network;
    struct grantee *g = &b->users[w->user];
    for (unsigned i = 0; b->changes.done == 0 && i < n->machine_count; i++) {
        b->unaware_boots[i] = n->machines[i]->boot;
    }
    tally_add(&b->changes, n->world, 1);
    if (w->is_banning) {
        b->banned_us[b->ban_count++] = n->world->now_us;
    } else {
        g->grants[g->count - 1].acknowledged_us = n->world->now_us;
    }
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct acl_admin *w = owner;
    struct resp_value v = asker_take(&replies);
    if (fate == FATE_TOLD && v.type == RESP_TYPE_ERROR) {
        fate = asker_fate_of_error(&w->asker, &v);
    } else if (fate == FATE_TOLD && v.type == RESP_TYPE_INTEGER && v.integer != 1) {
        asker_fail(&w->asker, "a user that was acknowledged is missing");
    }
    if (fate == FATE_TOLD) {
        acknowledge(w);
    } else if (fate == FATE_REFUSED && !w->is_banning) {
        w->all->users[w->user].count--;
    }
    asker_hang_up(&w->asker);
    uint64_t gap_us = fate == FATE_TOLD ? w->all->options.change_gap_us_max : 2 * RETRY_US;
    acl_admin_act_later(w, prng_below(&w->prng, gap_us));
}

void acl_admin_init(struct acl_admin *w, struct acl_clients *all, uint64_t purpose)
{
    *w = (struct acl_admin){.all = all, .user = all->user_count++};
    w->prng = world_prng(all->workload->world, purpose);
    asker_init(&w->asker, all->workload, purpose + 1, on_done, w);
}
