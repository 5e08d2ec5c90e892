// The workload of shop.mjs on @tursodatabase/serverless, which sends even writes and COMMIT as cursors.
import { connect } from "@tursodatabase/serverless";
import { ADD_PRODUCT, addProducts, authToken, buyWithSql, MIGRATIONS, runBuyers, url } from "./shop.mjs";

const db = connect({ url, authToken });
for (const statements of MIGRATIONS) await db.exec(statements.join(";\n"));

await runBuyers(db.transactionAsync((tx, ...purchase) => buyWithSql((sql, ...args) => tx.all(sql, args), ...purchase)));

await addProducts(
  (stock) => db.run(ADD_PRODUCT, [stock]),
  (stocks) => db.batch(stocks.map((stock) => ({ sql: ADD_PRODUCT, args: [stock] })), "write"),
);
await db.close();
