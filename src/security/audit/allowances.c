#include "security/audit/allowances.h"

#include <arpa/inet.h>
#include <stdio.h>

#include "base/mem.h"

#define HOST_BYTES 64u
#define NETWORK_BYTES 8u

/* This is its own key, so it has only bytes, and those that are unused are 0. */
struct sender {
    uint8_t event;
    uint8_t outcome;
    char host[HOST_BYTES];
    char user[AUDIT_TEXT_BYTES + 1];
};

struct account {
    struct sender sender;
    uint32_t granted;
    uint64_t dropped;
};

/* One machine can send from any address of its IPv6 network, and would crowd all others out. */
static void name_host(const char *client, char out_host[HOST_BYTES])
{
    char text[INET6_ADDRSTRLEN];
    struct in6_addr address;
    const char *bare = client + (client[0] == '[' ? 1 : 0);
    (void)snprintf(text, sizeof text, "%.*s", (int)strcspn(bare, bare > client ? "]%" : ":"), bare);
    bool is_network = inet_pton(AF_INET6, text, &address) == 1 && address.s6_addr[0] != 0;
    if (is_network) {
        memset(address.s6_addr + NETWORK_BYTES, 0, sizeof address - NETWORK_BYTES);
        (void)inet_ntop(AF_INET6, &address, text, sizeof text);
    }
    (void)snprintf(out_host, HOST_BYTES, "%s%s", text, is_network ? "/64" : "");
}

/* A stranger may name any user, and gains no allowance by that. */
static struct bytes key_of(const struct audit_line *line, struct sender *out)
{
    *out = (struct sender){.event = (uint8_t)line->event, .outcome = (uint8_t)line->outcome};
    name_host(line->client, out->host);
    size_t size = line->is_logged_in ? MIN(line->user.size, AUDIT_TEXT_BYTES) : 0;
    (void)bytes_copy(out->user, bytes_of(line->user.data, size));
    return bytes_of(out, offsetof(struct sender, user) + size);
}

void allowances_init(struct allowances *a)
{
    *a = (struct allowances){0};
    omap_init(&a->senders);
}

void allowances_deinit(struct allowances *a)
{
    omap_each(item, &a->senders) {
        mem_free(omap_pointer_of(&item));
    }
    omap_deinit(&a->senders);
}

static enum allowance judge(const struct allowances *a, const struct account *account)
{
    if (account == NULL) {
        return a->sender_count < AUDIT_SENDERS ? ALLOWANCE_GRANTED : ALLOWANCE_CROWDED;
    }
    bool has_more = account->granted < AUDIT_SENDER_LINES && a->bytes < AUDIT_PERIOD_BYTES;
    return has_more ? ALLOWANCE_GRANTED : ALLOWANCE_SPENT;
}

bool allowances_would_grant(const struct allowances *a, const struct audit_line *line)
{
    struct sender sender;
    return judge(a, omap_get_pointer(&a->senders, key_of(line, &sender))) == ALLOWANCE_GRANTED;
}

enum allowance allowances_take(struct allowances *a, const struct audit_line *line)
{
    struct sender sender;
    struct bytes key = key_of(line, &sender);
    struct account *account = omap_get_pointer(&a->senders, key);
    enum allowance allowance = judge(a, account);
    if (allowance == ALLOWANCE_CROWDED) {
        return allowance;
    }
    if (account == NULL) {
        account = mem_alloc_zero(sizeof *account);
        account->sender = sender;
        omap_put_pointer(&a->senders, key, account);
        a->sender_count++;
    }
    account->granted += allowance == ALLOWANCE_GRANTED ? 1 : 0;
    account->dropped += allowance == ALLOWANCE_SPENT ? 1 : 0;
    return allowance;
}

void allowances_renew(struct allowances *a,
                      void (*summarize)(void *owner, const struct audit_line *summary),
                      void *owner)
{
    omap_each(item, &a->senders) {
        const struct account *account = omap_pointer_of(&item);
        const struct sender *s = &account->sender;
        struct audit_line summary = {
            .event = (enum audit_event)s->event,
            .outcome = (enum audit_outcome)s->outcome,
            .client = s->host,
            .user = s->user[0] != '\0' ? bytes_of_text(s->user) : (struct bytes){0},
            .dropped = account->dropped,
        };
        if (summary.dropped > 0) {
            summarize(owner, &summary);
        }
    }
    allowances_deinit(a);
    allowances_init(a);
}
