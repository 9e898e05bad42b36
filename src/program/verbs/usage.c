#include "program/verbs/usage.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

#include "adapters/uv/uv_log.h"
#include "program/verbs/exit.h"

void usage_say(enum env_level level, const char *format, ...)
{
    struct error line;
    va_list args;
    va_start(args, format);
    (void)vsnprintf(line.text, sizeof line.text, format, args);
    va_end(args);
    if (uv_log_takes_all()) {
        uv_log_line(level, "%s", line.text);
    } else {
        (void)fprintf(stderr,
                      "dougong: %s%s\n",
                      level == ENV_LEVEL_WARNING ? "warning: " : "",
                      line.text);
    }
}

int usage_refuse(const struct error *error)
{
    usage_error("%s", error->text);
    return EXIT_USAGE;
}

int usage_exit_status(enum status s, const struct error *error)
{
    if (s != STATUS_OK) {
        usage_error("%s", error->text);
    }
    return s == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}

void usage_note_repeated(const char *option)
{
    if (option != NULL) {
        usage_say(ENV_LEVEL_INFO, "%s stands there twice; the last one counts", option);
    }
}

void usage_note_small_sizes(const struct options_small_sizes *sizes)
{
    for (uint32_t i = 0; i < sizes->count; i++) {
        usage_warn("%s %" PRIu64 " has no unit, so it is %" PRIu64 " bytes; did you mean %" PRIu64
                   "mb?",
                   sizes->name[i],
                   sizes->bytes[i],
                   sizes->bytes[i],
                   sizes->bytes[i]);
    }
}
