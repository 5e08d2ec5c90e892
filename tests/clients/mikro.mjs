// An application on MikroORM: it migrates its schema, which rebuilds a parent table, and then takes orders.
import assert from "node:assert/strict";
import { EntitySchema, MikroORM, raw } from "@mikro-orm/libsql";
import { serve } from "./application.mjs";
import { authToken, url } from "./cluster.mjs";

async function connect(nameIsOptional) {
  const id = { type: "integer", primary: true };
  const Customer = new EntitySchema({
    name: "MikroCustomer",
    properties: { id, spent: { type: "integer" }, name: { type: "string", nullable: nameIsOptional } },
  });
  const Item = new EntitySchema({
    name: "MikroItem",
    properties: {
      id,
      orderId: { type: "integer" },
      customer: { kind: "m:1", entity: () => Customer, deleteRule: "cascade" },
    },
  });
  const orm = await MikroORM.init({ dbName: url, password: authToken, entities: [Customer, Item] });
  return { orm, Customer, Item };
}

const first = await connect(true);
await first.orm.schema.update({ dropTables: false });
await first.orm.em.fork().insertMany(first.Customer, [{ spent: 2, name: "Bo" }, { spent: 0, name: "Ursa" }]);
await first.orm.em.fork().insertMany(first.Item, [1, 2].map(() => ({ orderId: 0, customer: 1 })));
await first.orm.close();

const { orm, Customer, Item } = await connect(false);
assert.match(await orm.schema.getUpdateSchemaSQL({ dropTables: false }), /drop table `mikro_customer`/);
await orm.schema.update({ dropTables: false });
assert.doesNotMatch(await orm.schema.getUpdateSchemaSQL({ dropTables: false }), /table/);

await serve((orderId, customer) =>
  orm.em.fork().transactional(async (em) => {
    await em.nativeUpdate(Customer, customer, { spent: raw("spent + 2") });
    await em.insert(Item, { orderId, customer });
    em.create(Item, { orderId, customer: await em.findOneOrFail(Customer, customer) });
  }),
);
await orm.close();
