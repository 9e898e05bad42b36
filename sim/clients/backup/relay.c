#include "sim/clients/backup/relay.h"

#include <stdio.h>

#include "base/assert.h"
#include "sim/checkers/excuses.h"
#include "sim/checkers/repeats.h"
#include "sim/clients/client.h"

#define KEYS 8u
#define NUMBER_FIRST 10000u /* All numbers have five digits. */
#define TEXT_BYTES 256u

enum kind {
    KIND_EXPIRY,
    KIND_FIELD,
    KIND_ENTRY,
    KIND_MARK,
    KIND_USER,
    KIND_LIBRARY,
    KIND_SCRIPT,
    KIND_MEMBER, /* Most steps are of this kind. */
};
#define KIND_CHOICES 32u
#define MARKS_PER_MILLE 250u

/* N stands for the step's number, and ? for one of a few keys. Each write may be repeated. */
static const struct {
    const char *write;
    const char *read;
    const char *reply;
} kinds[] = {
    [KIND_EXPIRY] = {"set relayN v pxat 18000000N\n", "pexpiretime relayN\n", ":18000000N\r\n"},
    [KIND_FIELD] = {"hsetex ?:relay:h pxat 18000000N fields 1 N v\n",
                    "hpexpiretime ?:relay:h fields 1 N\n",
                    "*1\r\n:18000000N\r\n"},
    [KIND_ENTRY] = {"xadd relayN maxlen 1 * f v\n", "xlen relayN\n", ":1\r\n"},
    [KIND_MARK] = {"multi\nfencemin relayN N\nexec\n",
                   "multi\nfencemin relayN 1\nexec\n",
                   "+OK\r\n+QUEUED\r\n-FE"},
    [KIND_USER] = {"acl setuser relayN on >pN +echo\n",
                   "auth relayN pN\necho N\nreset\n",
                   "+OK\r\n$5\r\nN"},
    [KIND_LIBRARY] = {"function load replace \"#!lua name=relayN\\n"
                      "redis.register_function('fN', function() return N end)\"\n",
                      "fcall fN 0\n",
                      ":N\r\n"},
    [KIND_SCRIPT] = {"script load \"return N\"\n", NULL, NULL},
    [KIND_MEMBER] = {"sadd ?:relay N\n", "sismember ?:relay N\n", ":1\r\n"},
};

struct text {
    char data[TEXT_BYTES];
    size_t lines;
};

static struct bytes expand(const char *pattern, unsigned step, struct text *out)
{
    size_t size = 0;
    out->lines = 0;
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at == 'N' || *at == '?') {
            unsigned number = *at == 'N' ? NUMBER_FIRST + step : step % KEYS;
            size += (size_t)snprintf(out->data + size, sizeof out->data - size, "%u", number);
        } else {
            out->data[size++] = *at;
        }
        out->lines += *at == '\n' ? 1 : 0;
        ensure(size < sizeof out->data);
    }
    return bytes_of(out->data, size);
}

static enum kind kind_of(const struct relay *r, unsigned step)
{
    uint64_t kind = prng_mix(prng_mix(r->tool.world->seed) + step) % KIND_CHOICES;
    if (kind > KIND_MEMBER || (kind == KIND_USER && !r->has_users)) {
        /* Only a run of marks would get past a cut that has locked all but them. */
        return prng_mix(r->tool.world->seed) % 1000 < MARKS_PER_MILLE ? KIND_MARK : KIND_MEMBER;
    }
    return (enum kind)kind;
}

static void run(void *ctx)
{
    struct relay *r = ctx;
    struct text text;
    for (; r->done < r->wanted && !tool_must_end(&r->tool); r->done++) {
        struct bytes write = expand(kinds[kind_of(r, r->done)].write, r->done, &text);
        /* A cache's limit may leave no room for long, so the step waits for the next relay_go(). */
        if (!tool_is_served(
                tool_insist_unless(&r->tool, write, text.lines, client_is_out_of_memory))) {
            return;
        }
    }
}

void relay_go(struct relay *r, unsigned steps)
{
    r->wanted = r->done + steps;
    if (tool_is_idle(&r->tool)) {
        tool_start(&r->tool, run, r);
    }
}

static bool shows(struct bytes replies, enum kind kind, unsigned step)
{
    struct text text;
    struct bytes start = expand(kinds[kind].reply, step, &text);
    return replies.size >= start.size && memcmp(replies.data, start.data, start.size) == 0;
}

static bool has_step(struct image *m, enum kind kind, unsigned step)
{
    struct text text;
    switch ((unsigned)kind) {
    case KIND_MARK:
        return bytes_equal_text(
            image_run(m, DATABASE_MARKS, expand("exists relayN\n", step, &text)),
            ":1\r\n");
    case KIND_USER:
        return users_find(&m->users, expand("relayN", step, &text)) != NULL;
    case KIND_LIBRARY:
        return libraries_have(&m->libraries, expand("relayN", step, &text));
    case KIND_SCRIPT:
        return omap_has(&m->scripts, expand("return N", step, &text));
    default:
        return shows(image_run(m, 0, expand(kinds[kind].read, step, &text)), kind, step);
    }
}

/* A backup may have scripts that were loaded after its moment. */
unsigned relay_judge(const struct relay *r, struct image *m, unsigned done)
{
    unsigned count = 0;
    while (has_step(m, kind_of(r, count), count)) {
        count++;
    }
    if (count < done) {
        world_fail(r->tool.world, "a backup lacks step %u, which was done before it began", count);
    }
    for (unsigned step = count; step <= r->done; step++) {
        enum kind kind = kind_of(r, step);
        bool may_be_later = (kind == KIND_USER || kind == KIND_LIBRARY) &&
                            times_reached("backup: the catalog is that from behind the cut") > 0;
        if (kind != KIND_SCRIPT && has_step(m, kind, step) &&
            !excuse_if(EXCUSE_LATER_CATALOG, may_be_later)) {
            world_fail(r->tool.world, "a backup has step %u without step %u", step, count);
        }
    }
    return count;
}

/* Members are left to the comparison of all keys. */
void relay_try(const struct relay *r, struct tool *t, unsigned steps)
{
    struct text text;
    for (unsigned step = 0; step < steps && !tool_must_end(t); step++) {
        enum kind kind = kind_of(r, step);
        if (kind < KIND_SCRIPT) {
            struct bytes read = expand(kinds[kind].read, step, &text);
            if (!shows(tool_ask(t, read, text.lines), kind, step)) {
                world_fail(t->world, "the restored cluster does not show step %u", step);
            }
        }
    }
}
