"""Draws the rounds in which a table's schema changes, alone and beside writers."""
import dataclasses

from generated import reference
from generated.application import draw_names
from generated.case import AUTOCOMMIT, DRIVER, PROXY, REQUEST, TRANSACTION
from generated.drawing import Drawing
from generated.migrations import ADDED_COLUMNS, TABLE, Migrations
from generated.schema import PARTITIONED, MigratedSchema, Table
from generated.spelling import Speller
from generated.statement import Statement


class MigratedApplication:
    def __init__(self, rng, layout, has_extension, **surroundings):
        home, places, self.cases = layout
        self.rng, self.has_keyword_names = rng, rng.random() < 0.4
        names, place = draw_names(rng, self.has_keyword_names), rng.choice(places)
        self.grammar = Migrations(rng, has_extension, place == PARTITIONED)
        speller = Speller(rng, (), names)
        columns = {name: speller.spell(Statement(text)).with_literals
                   for name, text in self.grammar.declarations().items()}
        self.schema = MigratedSchema(home, names, (Table(TABLE, place, columns),), has_extension=has_extension,
                                     history=((speller.spell(self.grammar.fill()).with_literals,),), **surroundings)


class MigrationDrawing(Drawing):
    def __init__(self, rng, application):
        super().__init__(rng, application)
        self.grammar = application.grammar
        self.image = reference.image_of(self.schema, self.schema.create(has_places=False))

    def speller(self, script):
        """DDL allows "main." in few places."""
        return Speller(self.rng, script.spelling, self.schema.names)

    def script_of(self, statements, forms, **options):
        return self.filled(dataclasses.replace(self.empty_script(forms=forms, **options), has_role=False), statements)

    def changes(self, count):
        return [self.grammar.change() for _ in range(count)]

    def follow(self, scripts):
        """Tells the grammar which columns and indexes the scripts leave."""
        for script in scripts:
            self.image = reference.run(self.image, script)[1]
        names = self.schema.names
        with reference.connect(self.image) as db:
            columns, self.grammar.indexes = (
                [name for name, in db.execute("SELECT name FROM %s(?)" % pragma, [names[TABLE]])]
                for pragma in ("pragma_table_xinfo", "pragma_index_list"))
        self.grammar.columns = [name for name in ADDED_COLUMNS if names[name] in columns]
        return scripts

    # ---- the kinds of cases

    def reads_and_writes(self):
        statements = self.changes(self.rng.choice((0, 1, 3))) + [self.grammar.search() for _ in range(4)]
        return [self.script_of(statements, (REQUEST, TRANSACTION, AUTOCOMMIT))]

    def migration(self):
        statements = self.grammar.ddl()
        if statements[1:]:
            return [self.script_of(statements, [REQUEST])]
        if self.chance(0.2):
            return [self.script_of([*self.changes(1), *statements, *self.changes(1)], (REQUEST, TRANSACTION))]
        return [self.script_of(statements, self.rng.choice(([REQUEST], [AUTOCOMMIT], [AUTOCOMMIT])))]

    def migration_beside_writers(self):
        scripts = self.migration()
        scripts.append(dataclasses.replace(self.script_of(self.changes(6), [AUTOCOMMIT]), is_pipelined=False))
        if self.chance(0.3):
            scripts.append(self.script_of(self.grammar.rename_and_back(), [REQUEST]))
        elif self.chance(0.5):
            scripts.append(self.script_of(self.changes(2), [TRANSACTION]))
        return scripts

    def scripts(self):
        kinds = {self.reads_and_writes: 5, self.migration: 1, self.migration_beside_writers: 3}
        return self.follow(self.rng.choices(list(kinds), kinds.values())[0]())

    def scripts_with_kill(self):
        statements = [*self.changes(1), *self.grammar.create_index(), *self.changes(1)]
        script = self.script_of(statements, (TRANSACTION, AUTOCOMMIT), ways=(PROXY, DRIVER))
        return [dataclasses.replace(script, kill_before=self.rng.randint(1, 3), is_pipelined=False)]
