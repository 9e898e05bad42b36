/* Tests a transaction's walk over more bytes of keys than allowed. Writing the keys is slow. */
#include <stdio.h>

#include "base/level.h"
#include "txn_world.h"

#define ALL 1000u /* per mille: every row of the engine must be fetched */
#define NAME_BYTES 40000u

/*
 * Whether a walk is refused depends on the state, not on what is cached. The keys have a hash tag,
 * so that their slot is quick to compute.
 */
TEST(a_walk_over_too_long_names)
{
    static char text[NAME_BYTES + 64];
    for (unsigned misses = 0; misses <= ALL; misses += ALL) {
        struct shard_world w;
        struct ask a;
        world_start_missing(&w, NULL, misses);
        shard_raise_level(w.shard, LEVEL_READS);
        world_settle(&w);
        for (unsigned i = 0; i <= LIMIT_MULTI_WALK_BYTES / NAME_BYTES; i++) {
            int size = snprintf(text, sizeof text, "SET {t}%u", i);
            memset(text + size, 'x', NAME_BYTES);
            memcpy(text + size + NAME_BYTES, " v", 3);
            ask(&w, &a, text);
            world_settle(&w);
            check_reply(&a, OK);
        }
        struct work k;
        work_init(&k);
        work_add_all(&k, "WALK 0 MATCH z;FLUSHDB;SET a 1;WALK 0;DBSIZE");
        ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
        world_settle(&w);
        work_deinit(&k);
        struct txn_answer answer = answer_of(&a);
        struct bytes rest = answer.replies;
        const enum resp_type types[] = {RESP_TYPE_ERROR,
                                        RESP_TYPE_SIMPLE,
                                        RESP_TYPE_SIMPLE,
                                        RESP_TYPE_ERROR, /* all that was looked at counts */
                                        RESP_TYPE_INTEGER};
        for (unsigned i = 0; i < sizeof types / sizeof types[0]; i++) {
            struct resp_value v;
            CHECK_EQ(resp_value_read(&rest, &v), STATUS_OK);
            CHECK_EQ(v.type, types[i]);
        }
        CHECK_EQ(rest.size, 0u);
        buf_deinit(&a.reply);
        world_stop(&w);
    }
}

LONG_TEST(zeros_in_keys_count_once)
{
    static uint8_t key[LIMIT_KEY_BYTES];
    struct shard_world w;
    struct ask a;
    struct work k;
    world_start_missing(&w, NULL, 1);
    shard_raise_level(w.shard, LEVEL_PAGES);
    for (size_t i = 0; i < LIMIT_MULTI_WALK_BYTES / sizeof key / 2; i++) {
        key[0] = (uint8_t)i;
        struct bytes args[] = {bytes_of_text("SET"), bytes_of(key, sizeof key), bytes_of(key, 1)};
        ask_args(&w, &a, args, 3, (struct request_id){0}, 0);
        world_settle(&w);
        check_reply(&a, OK);
    }
    work_init(&k);
    work_add_all(&k, "WALK 0 MATCH z");
    ask_work(&w, &a, COMMAND_ID_EXEC, &k, 0);
    world_settle(&w);
    work_deinit(&k);
    CHECK_EQ(answer_of(&a).replies.data[0], '*');
    buf_deinit(&a.reply);
    world_stop(&w);
}
