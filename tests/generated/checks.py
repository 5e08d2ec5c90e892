"""Runs a case on the sites and in plain SQLite. A difference that the manual does not allow raises a Finding."""
import collections
import concurrent.futures
import contextlib
import dataclasses

from generated import allowed, reference
from generated.application import SECRET_TABLE
from generated.case import AUTOCOMMIT, PARALLEL, REQUEST, TRANSACTION, Finding, Script
from generated.drawing import CLIENTS
from generated.sessions import open_session, run_script
from generated.statement import Outcome, exact

PROBED_ROWS_MAX = 3

# A script without its refused statements, and what Grizzly has returned for the others.
Executed = collections.namedtuple("Executed", "script outcomes")


def compare_contents(kind, expected, actual):
    for name, rows in actual.items():
        ours, theirs = (collections.Counter(map(exact, side)) for side in (expected[name], rows))
        if ours != theirs:
            raise Finding(kind, *([name] + [[value for _, value in row] for row in side]
                                  for side in (ours - theirs, theirs - ours)))


def compare_outcomes(executed, expected):
    for statement, one, other in zip(executed.script.statements, expected, executed.outcomes, strict=True):
        difference = statement.difference(one, other)
        if difference and not allowed.is_listed_difference(difference, executed.script, statement, one, other):
            raise Finding("wrong " + difference, one, other, statement)


def random_value(executed):
    return next((outcome.rows[0][0] for statement, outcome in zip(executed.script.statements, executed.outcomes)
                 if statement.shows_random and outcome.rows), 0)


def transactions_of(executed):
    script = executed.script
    if script.form != AUTOCOMMIT:
        return [executed]
    return [Executed(dataclasses.replace(script, statements=(statement,)), (outcome,))
            for statement, outcome in zip(script.statements, executed.outcomes)]


def committed_sql(order):
    """Yields the successful writes of each transaction."""
    for script, outcomes in (transaction for executed in order for transaction in transactions_of(executed)):
        sqls = tuple(s.with_literals for s, o in zip(script.statements, outcomes) if s.written_table and not o.error)
        if sqls and (script.form != TRANSACTION or script.end == "COMMIT"):
            yield sqls


class Checker:
    """schema has the rows that the sites should have now, and image is the same database for SQLite."""

    def __init__(self, sites):
        self.sites = sites
        self.pool = concurrent.futures.ThreadPoolExecutor(CLIENTS)
        self.schema = self.image = self.home = self.prefixes = None
        self.executed, self.refusals, self.stored = [], [], {}  # of the last case

    def install(self, schema):
        self.image = reference.image_of(schema, schema.create(has_places=False, has_indexes=False))
        self.schema = None
        self.sites.install(schema)
        self.schema, self.home, self.prefixes = schema, self.sites[schema.home], schema.prefixes(self.sites.addresses)

    def check(self, case):
        if case.schema is not self.schema:
            self.install(case.schema)
        self.executed, self.refusals, self.stored = [], [], {}
        predictions = [reference.run(self.image, script) for script in case.scripts]
        with self.checking_rights(case, predictions):
            if case.scripts[0].locks:
                self.check_locks(case, predictions)
            else:
                self.check_results(case, predictions)

    @contextlib.contextmanager
    def checking_rights(self, case, predictions):
        """SQLite must be able to check each valid statement on the role's copy of the schema."""
        script = case.scripts[0]
        is_valid = not any(outcome.error for outcomes, _ in predictions for outcome in outcomes)
        if not (script.has_role and is_valid and script.kill_before is None):
            yield
            return
        before = self.home.count_undecided_rights(script.partition)
        yield
        if count := self.home.count_undecided_rights(script.partition) - before:
            raise Finding("SQLite has not checked the rights of valid statements", 0, count)

    def accept(self, case, script, outcomes, end_error=None):
        """Leaves out what was refused or aborted as the manual says, because that must have changed nothing."""
        for statement, outcome in zip(script.statements, outcomes, strict=True):
            if script.has_role and SECRET_TABLE in statement.tables and not outcome.error:
                raise Finding("a role has used a table without a right", "a refusal", outcome, statement)
        for error in filter(None, [outcome.error for outcome in outcomes] + [end_error]):
            if abort := allowed.abort(case, script, error):
                self.refusals.append(abort)
                return
        kept = []
        for statement, outcome in zip(script.statements, outcomes):
            unit = script.statements if script.form == REQUEST else [statement]
            if outcome.error and (refusal := allowed.refusal(case, script, unit, outcome.error)):
                self.refusals.append(refusal)
            else:
                kept.append((statement, outcome))
        if end_error and not allowed.ends_transaction(script.statements[-1], outcomes[-1]):
            raise Finding("a failed transaction", "success", Outcome(error=end_error))
        if kept:
            statements, outcomes = zip(*kept)
            self.executed.append(Executed(dataclasses.replace(script, statements=statements), outcomes))

    # ---- rows, errors and stored data

    def send(self, scripts):
        with contextlib.ExitStack() as stack:
            sessions = [stack.enter_context(open_session(self.home, script)) for script in scripts]
            responses = list((self.pool.map if scripts[1:] else map)(
                lambda *client: run_script(*client, self.prefixes, self.home.kill_master), sessions, scripts))
        if scripts[0].kill_before == 0:
            self.home.kill_master()
        if scripts[0].kill_before is not None:
            self.home.await_recovery()
        return responses

    def check_results(self, case, predictions):
        schema = case.schema
        written_sites = {schema.site_of(name) for script in case.scripts for name in script.written_tables}
        if written_sites:
            self.schema = None  # until the stored rows are known to be right
        for script, response in zip(case.scripts, self.send(case.scripts)):
            self.accept(case, script, *response)
        if not written_sites and [executed.script for executed in self.executed] == list(case.scripts):
            for executed, (outcomes, _) in zip(self.executed, predictions):
                compare_outcomes(executed, outcomes)
            return
        self.stored = self.sites.contents(written_sites)
        if schema.history:  # A wrong index then shrinks to the statement that has made it.
            self.sites.check_integrity()
        image, contents, order = self.serial_result(schema, self.image, reference.SIMPLE)
        if schema.has_feed and schema.home in written_sites:
            compare_contents("wrong rows from the feed", contents, self.home.followed_contents(schema.at(schema.home)))
        self.schema, self.image = schema.after(committed_sql(order), contents) if written_sites else schema, image

    def serial_result(self, schema, image, planner):
        """The image and the rows after the first order of the transactions that explains the last case; that order."""
        findings = []

        def results(image, clients, order):
            """clients: the transactions that each has left."""
            try:
                if order:
                    outcomes, image = reference.run(image, order[-1].script, planner, random_value(order[-1]))
                    compare_outcomes(order[-1], outcomes)
                if not any(clients):
                    contents = reference.contents(image, schema)
                    compare_contents("wrong stored rows", contents, self.stored)
                    yield image, contents, order
            except Finding as finding:
                findings.append((len(order), finding))
                return
            for i, left in enumerate(clients):
                if left:
                    yield from results(image, [*clients[:i], left[1:], *clients[i + 1:]], [*order, left[0]])

        is_concurrent = len(self.executed) > 1
        clients = list(map(transactions_of, self.executed)) if is_concurrent else [self.executed]
        if result := next(results(image, clients, []), None):
            return result
        _, finding = max(findings, key=lambda pair: pair[0])
        is_other_error = finding.kind == "wrong error" and "constraint" not in (finding.actual.error or "constraint")
        if is_concurrent and not is_other_error:
            raise Finding("no serial order gives these results", finding.expected, finding.actual)
        raise finding

    # ---- locks

    def begin(self, stack, script):
        session = stack.enter_context(open_session(self.home, script))
        if error := session.execute(script.begin).error:
            raise Finding("a failed transaction", "success", Outcome(error=error))
        stack.callback(session.execute, "ROLLBACK")
        return session

    def check_locks(self, case, predictions):
        with contextlib.ExitStack() as stack:
            for script in case.scripts:
                statement, = script.statements
                self.accept(case, script, [self.begin(stack, script).execute(*statement.for_grizzly(self.prefixes))])
            self.check_holders(case.schema)
        for executed in self.executed:
            (statement,), (outcome,) = executed.script.statements, executed.outcomes
            position = case.scripts.index(executed.script)
            if outcome.error or position == 0 and not statement.is_arbitrary:
                compare_outcomes(executed, predictions[position][0])

    def check_holders(self, schema):
        held = set()
        for executed in self.executed:
            table = schema.table(executed.script.statements[0].locked_table)
            keys = dict.fromkeys(tuple(row[:len(table.key)]) for row in executed.outcomes[0].rows if row[0] is not None)
            if held & {(table.name, key) for key in keys}:
                raise Finding("two transactions have locked one row", held, list(keys))
            held |= {(table.name, key) for key in keys}
            for key in list(keys)[-PROBED_ROWS_MAX:]:
                self.check_is_locked(schema, table, key)

    def check_is_locked(self, schema, table, key):
        sql = "SELECT 1 FROM %s WHERE %s FOR UPDATE NOWAIT" % (
            schema.spelled(table.name), " AND ".join(schema.spelled(column) + " = ?" for column in table.key))
        with contextlib.ExitStack() as stack:
            outcome = self.begin(stack, Script(PARALLEL, TRANSACTION)).execute(sql, key)
        if outcome.rows:
            raise Finding("FOR UPDATE has returned a row without locking it", "a lock on %s" % (key,), outcome)
        if "(locked)" not in (outcome.error or ""):
            raise Finding("a wrong response to NOWAIT", "a lock on %s" % (key,), outcome)
