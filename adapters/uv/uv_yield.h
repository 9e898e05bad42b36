/* The operating system's side of base/yield.h. */
#ifndef UV_UV_YIELD_H
#define UV_UV_YIELD_H

/* Installs the real scheduler, with full shares. The calling thread itself never yields. */
void uv_yield_reset(void);
/*
 * Removes a file by `remove_name`, which works like unlink(2), and returns as that does. A thread
 * that yields then frees a large file in steps, unless it has another name or a reader (UV-22).
 */
int uv_yield_unlink(const char *path, int (*remove_name)(const char *path));

#endif
