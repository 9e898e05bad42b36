/* The version of Redis whose commands this server has. Clients choose their commands by it. */
#ifndef BASE_REDIS_VERSION_H
#define BASE_REDIS_VERSION_H

#include <stdbool.h>

struct redis_version {
    const char *text;
    int number; /* a byte for each part */
};

/* A cluster that is held back below LEVEL_REDIS_8 refuses later commands, so it promises none. */
static inline struct redis_version redis_version(bool is_held_back)
{
    return is_held_back ? (struct redis_version){"7.0.15", 0x07000f}
                        : (struct redis_version){"7.4.7", 0x070407};
}

#endif
