// The workload of shop.mjs on drizzle-orm.
import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { eq, relations } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { integer, sqliteTable } from "drizzle-orm/sqlite-core";
import { addProducts, authToken, MIGRATIONS, runBuyers, UNDO, url } from "./shop.mjs";

const table = (name, columns) => sqliteTable(name, { id: integer().primaryKey({ autoIncrement: true }), ...columns });
const product = table("product", { stock: integer() });
const sale = table("sale", { buyer: integer() });
const line = table("line", { sale_id: integer(), product_id: integer(), seen: integer() });
const ofSale = relations(sale, ({ many }) => ({ lines: many(line) }));
const ofLine = relations(line, ({ one }) => ({ sale: one(sale, { fields: [line.sale_id], references: [sale.id] }) }));
const db = drizzle({ connection: { url, authToken }, schema: { sale, line, ofSale, ofLine } });

const entries = MIGRATIONS.map((_, i) => ({ tag: i, when: i + 1 }));
mkdirSync("shop/meta", { recursive: true });
writeFileSync("shop/meta/_journal.json", JSON.stringify({ entries }));
MIGRATIONS.forEach((statements, i) => writeFileSync(`shop/${i}.sql`, statements.join(";--> statement-breakpoint\n")));
await migrate(db, { migrationsFolder: "shop" });

await runBuyers((buyer, product_id, meet) =>
  db.transaction(async (tx) => {
    const [{ id: sale_id }] = await tx.insert(sale).values({ buyer }).returning();
    await meet();
    const [{ stock }] = await tx.select().from(product).where(eq(product.id, product_id));
    await tx.update(product).set({ stock: stock - 1 }).where(eq(product.id, product_id));
    const addLine = (nested) => nested.insert(line).values({ sale_id, product_id, seen: stock });
    await tx.transaction(addLine);
    await assert.rejects(tx.transaction((nested) => addLine(nested).then(() => Promise.reject(UNDO))), UNDO);
    return tx.query.sale.findFirst({ where: eq(sale.id, sale_id), with: { lines: true } });
  }),
);

const insert = (stock) => db.insert(product).values({ stock });
await addProducts(insert, (stocks) => db.batch(stocks.map(insert)));
