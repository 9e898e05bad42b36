/* A node counts what has made its clients fail in the last minute, by the causes of failures.def.
 */
#ifndef DOCTOR_FAILURES_H
#define DOCTOR_FAILURES_H

#include "base/bytes.h"

#define FAILURES_PERIODS 12u
#define FAILURES_PERIOD_MS 5000u
/* Longer texts are cut. */
#define FAILURE_TEXT_BYTES 160u

enum failure_cause {
#define CAUSE(name, finding, note_from, warning_from, lasts_s, what) FAILURE_##name,
#include "planning/doctor/failures.def"
    FAILURE_CAUSE_COUNT,
    /* These are not counted. */
    FAILURE_STATE,
    FAILURE_MISTAKE,
    FAILURE_ROUTINE,
};

/* The bytes are borrowed, and each may be empty. */
struct failure {
    struct bytes port;   /* the address at which the client came in */
    struct bytes client; /* its own address */
    struct bytes reason;
};

struct failure_summary {
    uint32_t count;
    uint32_t age_ms; /* of the last */
    struct failure last;
};

struct failure_count {
    uint32_t periods[FAILURES_PERIODS]; /* a ring that ends with the period of last_ms */
    uint64_t last_ms;
    char port[FAILURE_TEXT_BYTES];
    char client[FAILURE_TEXT_BYTES];
    char reason[FAILURE_TEXT_BYTES];
};

/* It begins as zeros. */
struct failures {
    struct failure_count of[FAILURE_CAUSE_COUNT];
};

/* Takes the text of an error, without its minus. EXECABORT has the cause of the one it quotes. */
enum failure_cause failure_cause_of_error(struct bytes text);
/* Ignores a cause that is not counted. The time is monotonic. */
void failures_add(struct failures *all,
                  enum failure_cause cause,
                  const struct failure *failure,
                  uint64_t now_ms);
/* The summary borrows from `all`. */
struct failure_summary failures_summarize(const struct failures *all,
                                          enum failure_cause cause,
                                          uint64_t now_ms);

#endif
