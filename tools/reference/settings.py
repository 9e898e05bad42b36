"""The page of the settings that CONFIG SET can change, from their rows."""

import re
from collections.abc import Iterator

from reference import source
from reference.markdown import code, table, title

TABLE_FILE = "src/command/admin/settings_table.c"
CHANGE = re.compile(r"(SETTING_\w+), +/\* Reaches (.*?)\. Lasts (.*?)\. \*/")
UNCHANGEABLE = {"SETTING_FIXED", "SETTING_IMMUTABLE", "SETTING_PROTECTED"}
MACRO = re.compile(r"(?m)^#define (\w+)\(((?:.*\\\n)*.*)")
ROW = re.compile(r'(?m)^    (?:(?P<macro>\w+)\(|\{\.name = )"(?P<name>[^"]+)".*(?:\n     .*)*')
HEADER = ["Setting", "A change reaches", "It lasts"]

INTRODUCTION = """
`CONFIG SET` changes these settings while the cluster runs. The [configuration file](../operate/config-file.md) takes
them too. Of a `CONFIG SET` and a start with an edited value, the later wins:

| If a change lasts | a value counts as edited if | and then holds for |
|---|---|---|
| while one of the nodes runs | this node had another at its last start, or its line is new or gone | the restarted node |
| for good | the same; a password, if it is new to the cluster | all nodes |

Such a change also reaches the nodes that restart or join later, unless edits have replaced it on all the others. A
client's [scope](admin-commands.md#client-scope) is usually the whole cluster. The settings that a restore or a standby
brings count as a `CONFIG SET`.
"""

REMARKS = """
- `tcp-keepalive` holds for new connections.
- Of `client-output-buffer-limit`, you can change the hard limit of `pubsub`, up to 128 MiB, as in `"pubsub 64mb 0 0"`.
- Only a restart can weaken `tls-cluster`.
- `requirepass` must be set by itself and outside `MULTI`.
- Until all nodes have been upgraded from 0.3.0, a value that does not last for good counts as edited if the node that
  took the command had started with another. Edit `maxclients` and `notify-keyspace-events` after the upgrade.
"""

THRESHOLDS = """
The settings of Redis' encodings and tables can be set and read back. They have no effect, because all replicas must
store the same bytes.
"""


def rows(are_thresholds: bool) -> Iterator[list[str]]:
    text = source.read(TABLE_FILE)
    macros = dict(MACRO.findall(text))
    changes = {m[1]: m for m in CHANGE.finditer(source.read(TABLE_FILE.replace(".c", ".h")))}
    for row in ROW.finditer(text):
        kind = re.search(r"\.change = (SETTING_\w+)", row[0] + macros.get(row["macro"], ""))
        if not kind or kind[1] in UNCHANGEABLE or (row["macro"] == "THRESHOLD") != are_thresholds:
            continue
        if kind[1] not in changes:
            raise source.TableError(f'{kind[1]} needs a comment "Reaches <whom>. Lasts <time>."')
        reach = "all nodes" if ".goes_by_pubsub" in row[0] else changes[kind[1]][2]
        yield [code(row["name"]), reach, changes[kind[1]][3]]


def page() -> list[str]:
    return [
        title("Settings", TABLE_FILE),
        INTRODUCTION,
        "## Settings with an effect",
        table(HEADER, sorted(rows(are_thresholds=False))),
        REMARKS,
        "## Settings without an effect",
        THRESHOLDS,
        table(HEADER, sorted(rows(are_thresholds=True))),
    ]
