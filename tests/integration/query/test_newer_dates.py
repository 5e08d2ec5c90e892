"""The date features that Grizzly adds to an SQLite before 3.46."""
from support.cluster import Cluster
from support.harness import scenario

SHARED = {"replicas": 0}
END_OF_YEAR = "'2024-12-31 23:59:59.999999'"
VALUES = {
    f"strftime('%F %T', {END_OF_YEAR})": "2024-12-31 23:59:59",
    f"datetime({END_OF_YEAR}, 'subsec')": "2024-12-31 23:59:59.999",
    f"date({END_OF_YEAR}, 'start of month', 'subsec')": "2024-12-01",
    f"date({END_OF_YEAR}, '-1 month', 'floor')": "2024-11-30",
    f"timediff({END_OF_YEAR}, '2024-12-31')": "+0000-00-00 23:59:59.999",
    "time('2024-12-31T23:59:59.9996+02:00', 'subsec')": "21:59:59.999",
    "time('10:20:30.1236', 'subsec')": "10:20:30.124",
    "time('2460000.99999', 'subsec')": "11:59:59.136",
    "strftime('%F', 'now', 'unixepoch')": None,
    "date('2024-01-31', 'subsec', 'unixepoch')": None,
    "strftime('%F', '2023-02-30', 'start of month')": "2023-02-01",
    "date('2023-02-31 10:00', '+1 month', 'subsec')": "2023-03-31",
    "date('2023-03-31', '+1 month', 'floor')": "2023-04-30",
    "date('2023-04-31', '+2 months', 'floor')": "2023-06-30",
    "date('2023-04-31', 'subsec', '+0000-01-00')": "2023-05-31",
    "date('2023-04-31', 'floor', '+1 month')": "2023-05-30",
    "date('2023-04-31 23:00-02:00', '+0000-01-00')": "2023-06-02",
    "date(1700000000, 'AUTO', 'subsec')": "2023-11-14",
    "date(2460000.5, 'subsec', 'julianday')": None,
}


def require_added_features(c: Cluster) -> None:
    if int(c.query("SELECT sqlite_version()").value.split(".")[1]) >= 46:
        c.ctx.skip("this SQLite has the features itself")


@scenario(shared=True)
def a_fraction_or_a_misplaced_modifier_gives_no_other_date(c: Cluster) -> None:
    require_added_features(c)
    assert {sql: c.query("SELECT " + sql).value for sql in VALUES} == VALUES


@scenario(shared=True)
def only_their_indexes_record_their_revision(c: Cluster) -> None:
    """Another text than that of an earlier release has an index rebuilt."""
    require_added_features(c)
    c.ok("CREATE TABLE t(at, week AS (strftime('%V', at)));"
         "CREATE INDEX by_column ON t(week); CREATE INDEX by_letter ON t(strftime('%F', at));"
         "CREATE INDEX by_modifier ON t(at) WHERE unixepoch(at, 'SUBSEC') > 0;"
         "CREATE INDEX by_age ON t(timediff(at, '2000-01-01'));"
         "CREATE INDEX older ON t(strftime('%Y', at, '+1 day')); CREATE INDEX other ON t(at) WHERE at LIKE '%e'")
    assert c.query("SELECT name FROM _grizzly_libraries WHERE libraries LIKE '%, functions 2' ORDER BY 1").rows == [
        ["by_age"], ["by_column"], ["by_letter"], ["by_modifier"]]
