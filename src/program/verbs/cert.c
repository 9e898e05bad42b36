/* `dougong cert` makes an authority for tests, and certificates for nodes and clients. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mem.h"
#include "program/backup/timestamp.h"
#include "program/verbs/files/descriptor.h"
#include "program/verbs/files/tls_files.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"
#include "security/tls/issue.h"

#define DAY_MS ((uint64_t)86400u * 1000u)
#define AUTHORITY_NAME "ca"
#define CERTIFICATE_SUFFIX ".crt"
#define DIR_MODE 0755
#define KEY_MODE 0600
#define CERTIFICATE_MODE 0644
#define MODE_BITS 0777u

/* An item is one certificate with its key. */
struct item {
    struct tls_pair pair;
    enum tls_holder holder;
    const char *names;
    char certificate_path[PATH_MAX];
    char key_path[PATH_MAX];
    bool is_new;
    bool is_renewed; /* Only the certificate is replaced. */
};

/* The authority keeps this file up to date. */
struct ledger {
    char path[PATH_MAX];
    struct buf text; /* empty if there is no file */
    bool is_changed;
};

struct cert {
    struct options_cert options;
    struct item **items; /* The first is the authority. */
    size_t count;
    struct ledger crl;
    /* A renewed certificate keeps its key, so whoever has stolen that can also use these. */
    struct ledger superseded;
    uint64_t now_ms;
    uint64_t authority_end_ms;
    struct error error;
};

static bool exists(const char *path)
{
    struct stat about;
    return lstat(path, &about) == 0;
}

/* The files are named after the first `size` bytes of the names. */
static struct item *add_item(struct cert *c, enum tls_holder holder, const char *names, int size)
{
    struct item *item = mem_alloc_zero(sizeof *item);
    c->items = mem_realloc(c->items, (c->count + 1) * sizeof(struct item *));
    c->items[c->count++] = item;
    tls_pair_init(&item->pair);
    item->holder = holder;
    item->names = names;
    (void)snprintf(item->certificate_path, PATH_MAX, "%s/%.*s.crt", c->options.dir, size, names);
    (void)snprintf(item->key_path, PATH_MAX, "%s/%.*s.key", c->options.dir, size, names);
    return item;
}

/* A certificate is valid from yesterday, because the clocks of other machines may lag. */
static struct tls_order order_for(const struct cert *c, const struct item *item)
{
    bool is_authority = item == c->items[0];
    return (struct tls_order){
        .holder = item->holder,
        .names = is_authority ? "dougong-test-authority" : item->names,
        .from_ms = c->now_ms - DAY_MS,
        .until_ms = c->now_ms + (is_authority ? OPTIONS_CERT_DAYS_MAX : c->options.days) * DAY_MS,
        .authority = is_authority ? NULL : &c->items[0]->pair,
    };
}

static enum status issue(struct cert *c, struct item *item)
{
    struct tls_order order = order_for(c, item);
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
    struct item *item = add_item(c, TLS_HOLDER_AUTHORITY, AUTHORITY_NAME, sizeof AUTHORITY_NAME);
    enum status s = STATUS_OK;
    if (!c->options.renews && c->options.revoked.count == 0 && !exists(item->certificate_path) &&
        !exists(item->key_path)) {
        s = issue(c, item);
    } else {
        s = read_part(c, item->certificate_path, &item->pair.certificate);
        s = s == STATUS_OK ? read_part(c, item->key_path, &item->pair.key) : s;
    }
    s = s == STATUS_OK ? tls_authority_end(&item->pair, &c->authority_end_ms, &c->error) : s;
    if (s == STATUS_OK && c->authority_end_ms <= c->now_ms) {
        return error_set(&c->error,
                         STATUS_INVALID,
                         "%s has expired; make a new authority in another --dir",
                         item->certificate_path);
    }
    return s;
}

/* To the functions of tls/issue.h an empty text means that there is no such file. */
static enum status read_filled(struct cert *c, const char *path, struct buf *out)
{
    struct buf text = buf_empty(LIMIT_TLS_FILE_BYTES);
    enum status s = read_part(c, path, &text);
    buf_append_bytes(out, buf_bytes(&text));
    buf_deinit(&text);
    return s == STATUS_OK && out->size == 0
               ? error_set(&c->error, STATUS_INVALID, "%s is empty", path)
               : s;
}

static enum status open_ledger(struct cert *c, struct ledger *l, const char *suffix)
{
    (void)snprintf(l->path, sizeof l->path, "%s/" AUTHORITY_NAME "%s", c->options.dir, suffix);
    buf_init(&l->text, BUF_UNBOUNDED);
    return exists(l->path) ? read_filled(c, l->path, &l->text) : STATUS_OK;
}

static enum status open_superseded(struct cert *c)
{
    struct ledger *l = &c->superseded;
    enum status s = open_ledger(c, l, ".superseded");
    if (s != STATUS_OK || l->text.size == 0) {
        return s;
    }
    struct buf old = l->text;
    buf_init(&l->text, BUF_UNBOUNDED);
    s = tls_keep_unexpired(buf_bytes(&old), c->now_ms - DAY_MS, &l->text, &c->error);
    buf_deinit(&old);
    return s == STATUS_OK ? s : error_wrap(&c->error, s, "%s", l->path);
}

/* The certificate may be empty. An error names the path. */
static enum status extend_crl(struct cert *c, struct bytes certificate, const char *path)
{
    struct tls_order order = {.from_ms = c->now_ms - DAY_MS, .authority = &c->items[0]->pair};
    struct buf old = c->crl.text;
    struct tls_revocation what = {buf_bytes(&old), certificate, buf_bytes(&c->superseded.text)};
    buf_init(&c->crl.text, BUF_UNBOUNDED);
    enum status s = tls_revoke(&order, &what, &c->crl.text, &c->error);
    buf_deinit(&old);
    return s == STATUS_OK ? s : error_wrap(&c->error, s, "%s", path);
}

static enum status revoke_holder(struct cert *c, const char *name)
{
    char path[PATH_MAX];
    struct buf certificate = buf_empty(BUF_UNBOUNDED);
    (void)snprintf(path, sizeof path, "%s/%s" CERTIFICATE_SUFFIX, c->options.dir, name);
    enum status s = read_filled(c, path, &certificate);
    s = s == STATUS_OK ? extend_crl(c, buf_bytes(&certificate), path) : s;
    buf_deinit(&certificate);
    return s;
}

/* The list is checked before a renewal too, which must not bring a revoked key back. */
static enum status revoke_all(struct cert *c)
{
    enum status s = open_superseded(c);
    s = s == STATUS_OK ? open_ledger(c, &c->crl, ".crl") : s;
    s = s == STATUS_OK ? extend_crl(c, (struct bytes){0}, c->crl.path) : s;
    for (uint32_t i = 0; i < c->options.revoked.count && s == STATUS_OK; i++) {
        s = revoke_holder(c, c->options.revoked.text[i]);
    }
    c->crl.is_changed = c->options.writes_crl;
    return s;
}

static enum status supersede(struct cert *c, struct bytes old)
{
    if (tls_is_revoked(&(struct tls_revocation){buf_bytes(&c->crl.text), .certificate = old})) {
        return error_set(&c->error, STATUS_NOT_FOUND, "it is revoked");
    }
    enum status s = tls_keep_unexpired(old, c->now_ms - DAY_MS, &c->superseded.text, &c->error);
    c->superseded.is_changed = c->superseded.text.size > 0;
    return s;
}

static enum status renew(struct cert *c, struct item *item)
{
    struct tls_order order = order_for(c, item);
    struct buf old;
    buf_init(&old, LIMIT_TLS_FILE_BYTES / 2); /* Its lines may come out shorter than they were. */
    enum status s = tls_files_read(NULL, item->certificate_path, false, &old, &c->error);
    s = s == STATUS_OK ? tls_renew(&order, buf_bytes(&old), &item->pair.certificate, &c->error)
                       : STATUS_IO;
    s = s == STATUS_OK ? supersede(c, buf_bytes(&old)) : s;
    buf_deinit(&old);
    item->is_renewed = s == STATUS_OK;
    return s == STATUS_OK ? s : error_wrap(&c->error, s, "%s", item->certificate_path);
}

static bool is_holder_file(const struct dirent *entry)
{
    const char *suffix = strrchr(entry->d_name, '.');
    return entry->d_name[0] != '.' && suffix != NULL && strcmp(suffix, CERTIFICATE_SUFFIX) == 0 &&
           strcmp(entry->d_name, AUTHORITY_NAME CERTIFICATE_SUFFIX) != 0;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp((*(struct item *const *)a)->certificate_path,
                  (*(struct item *const *)b)->certificate_path);
}

static enum status add_all_holders(struct cert *c)
{
    DIR *dir = opendir(c->options.dir);
    if (dir == NULL) {
        return error_set(&c->error, STATUS_IO, "%s: %s", c->options.dir, strerror(errno));
    }
    for (const struct dirent *entry = readdir(dir); entry != NULL; entry = readdir(dir)) {
        if (is_holder_file(entry)) {
            int size = (int)(strlen(entry->d_name) - strlen(CERTIFICATE_SUFFIX));
            add_item(c, TLS_HOLDER_CLIENT, entry->d_name, size)->names = NULL;
        }
    }
    (void)closedir(dir);
    qsort(c->items + 1, c->count - 1, sizeof(struct item *), compare_paths);
    return STATUS_OK;
}

/* The directory may also have certificates of other authorities, which are left alone. */
static enum status renew_all(struct cert *c)
{
    bool has_any = false;
    enum status s = add_all_holders(c);
    for (size_t i = 1; i < c->count && s == STATUS_OK; i++) {
        s = renew(c, c->items[i]);
        has_any = has_any || s == STATUS_OK;
        if (s == STATUS_NOT_FOUND) {
            (void)fprintf(stderr, "dougong: %s, so it stays as it is\n", c->error.text);
            s = STATUS_OK;
        }
    }
    return s != STATUS_OK || has_any
               ? s
               : error_set(&c->error, STATUS_NOT_FOUND, "%s has nothing to renew", c->options.dir);
}

static enum status add_holder(struct cert *c, enum tls_holder holder, const char *names)
{
    struct item *item = add_item(c, holder, names, (int)strcspn(names, ","));
    for (size_t i = 0; i + 1 < c->count; i++) {
        if (strcmp(c->items[i]->key_path, item->key_path) == 0) {
            return error_set(&c->error,
                             STATUS_INVALID,
                             "%s would be written twice; take another name",
                             item->key_path);
        }
    }
    if (c->options.renews && strchr(names, '/') == NULL && exists(item->certificate_path)) {
        return renew(c, item);
    }
    enum status s = issue(c, item);
    const char *found = exists(item->key_path) ? item->key_path : item->certificate_path;
    if (s == STATUS_OK && exists(found)) {
        return error_set(&c->error,
                         STATUS_EXISTS,
                         "%s exists; give --renew, or move it away to make a new one",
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
    bool is_written = descriptor_write(fd, DESCRIPTOR_NEXT, buf_bytes(text)) && descriptor_sync(fd);
    is_written = close(fd) == 0 && is_written && descriptor_sync_name(path);
    enum status s =
        is_written ? STATUS_OK : error_set(&c->error, STATUS_IO, "%s: %s", path, strerror(errno));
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

/* A running node may read the file at any moment, and must still be allowed to. */
static enum status replace_file(struct cert *c, const char *given, const struct buf *text)
{
    char path[PATH_MAX];
    char next[PATH_MAX + 32];
    struct stat old;
    if (realpath(given, path) == NULL || stat(path, &old) != 0) {
        return error_set(&c->error, STATUS_IO, "%s: %s", given, strerror(errno));
    }
    (void)snprintf(next, sizeof next, "%s.%ld.new", path, (long)getpid());
    enum status s = write_file(c, next, text, KEY_MODE);
    if (s != STATUS_OK) {
        return s;
    }
    bool is_public = (old.st_mode & S_IROTH) != 0;
    if ((lchown(next, old.st_uid, old.st_gid) != 0 && !is_public) ||
        chmod(next, old.st_mode & MODE_BITS) != 0 || rename(next, path) != 0 ||
        !descriptor_sync_name(path)) {
        s = error_set(&c->error, STATUS_IO, "%s: %s", path, strerror(errno));
        (void)unlink(next);
    }
    return s;
}

static enum status replace_certificate(struct cert *c, const struct item *item)
{
    enum status s = replace_file(c, item->certificate_path, &item->pair.certificate);
    if (s == STATUS_OK) {
        (void)printf("%-9s  %s\n", "renewed", item->certificate_path);
    }
    return s;
}

static enum status write_ledger(struct cert *c, const struct ledger *l)
{
    if (!l->is_changed) {
        return STATUS_OK;
    }
    if (l->text.size >= LIMIT_TLS_FILE_BYTES) {
        return error_set(&c->error, STATUS_INVALID, "%s is full; make a new authority", l->path);
    }
    return exists(l->path) ? replace_file(c, l->path, &l->text)
                           : write_file(c, l->path, &l->text, CERTIFICATE_MODE);
}

static void note_early_end(const struct cert *c)
{
    if (c->authority_end_ms / 1000u < (c->now_ms + c->options.days * DAY_MS) / 1000u) {
        (void)fprintf(stderr,
                      "dougong: these certificates last only until %s, when %s expires; make a "
                      "new authority in another --dir before then\n",
                      timestamp_format("%F", c->authority_end_ms).text,
                      c->items[0]->certificate_path);
    }
}

/* Nothing is written before everything is made. */
static enum status run(struct cert *c)
{
    const struct options_cert *o = &c->options;
    if (strlen(o->dir) >= PATH_MAX - 2 * ADDRESS_BYTES) {
        return error_set(&c->error, STATUS_INVALID, "--dir: too long");
    }
    c->now_ms = tls_files_wall_ms();
    enum status s = open_authority(c);
    s = s == STATUS_OK && (o->renews || o->writes_crl) ? revoke_all(c) : s;
    if (s == STATUS_OK && o->renews && o->nodes.count + o->clients.count == 0) {
        s = renew_all(c);
    }
    for (uint32_t i = 0; i < o->nodes.count && s == STATUS_OK; i++) {
        s = add_holder(c, TLS_HOLDER_NODE, o->nodes.text[i]);
    }
    for (uint32_t i = 0; i < o->clients.count && s == STATUS_OK; i++) {
        s = add_holder(c, TLS_HOLDER_CLIENT, o->clients.text[i]);
    }
    if (s == STATUS_OK && !descriptor_make_directory(o->dir, DIR_MODE)) {
        s = error_set(&c->error, STATUS_IO, "%s: %s", o->dir, strerror(errno));
    }
    s = s == STATUS_OK ? write_ledger(c, &c->superseded) : s;
    for (size_t i = 0; i < c->count && s == STATUS_OK; i++) {
        if (c->items[i]->is_new) {
            s = write_item(c, c->items[i]);
        } else if (c->items[i]->is_renewed) {
            s = replace_certificate(c, c->items[i]);
        }
    }
    s = s == STATUS_OK ? write_ledger(c, &c->crl) : s;
    if (s == STATUS_OK && c->crl.is_changed) {
        (void)printf("%-9s  %s\n", "CRL", c->crl.path);
    }
    if (s == STATUS_OK && c->count > 1) {
        note_early_end(c);
    }
    return s;
}

int cert_run(struct command_line *line)
{
    static struct cert c;
    if (options_parse_cert(line, &c.options) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    /* Of two runs at once, one would overwrite what the other has revoked. */
    int dir = open(c.options.dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir >= 0) {
        (void)flock(dir, LOCK_EX);
    }
    enum status s = run(&c);
    if (dir >= 0) {
        (void)close(dir);
    }
    for (size_t i = 0; i < c.count; i++) {
        tls_pair_deinit(&c.items[i]->pair);
        mem_free(c.items[i]);
    }
    mem_free(c.items);
    buf_deinit(&c.crl.text);
    buf_deinit(&c.superseded.text);
    return usage_exit_status(s, &c.error);
}
