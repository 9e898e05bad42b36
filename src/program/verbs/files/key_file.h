/* A key file holds the secret of encrypted backups or directories: a text, or random bytes. */
#ifndef VERBS_FILES_KEY_FILE_H
#define VERBS_FILES_KEY_FILE_H

#include "base/bytes.h"
#include "base/status.h"

#define KEY_FILE_BYTES_MAX 16384u
#define KEY_FILE_SECRET_BYTES_MIN 8u
#define KEY_FILE_COMMAND_MS_MAX 60000u

struct options_data_key;

struct key_file {
    struct bytes secret; /* It lies in `memory`. */
    bool is_stored;      /* It is from a regular file that has a name. */
    uint8_t memory[2 * KEY_FILE_BYTES_MAX];
};

/* The secret is empty only if the path is NULL. */
MUST_CHECK enum status key_file_read(struct key_file *k, const char *path, struct error *error);
/*
 * Reads the file, or runs the command. `option` is the stem of their options, such as "data-key".
 * Returns IO if the command has failed, which may pass, and otherwise INVALID.
 */
MUST_CHECK enum status key_file_fetch(struct key_file *k,
                                      const char *option,
                                      const struct options_data_key *from,
                                      struct error *error);
/* Fetches a key once more before data depends on it, and fails likewise if it differs (SEAL-6). */
MUST_CHECK enum status key_file_prove(const struct key_file *k,
                                      const char *option,
                                      const struct options_data_key *from,
                                      struct error *error);
/* Fetches a key without the terminal, on any thread. CORRUPT means that it is not the secret. */
MUST_CHECK enum status key_file_compare(struct bytes secret,
                                        const char *option,
                                        const struct options_data_key *from,
                                        struct error *error);
/* Takes the secret from a file's bytes. Returns NULL, or what is wrong with them. */
const char *key_file_parse(struct key_file *k, struct bytes file);

#endif
