/*
 * The default limit on a script's time is short, so that an endless script soon frees its keys. But
 * a script that Redis would finish must not fail for ever. So each time that the default stops a
 * script, its next run gets more time (SCRIPT-11). A limit that the operator has set never grows.
 */
#include "base/protocol/error_texts.h"
#include "command/admin/settings.h"
#include "gateway/txn/internal.h"

#define TIME_FACTOR 4u

static bool is_default(const struct txn_manager *m)
{
    const struct settings *s = m->options.settings;
    return s != NULL && (s->given & SETTINGS_BIT(offsetof(struct settings, script_time_ms))) == 0 &&
           s->script_time_ms == m->options.scripts->time_limit_ms;
}

uint32_t txn_script_time_ms(const struct txn_manager *m)
{
    if (m->options.settings == NULL) {
        return m->options.scripts != NULL ? m->options.scripts->time_limit_ms : 0;
    }
    uint64_t time_ms = m->options.settings->script_time_ms;
    return time_ms == 0 || time_ms > UINT32_MAX ? UINT32_MAX : (uint32_t)time_ms;
}

static struct txn_slow_script *find(struct txn_manager *m, uint64_t mark)
{
    for (size_t i = 0; i < COUNT_OF(m->slow_scripts); i++) {
        if (m->slow_scripts[i].time_ms != 0 && m->slow_scripts[i].mark == mark) {
            return &m->slow_scripts[i];
        }
    }
    return NULL;
}

uint32_t txn_choose_script_time(struct txn *t)
{
    const struct txn_slow_script *slow =
        t->m->slow_script_count > 0 && is_default(t->m) ? find(t->m, t->plan.script_mark) : NULL;
    t->script_time_ms = slow != NULL ? slow->time_ms : txn_script_time_ms(t->m);
    return t->script_time_ms;
}

static bool begins_with(struct bytes reply, const char *error)
{
    size_t size = strlen(error);
    return reply.size > size && memcmp(reply.data + 1, error, size) == 0;
}

void txn_note_script_error(struct txn *t, struct bytes reply)
{
    struct txn_manager *m = t->m;
    struct txn_slow_script *slow = find(m, t->plan.script_mark);
    if (begins_with(reply, ERROR_SCRIPT_TIME) && is_default(m)) {
        if (slow == NULL) {
            slow = &m->slow_scripts[m->slow_script_count++ % COUNT_OF(m->slow_scripts)];
        }
        uint64_t time_ms = MIN((uint64_t)t->script_time_ms * TIME_FACTOR, UINT32_MAX);
        *slow = (struct txn_slow_script){t->plan.script_mark, (uint32_t)time_ms};
    } else if (slow != NULL && begins_with(reply, ERROR_SCRIPT_KILLED)) {
        slow->time_ms = 0; /* The operator takes it for endless. */
    }
}
