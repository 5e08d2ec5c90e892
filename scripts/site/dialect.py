"""MkDocs hooks that make Python-Markdown read the pages as GitHub does."""
import re

from mkdocs.config.defaults import MkDocsConfig

FENCED_BLOCK = re.compile(r"(^```.*?^```$)", re.M | re.S)
LANGUAGES = {"jsonc": "js", "ndjson": "json"}  # Pygments lacks these.


def anchor_of(heading: str, separator: str) -> str:
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", separator)


def convert_block(block: str) -> str:
    """The words after a fence's language, as in "json response 409", become the block's title."""
    opening, _, rest = block.partition("\n")
    language, _, words = opening.removeprefix("```").partition(" ")
    title = re.sub(r"^get ", "GET ", words)
    title = re.sub(r"^request ", "request to ", title)
    option = f' title="{title[0].upper()}{title[1:]}"' if title else ""
    return f"```{LANGUAGES.get(language, language)}{option}\n{rest}"


def convert_prose(text: str) -> str:
    """Python-Markdown needs four spaces before a nested list, and before a list item's further paragraphs."""
    return re.sub(r"^ {2,3}(?=\S)", "    ", text, flags=re.M)


def on_config(config: MkDocsConfig) -> None:
    config.mdx_configs["toc"]["slugify"] = anchor_of


def on_page_markdown(markdown: str, **_: object) -> str:
    parts = FENCED_BLOCK.split(markdown)
    return "".join(convert_block(part) if part.startswith("```") else convert_prose(part) for part in parts)


def on_page_content(html: str, **_: object) -> str:
    """In a table's cell, Python-Markdown leaves the backslash of an escaped bar in code."""
    return re.sub(r"<td>.*?</td>", lambda cell: cell[0].replace("\\|", "|"), html)
