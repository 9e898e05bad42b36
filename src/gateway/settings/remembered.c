/* These settings live only in the memory of the nodes, so they can change in an outage (CONN-4). */
#include <inttypes.h>
#include <stdio.h>

#include "gateway/settings/settings.h"
#include "security/audit/log.h"

#define TEXT_BYTES_MAX 128u
/* No setting takes this value, so a new line in a file is an edit even if it has the default. */
#define NOT_GIVEN (UINT64_C(1) << 63)

static int64_t now_ms(const struct remembered *m)
{
    return (int64_t)(env_now_us(m->env) / MS_US);
}

static uint64_t value_in(const struct settings *settings, const struct setting *s)
{
    uint64_t value = 0;
    memcpy(&value, (const uint8_t *)settings + s->offset, sizeof value);
    return value;
}

static struct option_edit last_edit(const struct option_edits *edits, const struct setting *s)
{
    for (uint32_t i = 0; i < edits->count; i++) {
        if (strcmp(edits->all[i].name, s->name) == 0) {
            return edits->all[i];
        }
    }
    return (struct option_edit){.value = NOT_GIVEN};
}

void option_edits_note(struct option_edits *edits,
                       const struct settings *given,
                       bool is_first_start,
                       struct env *env)
{
    struct option_edits next = {.are_noted = true, .known_from_ms = edits->known_from_ms};
    next.wall_ms = env_wall_ms(env);
    next.monotonic_ms = (int64_t)(env_now_us(env) / MS_US);
    if (!edits->are_noted && !is_first_start) {
        next.known_from_ms = next.wall_ms;
    }
    for (const struct setting *s = setting_table; s->name != NULL; s++) {
        if (s->change != SETTING_LIVE) {
            continue;
        }
        struct option_edit edit = last_edit(edits, s);
        ensure(strlen(s->name) < sizeof edit.name && next.count < OPTION_EDITS_MAX);
        bool is_given = (given->given & SETTINGS_BIT(s->offset)) != 0;
        uint64_t value = is_given ? value_in(given, s) : NOT_GIVEN;
        if (edit.value != value) {
            (void)snprintf(edit.name, sizeof edit.name, "%s", s->name);
            edit.value = value;
            edit.edited_ms = edits->are_noted ? next.wall_ms : 0;
        }
        if (edit.name[0] != '\0') {
            next.all[next.count++] = edit;
        }
    }
    *edits = next;
}

/* Builds up to 0.3.0 compare this value with their own, which for maxclients is the default. */
static uint64_t configured(const struct remembered *m, const struct setting *s)
{
    bool is_maxclients = s->offset == offsetof(struct settings, max_clients);
    return is_maxclients ? LIMIT_DEFAULT_CONNECTIONS : value_in(&m->configured, s);
}

/* A start that seems to lie in the future shows a clock that was set back, and does not count. */
static bool precedes(const struct remembered *m, int64_t set_ms, uint64_t start_wall_ms)
{
    return start_wall_ms != 0 && start_wall_ms <= m->edits->wall_ms &&
           set_ms < m->edits->monotonic_ms - (int64_t)(m->edits->wall_ms - start_wall_ms);
}

/*
 * If the change is older than this node's notes, the rule of 0.3.0 holds: an option counts as
 * edited if it differs from that of the node which took the CONFIG SET.
 */
static bool is_overridden(const struct remembered *m, const struct shared_setting *change)
{
    const struct setting *s = change->setting;
    bool seems_edited = precedes(m, change->set_ms, m->edits->known_from_ms) &&
                        change->configured != configured(m, s);
    if (!seems_edited && !precedes(m, change->set_ms, last_edit(m->edits, s).edited_ms)) {
        return false;
    }
    env_log(m->env, ENV_LEVEL_INFO, "this node's own %s holds, not an earlier CONFIG SET", s->name);
    return true;
}

struct shared_setting *remembered_find(struct remembered *m, const struct setting *s)
{
    bool is_shared = s != NULL && s->change == SETTING_LIVE && !s->goes_by_pubsub;
    return is_shared ? &m->shared[s->offset / sizeof(int64_t)] : NULL;
}

void remembered_note(struct remembered *m, const struct setting *s, uint64_t version)
{
    struct shared_setting *shared = remembered_find(m, s);
    ensure(shared != NULL);
    buf_deinit(&shared->text);
    *shared = (struct shared_setting){s, version, now_ms(m), .configured = configured(m, s)};
    buf_init(&shared->text, TEXT_BYTES_MAX);
    setting_show(s, m->admin, &shared->text);
}

void remembered_append(const struct remembered *m, struct buf *out)
{
    for (size_t i = 0; i < COUNT_OF(m->shared); i++) {
        const struct shared_setting *s = &m->shared[i];
        if (s->version > 0 && !s->is_overridden) {
            buf_append_u8(out, true);
            buf_append_sized(out, bytes_of_text(s->setting->name));
            buf_append_sized(out, buf_bytes(&s->text));
            buf_append_u64(out, s->version);
            buf_append_u64(out, s->configured);
            buf_append_u64(out, (uint64_t)(now_ms(m) - s->set_ms));
        }
    }
    buf_append_u8(out, false);
}

static void apply(const struct remembered *m, struct shared_setting *shared)
{
    const struct setting *s = shared->setting;
    struct setting_value *v = &shared->value;
    if (is_overridden(m, shared)) {
        shared->is_overridden = true;
    } else if (setting_accepts(s, m->admin, buf_bytes(&shared->text), v)) {
        setting_apply(s, m->admin, v->number);
        audit_note(m->env, AUDIT_EVENT_SETTING, s->name, "%" PRId64, v->number);
        env_log(m->env,
                ENV_LEVEL_INFO,
                "setting from another node %s=%" PRId64,
                s->name,
                v->number);
    } else {
        env_log(m->env,
                ENV_LEVEL_WARNING,
                "this node cannot follow a CONFIG SET of %s: %s",
                s->name,
                v->problem);
    }
}

/* A name that only a newer build knows is skipped. */
uint64_t remembered_take(struct remembered *m, struct decoder *d)
{
    struct shared_setting heard = {.setting = setting_find(decode_sized(d)),
                                   .text = buf_empty(TEXT_BYTES_MAX)};
    struct bytes text = decode_sized(d);
    heard.version = decode_u64(d);
    heard.configured = decode_u64(d);
    uint64_t age_ms = decode_u64(d);
    decoder_require(d, heard.version < SHARED_VERSION_MAX);
    decoder_require(d, text.size <= TEXT_BYTES_MAX && age_ms <= SHARED_AGE_MS_MAX);
    struct shared_setting *shared = remembered_find(m, heard.setting);
    if (d->has_failed || shared == NULL || text.size == 0 || heard.version <= shared->version) {
        return 0;
    }
    heard.set_ms = now_ms(m) - (int64_t)age_ms;
    buf_append_bytes(&heard.text, text);
    buf_deinit(&shared->text);
    *shared = heard;
    apply(m, shared);
    return heard.version;
}

void remembered_append_refusal(const struct remembered *m, uint64_t version, struct buf *out)
{
    for (const struct shared_setting *s = m->shared; s < m->shared + COUNT_OF(m->shared); s++) {
        if (s->value.problem[0] != '\0' && s->version == version) {
            buf_printf(out, "%s: %s", s->setting->name, s->value.problem);
            return;
        }
    }
}

/* A record without an age counts as a new CONFIG SET, so an upgrade undoes none. */
bool remembered_take_events(void *remembered, const struct pubsub_record *r)
{
    const struct remembered *m = remembered;
    const struct setting *s = setting_find(bytes_of_text("notify-keyspace-events"));
    struct shared_setting change = {s, .configured = configured(m, s)};
    change.set_ms = now_ms(m) - (int64_t)MIN(r->age_ms, SHARED_AGE_MS_MAX);
    if (is_overridden(m, &change)) {
        return false;
    }
    setting_apply(s, m->admin, r->flags);
    return true;
}
