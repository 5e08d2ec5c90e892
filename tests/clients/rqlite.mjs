// rqlite-js, with the token as its password. It needs @babel/runtime without declaring it.
import assert from "node:assert/strict";
import { test } from "node:test";
import rqlite from "rqlite-js";
import { authToken, replicaUrl, status, url } from "./cluster.mjs";

const options = { authentication: { username: "anybody", password: authToken } };
const insert = (name) => ["INSERT INTO fish(name) VALUES (?)", name];

for (const [place, address] of Object.entries({ endpoint: url, replica: replicaUrl() })) {
  test(`writes, transactions and reads (${place})`, async () => {
    const db = new rqlite.DataApiClient(address, options);
    await db.execute(["DROP TABLE IF EXISTS fish", "CREATE TABLE fish(id INTEGER PRIMARY KEY, name TEXT UNIQUE)"]);
    const alone = await db.execute([insert("trout"), insert("trout"), insert("pike")], { timings: true });
    assert.match(alone.get(1).message, /UNIQUE constraint failed/);
    assert.deepEqual([alone.get(2).getLastInsertId(), alone.get(2).getRowsAffected()], [2, 1]);
    assert.ok(alone.getTime() > 0);
    assert.ok((await db.execute([insert("eel"), insert("pike")], { transaction: true })).hasError());

    const all = await db.query("SELECT * FROM fish WHERE id < 1 + 8 ORDER BY id", { level: "strong" });
    assert.deepEqual(all.toArray(), [{ id: 1, name: "trout" }, { id: 2, name: "pike" }]);
    const one = await db.query([["SELECT id FROM fish WHERE name = :name", { name: "pike" }]]);
    assert.equal(one.get(0).get("id"), 2);
  });
}

test("the status names the master", async () => {
  const { body } = await new rqlite.StatusApiClient(replicaUrl(), options).status();
  assert.equal(body.store.leader.node_id, status().master);
  assert.equal(body.store.ready, true);
});

test("a wrong password is refused", async () => {
  const db = new rqlite.DataApiClient(url, { authentication: { username: "anybody", password: "wrong" } });
  await assert.rejects(db.query("SELECT 1"), /401/);
});
