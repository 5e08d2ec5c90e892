// Prisma's queries of ordinary models. It prints their statements; see test_plain_orms.py.
import assert from "node:assert/strict";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { authToken, url } from "../cluster.mjs";
import { generateClient } from "../prisma_generate.mjs";
import { record } from "./shop.mjs";

const PrismaClient = await generateClient(`
  model Author {
    id     Int @id
    name   String
    active Boolean
    books  Book[]
    @@map("shop_author")
  }
  model Book {
    id        Int @id
    authorId  Int
    title     String
    price     Decimal
    published DateTime
    author    Author @relation(fields: [authorId], references: [id])
    reviews   Review[]
    @@map("shop_book")
  }
  model Review {
    id     Int @id
    bookId Int
    stars  Int?
    book   Book @relation(fields: [bookId], references: [id])
    @@map("shop_review")
  }`);
const adapter = new PrismaLibSql({ url, authToken });
const prisma = new PrismaClient({ adapter, log: [{ emit: "event", level: "query" }] });
prisma.$on("query", ({ query, params }) => record(query, JSON.parse(params)));

const { author, book, review } = prisma;
const byId = { id: "asc" }, ofActive = { author: { active: true } };
for (const query of [
  book.findMany({ where: { OR: [{ title: { contains: "1" } }, { author: { name: { startsWith: "a" } } }],
    price: { gte: 2 }, published: { gt: new Date("2024-03-03") }, id: { notIn: [4, 5] } } }),
  author.findMany({ where: { books: { some: { price: { gt: 3 } }, none: { reviews: { every: { stars: 9 } } } } } }),
  author.findMany({ include: { books: { include: { reviews: true }, orderBy: byId, take: 2 } },
    orderBy: byId, take: 3 }),
  book.findMany({ include: { author: true }, orderBy: [{ author: { name: "desc" } }, byId], skip: 2, take: 5 }),
  book.findMany({ where: ofActive, cursor: { id: 3 }, orderBy: byId, skip: 1, take: 4 }),
  book.findMany({ where: ofActive, cursor: { id: 6 }, orderBy: [{ published: "desc" }, byId], take: -3 }),
  review.findMany({ cursor: { id: 4 }, orderBy: [{ stars: { sort: "asc", nulls: "last" } }, byId], take: 3 }),
  book.findMany({ cursor: { id: 6 }, orderBy: [{ author: { name: "asc" } }, byId], take: 3 }),
  author.findMany({ include: { _count: { select: { books: true } } }, orderBy: [{ books: { _count: "desc" } }, byId] }),
  book.findMany({ where: ofActive, distinct: ["authorId"], orderBy: byId }),
  book.groupBy({ by: ["authorId"], where: ofActive, _sum: { price: true }, having: { id: { _count: { gt: 1 } } } }),
  author.findUnique({ where: { id: 2 } }).books(),
]) assert.notEqual((await query).length, 0);
assert.equal(await book.count({ where: ofActive, orderBy: byId, skip: 2, take: 5 }), 5);
assert(await book.count({ where: ofActive }));
assert((await book.aggregate({ where: ofActive, _avg: { price: true }, _max: { title: true } }))._max.title);
assert(await book.findFirst({ where: ofActive, orderBy: byId }));
assert((await book.updateMany({ where: ofActive, data: { price: { increment: 1 } } })).count);
assert((await book.updateMany({ where: { reviews: { some: { stars: 5 } } }, data: { price: 5 }, limit: 99 })).count);
assert((await review.deleteMany({ where: { book: { author: { name: "author 2" } } } })).count);
