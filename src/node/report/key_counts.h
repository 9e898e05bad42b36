/*
 * INFO keyspace counts the keys of the whole cluster. So each leader tells the counts of its groups
 * to the nodes that have no vote in them, whenever they have changed.
 */
#ifndef NODE_REPORT_KEY_COUNTS_H
#define NODE_REPORT_KEY_COUNTS_H

#include "node/report/readings.h"

struct key_counts *key_counts_create(struct node *node);
/* Accepts NULL. */
void key_counts_destroy(struct key_counts *k);
/* Sends what is due. Call it in each turn. */
void key_counts_flush(struct key_counts *k, uint64_t now_us);
/* Adds the keys of all groups. */
void key_counts_add_all(const struct key_counts *k, struct key_readings sums[LIMIT_DATABASES]);

#endif
