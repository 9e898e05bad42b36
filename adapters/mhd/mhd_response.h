/* Makes responses with the headers that all have. This header is private to the adapter. */
#ifndef MHD_MHD_RESPONSE_H
#define MHD_MHD_RESPONSE_H

#include "base/env/http.h"

struct MHD_Response;

/* Both copy the bytes. */
struct MHD_Response *mhd_response_of(const char *type, struct bytes body);
struct MHD_Response *mhd_response_of_error(enum http_status status, struct bytes why);

#endif
