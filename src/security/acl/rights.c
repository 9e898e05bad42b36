#include "security/acl/rights.h"

#include "base/glob.h"
#include "base/limits.h"

static const char *const categories_known[] = {
    "keyspace", "read",   "write",       "set",        "sortedset",  "list",        "hash",
    "string",   "bitmap", "hyperloglog", "geo",        "stream",     "pubsub",      "admin",
    "fast",     "slow",   "blocking",    "dangerous",  "connection", "transaction", "scripting",
    "json",     "bloom",  "search",      "timeseries", NULL,
};

static struct bytes behind_first(struct bytes word)
{
    return word.size > 0 ? bytes_from(word, 1) : word;
}

bool rights_split(struct bytes *rest, char separator, struct bytes *out_part)
{
    *out_part = *rest;
    if (rest->size == 0) {
        return false;
    }
    const uint8_t *end = memchr(rest->data, separator, rest->size);
    out_part->size = end != NULL ? (size_t)(end - rest->data) : rest->size;
    *rest = behind_first(bytes_of(rest->data + out_part->size, rest->size - out_part->size));
    return true;
}

bool rights_next_selector(struct bytes *rights, struct selector *out)
{
    bool is_there = rights_split(rights, '\n', &out->commands);
    (void)rights_split(&out->commands, '\t', &out->keys);
    (void)rights_split(&out->commands, '\t', &out->channels);
    return is_there;
}

/* ---- commands -------------------------------------------------------------------------------- */

const char *rights_category(size_t i)
{
    return categories_known[i];
}

const char *rights_find_category(struct bytes name)
{
    const char *const *category = categories_known;
    while (*category != NULL && !bytes_equal_nocase(name, *category)) {
        category++;
    }
    return *category;
}

bool categories_have(unsigned categories, struct bytes name)
{
    for (size_t i = 0; categories != 0; i++, categories >>= 1) {
        if ((categories & 1) != 0 && bytes_equal_text(name, categories_known[i])) {
            return true;
        }
    }
    return false;
}

static bool equals_lowered(struct bytes text, struct bytes lower)
{
    size_t i = 0;
    while (text.size == lower.size && i < text.size &&
           rights_lower(text.data[i]) == lower.data[i]) {
        i++;
    }
    return text.size == lower.size && i == text.size;
}

/* The subject is a rule without its sign: "@category", "command", or "command|word". */
static bool fits(struct bytes subject, const struct named_command *c)
{
    struct bytes name;
    if (subject.size > 0 && subject.data[0] == '@') {
        return bytes_equal_text(subject, "@all") ||
               categories_have(c->categories, behind_first(subject));
    }
    if (!rights_split(&subject, '|', &name) ||
        !bytes_equal_text(name, c->container != NULL ? c->container : c->name)) {
        return false;
    }
    return subject.size == 0 ||
           equals_lowered(c->container != NULL ? bytes_of_text(c->name) : c->first_arg, subject);
}

bool selector_has_command(const struct selector *s, const struct named_command *command)
{
    bool is_allowed = false;
    struct bytes rule;
    for (struct bytes rest = s->commands; rights_split(&rest, ' ', &rule) && rule.size > 0;) {
        if ((rule.data[0] == '+') != is_allowed && fits(behind_first(rule), command)) {
            is_allowed = !is_allowed;
        }
    }
    return is_allowed;
}

/* ---- keys and channels ----------------------------------------------------------------------- */

static bool count_steps(void *ctx, size_t more)
{
    uint64_t *steps = ctx;
    *steps += more;
    return *steps <= LIMIT_RIGHTS_STEPS;
}

static bool grants(struct bytes word, unsigned uses)
{
    return word.size > 0 && (word.data[0] & uses) == uses;
}

bool selector_has_all_keys(const struct selector *s, unsigned uses)
{
    struct bytes word;
    for (struct bytes rest = s->keys; rights_split(&rest, ' ', &word);) {
        if (grants(word, uses) && bytes_equal_text(behind_first(word), "*")) {
            return true;
        }
    }
    return bytes_equal_text(s->keys, RIGHTS_ANY);
}

static bool has_match(struct bytes list,
                      struct bytes name,
                      unsigned uses,
                      bool is_literal,
                      uint64_t *steps)
{
    struct bytes word;
    if (bytes_equal_text(list, RIGHTS_ANY)) {
        return true;
    }
    while (rights_split(&list, ' ', &word) && count_steps(steps, word.size + 1)) {
        struct bytes pattern = behind_first(word);
        if (grants(word, uses) &&
            (is_literal ? bytes_equal(pattern, name)
                        : glob_matches_metered(pattern, name, count_steps, steps))) {
            return true;
        }
    }
    return false;
}

bool selector_has_key(const struct selector *s, struct bytes key, unsigned uses, uint64_t *steps)
{
    return has_match(s->keys, key, uses, false, steps);
}

bool selector_has_channel(const struct selector *s,
                          struct bytes name,
                          bool is_pattern,
                          uint64_t *steps)
{
    return has_match(s->channels, name, 0, is_pattern, steps);
}
