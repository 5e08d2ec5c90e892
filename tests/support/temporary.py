"""Runs `grizzly-supervisor temporary` with a TMPDIR inside the scenario's directory."""
import json
import os
import subprocess

from support.client import Client
from support.cluster import tagged_pids

PREFIX = "grizzly-temporary-"


def tmpdir(ctx):
    path = os.path.join(ctx.directory, "tmp")
    os.makedirs(path, exist_ok=True)
    return path


def environment(ctx, **variables):
    return {**ctx.environment(), "TMPDIR": tmpdir(ctx), **variables}


def words_of(ctx, *words):
    return [os.path.join(ctx.build_dir, "grizzly-supervisor"), "temporary", *map(str, words)]


def start(ctx, *words, **variables):
    return subprocess.Popen(words_of(ctx, *words), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                            stderr=subprocess.PIPE, env=environment(ctx, **variables), cwd=ctx.directory,
                            start_new_session=True)


def finish(ctx, process, code=0, text=None):
    """Ends the standard input with the text, and returns the finished process."""
    out, err = process.communicate(text, timeout=30 * ctx.patience)
    assert process.returncode == code and "Sanitizer" not in err, (process.args, process.returncode, out, err)
    return subprocess.CompletedProcess(process.args, code, out, err)


def run(ctx, *words, code=0, text=None, **variables):
    return finish(ctx, start(ctx, *words, **variables), code, text)


class Served:
    """A run without a command, once it has printed its line."""

    def __init__(self, ctx, process):
        line = process.stdout.readline()
        assert line, process.stderr.read()
        self.ctx, self.process, self.access = ctx, process, json.loads(line)
        self.data_dir, self.port = self.access["data_dir"], int(self.access["url"].rsplit(":", 1)[1])

    def rows(self, sql):
        answer = Client("127.0.0.1", self.port, self.access["token"], 30 * self.ctx.slow, False).query(sql)
        answer.must()
        return answer.json.get("rows")

    def finish(self):
        return finish(self.ctx, self.process)


def serve(ctx, *words, **variables):
    return Served(ctx, start(ctx, *words, **variables))


def own_pids(ctx, *clusters):
    """The scenario's processes, except those of these ordinary clusters."""
    others = {pid for c in clusters for pid in (c.supervisor.pid, *c.pids().values())}
    return set(tagged_pids(ctx.directory)) - others


def assert_nothing_remains(ctx, *clusters):
    assert os.listdir(tmpdir(ctx)) == [] and own_pids(ctx, *clusters) == set()
