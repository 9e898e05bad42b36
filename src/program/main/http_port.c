#include "program/main/http_port.h"

#include <strings.h>

#include "adapters/mhd/mhd.h"
#include "adapters/uv/uv_env.h"
#include "program/main/own_names.h"
#include "security/tls/tls.h"

/* A browser opens six connections, and a probe and a scrape must fit beside them. */
#define CONNECTIONS_MIN 8u

static const char needs_tls[] = "HTTP/1.1 400 Bad Request\r\n"
                                "Content-Type: " HTTP_TYPE_JSON "\r\n"
                                "Connection: close\r\n\r\n"
                                "{\"error\":\"this port needs TLS; use https\"}\n";

enum status http_port_open(void *ctx, struct node *node, struct tls *tls, struct error *error)
{
    struct http_port *p = ctx;
    const struct options *o = p->options;
    struct env *env = uv_env_port(p->env);
    if (o->http == NULL) {
        return STATUS_OK;
    }
    unsigned files = uv_env_keep_files(p->env,
                                       CONNECTIONS_MIN * MHD_FILES_PER_CONNECTION,
                                       LIMIT_HTTP_CONNECTIONS * MHD_FILES_PER_CONNECTION);
    if (files == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "--http: too few files may be open; raise `ulimit -n`");
    }
    buf_init(&p->names, BUF_UNBOUNDED);
    own_names_find(p->sibling != NULL ? &p->sibling->server : o, &p->names);
    p->site = (struct site){
        .handler = site_handler,
        .env = uv_env_port(p->env),
        .node = node,
        .address = o->http,
        .hosts = {.own = (const char *)p->names.data, .listed = o->http_hosts},
        .waives_certificates =
            o->http_auth_clients != NULL && strcasecmp(o->http_auth_clients, "no") == 0,
    };
    if (p->sibling != NULL) {
        server_site_init(&p->server, p->sibling, env, node);
        p->site.siblings = &p->server.hooks;
    }
    p->mhd = mhd_create(env, &p->site.handler, files);
    struct env_listener *listener = mhd_listener(p->mhd);
    bool has_tls = o->tls_port != 0;
    enum status s =
        has_tls ? tls_listen(tls, TLS_PORT_HTTP, o->http, listener, bytes_of_text(needs_tls), error)
                : env_listen(env, o->http, listener, error);
    if (s != STATUS_OK) {
        return error_wrap(error, s, "--http");
    }
    env_log(env,
            ENV_LEVEL_INFO,
            "http_listening url=%s://%s/",
            has_tls ? "https" : "http",
            o->http);
    return STATUS_OK;
}

void http_port_deinit(struct http_port *p)
{
    mhd_destroy(p->mhd);
    buf_deinit(&p->names);
}
