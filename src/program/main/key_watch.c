#include "program/main/key_watch.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <unistd.h>

#include "base/blob.h"
#include "base/units.h"

#define FILE_EVERY_US (2 * SECOND_US)
/* A vault logs each run of a command, and may charge for it. So only the doctor gets it sooner. */
#define COMMAND_EVERY_US (600 * SECOND_US)
/* A console asks all the time, and gets this rate once it has used up the burst. */
#define WANTED_EVERY_US (10 * SECOND_US)
#define WANTED_BURST 10u
/* One run of the doctor asks through each node. */
#define WANTED_APART_US (250 * MS_US)

/*
 * A mount or a vault may hang, so each look has a thread that nobody waits for, not even a stop.
 * That is why the watch is static, and has copies of what the thread reads.
 */
static struct {
    struct env *env; /* NULL while nothing is watched */
    enum health_key state;
    uint64_t looks;
    uint64_t looked_us;
    uint64_t paid_us;       /* At their rate, the wanted looks would have lasted until then. */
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
    watch.looks++;
    watch.looked_us = env_now_us(watch.env);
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

/* A pipe gives its key only once, and the first sibling looks for all. */
void key_watch_tick(const struct configuration *c, struct env *env)
{
    const struct options_data_key *from = &c->options.data_key;
    if ((from->command == NULL && !c->data_key.is_stored) || c->options.node.sibling_index > 0 ||
        atomic_load(&watch.is_looking)) {
        return;
    }
    if (watch.env == NULL) {
        const char *origin = from->command != NULL ? from->command : from->file;
        watch.env = env;
        watch.secret = blob_copy(c->data_key.secret);
        watch.origin = blob_copy(bytes_of(origin, strlen(origin) + 1));
        watch.is_command = from->command != NULL;
        watch.looked_us = env_now_us(env);
    }
    take_result(env);
    uint64_t every_us = watch.is_command ? COMMAND_EVERY_US : FILE_EVERY_US;
    if (env_now_us(env) >= watch.looked_us + every_us) {
        start_look();
    }
}

enum health_key key_watch_state(void)
{
    return watch.state;
}

uint64_t key_watch_refresh(void)
{
    if (watch.env == NULL || atomic_load(&watch.is_looking)) {
        return watch.looks;
    }
    take_result(watch.env);
    uint64_t now_us = env_now_us(watch.env);
    bool is_fresh = watch.looks > 0 && now_us < watch.looked_us + WANTED_APART_US;
    if (is_fresh || watch.paid_us >= now_us + WANTED_BURST * WANTED_EVERY_US) {
        return 0;
    }
    watch.paid_us = MAX(watch.paid_us, now_us) + WANTED_EVERY_US;
    start_look();
    return watch.looks;
}
