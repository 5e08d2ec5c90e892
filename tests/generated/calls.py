"""Scripts that store the value of a function with a state. The call is in the text, a view, a trigger or a default."""
from generated import writes
from generated.schema import Table
from generated.statement import Statement

IN_VIEW, IN_TRIGGER, IN_DEFAULT = HIDING_PLACES = "call in a view", "call in a trigger", "call in a default"
CALLS = ("changes()", "last_insert_rowid()", "random()")
LOG, VIEW = "t4", "v3"


def add_objects(application, place):
    """Returns the call that they hide."""
    call = application.rng.choice(CALLS)
    application.add(Table(LOG, place, {"id": "INTEGER", "n": "DEFAULT (%s)" % application.spelled(call)}))
    application.define(VIEW, "CREATE VIEW %s AS SELECT %s AS c0" % (VIEW, call))
    application.define("r" + LOG, "CREATE TRIGGER r{0} AFTER INSERT ON {0} WHEN NEW.n IS NULL BEGIN "
                       "UPDATE {0} SET n = {1} WHERE id = NEW.id; END".format(LOG, call))
    return call


def store(queries, key, call, hiding_place):
    values, sources = {None: ([key, call], []), IN_VIEW: ([key, "a0.c0"], [VIEW + " AS a0"]),
                       IN_TRIGGER: ([key, "NULL"], []), IN_DEFAULT: ([key], [])}[hiding_place]
    if queries.chance(0.5):
        sources.append("(SELECT count(*) %s)" % queries.rows(1)[0])
    values = ", ".join(values)
    rows = "SELECT %s FROM %s" % (values, ", ".join(sources)) if sources else "VALUES (%s)" % values
    return Statement("INSERT INTO %s%s %s" % (LOG, "(id)" * (hiding_place == IN_DEFAULT), rows), written_table=LOG)


def script(queries, targets, call, hiding_place):
    """The first statement sets the counters."""
    first_key, key = ("«%d»" % number for number in queries.rng.sample(range(1, 10 ** 9), 2))
    first = Statement("INSERT INTO %s VALUES (%s, 0)" % (LOG, first_key), written_table=LOG)
    if call == "changes()" and targets:
        first = writes.update(queries, queries.rng.choice(targets))
    if call != "random()" and hiding_place in (None, IN_VIEW) and queries.chance(0.3):
        value = "(SELECT c0 FROM %s)" % VIEW if hiding_place else call
        return [first, Statement("SELECT %s AS o0, count(*) AS o1 %s" % (value, queries.rows(1)[0]))]
    return [first, store(queries, key, call, hiding_place),
            Statement("SELECT n FROM %s WHERE id = %s" % (LOG, key), shows_random=call == "random()")]
