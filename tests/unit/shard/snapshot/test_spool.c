#include "fake_env.h"
#include "harness.h"
#include "shard/snapshot/spool.h"

#define TEXT "a client's value"

static struct fake_env env;
static struct spool spool;

static struct spool_block *write_encrypted(uint64_t space)
{
    fake_env_init(&env);
    env.space = space;
    spool_init(&spool, &env.base, "d");
    spool_encrypt(&spool);
    spool.spare = UINT32_MAX;
    struct buf head = buf_empty(sizeof TEXT);
    buf_append_text(&head, TEXT);
    struct spool_block *b = spool_write(&spool, &head, bytes_of_text(""), NULL);
    fake_env_run_all(&env);
    return b;
}

static void finish(void)
{
    spool_deinit(&spool);
    fake_env_deinit(&env);
}

TEST(an_encrypted_block_loads_unless_it_was_changed)
{
    for (uint8_t flip = 0; flip <= 1; flip++) {
        struct spool_block *b = write_encrypted(0);
        struct buf *file = &fake_env_file(&env, "d/spool.1")->bytes;
        CHECK(!bytes_equal_text(buf_bytes(file), TEXT));
        file->data[0] ^= flip;
        spool_read(b);
        fake_env_run_all(&env);
        CHECK_EQ(b->state, flip == 0 ? SPOOL_LOADED : SPOOL_DAMAGED);
        CHECK(flip != 0 || bytes_equal_text(buf_bytes(&b->bytes), TEXT));
        finish();
    }
}

TEST(a_refused_block_is_plain_again)
{
    struct spool_block *b = write_encrypted(1);
    CHECK_EQ(b->state, SPOOL_REFUSED);
    CHECK_BYTES(buf_bytes(&b->bytes), bytes_of_text(TEXT));
    finish();
}
