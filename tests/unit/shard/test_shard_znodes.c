/* Tests the sessions of ZooKeeper's clients, and the tree's place in a group (ZK-4 to ZK-8). */
#include "model/znode/import.h"
#include "znodes_world.h"

static struct lock_stub renew(const struct zk_order *c)
{
    struct ask a;
    struct buf items;
    buf_init(&items, KIB);
    lock_stub_append(&items, &(struct lock_stub){.number = c->session, .version = c->version});
    ask_lock(here, &a, NULL, (struct lock_request){LOCK_RENEW, .items = buf_bytes(&items)});
    buf_deinit(&items);
    world_confirm(here);
    return stub_of(&a);
}

static void check_lasts(uint64_t ms)
{
    pass(here, ms - STEP_MS);
    CHECK_EQ(count_nodes(), 1);
    pass(here, 3 * STEP_MS);
    CHECK_EQ(count_nodes(), 0);
    CHECK_EQ(shard_lease_count(here->shard), 0);
}

static struct zk_order begin_with_ephemeral(void)
{
    begin();
    struct zk_order c = connect_to(0);
    check_done(creation(&c, "/e", ZK_MODE_EPHEMERAL));
    return c;
}

/* ---- writes ---------------------------------------------------------------------------------- */

TEST(a_write_runs_once_and_only_in_its_turn)
{
    struct ask a;
    begin();
    struct zk_order c = connect_to(0);
    send_order(&a, creation(&c, "/n", ZK_MODE_SEQUENTIAL));
    uint64_t zxid = await_answer(&a).zxid;
    send_as(&a, c, a.id);
    struct zk_answer again = await_answer(&a);
    CHECK(again.verdict == ZK_VERDICT_DONE && again.zxid == zxid);
    CHECK_EQ(run_order(creation(&c, "/no/parent", ZK_MODE_PLAIN)).error, ZK_NO_NODE);
    check_done(creation(&c, "/a", ZK_MODE_PLAIN));
    c.number++;
    CHECK_EQ(run_order(creation(&c, "/b", ZK_MODE_PLAIN)).verdict, ZK_VERDICT_HOLE);
    CHECK_EQ(count_nodes(), 2);
    end();
}

static void set_data(struct zk_order *c, size_t size)
{
    static const uint8_t zeros[CLIENT_SESSION_REPLY_BYTES_MAX];
    begin_packet(ZK_SET_DATA, "/e");
    jute_put_bytes(&packet, bytes_of(zeros, size));
    jute_put_i32(&packet, ZK_ANY_VERSION);
    check_done(next_write(c));
}

static struct zk_order logged_read(struct zk_order *c)
{
    begin_packet(ZK_GET_DATA, "/e");
    jute_put_bool(&packet, false);
    struct zk_order order = next_write(c);
    order.verb = ZK_VERB_LOGGED_READ;
    return order;
}

TEST(a_logged_read_is_remembered_or_else_stops_the_writes_behind_it)
{
    struct zk_order c = begin_with_ephemeral();
    unsigned remembered = 0;
    for (size_t size = CLIENT_SESSION_REPLY_BYTES_MAX - 160;; size += 4, remembered++) {
        struct ask a;
        set_data(&c, size);
        struct zk_order before = c;
        send_order(&a, logged_read(&c));
        if (await_answer(&a).verdict == ZK_VERDICT_TOO_LARGE) {
            break;
        }
        set_data(&c, 1);
        send_as(&a, logged_read(&before), a.id);
        CHECK(await_answer(&a).body.size > size);
    }
    CHECK(remembered > 0);
    CHECK_EQ(run_order(creation(&c, "/b", ZK_MODE_PLAIN)).verdict, ZK_VERDICT_HOLE);
    CHECK_EQ(run_order(logged_read(&c)).verdict, ZK_VERDICT_HOLE);
    end();
}

TEST(a_new_connection_shuts_the_old_one_out)
{
    struct zk_order old = begin_with_ephemeral();
    struct zk_order wrong = hello(old.session);
    wrong.body = bytes_of_text("sixteen bytes..!");
    CHECK_EQ(run_order(wrong).verdict, ZK_VERDICT_EXPIRED);
    wrong = hello(old.session);
    wrong.number = INT64_MAX;
    CHECK_EQ(run_order(wrong).verdict, ZK_VERDICT_AHEAD);
    CHECK_EQ(renew(&old).left_ms, TTL_MS);
    struct zk_order c = connect_to(old.session);
    check_done(creation(&c, "/f", ZK_MODE_EPHEMERAL));
    CHECK_EQ(run_order(creation(&old, "/a", ZK_MODE_PLAIN)).verdict, ZK_VERDICT_MOVED);
    CHECK_EQ(run_order(closing(&old)).verdict, ZK_VERDICT_MOVED);
    CHECK(renew(&old).left_ms == 0 && renew(&old).version == c.version);
    check_done(closing(&c));
    CHECK(count_nodes() == 0 && renew(&c).number == 0);
    CHECK_EQ(run_order(hello(c.session)).verdict, ZK_VERDICT_EXPIRED);
    end();
}

/* ---- the end of a session -------------------------------------------------------------------- */

TEST(a_handshake_never_shortens_a_lease)
{
    struct zk_order late = hello(begin_with_ephemeral().session);
    late.timeout_ms = TTL_MS / 4;
    struct zk_order c = connection_of(run_order(late));
    CHECK_EQ(renew(&c).left_ms, TTL_MS);
    end();
}

TEST(a_session_lasts_from_its_last_renewal)
{
    struct zk_order c = begin_with_ephemeral();
    pass(here, TTL_MS / 2);
    CHECK_EQ(renew(&c).left_ms, TTL_MS);
    check_lasts(TTL_MS);
    CHECK_EQ(run_order(creation(&c, "/e", ZK_MODE_EPHEMERAL)).verdict, ZK_VERDICT_EXPIRED);
    end();
}

TEST(an_attach_voids_the_expiry_behind_it)
{
    struct ask a;
    struct zk_order c = begin_with_ephemeral();
    pass(here, TTL_MS - STEP_MS);
    send_order(&a, hello(c.session));
    fake_env_advance(&here->env, STEP_MS);
    CHECK(renew(&c).number == c.session && renew(&c).left_ms == 0);
    (void)connection_of(await_answer(&a));
    check_lasts(TTL_MS);
    end();
}

TEST(an_expiry_counts_only_in_its_term)
{
    (void)begin_with_ephemeral();
    pass(here, TTL_MS - STEP_MS);
    fake_env_advance(&here->env, STEP_MS);
    world_turn(here);
    CHECK_EQ(here->replica.index_last, here->replica.index_applied + 1);
    world_lose(here);
    here->replica.terms_passed++;
    here->replica.barrier = here->replica.index_last;
    world_win(here);
    world_apply_all(here);
    check_lasts(TTL_MS);
    end();
}

LONG_TEST(too_many_ephemerals_for_one_entry_go_in_the_next)
{
    begin();
    struct zk_order patient = hello(0);
    patient.timeout_ms = LIMIT_LEASE_MS;
    struct zk_order c = connection_of(run_order(patient));
    check_done(creation(&c, "/e", ZK_MODE_EPHEMERAL));
    begin_packet(ZK_MULTI, NULL);
    for (unsigned i = 0; i < LIMIT_ZNODES_AT_ONCE / 64; i++) {
        jute_put_part(&packet, ZK_CREATE, -1);
        jute_put_bytes(&packet, bytes_of_text("/"));
        put_contents(ZK_MODE_EPHEMERAL_SEQUENTIAL);
    }
    jute_put_parts_end(&packet);
    for (unsigned i = 0; i < 64; i++) {
        check_done(next_write(&c));
    }
    check_done(closing(&c));
    CHECK(shard_lease_count(here->shard) == 1 && renew(&c).number == 0);
    CHECK_EQ(run_order(hello(c.session)).verdict, ZK_VERDICT_EXPIRED);
    pass(here, TTL_MS);
    CHECK(count_nodes() == 0 && shard_lease_count(here->shard) == 0);
    CHECK_EQ(shard_page_counts(here->shard).chores, 0);
    end();
}

TEST(sessions_have_a_limit)
{
    begin();
    for (uint64_t id = 1; id < LIMIT_ZOOKEEPER_SESSIONS; id++) {
        static const uint8_t row[68 + ZK_SECRET_BYTES] = {5, [8] = 1, [36] = 1};
        CHECK_EQ(lock_table_load(here->shard->state.locks, id, bytes_of(row, sizeof row)),
                 STATUS_OK);
    }
    struct zk_order c = connect_to(0);
    CHECK_EQ(run_order(hello(0)).verdict, ZK_VERDICT_BUSY);
    (void)connect_to(c.session);
    CHECK(take(here, "a", "me", 0).token != 0);
    end();
}

/* ---- sweeps ---------------------------------------------------------------------------------- */

TEST(sessions_without_leases_end_before_another_begins)
{
    struct zk_order first = begin_with_ephemeral();
    struct zk_order second = connect_to(0);
    check_done(creation(&second, "/f", ZK_MODE_EPHEMERAL));
    check_done(creation(&second, "/stays", ZK_MODE_PLAIN));
    zk_lease_remove(here->shard->state.locks, first.session);
    zk_lease_remove(here->shard->state.locks, second.session);
    world_lose(here);
    world_win(here);
    CHECK_EQ(run_order(hello(0)).verdict, ZK_VERDICT_BUSY);
    CHECK_EQ(run_order(hello(first.session)).verdict, ZK_VERDICT_EXPIRED);
    pass(here, TTL_MS);
    CHECK_EQ(count_nodes(), 1);
    (void)connect_to(0);
    end();
}

TEST(sessions_and_sweeps_outlast_a_restart_with_cold_rows)
{
    struct store_medium *medium = store_medium_create();
    struct replica_base base;
    struct error error;
    begin_on(medium, 1000, LEVEL_ZOOKEEPER);
    struct zk_order c = connect_to(0);
    check_done(creation(&c, "/t", ZK_MODE_TTL));
    check_done(creation(&c, "/e", ZK_MODE_EPHEMERAL));
    world_restart(here);
    CHECK_EQ(shard_replica_events()->restore(here->shard, 0, &base, &error), STATUS_OK);
    store_ready(&here->store);
    world_win(here);
    uint64_t paused = here->stats.commands_paused;
    check_done(creation(&c, "/e", ZK_MODE_EPHEMERAL_SEQUENTIAL));
    CHECK_EQ(here->stats.commands_paused, paused);
    (void)connect_to(c.session);
    pass(here, 3 * TTL_MS - 10 * STEP_MS);
    CHECK_EQ(count_nodes(), 1);
    pass(here, TTL_MS);
    CHECK(count_nodes() == 0 && !shard_timer_runs(&here->shard->sweeper->timer));
    end();
    store_medium_destroy(medium);
}

TEST(a_close_without_a_number_passes_a_hole_but_not_a_move)
{
    struct zk_order old = begin_with_ephemeral();
    struct zk_order c = connect_to(old.session);
    old.verb = c.verb = ZK_VERB_CLOSE;
    old.number = c.number = ZK_ANY_NUMBER;
    CHECK_EQ(run_order(old).verdict, ZK_VERDICT_MOVED);
    check_done(c);
    CHECK_EQ(count_nodes(), 0);
    end();
}

static void restart_and_win(void)
{
    struct replica_base base;
    struct error error;
    world_restart(here);
    CHECK_EQ(shard_replica_events()->restore(here->shard, 0, &base, &error), STATUS_OK);
    store_ready(&here->store);
    world_win(here);
}

static struct zk_order lockout(struct zk_order c, uint64_t at_ms)
{
    c.verb = ZK_VERB_LOCK_OUT;
    c.number = at_ms;
    c.timeout_ms = 100;
    return c;
}

TEST(the_standing_of_a_session_outlasts_restarts_and_late_reports)
{
    static const uint8_t login[12] = {[0] = 7, [8] = 9};
    struct store_medium *medium = store_medium_create();
    struct zk_grant grant;
    begin_on(medium, 0, LEVEL_SESSION_USERS);
    struct zk_order old = connect_to(0);
    struct zk_order c = connect_to(old.session);
    c.verb = ZK_VERB_ADMIT;
    c.body = bytes_of(login, sizeof login);
    check_done(c);
    check_done(lockout(connect_to(c.session), 1000));
    restart_and_win();
    CHECK_EQ(run_order(lockout(old, 5000)).verdict, ZK_VERDICT_MOVED);
    CHECK(zk_grant_read(run_order(hello(c.session)).body, &grant));
    CHECK(grant.login.users_version == 7 && grant.login.user_mark == 9);
    check_done(lockout(connect_to(c.session), 1099));
    old = connect_to(c.session);
    c = connect_to(c.session);
    check_done(lockout(old, 1100));
    restart_and_win();
    CHECK_EQ(run_order(hello(c.session)).verdict, ZK_VERDICT_EXPIRED);
    CHECK_EQ(renew(&c).number, 0u);
    check_done(closing(&c));
    end();
    store_medium_destroy(medium);
}

/* ---- the rest of the group ------------------------------------------------------------------- */

TEST(nearly_full_disks_let_a_client_connect_and_delete)
{
    struct ask a;
    struct zk_order c = begin_with_ephemeral();
    here->space = SHARD_SPACE_TO_FREE;
    send_order(&a, creation(&c, "/a", ZK_MODE_PLAIN));
    check_verdict(&a, SHARD_NO_SPACE);
    c = connect_to(0);
    begin_packet(ZK_DELETE, "/e");
    jute_put_i32(&packet, ZK_ANY_VERSION);
    check_done(next_write(&c));
    here->space = SHARD_SPACE_NONE;
    pass(here, 2 * TTL_MS);
    CHECK_EQ(shard_lease_count(here->shard), 2);
    here->space = SHARD_SPACE_TO_FREE;
    pass(here, TTL_MS);
    CHECK_EQ(shard_lease_count(here->shard), 0);
    end();
}

/* Returns true if the group is closed afterwards. */
static bool step_load(enum loading_phase phase, uint64_t floor)
{
    struct loading_order order = {floor, .number = 1, .phase = phase, .id_size = 1, .id = "x"};
    struct ask a;
    buf_clear(&packet, SIZE_MAX);
    loading_order_append(&packet, &order);
    ask_internal(here, &a, COMMAND_ID_LOADSTEP, buf_bytes(&packet), (struct request_id){0}, 0);
    world_settle(here);
    CHECK(a.is_done);
    buf_deinit(&a.reply);
    return loading_is_closed(shard_loading_state(here->shard));
}

TEST(a_restore_ends_sessions_but_drops_no_znode)
{
    struct zk_order holder = begin_with_ephemeral();
    struct zk_order idle = connect_to(0);
    (void)connect_to(0);
    CHECK(!step_load(LOAD_LOADING, 1));
    check_done(closing(&holder));
    CHECK(step_load(LOAD_LOADING, 1));
    CHECK(renew(&idle).number == 0 && shard_lease_count(here->shard) == 0);
    CHECK_EQ(here->shard->state.databases[DATABASE_ZNODES].keys, 0);
    buf_clear(&packet, SIZE_MAX);
    shard_flushed_rows(here->shard, &packet);
    CHECK(packet.size > 0); /* Otherwise the space would not be reclaimed. */
    CHECK(!step_load(LOAD_ABORTED, 1));
    CHECK(connect_to(0).session > idle.session && count_nodes() == 0);
    end();
}

TEST(sessions_and_sweeps_go_on_during_another_load)
{
    struct zk_order c = begin_with_ephemeral();
    CHECK(step_load(LOAD_LOADING, 0));
    check_done(creation(&c, "/t", ZK_MODE_TTL));
    check_done(creation(&c, "/stays", ZK_MODE_PLAIN));
    CHECK_EQ(renew(&c).left_ms, TTL_MS);
    pass(here, 4 * TTL_MS);
    CHECK_EQ(count_nodes(), 1);
    CHECK(!step_load(LOAD_ABORTED, 0));
    CHECK_EQ(count_nodes(), 1);
    end();
}

static void prepare_cut(void)
{
    struct ask a;
    struct work k;
    work_init(&k);
    k.participants[0] = ZK_GROUP;
    work_add(&k, 0, "DOUGONG CUT 1");
    ask_work(here, &a, COMMAND_ID_TXNPREPARE, &k, 1);
    world_settle(here);
    CHECK(participant_has_locks(here->shard->state.participant, DATABASE_MARKS));
    CHECK(!participant_has_locks(here->shard->state.participant, DATABASE_HOLDERS));
    buf_deinit(&a.reply);
    work_deinit(&k);
}

TEST(a_cut_holds_writes_and_sweeps_back)
{
    struct ask a;
    struct zk_order c = begin_with_ephemeral();
    check_done(creation(&c, "/t", ZK_MODE_TTL));
    prepare_cut();
    uint64_t entries = here->replica.index_last;
    send_order(&a, creation(&c, "/a", ZK_MODE_PLAIN));
    pass(here, 4 * TTL_MS);
    CHECK(count_nodes() == 2 && here->replica.index_last == entries);
    check_order(here, COMMAND_ID_TXNABORT, 1, 0, TXN_STATE_ABORTED);
    CHECK_EQ(await_answer(&a).verdict, ZK_VERDICT_DONE);
    pass(here, TTL_MS);
    CHECK_EQ(count_nodes(), 1);
    end();
}

TEST(a_cut_of_an_earlier_level_does_not_name_the_tree)
{
    begin_on(NULL, 0, LEVEL_ZOOKEEPER - 1);
    prepare_cut();
    CHECK(!participant_has_locks(here->shard->state.participant, DATABASE_ZNODES));
    end();
}

/* ---- contenders (ZK-26) ---------------------------------------------------------------------- */

static struct zk_order locker;
static unsigned releases;

static struct zk_order contending(void)
{
    return creation(&locker, "/lock/", ZK_MODE_EPHEMERAL_SEQUENTIAL);
}

static struct zk_order releasing(void)
{
    char path[32];
    (void)snprintf(path, sizeof path, "/lock/%010u", releases++);
    begin_packet(ZK_DELETE, path);
    jute_put_i32(&packet, ZK_ANY_VERSION);
    return next_write(&locker);
}

static void begin_after_release(unsigned contenders)
{
    begin();
    locker = connect_to(0);
    releases = 0;
    check_done(creation(&locker, "/lock", ZK_MODE_PLAIN));
    for (unsigned i = 0; i < contenders; i++) {
        check_done(contending());
    }
    check_done(releasing());
}

static bool is_delayed(struct ask *a, struct zk_order order)
{
    uint64_t entries = here->replica.index_last;
    send_order(a, order);
    world_turn(here);
    return here->replica.index_last == entries;
}

static void check_prompt(struct zk_order order)
{
    struct ask a;
    CHECK(!is_delayed(&a, order));
    CHECK_EQ(await_answer(&a).error, ZK_OK);
}

/* Returns how many contenders were delayed. */
static unsigned hand_over(unsigned times, uint64_t held_ms, uint64_t commit_ms)
{
    unsigned delays = 0;
    for (unsigned i = 0; i < times; i++) {
        struct ask create;
        struct ask release;
        delays += is_delayed(&create, contending()) ? 1 : 0;
        fake_env_advance(&here->env, held_ms);
        world_turn(here);
        CHECK(!is_delayed(&release, releasing()));
        fake_env_advance(&here->env, commit_ms);
        CHECK_EQ(await_answer(&create).error, ZK_OK);
        CHECK_EQ(await_answer(&release).error, ZK_OK);
    }
    return delays;
}

TEST(a_busy_lock_changes_hands_with_one_entry)
{
    begin_after_release(3);
    uint64_t entries = here->replica.index_last;
    CHECK_EQ(hand_over(20, 1, 1), 20);
    CHECK_EQ(here->replica.index_last - entries, 20);
    end();
}

TEST(a_contender_waits_for_two_milliseconds_at_most)
{
    struct ask a;
    begin_after_release(2);
    CHECK(is_delayed(&a, contending()));
    fake_env_advance(&here->env, 2);
    CHECK_EQ(await_answer(&a).error, ZK_OK);
    end();
}

TEST(delays_in_vain_become_rare_until_one_pays)
{
    begin_after_release(3);
    CHECK_EQ(hand_over(15, 3, 5), 4);
    CHECK_EQ(hand_over(16 + 32, 1, 0), 2);
    CHECK_EQ(hand_over(10, 1, 1), 10);
    end();
}

TEST(only_a_contender_with_others_ahead_is_delayed)
{
    begin_after_release(3);
    check_prompt(creation(&locker, "/other", ZK_MODE_EPHEMERAL_SEQUENTIAL));
    check_prompt(releasing());
    check_prompt(releasing());
    check_prompt(contending());
    check_prompt(contending());
    check_prompt(releasing());
    check_prompt(creation(&locker, "/lock/", ZK_MODE_SEQUENTIAL));
    end();
}

TEST(a_deposed_leader_refuses_a_delayed_contender)
{
    struct ask a;
    begin_after_release(2);
    CHECK(is_delayed(&a, contending()));
    world_lose(here);
    CHECK(a.is_done && a.verdict == SHARD_REFUSED);
    buf_deinit(&a.reply);
    end();
}

/* ---- large requests (ZK-29) ------------------------------------------------------------------ */

TEST(a_step_of_an_import_raises_the_level_once_that_is_confirmed)
{
    static uint32_t confirmed;
    struct znode_step step = {.kind = ZNODE_STEP_STAGE, .run = 1, .top = bytes_of_text("/a")};
    begin();
    here->shard->options.level_confirmed = &confirmed;
    packet.size = 0;
    znode_step_append(&packet, &step);
    struct bytes args[] = {bytes_of_text("DOUGONG"),
                           bytes_of_text("ZNODES"),
                           bytes_of_text(ZNODE_SUMMARY_KEY),
                           buf_bytes(&packet)};
    for (confirmed = LEVEL_SUBTREES - 1; confirmed <= LEVEL_SUBTREES; confirmed++) {
        struct ask a;
        ask_args(here, &a, args, 4, (struct request_id){0}, 0);
        await(here, &a);
        check_reply(&a,
                    confirmed < LEVEL_SUBTREES ? "-" ZNODE_STEP_IS_MALFORMED "\r\n" : "+OK\r\n");
    }
    end();
}

TEST(a_large_request_raises_the_level_and_its_pages_are_counted)
{
    begin();
    struct zk_order c = connect_to(0);
    for (uint32_t size = MIB / 2; size < 3 * MIB; size += MIB) {
        begin_packet(ZK_SET_DATA, "/");
        jute_put_i32(&packet, (int32_t)size);
        memset(encoder_append(&packet, size).at, 'x', size);
        jute_put_i32(&packet, ZK_ANY_VERSION);
        CHECK_EQ(run_order(next_write(&c)).error, ZK_OK);
        CHECK_EQ(shard_level(here->shard), size < MIB ? LEVEL_ZOOKEEPER : LEVEL_LARGE_ZNODES);
    }
    for (unsigned i = 0; shard_page_counts(here->shard).chores > 0; i++) {
        CHECK(i < 1000);
        fake_env_advance(&here->env, 10);
        world_settle(here);
    }
    end();
}

TEST(a_large_read_in_the_log_has_its_whole_reply)
{
    const unsigned paths = MIB / 16;
    begin();
    struct zk_order c = connect_to(0);
    c.verb = ZK_VERB_LOGGED_READ;
    begin_packet(ZK_SET_WATCHES, NULL);
    jute_put_i64(&packet, 0);
    jute_put_i64(&packet, 0); /* The first two vectors are empty. */
    jute_put_i32(&packet, (int32_t)paths);
    for (unsigned i = 0; i < paths; i++) {
        jute_put_bytes(&packet, bytes_of_text("/zookeeper/gone"));
    }
    struct zk_answer answer = run_order(next_write(&c));
    CHECK(answer.verdict == ZK_VERDICT_DONE && answer.body.size == paths);
    CHECK_EQ(answer.body.data[paths - 1], ZK_EVENT_DELETED);
    end();
}
