"""An MkDocs hook that draws the Mermaid diagrams with Graphviz and mscgen, because Debian 12 has no Mermaid.

It translates only the syntax that the manual uses. Any other line fails the build, so no picture silently loses a part.
"""
import base64
import html
import re
import subprocess

from mkdocs.exceptions import PluginError
from mkdocs.structure.pages import Page

FILL = "#efebe9"
GRAPH_STYLE = f"""
    graph [fontname=Arial, fontsize=12, compound=true, labelloc=b, labeljust=l, color=gray, ranksep=0.4]
    node [fontname=Arial, fontsize=12, shape=box, style="rounded,filled", fillcolor="{FILL}"]
    edge [fontname=Arial, fontsize=11]"""
NODE = r"\w+(?:\(?\[[^]]+\]\)?)?"
EDGE = re.compile(rf"(?P<tail>{NODE}) (?:-[-.] (?P<label>[^>]+) )?(?P<arrow>-{{2,}}>|-?\.->) (?P<head>{NODE})")


def quoted(text: str) -> str:
    return '"' + text.replace('"', '\\"').replace("<br/>", "\\n") + '"'


def split_node(text: str) -> tuple[str, str]:
    """Returns the name and the Graphviz attributes of a node such as store[(Database)]."""
    name, _, label = text.partition("[")
    shape = ", shape=cylinder" if label.startswith("(") else ""
    label = label.strip("()]").strip('"')
    return name.rstrip("("), f"label=<{label}>{shape}" if label else ""


def flowchart(lines: list[str]) -> list[str]:
    statements = []
    subgraph = None
    first_nodes: dict[str, str] = {}  # In Graphviz, an arrow to a subgraph must aim at one of its nodes.
    for line in lines:
        if match := re.fullmatch(r"subgraph (\w+) \[(.+)\]", line):
            subgraph = match[1]
            statements.append(f"subgraph cluster_{subgraph} {{ label={quoted(match[2])}")
        elif line == "end":
            subgraph = None
            statements.append("}")
        elif match := EDGE.fullmatch(line):
            tail, tail_attributes = split_node(match["tail"])
            head, head_attributes = split_node(match["head"])
            label = (match["label"] or "").strip('"')
            attributes = f"label={quoted(' ' + label)}" if label else ""
            if "." in match["arrow"]:
                attributes += " style=dashed"
            if head in first_nodes:
                attributes += f" lhead=cluster_{head}"
                head = first_nodes[head]
            if subgraph:
                first_nodes.setdefault(subgraph, tail)
            statements += [f'"{tail}" [{tail_attributes}]', f'"{head}" [{head_attributes}]',
                           f'"{tail}" -> "{head}" [{attributes}]']
        else:
            raise ValueError(line)
    return statements


def sequence_diagram(lines: list[str]) -> list[str]:
    dividers = {"par": "in parallel", "and": "and", "end": ""}
    participants, rows = [], []
    for line in lines:
        if match := re.fullmatch(r"participant (\w+) as (.+)", line):
            participants.append(f"{match[1]} [label={quoted(match[2])}]")
        elif match := re.fullmatch(r"(\w+)(--?)>>(\w+): (.+)", line):
            arrow = "=>" if match[2] == "-" else ">>"
            rows.append(f"{match[1]} {arrow} {match[3]} [label={quoted(match[4])}]")
        elif match := re.fullmatch(r"Note over (\w+)(?:,(\w+))?: (.+)", line):
            rows.append(f'{match[1]} box {match[2] or match[1]} [label={quoted(match[3])}, textbgcolor="{FILL}"]')
        elif line in dividers:
            rows.append(f"--- [label={quoted(dividers[line])}]")
        else:
            raise ValueError(line)
    return [", ".join(participants), *rows]


def draw(source: str) -> bytes:
    """Returns the diagram as SVG, or raises ValueError with a line that it cannot translate."""
    kind, *lines = (line.strip() for line in source.splitlines() if line.strip())
    if kind == "flowchart TB":
        command = ["dot", "-Tsvg"]
        program = "\n".join(["digraph {", GRAPH_STYLE, *flowchart(lines), "}"])
    elif kind == "sequenceDiagram":
        command = ["mscgen", "-T", "svg", "-o", "-"]
        program = ";\n".join(["msc { width=720", *sequence_diagram(lines), "}"])
    else:
        raise ValueError(kind)
    return subprocess.run(command, input=program.encode(), stdout=subprocess.PIPE, check=True).stdout


def figure(block: re.Match[str]) -> str:
    """The diagram's source is the picture's text for screen readers."""
    picture = base64.b64encode(draw(block[1])).decode()
    text = html.escape(" ".join(block[1].split()))
    return f'<div class="diagram"><img alt="{text}" src="data:image/svg+xml;base64,{picture}"></div>'


def on_page_markdown(markdown: str, page: Page, **_: object) -> str:
    try:
        return re.sub(r"^```mermaid\n(.*?)^```$", figure, markdown, flags=re.M | re.S)
    except (ValueError, subprocess.CalledProcessError) as error:
        raise PluginError(f"{page.file.src_uri}: scripts/site/diagrams.py cannot draw this: {error}") from error
