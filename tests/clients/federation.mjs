// drizzle-orm and the package libsql with a table of another cluster.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eq, inArray } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import Database from "libsql";
import { authToken, url } from "./cluster.mjs";

const customer = sqliteTable("crm:8080@customer", { id: integer().primaryKey(), name: text() });
const sale = sqliteTable("sale", { buyer: integer(), total: integer() });

for (const path of ["/", "/parallel/", "/concurrent/"]) {
  test(`drizzle joins in a transaction, and writes outside one (${path})`, async () => {
    const db = drizzle({ connection: { url: url + path, authToken } });
    const join = (on) => on.select().from(sale).innerJoin(customer, eq(customer.id, sale.buyer)).orderBy(sale.total);
    const buyers = async (on) => (await join(on)).map((row) => row["crm:8080@customer"].name);

    await db.transaction(async (tx) => {
      await tx.delete(sale);
      await tx.insert(sale).values([{ buyer: 2, total: 10 }, { buyer: 1, total: 20 }]);
      assert.deepEqual(await buyers(tx), ["Ursa", "Bo"]);
      const bo = tx.select({ id: customer.id }).from(customer).where(eq(customer.name, "Bo"));
      await tx.delete(sale).where(inArray(sale.buyer, bo));
    });
    assert.deepEqual(await buyers(db), ["Ursa"]);

    const [{ id }] = await db.insert(customer).values({ name: "Cub" }).returning();
    assert.deepEqual(await db.delete(customer).where(eq(customer.id, id)).returning(), [{ id, name: "Cub" }]);
  });

  test(`libsql joins in a transaction, and writes outside one (${path})`, () => {
    const db = new Database(url + path, { authToken });
    const join = 'SELECT name, total FROM sale JOIN "crm:8080@customer" c ON c.id = buyer WHERE total > ?';
    const write = 'UPDATE "crm:8080@customer" SET discount = id WHERE name = ?';

    db.transaction(() => {
      db.prepare("DELETE FROM sale").run();
      db.prepare('INSERT INTO sale SELECT id, ? * discount FROM "crm:8080@customer"').run([10]);
      assert.deepEqual(db.prepare(join).all([20]), [{ name: "Kuma", total: 30 }]);
    })();
    assert.equal(db.prepare(join).all([0]).length, 3);

    assert.throws(db.transaction(() => db.prepare(write).run("Bo")), /other cluster/);
    assert.equal(db.prepare(write).run("Bo").changes, 1);
    assert.deepEqual(db.prepare(`${write} RETURNING id`).all("Bo"), [{ id: 1 }]);
    assert.equal(db.prepare(`${write} RETURNING id`).get("Bo").id, 1);
    db.close();
  });
}
