/* This file parses the bootstrap options, puts them in a new identity and checks them later. */
#include <inttypes.h>

#include "base/assert.h"
#include "cluster/identity/bootstrap.h"

struct bytes bootstrap_take_address(const char **list)
{
    struct bytes address = bytes_of(*list, strcspn(*list, ","));
    *list = (*list)[address.size] == ',' ? *list + address.size + 1 : NULL;
    return address;
}

/* Validates one address of the --cluster list, also against those before it. */
static enum status check_address(const struct bytes *list, uint32_t index, struct error *error)
{
    struct bytes address = list[index];
    if (address.size == 0 || address.size > IDENTITY_ADDRESS_BYTES_MAX) {
        return error_set(error,
                         STATUS_INVALID,
                         "--cluster: an address has 1 to %u characters",
                         IDENTITY_ADDRESS_BYTES_MAX);
    }
    for (size_t i = 0; i < address.size; i++) {
        if (address.data[i] <= ' ' || address.data[i] > '~') {
            return error_set(error, STATUS_INVALID, "--cluster: blank or unprintable character");
        }
    }
    for (uint32_t i = 0; i < index; i++) {
        if (bytes_equal(address, list[i])) {
            return error_set(error,
                             STATUS_INVALID,
                             "--cluster: %.*s is there twice",
                             (int)address.size,
                             (const char *)address.data);
        }
    }
    return STATUS_OK;
}

uint32_t bootstrap_place(const char *list, const char *address)
{
    for (uint32_t number = 1; list != NULL; number++) {
        if (bytes_equal_text(bootstrap_take_address(&list), address)) {
            return number;
        }
    }
    return 0;
}

enum status bootstrap_check_list(const char *list, const char *own_address, struct error *error)
{
    struct bytes addresses[IDENTITY_INITIAL_MEMBERS_MAX];
    const char *rest = list;
    for (uint32_t i = 0; rest != NULL; i++) {
        if (i == COUNT_OF(addresses)) {
            return error_set(error, STATUS_INVALID, "--cluster: more than %u founders", i);
        }
        addresses[i] = bootstrap_take_address(&rest);
        if (check_address(addresses, i, error) != STATUS_OK) {
            return STATUS_INVALID;
        }
    }
    if (list != NULL && own_address != NULL && bootstrap_place(list, own_address) == 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "--cluster: this node's own peer address %s is not in the list",
                         own_address);
    }
    return STATUS_OK;
}

static uint32_t default_groups(uint32_t founders)
{
    return founders <= BOOTSTRAP_NODES_OF_ONE_GROUP ? 1 : BOOTSTRAP_GROUPS;
}

/* A node that has joined does not know how many founders there were. */
bool bootstrap_has_default_groups(const struct identity *identity)
{
    if (identity->has_joined) {
        return identity->groups == 1 || identity->groups == BOOTSTRAP_GROUPS;
    }
    return identity->groups == default_groups(identity_initial_member_count(identity));
}

void bootstrap_identity(struct identity *out_identity,
                        const struct bootstrap_flags *flags,
                        const uint8_t node_id[IDENTITY_ID_BYTES],
                        const uint8_t new_cluster_id[IDENTITY_ID_BYTES])
{
    const char *initial_members = flags->initial_members != NULL ? flags->initial_members : "";
    size_t size = strlen(initial_members);
    ensure(size <= IDENTITY_LIST_BYTES_MAX);
    ensure(identity_id_is_set(node_id));
    *out_identity = (struct identity){
        .number = flags->number,
        .groups = flags->groups,
    };
    memcpy(out_identity->initial_members, initial_members, size);
    uint32_t count = identity_initial_member_count(out_identity);
    if (flags->groups == 0) {
        out_identity->groups = default_groups(count);
    }
    out_identity->is_formed = count == 1;
    ensure(flags->number >= 1);
    ensure(flags->number <= count);
    ensure(count <= IDENTITY_INITIAL_MEMBERS_MAX);
    memcpy(out_identity->node, node_id, IDENTITY_ID_BYTES);
    memcpy(out_identity->members[flags->number - 1], node_id, IDENTITY_ID_BYTES);
    if (out_identity->is_formed) {
        ensure(identity_id_is_set(new_cluster_id));
        memcpy(out_identity->cluster, new_cluster_id, IDENTITY_ID_BYTES);
    }
}

/* A list is truncated to this many characters, so that two fit into one error message. */
#define LIST_SHOWN 90

enum status bootstrap_check_flags(const struct identity *identity,
                                  const struct bootstrap_flags *flags,
                                  struct error *error)
{
    const char *initial_members = flags->initial_members != NULL ? flags->initial_members : "";
    if (strcmp(initial_members, identity->initial_members) != 0) {
        return error_set(error,
                         STATUS_INVALID,
                         "this directory was started with --cluster %.*s, now with %.*s",
                         LIST_SHOWN,
                         identity->initial_members[0] != '\0' ? identity->initial_members
                                                              : "(none)",
                         LIST_SHOWN,
                         initial_members[0] != '\0' ? initial_members : "(none)");
    }
    if (flags->number != identity->number) {
        return error_set(error,
                         STATUS_INVALID,
                         "this directory belongs to founder %" PRIu32 " of the --cluster list, and "
                         "--peer is the address of founder %" PRIu32,
                         identity->number,
                         flags->number);
    }
    if (flags->groups != 0 && flags->groups != identity->groups) {
        return error_set(error,
                         STATUS_INVALID,
                         "this directory was started with --groups %" PRIu32 ", now with %" PRIu32
                         "; the number of groups is fixed",
                         identity->groups,
                         flags->groups);
    }
    return STATUS_OK;
}
