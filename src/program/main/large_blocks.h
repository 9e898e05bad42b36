/* The part of the program's malloc that the C library does not declare. */
#ifndef MAIN_LARGE_BLOCKS_H
#define MAIN_LARGE_BLOCKS_H

#define LARGE_BLOCKS_TRIM_MS 1000u

/* Returns some of the memory to the system that has been free since the last call. */
void large_blocks_trim(void);

#endif
