/*
 * This file answers a connection's SASL packets. The protocol names no mechanism: DIGEST-MD5 begins
 * with an empty token, and Kerberos with a ticket.
 */
#include "base/assert.h"
#include "base/level.h"
#include "gateway/session/foreign.h"
#include "model/znode/acl.h"
#include "ports/front/zookeeper/client.h"
#include "security/acl/digest_md5.h"

static void answer(struct zk_client *z, int32_t xid, enum zk_error error, struct bytes token)
{
    struct buf body = buf_empty(BUF_UNBOUNDED);
    jute_put_nullable(&body, token);
    zk_answer(z, xid, error, buf_bytes(&body));
    buf_deinit(&body);
}

/* Java's client ignores the error. It gives up for a null token, and reconnects if there is none.
 */
static void refuse(struct zk_client *z, int32_t xid, enum zk_refusal why, struct bytes user)
{
    zk_refuse_login(z, why, user);
    answer(z, xid, ZK_AUTH_FAILED, (struct bytes){0});
}

static void challenge(struct zk_client *z, int32_t xid)
{
    struct buf token = buf_empty(BUF_UNBOUNDED);
    z->sasl.step = ZK_SASL_CHALLENGED;
    z->sasl.nonce = digest_random(z->port->server->env);
    digest_md5_challenge(&z->sasl.nonce, &token);
    answer(z, xid, ZK_OK, buf_bytes(&token));
    buf_deinit(&token);
}

static enum zk_refusal why_refused(const struct server *s, struct bytes name)
{
    const struct user *user = users_find(&s->acl.users, name);
    if (user == NULL || (user->flags & USER_ON) == 0 || user->password_count == 0) {
        return ZK_REFUSAL_USER;
    }
    if (acl_has_sasl_secrets(&s->acl, user)) {
        return ZK_REFUSAL_PASSWORD;
    }
    if (s->level < LEVEL_SASL) {
        return ZK_REFUSAL_LEVEL;
    }
    return tree_rights_expect_sasl(buf_bytes(&user->rights), true) ? ZK_REFUSAL_SECRET
                                                                   : ZK_REFUSAL_RIGHTS;
}

static enum admission log_in(struct zk_client *z,
                             const struct digest_md5_token *response,
                             struct sasl_secret *out_secret)
{
    struct session *session = &z->connection->session;
    if (!zk_await_cluster(z)) {
        return ADMISSION_WAITS;
    }
    bool is_first = session->client.login != CLIENT_LOGIN_PROVED;
    enum admission admission = session_log_in_by_sasl(session, response, out_secret);
    if (admission == ADMISSION_GRANTED && is_first) {
        zk_note_login(z);
    }
    return zk_drop_if_throttled(z) ? ADMISSION_WAITS : admission;
}

/* As in ZooKeeper, the auth id is the name that was proved, whatever authzid asks for (ACL-13). */
static bool take_response(struct zk_client *z, int32_t xid, const struct digest_md5_token *response)
{
    struct bytes name = response->fields[DIGEST_MD5_USERNAME];
    struct sasl_secret secret;
    enum admission admission = log_in(z, response, &secret);
    if (admission == ADMISSION_WAITS) {
        return false;
    }
    z->sasl.step = ZK_SASL_OVER;
    if (admission == ADMISSION_REFUSED) {
        reached("zookeeper: a login by SASL is refused");
        refuse(z, xid, why_refused(z->port->server, name), name);
    } else if (!znode_auth_id_add(&z->auth_ids, "sasl", name)) {
        refuse(z, xid, ZK_REFUSAL_AUTH_IDS, name);
    } else {
        reached("zookeeper: a client logs in by SASL");
        struct buf token = buf_empty(BUF_UNBOUNDED);
        digest_md5_confirm(response, &secret, &token);
        answer(z, xid, ZK_OK, buf_bytes(&token));
        buf_deinit(&token);
    }
    return true;
}

static bool read_response(const struct zk_client *z,
                          struct bytes token,
                          struct digest_md5_token *out)
{
    return z->sasl.step == ZK_SASL_CHALLENGED &&
           digest_md5_read_response(token, &z->sasl.nonce, out);
}

bool zk_sasl_take(struct zk_client *z, int32_t xid, struct bytes body)
{
    struct digest_md5_token response;
    struct decoder d = decoder_of(body);
    struct bytes token = jute_bytes(&d);
    if (read_response(z, token, &response)) {
        return take_response(z, xid, &response);
    }
    if (d.has_failed || z->sasl.step != ZK_SASL_NEW) {
        refuse(z, xid, ZK_REFUSAL_TOKEN, (struct bytes){0});
    } else if (!digest_md5_is_beginning(token)) {
        refuse(z, xid, ZK_REFUSAL_MECHANISM, (struct bytes){0});
    } else {
        challenge(z, xid);
    }
    return true;
}

bool zk_sasl_look_ahead(struct zk_client *z, struct bytes token)
{
    struct digest_md5_token response;
    struct sasl_secret secret;
    return !read_response(z, token, &response) || log_in(z, &response, &secret) != ADMISSION_WAITS;
}
