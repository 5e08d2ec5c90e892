// drizzle-orm with its migrator.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eq } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { authToken, url } from "./cluster.mjs";

const author = sqliteTable("author", { id: integer().primaryKey({ autoIncrement: true }), name: text().notNull() });
const book = sqliteTable("book", { title: text().notNull(), authorId: integer("author_id") });
const db = drizzle({ connection: { url, authToken } });

async function shelf() {
  const rows = await db.select().from(book).innerJoin(author, eq(author.id, book.authorId)).orderBy(book.title);
  return rows.map((row) => `${row.author.name}: ${row.book.title}`);
}

test("migrations run once, and rebuild a table without losing the rows that refer to it", async () => {
  await migrate(db, { migrationsFolder: "migrations" });
  await migrate(db, { migrationsFolder: "migrations" });
  assert.deepEqual(await shelf(), ["Ursa: Honey"]);
});

test("a transaction uses a generated key, and a nested one rolls back alone", async () => {
  await db.transaction(async (tx) => {
    const [{ id }] = await tx.insert(author).values({ name: "Bo" }).returning();
    const nested = tx.transaction(async (inner) => {
      await inner.insert(book).values({ title: "Draft", authorId: id });
      inner.rollback();
    });
    await assert.rejects(nested, /Rollback/);
    await tx.insert(book).values({ title: "Salmon", authorId: id });
  });
  assert.deepEqual(await shelf(), ["Ursa: Honey", "Bo: Salmon"]);
});

test("a batch that fails changes nothing", async () => {
  await assert.rejects(db.batch([db.delete(book), db.insert(author).values({ name: "Bo" })]), /UNIQUE/);
  assert.equal((await shelf()).length, 2);
});
