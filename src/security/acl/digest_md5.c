#include "security/acl/digest_md5.h"

#include <md5.h>

#include "base/scan.h"

#define REALM "zk-sasl-md5"
#define URI "zookeeper/" REALM
#define FIRST_USE "00000001"
#define QOP "auth"
#define CLIENT_METHOD "AUTHENTICATE"
#define BLANKS " \t\r\n"

_Static_assert(SASL_SECRET_BYTES == MD5_DIGEST_LENGTH, "a secret is an MD5");
_Static_assert(DIGEST_BYTES == 2 * MD5_DIGEST_LENGTH, "a digest holds an MD5 in hexadecimal");

static const char *const names[DIGEST_MD5_FIELDS] = {
    [DIGEST_MD5_USERNAME] = "username",
    [DIGEST_MD5_REALM] = "realm",
    [DIGEST_MD5_NONCE] = "nonce",
    [DIGEST_MD5_CNONCE] = "cnonce",
    [DIGEST_MD5_NC] = "nc",
    [DIGEST_MD5_QOP] = "qop",
    [DIGEST_MD5_URI] = "digest-uri",
    [DIGEST_MD5_AUTHZID] = "authzid",
    [DIGEST_MD5_RESPONSE] = "response",
    [DIGEST_MD5_CHARSET] = "charset",
};

/* ---- tokens ---------------------------------------------------------------------------------- */

/* Moves a word or a quoted string into the token's text. Returns false if a quote stays open. */
static bool read_word(struct digest_md5_token *t,
                      struct bytes *rest,
                      const char *ends,
                      struct bytes *out_word)
{
    size_t begin = t->size;
    scan_while(rest, BLANKS);
    bool is_quoted = scan_one(rest, "\"");
    while (rest->size > 0 && !scan_begins_with(*rest, is_quoted ? "\"" : ends)) {
        if (is_quoted && rest->size > 1) {
            scan_one(rest, "\\");
        }
        t->text[t->size++] = rest->data[0];
        *rest = bytes_from(*rest, 1);
    }
    *out_word = bytes_of(t->text + begin, t->size - begin);
    bool is_closed = !is_quoted || scan_one(rest, "\"");
    scan_while(rest, BLANKS);
    return is_closed;
}

/* Unknown fields are ignored, and a known one must not repeat. */
static bool read_field(struct digest_md5_token *t, struct bytes *rest)
{
    struct bytes name;
    struct bytes value;
    if (!read_word(t, rest, "=," BLANKS, &name) || !scan_one(rest, "=") ||
        !read_word(t, rest, "," BLANKS, &value) || (rest->size > 0 && !scan_one(rest, ","))) {
        return false;
    }
    for (size_t i = 0; i < DIGEST_MD5_FIELDS; i++) {
        if (bytes_equal_nocase(name, names[i])) {
            bool is_new = t->fields[i].data == NULL;
            t->fields[i] = value;
            return is_new;
        }
    }
    return name.size > 0;
}

static bool read_token(struct bytes rest, struct digest_md5_token *out)
{
    *out = (struct digest_md5_token){0};
    bool is_good = rest.size <= sizeof out->text;
    for (scan_while(&rest, "," BLANKS); is_good && rest.size > 0; scan_while(&rest, "," BLANKS)) {
        is_good = read_field(out, &rest);
    }
    return is_good;
}

static void append_quoted(struct buf *out, enum digest_md5_field field, struct bytes value)
{
    buf_printf(out, "%s=\"", names[field]);
    for (; value.size > 0; value = bytes_from(value, 1)) {
        buf_append_text(out, scan_begins_with(value, "\"\\") ? "\\" : "");
        buf_append(out, value.data, 1);
    }
    buf_append_text(out, "\",");
}

/* ---- hashes ---------------------------------------------------------------------------------- */

static struct bytes text_of(const struct digest *hex)
{
    return bytes_of(hex->bytes, sizeof hex->bytes);
}

/* Returns the MD5, in hexadecimal, of the parts with colons between them. */
static struct digest hash_of(const struct bytes *parts, size_t count)
{
    char text[MD5_DIGEST_STRING_LENGTH];
    struct digest hex;
    MD5_CTX md5;
    MD5Init(&md5);
    for (size_t i = 0; i < count; i++) {
        MD5Update(&md5, (const uint8_t *)":", i > 0 ? 1 : 0);
        MD5Update(&md5, parts[i].data, parts[i].size);
    }
    memcpy(hex.bytes, MD5End(&md5, text), sizeof hex.bytes);
    return hex;
}

static struct digest printable(const struct digest *nonce)
{
    struct bytes random = text_of(nonce);
    return hash_of(&random, 1);
}

/* The server's proof has an empty method. */
static struct digest proof_of(const struct digest_md5_token *response,
                              const struct sasl_secret *secret,
                              const char *method)
{
    const struct bytes *f = response->fields;
    struct bytes a1[] = {bytes_of(secret->bytes, sizeof secret->bytes),
                         f[DIGEST_MD5_NONCE],
                         f[DIGEST_MD5_CNONCE],
                         f[DIGEST_MD5_AUTHZID]};
    struct bytes a2[] = {bytes_of_text(method), f[DIGEST_MD5_URI]};
    struct digest key = hash_of(a1, COUNT_OF(a1) - (f[DIGEST_MD5_AUTHZID].data == NULL ? 1 : 0));
    struct digest purpose = hash_of(a2, COUNT_OF(a2));
    struct bytes all[] = {text_of(&key),
                          f[DIGEST_MD5_NONCE],
                          bytes_of_text(FIRST_USE),
                          f[DIGEST_MD5_CNONCE],
                          bytes_of_text(QOP),
                          text_of(&purpose)};
    return hash_of(all, COUNT_OF(all));
}

/* The RFC hashes a text in Latin-1 if that has all of its characters, and otherwise as it is. */
static void hash_text(MD5_CTX *md5, struct bytes utf8)
{
    MD5_CTX narrow = *md5;
    for (size_t i = 0; i < utf8.size; i++) {
        uint8_t c = utf8.data[i];
        if ((c == 0xc2 || c == 0xc3) && i + 1 < utf8.size && (utf8.data[i + 1] & 0xc0) == 0x80) {
            c = (uint8_t)(c << 6 | (utf8.data[++i] & 0x3f));
        } else if (c >= 0x80) {
            MD5Update(md5, utf8.data, utf8.size);
            return;
        }
        MD5Update(&narrow, &c, 1);
    }
    *md5 = narrow;
}

struct sasl_secret digest_md5_secret(struct bytes user, struct bytes password)
{
    struct sasl_secret secret;
    MD5_CTX md5;
    MD5Init(&md5);
    hash_text(&md5, user);
    hash_text(&md5, bytes_of_text(":" REALM ":"));
    hash_text(&md5, password);
    MD5Final(secret.bytes, &md5);
    return secret;
}

/* ---- the server ------------------------------------------------------------------------------ */

bool digest_md5_is_beginning(struct bytes bytes)
{
    struct digest_md5_token t;
    return bytes.size == 0 || (read_token(bytes, &t) && t.fields[DIGEST_MD5_RESPONSE].size > 0);
}

void digest_md5_challenge(const struct digest *nonce, struct buf *out)
{
    struct digest sent = printable(nonce);
    append_quoted(out, DIGEST_MD5_REALM, bytes_of_text(REALM));
    append_quoted(out, DIGEST_MD5_NONCE, text_of(&sent));
    buf_append_text(out, "charset=utf-8,algorithm=md5-sess");
}

bool digest_md5_read_response(struct bytes bytes,
                              const struct digest *nonce,
                              struct digest_md5_token *out_response)
{
    const struct bytes *f = out_response->fields;
    struct digest sent = printable(nonce);
    if (!read_token(bytes, out_response) || !bytes_equal(f[DIGEST_MD5_NONCE], text_of(&sent))) {
        return false;
    }
    return f[DIGEST_MD5_USERNAME].size > 0 && f[DIGEST_MD5_CNONCE].data != NULL &&
           f[DIGEST_MD5_RESPONSE].size == DIGEST_BYTES &&
           bytes_equal_text(f[DIGEST_MD5_REALM], REALM) &&
           bytes_equal_nocase(f[DIGEST_MD5_URI], URI) &&
           bytes_equal_text(f[DIGEST_MD5_NC], FIRST_USE) &&
           (f[DIGEST_MD5_QOP].data == NULL || bytes_equal_text(f[DIGEST_MD5_QOP], QOP)) &&
           (f[DIGEST_MD5_CHARSET].data == NULL ||
            bytes_equal_nocase(f[DIGEST_MD5_CHARSET], "utf-8"));
}

bool digest_md5_proves(const struct digest_md5_token *response, const struct sasl_secret *secret)
{
    struct digest given;
    struct digest right = proof_of(response, secret, CLIENT_METHOD);
    memcpy(given.bytes, response->fields[DIGEST_MD5_RESPONSE].data, sizeof given.bytes);
    return digest_equal(&given, &right) && sasl_secret_is_set(secret);
}

void digest_md5_confirm(const struct digest_md5_token *response,
                        const struct sasl_secret *secret,
                        struct buf *out)
{
    struct digest proof = proof_of(response, secret, "");
    buf_append_text(out, "rspauth=");
    buf_append_bytes(out, text_of(&proof));
}

/* ---- the client ------------------------------------------------------------------------------ */

bool digest_md5_respond(const struct digest_md5_client *client,
                        struct bytes challenge,
                        struct buf *out_response,
                        struct buf *out_confirmation)
{
    struct digest_md5_token t;
    struct digest own = printable(&client->nonce);
    if (!read_token(challenge, &t) || t.fields[DIGEST_MD5_NONCE].size == 0) {
        return false;
    }
    t.fields[DIGEST_MD5_CNONCE] = text_of(&own);
    t.fields[DIGEST_MD5_URI] = bytes_of_text(URI);
    t.fields[DIGEST_MD5_AUTHZID] = (struct bytes){0};
    struct digest proof = proof_of(&t, &client->secret, CLIENT_METHOD);
    append_quoted(out_response, DIGEST_MD5_USERNAME, client->user);
    append_quoted(out_response, DIGEST_MD5_REALM, bytes_of_text(REALM));
    append_quoted(out_response, DIGEST_MD5_NONCE, t.fields[DIGEST_MD5_NONCE]);
    append_quoted(out_response, DIGEST_MD5_CNONCE, text_of(&own));
    append_quoted(out_response, DIGEST_MD5_URI, bytes_of_text(URI));
    buf_append_text(out_response, "charset=utf-8,nc=" FIRST_USE ",qop=" QOP ",response=");
    buf_append_bytes(out_response, text_of(&proof));
    digest_md5_confirm(&t, &client->secret, out_confirmation);
    return true;
}
