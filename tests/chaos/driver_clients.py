"""Runs the workloads through the Python driver, which must hide faults without breaking any guarantee.

OutcomeUnknown is an unknown outcome, and every other exception promises that nothing was committed. The breaker only
ends many connections at once, so most clients are also behind a relay (relay.py).
"""
import collections
import time

import programs
import relay
import transactions
import workloads
from support.driver import grizzlydb
from support.hrana import HranaError

from grizzlydb.errors import CONNECTION, RESULT_CHANGED  # support.driver has set the path

# With these the driver may give up after a fault. PROXY stands for any of the relay's own errors.
OWN_CODES = {CONNECTION, RESULT_CHANGED, "GONE", "PROXY"}
RELAYED_SHARE = 0.8
TIMEOUT_S = 10
STREAM_IDLE_MS = 2000


def add_options(parser):
    parser.add_argument("--driver", action="store_true", help="use the Python driver; implies --parallel")
    parser.add_argument("--proxy", action="store_true",
                        help="run the clients of --driver as plain Hrana clients through grizzly-proxy")


def apply_options(options):
    options.driver |= options.proxy
    options.parallel |= options.driver


def prepare(seed, record_bytes):
    """Gives the driver a wrong clock. Returns the settings under which idempotency records last only seconds."""
    relay.JumpingClock(seed).install()
    relay.done.clear()
    return {"retries": {"age_min_ms": 0, "bytes_max": record_bytes}}


class WatchedTransport(grizzlydb.Transport):
    begins = 0  # more than one for a transaction means that the driver has begun it again
    was_told_of_cancel = False

    def post(self, route, body, key=None, only_reads=False):
        self.begins += b'"sql":"BEGIN' in body
        super().post(route, body, key, only_reads)

    def read(self):
        piece = super().read()
        self.was_told_of_cancel |= b'"CANCELLED"' in piece
        return piece


class Connection:
    """What the workloads do with a connection in autocommit mode. A subclass has run(), rollback() and close(), and
    raises the tests' HranaError. Its `watch` has the two members of WatchedTransport."""

    def rows(self, sql, *args):
        return self.run(sql, args)["rows"]

    def transact(self, begin, steps):
        """Returns the result of steps()."""
        try:
            self.run(begin)
            seen = steps()
            self.run("COMMIT")
            return seen
        finally:
            self.rollback()

    def run_together(self, statements):
        return self.transact("BEGIN", lambda: [self.run(**statement) for statement in statements])

    def run_random(self, transaction):
        """Like RandomTransaction.run(). A cancel may have hit an attempt that the driver had lost, or lost afterwards,
        so it need not stop a transaction that was begun again."""
        watch = self.watch
        watch.begins, watch.was_told_of_cancel = 0, False
        outcome, what = transaction.outcome_of(lambda: self.send_random(transaction))
        return outcome, what | {"began_again": watch.begins > 1 and not watch.was_told_of_cancel}

    def send_random(self, transaction):
        try:
            self.run(transaction.mode)
            for sql, *args in transaction.statements:
                # A forwarding node may repeat the request with BEGIN, and no cancel should find the first copy.
                tag = transaction.tag if self.watch.begins else ""
                try:
                    result = self.run(sql + tag, args)
                    transaction.add_result(result["rows"], result["last_insert_id"])
                except HranaError as e:
                    transaction.add_error(e)
            if transaction.stalls:
                time.sleep(1.5 * transactions.TURN_MS / 1000)
            if transaction.dice.random() < 0.9:
                transaction.may_have_committed = True
                self.run("COMMIT")
                transaction.has_committed = True
        finally:
            self.rollback()


class Client(Connection):
    """The driver's connection to several addresses of a cluster."""

    def __init__(self, dice, c, addresses, prefix=transactions.PARALLEL):
        timeout_s, tls, self.relay = TIMEOUT_S * c.ctx.slow, c.tls, None
        urls = ["%s://%s:%d" % ("https" if tls else "http", *address) for address in addresses]
        if dice.random() < RELAYED_SHARE:
            self.relay = relay.Relay(dice.random(), addresses, tls, timeout_s / 2)
            urls, tls = [proxy.url for proxy in self.relay.proxies], None
        self.watch = self.transport = WatchedTransport(",".join(url + (prefix or "/") for url in urls), c.token,
                                                       timeout=timeout_s, context=tls)
        self.db = grizzlydb.connect(transport=self.transport, isolation_level=None)

    def close(self):
        self.db.close()
        self.transport.close()
        if self.relay is not None:
            self.relay.close()

    def run(self, sql, params=()):
        """Returns the result as /query has it."""
        try:
            cursor = self.db.execute(sql, params)
            return {"rows": cursor.fetchall(), "rows_affected": cursor.rowcount, "last_insert_id": cursor.lastrowid}
        except grizzlydb.Error as e:
            code = "PROXY" if "HTTP status" in str(e) else getattr(e, "error_code", type(e).__name__)
            raise HranaError(200, {"code": code, "message": str(e), "reason": getattr(e, "error_reason", None),
                                   "outcome": "unknown" if isinstance(e, grizzlydb.OutcomeUnknown) else None}) from e

    def rollback(self):
        self.db.rollback()


class Worker(workloads.Worker):
    """Only cancels and the random transactions that do not fit go past the driver."""
    excused = workloads.EXCUSED | OWN_CODES

    def driver(self, prefix):
        run, key = self.run_state, ("driver", prefix)
        if self.dice.random() < 0.02:
            self.drop(key)
        if key not in self.clients:
            self.clients[key] = run.connect(self.dice, prefix)
        return self.clients[key]

    def attempt(self, request):
        url = self.run_state.prefix
        client, body = self.driver(url), request.body
        if "statements" not in body:
            return self.record(request, "linearizable", url,
                               lambda: request.result(self, client.run(body["sql"], body.get("params", ()))))
        return self.record(request, "BEGIN", url, lambda: request.result(
            self, {"results": client.run_together(body["statements"])}))

    def transact(self, transaction):
        url = self.run_state.prefix
        if self.workload.takes_connection:
            url = transaction.url or url
            return self.record(transaction, transaction.begin, url, lambda: transaction.steps(self.driver(url)))
        if url == transactions.PARALLEL and not self.run_state.options.proxy:
            url = transaction.url or transactions.draw_url(self.dice, True)
        client = self.driver(url)
        return self.record(transaction, transaction.begin, url,
                           lambda: client.transact(transaction.begin, lambda: transaction.steps(client.rows)))

    def record(self, request, mode, url, send):
        n = self.run_state.history.invoke(self.process, f=request.f, k=getattr(request, "key", None), v=request.value,
                                          mode=mode, url=url)
        try:
            seen = send()
        except HranaError as e:
            return self.finish(n, request, "info" if e.outcome == "unknown" else "fail", **transactions.describe(e),
                               wrong=e.code not in self.excused)
        self.oks += 1
        return self.finish(n, request, "ok", v=seen)

    def send_random(self, transaction):
        if not fits(transaction, self.run_state.options):
            return super().send_random(transaction)
        return self.driver(transaction.url).run_random(transaction)


class ProgramWorkload(workloads.Workload):
    """The programs of programs.py, which keep their own record of outcomes."""
    name, workers = "programs", 8
    takes_connection = True
    final_queries = programs.FINAL_QUERIES

    def __init__(self, seed):
        super().__init__(seed)
        self.programs = programs.Programs()

    def tables(self):
        return programs.TABLES

    def make(self, worker):
        return workloads.Transaction(self.name, None, "BEGIN",
                                     lambda client: self.programs.run_one(worker.dice, client))

    def final(self, worker):
        """The final queries read all that the check needs."""

    def check(self, ops, rows):
        return self.programs.check(rows)


def fits(transaction, options):
    """With its --path, grizzly-proxy sends the requests of / to /parallel/."""
    if options.proxy and transaction.url != transactions.PARALLEL:
        return False
    return transaction.mode not in (None, transactions.ONE_REQUEST)


def await_no_transactions(c):
    """A transaction whose first response was lost stays open until it expires. Its snapshot may need old pages that
    the other nodes have overwritten, so a scrub could not repair them."""
    c.wait(lambda: all(row["state"] != "idle in transaction" for row in c.query("SHOW QUERIES", format="objects").rows),
           20, "the abandoned transactions to expire", interval_s=0.1)


def describe(ops, prefix=transactions.PARALLEL):
    """Tells how much the driver has hidden, and why it could not learn an outcome."""
    again = [op for op in ops if op.result.get("began_again")]
    unknown = [op for op in ops if op.url == prefix and op.outcome == "info"]
    reasons = collections.Counter(op.result.get("message", op.result.get("err", "no response yet")) for op in unknown)
    return ("\trelays: %s\n\tdriver: random transactions begun again %d, of these committed %d; "
            "OutcomeUnknown at %s/ %d%s") % (
        ", ".join("%s %d" % fault for fault in sorted(relay.done.items())),
        len(again), sum(op.outcome == "ok" for op in again), prefix, len(unknown),
        "".join("\n\t\t%d: %s" % (count, reason) for reason, count in reasons.items()))
