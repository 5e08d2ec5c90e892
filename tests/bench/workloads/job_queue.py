"""A job queue: producers insert jobs, and consumers take the oldest one, and delete it or mark it as done.

Only PostgreSQL receives FOR UPDATE SKIP LOCKED, so only its consumers can work in parallel.
"""
from __future__ import annotations

from workloads.databases import Database
from workloads.sessions import Session

PAYLOAD, FIRST_DONE, FIRST_READY = "p" * 100, 5000, 100
STATES = "SELECT id, state FROM job"


class JobQueue:
    def __init__(self, db: Database) -> None:
        self.db = db
        db.create("job", "id %s, state TEXT, payload TEXT" % db.GENERATED_KEY)
        db.query("CREATE INDEX job_state ON job(state, id)")
        db.insert("job(state, payload)", [("done", PAYLOAD)] * FIRST_DONE + [("ready", PAYLOAD)] * FIRST_READY)
        db.query(db.ANALYZE + " job")
        self.produced = db.query(STATES)  # those acknowledged
        self.done: list[int] = []
        self.deleted: list[int] = []

    def home(self, client: int) -> str:
        return "job"

    async def transact(self, s: Session, client: int, number: int) -> None:
        """Produces a job."""
        s.add(s.mode.begin)
        (job,), = await s.fetch("INSERT INTO job(state, payload) VALUES (?, ?) RETURNING id", "ready", PAYLOAD)
        await s.fetch("COMMIT")
        self.produced.append([job, "ready"])

    async def consume(self, s: Session, client: int, number: int) -> None:
        s.add(s.mode.begin)
        jobs = await s.fetch("SELECT id, payload FROM job WHERE state = 'ready' ORDER BY id LIMIT 1 "
                             "FOR UPDATE SKIP LOCKED")
        deletes = client % 2 == 1
        for job, _ in jobs:
            s.add("DELETE FROM job WHERE id = ?" if deletes else "UPDATE job SET state = 'done' WHERE id = ?", job)
        await s.fetch("COMMIT")
        (self.deleted if deletes else self.done).extend(job for job, _ in jobs)

    def broken_conditions(self) -> list[str]:
        done, deleted = set(self.done), set(self.deleted)
        expected = [[job, "done" if job in done else state] for job, state in self.produced if job not in deleted]
        conditions = {"no job was taken twice": len(done | deleted) == len(self.done) + len(self.deleted),
                      "every taken job was produced": done | deleted <= {job for job, _ in self.produced},
                      "the jobs are in their acknowledged states": sorted(self.db.query(STATES)) == sorted(expected)}
        return [name for name, holds in conditions.items() if not holds]
