/* Lays a value out for people to read, as the options of JSON.GET ask. */
#ifndef JSON_LAYOUT_H
#define JSON_LAYOUT_H

#include "model/json/text.h"

struct json_layout {
    struct bytes indent;  /* once for each level, at the start of a line */
    struct bytes newline; /* before each item, and before the end of a container that has any */
    struct bytes space;   /* behind a colon */
};

static inline bool json_layout_is_compact(const struct json_layout *layout)
{
    return layout->indent.size + layout->newline.size + layout->space.size == 0;
}

void json_lay_out(struct json_job *job,
                  const struct json_layout *layout,
                  struct bytes value,
                  struct buf *out);

#endif
