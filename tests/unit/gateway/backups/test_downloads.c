/* A gateway without frozen groups fetches them ahead of its tool, from node 2 (BACKUP-11). */
#include "fake_env.h"
#include "gateway/backups/internal.h"
#include "gateway/router/internal.h"
#include "harness.h"
#include "shard/snapshot/cuts.h"

#define BACKUP 7u
#define GROUPS 6u
#define NIL "_\r\n"

static struct {
    struct fake_env env;
    struct channels channels;
    struct routines routines;
    struct gateway_backups backups;
    struct routine_request request;
    uint64_t ids[GROUPS]; /* for the next answer about each group */
    uint64_t taken;       /* the last that node 2 was told */
} w;

static bool has_room(void *owner, uint32_t node, enum peer_class class, bool is_late)
{
    (void)owner, (void)node, (void)class, (void)is_late;
    return true;
}

static void on_send(void *owner,
                    uint32_t node,
                    enum peer_class class,
                    struct bytes head,
                    struct bytes body)
{
    struct decoder d = decoder_of(body);
    uint64_t id = get_u64_le(head.data + 3);
    (void)owner, (void)node;
    CHECK_EQ(class, PEER_URGENT);
    if (head.data[1] == QUESTION_SECTION_TAKEN) {
        w.taken = decode_u64(&d);
    } else if (id != 0) {
        w.ids[cut_name_decode(&d).group] = id;
    }
}

static void on_done(struct routine_request *r)
{
    (void)r;
}

/* Node 2 says yes, with a chunk of one letter unless that is 0. A capital ends its section. */
static void answer(unsigned group, char letter)
{
    struct buf m = buf_empty(KIB);
    buf_append(&m, (uint8_t[]){MESSAGE_QUESTION, 0, 1}, 3);
    buf_append_u64(&m, w.ids[group]++);
    if (letter != 0) {
        cut_reply_append(&m, &(struct cut_reply){.next.has_key = letter >= 'a'});
        buf_append(&m, &letter, 1);
    }
    CHECK_EQ(channels_received(&w.channels, MESSAGE_QUESTION, 2, buf_bytes(&m)), STATUS_OK);
    buf_deinit(&m);
}

/* Returns the letter of the reply, '_' for null, or 0 while the pull waits. */
static int reply(void)
{
    const struct buf *b = &w.request.prepared;
    return b->size > 0 ? b->data[b->size - strlen(NIL)] : 0;
}

static int pull(uint64_t download, uint64_t number)
{
    struct buf encoded = buf_empty(KIB);
    cut_pull_append(&encoded, &(struct cut_pull){BACKUP, download, .number = number});
    for (uint16_t group = 0; group < GROUPS && number == 0; group++) {
        struct buf section = buf_empty(KIB);
        cut_request_append(&section, &(struct cut_request){{BACKUP, .group = group}, .bytes = 1});
        buf_append_sized(&encoded, buf_bytes(&section));
        buf_deinit(&section);
    }
    struct bytes args[] = {bytes_of_text("DOUGONG"), bytes_of_text("PULL"), buf_bytes(&encoded)};
    buf_clear(&w.request.prepared, 0);
    bool is_done = routine_prepare(&w.routines, &w.request, command_find(args, 3), args, 3);
    CHECK_EQ(is_done, reply() != 0);
    buf_deinit(&encoded);
    return reply();
}

static void begin(void)
{
    static const uint32_t level = LEVEL_LINKS;
    static struct router router = {.env = &w.env.base, .options.request_timeout_ms = 100};
    memset(&w, 0, sizeof w);
    fake_env_init(&w.env);
    w.channels = (struct channels){.has_room = has_room, .send = on_send};
    w.routines = (struct routines){&w.env.base, &router, .level = &level};
    w.backups = (struct gateway_backups){.routines = &w.routines};
    routines_init(&w.routines, &w.channels);
    routines_register(&w.routines, &backups_service, &w.backups);
    w.request =
        (struct routine_request){.resp = 3, .prepared = buf_empty(BUF_UNBOUNDED), .done = on_done};
    channels_connected(&w.channels, 2, LEVEL_LINKS);
    CHECK_EQ(pull(2, 0), 0);
    answer(0, 0);
    answer(0, 'a');
    CHECK_EQ(reply(), 'a');
}

static void end(void)
{
    routine_cancel(&w.request);
    routines_stop(&w.routines);
    routines_deinit(&w.routines);
    buf_deinit(&w.request.prepared);
    fake_env_deinit(&w.env);
}

TEST(sections_arrive_together_and_leave_in_order)
{
    begin();
    uint64_t each = w.taken;
    answer(1, 0);
    answer(1, 'D');
    answer(0, 'b');
    CHECK(each > 0 && w.taken == each && w.ids[3] != 0 && w.ids[4] == 0);
    CHECK_EQ(pull(2, 1), 'b');
    CHECK_EQ(w.taken, 2 * each);
    answer(0, 'C');
    CHECK_EQ(pull(2, 2), 'C');
    CHECK_EQ(pull(2, 3), 'D');
    CHECK(w.ids[5] != 0);
    CHECK_EQ(pull(2, 4), 0);
    end();
}

TEST(no_chunk_is_passed_on_behind_a_lost_one)
{
    begin();
    channels_disconnected(&w.channels, 2);
    channels_connected(&w.channels, 2, LEVEL_LINKS);
    w.ids[0]++;
    answer(0, 'c');
    CHECK_EQ(pull(2, 1), '_');
    CHECK_EQ(w.taken, CUTS_CANCEL);
    end();
}

TEST(pulls_of_an_earlier_connection_take_nothing)
{
    begin();
    answer(0, 'b');
    CHECK_EQ(pull(1, 0), '_');
    CHECK_EQ(pull(1, 1), '_');
    CHECK_EQ(pull(2, 2), '_');
    CHECK_EQ(pull(2, 1), 'b');
    CHECK_EQ(pull(3, 0), 0);
    CHECK_EQ(w.taken, CUTS_CANCEL);
    end();
}

TEST(silence_of_either_side_ends_a_download)
{
    for (unsigned is_pulled = 0; is_pulled <= 1; is_pulled++) {
        begin();
        CHECK(!is_pulled || pull(2, 1) == 0);
        for (unsigned ms = 0; ms < CUTS_SILENCE_MS; ms += 1000) {
            CHECK(ms > 15000 || w.taken != CUTS_CANCEL);
            fake_env_advance(&w.env, 1000);
        }
        CHECK(w.taken == CUTS_CANCEL && reply() == (is_pulled ? '_' : 'a'));
        end();
    }
}
