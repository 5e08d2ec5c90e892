// Kysely with its libSQL dialect.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely } from "kysely";
import { Migrator } from "kysely/migration";
import { authToken, url } from "./cluster.mjs";

const db = new Kysely({ dialect: new LibsqlDialect({ url, authToken }) });

test("the migrator makes a table that introspection finds", async () => {
  const up = ({ schema }) =>
    schema.createTable("hive").addColumn("id", "integer", (c) => c.primaryKey()).addColumn("jars", "integer").execute();
  const migrator = new Migrator({ db, provider: { getMigrations: async () => ({ first: { up } }) } });
  assert.ifError((await migrator.migrateToLatest()).error);
  assert.deepEqual(await migrator.migrateToLatest(), { results: [] });
  const hive = (await db.introspection.getTables()).find((table) => table.name === "hive");
  assert.deepEqual(hive.columns.map((column) => column.name), ["id", "jars"]);
});

test("a transaction commits, or is undone by an exception", async () => {
  await db.transaction().execute(async (tx) => {
    const { insertId } = await tx.insertInto("hive").values({ jars: 1 }).executeTakeFirstOrThrow();
    const updated = await tx.updateTable("hive").set({ jars: 2 }).where("id", "=", insertId).executeTakeFirstOrThrow();
    assert.equal(updated.numUpdatedRows, 1n);
  });
  const undone = db.transaction().execute(async (tx) => {
    await tx.deleteFrom("hive").execute();
    throw new Error("stung");
  });
  await assert.rejects(undone, /stung/);
  assert.deepEqual(await db.selectFrom("hive").select("jars").execute(), [{ jars: 2 }]);
});
