#include "mhd_response.h"

#include <microhttpd.h>

#include "base/assert.h"
#include "base/escape.h"

/* A browser runs only the console's own files, and shows or lends nothing to another site. */
static const char *const common_headers[][2] = {
    {"Content-Security-Policy",
     "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"},
    {"X-Content-Type-Options", "nosniff"},
    {"Cross-Origin-Resource-Policy", "same-origin"},
    {"Referrer-Policy", "no-referrer"},
    {"Cache-Control", "no-store"},
};

static void add_header(struct MHD_Response *response, const char *name, const char *value)
{
    enum MHD_Result added = MHD_add_response_header(response, name, value);
    ensure(added == MHD_YES);
}

struct MHD_Response *mhd_response_of(const char *type, struct bytes body)
{
    struct MHD_Response *response = MHD_create_response_from_buffer(body.size,
                                                                    (void *)(uintptr_t)body.data,
                                                                    MHD_RESPMEM_MUST_COPY);
    ensure(response != NULL);
    add_header(response, "Content-Type", type);
    for (size_t i = 0; i < COUNT_OF(common_headers); i++) {
        add_header(response, common_headers[i][0], common_headers[i][1]);
    }
    return response;
}

struct MHD_Response *mhd_response_of_error(enum http_status status, struct bytes why)
{
    struct buf body;
    buf_init(&body, SIZE_MAX / 2);
    buf_append_text(&body, "{\"error\":");
    escape_json(&body, why);
    buf_append_text(&body, "}\n");
    struct MHD_Response *response = mhd_response_of(HTTP_TYPE_JSON, buf_bytes(&body));
    buf_deinit(&body);
    if (status == HTTP_UNAUTHORIZED) {
        add_header(response, "WWW-Authenticate", "Basic realm=\"Dougong\", charset=\"UTF-8\"");
    } else if (status == HTTP_METHOD_NOT_ALLOWED) {
        add_header(response, "Allow", "GET, HEAD");
    }
    return response;
}
