"""The processes that run the programs of tests/clients/invariants. They live as long as the run.

Each language has one process for the holders, which a fault may stop, and one for their rivals. The messages are lines
of JSON. A process gets tasks, each of which is one transaction, and reports "ok", "fail" or "info" (unknown) for each.
A task with `holds` first reports "held" while it has its locks, and continues after the message `release`.
"""
import contextlib
import itertools
import json
import os
import queue
import shutil
import subprocess
import sys
import threading

from support import java, npm, python_tools
from support.cluster import ClusterError, MissedDeadline, Skip
from support.driver import url_of
from support.local_proxy import LocalProxy

PYTHON, NODE, JAVA = "python", "node", "java"
JAVA_FOLDER = "tests/clients/invariants"
RESPONSE_S = 40

LANGUAGES = {**dict.fromkeys(("grizzlydb", "django", "sqlalchemy"), PYTHON),
             **dict.fromkeys(("libsql", "knex", "kysely", "drizzle", "prisma"), NODE),
             **dict.fromkeys(("jdbc", "jdbc-proxy"), JAVA)}
BEHIND_PROXY = {"jdbc-proxy", *(name for name in LANGUAGES if LANGUAGES[name] == NODE)}


def available(ctx, names):
    """Prints why it leaves a client out."""
    for name in names:
        try:
            if LANGUAGES[name] == NODE:
                npm.provide_clients(ctx)
            elif LANGUAGES[name] == JAVA:
                java.class_path(ctx, JAVA_FOLDER)
            elif name != "grizzlydb":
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
    """`checkout` has the Python driver and the script that Knex preloads. In a group, the holders and their rivals use
    different partitions. The URL of the default kind has no path, not even a slash."""

    def __init__(self, clusters, names, path, checkout):
        super().__init__()
        self.clusters, self.names, self.path, self.checkout = clusters, names, path, checkout
        self.holders, self.rivals = {}, {}  # the process of each client

    def start(self):
        proxies = [self.enter_context(LocalProxy(each)).url for each in reversed(self.clusters)
                   if BEHIND_PROXY.intersection(self.names)]
        urls = {name: proxies if name in BEHIND_PROXY else list(map(url_of, self.clusters)) for name in self.names}
        for language, prepare in ((PYTHON, self.prepare_python), (NODE, self.prepare_node), (JAVA, self.prepare_java)):
            names = [name for name in self.names if LANGUAGES[name] == language]
            if not names:
                continue
            words, options = prepare(self.clusters[0])
            for role, processes, end in ("holders", self.holders, 0), ("rivals", self.rivals, -1):
                clients = json.dumps({name: urls[name][end] + self.path for name in names})
                process = Process(self.clusters[0].ctx, "%s-%s" % (language, role), [*words, clients], **options)
                self.callback(process.close)
                processes.update(dict.fromkeys(names, process))

    def prepare_python(self, c):
        """Returns the command and the options of the process."""
        path = python_tools.package_path(self.checkout, os.path.join(c.ctx.directory, "driver"))
        words = [python_tools.find_python(c.ctx.source_dir) or sys.executable, "-B",
                 os.path.join(c.ctx.source_dir, "tests/clients/invariants/serve.py")]
        return words, {"env": python_tools.python_environment(c, PYTHONPATH=path)}

    def prepare_node(self, c):
        shutil.copy(os.path.join(self.checkout, "packaging/sqlite-preload.cjs"), c.ctx.directory)
        options = {"env": npm.client_environment(c), "cwd": os.path.join(c.ctx.directory, "clients")}
        return ["node", "invariants/serve.mjs"], options

    def prepare_java(self, c):
        return java.java_command(c.ctx, "Serve", folder=JAVA_FOLDER), {"env": java.java_environment(c)}
