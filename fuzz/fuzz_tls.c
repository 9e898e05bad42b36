/*
 * Fuzzes what a node makes of TLS records. The first byte chooses a version and a side, and whether
 * the handshake is fuzzed. Otherwise the rest is a series of edits to the records of an open
 * connection, which must yield nothing but the start of what was sent.
 */
#include <stddef.h>
#include <stdint.h>

#include "base/assert.h"
#include "base/limits.h"
#include "security/tls/engine.h"
#include "security/tls/issue.h"
#include "security/tls/seeded.h"

#define NOW_MS 1700000000000u
#define ADDRESS "node:1"

enum choice {
    CHOICE_OLDER = 1,
    CHOICE_DIALLER = 2,
    CHOICE_OPEN = 4,
};

enum edit {
    EDIT_PASS,
    EDIT_FLIP,
    EDIT_INSERT,
    EDIT_DROP,
    EDIT_COUNT,
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct tls_pair authority;
static struct tls_pair node;
static struct tls_context *contexts[2];

static enum status read_file(void *owner,
                             const char *path,
                             bool is_directory,
                             struct buf *out,
                             struct error *error)
{
    (void)owner;
    (void)is_directory;
    (void)error;
    const struct buf *own = path[0] == 'k' ? &node.key : &node.certificate;
    buf_append_bytes(out, buf_bytes(path[0] == 'a' ? &authority.certificate : own));
    return STATUS_OK;
}

static void make_contexts(void)
{
    static struct tls_settings settings = {
        .text = {[TLS_CERT_FILE] = "c", [TLS_KEY_FILE] = "k", [TLS_CA_CERT_FILE] = "a"},
    };
    struct tls_order of_authority = {TLS_HOLDER_AUTHORITY, "ca", 0, 2 * NOW_MS, NULL};
    struct tls_order of_node = {TLS_HOLDER_NODE, "node", 0, 2 * NOW_MS, &authority};
    struct tls_recipe recipe = {.settings = &settings, .reader = {.read = read_file}};
    struct error error;
    tls_seed_openssl(0);
    tls_pair_init(&authority);
    tls_pair_init(&node);
    bool is_made = tls_issue(&of_authority, &authority, &error) == STATUS_OK &&
                   tls_issue(&of_node, &node, &error) == STATUS_OK &&
                   tls_context_create(&recipe, &contexts[0], &error) == STATUS_OK &&
                   tls_settings_set(&settings, TLS_PROTOCOLS, bytes_of_text("TLSv1.2")) == NULL &&
                   tls_context_create(&recipe, &contexts[1], &error) == STATUS_OK;
    ensure(is_made);
}

struct side {
    struct tls_engine *stream;
    struct buf output;
};

static struct side side_create(uint8_t choice, bool is_dialler)
{
    struct side s;
    enum tls_role role = is_dialler ? TLS_ROLE_DIAL : TLS_ROLE_SERVE_PEER;
    s.stream = tls_engine_create(contexts[choice & CHOICE_OLDER], role, ADDRESS, NOW_MS);
    buf_init(&s.output, MIB);
    return s;
}

static void side_destroy(struct side *s)
{
    tls_engine_destroy(s->stream);
    buf_deinit(&s->output);
}

/* Nobody without the key gets through the handshake. */
static void fuzz_handshake(struct side *victim, struct bytes input)
{
    struct bytes half = bytes_of(input.data, input.size / 2);
    struct bytes rest = bytes_of(input.data + half.size, input.size - half.size);
    enum tls_step step = tls_engine_shake(victim->stream, &half, &victim->output);
    if (step == TLS_STEP_WAITS) {
        ensure(half.size == 0);
        step = tls_engine_shake(victim->stream, &rest, &victim->output);
    }
    ensure(step != TLS_STEP_SHAKEN);
    ensure(step == TLS_STEP_WAITS || tls_engine_reason(victim->stream)[0] != '\0');
}

static bool shake(struct side *s, struct side *other)
{
    struct bytes input = buf_bytes(&other->output);
    enum tls_step step = tls_engine_shake(s->stream, &input, &s->output);
    ensure(input.size == 0 && (step == TLS_STEP_WAITS || step == TLS_STEP_SHAKEN));
    other->output.size = 0;
    return step == TLS_STEP_SHAKEN;
}

/* Takes an edit of two bytes and applies it to the next bytes on the wire. Returns what arrives. */
static struct bytes edit_next(struct bytes *edits, struct buf *wire)
{
    enum edit edit = (enum edit)(edits->data[0] % EDIT_COUNT);
    size_t most = edit == EDIT_INSERT ? edits->size - 2 : wire->size;
    size_t size = edits->data[1] < most ? edits->data[1] : most;
    struct bytes piece = bytes_of(edit == EDIT_INSERT ? edits->data + 2 : wire->data, size);
    if (edit == EDIT_FLIP && size > 0) {
        wire->data[size - 1] ^= edits->data[0];
    }
    size_t used = 2 + (edit == EDIT_INSERT ? size : 0);
    *edits = bytes_of(edits->data + used, edits->size - used);
    buf_skip_front(wire, edit == EDIT_INSERT ? 0 : size);
    return bytes_of(piece.data, edit == EDIT_DROP ? 0 : size);
}

static void fuzz_records(struct side *victim, struct side *sender, struct bytes edits)
{
    struct bytes text = buf_bytes(&node.certificate);
    for (bool is_done = false; !is_done;) {
        is_done = shake(victim, sender);
        is_done = shake(sender, victim) && is_done;
    }
    for (size_t at = 0, size = 1; at + size <= text.size; at += size, size *= 2) {
        tls_engine_write(sender->stream, bytes_of(text.data + at, size), &sender->output);
    }
    tls_engine_end(sender->stream, &sender->output);
    struct buf plain;
    buf_init(&plain, MIB);
    enum tls_step step = TLS_STEP_WAITS;
    while (edits.size >= 2 && step == TLS_STEP_WAITS && sender->output.size > 0) {
        step = tls_engine_read(victim->stream,
                               edit_next(&edits, &sender->output),
                               &plain,
                               &victim->output);
    }
    ensure(plain.size <= text.size &&
           bytes_equal(buf_bytes(&plain), bytes_of(text.data, plain.size)));
    tls_engine_write(victim->stream, text, &victim->output);
    tls_engine_end(victim->stream, &victim->output);
    buf_deinit(&plain);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (contexts[0] == NULL) {
        make_contexts();
    }
    if (size == 0) {
        return 0;
    }
    tls_seed_openssl(1);
    bool is_dialler = (data[0] & CHOICE_DIALLER) != 0;
    struct side victim = side_create(data[0], is_dialler);
    if ((data[0] & CHOICE_OPEN) == 0) {
        fuzz_handshake(&victim, bytes_of(data + 1, size - 1));
    } else {
        struct side sender = side_create(data[0], !is_dialler);
        fuzz_records(&victim, &sender, bytes_of(data + 1, size - 1));
        side_destroy(&sender);
    }
    side_destroy(&victim);
    return 0;
}
