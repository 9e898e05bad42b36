/*
 * This file replays a group's log records at startup. The log may begin at any point, because old
 * segments are removed once the stored state covers their entries or these were copied (LOG-12).
 */
#include <inttypes.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replication/consensus/replica_internal.h"
#include "replication/consensus/replica_rescue.h"

static enum status contradiction(struct replica *r,
                                 const struct log_record *record,
                                 struct error *error)
{
    return error_set(error,
                     STATUS_CORRUPT,
                     "group %u: record of kind %u, entry %" PRIu64 " of term %" PRIu64
                     " contradicts those before it (up to entry %" PRIu64 ", term %" PRIu64 ")",
                     (unsigned)r->options.group,
                     (unsigned)record->kind,
                     record->index,
                     record->term,
                     r->entry_last,
                     r->term);
}

/*
 * Any term passes while r->term is 0, as the oldest segment may have entries before its GROUP
 * record.
 */
static bool is_of_known_term(const struct replica *r, const struct log_record *record)
{
    return record->term > 0 && (r->term == 0 || record->term <= r->term);
}

/* ---- relocated entries that are set aside ---------------------------------------------------- */

static void aside_remove_from(struct replica *r, size_t from)
{
    while (r->replay.aside_count > from) {
        mem_free(r->replay.aside[--r->replay.aside_count].entry.payload);
    }
}

/* Returns the position at which the copy with this index is, or would be inserted. */
static size_t aside_find(const struct replica *r, uint64_t index)
{
    size_t i = r->replay.aside_count;
    while (i > 0 && r->replay.aside[i - 1].index >= index) {
        i--;
    }
    return i;
}

static void aside_put(struct replica *r, uint64_t index, const struct kept_entry *entry)
{
    struct replay *p = &r->replay;
    size_t at = aside_find(r, index);
    if (at < p->aside_count && p->aside[at].index == index) {
        mem_free(p->aside[at].entry.payload); /* The later copy supersedes the earlier one. */
        p->aside[at].entry = *entry;
        return;
    }
    if (p->aside_count == p->aside_capacity) {
        p->aside_capacity = p->aside_capacity == 0 ? 64 : 2 * p->aside_capacity;
        p->aside = mem_realloc(p->aside, p->aside_capacity * sizeof p->aside[0]);
    }
    memmove(&p->aside[at + 1], &p->aside[at], (p->aside_count - at) * sizeof p->aside[0]);
    p->aside[at] = (struct aside_entry){.index = index, .entry = *entry};
    p->aside_count++;
}

/* Moves copies into the ring once no gap separates them from its first entry. */
static void aside_merge(struct replica *r)
{
    struct replay *p = &r->replay;
    while (p->aside_count > 0 && p->aside[p->aside_count - 1].index + 1 == r->entry_first) {
        const struct aside_entry *a = &p->aside[--p->aside_count];
        reached("consensus: copied entries joined at start");
        replica_keep_front(r, a->index, &a->entry);
    }
}

void replica_replay_deinit(struct replica *r)
{
    aside_remove_from(r, 0);
    mem_free(r->replay.aside);
    buf_deinit(&r->replay.fragments); /* Fragments without a last fragment are not an entry. */
    r->replay = (struct replay){0};
}

/* ---- state ----------------------------------------------------------------------------------- */

/*
 * Recognizes the first record of an initial member, which implies generation 0. In any other log,
 * records that precede the oldest segment's GROUP record wait for it to name the generation.
 */
static bool is_bootstrap(const struct log_record *record)
{
    return record->kind == LOG_KIND_STATE && record->term == INITIAL_MEMBERS_TERM &&
           record->index == 0;
}

static enum status apply_up_to(struct replica *r, uint64_t last, struct error *error)
{
    enum status s = replica_apply_up_to(r, last);
    if (s != STATUS_OK) {
        ensure(s != STATUS_NOT_CACHED); /* The store reads synchronously during replay. */
        return error_set(error,
                         s,
                         "group %u: entry %" PRIu64 " cannot be applied: %s",
                         (unsigned)r->options.group,
                         r->index_applied + 1,
                         status_text(s));
    }
    return STATUS_OK;
}

/* Applies the entries known to be committed, unless a gap separates them from the state. */
static enum status apply_known(struct replica *r, struct error *error)
{
    uint64_t last = MIN(r->index_commit_noted, r->entry_last);
    if (!r->replay.is_restored || last <= r->index_applied ||
        !replica_has_entry(r, r->index_applied + 1)) {
        return STATUS_OK;
    }
    return apply_up_to(r, last, error);
}

/* Entries written back during replay can be dropped just like those in the restored state. */
static void drop_old(struct replica *r)
{
    replica_drop_trailing(r, r->index_written_back);
}

static enum status restore(struct replica *r, uint32_t generation, struct error *error)
{
    struct replay *p = &r->replay;
    struct replica_base base = {0};
    enum status s = r->events->restore(r->owner, generation, &base, error);
    if (s != STATUS_OK) {
        return s;
    }
    r->generation = generation;
    p->is_restored = true;
    p->index_restored = base.index;
    replica_state_begin(r, &base);
    for (uint64_t i = r->entry_first; i <= r->entry_last && i <= base.index; i++) {
        r->pending_bytes -= replica_entry(r, i)->size;
    }
    size_t known = aside_find(r, base.index + 1);
    for (size_t i = 0; i < known; i++) {
        mem_free(p->aside[i].entry.payload);
    }
    p->aside_count -= known;
    if (known > 0) {
        memmove(p->aside, p->aside + known, p->aside_count * sizeof p->aside[0]);
    }
    s = apply_known(r, error);
    drop_old(r);
    return s;
}

/* ---- entries --------------------------------------------------------------------------------- */

static bool entry_fits(const struct replica *r, const struct log_record *record)
{
    uint64_t index = record->index;
    bool is_decided = index > r->replay.index_restored && index <= r->index_applied;
    if (index == 0 || is_decided || !is_of_known_term(r, record)) {
        return false;
    }
    if (!r->replay.is_placed) {
        return true;
    }
    if (index > r->entry_last + 1) {
        return false;
    }
    return !replica_has_entry(r, index - 1) || record->term >= replica_entry(r, index - 1)->term;
}

static enum status replay_entry(struct replica *r,
                                const struct log_record *record,
                                enum engine_entry_kind kind,
                                struct bytes payload,
                                struct error *error)
{
    if (!entry_fits(r, record)) {
        return contradiction(r, record, error);
    }
    if (!r->replay.is_placed || record->index < r->entry_first) {
        replica_void(r, record->index);
    } else {
        replica_truncate(r, record->index);
    }
    r->replay.is_placed = true;
    aside_remove_from(r, aside_find(r, record->index));
    replica_keep(r, record->term, (uint8_t)kind, payload);
    aside_merge(r);
    drop_old(r);
    return STATUS_OK;
}

/*
 * If a crash cut off the last fragments, the entry counts as never written. If the first fragments
 * were removed with their segment, the state includes the entry or a copy follows.
 */
static enum status replay_fragment(struct replica *r,
                                   const struct log_record *record,
                                   struct bytes payload,
                                   struct error *error)
{
    struct replay *p = &r->replay;
    if (record->kind == LOG_KIND_FRAGMENT_FIRST) {
        p->fragment_index = record->index;
        p->fragment_term = record->term;
        buf_deinit(&p->fragments);
        buf_init(&p->fragments, PEER_MESSAGE_BYTES_MAX);
    } else if (p->fragment_index == 0 && !p->is_placed) {
        reached("consensus: first pieces of an entry are gone");
        return STATUS_OK;
    }
    if (record->index != p->fragment_index || record->term != p->fragment_term ||
        payload.size > buf_room(&p->fragments)) {
        return contradiction(r, record, error);
    }
    buf_append_bytes(&p->fragments, payload);
    if (record->kind != LOG_KIND_FRAGMENT_LAST) {
        return STATUS_OK;
    }
    enum status s = replay_entry(r, record, ENGINE_ENTRY_COMMAND, buf_bytes(&p->fragments), error);
    buf_clear(&p->fragments, 0);
    p->fragment_index = 0;
    return s;
}

/* LOG-12: a copy never truncates. */
static enum status replay_copy(struct replica *r,
                               const struct log_record *record,
                               enum engine_entry_kind kind,
                               struct bytes payload,
                               struct error *error)
{
    uint64_t index = record->index;
    if (index == 0 || !is_of_known_term(r, record)) {
        return contradiction(r, record, error);
    }
    r->index_copied = MAX(r->index_copied, index);
    if (replica_has_entry(r, index)) {
        return replica_entry(r, index)->term == record->term ? STATUS_OK
                                                             : contradiction(r, record, error);
    }
    if (r->replay.is_placed && index > r->entry_last) {
        return contradiction(r, record, error);
    }
    if (index <= r->index_applied) {
        return STATUS_OK; /* The state already includes this entry. */
    }
    struct kept_entry e = {
        .term = record->term,
        .kind = (uint8_t)kind,
        .size = (uint32_t)payload.size,
    };
    if (payload.size > 0) {
        e.payload = mem_alloc(payload.size);
        memcpy(e.payload, payload.data, payload.size);
    }
    aside_put(r, index, &e);
    if (r->replay.is_placed) {
        aside_merge(r);
    }
    return apply_known(r, error);
}

static enum status replay_commit(struct replica *r,
                                 const struct log_record *record,
                                 struct error *error)
{
    uint64_t index = record->index;
    if (r->replay.is_placed &&
        (index > r->entry_last ||
         (replica_has_entry(r, index) && replica_entry(r, index)->term != record->term))) {
        return contradiction(r, record, error);
    }
    r->index_commit_noted = MAX(r->index_commit_noted, index);
    enum status s = apply_known(r, error);
    drop_old(r);
    return s;
}

/* ---- term, vote, generation ------------------------------------------------------------------ */

static enum status replay_state(struct replica *r,
                                const struct log_record *record,
                                struct error *error)
{
    if (record->term < r->term ||
        (record->term == r->term && r->vote != 0 && record->index != r->vote)) {
        return contradiction(r, record, error);
    }
    r->term = record->term;
    r->vote = record->index;
    return STATUS_OK;
}

static enum status decode(struct replica *r,
                          const struct log_record *record,
                          struct bytes payload,
                          struct group_record *out,
                          struct error *error)
{
    enum status s = group_record_decode(payload, out);
    if (s == STATUS_UNSUPPORTED) {
        return error_set(error, s, "group %u: %s", r->options.group, status_text(s));
    }
    if (s != STATUS_OK || out->replica_id != r->options.id) {
        return contradiction(r, record, error);
    }
    return STATUS_OK;
}

static enum status replay_group(struct replica *r,
                                const struct log_record *record,
                                struct bytes payload,
                                struct error *error)
{
    struct group_record g;
    enum status s = decode(r, record, payload, &g, error);
    if (s == STATUS_OK && !r->replay.is_restored) {
        s = restore(r, g.generation, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    if (g.generation != r->generation || g.base.index < r->synced.index) {
        return contradiction(r, record, error);
    }
    r->synced = g.base;
    return replay_state(r, record, error);
}

/* An INSTALL record voids all earlier entries of the group (LOG-15). */
static enum status replay_install(struct replica *r,
                                  const struct log_record *record,
                                  struct bytes payload,
                                  struct error *error)
{
    struct group_record g;
    enum status s = decode(r, record, payload, &g, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (g.base.index != record->index || g.base.term != record->term ||
        !is_of_known_term(r, record) || g.base.index <= r->synced.index ||
        (r->replay.is_restored && g.generation == r->generation)) {
        return contradiction(r, record, error);
    }
    replica_void(r, record->index + 1);
    aside_remove_from(r, 0);
    r->replay.is_placed = true;
    r->synced = g.base;
    r->index_commit_noted = g.base.index;
    return restore(r, g.generation, error);
}

/* ---- earlier replicas of the group ----------------------------------------------------------- */

/*
 * The log may still have records of an earlier replica of the group on this node. Only GROUP,
 * INSTALL and BEGIN name their replica, so entries before the first of them are taken on trial.
 * Returns true if the record is not this replica's (LOG-17).
 */
static bool is_foreign(struct replica *r, const struct log_record *record, struct bytes payload)
{
    struct group_record g;
    bool is_named = record->kind == LOG_KIND_GROUP || record->kind == LOG_KIND_INSTALL ||
                    record->kind == LOG_KIND_BEGIN;
    if (!is_named || group_record_decode(payload, &g) != STATUS_OK) {
        return r->replay.is_foreign;
    }
    bool is_earlier = g.replica_id < r->options.id;
    if (is_earlier || record->kind == LOG_KIND_BEGIN) {
        reached("consensus: replay starts over behind an earlier replica");
        replica_replay_deinit(r);
        replica_void(r, 1);
        r->term = 0;
        r->vote = 0;
        r->index_commit_noted = 0;
    }
    r->replay.is_foreign = is_earlier;
    return is_earlier;
}

bool replica_has_begun(const struct replica *r)
{
    return replica_placed(r->options.id) == 0 || r->replay.is_restored;
}

enum status replica_replay(struct replica *r,
                           const struct log_record *record,
                           struct bytes payload,
                           struct error *error)
{
    ensure(r->engine == NULL);
    if (!replica_has_begun(r) && is_foreign(r, record, payload)) {
        return STATUS_OK;
    }
    if (replica_has_begun(r) && !r->replay.is_restored && is_bootstrap(record)) {
        enum status s = restore(r, 0, error);
        if (s != STATUS_OK) {
            return s;
        }
    }
    switch ((enum log_kind)record->kind) {
    case LOG_KIND_ENTRY:
        return replay_entry(r, record, ENGINE_ENTRY_COMMAND, payload, error);
    case LOG_KIND_NOOP:
        return replay_entry(r, record, ENGINE_ENTRY_NOOP, payload, error);
    case LOG_KIND_CHANGE:
        return replay_entry(r, record, ENGINE_ENTRY_CHANGE, payload, error);
    case LOG_KIND_RELOCATED_ENTRY:
        return replay_copy(r, record, ENGINE_ENTRY_COMMAND, payload, error);
    case LOG_KIND_RELOCATED_NOOP:
        return replay_copy(r, record, ENGINE_ENTRY_NOOP, payload, error);
    case LOG_KIND_RELOCATED_CHANGE:
        return replay_copy(r, record, ENGINE_ENTRY_CHANGE, payload, error);
    case LOG_KIND_FRAGMENT_FIRST:
    case LOG_KIND_FRAGMENT:
    case LOG_KIND_FRAGMENT_LAST:
        return replay_fragment(r, record, payload, error);
    case LOG_KIND_STATE:
        return replay_state(r, record, error);
    case LOG_KIND_COMMIT:
        return replay_commit(r, record, error);
    case LOG_KIND_GROUP:
    case LOG_KIND_BEGIN:
        return replay_group(r, record, payload, error);
    case LOG_KIND_INSTALL:
        return replay_install(r, record, payload, error);
    case LOG_KIND_SIGHTINGS:
        break; /* They are of no group. */
    }
    return contradiction(r, record, error);
}

/* ---- end of replay --------------------------------------------------------------------------- */

static enum status does_not_fit(struct replica *r, struct error *error)
{
    return error_set(error,
                     STATUS_CORRUPT,
                     "group %u: the state ends with entry %" PRIu64 " (durable: %" PRIu64
                     "), the log holds %" PRIu64 " to %" PRIu64 ", of them committed: %" PRIu64,
                     (unsigned)r->options.group,
                     r->replay.index_restored,
                     r->synced.index,
                     r->entry_first,
                     r->entry_last,
                     r->index_commit_noted);
}

enum status replica_replay_end(struct replica *r, struct error *error)
{
    struct replay *p = &r->replay;
    enum status s = p->is_restored ? STATUS_OK : restore(r, 0, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (!p->is_placed) {
        uint64_t last = p->aside_count > 0 ? p->aside[p->aside_count - 1].index : p->index_restored;
        replica_void(r, last + 1);
        aside_merge(r);
        s = apply_known(r, error);
    }
    if (s != STATUS_OK) {
        return s;
    }
    if (p->index_restored < r->synced.index || r->entry_first > r->index_written_back + 1 ||
        r->entry_last < p->index_restored || r->index_commit_noted > r->entry_last) {
        return does_not_fit(r, error);
    }
    replica_replay_deinit(r);
    return STATUS_OK;
}

/* ---- beyond the commit index ----------------------------------------------------------------- */

enum status replica_rescue_begin(struct replica *r, struct error *error)
{
    return replica_replay_end(r, error);
}

enum status replica_rescue_adopt(struct replica *r, uint32_t generation, struct error *error)
{
    ensure(r->engine == NULL && r->index_applied == 0);
    replica_replay_deinit(r);
    replica_void(r, 1); /* It may have taken entries of an earlier replica on trial. */
    enum status s = restore(r, generation, error);
    replica_void(r, r->index_applied + 1);
    return s;
}

void replica_rescue_append(struct replica *r, struct bytes entry)
{
    struct replica_base base;
    ensure(r->engine == NULL && r->index_applied == r->entry_last);
    replica_base(r, &base);
    replica_keep(r, base.term, ENGINE_ENTRY_COMMAND, entry);
}

enum status replica_rescue_step(struct replica *r, struct error *error)
{
    ensure(r->engine == NULL);
    return apply_up_to(r, r->index_applied + 1, error);
}
