/* Turns a reply into JSON, for --json and the HTTP port. */
#ifndef PROTOCOL_RESP_JSON_H
#define PROTOCOL_RESP_JSON_H

#include "base/bytes.h"
#include "base/status.h"

/*
 * Appends one JSON value and a newline. Valid UTF-8 is kept, while control characters and invalid
 * bytes become \u00XX. Non-finite numbers become null, and map keys always become strings.
 * Returns MALFORMED, and may leave partial output, unless `reply` is one complete reply.
 */
MUST_CHECK enum status resp_to_json(struct bytes reply, struct buf *out);

#endif
