/*
 * Turns the commands of any client into a call of a Lua script. The script is an interpreter: it
 * runs the commands that its arguments spell and returns their replies, as EXEC would. So every
 * checker judges scripts as it judges the commands themselves.
 *
 * The interpreter also knows these verbs, which stand among the commands:
 * - `@note key pool` stores a text made of the clock, chance and the state of the interpreter. It
 *   answers the old text and the new one.
 * - `@move from to` moves a random amount. It answers both balances, each before and after.
 * - `@even key command unit` ends the script and answers the key's length, if that is odd.
 * - `@raise` ends the script with an error that contains SCRIPTS_RAISED.
 * - `@spin rounds` only takes time.
 */
#ifndef SIM_CLIENTS_SCRIPTS_H
#define SIM_CLIENTS_SCRIPTS_H

#include "base/protocol/resp_reply.h"
#include "command/sandbox/sandbox.h"
#include "sim/machine/env.h"

#define SCRIPTS_LOADS_MAX 24u
#define SCRIPTS_RAISED "raised on purpose"

/* A load is a SCRIPT LOAD or a FUNCTION LOAD. Its text is unique, and no EVAL ever carries it. */
struct script_load {
    unsigned number;
    char digest[SANDBOX_DIGEST_BYTES];
};

struct scripts {
    struct sim_network *network;
    bool is_on;
    bool are_many; /* scripts_wrap_some takes a quarter of the commands. */
    unsigned load_next;
    struct script_load loads[SCRIPTS_LOADS_MAX]; /* the acknowledged ones, oldest first */
    unsigned load_count;
};

enum script_reply {
    SCRIPT_REPLY_ALL,   /* an array with the reply of each command */
    SCRIPT_REPLY_FIRST, /* only the reply of the first command */
};

/* Returns whether clients may send scripts, which no node may then refuse for lack of the level. */
bool scripts_are_usable(struct scripts *s);
/*
 * Replaces the commands in out from offset `from` on with one call of a script. Returns whether the
 * call names a loaded text instead of carrying one.
 */
bool scripts_wrap(struct scripts *s,
                  struct prng *p,
                  struct buf *out,
                  size_t from,
                  enum script_reply reply);
/* Replaces some of the commands in out with scripts that give the same replies. */
void scripts_wrap_some(struct scripts *s, struct prng *p, struct buf *out);

/* Appends a SCRIPT LOAD or a FUNCTION LOAD, and returns its number. */
unsigned scripts_put_load(struct scripts *s, struct buf *out);
/* Returns whether v acknowledges that load. If so, later calls rely on it. */
bool scripts_take_load(struct scripts *s, unsigned number, const struct resp_value *v);
/* Appends a call of the i-th acknowledged load that runs no command, and so answers "*0". */
void scripts_put_probe(const struct scripts *s, unsigned i, struct buf *out);

/* Returns whether the error says that a script has changed nothing, for a reason that may hold. */
bool scripts_explain_refusal(const struct scripts *s, struct bytes error);

#endif
