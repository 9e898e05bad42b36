/*
 * The linker sends each sealing through this file. It first encrypts a block of zeros in the same
 * way, which gives the same bytes exactly if key and nonce are the same.
 */
#include "sim/checkers/nonces.h"

#include <stdlib.h>

#include "security/cipher/cipher.h"

#define BLOCK_BYTES 16u

static bool is_watching;
static struct buf blocks;

void real_begin_seal(struct cipher *c, const uint8_t *nonce) __asm__("__real_cipher_begin_seal");
void wrap_begin_seal(struct cipher *c, const uint8_t *nonce) __asm__("__wrap_cipher_begin_seal");
void real_seal(struct cipher *c, struct cipher_message m) __asm__("__real_cipher_seal");
void wrap_seal(struct cipher *c, struct cipher_message m) __asm__("__wrap_cipher_seal");

void wrap_begin_seal(struct cipher *c, const uint8_t *nonce)
{
    if (is_watching) {
        uint8_t block[BLOCK_BYTES] = {0};
        real_begin_seal(c, nonce);
        cipher_convert(c, bytes_of(block, sizeof block), block);
        buf_append(&blocks, block, sizeof block);
    }
    real_begin_seal(c, nonce);
}

void wrap_seal(struct cipher *c, struct cipher_message m)
{
    if (is_watching) {
        uint8_t block[BLOCK_BYTES] = {0};
        struct cipher_message probe = m;
        probe.text = block;
        probe.size = sizeof block;
        real_seal(c, probe);
        buf_append(&blocks, block, sizeof block);
    }
    real_seal(c, m);
}

void nonces_watch(void)
{
    is_watching = true;
    buf_init(&blocks, BUF_UNBOUNDED);
}

static int compare(const void *a, const void *b)
{
    return memcmp(a, b, BLOCK_BYTES);
}

void nonces_check(struct world *world)
{
    if (blocks.size == 0) {
        world_fail(world, "nothing was sealed");
    } else {
        qsort(blocks.data, blocks.size / BLOCK_BYTES, BLOCK_BYTES, compare);
    }
    for (size_t at = BLOCK_BYTES; at < blocks.size && !world->is_failed; at += BLOCK_BYTES) {
        if (compare(blocks.data + at - BLOCK_BYTES, blocks.data + at) == 0) {
            world_fail(world, "a key and a nonce have sealed two texts");
        }
    }
    is_watching = false;
    buf_deinit(&blocks);
}
