"""What the tests of the Python packages share, with or without Django."""

import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from harness import lib

PACKAGE = lib.ROOT / "clients/django"

# This runs on import, so that a test can import the packages below this module.
sys.path.insert(0, str(PACKAGE))


def urls_of(cluster: Any, database: int = 0) -> list[str]:
    return [f"redis://127.0.0.1:{node.port}/{database}" for node in cluster.nodes]


def examples_in(page: str) -> list[str]:
    """The blocks of Python in a page of the manual."""
    blocks = (lib.ROOT / "docs" / page).read_text().split("```python\n")[1:]
    return [block.partition("```")[0] for block in blocks]


def sample_user() -> list[str]:
    """The command of docs/operate/users.md that adds the user shop, whose password is s3cret."""
    return re.findall(r"ACL SETUSER shop .*", (lib.ROOT / "docs/operate/users.md").read_text())[
        0
    ].split()


def install(client: str) -> tuple[Path, list[str]]:
    """Installs a folder of clients from git. Returns where it went, and the packages it needs."""
    folder = Path(lib.temp_dir())
    shutil.copytree(PACKAGE.parent, folder / "repository/clients")
    git = ["git", "-C", "repository", "-c", "user.name=test", "-c", "user.email=test@example.org"]
    pip = [sys.executable, *"-m pip install --no-index --no-deps --no-build-isolation".split()]
    for words in (
        [*git, "init"],
        [*git, "add", "."],
        [*git, "commit", "--no-gpg-sign", "-m", "all"],
        [*pip, "--target=site", f"git+file://{folder}/repository#subdirectory=clients/{client}"],
    ):
        done = subprocess.run(words, cwd=folder, capture_output=True, text=True)
        lib.check_eq(done.returncode, 0, f"{words}: {done.stderr}")
    metadata = next(folder.glob("site/*.dist-info/METADATA")).read_text()
    return folder / "site", re.findall(r"Requires-Dist: (\w+)", metadata)


@contextmanager
def raises(kind: type[BaseException], text: str = "") -> Iterator[None]:
    try:
        yield
    except kind as error:
        lib.check(type(error) is kind and text in str(error), f"{error!r} is not {kind} {text!r}")
    else:
        lib.check(False, f"no {kind.__name__} was raised")
