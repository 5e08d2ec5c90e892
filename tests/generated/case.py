"""What the generator draws, the checks run and the shrinker reduces: the scripts of one or more clients."""
import dataclasses

from generated.schema import REMOTE, REMOTE_GROUP

QUERY, PLAIN_URL, PARALLEL, CONCURRENT, CURSOR, RQLITE, REPLICA, PROXY, DRIVER = WAYS = (
    "/query", "/", "/parallel/", "/concurrent/", "cursor", "rqlite", "replica", "proxy", "grizzlydb")
READ_COMMITTED = "/read-committed/"
WAYS_WITH_PATH = PARALLEL, CURSOR, REPLICA, PROXY, DRIVER  # These use either /parallel/ or that path.
# One atomic request; a request for each statement, between BEGIN and COMMIT; the same without BEGIN.
REQUEST, TRANSACTION, AUTOCOMMIT = "one request", "transaction", "autocommit"
FORMS = dict.fromkeys(WAYS, (REQUEST, TRANSACTION, TRANSACTION, AUTOCOMMIT)) | {
    QUERY: (REQUEST,), RQLITE: (REQUEST,), REPLICA: (REQUEST, REQUEST, REQUEST, TRANSACTION, AUTOCOMMIT),
    CURSOR: (TRANSACTION, AUTOCOMMIT), DRIVER: (TRANSACTION, AUTOCOMMIT)}
ROLE, STATISTICS, FEED, TEMPORARY, OTHER_CLIENTS, KILL, LONG_WRITES = SURROUNDINGS = (
    "role", "statistics", "feed", "temporary table", "other clients", "kill", "long writes")
REMOTE_PLACES = {REMOTE, REMOTE_GROUP}


@dataclasses.dataclass(frozen=True)
class Script:
    way: str
    form: str
    statements: tuple = ()
    begin: str = "BEGIN"
    end: str = "COMMIT"
    is_pipelined: bool = False  # A stream sends all statements in one request, between those for BEGIN and COMMIT.
    partition: int = 1  # whose endpoint a client of a group uses
    has_role: bool = False
    kill_before: int = None  # The master is killed before so many last requests.
    spelling: tuple = ()
    is_read_committed: bool = False

    @property
    def tables(self):
        return set().union(*(statement.tables for statement in self.statements))

    @property
    def written_tables(self):
        return {statement.written_table for statement in self.statements} - {None}

    @property
    def temporary_tables(self):
        return set().union(*(s.tables for s in self.statements if s.template.startswith("CREATE TEMP")))

    @property
    def is_on_stream(self):
        return self.form != REQUEST

    @property
    def locks(self):
        return any(statement.locked_table for statement in self.statements)

    def describe(self):
        remarks = {"pipelined": self.is_pipelined, "with a role": self.has_role,
                   "with the path " + READ_COMMITTED: self.is_read_committed,
                   "at partition %d" % self.partition: self.partition != 1,
                   "%s … %s" % (self.begin, self.end): self.form == TRANSACTION,
                   "kill before the last %s requests" % self.kill_before: self.kill_before is not None}
        return ", ".join([self.way, self.form, *(text for text, applies in remarks.items() if applies)])


@dataclasses.dataclass(frozen=True)
class Case:
    """Scripts that lock rows run one after the other and stay open. Other scripts run at the same time."""
    schema: object
    scripts: tuple

    def describe(self):
        schema, lines = self.schema, []
        for site, part in schema.parts().items():
            lines += ["-- " + site, *(sql + ";" for sql in part.create() + part.analyze())]
        remarks = ", with the feed" * schema.has_feed
        remarks += ", with all writes treated as long" * schema.has_long_writes
        remarks += ", with the extension" * schema.has_extension
        for script in self.scripts:
            lines.append("-- %s: %s%s" % (schema.home, script.describe(), remarks))
            for statement in script.statements:
                sql, values = statement.for_grizzly(schema.prefixes({REMOTE: "remote:1", REMOTE_GROUP: "group:1"}))
                lines.append(sql + ";" + (" -- %r" % (values,) if values else ""))
        return "\n".join(lines)


@dataclasses.dataclass
class Finding(Exception):
    kind: str
    expected: object = None
    actual: object = None
    statement: object = None  # the one with the wrong result, if that is known

    def __str__(self):
        return "%s\n-- expected %.400s\n-- got      %.400s" % (self.kind, self.expected, self.actual)
