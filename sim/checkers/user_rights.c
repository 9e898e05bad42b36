#include "sim/checkers/user_rights.h"

static bool allows(const struct grant *grant, struct need need)
{
    if (need.kind == NEED_PASSWORD) {
        return grant->life != 0 && grant->password == need.number;
    }
    return need.number == GRANTS_KEPT_KEY ||
           (grant->key == need.number && (need.kind == NEED_READ || grant->may_write));
}

/* A connection whose user is deleted gets no answers at all, because it is closed (ACL-4). */
bool grantee_explains(const struct grantee *g, struct need need, bool is_allowed, uint64_t sent_us)
{
    for (const struct grant *grant = grantee_last(g); grant >= g->grants; grant--) {
        if ((need.kind == NEED_PASSWORD || grant->life == need.life) &&
            allows(grant, need) == is_allowed) {
            return true;
        }
        if (grant == g->grants || grant->acknowledged_us + GRANTS_GRACE_US < sent_us) {
            break;
        }
    }
    return false;
}
