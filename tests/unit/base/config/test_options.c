#include <stdio.h>

#include "base/config/manual.h"
#include "base/config/options.h"
#include "harness.h"
#include "typed.h"

#define ARGS_MAX 24

static struct options options;
static struct options_local local_options;
static struct options_query query;
static struct options_order order;
static struct options_ring ring;

/* Cuts text, which must outlive the options, into words. */
static int words_of(char *text, char *args[ARGS_MAX])
{
    int count = 0;
    for (char *at = text; *at != '\0';) {
        CHECK(count < ARGS_MAX);
        args[count++] = at;
        at += strcspn(at, " ");
        if (*at == ' ') {
            *at++ = '\0';
        }
    }
    return count;
}

static enum status parse(char *text)
{
    char *args[ARGS_MAX];
    int count = words_of(text, args);
    return parse_server(type(count, args), &options);
}

static enum status parse_local(char *text)
{
    char *args[ARGS_MAX];
    int count = words_of(text, args);
    return options_parse_local(type(count, args), &local_options);
}

static enum status parse_query(char *text, bool needs_key)
{
    char *args[ARGS_MAX];
    int count = words_of(text, args);
    return options_parse_query(type(count, args), needs_key, &query);
}

static enum status parse_order(char *text, bool is_removal)
{
    char *args[ARGS_MAX];
    int count = words_of(text, args);
    struct command_line *line = type(count, args);
    line->verb = is_removal ? "remove" : "drain";
    return options_parse_order(line, &order);
}

static enum status parse_ring(char *text)
{
    char *args[ARGS_MAX];
    int count = words_of(text, args);
    return options_parse_ring(type(count, args), &ring);
}

TEST(defaults)
{
    char text[] = "--data d";
    CHECK_EQ(parse(text), STATUS_OK);
    CHECK_TEXT(options.node.data_dir, "d");
    CHECK_EQ(options.listen[LISTEN_PLAIN].count, 1u);
    CHECK_TEXT(options.listen[LISTEN_PLAIN].text[0], "127.0.0.1:7379");
    CHECK_EQ(options.node.buffer_memory, 0u);
    CHECK(!options.insecure);
    CHECK(options.node.cluster == NULL);
    CHECK(options.peer == NULL);
    CHECK_TEXT(options.peer_listen, "127.0.0.1:17379");
    CHECK(options.join.count == 0 && options.node.zone == NULL);
    CHECK_TEXT(options.host_name, "127.0.0.1");
    CHECK_EQ(options.node.weight, 1u);
    CHECK_EQ(options.node.down_out_ms, 300000u);
    CHECK_EQ(options.node.spread_after_ms, 5000u);
    CHECK_EQ(options.node.groups, 0u);
    CHECK_EQ(options.node.request_timeout_ms, 5000u);
    CHECK_EQ(options.node.election_timeout_ms, 300u);
    CHECK_EQ(options.node.cache_memory, 0u);
    CHECK_EQ(options.log_size, 256u * 1024u * 1024u);
    CHECK_EQ(options.node.log_segment_bytes, 32u * 1024u * 1024u);
    CHECK_EQ(options.node.log_segments, 8u);
    CHECK_EQ(options.node.snapshot_rate, 64u * 1024u * 1024u);
    CHECK_EQ(options.node.disk_reserve, 0u);
    CHECK_TEXT(options.store, "rocks");
}

/* A short log gets smaller segments, and a long one gets more of them. */
TEST(log_size)
{
    static const struct {
        const char *size;
        uint64_t segment_bytes;
        uint32_t segments;
    } rows[] = {
        {"2mb", 1048576, 2},
        {"3mb", 1048576, 3},
        {"8mb", 1048576, 8},
        {"64mb", 8388608, 8},
        {"256mb", 33554432, 8},
        {"1gb", 33554432, 32},
        {"1024gb", 33554432, 32768},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "--data d --log-size %s", rows[i].size);
        CHECK_EQ(parse(text), STATUS_OK);
        CHECK_EQ(options.node.log_segment_bytes, rows[i].segment_bytes);
        CHECK_EQ(options.node.log_segments, rows[i].segments);
    }
    static const char *const refused[] = {"1mb", "2097151", "1025gb", "0", "lots"};
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        char text[64];
        (void)snprintf(text, sizeof text, "--data d --log-size %s", refused[i]);
        CHECK_EQ(parse(text), STATUS_INVALID);
    }
}

TEST(disk_options)
{
    char text[] =
        "--data d --cache-memory 1gb --snapshot-rate 1mb --disk-reserve 100mb --store mem";
    CHECK_EQ(parse(text), STATUS_OK);
    CHECK_EQ(options.node.cache_memory, 1024u * 1024u * 1024u);
    CHECK_EQ(options.node.snapshot_rate, 1024u * 1024u);
    CHECK_EQ(options.node.disk_reserve, 100u * 1024u * 1024u);
    CHECK_TEXT(options.store, "mem");
    char unknown[] = "--data d --store tape";
    CHECK_EQ(parse(unknown), STATUS_INVALID);
    CHECK(strstr(typed.error.text, "rocks and mem") != NULL);
}

TEST(rebuild)
{
    struct options_rebuild rebuild;
    char *args[ARGS_MAX];
    char text[] = "--data d";
    CHECK_EQ(options_parse_rebuild(type(words_of(text, args), args), &rebuild), STATUS_OK);
    CHECK_TEXT(rebuild.data, "d");
    CHECK_EQ(options_parse_rebuild(type(0, args), &rebuild), STATUS_INVALID);
    CHECK_TEXT(typed.error.text, "--data DIR is required");
    char more[] = "--data d --listen x";
    CHECK_EQ(options_parse_rebuild(type(words_of(more, args), args), &rebuild), STATUS_INVALID);
}

TEST(all_options)
{
    char text[] = "--insecure --listen 0.0.0.0:1 --data /x/y --buffer-memory 64mb --groups 1024 "
                  "--cluster 10.0.0.1:2,[fd00::2]:2,c:2 --peer [fd00::2]:2 --request-timeout 100 "
                  "--election-timeout 60000";
    CHECK_EQ(parse(text), STATUS_OK);
    CHECK_TEXT(options.node.data_dir, "/x/y");
    CHECK_EQ(options.listen[LISTEN_PLAIN].count, 1u);
    CHECK_TEXT(options.listen[LISTEN_PLAIN].text[0], "0.0.0.0:1");
    CHECK_EQ(options.node.buffer_memory, 64u * 1024u * 1024u);
    CHECK(options.insecure);
    CHECK_TEXT(options.node.cluster, "10.0.0.1:2,[fd00::2]:2,c:2");
    CHECK_TEXT(options.peer, "[fd00::2]:2");
    CHECK_TEXT(options.peer_listen, "[fd00::2]:2");
    CHECK_EQ(options.node.groups, 1024u);
    CHECK_EQ(options.node.request_timeout_ms, 100u);
    CHECK_EQ(options.node.election_timeout_ms, 60000u);
}

/*
 * --listen may be repeated or comma-separated. Duplicates are dropped, and the first address
 * determines the peer address.
 */
TEST(listen_is_a_list)
{
    char text[] = "--data d --listen 127.0.0.1:1,[::1]:1 --listen 127.0.0.2:2,localhost:1 --listen "
                  "[::1]:1 --cluster 127.0.0.1:10001";
    CHECK_EQ(parse(text), STATUS_OK);
    CHECK_EQ(options.listen[LISTEN_PLAIN].count, 3u);
    CHECK_TEXT(options.listen[LISTEN_PLAIN].text[0], "127.0.0.1:1");
    CHECK_TEXT(options.listen[LISTEN_PLAIN].text[1], "[::1]:1");
    CHECK_TEXT(options.listen[LISTEN_PLAIN].text[2], "127.0.0.2:2");
    CHECK_TEXT(options.peer_listen, "127.0.0.1:10001");
    CHECK(options.repeated == NULL);
}

/* The most addresses there may be, and one more. */
TEST(listen_addresses_are_counted)
{
    for (unsigned count = LIMIT_LISTEN_ADDRESSES; count <= LIMIT_LISTEN_ADDRESSES + 1; count++) {
        struct buf text;
        buf_init(&text, 1024);
        buf_append_text(&text, "--data d --listen 127.0.0.1:1");
        for (unsigned i = 1; i < count; i++) {
            buf_printf(&text, ",127.0.0.1:%u", i + 1);
        }
        buf_append(&text, "", 1);
        enum status s = parse((char *)text.data);
        CHECK_EQ(s, count <= LIMIT_LISTEN_ADDRESSES ? STATUS_OK : STATUS_INVALID);
        buf_deinit(&text);
    }
    CHECK_TEXT(typed.error.text, "--listen 127.0.0.1:17: more than 16 addresses");
}

/* The last value wins, and the option is reported as repeated if the values differ. */
TEST(repeated_options)
{
    char differing[] = "--data a --groups 3 --insecure --data a --groups 5 --insecure";
    CHECK_EQ(parse(differing), STATUS_OK);
    CHECK_EQ(options.node.groups, 5u);
    CHECK_TEXT(options.repeated, "--groups");
    char equal[] = "--data a --groups 3 --insecure --data a --groups 3 --insecure";
    CHECK_EQ(parse(equal), STATUS_OK);
    CHECK(options.repeated == NULL);
    char local[] = "--data a --data b";
    CHECK_EQ(parse_local(local), STATUS_OK);
    CHECK_TEXT(local_options.data, "b");
    CHECK_TEXT(typed.repeated, "--data");
    char asked[] = "k --connect a:1 --connect b:1";
    CHECK_EQ(parse_query(asked, true), STATUS_OK);
    CHECK_TEXT(query.access.connect, "b:1");
    CHECK_TEXT(typed.repeated, "--connect");
}

/* Without --peer it is the client address, 10000 ports higher. */
TEST(peer_address_follows_from_listen)
{
    static const struct {
        char text[128];
        const char *peer;
    } cases[] = {
        {"--data d --cluster 127.0.0.1:17379", "127.0.0.1:17379"},
        {"--data d --listen localhost:55535 --cluster a:1,localhost:65535", "localhost:65535"},
        {"--data d --listen [::1]:1 --cluster [::1]:10001,a:1", "[::1]:10001"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[128];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse(text), STATUS_OK);
        CHECK_TEXT(options.peer_listen, cases[i].peer);
        CHECK(options.peer == NULL);
    }
}

/* Tests the maximum number of initial members, and one more. */
TEST(founders_are_counted)
{
    for (unsigned count = OPTIONS_INITIAL_MEMBERS_MAX; count <= OPTIONS_INITIAL_MEMBERS_MAX + 1;
         count++) {
        struct buf text;
        buf_init(&text, 1024);
        buf_append_text(&text, "--data d --cluster 127.0.0.1:17379");
        for (unsigned i = 1; i < count; i++) {
            buf_printf(&text, ",127.0.0.1:%u", i);
        }
        buf_append(&text, "", 1);
        enum status s = parse((char *)text.data);
        CHECK_EQ(s, count <= OPTIONS_INITIAL_MEMBERS_MAX ? STATUS_OK : STATUS_INVALID);
        buf_deinit(&text);
    }
    CHECK(strstr(typed.error.text, "--cluster: more than 16 nodes") != NULL);
}

TEST(sizes)
{
    static const struct {
        const char *text;
        uint64_t bytes; /* 0: refused */
    } cases[] = {
        {"1", 1},
        {"4096", 4096},
        {"3kb", 3072},
        {"3KB", 3072},
        {"2gb", 2147483648u},
        {"8589934591gb", 8589934591u * 1073741824u},
        {"8589934592gb", 0},
        {"9223372036854775807", 9223372036854775807u},
        {"9223372036854775808", 0},
        {"99999999999999999999", 0},
        {"0", 0},
        {"0mb", 0},
        {"-1", 0},
        {"+1", 0},
        {"mb", 0},
        {"1tb", 1099511627776u},
        {"512M", 536870912},
        {"1.5G", 1610612736},
        {"1pb", 0},
        {"1mbx", 0},
        {"0x10", 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct buf text;
        buf_init(&text, 256);
        buf_printf(&text, "--data d --cache-memory %s", cases[i].text);
        buf_append(&text, "", 1);
        enum status s = parse((char *)text.data);
        CHECK_EQ(s, cases[i].bytes > 0 ? STATUS_OK : STATUS_INVALID);
        if (s == STATUS_OK) {
            CHECK_EQ(options.node.cache_memory, cases[i].bytes);
        }
        buf_deinit(&text);
    }
}

/* Each refusal says why, and the options stay as they were. */
TEST(refusals)
{
    static const struct {
        char text[96];
        const char *why;
    } cases[] = {
        {"", "--data DIR is required"},
        {"--listen 127.0.0.1:1", "--data DIR is required"},
        {"--data", "--data needs a value: DIR"},
        {"--data d --listen", "--listen needs a value: HOST:PORT"},
        {"--data d --nosuch", "--nosuch: unknown option"},
        {"d", "d: unknown option"},
        {"--DATA d", "--DATA: unknown option"},
        {"--data d --buffer-memory x", "not a size"},
        {"--data d --buffer-memory 64", "--buffer-memory 64: must be 4096 bytes or more"},
        {"--data d --buffer-memory 4095", "must be 4096 bytes or more"},
        {"--data d --listen 0.0.0.0:7379", "--insecure"},
        {"--data d --listen 10.0.0.1:7379", "--insecure"},
        {"--data d --listen [::]:7379", "--insecure"},
        {"--data d --listen example:7379", "--insecure"},
        {"--data d --listen 1270.0.0.1:7379", "--insecure"},
        {"--data d --listen 127.:7379", "--insecure"},
        {"--data d --listen 127.0.0.1", "write it as HOST:PORT"},
        {"--data d --listen ::1:7379", "write it as HOST:PORT"},
        {"--data d --listen 127.0.0.1:1,", "--listen : write it as HOST:PORT"},
        {"--data d --listen 127.0.0.1:1,[::1]:0", "--listen [::1]:0: write it as HOST:PORT"},
        {"--data d --listen 127.0.0.1:1,10.0.0.1:1", "--listen 10.0.0.1:1: beyond loopback"},
        {"--data d --listen [::]:1 --listen 127.0.0.1:1", "--listen [::]:1: beyond loopback"},
        {"--data d --cluster a:1 --listen a:2,127.0.0.1:1 --peer 127.0.0.1:1 --insecure",
         "that is --listen"},
        {"--data d --", "--: unknown option"},
        {"--data d --groups 0", "--groups 0: must be a number from 1 to 1024"},
        {"--data d --groups 1025", "from 1 to 1024"},
        {"--data d --groups 4294967297", "from 1 to 1024"},
        {"--data d --groups x", "from 1 to 1024"},
        {"--data d --groups", "--groups needs a value: G"},
        {"--data d --request-timeout 99", "from 100 to 3600000"},
        {"--data d --request-timeout 2h", "from 100 to 3600000"},
        {"--data d --election-timeout 49", "from 50 to 60000"},
        {"--data d --election-timeout -400", "from 50 to 60000"},
        {"--data d --join a", "--join a: write it as HOST:PORT"},
        {"--data d --join a:1 --listen 0.0.0.0:1 --insecure", "cannot call 0.0.0.0:10001"},
        {"--data d --join a:1 --listen 127.0.0.1:55536", "would be 65536"},
        {"--data d --peer 10.0.0.1:2", "--insecure"},
        {"--data d --weight 0", "from 1 to 1000"},
        {"--data d --weight 1001", "from 1 to 1000"},
        {"--data d --zone -a", "--zone: a name has"},
        {"--data d --host a\tb", "--host: a name has"},
        {"--data d --down-out 1999ms", "must be from 2s to 720h"},
        {"--data d --down-out 721h", "must be from 2s to 720h"},
        {"--data d --down-out 5y", "say a number with s, m or h"},
        {"--data d --spread-after 1999ms", "--spread-after 1999ms: must be from 2s to 720h"},
        {"--data d --spread-after 721h", "must be from 2s to 720h"},
        {"--data d --cluster 127.0.0.1:17379,127.0.0.1:17379", "twice"},
        {"--data d --cluster a:1,127.0.0.1:17379,a:1", "a:1 stands there twice"},
        {"--data d --cluster ,127.0.0.1:17379", "'' is no address"},
        {"--data d --cluster 127.0.0.1:17379,", "'' is no address"},
        {"--data d --cluster 127.0.0.1:17379,a", "'a' is no address"},
        {"--data d --cluster 127.0.0.1:17379;a:1", "is no address"},
        {"--data d --cluster 127.0.0.1:17379,a:0", "'a:0' is no address"},
        {"--data d --cluster 127.0.0.1:17379,a:65536", "'a:65536' is no address"},
        {"--data d --cluster 127.0.0.1:17379,::1:5", "'::1:5' is no address"},
        {"--data d --cluster 127.0.0.1:17379,0.0.0.0:5", "others cannot call that host"},
        {"--data d --cluster 127.0.0.1:17379,[::]:5", "others cannot call that host"},
        {"--data d --cluster a:1 --peer a", "--peer a: write it as HOST:PORT"},
        {"--data d --cluster a:1 --peer a:1", "--peer a:1: beyond loopback"},
        {"--data d --cluster 10.0.0.1:2 --peer 10.0.0.1:2", "--insecure"},
        {"--data d --cluster 127.0.0.1:7379 --peer 127.0.0.1:7379", "that is --listen"},
        {"--data d --listen 127.0.0.1:55536 --cluster a:1", "would be 65536, over 65535; give"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[96];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse(text), STATUS_INVALID);
        CHECK_EQ(typed.error.code, STATUS_INVALID);
        CHECK(strstr(typed.error.text, cases[i].why) != NULL);
    }
}

TEST(options_of_a_node_that_joins)
{
    char text[] = "--data d --join a:1,b:2 --join c:3 --zone z --host h --weight 1000";
    CHECK_EQ(parse(text), STATUS_OK);
    CHECK_EQ(options.join.count, 3u);
    CHECK_TEXT(options.join.text[2], "c:3");
    CHECK_TEXT(options.node.zone, "z");
    CHECK_TEXT(options.host_name, "h");
    CHECK_EQ(options.node.weight, 1000u);
    static const struct {
        const char *text;
        uint32_t ms;
    } times[] = {{"2000ms", 2000}, {"7", 7000}, {"7s", 7000}, {"2m", 120000}, {"720h", 2592000000}};
    for (size_t i = 0; i < sizeof times / sizeof times[0]; i++) {
        (void)snprintf(text, sizeof text, "--data d --down-out %s", times[i].text);
        CHECK_EQ(parse(text), STATUS_OK);
        CHECK_EQ(options.node.down_out_ms, times[i].ms);
        (void)snprintf(text, sizeof text, "--data d --spread-after %s", times[i].text);
        CHECK_EQ(parse(text), STATUS_OK);
        CHECK_EQ(options.node.spread_after_ms, times[i].ms);
    }
}

TEST(names_have_a_limit)
{
    for (int size = OPTIONS_NAME_BYTES_MAX; size <= (int)OPTIONS_NAME_BYTES_MAX + 1; size++) {
        char text[2 * OPTIONS_NAME_BYTES_MAX];
        (void)snprintf(text, sizeof text, "--data d --host %0*d", size, 1);
        CHECK_EQ(parse(text), size == OPTIONS_NAME_BYTES_MAX ? STATUS_OK : STATUS_INVALID);
    }
}

TEST(a_node_alone_starts_without_a_peer_address)
{
    char texts[][48] = {"--data d --listen 0.0.0.0:1 --insecure",
                        "--data d --listen 127.0.0.1:55536"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        CHECK_EQ(parse(texts[i]), STATUS_OK);
        CHECK_TEXT(options.peer_listen, "");
    }
}

/* The list may lack a node that has moved, so only a founding start insists on it. */
TEST(founder_must_be_in_the_list)
{
    static const struct {
        char text[64];
        const char *why;
    } cases[] = {
        {"--data d", NULL},
        {"--data d --cluster 127.0.0.1:17379,a:1", NULL},
        {"--data d --cluster a:1,127.0.0.1:17379", NULL},
        {"--data d --cluster a:1,127.0.0.1:7379", "own peer address 127.0.0.1:17379 is not in"},
        {"--data d --cluster localhost:17379", "give --peer just as it stands there"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[64];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse(text), STATUS_OK);
        CHECK_EQ(options_check_founder(&options, &typed.error) == STATUS_OK, cases[i].why == NULL);
        CHECK(cases[i].why == NULL || strstr(typed.error.text, cases[i].why) != NULL);
    }
}

TEST(loopback_needs_no_insecure)
{
    char texts[][48] = {"--data d --listen 127.0.0.1:1",
                        "--data d --listen 127.1.2.3:1",
                        "--data d --listen [::1]:1",
                        "--data d --listen localhost:1"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        CHECK_EQ(parse(texts[i]), STATUS_OK);
    }
}

TEST(addresses)
{
    static const struct {
        const char *text;
        const char *host; /* NULL: refused */
        uint16_t port;
    } cases[] = {
        {"a:1", "a", 1},         {"127.0.0.1:65535", "127.0.0.1", 65535},
        {"[::1]:80", "::1", 80}, {"a:65536", NULL, 0},
        {"a:0", NULL, 0},        {"a:+1", NULL, 0},
        {"a:01", NULL, 0},       {"a:", NULL, 0},
        {":1", NULL, 0},         {"a", NULL, 0},
        {"", NULL, 0},           {"[]:1", NULL, 0},
        {"[:1", NULL, 0},        {"]:1", NULL, 0},
        {"[a:1", NULL, 0},       {"a]:1", NULL, 0},
        {"[[a]:1", NULL, 0},     {"::1:80", NULL, 0},
        {"a b:1", NULL, 0},      {"a,b:1", NULL, 0},
        {"a\n:1", NULL, 0},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct bytes host = {0};
        uint16_t port = 0;
        bool fits = address_split(bytes_of_text(cases[i].text), &host, &port);
        CHECK_EQ(fits, cases[i].host != NULL);
        if (fits) {
            CHECK_BYTES(host, bytes_of_text(cases[i].host));
            CHECK_EQ(port, cases[i].port);
        }
    }
    char longest[ADDRESS_BYTES + 1];
    memset(longest, 'a', sizeof longest);
    memcpy(longest + ADDRESS_BYTES - 2, ":1", 2);
    struct bytes host = {0};
    uint16_t port = 0;
    CHECK(!address_split(bytes_of(longest, ADDRESS_BYTES), &host, &port));
    CHECK(address_split(bytes_of(longest + 1, ADDRESS_BYTES - 1), &host, &port));
    CHECK_EQ(host.size, ADDRESS_BYTES - 3);
}

TEST(options_of_local)
{
    char least[] = "--data d";
    CHECK_EQ(parse_local(least), STATUS_OK);
    CHECK_TEXT(local_options.data, "d");
    CHECK_EQ(local_options.nodes, 3u);
    CHECK_EQ(local_options.port, 7379u);
    CHECK_EQ(local_options.groups, 0u);
    char all[] = "--nodes 16 --port 55520 --groups 4 --data d";
    CHECK_EQ(parse_local(all), STATUS_OK);
    CHECK_EQ(local_options.nodes, 16u);
    CHECK_EQ(local_options.port, 55520u);
    CHECK_EQ(local_options.groups, 4u);
}

TEST(local_refusals)
{
    static const struct {
        char text[64];
        const char *why;
    } cases[] = {
        {"", "--data DIR is required"},
        {"--nodes 3", "--data DIR is required"},
        {"--data d --nodes 0", "--nodes 0: must be a number from 1 to 16"},
        {"--data d --nodes 17", "from 1 to 16"},
        {"--data d --port 0", "from 1 to 55535"},
        {"--data d --port 55536", "from 1 to 55535"},
        {"--data d --port 55534", "peer port of node 3 would be 65536, over 65535"},
        {"--data d --listen x:1", "--listen: unknown option"},
        {"--data d 3", "3: unknown option"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[64];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse_local(text), STATUS_INVALID);
        CHECK(strstr(typed.error.text, cases[i].why) != NULL);
    }
}

TEST(options_of_query)
{
    char none[] = "";
    CHECK_EQ(parse_query(none, false), STATUS_OK);
    CHECK_TEXT(query.access.connect, "127.0.0.1:7379");
    CHECK(!query.is_json && !query.is_watching);
    CHECK(query.key == NULL);
    char all[] = "--json --connect h:1 --watch";
    CHECK_EQ(parse_query(all, false), STATUS_OK);
    CHECK_TEXT(query.access.connect, "h:1");
    CHECK(query.is_json && query.is_watching);
    char key[] = "user:1 --json";
    CHECK_EQ(parse_query(key, true), STATUS_OK);
    CHECK_TEXT(query.key, "user:1");
    CHECK(query.is_json);
    char dashes[] = "--json -- --json";
    CHECK_EQ(parse_query(dashes, true), STATUS_OK);
    CHECK_TEXT(query.key, "--json");
    char dash[] = "-";
    CHECK_EQ(parse_query(dash, true), STATUS_OK);
    CHECK_TEXT(query.key, "-");
    char *empty[] = {none};
    CHECK_EQ(options_parse_query(type(1, empty), true, &query), STATUS_OK);
    CHECK_TEXT(query.key, "");
}

TEST(query_refusals)
{
    static const struct {
        char text[64];
        bool needs_key;
        const char *why;
    } cases[] = {
        {"", true, "a KEY is required"},
        {"--", true, "a KEY is required"},
        {"a b", true, "b: one key only"},
        {"a -- b", true, "b: one key only"},
        {"--nosuch", true, "--nosuch: unknown option"},
        {"a", false, "a: unknown option"},
        {"--", false, "--: unknown option"},
        {"--connect", false, "--connect needs a value: HOST:PORT"},
        {"--connect h", false, "--connect h: write it as HOST:PORT"},
        {"--connect :1", false, "--connect :1: write it as HOST:PORT"},
        {"k --connect 7379", true, "--connect 7379: write it as HOST:PORT"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[64];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse_query(text, cases[i].needs_key), STATUS_INVALID);
        CHECK(strstr(typed.error.text, cases[i].why) != NULL);
    }
}

TEST(options_of_drain_and_remove)
{
    char least[] = "3";
    CHECK_EQ(parse_order(least, false), STATUS_OK);
    CHECK_TEXT(order.word, "3");
    CHECK_TEXT(order.access.connect, "127.0.0.1:7379");
    CHECK(!order.is_forced && !order.is_undone && !order.is_detached);
    char undo[] = "--undo a:1";
    CHECK_EQ(parse_order(undo, false), STATUS_OK);
    CHECK_TEXT(order.word, "a:1");
    CHECK(order.is_undone && !order.is_forced);
    for (int is_removal = 0; is_removal <= 1; is_removal++) {
        char all[] = "--force 3 --no-wait --connect h:1";
        CHECK_EQ(parse_order(all, is_removal), STATUS_OK);
        CHECK_TEXT(order.access.connect, "h:1");
        CHECK(order.is_forced && order.is_detached && !order.is_undone);
    }
}

TEST(drain_and_remove_refusals)
{
    static const struct {
        char text[64];
        bool is_removal;
        const char *why;
    } cases[] = {
        {"", false, "a NODE is required"},
        {"--force", true, "a NODE is required"},
        {" --force", true, "a NODE is required"},
        {"1 2", true, "2: one node at a time"},
        {"1 --undo --force", false, "--undo needs no --force"},
        {"1 --undo", true, "--undo: unknown option"},
        {"1 --connect h", false, "--connect h: write it as HOST:PORT"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[64];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse_order(text, cases[i].is_removal), STATUS_INVALID);
        CHECK(strstr(typed.error.text, cases[i].why) != NULL);
    }
}

TEST(options_of_ring)
{
    char none[] = "";
    CHECK_EQ(parse_ring(none), STATUS_OK);
    CHECK_TEXT(ring.access.connect, "127.0.0.1:7379");
    CHECK(ring.svg == NULL && ring.add == NULL && ring.remove == NULL && !ring.is_json);
    char removal[] = "--remove 3 --svg f --json --connect h:1";
    CHECK_EQ(parse_ring(removal), STATUS_OK);
    CHECK_TEXT(ring.remove, "3");
    CHECK_TEXT(ring.svg, "f");
    CHECK_TEXT(ring.access.connect, "h:1");
    CHECK(ring.is_json);
    char plain[] = "--add [::1]:2";
    CHECK_EQ(parse_ring(plain), STATUS_OK);
    CHECK_TEXT(ring.add, "[::1]:2");
    CHECK_TEXT(ring.host_name, "::1");
    CHECK(ring.zone == NULL && ring.weight == 1);
    char described[] = "--add a:1 --zone z --host h --weight 1000";
    CHECK_EQ(parse_ring(described), STATUS_OK);
    CHECK_TEXT(ring.zone, "z");
    CHECK_TEXT(ring.host_name, "h");
    CHECK_EQ(ring.weight, 1000u);
}

TEST(ring_refusals)
{
    static const struct {
        char text[64];
        const char *why;
    } cases[] = {
        {"3", "3: unknown option"},
        {"--watch", "--watch: unknown option"},
        {"--svg", "--svg needs a value: FILE"},
        {"--svg  --json", "--svg needs a value: FILE"},
        {"--remove  --json", "--remove needs a value: NODE"},
        {"--connect h", "--connect h: write it as HOST:PORT"},
        {"--add a", "--add a: write it as HOST:PORT"},
        {"--add a\tb:1", "write it as HOST:PORT"},
        {"--add a:1 --remove 2", "not both"},
        {"--add a:1 --weight 0", "from 1 to 1000"},
        {"--add a:1 --zone -z", "--zone: a name has"},
        {"--add a:1 --host -h", "--host: a name has"},
        {"--zone z", "need --add"},
        {"--host h", "need --add"},
        {"--remove 1 --weight 2", "need --add"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        char text[64];
        memcpy(text, cases[i].text, sizeof text);
        CHECK_EQ(parse_ring(text), STATUS_INVALID);
        CHECK(strstr(typed.error.text, cases[i].why) != NULL);
    }
}

TEST(help_of_the_verbs_names_every_option)
{
    static const char *const texts[] = {"--data DIR",
                                        "--listen HOST:PORT",
                                        "Default 127.0.0.1:7379.",
                                        "--cluster P1,P2,P3",
                                        "--peer HOST:PORT",
                                        "--groups G",
                                        "Default: 1, or 16 with more than five founders.",
                                        "--request-timeout MS",
                                        "default 5000.",
                                        "--election-timeout MS",
                                        "default 300.",
                                        "--buffer-memory SIZE",
                                        "--insecure\n",
                                        "--nodes N",
                                        "From 1 to 16; default 3.",
                                        "--port PORT",
                                        "From 1 to 55535; default 7379.",
                                        "--connect HOST:PORT",
                                        "--json\n",
                                        "\\u00XX",
                                        "must not run"};
    struct buf help;
    buf_init(&help, 64 * 1024);
    manual_help_verb("server", &help);
    manual_help_verb("local", &help);
    manual_help_verb("status", &help);
    manual_help_verb("rebuild", &help);
    buf_append(&help, "", 1);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        CHECK(strstr((const char *)help.data, texts[i]) != NULL);
    }
    buf_deinit(&help);
}
