"""Reads the pages of the documentation: their chapters and code blocks. It also prepares a place to run those."""
import os
import pathlib
import re
import stat

FENCE = re.compile(r"^```(\w+)[ ]*([^\n]*)\n(.*?)^```$", re.M | re.S)
URL_PATH = re.compile(r"http://127\.0\.0\.1:\d+(/[\w/-]*)?")
RECIPE_OF_CLIENT = {"django": "Django", "sqlalchemy": "SQLAlchemy", "go": "Go",
                    **dict.fromkeys(("proxy", "knex", "kysely", "drizzle", "prisma"), "JavaScript")}


def read_document(c, name):
    with open(os.path.join(c.ctx.source_dir, name), encoding="utf-8") as f:
        return f.read()


def blocks(text):
    """[(language, [words], body)] of the fenced blocks, in order."""
    return [(m.group(1), m.group(2).split(), m.group(3)) for m in FENCE.finditer(text)]


def chapter(text, heading):
    """What stands below a heading of the second level."""
    return text.split("\n## %s\n" % heading)[1].split("\n## ")[0]


def pasted_paths(text):
    """The paths of the drivers' URLs in the fenced blocks, in order."""
    paths = (path for _, _, body in blocks(text) for path in URL_PATH.findall(body))
    return [path or "/" for path in paths if not path or path.endswith("/")]


def recommended_path(source_dir, client):
    """The path, such as "/", of the first URL that the manual in source_dir has a user of the client paste.

    The client is "grizzlydb" or a key of RECIPE_OF_CLIENT. A recipe without a URL uses the one that all recipes export.
    """
    docs = pathlib.Path(source_dir, "docs")
    if client == "grizzlydb":
        return pasted_paths((docs / "develop/python-driver.md").read_text(encoding="utf-8"))[0]
    page = (docs / "start/connect.md").read_text(encoding="utf-8")
    return pasted_paths(chapter(page, RECIPE_OF_CLIENT[client]) + chapter(page, "Create the tokens"))[0]


def checkout(c):
    """A directory that looks like a checkout that has been built; its cluster is not afraid of a busy machine."""
    if not os.stat(c.ctx.source_dir).st_mode & stat.S_IWUSR:
        c.ctx.skip("the source tree is read-only, as in make distcheck: nobody starts a cluster from there")
    directory = os.path.join(c.ctx.directory, "checkout")
    c.data_dir = os.path.join(directory, "data")
    os.makedirs(c.data_dir)
    os.symlink(os.path.join(c.ctx.source_dir, "scripts"), os.path.join(directory, "scripts"))
    os.symlink(c.ctx.build_dir, os.path.join(directory, "build"))
    c.config["heartbeat"] = {"interval_ms": 100, "misses": 30}
    c.write_config()
    return directory


def commands_in_prose(text):
    """The calls of our programs and scripts that stand in backticks, outside the fenced blocks."""
    spans = re.findall(r"`([^`]+)`", re.sub(r"^ *```.*?^ *```", "", text, flags=re.M | re.S))
    calls = (" ".join(span.split()).removeprefix("sudo ") for span in spans)
    return [call for call in calls if re.match(r"(grizzly(-supervisor)?|scripts/[\w-]+\.sh) ", call)]
