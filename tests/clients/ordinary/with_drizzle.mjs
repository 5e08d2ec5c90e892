// drizzle's queries of ordinary models. It prints their statements; see test_plain_orms.py.
import assert from "node:assert/strict";
import { and, avg, between, count, countDistinct, desc, eq, exists, gt, inArray, isNull, like, notExists, or, relations,
  sql, sum } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { alias, integer, numeric, sqliteTable, text } from "drizzle-orm/sqlite-core";
import { client, record } from "./shop.mjs";

const id = () => integer().primaryKey();
const author = sqliteTable("shop_author", { id: id(), name: text(), active: integer({ mode: "boolean" }) });
const book = sqliteTable("shop_book", { id: id(), authorId: integer(), title: text(), price: numeric(),
  published: text() });
const review = sqliteTable("shop_review", { id: id(), bookId: integer(), stars: integer() });
const schema = {
  author, book, review,
  ofAuthor: relations(author, ({ many }) => ({ books: many(book) })),
  ofBook: relations(book, ({ one, many }) => ({
    author: one(author, { fields: [book.authorId], references: [author.id] }), reviews: many(review) })),
  ofReview: relations(review, ({ one }) => ({ book: one(book, { fields: [review.bookId], references: [book.id] }) })),
};
const db = drizzle(client, { schema, logger: { logQuery: record } });

const wrote = eq(book.authorId, author.id), other = alias(book, "other");
const joined = (fields) => db.select(fields).from(book).innerJoin(author, wrote);
const active = db.select({ id: author.id }).from(author).where(eq(author.active, true));
const totals = () => db.select({ authorId: book.authorId, total: sum(book.price).as("total") })
  .from(book).groupBy(book.authorId);
const subquery = totals().as("totals"), cte = db.$with("totals").as(totals());
const page = db.select().from(book).orderBy(desc(book.published)).limit(4).offset(1).as("page");
for (const query of [
  joined().where(and(or(like(book.title, "%1%"), eq(author.active, true)), between(book.price, 2, 9))),
  joined().where(gt(book.id, 3)).orderBy(book.id).limit(4).offset(1),
  db.select().from(book).leftJoin(review, eq(review.bookId, book.id)).where(isNull(review.id)),
  joined({ title: other.title }).innerJoin(other, eq(other.authorId, author.id)),
  db.selectDistinct({ name: author.name }).from(book).innerJoin(author, wrote),
  joined({ name: author.name, n: countDistinct(book.title), price: avg(book.price) })
    .groupBy(author.id).having(gt(count(), 1)),
  db.select().from(book).where(inArray(book.authorId, active)),
  db.select().from(author).where(notExists(db.select().from(book).where(wrote))),
  db.select({ name: author.name, n: db.$count(book, wrote) }).from(author),
  db.select().from(author).leftJoin(subquery, eq(subquery.authorId, author.id)),
  db.with(cte).select().from(author).innerJoin(cte, eq(cte.authorId, author.id)),
  db.select().from(page).leftJoin(review, eq(review.bookId, page.id)),
  db.select({ n: count() }).from(page),
  db.query.book.findMany({ with: { author: true }, orderBy: book.id, limit: 5, offset: 2 }),
  db.query.author.findMany({ with: { books: { orderBy: book.id } } }),
  db.query.author.findMany({ orderBy: author.id, limit: 3, with: { books: {
    where: gt(book.price, 1), orderBy: desc(book.published), limit: 2, with: { reviews: { orderBy: review.id } } } } }),
  db.query.review.findMany({ with: { book: { columns: { title: true }, with: { author: true } } } }),
]) assert.notEqual((await query).length, 0);
assert(await db.query.author.findFirst({ where: eq(author.id, 6), with: { books: true } }));
for (const write of [
  db.update(book).set({ price: sql`${book.price} + 1` }).where(inArray(book.authorId, active)),
  db.update(book).set({ title: sql`${author.name}` }).from(author).where(and(wrote, eq(author.id, 2))),
  db.delete(review).where(exists(db.select().from(book).where(and(eq(book.id, review.bookId), gt(book.price, 7))))),
]) assert((await write).rowsAffected);
