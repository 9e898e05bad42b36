/* Tells the operator what a rescued backup holds, and what it may lack (RESCUE-5). */
#ifndef MAIN_RESCUE_REPORT_H
#define MAIN_RESCUE_REPORT_H

#include "program/rescue/rescue.h"

void rescue_report(const struct rescue *r, const struct backup_counts *counts);

#endif
