#include "sim/clients/deltas/churn.h"

#include <inttypes.h>

#include "base/protocol/resp_reply.h"

#define DATABASE 3u
#define COMMANDS_MAX 6u
#define NAMES 2u
#define NUMBERS 60u
#define REPEATS_MAX 40u
#define VALUE_BYTES_MAX 500u
#define TTL_MS_MAX 2500u

/*
 * Capitals are drawn anew each time: K tells keys of one type apart, N is a number, V a value, T a
 * short time to live, and D one of the databases. What is in brackets is repeated.
 */
static const struct {
    unsigned weight;
    const char *text;
} patterns[] = {
    {8, "hset hashK[ fN V]"},
    {6, "hset hashK fN V"},
    {2, "hdel hashK[ fN]"},
    {6, "hpexpire hashK T fields 8 fN fN fN fN fN fN fN fN"},
    {3, "hsetex hashK px T fields 2 fN V fN V"},
    {2, "hpersist hashK fields 8 fN fN fN fN fN fN fN fN"},
    {1, "hexpire hashK 90000T fields 2 fN fN"},
    {4, "rpush listK[ V]\nltrim listK -60 -1"},
    {2, "lpop listK N"},
    {2, "lset listK N V"},
    {2, "lmove listK listK left right"},
    {3, "zadd rankK[ N V]\nzremrangebyrank rankK 40 -1"},
    {2, "zpopmin rankK 2"},
    {1, "zrangestore rankK rankK 1 -1"},
    {4, "[xadd streamK * f V\n]xtrim streamK maxlen N"},
    {2, "xtrim streamK maxlen N"},
    {3, "xgroup create streamK g 0 mkstream\nxreadgroup group g cK count N streams streamK >"},
    {1, "xgroup destroy streamK g"},
    {1, "xgroup delconsumer streamK g cK"},
    {4, "setrange textK N00 V\nsetrange textK 2T V"},
    {2, "append textK V"},
    {1, "set textK V"},
    {3, "json.set docK $ {} nx\n[json.set docK $.fN '\"V\"'\n]json.del docK $.fN"},
    {3, "bf.insert seenK capacity 2 expansion 4K error 0.0000001 items[ V]"},
    {1, "del seenK\nbf.reserve seenK 0.01 1N000\nbf.add seenK V"},
    {1, "rename seenK seenK\ncopy docK docK db D replace\npexpire docK T\npexpire seenK T"},
    {3, "mset[ keyN N]"},
    {2, "del[ keyN]"},
    {4, "set keyN N px T"},
    {2, "multi\n[incr keyN\n]hset hashK fN V\nlpush listK V\nexec"},
    {1, "multi\ndel hashK\nhset hashK[ fN V]\nexec"},
    {1,
     "eval \"for i=1,N do redis.call('hset','hashK','f'..i,'V') redis.call('del','key'..i) end\" "
     "0"},
    {1, "rename hashK hashK"},
    {1, "rename listK away\nlset away 0 V\nrename away listK"},
    {1, "rename streamK streamK"},
    {1, "rename textK textK"},
    {1, "copy hashK hashK db D replace"},
    {1, "move listK D\nmove rankK D\nmove hashK D"},
    {1, "unlink hashK rankK"},
    {2, "pexpire hashK T\npexpire listK T\npexpire textK T"},
    {4, "persist hashK\npersist listK\npersist textK"},
    {1, "select D\nflushdb"},
    {1, "swapdb D D"},
};

static void put_letter(struct prng *p, char letter, struct buf *out)
{
    switch (letter) {
    case 'K':
    case 'N':
        buf_printf(out, "%" PRIu64, prng_below(p, letter == 'K' ? NAMES : NUMBERS));
        break;
    case 'T':
        buf_printf(out, "%" PRIu64, prng_between(p, 1, TTL_MS_MAX));
        break;
    case 'D':
        buf_printf(out, "%" PRIu64, DATABASE + prng_below(p, 2));
        break;
    case 'V': {
        int width = (int)prng_below(p, VALUE_BYTES_MAX);
        buf_printf(out, "%0*" PRIx64, width, prng_next(p));
        break;
    }
    default:
        buf_append(out, &letter, 1);
    }
}

static void expand(struct prng *p, const char *pattern, struct buf *out)
{
    const char *bracket = pattern;
    uint64_t repeats = 0;
    for (const char *at = pattern; *at != '\0'; at++) {
        if (*at == '[') {
            bracket = at;
            repeats = prng_below(p, REPEATS_MAX);
        } else if (*at != ']') {
            put_letter(p, *at, out);
        } else if (repeats > 0) {
            repeats--;
            at = bracket;
        }
    }
    buf_append_text(out, "\n");
}

static const char *pick_pattern(struct prng *p)
{
    const char *text = patterns[0].text;
    unsigned sum = 0;
    for (size_t i = 0; i < COUNT_OF(patterns); i++) {
        sum += patterns[i].weight;
        text = prng_below(p, sum) < patterns[i].weight ? patterns[i].text : text;
    }
    return text;
}

unsigned churn(struct tool *t)
{
    struct buf commands = buf_empty(BUF_UNBOUNDED);
    struct bytes reply;
    size_t lines = 0;
    unsigned done = 0;
    buf_printf(&commands, "select %u\n", DATABASE + (prng_chance(&t->prng, 100) ? 1 : 0));
    for (uint64_t left = prng_between(&t->prng, 1, COMMANDS_MAX); left > 0; left--) {
        expand(&t->prng, pick_pattern(&t->prng), &commands);
    }
    for (size_t i = 0; i < commands.size; i++) {
        lines += commands.data[i] == '\n';
    }
    struct bytes replies = tool_ask(t, buf_bytes(&commands), lines);
    while (replies.size > 0 && resp_reply_take(&replies, &reply)) {
        done += tool_is_served(reply);
    }
    buf_deinit(&commands);
    return done;
}
