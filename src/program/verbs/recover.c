/* `dougong recover NODE...` says what may be lost, and repeats DOUGONG RECOVER to its end. */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

#include "base/config/options_backup.h"
#include "program/backup/timestamp.h"
#include "program/verbs/net/remote.h"
#include "program/verbs/query.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

#define LOOK_US (200u * 1000u)
/* The tool gives up if a node is missing for so long. */
#define BLOCKED_MS 5000u
/* Any other step has this long. */
#define PATIENCE_MS 90000u
#define NUMBER_BYTES sizeof "18446744073709551615"

struct recovery {
    struct options_recover options;
    struct asker asker;
    char password[LIMIT_PASSWORD_BYTES + 1]; /* The asker lacks it, and so does not log in. */
    struct buf nodes;
    /* These are of the last reply. */
    struct bytes state;
    char reason[ASK_PRINTABLE_BYTES];
    int64_t group_count;
};

/* Takes the next field of a map in RESP2, as HELLO would need a login. */
static struct resp_value take_field(struct bytes *rest)
{
    struct resp_value name;
    struct resp_value value;
    bool is_there =
        resp_value_read(rest, &name) == STATUS_OK && resp_value_read(rest, &value) == STATUS_OK;
    return is_there ? value : (struct resp_value){0};
}

static enum status exchange(struct recovery *r, const char *mode)
{
    struct asker *a = &r->asker;
    char delay[NUMBER_BYTES];
    char floor[NUMBER_BYTES];
    (void)snprintf(delay, sizeof delay, "%" PRIu32, r->options.lock_delay_ms);
    (void)snprintf(floor, sizeof floor, "%" PRIu64, r->options.token_floor);
    const char *nodes = (const char *)r->nodes.data;
    const char *user = a->user != NULL ? a->user : "default";
    const char *plain[] = {"DOUGONG", "RECOVER", mode, nodes, delay, floor, NULL};
    const char *proved[] =
        {"DOUGONG", "RECOVER", "AUTH", user, r->password, mode, nodes, delay, floor, NULL};
    struct remote_options options = {
        .access = a,
        .address = ask_current(a),
        .error = &a->error,
        .out_refusal = &a->refusal,
        .input_bytes_max = ASK_REPLY_BYTES_MAX,
        .timeout_ms = ORDER_TIMEOUT_MS,
    };
    struct remote *c = NULL;
    struct bytes reply = {0};
    enum status s = remote_open(&options, &c);
    if (s == STATUS_OK) {
        remote_queue_words(c, r->password[0] != '\0' || a->user != NULL ? proved : plain);
        s = remote_receive(c, &reply);
        buf_clear(&a->reply, 0);
        buf_append_bytes(&a->reply, reply);
        remote_close(c);
    }
    a->rest = buf_bytes(&a->reply);
    s = s == STATUS_OK ? resp_value_read(&a->rest, &a->head) : s;
    /* A lost node that has come back empty waits for this very recovery. */
    if (s == STATUS_OK && client_error_is_of_guest(client_error_of(&a->head))) {
        return ask_explain(&a->error, STATUS_IO, ask_current(a), a->head.text, NULL);
    }
    return s;
}

static bool may_pass(enum client_error error)
{
    return error == CLIENT_TRY_AGAIN || error == CLIENT_CLUSTER_DOWN ||
           error == CLIENT_UNKNOWN_RESULT;
}

static enum status ask(struct recovery *r, const char *mode)
{
    struct asker *a = &r->asker;
    enum status s = exchange(r, mode);
    for (uint32_t i = 1; s == STATUS_IO && i < a->nodes->count; i++) {
        ask_turn_to_next(a);
        s = exchange(r, mode);
    }
    r->state = (struct bytes){0};
    if (s != STATUS_OK) {
        return s;
    }
    if (a->head.type == RESP_TYPE_ERROR) {
        ask_printable(a->head.text, r->reason);
        return may_pass(client_error_of(&a->head))
                   ? STATUS_OK
                   : ask_explain(&a->error, STATUS_INVALID, ask_current(a), a->head.text, NULL);
    }
    r->state = take_field(&a->rest).text;
    ask_printable(take_field(&a->rest).text, r->reason);
    buf_clear(&r->nodes, SIZE_MAX);
    buf_append_bytes(&r->nodes, take_field(&a->rest).text);
    buf_append(&r->nodes, "", 1);
    r->group_count = take_field(&a->rest).count;
    return r->state.size > 0 ? STATUS_OK : ask_refuse_reply(a, ask_current(a));
}

static enum status repeat_until(struct recovery *r, const char *mode, const char *state)
{
    char said[ASK_PRINTABLE_BYTES] = "";
    uint64_t since_ms = ask_now_ms();
    enum status s;
    while ((s = ask(r, mode)) == STATUS_OK && !bytes_equal_text(r->state, state)) {
        bool is_blocked = bytes_equal_text(r->state, "blocked");
        if (strcmp(said, r->reason) != 0) {
            memcpy(said, r->reason, sizeof said);
            since_ms = bytes_equal_text(r->state, "waiting") ? since_ms : ask_now_ms();
            (void)printf("waiting: %s\n", said);
            (void)fflush(stdout);
        }
        if (ask_now_ms() > since_ms + (is_blocked ? BLOCKED_MS : PATIENCE_MS)) {
            return error_set(&r->asker.error, STATUS_BUSY, "%s", r->reason);
        }
        (void)usleep(LOOK_US);
    }
    return s;
}

static void announce_group(struct bytes *rest, struct buf *slots)
{
    int64_t group = take_field(rest).integer;
    int64_t first = take_field(rest).integer;
    int64_t end = take_field(rest).integer;
    int64_t node = take_field(rest).integer;
    int64_t entry = take_field(rest).integer;
    int64_t time_ms = take_field(rest).integer;
    int64_t open = take_field(rest).integer;
    if (end > 0) {
        (void)printf("group %" PRId64 ", slots %" PRId64 "-%" PRId64, group, first, end - 1);
        buf_printf(slots, "%s%" PRId64 "-%" PRId64, slots->size > 0 ? "," : "", first, end - 1);
    } else {
        (void)printf("group %" PRId64 ", users, scripts and settings", group);
    }
    if (node == 0) {
        (void)puts(": no survivor has it; ALL its keys are lost");
        return;
    }
    (void)printf(": node %" PRId64 " has it up to entry %" PRId64
                 "; writes after %s.%03d UTC may be lost",
                 node,
                 entry,
                 timestamp_format("%F %T", (uint64_t)time_ms).text,
                 (int)(time_ms % 1000));
    if (open > 0) {
        (void)printf("; open transactions: %" PRId64, open);
    }
    (void)putchar('\n');
}

/* No delta is written while a group lacks its majority, so the last one up to now precedes the
 * loss. */
static void name_other_copies(struct bytes slots)
{
    (void)printf("the deltas of `dougong backup --follow DIR`, a backup or a standby may have what "
                 "is lost.\n"
                 "To bring it into a new cluster instead of this recovery:\n"
                 "  dougong backup rest.dgb --partial\n"
                 "  dougong restore rest.dgb DIR --connect NEW\n"
                 "or after this recovery:\n"
                 "  dougong backup now.dgb\n"
                 "  dougong restore now.dgb DIR --until %s --fill-slots %.*s --connect NEW\n"
                 "a standby keeps its keys, and waits for `dougong restore --accept-loss` with "
                 "--promote or --follow\n",
                 timestamp_format("%FT%TZ", (uint64_t)time(NULL) * SECOND_MS).text,
                 (int)slots.size,
                 (const char *)slots.data);
}

static void announce(struct recovery *r)
{
    struct buf slots = buf_empty(BUF_UNBOUNDED);
    struct resp_value row;
    while (r->asker.rest.size > 0 && resp_value_read(&r->asker.rest, &row) == STATUS_OK) {
        announce_group(&r->asker.rest, &slots);
    }
    (void)puts(r->group_count > 0 ? "a transaction that was open then, or came later, may be left "
                                    "half done; all other groups lose nothing"
                                  : "no group lacks its majority any more");
    if (slots.size > 0) {
        name_other_copies(buf_bytes(&slots));
    }
    buf_deinit(&slots);
    (void)fflush(stdout);
}

static enum status carry_out(struct recovery *r)
{
    bool delays_locks = r->group_count > 0 && r->options.lock_delay_ms > 0;
    enum status s = repeat_until(r, "ACCEPT-LOSS", "done");
    if (s != STATUS_OK) {
        return error_wrap(&r->asker.error, s, "the recovery has not ended, so repeat this command");
    }
    (void)puts(r->reason);
    if (delays_locks) {
        unsigned seconds = (r->options.lock_delay_ms + 999) / 1000;
        (void)printf("waiting %u s until lost leases have ended and locks are granted again\n",
                     seconds);
        (void)fflush(stdout);
        (void)sleep(seconds);
    }
    (void)puts("recovered; the lost nodes are removed. Join new nodes in their place, and see "
               "`dougong doctor`");
    return STATUS_OK;
}

int recover_run(struct command_line *line)
{
    struct recovery r = {.nodes = buf_empty(BUF_UNBOUNDED)};
    if (options_parse_recover(line, &r.options) != STATUS_OK ||
        asker_init(&r.asker, &r.options.access, line) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    memcpy(r.password, r.asker.password, sizeof r.password);
    r.asker.password[0] = '\0';
    for (uint32_t i = 0; i < r.options.nodes.count; i++) {
        buf_append_text(&r.nodes, r.options.nodes.path[i]);
        buf_append(&r.nodes, i + 1 < r.options.nodes.count ? "," : "", 1);
    }
    enum status s = repeat_until(&r, "CHECK", "checked");
    if (s == STATUS_OK) {
        announce(&r);
        s = r.options.accepts_loss ? carry_out(&r)
                                   : error_set(&r.asker.error,
                                               STATUS_INVALID,
                                               "nothing was changed; if these nodes are gone for "
                                               "good, repeat this with --accept-loss");
    }
    buf_deinit(&r.nodes);
    asker_deinit(&r.asker);
    return usage_exit_status(s, &r.asker.error);
}
