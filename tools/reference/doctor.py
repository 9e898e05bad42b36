"""The page of the doctor's findings."""

from reference import failures, source
from reference.markdown import code, inline, paragraph, table, title

TABLE = "src/planning/doctor/findings.def"

INTRODUCTION = """
`dougong doctor` asks all nodes, and says what is wrong, why that matters, and what mends it. This page lists everything
that it can find. [Monitoring](../operate/monitoring.md) shows how to use it.

```console
$ dougong doctor --connect 10.0.0.1:7379,10.0.0.2:7379
The cluster needs attention; 3 of 3 nodes reported.

WARNING  Node 2 has a slow disk: a sync takes 61 ms.
  why    Each write waits until a majority has synced it.
  mend   Find what else uses the disk, or replace it. Meanwhile `dougong drain 2` moves work away,
         and `dougong drain 2 --undo` brings it back.
```

With `--json`, each finding has an `id`, which is its name on this page. The worst severity among the findings is the
doctor's verdict, and gives its [exit code](tools.md#doctor). A `note` leaves the cluster healthy. With a `warning`
it serves, but is at risk or slower than it could be. When it is `broken`, some commands or connections fail.

In a remedy, NODE stands for the number of the node. Give its commands the same `--connect` and credentials as the
doctor.

A node at `maxclients` still lets the doctor in. Up to 64 further connections may stay for 10 s, to log in, look at the
cluster, and send commands such as `CONFIG SET`, `CLIENT LIST` and `CLIENT KILL`. Each is refused at its first other
command, when it is silent for its first 200 ms or later for 2 s, or when a newer one needs its place.
"""


def page() -> list[str]:
    overview: list[list[str]] = []
    details: list[str] = []
    for row in source.rows(source.read(TABLE)):
        name, severity, _, when, why, mend = row.arguments
        # A finding may have several causes, each in a row of its own.
        if f"## {name}" not in details:
            summary = inline(when.partition(". ")[0].removesuffix(".") + ".")
            overview.append([f"[{code(name)}](#{name})", severity.lower(), summary])
            details.append(f"## {name}")
        details += [
            paragraph(f"**{severity.capitalize()}.** {inline(when)}"),
            paragraph(f"**Why it matters.** {inline(why)}"),
            paragraph(f"**Remedy.** {inline(mend)}"),
        ]
    header = ["Finding", "Usual severity", "When"]
    return [
        title("The doctor's findings", TABLE),
        INTRODUCTION,
        table(header, overview),
        *details,
        *failures.section(),
    ]
