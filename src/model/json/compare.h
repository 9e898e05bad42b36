/* Compares values in the stored form. */
#ifndef JSON_COMPARE_H
#define JSON_COMPARE_H

#include "model/json/text.h"

/* The order of members does not matter. With is_strict, 3 and 3.0 differ. */
bool json_is_equal(struct json_job *job, struct bytes a, struct bytes b, bool is_strict);
/* Only two numbers or two strings have an order. That of strings is the order of their UTF-8. */
bool json_is_less(struct json_job *job, struct bytes a, struct bytes b);

#endif
