"""SQLite accepts and ignores a name after ROLLBACK TRANSACTION."""
from support.cluster import Cluster
from support.harness import scenario
from support.hrana import fails, open_stream


@scenario(replicas=0)
def a_rollback_with_a_name_ends_an_aborted_transaction(c: Cluster) -> None:
    c.ok("CREATE TABLE seat(id INTEGER PRIMARY KEY); INSERT INTO seat VALUES (1)")
    for rollback in "ROLLBACK TRANSACTION booking", "rollback transaction 'to'; -- done":
        s = open_stream(c).run("BEGIN TRANSACTION booking", "SAVEPOINT a")
        with fails("SQLITE_CONSTRAINT"):
            s.run("INSERT OR ROLLBACK INTO seat VALUES (1)")
        for other in "ROLLBACK TRANSACTION booking TO a", "ROLLBACK TRANSACTION TO", "ROLLBACK a", rollback + "\n;END":
            with fails("SQLITE_ABORT"):
                s.run(other)
        assert s.run(rollback).value("SELECT count(*) FROM seat") == 1
