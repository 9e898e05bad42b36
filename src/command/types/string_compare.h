/* Compares a string, or its digest, with what a client expects. */
#ifndef COMMAND_TYPES_STRING_COMPARE_H
#define COMMAND_TYPES_STRING_COMPARE_H

#include "command/types/set_options.h"
#include "model/keyspace/string/string.h"

/*
 * Finds out in steps whether a comparison holds. An absent string equals nothing. The handler must
 * return any result but COMMAND_DONE.
 */
MUST_CHECK enum command_result string_compare(struct command_call *call,
                                              struct string *string,
                                              enum set_condition comparison,
                                              struct bytes operand,
                                              bool *out_holds);

#endif
