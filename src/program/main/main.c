/* The entry point. It dispatches the verbs, and for `server` runs one node on the real env. */
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "adapters/uv/uv_env.h"
#include "base/assert.h"
#include "base/config/manual.h"
#include "base/config/options.h"
#include "base/version.h"
#include "cluster/identity/rebuild.h"
#include "gateway/session/failures.h"
#include "node/node.h"
#include "node/readiness.h"
#include "ports/sentinel/sentinel.h"
#include "program/main/audit_file.h"
#include "program/main/bundle.h"
#include "program/main/configuration.h"
#include "program/main/dumper.h"
#include "program/main/http_port.h"
#include "program/main/key_watch.h"
#include "program/main/large_blocks.h"
#include "program/main/memory.h"
#include "program/main/process.h"
#include "program/main/siblings/supervisor.h"
#include "program/main/verbs.h"
#include "program/verbs/core_dumps.h"
#include "program/verbs/exit.h"
#include "program/verbs/files/tls_files.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"
#include "storage/store/engine.h"

#define TICK_MS 1000u

struct program {
    struct configuration *configuration;
    struct uv_env *env;
    struct node *node;
    struct sibling *sibling; /* NULL without a supervisor */
    struct env_timer tick;
    struct env_timer trim;
    struct env_timer report; /* to the service manager */
    bool is_terminated;      /* by a signal */
};

/* Prints the help of one verb, or the list of verbs if `verb` is NULL. */
static int print_help(const char *verb)
{
    struct error error;
    if (verb != NULL && manual_check_verb(verb, &error) != STATUS_OK) {
        return usage_refuse(&error);
    }
    struct buf text = buf_empty(64u * 1024u);
    if (verb != NULL) {
        manual_help_verb(verb, &text);
    } else {
        manual_help(&text);
    }
    size_t written = fwrite(text.data, 1, text.size, stdout);
    bool is_written = written == text.size && fflush(stdout) == 0;
    buf_deinit(&text);
    return is_written ? EXIT_SUCCESS : EXIT_FAILURE;
}

static void on_stopped(void *owner)
{
    struct program *program = owner;
    uv_env_stop(program->env);
}

static void on_stop_wanted(void *owner)
{
    struct program *program = owner;
    if (program->sibling != NULL) {
        sibling_note_stop(program->sibling, !program->is_terminated);
    }
    if (program->is_terminated || !node_starts_over(program->node)) {
        service_manager_note_stop(&program->configuration->manager);
    }
    node_stop(program->node, on_stopped, program);
}

static void on_tls_changed(void *owner, const struct tls_settings *settings)
{
    struct program *program = owner;
    if (program->sibling != NULL) {
        sibling_post_tls(program->sibling, settings);
    }
}

static void on_signal(void *owner, int signal_number)
{
    struct program *program = owner;
    if (signal_number == SIGHUP) {
        node_reload(program->node);
        service_manager_note_reload(&program->configuration->manager);
    } else {
        program->is_terminated = true;
        on_stop_wanted(program);
    }
}

static void on_starved(void *owner, const char *address)
{
    struct server *server = node_server(owner);
    if (server != NULL) {
        server_note_failure(server, FAILURE_FILES, address, "", bytes_of_text("they had to wait"));
    }
}

static void trim(struct env_timer *timer)
{
    struct env *env = uv_env_port(container_of(timer, struct program, trim)->env);
    large_blocks_trim();
    env_timer_start(env, timer, memory_scale_ms(env->memory.bytes, LARGE_BLOCKS_TRIM_MS));
}

static void tick(struct env_timer *timer)
{
    struct program *program = container_of(timer, struct program, tick);
    const struct sibling *sibling = program->sibling;
    process_watch_cores(uv_env_port(program->env),
                        sibling != NULL ? sibling->server.node_count : 1);
    key_watch_tick(program->configuration, uv_env_port(program->env));
    env_timer_start(uv_env_port(program->env), timer, TICK_MS);
}

static void report(struct env_timer *timer)
{
    struct program *program = container_of(timer, struct program, report);
    struct configuration *c = program->configuration;
    if (c->manager.address_size > 0) {
        service_manager_tick(&c->manager,
                             service_state_of(program->node),
                             c->options.node.election_timeout_ms);
        env_timer_start(uv_env_port(program->env), timer, SERVICE_TICK_MS);
    }
}

/* Opens the in-memory engine, which exists for comparisons. Its rows do not outlive the process. */
static enum status open_mem(void *ctx,
                            const char *data_dir,
                            struct store_engine **out_engine,
                            struct error *error)
{
    (void)ctx;
    (void)data_dir;
    (void)error;
    *out_engine = store_engine_mem_create(NULL);
    return STATUS_OK;
}

/* Returns out_texts, or NULL if the list is empty. */
static const char *const *point_at(const struct address_list *list, const char **out_texts)
{
    for (uint32_t i = 0; i < list->count; i++) {
        out_texts[i] = list->text[i];
    }
    out_texts[list->count] = NULL;
    return list->count > 0 ? out_texts : NULL;
}

static struct node_options node_options_of(const struct configuration *c, const char **join)
{
    const struct options *options = &c->options;
    static const struct tls_reader tls_reader = {.read = tls_files_read};
    struct listen_addresses listen = {.unix_socket = options->unix_socket};
    for (enum listen_kind k = 0; k < LISTEN_KIND_COUNT; k++) {
        if (options_binds(options, k)) {
            (void)point_at(&options->listen[k], listen.at[k]);
        }
    }
    bool is_mem = strcmp(options->store, OPTIONS_STORE_MEM) == 0;
    return (struct node_options){
        .config = options->node,
        .listen = listen,
        .is_zookeeper_plain_closed = options->is_zookeeper_plain_closed,
        .sentinel_requirepass = options->sentinel_requirepass,
        .tls = &options->tls,
        .tls_reader = &tls_reader,
        .tls_changed = on_tls_changed,
        .supervision = c->supervision,
        .settings = &c->settings,
        .maxmemory = c->maxmemory,
        .maxmemory_binary = options->maxmemory_binary,
        .is_maxmemory_flag = c->is_maxmemory_flag,
        .config_file = c->file,
        .open_engine = is_mem ? open_mem : NULL,
        .is_store_volatile = is_mem,
        .join = point_at(&options->join, join),
        .peer_listen = options->peer_listen[0] != '\0' ? options->peer_listen : NULL,
        .host = options->host_name,
        .is_split_on = options->split != NULL && strcmp(options->split, "on") == 0,
        .is_split_off = options->split != NULL && strcmp(options->split, "off") == 0,
        .loop_cpu_us = process_loop_cpu_us,
        .requirepass = options->requirepass,
        .data_secret.bytes = c->data_key.secret,
        .key_state = key_watch_state,
        .refresh_key = key_watch_refresh,
        .describe_process = process_describe,
        .count_files = process_count_files,
        .stop_wanted = on_stop_wanted,
        /* A later sibling would take connections of the shared ports from those that serve. */
        .answers_as_guest = options->node.sibling_index == 0,
    };
}

static struct uv_env *create_env(const struct sibling *sibling)
{
    struct uv_env *env = uv_env_create();
    if (sibling != NULL) {
        uv_env_share(env, &sibling->sharing);
    }
    return env;
}

/* Sets files aside for the store and the Sentinel port. Returns false after saying why it cannot.
 */
static bool keep_files(struct uv_env *env, const struct options *o, struct node_options *out)
{
    out->store_files = uv_env_keep_files(env, STORE_FILES_MIN, STORE_FILES_MAX);
    if (out->store_files == 0) {
        usage_error("too few files may be open; raise `ulimit -n` to %u or more",
                    UV_FILE_RESERVE + 2 * STORE_FILES_MIN);
        return false;
    }
    unsigned addresses = o->listen[LISTEN_SENTINEL].count + o->listen[LISTEN_SENTINEL_TLS].count;
    if (addresses == 0) {
        return true;
    }
    unsigned least = addresses * (1 + SENTINEL_SPARE_FILES);
    unsigned most = addresses * (o->node.sentinel_max_clients + SENTINEL_SPARE_FILES);
    out->sentinel_files = uv_env_keep_files(env, least, most) / addresses;
    if (out->sentinel_files == 0) {
        usage_error("--listen-sentinel: too few files may be open; raise `ulimit -n`");
    }
    return out->sentinel_files > 0;
}

/* A failure needs no handling here, because the next start refuses a directory that is half done.
 */
static void rebuild(const char *data_dir)
{
    struct uv_env *env = uv_env_create();
    struct error error;
    if (node_rebuild(uv_env_port(env), data_dir, &error) != STATUS_OK) {
        usage_error("%s", error.text);
    }
    uv_env_destroy(env);
}

static int run_node(struct configuration *c, struct sibling *sibling, bool *out_starts_over)
{
    const struct options *options = &c->options;
    const char *join[LIMIT_LISTEN_ADDRESSES + 1];
    struct node_options node_options = node_options_of(c, join);
    struct program program = {.configuration = c,
                              .env = create_env(sibling),
                              .sibling = sibling,
                              .tick.cb = tick};
    uv_env_set_log_level(program.env, c->log_level);
    if (!keep_files(program.env, options, &node_options)) {
        uv_env_destroy(program.env);
        return EXIT_FAILURE;
    }
    c->settings.io_threads = uv_env_start_io_threads(program.env,
                                                     options->io_threads - 1,
                                                     options->are_io_threads_always_active);
    node_options.owner = &program;
    node_options.siblings = sibling != NULL ? &sibling->front : NULL;
    if (sibling != NULL) {
        node_options.sibling_figures = sibling->figures;
    }
    struct http_port http = {.env = program.env, .options = options, .sibling = sibling};
    node_options.open_ports = http_port_open;
    node_options.open_ports_ctx = &http;
    struct dumper dumper;
    dumper_init(&dumper, program.env);
    node_options.dumper = options->forbids_dumps ? NULL : &dumper.port;
    program.node = node_create(uv_env_port(program.env), &node_options);
    struct error error;
    struct audit_file audit = {.env = uv_env_port(program.env), .node = program.node};
    enum status s = audit_file_open(&audit, options, &error);
    if (s == STATUS_OK) {
        s = options->only_checks ? configuration_check(c, program.node, &error)
                                 : node_start(program.node, &error);
    }
    if (s != STATUS_OK) {
        sources_locate(c->sources, &error);
    } else if (!options->only_checks) {
        uv_env_on_signal(program.env, on_signal, &program);
        uv_env_catch_sighup(program.env);
        uv_env_on_starved(program.env, on_starved, program.node);
        tick(&program.tick);
        program.trim.cb = trim;
        trim(&program.trim);
        program.report.cb = report;
        report(&program.report);
        if (sibling != NULL) {
            sibling_watch(sibling, program.node);
        }
        uv_env_run(program.env);
    }
    int exit_status = usage_exit_status(s, &error);
    *out_starts_over = node_starts_over(program.node) && !program.is_terminated;
    bool rebuilds = *out_starts_over && node_wants_rebuild(program.node);
    audit_file_close(&audit);
    uv_env_destroy(program.env);
    dumper_deinit(&dumper);
    http_port_deinit(&http);
    node_destroy(program.node);
    if (rebuilds) {
        rebuild(options->node.data_dir);
    }
    return exit_status;
}

static int run(struct configuration *c, struct sibling *sibling)
{
    for (;;) {
        bool starts_over = false;
        int exit_status = run_node(c, sibling, &starts_over);
        if (!starts_over) {
            return exit_status;
        }
        process_heed_signals();
    }
}

static void never_accepted(struct env_listener *listener, struct env_conn *conn, const char *peer)
{
    (void)listener;
    (void)conn;
    (void)peer;
    unreachable("the loop that tries the ports never runs");
}

/* A node opens most ports only once it has joined, and a failure then would strand it. */
static enum status try_listening(const struct options *options,
                                 const struct sibling *sibling,
                                 struct error *error)
{
    struct uv_env *env = create_env(sibling);
    struct env_listener listener = {.accepted = never_accepted};
    enum status s = STATUS_OK;
    for (enum listen_kind k = 0; k < LISTEN_PEERS; k++) {
        const struct address_list *list = &options->listen[k];
        for (uint32_t i = 0; options_binds(options, k) && i < list->count && s == STATUS_OK; i++) {
            s = env_listen(uv_env_port(env), list->text[i], &listener, error);
        }
    }
    struct env_listener local = {.accepted = never_accepted, .is_unix = true};
    if (s == STATUS_OK && options->unix_socket.path != NULL) {
        local.file_mode = options->unix_socket.file_mode;
        s = env_listen(uv_env_port(env), options->unix_socket.path, &local, error);
    }
    uv_env_destroy(env);
    return s;
}

static int serve_node(struct configuration *c, struct sibling *sibling)
{
    const struct options *o = &c->options;
    struct error error;
    memory_set_heap(o->node.memory_limit);
    enum status s = sibling != NULL ? sibling_prepare(sibling, &error) : STATUS_OK;
    if (s == STATUS_NOT_FOUND) {
        return EXIT_SUCCESS;
    }
    if (s == STATUS_OK && (o->join.count > 0 || o->node.is_auto_join) && !o->only_checks &&
        configuration_is_new(c)) {
        s = try_listening(o, sibling, &error);
    }
    return s == STATUS_OK ? run(c, sibling) : usage_exit_status(s, &error);
}

static int serve(struct command_line *line)
{
    uv_block_sighup();
    if (getpid() == 1) {
        (void)signal(SIGCHLD, SIG_IGN); /* The orphans of a container would stay zombies. */
    }
    struct configuration c;
    int exit_status = configuration_load(&c, line->count, line->args);
    if (exit_status == EXIT_SUCCESS) {
        exit_status = configuration_fetch_key(&c);
    }
    if (exit_status == EXIT_SUCCESS) {
        bool is_supervised = c.siblings > 1 && !c.options.only_checks;
        exit_status = is_supervised ? supervisor_run(&c, serve_node) : serve_node(&c, NULL);
    }
    configuration_deinit(&c);
    return exit_status;
}

static const struct {
    const char *name;
    int (*run)(struct command_line *line);
} verbs[] = {
    {"server", serve},        {"init", init_run},
    {"rebuild", rebuild_run}, {"rescue", rescue_run},
    {"cert", cert_run},       {"doctor", doctor_run},
    {"export", export_run},   {"import", import_run},
    {"local", local_run},     {"lock", lock_run},
    {"restore", restore_run}, {"ring", ring_run},
    {"split", order_run},     {"recover", recover_run},
    {"prefer", order_run},    {"verify", order_run},
    {"copies", order_run},    {"backup", backup_run},
    {"drain", order_run},     {"remove", order_run},
    {"rekey", rekey_run},     {"switchover", switchover_run},
};

static bool is_one_of(const char *word, const char *a, const char *b, const char *c)
{
    return strcmp(word, a) == 0 || strcmp(word, b) == 0 || strcmp(word, c) == 0;
}

static int run_verb(const char *verb, int arg_count, char **args)
{
    if (manual_is_wanted(verb, arg_count, args)) {
        return print_help(verb);
    }
    if (is_one_of(verb, "version", "--version", "-v")) {
        (void)printf("dougong %s\n", DOUGONG_VERSION);
        return EXIT_SUCCESS;
    }
    if (is_one_of(verb, "help", "--help", "-h")) {
        return print_help(arg_count > 0 && args[0][0] != '-' ? args[0] : NULL);
    }
    struct command_line line = {.verb = verb, .count = arg_count, .args = args};
    if (manual_check_verb(verb, &line.error) != STATUS_OK ||
        core_dumps_check(&line.error) != STATUS_OK) {
        return usage_refuse(&line.error);
    }
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        if (strcmp(verb, verbs[i].name) == 0) {
            return verbs[i].run(&line);
        }
    }
    return query_run(&line);
}

/* A file that got the number of a closed stream would also get the messages for that stream. */
static void occupy_closed_streams(void)
{
    for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
        if (fcntl(fd, F_GETFD) < 0) {
            (void)open("/dev/null", O_PATH | O_CLOEXEC);
        }
    }
}

int main(int argc, char **argv)
{
    occupy_closed_streams();
    core_dumps_restrict();
    process_heed_signals();
    bundle_isolate(argc > 0 ? argv[0] : "");
    const char *verb = argc > 1 ? argv[1] : "";
    int skipped = MIN(argc, 2);
    int exit_status = run_verb(verb, argc - skipped, argv + skipped);
    /* The status of these three tells of nodes or of a command, whoever reads their output. */
    if (exit_status != EXIT_SUCCESS || is_one_of(verb, "server", "local", "lock")) {
        return exit_status;
    }
    if (fflush(stdout) != 0 || ferror(stdout) != 0 || close(STDOUT_FILENO) != 0) {
        usage_error("the work is done, but standard output has not taken all that was printed");
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
