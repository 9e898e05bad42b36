/*
 * These clients log in by SASL with recent passwords. Some hold their response back for longer than
 * a revocation takes, so that their node may be cut off by then (ACL-2).
 */
#include <stdio.h>

#include "base/protocol/jute.h"
#include "security/acl/digest_md5.h"
#include "sim/clients/users.h"

#define PATIENCE_US (6 * SECOND_US)
#define HOLD_US_MAX (3 * GRANTS_GRACE_US)
#define WORD_BYTES 16u

static void fire_act(void *owner, void *item, uint64_t tag);

/* This replaces what was planned before. */
static void act_in(struct sasl_client *c, uint64_t us)
{
    world_schedule(c->all->workload->world, us, fire_act, c, NULL, ++c->plan);
}

static void on_ended(void *owner)
{
    struct sasl_client *c = owner;
    c->conn = NULL;
    act_in(c, prng_between(&c->prng, 1, c->all->options.think_us_max));
}

static void hang_up(struct sasl_client *c)
{
    sim_conn_hangup(c->conn);
    on_ended(c);
}

static void add_token(struct buf *out, struct bytes token)
{
    size_t at = jute_begin_packet(out);
    jute_put_i32(out, 1);
    jute_put_i32(out, ZK_SASL);
    jute_put_bytes(out, token);
    jute_end_packet(out, at);
}

/* With a long timeout, a node that is cut off may still answer (ZK-9). */
static void on_connected(void *owner)
{
    struct sasl_client *c = owner;
    struct buf out = buf_empty(KIB);
    size_t at = jute_begin_packet(&out);
    jute_put_i32(&out, 0);
    jute_put_i64(&out, 0);
    jute_put_i32(&out, LIMIT_ZOOKEEPER_TIMEOUT_MAX_MS);
    jute_put_i64(&out, 0);
    jute_put_i32(&out, 0);
    jute_end_packet(&out, at);
    add_token(&out, bytes_of_text(""));
    sim_conn_send(c->conn, buf_bytes(&out));
    buf_deinit(&out);
}

static void respond(struct sasl_client *c)
{
    char name[WORD_BYTES];
    char password[WORD_BYTES];
    struct buf token = buf_empty(KIB);
    struct buf out = buf_empty(KIB);
    c->user = c->all->acl_admins[prng_below(&c->prng, ACL_ADMINS)].user;
    c->need =
        (struct need){NEED_PASSWORD, 0, recent_grant(&c->all->users[c->user], &c->prng)->password};
    (void)snprintf(name, sizeof name, "u%u", c->user);
    (void)snprintf(password, sizeof password, "p%u", c->need.number);
    struct digest_md5_client login = {.user = bytes_of_text(name)};
    login.secret = digest_md5_secret(login.user, bytes_of_text(password));
    if (!digest_md5_respond(&login, buf_bytes(&c->challenge), &token, &c->confirmation)) {
        world_fail(c->all->workload->world, "a challenge of SASL is malformed");
    }
    add_token(&out, buf_bytes(&token));
    c->step = SASL_AWAITS_VERDICT;
    c->sent_us = c->all->workload->world->now_us;
    sim_conn_send(c->conn, buf_bytes(&out));
    buf_deinit(&token);
    buf_deinit(&out);
}

static void judge(const struct sasl_client *c, bool is_allowed, struct bytes token)
{
    struct world *w = c->all->workload->world;
    bool may_be_unaware = c->all->unaware_boots[c->node] >= c->boot;
    if (!grantee_explains(&c->all->users[c->user], c->need, is_allowed, c->sent_us) &&
        (is_allowed || !may_be_unaware)) {
        world_fail(w,
                   "SASL wrongly %s u%u with p%u",
                   is_allowed ? "admits" : "refuses",
                   c->user,
                   c->need.number);
    } else if (is_allowed && !bytes_equal(token, buf_bytes(&c->confirmation))) {
        world_fail(w, "a confirmation of SASL is wrong");
    }
}

static void take_packet(struct sasl_client *c, struct decoder packet)
{
    (void)jute_i32(&packet);
    (void)jute_i64(&packet);
    int32_t error = jute_i32(&packet);
    struct bytes token = jute_bytes(&packet);
    if (c->step == SASL_AWAITS_SESSION) {
        c->step = SASL_AWAITS_CHALLENGE;
    } else if (c->step == SASL_AWAITS_CHALLENGE) {
        c->step = SASL_HOLDS_RESPONSE;
        buf_append_bytes(&c->challenge, token);
        act_in(c, prng_chance(&c->prng, 500) ? 1 : prng_between(&c->prng, 1, HOLD_US_MAX));
    } else {
        judge(c, error == ZK_OK, token);
        hang_up(c);
    }
}

static void on_read(void *owner, struct bytes bytes)
{
    struct sasl_client *c = owner;
    buf_append_bytes(&c->input, bytes);
    while (c->conn != NULL) {
        struct decoder d = decoder_of(buf_bytes(&c->input));
        struct bytes packet = jute_bytes(&d);
        if (d.has_failed) {
            return;
        }
        take_packet(c, decoder_of(packet));
        buf_drop_front(&c->input, c->input.size - d.rest.size);
    }
}

static void dial(struct sasl_client *c)
{
    static const struct sim_client_events events = {on_connected, on_read, on_ended};
    struct sim_network *n = c->all->workload->network;
    c->input.size = c->challenge.size = c->confirmation.size = 0;
    c->step = SASL_AWAITS_SESSION;
    c->node = (unsigned)prng_below(&c->prng, n->machine_count);
    c->boot = n->machines[c->node]->boot;
    const char *address = n->machines[c->node]->addresses[SIM_PORT_ZOOKEEPER];
    c->conn = sim_connect(n, sim_host_of_client(0), address, &events, c);
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct sasl_client *c = owner;
    (void)item;
    if (tag != c->plan || c->all->is_draining) {
        return;
    }
    act_in(c, PATIENCE_US);
    if (c->conn == NULL) {
        dial(c);
    } else if (c->step == SASL_HOLDS_RESPONSE) {
        respond(c);
    } else {
        hang_up(c);
    }
}

void sasl_client_start(struct sasl_client *c, struct acl_clients *all, uint64_t purpose)
{
    *c = (struct sasl_client){.all = all, .prng = world_prng(all->workload->world, purpose)};
    c->input = c->challenge = c->confirmation = buf_empty(KIB);
    on_ended(c);
}

void sasl_client_stop(struct sasl_client *c)
{
    if (c->conn != NULL) {
        hang_up(c);
    }
}

void sasl_client_deinit(struct sasl_client *c)
{
    buf_deinit(&c->input);
    buf_deinit(&c->challenge);
    buf_deinit(&c->confirmation);
}
