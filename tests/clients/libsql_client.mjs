// @libsql/client, which speaks /v2/pipeline, at the endpoint and at a replica.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import { BIG, authToken, replicaUrl, url } from "./cluster.mjs";

const places = { endpoint: url, replica: replicaUrl() };
const insert = (name) => ({ sql: "INSERT INTO bear(name) VALUES (?)", args: [name] });
const names = async (db) => (await db.execute("SELECT name FROM bear ORDER BY id")).rows.map((row) => row.name);
const UNIQUE = { code: "SQLITE_CONSTRAINT", message: /UNIQUE constraint failed: bear.name/ };

function everywhere(title, body) {
  for (const [place, address] of Object.entries(places)) {
    test(`${title} (${place})`, async () => {
      const db = createClient({ url: address, authToken, intMode: "bigint" });
      await db.executeMultiple(`DROP TABLE IF EXISTS cub; DROP TABLE IF EXISTS bear;
        CREATE TABLE bear(id INTEGER PRIMARY KEY, name VarChar(9) UNIQUE, kg INT DEFAULT 0);`);
      await body(db);
      db.close();
    });
  }
}

everywhere("values come back as they were sent", async (db) => {
  const args = [BIG, -(2n ** 63n), 0.1, 2, 'ä\0"🐻', "", null, new Uint8Array([0, 255]).buffer, new ArrayBuffer(0)];
  const { rows } = await db.execute({ sql: `SELECT ${args.map(() => "?")}, 9e999`, args });
  assert.deepEqual(Array.from(rows[0]), [...args, Infinity]);
  const named = await db.execute({ sql: "SELECT :a, @b, $c;", args: { a: 1n, "@b": 2n, c: 3n } });
  assert.deepEqual(Array.from(named.rows[0]), [1n, 2n, 3n]);
});

everywhere("results have counts, keys and declared types", async (db) => {
  const written = await db.execute({ sql: "INSERT INTO bear(id, name) VALUES (?, 'Bo')", args: [BIG] });
  assert.deepEqual([written.rowsAffected, written.lastInsertRowid], [1, BIG]);
  const read = await db.execute("SELECT id, name, 1 AS one FROM main.bear WHERE 0");
  assert.deepEqual([read.columns, read.columnTypes], [["id", "name", "one"], ["INTEGER", "VarChar(9)", ""]]);
  await assert.rejects(db.execute("SELECT * FROM nowhere"), { code: "SQLITE_ERROR", message: /no such table/ });
});

everywhere("a batch is all or nothing; a script stops at its error", async (db) => {
  await assert.rejects(db.batch([insert("Bo"), insert("Bo")], "write"), UNIQUE);
  const results = await db.batch([insert("Bo"), "SELECT last_insert_rowid() AS id"]);
  assert.equal(results[1].rows[0].id, 1n);
  await assert.rejects(db.batch([insert("Cy")], "read"));
  const script = ["Cy", "Bo", "Dov"].map((name) => `INSERT INTO bear(name) VALUES ('${name}');`).join("");
  await assert.rejects(db.executeMultiple(script), UNIQUE);
  assert.deepEqual(await names(db), ["Bo", "Cy"]);
});

everywhere("migrate() turns foreign keys off for itself only", async (db) => {
  await db.batch([insert("Bo"), "CREATE TABLE cub(bear REFERENCES bear ON DELETE CASCADE)", "INSERT INTO cub VALUES (1)"]);
  await db.migrate(["DELETE FROM bear"]);
  assert.equal((await db.execute("SELECT * FROM cub")).rows.length, 1);
  await assert.rejects(db.execute("INSERT INTO cub VALUES (7)"), { code: "SQLITE_CONSTRAINT" });
});

everywhere("a transaction shows to others when it commits", async (db) => {
  for (const [mode, ending, expected] of [["write", "rollback", []], ["write", "close", []], ["deferred", "commit", ["Bo"]]]) {
    const tx = await db.transaction(mode);
    assert.deepEqual(await names(tx), []);
    await tx.execute(insert("Bo"));
    await assert.rejects(tx.execute(insert("Bo")), UNIQUE);
    assert.deepEqual([await names(tx), await names(db)], [["Bo"], []]);
    await tx[ending]();
    assert.deepEqual(await names(db), expected);
  }
});

everywhere("a deferred transaction keeps its snapshot and loses no update", async (db) => {
  const tx = await db.transaction("deferred");
  assert.deepEqual(await names(tx), []);
  await db.execute(insert("Bo"));
  assert.deepEqual(await names(tx), []);
  await assert.rejects(tx.execute(insert("Cy")), { code: "SQLITE_BUSY" });
  await tx.rollback();
});

everywhere("transactions that raise one counter all commit", async (db) => {
  await db.batch(["CREATE TABLE cub(id INTEGER PRIMARY KEY, kg)", "INSERT INTO cub VALUES (2, 0)"]);
  const raise = async () => {
    const tx = await db.transaction("write");
    const { rows } = await tx.execute("SELECT kg FROM cub WHERE id = 2");
    await tx.execute({ sql: "UPDATE cub SET kg = ? WHERE id = 2", args: [rows[0].kg + 1n] });
    await tx.commit();
  };
  await Promise.all(Array.from({ length: 10 }, raise));
  assert.equal((await db.execute("SELECT kg FROM cub WHERE id = 2")).rows[0].kg, 10n);
});

everywhere("tables of another cluster are joined, and written only outside transactions", async (db) => {
  const far = `127.0.0.1:${new URL(url).port}@bear`;
  const written = await db.execute({ sql: `INSERT INTO ${far}(id, name) VALUES (?, ?)`, args: [BIG, "Bo"] });
  assert.equal(written.lastInsertRowid, BIG);
  const join = `SELECT f.id FROM bear JOIN ${far} f USING (name)`;
  assert.equal((await db.execute(join)).rows[0].id, BIG);
  assert.equal((await db.batch([join, join], "read"))[1].rows[0].id, BIG);
  const tx = await db.transaction("write");
  await assert.rejects(tx.execute(`DELETE FROM ${far}`), /cluster/);
  tx.close();
});

test("a wrong token has its own code", async () => {
  await assert.rejects(createClient({ url, authToken: "wrong" }).execute("SELECT 1"), { code: "UNAUTHORIZED" });
});

test("a WebSocket and an embedded replica are refused in words", async () => {
  await assert.rejects(createClient({ url: url.replace("http:", "ws:"), authToken }).execute("SELECT 1"), /http:\/\//);
  await assert.rejects(async () => createClient({ url: "file:replica.db", syncUrl: url, authToken }).sync(), /syncUrl/);
});
