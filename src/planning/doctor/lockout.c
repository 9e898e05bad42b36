#include "planning/doctor/lockout.h"

#include "planning/doctor/checks.h"

#define USER_MARK '$'
#define RIGHTS "~/ +zk|read +zk|write"

static const struct {
    const char *what;
    const char *mend;
    enum severity severity;
} rows[LOCKOUT_END] = {
    [LOCKOUT_USER_MISSING] = {"--zookeeper-user $, but there is no such user",
                              "Send `ACL SETUSER $ on " RIGHTS "`, or correct the option.",
                              SEVERITY_BROKEN},
    [LOCKOUT_USER_OFF] = {"--zookeeper-user $, but that user is off",
                          "Send `ACL SETUSER $ on`, or drop the option if clients are to log in.",
                          SEVERITY_BROKEN},
    [LOCKOUT_USER_CANNOT_READ] = {"--zookeeper-user $, but that user may not read the tree",
                                  "Send `ACL SETUSER $ " RIGHTS "`.",
                                  SEVERITY_BROKEN},
    [LOCKOUT_NOBODY_CAN_READ] =
        {"no --zookeeper-user, and no user who can log in may read the tree",
         "Send `ACL SETUSER $ on " RIGHTS "` for `default`, or for a user "
         "with a password.",
         SEVERITY_BROKEN},
    [LOCKOUT_TIMEOUT] = {"a --zookeeper-max-session-timeout too short to keep sessions reliably",
                         "Raise that option. It counts milliseconds.",
                         SEVERITY_WARNING},
    [LOCKOUT_NO_PORT] = {"--zookeeper-user, but no --listen-zookeeper",
                         "Give that option to the nodes that these clients call.",
                         SEVERITY_WARNING},
    [LOCKOUT_PLAIN_CLOSED] = {"--port 0, which closes --listen-zookeeper",
                              "Have the clients call --listen-zookeeper-tls, and drop "
                              "--listen-zookeeper.",
                              SEVERITY_NOTE},
};

static void fill_in(const char *text, struct bytes user, struct buf *out)
{
    for (; *text != '\0'; text++) {
        if (*text == USER_MARK) {
            buf_append_bytes(out, user.size > 0 ? user : bytes_of_text("NAME"));
        } else {
            buf_append(out, text, 1);
        }
    }
}

void lockout_describe(enum lockout lockout, struct bytes user, struct buf *out)
{
    fill_in(rows[lockout].what, user, out);
}

void lockout_advise(enum lockout lockout, struct bytes user, struct buf *out)
{
    fill_in(rows[lockout].mend, user, out);
}

static bool has_any_port(const struct exam *e)
{
    uint64_t ports = 0;
    exam_each(n, e) {
        ports |= exam_figure(e, n, HEALTH_PORTS);
    }
    return (ports & (1u << HEALTH_PORT_ZOOKEEPER | 1u << HEALTH_PORT_ZOOKEEPER_TLS)) != 0;
}

/* Nodes often share their options, of which only some have the port. `port-missing` sees those. */
void check_lockout(const struct exam *e, struct finding *f)
{
    enum lockout worst = LOCKOUT_END;
    exam_each(n, e) {
        uint64_t figure = exam_figure(e, n, HEALTH_ZK_LOCKOUT);
        if (figure == LOCKOUT_NONE || figure >= LOCKOUT_END ||
            (figure == LOCKOUT_NO_PORT && has_any_port(e))) {
            continue;
        }
        enum lockout lockout = (enum lockout)figure;
        struct bytes user = exam_health(e, n)->zookeeper_user;
        struct buf text = buf_empty(BUF_UNBOUNDED);
        lockout_describe(lockout, user, &text);
        finding_add(f, n, "has %.*s", (int)text.size, (const char *)text.data);
        buf_deinit(&text);
        if (lockout < worst) {
            worst = lockout;
            f->severity = rows[lockout].severity;
            buf_clear(&f->mend, 0);
            lockout_advise(lockout, user, &f->mend);
        }
    }
}
