/* `dougong rebuild` turns a damaged node into an empty one that its peers fill again. */
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "adapters/uv/uv_env.h"
#include "cluster/identity/identity.h"
#include "node/node.h"
#include "program/verbs/core_dumps.h"
#include "program/verbs/files/key_file.h"
#include "program/verbs/usage.h"
#include "program/verbs/verbs.h"

/* Switches to the user who wrote the identity file in the open directory, unless root did. */
static bool become_owner(int dir)
{
    struct stat identity;
    if (fstatat(dir, IDENTITY_FILE, &identity, AT_SYMLINK_NOFOLLOW) != 0 || identity.st_uid == 0) {
        return true; /* node_rebuild reports a missing identity. */
    }
    return setgroups(0, NULL) == 0 && setgid(identity.st_gid) == 0 && setuid(identity.st_uid) == 0;
}

const char *rebuild_drop_root(const char *data_dir)
{
    int dir = geteuid() == 0 ? open(data_dir, O_PATH | O_DIRECTORY | O_CLOEXEC) : -1;
    if (dir < 0) {
        return data_dir;
    }
    const char *path = become_owner(dir) ? data_dir : NULL;
    core_dumps_restrict();
    /* The directories above a container's volume are often closed to all but root. */
    if (path != NULL && access(path, X_OK) != 0) {
        path = fchdir(dir) == 0 ? "." : NULL;
    }
    (void)close(dir);
    return path;
}

int rebuild_run(struct command_line *line)
{
    struct options_rebuild options;
    if (options_parse_rebuild(line, &options) != STATUS_OK) {
        return usage_refuse(&line->error);
    }
    if (!options.keeps_data &&
        (options.data_key.file != NULL || options.data_key.command != NULL)) {
        (void)error_set(&line->error,
                        STATUS_INVALID,
                        "only --keep-data takes a key; give it to the node when it starts again");
        return usage_refuse(&line->error);
    }
    usage_note_repeated(line->repeated);
    struct key_file key;
    enum status s = key_file_fetch(&key, "data-key", &options.data_key, &line->error);
    if (s != STATUS_OK) {
        return usage_exit_status(s, &line->error);
    }
    const char *data_dir = rebuild_drop_root(options.data);
    if (data_dir == NULL) {
        (void)fprintf(stderr,
                      "dougong: %s: cannot act as its owner: %s\n",
                      options.data,
                      strerror(errno));
        return EXIT_FAILURE;
    }
    struct uv_env *env = uv_env_create();
    struct data_secret secret = {.bytes = key.secret};
    s = options.keeps_data ? node_waive(uv_env_port(env), data_dir, secret, &line->error)
                           : node_rebuild(uv_env_port(env), data_dir, &line->error);
    uv_env_destroy(env);
    if (s != STATUS_OK) {
        return usage_exit_status(s, &line->error);
    }
    if (options.keeps_data) {
        (void)printf("The data is kept, and the node may start again. Writes that it has "
                     "acknowledged\nsince this copy was made may be lost.\n");
        return EXIT_SUCCESS;
    }
    (void)printf("The log and the data of this node are moved aside, to the newest %s/damaged.N.\n"
                 "Start the node again, just as before: it takes its data from the other nodes. "
                 "Until INFO\nsays the same for groups_voting as for groups_here, no other node "
                 "should go down. Then\n%s/damaged.N can be deleted.\n"
                 "A data key that the node gets at that start encrypts it from then on.\n",
                 options.data,
                 options.data);
    return EXIT_SUCCESS;
}
