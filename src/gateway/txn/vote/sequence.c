/*
 * This file decides which attempts are sequenced. They take three rounds instead of one, but never
 * conflict with each other, so a transaction is sequenced once it has met a conflict or expects
 * one.
 */
#include "gateway/txn/internal.h"

/* Other kinds of transactions may keep refusing it. After so many attempts it queues as they do. */
#define SEQUENCED_ATTEMPTS_MAX 4u
/* An attempt with a lost group stalls the watermark. The sequencer keeps so many records behind it.
 */
#define SEQUENCER_RECORDS_MAX 32768u
/* A group keeps the commands from the vote on, and runs most of them twice. */
#define SEQUENCED_BODY_BYTES (2u * MIB)

/* A predecessor could make the source of a copy far larger than the vote has found it (SEQ-4). */
static bool cannot_fail(const struct txn_plan *plan)
{
    for (size_t i = 0; i < plan->command_count; i++) {
        const struct command *command = plan->commands[i].command;
        if (!plan_may_combine(command) || (command->flags & COMMAND_COPIES) != 0) {
            return false;
        }
    }
    for (uint32_t i = 0; i < plan->group_count; i++) {
        if (plan->groups[i].compare_count > 0 || plan->groups[i].body.size > SEQUENCED_BODY_BYTES) {
            return false;
        }
    }
    return true;
}

bool txn_may_sequence(const struct txn *t)
{
    return t->attempts <= SEQUENCED_ATTEMPTS_MAX &&
           (t->plan.way == TXN_WAY_VOTE || t->plan.way == TXN_WAY_READ) && !t->is_strict &&
           !t->publishes && !t->lacks_sequencer && txn_has_level(t->m, LEVEL_PIPELINES) &&
           cannot_fail(&t->plan);
}

bool txn_has_sequencer(struct txn_manager *m)
{
    if (m->sequence_last - txn_watermark(m, TXN_SEQUENCER) >= SEQUENCER_RECORDS_MAX) {
        return false;
    }
    if (router_is_heard(m->router, TXN_SEQUENCER)) {
        return true;
    }
    /* A node without a replica learns of a leader only by asking. */
    txn_watermark_tell(&m->groups[TXN_SEQUENCER]);
    return false;
}

struct bytes txn_predecessor_of(const struct txn_part *part)
{
    const struct txn_attempt *attempt = part->attempt;
    static const uint8_t nobody[TXN_ID_BYTES];
    struct txn_answer answer;
    if (attempt->is_finished) {
        return bytes_of(nobody, sizeof nobody); /* The sequencer has forgotten it (RECOVER-5). */
    }
    return txn_answer_of(&attempt->parts[0].call, &answer)
               ? txn_predecessor_in(answer.replies, buf_bytes(&attempt->participants), part->group)
               : (struct bytes){0};
}
