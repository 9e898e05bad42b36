/*
 * This module holds a set of libraries with an index of their functions. The set's bytes are what
 * the metadata group stores (docs/internals/disk-format.md; golden bytes in
 * tests/unit/gateway/scripts/test_libraries.c). It also has what each library has registered, so
 * that no node needs to run Lua in order to read it.
 */
#ifndef GATEWAY_SCRIPTS_LIBRARIES_H
#define GATEWAY_SCRIPTS_LIBRARIES_H

#include "base/omap.h"
#include "base/shared.h"
#include "base/status.h"
#include "command/sandbox/sandbox.h"

#define LIBRARIES_FORMAT 1u /* the first byte of the stored form */
/* This first byte also says that each later change is announced (revocation.c). */
#define LIBRARIES_FORMAT_ANNOUNCED 2u
#define LIBRARIES_STORED_MAX (1u + LIMIT_LIBRARIES_BYTES)

/* A library borrows from its encoded bytes. */
struct library {
    struct bytes name;
    struct bytes digest;
    struct bytes text;
    struct bytes functions; /* read with library_function_take */
};

void library_function_append(struct buf *functions, const struct sandbox_function *f);
/* These two take the next item off the front, and return false if there is no valid one. */
MUST_CHECK bool library_function_take(struct bytes *functions,
                                      struct sandbox_function *out_function);
MUST_CHECK bool library_take(struct bytes *libraries, struct library *out_library);
void library_append(struct buf *libraries, const struct library *library);

/* This collects what a library registers. The owner sets up and frees both buffers. */
struct registrations {
    struct buf *name; /* of the library */
    struct buf functions;
};

/* This is the callback for sandbox_check_library. */
void library_register(void *registrations, const struct sandbox_function *f);

struct libraries {
    struct buf bytes;      /* the libraries, read with library_take */
    struct shared *memory; /* If not NULL, it owns those bytes. */
    struct omap names;     /* of the libraries, with their digests */
    struct omap functions; /* name in lower case → where it is in `bytes` */
};

void libraries_init(struct libraries *set);
void libraries_deinit(struct libraries *set);
/* Returns a reference that keeps the bytes alive. Nothing may be added to the set afterwards. */
struct shared *libraries_share(struct libraries *set);
/* Appends the stored form. */
void libraries_encode(const struct libraries *set, struct buf *out);
bool libraries_have(const struct libraries *set, struct bytes name);
/* Returns true if the set has a library of that name and with that text. */
bool libraries_have_same(const struct libraries *set, const struct library *library);
/*
 * Copies a library into the set. If it or one of its functions is there already, or a limit is
 * exceeded, this writes an error reply and returns false; the set is then only good to be freed.
 */
MUST_CHECK bool libraries_add(struct libraries *set,
                              const struct library *library,
                              struct buf *error);
/* Finds a function, ignoring case. The program borrows from the set. */
MUST_CHECK bool libraries_find(const struct libraries *set,
                               struct bytes name,
                               struct sandbox_program *out_program,
                               unsigned *out_flags);

#endif
