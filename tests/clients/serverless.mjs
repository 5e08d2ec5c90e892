// @tursodatabase/serverless, which keeps one stream on /v3 for all its statements.
import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "@tursodatabase/serverless";
import { authToken, replicaUrl } from "./cluster.mjs";

test("a connection keeps its counters, and goes on after a failed transaction", async () => {
  const db = connect({ url: replicaUrl(), authToken });
  const value = async (sql) => Object.values(await (await db.prepare(sql)).get())[0];

  await db.exec("DROP TABLE IF EXISTS nut; CREATE TABLE nut(id INTEGER PRIMARY KEY)");
  await (await db.prepare("INSERT INTO nut VALUES (?)")).run([7]);
  assert.equal(await value("SELECT last_insert_rowid()"), 7);

  await db.exec("BEGIN; INSERT INTO nut VALUES (8)");
  await assert.rejects((await db.prepare("INSERT OR ROLLBACK INTO nut VALUES (7)")).run(), /UNIQUE/);
  assert.equal(db.inTransaction, false);
  assert.equal(await value("SELECT count(*) FROM nut"), 1);
  await db.close();
});
