#!/usr/bin/env python3
"""Shows that tools/reference-doc notices tables that have fallen behind the code."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tools"))

from reference import errors, limits, source  # noqa: E402
from reference.failures import TABLE, all_sources, complaints  # noqa: E402

CODES = 'CODE(ERR, INVALID, "a", "b")\nMESSAGE("ERR no ... here", "a", "b")\n'
SENDER = '#define BAD "ERR bad"\nvoid f(void) { fail(call, "ERR no %s here", name); }\n'
# More source beside SENDER, and the complaint that it must get, if any.
ERROR_CASES = [
    ("", None),
    ('void g(void) { fail(call, "NEWCODE " "it failed"); }', "b.c:1 sends the code NEWCODE"),
    ('void g(void) { fail(call, is_a ? "ERR a" : "NEWCODE b"); }', "the code NEWCODE"),
    ('#define NEW "NEWCODE it failed"', "the code NEWCODE"),
    ('const char *g(void) { return "NEWCODE it failed"; }', "the code NEWCODE"),
    ('void g(void) { append(out, "-NEWCODE it failed\\r\\n"); }', "the code NEWCODE"),
    ('const char *texts[] = {"ERR a", "NEWCODE b"};', "the code NEWCODE"),
    ('const char *help[] = {"KILL <id>", "LIST shows all"}; /* "NEWCODE a" */', None),
    ('void g(void) { log_line("COMMIT without a vote"); fail(call, "MAXLEN"); }', None),
]
TOPIC = "/* ---- Keys ---- */\n"


def error_complaints(table: str, more: str) -> str:
    return "\n".join(errors.complaints(list(source.rows(table)), {"a.c": SENDER, "b.c": more}))


def limit_rows(text: str) -> str:
    try:
        return "|".join(limits.topics(TOPIC + text)["Keys"][-1])
    except source.TableError as error:
        return str(error)


def forgotten_failures() -> list[tuple[str, str | None]]:
    """The tree itself must get no complaint, and each of these changes must get one."""
    sources = all_sources()
    ender = "static void kick(struct session *s)\n{\n    session_close(s);\n}\n"
    changes = [
        (TABLE, "", "", None),
        (errors.TABLE, "", 'CODE(NEW, OOM, "a", "b")\n', "doctor sees NEW"),
        (errors.TABLE, "", 'MESSAGE("ERR new ...", "a", "b")\n', "doctor sees ERR new"),
        ("src/base/protocol/jute.h", "ZK_OK =", "ZK_NEW =", "doctor sees NEW"),
        ("src/ports/front/idle.c", "", ender, "doctor sees idle:kick"),
        (TABLE, "ERR a lock has", "ERR a latch has", "does not have ERR a latch"),
        (TABLE, '"disk-full"', '"disk-gone"', "does not have disk-gone"),
        (TABLE, '"disk-full"', '""', "needs a finding"),
    ]
    return [
        ("\n".join(complaints(sources | {name: sources[name].replace(old, new, 1)})), wanted)
        for name, old, new, wanted in changes
    ]


def main() -> int:
    results = [(error_complaints(CODES, more), wanted) for more, wanted in ERROR_CASES]
    results += forgotten_failures()
    results += [
        (error_complaints(CODES + 'CODE(OLD, OOM, "a", "b")', ""), "never sends the code OLD"),
        (error_complaints(CODES + 'MESSAGE("ERR gone", "a", "b")', ""), "never sends 'gone'"),
        (limit_rows("#define LIMIT_A 1u\n"), "LIMIT_A needs a comment"),
        (limit_rows("/* Limits a. */\n#define LIMIT_A OTHER\n"), "not arithmetic"),
        (
            limit_rows(
                "/*\n * Limits a. B.\n *\n * C.\n */\n#define LIMIT_A_BYTES (3u * MIB / 2u)\n"
            ),
            "A|1.5 MiB|B.|`A_BYTES`",
        ),
    ]
    failures = [(got, wanted) for got, wanted in results if (wanted not in got if wanted else got)]
    for got, wanted in failures:
        print(f"FAIL wanted {wanted!r}, got {got!r}")
    print(f"{len(results) - len(failures)} passed, {len(failures)} failed")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
