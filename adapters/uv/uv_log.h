/* Writes the log lines of the process to stderr, as text or as JSON. */
#ifndef UV_UV_LOG_H
#define UV_UV_LOG_H

#include "base/env/env.h"

/* Writes one line in one piece. It may be called on any thread. */
void uv_log_line(enum env_level level, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Makes each line a JSON object, also that of a failed assertion. Call it before threads exist. */
void uv_log_use_json(void);
/* Makes each line name a sibling, from 1, and its node unless that is 0. */
void uv_log_set_sibling(unsigned sibling, unsigned node);
/* Returns true after either of these, when a message must not be written past the log. */
bool uv_log_takes_all(void);

#endif
