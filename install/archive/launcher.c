/*
 * This is bin/dougong of the archive, which tools/build-dist links statically. A program can name
 * its loader only by a fixed path, so this one finds the bundled loader and executes it. The
 * process keeps its id, its signals and its environment, which the user's commands inherit.
 */
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <unistd.h>

#include "program/main/bundle.h"

#define EXIT_CANNOT_RUN 127 /* as from a shell or a loader */
#define LOADER_OPTION "--library-path"
#define LOADER_WORDS 4u

static bool find_top(char out[PATH_MAX])
{
    /* A bare root may lack /proc. */
    const char *executed = (const char *)getauxval(AT_EXECFN);
    if (realpath("/proc/self/exe", out) == NULL && realpath(executed, out) == NULL) {
        return false;
    }
    for (int i = 0; i < 2 && out[0] == '/'; i++) {
        *strrchr(out, '/') = '\0';
    }
    return true;
}

/* Whoever restarts a node with the line that ps showed also repeats the words for the loader. */
static int count_repeated(int argc, char **argv, const char *program)
{
    for (int i = 2; i < argc && i < (int)LOADER_WORDS; i++) {
        if (strcmp(argv[1], LOADER_OPTION) == 0 && strcmp(argv[i], program) == 0) {
            return i;
        }
    }
    return 0;
}

int main(int argc, char **argv)
{
    char top[PATH_MAX];
    if (!find_top(top)) {
        perror("dougong: cannot reach the folder of this program");
        return EXIT_CANNOT_RUN;
    }
    char loader[PATH_MAX + sizeof(BUNDLE_LOADER)];
    char program[PATH_MAX + sizeof(BUNDLE_PROGRAM)];
    (void)snprintf(loader, sizeof(loader), "%s" BUNDLE_LOADER, top);
    (void)snprintf(program, sizeof(program), "%s" BUNDLE_PROGRAM, top);
    /* $ORIGIN is the program's folder. The loader would split that folder's own name at a colon. */
    char *first[LOADER_WORDS] = {"dougong", LOADER_OPTION, "$ORIGIN", program};
    char **words = calloc(LOADER_WORDS + (size_t)argc + 1, sizeof(*words));
    if (words != NULL) {
        int repeated = count_repeated(argc, argv, program);
        memcpy(words, first, sizeof(first));
        memcpy(words + LOADER_WORDS,
               argv + 1 + repeated,
               (size_t)(argc - repeated) * sizeof(*words));
        (void)execv(loader, words);
    }
    const char *hint = "; keep the archive's files together, and link to its bin/dougong";
    (void)fprintf(stderr,
                  "dougong: %s: %s%s\n",
                  loader,
                  strerror(errno),
                  errno == ENOENT ? hint : "");
    free(words);
    return EXIT_CANNOT_RUN;
}
