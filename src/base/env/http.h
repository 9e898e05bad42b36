/* This is the interface between adapters/mhd, which speaks HTTP, and the room that answers. */
#ifndef ENV_HTTP_H
#define ENV_HTTP_H

#include "base/env/env.h"

#define HTTP_TYPE_JSON "application/json"
#define HTTP_TYPE_METRICS "text/plain; version=0.0.4; charset=utf-8"

enum http_status {
    HTTP_OK = 200,
    HTTP_BAD_REQUEST = 400,
    HTTP_UNAUTHORIZED = 401,
    HTTP_FORBIDDEN = 403,
    HTTP_NOT_FOUND = 404,
    HTTP_METHOD_NOT_ALLOWED = 405,
    HTTP_CONTENT_TOO_LARGE = 413,
    HTTP_MISDIRECTED = 421,
    HTTP_HEADERS_TOO_LARGE = 431,
    HTTP_INTERNAL_ERROR = 500,
    HTTP_UNAVAILABLE = 503,
};

/* A GET or HEAD. It and its texts are valid until it is answered or abandoned. */
struct http_request {
    struct http_handler *handler;
    const struct env_conn *conn;
    const char *peer;
    const char *path; /* decoded, and without the query */
    const char *host; /* NULL if that header is missing */
    const char *user; /* NULL without credentials for Basic authentication */
    const char *password;
    void *work; /* belongs to the handler */
    /* Returns false if the query has no such parameter. */
    bool (*parameter)(struct http_request *r, const char *name, struct bytes *out_value);
    /* One of these two answers the request. The second sends {"error": why}. */
    void (*respond)(struct http_request *r, const char *type, struct bytes body);
    void (*refuse)(struct http_request *r, enum http_status status, struct bytes why);
};

struct http_handler {
    /* The callee answers at once or later. */
    void (*handle)(struct http_handler *handler, struct http_request *r);
    /* The connection of an unanswered request has ended. */
    void (*abandon)(struct http_request *r);
};

#endif
