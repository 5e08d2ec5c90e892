// The workload of shop.mjs on Prisma. Each buyer has a client, because a client runs one transaction at a time.
import assert from "node:assert/strict";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { generateClient } from "../prisma_generate.mjs";
import { addProducts, authToken, BUYERS, MIGRATIONS, runBuyers, UNDO, url } from "./shop.mjs";

const PrismaClient = await generateClient(`
  model product {
    id    Int @id @default(autoincrement())
    stock Int
    lines line[]
  }
  model sale {
    id    Int @id @default(autoincrement())
    buyer Int
    lines line[]
  }
  model line {
    id         Int     @id @default(autoincrement())
    seen       Int?
    sale_id    Int?
    product_id Int
    sale       sale?   @relation(fields: [sale_id], references: [id])
    product    product @relation(fields: [product_id], references: [id], onDelete: Cascade)
  }`);
const adapter = new PrismaLibSql({ url, authToken });
const transactionOptions = { maxWait: 100000, timeout: 100000 }; // for a busy machine
const clients = Array.from({ length: BUYERS }, () => new PrismaClient({ adapter, transactionOptions }));

const migrator = await adapter.connect();
for (const statements of MIGRATIONS) await migrator.executeScript(statements.join(";\n"));

await runBuyers((buyer, productId, meet) =>
  clients[buyer].$transaction(async (tx) => {
    const { id } = await tx.sale.create({ data: { buyer } });
    await meet();
    const where = { id: productId };
    const { stock } = await tx.product.findUniqueOrThrow({ where });
    await tx.product.update({ where, data: { stock: stock - 1 } });
    const data = { seen: stock, sale: { connect: { id } }, product: { connect: where } };
    const addLine = (nested) => nested.line.create({ data });
    await tx.$transaction(addLine);
    await assert.rejects(tx.$transaction((nested) => addLine(nested).then(() => Promise.reject(UNDO))), UNDO);
    return tx.sale.findUnique({ where: { id }, include: { lines: true } });
  }),
);

const create = (stock) => clients[0].product.create({ data: { stock } });
await addProducts(create, (stocks) => clients[0].$transaction(stocks.map(create)));
