// The package libsql: the driver in Rust that libSQL for Python, PHP and Ruby contain too. It speaks /v3.
import assert from "node:assert/strict";
import { test } from "node:test";
import Database from "libsql";
import { BIG, authToken, replicaUrl, url } from "./cluster.mjs";

for (const [place, address] of Object.entries({ endpoint: url, replica: replicaUrl() })) {
  test(`statements, cursors and transactions (${place})`, () => {
    const db = new Database(address, { authToken });
    db.defaultSafeIntegers(true);
    db.exec("DROP TABLE IF EXISTS den; CREATE TABLE den(id INTEGER PRIMARY KEY, name TEXT UNIQUE, map BLOB)");
    // Prepared anew each time: the driver closes its stream after a statement that was prepared before BEGIN.
    const insert = (...row) => db.prepare("INSERT INTO den VALUES (?, ?, ?)").run(...row);
    const count = () => db.prepare("SELECT count(*) AS n FROM den").get().n;

    assert.equal(insert(BIG, "north", Buffer.from([0, 255])).changes, 1);
    const row = db.prepare("SELECT * FROM den WHERE name = ?").get("north");
    assert.deepEqual([row.id, Buffer.from(row.map)], [BIG, Buffer.from([0, 255])]);

    const insertAll = db.transaction((names) => {
      for (const name of names) insert(null, name, null);
      return count();
    });
    assert.throws(() => insertAll(["south", "north"]), /UNIQUE constraint failed: den.name/);
    assert.equal(count(), 1n);
    assert.equal(insertAll.immediate(["south", "east"]), 3n);
    assert.equal(count(), 3n);

    const preparedBefore = db.prepare("INSERT INTO den(name) VALUES (?)");
    assert.throws(db.transaction(() => ["west", "up"].forEach((name) => preparedBefore.run(name))));
    assert.equal(count(), 3n);

    const many = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 10000) SELECT i FROM n";
    assert.equal(db.prepare(many).all().reduce((sum, { i }) => sum + i, 0n), 50005000n);
    assert.throws(() => db.prepare("SELECT * FROM nowhere").all(), /no such table/);
    db.close();
  });
}
