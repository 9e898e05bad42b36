/* Linux has these clocks of the calling thread, but its headers have no names for them. */
#ifndef UNIT_TICK_CLOCKS_H
#define UNIT_TICK_CLOCKS_H

#include <time.h>

/* It adds to this one at each timer tick that finds the thread running. */
#define CLOCK_THREAD_TICKS ((clockid_t)-4)
/* This one has only the ticks that find it outside the kernel. */
#define CLOCK_THREAD_USER_TICKS ((clockid_t)-3)

#endif
