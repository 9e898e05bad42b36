/* Collects the facts about this process that INFO shows. */
#ifndef MAIN_PROCESS_H
#define MAIN_PROCESS_H

#include "node/node.h"

/* Fields that the system does not report stay 0 or empty. */
void process_describe(struct node_process *out);
/* These implement node_options.count_files and .loop_cpu_us. */
uint64_t process_count_files(uint64_t *out_max);
uint64_t process_loop_cpu_us(struct env *env);
/* Call it on the loop about once a second, with the number of nodes that share the cores. */
void process_watch_cores(struct env *env, uint32_t siblings);

/* Lets SIGTERM and SIGINT end process 1 of a container, for which the kernel would drop them. */
void process_heed_signals(void);

#endif
