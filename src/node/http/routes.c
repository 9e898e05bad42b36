#include "node/http/routes.h"

#include <string.h>

#include "base/numbers.h"

static const struct route routes[] = {
    {"/metrics", .words = {"DOUGONG", "METRICS"}, .is_metrics = true},
    {"/api/status", .words = {"DOUGONG", "STATUS"}},
    {"/api/nodes", .words = {"DOUGONG", "NODES"}},
    {"/api/groups", .words = {"DOUGONG", "GROUPS"}},
    {"/api/moves", .words = {"DOUGONG", "MOVES"}},
    {"/api/transactions", .words = {"DOUGONG", "TRANSACTIONS"}},
    {"/api/doctor", .words = {"DOUGONG", "DOCTOR"}, .is_doctor = true},
    {"/api/holds", .words = {"DOUGONG", "HOLDS"}},
    {"/api/events", .words = {"DOUGONG", "EVENTS"}},
    {"/api/hotkeys", .words = {"HOTKEYS"}, .shows_keys = true},
    {"/api/slowlog", .words = {"DOUGONG", "SLOWLOG"}, .shows_keys = true},
    {"/api/locks",
     .words = {"DOUGONG", "LOCKS"},
     .parameter = "count",
     .keyword = "COUNT",
     .shows_keys = true},
    {"/api/lock", .words = {"LOCK.INFO"}, .parameter = "name"},
};

const struct route *route_find(const char *path)
{
    for (size_t i = 0; i < COUNT_OF(routes); i++) {
        if (strcmp(routes[i].path, path) == 0) {
            return &routes[i];
        }
    }
    return NULL;
}
