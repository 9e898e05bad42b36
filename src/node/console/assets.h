/* The files of the console's page. The build embeds them into the program. */
#ifndef CONSOLE_ASSETS_H
#define CONSOLE_ASSETS_H

#include <stddef.h>

#include "base/bytes.h"

struct console_asset {
    const char *path; /* as in a request, such as "/console.css" */
    const char *type; /* the value of Content-Type */
    struct bytes content;
};

/* tools/embed-console generates these two from the folder `page`. */
extern const struct console_asset console_assets[];
extern const size_t console_asset_count;

/* Returns NULL if there is no such file. The page itself is "/". */
const struct console_asset *console_asset_find(const char *path);

#endif
