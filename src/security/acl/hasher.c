#include "security/acl/hasher.h"

static struct hashing *hashing_of(struct list *link)
{
    return container_of(link, struct hashing, link);
}

/* The oldest of the source that follows the last one is next. The subtraction wraps around. */
static void start_next(struct hasher *h)
{
    const struct hashing *next = NULL;
    uint32_t first = h->running.source + 1;
    list_each(link, &h->waiting) {
        const struct hashing *other = hashing_of(link);
        next = next == NULL || other->source - first < next->source - first ? other : next;
    }
    h->is_busy = next != NULL;
    if (next != NULL) {
        h->running = *next;
        env_work_submit(h->env, &h->work);
    }
}

static void run(struct env_work *work)
{
    struct hashing *running = &container_of(work, struct hasher, work)->running;
    running->hash = password_hash(&running->salt, &running->digest);
}

/* A pool that opens many connections at once needs only one run for all of them. */
static void done(struct env_work *work)
{
    struct hasher *h = container_of(work, struct hasher, work);
    struct list answered;
    list_init(&answered);
    list_each_safe(link, &h->waiting) {
        struct hashing *other = hashing_of(link);
        if (salt_equal(&other->salt, &h->running.salt) &&
            digest_equal(&other->digest, &h->running.digest)) {
            other->hash = h->running.hash;
            list_remove(&other->link);
            list_append(&answered, &other->link);
        }
    }
    h->running.digest = (struct digest){0};
    start_next(h);
    list_drain(link, &answered) {
        hashing_of(link)->done(hashing_of(link));
    }
}

void hasher_init(struct hasher *h, struct env *env)
{
    *h = (struct hasher){.env = env, .work = {.run = run, .done = done, .crew = ENV_CREW_PASSWORD}};
    list_init(&h->waiting);
}

void hasher_submit(struct hasher *h, struct hashing *hashing)
{
    list_append(&h->waiting, &hashing->link);
    if (!h->is_busy) {
        start_next(h);
    }
}

void hasher_stop(struct hasher *h)
{
    while (list_take_first(&h->waiting) != NULL) {
    }
}
