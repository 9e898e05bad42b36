#include "security/acl/denials.h"

#include "base/assert.h"
#include "base/mem.h"
#include "base/protocol/resp_writer.h"
#include "base/units.h"

/* As in Redis, a denial is counted with one of so many newest entries, if that is so young. */
#define ALIKE_ENTRIES 10u
#define ALIKE_US 60000000u

struct entry {
    struct list link;
    struct denial denial;
    uint64_t count;
    uint64_t at_us;
    uint8_t bytes[]; /* what the denial borrows */
};

static struct entry *entry_of(const struct list *link)
{
    return container_of(link, struct entry, link);
}

const char *denial_reason_name(enum denial_reason reason)
{
    static const char *const reasons[] = {
        [DENIAL_COMMAND] = "command",
        [DENIAL_KEY] = "key",
        [DENIAL_CHANNEL] = "channel",
        [DENIAL_AUTH] = "auth",
        [DENIAL_SORT] = "sort",
        [DENIAL_COST] = "cost",
        [DENIAL_CERTIFICATE] = "tls-cert",
    };
    ensure(reason > DENIAL_NONE && reason < COUNT_OF(reasons));
    return reasons[reason];
}

void denials_init(struct denials *d)
{
    *d = (struct denials){0};
    list_init(&d->entries);
}

static void drop(struct denials *d, struct entry *e)
{
    list_remove(&e->link);
    mem_free(e);
    d->count--;
}

void denials_trim(struct denials *d, uint64_t most)
{
    while (d->count > most) {
        drop(d, entry_of(d->entries.prev));
    }
}

static struct bytes cut(struct bytes name)
{
    return bytes_of(name.data, MIN(name.size, DENIAL_NAME_BYTES));
}

static struct entry *find_alike(const struct denials *d, const struct entry *e)
{
    const struct denial *a = &e->denial;
    const struct list *link = d->entries.next;
    for (size_t i = 0; i < ALIKE_ENTRIES && link != &d->entries; i++, link = link->next) {
        const struct denial *b = &entry_of(link)->denial;
        if (a->reason == b->reason && strcmp(a->context, b->context) == 0 &&
            bytes_equal(a->object, b->object) && bytes_equal(a->user, b->user) &&
            e->at_us - entry_of(link)->at_us <= ALIKE_US) {
            return entry_of(link);
        }
    }
    return NULL;
}

void denials_add(struct denials *d, const struct denial *denial, uint64_t now_us)
{
    struct bytes object = cut(denial->object);
    struct bytes user = cut(denial->user);
    struct bytes client = cut(denial->client);
    struct entry *e = mem_alloc(sizeof *e + object.size + user.size + client.size);
    ensure((denial->reason >= DENIAL_COMMAND && denial->reason <= DENIAL_AUTH) ||
           denial->reason == DENIAL_CERTIFICATE);
    *e = (struct entry){.denial = *denial, .count = 1, .at_us = now_us};
    e->denial.object = bytes_copy(e->bytes, object);
    e->denial.user = bytes_copy(e->bytes + object.size, user);
    e->denial.client = bytes_copy(e->bytes + object.size + user.size, client);
    struct entry *alike = find_alike(d, e);
    if (alike != NULL) {
        e->count += alike->count;
        drop(d, alike);
    }
    list_insert_before(d->entries.next, &e->link);
    d->count++;
    d->totals[denial->reason]++;
}

void denials_write_reply(const struct denials *d,
                         uint64_t most,
                         uint64_t now_us,
                         uint8_t resp,
                         struct buf *reply)
{
    uint64_t count = MIN(most, d->count);
    resp_write_array(reply, count);
    for (const struct list *link = d->entries.next; count > 0; count--, link = link->next) {
        const struct entry *e = entry_of(link);
        uint64_t age_ms = (now_us - e->at_us) / MS_US;
        resp_write_map(reply, resp, 7);
        resp_field_integer(reply, "count", (int64_t)e->count);
        resp_field_text(reply, "reason", denial_reason_name(e->denial.reason));
        resp_field_text(reply, "context", e->denial.context);
        resp_field_bulk(reply, "object", e->denial.object);
        resp_field_bulk(reply, "username", e->denial.user);
        resp_write_bulk_text(reply, "age-seconds");
        resp_write_double(reply, resp, (double)age_ms / SECOND_MS);
        resp_field_bulk(reply, "client-info", e->denial.client);
    }
}
