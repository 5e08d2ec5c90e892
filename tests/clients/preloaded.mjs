// Programs that know only a file name, under packaging/sqlite-preload.cjs. query.result_rows_max is 5.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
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

function openSqlite3(t) {
  const db = new (require("sqlite3").Database)("unused.db");
  const [all, exec, map, close] = ["all", "exec", "map", "close"].map((name) => promisify(db[name].bind(db)));
  t.after(() => close());
  return { db, all, exec, map };
}

test("sqlite3 returns every column, and the last of those with the same name", async (t) => {
  const { all, map } = openSqlite3(t);
  assert.deepEqual(await all("SELECT 0, 1 AS id, 7 AS length, 2 AS id"), [{ 0: 0, id: 2, length: 7 }]);
  assert.deepEqual(await map("SELECT 'a' AS k, typeof(?) AS v", 1), { a: "integer" });
  assert.deepEqual(await map("SELECT 'a' AS k, 1 AS v, 2 AS w"), { a: { k: "a", v: 1, w: 2 } });
});

test("sqlite3 runs its calls in their order", async (t) => {
  const { db, all, exec } = openSqlite3(t);
  await exec("CREATE TABLE calls(n)");
  db.exec("BEGIN").run("INSERT INTO calls VALUES ('undone')").exec("ROLLBACK");
  assert.deepEqual(await all("SELECT n FROM calls"), []);
  db.exec("DELETE FROM calls").run("INSERT INTO calls VALUES ('kept')");
  db.serialize(() => db.run("BEGIN").run("INSERT INTO calls VALUES ('second')").run("COMMIT"));
  assert.deepEqual(await all("SELECT n FROM calls"), [{ n: "kept" }, { n: "second" }]);
});

test("sqlite3 binds a leading null, and the integers of an object without a prototype", async (t) => {
  const { all } = openSqlite3(t);
  assert.deepEqual(await all("SELECT ? AS a, ? AS b", null, 5), [{ a: null, b: 5 }]);
  assert.deepEqual(await all("SELECT 1 AS a", null), [{ a: 1 }]);
  assert.deepEqual(await all("SELECT typeof($n) AS a", { __proto__: null, $n: 1 }), [{ a: "integer" }]);
});

test("a statement of sqlite3 steps through its rows, and tells its changes", async (t) => {
  const { db, exec } = openSqlite3(t);
  const select = db.prepare("SELECT n FROM steps WHERE n >= ?", 1);
  const next = async (...values) => (await promisify(select.get)(...values))?.n;
  await assert.rejects(next(), /no such table/);
  await exec("CREATE TABLE steps(n)");
  const insert = db.prepare("INSERT INTO steps VALUES (1), (2)");
  await promisify(insert.run)();
  assert.deepEqual([insert.lastID, insert.changes], [2, 2]);
  assert.deepEqual(await Promise.all([next(), next(), next(), next()]), [1, 2, undefined, undefined]);
  select.reset();
  assert.deepEqual([await next(), await next(1), await next(2)], [1, 1, 2]);
});

test("sqlite3 reconnects after exactly those scripts that leave no transaction open", async (t) => {
  const { all, exec } = openSqlite3(t);
  await exec("CREATE TABLE notes(n)");
  for (const script of ["BEGIN; END", "BEGIN; COMMIT; -- done", "BEGIN; COMMIT; SELECT 1", "SELECT 'a\nBegin here'",
                        'SAVEPOINT a; SAVEPOINT b; ROLLBACK TO b; RELEASE "A"',
                        "CREATE TRIGGER a AFTER DELETE ON notes\nBEGIN -- nothing\nSELECT 1; END"]) {
    await exec(script);
    await assert.rejects(all(TOO_LARGE));
    await all("SELECT 1");
  }
  for (const script of ["BEGIN -- ; COMMIT", "BEGIN; SAVEPOINT a; RELEASE a", "SAVEPOINT a; SAVEPOINT a; RELEASE a",
                        "SAVEPOINT a; ROLLBACK TO a",
                        "BEGIN; CREATE TRIGGER b AFTER DELETE ON notes BEGIN SELECT 1; END"]) {
    await exec(script);
    await assert.rejects(all(TOO_LARGE));
    await assert.rejects(all("INSERT INTO notes VALUES (1)"), script);
    await all("ROLLBACK");
  }
});

test("better-sqlite3 gets a plain row or a single value", () => {
  const db = require("better-sqlite3")("unused.db");
  assert.deepEqual(db.prepare("SELECT 4 AS n").get(), { n: 4 });
  assert.equal(db.prepare("SELECT 4 AS n").pluck().get(), 4);
  assert.equal(db.prepare("SELECT 4 WHERE 0").pluck().get(), undefined);
  assert.equal(db.pragma("user_version", { simple: true }), 0);
});

test("better-sqlite3 fails only when a query needs a JavaScript function", () => {
  const db = require("better-sqlite3")("unused.db").function("double", (n) => 2 * n);
  assert.throws(() => db.prepare("SELECT double(1)").all(), /no such function/);
  db.function("Lower", () => "mine").function("regexp", () => 1);
  for (const sql of ["SELECT lower /* ! */ ('A')", "SELECT 'a' regexp 'b'"])
    for (const method of ["prepare", "exec"]) assert.throws(() => db[method](sql), /written in JavaScript/);
  assert.deepEqual(db.prepare("SELECT 'lower(' AS lower, (1) AS n").all(), [{ lower: "lower(", n: 1 }]);
});

test("import gets the same drivers", async () => {
  for (const name of ["sqlite3", "better-sqlite3"]) assert.equal((await import(name)).default, require(name));
});

test("sqlite3 binds typed arrays as blobs, and the integers of a class's object", async (t) => {
  const { all } = openSqlite3(t);
  const vector = new Float32Array([0, 1]).subarray(1);
  assert.deepEqual(await all("SELECT hex(?) AS a", vector), [{ a: "0000803F" }]);
  assert.deepEqual(await all("SELECT hex($v) AS a", { $v: vector }), [{ a: "0000803F" }]);
  assert.deepEqual(await all("SELECT typeof($n) AS a", new (class { $n = 1; })()), [{ a: "integer" }]);
});

test("sqlite3 does not take a callback's exception for the failure of its statement", () => {
  const program = `const db = new (require("sqlite3").Database)("unused.db"), seen = [];
    process.on("uncaughtException", (error) => seen.push(error.message)).on("exit", () => console.log(seen.join()));
    for (const method of ["exec", "run", "get", "all", "each"])
      db[method]("SELECT 1", (error) => { if (error) seen.push("failed"); else throw new Error(method); });
    db.close();`;
  const output = execFileSync(process.execPath, [...process.execArgv, "-e", program], { encoding: "utf8" });
  assert.equal(output, "exec,run,get,all,each\n");
});

test("sqlite3 keeps the PRAGMAs of a script when it reconnects", async (t) => {
  const { all, exec } = openSqlite3(t);
  await exec("PRAGMA main.foreign_keys = 'off'; PRAGMA recursive_triggers(1); BEGIN; PRAGMA foreign_keys = ON; END");
  await assert.rejects(all(TOO_LARGE));
  assert.deepEqual(await all("PRAGMA foreign_keys"), [{ foreign_keys: 0 }]);
  assert.deepEqual(await all("PRAGMA recursive_triggers"), [{ recursive_triggers: 1 }]);
});

function openBetterSqlite3(t, schema) {
  const db = require("better-sqlite3")("unused.db");
  t.after(() => db.close());
  db.exec(schema);
  return { db, column: (sql) => db.prepare(sql).pluck().all() };
}

test("better-sqlite3 deletes no child rows while foreign keys are off", (t) => {
  const { db, column } = openBetterSqlite3(t, `CREATE TABLE parent(id INTEGER PRIMARY KEY);
    CREATE TABLE child(id REFERENCES parent ON DELETE CASCADE)`);
  const replace = db.prepare("REPLACE INTO parent VALUES (1)");
  for (const send of [(sql) => db.exec("PRAGMA " + sql), (sql) => db.prepare("PRAGMA " + sql).run(), db.pragma]) {
    db.exec("INSERT OR IGNORE INTO parent VALUES (1); INSERT INTO child VALUES (1)");
    send.call(db, "foreign_keys = OFF");
    replace.run();
    db.transaction(() => db.exec("DELETE FROM parent"))();
    db.exec("REPLACE INTO parent VALUES (1)");
    replace.run();
    assert.deepEqual(column("SELECT id FROM child"), [1]);
    send.call(db, "foreign_keys = ON");
    replace.run();
    assert.deepEqual(column("SELECT id FROM child"), []);
  }
});

test("better-sqlite3 runs no statement of a transaction outside it", (t) => {
  const { db, column } = openBetterSqlite3(t, "CREATE TABLE parts(n)");
  const insert = db.prepare("INSERT INTO parts VALUES (?)");
  assert.throws(db.transaction(() => {
    insert.run(1);
    throw new Error("given up");
  }), /given up/);
  db.transaction(() => [2, 3].forEach((n) => insert.run(n)))();
  db.exec("SAVEPOINT a; INSERT INTO parts VALUES (4)");
  db.exec("ROLLBACK TO a; RELEASE a");
  db.exec("SAVEPOINT a; INSERT INTO parts VALUES (5); RELEASE a");
  db.transaction(() => db.exec("SAVEPOINT a; INSERT INTO parts VALUES (6); ROLLBACK TO a"))();
  assert.deepEqual(column("SELECT n FROM parts"), [2, 3, 5]);
});

test("better-sqlite3 refuses exactly those counters that its driver has lost", (t) => {
  const { db, column } = openBetterSqlite3(t, "CREATE TABLE counted(changes)");
  assert.deepEqual(column("SELECT changes()"), [0]);
  const insert = db.prepare("INSERT INTO counted(rowid) VALUES (?)");
  insert.run(7);
  assert.throws(() => column("SELECT Changes( )"), /changes\(\) has lost/);
  assert.throws(() => db.exec("UPDATE counted SET changes = 0; INSERT INTO counted VALUES (last_insert_rowid())"),
                /last_insert_rowid\(\) has lost/);
  db.exec("CREATE VIEW later AS SELECT changes(); UPDATE counted SET changes = 'changes()'; SELECT changes()");
  db.exec("INSERT INTO counted(rowid) VALUES (8); UPDATE counted SET changes = last_insert_rowid()");
  assert.deepEqual(column("SELECT changes FROM counted"), [8, 8]);
  assert.deepEqual(db.transaction(() => insert.run(9) && column("SELECT last_insert_rowid()"))(), [9]);
});

test("better-sqlite3 binds a single blob or null, and returns Buffers", () => {
  const select = require("better-sqlite3")("unused.db").prepare("SELECT ? AS a");
  const blob = Buffer.from("bear");
  assert.deepEqual(select.all([blob]), [{ a: blob }]);
  assert.deepEqual([select.get(blob), select.get(null)], [{ a: blob }, { a: null }]);
  assert.deepEqual([...select.pluck().iterate(blob)], [blob]);
  assert.throws(() => select.get(true), TypeError);
});

test("better-sqlite3 goes on with its PRAGMAs after a COMMIT has not arrived", (t) => {
  const { db, column } = openBetterSqlite3(t, "PRAGMA foreign_keys = OFF");
  for (const next of ["ROLLBACK", "BEGIN; COMMIT"]) {
    db.exec("BEGIN");
    assert.throws(() => db.exec(`SELECT '${"x".repeat(17 << 20)}'; COMMIT`), /too large/);
    db.exec(next);
    assert.deepEqual(column("PRAGMA foreign_keys"), [0]);
  }
});

test("better-sqlite3 keeps a transaction that SAVEPOINT starts", (t) => {
  const { db, column } = openBetterSqlite3(t, "CREATE TABLE saved(n UNIQUE)");
  const other = openBetterSqlite3(t, "");
  const prepared = {};
  for (const send of [(sql) => db.exec(sql), (sql) => (prepared[sql] ??= db.prepare(sql)).run()]) {
    ["SAVEPOINT a", "INSERT INTO saved VALUES (1)", "ROLLBACK TO a", "INSERT INTO saved VALUES (2)", "SAVEPOINT a",
     "INSERT INTO saved VALUES (3)", "RELEASE a"].forEach(send);
    assert.ok(db.inTransaction);
    send("RELEASE a");
    assert.deepEqual([db.inTransaction, other.column("SELECT n FROM saved")], [false, [2, 3]]);
    ["SAVEPOINT a", "DELETE FROM saved", "ROLLBACK", "BEGIN", "SAVEPOINT a", "DELETE FROM saved", "RELEASE a",
     "ROLLBACK"].forEach(send);
    assert.deepEqual(column("SELECT n FROM saved"), [2, 3]);
    ["SAVEPOINT a", "DELETE FROM saved", "COMMIT"].forEach(send);
  }
  const script = "INSERT INTO saved VALUES (4); SAVEPOINT a; INSERT INTO saved VALUES (5); UPDATE saved SET n = 4";
  assert.throws(() => db.exec(script), /UNIQUE/);
  assert.throws(() => db.exec("SAVEPOINT a; INSERT INTO saved VALUES (4); RELEASE a"), /UNIQUE/);
  db.exec("ROLLBACK TO a; RELEASE a");
  db.exec("ROLLBACK TO a; INSERT INTO saved VALUES (6); RELEASE a; SAVEPOINT b; INSERT INTO saved VALUES (7)");
  db.exec("ROLLBACK");
  assert.deepEqual(other.column("SELECT n FROM saved"), [4, 6]);
});

test("better-sqlite3 knows that a failed COMMIT has ended its transaction", (t) => {
  const { db, column } = openBetterSqlite3(t, `CREATE TABLE owner(id INTEGER PRIMARY KEY);
    CREATE TABLE owned(id REFERENCES owner DEFERRABLE INITIALLY DEFERRED)`);
  assert.throws(db.transaction(() => db.exec("INSERT INTO owned VALUES (1)")), /FOREIGN KEY/);
  for (const [begin, end] of [["BEGIN", "COMMIT"], ["SAVEPOINT a", "RELEASE a"]]) {
    db.exec(begin + "; INSERT INTO owned VALUES (1)");
    assert.throws(() => db.prepare(end).run(), /FOREIGN KEY/);
    assert.equal(db.inTransaction, false);
  }
  db.exec("BEGIN; INSERT INTO owner VALUES (2)");
  assert.throws(() => db.exec("NONSENSE; COMMIT"));
  db.exec("COMMIT");
  assert.deepEqual(column("SELECT id FROM owner UNION ALL SELECT id FROM owned"), [2]);
});

test("better-sqlite3 plucks the first column, whatever the names are", () => {
  const select = require("better-sqlite3")("unused.db").prepare("SELECT 'first' AS a, 'second' AS a, 7");
  assert.deepEqual([select.pluck().get(), select.all(), [...select.iterate()]], ["first", ["first"], ["first"]]);
  assert.deepEqual(select.raw().pluck(false).get(), ["first", "second", 7]);
  assert.deepEqual(select.pluck().pluck(false).get(), { a: "second", 7: 7 });
});

test("a read-only database refuses writes", async (t) => {
  const sqlite3 = require("sqlite3");
  const { column } = openBetterSqlite3(t, "CREATE TABLE kept(n); INSERT INTO kept VALUES (1)");
  const better = require("better-sqlite3")("unused.db", { readonly: true });
  const db = new sqlite3.Database("unused.db", sqlite3.OPEN_READONLY);
  t.after(() => db.close());
  for (const send of [promisify(db.all.bind(db)), async (sql) => better.exec(sql)]) {
    for (const sql of ["DELETE FROM kept", "WITH a AS (SELECT 1) UPDATE kept SET n = 2", "DROP TABLE kept",
                       "REPLACE INTO kept VALUES (2)", "CREATE TABLE added(temp)", "PRAGMA user_version = 1",
                       "DROP TABLE IF EXISTS main.[kept]", "CREATE TABLE IF NOT EXISTS added(n)",
                       "CREATE UNIQUE INDEX IF NOT EXISTS added ON kept(n)"])
      await assert.rejects(send(sql), { code: "SQLITE_READONLY" });
    for (const sql of ["BEGIN", "WITH a AS (SELECT 'update') SELECT replace(n, 1, 2) FROM kept", "COMMIT",
                       "PRAGMA user_version", "CREATE TABLE IF NOT EXISTS kept(n)", "DROP VIEW IF EXISTS absent"])
      await send(sql);
  }
  await promisify(db.exec.bind(db))("CREATE TEMP TABLE mine(n); INSERT INTO mine SELECT n FROM kept");
  await promisify(db.exec.bind(db))("CREATE INDEX i ON mine(n); UPDATE OR IGNORE temp.mine SET n = 1");
  await assert.rejects(promisify(db.exec.bind(db))("DELETE FROM kept WHERE n IN mine"), { code: "SQLITE_READONLY" });
  assert.throws(() => better.prepare("DELETE FROM kept RETURNING n").get(), { code: "SQLITE_READONLY" });
  assert.deepEqual(column("SELECT n FROM kept"), [1]);
});
