// Programs that know only a file name, under packaging/sqlite-preload.cjs. query.result_rows_max is 5.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { promisify } from "node:util";
import knex from "knex";

const require = createRequire(import.meta.url);
const TOO_LARGE = "SELECT value FROM json_each('[1, 2, 3, 4, 5, 6]')";

for (const client of ["sqlite3", "better-sqlite3"]) {
  test(`Knex on ${client}`, async (t) => {
    const db = knex({ client, connection: { filename: "unused.db" }, useNullAsDefault: true });
    t.after(() => db.destroy());
    await db.raw("CREATE TABLE ??(id INTEGER PRIMARY KEY, name TEXT, picture BLOB)", [client]);
    const picture = Buffer.alloc(1 << 20, 7);
    assert.deepEqual(await db(client).insert({ name: "Bo", picture }), [1]);
    const [row] = await db(client);
    row.name = "Ursa";
    assert.ok(picture.equals(Buffer.from(row.picture)));

    await assert.rejects(db.raw(TOO_LARGE));
    for (const commits of [true, false]) {
      const work = async (tx) => {
        await tx(client).insert({ name: "first" });
        await assert.rejects(tx.raw(TOO_LARGE));
        await assert.rejects(tx(client).insert({ name: "second" }));
        if (!commits) throw new Error("given up");
      };
      await assert.rejects(db.transaction(work), (error) => !(error instanceof assert.AssertionError));
      assert.deepEqual(await db(client).pluck("name"), ["Bo"]);
    }
    await db.transaction((tx) => tx(client).insert({ name: "Ursa" }));
  });
}

test("sqlite3 binds integers, reuses statements, and keeps foreign_keys when it reconnects", async () => {
  const db = new (require("sqlite3").verbose().Database)("unused.db");
  const all = promisify(db.all.bind(db));
  await all("CREATE TABLE numbers(n TEXT)");
  const insert = db.prepare("INSERT INTO numbers VALUES (?)");
  for (const n of [1, 2.5, true]) insert.run(n);
  await promisify(insert.finalize)();
  assert.deepEqual(await all("SELECT n FROM numbers LIMIT $n", { $n: 3 }), [{ n: "1" }, { n: "2.5" }, { n: "1" }]);
  await all("CREATE TRIGGER no_transaction AFTER DELETE ON numbers\nBEGIN\nSELECT 1;\nEND");
  await all("PRAGMA foreign_keys = OFF");
  await assert.rejects(all(TOO_LARGE));
  assert.deepEqual(await all("PRAGMA foreign_keys"), [{ foreign_keys: 0 }]);
  await promisify(db.close.bind(db))();
});

test("better-sqlite3 fails only when a query needs a JavaScript function", () => {
  const db = require("better-sqlite3")("unused.db").function("double", (n) => 2 * n);
  assert.throws(() => db.prepare("SELECT double(1)").all(), /no such function/);
});
