/*
 * Checks that the history of one key is linearizable: each operation must appear to take effect at
 * one instant between its call and its return. It uses Wing and Gong's search with Lowe's
 * memoization, as Porcupine does. An operation with an unknown outcome takes effect at any time
 * after its call, or never. The operations of one session (a connection) that have known outcomes
 * take effect in call order (ORD-7).
 */
#ifndef SIM_CHECKERS_LINEARIZABILITY_H
#define SIM_CHECKERS_LINEARIZABILITY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/bytes.h"

#define LINEAR_UNKNOWN UINT64_MAX

enum linear_kind {
    LINEAR_GET,
    LINEAR_SET,
    LINEAR_SET_NX,
    LINEAR_DEL,
    LINEAR_INCR,
    LINEAR_EXISTS,
    LINEAR_EXPIRE,  /* PEXPIRE, PEXPIREAT */
    LINEAR_PERSIST, /* expiry is not modelled, so success only shows that the key existed */
    LINEAR_GETEX,   /* a GET that gives the key an expiry */
};

/* The type of a key's value. A text is identified by a number, and INCR on it is an error. */
enum linear_type {
    LINEAR_ABSENT,
    LINEAR_INTEGER,
    LINEAR_TEXT,
};

struct linear_value {
    enum linear_type type;
    int64_t number;
};

struct linear_operation {
    uint32_t session;
    enum linear_kind kind;
    uint64_t call_us;
    uint64_t return_us;           /* LINEAR_UNKNOWN if the outcome is unknown */
    struct linear_value argument; /* the value of SET or SET_NX */
    struct linear_value value;    /* what GET or GETEX saw */
    /* The key existed (DEL, EXISTS, EXPIRE), was set (SET_NX), or had an expiry (PERSIST). */
    bool is_done;
    bool is_refused;  /* INCR: the value was not an integer */
    int64_t number;   /* INCR: the result */
    uint64_t ttl_ms;  /* SET, EXPIRE, GETEX: the time to live; 0 for none */
    bool is_absolute; /* the expiry was sent as call time plus ttl_ms */
};

enum linear_verdict {
    LINEAR_OK,
    LINEAR_FAILED,
    LINEAR_BUDGET, /* gave up: neither proven nor refuted */
};

struct linear_result {
    enum linear_verdict verdict;
    uint64_t steps;
};

/*
 * Checks the history of an initially absent key in at most `budget` search steps. Operations must
 * be in call order, and a session's known operations also in return order. Unless the verdict is
 * OK, the history around the point where the search got furthest is appended to out_report, which
 * may be NULL.
 */
struct linear_result linear_check(const struct linear_operation *operations,
                                  size_t count,
                                  uint64_t budget,
                                  struct buf *out_report);

/*
 * Returns whether op's result is possible in state `before`, and gives the state after it. It is
 * public so that tests can build a brute-force checker.
 */
bool linear_apply(const struct linear_operation *op,
                  struct linear_value before,
                  struct linear_value *out_after);

static inline bool linear_value_equal(struct linear_value a, struct linear_value b)
{
    return a.type == b.type && a.number == b.number;
}

static inline bool linear_is_unknown(const struct linear_operation *op)
{
    return op->return_us == LINEAR_UNKNOWN;
}

/* Prints an operation for a report, as in "SET v17 -> ok". */
void linear_print(const struct linear_operation *op, struct buf *out);
/* Prints a value as "nil", "17" or "v17". */
void linear_print_value(struct linear_value v, struct buf *out);

#endif
