"""Some of Grizzly's own functions, and those of extension.c, for plain SQLite. They know only the grammar's values."""
import hashlib
import re


def compare_folded(one, other):
    one, other = one.lower(), other.lower()
    return (one > other) - (one < other)


def add_function(db, name, count, function):
    db.create_function(name, count, lambda *values: None if None in values else function(*values), deterministic=True)


def install(db, has_extension):
    add_function(db, "md5", 1, lambda text: hashlib.md5(text.encode()).hexdigest())
    add_function(db, "reverse", 1, lambda text: text[::-1])
    add_function(db, "regexp", 2, lambda pattern, text: bool(re.search(pattern, str(text))))
    add_function(db, "bitxor", 2, lambda one, other: one ^ other)
    if has_extension:
        for collation, function in ("NOCASE", "lower"), ("FOLDED", "fold"):
            db.create_collation(collation, compare_folded)
            add_function(db, function, 1, str.lower)
