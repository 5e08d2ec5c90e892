"""Spells a template in one of the many ways that SQLite reads alike.

A template has keywords in capitals, constants as «value», lock clauses as ‹clause›, and these names: tN for tables, vN
for views, wN for CTEs, aN for aliases, bN for those of a write's table, cN for columns of subqueries, and oN for those
of the result. SQLite gets the same text as Grizzly, so a spelling may also be invalid.
"""
import ast
import contextlib
import dataclasses
import functools
import re
import sqlite3

from generated.statement import LOCK, PARAMETER, QUALIFIER, TABLE, WORD, Token
from generated.values import literal

LITERALS, PARAMETERS, QUOTES, COMMENTS, NO_SPACES, KEYWORD_NAMES, QUOTED_ADDRESSES = STYLES = (
    "literals", "parameters", "quotes", "comments", "no spaces", "keywords in names", "quoted addresses")

TOKEN = re.compile(r"(?:«.*?»|'(?:[^']|'')*'|\d+\.\d+|\w+|->>?|[<>=!]=|<>|<<|>>|\|\||\S) *")
CLAUSE_WORDS = """select from where join on in with as into update delete insert replace set values union order group
                  limit for of left full returning""".split()
OTHER_WORDS = """window row rows key plan query temp view offset first desc filter over trigger begin end commit like
                 nowait skip locked partition materialized recursive random changes count max json explain indexed
                by conflict natural do""".split()
ORDINARY_NAMES = ("orders", "rand", "updated_at", "full_name", "attempts", "exchanges", "a b", 'a"b', "a'b", "größe",
                  "a;b", "a--b", "random()", "?", "h:1@t")
AFFIXES = ("%s", "%s", "_%s", "_%s", "%s_", "%s1", "x%s", "%s$", "é%s")
GAPS = ("/**/", "/* ' FROM ( */", "/* ; COMMIT; */", '-- random() " )\n', "/* h:1@t ? */", "--\n", "\n", "\t", "\r\n",
        "\f", "/*/ LIMIT 1 **/")
QUOTE_MARKS = ('""', '""', "``", "[]")
PARAMETER_STYLES = ("?", "?", "?", "?{}", ":from{}", "@p{}", "$p{}")


def quoted(name, marks='""'):
    return marks[0] + name.replace(marks[1], 2 * marks[1]) + marks[1]


def may_be_bare(name):
    with contextlib.closing(sqlite3.connect(":memory:")) as db:
        try:
            cursor = db.execute("SELECT {0}.{0} {0}, ({0}) FROM (SELECT 1 {0}) {0}".format(name))
            return cursor.description[0][0] == name
        except sqlite3.Error:
            return False


@functools.cache
def plain(name):
    return name if may_be_bare(name) else quoted(name)


def keyword_name(rng, taken):
    while True:
        words = rng.choice((CLAUSE_WORDS, CLAUSE_WORDS, CLAUSE_WORDS, OTHER_WORDS, None))
        name = rng.choice(AFFIXES) % rng.choice(words) if words else rng.choice(ORDINARY_NAMES)
        if name not in taken:
            return name


def is_in_word(character):
    return character.isalnum() or character in "_$" or character > "\x7f"


@functools.cache
def needs_space(last, first):
    """Whether two tokens could become one."""
    if is_in_word(last) or last == "?":
        return is_in_word(first) or first in "?'"
    return last + first in ("''", '""', "``", "--", "/*")


@functools.lru_cache(10000)
def plain_token(template):
    """Its kind is None if each statement must spell it: a constant, a name with a number, or a lock's mark."""
    word = template.rstrip()
    return Token(template, word, template[len(word):], None if re.match(r"[«‹›]|[abotvw]\d+$", word) else WORD,
                 ast.literal_eval(word[1:-1]) if word[0] == "«" else None)


class Speller:
    """names: the spelling of the schema's names. qualified: the tables that may get "main."."""

    def __init__(self, rng, styles, names, qualified=(), remote=()):
        self.rng, self.styles, self.names, self.qualified = rng, styles, names, qualified
        self.quoted_addresses = frozenset(name for name in remote if self.chance(QUOTED_ADDRESSES, 0.8))

    def chance(self, style, probability):
        return style in self.styles and self.rng.random() < probability

    def name(self, name):
        if self.chance(QUOTES, 0.6):
            return quoted(name, self.rng.choice(QUOTE_MARKS))
        return plain(name)

    def table(self, word):
        name = self.names[word]
        if self.chance(QUOTES, 0.15) and name.isascii():
            name = name.upper()
        if word in self.quoted_addresses:
            return quoted(name, self.rng.choice(QUOTE_MARKS))
        text = quoted(name, "''") if self.chance(QUOTES, 0.05) else self.name(name)
        return self.name("main") + "." + text if word in self.qualified and self.chance(QUOTES, 0.15) else text

    def constant(self, value):
        if PARAMETERS in self.styles and not self.chance(LITERALS, 0.5):
            return "?", PARAMETER, value
        if isinstance(value, int) and value >= 0 and self.chance(NO_SPACES, 0.1):
            return self.rng.choice(("0x%x", "0%d")) % value, WORD, None
        return literal(value), WORD, None

    def respelled(self, token, following, local_names):
        """Returns the text, the kind and the value."""
        word = token.text
        if word[0] == "«":
            return self.constant(token.value)
        if word in self.names:
            if token.kind is None and following != ".":
                return self.table(word), TABLE, word
            if word in self.quoted_addresses:
                return self.table(word), QUALIFIER, word
            return self.name(self.names[word]), WORD, None
        if token.kind is None:
            if word not in local_names:
                local_names[word] = word if KEYWORD_NAMES not in self.styles else keyword_name(
                    self.rng, {*self.names.values(), *local_names.values()})
            return self.name(local_names[word]), WORD, None
        if following == "(" and word.islower() and self.chance(QUOTES, 0.6):
            return self.name(word.upper()), WORD, None
        return word.lower() if self.chance(QUOTES, 0.3) else word, WORD, None

    def words(self, template):
        parts = TOKEN.findall(template.replace("› ", " ›"))
        local_names, in_lock, has_quotes = {}, False, QUOTES in self.styles
        for token, following in zip(map(plain_token, parts), parts[1:] + [""]):
            word = token.text
            if word in "‹›":
                in_lock = word == "‹"
            elif word == "AS" and self.chance(NO_SPACES, 0.5) and re.match(r"[aco]\d", following):
                continue
            elif token.kind is None or word in self.names or has_quotes and word[0].isalpha():
                text, kind, value = self.respelled(token, following, local_names)
                yield Token(token.template, text, token.gap, LOCK if in_lock else kind, value)
            else:
                yield token._replace(kind=LOCK) if in_lock else token

    def spell(self, statement):
        rng, tokens = self.rng, list(self.words(statement.template))
        if NO_SPACES in self.styles:
            tokens[:-1] = [Token(t.template, t.text, "", t.kind, t.value)
                           if t.gap and not needs_space(t.text[-1], following.text[0]) else t
                           for t, following in zip(tokens, tokens[1:])]
        if COMMENTS in self.styles:
            for i in rng.sample(range(len(tokens) - 1), min(len(tokens) // 5, 12)):
                tokens[i] = tokens[i]._replace(gap=" " * tokens[i].text.endswith("-") + rng.choice(GAPS))
            tokens[:0] = [Token("", rng.choice(GAPS), "", WORD, None)] * (rng.random() < 0.3)
        return dataclasses.replace(statement, tokens=tuple(tokens), parameter_style=rng.choice(PARAMETER_STYLES),
                                   quoted_addresses=self.quoted_addresses)
