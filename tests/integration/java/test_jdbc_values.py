"""The JDBC driver stores and reads values as sqlite-jdbc does, so that an imported file reads the same."""
import json
import os
import re

from support.cluster import Cluster
from support.harness import scenario
from support.java import NO_ASAN, talk_to_java
from support.transfer import grizzly

DATE = r"get(Object )?(Local)?(Date|Time|Timestamp|DateTime)( in Tokyo)?"
NUMBER = r"get(Byte|Short|Int|Long|Object Integer|Object Long)"
WRITTEN = "(2024-01-02T03:04:05.678Z|2024-07-03T09:46:40Z|1969-12-30T23:59:59.500Z)"
# Each pattern matches "CALL: SQLITE-JDBC'S RESULT -> OURS", and must match at least once.
INTENDED = {
    "a parameter that was never set is refused": "no setter: null NULL -> refused",
    "a number that does not fit is refused":
        NUMBER + r" of (integer (?!-?\d\d?:)\S+|real (1.0E300|-?Infinity)|text '\d{20}.123'): .* -> refused",
    "any number but zero is true": r"get(Object )?Boolean of (integer|real) (?!0:|0.0:)\S+: Boolean false -> .* true",
    "NULL is null in every class": r"getObject \w+ of null NULL: .* -> null",
    "a text that is a number is read as one": r"get[\w ]+ of (text ' ?[-+.\dE]+ ?'|blob X'3432'): refused -> .*",
    "a REAL keeps the digits that it needs":
        r"get.* of real (0.30000000000000004|0.10000000149011612): .* -> (\w+ \1|bytes \w{38})",
    "a Julian day is read as it was written, in any zone": DATE + r" of real \S+: .* -> \w+ " + WRITTEN,
    "the offset of a text counts":
        DATE + r" of text '.*(5.678Z|5\+02:00)': .* -> \w+ 2024-01-02T(03:04:05.678Z|01:04:05Z)",
    "more forms of dates are read": DATE + " of .*: refused -> (null|(Local|Date|Time).*)",
}


@scenario(timeout_s=120, replicas=0, no_asan=NO_ASAN)
def they_equal_those_of_sqlite_jdbc(c: Cluster) -> None:
    with talk_to_java(c, "-Duser.timezone=America/St_Johns", "BesideSqlite") as java:
        assert java.hear() == "written"
        grizzly(c, "import", os.path.join(c.ctx.directory, "values.db"))
        java.say()
        differences = [json.loads(line) for line in iter(java.hear, "compared")]
    unused, unintended = set(INTENDED), []
    for options, *difference in differences:
        text = "%s: %s -> %s" % tuple(difference)
        reasons = {reason for reason, pattern in INTENDED.items() if re.fullmatch(pattern, text, re.DOTALL)}
        unused -= reasons
        if not reasons:
            unintended.append("%s %r" % (options, text))
    assert not unintended, "\n".join(unintended)
    assert not unused
