/*
 * Fills in the blanks of a request as load.c sends it, so that a few prepared bytes stand for any
 * number of keys and values. A blank is a run of one of these characters, and keeps its length:
 *
 *     #   the number of a key
 *     ?   random digits
 *     ~   a value: a random tag, and then a random piece of a long text of JSON records
 */
#ifndef BENCH_BLANKS_H
#define BENCH_BLANKS_H

#include <math.h>
#include <stdint.h>
#include <string.h>

/* This is far more than a compressor sees at once, so it rarely finds one value in another. */
#define TEXT_BYTES (16u << 20)
#define PIECE_BYTES_MAX 65536u
#define RECORD_BYTES_MAX 1024u
#define TAG_BYTES 8u
#define VOCABULARY_BITS 12u
#define GOLDEN_RATIO UINT64_C(0x9e3779b97f4a7c15)

/* The last two take each key once before any comes again. */
enum key_order {
    UNIFORM,
    ZIPF,
    SEQUENTIAL,
    SHUFFLED,
    KEY_ORDERS
};
static const char *const key_order_names[] = {"uniform", "zipf", "sequential", "shuffled"};

static enum key_order key_order;
static uint64_t key_count; /* or 0, if requests have no blanks */
static uint64_t random_state = 88172645463325252u;
static char text[TEXT_BYTES + PIECE_BYTES_MAX + RECORD_BYTES_MAX];

static uint64_t next_random(void)
{
    random_state ^= random_state << 13;
    random_state ^= random_state >> 7;
    random_state ^= random_state << 17;
    return random_state;
}

/* Permutes the keys: each step permutes a power of two, and is repeated until it gives a key. */
static uint64_t shuffled(uint64_t number)
{
    int bits = 64 - __builtin_clzll(key_count);
    do {
        for (int round = 0; round < 3; round++) {
            number = (number * GOLDEN_RATIO + 1) & (UINT64_MAX >> (64 - bits));
            number ^= number >> (bits / 2 + 1);
        }
    } while (number >= key_count);
    return number;
}

static uint64_t next_key(void)
{
    static uint64_t taken;
    if (key_order == UNIFORM) {
        return next_random() % key_count;
    }
    if (key_order == ZIPF) {
        /* The exponent is 1, so ranks have uniform logarithms. Hot keys are no neighbours. */
        double rank = pow((double)key_count + 1, (double)next_random() * 0x1p-64);
        return shuffled(((uint64_t)rank - 1) % key_count);
    }
    uint64_t number = taken++ % key_count;
    return key_order == SHUFFLED ? shuffled(number) : number;
}

static char *put_digits(char *at, size_t size, uint64_t number, unsigned base)
{
    for (size_t i = size; i > 0; i--, number /= base) {
        at[i - 1] = "0123456789abcdef"[number % base];
    }
    return at + size;
}

/* As in a language, a few short words are frequent and many long ones are rare. */
static char *put_word(char *at)
{
    uint64_t bits = next_random() % VOCABULARY_BITS + 1;
    uint64_t letters = (next_random() >> (64 - bits) | UINT64_C(1) << bits) * GOLDEN_RATIO;
    for (uint64_t i = 0; i < 2 + bits / 2; i++, letters <<= 5) {
        *at++ = "eeeetttaaaooiinnsshrrdlcumwfgypb"[letters >> 59];
    }
    return at;
}

static void make_text(void)
{
    for (char *at = text; at < text + TEXT_BYTES + PIECE_BYTES_MAX;) {
        at = put_digits(stpcpy(at, "{\"id\":\""), 16, next_random(), 16);
        at = put_digits(stpcpy(at, "\",\"created_at\":17"), 8, next_random(), 10);
        at = put_word(stpcpy(at, ",\"user\":\""));
        at = put_digits(stpcpy(at, "\",\"amount\":1"), 4, next_random(), 10);
        at = stpcpy(at, next_random() % 4 > 0 ? ",\"state\":\"active\"" : ",\"state\":\"closed\"");
        at = put_word(stpcpy(at, ",\"text\":\""));
        for (uint64_t words = next_random() % 32; words > 0; words--) {
            at = put_word(stpcpy(at, " "));
        }
        at = stpcpy(at, "\"},");
    }
}

static void put_value(char *at, size_t size)
{
    for (size_t put = 0; put < size; put += PIECE_BYTES_MAX) {
        size_t piece = size - put < PIECE_BYTES_MAX ? size - put : PIECE_BYTES_MAX;
        memcpy(at + put, text + next_random() % TEXT_BYTES, piece);
    }
    put_digits(at, size < TAG_BYTES ? size : TAG_BYTES, next_random(), 16);
}

/* The request ends at a zero byte. If it has a value, make_text must have been called. */
static void fill_blanks(char *at)
{
    while ((at = strpbrk(at, "#?~")) != NULL) {
        size_t size = strspn(at, (char[]){*at, '\0'});
        if (*at == '~') {
            put_value(at, size);
        } else {
            put_digits(at, size, *at == '#' ? next_key() : next_random(), 10);
        }
        at += size;
    }
}

#endif
