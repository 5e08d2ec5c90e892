// The tables of with_prisma.mjs and with_drizzle.mjs, with the types that Prisma's migrations declare.
import { createClient } from "@libsql/client";
import { authToken, url } from "../cluster.mjs";

export const client = createClient({ url, authToken });
export const record = (sql, params) => console.log(JSON.stringify([sql, params]));

await client.executeMultiple(`
  CREATE TABLE shop_author(id INTEGER NOT NULL PRIMARY KEY, name TEXT NOT NULL, active BOOLEAN NOT NULL);
  CREATE TABLE shop_book(id INTEGER NOT NULL PRIMARY KEY, authorId INTEGER NOT NULL, title TEXT NOT NULL,
    price DECIMAL NOT NULL, published DATETIME NOT NULL);
  CREATE TABLE shop_review(id INTEGER NOT NULL PRIMARY KEY, bookId INTEGER NOT NULL, stars INTEGER);
  INSERT INTO shop_author SELECT value, 'author ' || value, value % 4 > 0 FROM generate_series(1, 6);
  INSERT INTO shop_book SELECT value, value % 5 + 1, 'book ' || value, value,
    strftime('%FT%H:%M:%f+00:00', '2024-03-01', value || ' days') FROM generate_series(1, 12);
  INSERT INTO shop_review SELECT value, value % 9 + 1, nullif(value % 6, 0) FROM generate_series(1, 20)`);
