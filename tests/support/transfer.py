"""What the scenarios of import and export share: running `grizzly`, and exact comparison of rows."""
import itertools
import os
import subprocess

from support.harness import SANITIZER_MARKS

numbers = itertools.count()


def fresh_name():
    return "t%d_%d" % (os.getpid(), next(numbers))


def save(c, content, name=None):
    path = os.path.join(c.ctx.directory, name or fresh_name())
    with open(path, "wb") as f:
        f.write(content.encode() if isinstance(content, str) else content)
    return path


def command(c, *words):
    return [os.path.join(c.ctx.build_dir, "grizzly"), "--data-dir", c.data_dir, *words]


def grizzly(c, *words, code=0, says=(), stdin=b""):
    """Checks the exit code unless code is None, and that stderr has each text of says."""
    done = subprocess.run(command(c, *words), input=stdin, capture_output=True, env=c.environment(), check=False)
    done.stderr = done.stderr.decode(errors="replace")
    assert not any(mark in done.stderr for mark in SANITIZER_MARKS), done.stderr
    assert code in (None, done.returncode) and all(text in done.stderr for text in says), \
        (words, done.returncode, done.stderr)
    return done


def rows_of(c, table):
    return c.ok('SELECT * FROM "%s"' % table)["rows"]


def columns_of(c, table):
    rows = c.ok("SELECT name, type FROM pragma_table_info(?)", [table])["rows"]
    return ", ".join(" ".join(row).rstrip() for row in rows)


def assert_same(got, expected):
    """1 and 1.0 differ."""
    assert repr(got) == repr(expected), "got %.600r, expected %.600r" % (got, expected)
