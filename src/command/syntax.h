/*
 * The column `syntax` of the command table, and the tree of arguments that COMMAND DOCS derives
 * from it. The notation is that of Redis' manual, with types, and with shorter repetitions:
 *
 *     NX            A word without lower-case letters is a token, which is typed as it stands.
 *     member        Any other word is a value. The name `key` or `pattern` is also its type.
 *     count:int     The other types are int, double and time. `name:key` and `key:string` work too.
 *     [a b]         This is optional.
 *     <a b>         This is required, and belongs together.
 *     a | b         These are alternatives, inside either kind of brackets.
 *     a ...         The word or the bracket before the dots may be repeated.
 *
 * A token at the start of a bracket or an alternative belongs to the values that follow it. So
 * `[WEIGHTS weight ...]` repeats the value, and `[<GET pattern> ...]` repeats the token with it.
 */
#ifndef COMMAND_SYNTAX_H
#define COMMAND_SYNTAX_H

#include "base/bytes.h"
#include "base/status.h"

#define SYNTAX_NODES_MAX 64u

struct command;

enum syntax_type {
    SYNTAX_STRING,
    SYNTAX_KEY,
    SYNTAX_PATTERN,
    SYNTAX_INTEGER,
    SYNTAX_DOUBLE,
    SYNTAX_UNIX_TIME,
    SYNTAX_PURE_TOKEN,
    SYNTAX_ONEOF,
    SYNTAX_BLOCK,
};

struct syntax_node {
    enum syntax_type type;
    struct bytes name;  /* of a value; like the token, it is borrowed from the text */
    struct bytes token; /* empty if there is none */
    size_t children;
    bool is_optional;
    bool is_multiple;
    bool repeats_token;
};

/* Each node is followed by its children. The first is a block with the command's arguments. */
struct syntax {
    struct syntax_node nodes[SYNTAX_NODES_MAX];
    size_t count;
};

/* Returns false if the text is malformed or too long. */
MUST_CHECK bool syntax_parse(const char *text, struct syntax *out_syntax);
/* Writes the value of the field "arguments" for a command that has a syntax. */
void syntax_write(const struct command *command, uint8_t resp, struct buf *out);

#endif
