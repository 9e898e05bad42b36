/* The operating system's side of base/yield.h. */
#ifndef UV_UV_YIELD_H
#define UV_UV_YIELD_H

/* Installs the real scheduler, with full shares. The calling thread itself never yields. */
void uv_yield_reset(void);
/*
 * Works like unlink(2). A thread that yields frees a large file in steps, unless the file has
 * another name or a reader (UV-22).
 */
int uv_yield_unlink(const char *path);

#endif
