// Prisma's client on partitioned tables, and a migration in the form that `prisma migrate diff` writes.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "@libsql/client";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { authToken, url } from "./cluster.mjs";
import { generateClient } from "./prisma_generate.mjs";

const PrismaClient = await generateClient(`
  model User {
    id    Int @id @default(autoincrement())
    posts Post[]
  }
  model Post {
    id     Int  @id @default(autoincrement())
    day    Int
    userId Int
    user   User @relation(fields: [userId], references: [id], onDelete: Cascade)
  }`);
const prisma = new PrismaClient({ adapter: new PrismaLibSql({ url, authToken }) });
const db = createClient({ url, authToken });

const postColumns = (day) => `("id" INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT, "day" ${day}, "userId" INTEGER NOT NULL,
  CONSTRAINT "Post_userId_fkey" FOREIGN KEY ("userId") REFERENCES "User" ("id") ON DELETE CASCADE ON UPDATE CASCADE)`;
await db.batch([
  `CREATE TABLE "User" ("id" INTEGER NOT NULL PRIMARY KEY AUTOINCREMENT)`,
  `CREATE TABLE "Post" ${postColumns("INTEGER")}`,
  "ALTER TABLE User PARTITION BY (id)",
  "ALTER TABLE Post PARTITION BY (userId)",
], "write");

test("nested writes spread over the partitions", async () => {
  for (let i = 0; i < 30; i++) await prisma.user.create({ data: { posts: { create: [{ day: 1 }, { day: 2 }] } } });
  const users = await prisma.user.findMany({ include: { posts: true } });
  assert.deepEqual(new Set(users.map((user) => user.id % 128)), new Set([1, 2]));
  assert(users.every((user) => user.posts.length === 2));
});

test("pages show each row once", async () => {
  const ids = new Set();
  for (let skip = 0; skip < 60; skip += 6)
    for (const post of await prisma.post.findMany({ orderBy: { day: "asc" }, skip, take: 6 })) ids.add(post.id);
  assert.equal(ids.size, await prisma.post.count());
});

test("a whole row is saved", async () => {
  const post = { ...(await prisma.post.findFirst()), day: 7 }, where = { id: post.id };
  assert.deepEqual(await prisma.post.update({ where, data: post }), post);
  post.day++;
  assert.deepEqual(await prisma.$transaction((tx) => tx.post.upsert({ where, create: post, update: post })), post);
});

test("a migration keeps the partitioning", async () => {
  const before = await prisma.post.findMany({ orderBy: { id: "asc" } });
  await db.executeMultiple(`PRAGMA defer_foreign_keys=ON; PRAGMA foreign_keys=OFF;
    CREATE TABLE "new_Post" ${postColumns("INTEGER NOT NULL DEFAULT 0")};
    INSERT INTO "new_Post" ("day", "id", "userId") SELECT coalesce("day", 0) AS "day", "id", "userId" FROM "Post";
    DROP TABLE "Post"; ALTER TABLE "new_Post" RENAME TO "Post";
    PRAGMA foreign_keys=ON; PRAGMA defer_foreign_keys=OFF;`);
  assert.deepEqual(await prisma.post.findMany({ orderBy: { id: "asc" } }), before);
  assert.equal((await db.execute("SELECT key FROM _grizzly_tables WHERE name = 'Post'")).rows[0].key, "userId");
});
