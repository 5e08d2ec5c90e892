"""Reads the pages of the documentation: their chapters and their code blocks."""
import os
import re

FENCE = re.compile(r"^```(\w+)[ ]*([^\n]*)\n(.*?)^```$", re.M | re.S)


def read_document(c, name):
    with open(os.path.join(c.ctx.source_dir, name), encoding="utf-8") as f:
        return f.read()


def blocks(text):
    """[(language, [words], body)] of the fenced blocks, in order."""
    return [(m.group(1), m.group(2).split(), m.group(3)) for m in FENCE.finditer(text)]


def chapter(text, heading):
    """What stands below a heading of the second level."""
    return text.split("\n## %s\n" % heading)[1].split("\n## ")[0]


def commands_in_prose(text):
    """The calls of our programs and scripts that stand in backticks, outside the fenced blocks."""
    spans = re.findall(r"`([^`]+)`", re.sub(r"^ *```.*?^ *```", "", text, flags=re.M | re.S))
    calls = (" ".join(span.split()).removeprefix("sudo ") for span in spans)
    return [call for call in calls if re.match(r"(grizzly(-supervisor)?|scripts/[\w-]+\.sh) ", call)]
