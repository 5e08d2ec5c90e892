// The workload of shop.mjs on Knex.
import assert from "node:assert/strict";
import client from "@libsql/knex-libsql";
import knex from "knex";
import { addProducts, authToken, BUYERS, runBuyers, UNDO, url } from "./shop.mjs";

const connection = { filename: `${url}?authToken=${authToken}` };
const db = knex({ client, connection, useNullAsDefault: true, pool: { max: BUYERS } });

const migrations = {
  async create(db) {
    for (const [table, column] of [["product", "stock"], ["sale", "buyer"]]) {
      await db.schema.createTable(table, (t) => {
        t.increments();
        t.integer(column);
      });
    }
    await db.schema.createTable("line", (t) => {
      t.increments();
      t.integer("sale_id").references("sale.id");
      t.integer("product_id").references("product.id").onDelete("CASCADE");
      t.integer("seen");
    });
    await db("product").insert([{ stock: 1000 }, { stock: 1000 }]);
    await db("line").insert({ product_id: 1 });
  },
  requireStock: (db) => db.schema.alterTable("product", (t) => t.integer("stock").notNullable().alter()),
};
await db.migrate.latest({
  migrationSource: {
    getMigrations: async () => Object.keys(migrations),
    getMigrationName: (name) => name,
    getMigration: async (name) => ({ up: migrations[name], down() {} }),
  },
});

await runBuyers((buyer, product_id, meet) =>
  db.transaction(async (tx) => {
    const [sale_id] = await tx("sale").insert({ buyer });
    await meet();
    const { stock } = await tx("product").where({ id: product_id }).first();
    await tx("product").where({ id: product_id }).update({ stock: stock - 1 });
    const addLine = (nested) => nested("line").insert({ sale_id, product_id, seen: stock });
    await tx.transaction(addLine);
    await assert.rejects(tx.transaction((nested) => addLine(nested).then(() => Promise.reject(UNDO))), UNDO);
    const lines = await tx("sale").join("line", "line.sale_id", "sale.id").where("sale.id", sale_id).select("buyer");
    return { buyer: lines[0].buyer, lines };
  }),
);

await addProducts(
  (stock) => db("product").insert({ stock }),
  (stocks) => db.batchInsert("product", stocks.map((stock) => ({ stock })), 1),
);
await db.destroy();
