// The clients while the master is killed: what was confirmed stays, the rest is an error, and the next try works.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import Database from "libsql";
import rqlite from "rqlite-js";
import { allNodesUp, authToken, killMaster, replicaUrl, url } from "./cluster.mjs";

const db = createClient({ url, authToken });
const note = (id, half) => `INSERT INTO pair VALUES ('${id}', ${half})`;
await db.execute("CREATE TABLE pair(id TEXT, half INT, PRIMARY KEY (id, half) ON CONFLICT IGNORE)");

async function writePair(client, id) {
  const tx = await client.transaction("write");
  try {
    await tx.execute(note(id, 1));
    await tx.execute(note(id, 2));
    await tx.commit();
  } finally {
    tx.close();
  }
}

async function halves() {
  const { rows } = await db.execute("SELECT id, count(*) AS n FROM pair GROUP BY id");
  return new Map(rows.map((row) => [row.id, row.n]));
}

for (const [place, address] of Object.entries({ endpoint: () => url, replica: replicaUrl })) {
  test(`@libsql/client cannot go on outside its lost transaction (${place})`, async () => {
    await allNodesUp();
    const client = createClient({ url: address(), authToken });
    const tx = await client.transaction("write");
    await tx.execute(note("lost", 1));
    await killMaster();
    await assert.rejects(tx.execute(note("lost", 2)), { code: "STREAM_EXPIRED" });
    await assert.rejects(tx.commit(), { code: "STREAM_EXPIRED" });
    await writePair(client, place);
    const found = await halves();
    assert.deepEqual([found.get("lost"), found.get(place)], [undefined, 2]);
  });
}

test("the libsql driver works again after its ROLLBACK", async () => {
  const driver = new Database(url, { authToken });
  driver.exec("BEGIN IMMEDIATE");
  driver.exec(note("lost", 1));
  await killMaster();
  assert.throws(() => driver.exec(note("lost", 2)), /STREAM_EXPIRED/);
  assert.throws(() => driver.exec("COMMIT"), /STREAM_EXPIRED/);
  driver.exec("ROLLBACK");
  driver.transaction(() => [1, 2].forEach((half) => driver.prepare(note("driver", half)).run()))();
  const found = await halves();
  assert.deepEqual([found.get("lost"), found.get("driver")], [undefined, 2]);
});

test("no confirmed transaction is lost under load, and none is half done", async () => {
  await allNodesUp();
  const viaReplica = createClient({ url: replicaUrl(), authToken });
  const viaRqlite = new rqlite.DataApiClient(url, { authentication: { username: "any", password: authToken } });
  const writers = {
    transaction: (id) => writePair(viaReplica, id),
    batch: (id) => viaReplica.batch([note(id, 1), note(id, 2)], "write"),
    rqlite: async (id) => {
      const results = await viaRqlite.execute([note(id, 1), note(id, 2)], { transaction: true });
      assert.ifError(results.getFirstError());
    },
  };
  const confirmed = [];
  let hasNewMaster = false;
  let killing;
  const run = async ([name, write]) => {
    for (let i = 0; !hasNewMaster; i++) {
      if (i === 10) killing ??= killMaster().then(() => (hasNewMaster = true));
      await write(`${name} ${i}`).then(
        () => confirmed.push(`${name} ${i}`),
        (error) => assert.match(error.code, /^(STREAM_EXPIRED|STREAM_NOT_FOUND|REMOTE_ERROR|NO_QUORUM)$/, error),
      );
    }
    await write(name);
    confirmed.push(name);
  };
  await Promise.all(Object.entries(writers).map(run));
  const found = await halves();
  assert.deepEqual(confirmed.filter((id) => !found.has(id)), []);
  assert.deepEqual([...found].filter(([, count]) => count !== 2), []);
});
