/*
 * Results of functions that can fail. Outputs are untouched unless the status is STATUS_OK. Cold
 * paths (startup, configuration, files) also fill in a struct error, to which each caller prepends
 * its context: "open log: segment 40: checksum mismatch".
 */
#ifndef BASE_STATUS_H
#define BASE_STATUS_H

#include <stdbool.h>

#define MUST_CHECK __attribute__((warn_unused_result))

enum status {
#define STATUS(name, class, prefix, text) STATUS_##name,
#include "base/status.def"
#undef STATUS
    STATUS_COUNT
};

enum status_class {
    STATUS_CLASS_OK,
    STATUS_CLASS_REJECTED,
    STATUS_CLASS_RETRY,
    STATUS_CLASS_UNKNOWN,
    STATUS_CLASS_HALTED,
};

const char *status_name(enum status s);
const char *status_text(enum status s);
const char *status_prefix(enum status s);
enum status_class status_class(enum status s);

struct error {
    enum status code;
    char text[1024];
    bool has_advice; /* The text ends with what the operator can do; see error_advise. */
};

/*
 * Sets the code and text of e, which may be NULL. Returns code, to allow `return error_set(...)`.
 */
enum status error_set(struct error *e, enum status code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Prepends "<text>: " to the text of e and sets its code. Returns code. e may be NULL. */
enum status error_wrap(struct error *e, enum status code, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* Appends "; <advice>" to the text of e and sets its code. Returns code. e may be NULL. */
enum status error_advise(struct error *e, enum status code, const char *advice);
/* Adds a failure to those that `all` lists, which begins as all zeros. */
void error_join(struct error *all, enum status code, const char *text);

#endif
