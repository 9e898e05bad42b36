#include <stdio.h>

#include "base/config/options.h"
#include "base/config/options_siblings.h"
#include "harness.h"
#include "typed.h"

#define ARGS_MAX 32
#define FILES " --tls-cert-file c --tls-key-file k --tls-ca-cert-file a"

static struct options options;

/* Returns the complaint, or NULL. */
static const char *complaint_about(const char *words)
{
    static char text[256];
    char *args[ARGS_MAX];
    int count = 0;
    char *rest = NULL;
    (void)snprintf(text, sizeof text, "--data d %s", words);
    for (char *word = strtok_r(text, " ", &rest); word != NULL; word = strtok_r(NULL, " ", &rest)) {
        args[count++] = word;
    }
    return parse_server(type(count, args), &options) == STATUS_OK ? NULL : typed.error.text;
}

TEST(the_guard_names_exactly_what_is_missing)
{
    CHECK_TEXT(complaint_about("--listen a:1"),
               "--listen a:1: beyond loopback this node needs a password (--requirepass-file), TLS "
               "instead of the plain port (--tls-port and --port 0), TLS between nodes "
               "(--tls-cluster yes), or else --insecure");
    CHECK_TEXT(complaint_about("--listen a:1 --port 0 --tls-port 1 --tls-cluster yes" FILES),
               "--listen a:1: beyond loopback this node needs a password (--requirepass-file), or "
               "else --insecure");
    CHECK_TEXT(complaint_about(
                   "--listen [::1]:1,a:1 --tls-port 2 --tls-cluster yes --requirepass p" FILES),
               "--listen a:1: beyond loopback this node needs no plain port (--port 0), or else "
               "--insecure");
    CHECK_TEXT(complaint_about("--peer a:1 --tls-cluster optional --requirepass p" FILES),
               "--peer a:1: beyond loopback this node needs TLS between nodes (--tls-cluster yes), "
               "or else --insecure");
    CHECK_TEXT(complaint_about("--peer a:1 --tls-cluster yes --requirepass-file p" FILES), NULL);
    CHECK_TEXT(complaint_about("--listen 0.0.0.0:1 --port 0 --tls-port 1 --requirepass p" FILES),
               NULL);
    CHECK_TEXT(options.peer_listen, "");
}

TEST(ports_replace_those_of_the_listen_addresses)
{
    CHECK_TEXT(complaint_about("--listen 127.0.0.1:1,[::1]:1,[::1]:2 --port 5 --tls-port 6" FILES),
               NULL);
    CHECK_EQ(options.listen[LISTEN_PLAIN].count, 2u);
    CHECK_TEXT(options.listen[LISTEN_PLAIN].text[1], "[::1]:5");
    CHECK_EQ(options.listen[LISTEN_TLS].count, 2u);
    CHECK_TEXT(options.listen[LISTEN_TLS].text[1], "[::1]:6");
    CHECK_TEXT(options.peer_listen, "127.0.0.1:10005");
}

TEST(without_a_plain_port_cluster_clients_get_tls)
{
    CHECK_TEXT(complaint_about("--port 0 --tls-port 1 --listen-cluster-clients [::1]:2 "
                               "--announce-cluster-port 3" FILES),
               NULL);
    CHECK_EQ(options.listen[LISTEN_CLUSTER].count, 0u);
    CHECK_TEXT(options.listen[LISTEN_CLUSTER_TLS].text[0], "[::1]:2");
    CHECK_EQ(options.node.announce_ports[ENDPOINT_CLUSTER_TLS], 3u);
}

TEST(an_exposed_sentinel_port_needs_tls_but_no_password_of_its_own)
{
    CHECK_TEXT(complaint_about("--port 0 --tls-port 1 --tls-cluster yes --requirepass p "
                               "--listen-sentinel a:2 --announce-sentinel-port 3" FILES),
               NULL);
    CHECK_EQ(options.listen[LISTEN_SENTINEL].count, 0u);
    CHECK_TEXT(options.listen[LISTEN_SENTINEL_TLS].text[0], "a:2");
    CHECK_EQ(options.node.announce_ports[ENDPOINT_SENTINEL_TLS], 3u);
}

TEST(wrong_options_of_tls_and_passwords_are_explained)
{
    static const char *const cases[][2] = {
        {"--port 0", "give --tls-port"},
        {"--listen-sentinel a:1 --sentinel-requirepass p",
         "--listen-sentinel a:1: beyond loopback"},
        {"--listen-sentinel [::1]:1 --listen [::1]:1", "another use"},
        {"--listen-sentinel-tls [::1]:1", "needs --tls-port"},
        {"--sentinel-requirepass p", "protects nothing"},
        {"--sentinel-requirepass p --sentinel-requirepass-file f", "not both"},
        {"--listen-peers 0.0.0.0:1", "other nodes cannot call 0.0.0.0:1"},
        {"--listen-peers 0.0.0.0:1 --peer [::1]:1", "--listen-peers 0.0.0.0:1: beyond loopback"},
        {"--listen-peers localhost:7379", "has another use"},
        {"--listen-cluster-clients localhost:17379", "has another use"},
        {"--listen-cluster-clients [::1]:1 --http [::1]:1", "for clients or peers"},
        {"--listen-cluster-clients a:1 --requirepass p --tls-cluster yes" FILES, "plain port"},
        {"--listen-cluster-clients-tls [::1]:1", "needs --tls-port"},
        {"--listen-cluster-clients-tls a:1 --tls-port 2" FILES, "needs a password"},
        {"--listen-zookeeper localhost:7379", "has another use"},
        {"--listen-zookeeper a:1 --requirepass p --tls-cluster yes" FILES, "plain port"},
        {"--listen-zookeeper-tls [::1]:1", "needs --tls-port"},
        {"--listen-zookeeper-tls a:1 --tls-port 2" FILES, "needs a password"},
        {"--listen-zookeeper a:1 --port 0 --tls-port 2 --requirepass p --tls-cluster yes "
         "--zookeeper-user u --tls-auth-clients no" FILES,
         "certificates of clients"},
        {"--zookeeper-max-session-timeout 3999", "4000 is above"},
        {"--zookeeper-max-session-timeout 86400001", "86400000"},
        {"--announce-host a:1", "without a port"},
        {"--announce-host ::", "clients can call"},
        {"--announce-host $(POD)", "clients can call"},
        {"--announce-port 65536", "65535"},
        {"--tls-port 7379" FILES, "that is the plain port"},
        {"--tls-port 17379" FILES, "that is the port for peers"},
        {"--tls-port 1", "needs --tls-cert-file and --tls-key-file"},
        {"--tls-port 1 --tls-cert-file c --tls-key-file k", "or --tls-auth-clients no"},
        {"--tls-cluster yes --tls-cert-file c --tls-key-file k", "other nodes cannot be checked"},
        {"--tls-cluster yes --tls-client-key-file k" FILES, "need each other"},
        {"--tls-key-file k", "no effect without"},
        {"--tls-cluster true", "no, yes, optional"},
        {"--tls-protocols TLSv1.2,TLSv1.1", "older versions"},
        {"--requirepass p --requirepass-file f", "not both"},
        {"--requirepass my secret", "quote a password"},
        {"--requirepass=my secret", "quote a password"},
        {"--requirepas=secret", "--requirepas=...: unknown option; did you mean --requirepass?"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CHECK(complaint_about(cases[i][0]) != NULL);
        CHECK(strstr(typed.error.text, cases[i][1]) != NULL);
        CHECK(strstr(typed.error.text, "secret") == NULL);
    }
}

static const char *complaint_about_siblings(const char *words)
{
    static struct error error;
    CHECK_TEXT(complaint_about(words), NULL);
    return options_check_siblings(&options, 3, &error) == STATUS_OK ? "" : error.text;
}

TEST(siblings_need_ports_of_their_own)
{
    static const char *const cases[][2] = {
        {"--peer 127.0.0.1:65504", "sibling 3 of --nodes would get port 65536"},
        {"--announce-cluster-port 65530", "over 65535"},
        {"--listen-cluster-clients 127.0.0.1:7363", "port 7379, which has another use"},
        {"--listen-cluster-clients 127.0.0.1:17411", "--peer: sibling 3"},
        {"--http 127.0.0.1:17395", "has another use"},
        {"--cluster 127.0.0.1:17379,127.0.0.1:17395", "another server"},
        {"--listen 0.0.0.0:1 --insecure", "give --peer"},
        {"--store mem", "--store mem"},
    };
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        CHECK(strstr(complaint_about_siblings(cases[i][0]), cases[i][1]) != NULL);
    }
    CHECK_TEXT(complaint_about_siblings("--peer 127.0.0.1:65503"), "");
    CHECK_TEXT(complaint_about_siblings("--cluster 127.0.0.1:17379,127.0.0.2:17395"), "");
}

TEST(a_sibling_joins_the_first_and_has_its_host)
{
    CHECK_TEXT(complaint_about("--nodes 3 --peer a:100 --cluster a:100,a:101 --groups 4 --insecure "
                               "--listen-peers [::]:200 --announce-cluster-port 300 "
                               "--announce-port 400 --requirepass p --reset-default-user"),
               NULL);
    options_become_sibling(&options, 2, 3);
    CHECK_TEXT(options.peer_listen, "a:132");
    CHECK_TEXT(options.listen[LISTEN_PEERS].text[0], "[::]:232");
    CHECK_EQ(options.node.announce_ports[ENDPOINT_CLUSTER], 332u);
    CHECK_EQ(options.node.announce_ports[ENDPOINT_PLAIN], 400u);
    CHECK_TEXT(options.join.text[0], "a:100");
    CHECK_TEXT(options.host_name, "a");
    CHECK(options.node.cluster == NULL && options.node.groups == 0);
    CHECK(!options.node.resets_default_user);

    CHECK_TEXT(complaint_about("--nodes 2 --join 127.0.0.1:7380"), NULL);
    options_become_sibling(&options, 1, 2);
    CHECK_TEXT(options.host_name, "127.0.0.1:17379");
}

TEST(siblings_divide_the_budgets)
{
    for (uint32_t index = 0; index < 4; index++) {
        uint64_t parts = index < 2 ? 2 : 4;
        CHECK_TEXT(
            complaint_about("--nodes 2 --cache-memory 8mb --buffer-memory 4kb --io-threads 2"),
            NULL);
        options_become_sibling(&options, index, 4);
        CHECK_EQ(options.node.cache_memory * parts, 8 * MIB);
        CHECK_EQ(options.node.snapshot_rate * parts, 64 * MIB);
        CHECK_EQ(options.node.buffer_memory, OPTIONS_BUFFER_MEMORY_MIN);
        CHECK_EQ(options.node.disk_reserve, 0u);
        CHECK_EQ(options.io_threads, 1u);
    }
}
