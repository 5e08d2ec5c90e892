"""The processes that run the programs of tests/clients/invariants. They live as long as the run.

Each language has one process for the holders, which a fault may stop, and one for their rivals. The messages are lines
of JSON. A process gets tasks, each of which is one transaction, and reports "ok", "fail" or "info" (unknown) for each.
A task with `holds` first reports "held" while it has its locks, and continues after the message `release`.
"""
import collections
import contextlib
import itertools
import json
import os
import queue
import shutil
import subprocess
import sys
import threading

from idioms import READ_COMMITTED
from support import npm, python_tools
from support.cluster import ClusterError, MissedDeadline, Skip
from support.documents import recommended_path
from support.driver import url_of
from support.local_proxy import LocalProxy

PYTHON, NODE = "python", "node"
RESPONSE_S = 40

# `recipe` is the client whose URL the manual gives, or None for /read-committed/. Node's clients use the proxy.
Client = collections.namedtuple("Client", "language module recipe")
CLIENTS = {"grizzlydb": Client(PYTHON, "grizzlydb", "grizzlydb"),
           "grizzlydb-read-committed": Client(PYTHON, "grizzlydb", None),
           **{name: Client(PYTHON, name, name) for name in ("django", "sqlalchemy")},
           "libsql": Client(NODE, "libsql", "proxy"),
           "libsql-read-committed": Client(NODE, "libsql", None),
           **{name: Client(NODE, name, name) for name in ("knex", "kysely", "drizzle", "prisma")}}


def available(ctx, names):
    """Prints why it leaves a client out."""
    for name in names:
        try:
            if CLIENTS[name].language == NODE:
                npm.provide_clients(ctx)
            elif CLIENTS[name].module != "grizzlydb":
                python_tools.need_python(ctx)
            yield name
        except Skip as reason:
            print("SKIP: the client %s: %s" % (name, reason))


class Process:
    def __init__(self, ctx, name, words, **options):
        self.name, self.patience_s = name, RESPONSE_S * ctx.patience
        self.ids, self.lock = itertools.count(1), threading.Lock()
        self.inboxes = {None: queue.SimpleQueue()}  # for the messages of each task
        with open(os.path.join(ctx.directory, name + ".out"), "wb") as log:
            self.process = subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                                            **options)
        threading.Thread(target=self.distribute, name=name, daemon=True).start()
        self.receive(None)

    def distribute(self):
        try:
            for message in map(json.loads, self.process.stdout):
                self.inboxes[message.get("id")].put(message)
        finally:
            for inbox in list(self.inboxes.values()):
                inbox.put(None)

    def send(self, **message):
        with self.lock:
            print(json.dumps(message), file=self.process.stdin, flush=True)

    def start(self, **task):
        """Returns the task's id."""
        number = next(self.ids)
        self.inboxes[number] = queue.SimpleQueue()
        self.send(id=number, **task)
        return number

    def receive(self, number):
        try:
            message = self.inboxes[number].get(timeout=self.patience_s)
        except queue.Empty:
            raise MissedDeadline("waited %d s for a message of %s" % (self.patience_s, self.name)) from None
        if message is None:
            raise ClusterError("the process has ended; see %s.out" % self.name)
        return message

    def close(self):
        self.process.kill()
        self.process.wait()


class Clients(contextlib.ExitStack):
    """`checkout` has the manual, the Python driver and the script that Knex preloads."""

    def __init__(self, c, names, checkout):
        super().__init__()
        self.c, self.checkout = c, checkout
        self.paths = {name: recommended_path(checkout, CLIENTS[name].recipe) if CLIENTS[name].recipe else READ_COMMITTED
                      for name in names}
        self.holders, self.rivals = {}, {}  # the process of each client

    def start(self):
        for language, prepare in ((PYTHON, self.prepare_python), (NODE, self.prepare_node)):
            names = [name for name in self.paths if CLIENTS[name].language == language]
            if not names:
                continue
            words, url, options = prepare()
            words.append(json.dumps({name: (CLIENTS[name].module, url + self.paths[name]) for name in names}))
            for role, processes in (("holders", self.holders), ("rivals", self.rivals)):
                process = Process(self.c.ctx, "%s-%s" % (language, role), words, **options)
                self.callback(process.close)
                processes.update(dict.fromkeys(names, process))

    def prepare_python(self):
        """Returns the command, the URL without a path, and the options of the process."""
        ctx = self.c.ctx
        path = python_tools.package_path(self.checkout, os.path.join(ctx.directory, "driver"))
        words = [python_tools.find_python(ctx.source_dir) or sys.executable, "-B",
                 os.path.join(ctx.source_dir, "tests/clients/invariants/serve.py")]
        return words, url_of(self.c), {"env": python_tools.python_environment(self.c, PYTHONPATH=path)}

    def prepare_node(self):
        directory = self.c.ctx.directory
        shutil.copy(os.path.join(self.checkout, "packaging/sqlite-preload.cjs"), directory)
        proxy = self.enter_context(LocalProxy(self.c, "--path", "/"))
        options = {"env": npm.client_environment(self.c), "cwd": os.path.join(directory, "clients")}
        return ["node", "invariants/serve.mjs"], proxy.url, options
