// A program goes on after a request of its transaction has failed. With every driver it then has all of its other
// statements or none, as COMMIT says. The limits are those of test_outcomes.py.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import { authToken, url } from "./cluster.mjs";
import { drivers } from "./drivers.mjs";

const other = createClient({ url, authToken });
const NUMBERS = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT 9000) ";
const failures = {
  "an SQL error": (tx) => tx.run("INSERT INTO t VALUES (abs(-9223372036854775807 - 1))"),
  "a large result": (tx) => tx.run(NUMBERS + "SELECT i, zeroblob(90) FROM n"),
  "an error after many rows": (tx) => tx.run(NUMBERS + "SELECT zeroblob(90), json(iif(i < 4000, i, 'x')) FROM n"),
  "a long statement": (tx) => tx.run(`SELECT '${"x".repeat(5000)}'`),
  "a large body": (tx) => tx.run(`SELECT '${"x".repeat(300000)}'`),
  async "a cancel"(tx) {
    const { rows } = await other.execute("SHOW QUERIES");
    for (const row of rows.filter((r) => /idle/.test(r.state))) await other.execute(`CANCEL QUERY '${row.id}'`);
    await tx.run("SELECT 1");
  },
};
const succeeds = (promise) => promise.then(() => true, () => false);
const cases = [["/concurrent/", true, true], ["/", false, false], ["/parallel/", true, false]];

let key = 0;
for (const [driver, begin] of Object.entries(drivers)) {
  for (const [failure, fail] of Object.entries(failures)) {
    if (driver.endsWith("exec") && failure === "a large result") continue; // It asks for no rows.
    test(`${driver}, ${failure}`, async () => {
      for (const [path, writesFirst, commits] of cases) {
        const [a, b] = [++key, ++key];
        const tx = await begin(url + path);
        try {
          await tx.run(writesFirst ? `INSERT INTO t VALUES (${a})` : "SELECT 1");
          const error = await fail(tx).then(() => null, (e) => e);
          assert.ok(error || (failure === "a large result" && writesFirst), "a group limits only the rows of a read");
          await succeeds(tx.run(`INSERT INTO t VALUES (${b})`));
          const hasEnded = await succeeds(commits ? tx.commit() : tx.rollback());
          const { rows } = await other.execute(`SELECT id FROM t WHERE id >= ${a} ORDER BY id`);
          assert.deepEqual(rows.map((row) => row.id), commits && hasEnded ? [a, b] : []);
          assert.ok(hasEnded || failure !== "an SQL error");
          assert.ok(hasEnded || commits || path !== "/parallel/", "ROLLBACK succeeds");
        } finally {
          await tx.close();
        }
      }
    });
  }

  test(`${driver}, a conflict`, async () => {
    const [a, b] = [++key, ++key];
    const tx = await begin(url);
    try {
      await tx.run(`SELECT count(*) FROM t WHERE id = ${a}`);
      await other.execute(`INSERT INTO t VALUES (${a})`);
      if (await succeeds(tx.run(`INSERT INTO t VALUES (${-a})`))) {
        assert.match(driver, /exec$/, "only a read without rows is not outdated");
        return await tx.rollback();
      }
      await assert.rejects(tx.run(`INSERT INTO t VALUES (${b})`));
      await assert.rejects(tx.commit());
      assert.equal((await other.execute(`SELECT id FROM t WHERE id IN (${-a}, ${b})`)).rows.length, 0);
    } finally {
      await tx.close();
    }
  });
}
