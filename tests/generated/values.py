"""The kinds of columns, with their values and the functions that suit them."""
import collections
import math

# kind: a key of VALUES. is_collated: different values can be equal, as with NOCASE, or as 1 and 1.0 are.
# is_listed: a plain statement may compare it in any way.
Column = collections.namedtuple("Column", "sql kind is_collated is_listed", defaults=(False, True))

VALUES = {
    "int": (0, 1, 1, 2, 2, 3, 3, 4, 5, 7, 12, -1),
    "real": (0.0, 0.25, 1.0, 1.5, 2.0, 3.0, -0.5),  # Their sums are exact in any order.
    "text": ("a", "A", "a ", "ab", "Ab", "b", "B", "b  ", "c", "", "1", "2"),
    "any": (0, 1, 2, 3, 1.5, "1", "a", "b"),
    "json": ('{"k":1}', '{"k":2,"o":[1]}', '{"k":3,"o":{"x":1}}', '{"k":1,"o":[]}', "{}"),
    # Values that an affinity converts, or that are hard to carry from node to node.
    "odd": (1, 1.0, "1", "1.0", 2, " 2", "2 ", "2e0", "0x2", "2a", 2.5, b"1", b"", b"a", "", "a", "A", "a  ", -0.0,
            2 ** 63 - 1, 1 - 2 ** 63, str(2 ** 63), float(2 ** 63), 2 ** 53 + 1, float(2 ** 53), 1e308, 0.1, "0.1",
            math.inf, "a'b\"c", "Ωü", "ωÜ", "🐻", "a\nb", "a\0b", "%_*?[]", "NULL", "h:1@t", "--;"),
}
FUNCTIONS = {
    "int": (("(%s + 1)", "int"), ("abs(%s)", "int"), ("coalesce(%s, 0)", "int"), ("(%s %% 3)", "int"),
            ("(%s IS NULL)", "int"), ("CAST(%s AS TEXT)", "text"), ("CASE WHEN %s > 1 THEN 1 ELSE 2 END", "int"),
            ("(- %s)", "int"), ("nullif(%s, 2)", "int")),
    "real": (("round(%s)", "real"), ("(%s * 2)", "real"), ("CAST(%s AS INTEGER)", "int")),
    "text": (("lower(%s)", "text"), ("upper(%s)", "text"), ("length(%s)", "int"), ("substr(%s, 1, 1)", "text"),
             ("coalesce(%s, 'a')", "text"), ("(%s || 'b')", "text"), ("replace(%s, 'a', 'b')", "text")),
    "any": (("ifnull(%s, 1)", "any"), ("typeof(%s)", "text")),
    "json": (("json_extract(%s, '$.k')", "int"), ("(%s ->> 'k')", "int"), ("json_extract(%s, '$.o')", "json")),
    "odd": (("typeof(%s)", "text"), ("hex(%s)", "text"), ("CAST(%s AS TEXT)", "odd"), ("CAST(%s AS INTEGER)", "odd"),
            ("CAST(%s AS REAL)", "odd"), ("CAST(%s AS BLOB)", "odd"), ("(+ %s)", "odd")),
}
# The functions of the list are too many to give each the weight of those above.
RARE_FUNCTIONS = {
    "int": (("(%s & 3 | 4)", "int"), ("(~ %s)", "int"), ("(%s << 1 >> 2)", "int"), ("(%s / 2)", "int"),
            ("max(%s, 2)", "int"), ("sign(%s)", "int"), ("iif(%s, 1, 2)", "int"), ("(NOT %s)", "int"),
            ("date('2024-02-27', %s || ' days')", "text"), ("strftime('%%d', %s * 86400, 'unixepoch')", "text"),
            ("printf('%%02d', %s)", "text"), ("CAST(%s AS REAL)", "real"), ("pow(%s, 2)", "real")),
    "real": (("floor(%s)", "real"), ("round(%s, 1)", "real"), ("CAST(%s AS TEXT)", "text")),
    "text": (("trim(%s)", "text"), ("instr(%s, 'b')", "int"), ("unicode(%s)", "int"), ("concat(%s, 'b')", "text"),
             ("quote(%s)", "text"), ("(%s LIKE 'a%%')", "int"), ("CAST(%s AS INTEGER)", "int")),
    "json": (("json_type(%s, '$.o')", "text"), ("json_array_length(%s, '$.o')", "int"), ("(%s -> 'o')", "json")),
}


def literal(value):
    if value is None:
        return "NULL"
    if isinstance(value, bytes):
        return "x'%s'" % value.hex()
    if isinstance(value, str):
        text = "'%s'" % value.replace("'", "''")
        return "(%s)" % text.replace("\0", "' || char(0) || '") if "\0" in text else text
    return repr(value).replace("inf", "9e999")


def constant(value):
    """Its place in a template. The spelling makes it a literal or a parameter."""
    return literal(value) if value == math.inf else "«%r»" % (value,)


def computed(rng, column):
    is_rare = column.kind in RARE_FUNCTIONS and rng.random() < 0.3
    form, kind = rng.choice((RARE_FUNCTIONS if is_rare else FUNCTIONS)[column.kind])
    return Column(form % column.sql, kind, kind == "odd", column.is_listed or kind != "odd")
