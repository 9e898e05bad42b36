#include "config/manual.h"

#include <inttypes.h>

#include "config/options_table.h"

#define VERB_NAMES_MAX 6u
#define TEXT_BYTES_MAX (64u * KIB)

/* Describes verbs that share their options. The texts contain the line breaks that --help shows. */
struct verb {
    const char *names[VERB_NAMES_MAX + 1]; /* NULL-terminated */
    const char *usage;
    const char *about;
    const struct option *options;
    const char *behind; /* text shown after the options, or NULL */
};

static const char about_all[] =
    "A durable store that speaks the Redis protocol. Every acknowledged write is on disk.\n";

static const char exit_status[] =
    "0: done, or stopped on request. 1: a node could not start, a query or an order\n"
    "failed, or a node of local ended by itself. 2: wrong arguments. 70: halted to protect\n"
    "the data.\n";

static const struct verb verbs[] = {
    {
        .names = {"server"},
        .usage = "server --data DIR [options]",
        .about = "runs one node.\n",
        .options = options_server_table,
        .behind =
            "SIGTERM or SIGINT stops it, once the accepted commands are answered and its groups\n"
            "are handed over. SIGHUP makes it load changed certificates.\n",
    },
    {
        .names = {"local"},
        .usage = "local --data DIR [options]",
        .about =
            "runs a whole cluster on this machine, one process for each node, until Ctrl-C\n"
            "(or SIGTERM) stops all of them. A node that dies is not restarted; the others go on "
            "while\nthey are a majority. One that you start again yourself counts again.\n",
        .options = options_local_table,
    },
    {
        .names = {"status", "nodes", "groups", "transactions", "moves", "locate"},
        .usage = "status | nodes | groups | transactions | moves | locate KEY [options]",
        .about = "ask a running node who it is and whether\n"
                 "the cluster is healthy; which nodes there are; who leads which group; which "
                 "transactions\n"
                 "over several groups are open there; which copies are being made, and how fast; "
                 "where a key\n"
                 "is (-- KEY, if the key begins with two dashes).\n",
        .options = options_query_table,
    },
    {
        .names = {"locks"},
        .usage = "locks [options]",
        .about = "lists the named locks that are in use, each with its oldest holder, that\n"
                 "holder's token and lease, and the number of waiters.\n",
        .options = options_query_table,
    },
    {
        .names = {"hotkeys"},
        .usage = "hotkeys [options]",
        .about = "lists the ten most used keys of the whole cluster, with their reads and writes\n"
                 "per second.\n",
        .options = options_query_table,
    },
    {
        .names = {"ring"},
        .usage = "ring [options]",
        .about = "shows which node holds which groups, beside its share, or what would move if a\n"
                 "node joined or left. It changes nothing.\n",
        .options = options_ring_table,
    },
    {
        .names = {"drain"},
        .usage = "drain NODE [options]",
        .about = "moves the copies and leaderships of a node, named by its number or an address,\n"
                 "to other nodes, and waits for that. The node goes on serving clients.\n",
        .options = options_drain_table,
    },
    {
        .names = {"remove"},
        .usage = "remove NODE [options]",
        .about = "drains a node, dead or alive, takes it out of the cluster for good, and waits\n"
                 "for that. The node stops by itself.\n",
        .options = options_remove_table,
    },
    {
        .names = {"cert"},
        .usage = "cert --dir DIR [options]",
        .about =
            "makes certificates for TLS, signed by the authority in DIR/ca.crt and DIR/ca.key,\n"
            "which is made first if it is missing. It overwrites no file.\n",
        .options = options_cert_table,
    },
    {
        .names = {"rebuild"},
        .usage = "rebuild --data DIR [--keep-data]",
        .about = "for a node whose log or data is damaged, or has gone back in time: moves both\n"
                 "aside, to DIR/damaged.N. Start the node again then: it takes its data from the "
                 "others,\nof which a majority must run. For clusters of three nodes or more.\n"
                 "Run by root, it acts as the user who owns the node's files.\n",
        .options = options_rebuild_table,
    },
};

#define VERB_COUNT (sizeof verbs / sizeof verbs[0])

static void append_names(const struct verb *v, const char *between, struct buf *out)
{
    for (const char *const *name = v->names; *name != NULL; name++) {
        buf_append_text(out, name == v->names ? "" : between);
        buf_append_text(out, *name);
    }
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
    if (o->type == OPTION_NUMBER) {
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

static void append_help(const struct verb *v, struct buf *out)
{
    buf_append_text(out, "\n");
    append_names(v, ", ", out);
    buf_printf(out, ": %s", v->about);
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
        buf_printf(out, "  %s", v->behind);
    }
}

void manual_help(struct buf *out)
{
    for (size_t i = 0; i < VERB_COUNT; i++) {
        buf_printf(out, "%s dougong %s\n", i == 0 ? "Usage:" : "      ", verbs[i].usage);
    }
    buf_printf(out, "       dougong --version | --help\n\n%s", about_all);
    for (size_t i = 0; i < VERB_COUNT; i++) {
        append_help(&verbs[i], out);
    }
    buf_printf(out, "\nExit status: %s", exit_status);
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
    struct buf text;
    buf_init(&text, TEXT_BYTES_MAX);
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
    append_names(v, ", ", out);
    buf_append_text(out, "\n");
    append_roff(v->about, out);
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
    for (size_t i = 0; i < VERB_COUNT; i++) {
        buf_append_text(out, "\\fBdougong\\fR ");
        append_roff(verbs[i].usage, out);
        buf_append_text(out, "\n");
    }
    buf_append_text(out, "\\fBdougong\\fR \\-\\-version | \\-\\-help\n.fi\n.SH DESCRIPTION\n");
    append_roff(about_all, out);
    buf_append_text(out, ".SH VERBS\n");
    for (size_t i = 0; i < VERB_COUNT; i++) {
        append_man_verb(&verbs[i], out);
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
                    "    case $COMP_CWORD:${COMP_WORDS[1]} in\n"
                    "        1:*) words='");
    for (size_t i = 0; i < VERB_COUNT; i++) {
        append_names(&verbs[i], " ", out);
        buf_append_text(out, " ");
    }
    buf_append_text(out, "--version --help' ;;\n");
    for (size_t i = 0; i < VERB_COUNT; i++) {
        buf_append_text(out, "        *:");
        append_names(&verbs[i], " | *:", out);
        buf_append_text(out, ") words='");
        for (const struct option *o = verbs[i].options; o->name != NULL; o++) {
            buf_printf(out, "%s%s", o == verbs[i].options ? "" : " ", o->name);
        }
        buf_append_text(out, "' ;;\n");
    }
    buf_append_text(out,
                    "        *) words= ;;\n"
                    "    esac\n"
                    "    mapfile -t COMPREPLY < <(compgen -W \"$words\" -- \"$current\")\n"
                    "}\n"
                    "complete -F _dougong dougong\n");
}

/* ---- docs/configuration.md ------------------------------------------------------------------- */

void manual_markdown(struct buf *out)
{
    buf_append_text(out,
                    "# Configuration\n\n"
                    "All options are given on the command line; there is no configuration file.\n"
                    "The service takes them from `DOUGONG_OPTIONS` in `/etc/default/dougong`.\n"
                    "Sizes may end in `kb`, `mb` or `gb`. If an option is repeated, the last\n"
                    "value counts, except that each `--listen` or `--join` adds an address.\n\n"
                    "This page is made by `tools/configuration-doc` from the table that the "
                    "program itself reads.\n");
    for (size_t i = 0; i < VERB_COUNT; i++) {
        const struct verb *v = &verbs[i];
        buf_append_text(out, "\n## ");
        append_names(v, ", ", out);
        buf_printf(out, "\n\n    dougong %s\n\n", v->usage);
        buf_append_text(out, "| option | meaning |\n|---|---|\n");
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
