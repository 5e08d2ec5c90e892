// drizzle-orm and Knex at /concurrent/. Their transactions overlap, and none is retried.
import assert from "node:assert/strict";
import client from "@libsql/knex-libsql";
import { drizzle } from "drizzle-orm/libsql";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import knex from "knex";
import { authToken, url } from "./cluster.mjs";

const sale = sqliteTable("sale", { id: integer().primaryKey({ autoIncrement: true }), buyer: integer() });
const d = drizzle({ connection: { url: `${url}/concurrent/`, authToken } });
const filename = `${url}/concurrent/?authToken=${authToken}`;
const k = knex({ client, connection: { filename }, useNullAsDefault: true, pool: { max: 3 } });
const orms = [
  [d, (db, rows) => db.insert(sale).values(rows).returning()],
  [k, (db, rows) => db("sale").insert(rows).returning("*")],
];
const reported = [];

// Each transaction stays open during a write outside it, and during the transactions of all later buyers.
async function buy(buyer) {
  const [db, insert] = orms[buyer % 2];
  await db.transaction(async (tx) => {
    reported.push(...(await insert(tx, [{ buyer }])), ...(await insert(db, [{ buyer }])));
    if (buyer < 3) await buy(buyer + 1);
    reported.push(...(await insert(tx, [{ buyer }, { buyer }])));
  });
}

await d.run("CREATE TABLE sale(id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL, buyer INTEGER)");
await buy(0);
assert.equal(reported.length, 16);
assert.deepEqual(await d.select().from(sale), reported);
await k.destroy();
