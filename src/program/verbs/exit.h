/* Exit statuses in addition to EXIT_SUCCESS and EXIT_FAILURE. */
#ifndef VERBS_EXIT_H
#define VERBS_EXIT_H

#define EXIT_USAGE 2 /* wrong arguments: nothing was done */
/* These are of `dougong lock`, and follow sysexits.h and the shells. */
#define EXIT_UNAVAILABLE 69 /* No node answered, or the request was refused. */
#define EXIT_LOCK_LOST 75   /* The command was ended. */
#define EXIT_CANNOT_RUN 126
#define EXIT_NOT_FOUND 127
#define EXIT_SIGNALLED 128 /* The number of the signal is added. */

#endif
