// The workload that each ORM and driver runs, without a retry loop. tests/support/shop.py checks the totals.
//
// A migration creates the tables and two products, and another rebuilds `product`, to which a line refers. Then each
// transaction inserts a sale, reads and rewrites a product's stock, adds a line in a nested transaction, rolls back a
// second nested transaction, and reads its sale with the lines. At the end, a single write and a batch add products.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";

export { authToken, url } from "../cluster.mjs";
export const BUYERS = Number(process.env.BUYERS);
export const UNDO = new Error("the nested transaction is rolled back");

// The tools of drizzle and Prisma write migrations in this form.
const ID = "id INTEGER PRIMARY KEY AUTOINCREMENT NOT NULL";
export const MIGRATIONS = [
  [
    `CREATE TABLE product(${ID}, stock INTEGER)`,
    `CREATE TABLE sale(${ID}, buyer INTEGER NOT NULL)`,
    `CREATE TABLE line(${ID}, sale_id INTEGER REFERENCES sale(id),
                       product_id INTEGER NOT NULL REFERENCES product(id) ON DELETE CASCADE, seen INTEGER)`,
    "INSERT INTO product(stock) VALUES (1000), (1000)",
    "INSERT INTO line(product_id) VALUES (1)",
  ],
  [
    "PRAGMA foreign_keys=OFF",
    `CREATE TABLE new_product(${ID}, stock INTEGER NOT NULL)`,
    "INSERT INTO new_product(id, stock) SELECT id, stock FROM product",
    "DROP TABLE product",
    "ALTER TABLE new_product RENAME TO product",
    "PRAGMA foreign_keys=ON",
  ],
];

export const ADD_PRODUCT = "INSERT INTO product(stock) VALUES (?)";

export async function addProducts(addOne, addMany) {
  await addOne(70001);
  await addMany([70002, 70003]);
}

// The transaction's statements, for a driver without an ORM. run(sql, ...args) returns the rows.
export async function buyWithSql(run, buyer, productId, meet) {
  const [{ id }] = await run("INSERT INTO sale(buyer) VALUES (?) RETURNING id", buyer);
  await meet();
  const [{ stock }] = await run("SELECT stock FROM product WHERE id = ?", productId);
  await run("UPDATE product SET stock = ? WHERE id = ?", stock - 1, productId);
  for (const end of ["RELEASE nested", "ROLLBACK TO nested"]) {
    await run("SAVEPOINT nested");
    await run("INSERT INTO line(sale_id, product_id, seen) VALUES (?, ?, ?)", id, productId, stock);
    await run(end);
  }
  const lines = await run("SELECT buyer FROM sale JOIN line ON sale_id = sale.id WHERE sale.id = ?", id);
  return { buyer: lines[0].buyer, lines };
}

export const newCounter = () => new Int32Array(new SharedArrayBuffer(4));

// buy() awaits meet() after its first INSERT, and so hangs unless the buyers' first transactions are open together.
export async function runBuyer(buyer, arrivals, buy) {
  async function meet() {
    Atomics.add(arrivals, 0, 1);
    while (Atomics.load(arrivals, 0) < BUYERS) await sleep(2);
  }
  for (let i = 0; i < Number(process.env.SALES); i++) {
    const sale = await buy(buyer, 1 + (i % 2), meet);
    assert.deepEqual([sale.buyer, sale.lines.length], [buyer, 1]);
  }
}

export function runBuyers(buy) {
  const arrivals = newCounter();
  return Promise.all(Array.from({ length: BUYERS }, (_, buyer) => runBuyer(buyer, arrivals, buy)));
}
