/* Runs the nodes of `dougong server --nodes N` as child processes. */
#ifndef MAIN_SIBLINGS_SUPERVISOR_H
#define MAIN_SIBLINGS_SUPERVISOR_H

#include "program/main/siblings/sibling.h"

/* Runs a node in a child, and returns its exit status. */
typedef int supervisor_serve(struct configuration *c, struct sibling *sibling);

/* Returns the server's exit status. The process must have a single thread. */
int supervisor_run(struct configuration *c, supervisor_serve *serve);

#endif
