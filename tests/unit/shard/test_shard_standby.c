/* These tests take one group through deltas, as a gateway would. */
#include "fill_world.h"

/* These are the records of the key `k` at two moments of a source, and the patch between them. */
static struct buf earlier;
static struct buf later;
static struct buf patch;

static struct shard_world *start_group(unsigned misses)
{
    struct shard_world *w = start_loads(&sw, misses);
    shard_raise_level(w->shard, LEVEL_HISTORY);
    world_settle(w);
    return w;
}

/* The patch lacks the changed page with this index. Returns how many it has. */
static uint32_t make_patch(uint32_t left_out)
{
    struct bytes old = buf_bytes(&earlier);
    struct bytes new = buf_bytes(&later);
    struct buf pages = buf_empty(BUF_UNBOUNDED);
    struct backup_record head;
    struct backup_record was;
    struct backup_record r;
    CHECK_EQ(backup_record_take(&old, &was), STATUS_OK);
    CHECK_EQ(backup_record_take(&new, &head), STATUS_OK);
    head.kind = BACKUP_PATCH;
    for (uint32_t i = 0, changed = 0; backup_record_take(&new, &r) == STATUS_OK; i++) {
        if ((backup_record_take(&old, &was) != STATUS_OK || !bytes_equal(was.bytes, r.bytes)) &&
            changed++ != left_out) {
            r.kind = BACKUP_PATCH_PAGE;
            r.number = i;
            backup_record_append(&pages, &r);
            head.number++;
        }
    }
    buf_clear(&patch, 0);
    backup_record_append(&patch, &head);
    buf_append_bytes(&patch, buf_bytes(&pages));
    buf_deinit(&pages);
    return head.number;
}

static void make_moments(const struct sample *sample, unsigned count, const char *change)
{
    struct shard_world *w = start_group(0);
    earlier = later = patch = buf_empty(BUF_UNBOUNDED);
    run_steps(w, sample->making);
    append_key(w, "k", &earlier);
    repeat(w, count, change);
    append_key(w, "k", &later);
    (void)make_patch(UINT32_MAX);
    stop(&sw);
}

static void stop_all(void)
{
    buf_deinit(&earlier);
    buf_deinit(&later);
    buf_deinit(&patch);
    stop(&sw);
}

/* Returns the group's stage afterwards. Later commands are those of a client. */
static enum delta_stage tell(struct shard_world *w, enum delta_stage stage)
{
    order.delta.stage = stage;
    if (stage == DELTA_STAGING) {
        order.delta.attempt++;
    } else {
        order.delta.decided = order.delta.attempt;
        order.delta.serves = true;
    }
    CHECK_EQ(enter(w, LOAD_LOADING), LOAD_LOADING);
    w->pass = 0;
    return w->shard->state.load.order.delta.stage;
}

static char stage(struct shard_world *w, struct bytes open, struct bytes records)
{
    const struct loading_state *load = &w->shard->state.load;
    struct loading_fill head = {load->progress.position,
                                .open = open,
                                .attempt = order.delta.attempt};
    w->pass = loading_pass(load);
    char letter = fill(w, head, records);
    w->pass = 0;
    return letter;
}

static char stage_all(struct shard_world *w, const struct buf *records)
{
    return stage(w, (struct bytes){0}, buf_bytes(records));
}

static void stage_singly(struct shard_world *w, const struct buf *records)
{
    struct bytes open = {0};
    struct bytes rest = buf_bytes(records);
    struct bytes one = rest;
    for (struct backup_record r; backup_record_take(&rest, &r) == STATUS_OK; one = rest) {
        one.size -= rest.size;
        CHECK_EQ(stage(w, open, one), 'O');
        open = backup_has_key(r.kind) ? one : open;
        world_push_out(w);
    }
}

static void await_delta(struct shard_world *w)
{
    w->shard->delta_proposal = 0;
    for (unsigned i = 0; loading_has_decided_delta(&w->shard->state.load); i++) {
        CHECK(i < TIMEOUT_MS);
        tick(w);
    }
}

static void commit(struct shard_world *w)
{
    CHECK_EQ(tell(w, DELTA_HOLDING), DELTA_HOLDING);
    (void)tell(w, DELTA_APPLYING);
    await_delta(w);
}

/* The standby is at the earlier moment, and stages a delta. */
static struct shard_world *start_standby(unsigned misses)
{
    struct shard_world *w = start_group(misses);
    order.takes_deltas = true;
    CHECK_EQ(enter(w, LOAD_LOADING), LOAD_LOADING);
    CHECK_EQ(stage_all(w, &earlier), 'O');
    (void)tell(w, DELTA_STAGING);
    commit(w);
    (void)tell(w, DELTA_STAGING);
    return w;
}

static void check_has(struct shard_world *w, const struct buf *records)
{
    struct buf has = buf_empty(BUF_UNBOUNDED);
    append_key(w, "k", &has);
    CHECK_BYTES(buf_bytes(&has), buf_bytes(records));
    buf_deinit(&has);
}

static const char *const changes[SAMPLE_COUNT] =
    {"RPUSH k _", "HSET k #0 _", "SADD k #_", "ZADD k # #_", "SETRANGE k #0000 x", "XADD k #0 f _"};

TEST(objects_change_only_when_their_delta_is_applied)
{
    for (unsigned i = 0; i < 3 * SAMPLE_COUNT; i++) {
        make_moments(&samples[i / 3], ELEMENTS, changes[i / 3]);
        struct shard_world *w = start_standby(700);
        w->shard->options.step_work = WORK_PAGE;
        CHECK_EQ(stage_all(w, &later), 'O');
        order.delta.flushed = i % 3 == 2 ? LOAD_FLUSHES_ALL : 0;
        (void)tell(w, DELTA_STAGING);
        stage_singly(w, i % 3 == 0 ? &patch : &later);
        CHECK(shard_audit_pages(w->shard));
        check_has(w, &earlier);
        commit(w);
        check_has(w, &later);
        (void)tell(w, DELTA_STAGING);
        CHECK_EQ(stage_all(w, &earlier), 'O');
        finish(w, LOAD_ENDED);
        CHECK(shard_audit_bytes(w->shard, &(uint64_t){0}));
        check_has(w, &later);
        stop_all();
    }
}

TEST(each_page_has_an_owner_between_the_portions_of_a_delta)
{
    for (unsigned i = 0; i < 2; i++) {
        make_moments(&samples[0], 40, "RPUSH k _ _ _ _ _ _ _ _ _ _");
        struct shard_world *w = start_standby(0);
        const struct loading_staged *staged = &w->shard->state.load.progress.staged;
        CHECK_EQ(stage_all(w, i == 0 ? &patch : &later), 'O');
        CHECK_EQ(tell(w, DELTA_HOLDING), DELTA_HOLDING);
        CHECK_EQ(tell(w, DELTA_APPLYING), DELTA_APPLYING);
        CHECK(staged->first > 0 && staged->taken > 0);
        CHECK(shard_audit_pages(w->shard) && shard_audit_bands(w->shard));
        expect(w, "LLEN k", ":406\r\n");
        finish(w, LOAD_ENDED);
        stop_all();
    }
}

TEST(a_patch_that_does_not_fit_is_refused)
{
    struct buf deletion = buf_empty(KIB);
    backup_record_append(&deletion,
                         &(struct backup_record){BACKUP_DELETED, .key.name = bytes_of_text("k")});
    make_moments(&samples[3], ELEMENTS, changes[3]);
    struct shard_world *w = start_standby(300);
    for (uint32_t i = make_patch(UINT32_MAX); i-- > 0;) {
        (void)make_patch(i);
        CHECK_EQ(stage_all(w, &patch), 'E');
    }
    (void)make_patch(UINT32_MAX);
    order.delta.flushed = 1;
    (void)tell(w, DELTA_STAGING);
    CHECK_EQ(stage_all(w, &patch), 'E');
    order.delta.flushed = 0;
    (void)tell(w, DELTA_STAGING);
    CHECK_EQ(stage_all(w, &deletion), 'O');
    CHECK_EQ(stage_all(w, &patch), 'E');
    commit(w);
    CHECK_EQ(stage_all(w, &later), 'T');
    (void)tell(w, DELTA_STAGING);
    CHECK_EQ(stage_all(w, &patch), 'E');
    order.delta.attempt--;
    CHECK_EQ(stage_all(w, &later), 'T');
    finish(w, LOAD_ENDED);
    expect(w, "DBSIZE", ":0\r\n");
    buf_deinit(&deletion);
    stop_all();
}

TEST(reads_wait_from_the_last_vote_until_all_is_applied)
{
    struct ask read;
    struct ask script;
    make_moments(&samples[0], 40, "RPUSH k _ _ _ _ _ _ _ _ _ _");
    struct shard_world *w = start_standby(0);
    CHECK_EQ(stage_all(w, &patch), 'O');
    expect_refusal(w, "LPOP k", "READONLY");
    ask_prepare(w, &read, 1, 0, "LPOP k");
    expect_error(w, &read, "READONLY");
    check_prepare(w, 2, "LLEN k", TXN_STATE_YES, ":6\r\n");
    CHECK_EQ(tell(w, DELTA_HOLDING), DELTA_DRAINING);
    check_prepare(w, 3, "LLEN k", TXN_STATE_NO_CONFLICT, "");
    expect(w, "LLEN k", ":6\r\n");
    check_order(w, COMMAND_ID_TXNCOMMIT, 2, 0, TXN_STATE_COMMITTED);
    CHECK_EQ(tell(w, DELTA_HOLDING), DELTA_HOLDING);
    ask(w, &read, "LLEN k");
    eval(w, &script, "return redis.call('LLEN', KEYS[1])", "1 k");
    world_settle(w);
    CHECK_EQ(tell(w, DELTA_APPLYING), DELTA_APPLYING);
    await(w, &read);
    check_reply(&read, ":406\r\n");
    expect_answer(w, &script, ":406\r\n");
    finish(w, LOAD_ENDED);
    stop_all();
}

TEST(what_is_past_its_time_is_hidden_and_stays_for_the_next_patch)
{
    static const struct sample expiring[] = {
        {.making = {"HSET k # _", "HPEXPIRE k 90000 FIELDS 2 1 5"}},
        {.making = {"HSET k # _", "PEXPIRE k 90000"}},
    };
    for (unsigned i = 0; i < 2; i++) {
        make_moments(&expiring[i], 1, i == 0 ? "HPERSIST k FIELDS 2 1 5" : "PERSIST k");
        struct shard_world *w = start_standby(0);
        w->is_expiring = true;
        expect(w, "HLEN k", ":6\r\n");
        w->env.wall_ms += 100000;
        const char *left = i == 0 ? ":4\r\n" : ":0\r\n";
        expect(w, "HLEN k", left);
        expect_script(w, "return redis.call('HLEN', KEYS[1])", "1 k", left);
        CHECK_EQ(stage_all(w, &patch), 'O');
        commit(w);
        check_has(w, &later);
        stop_all();
    }
}

TEST(a_stream_is_swept_only_after_the_promotion)
{
    struct shard_world *w = start_group(0);
    struct ask a;
    earlier = later = patch = buf_empty(BUF_UNBOUNDED);
    eval(w,
         &a,
         "for i = 1, 3000 do redis.call('XADD', 'k', i, 'f', ('x'):rep(200)) end return 1",
         "1 k");
    expect_answer(w, &a, ":1\r\n");
    expect(w, "XTRIM k MAXLEN 1", ":2999\r\n");
    CHECK_EQ(shard_page_counts(w->shard).chores, 1u);
    append_key(w, "k", &earlier);
    stop(&sw);
    w = start_standby(0);
    finish(w, LOAD_ENDED);
    check_has(w, &earlier);
    expect(w, "XADD k 3001 f v", "$6\r\n3001-0\r\n");
    CHECK_EQ(shard_page_counts(w->shard).chores, 1u);
    stop_all();
}

TEST(a_missed_decision_is_a_gap_until_all_is_replaced)
{
    make_moments(&samples[0], 1, changes[0]);
    struct shard_world *w = start_standby(0);
    CHECK(!w->shard->state.load.has_gap);
    order.delta.decided = order.delta.attempt;
    for (unsigned i = 0; i < 2; i++) {
        order.delta.flushed = i * LOAD_FLUSHES_ALL;
        (void)tell(w, DELTA_STAGING);
        commit(w);
        CHECK_EQ(w->shard->state.load.has_gap, i == 0);
    }
    stop_all();
}

/* ---- the overlay ----------------------------------------------------------------------------- */

/* A delta that flushes any database has an overlay, however small it is. */
static struct shard_world *start_overlay(unsigned misses, uint32_t flushed)
{
    struct shard_world *w = start_standby(misses);
    shard_raise_level(w->shard, LEVEL_STANDBY_READS);
    world_settle(w);
    order.delta.flushed = flushed;
    (void)tell(w, DELTA_STAGING);
    return w;
}

/* Afterwards the leader applies no portion by itself. */
static void reveal(struct shard_world *w)
{
    w->shard->delta_proposal = UINT64_MAX;
    CHECK_EQ(tell(w, DELTA_HOLDING), DELTA_HOLDING);
    while (!overlay_is_visible(&w->shard->state.overlay)) {
        CHECK_EQ(tell(w, DELTA_APPLYING), DELTA_APPLYING);
    }
    world_push_out(w);
}

static struct buf reply_to(struct shard_world *w, const char *command)
{
    struct ask a;
    ask(w, &a, command);
    await(w, &a);
    CHECK(a.reply.data[0] != '-');
    return a.reply;
}

TEST(an_overlay_shows_what_its_delta_will_leave)
{
    static const char *const reads[] = {"DUMP k", "OBJECT VERSION k", "DBSIZE", "SCAN 0"};
    for (unsigned i = 0; i < 3 * SAMPLE_COUNT; i++) {
        struct buf early[COUNT_OF(reads)];
        make_moments(&samples[i / 3], ELEMENTS, changes[i / 3]);
        struct shard_world *w = start_overlay(700, i % 3 == 2 ? LOAD_FLUSHES_ALL : 2);
        w->shard->options.step_work = WORK_PAGE;
        CHECK_EQ(stage_all(w, &later), 'O');
        (void)tell(w, DELTA_STAGING);
        stage_singly(w, i % 3 == 0 ? &patch : &later);
        CHECK(shard_audit_pages(w->shard));
        check_has(w, &earlier);
        reveal(w);
        for (size_t r = 0; r < COUNT_OF(reads); r++) {
            early[r] = reply_to(w, reads[r]);
        }
        check_has(w, &later);
        await_delta(w);
        for (size_t r = 0; r < COUNT_OF(reads); r++) {
            struct buf late = reply_to(w, reads[r]);
            CHECK_BYTES(buf_bytes(&early[r]), buf_bytes(&late));
            buf_deinit(&early[r]);
            buf_deinit(&late);
        }
        check_has(w, &later);
        finish(w, LOAD_ENDED);
        CHECK(shard_audit_bytes(w->shard, &(uint64_t){0}));
        stop_all();
    }
}

TEST(reads_scripts_and_votes_go_on_between_the_portions_of_an_overlay)
{
    make_moments(&samples[0], 80, "RPUSH k _ _ _ _ _ _ _ _ _ _");
    struct shard_world *w = start_overlay(300, 0);
    uint32_t portions = 0;
    stage_singly(w, &patch);
    CHECK(w->shard->state.overlay.staged_pages <
          w->shard->state.load.progress.staged.changes.count);
    reveal(w);
    do {
        expect(w, "LLEN k", ":806\r\n");
        expect_script(w, "return #redis.call('LRANGE', KEYS[1], 0, -1)", "1 k", ":806\r\n");
        tick(w);
        check_prepare(w, ++portions, "LLEN k", TXN_STATE_YES, ":806\r\n");
        check_order(w, COMMAND_ID_TXNCOMMIT, portions, 0, TXN_STATE_COMMITTED);
        check_has(w, &later);
        CHECK(shard_audit_pages(w->shard));
    } while (tell(w, DELTA_APPLYING) == DELTA_APPLYING);
    CHECK(portions > 1);
    check_has(w, &later);
    finish(w, LOAD_ENDED);
    stop_all();
}

TEST(an_overlay_hides_a_deleted_key)
{
    make_moments(&samples[0], 1, changes[0]);
    buf_clear(&patch, 0);
    backup_record_append(&patch,
                         &(struct backup_record){BACKUP_DELETED, .key.name = bytes_of_text("k")});
    struct shard_world *w = start_overlay(700, 2);
    CHECK_EQ(stage_all(w, &patch), 'O');
    expect(w, "DBSIZE", ":1\r\n");
    reveal(w);
    for (unsigned i = 0; i < 2; i++) {
        expect(w, "EXISTS k", ":0\r\n");
        expect(w, "DBSIZE", ":0\r\n");
        expect_script(w, "return redis.call('LLEN', KEYS[1])", "1 k", ":0\r\n");
        await_delta(w);
    }
    finish(w, LOAD_ENDED);
    stop_all();
}
