#include "main/cert.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "config/options.h"
#include "main/tls_files.h"
#include "main/usage.h"
#include "tls/issue.h"

#define DAY_MS ((uint64_t)86400u * 1000u)
#define AUTHORITY_NAME "ca"
#define DIR_MODE 0755
#define KEY_MODE 0600
#define CERTIFICATE_MODE 0644
#define ITEMS_MAX (1u + 2u * LIMIT_LISTEN_ADDRESSES)

/* An item is one certificate with its key. */
struct item {
    struct tls_pair pair;
    enum tls_holder holder;
    const char *names;
    char certificate_path[PATH_MAX];
    char key_path[PATH_MAX];
    bool is_new;
};

struct cert {
    struct options_cert options;
    struct item items[ITEMS_MAX]; /* The first is the authority. */
    size_t count;
    struct error error;
};

static bool exists(const char *path)
{
    struct stat about;
    return lstat(path, &about) == 0;
}

/* The files are named after the first host. */
static struct item *add_item(struct cert *c, enum tls_holder holder, const char *names)
{
    struct item *item = &c->items[c->count++];
    int size = (int)strcspn(names, ",");
    tls_pair_init(&item->pair);
    item->holder = holder;
    item->names = names;
    (void)snprintf(item->certificate_path, PATH_MAX, "%s/%.*s.crt", c->options.dir, size, names);
    (void)snprintf(item->key_path, PATH_MAX, "%s/%.*s.key", c->options.dir, size, names);
    return item;
}

/* A certificate is valid from yesterday, because the clocks of other machines may lag. */
static enum status issue(struct cert *c, struct item *item)
{
    bool is_authority = item == &c->items[0];
    uint64_t now_ms = tls_files_wall_ms();
    struct tls_order order = {
        .holder = item->holder,
        .names = is_authority ? "dougong-test-authority" : item->names,
        .from_ms = now_ms - DAY_MS,
        .until_ms = now_ms + (is_authority ? OPTIONS_CERT_DAYS_MAX : c->options.days) * DAY_MS,
        .authority = is_authority ? NULL : &c->items[0].pair,
    };
    item->is_new = true;
    return tls_issue(&order, &item->pair, &c->error);
}

static enum status read_part(struct cert *c, const char *path, struct buf *out)
{
    enum status s = tls_files_read(NULL, path, false, out, &c->error);
    return s == STATUS_OK ? s : error_wrap(&c->error, s, "%s", path);
}

static enum status open_authority(struct cert *c)
{
    struct item *item = add_item(c, TLS_HOLDER_AUTHORITY, AUTHORITY_NAME);
    if (!exists(item->certificate_path) && !exists(item->key_path)) {
        return issue(c, item);
    }
    enum status s = read_part(c, item->certificate_path, &item->pair.certificate);
    return s == STATUS_OK ? read_part(c, item->key_path, &item->pair.key) : s;
}

static enum status add_holder(struct cert *c, enum tls_holder holder, const char *names)
{
    struct item *item = add_item(c, holder, names);
    for (const struct item *other = c->items; other < item; other++) {
        if (strcmp(other->key_path, item->key_path) == 0) {
            return error_set(&c->error,
                             STATUS_INVALID,
                             "%s would be written twice; take another name",
                             item->key_path);
        }
    }
    enum status s = issue(c, item);
    const char *found = exists(item->key_path) ? item->key_path : item->certificate_path;
    if (s == STATUS_OK && exists(found)) {
        return error_set(&c->error,
                         STATUS_EXISTS,
                         "%s exists; move it away to make a new one",
                         found);
    }
    return s;
}

static enum status write_file(struct cert *c, const char *path, const struct buf *text, mode_t mode)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0) {
        return error_set(&c->error, STATUS_IO, "%s: %s", path, strerror(errno));
    }
    errno = ENOSPC; /* A short write sets none. */
    bool is_written = write(fd, text->data, text->size) == (ssize_t)text->size && fsync(fd) == 0;
    enum status s =
        is_written ? STATUS_OK : error_set(&c->error, STATUS_IO, "%s: %s", path, strerror(errno));
    (void)close(fd);
    if (!is_written) {
        (void)unlink(path);
    }
    return s;
}

static enum status write_item(struct cert *c, const struct item *item)
{
    static const char *const holders[] = {
        [TLS_HOLDER_AUTHORITY] = "authority",
        [TLS_HOLDER_NODE] = "node",
        [TLS_HOLDER_CLIENT] = "client",
    };
    enum status s = write_file(c, item->key_path, &item->pair.key, KEY_MODE);
    if (s != STATUS_OK) {
        return s;
    }
    s = write_file(c, item->certificate_path, &item->pair.certificate, CERTIFICATE_MODE);
    if (s == STATUS_OK) {
        (void)
            printf("%-9s  %s  %s\n", holders[item->holder], item->certificate_path, item->key_path);
    } else {
        (void)unlink(item->key_path);
    }
    return s;
}

/* Nothing is written before everything is made. */
static enum status run(struct cert *c)
{
    const struct options_cert *o = &c->options;
    if (strlen(o->dir) >= PATH_MAX - 2 * ADDRESS_BYTES) {
        return error_set(&c->error, STATUS_INVALID, "--dir: too long");
    }
    enum status s = open_authority(c);
    for (uint32_t i = 0; i < o->nodes.count && s == STATUS_OK; i++) {
        s = add_holder(c, TLS_HOLDER_NODE, o->nodes.text[i]);
    }
    for (uint32_t i = 0; i < o->clients.count && s == STATUS_OK; i++) {
        s = add_holder(c, TLS_HOLDER_CLIENT, o->clients.text[i]);
    }
    if (s == STATUS_OK && mkdir(o->dir, DIR_MODE) != 0 && errno != EEXIST) {
        s = error_set(&c->error, STATUS_IO, "%s: %s", o->dir, strerror(errno));
    }
    for (size_t i = 0; i < c->count && s == STATUS_OK; i++) {
        s = c->items[i].is_new ? write_item(c, &c->items[i]) : STATUS_OK;
    }
    return s;
}

int cert_run(int arg_count, char **args)
{
    static struct cert c;
    if (options_parse_cert(arg_count, args, &c.options, &c.error) != STATUS_OK) {
        return usage_refuse(&c.error);
    }
    usage_note_repeated(c.options.repeated);
    enum status s = run(&c);
    for (size_t i = 0; i < c.count; i++) {
        tls_pair_deinit(&c.items[i].pair);
    }
    if (s != STATUS_OK) {
        (void)fprintf(stderr, "dougong: %s\n", c.error.text);
    }
    return s == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
