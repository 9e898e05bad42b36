/*
 * The long and short forms of a name come from the resolver's files. Asking a name server instead
 * would hold up the start while that server is down, and let it choose the names.
 */
#include "program/main/own_names.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#define HOSTS_FILE "/etc/hosts"
#define RESOLVER_FILE "/etc/resolv.conf"
#define LINE_BYTES 4096
#define SEPARATORS ", \t\r\n"

struct names {
    struct buf domains; /* those that the resolver searches, as a text */
    struct buf *all;
};

/* Returns the next word without a last dot. It is empty at the end of the text. */
static struct bytes take_word(const char **text)
{
    const char *start = *text + strspn(*text, SEPARATORS);
    size_t size = strcspn(start, SEPARATORS);
    *text = start + size;
    return bytes_of(start, size > 1 && start[size - 1] == '.' ? size - 1 : size);
}

/* Calls take() with the words of each line behind the first, if the line has the wanted word. */
static void read_lines(const char *path,
                       const char *wanted,
                       void (*take)(struct names *n, const char *words),
                       struct names *n)
{
    char line[LINE_BYTES];
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return;
    }
    while (fgets(line, sizeof line, file) != NULL) {
        line[strcspn(line, "#;")] = '\0';
        const char *rest = line;
        struct bytes word = take_word(&rest);
        const char *words = rest;
        while (word.size > 0 && !bytes_equal_nocase(word, wanted)) {
            word = take_word(&rest);
        }
        if (word.size > 0) {
            take(n, words);
        }
    }
    (void)fclose(file);
}

static void add_domains(struct names *n, const char *words)
{
    buf_append_text(&n->domains, words);
}

/* Only --http-hosts has wildcards. */
static void add_name(struct names *n, struct bytes name)
{
    const char *text = (const char *)name.data;
    if (name.size == 0 || !address_host_is_name(name) || memchr(text, '*', name.size) != NULL) {
        return;
    }
    const char *dot = memchr(text, '.', name.size);
    buf_printf(n->all, "%.*s,", (int)name.size, text);
    if (dot != NULL) {
        buf_printf(n->all, "%.*s,", (int)(dot - text), text);
    }
    const char *rest = (const char *)n->domains.data;
    for (struct bytes d = take_word(&rest); d.size > 0; d = take_word(&rest)) {
        const char *domain = (const char *)d.data;
        size_t front = name.size > d.size ? name.size - d.size - 1 : 0;
        if (front > 0 && text[front] == '.' && strncasecmp(text + front + 1, domain, d.size) == 0) {
            buf_printf(n->all, "%.*s,", (int)front, text);
        } else {
            buf_printf(n->all, "%.*s.%.*s,", (int)name.size, text, (int)d.size, domain);
        }
    }
}

static void add_aliases(struct names *n, const char *words)
{
    while (words[0] != '\0') {
        add_name(n, take_word(&words));
    }
}

/* Lists of blocked sites give foreign names to loopback and wildcard addresses. */
static void add_host(struct names *n, struct bytes host)
{
    char lower[ADDRESS_BYTES] = "";
    if (host.size == 0 || host.size >= sizeof lower || address_host_is_loopback(host) ||
        address_host_is_any(host)) {
        return;
    }
    for (size_t i = 0; i < host.size; i++) {
        lower[i] = (char)tolower(host.data[i]);
    }
    add_name(n, host);
    read_lines(HOSTS_FILE, lower, add_aliases, n);
}

/* The words are names or addresses, and may be NULL. */
static void add_names(struct names *n, const char *words)
{
    while (words != NULL && words[0] != '\0') {
        struct bytes word = take_word(&words);
        add_host(n, address_port(word) != 0 ? address_bare_host(word) : word);
    }
}

void own_names_find(const struct options *o, struct buf *out)
{
    struct names n = {.domains = buf_empty(BUF_UNBOUNDED), .all = out};
    read_lines(RESOLVER_FILE, "search", add_domains, &n);
    read_lines(RESOLVER_FILE, "domain", add_domains, &n);
    buf_append(&n.domains, "", 1);

    read_lines(HOSTS_FILE, "localhost", add_aliases, &n);
    char machine[ADDRESS_BYTES] = "";
    if (gethostname(machine, sizeof machine - 1) == 0) {
        add_names(&n, machine);
    }
    const char *texts[] = {o->host_name,
                           o->node.announce_host,
                           o->peer_listen,
                           o->node.cluster,
                           o->http};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        add_names(&n, texts[i]);
    }
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        for (uint32_t i = 0; k != LISTEN_TLS && i < o->listen[k].count; i++) {
            add_names(&n, o->listen[k].text[i]);
        }
    }
    buf_append(out, "", 1);
    buf_deinit(&n.domains);
}
