#include <stdio.h>

#include "config/options.h"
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
    CHECK_EQ(options.listen.count, 2u);
    CHECK_TEXT(options.listen.text[1], "[::1]:5");
    CHECK_EQ(options.listen_tls.count, 2u);
    CHECK_TEXT(options.listen_tls.text[1], "[::1]:6");
    CHECK_TEXT(options.peer_listen, "127.0.0.1:10005");
}

TEST(without_a_plain_port_cluster_clients_get_tls)
{
    CHECK_TEXT(complaint_about("--port 0 --tls-port 1 --listen-cluster-clients [::1]:2 "
                               "--announce-cluster-port 3" FILES),
               NULL);
    CHECK_EQ(options.listen_cluster.count, 0u);
    CHECK_TEXT(options.listen_cluster_tls.text[0], "[::1]:2");
    CHECK_EQ(options.node.announce_ports[ENDPOINT_CLUSTER_TLS], 3u);
}

TEST(wrong_options_of_tls_and_passwords_are_explained)
{
    static const char *const cases[][2] = {
        {"--port 0", "give --tls-port"},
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
