/* Exit statuses in addition to EXIT_SUCCESS and EXIT_FAILURE. */
#ifndef MAIN_EXIT_H
#define MAIN_EXIT_H

#define EXIT_USAGE 2 /* wrong arguments: nothing was done */

#endif
