#include "config/manual.h"

#include <inttypes.h>

#include "base/assert.h"
#include "config/parser.h"
#include "config/spelling.h"

#define TEXT_BYTES_MAX (64u * KIB)

/* The texts contain the line breaks that --help shows. */
struct verb {
    const char *name;
    const char *usage;   /* what follows the name */
    const char *summary; /* its line in the list of verbs */
    const char *about;   /* NULL if the summary says all */
    const struct option *options;
    const char *behind; /* text shown after the options, or NULL */
    bool takes_word;
};

static const struct option no_options[] = {{.name = NULL}};

static const char about_all[] =
    "A durable store that speaks the Redis protocol. Every acknowledged write is on disk.\n";

static const char exit_status[] =
    "0: done, or stopped on request. 1: a node could not start, a query or an order\n"
    "failed, or a node of local ended by itself. 2: wrong arguments. 70: halted to protect\n"
    "the data. The verb lock returns the status of its command, and doctor its verdict.\n";

static const char about_values[] =
    "An option's value follows a blank or an equals sign. A size may have a unit, as in 512M,\n"
    "64mb or 1.5 GiB; all are powers of 1024. A time may have one, as in 300ms, 5s, 5 min, 1h30m\n"
    "or 2d; without it, TIME counts seconds and MS milliseconds. One that can hold clients up\n"
    "needs its unit if it is above an hour.\n";

#define QUERY(name_, summary_)                                                                     \
    {                                                                                              \
        .name = (name_), .usage = " [options]", .summary = (summary_),                             \
        .options = options_query_table,                                                            \
    }

/* Neighbours with the same options share a section of the man page and of the reference. */
static const struct verb verbs[] = {
    {
        .name = "server",
        .usage = " --data DIR [options]",
        .summary = "runs one node",
        .options = options_server_table,
        .behind =
            "Each option is also a variable, such as DOUGONG_CACHE_MEMORY. Flags win over\n"
            "variables, and variables over the file of --config.\n"
            "SIGTERM or SIGINT stops it, once the accepted commands are answered and its groups\n"
            "are handed over. SIGHUP makes it load changed certificates.\n",
    },
    {
        .name = "local",
        .usage = " --data DIR [options]",
        .summary = "runs a whole cluster on this machine",
        .about =
            "runs a whole cluster on this machine, one process for each node, until Ctrl-C\n"
            "(or SIGTERM) stops all of them. A node that dies is not restarted; the others go on "
            "while\nthey are a majority. One that you start again yourself counts again.\n",
        .options = options_local_table,
    },
    QUERY("status", "shows who a node is and whether the cluster is healthy"),
    QUERY("nodes", "lists the nodes"),
    QUERY("groups", "shows who leads which group"),
    QUERY("transactions", "lists the open transactions over several groups"),
    QUERY("moves", "shows which copies are being made, and how fast"),
    {
        .name = "locate",
        .usage = " KEY [options]",
        .summary = "shows where a key is",
        .about = "shows where a key is. Write -- KEY if the key begins with two dashes.\n",
        .options = options_query_table,
        .takes_word = true,
    },
    {
        .name = "locks",
        .usage = " [options]",
        .summary = "lists the named locks that are in use",
        .about = "lists the named locks that are in use, each with its oldest holder, that\n"
                 "holder's token and lease, and the number of waiters.\n",
        .options = options_query_table,
    },
    {
        .name = "hotkeys",
        .usage = " [options]",
        .summary = "lists the most used keys",
        .about = "lists the ten most used keys of the whole cluster, with their reads and writes\n"
                 "per second.\n",
        .options = options_query_table,
    },
    {
        .name = "doctor",
        .usage = " [options]",
        .summary = "says what is wrong with the cluster, and what mends it",
        .about = "asks all nodes, and says what is wrong, why, and what mends it. It exits with 0\n"
                 "(healthy), 1 (warning) or 2 (broken, or `no verdict` on standard error).\n",
        .options = options_query_table,
    },
    {
        .name = "ring",
        .usage = " [options]",
        .summary = "shows which node holds which groups, or what would move",
        .about = "shows which node holds which groups, beside its share, or what would move if a\n"
                 "node joined or left. It changes nothing.\n",
        .options = options_ring_table,
    },
    {
        .name = "drain",
        .usage = " NODE [options]",
        .summary = "moves the copies and leaderships off a node",
        .about = "moves the copies and leaderships of a node, named by its number or an address,\n"
                 "to other nodes, and waits for that. The node goes on serving clients.\n",
        .options = options_drain_table,
    },
    {
        .name = "remove",
        .usage = " NODE [options]",
        .summary = "takes a node out of the cluster",
        .about = "drains a node, dead or alive, takes it out of the cluster for good, and waits\n"
                 "for that. The node stops by itself.\n",
        .options = options_remove_table,
    },
    {
        .name = "split",
        .usage = " [GROUP] [options]",
        .summary = "gives half of a group to a new one",
        .about = "gives half of a group, by default of the largest, to a new group, and waits for\n"
                 "that. The group serves meanwhile. A split cannot be undone.\n",
        .options = options_split_table,
    },
    {
        .name = "lock",
        .usage = " NAME [options] -- COMMAND [ARGUMENT...]",
        .summary = "runs a command while it holds a named lock",
        .about =
            "takes a named lock, runs the command with the fencing token in DOUGONG_TOKEN and\n"
            "the name in DOUGONG_LOCK, and releases the lock. If the lease cannot be renewed,\n"
            "the command and all that it has started are ended before the lease can lapse.\n",
        .options = options_lock_table,
        .behind =
            "The exit status is that of the command, or else 1: not granted within --wait. 69: no\n"
            "node answered, or it refused. 75: the command was ended. 126, 127: it cannot be "
            "run.\n",
    },
    {
        .name = "cert",
        .usage = " --dir DIR [options]",
        .summary = "makes certificates for TLS",
        .about =
            "makes certificates for TLS, signed by the authority in DIR/ca.crt and DIR/ca.key,\n"
            "which is made first if it is missing. Only --renew overwrites files.\n",
        .options = options_cert_table,
    },
    {
        .name = "init",
        .usage = " [options]",
        .summary = "founds the cluster of nodes that have --await-init",
        .about = "lets new nodes with --await-init found their cluster, and waits until they\n"
                 "have. Run it once, beside one founder. Never run it at each start: after a loss\n"
                 "of volumes it could found a second cluster.\n",
        .options = options_init_table,
    },
    {
        .name = "rebuild",
        .usage = " --data DIR [--keep-data]",
        .summary = "lets a damaged node take its data from the others",
        .about = "for a node whose log or data is damaged, or has gone back in time: moves both\n"
                 "aside, to DIR/damaged.N. Start the node again then: it takes its data from the "
                 "others,\nof which a majority must run. For clusters of three nodes or more.\n"
                 "Run by root, it acts as the user who owns the node's files.\n",
        .options = options_rebuild_table,
    },
    {
        .name = "backup",
        .usage = " FILE [options]",
        .summary = "writes all data of a running cluster to a file",
        .about = "writes all data, users and functions as of one moment to FILE, while the\n"
                 "cluster serves. A FILE of - is a pipe.\n",
        .options = options_backup_table,
    },
    {
        .name = "restore",
        .usage = " FILE... [options]",
        .summary = "fills an empty cluster from a backup",
        .about = "checks a full backup and the incremental ones behind it, and fills an empty\n"
                 "cluster of any size from them. If it is interrupted, run it again.\n",
        .options = options_restore_table,
    },
    {
        .name = "rescue",
        .usage = " --data DIR FILE --accept-loss [options]",
        .summary = "makes a backup from the survivors of a lost majority",
        .about = "for a cluster whose majority is lost for good: makes a backup from the\n"
                 "directories of stopped nodes, and says what it may lack. It changes nothing\n"
                 "in them. Restore the backup into a new cluster.\n",
        .options = options_rescue_table,
    },
    {
        .name = "import",
        .usage = " [FILE.rdb...] [options]",
        .summary = "fills an empty cluster from Redis or ZooKeeper",
        .about = "fills an empty cluster from dumps of Redis or Valkey, or from a running one.\n"
                 "It also copies the tree of a ZooKeeper.\n"
                 "What cannot be stored is listed before anything is written.\n",
        .options = options_import_table,
    },
    {
        .name = "export",
        .usage = " BACKUP... FILE.rdb [options]",
        .summary = "turns a backup into a dump that Redis loads",
        .about = "turns a full backup and the incremental ones behind it into a dump that Redis\n"
                 "loads. It needs no cluster.\n",
        .options = options_export_table,
    },
    {
        .name = "help",
        .usage = " [VERB]",
        .summary = "lists the verbs, or explains one, as does VERB --help",
        .options = no_options,
    },
    {.name = "version", .usage = "", .summary = "prints the version", .options = no_options},
};

#define VERBS_END (verbs + COUNT_OF(verbs))

/* Returns the first verb of the next section. */
static const struct verb *section_end(const struct verb *v)
{
    const struct verb *end = v;
    while (end < VERBS_END && end->options == v->options) {
        end++;
    }
    return end;
}

static void append_names(const struct verb *first,
                         const struct verb *end,
                         const char *between,
                         struct buf *out)
{
    for (const struct verb *v = first; v < end; v++) {
        buf_printf(out, "%s%s", v == first ? "" : between, v->name);
    }
}

static const struct verb *find_verb(const char *name)
{
    for (const struct verb *v = verbs; v < VERBS_END; v++) {
        if (strcmp(v->name, name) == 0) {
            return v;
        }
    }
    return NULL;
}

enum status manual_check_verb(const char *verb, struct error *error)
{
    if (find_verb(verb) != NULL) {
        return STATUS_OK;
    }
    if (verb[0] == '\0') {
        return options_refuse(error, "no verb; `dougong --help` lists them");
    }
    struct spelling spelling = {.typed = bytes_of_text(verb)};
    for (const struct verb *v = verbs; v < VERBS_END; v++) {
        spelling_offer(&spelling, v->name);
    }
    int size = (int)strcspn(verb, "=:"); /* A password may follow. */
    if (spelling.best != NULL) {
        return options_refuse(error,
                              "%.*s: unknown verb; did you mean %s?",
                              size,
                              verb,
                              spelling.best);
    }
    return options_refuse(error,
                          "%.*s: unknown verb%s; `dougong --help` lists them",
                          size,
                          verb,
                          verb[0] == '-' ? ", which must come before the options" : "");
}

bool manual_is_wanted(const char *verb, int arg_count, char **args)
{
    const struct verb *v = find_verb(verb);
    return v != NULL && parser_wants_help(v->options, v->takes_word, arg_count, args);
}

/* Appends text, replacing each newline except a final one with line_end. */
static void append_lines(const char *text, const char *line_end, struct buf *out)
{
    for (const char *p = text; *p != '\0'; p++) {
        bool is_between = *p == '\n' && p[1] != '\0';
        if (is_between) {
            buf_append_text(out, line_end);
        } else {
            buf_append(out, p, 1);
        }
    }
}

/* Appends the option's help text, bounds and default. */
static void append_meaning(const struct option *o, const char *line_end, struct buf *out)
{
    append_lines(o->help, line_end, out);
    if (o->type == OPTION_NUMBER || o->type == OPTION_MILLISECONDS) {
        buf_printf(out, ".%sFrom %" PRIu32 " to %" PRIu32, line_end, o->min, o->max);
        if (o->fallback != NULL) {
            buf_printf(out, "; default %s", o->fallback);
        }
        buf_append_text(out, ".");
    } else if (o->fallback != NULL) {
        buf_printf(out, ". Default %s.", o->fallback);
    }
}

/* ---- --help ---------------------------------------------------------------------------------- */

static bool has_amounts(const struct verb *v)
{
    for (const struct option *o = v->options; o->name != NULL; o++) {
        if (o->type == OPTION_BYTES || o->type == OPTION_DURATION) {
            return true;
        }
    }
    return false;
}

void manual_help_verb(const char *verb, struct buf *out)
{
    const struct verb *v = find_verb(verb);
    ensure(v != NULL);
    buf_printf(out, "Usage: dougong %s%s\n\n%s: ", v->name, v->usage, v->name);
    buf_printf(out,
               "%s%s",
               v->about != NULL ? v->about : v->summary,
               v->about != NULL ? "" : ".\n");
    for (const struct option *o = v->options; o->name != NULL; o++) {
        buf_printf(out, "  %s", o->name);
        if (o->value != NULL) {
            buf_printf(out, " %s", o->value);
        }
        buf_append_text(out, "\n      ");
        append_meaning(o, "\n      ", out);
        buf_append_text(out, "\n");
    }
    if (v->behind != NULL) {
        buf_printf(out, "\n%s", v->behind);
    }
    if (has_amounts(v)) {
        buf_printf(out, "\n%s", about_values);
    }
}

void manual_help(struct buf *out)
{
    buf_printf(out, "Usage: dougong VERB [options]\n\n%s\n", about_all);
    for (const struct verb *v = verbs; v < VERBS_END; v++) {
        buf_printf(out, "  %-14s%s\n", v->name, v->summary);
    }
    buf_printf(out,
               "\n`dougong VERB --help` shows the options of a verb, and `man dougong` all.\n"
               "\nExit status: %s",
               exit_status);
}

/* ---- man ------------------------------------------------------------------------------------- */

/*
 * Appends text, escaping what is special to roff: dashes, backslashes, and a dot or apostrophe at
 * the start of a line.
 */
static void append_roff(const char *text, struct buf *out)
{
    for (const char *p = text; *p != '\0'; p++) {
        bool begins_line = p == text || p[-1] == '\n';
        if (begins_line && (*p == '.' || *p == '\'')) {
            buf_append_text(out, "\\&");
        }
        if (*p == '\\') {
            buf_append_text(out, "\\e");
        } else if (*p == '-') {
            buf_append_text(out, "\\-");
        } else {
            buf_append(out, p, 1);
        }
    }
}

static void append_man_option(const struct option *o, struct buf *out)
{
    struct buf text = buf_empty(TEXT_BYTES_MAX);
    append_meaning(o, "\n", &text);
    buf_append(&text, "", 1);
    buf_append_text(out, ".TP\n\\fB");
    append_roff(o->name, out);
    buf_append_text(out, "\\fR");
    if (o->value != NULL) {
        buf_printf(out, " \\fI%s\\fR", o->value);
    }
    buf_append_text(out, "\n");
    append_roff((const char *)text.data, out);
    buf_append_text(out, "\n");
    buf_deinit(&text);
}

static void append_man_verb(const struct verb *v, struct buf *out)
{
    buf_append_text(out, ".SS ");
    append_names(v, section_end(v), ", ", out);
    buf_append_text(out, "\n");
    for (const struct verb *each = v; each < section_end(v); each++) {
        buf_printf(out, ".PP\n\\fB%s\\fR\n", each->name);
        append_roff(each->about != NULL ? each->about : each->summary, out);
        buf_append_text(out, each->about != NULL ? "" : ".\n");
    }
    for (const struct option *o = v->options; o->name != NULL; o++) {
        append_man_option(o, out);
    }
    if (v->behind != NULL) {
        buf_append_text(out, ".PP\n");
        append_roff(v->behind, out);
    }
}

void manual_man(const char *version, struct buf *out)
{
    buf_printf(out,
               ".TH DOUGONG 1 \"\" \"dougong %s\" \"User Commands\"\n"
               ".SH NAME\ndougong \\- replicated store that speaks the Redis protocol\n"
               ".SH SYNOPSIS\n.nf\n",
               version);
    for (size_t i = 0; i < COUNT_OF(verbs); i++) {
        buf_printf(out, "\\fBdougong\\fR %s", verbs[i].name);
        append_roff(verbs[i].usage, out);
        buf_append_text(out, "\n");
    }
    buf_append_text(out, ".fi\n.SH DESCRIPTION\n");
    append_roff(about_all, out);
    buf_append_text(out, ".PP\n");
    append_roff(about_values, out);
    buf_append_text(out, ".SH VERBS\n");
    for (const struct verb *v = verbs; v < VERBS_END; v = section_end(v)) {
        append_man_verb(v, out);
    }
    buf_append_text(out, ".SH EXIT STATUS\n");
    append_roff(exit_status, out);
    buf_append_text(out, ".SH SEE ALSO\n\\fBredis\\-cli\\fR(1)\n");
}

/* ---- bash ------------------------------------------------------------------------------------ */

void manual_bash(struct buf *out)
{
    buf_append_text(out,
                    "# What bash completes behind `dougong`.\n"
                    "_dougong() {\n"
                    "    local current=${COMP_WORDS[COMP_CWORD]} words\n"
                    "    if [[ ${COMP_WORDS[COMP_CWORD - 1]} == --data ]]; then\n"
                    "        compopt -o filenames\n"
                    "        mapfile -t COMPREPLY < <(compgen -d -- \"$current\")\n"
                    "        return\n"
                    "    fi\n"
                    "    if [[ ${COMP_WORDS[COMP_CWORD - 1]} == --config ]]; then\n"
                    "        compopt -o default\n"
                    "        return\n"
                    "    fi\n"
                    "    case $COMP_CWORD:${COMP_WORDS[1]} in\n"
                    "        1:* | 2:help) words='");
    append_names(verbs, VERBS_END, " ", out);
    buf_append_text(out, " --version --help' ;;\n");
    for (const struct verb *v = verbs; v < VERBS_END; v = section_end(v)) {
        buf_append_text(out, "        *:");
        append_names(v, section_end(v), " | *:", out);
        buf_append_text(out, ") words='");
        for (const struct option *o = v->options; o->name != NULL; o++) {
            buf_printf(out, "%s ", o->name);
        }
        buf_append_text(out, "--help'");
        if (strstr(v->usage, "FILE") != NULL) {
            buf_append_text(
                out,
                "\n            [[ $current == -* ]] || { words=; compopt -o default; }");
        }
        buf_append_text(out, " ;;\n");
    }
    buf_append_text(out,
                    "        *) words= ;;\n"
                    "    esac\n"
                    "    mapfile -t COMPREPLY < <(compgen -W \"$words\" -- \"$current\")\n"
                    "}\n"
                    "complete -F _dougong dougong\n");
}

/* ---- docs/reference/configuration.md
 * ------------------------------------------------------------------- */

void manual_markdown(struct buf *out)
{
    buf_printf(out,
               "# Configuration\n\n"
               "`dougong server` also takes its options from [a file and from "
               "variables](../operate/config-file.md).\n"
               "If an option is repeated, the last value counts, except that each `--listen` or\n"
               "`--join` adds an address.\n\n%s\n"
               "This page is made by `tools/configuration-doc` from the table that the "
               "program itself reads.\n",
               about_values);
    for (const struct verb *v = verbs; v < VERBS_END; v = section_end(v)) {
        buf_append_text(out, "\n## ");
        append_names(v, section_end(v), ", ", out);
        buf_append_text(out, "\n\n");
        for (const struct verb *each = v; each < section_end(v); each++) {
            buf_printf(out, "    dougong %s%s\n", each->name, each->usage);
        }
        buf_append_text(out, v->options != no_options ? "\n| option | meaning |\n|---|---|\n" : "");
        for (const struct option *o = v->options; o->name != NULL; o++) {
            bool has_value = o->value != NULL;
            buf_printf(out,
                       "| `%s%s%s` | ",
                       o->name,
                       has_value ? " " : "",
                       has_value ? o->value : "");
            append_meaning(o, " ", out);
            buf_append_text(out, " |\n");
        }
    }
    buf_append_text(out, "\n## Exit status\n\n");
    buf_append_text(out, exit_status);
}
