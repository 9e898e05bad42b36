/*
 * Redis keeps some types in modules. In a payload, such a value is the id of its type and a list of
 * tagged fields. This table has those that Dougong has built in. All have LAYOUT_BYTES.
 */
#ifndef COMMAND_RDB_MODULE_H
#define COMMAND_RDB_MODULE_H

#include "command/rdb/output.h"
#include "command/rdb/reader.h"
#include "model/keyspace/string/string.h"

/* MODULE LIST gives this for each. It stands for 8.0.0, whose replies they have. */
#define RDB_MODULE_VERSION 80000
#define RDB_MODULE_NAME_BYTES 9u

enum rdb_field {
    RDB_FIELD_END,
    RDB_FIELD_SIGNED,
    RDB_FIELD_UNSIGNED,
    RDB_FIELD_FLOAT,
    RDB_FIELD_DOUBLE,
    RDB_FIELD_STRING,
};

/* Receives the two arguments of a command that follow its key. */
typedef void (*rdb_command_fn)(void *ctx, struct bytes first, struct bytes second);

struct rdb_module {
    const char *name;
    enum object_type type;
    unsigned encoding; /* the version of the fields, which is part of the id */
    /* Reads the fields before the end mark into the stored form. `out` is empty. */
    enum rdb_verdict (*read)(struct rdb_input *in, struct buf *out);
    /* Appends those fields. Returns false if the string, the output or the value has failed. */
    bool (*write)(struct string *value, struct rdb_output *out);
    /* Gives the commands that create what `read` has returned, if it is too large for RESTORE. */
    void (*recreate)(struct bytes value, rdb_command_fn fn, void *ctx);
    const char *recreated_by; /* the name of those commands */
    bool goes_in_pieces;      /* None of them has more than RDB_PIECE_BYTES. */
    const char *copied_by;    /* what a client can use if a value is too large for DUMP */
};

/* The list ends with NULL. */
extern const struct rdb_module *const rdb_modules[];
/* Returns NULL for a type that Redis has itself. */
const struct rdb_module *rdb_module_of(enum object_type type);

/* The high bits of an id spell the name of the type. */
void rdb_module_name(uint64_t id, char out_name[RDB_MODULE_NAME_BYTES + 1]);
/*
 * Reads a whole value into an empty buffer, and fails as TOO_LARGE beyond that buffer's maximum.
 * Returns MODULE for another module, or for another encoding.
 */
enum rdb_verdict rdb_module_read(struct view *view,
                                 uint64_t seed,
                                 struct bytes value,
                                 struct buf *out,
                                 enum object_type *out_type);
/* Appends the id and the fields of a stored object. It fails like rdb_module.write. */
bool rdb_module_write(struct string *value, struct rdb_output *out);
/* Beyond the stored bytes, that appends at most this much. */
#define RDB_MODULE_EXTRA_BYTES (64u * KIB)

/* These take one field. They fail the decoder if the next one is of another kind. */
uint64_t rdb_take_unsigned_field(struct rdb_input *in);
double rdb_take_double_field(struct rdb_input *in);
/* The string may lie in `scratch`, whose maximum limits it. */
enum rdb_verdict rdb_take_string_field(struct rdb_input *in,
                                       struct buf *scratch,
                                       struct bytes *out);

void rdb_append_unsigned_field(struct rdb_output *out, uint64_t value);
void rdb_append_double_field(struct rdb_output *out, double value);
/* Appends a range of a stored value. It fails like rdb_module.write. */
bool rdb_append_string_field(struct rdb_output *out, struct string *s, size_t offset, size_t size);

#endif
