#include "program/verbs/net/ask.h"

#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "program/verbs/files/password.h"
#include "program/verbs/files/tls_files.h"
#include "program/verbs/net/remote.h"

#define PASSWORD_VARIABLE "DOUGONG_AUTH"

void ask_printable(struct bytes text, char out_text[ASK_PRINTABLE_BYTES])
{
    size_t size = text.size < ASK_PRINTABLE_BYTES ? text.size : ASK_PRINTABLE_BYTES - 1;
    for (size_t i = 0; i < size; i++) {
        uint8_t c = text.data[i];
        out_text[i] = (char)(c < ' ' || c == 0x7f ? '?' : c);
    }
    out_text[size] = '\0';
}

uint64_t ask_now_ms(void)
{
    struct timespec now;
    int failed = clock_gettime(CLOCK_MONOTONIC, &now);
    ensure(failed == 0);
    return (uint64_t)now.tv_sec * 1000u + (uint64_t)now.tv_nsec / 1000000u;
}

const char *ask_access_advice(enum client_error kind)
{
    static const char *const advice[CLIENT_ERROR_COUNT] = {
        [CLIENT_NO_AUTH] = ("give the password in " PASSWORD_VARIABLE " or with --pass"),
        [CLIENT_WRONG_PASSWORD] = ("check --user, and --pass, --pass-file or " PASSWORD_VARIABLE),
        [CLIENT_NO_PERMISSION] = "give a --user who may run this command on these keys",
        [CLIENT_NEEDLESS_AUTH] = ("leave out --pass and " PASSWORD_VARIABLE),
        [CLIENT_NO_ROOM] = "close connections, or raise maxclients",
        [CLIENT_NEEDS_TLS] = "give --tls and --cacert FILE",
    };
    return advice[kind];
}

enum status ask_explain(struct error *error,
                        enum status s,
                        const char *address,
                        struct bytes text,
                        const char *advice)
{
    char printable[ASK_PRINTABLE_BYTES];
    ask_printable(text, printable);
    const char *given = advice != NULL ? advice : ask_access_advice(client_error_of_text(text));
    size_t size = strlen(printable);
    /* The advice continues the reply's sentence. */
    if (given != NULL && size > 0 && printable[size - 1] == '.') {
        printable[size - 1] = '\0';
    }
    (void)error_set(error, s, "%s: %s", address, printable);
    return given != NULL ? error_advise(error, s, given) : s;
}

enum status ask_node(struct asker *a, const char *address, const struct question *q)
{
    ensure(q->words[ASK_WORDS_MAX] == NULL);
    enum client_error of_login = CLIENT_NO_ERROR;
    struct remote_options options = {.access = a,
                                     .address = address,
                                     .error = &a->error,
                                     .out_refusal = &of_login,
                                     .input_bytes_max = ASK_REPLY_BYTES_MAX,
                                     .keeps_waiting = q->keeps_waiting,
                                     .owner = q->owner,
                                     .timeout_ms = q->timeout_ms,
                                     .needs_current_users = q->needs_current_users,
                                     .is_timeout_total = true};
    struct remote *c = NULL;
    struct bytes reply = {0};
    enum status s = remote_open(&options, &c);
    if (s == STATUS_OK) {
        remote_queue_hello(c);
        remote_queue_words(c, q->words);
        s = remote_await_hello(c);
        s = s == STATUS_OK ? remote_receive(c, &reply) : s;
        buf_clear(&a->reply, 0); /* Until now keeps_waiting could use a->reply. */
        buf_append_bytes(&a->reply, reply);
        remote_close(c);
    }
    a->head = (struct resp_value){0};
    a->rest = bytes_of(a->reply.data, reply.size);
    s = s == STATUS_OK ? resp_value_read(&a->rest, &a->head) : s;
    a->refusal = s == STATUS_OK ? client_error_of(&a->head) : of_login;
    if (s == STATUS_BUSY) {
        s = a->error.code = STATUS_INVALID;
    }
    return s;
}

enum status ask_refuse_reply(struct asker *a, const char *address)
{
    return error_set(&a->error,
                     STATUS_MALFORMED,
                     "%s does not answer like a dougong node",
                     address);
}

/* ---- access ---------------------------------------------------------------------------------- */

static enum status find_password(struct asker *a,
                                 const struct options_access *options,
                                 const char *variable,
                                 struct error *error)
{
    if (options->pass_file != NULL) {
        return password_read("--pass-file", options->pass_file, a->password, error);
    }
    if (options->pass[0] == '\0') {
        return password_from_variable(variable, a->password, error);
    }
    memcpy(a->password, options->pass, sizeof a->password);
    return STATUS_OK;
}

enum status asker_init(struct asker *a,
                       const struct options_access *options,
                       struct command_line *line)
{
    password_hide(line->count, line->args);
    return asker_init_with(a, options, PASSWORD_VARIABLE, &line->error);
}

enum status asker_init_with(struct asker *a,
                            const struct options_access *options,
                            const char *variable,
                            struct error *error)
{
    *a = (struct asker){.nodes = &options->nodes, .user = options->user};
    buf_init(&a->reply, ASK_REPLY_BYTES_MAX);
    enum status s = find_password(a, options, variable, error);
    if (s != STATUS_OK) {
        return s;
    }
    if (a->user == NULL && a->password[0] == '\0' && options->may_user_be_pass) {
        memcpy(a->password, options->url_user, sizeof a->password);
    } else if (options->url_user[0] != '\0') {
        a->user = options->url_user;
    }
    if (a->user != NULL && a->password[0] == '\0') {
        return error_set(error,
                         STATUS_INVALID,
                         "--user needs a password, in " PASSWORD_VARIABLE
                         " or with --pass or --pass-file");
    }
    struct tls_recipe recipe = {.settings = &options->tls,
                                .reader = {.read = tls_files_read},
                                .wall_ms = tls_files_wall_ms()};
    return options->is_tls ? tls_context_create(&recipe, &a->tls, error) : STATUS_OK;
}

void asker_deinit(struct asker *a)
{
    buf_deinit(&a->reply);
    tls_context_destroy(a->tls);
}
