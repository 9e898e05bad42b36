/* The appender for a real file or pipe. */
#ifndef UV_UV_APPENDER_H
#define UV_UV_APPENDER_H

#include "base/env/appender.h"
#include "base/status.h"

/* A stop waits for a stalled disk no longer than this. */
#define UV_APPENDER_CLOSE_MS 2000u

/* This call waits for the disk. Only its owner may read a new file. */
MUST_CHECK enum status uv_appender_open(const char *path,
                                        struct appender **out_appender,
                                        struct error *error);
/* Writes what is left, and returns how many bytes are lost instead. */
uint64_t uv_appender_close(struct appender *appender);

#endif
