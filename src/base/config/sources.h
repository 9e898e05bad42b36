/*
 * Gathers the options of `dougong server` from a file, from variables and from flags, each of which
 * wins over those before it, and remembers where each value has come from.
 */
#ifndef CONFIG_SOURCES_H
#define CONFIG_SOURCES_H

#include "base/config/options.h"

struct settings;

/* The program supplies the machine, and the settings of CONFIG, which belong to a higher room. */
struct sources_host {
    char *const *variables; /* "NAME=VALUE", NULL-terminated */
    /* Appends as much of a file as `out` has room for. A missing file gives NOT_FOUND. */
    enum status (*read)(const char *path, struct buf *out, struct error *error);
    /* Appends the paths that match a pattern of the shell, sorted and each with its NUL. */
    enum status (*expand)(const char *pattern, struct buf *out, struct error *error);
    /* Returns true if `hash` is the SHA-256 of the password, in hexadecimal. */
    bool (*is_hash_of)(const char *hash, const char *password);
    /* Returns false if the host of this "host:port" is certainly not this machine. */
    bool (*has_address)(const char *address);
    /*
     * Returns OK if the setting now holds, and NOT_FOUND for an unknown name. The error says why
     * for UNSUPPORTED, which is a setting without effect, and for INVALID. With OK it is
     * untouched, unless the nearest possible value holds instead: then its text is that value.
     */
    enum status (*preset)(struct settings *settings,
                          const char *name,
                          const char *value,
                          struct error *error);
    const char *(*setting_name)(size_t index); /* NULL behind the last */
    struct settings *settings;
};

enum source {
    SOURCE_DEFAULT,
    SOURCE_FILE,
    SOURCE_VARIABLE,
    SOURCE_FLAG,
};

struct sources;

/*
 * Reads all sources to their ends, so that one run names every wrong line. The options borrow from
 * the result and from the arguments. After a failure only their log_format is of use.
 */
struct sources *sources_read(const struct sources_host *host,
                             int arg_count,
                             char **args,
                             struct options *out_options);
void sources_destroy(struct sources *s);

bool sources_have_failed(const struct sources *s);
/* The name is that of an option, without its dashes. Any other name gives SOURCE_DEFAULT. */
enum source sources_source_of(const struct sources *s, const char *name);
/* Visits the errors and warnings in order. Each names its line or variable, and no password. */
void sources_each_note(const struct sources *s, void (*fn)(bool is_error, const char *text));
/* Puts the line or variable in front of an error that is about an option from there. */
void sources_locate(const struct sources *s, struct error *error);
/* Appends a table of the options as they are now, and of the given settings, without passwords. */
void sources_describe(const struct sources *s, struct buf *out);

/* Returns true if a server would look at this "NAME=VALUE". */
bool sources_is_variable(const char *entry);

#endif
