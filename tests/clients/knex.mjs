// An application on Knex: it migrates its schema, which rebuilds a parent table, and then takes orders.
import assert from "node:assert/strict";
import client from "@libsql/knex-libsql";
import knex from "knex";
import { serve } from "./application.mjs";
import { authToken, url } from "./cluster.mjs";

// The driver gives up for good if its socket breaks during a request. docs/reference/libsql.md names this check.
const validate = (connection) => new Promise((resolve) => connection.exec("SELECT 1", (error) => resolve(!error)));
const db = knex({
  client,
  connection: { filename: `${url}?authToken=${authToken}` },
  useNullAsDefault: true,
  pool: { min: 1, max: 2, ...(process.env.SOCKETS_BREAK && { validate }) },
});

const migrations = {
  async create(db) {
    await db.schema.createTable("knex_customer", (t) => {
      t.increments();
      t.integer("spent");
      t.string("name");
      t.string("fax");
    });
    await db.schema.createTable("knex_item", (t) => {
      t.increments();
      t.integer("order_id");
      t.integer("customer_id").references("knex_customer.id").onDelete("CASCADE");
    });
    await db("knex_customer").insert([{ spent: 2, name: "ab😀".slice(0, 3) }, { spent: 0, name: "a\u2028b" }]);
    await db("knex_item").insert([1, 2].map(() => ({ order_id: 0, customer_id: 1 })));
  },
  dropFax: (db) => db.schema.alterTable("knex_customer", (t) => t.dropColumn("fax")),
  requireName: (db) => db.schema.alterTable("knex_customer", (t) => t.text("name").notNullable().alter()),
};
await db.migrate.latest({
  migrationSource: {
    getMigrations: async () => Object.keys(migrations),
    getMigrationName: (name) => name,
    getMigration: async (name) => ({ up: migrations[name], down() {} }),
  },
});
assert.deepEqual(Object.keys(await db("knex_customer").columnInfo()), ["id", "spent", "name"]);
assert.deepEqual(await db("knex_customer").pluck("name"), ["ab\ufffd", "a\u2028b"]);

await serve((order_id, customer_id) =>
  db.transaction(async (tx) => {
    await tx("knex_customer").where({ id: customer_id }).increment("spent", 2);
    await tx("knex_item").insert({ order_id, customer_id });
    await tx.transaction((nested) => nested("knex_item").insert({ order_id, customer_id }));
  }),
);
await db.destroy();
