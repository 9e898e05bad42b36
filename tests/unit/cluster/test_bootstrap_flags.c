#include "cluster/identity/bootstrap.h"
#include "harness.h"

static struct error error;

static enum status parse(const char *initial_members,
                         const char *own,
                         uint32_t *out_count,
                         uint32_t *out_number)
{
    error = (struct error){0};
    *out_number = bootstrap_place(initial_members, own);
    *out_count = 0;
    for (const char *rest = initial_members; rest != NULL; ++*out_count) {
        (void)bootstrap_take_address(&rest);
    }
    return bootstrap_check_list(initial_members, own, &error);
}

TEST(lists)
{
    uint32_t count = 0;
    uint32_t number = 0;
    CHECK_EQ(parse("a:1,b:1,c:1", "c:1", &count, &number), STATUS_OK);
    CHECK_EQ(count, 3u);
    CHECK_EQ(number, 3u);
    CHECK_EQ(parse("a:1", "a:1", &count, &number), STATUS_OK);
    CHECK_EQ(count, 1u);
    CHECK_EQ(number, 1u);
    static const char *const bad[] = {
        "",
        ",",
        "a:1,",
        ",a:1",
        "b:1,,a:1",
        "a:1,a:1",
        "a:1,b:1,a:1",
        "a:1, b:1",
        "a:1,b:1\n",
        "b:1,c:1",
    };
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        CHECK_EQ(parse(bad[i], "a:1", &count, &number), STATUS_INVALID);
        CHECK(strstr(error.text, "--cluster: ") != NULL);
    }
    CHECK_EQ(parse("a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p", "p", &count, &number), STATUS_OK);
    CHECK_EQ(count, IDENTITY_INITIAL_MEMBERS_MAX);
    CHECK_EQ(parse("a,b,c,d,e,f,g,h,i,j,k,l,m,n,o,p,q", "p", &count, &number), STATUS_INVALID);
    char longest[IDENTITY_ADDRESS_BYTES_MAX + 2] = "";
    memset(longest, 'x', IDENTITY_ADDRESS_BYTES_MAX);
    CHECK_EQ(parse(longest, longest, &count, &number), STATUS_OK);
    longest[IDENTITY_ADDRESS_BYTES_MAX] = 'x';
    CHECK_EQ(parse(longest, longest, &count, &number), STATUS_INVALID);
}

static const char list[] = "a:1,b:1,c:1";
static struct identity identity;

static void start_identity(void)
{
    static const uint8_t node[IDENTITY_ID_BYTES] = {1};
    struct bootstrap_flags flags = {.initial_members = list, .number = 2, .groups = 4};
    bootstrap_identity(&identity, &flags, node, node);
    CHECK(!identity.is_formed);
    CHECK(!identity_id_is_set(identity.cluster));
}

static enum status check_flags(const char *initial_members, uint32_t number, uint32_t groups)
{
    struct bootstrap_flags flags = {.initial_members = initial_members,
                                    .number = number,
                                    .groups = groups};
    error = (struct error){0};
    return bootstrap_check_flags(&identity, &flags, &error);
}

TEST(flags_of_an_initialised_directory)
{
    start_identity();
    CHECK_EQ(check_flags(list, 2, 4), STATUS_OK);
    CHECK_EQ(check_flags(list, 2, 0), STATUS_OK);
    CHECK_EQ(check_flags("a:1,b:1", 2, 4), STATUS_INVALID);
    CHECK_TEXT(error.text,
               "this directory was started with --cluster a:1,b:1,c:1, now with a:1,b:1");
    CHECK_EQ(check_flags(NULL, 1, 4), STATUS_INVALID);
    CHECK_TEXT(error.text,
               "this directory was started with --cluster a:1,b:1,c:1, now with (none)");
    CHECK_EQ(check_flags(list, 3, 4), STATUS_INVALID);
    CHECK(strstr(error.text, "founder 2") != NULL);
    CHECK(strstr(error.text, "founder 3") != NULL);
    CHECK_EQ(check_flags(list, 2, 8), STATUS_INVALID);
    CHECK(strstr(error.text, "--groups 4, now with 8") != NULL);
}

TEST(groups_that_nobody_asked_for)
{
    static const uint8_t node[IDENTITY_ID_BYTES] = {1};
    static const struct {
        const char *initial_members;
        uint32_t groups;
    } cases[] = {
        {NULL, 1},
        {"a:1", 1},
        {list, 1},
        {"a:1,b:1,c:1,d:1,e:1", 1},
        {"a:1,b:1,c:1,d:1,e:1,f:1", 16},
    };
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct bootstrap_flags flags = {.initial_members = cases[i].initial_members, .number = 1};
        bootstrap_identity(&identity, &flags, node, node);
        CHECK_EQ(identity.groups, cases[i].groups);
    }
}

TEST(cluster_of_one)
{
    static const struct bootstrap_callbacks no_callbacks;
    static const uint8_t node[IDENTITY_ID_BYTES] = {1};
    static const uint8_t cluster[IDENTITY_ID_BYTES] = {2};
    static const char *const lists[] = {NULL, "a:1"};
    for (size_t i = 0; i < 2; i++) {
        struct bootstrap_flags flags = {.initial_members = lists[i], .number = 1, .groups = 4};
        bootstrap_identity(&identity, &flags, node, cluster);
        CHECK(identity.is_formed);
        CHECK_BYTES(bytes_of(identity.cluster, IDENTITY_ID_BYTES),
                    bytes_of(cluster, sizeof(cluster)));
        error = (struct error){0};
        CHECK_EQ(bootstrap_check_flags(&identity, &flags, &error), STATUS_OK);
        struct bootstrap f;
        bootstrap_init(&f, &identity, &no_callbacks, NULL);
        CHECK(bootstrap_is_formed(&f));
    }
}
