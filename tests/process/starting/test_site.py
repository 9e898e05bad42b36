#!/usr/bin/env python3
"""The site of `make docs` builds in strict mode, and works in a browser with no other host."""

import contextlib
import functools
import http.server
import re
import subprocess
import tempfile
import threading
from pathlib import Path
from urllib.parse import unquote

import helpers  # noqa: F401
from browser import Page
from lib import ROOT, Skipped, check, check_eq, long, run

WATCHDOG_SECONDS = 300
RELEASED_PAGES = """addresses backup blocking choosing commands config-file configuration connecting
    containers disk-format django eviction guarantees install locks monitoring moving nodes
    notifications operations performance placement protocol pubsub python ring rules scripts streams
    tls transactions tutorial upgrades users zookeeper""".split()
# Links to the manuals of these commits must go on working: 0.3.0, and the last before the floors.
LINKED_COMMITS = "1b56f47d", "ecdec730"
TOP_PAGES = "ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "README.md", "SECURITY.md"
ID = re.compile(r' id="([^"]+)"')
SCRATCH = tempfile.TemporaryDirectory()


@functools.cache
def site():
    done = subprocess.run([ROOT / "tools/build-site", SCRATCH.name], capture_output=True, text=True)
    check_eq(done.returncode, 0, f"the status of the build ({done.stderr})")
    return Path(SCRATCH.name)


class Quiet(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


@contextlib.contextmanager
def served():
    handler = functools.partial(Quiet, directory=site())
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/"
        server.shutdown()


@long("docs/", "mkdocs.yml", "tools/build-site", "tools/manual.py")
def test_each_link_leads_to_a_file_and_a_heading():
    """MkDocs checks neither headings nor the files of its theme."""
    pages = {path: path.read_text() for path in site().rglob("*.html") if path.name != "404.html"}
    broken = set()
    for page, text in pages.items():
        for path, heading in re.findall(r' (?:href|src)="(?!\w+:)([^"#]*)#?([^"]*)"', text):
            target = (page.parent / unquote(path)).resolve() if path else page
            if not target.exists() or (heading and f'id="{heading}"' not in pages[target]):
                broken.add(f"{page.relative_to(site())}: {path}#{heading}")
    check(len(pages) > len(RELEASED_PAGES) and not broken, f"broken links: {sorted(broken)}")


@long("docs/", "mkdocs.yml", "tools/build-site", "tools/manual.py")
def test_a_search_finds_a_command_without_another_host():
    with served() as url, Page(viewport={"width": 1400, "height": 900}) as page:
        page.do("goto", url)
        tabs = [text.strip() for text in page.do("texts", ".md-tabs__link")]
        check_eq(tabs, ["Home", "Start", "Build", "Operate", "Reference", "Internals"], "the parts")
        page.wait_for(".md-search-result__meta", "Type to start searching")
        page.do("type", ".md-search__input", "LOCK.ACQUIRE")
        best = ".md-search-result__item:first-child"
        page.wait_for(f'{best} [href*="lock-commands.html"][href$="#lockacquire"]', "LOCK.ACQUIRE")
        page.do("click", f"{best} > a")
        page.wait_for(".md-content #lockacquire", "LOCK.ACQUIRE")
        check_eq([r for r in page.do("requests") if not r.startswith(url)], [], "other hosts")


@long("docs/", "mkdocs.yml", "tools/build-site", "tools/manual.py")
def test_the_pages_of_the_last_release_lead_somewhere():
    check_eq([n for n in RELEASED_PAGES if not (site() / f"{n}.html").exists()], [], "lost pages")
    with served() as url, Page() as page:
        page.do("goto", f"{url}placement.html")
        page.do("waitForURL", f"{url}operate/growing.html")
        page.wait_for("h1", "Growing")


def git(*words):
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True)
    if done.returncode != 0:
        raise Skipped(f"the history is not here: {done.stderr}")
    return done.stdout


@functools.cache
def anchors_of(text):
    import markdown  # It comes with MkDocs, which only the long tier installs.

    return set(ID.findall(markdown.markdown(text, extensions=["toc", "pymdownx.superfences"])))


@long("docs/", "mkdocs.yml", "tools/build-site", *TOP_PAGES)
def test_the_headings_of_earlier_manuals_lead_somewhere():
    """Where a section has moved, an <a id="..."> beside a link to it keeps its old anchor."""
    wanted, lost = set(), set()
    for commit in LINKED_COMMITS:
        for name in git("ls-tree", "-r", "--name-only", commit, "docs", *TOP_PAGES).split():
            if name.endswith(".md"):
                place = name.removeprefix("docs/") if "/" in name else f"source/{name}"
                page = (site() / place.replace("README", "index")).with_suffix(".html")
                kept = set(ID.findall(page.read_text() if page.exists() else ""))
                anchors = anchors_of(git("show", f"{commit}:{name}"))
                wanted |= {f"{name}#{anchor}" for anchor in anchors}
                lost |= {f"{name}#{anchor}" for anchor in anchors - kept}
    check("docs/internals/rules.md#log" in wanted, "the old headings were not found")
    check_eq(sorted(lost), [], f"lost of {len(wanted)} headings")


run(
    [value for name, value in list(globals().items()) if name.startswith("test_")], WATCHDOG_SECONDS
)
