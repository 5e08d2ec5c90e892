// The package libsql sends its next statement while a cursor's rows still arrive. The scenario kills the master for each
// line "kill".
import assert from "node:assert/strict";
import { readSync, writeSync } from "node:fs";
import Database from "libsql";
import { authToken, url } from "./cluster.mjs";

const ROWS = 50000;
const db = new Database(url, { authToken });
const add = () => db.prepare("UPDATE t SET n = n + 1 WHERE id = 1").run();

function loseMaster() {
  writeSync(1, "kill\n");
  readSync(0, Buffer.alloc(1));
}

function addWhileIterating() {
  const rows = db.prepare(`SELECT value, printf('%200d', value) FROM generate_series(1, ${ROWS})`);
  let count = 0;
  for (const row of rows.iterate()) {
    assert.equal(row.value, ++count);
    if (count % 10000 === 1) add();
  }
  assert.equal(count, ROWS);
}

db.exec("BEGIN");
add();
addWhileIterating();
loseMaster();
db.exec("COMMIT");
loseMaster();
