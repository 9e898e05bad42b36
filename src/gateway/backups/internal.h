/* The files of this room share these functions. Other rooms must not include this header. */
#ifndef GATEWAY_BACKUPS_INTERNAL_H
#define GATEWAY_BACKUPS_INTERNAL_H

#include "gateway/backups/backups.h"
#include "gateway/scripts/scripts.h"
#include "gateway/search/search.h"
#include "gateway/users/users.h"
#include "model/format/cut_message.h"

/* In this hash of the metadata group, the users of a backup wait for the end of its load. */
#define STAGED_KEY "load"
#define STAGED_FIELD "users"

#define LOAD_NEEDS_UPGRADE "ERR this works once all nodes are upgraded"
#define LOAD_AWAITS_UPGRADE "TRYAGAIN all nodes must be up and upgraded first"

/* backups.c */
/* Returns true if this node has the frozen group whose cut_name the bytes begin with. */
bool backups_keep(struct gateway_backups *g, struct bytes about);
/* Stores the present time as that of the last backup. */
MUST_CHECK bool backups_note_time(struct routine *routine);
uint64_t backups_chunk_patience_ms(const struct gateway_backups *g);

/* downloads.c */
void downloads_pull(struct routine *routine, const struct cut_pull *pull);
void downloads_answered(void *state, uint32_t node, uint64_t id, bool is_yes, struct bytes text);
/* Backup 0 stands for all. */
void downloads_end(struct gateway_backups *g, uint64_t backup);

/* records.c */
void records_serve(struct routine *routine);

/* phases.c */
/* Reads the facts of group 0. This needs LEVEL_RESTORED_SETTINGS. */
MUST_CHECK bool load_read_facts(struct routine *routine, struct loading_facts *out_facts);
MUST_CHECK bool load_pause(struct routine *routine);
MUST_CHECK bool load_send_order(struct routine *routine,
                                uint32_t group,
                                enum command_id id,
                                const struct loading_order *order);
/* Sends the order to all groups that own slots. */
MUST_CHECK bool load_send_to_each(struct routine *routine,
                                  enum command_id id,
                                  const struct loading_order *order,
                                  routine_take_fn take,
                                  void *context);
MUST_CHECK bool load_decode_report(struct routine *routine,
                                   struct bytes text,
                                   struct loading_report *out_report);
/* Sends a group LOADSTEP, or LOADLOOK, which leaves the order undone. */
MUST_CHECK bool load_ask(struct routine *routine,
                         uint32_t group,
                         enum command_id id,
                         const struct loading_order *order,
                         struct loading_report *out_report);
/* Looks at all groups that own slots, as for that order, and adds each report to the sum. */
typedef void (*load_add_fn)(void *sum, const struct loading_report *report);
MUST_CHECK bool load_sum_reports(struct routine *routine,
                                 const struct loading_order *order,
                                 load_add_fn add,
                                 void *sum);
/* Adds up the bytes of those groups, and whether they have been used. */
MUST_CHECK bool load_sum_facts(struct routine *routine, struct loading_facts *sum);
MUST_CHECK bool load_read_state(struct routine *routine, struct loading_state *out_state);
/* Proposes a phase. The state is then that of the metadata group, where another may have won. */
MUST_CHECK bool load_decide(struct routine *routine,
                            struct loading_state *state,
                            enum loading_phase phase);
/* Returns false without a reply if a group cannot close because it is not empty. */
MUST_CHECK bool load_tell_groups(struct routine *routine,
                                 struct loading_order order,
                                 enum loading_phase phase);
/* No group opens while a node may still trust its copy of the earlier users (LOAD-8). */
MUST_CHECK bool load_install_users(struct routine *routine);
/* Goes on until the cluster loads or is open. A routine that another has overtaken loses its pass.
 */
MUST_CHECK bool load_settle(struct routine *routine, struct loading_state *state);
MUST_CHECK bool load_read_settled(struct routine *routine, struct loading_state *out_state);

/* loading.c */
void load_serve(struct routine *routine);
MUST_CHECK bool load_stage_users(struct routine *routine, struct bytes stored);
/* An argument that is left out is 0. */
MUST_CHECK bool load_read_number(struct routine *routine,
                                 size_t arg,
                                 uint64_t most,
                                 uint64_t *out_number);
/*
 * STATE answers with the reports of all groups, from group 0 on. They have each slot once. Group 0
 * is asked first, so that no other is shown as it was before the phase that this has decided.
 */
void load_report_all(struct routine *routine);
bool load_is_form(const struct routine *routine, const char *word, size_t least, size_t most);
MUST_CHECK bool load_check_users(struct routine *routine, struct bytes stored);

/* switchover.c */
/* LOAD DEMOTE id number [UNDO] */
void load_demote(struct routine *routine);
/* STANDBY BASE [bytes] */
void standby_serve_base(struct routine *routine);
/* CATALOG ANCESTRY [branch time] */
void ancestry_serve(struct routine *routine);

/* load_limits.c */
void load_report_limits(struct routine *routine);

/* standby.c */
void standby_serve(struct routine *routine);
/* Has all groups apply the delta that is decided. */
MUST_CHECK bool standby_finish_delta(struct routine *routine, struct loading_state *state);
/* Drops an undecided delta if the map plans a split. */
void standby_yield_to_split(struct routine *routine, struct loading_state *state);

#endif
