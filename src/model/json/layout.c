#include "model/json/layout.h"

static void begin_line(struct json_job *job,
                       const struct json_layout *layout,
                       size_t depth,
                       struct buf *out)
{
    bool is_good = json_append(job, out, layout->newline);
    for (size_t i = 0; is_good && layout->indent.size > 0 && i < depth; i++) {
        is_good = json_append(job, out, layout->indent);
    }
}

void json_lay_out(struct json_job *job,
                  const struct json_layout *layout,
                  struct bytes value,
                  struct buf *out)
{
    size_t depth = 0;
    while (value.size > 0 && json_spend_freely(job, JSON_WORK_VALUE)) {
        uint8_t c = value.data[0];
        bool opens = c == '[' || c == '{';
        bool closes = c == ']' || c == '}';
        size_t size = opens || closes || c == ',' || c == ':' ? 1 : json_skip(job, value);
        if (opens && value.size > 1 && (value.data[1] == ']' || value.data[1] == '}')) {
            opens = false;
            size = 2;
        }
        if (closes && depth > 0) {
            begin_line(job, layout, --depth, out);
        }
        (void)json_append(job, out, bytes_of(value.data, size));
        value = bytes_from(value, size);
        if (opens || c == ',') {
            depth += opens ? 1 : 0;
            begin_line(job, layout, depth, out);
        } else if (c == ':') {
            (void)json_append(job, out, layout->space);
        }
    }
}
