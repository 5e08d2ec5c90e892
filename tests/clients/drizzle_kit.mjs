// drizzle-kit's push, generate and migrate over a changing schema.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import { authToken, url } from "./cluster.mjs";
import { runKit } from "./run_kit.mjs";

const db = createClient({ url, authToken });
const created = "created: integer().notNull().default(sql`(cast(unixepoch('subsecond') * 1000 as integer))`)";
const versions = [
  `name: text(), age: text(), ${created}`,
  `name: text().notNull().default("nobody"), age: integer(), ${created}`,
];

async function kit(columns, ...commands) {
  await runKit(`
    import { sql } from "drizzle-orm";
    import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
    export const team = sqliteTable("team", { id: integer().primaryKey() });
    export const person = sqliteTable("person", { id: integer().primaryKey(), team: integer().references(() => team.id), ${columns} },
                                      (t) => [index("by_age").on(t.age)]);`, ...commands);
}

for (const commands of [["push --force"], ["generate", "migrate"]]) {
  test(`${commands.join(" and ")} create tables and change their columns`, async () => {
    await db.executeMultiple("DROP TABLE IF EXISTS person; DROP TABLE IF EXISTS team");
    await kit(versions[0], ...commands);
    await db.execute("INSERT INTO person(name, age) VALUES ('Ursa', '7')");
    await kit(versions[1], ...commands);
    await db.execute("INSERT INTO person DEFAULT VALUES");
    const { rows } = await db.execute("SELECT name, age, abs(created / 1000 - unixepoch()) < 600 FROM person");
    assert.deepEqual(rows.map((row) => Array.from(row)), [["Ursa", 7, 1], ["nobody", null, 1]]);
    await assert.rejects(db.execute("INSERT INTO person(name) VALUES (NULL)"), /NOT NULL/);
    await assert.rejects(db.execute("INSERT INTO person(team) VALUES (1)"), /FOREIGN KEY/);
  });
}
