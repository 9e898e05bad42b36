/*
 * ZooKeeper's ACLs compare subjects as texts, so each byte must be Java's. OpenSSL's own form of
 * RFC 2253 has more keywords, escapes other characters, and reverses the parts around a plus sign.
 */
#include "security/tls/subject.h"

#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "base/mem.h"

#define TEXT_TYPES                                                                                 \
    (B_ASN1_PRINTABLESTRING | B_ASN1_T61STRING | B_ASN1_IA5STRING | B_ASN1_GENERALSTRING |         \
     B_ASN1_BMPSTRING | B_ASN1_UTF8STRING)

static const struct {
    int nid;
    const char *word;
} keywords[] = {
    {NID_commonName, "CN"},
    {NID_countryName, "C"},
    {NID_localityName, "L"},
    {NID_stateOrProvinceName, "ST"},
    {NID_organizationName, "O"},
    {NID_organizationalUnitName, "OU"},
    {NID_streetAddress, "STREET"},
    {NID_domainComponent, "DC"},
    {NID_userId, "UID"},
};

/* Returns whether the type has a keyword. The others appear as numbers. */
static bool append_type(const ASN1_OBJECT *type, struct buf *out)
{
    for (size_t i = 0; i < COUNT_OF(keywords); i++) {
        if (keywords[i].nid == OBJ_obj2nid(type)) {
            buf_append_text(out, keywords[i].word);
            return true;
        }
    }
    int size = OBJ_obj2txt(NULL, 0, type, 1);
    if (size > 0) {
        (void)OBJ_obj2txt((char *)buf_reserve(out, (size_t)size + 1), size + 1, type, 1);
        buf_extend(out, (size_t)size);
    }
    return false;
}

static bool is_blank(uint8_t c)
{
    return c == ' ' || c == '\r';
}

static void append_escaped(struct bytes text, struct buf *out)
{
    size_t end = text.size;
    while (end > 0 && is_blank(text.data[end - 1])) {
        end--;
    }
    bool is_leading = true;
    for (size_t i = 0; i < text.size; i++) {
        uint8_t c = text.data[i];
        is_leading = is_leading && is_blank(c);
        if (c == '\0') {
            buf_append_text(out, "\\00");
        } else {
            bool is_special = is_leading || i >= end || strchr(",=+<>#;\"\\", c) != NULL;
            buf_printf(out, "%s%c", is_special ? "\\" : "", c);
        }
    }
}

/*
 * Java 17 takes each kind of string for UTF-8. Where it is none, Java would give different subjects
 * the same text, so it is converted here. Returns false if the value is no text.
 */
static bool append_text(const ASN1_STRING *value, struct buf *out)
{
    const uint8_t *text = ASN1_STRING_get0_data(value);
    int size = ASN1_STRING_length(value);
    uint8_t *converted = NULL;
    if ((ASN1_tag2bit(ASN1_STRING_type(value)) & TEXT_TYPES) == 0) {
        return false;
    }
    if (ASN1_mbstring_copy(NULL, text, size, MBSTRING_UTF8, B_ASN1_UTF8STRING) < 0) {
        size = ASN1_STRING_to_UTF8(&converted, value);
        text = converted;
    }
    if (size > 0) {
        append_escaped(bytes_of(text, (size_t)size), out);
    }
    OPENSSL_free(converted);
    return size >= 0;
}

static void append_encoded(const ASN1_STRING *value, struct buf *out)
{
    uint8_t *der = NULL;
    int size = i2d_ASN1_PRINTABLE(value, &der);
    buf_append_text(out, "#");
    for (int i = 0; i < size; i++) {
        buf_printf(out, "%02x", der[i]);
    }
    OPENSSL_free(der);
}

static void append_entry(const X509_NAME_ENTRY *entry, struct buf *out)
{
    bool has_keyword = append_type(X509_NAME_ENTRY_get_object(entry), out);
    buf_append_text(out, "=");
    if (!has_keyword || !append_text(X509_NAME_ENTRY_get_data(entry), out)) {
        append_encoded(X509_NAME_ENTRY_get_data(entry), out);
    }
}

static int set_of(const X509_NAME *name, int at)
{
    return X509_NAME_ENTRY_set(X509_NAME_get_entry(name, at));
}

/* The sets come from last to first, and the entries of one set from first to last. */
void tls_subject_append(const X509_NAME *name, struct buf *out)
{
    for (int end = X509_NAME_entry_count(name); end > 0;) {
        int begin = end - 1;
        while (begin > 0 && set_of(name, begin - 1) == set_of(name, begin)) {
            begin--;
        }
        for (int at = begin; at < end; at++) {
            buf_append_text(out, at > begin ? "+" : "");
            append_entry(X509_NAME_get_entry(name, at), out);
        }
        buf_append_text(out, begin > 0 ? "," : "");
        end = begin;
    }
    ERR_clear_error();
}

/* ---- users ----------------------------------------------------------------------------------- */

/* No user has a blank in its name, so "admin\0.example" cannot pass for "admin" (ACL-15). */
static void append_user(const ASN1_STRING *name, struct buf *out)
{
    uint8_t *text = NULL;
    int size = ASN1_STRING_to_UTF8(&text, name);
    for (int i = 0; i < size; i++) {
        buf_append(out, text[i] < ' ' ? (const uint8_t *)" " : &text[i], 1);
    }
    buf_append_text(out, size > 0 ? "\n" : "");
    OPENSSL_free(text);
}

char *tls_subject_users(const X509 *certificate, enum tls_user_field field)
{
    struct buf lines = buf_empty(BUF_UNBOUNDED);
    if (field == TLS_USER_CN) {
        const X509_NAME *subject = X509_get_subject_name(certificate);
        int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
        /* Programs disagree about which of several counts, and the authority may have checked one.
         */
        if (at >= 0 && X509_NAME_get_index_by_NID(subject, NID_commonName, at) < 0) {
            append_user(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), &lines);
        }
    } else if (field == TLS_USER_URI) {
        GENERAL_NAMES *names = X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL);
        for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
            const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
            if (name->type == GEN_URI) {
                append_user(name->d.uniformResourceIdentifier, &lines);
            }
        }
        GENERAL_NAMES_free(names);
    }
    ERR_clear_error();
    char *users =
        lines.size > 0 ? memcpy(mem_alloc_zero(lines.size + 1), lines.data, lines.size) : NULL;
    buf_deinit(&lines);
    return users;
}
