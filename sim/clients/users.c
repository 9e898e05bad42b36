#include "sim/clients/users.h"

#include "sim/checkers/excuses.h"
#include "sim/clients/values.h"

#define PURPOSE_ACL_CLIENTS 1100u /* Each ACL admin and each ACL client has two purposes. */
#define PURPOSE_SASL_CLIENTS (PURPOSE_ACL_CLIENTS + 2 * (ACL_ADMINS + ACL_CLIENTS + 1))
#define PATIENCE_US (6 * SECOND_US)
#define RETRY_US (50 * MS_US)
#define POP_MS_MAX 3000u
/* A transaction may stay open for longer than a revocation takes. */
#define OPEN_US_MAX (2 * GRANTS_GRACE_US)
#define RECENT 4u /* ACL clients try the passwords and keys of so many changes. */

static void act_later(struct acl_client *c, uint64_t us_max);

/* ---- asking ---------------------------------------------------------------------------------- */

const struct grant *recent_grant(const struct grantee *g, struct prng *p)
{
    unsigned recent = MIN(g->count, RECENT);
    return grantee_last(g) - (prng_chance(p, 500) ? 0 : prng_below(p, recent));
}

static const struct grant *pick_grant(struct acl_client *c)
{
    return recent_grant(&c->all->users[c->user], &c->prng);
}

static void add_auth(struct acl_client *c, const struct grant *grant)
{
    c->verb = ACL_CLIENT_AUTH;
    c->need = (struct need){NEED_PASSWORD, 0, grant->password};
    asker_hang_up(&c->asker);
    asker_add(&c->asker, "AUTH u%u p%u", c->user, grant->password);
}

static void add_banned(struct acl_client *c, unsigned ban)
{
    c->verb = ACL_CLIENT_BANNED;
    c->need.number = ban;
    asker_hang_up(&c->asker);
    asker_add(&c->asker, "%s nothing", ban_command(ban));
}

/* A script declares only the key that its user keeps, so that it has to be checked as it runs. */
static void add_command(struct acl_client *c, enum acl_client_verb verb, struct need need)
{
    const char *name = need.kind == NEED_READ ? "LLEN" : "RPUSH";
    const char *rest = need.kind == NEED_READ ? "" : " x";
    unsigned u = c->user;
    c->verb = verb;
    c->need = need;
    if (verb == ACL_CLIENT_POP) {
        double seconds = (double)prng_between(&c->prng, 1, POP_MS_MAX) / 1000;
        c->need.kind = NEED_WRITE;
        asker_add(&c->asker, "BLPOP {u%u}k%u %.3f", u, need.number, seconds);
    } else if (verb == ACL_CLIENT_SCRIPT) {
        asker_add(&c->asker,
                  "EVAL return(redis.call(unpack(ARGV))) 1 {u%u}k0 %s {u%u}k%u%s",
                  u,
                  name,
                  u,
                  need.number,
                  rest);
    } else {
        if (verb == ACL_CLIENT_QUEUE) {
            asker_add(&c->asker, "MULTI");
        }
        asker_add(&c->asker, "%s {u%u}k%u%s", name, u, need.number, rest);
    }
}

static void add_any_command(struct acl_client *c)
{
    uint64_t choice = prng_below(&c->prng, 20);
    enum acl_client_verb verb = choice < 11 ? ACL_CLIENT_DIRECT : ACL_CLIENT_SCRIPT;
    struct need need = {.life = c->life, .number = pick_grant(c)->key};
    need.kind = prng_chance(&c->prng, 500) ? NEED_READ : NEED_WRITE;
    if (prng_chance(&c->prng, 200)) {
        need.number = GRANTS_KEPT_KEY;
    }
    add_command(c, choice == 0 ? ACL_CLIENT_POP : choice < 3 ? ACL_CLIENT_QUEUE : verb, need);
}

static void add_any(struct acl_client *c)
{
    struct acl_clients *b = c->all;
    if (c->is_multi) {
        c->verb = ACL_CLIENT_EXEC;
        asker_add(&c->asker, "EXEC");
        return;
    }
    if (c->life != 0 && prng_chance(&c->prng, 940)) {
        add_any_command(c);
        return;
    }
    c->life = 0;
    c->user = b->acl_admins[prng_below(&c->prng, ACL_ADMINS)].user;
    if (b->ban_count > 0 && prng_chance(&c->prng, 300)) {
        add_banned(c, (unsigned)prng_below(&c->prng, b->ban_count));
    } else {
        add_auth(c, pick_grant(c));
    }
    c->asker.node = (unsigned)prng_below(&c->prng, b->workload->network->machine_count);
}

/* The last step is the ban. Before it, each user takes one step, or two if it exists. */
static void add_last_read(struct acl_client *c)
{
    struct acl_clients *b = c->all;
    c->user = b->steps_left - 2;
    if (b->steps_left == 1) {
        add_banned(c, b->ban_count > 0 ? b->ban_count - 1 : 0);
    } else if (c->life == 0) {
        add_auth(c, grantee_last(&b->users[c->user]));
    } else {
        unsigned key = grantee_last(&b->users[c->user])->key;
        add_command(c, ACL_CLIENT_DIRECT, (struct need){NEED_READ, c->life, key});
    }
    c->asker.node = b->reader_node;
}

static void fire_act(void *owner, void *item, uint64_t tag)
{
    struct acl_client *c = owner;
    struct acl_clients *b = c->all;
    bool is_reader = c == &b->reader;
    (void)item;
    (void)tag;
    if (is_reader ? b->steps_left == 0 : b->is_draining) {
        asker_hang_up(&c->asker);
        return;
    }
    if (!asker_is_connected(&c->asker)) {
        c->life = 0;
        c->is_multi = false;
    }
    if (!b->has_level) {
        act_later(c, 2 * RETRY_US);
        return;
    }
    if (is_reader) {
        add_last_read(c);
    } else {
        add_any(c);
    }
    asker_send(&c->asker, PATIENCE_US);
}

static void act_later(struct acl_client *c, uint64_t us_max)
{
    world_schedule(c->all->workload->world,
                   prng_between(&c->prng, 1, us_max),
                   fire_act,
                   c,
                   NULL,
                   0);
}

/* ---- judging --------------------------------------------------------------------------------- */

static bool contains(struct bytes text, const char *part)
{
    return memmem(text.data, text.size, part, strlen(part)) != NULL;
}

static bool is_refusal(const struct acl_client *c, const struct resp_value *v)
{
    static const char *const texts[] = {
        [ACL_CLIENT_AUTH] = "WRONGPASS ",
        [ACL_CLIENT_BANNED] = "NOPERM ",
        [ACL_CLIENT_DIRECT] = "NOPERM ",
        [ACL_CLIENT_SCRIPT] = "The user executing the script can't access",
        [ACL_CLIENT_POP] = "NOPERM ",
        [ACL_CLIENT_QUEUE] = "NOPERM ",
        [ACL_CLIENT_EXEC] = "because of: NOPERM ",
    };
    return v->type == RESP_TYPE_ERROR && contains(v->text, texts[c->verb]);
}

/* A process that was cut off from the very first change is excused until it shows users (ACL-3). */
static bool may_be_unaware(const struct acl_client *c)
{
    bool is_same_process = c->all->unaware_boots[c->asker.node] >= c->asker.boot;
    return excuse_if(EXCUSE_FIRST_USERS, is_same_process && c != &c->all->reader);
}

static void judge_ban(struct acl_client *c, bool is_allowed)
{
    struct acl_clients *b = c->all;
    bool is_due = c->need.number < b->ban_count &&
                  b->banned_us[c->need.number] + GRANTS_GRACE_US < c->asker.sent_us;
    if (is_allowed && is_due && !may_be_unaware(c)) {
        asker_fail(&c->asker, "the default user still has a command that it has lost");
    }
}

/* AUTH itself may go by old users, but nothing that follows it (ACL-10). */
static void judge_login(struct acl_client *c, bool has_held)
{
    if (!grantee_explains(&c->all->users[c->user], c->login, has_held, c->login_us)) {
        asker_fail(&c->asker,
                   has_held ? "a revoked password has given access" : "a valid login is revoked");
    }
}

static void judge(struct acl_client *c, bool is_allowed)
{
    struct acl_clients *b = c->all;
    /* EXEC may also be refused by rights that the node had only while the command was queued. */
    uint64_t from_us = c->verb == ACL_CLIENT_EXEC && !is_allowed ? c->queued_us : c->asker.sent_us;
    if (c->verb == ACL_CLIENT_BANNED) {
        judge_ban(c, is_allowed);
    } else if (c->verb == ACL_CLIENT_AUTH && is_allowed) {
        c->login = c->need;
        c->login_us = c->asker.sent_us;
    } else if (!grantee_explains(&b->users[c->user], c->need, is_allowed, from_us) &&
               (is_allowed || !may_be_unaware(c))) {
        asker_fail(&c->asker,
                   is_allowed ? "a right is honoured although the user does not have it"
                              : "a right that the user has is refused");
    }
    if (c->life != 0) {
        judge_login(c, true);
    }
    if (c->verb == ACL_CLIENT_BANNED ? !is_allowed : is_allowed) {
        b->unaware_boots[c->asker.node] = 0;
    }
    if (c->verb != ACL_CLIENT_BANNED) {
        tally_add(is_allowed ? &b->done : &b->refused, b->workload->world, 1);
    }
}

static void go_on(struct acl_client *c, bool is_allowed)
{
    struct acl_clients *b = c->all;
    if (c->verb == ACL_CLIENT_AUTH && is_allowed) {
        c->life = b->users[c->user].grants[c->need.number].life;
    } else if (c == &b->reader) {
        c->life = 0;
        b->steps_left--;
    } else if (c->verb == ACL_CLIENT_QUEUE && !is_allowed) {
        asker_hang_up(&c->asker);
    }
    c->is_multi = c->verb == ACL_CLIENT_QUEUE;
    c->queued_us = c->asker.sent_us;
}

/* An EXEC that had to wait too long for the users has the usual error inside its own. */
static void take_error(struct acl_client *c, struct resp_value v)
{
    static const char aborted[] = "EXECABORT Transaction discarded because of: ";
    if (starts_with(v.text, aborted)) {
        v.text = bytes_of(v.text.data + strlen(aborted), v.text.size - strlen(aborted));
    }
    (void)asker_fate_of_error(&c->asker, &v);
}

static void on_done(void *owner, enum fate fate, struct bytes replies)
{
    struct acl_client *c = owner;
    struct resp_value v = asker_take(&replies);
    if (c->verb == ACL_CLIENT_QUEUE && v.type != RESP_TYPE_ERROR) {
        v = asker_take(&replies);
    }
    if (fate == FATE_TOLD && (v.type != RESP_TYPE_ERROR || is_refusal(c, &v))) {
        judge(c, v.type != RESP_TYPE_ERROR);
        go_on(c, v.type != RESP_TYPE_ERROR);
    } else if (fate == FATE_TOLD && c->life != 0 && contains(v.text, "NOAUTH ")) {
        judge_login(c, false);
        asker_hang_up(&c->asker);
    } else if (fate == FATE_TOLD) {
        take_error(c, v);
    }
    if (c == &c->all->reader) {
        act_later(c, fate == FATE_TOLD ? 1 : RETRY_US);
    } else if (c->all->is_draining) {
        asker_hang_up(&c->asker);
    } else {
        act_later(c,
                  c->is_multi && prng_chance(&c->prng, 400) ? OPEN_US_MAX
                                                            : c->all->options.think_us_max);
    }
}

/* ---- lifecycle ------------------------------------------------------------------------------- */

static void acl_client_init(struct acl_client *c, struct acl_clients *all, uint64_t purpose)
{
    *c = (struct acl_client){.all = all, .prng = world_prng(all->workload->world, purpose)};
    asker_init(&c->asker, all->workload, purpose + 1, on_done, c);
}

void acl_clients_init(struct acl_clients *b,
                      struct workload *workload,
                      const struct acl_clients_options *o)
{
    *b = (struct acl_clients){.workload = workload, .options = *o};
    for (unsigned i = 0; i < GRANTS_USERS_MAX; i++) {
        b->users[i].count = 1;
    }
    for (unsigned i = 0; i < ACL_ADMINS; i++) {
        acl_admin_init(&b->acl_admins[i], b, PURPOSE_ACL_CLIENTS + 2 * i);
    }
    for (unsigned i = 0; i < ACL_CLIENTS; i++) {
        acl_client_init(&b->acl_clients[i], b, PURPOSE_ACL_CLIENTS + 2 * (ACL_ADMINS + i));
    }
    acl_client_init(&b->reader, b, PURPOSE_ACL_CLIENTS + 2 * (ACL_ADMINS + ACL_CLIENTS));
}

void acl_clients_deinit(struct acl_clients *b)
{
    for (unsigned i = 0; i < ACL_ADMINS; i++) {
        asker_deinit(&b->acl_admins[i].asker);
    }
    for (unsigned i = 0; i < ACL_CLIENTS; i++) {
        asker_deinit(&b->acl_clients[i].asker);
    }
    for (unsigned i = 0; i < SASL_CLIENTS; i++) {
        sasl_client_deinit(&b->sasl_clients[i]);
    }
    asker_deinit(&b->reader.asker);
}

void acl_clients_start(struct acl_clients *b)
{
    for (unsigned i = 0; b->options.is_on && i < ACL_ADMINS; i++) {
        acl_admin_act_later(&b->acl_admins[i], b->options.begin_us);
    }
    for (unsigned i = 0; b->options.is_on && i < ACL_CLIENTS; i++) {
        act_later(&b->acl_clients[i], b->options.think_us_max);
    }
    for (unsigned i = 0; b->options.has_sasl && i < SASL_CLIENTS; i++) {
        sasl_client_start(&b->sasl_clients[i], b, PURPOSE_SASL_CLIENTS + i);
    }
}

void acl_clients_drain(struct acl_clients *b)
{
    b->is_draining = true;
    for (unsigned i = 0; i < SASL_CLIENTS; i++) {
        sasl_client_stop(&b->sasl_clients[i]);
    }
    for (unsigned i = 0; i < ACL_ADMINS; i++) {
        b->acl_admins[i].asker.is_patient = true;
    }
    for (unsigned i = 0; i < ACL_CLIENTS; i++) {
        b->acl_clients[i].asker.is_patient = true;
    }
}

void acl_clients_read_all(struct acl_clients *b, unsigned node)
{
    if (b->has_level) {
        b->reader_node = node;
        b->steps_left = b->user_count + 1;
        act_later(&b->reader, 1);
    }
}

bool acl_clients_are_idle(const struct acl_clients *b)
{
    bool are_idle = b->steps_left == 0 && !asker_is_connected(&b->reader.asker);
    for (unsigned i = 0; i < ACL_ADMINS; i++) {
        are_idle = are_idle && !b->acl_admins[i].asker.is_busy;
    }
    for (unsigned i = 0; i < ACL_CLIENTS; i++) {
        are_idle = are_idle && !b->acl_clients[i].asker.is_busy;
    }
    return are_idle;
}
