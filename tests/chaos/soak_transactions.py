"""The soak test's interactive transactions at /parallel/, which transfer money between shared accounts.

A transfer stores the balances that it has computed, so a lost update changes their sum. It also counts itself in its
teller's row, which shows whether a COMMIT without a response has taken effect.
"""
import http.client
import time

from soak_clients import Session, skewed
from support.claims import parallel
from support.hrana import CLOSE, HranaError

TELLERS, ACCOUNTS = 4, 200
SCHEMA = f"""CREATE TABLE account(id INTEGER PRIMARY KEY, balance);
    CREATE TABLE teller(id INTEGER PRIMARY KEY, transfers);
    CREATE TABLE draft(id INTEGER PRIMARY KEY, teller);
    WITH RECURSIVE n(i) AS (VALUES (0) UNION ALL SELECT i + 1 FROM n LIMIT {ACCOUNTS})
        INSERT INTO account SELECT i, 0 FROM n;
    INSERT INTO teller SELECT id, 0 FROM account WHERE id < {TELLERS}"""
ROLE = {"select": ["account", "teller"], "update": ["account", "teller"], "insert": ["draft"]}
TOTALS = "SELECT transfers, (SELECT sum(balance) FROM account), (SELECT count(*) FROM draft) FROM teller WHERE id = ?"
COMMIT, ROLL_BACK, CLOSE_STREAM, ABANDON = "commit", "roll back", "close the stream", "abandon"
ENDINGS = {COMMIT: 90, ROLL_BACK: 5, CLOSE_STREAM: 4, ABANDON: 1}  # in percent


class Teller:
    def __init__(self, traffic, dice, number, token):
        self.traffic, self.dice, self.number, self.token = traffic, dice, number, token
        self.session = Session(traffic)
        self.transfers = 0  # of committed transactions
        self.is_in_doubt = False  # whether the last COMMIT may have taken effect without a response

    def transfer(self, stream):
        lock = self.dice.choice(["", " FOR UPDATE"])
        first = skewed(self.dice, ACCOUNTS - 1)
        second = self.dice.randrange(first + 1, ACCOUNTS)  # The order of the ids avoids deadlocks.
        amount = self.dice.randrange(-100, 100)
        for account, change in (first, -amount), (second, amount):
            balance = stream.value("SELECT balance FROM account WHERE id = ?" + lock, account)
            # The literals give the statement caches more texts than they hold.
            stream.run("UPDATE account SET balance = %d WHERE id = %d" % (balance + change, account))
        stream.rows("UPDATE teller SET transfers = transfers + 1 WHERE id = ?", self.number)

    def transact(self, stream, ending):
        stream.run("BEGIN")
        if ending != COMMIT:
            stream.rows("INSERT INTO draft(teller) VALUES (?)", self.number)
        if ending == ABANDON:  # The master must expire it. It has no shared row, so nobody waits for that.
            return
        self.transfer(stream)
        if ending == COMMIT:
            self.is_in_doubt = True
            stream.run("COMMIT")
            self.is_in_doubt = False
            self.transfers += 1
        elif ending == ROLL_BACK:
            stream.run("ROLLBACK")
        stream.pipeline(CLOSE)

    def check_totals(self):
        (transfers, total, drafts), = self.session.query("totals", TOTALS, [self.number])["rows"]
        assert (total, drafts) == (0, 0), "the balances sum to %s, and %d rolled back rows exist" % (total, drafts)
        assert transfers - self.transfers in (0, self.is_in_doubt), (
            "teller %d has committed %d transfers, but %d are stored" % (self.number, self.transfers, transfers))
        self.transfers, self.is_in_doubt = transfers, False

    def step(self):
        """Only a change of the master may lose a transaction. A migration can make it fail with SQLITE_BUSY."""
        ending, = self.dice.choices(list(ENDINGS), list(ENDINGS.values()))
        stream, started = parallel(self.traffic.c, token=self.token), time.monotonic()
        try:
            self.transact(stream, ending)
            self.traffic.completed.append(("transaction", (time.monotonic() - started) * 1000))
        except (ConnectionError, http.client.HTTPException, HranaError) as error:
            if started < self.traffic.master_change_end:
                self.traffic.completed.append(("lost transaction", 0))
            elif isinstance(error, HranaError) and error.code == "SQLITE_BUSY":
                self.is_in_doubt = False
                self.traffic.completed.append(("conflict", 0))
                stream.pipeline(CLOSE)
            else:
                raise AssertionError("a transaction has failed without a cause: %r" % error) from None
        finally:
            stream.client.close()
        self.check_totals()
