#include "security/cipher/data_key.h"

#include <openssl/crypto.h>

#include "base/assert.h"

/* Each wrapping has a new salt and so a key of its own, which is why the nonce can be 0. */
static struct cipher *wrapper_of(const struct data_key_wrapped *w, struct data_secret secret)
{
    uint8_t key[CIPHER_KEY_BYTES];
    ensure(secret.bytes.size > 0);
    cipher_stretch(secret.bytes, bytes_of(w->salt, sizeof w->salt), w->cost, key, sizeof key);
    struct cipher *c = cipher_create(key);
    OPENSSL_cleanse(key, sizeof key);
    return c;
}

static struct cipher_message message_of(struct data_key_wrapped *w)
{
    return (
        struct cipher_message){.text = w->sealed.bytes, .size = CIPHER_KEY_BYTES, .tag = w->tag};
}

void data_key_draw(struct data_key *k, struct env *env, struct data_secret secret)
{
    bool is_wanted = secret.bytes.size > 0;
    *k = (struct data_key){.is_set = is_wanted, .is_unwrapped = is_wanted};
    if (is_wanted) {
        cipher_random(env, k->plain.bytes, sizeof k->plain.bytes);
        data_key_wrap(k, env, secret);
    }
}

void data_key_wrap(struct data_key *k, struct env *env, struct data_secret secret)
{
    struct data_key_wrapped *w = &k->wrapped;
    ensure(k->is_unwrapped);
    w->cost = secret.is_cheap ? CIPHER_COST_MIN : CIPHER_COST;
    w->sealed = k->plain;
    cipher_random(env, w->salt, sizeof w->salt);
    struct cipher *c = wrapper_of(w, secret);
    cipher_seal(c, message_of(w));
    cipher_destroy(c);
}

bool data_key_unwrap(struct data_key *k, struct data_secret secret)
{
    ensure(k->is_set);
    struct data_key_wrapped w = k->wrapped;
    struct cipher *c = wrapper_of(&w, secret);
    bool is_right = cipher_open(c, message_of(&w));
    cipher_destroy(c);
    if (is_right) {
        k->plain = w.sealed;
        k->is_unwrapped = true;
    }
    OPENSSL_cleanse(&w, sizeof w);
    return is_right;
}

static struct cipher *cipher_of_file(const struct cipher_key *key,
                                     const char *name,
                                     const struct buf *file,
                                     struct cipher_message *out_message)
{
    size_t size = file->size - DATA_KEY_TRAILER_BYTES;
    uint8_t *salt = file->data + size;
    struct cipher_key derived;
    cipher_derive(key, name, bytes_of(salt, DATA_KEY_SALT_BYTES), &derived);
    *out_message = (struct cipher_message){.text = file->data,
                                           .size = size,
                                           .tag = salt + DATA_KEY_SALT_BYTES};
    return cipher_create(derived.bytes);
}

void data_key_seal_file(const struct cipher_key *key,
                        const char *name,
                        struct buf *file,
                        struct env *env)
{
    cipher_random(env, buf_reserve(file, DATA_KEY_TRAILER_BYTES), DATA_KEY_SALT_BYTES);
    buf_extend(file, DATA_KEY_TRAILER_BYTES);
    struct cipher_message m;
    struct cipher *c = cipher_of_file(key, name, file, &m);
    cipher_seal(c, m);
    cipher_destroy(c);
}

bool data_key_open_file(const struct cipher_key *key, const char *name, struct buf *file)
{
    if (file->size < DATA_KEY_TRAILER_BYTES) {
        return false;
    }
    struct cipher_message m;
    struct cipher *c = cipher_of_file(key, name, file, &m);
    bool is_genuine = cipher_open(c, m);
    cipher_destroy(c);
    file->size = is_genuine ? m.size : 0;
    return is_genuine;
}
