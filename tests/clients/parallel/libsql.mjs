// The workload of shop.mjs on @libsql/client.
import { createClient } from "@libsql/client";
import { ADD_PRODUCT, addProducts, authToken, buyWithSql, MIGRATIONS, runBuyers, url } from "./shop.mjs";

const db = createClient({ url, authToken });
for (const statements of MIGRATIONS) await db.migrate(statements);

await runBuyers(async (...purchase) => {
  const tx = await db.transaction("write");
  const sale = await buyWithSql(async (sql, ...args) => (await tx.execute({ sql, args })).rows, ...purchase);
  await tx.commit();
  return sale;
});

const insert = (stock) => ({ sql: ADD_PRODUCT, args: [stock] });
await addProducts(
  (stock) => db.execute(insert(stock)),
  (stocks) => db.batch(stocks.map(insert), "write"),
);
