#!/usr/bin/env python3
"""tools/tidy-tree must find each mistake that is planted in a small tree, and nothing else."""

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent.parent
TOOLS = [
    "tools/tidy-tree",
    "tools/citations.py",
    "tools/decisions.py",
    "tools/files.py",
    "tools/levels.py",
    "tools/manual.py",
    "tools/parts.py",
    "tools/processors.py",
    "tools/terms.py",
]
LEVELS = "#define LEVELS_RELEASED 0\n    LEVEL_A = 1,\n    LEVEL_B = LEVEL_A,\n"
TREE = {
    "src/base/level.h": LEVELS,
    "tests/released/0/commit": "",
    "Makefile": "run:\n",
    "docs/terms.md": "| term | meaning |\n|---|---|\n| rule | a |\n",
    "docs/internals/rules/log.md": "## LOG\n\n- **LOG-1** A rule.\n",
    "docs/internals/rules.md": "[a](rules/log.md)\n",
    "docs/reference/options.md": "## Starting\n| `--data DIR` | |\n",
    "docs/reference/tools.md": "## server\n## status\n| `--json` | |\n## nodes\n| `--json` | |\n",
    "docs/reference/commands.md": "| `GET` | yes |\n| `XADD` | not yet |\n| `CLIENT ID` | yes |\n",
}
LONG = "word " * 24 + "x"
# The kind of file, its text, and the complaint that it must get, if any.
CASES = [
    ("c", "/* LOG-1, UTF-8 */", None),
    ("c", "/* LOG-2 */", "no rule LOG-2"),
    ("c", 'strstr(text, "unknown command");', "English of an error"),
    ("c", 'memmem(f(")"),\n  size,\n  "the clock of", 12);', ":1: decides by the English"),
    ("c", 'glob_matches(bytes_of_text("* too large: *"), text);', "English of an error"),
    ("c", 'strcmp(link->error.text, "full");', "English of an error"),
    ("c", "strstr(error->text, hint);", "English of an error"),
    ("c", 'strcmp(error.text, last) || strncmp(s, "-OOM ", 5) || f("no room");', None),
    ("c", 'bytes_equal_text(text, ERROR_SYNTAX); /* strstr(text, "no room") */', None),
    ("c", 'strcmp(job->command->name, "load");', "a command's name"),
    ("c", "const struct command *row; strcmp(row->container, names[i]);", "a command's name"),
    ("c", 'bytes_equal_nocase(c->args[0], "exec");', "a command's name"),
    ("c", 'strcmp(user->name, "default"); bytes_equal_nocase(c->args[1], "nx");', None),
    ("c", "long double sum;", "use struct float80"),
    ("c", "#include <math.h>\nx = sqrt(pow(y, 3));", ":2: pow differs"),
    ("c", "#include <math.h>\nenv->log(floor(x)); /* sin(x), long double */", None),
    ("c", "f(decode_u8(d), 1 + g(decode_u32(d)));", "two arguments draw or decode"),
    ("c", "f(x, prng_below(p, prng_next(p))); f(prng_next(p) ? prng_next(p) : 0, y);", None),
    ("py", "# G7", "no rule G7"),
    ("md", "TXN-8 says so.", "no rule TXN-8"),
    ("c", 'f("run dougong server --data DIR; use GET, CLIENT ID"); --count;', None),
    ("c", 'f("start it with --join");', "no option --join"),
    ("c", 'f("run `dougong "\n  "repair`");', "no command dougong repair"),
    ("c", 'f("ERR no; use XADD");', "no command XADD"),
    ("c", 'f("ERR see CLIENT IDS");', "no command CLIENT IDS"),
    ("md", "`dougong nodes --json`, `redis-cli --pipe`, `make run`, `XADD`, `--data`", None),
    ("md", "Give --fast.", "no option --fast"),
    ("md", "Give `--fast N`.", "no option --fast"),
    ("md", "```sh\n$ sudo dougong server --json\n```", "no option --json"),
    ("md", "Run:\n\n    make run && build/dougong drain 3", "no command dougong drain"),
    ("md", "```\n> LOG x\n```", "no command LOG"),
    ("md", "`redis-cli -p 1 LOG x`", "no command LOG"),
    ("md", "`redis-cli -p 1 GET.ALL x`", "no command GET.ALL"),
    ("md", '`DOUGONG_OPTIONS="--ipv6 --data x"`', "no option --ipv6"),
    ("md", "`room/gone.c`", "no file room/gone.c"),
    ("c", 'f("is it a dougong node? try dougong repair.");', "no command dougong repair"),
    ("c", 'f("run dougong server --json");', "no option --json"),
    ("md", "`make tea`", "no command make tea"),
    ("md", "`GETALL key`", "no command GETALL"),
    ("md", "[a](../docs/internals/rules/log.md#log), `tools/files.py`, `src/<room>`", None),
    ("md", "[a](rules.md)", "no page rules.md"),
    ("md", "[a](../docs/internals/rules/log.md#txn)", "no heading"),
    ("md", "`src/gone.c`", "no file src/gone.c"),
    ("md", f"{LONG[1:]}\n| {LONG} |\n\n    {LONG}\n```\n{LONG}\n```", None),
    ("md", f"{LONG[10:]} [a](../docs/internals/rules/log.md)", None),
    (
        "md",
        "| Term | Meaning |\n|---|---|\n| slot, read round | a |\n\n| file | b |\n| slot | c |",
        None,
    ),
    ("md", "| term | meaning |\n|---|---|\n| band | a |\n| band | b |", '"band" is defined'),
    ("md", "| term | meaning |\n|---|---|\n| turn, *Rules* | a |", "defined in docs/terms.md:3"),
    (
        "md",
        "| term | meaning |\n|---|---|\n| [rule](../docs/internals/rules/log.md) | a |",
        '"rule" is defined',
    ),
    ("c", 'int remind, maintenance; /* a stock client */ f("Bearer");', None),
    ("c", "/*\n */\nvoid node_mind_disk(void);", ':3: retired word "mind"'),
    ("h", "#define TENANTS_MAX 6", 'retired word "tenant"'),
    ("py", '"""A stock client."""\nf("Bearer")  # Never mind.', None),
    ("py", "class Errand: pass", 'retired word "errand"'),
    ("md", LONG, "121 columns"),
    ("md", f"- a\n  - b\n    {LONG}", "125 columns"),
]
# A page of the manual, its text, and the complaint that it must get, if any.
PAGES = [
    ("build/full.md", "\n" * 250, None),
    ("build/long.md", "\n" * 251, "251 lines"),
    ("operate/performance.md", "\n" * 151, "151 lines"),
    ("internals/long.md", "level 9\n" * 251, None),
    ("build/level.md", "\nBelow [level](full.md) 9 it fails.", ":2: names a level"),
    ("internals/rules/unlisted.md", "", "rules.md does not list it"),
    ("build/unlisted.md", "", "does not list it"),
]
OVERVIEWS = {
    "ARCHITECTURE.md": "\n" * 201,
    "src/README.md": "```\na b\n```\n| [a](f/a/README.md), [c](f/c/README.md) | `f/a`, `f/d` |",
    **{f"src/f/{room}/{name}": "" for room in "abc" for name in ("README.md", "meson.build")},
}
OF_OVERVIEWS = [
    "201 lines, at most 200",
    "the picture or the table lacks the room src/f/b",
    "the picture or the table lacks the room src/f/c",
    "no folder f/d",
]


def manual_failures():
    pages = {f"docs/{name}": text for name, text, _ in PAGES}
    index = {"docs/build/README.md": "[a](full.md), [b](long.md), [c](../build/level.md)"}
    said = tidy(TREE | pages | index).stdout.splitlines()
    for name, _, wanted in PAGES:
        got = [line for line in said if line.startswith(f"FAIL docs/{name}")]
        if len(got) != (wanted is not None) or (wanted and wanted not in got[0]):
            yield f"{name}: got {got}, wanted {wanted}"
    if "at most 36400" not in tidy(TREE | {"docs/README.md": "a\n" * 36_401}).stdout:
        yield "the manual may have no more than 36,400 words"
    said = tidy(TREE | OVERVIEWS).stdout.splitlines()
    if [line.partition(": ")[2] for line in said if line.startswith("FAIL")] != OF_OVERVIEWS:
        yield f"the overviews get {said}"


def tidy(texts: dict[str, str]) -> subprocess.CompletedProcess[str]:
    with tempfile.TemporaryDirectory() as root:
        for name in [*TOOLS, *texts]:
            Path(root, name).parent.mkdir(parents=True, exist_ok=True)
        for name in TOOLS:
            shutil.copy(ROOT / name, Path(root, name))
        for name, text in texts.items():
            Path(root, name).write_text(text)
        return subprocess.run([Path(root, TOOLS[0])], capture_output=True, text=True)


def main() -> int:
    planted = {f"src/case{i}.{kind}": text for i, (kind, text, _) in enumerate(CASES)}
    done = tidy(TREE | planted)
    statuses = (tidy(TREE).returncode, done.returncode)
    failures = [] if statuses == (0, 1) else [f"exit statuses {statuses}: {done.stderr}"]
    for name, (_, text, wanted) in zip(planted, CASES):
        got = [line for line in done.stdout.splitlines() if line.startswith(f"FAIL {name}:")]
        if len(got) != (wanted is not None) or (wanted and wanted not in got[0]):
            failures.append(f"{text!r}: got {got}, wanted {wanted}")
    full = TREE | {f"src/part{i}.c": "\n" * 500 for i in range(20)}
    if (
        tidy(full).returncode != 0
        or "src: 10001 lines" not in tidy(full | {"src/a.h": "\n"}).stdout
    ):
        failures.append("a folder may have 10,000 lines, and no more")
    divided = {f"src/shard/part{i}.c": "\n" * 500 for i in range(10)} | {"src/shard/a.h": "\n"}
    if "src/shard: 5001 lines" not in tidy(TREE | divided).stdout:
        failures.append("a divided room may have no more than 5,000 lines")
    draws = {"sim/a.c": "int pick(void)\n{\n    return prng_next(p);\n}\n"}
    if "b.c:1: two arguments" not in tidy(TREE | draws | {"sim/b.c": "f(pick(), pick());"}).stdout:
        failures.append("in the simulator, a function that draws counts as a draw")
    more = {"src/base/level.h": LEVELS + "    LEVEL_C = 2,\n    LEVEL_D,\n"}
    if tidy(TREE | more).stdout.count("until that level is released") != 2:
        failures.append("only one level may be unreleased")
    failures += manual_failures()
    for failure in failures:
        print(f"FAIL {failure}")
    print(f"{len(CASES) + len(PAGES) + 7 - len(failures)} passed, {len(failures)} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
