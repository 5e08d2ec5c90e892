"""MkDocs hooks that choose the site's files, order its pages and check its anchors.

The site has every file that links lead to from the manual's index. Each keeps its path in the source tree, so links
that leave docs/ work unchanged, and the top README is the home page. A warning fails the build.
"""
import logging
import posixpath
import re
from collections.abc import Iterator
from pathlib import Path

from jinja2 import Environment
from mkdocs.config.defaults import MkDocsConfig
from mkdocs.structure.files import File, Files

TOP = Path(__file__).resolve().parents[2]
INDEX = "docs/README.md"
CODE = re.compile(r"^```.*?^```$|`[^`]+`", re.M | re.S)
LOCAL_LINK = re.compile(r"\]\((?!\w+:)([^)#\s]*)#?([^)\s]*)\)")
log = logging.getLogger("mkdocs.pages")


def read(page: str) -> str:
    return (TOP / page).read_text(encoding="utf-8")


def links(page: str, text: str) -> Iterator[tuple[str, str]]:
    """Yields the path from the top directory and the anchor of each link in a text of that page."""
    for target, anchor in LOCAL_LINK.findall(CODE.sub("", text)):
        path = posixpath.join(posixpath.dirname(page), target) if target else page
        yield posixpath.normpath(path), anchor


def linked_files() -> list[str]:
    found = [INDEX]
    for page in found:  # The list grows meanwhile.
        if not page.endswith(".md"):
            continue
        for path, _ in links(page, read(page)):
            if path.startswith(("/", "../")) or not (TOP / path).is_file():
                log.warning("%s links to %s, which is not a file of the source tree", page, path)
            elif path not in found:
                found.append(path)
    return found


def navigation() -> list[dict[str, object]]:
    """Each heading of the index becomes a section. A page that the index lists twice stays in the first."""
    sections: list[dict[str, object]] = []
    listed = {INDEX}
    for chapter in read(INDEX).split("\n## ")[1:]:
        heading, _, text = chapter.partition("\n")
        pages = []
        for path, _ in links(INDEX, text):
            if path.endswith(".md") and path not in listed:
                listed.add(path)
                pages.append(path)
        sections.append({heading: pages})
    return [*sections, {"All pages by task": INDEX}]


def on_config(config: MkDocsConfig) -> None:
    config.nav = navigation()


def on_files(files: Files, config: MkDocsConfig) -> None:
    for path in linked_files():
        files.append(File(path, str(TOP), config.site_dir, config.use_directory_urls))


def on_env(env: Environment, config: MkDocsConfig, files: Files) -> None:
    """Checks the anchors, which MkDocs 1.4 cannot do. All pages have been rendered at this point."""
    html = {file.src_uri: file.page.content for file in files.documentation_pages()}
    for page in html:
        for path, anchor in links(page, read(page)):
            if anchor and f' id="{anchor}"' not in html.get(path, ""):
                log.warning("%s links to %s#%s, which is not a heading", page, path, anchor)
