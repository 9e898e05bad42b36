/* `dougong drain NODE` and `dougong remove NODE` give the cluster an order and watch it work. */
#ifndef VERBS_ORDER_H
#define VERBS_ORDER_H

#include <stdbool.h>

/* Takes the arguments after the verb, and returns the exit status. */
int order_run(bool is_removal, int arg_count, char **args);

#endif
