#include "node/http/site.h"

#include <assert.h>

#include "base/protocol/resp_json.h"
#include "base/protocol/resp_reply.h"
#include "cluster/cluster.h"
#include "gateway/session/failures.h"
#include "gateway/session/inquiry.h"
#include "node/console/assets.h"
#include "node/http/routes.h"
#include "node/readiness.h"
#include "node/report/metrics.h"
#include "security/acl/users.h"
#include "security/audit/log.h"
#include "security/tls/tls.h"

static_assert(ROUTE_WORDS_MAX + 2 <= INQUIRY_ARGS_MAX, "a keyword and a value follow the words");

static void note_failure(const struct http_request *r, enum failure_cause cause, struct bytes why)
{
    const struct site *site = container_of(r->handler, struct site, handler);
    if (node_server(site->node) != NULL) {
        server_note_failure(node_server(site->node), cause, site->address, r->peer, why);
    }
}

/* A browser logs in only after a 401, and the console does without panels that it is denied. */
static void note_error(const struct http_request *r, const struct resp_value *error)
{
    const struct route *route = route_find(r->path);
    bool is_scrape = route != NULL && route->is_metrics;
    if (resp_value_has_code(error, "WRONGPASS")) {
        note_failure(r, FAILURE_LOGIN, error->text);
    } else if (is_scrape && r->user != NULL && resp_value_has_code(error, "NOPERM")) {
        note_failure(r, FAILURE_HTTP, error->text);
    } else if (is_scrape &&
               (resp_value_has_code(error, "NOAUTH") || resp_value_has_code(error, "NOPERM"))) {
        note_failure(r, FAILURE_PROBE, bytes_of_text("/metrics needs a user and a password"));
    }
}

static void refuse(struct http_request *r, enum http_status status, const char *why)
{
    if (status == HTTP_FORBIDDEN || status == HTTP_MISDIRECTED || status == HTTP_INTERNAL_ERROR) {
        note_failure(r, FAILURE_HTTP, bytes_of_text(why));
    }
    r->refuse(r, status, bytes_of_text(why));
}

static void audit_refusal(const struct site *site, const struct http_request *r, const char *reason)
{
    struct audit_line line = {
        .event = AUDIT_EVENT_ACCESS,
        .outcome = AUDIT_OUTCOME_REFUSED,
        .client = r->peer,
        .port = site->address,
        .reason = reason,
    };
    audit_write(site->env, &line);
}

static struct site_siblings *siblings_of(const struct http_request *r)
{
    return container_of(r->handler, struct site, handler)->siblings;
}

/* ---- replies --------------------------------------------------------------------------------- */

static void send_asset(struct http_request *r)
{
    const struct console_asset *asset = console_asset_find(r->path);
    if (asset != NULL) {
        r->respond(r, asset->type, asset->content);
    } else {
        refuse(r, HTTP_NOT_FOUND, "there is no such page; try /, /metrics, /healthz or /readyz");
    }
}

/* The console's files have no secrets, and the page explains why it gets no answers (HTTP-1). */
static void answer_unavailable(struct http_request *r, struct bytes why)
{
    if (route_find(r->path) == NULL) {
        send_asset(r);
    } else {
        r->refuse(r, HTTP_UNAVAILABLE, why);
    }
}

/* A browser asks its user for credentials only after 401. */
static void pass_error(struct http_request *r, const struct resp_value *error)
{
    if (resp_value_has_code(error, "NOAUTH")) {
        refuse(r, HTTP_UNAUTHORIZED, "NOAUTH give a user and a password, by Basic authentication");
    } else if (resp_value_has_code(error, "WRONGPASS")) {
        r->refuse(r, HTTP_UNAUTHORIZED, error->text);
    } else if (resp_value_has_code(error, "NOPERM")) {
        r->refuse(r, r->user != NULL ? HTTP_FORBIDDEN : HTTP_UNAUTHORIZED, error->text);
    } else if (resp_value_has_code(error, "ERR")) {
        r->refuse(r, HTTP_BAD_REQUEST, error->text);
    } else {
        answer_unavailable(r, error->text);
    }
}

static void pass_as_json(struct http_request *r, struct bytes reply)
{
    struct buf json = buf_empty(BUF_UNBOUNDED);
    if (resp_to_json(reply, &json) == STATUS_OK) {
        r->respond(r, HTTP_TYPE_JSON, buf_bytes(&json));
    } else {
        refuse(r, HTTP_INTERNAL_ERROR, "the reply has no form in JSON");
    }
    buf_deinit(&json);
}

static void on_reply(void *owner, struct bytes reply)
{
    struct http_request *r = owner;
    const struct route *route = route_find(r->path);
    struct bytes rest = reply;
    struct resp_value first = {0};
    r->work = NULL;
    if (resp_value_read(&rest, &first) != STATUS_OK) {
        refuse(r, HTTP_INTERNAL_ERROR, "the command has ended without a reply");
    } else if (first.type == RESP_TYPE_ERROR) {
        note_error(r, &first);
        pass_error(r, &first);
    } else if (route == NULL) {
        send_asset(r);
    } else if (route->is_metrics && siblings_of(r) != NULL) {
        siblings_of(r)->scrape(siblings_of(r), r, first.text);
    } else if (route->is_metrics) {
        r->respond(r, HTTP_TYPE_METRICS, first.text);
    } else {
        pass_as_json(r, reply);
    }
}

/* ---- requests -------------------------------------------------------------------------------- */

static void add_command(struct inquiry_options *o,
                        const struct route *route,
                        struct http_request *r)
{
    struct bytes value;
    o->shows_keys = route->shows_keys;
    for (size_t i = 0; i < ROUTE_WORDS_MAX && route->words[i] != NULL; i++) {
        o->args[o->arg_count++] = bytes_of_text(route->words[i]);
    }
    if (route->parameter != NULL && r->parameter(r, route->parameter, &value)) {
        if (route->keyword != NULL) {
            o->args[o->arg_count++] = bytes_of_text(route->keyword);
        }
        o->args[o->arg_count++] = value;
    }
}

/* A path without a route only logs in, so even the console's files need a user (HTTP-1). */
static void inquire(const struct site *site, struct http_request *r)
{
    const struct route *route = route_find(r->path);
    struct inquiry_options o = {
        .peer = r->peer,
        .local = site->address,
        .user = r->user != NULL && r->user[0] == '\0' ? USER_DEFAULT : r->user,
        .password = r->password,
        .certified_names = r->user == NULL ? tls_conn_users(r->conn) : NULL,
        .done = on_reply,
        .owner = r,
    };
    if (route != NULL) {
        add_command(&o, route, r);
    }
    r->work = inquiry_start(node_server(site->node), &o);
}

static void answer_probe(struct http_request *r, const char *objection)
{
    if (objection == NULL) {
        r->respond(r, "text/plain; charset=utf-8", bytes_of_text("ok\n"));
    } else {
        refuse(r, HTTP_UNAVAILABLE, objection);
    }
}

/* A node that is removed stops by itself, so only one that never joined may be stopped for good. */
static const char *why_needed(const struct site *site, struct http_request *r)
{
    struct bytes value;
    if (r->parameter(r, "forever", &value) && !node_is_guest(site->node)) {
        return "the node is a member";
    }
    if (site->siblings != NULL) {
        return site->siblings->why_needed(site->siblings);
    }
    return node_why_needed(site->node, &node_cluster(site->node)->identity.number, 1);
}

/* The text has none of the node's names, because a foreign page can read it. */
static void refuse_host(struct http_request *r)
{
    char name[ADDRESS_BYTES];
    struct buf why = buf_empty(BUF_UNBOUNDED);
    buf_printf(&why,
               "the Host header does not name this node; call the node by its IP address, or start "
               "it with --http-hosts %s",
               hosts_read_name(r->host, name) ? name : "NAME");
    buf_append(&why, "", 1);
    refuse(r, HTTP_MISDIRECTED, (const char *)why.data);
    buf_deinit(&why);
}

/* A guest can check no login, so it tells only what it waits for, as on its other ports. */
static void answer_as_guest(struct node *node, struct http_request *r)
{
    const struct route *route = route_find(r->path);
    struct buf text = buf_empty(BUF_UNBOUNDED);
    if (route != NULL && route->is_metrics) {
        node_append_guest_metrics(&text);
        r->respond(r, HTTP_TYPE_METRICS, buf_bytes(&text));
    } else if (route != NULL && route->is_doctor) {
        node_write_guest_diagnosis(node, &text);
        pass_as_json(r, buf_bytes(&text));
    } else {
        answer_unavailable(r, bytes_of_text("the node is not in a cluster yet"));
    }
    buf_deinit(&text);
}

static const char *why_not_ready(const struct site *site)
{
    const char *own = node_why_not_ready(site->node);
    return site->siblings != NULL ? site->siblings->why_not_ready(site->siblings, own) : own;
}

static void handle(struct http_handler *handler, struct http_request *r)
{
    const struct site *site = container_of(handler, struct site, handler);
    struct site_siblings *siblings = site->siblings;
    if (strcmp(r->path, "/healthz") == 0) {
        answer_probe(r, NULL);
    } else if (strcmp(r->path, "/readyz") == 0) {
        answer_probe(r, why_not_ready(site));
    } else if (strcmp(r->path, "/writez") == 0) {
        const char *why = why_not_ready(site);
        answer_probe(r, why != NULL ? why : node_why_read_only(site->node));
    } else if (strcmp(r->path, "/startupz") == 0) {
        const char *own = node_why_not_started(site->node);
        answer_probe(r, siblings != NULL ? siblings->why_not_started(siblings, own) : own);
    } else if (strcmp(r->path, "/stopz") == 0) {
        answer_probe(r, why_needed(site, r));
    } else if (r->host == NULL) {
        refuse(r, HTTP_BAD_REQUEST, "the request has no Host header");
    } else if (!hosts_admit(&site->hosts, r->conn, r->host)) {
        audit_refusal(site, r, "host");
        refuse_host(r);
    } else if (!site->waives_certificates && tls_conn_lacks_certificate(r->conn)) {
        audit_refusal(site, r, "certificate");
        refuse(r, HTTP_FORBIDDEN, "a client certificate is needed; see --http-auth-clients");
    } else if (node_is_guest(site->node)) {
        answer_as_guest(site->node, r);
    } else if (node_server(site->node) == NULL) {
        answer_unavailable(r, bytes_of_text(node_why_not_ready(site->node)));
    } else {
        inquire(site, r);
    }
}

static void abandon(struct http_request *r)
{
    if (r->work != NULL) {
        inquiry_cancel(r->work);
    } else {
        siblings_of(r)->abandon(siblings_of(r), r);
    }
}

const struct http_handler site_handler = {.handle = handle, .abandon = abandon};
