#include "main/usage.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "main/exit.h"

int usage_refuse(const struct error *error)
{
    (void)fprintf(stderr, "dougong: %s\n", error->text);
    return EXIT_USAGE;
}

int usage_exit_status(enum status s, const struct error *error)
{
    if (s != STATUS_OK) {
        (void)fprintf(stderr, "dougong: %s\n", error->text);
    }
    return s == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

void usage_note_repeated(const char *option)
{
    if (option != NULL) {
        (void)fprintf(stderr, "dougong: %s stands there twice; the last one counts\n", option);
    }
}

void usage_note_small_sizes(const struct options_small_sizes *sizes)
{
    for (uint32_t i = 0; i < sizes->count; i++) {
        (void)fprintf(stderr,
                      "dougong: warning: %s %" PRIu64 " has no unit, so it is %" PRIu64
                      " bytes; did you mean %" PRIu64 "mb?\n",
                      sizes->name[i],
                      sizes->bytes[i],
                      sizes->bytes[i],
                      sizes->bytes[i]);
    }
}
