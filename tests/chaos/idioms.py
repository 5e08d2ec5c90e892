"""The idioms of invariants.py: their tables, their transactions and their checks. Pure.

A trial runs one idiom on the rows of one key. Each of its transactions has a mark, which is a power of two, and stores
it or adds it to a balance. So the final rows show which transactions were committed.
"""
import collections

READ_COMMITTED = "/read-committed/"
SHOP = "shop"
KEY_STEP = 2  # A trial also has the account and the post after its key.

TABLES = """
    CREATE TABLE account(id INTEGER PRIMARY KEY, balance INTEGER);
    CREATE TABLE event(id INTEGER PRIMARY KEY, seats INTEGER);
    CREATE TABLE ticket(id INTEGER PRIMARY KEY, event_id INTEGER REFERENCES event, seat INTEGER, mark INTEGER);
    CREATE INDEX ticket_event ON ticket(event_id);
    CREATE TABLE tag(id INTEGER PRIMARY KEY, name INTEGER UNIQUE, mark INTEGER);
    CREATE TABLE job(id INTEGER PRIMARY KEY, topic TEXT, mail TEXT, state TEXT, mark INTEGER, seen INTEGER);
    CREATE UNIQUE INDEX job_topic ON job(topic) WHERE state = 'new';
    CREATE UNIQUE INDEX job_mail ON job(lower(mail), nullif(state, 'done'));
    CREATE TABLE post(id INTEGER PRIMARY KEY, topic INTEGER, account_id INTEGER, body TEXT);
    CREATE INDEX post_account ON post(topic, account_id);
    CREATE INDEX post_topic ON post(topic);
    CREATE INDEX post_body ON post(body);
    CREATE TABLE note(id INTEGER PRIMARY KEY, topic INTEGER, mark INTEGER)"""
PARTITIONING = ["ALTER TABLE account PARTITION BY (id)", "ALTER TABLE note PARTITION BY (topic)"]

# The first column is the trial's key.
FINAL_QUERIES = {"account": "SELECT id, balance FROM account",
                 "event": "SELECT id, seats FROM event",
                 "ticket": "SELECT event_id, seat, mark FROM ticket",
                 "tag": "SELECT name, id, mark FROM tag",
                 "finished": "SELECT id, seen FROM job WHERE state = 'done'",
                 "pending": "SELECT CAST(topic AS INTEGER), mark FROM job WHERE state = 'new'",
                 "note": "SELECT topic, mark FROM note"}


def rows_by_key(tables):
    """Turns the results of FINAL_QUERIES into {key: {name: rows without the key}}."""
    found = collections.defaultdict(lambda: collections.defaultdict(list))
    for name, rows in zip(FINAL_QUERIES, tables):
        for key, *values in rows:
            found[key][name].append(values)
    return found


def marks_in(balance):
    return [1 << bit for bit in range(balance.bit_length()) if balance >> bit & 1]


def acknowledged(ops, *actions):
    return [op for op in ops if op.outcome == "ok" and op.f in actions]


def check_marks(what, stored, required, ops):
    """`stored` has the marks of all required transactions, and otherwise only those of `ops` that have not failed."""
    possible = collections.Counter(op.value for op in ops if op.outcome != "fail")
    for op in required:
        if op.value not in stored:
            yield "the %s of the acknowledged %s %d is lost" % (what, op.f, op.value)
    for mark in collections.Counter(stored) - possible:
        yield "the %s %d is stored, but no transaction can have committed it" % (what, mark)


def check_balance(ops, rows):
    (balance,), = rows["account"]
    updates = [op for op in ops if op.f in ("add", "deposit")]
    return check_marks("update", marks_in(balance), acknowledged(ops, "add", "deposit"), updates)


class Idiom:
    """`holder` is the action that stops while it has its locks. Each of `rivals` is one client's list of actions.
    check() gets a trial's operations and final rows, and yields the violations."""

    def __init__(self, holder, *rivals):
        self.holder, self.rivals = holder, rivals
        self.transaction_count = 1 + sum(map(len, rivals))

    def first_rows(self, key, dice):
        return [("account", (key, 0))]

    def arguments(self, key, mark):
        return {}


class Reload(Idiom):
    """A deposit locks an account by its key, reads its balance with another statement, and writes the sum."""

    def check(self, ops, rows):
        return check_balance(ops, rows)


class Count(Idiom):
    """A booking locks an event, counts its tickets, and takes the next seat if there is one."""

    def first_rows(self, key, dice):
        return [("event", (key, dice.choice((1, 2, self.transaction_count))))]

    def check(self, ops, rows):
        (seats,), = rows["event"]
        sold = sorted(seat for seat, _ in rows["ticket"])
        if sold != list(range(len(sold))) or len(sold) > seats:
            yield "an event with %d seats has sold the seats %s" % (seats, sold)
        bookings = acknowledged(ops, "book")
        buyers = [op for op in ops if op.outcome != "ok" or op.seen is not None]
        yield from check_marks("ticket", [mark for _, mark in rows["ticket"]], acknowledged(buyers, "book"), buyers)
        for op in bookings:
            if op.seen is None and len(sold) < seats:
                yield "booking %d was refused, but a seat is free" % op.value
            if op.seen is not None and any(mark == op.value and seat != op.seen for seat, mark in rows["ticket"]):
                yield "booking %d was told another seat than is stored" % op.value


class GetOrCreate(Idiom):
    """All clients get the same tag, which has a generated id and the mark of its creator."""

    def first_rows(self, key, dice):
        return []

    def check(self, ops, rows):
        yield from check_marks("tag", [mark for _, mark in rows["tag"]], [], ops)
        for op in acknowledged(ops, "get_or_create"):
            if [op.seen] != rows["tag"]:
                yield "transaction %d got the tag %s, but %s is stored" % (op.value, op.seen, rows["tag"])


class Queue(Idiom):
    """A producer commits a change of the balance, and then enqueues a job unless one is pending. The worker takes the
    job out of the unique index, and then reads the balance. So it sees the change, or a new job is pending."""

    def __init__(self, is_partial):
        super().__init__("work", *[("add", "enqueue")] * 2)
        self.is_partial = is_partial

    def arguments(self, key, mark):
        """A trial's jobs conflict in only one of the two indexes."""
        shared, own = "%d@shop" % key, "%d+%d@shop" % (key, mark)
        return {"topic": shared, "mail": own} if self.is_partial else {"topic": own, "mail": shared}

    def first_rows(self, key, dice):
        topic, mail = self.arguments(key, 0).values()
        return [("account", (key, 0)), ("job", (key, topic, mail.upper(), "new", 0, None))]

    def check(self, ops, rows):
        yield from check_balance(ops, rows)
        workers, enqueues = ([op for op in ops if op.f == action] for action in ("work", "enqueue"))
        yield from check_marks("result", [op.value for op in workers for _ in rows["finished"]],
                               acknowledged(ops, "work"), workers)
        yield from check_marks("job", [mark for mark, in rows["pending"] if mark], [], enqueues)
        if len(rows["pending"]) > 1:
            yield "%d jobs with one key are pending" % len(rows["pending"])
        if rows["pending"]:
            return
        seen = [mark for balance, in rows["finished"] for mark in marks_in(balance or 0)]
        for add in acknowledged(ops, "add"):
            if add.value not in seen and any(add.end < op.start for op in acknowledged(ops, "enqueue")):
                yield "the job for the change %d is lost: no worker has seen that, and no job is pending" % add.value


class Read(Idiom):
    """A transaction reads or writes, and then reads an account through a join with LIMIT and two tied rows. It sees
    the commits that were acknowledged before that statement, or if it is serializable, before its own beginning."""

    def __init__(self, writes):
        super().__init__("read", *[("add", "read")] * 2)
        self.writes = writes

    def arguments(self, key, mark):
        return {"writes": self.writes}

    def first_rows(self, key, dice):
        """The two indexes on topic have these rows in opposite orders."""
        return [("account", (key, 0)), ("account", (key + 1, 0)),
                ("post", (key, key, key + 1, "")), ("post", (key + 1, key, key, ""))]

    def check(self, ops, rows):
        yield from check_balance(ops, rows)
        writers = [op for op in ops if op.f == "read" and self.writes]
        yield from check_marks("note", [mark for mark, in rows["note"]], acknowledged(writers, "read"), writers)
        (stored,), = rows["account"]
        for op in acknowledged(ops, "read"):
            account, balance = op.seen
            since = op.result.get("released", op.start) if op.url == READ_COMMITTED else op.start
            if balance & ~stored:
                yield "read %d saw the balance %d, which has an update that is not stored" % (op.value, balance)
            for add in acknowledged(ops, "add") if account == op.key else ():
                if add.end < since and not balance & add.value:
                    yield "read %d has missed the acknowledged update %d" % (op.value, add.value)


class Programs(Idiom):
    """shop_trials.py draws and judges these transactions."""

    def first_rows(self, key, dice):
        return []

    def check(self, ops, rows):
        return []


# A rival's lock can make the holder's replay fail, which would hide a single write that has passed the holder.
IDIOMS = {"reload-beside-writes": Reload("deposit", ("add",), ("add",)),
          "reload-beside-locks": Reload("deposit", ("deposit", "deposit"), ("deposit", "add")),
          "count": Count("book", ("book", "book"), ("book", "book")),
          "get-or-create": GetOrCreate("get_or_create", *[("get_or_create",)] * 3),
          "queue-partial": Queue(is_partial=True),
          "queue-expression": Queue(is_partial=False),
          "read": Read(writes=False),
          "read-after-write": Read(writes=True),
          SHOP: Programs(SHOP, (SHOP, SHOP), (SHOP, SHOP), (SHOP,))}
