// drizzle-kit's push, generate and migrate over a changing schema.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import { authToken, url } from "./cluster.mjs";

const db = createClient({ url, authToken });
const created = "created: integer().notNull().default(sql`(cast(unixepoch('subsecond') * 1000 as integer))`)";
const versions = [
  `name: text(), age: text(), ${created}`,
  `name: text().notNull().default("nobody"), age: integer(), ${created}`,
];

// The event loop must keep running, or fetch() would reuse a connection that the server has closed as idle.
async function kit(columns, ...commands) {
  writeFileSync("schema.mjs", `
    import { sql } from "drizzle-orm";
    import { index, integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
    export const team = sqliteTable("team", { id: integer().primaryKey() });
    export const person = sqliteTable("person", { id: integer().primaryKey(), team: integer().references(() => team.id), ${columns} },
                                      (t) => [index("by_age").on(t.age)]);`);
  const config = { dialect: "turso", schema: "schema.mjs", out: "generated", dbCredentials: { url, authToken } };
  writeFileSync("drizzle.config.json", JSON.stringify(config));
  for (const command of commands) {
    const child = spawn("../node_modules/.bin/drizzle-kit", command.split(" "), { stdio: ["ignore", "inherit", "inherit"] });
    assert.deepEqual(await once(child, "exit"), [0, null]);
  }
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
