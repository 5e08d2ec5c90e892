"""Runs trials together, and records their transactions: first the holders up to their locks, and then their rivals."""
import concurrent.futures
import itertools
import time

from idioms import IDIOMS, SHOP
from interleavings.shop import PATHS


class Transaction:
    """One task of a client's process. `actor` is 0 for the holder."""

    def __init__(self, run, trial, actor, action, mark, visit):
        self.history, clients, self.mark, self.visit = run.history, run.clients, mark, visit
        arguments = visit.arguments(mark) if visit else IDIOMS[trial.idiom].arguments(trial.key, mark)
        self.process = (clients.rivals if actor else clients.holders)[trial.client]
        self.number = self.history.invoke(actor, f=action, k=trial.key, v=mark, via=trial.client,
                                          url=PATHS[run.served_kind])
        self.id = self.process.start(client=trial.client, action=action, key=trial.key, mark=mark, holds=not actor,
                                     **arguments)
        self.is_held, self.has_ended, self.times = False, False, {}

    def advance(self):
        """Waits until it holds or ends."""
        message = self.process.receive(self.id)
        self.is_held = message["event"] == "held"
        if not self.is_held:
            self.has_ended = True
            self.history.complete(self.number, message["event"], v=message.get("value"), err=message.get("error"),
                                  **self.times)
            if self.visit:
                self.visit.add(self.mark, message)

    def release(self):
        if self.is_held:
            self.is_held, self.times = False, {"released": time.monotonic()}
            self.process.send(release=self.id)


class Stage:
    """`run` has the history, the clients, the shops and a pool of threads."""

    def __init__(self, run, trials):
        self.run = run
        self.visits = {trial: run.shops.enter(trial, IDIOMS[SHOP].transaction_count)
                       for trial in trials if trial.idiom == SHOP}
        self.holders = [Transaction(run, trial, 0, IDIOMS[trial.idiom].holder, 1, self.visits.get(trial))
                        for trial in trials]
        self.holder_pids = {holder.process.process.pid for holder in self.holders}
        for holder in self.holders:
            holder.advance()
        self.rivals = []
        for trial in trials:
            marks = (1 << bit for bit in itertools.count(1))
            for actor, actions in enumerate(IDIOMS[trial.idiom].rivals, 1):
                self.rivals.append(run.pool.submit(self.run_rival, trial, actor, list(zip(actions, marks))))

    def run_rival(self, trial, actor, steps):
        for action, mark in steps:
            Transaction(self.run, trial, actor, action, mark, self.visits.get(trial)).advance()

    def await_rivals(self, limit_s):
        """Most rivals should wait for their holder, so this only gives them the time to pass it wrongly."""
        concurrent.futures.wait(self.rivals, limit_s * self.run.ctx.slow)

    def release(self):
        for holder in self.holders:
            holder.release()

    def finish(self):
        self.release()
        for holder in self.holders:
            if not holder.has_ended:
                holder.advance()
        for rival in self.rivals:
            rival.result()
        for visit in self.visits.values():
            self.run.shops.leave(visit)
