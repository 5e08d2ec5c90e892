"""The manual as a web site: scripts/build-site.sh."""
import base64
import functools
import http.server
import pathlib
import re
import shutil
import subprocess
import threading

from support import browser
from support.harness import scenario

NO_ASAN = "runs none of our programs"


class QuietHandler(http.server.SimpleHTTPRequestHandler):
    def log_message(self, *_):
        pass


def build_site(ctx, top):
    """The script would install what is missing, which a scenario must not do."""
    check = '. scripts/lib.sh; for p in "${site_packages[@]}"; do package_installed "$p" || echo "$p"; done'
    if missing := subprocess.check_output(["bash", "-c", check], cwd=top, text=True).split():
        ctx.skip("needs the Debian packages %s, which `make site` installs" % ", ".join(missing))
    site = pathlib.Path(ctx.directory, "site")
    return site, subprocess.run(["scripts/build-site.sh", "--out", site], cwd=top, capture_output=True, text=True,
                                check=False)


def build_small_site(ctx, page):
    top = pathlib.Path(ctx.directory, "top")
    shutil.copytree(pathlib.Path(ctx.source_dir, "scripts"), top / "scripts")
    (top / "docs").mkdir()
    (top / "docs" / "README.md").write_text("# Index\n\n## Start\n\n[Home](../README.md)\n")
    (top / "README.md").write_text("# Home\n\n%s\n" % page)
    return build_site(ctx, top)


@scenario(start=False, timeout_s=180, no_asan=NO_ASAN)
def every_page_is_rendered(ctx):
    top = pathlib.Path(ctx.source_dir)
    site, done = build_site(ctx, top)
    assert done.returncode == 0, done.stderr
    for source in [top / "README.md", top / "CHANGELOG.md", top / "docs/README.md", *top.glob("docs/*/*.md")]:
        path = site / str(source.relative_to(top).with_suffix(".html")).replace("README", "index")
        text, page = source.read_text(), path.read_text()
        assert "```" not in page and not re.search(r'(src=|<link [^>]*href=)"(https?:)?//', page), source
        assert page.count("<table>") == text.count("\n|---"), source
        assert page.count('class="diagram"') == text.count("```mermaid"), source
        assert page.count('class="filename">Request') == text.count("```json request"), source
    line_breaks = (top / "docs/reference/settings.md").read_text().count("\\\n")
    assert (site / "docs/reference/settings.html").read_text().count("<br") == line_breaks > 0
    menu = re.findall(r'href="docs/\w+/(\w+)\.html" class="md-nav__link"', (site / "index.html").read_text())
    assert menu[:5] == ["tour", "connect", "transactions", "locks", "production"]


@scenario(start=False, timeout_s=60, no_asan=NO_ASAN)
def diagrams_keep_their_labels(ctx):
    diagrams = ('flowchart TB\na([Ant]) -- "Bee" --> b[(Cat)]',
                "sequenceDiagram\nparticipant A as Ant\nA->>A: Bee\nNote over A: Cat")
    site, done = build_small_site(ctx, "\n\n".join("```mermaid\n%s\n```" % diagram for diagram in diagrams))
    assert done.returncode == 0, done.stderr
    pictures = re.findall(r'base64,(.*?)"', (site / "index.html").read_text())
    labels = [sorted(re.findall(rb"(\w+)\s*</text>", base64.b64decode(picture))) for picture in pictures]
    assert labels == [[b"Ant", b"Bee", b"Cat"]] * 2


@scenario(start=False, timeout_s=60, no_asan=NO_ASAN, cases={
    "link": ("[a](gone.md)", "gone.md"), "anchor": ("[a](docs/README.md#gone)", "#gone"),
    "diagram": ("```mermaid\nflowchart TB\na <--> b\n```", "a <--> b")})
def the_build_fails_at_a_broken(ctx, page, named):
    _, done = build_small_site(ctx, page)
    assert done.returncode == 1 and named in done.stderr, done.stderr


@scenario(start=False, no_asan=NO_ASAN)
def a_directory_with_other_files_is_not_emptied(ctx):
    other = pathlib.Path(ctx.directory, "site", "other")
    other.mkdir(parents=True)
    _, done = build_small_site(ctx, "")
    assert done.returncode == 1 and other.exists(), done.stderr


@scenario(start=False, timeout_s=120, no_asan=NO_ASAN)
def search_works_without_other_hosts(ctx):
    if not browser.is_installed():
        ctx.skip("chromedriver is not installed")
    site, done = build_small_site(ctx, "## Timeouts\n\nRaise `query.turn_ms`.")
    assert done.returncode == 0, done.stderr
    handler = functools.partial(QuietHandler, directory=site)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        with browser.Browser(ctx.environment(), 40 * ctx.slow) as b:
            b.look("light", 1300)
            b.open("http://127.0.0.1:%d/docs/" % server.server_port)
            b.wait_for("Type to start", ".md-search-result__meta")
            b.type(".md-search__input", "turn_ms")
            b.wait_for("Timeouts", ".md-search-result__list")
            assert b.errors() == []
        server.shutdown()
