/* Finds how many cores this process can use, and from that the default of --io-threads. */
#ifndef MAIN_CORES_H
#define MAIN_CORES_H

#include <stdint.h>

/* Returns the cores of the affinity mask, or those of the quota if they are fewer. */
uint32_t cores_usable(void);
/* Returns what `--nodes auto` means with so many cores. */
uint32_t cores_nodes(uint32_t cores);
/* Returns the default of --io-threads, which counts the loop, for a node with so many cores. */
uint32_t cores_io_threads(uint32_t cores);

#endif
