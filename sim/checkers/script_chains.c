#include "sim/checkers/script_chains.h"

#include <stdlib.h>

#include "base/crc.h"
#include "base/mem.h"

void chains_deinit(struct chains *c)
{
    mem_free(c->links);
    *c = (struct chains){0};
}

size_t chains_add(struct chains *c, enum chain_kind kind, size_t step, bool is_write)
{
    if (c->count == c->capacity) {
        c->capacity = c->capacity > 0 ? 2 * c->capacity : 64;
        c->links = mem_realloc(c->links, c->capacity * sizeof c->links[0]);
    }
    c->links[c->count] = (struct chain_link){.kind = kind, .step = step, .is_write = is_write};
    return c->count++;
}

static uint64_t checksum(struct bytes text)
{
    return text.size > 0 ? crc64_jones(0, text.data, text.size) : 0;
}

void chains_told(struct chains *c, size_t link, struct bytes found, struct bytes left)
{
    c->links[link].is_told = true;
    c->links[link].found = checksum(found);
    c->links[link].left = checksum(left);
}

struct placed {
    uint64_t chain;
    int64_t rank; /* A write comes before the reads that saw its list at the same length. */
    const struct chain_link *link;
};

static int compare_placed(const void *a, const void *b)
{
    const struct placed *x = a;
    const struct placed *y = b;
    if (x->chain != y->chain) {
        return x->chain < y->chain ? -1 : 1;
    }
    if (x->rank != y->rank) {
        return x->rank < y->rank ? -1 : 1;
    }
    return x->link < y->link ? -1 : x->link > y->link ? 1 : 0;
}

/* Collects the writes that took effect and the reads that were answered, in their order. */
static size_t place_links(const struct chains *c,
                          const struct append_history *h,
                          struct placed *out)
{
    size_t count = 0;
    for (size_t i = 0; i < c->count; i++) {
        const struct chain_link *link = &c->links[i];
        const struct append_step *step = &h->steps[link->step];
        if (link->is_write ? h->tags[step->tag].place != APPEND_NO_TAG : link->is_told) {
            int64_t length = link->is_write ? (int64_t)h->tags[step->tag].place + 1 : step->length;
            out[count++] = (struct placed){
                .chain = (uint64_t)step->key * CHAIN_KIND_COUNT + link->kind,
                .rank = 2 * length + (link->is_write ? 0 : 1),
                .link = link,
            };
        }
    }
    qsort(out, count, sizeof out[0], compare_placed);
    return count;
}

const struct chain_link *chains_check(const struct chains *c, const struct append_history *h)
{
    static const struct chain_link start = {.is_told = true};
    struct placed *placed = mem_alloc((c->count + 1) * sizeof placed[0]);
    size_t count = place_links(c, h, placed);
    const struct chain_link *wrong = NULL;
    for (size_t i = 0; i < count && wrong == NULL; i++) {
        bool is_first = i == 0 || placed[i - 1].chain != placed[i].chain;
        const struct chain_link *before = is_first ? &start : placed[i - 1].link;
        const struct chain_link *link = placed[i].link;
        wrong = before->is_told && link->is_told && before->left != link->found ? link : NULL;
    }
    mem_free(placed);
    return wrong;
}
