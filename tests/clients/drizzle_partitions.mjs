// drizzle-orm on partitioned tables, which drizzle-kit and Knex then rebuild.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import knexClient from "@libsql/knex-libsql";
import { eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import knex from "knex";
import { authToken, url } from "./cluster.mjs";
import { runKit } from "./run_kit.mjs";

// A new CHECK makes drizzle-kit rebuild the table.
const schema = (version) => `
  import { sql } from "drizzle-orm";
  import { check, integer, sqliteTable } from "drizzle-orm/sqlite-core";
  const table = (name, columns) => sqliteTable(name, { id: integer().primaryKey(), day: integer(), ...columns },
                                               () => [check(name + "_${version}", sql\`day > -${version}\`)]);
  export const land = table("land");
  export const user = table("user", { land: integer().references(() => land.id) });
  export const post = table("post", { user: integer().references(() => user.id, { onDelete: "cascade" }) });`;

await runKit(schema(1), "generate", "migrate");
const { land, post, user } = await import("./schema.mjs");
const client = createClient({ url, authToken }), db = drizzle(client);
await client.batch(["ALTER TABLE land COPY TO ALL PARTITIONS", "ALTER TABLE user PARTITION BY (id)",
                    "ALTER TABLE post PARTITION BY (user)"], "write");
await db.insert(land).values({ id: 1 });

test("rows spread, are saved whole, and are on one page each", async () => {
  for (let i = 0; i < 30; i++) {
    const [{ id }] = await db.insert(user).values({ land: 1 }).returning();
    await db.insert(post).values({ user: id, day: i % 2 });
  }
  const rows = [];
  for (let i = 0; i < 30; i += 5) rows.push(...(await db.select().from(post).orderBy(post.day).limit(5).offset(i)));
  assert.equal(new Set(rows.map((row) => row.id)).size, 30);
  assert.deepEqual(new Set(rows.map((row) => row.user % 128)), new Set([1, 2]));
  const row = { ...rows[0], day: 7 };
  assert.deepEqual(await db.update(post).set(row).where(eq(post.id, row.id)).returning(), [row]);
  row.day++;
  assert.deepEqual(await db.insert(post).values(row).onConflictDoUpdate({ target: post.id, set: row }).returning(), [row]);
});

const migrations = {
  migrate: () => runKit(schema(2), "generate", "migrate"),
  push: () => runKit(schema(3), "push --force"),
  async Knex() {
    const k = knex({ client: knexClient, connection: { filename: `${url}?authToken=${authToken}` }, useNullAsDefault: true });
    try {
      for (const name of ["land", "user", "post"]) await k.schema.alterTable(name, (t) => t.bigint("day").alter());
    } finally {
      await k.destroy();
    }
  },
};
const read = async (sql) => (await client.execute(sql)).rows;
const content = () => Promise.all(["_grizzly_tables", "land", "user", "post"].map((t) => read(`SELECT * FROM ${t} ORDER BY 1`)));
const definition = () => read("SELECT sql FROM sqlite_schema WHERE name = 'user'");

for (const [name, migrate] of Object.entries(migrations)) {
  test(`${name} keeps the rows and the partitioning`, async () => {
    const before = await content(), old = await definition();
    await migrate();
    assert.notDeepEqual(await definition(), old);
    assert.deepEqual(await content(), before);
  });
}
