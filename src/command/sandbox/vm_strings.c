/*
 * Lua keeps one copy of each string, in a hash table. This version of that table spends work for
 * each byte and each collision. Like Redis, and unlike stock Lua, it hashes all bytes.
 */
#include <xxhash.h>

#include "base/limits.h"
#include "command/sandbox/run.h"
#include "command/sandbox/vm.h"

/* Up to this size a string has Redis' hash, and so its place among keys. Longer ones need speed. */
#define SHORT_BYTES_MAX 256u
#define STRING_WORK 30u
#define STEP_WORK 20u

struct vm_string *vm_string_of(lua_State *L, const uint8_t *data, size_t size)
    REPLACES(luaS_newlstr);
void vm_strings_resize(lua_State *L, int bucket_count) REPLACES(luaS_resize);
int vm_compare_texts(const char *a, const char *b) REPLACES(strcoll);
int vm_parse_number(const char *text, double *out_number) REPLACES(luaO_str2d);
int original_parse_number(const char *text, double *out_number) ORIGINAL(luaO_str2d);

static size_t piece_of(size_t size, size_t done)
{
    return MIN(size - done, RUN_PIECE_BYTES);
}

static uint32_t hash_of(const uint8_t *data, size_t size)
{
    uint32_t hash = (uint32_t)size;
    if (size <= SHORT_BYTES_MAX) {
        for (size_t i = size; i-- > 0;) {
            hash ^= (hash << 5) + (hash >> 2) + data[i];
        }
        run_spend(STRING_WORK + size);
        return hash;
    }
    for (size_t done = 0; done < size; done += RUN_PIECE_BYTES) {
        hash = (uint32_t)XXH3_64bits_withSeed(data + done, piece_of(size, done), hash);
        run_spend(STRING_WORK + piece_of(size, done) / 8);
    }
    return hash;
}

static bool has_bytes(const struct vm_string *s, const uint8_t *data)
{
    for (size_t done = 0; done < s->size; done += RUN_PIECE_BYTES) {
        run_spend(piece_of(s->size, done) / 8);
        if (memcmp((const uint8_t *)(s + 1) + done, data + done, piece_of(s->size, done)) != 0) {
            return false;
        }
    }
    return true;
}

static void add_to_bucket(struct vm_shared *shared, struct vm_string *s)
{
    struct vm_string **bucket = &shared->buckets[s->hash & (uint32_t)(shared->bucket_count - 1)];
    s->next = *bucket;
    *bucket = s;
}

void vm_strings_resize(lua_State *L, int bucket_count)
{
    struct vm_shared *shared = L->shared;
    struct vm_string **old = shared->buckets;
    size_t old_count = (size_t)shared->bucket_count;
    shared->buckets = luaM_realloc_(L, NULL, 0, (size_t)bucket_count * sizeof(void *));
    shared->bucket_count = bucket_count;
    for (int i = 0; i < bucket_count; i++) {
        shared->buckets[i] = NULL;
        run_spend(1);
    }
    for (size_t i = 0; i < old_count; i++) {
        while (old[i] != NULL) {
            struct vm_string *s = old[i];
            old[i] = s->next;
            add_to_bucket(shared, s);
            run_spend(STEP_WORK);
        }
        run_spend(1);
    }
    luaM_realloc_(L, old, old_count * sizeof(void *), 0);
}

/* A string that is found is never a dead one, because no script runs during a collection. */
struct vm_string *vm_string_of(lua_State *L, const uint8_t *data, size_t size)
{
    struct vm_shared *shared = L->shared;
    uint32_t hash = hash_of(data, size);
    struct vm_string *s = shared->buckets[hash & (uint32_t)(shared->bucket_count - 1)];
    for (; s != NULL; s = s->next) {
        if (s->hash == hash && s->size == size && has_bytes(s, data)) {
            return s;
        }
        run_spend(STEP_WORK);
    }
    s = luaM_realloc_(L, NULL, 0, sizeof *s + size + 1);
    *s = (struct vm_string){
        .type = LUA_TSTRING,
        .color = shared->white & VM_WHITE_BITS,
        .hash = hash,
        .size = size,
    };
    run_copy(s + 1, data, size);
    ((char *)(s + 1))[size] = '\0';
    add_to_bucket(shared, s);
    if (++shared->string_count > (uint32_t)shared->bucket_count) {
        vm_strings_resize(L, shared->bucket_count * 2);
    }
    return s;
}

/* Lua's "<" calls this for each stretch between NULs. The order is that of the bytes. */
int vm_compare_texts(const char *a, const char *b)
{
    for (size_t piece = 64;; piece = piece < RUN_PIECE_BYTES ? piece * 2 : piece) {
        run_spend(piece / 4);
        int order = strncmp(a, b, piece);
        if (order != 0 || strnlen(a, piece) < piece) {
            return order;
        }
        a += piece;
        b += piece;
    }
}

int vm_parse_number(const char *text, double *out_number)
{
    size_t size = strnlen(text, LIMIT_SCRIPT_NUMERAL_BYTES + 1);
    run_spend(STRING_WORK + size * 8);
    return size <= LIMIT_SCRIPT_NUMERAL_BYTES && original_parse_number(text, out_number);
}
