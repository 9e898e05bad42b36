/* This is the last story of the row `changes`, in which all directories go back. */
#include "sim/clients/values.h"
#include "sim/machine/disk_image.h"
#include "sim/run_internal.h"

#define TICK_US (10 * MS_US)
#define PATIENCE_US (40 * SECOND_US)
#define WRITES_MAX 3u

struct story {
    struct run *run;
    struct asker asker;
    struct buf text; /* of the last reply */
    bool is_settled; /* Asking again would not change it. */
};

static void on_told(void *owner, enum fate fate, struct bytes replies)
{
    struct story *s = owner;
    struct resp_value v = asker_take(&(struct bytes){replies.data, replies.size});
    buf_clear(&s->text, SIZE_MAX);
    buf_append_bytes(&s->text, v.text);
    s->is_settled = starts_with(v.text, "GONE ") || feed_is_answered(&s->asker, fate, replies);
    if (s->is_settled && v.type == RESP_TYPE_ARRAY) {
        s->is_settled = starts_with(bytes_from(replies, replies.size - strlen(":0\r\n")), ":0");
    }
}

static void insist(struct story *s, const char *command, struct bytes argument)
{
    struct world *w = &s->run->world;
    struct bytes words[] = {bytes_of_text(command), argument};
    uint64_t until_us = w->now_us + world_paced(w, PATIENCE_US);
    for (s->is_settled = false; !s->is_settled && !w->is_failed; run_for(s->run, TICK_US)) {
        if (w->now_us > until_us) {
            world_fail(w, "%s is not answered", command);
        } else if (!s->asker.is_busy) {
            asker_add_words(&s->asker, words, argument.size > 0 ? 2 : 1);
            asker_send(&s->asker, FEED_PATIENCE_US);
        }
    }
}

static struct buf write_and_take_position(struct story *s, const char *key, unsigned least)
{
    struct buf position = buf_empty(BUF_UNBOUNDED);
    for (uint64_t left = prng_between(&s->run->prng, least, WRITES_MAX); left > 0; left--) {
        insist(s, "INCR", bytes_of_text(key));
    }
    insist(s, "CHANGES.POSITION", (struct bytes){0});
    buf_append_bytes(&position, buf_bytes(&s->text));
    return position;
}

static bool is_gone(struct story *s, const struct buf *position)
{
    insist(s, "CHANGES.READ", buf_bytes(position));
    return starts_with(buf_bytes(&s->text), "GONE ");
}

static void go_back(struct run *r, struct sim_image *images)
{
    for (unsigned i = 0; i < r->plan.nodes && !r->world.is_failed; i++) {
        r->nodes[i].is_kept_down = true;
        sim_env_crash(&r->nodes[i], SIM_CRASH_KILL);
        sim_image_restore(&images[i], &r->nodes[i]);
    }
    watch_forget(&r->watch);
    r->network.zk_applied = NULL;
    run_for(r, SECOND_US);
    for (unsigned i = 0; i < r->plan.nodes && !r->world.is_failed; i++) {
        sim_env_release(&r->nodes[i]);
    }
}

/* The new past has records of the same size, and ends before, at or behind the lost position. */
void run_changes_go_back(struct run *r)
{
    struct story s = {.run = r, .text = buf_empty(BUF_UNBOUNDED)};
    struct sim_image images[PLAN_NODES_MAX];
    asker_init(&s.asker, &r->workload, prng_next(&r->prng), on_told, &s);
    struct buf kept = write_and_take_position(&s, "{past}a", 0);
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_image_init(&images[i]);
        sim_image_take(&images[i], &r->nodes[i], false);
    }
    struct buf lost = write_and_take_position(&s, "{past}b", 1);
    go_back(r, images);
    struct buf fresh = write_and_take_position(&s, "{past}c", 0);
    if (!is_gone(&s, &lost)) {
        world_fail(&r->world, "a position of a lost past is not gone");
    } else if (!r->plan.feed.has_trims && (is_gone(&s, &kept) || is_gone(&s, &fresh))) {
        world_fail(&r->world, "a position is gone although its past is kept");
    }
    reached("sim: the directories of a feed go back");
    for (unsigned i = 0; i < r->plan.nodes; i++) {
        sim_image_deinit(&images[i]);
    }
    asker_abandon(&s.asker);
    buf_deinit(&kept);
    buf_deinit(&lost);
    buf_deinit(&fresh);
    buf_deinit(&s.text);
}
