/* These words list the node's connections and their watches. */
#include "ports/front/zookeeper/words.h"

/* ---- connections ----------------------------------------------------------------------------- */

static const char *name_of(int32_t opcode)
{
    /* clang-format off */
    static const struct {
        int32_t opcode;
        const char *name;
    } names[] = {
        {ZK_OPCODE_OF_HANDSHAKE, "SESS"}, {ZK_CLOSE, "CLOS"}, {ZK_PING, "PING"},
        {ZK_CREATE, "CREA"}, {ZK_CREATE2, "CREA"}, {ZK_CREATE_CONTAINER, "CREA"},
        {ZK_CREATE_TTL, "CREA"}, {ZK_DELETE, "DELE"}, {ZK_EXISTS, "EXIS"},
        {ZK_GET_DATA, "GETD"}, {ZK_SET_DATA, "SETD"}, {ZK_GET_ACL, "GETA"}, {ZK_SET_ACL, "SETA"},
        {ZK_GET_CHILDREN, "GETC"}, {ZK_GET_CHILDREN2, "GETC"}, {ZK_SYNC, "SYNC"},
        {ZK_GET_ALL_CHILDREN_NUMBER, "GETACN"}, {ZK_GET_EPHEMERALS, "GETE"}, {ZK_CHECK, "CHEC"},
        {ZK_MULTI, "MULT"}, {ZK_MULTI_READ, "MLTR"}, {ZK_RECONFIG, "RECO"},
        {ZK_SET_WATCHES, "SETW"}, {ZK_SET_WATCHES2, "STW2"}, {ZK_ADD_WATCH, "ADDW"},
        {ZK_CHECK_WATCHES, "CHKW"}, {ZK_REMOVE_WATCHES, "REMW"}, {ZK_WHO_AM_I, "HOMI"},
    };
    /* clang-format on */
    for (size_t i = 0; i < COUNT_OF(names); i++) {
        if (names[i].opcode == opcode) {
            return names[i].name;
        }
    }
    return "NA";
}

static uint64_t wall_ms_of(struct env *env, uint64_t past_us)
{
    return env_time_ms(env) - (env_now_us(env) - past_us) / MS_US;
}

/* Go's client needs every field, in this order, and whole numbers. */
static void write_session(const struct zk_client *z, struct buf *out)
{
    struct env *env = z->port->server->env;
    const struct session *session = &z->connection->session;
    const struct zk_client_traffic *t = &z->traffic;
    uint64_t replied_us = MAX(t->answered_us, session->request_count == 0 ? z->heard_us : 0);
    buf_printf(out, ",sid=0x%" PRIx64 ",lop=%s", z->id, name_of(t->opcode));
    buf_printf(out, ",est=%" PRIu64, wall_ms_of(env, session->client.created_us));
    buf_printf(out, ",to=%" PRIu32 ",lcxid=0x%" PRIx32, z->timeout_ms, (uint32_t)t->xid);
    buf_printf(out, ",lzxid=0x%" PRIx64, z->zxid);
    buf_printf(out, ",lresp=%" PRIu64, replied_us != 0 ? wall_ms_of(env, replied_us) : 0);
    buf_printf(out, ",llat=%" PRIu64, t->latency_us.last / MS_US);
    buf_printf(out, ",minlat=%" PRIu64, t->latency_us.min / MS_US);
    buf_printf(out, ",avglat=%" PRIu64, (uint64_t)extremes_mean(&t->latency_us) / MS_US);
    buf_printf(out, ",maxlat=%" PRIu64, t->latency_us.max / MS_US);
}

static void write_clients(const struct zk_facts *f, bool has_sessions, struct buf *out)
{
    const struct omap_node *at = NULL;
    struct omap_item item;
    while (f->is_trusted && omap_next(&f->port->attached, &at, &item)) {
        const struct zk_client *z = omap_pointer_of(&item);
        const struct session *session = &z->connection->session;
        buf_printf(out,
                   " /%s[1](queued=%" PRIu64 ",recved=%" PRIu64 ",sent=%" PRIu64,
                   session->client.peer,
                   session->request_count,
                   z->traffic.received,
                   z->traffic.sent);
        if (has_sessions) {
            write_session(z, out);
        }
        buf_append_text(out, ")\n");
    }
    buf_append_text(out, "\n");
}

void zk_write_stat(const struct zk_facts *f, struct buf *out)
{
    write_clients(f, false, out);
    zk_write_srvr(f, out);
}

void zk_write_cons(const struct zk_facts *f, struct buf *out)
{
    write_clients(f, true, out);
}

void zk_run_crst(const struct zk_facts *f, struct buf *out)
{
    (void)out;
    omap_each(item, &f->port->attached) {
        struct zk_client *z = omap_pointer_of(&item);
        z->traffic = (struct zk_client_traffic){0};
    }
}

/* ---- watches --------------------------------------------------------------------------------- */

struct listing {
    struct buf *out;
    const void *heading; /* the watcher or the path that the last lines were about */
};

static uint64_t session_of_watcher(struct watcher *w)
{
    return container_of(w, struct zk_client, watcher)->id;
}

static bool list_by_watcher(void *ctx, struct watcher *w, struct bytes path)
{
    struct listing *l = ctx;
    if (l->heading != w) {
        l->heading = w;
        buf_printf(l->out, "0x%" PRIx64 "\n", session_of_watcher(w));
    }
    zk_write_path("\t", path, l->out);
    return l->out->size < LIMIT_ZOOKEEPER_LISTING_BYTES;
}

static bool list_by_path(void *ctx, struct watcher *w, struct bytes path)
{
    struct listing *l = ctx;
    if (l->heading != path.data) {
        l->heading = path.data;
        zk_write_path("", path, l->out);
    }
    buf_printf(l->out, "\t0x%" PRIx64 "\n", session_of_watcher(w));
    return l->out->size < LIMIT_ZOOKEEPER_LISTING_BYTES;
}

/* A client may watch any bytes, and these end up on an operator's terminal. */
void zk_write_path(const char *indent, struct bytes path, struct buf *out)
{
    buf_append_text(out, indent);
    buf_append_bytes(out, path);
    for (size_t i = out->size - path.size; i < out->size; i++) {
        if (out->data[i] < ' ') {
            out->data[i] = '?';
        }
    }
    buf_append_text(out, "\n");
}

void zk_write_wchc(const struct zk_facts *f, struct buf *out)
{
    struct listing l = {.out = out};
    bool is_whole = watches_each_by_watcher(f->port->watches, list_by_watcher, &l);
    buf_append_text(out, is_whole ? "\n" : ZK_LISTING_CUT);
}

void zk_write_wchp(const struct zk_facts *f, struct buf *out)
{
    struct listing l = {.out = out};
    bool is_whole = watches_each_by_path(f->port->watches, list_by_path, &l);
    buf_append_text(out, is_whole ? "\n" : ZK_LISTING_CUT);
}
