/* This helper of the build prints the man page, the bash completion or the tables of both. */
#include "base/config/manual.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/limits.h"
#include "base/version.h"
#include "program/verbs/exit.h"

#define TEXT_BYTES_MAX (64u * KIB)

int main(int argc, char **argv)
{
    const char *what = argc == 2 ? argv[1] : "";
    struct buf text = buf_empty(TEXT_BYTES_MAX);
    if (strcmp(what, "man") == 0) {
        manual_man(DOUGONG_VERSION, &text);
    } else if (strcmp(what, "bash") == 0) {
        manual_bash(&text);
    } else if (strcmp(what, "tables") == 0) {
        manual_tables(&text);
    } else {
        (void)fprintf(stderr, "usage: dougong-manual man | bash | tables\n");
        return EXIT_USAGE;
    }
    bool is_written = fwrite(text.data, 1, text.size, stdout) == text.size && fflush(stdout) == 0;
    buf_deinit(&text);
    return is_written ? EXIT_SUCCESS : EXIT_FAILURE;
}
