/*
 * These say which ids the ACL schemes `sasl` and `x509` take. Replicas must agree on that, so a
 * change needs a level. An import needs them to take at least what ZooKeeper does.
 */
#ifndef ZNODE_PRINCIPAL_H
#define ZNODE_PRINCIPAL_H

#include "base/bytes.h"

/* Any name will do, but one with an @ must look like service@REALM or service/host@REALM. */
bool principal_is_sasl(struct bytes id);
/* This takes a distinguished name, such as "CN=app, O=Example". */
bool principal_is_x509(struct bytes id);

#endif
