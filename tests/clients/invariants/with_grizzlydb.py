"""The idioms in plain SQL, with the Python driver."""
import contextlib
import threading
import time

import grizzlydb


class Client:
    def __init__(self, url):
        self.url, self.local = url, threading.local()

    def connection(self):
        if not hasattr(self.local, "db"):
            self.local.db = grizzlydb.connect(self.url, isolation_level=None)
        return self.local.db

    def run(self, sql, *parameters):
        """Returns the first row."""
        return self.connection().execute(sql, parameters).fetchone()

    def shop(self, task, hold):
        """tests/chaos/shop_trials.py describes the reports."""
        db = self.connection()
        try:
            for at, sql in enumerate(task.statements):
                sent = time.monotonic()
                try:
                    cursor = db.execute(sql)
                    report = cursor.fetchall(), cursor.rowcount, cursor.lastrowid, None
                except grizzlydb.IntegrityError as error:
                    report = None, None, None, str(error)
                task.reports.append([*report, sent, time.monotonic()])
                if at == task.holdsAfter:
                    hold()
        except grizzlydb.OperationalError as error:
            if getattr(error, "error_reason", None) == "temporaries_lost":
                db.close()
                del self.local.db
            raise
        finally:
            if hasattr(self.local, "db"):
                db.rollback()

    @contextlib.contextmanager
    def transaction(self):
        self.run("BEGIN")
        with self.local.db:
            yield

    def balance(self, task):
        return self.run("SELECT balance FROM account WHERE id = ?", task.key)[0]

    def add(self, task, hold):
        self.run("UPDATE account SET balance = balance + ? WHERE id = ?", task.mark, task.key)

    def deposit(self, task, hold):
        with self.transaction():
            self.run("SELECT id FROM account WHERE id = ? FOR UPDATE", task.key)
            balance = self.balance(task)
            hold()
            self.run("UPDATE account SET balance = ? WHERE id = ?", balance + task.mark, task.key)

    def book(self, task, hold):
        with self.transaction():
            _, seats = self.run("SELECT * FROM event WHERE id = ? FOR UPDATE", task.key)
            sold, = self.run("SELECT count(*) FROM ticket WHERE event_id = ?", task.key)
            hold()
            if sold >= seats:
                return None
            self.run("INSERT INTO ticket(event_id, seat, mark) VALUES (?, ?, ?)", task.key, sold, task.mark)
            return sold

    def get_or_create(self, task, hold):
        with self.transaction():
            find = "SELECT id, mark FROM tag WHERE name = ?", task.key
            create = "INSERT INTO tag(name, mark) VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING id, mark"
            tag = self.run(*find) or self.run(create, task.key, task.mark) or self.run(*find)
            hold()
            return tag

    def enqueue(self, task, hold):
        self.run("INSERT INTO job(topic, mail, state, mark) VALUES (?, ?, 'new', ?) ON CONFLICT DO NOTHING",
                 task.topic, task.mail, task.mark)

    def work(self, task, hold):
        with self.transaction():
            self.run("UPDATE job SET state = 'done' WHERE id = ?", task.key)
            balance = self.balance(task)
            hold()
            self.run("UPDATE job SET seen = ? WHERE id = ?", balance, task.key)

    def read(self, task, hold):
        with self.transaction():
            if task.writes:
                self.run("INSERT INTO note(topic, mark) VALUES (?, ?)", task.key, task.mark)
            else:
                self.balance(task)
            hold()
            return self.run("SELECT a.* FROM post p JOIN account a ON a.id = p.account_id WHERE p.topic = ? LIMIT 1",
                            task.key)
