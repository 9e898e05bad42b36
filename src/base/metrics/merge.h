/* This module makes one text for Prometheus of those that several nodes have written. */
#ifndef METRICS_MERGE_H
#define METRICS_MERGE_H

#include "base/bytes.h"

/*
 * Each series gets the label, with the position of its text from 1 on. A text is empty, or has the
 * same metrics in the same order as the others. All of them are consumed.
 */
void metrics_merge(struct bytes *texts, uint32_t count, const char *label, struct buf *out);

#endif
