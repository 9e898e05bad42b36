/*
 * This file tells the audit log what the ACL of a znode has refused, and who has changed one. Only
 * the tree's group finds that out, and the request is gone by then. So its opcode, its paths and
 * the text of a new ACL are kept.
 */
#include "base/mem.h"
#include "base/scan.h"
#include "command/admin/client_audit.h"
#include "gateway/router/reply_kind.h"
#include "model/znode/request.h"
#include "ports/front/zookeeper/client.h"

#define GRANTS_BYTES ((size_t)128 * KIB)

static bool has_parts(int32_t opcode)
{
    return opcode == ZK_MULTI || opcode == ZK_MULTI_READ;
}

static void keep_path(struct buf *paths, struct bytes path)
{
    jute_put_bytes(paths, bytes_of(path.data, MIN(path.size, AUDIT_TEXT_BYTES + 1)));
}

/* Behind a colon, people put passwords as well as hashes. The scheme `auth` ignores its id. */
static void append_grantee(struct buf *out, struct bytes scheme, struct bytes id)
{
    buf_append_bytes(out, scheme);
    buf_append_text(out, ":");
    if (bytes_equal_text(scheme, "ip") || bytes_equal_text(scheme, "x509")) {
        buf_append_bytes(out, id);
    } else if (!bytes_equal_text(scheme, "auth")) {
        buf_append_bytes(out, scan_until(&id, ":"));
    }
}

static void keep_grants(struct buf *paths, struct bytes acl)
{
    static const char letters[] = "rwcda";
    struct buf grants = buf_empty(BUF_UNBOUNDED);
    struct buf text = buf_empty(BUF_UNBOUNDED);
    struct decoder d = decoder_of(acl);
    uint32_t left = jute_count(&d);
    for (; left > 0 && grants.size < GRANTS_BYTES; left--) {
        uint32_t permissions = (uint32_t)jute_i32(&d);
        struct bytes scheme = jute_bytes(&d);
        append_grantee(&text, scheme, jute_bytes(&d));
        buf_append_text(&text, ":");
        for (size_t i = 0; letters[i] != '\0'; i++) {
            buf_append(&text, &letters[i], permissions >> i & 1);
        }
        audit_append_argument(&grants, buf_bytes(&text));
        buf_clear(&text, SIZE_MAX);
    }
    if (left > 0) {
        buf_printf(&text, "... (%u more arguments)", (unsigned)left);
        audit_append_argument(&grants, buf_bytes(&text));
    }
    buf_append_bytes(paths, buf_bytes(&grants));
    buf_deinit(&text);
    buf_deinit(&grants);
}

void zk_audit_request(struct zk_request *r, const struct zk_order *order)
{
    struct znode_request q;
    bool is_for_tree = order->verb == ZK_VERB_READ || order->verb == ZK_VERB_LOGGED_READ ||
                       order->verb == ZK_VERB_WRITE;
    if (!is_for_tree || !znode_request_decode(order->body, &q)) {
        return;
    }
    struct buf *paths = r->paths = mem_alloc(sizeof *paths);
    buf_init(paths, BUF_UNBOUNDED);
    jute_put_i32(paths, q.opcode);
    keep_path(paths, q.path);
    if (q.opcode == ZK_SET_ACL) {
        keep_grants(paths, q.acl);
    }
    struct decoder d = decoder_of(q.list);
    for (struct znode_request part; has_parts(q.opcode) && znode_request_next(&d, &part);) {
        keep_path(paths, part.path);
    }
    r->client->kept_bytes += paths->size;
}

void zk_audit_forget(struct zk_request *r)
{
    r->client->kept_bytes -= r->paths->size;
    buf_deinit(r->paths);
    mem_free(r->paths);
    r->paths = NULL;
}

static void note_result(const struct zk_request *r, int32_t error, struct bytes path)
{
    const struct session *session = &r->client->connection->session;
    if (error == ZK_NO_AUTH) {
        struct audit_line line = {
            .event = AUDIT_EVENT_ACCESS,
            .command = r->verb == ZK_VERB_WRITE ? "zk|write" : "zk|read",
            .reason = "znode",
            .object = path,
        };
        client_audit_refusal(&session->server->acl, &session->client, line);
    }
}

/* Returns false at the end, and for a write that has succeeded, since then all have. */
static bool next_result(struct decoder *d, int32_t *out_error)
{
    int32_t opcode = jute_i32(d);
    bool is_end = jute_bool(d);
    *out_error = jute_i32(d);
    if (opcode == ZK_FAILED_PART) {
        *out_error = jute_i32(d);
    } else if (opcode == ZK_GET_DATA) {
        (void)jute_bytes(d);
        (void)jute_stat(d);
    } else if (opcode == ZK_GET_CHILDREN) {
        for (uint32_t left = jute_count(d); left > 0; left--) {
            (void)jute_bytes(d);
        }
    } else {
        return false;
    }
    return !is_end && !d->has_failed;
}

static void note_new_acl(const struct zk_request *r,
                         enum audit_outcome outcome,
                         struct bytes path,
                         struct bytes grants)
{
    const struct session *session = &r->client->connection->session;
    struct audit_line line = {
        .event = AUDIT_EVENT_ADMIN,
        .outcome = outcome,
        .client = session->client.peer,
        .port = session->client.local,
        .user = client_user_name(&session->client),
        .is_logged_in = true,
        .command = "setacl",
        .arguments = grants,
        .object = path,
    };
    audit_write(session->server->env, &line);
}

/* Only an ACL that the group has accepted is known to have its secrets in their places. */
void zk_audit_answer(const struct zk_request *r)
{
    struct zk_answer answer;
    struct decoder paths = decoder_of(buf_bytes(r->paths));
    int32_t opcode = jute_i32(&paths);
    struct bytes path = jute_bytes(&paths);
    if (opcode == ZK_SET_ACL && reply_kind_of(buf_bytes(&r->reply)) == REPLY_UNKNOWN) {
        note_new_acl(r, AUDIT_OUTCOME_UNKNOWN, path, (struct bytes){0});
    }
    if (!zk_answer_read(buf_bytes(&r->reply), &answer) || answer.verdict != ZK_VERDICT_DONE) {
        return;
    }
    if (opcode == ZK_SET_ACL && answer.error == ZK_OK) {
        note_new_acl(r, AUDIT_OUTCOME_OK, path, paths.rest);
    }
    struct decoder results = decoder_of(answer.body);
    note_result(r, answer.error, path);
    for (int32_t error = 0; has_parts(opcode) && next_result(&results, &error);) {
        note_result(r, error, jute_bytes(&paths));
    }
}
