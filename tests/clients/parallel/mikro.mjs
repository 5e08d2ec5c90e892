// The workload of shop.mjs on MikroORM. Each buyer has a thread, because the driver blocks its thread while it waits.
import assert from "node:assert/strict";
import { isMainThread, Worker, workerData } from "node:worker_threads";
import { EntitySchema, MikroORM } from "@mikro-orm/libsql";
import { addProducts, authToken, BUYERS, newCounter, runBuyer, UNDO, url } from "./shop.mjs";

async function connect(stockIsOptional) {
  const id = { type: "integer", primary: true };
  const entity = (name, properties) => new EntitySchema({ name, properties: { id, ...properties } });
  const Product = entity("Product", { stock: { type: "integer", nullable: stockIsOptional } });
  const Sale = entity("Sale", {
    buyer: { type: "integer" },
    lines: { kind: "1:m", entity: () => Line, mappedBy: "sale" },
  });
  const Line = entity("Line", {
    sale: { kind: "m:1", entity: () => Sale, nullable: true },
    product: { kind: "m:1", entity: () => Product, deleteRule: "cascade" },
    seen: { type: "integer", nullable: true },
  });
  const orm = await MikroORM.init({ dbName: url, password: authToken, entities: [Product, Sale, Line] });
  return { orm, Product, Sale, Line };
}

async function createTables() {
  const { orm, Product, Line } = await connect(true);
  await orm.schema.update({ dropTables: false });
  await orm.em.fork().insertMany(Product, [{ stock: 1000 }, { stock: 1000 }]);
  await orm.em.fork().insert(Line, { product: 1 });
  await orm.close();
}

const { number, arrivals } = workerData ?? { number: 0, arrivals: newCounter() };
if (isMainThread) await createTables();
const { orm, Product, Sale, Line } = await connect(false);
if (isMainThread) {
  await orm.schema.update({ dropTables: false });
  for (let i = 1; i < BUYERS; i++) new Worker(new URL(import.meta.url), { workerData: { number: i, arrivals } });
}

await runBuyer(number, arrivals, (buyer, productId, meet) =>
  orm.em.fork().transactional(async (em) => {
    const sale = em.create(Sale, { buyer });
    await em.flush();
    await meet();
    const product = await em.findOneOrFail(Product, productId);
    const seen = product.stock--;
    const addLine = (nested) => nested.insert(Line, { sale: sale.id, product: productId, seen });
    await em.transactional(addLine);
    await assert.rejects(em.transactional((nested) => addLine(nested).then(() => Promise.reject(UNDO))), UNDO);
    return em.findOneOrFail(Sale, sale.id, { populate: ["lines"], refresh: true });
  }),
);

if (isMainThread) {
  await addProducts(
    (stock) => orm.em.fork().insert(Product, { stock }),
    (stocks) => orm.em.fork().transactional((em) => stocks.forEach((stock) => em.create(Product, { stock }))),
  );
}
await orm.close();
