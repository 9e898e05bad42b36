#include "program/verbs/net/ensemble.h"

#include <sys/random.h>

#include "base/assert.h"
#include "base/config/options_backup.h"
#include "base/list.h"
#include "program/verbs/net/link.h"
#include "program/verbs/net/remote.h"

struct ensemble {
    struct walk_source port;
    struct asker access; /* without the password, which a remote would send as to a Redis */
    struct remote *remote;
    struct error *error;
};

static enum status connect_next(struct walk_source *port)
{
    struct ensemble *e = container_of(port, struct ensemble, port);
    struct remote_options options = {.access = &e->access,
                                     .address = ask_current(&e->access),
                                     .error = e->error,
                                     .input_bytes_max = 2 * (size_t)WALK_PACKET_BYTES_MAX,
                                     .timeout_ms = ASK_TIMEOUT_MS};
    remote_close(e->remote);
    e->remote = NULL;
    ask_turn_to_next(&e->access);
    enum status s = remote_open(&options, &e->remote);
    return s == STATUS_OK ? s : options_blame_source("--zookeeper", s, e->error);
}

static void send_bytes(struct walk_source *port, struct bytes bytes)
{
    remote_queue_raw(container_of(port, struct ensemble, port)->remote, bytes);
}

static enum status read_bytes(struct walk_source *port, size_t size, struct bytes *out_bytes)
{
    struct ensemble *e = container_of(port, struct ensemble, port);
    enum status s = remote_take(e->remote, size, out_bytes);
    remote_set_timeout(e->remote, LINK_SILENCE_MS); /* Only the first answer must be prompt. */
    return s == STATUS_OK ? s : options_blame_source("--zookeeper", s, e->error);
}

enum status ensemble_import(const struct import_options *import,
                            struct asker *servers,
                            const char *top)
{
    struct ensemble e = {
        .port = {connect_next, send_bytes, read_bytes, .servers = servers->nodes->count},
        .access = {.nodes = servers->nodes, .tls = servers->tls},
        .error = &import->link->error,
    };
    if (servers->user == NULL && servers->password[0] != '\0') {
        return error_set(e.error, STATUS_INVALID, "a password for ZooKeeper needs --source-user");
    }
    struct digest_md5_client sasl;
    if (import->uses_sasl && servers->user != NULL) {
        int failed = getentropy(&sasl.nonce, sizeof sasl.nonce);
        ensure(failed == 0);
        sasl.user = bytes_of_text(servers->user);
        sasl.secret = digest_md5_secret(sasl.user, bytes_of_text(servers->password));
        e.port.sasl = &sasl;
    }
    struct buf login = buf_empty(BUF_UNBOUNDED);
    if (servers->user != NULL) {
        buf_printf(&login, "%s:%s", servers->user, servers->password);
    }
    e.port.top = bytes_of_text(top);
    e.port.login = buf_bytes(&login);
    enum status s = import_znodes(import, &e.port);
    remote_close(e.remote);
    buf_deinit(&login);
    return s;
}
