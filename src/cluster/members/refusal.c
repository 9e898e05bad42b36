#include "cluster/members/refusal.h"

#include "base/assert.h"
#include "base/bytes.h"

/* The texts are part of the protocol. The first rows, in the order of the enum, are those sent. */
static const struct {
    const char *text;
    enum refusal refusal;
    bool is_ending;
} rows[] = {
    {"the cluster is formed; this directory is new: empty it and start it with --join instead of "
     "--cluster, or " REFUSAL_ADVICE,
     REFUSAL_FINAL,
     false},
    {"this node " REFUSAL_WAS_REMOVED, REFUSAL_REMOVED, false},
    {REFUSAL_UPGRADE_FIRST, REFUSAL_TOO_EARLY, false},
    {"this is another cluster: the cluster ids differ", REFUSAL_OTHER_CLUSTER, false},
    {"this node was replaced and was removed from the cluster; without --auto-join, empty its "
     "directory",
     REFUSAL_REPLACED,
     false},
    {"this is another cluster: the cluster ids differ, and both claim this address",
     REFUSAL_RIVAL,
     false},
    {REFUSAL_ADVICE, REFUSAL_FINAL, true},
    /* Older builds end their final refusals with advice that names an option they do not have. */
    {"use --join", REFUSAL_FINAL, true},
    /* Builds below LEVEL_MAP know no guests, and take one for a node with a wrong number. */
    {"node number out of range", REFUSAL_TOO_EARLY, false},
};

const char *refusal_text(enum refusal refusal)
{
    ensure(refusal < REFUSAL_UNKNOWN && rows[refusal].refusal == refusal);
    return rows[refusal].text;
}

enum refusal refusal_of(const char *text)
{
    size_t size = strlen(text);
    for (size_t i = 0; i < COUNT_OF(rows); i++) {
        size_t wanted = strlen(rows[i].text);
        size_t skipped = rows[i].is_ending && size > wanted ? size - wanted : 0;
        if (strcmp(text + skipped, rows[i].text) == 0) {
            return rows[i].refusal;
        }
    }
    return REFUSAL_UNKNOWN;
}
