"""Nobody else can lock a row that FOR UPDATE has returned, whichever plan, tie or random value has chosen that row."""
from support.claims import PATIENT, parallel
from support.group import Group
from support.harness import scenario

SETTINGS = {"query": dict(PATIENT, timeout_ms=30000)}
PLACES = {"cluster": (None,), "ordinary": ("",), "reference": ("ALTER TABLE {} COPY TO ALL PARTITIONS",),
          "partitioned": ("ALTER TABLE {} PARTITION BY (id)",)}
TABLES = """
CREATE TABLE job(id INTEGER PRIMARY KEY, acct INT, prio INT, body TEXT);
CREATE TABLE account(id INTEGER PRIMARY KEY, rand INT);
CREATE TABLE note(id INT PRIMARY KEY, acct INT, body TEXT);
"""
# All jobs have the same priority, and the indexes have the rows in reverse.
CONTENT = """
CREATE INDEX job_acct ON job(acct, prio);
CREATE INDEX note_acct ON note(acct, id);
CREATE VIEW anyone AS SELECT id FROM account ORDER BY random() LIMIT 1;
CREATE VIEW first_job AS SELECT * FROM job ORDER BY prio LIMIT 1;
CREATE VIEW accounts AS SELECT * FROM account;
INSERT INTO job VALUES (1, 40, 0, ''), (2, 30, 0, ''), (3, 20, 0, ''), (4, 10, 0, '');
INSERT INTO account VALUES (10, 0), (20, 0), (30, 0), (40, 0);
INSERT INTO note SELECT id, acct, body FROM job;
"""
NEXT = "SELECT acct FROM job ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"
TIED = "SELECT * FROM job ORDER BY prio LIMIT 1"

# Each statement returns ids of its table, and locks no other row of that.
EXACT = [
    ("job", f"WITH c AS ({TIED} FOR UPDATE) SELECT id FROM c"),
    ("job", f"SELECT id FROM ({TIED} OFFSET 1 FOR UPDATE NOWAIT)"),
    ("job", "SELECT id FROM (SELECT * FROM job LIMIT 2 FOR UPDATE) ORDER BY acct"),
    ("job", "SELECT id FROM(SELECT*FROM[job]AS\"a b\"/* c */FOR UPDATE LIMIT 1); -- c"),
    ("job", "SELECT id FROM job ORDER BY prio LIMIT 1 FOR UPDATE"),
    ("job", f"UPDATE job SET body = 'x' WHERE id IN (SELECT id FROM ({TIED} FOR UPDATE)) RETURNING id"),
    ("note", "SELECT id FROM (SELECT * FROM note LIMIT 1 FOR UPDATE)"),
    ("account", f"WITH c AS ({TIED} FOR UPDATE) SELECT id FROM account WHERE id IN (SELECT acct FROM c) FOR UPDATE"),
    ("account", f"WITH c AS ({TIED}) SELECT (SELECT id FROM account WHERE id IN (SELECT acct FROM c) FOR UPDATE), "
                "(SELECT body FROM c)"),
    ("account", f"SELECT id FROM (SELECT a.id, j.body FROM account a JOIN ({TIED}) j ON acct = a.id FOR UPDATE OF a)"),
    ("account", "SELECT id FROM account WHERE id IN (SELECT acct FROM job LIMIT 1) FOR UPDATE"),
    ("account", "SELECT id FROM account WHERE rand = 0 ORDER BY id LIMIT 1 FOR UPDATE"),
    ("job", "SELECT over.id, abs(prio) over FROM job over ORDER BY over.id LIMIT 1 FOR UPDATE SKIP LOCKED"),
    ("job", 'WITH c AS (SELECT id FROM job ORDER BY "random"() LIMIT 1 FOR UPDATE SKIP LOCKED) SELECT id FROM c'),
]
# These may lock more.
WIDE = [
    ("account", "WITH c AS (SELECT * FROM job UNION ALL SELECT * FROM job LIMIT 1) SELECT (SELECT id FROM account "
                "WHERE id IN (SELECT acct FROM c) FOR UPDATE), (SELECT body FROM c)"),
    ("job", "SELECT id FROM job WHERE prio + acct = (SELECT DISTINCT acct FROM job WHERE body = '' LIMIT 1) "
            "FOR UPDATE"),
    ("account", "SELECT a.id, body FROM first_job JOIN account a ON a.id = acct FOR UPDATE"),
    ("account", "SELECT id FROM accounts WHERE id = (SELECT acct FROM first_job) FOR UPDATE"),
    ("account", "SELECT id FROM accounts WHERE id = (SELECT acct FROM job INDEXED BY job_acct WHERE body = '') "
                "FOR UPDATE"),
    ("account", "SELECT id FROM (SELECT a.id, body FROM first_job JOIN account a ON a.id = acct FOR UPDATE OF a)"),
    ("account", 'SELECT (SELECT id FROM account WHERE id = "acct" FOR UPDATE) FROM job WHERE id = 2'),
    ("account", "SELECT id FROM accounts WHERE id = 10 + 10 * sign(total_changes()) FOR UPDATE"),
    ("account", f"SELECT id FROM accounts WHERE id = ({NEXT}) FOR UPDATE NOWAIT"),
]
RANDOM = [
    "SELECT id FROM account WHERE id = (SELECT id FROM anyone) FOR UPDATE",
    "SELECT id FROM account WHERE id IN anyone FOR UPDATE NOWAIT",
    "SELECT id FROM account ORDER BY id IN anyone DESC LIMIT 1 FOR UPDATE",
    'SELECT id FROM account ORDER BY "random"() LIMIT 1 FOR UPDATE',
    "SELECT id FROM account LIMIT 1 OFFSET [random] /* c */ () & 3 FOR UPDATE",
    "SELECT id FROM accounts WHERE id IN anyone FOR UPDATE",
]
# Another transaction holds job 1, so these return account 30.
AFTER_SKIPPING = [
    f"SELECT id FROM account WHERE id = ({NEXT}) FOR UPDATE",
    f"WITH a AS (SELECT id FROM account WHERE id IN j FOR UPDATE), j AS ({NEXT}) SELECT id FROM a",
]


def start(ctx, placing):
    c = ctx.cluster(replicas=0, settings=SETTINGS).start() if placing is None else Group(ctx, settings=SETTINGS)[2]
    c.ok(TABLES + ";".join(placing.format(table) for table in ("job", "account", "note") if placing))
    c.ok(CONTENT)
    return c


def returned_and_locked(holder, other, table, sql):
    returned = {row[0] for row in holder.run("BEGIN").rows(sql)}
    free = other.run("BEGIN").rows(f"SELECT id FROM {table} FOR UPDATE SKIP LOCKED")
    holder.run("ROLLBACK")
    return returned, {row[0] for row in other.run("ROLLBACK").rows(f"SELECT id FROM {table}") if row not in free}


@scenario(start=False, cases=PLACES)
def each_returned_row_is_locked(ctx, placing):
    c = start(ctx, placing)
    holder, other, wrong = parallel(c).run("UPDATE job SET prio = 0"), parallel(c), []

    def check(table, sql, is_right):
        returned, locked = returned_and_locked(holder, other, table, sql)
        if not returned or not is_right(returned, locked):
            wrong.append((sql, returned, locked))

    for table, sql in EXACT:
        check(table, sql, set.__eq__)
    for table, sql in WIDE:
        check(table, sql, set.issubset)
    for sql in RANDOM:  # With fewer locks, the returned row would be locked only by chance.
        check("account", sql, lambda _, locked: locked == {10, 20, 30, 40})
    if not placing:
        check("job", "UPDATE job SET prio = 1 WHERE id = 1 RETURNING (SELECT id FROM job WHERE prio = 0 ORDER BY id "
                     "LIMIT 1 FOR UPDATE)", set.issubset)
        returned, locked = returned_and_locked(holder, other, "account", RANDOM[0] + " SKIP LOCKED")
        assert returned <= locked and len(locked) == 1
    assert not wrong, "\n".join(map(str, wrong))
    parallel(c).run("BEGIN", NEXT)
    for sql in AFTER_SKIPPING:
        check("account", sql, lambda returned, locked: returned == locked == {30})
    assert not wrong, "\n".join(map(str, wrong))


@scenario(replicas=0)
def the_keywords_of_with_are_no_ctes(c):
    c.ok("CREATE TABLE materialized(id INTEGER PRIMARY KEY); INSERT INTO materialized VALUES (1), (2)")
    sql = "WITH c AS MATERIALIZED (SELECT id FROM materialized LIMIT 1 FOR UPDATE SKIP LOCKED) SELECT id FROM c"
    assert returned_and_locked(parallel(c), parallel(c), "materialized", sql) == ({1}, {1})


@scenario(start=False)
def tie_breakers_keep_parameters_and_scripts(ctx):
    c = start(ctx, None)
    sql = "SELECT id + ? FROM (SELECT * FROM job WHERE id > ? ORDER BY prio LIMIT ? FOR UPDATE NOWAIT)"
    holder = parallel(c).run("BEGIN")
    assert holder.value(sql, 100, 1, 1) == 102
    assert c.query(sql, params=[100, 1, 1]).code == "CONFLICT"
    results = c.ok(sql + "; SELECT ?", params=[100, 2, 1, 7])["results"]
    assert [result["rows"] for result in results] == [[[103]], [[7]]]
    holder.run("UPDATE job SET prio = 1 WHERE id = 2", "COMMIT")


@scenario(start=False)
def a_subquery_locks_the_tied_row_that_it_returns_with_any_index(ctx):
    c = start(ctx, None)
    c.ok("""CREATE INDEX job_prio ON job(prio); CREATE INDEX job_body ON job(body COLLATE NOCASE, acct DESC);
            CREATE TABLE tag(id PRIMARY KEY, prio) WITHOUT ROWID; CREATE INDEX tag_prio ON tag(prio);
            INSERT INTO tag SELECT id, prio FROM job""")
    holder, other = parallel(c), parallel(c)
    for source in ("job WHERE acct > 10", "job j ORDER BY j.prio DESC", "job ORDER BY +prio DESC",
                   "job ORDER BY body COLLATE NOCASE DESC", "job WHERE body = '' COLLATE NOCASE",
                   "job WHERE prio IN (0, 1) ORDER BY prio DESC", "tag ORDER BY prio DESC", "tag ORDER BY id DESC"):
        select = f"SELECT id FROM {source} LIMIT 1"
        returned, locked = returned_and_locked(holder, other, source.split()[0], f"SELECT ({select} FOR UPDATE)")
        assert returned == locked and len(locked) == 1, select
    same_alias = "SELECT * FROM (SELECT acct FROM job j, json_each('[1]') j WHERE acct = 10 LIMIT 1 FOR UPDATE)"
    assert holder.run("BEGIN").rows(same_alias) == [(10,)]
