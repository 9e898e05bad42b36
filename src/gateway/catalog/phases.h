/* The commands about loads and their deltas share these steps of a routine. */
#ifndef GATEWAY_CATALOG_PHASES_H
#define GATEWAY_CATALOG_PHASES_H

#include "gateway/catalog/internal.h"

/* In this hash of the metadata group, the users of a backup wait for the end of its load. */
#define STAGED_KEY "load"
#define STAGED_FIELD "users"

/* phases.c */
MUST_CHECK bool load_pause(struct catalog_routine *routine);
MUST_CHECK bool load_send_order(struct catalog_routine *routine,
                                uint32_t group,
                                enum command_id id,
                                const struct loading_order *order);
/* Sends the order to all groups that own slots. */
MUST_CHECK bool load_send_to_each(struct catalog_routine *routine,
                                  enum command_id id,
                                  const struct loading_order *order,
                                  routine_take_fn take,
                                  void *context);
MUST_CHECK bool load_decode_report(struct catalog_routine *routine,
                                   struct bytes text,
                                   struct loading_report *out_report);
/* Sends a group LOADSTEP, or LOADLOOK, which leaves the order undone. */
MUST_CHECK bool load_ask(struct catalog_routine *routine,
                         uint32_t group,
                         enum command_id id,
                         const struct loading_order *order,
                         struct loading_report *out_report);
/* Adds a group's bytes and its use to the struct loading_facts of all. */
MUST_CHECK bool load_add_facts(struct catalog_routine *routine,
                               uint32_t group,
                               const struct resp_value *value,
                               void *context);
MUST_CHECK bool load_read_state(struct catalog_routine *routine, struct loading_state *out_state);
/* Proposes a phase. The state is then that of the metadata group, where another may have won. */
MUST_CHECK bool load_decide(struct catalog_routine *routine,
                            struct loading_state *state,
                            enum loading_phase phase);
/* Returns false without a reply if a group cannot close because it is not empty. */
MUST_CHECK bool load_tell_groups(struct catalog_routine *routine,
                                 struct loading_order order,
                                 enum loading_phase phase);
/* No group opens while a node may still trust its copy of the earlier users (LOAD-8). */
MUST_CHECK bool load_install_users(struct catalog_routine *routine);
/* Goes on until the cluster loads or is open. A routine that another has overtaken loses its pass.
 */
MUST_CHECK bool load_settle(struct catalog_routine *routine, struct loading_state *state);
MUST_CHECK bool load_read_settled(struct catalog_routine *routine, struct loading_state *out_state);

/* loading.c */
/* An argument that is left out is 0. */
MUST_CHECK bool load_read_number(struct catalog_routine *routine,
                                 size_t arg,
                                 uint64_t most,
                                 uint64_t *out_number);
/*
 * STATE answers with the reports of all groups, from group 0 on. They have each slot once. Group 0
 * is asked first, so that no other is shown as it was before the phase that this has decided.
 */
void load_report_all(struct catalog_routine *routine);
bool load_is_form(const struct catalog_routine *routine,
                  const char *word,
                  size_t least,
                  size_t most);
MUST_CHECK bool load_check_users(struct catalog_routine *routine, struct bytes stored);

/* switchover.c */
/* LOAD DEMOTE id number [UNDO] */
void load_demote(struct catalog_routine *routine);
/* STANDBY BASE [bytes] */
void standby_serve_base(struct catalog_routine *routine);
/* CATALOG ANCESTRY [branch time] */
void catalog_ancestry(struct catalog_routine *routine);

/* load_limits.c */
void load_report_limits(struct catalog_routine *routine);

/* standby.c */
/* Has all groups apply the delta that is decided. */
MUST_CHECK bool standby_finish_delta(struct catalog_routine *routine, struct loading_state *state);
/* Drops an undecided delta if the map plans a split. */
void standby_yield_to_split(struct catalog_routine *routine, struct loading_state *state);

#endif
