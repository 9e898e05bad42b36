/* This node's health report, and the commands that examine the reports of all nodes. */
#ifndef NODE_REPORT_DOCTOR_H
#define NODE_REPORT_DOCTOR_H

#include "command/command.h"

/* This answers QUESTION_HEALTH. The owner is the node's struct cluster. */
void node_report_health(void *owner, struct buf *out);
/* These implement command_server.health, .doctor and .holds. */
void node_write_checkup(void *owner, struct command_call *call);
void node_write_diagnosis(void *owner, struct command_call *call);
void node_write_holds(void *owner, struct command_call *call);

#endif
