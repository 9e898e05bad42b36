/* What fills the track of data must not hold the others up (ROUTER-33). */
#include "router_world.h"

static struct world w;
static struct ask a[3];

static void start(void)
{
    world_start(&w);
    w.peers.level = LEVEL_LEASE_PRIORITY;
}

static void stop(size_t asks)
{
    for (unsigned i = 0; i < 3; i++) {
        advance(&w, TIMEOUT_MS);
    }
    fake_env_forget(&w.env);
    ask_end(a, asks);
    world_stop(&w);
}

static void renew(unsigned at, const char *command)
{
    submit(&w, &a[at], at, command);
    a[at].request.is_renewal = true;
    fake_env_forget(&w.env);
}

static bool has_event(const char *text)
{
    return strstr(fake_env_events(&w.env), text) != NULL;
}

TEST(an_older_build_gets_all_in_one_track)
{
    start();
    w.peers.level--;
    renew(0, "get c");
    turn(&w);
    CHECK_EVENTS(&w, "to 2: t1 g2 get c\n");
    stop(1);
}

TEST(data_does_not_travel_in_the_track_of_a_renewal)
{
    start();
    renew(0, "get c");
    submit(&w, &a[1], 0, "get g");
    turn(&w);
    CHECK(!has_event("renewal"));
    stop(2);
}

TEST(a_renewal_passes_a_back_off_and_keeps_the_leader)
{
    start();
    router_note_leader(w.router, 3, 2, true);
    w.peers.is_full[2] = true;
    submit(&w, &a[0], 0, "set d 1");
    turn(&w);
    renew(1, "get d");
    turn(&w);
    CHECK_EVENTS(&w, "renewal to 2: t2 g3 get d\n");
    stop(2);
}

TEST(a_renewal_is_retried_before_data_begins_the_next_back_off)
{
    start();
    w.shards[1].mode = FAKE_NO_SPACE;
    w.replicas[1].leader = 0;
    submit(&w, &a[0], 0, "set b 1");
    renew(1, "get b");
    turn(&w);
    w.replicas[1] = w.replicas[0];
    advance(&w, 200);
    CHECK(strncmp(fake_env_events(&w.env), "here g1 get b", strlen("here g1 get b")) == 0);
    while (w.shards[1].held_count > 0) {
        answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    }
    stop(2);
}

TEST(a_paused_pipeline_starts_only_its_renewals)
{
    start();
    renew(0, "get c");
    submit(&w, &a[1], 0, "get g");
    router_pipeline_pause(w.router, &w.pipelines[0], true);
    turn(&w);
    CHECK_EVENTS(&w, "renewal to 2: t1 g2 get c\n");
    router_pipeline_pause(w.router, &w.pipelines[0], false);
    stop(2);
}

TEST(data_leaves_sequences_for_the_other_tracks)
{
    struct ask *fillers = mem_alloc_zero(CLIENT_SESSION_WINDOW * sizeof fillers[0]);
    start();
    for (size_t i = 0; i < CLIENT_SESSION_WINDOW; i++) {
        submit(&w, &fillers[i], 1 + (unsigned)(i % 6), "incr c");
    }
    turn(&w);
    renew(0, "set c 1");
    turn(&w);
    CHECK(has_event("set c 1 #49152/0"));
    stop(1);
    ask_end(fillers, CLIENT_SESSION_WINDOW);
    mem_free(fillers);
}

TEST(a_patient_client_waits_for_a_living_leader_only)
{
    start();
    w.pipelines[0].is_patient = w.pipelines[1].is_patient = true;
    submit(&w, &a[0], 0, "set b 1");
    submit(&w, &a[1], 1, "set c 1");
    turn(&w);
    advance(&w, 6 * TIMEOUT_MS);
    CHECK(!a[0].is_done && a[1].is_done);
    advance(&w, 20 * TIMEOUT_MS);
    CHECK(a[0].is_done);
    answer_here(&w, 1, SHARD_DONE, "+OK\r\n");
    stop(2);
}
