#include "sim/summary.h"

#include <inttypes.h>
#include <stdio.h>

/* A run with faults counts as having transactions if at least this many took effect. */
#define DEALS_MIN 20u
/* A run counts as having large values if it has this many operations on them. */
#define LARGE_MIN 20u
/* A run counts as having follower reads if followers answered this many. */
#define FOLLOWED_MIN 20u

/* This many runs may, by chance, miss the event that their plan is meant to cause. */
#define IN_VAIN_MAX(runs) (1 + (runs) / 20)
/* A suite of this many seeds must include dying clients, slow reads and follower reads. */
#define SEEDS_WITH_DYING_CLIENTS 20u
/* A suite of this many seeds must include large values. */
#define SEEDS_WITH_LARGE 100u

static void keep_least(uint64_t *least, uint64_t value, bool is_first)
{
    if (is_first || value < *least) {
        *least = value;
    }
}

void summary_add(struct summary *s, const struct run_result *r)
{
    if (r->is_failed) {
        return;
    }
    s->runs[r->kind]++;
    for (enum hold h = 0; h < HOLD_COUNT; h++) {
        s->holds[h] += r->holds[h];
    }
    for (unsigned i = 0; i < SIM_FAULT_COUNT; i++) {
        s->fault_count[i] += r->fault_count[i];
    }
    for (unsigned i = 0; i < DEATH_COUNT; i++) {
        s->death_count[i] += r->death_count[i];
    }
    for (unsigned i = 0; i < STEP_COUNT; i++) {
        s->step_count[i] += r->step_count[i];
    }
    for (unsigned i = 0; i < RUN_CONTENT_COUNT; i++) {
        s->containing[i] += r->contains[i] ? 1 : 0;
    }
    bool has_deals =
        r->deals >= DEALS_MIN && r->deals_appended > 0 && r->deals_sums > 0 && r->faults > 0;
    s->with_deals += has_deals ? 1 : 0;
    s->snapshots += r->snapshots;
    s->segments_released += r->segments_released;
    s->segments_max = MAX(s->segments_max, r->segments_max);
    s->no_space += r->no_space;
    s->reads_when_full += r->reads_when_full;
    s->deletions_when_full += r->deletions_when_full;
    s->failover_us_max = MAX(s->failover_us_max, r->failover_us);
    s->deals += r->deals;
    s->deals_changed += r->deals_changed;
    s->deals_failed += r->deals_failed;
    s->orphans += r->orphans;
    s->dying_clients += r->dying_clients;
    s->with_dying_clients += r->dying_clients > 0 ? 1 : 0;
    s->with_large += r->large >= LARGE_MIN && r->large_faults > 0 ? 1 : 0;
    s->with_heavy += r->heavy > 0 ? 1 : 0;
    if (r->heavy_write_us > s->heavy_write_us_max) {
        s->heavy_write_us_max = r->heavy_write_us;
    }
    s->followed += r->followed;
    s->with_followed += r->followed >= FOLLOWED_MIN && r->followed_faults > 0 ? 1 : 0;
    s->with_slow_reads += r->slow_reads > 0 ? 1 : 0;
    if (r->slow_reads_write_us > s->slow_reads_write_us_max) {
        s->slow_reads_write_us_max = r->slow_reads_write_us;
    }
    s->orphans_us_max = MAX(s->orphans_us_max, r->orphans_us);
    if (r->nodes > 1 && r->kind != PLAN_CALM) {
        bool is_first = s->judged++ == 0;
        s->in_vain += r->has_purpose ? 0 : 1;
        s->with_snapshots += r->snapshots > 0 ? 1 : 0;
        s->with_garbage += r->segments_released > 0 ? 1 : 0;
        keep_least(&s->virtual_us_min, r->virtual_us, is_first);
        keep_least(&s->operations_min, r->operations, is_first);
        keep_least(&s->faults_min, r->faults, is_first);
        keep_least(&s->leader_changes_min, r->leader_changes, is_first);
    }
}

static void summary_print(const struct summary *s)
{
    (void)printf("runs:");
    for (unsigned i = 0; i < PLAN_KIND_COUNT; i++) {
        (void)printf(" %s=%" PRIu64, plan_name((enum plan_kind)i), s->runs[i]);
    }
    (void)printf("\nfaults:");
    for (unsigned i = 0; i < SIM_FAULT_COUNT; i++) {
        (void)printf(" %s=%" PRIu64, sim_fault_name((enum sim_fault)i), s->fault_count[i]);
    }
    (void)printf("\nholds:");
    for (enum hold h = 0; h < HOLD_COUNT; h++) {
        (void)printf(" %s=%" PRIu64, hold_texts[h].name, s->holds[h]);
    }
    (void)printf("\nleast of %" PRIu64 " runs of several nodes with faults: virtual_s=%" PRIu64
                 " ops=%" PRIu64 " faults=%" PRIu64 " leader_changes=%" PRIu64
                 "; longest failover_ms=%" PRIu64 "\n",
                 s->judged,
                 s->virtual_us_min / SECOND_US,
                 s->operations_min,
                 s->faults_min,
                 s->leader_changes_min,
                 s->failover_us_max / MS_US);
}

static void summary_print_disks(const struct summary *s)
{
    (void)printf("disks: snapshots=%" PRIu64 " in %" PRIu64 " runs, segments_released=%" PRIu64
                 " in %" PRIu64 " runs, longest_log=%" PRIu64
                 " segments, refused_for_space=%" PRIu64 ", reads_meanwhile=%" PRIu64
                 ", deletions_meanwhile=%" PRIu64 "; runs in vain=%" PRIu64 "\n",
                 s->snapshots,
                 s->with_snapshots,
                 s->segments_released,
                 s->with_garbage,
                 s->segments_max,
                 s->no_space,
                 s->reads_when_full,
                 s->deletions_when_full,
                 s->in_vain);
}

static void summary_print_deals(const struct summary *s)
{
    (void)printf("transactions: runs=%" PRIu64 " done=%" PRIu64 " changed=%" PRIu64
                 " failed=%" PRIu64 " orphans=%" PRIu64 ", the longest free after ms=%" PRIu64 "\n",
                 s->with_deals,
                 s->deals,
                 s->deals_changed,
                 s->deals_failed,
                 s->orphans,
                 s->orphans_us_max / MS_US);
    (void)printf("deaths:");
    for (unsigned i = 0; i < DEATH_COUNT; i++) {
        (void)printf(" %s=%" PRIu64, death_name((enum death)i), s->death_count[i]);
    }
    (void)printf("\n");
}

static const char *const content_labels[RUN_CONTENT_COUNT] = {
    [RUN_LISTS] = "runs with pages: lists",
    [RUN_CONVERTED] = " converted",
    [RUN_REMOVED] = " removed",
    [RUN_RENAMED] = " renamed",
    [RUN_SNAPSHOTTED] = " snapshotted",
    [RUN_SETS] = "\nruns with sets: sets",
    [RUN_SORTED_SETS] = " sorted_sets",
    [RUN_PAGED_SETS] = " paged",
    [RUN_SORTS] = "\nruns with SORT: patterns",
    [RUN_NOTES] = "\nruns with scripts: chance",
    [RUN_TRANSFERS] = " transfers",
    [RUN_LOADED] = " loaded",
    [RUN_LISTINGS_IN_ONE] = "\nruns with listings: one_group",
    [RUN_LISTINGS_IN_SIXTEEN] = " sixteen_groups",
    [RUN_SERVED] = "\nruns with waiters: served",
    [RUN_VANISHED] = " vanished",
    [RUN_ORDERED] = " ordered",
    [RUN_BEREAVED] = " leader_killed",
    [RUN_CHANGES] = "\nruns with members: changes",
    [RUN_JOINS] = " joins",
    [RUN_DRAINS] = " drains",
    [RUN_DEATHS] = " deaths",
    [RUN_REPLACEMENTS] = " replacements",
    [RUN_HAND_OVERS] = " transfers",
    [RUN_GENTLE] = " gentle",
    [RUN_SPREAD] = "\nruns with spreading: shares",
    [RUN_QUEUED] = " queued",
    [RUN_ZONES] = " zones",
    [RUN_WEIGHTS] = " weights",
    [RUN_REWEIGHED] = " reweighed",
    [RUN_BURIED] = " deaths",
    [RUN_SKEWED] = " skewed",
    [RUN_LOCKS] = "\nruns with locks: locks",
    [RUN_FENCED] = " fenced",
    [RUN_EXPIRED] = " lost",
    [RUN_CLOCK_JUMPS] = " clock_jumps",
    [RUN_PAUSES] = " pauses",
    [RUN_PARTITIONS] = " partitions",
    [RUN_RESTARTS_OF_ALL] = " restarts_of_all",
    [RUN_SLOT_MAPS] = "\nruns with Cluster clients: maps",
    [RUN_SCANS_ACROSS] = " moved",
    [RUN_WRONG_MINORITY] = "\nruns with clocks: minority",
    [RUN_TIME_AHEAD] = " all_ahead",
    [RUN_EARLY] = "\nruns with early commits: answered",
    [RUN_IN_ZONES] = "\nruns with distances: zones",
    [RUN_IN_REGIONS] = " regions",
    [RUN_WITH_FAR_NODE] = " far",
    [RUN_UNEVEN] = " uneven",
    [RUN_LONG_LINKS] = " long",
    [RUN_NARROW_LINKS] = " narrow",
    [RUN_REROUTED] = " rerouted",
    [RUN_USERS] = "\nruns with users: users",
    [RUN_DENIED] = " denied",
    [RUN_SUBSCRIBERS] = "\nruns with subscribers: subscribers",
    [RUN_DROPPED] = " dropped",
    [RUN_SPARED] = " spared",
    [RUN_STREAMS] = "\nruns with streams: streams",
    [RUN_STREAMS_TOGETHER] = " transactions",
    [RUN_CLAIMED] = " claimed",
    [RUN_FEED] = "\nruns with the change feed: changes",
    [RUN_FEED_WHOLE] = " whole",
    [RUN_FEED_EXPIRED] = " expired",
    [RUN_FEED_EVICTED] = " evicted",
    [RUN_FEED_FLUSHED] = " flushed",
    [RUN_FEED_PAGES] = " pages",
    [RUN_FEED_PIECES] = " pieces",
    [RUN_FEED_SNAPSHOTS] = " snapshots",
    [RUN_FEED_MOVED] = " moved",
    [RUN_FEED_GONE] = " gone",
    [RUN_FEED_GONE_BY_SIZE] = " outgrown",
    [RUN_FEED_NO_SPACE] = " full",
    [RUN_FEED_ZNODES] = " znodes",
    [RUN_FEED_SPLIT] = " split",
    [RUN_FEED_CUTS] = " cuts",
    [RUN_FEED_LATE] = " late",
    [RUN_FEED_WENT_BACK] = " back",
    [RUN_EVICTIONS] = "\nruns with evictions: evictions",
    [RUN_EVICTED_PAGES] = " paged",
    [RUN_EVICTED_WATCHES] = " watched",
    [RUN_OUT_OF_MEMORY] = " oom",
    [RUN_EVICTIONS_SPLIT] = " splits",
    [RUN_EVICTIONS_MOVED] = " moves",
    [RUN_EVICTIONS_FULL] = " full_disks",
    [RUN_EVICTIONS_UPGRADED] = " upgraded",
    [RUN_ZNODES] = "\nruns with znodes: znodes",
    [RUN_ZNODES_MISSED] = " missed_events",
    [RUN_ZNODES_EXPIRED] = " expired",
    [RUN_ZNODES_SWEPT] = " swept",
    [RUN_ZNODES_FENCED] = " stale_writes",
    [RUN_ZNODES_HOLES] = " holes",
    [RUN_ZNODES_ELECTIONS] = " spared",
    [RUN_ZNODES_SPLIT] = " splits",
    [RUN_ZNODES_MOVED] = " moves",
    [RUN_ZNODES_SNAPSHOTS] = " snapshots",
    [RUN_ZNODES_COLD] = " cold",
    [RUN_ZNODES_FLUSHED] = " flushes",
    [RUN_ZNODES_EVICTED] = " evictions",
    [RUN_ZNODES_IMPORTED] = " imports",
    [RUN_ZNODES_FULL] = " full_disks",
    [RUN_ZNODES_UPGRADED] = " upgraded",
    [RUN_BACKUPS] = "\nruns with backups: backups",
    [RUN_BACKUPS_ACROSS] = " across_splits",
    [RUN_INTO_ONE] = " into_one",
    [RUN_INTO_THREE] = " into_three",
    [RUN_INTO_SIX] = " into_six",
    [RUN_RESUMED] = " resumed",
    [RUN_ABORTED] = " aborted",
    [RUN_KEPT_OUT] = " kept_out",
    [RUN_DELTAS] = "\nruns with deltas: deltas",
    [RUN_DELTAS_COMPARED] = " compared",
    [RUN_DELTAS_PATCHES] = " patches",
    [RUN_DELTAS_FLUSHES] = " flushes",
    [RUN_DELTAS_SPLITS] = " splits",
    [RUN_DELTAS_BREAKS] = " breaks",
    [RUN_DELTAS_PRUNED] = " pruned",
    [RUN_DELTAS_KILLS] = " kills",
    [RUN_DELTAS_PIECES] = " pieces",
    [RUN_DELTAS_EVICTIONS] = " evictions",
    [RUN_DELTAS_ZNODES] = " znodes",
    [RUN_DELTAS_WENT_BACK] = " went_back",
    [RUN_REPLAY_UNTIL] = "\nruns with replays: until",
    [RUN_REPLAY_PROMOTED] = " promoted",
    [RUN_REPLAY_STRANDED] = " stranded",
    [RUN_REPLAY_READS] = " reads",
    [RUN_REPLAY_KILLS] = " kills",
    [RUN_REPLAY_BREAKS] = " breaks",
    [RUN_RESTORES] = "\nruns with copies: restores",
    [RUN_CLONES] = " clones",
    [RUN_VOLUME_LOST] = "\nruns with volumes: lost",
    [RUN_VOLUME_LATE] = " late",
    [RUN_STARTED_OVER] = " started_over",
    [RUN_STAND_IN_WAITED] = " waited",
    [RUN_FOUNDERS_LOST] = " all_founders",
    [RUN_GAVE_WAY] = " gave_way",
    [RUN_RECOVERY_CURRENT] = "\nruns with recoveries: current",
    [RUN_RECOVERY_LAGGING] = " lagging",
    [RUN_RECOVERY_EMPTY] = " empty",
    [RUN_RECOVERY_SPLIT] = " splits",
    [RUN_RECOVERY_GUESSED] = " guesses",
    [RUN_RECOVERY_USERS] = " users",
    [RUN_RECOVERY_RETURN] = " returns",
    [RUN_RECOVERY_TWICE] = " twice",
    [RUN_RECOVERY_REFUSED] = " refusals",
    [RUN_COMBINED] = "\nruns with combinations: commands",
    [RUN_COMBINED_VOTES] = " transactions",
    [RUN_COMBINED_SCRIPTS] = " scripts",
    [RUN_COMBINED_POPS] = " pops",
    [RUN_COMBINED_CLIENTS] = " contended",
    [RUN_SEQUENCED] = " sequenced",
    [RUN_DISSOLVED] = " dissolved",
    [RUN_DEPARTED] = " departed",
    [RUN_CARRIER_UNKNOWN] = " unknown",
    [RUN_OUTAGE_OF_HOST] = "\nruns with outages: hosts",
    [RUN_OUTAGE_OF_ZONE] = " zones",
    [RUN_OUTAGE_IN_FOUNDING] = " founding",
    [RUN_OUTAGE_IN_MOVE] = " moves",
    [RUN_OUTAGE_IN_CHANGE] = " votes",
    [RUN_OUTAGE_IN_SPLIT] = " splits",
    [RUN_OUTAGE_DOWN_OUT] = " down_out",
    [RUN_OUTAGE_AT_ONCE] = " back_to_back",
    [RUN_OUTAGE_KINDS + OUTAGE_KILL] = " kill",
    [RUN_OUTAGE_KINDS + OUTAGE_CUT] = " cut",
    [RUN_OUTAGE_KINDS + OUTAGE_PAUSE] = " pause",
    [RUN_OUTAGE_KINDS + OUTAGE_POWER] = " power",
    [RUN_OUTAGE_KINDS + OUTAGE_FULL] = " full",
    [RUN_OUTAGE_KINDS + OUTAGE_LOSS] = " loss",
    [RUN_OUTAGE_OF_PAIR] = "\nruns with two nodes away: five",
    [RUN_OUTAGE_TO_FIVE] = " to_five",
    [RUN_OUTAGE_TO_THREE] = " to_three",
    [RUN_FIVE_COPIES] = "\nruns with five copies: at_end",
    [RUN_SPLITS] = "\nruns with splits: splits",
    [RUN_SPLITS_CALM] = " calm",
    [RUN_SPLITS_UNASKED] = " unasked",
    [RUN_SPLITS_UPGRADED] = " upgraded",
    [RUN_CALLED_OFF] = " called_off",
    [RUN_SPLIT_MISSED] = " missed",
    [RUN_HOME_LEFT] = " left",
    [RUN_HOME_SPARED] = " replayed",
    [RUN_HOME_FLUSHED] = " flushed",
    [RUN_RETRIED_ACROSS] = " retried",
    [RUN_PLANNED_ANEW] = " replanned",
    [RUN_SPLIT_LOSS] = " lost",
    [RUN_SPLIT_CRASHED + SPLIT_STEP_PLANNER] = "\nruns with crashes in splits: planner",
    [RUN_SPLIT_CRASHED + SPLIT_STEP_FOLLOWER] = " follower",
    [RUN_SPLIT_CRASHED + SPLIT_STEP_PROPOSER] = " proposer",
    [RUN_SPLIT_CRASHED + SPLIT_STEP_APPLIED] = " applied",
    [RUN_SPLIT_CRASHED + SPLIT_STEP_ADOPTED] = " adopted",
    [RUN_SPLIT_CRASHED + SPLIT_STEP_CHILD_LEADER] = " child_leader",
    [RUN_CARRIER_KILLED + DEATH_GATEWAY_ASKS] = "\nruns with killed carriers: asks",
    [RUN_CARRIER_KILLED + DEATH_GATEWAY_SOME_YES] = " some_yes",
    [RUN_CARRIER_KILLED + DEATH_GATEWAY_ALL_YES] = " all_yes",
    [RUN_CARRIER_KILLED + DEATH_GATEWAY_COMMITS] = " commits",
    [RUN_CARRIER_KILLED + DEATH_GATEWAY_COMMITTED] = " committed",
    [RUN_CARRIER_KILLED + DEATH_GATEWAY_ABORTS] = " aborts",
    [RUN_CARRIER_KILLED + CARRIER_GATHERS] = " gathers",
    [RUN_CARRIER_KILLED + CARRIER_FETCHES] = " fetches",
};

static void summary_print_contents(const struct summary *s)
{
    for (unsigned i = 0; i < RUN_CONTENT_COUNT; i++) {
        (void)printf("%s=%" PRIu64, content_labels[i], s->containing[i]);
    }
    (void)printf("\ncrashes in steps:");
    for (unsigned i = 0; i < STEP_COUNT; i++) {
        (void)printf(" %s=%" PRIu64, step_name((enum step)i), s->step_count[i]);
    }
    (void)printf("\n");
}

/* Returns false if the suite is large enough to need a dying client but had none. */
static bool summary_print_dying_clients(const struct summary *s, const struct suite *suite)
{
    (void)printf("clients that died in the middle of a pipeline: %" PRIu64 " in %" PRIu64 " runs\n",
                 s->dying_clients,
                 s->with_dying_clients);
    return s->with_dying_clients > 0 || suite->plan != PLAN_KIND_COUNT ||
           suite->count < SEEDS_WITH_DYING_CLIENTS;
}

/* Returns false if the suite is large enough to need slow reads but had none. */
static bool summary_print_slow_reads(const struct summary *s, const struct suite *suite)
{
    (void)printf("rows slow to read: in %" PRIu64 " runs; longest write meanwhile ms=%" PRIu64 "\n",
                 s->with_slow_reads,
                 s->slow_reads_write_us_max / MS_US);
    return s->with_slow_reads > 0 || suite->plan != PLAN_KIND_COUNT ||
           suite->count < SEEDS_WITH_DYING_CLIENTS;
}

/* Returns false if the suite is large enough to need large values but had none. */
static bool summary_print_large(const struct summary *s, const struct suite *suite)
{
    (void)printf("large values: runs=%" PRIu64 " heavy=%" PRIu64
                 ", longest small write meanwhile ms=%" PRIu64 "\n",
                 s->with_large,
                 s->with_heavy,
                 s->heavy_write_us_max / MS_US);
    bool is_narrow = suite->plan != PLAN_KIND_COUNT || plan_is_for_scripts(suite->from);
    return s->with_large > 0 || is_narrow || suite->count < SEEDS_WITH_LARGE;
}

/* Returns false if the suite is large enough to need follower reads amid faults but had none. */
static bool summary_print_followed(const struct summary *s, const struct suite *suite)
{
    (void)printf("reads answered by followers: %" PRIu64 "; in %" PRIu64 " runs with faults\n",
                 s->followed,
                 s->with_followed);
    return s->with_followed > 0 || suite->plan != PLAN_KIND_COUNT ||
           suite->count < SEEDS_WITH_DYING_CLIENTS;
}

/* With hash_only, each line holds just a seed and its hash, for comparing two builds. */
bool summary_report(const struct summary *s, const struct suite *suite)
{
    summary_print(s);
    summary_print_disks(s);
    summary_print_deals(s);
    summary_print_contents(s);
    bool has_dying_clients = summary_print_dying_clients(s, suite);
    bool has_slow_reads = summary_print_slow_reads(s, suite);
    bool has_large = summary_print_large(s, suite);
    bool has_followed = summary_print_followed(s, suite);
    bool is_in_vain = !has_dying_clients || !has_slow_reads || !has_large || !has_followed ||
                      s->in_vain > IN_VAIN_MAX(suite->count);
    return !is_in_vain;
}
