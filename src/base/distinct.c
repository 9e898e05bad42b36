#include "base/distinct.h"

#include "base/list.h"
#include "base/mem.h"

struct distinct_use {
    struct hash_link link;
    struct distinct *set;
    uint64_t hash;
    uint64_t users;
};

struct distinct_use *distinct_use(struct distinct *set, uint64_t hash)
{
    struct hash_link *link = set->count > 0 ? *hash_index_bucket(&set->index, hash) : NULL;
    for (; link != NULL; link = link->next) {
        struct distinct_use *known = container_of(link, struct distinct_use, link);
        if (known->hash == hash) {
            known->users++;
            return known;
        }
    }
    struct distinct_use *use = mem_alloc(sizeof *use);
    *use = (struct distinct_use){.link.hash = (uint32_t)hash, .set = set, .hash = hash, .users = 1};
    hash_index_add(&set->index, &use->link, ++set->count);
    return use;
}

void distinct_release(struct distinct_use *use)
{
    if (use == NULL || --use->users > 0) {
        return;
    }
    hash_index_remove(&use->set->index, &use->link);
    if (--use->set->count == 0) {
        hash_index_deinit(&use->set->index);
    }
    mem_free(use);
}
