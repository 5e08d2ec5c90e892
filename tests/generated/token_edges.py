"""Short statements in which a name follows a literal without a space.

Versions of SQLite disagree on where such a literal ends. If Grizzly ends it elsewhere, it sees a keyword that SQLite
does not, and overlooks a table.
"""
from generated.spelling import keyword_name, plain
from generated.statement import Statement

NUMBERS = ("1", "1.", "1.5", ".5", "1e1", "1e+1", "1_0", "0x1", "0XA", "0x1_f")
OTHERS = ("'a'", "x'61'", "(1)", "1/**/", "NULL ")
FORMS = ("SELECT a1.id, EDGE FROM {} AS a1", "SELECT a1.id, EDGE FROM {} AS a1", "SELECT EDGE, a1.id FROM {} AS a1",
         "SELECT * FROM (SELECT a1.id, EDGE FROM {} AS a1)", "SELECT a1.id FROM (SELECT EDGE), {} AS a1")


def draw(rng, speller, table, is_valid):
    """Most such texts are invalid, so it tries a few. is_valid(sql) asks SQLite."""
    for _ in range(4):
        edge = rng.choice(NUMBERS if rng.random() < 0.9 else OTHERS) + plain(keyword_name(rng, ()))
        if is_valid("SELECT " + edge):
            break
    statement = speller.spell(Statement(rng.choice(FORMS).format(table.name)))
    return statement.with_tokens([token._replace(text=" " + edge) if token.template.startswith("EDGE") else token
                                  for token in statement.tokens])
