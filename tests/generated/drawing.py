"""Draws the cases for an application: the way in, the spelling, the surroundings and the statements. Pure."""
import copy
import dataclasses
import re

from generated import (calls, forms, generated_keys, locking_reads, reference, sorted_sources, token_edges,
                       virtual_tables, writes)
from generated.allowed import RANDOM_LOOKUP
from generated.application import GENERATED, SECRET_TABLE, TEMPORARY_TABLE
from generated.case import (AUTOCOMMIT, CURSOR, DRIVER, FORMS, PARALLEL, PLAIN_URL, PROXY, REMOTE_PLACES, REPLICA,
                            REQUEST, TRANSACTION, WAYS, WAYS_WITH_PATH, Script)
from generated.collated_queries import CollatedQueries
from generated.queries import Queries
from generated.schema import GROUP, LOCAL, PARTITIONED, PLACES, REFERENCE
from generated.spelling import (COMMENTS, KEYWORD_NAMES, LITERALS, NO_SPACES, PARAMETERS, QUOTED_ADDRESSES, QUOTES,
                                Speller)
from generated.statement import Statement

PARTITIONS = CLIENTS = 3
DEFIANT = 0.04  # the share of scripts that ignore what the manual says is refused
SORTED = 0.06  # the share of statements that rely on the order of a subquery
FORM = 0.18  # the share of statements from forms.py
LISTED = 0.55  # the share of scripts that keep to the list of plain statements, if they may use several clusters
INVALID = ("SELECT missing FROM %s", "SELECT abs(id, n) FROM %s", "SELECT id FROM %s WHERE",
           "SELECT id FROM %s ORDER BY 2", "SELECT json('{' || count(*)) FROM %s", "SELECT 1 FROM %s WHERE count(*)")


class Drawing:
    READ_COUNTS = 1, 5, 15, 25  # in a script that only reads

    def __init__(self, rng, application):
        self.rng, self.application, self.schema = rng, application, application.schema
        self.remote_sites = self.schema.remote_sites()
        self.distant = self.schema.distant_names()
        self.path_rng = copy.copy(rng)  # A seed's statements do not depend on their paths.

    def chance(self, probability):
        return self.rng.random() < probability

    # ---- choices

    def empty_script(self, ways=WAYS, forms=(REQUEST, TRANSACTION, AUTOCOMMIT)):
        rng = self.rng
        way = rng.choice([way for way in ways if set(forms) & set(FORMS[way])])
        spelling = [*rng.choice(([LITERALS], [PARAMETERS], [LITERALS, PARAMETERS])),
                    *(style for style in (QUOTES, COMMENTS, NO_SPACES) if self.chance(0.25))]
        if self.application.has_keyword_names or self.chance(0.2):
            spelling.append(KEYWORD_NAMES)
        if self.remote_sites and self.chance(0.5):
            spelling.append(QUOTED_ADDRESSES)
        has_choice = self.schema.home == GROUP and way not in (REPLICA, PROXY)
        return Script(way, rng.choice([form for form in FORMS[way] if form in forms]),
                      begin=rng.choice(("BEGIN", "BEGIN IMMEDIATE")), end="ROLLBACK" if self.chance(0.1) else "COMMIT",
                      partition=rng.randint(1, PARTITIONS) if has_choice else 1, has_role=self.chance(0.15),
                      is_pipelined=self.chance(0.3), spelling=tuple(spelling))

    def with_paths(self, scripts):
        """Moves some scripts to /read-committed/. Concurrent ones have a serial order there only if they all send the
        same single statement, because those lock the same rows."""
        is_serial = len(scripts) == 1 or scripts[0].locks or len(set(scripts)) == len(scripts[0].statements) == 1
        for script in scripts:
            has_path = script.way in WAYS_WITH_PATH and (script.way, script.form) != (REPLICA, REQUEST)
            yield dataclasses.replace(script, is_read_committed=has_path and is_serial and self.path_rng.random() < 0.5)

    def may_use_remote_tables(self, script):
        return not script.has_role and (script.form != TRANSACTION or self.schema.home != GROUP)

    def places_for(self, script):
        """Places that such a script may use together."""
        if not self.may_use_remote_tables(script):
            return set(PLACES) - REMOTE_PLACES
        place = self.rng.choice(self.schema.tables).place
        if place in REMOTE_PLACES and self.chance(0.3):
            return {place}
        return set(PLACES) - (REMOTE_PLACES if place == PARTITIONED else {PARTITIONED})

    def queries(self, script, without=()):
        places = set(PLACES) if self.chance(DEFIANT) else self.places_for(script).difference(without)
        hidden = SECRET_TABLE if script.has_role and self.chance(0.6) else None
        tables, views = ([r for r in relations if self.schema.places_of([r.name]) <= places and r.name != hidden]
                         for relations in (self.application.tables, self.application.views))
        keeps_to_list = bool(self.distant) and self.chance(LISTED)
        if any(table.name in self.remote_sites for table in tables):
            return CollatedQueries(self.rng, tables, views, self.remote_sites, keeps_to_list)
        return Queries(self.rng, tables or self.application.tables[:1], views, keeps_to_list)

    def home_tables(self, queries):
        return self.application.at([self.schema.home], queries.tables)

    def targets(self, queries):
        """The tables of the home site that a write can change while it reads the others."""
        tables = self.home_tables(queries)
        return tables if tables == queries.tables else [table for table in tables
                                                        if REFERENCE not in self.schema.places_of([table.name])]

    def speller(self, script):
        local = {table.name for table in self.schema.tables if table.place not in REMOTE_PLACES}
        return Speller(self.rng, script.spelling, self.schema.names, local, self.remote_sites)

    def filled(self, script, statements):
        return dataclasses.replace(script, statements=tuple(map(self.speller(script).spell, statements)))

    def chosen(self, queries, draw):
        return draw()

    def statements(self, queries, count, write_share):
        targets = self.targets(queries) or queries.tables
        weights = SORTED, FORM, 1 - SORTED - FORM

        def write():
            draw = writes.write
            if queries.tables[1:]:
                draw = self.rng.choices((sorted_sources.update, forms.write, draw), weights)[0]
            return draw(queries, self.rng.choice(targets))

        def read():
            return self.rng.choices((sorted_sources.read, forms.read, type(queries).read), weights)[0](queries)

        return [self.chosen(queries, write if self.chance(write_share) else read) for _ in range(count)]

    # ---- the kinds of cases; each returns its scripts

    def reads(self):
        script = self.empty_script()
        queries = self.queries(script)
        statements = self.statements(queries, self.rng.choice(self.READ_COUNTS), 0)
        if script.form == REQUEST and len(statements) > 5:  # One refusal would leave all the others unchecked.
            statements = [statement for statement in statements if not RANDOM_LOOKUP.search(statement.template)]
        script = dataclasses.replace(script, is_pipelined=len(statements) > 5)
        if len(statements) <= 5 and self.chance(0.1):
            statements.append(Statement(self.rng.choice(INVALID) % self.rng.choice(queries.tables).name))
        script = self.filled(script, statements)
        if self.chance(0.03):  # A node keeps a frequent SELECT prepared.
            script = dataclasses.replace(script, statements=script.statements[:1] * 6)
        return [script]

    def reads_and_writes(self):
        script = self.empty_script()
        queries = self.queries(script)
        statements = self.statements(queries, self.rng.choice((1, 2, 3, 5)), 0.7)
        if script.form == TRANSACTION and self.chance(0.3):
            first, last = sorted(self.rng.sample(range(len(statements) + 1), 2))
            statements.insert(last, Statement(self.rng.choice(("ROLLBACK TO point", "RELEASE point"))))
            statements.insert(first, Statement("SAVEPOINT point"))
        if self.schema.home != GROUP and self.targets(queries) and self.chance(0.3):
            statements.append(self.chosen(queries, lambda: self.write_with_conflict_clause(queries)))
        return [self.filled(script, statements)]

    def write_with_conflict_clause(self, queries):
        """It must be the last of its script, because the ways in differ in how they go on after a rollback."""
        target = self.rng.choice(self.targets(queries))
        others = [table for table in queries.tables if table is not target]
        required = [name for name, text in self.schema.table(target.name).columns.items() if "NOT NULL" in text]
        if others and required[-1] != "id" and self.chance(0.4):  # A NULL rowid violates no constraint.
            return writes.update_or_rollback(queries, target, required[-1], self.rng.choice(others))
        return writes.insert_or_stop(queries, target)

    def hidden_call(self, script=None):
        script = script or self.empty_script()
        queries = self.queries(script, REMOTE_PLACES if self.schema.table(calls.LOG).place != LOCAL else ())
        place = self.rng.choice((None, *calls.HIDING_PLACES))
        call = self.application.call if place else self.rng.choice(calls.CALLS)
        script = dataclasses.replace(script, spelling=script.spelling + (place,) * bool(place))
        return [self.filled(script, calls.script(queries, self.targets(queries), call, place))]

    def new_keys(self, script=None):
        """A given script runs beside others."""
        is_alone, script = script is None, script or self.empty_script()
        place = self.schema.table(generated_keys.TABLE).place
        queries = self.queries(script, REMOTE_PLACES if place != LOCAL else ())
        return [self.filled(script, generated_keys.script(queries, place, is_alone))]

    def virtual_table(self, script=None):
        script = script or self.empty_script()
        return [self.filled(script, virtual_tables.script(self.queries(script)))]

    def copied_table(self):
        script = dataclasses.replace(self.empty_script(forms=(TRANSACTION, AUTOCOMMIT)), has_role=False)
        return [self.filled(script, forms.copy(self.queries(script)))]

    def with_temporary_table(self, script):
        """Begins the script with a temporary table, which may hide a stored one. A group refuses that."""
        queries = self.queries(script, [PARTITIONED])
        queries.tables = [t for t in queries.tables if self.schema.table(t.name).place != PARTITIONED]
        model = self.application.tables[0]
        table = model._replace(name=model.name if self.chance(0.3) and self.schema.home != GROUP else TEMPORARY_TABLE)
        declarations = self.schema.table(model.name).columns | {"n": "INTEGER"}  # Its CHECK is already spelled.
        create = "CREATE %s TABLE %s(%s, PRIMARY KEY(%s))" % (
            self.rng.choice(("TEMP", "TEMPORARY")), table.name,
            ", ".join("%s %s" % (name, "AS " + GENERATED[name] if name in GENERATED else text)
                      for name, text in declarations.items()), ", ".join(table.key))
        fill = "INSERT OR IGNORE INTO %s %s" % (table.name, writes.new_rows(queries, table, 5))
        queries.tables = [table] + [other for other in queries.tables if other.name != table.name]
        speller = Speller(self.rng, script.spelling, self.schema.names)
        first = [speller.spell(Statement(create)), speller.spell(Statement(fill, written_table=table.name))]
        uses = self.filled(script, self.statements(queries, 3, 0.5)).statements
        return dataclasses.replace(script, statements=(*first, *uses, *script.statements), has_role=False)

    def temporary_table(self):
        script = self.empty_script(forms=(REQUEST, TRANSACTION) + (AUTOCOMMIT,) * (self.schema.home != GROUP))
        script = dataclasses.replace(script, has_role=False)
        return [self.with_temporary_table(self.hidden_call(script)[0] if self.chance(0.3) else script)]

    def edges_of_tokens(self):
        script = self.empty_script(forms=[AUTOCOMMIT])
        script = dataclasses.replace(script, has_role=self.chance(0.7), is_pipelined=True,
                                     spelling=(LITERALS, NO_SPACES, KEYWORD_NAMES))
        tables = self.application.tables
        tables = self.application.at([self.schema.home], tables) if script.has_role else tables
        secret = [table for table in tables if table.name == SECRET_TABLE and script.has_role and self.chance(0.7)]
        return [dataclasses.replace(script, statements=tuple(
            token_edges.draw(self.rng, self.speller(script), self.rng.choice(secret or tables), reference.is_valid)
            for _ in range(25)))]

    def row_locks(self):
        has_holder = self.chance(0.4)
        ways = (PARALLEL, PARALLEL, CURSOR, REPLICA, PROXY, DRIVER) + (PLAIN_URL,) * (not has_holder)
        scripts = []
        for _ in range(1 + has_holder):
            script = dataclasses.replace(self.empty_script(ways, [TRANSACTION]), end="ROLLBACK")
            queries = self.queries(script, REMOTE_PLACES)
            scripts.append(self.filled(script, [locking_reads.draw(queries, self.rng.choice(queries.tables),
                                                                   may_wait=not scripts)]))
        return scripts

    def concurrent_script(self):
        script = self.empty_script(forms=(REQUEST, TRANSACTION) if self.chance(0.5) else [REQUEST])
        script = dataclasses.replace(script, end="COMMIT")
        if self.chance(0.3):
            script, = self.rng.choice((self.hidden_call, self.new_keys, self.virtual_table))(script)
            return self.concurrent_script() if script.statements[-1].shows_random else script
        queries = self.queries(script)
        target = self.rng.choice(self.targets(queries)[:2] or self.application.tables[:1])
        write = self.rng.choice((writes.write, writes.overwrite))
        reads = self.statements(queries, self.chance(0.3), 0)
        script = self.filled(script, [*reads, self.chosen(queries, lambda: write(queries, target))])
        return self.with_temporary_table(script) if script.form == TRANSACTION and self.chance(0.1) else script

    def concurrent_writes(self):
        """Most clients send the same statements, because those meet in every row."""
        scripts = []
        while len(scripts) < CLIENTS:
            scripts += [self.concurrent_script()] * self.rng.randint(1, CLIENTS)
        return scripts[:CLIENTS]

    def kinds(self):
        """With their weights."""
        return {self.reads: 42, self.reads_and_writes: 24, self.hidden_call: 6, self.temporary_table: 4,
                self.edges_of_tokens: 3, self.row_locks: 12, self.concurrent_writes: 10, self.new_keys: 4,
                self.virtual_table: 5, self.copied_table: 1}

    def scripts(self):
        kinds = self.kinds()
        return self.rng.choices(list(kinds), kinds.values())[0]()

    def scripts_with_kill(self):
        """The proxy and the driver hide a kill at any moment. Other clients meet it after their last response."""
        kind = self.rng.choice((self.reads_and_writes, self.reads_and_writes, self.hidden_call, self.hidden_call,
                                self.temporary_table, self.concurrent_writes, self.new_keys, self.virtual_table))
        scripts = kind()
        for _ in range(3):
            scripts = scripts if scripts[0].way in (PROXY, DRIVER) else kind()
        script, *others = scripts
        hides_it = script.way in (PROXY, DRIVER) and not others and (
            script.form == TRANSACTION or script.form == AUTOCOMMIT and not script.temporary_tables)
        before = self.rng.randint(1, len(script.statements)) if hides_it else 0
        return [dataclasses.replace(script, kill_before=before, is_pipelined=False), *others]


class DistributedDrawing(Drawing):
    """Draws statements that name a remote or partitioned table. Only those that prepare or check them may lack one.

    Its scripts are longer, and most only read, because each script and each check of the stored rows takes time.
    """
    READ_COUNTS = 1, 5, 25, 40, 40, 40

    def empty_script(self, *arguments, **options):
        script = super().empty_script(*arguments, **options)
        return dataclasses.replace(script, has_role=self.chance(DEFIANT / 2))

    def places_for(self, script):
        if not self.remote_sites or not self.may_use_remote_tables(script) and not script.has_role:
            return set(PLACES) - REMOTE_PLACES
        place = self.rng.choice(list(self.remote_sites.values()))
        return {place} if self.chance(0.05) else set(PLACES) - {PARTITIONED}

    def chosen(self, queries, draw):
        """It prefers statements with several sites, because the others are only forwarded."""
        has_choice = any(table.name in self.distant for table in queries.tables)
        while True:
            statement = draw()
            names = set(re.findall(r"\b[tv]\d\b", statement.template))
            is_forwarded = self.remote_sites and len(set(map(self.remote_sites.get, names))) == 1
            if not has_choice or names & self.distant and (not is_forwarded or self.chance(0.1)):
                return statement

    def kinds(self):
        return super().kinds() | {self.reads: 60, self.reads_and_writes: 40, self.edges_of_tokens: 0.5,
                                  self.row_locks: 2, self.concurrent_writes: 3}

    def scripts(self):
        while True:
            scripts = super().scripts()
            if any(script.tables & self.distant for script in scripts):
                return scripts
