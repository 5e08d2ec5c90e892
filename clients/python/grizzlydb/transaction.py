"""The driver's record of an open transaction, from which it can be replayed on another master. Pure."""
from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from .errors import INTERRUPTED, Failure
from .hrana import CursorResponse, Response

LOG_BYTES_MAX = 16 << 20
# The server may have ended a large transaction because it held the write lock for too long, and each replay would block
# the other writers again.
LARGE_LOG_BYTES = 256 << 10
LARGE_REPLAYS_MAX = 2
_ENTRY_BYTES = 300  # of memory, beside the statements


@dataclass(slots=True)
class LogEntry:
    """One request."""

    statements: Sequence[str]
    is_read: bool
    replay_values: Sequence[str | None]
    digest: bytes | None  # None: the program has seen nothing of it.


def _entry_of(statements: Sequence[str], response: Response) -> LogEntry | None:
    """Leaves out a read that the server has marked. It also leaves out a statement that has not got its lock, which has
    shown and changed nothing, and would hardly meet the same lock again."""
    values, error = response.replay_values, response.error
    if not response.ends_with_marked_read and not (error is not None and error.is_locked):
        return LogEntry(statements, isinstance(response, CursorResponse), values, response.replay_digest())
    count = len(values) if error is not None else len(values) - 1
    return LogEntry(statements[:count], False, values[:count], response.digest_of_first(count)) if count else None


class Transaction:
    def __init__(self, begin: str, first_baton: str | None) -> None:
        self.first_baton = first_baton  # of the stream before the transaction
        self.queued = [begin]  # statements that cannot fail, and travel with the next one
        self.is_read_committed = False  # Its writes lock their rows, and its reads protect nothing.
        self.savepoints: list[str] = []
        self.began_by_savepoint = False
        self.is_managed = False  # A framework takes it for open until it ends it, even after INSERT OR ROLLBACK.
        # The mode of a BEGIN that sqlite3 would not have sent yet. A write or the program's own BEGIN resets it.
        self.implicit_mode: str | None = None
        self.is_open_in_sqlite = True  # False: sqlite3 would not have sent the BEGIN yet, even after DDL.
        self.has_started = False  # The server may know it.
        self.lacks_foreign_keys = False  # The program has turned them on, which it was too late for.
        self.has_written = False
        self.has_locks = False  # It has sent a statement that may lock rows.
        self.has_heartbeats = False
        self.bucket = 0  # that the last pipeline's response has suggested for the key of COMMIT
        self.first_change: str | None = None  # the first statement that has changed rows
        self.log: list[LogEntry] | None = []  # None: it cannot be replayed.
        self.has_unlogged_request = False  # It may have reached the server.
        self.replay_count = 0
        self.needs_replay = False  # The stream is lost, or has only a part of the log.
        self.loss: Failure | None = None  # If set, all statements fail until the program ends the transaction.
        self._log_bytes = 0

    @property
    def may_replay(self) -> bool:
        return self.log is not None and (self._log_bytes <= LARGE_LOG_BYTES or self.replay_count < LARGE_REPLAYS_MAX)

    @property
    def may_restart(self) -> bool:
        """It has run statements, and a replay with other settings would risk neither a lock nor a generated key."""
        return bool(self.log) and not self.has_locks and self.first_change is None and self.find_loss() is None

    @property
    def is_implicit(self) -> bool:
        """A program for a SQLite file assumes that no transaction is open."""
        return self.implicit_mode is not None and not self.savepoints

    def find_loss(self) -> Failure | None:
        """An exception such as KeyboardInterrupt can come anywhere, and a replay would lack that request. Call it only
        while no read is running."""
        if self.loss is None and self.has_unlogged_request:
            self.loss = Failure(INTERRUPTED, "a statement was interrupted; roll the transaction back")
        return self.loss

    def add_to_log(self, statements: Sequence[str], response: Response) -> None:
        if self.log is not None and (entry := _entry_of(statements, response)) is not None:
            self.log.append(entry)
            self._log_bytes += _ENTRY_BYTES + sum(map(len, filter(None, (*entry.statements, *entry.replay_values))))
        if self._log_bytes > LOG_BYTES_MAX:
            self.log = None
        self.has_unlogged_request = False

    def insert_after_begin(self, statement: str) -> None:
        """Adds a statement without a result to the log. It takes the place of BEGIN, so that the digest stays valid."""
        assert self.log
        begin, *rest = self.log[0].statements
        self.log[0].statements = [statement, *rest]
        self.log.insert(0, LogEntry([begin], False, (), None))

    def find_savepoint(self, name: str) -> int | None:
        """Returns the level of the innermost savepoint with that name."""
        for level in reversed(range(len(self.savepoints))):
            if self.savepoints[level] == name:
                return level
        return None
