// Knex: `migrate` creates two tables and rebuilds one, and `run` uses that one with a role that lacks the other.
import assert from "node:assert/strict";
import client from "@libsql/knex-libsql";
import knex from "knex";
import { authToken, url } from "../cluster.mjs";

const db = knex({ client, connection: { filename: `${url}/parallel/?authToken=${authToken}` }, useNullAsDefault: true });
const migrations = {
  create: (db) => db.schema
    .createTable("customer", (t) => { t.increments(); t.string("name").unique(); t.string("fax"); })
    .createTable("card", (t) => t.integer("customer_id").references("customer.id")),
  dropFax: (db) => db.schema.alterTable("customer", (t) => t.dropColumn("fax")),
};

if (process.argv[2] === "migrate") {
  await db.migrate.latest({
    migrationSource: {
      getMigrations: async () => Object.keys(migrations),
      getMigrationName: (name) => name,
      getMigration: async (name) => ({ up: migrations[name], down() {} }),
    },
  });
} else {
  assert.deepEqual(Object.keys(await db("customer").columnInfo()), ["id", "name"]);
  await db.transaction(async (tx) => {
    await tx("customer").insert([{ name: "al" }, { name: "bo" }]).onConflict("name").merge();
    await tx.transaction((nested) => nested("customer").where({ name: "al" }).del());
  });
  assert.deepEqual(await db.with("named", db("customer")).from("named").pluck("name"), ["bo"]);
  await assert.rejects(db("card").select(), /select on "card"/);
}
await db.destroy();
console.log("ok");
