#include "main/key_watch.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/blob.h"
#include "base/units.h"

#define FILE_EVERY_US (2 * SECOND_US)
/* A vault logs each run of a command, and may charge for it. So only the doctor gets it sooner. */
#define COMMAND_EVERY_US (600 * SECOND_US)
#define COMMAND_WANTED_EVERY_US (10 * SECOND_US)

/*
 * A mount or a vault may hang, so each look has a thread that nobody waits for, not even a stop.
 * That is why the watch is static, and has copies of what the thread reads.
 */
static struct {
    enum health_key state;
    uint64_t looked_us;
    bool is_wanted;
    atomic_bool is_looking; /* While it is set, the thread owns the rest. */
    struct blob *secret;
    struct blob *origin; /* the path or the command, with its zero */
    bool is_command;
    enum status result;
    struct error error;
} watch;

static void *look(void *unused)
{
    const char *origin = (const char *)watch.origin->data;
    struct options_data_key from = {.file = watch.is_command ? NULL : origin,
                                    .command = watch.is_command ? origin : NULL};
    watch.result = key_file_compare(blob_bytes(watch.secret), "data-key", &from, &watch.error);
    atomic_store(&watch.is_looking, false);
    return unused;
}

/* The thread takes no signals, which are the loop's. */
static void start_look(void)
{
    pthread_t thread;
    sigset_t all;
    sigset_t before;
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    atomic_store(&watch.is_looking, true);
    if (pthread_create(&thread, NULL, look, NULL) == 0) {
        (void)pthread_detach(thread);
    } else {
        atomic_store(&watch.is_looking, false);
    }
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* A command that was first run at a terminal may fail only for want of a typed password. */
static enum health_key judge_result(void)
{
    if (watch.result == STATUS_CORRUPT) {
        return HEALTH_KEY_REPLACED;
    }
    bool fits = watch.result == STATUS_OK || (watch.is_command && isatty(STDIN_FILENO) == 1);
    return fits ? HEALTH_KEY_FITS : HEALTH_KEY_MISSING;
}

static void take_result(struct env *env)
{
    enum health_key before = watch.state;
    watch.state = judge_result();
    if (watch.state == before) {
        return;
    }
    if (watch.state == HEALTH_KEY_FITS) {
        env_log(env, ENV_LEVEL_INFO, "data_key_back");
    } else {
        env_log(env,
                ENV_LEVEL_WARNING,
                "data_key_lost reason=%s",
                watch.state == HEALTH_KEY_REPLACED ? "it has been replaced" : watch.error.text);
    }
}

static uint64_t interval_us(void)
{
    if (!watch.is_command) {
        return FILE_EVERY_US;
    }
    return watch.is_wanted ? COMMAND_WANTED_EVERY_US : COMMAND_EVERY_US;
}

/* A pipe gives its key only once, and the first sibling looks for all. */
void key_watch_tick(const struct configuration *c, struct env *env)
{
    const struct options_data_key *from = &c->options.data_key;
    if ((from->command == NULL && !c->data_key.is_stored) || c->options.node.sibling_index > 0 ||
        atomic_load(&watch.is_looking)) {
        return;
    }
    if (watch.secret == NULL) {
        const char *origin = from->command != NULL ? from->command : from->file;
        watch.secret = blob_copy(c->data_key.secret);
        watch.origin = blob_copy(bytes_of(origin, strlen(origin) + 1));
        watch.is_command = from->command != NULL;
        watch.looked_us = env_now_us(env);
    }
    take_result(env);
    if (env_now_us(env) >= watch.looked_us + interval_us()) {
        watch.looked_us = env_now_us(env);
        watch.is_wanted = false;
        start_look();
    }
}

enum health_key key_watch_state(bool wants_news)
{
    watch.is_wanted = watch.is_wanted || wants_news;
    return watch.state;
}
