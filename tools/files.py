"""Which files make up the tree."""

import hashlib
import os
import re
import subprocess
from collections.abc import Iterable
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
UNTRACKED = (ROOT / "build", ROOT / ".git")
# In C: a comment, a string of one or more adjacent literals, or a character.
LITERAL = r'"(?:\\.|[^"\\\n])*"'
COMMENT_OR_TEXT = re.compile(
    rf"/\*.*?\*/|//[^\n]*|{LITERAL}(?:[\s\\]*{LITERAL})*|'(?:\\.|[^'\\\n])+'", re.DOTALL
)


def tracked() -> list[str]:
    """What git holds or would take; without git, all but build/."""
    listed = subprocess.run(
        ["git", "ls-files", "-co", "--exclude-standard", "-z"], cwd=ROOT, capture_output=True
    )
    if listed.returncode == 0:
        return sorted(n for n in listed.stdout.decode().split("\0") if n and (ROOT / n).is_file())
    found = []
    for folder, folders, files in os.walk(ROOT):
        folders[:] = [f for f in folders if Path(folder, f) not in UNTRACKED]
        found += [str(Path(folder, f).relative_to(ROOT)) for f in files]
    return sorted(found)


def hash_of_texts(texts: Iterable[str]) -> str:
    return hashlib.sha256("\0".join(texts).encode()).hexdigest()[:32]


def hash_of_file(name: str) -> str:
    """The hash covers its name, its bytes, and whether it exists and may be executed."""
    path = ROOT / name
    content = hashlib.sha256(path.read_bytes()).hexdigest() if path.is_file() else ""
    return hash_of_texts([name, content, str(os.access(path, os.X_OK))])


def lines_of(path: Path) -> list[str]:
    """Returns the lines of a table that are neither empty nor comments."""
    lines = [line.strip() for line in path.read_text().splitlines()]
    return [line for line in lines if line and not line.startswith("#")]


def interpreter(name: str) -> str:
    """The first line of a script; empty for all other files."""
    with (ROOT / name).open("rb") as file:
        start = file.readline(80)
    return start.decode(errors="replace").strip() if start.startswith(b"#!") else ""


def python(names: list[str]) -> list[str]:
    return [n for n in names if n.endswith(".py") or "python" in interpreter(n)]


def shell(names: list[str]) -> list[str]:
    return [n for n in names if n.endswith(".sh") or interpreter(n).endswith("sh")]
