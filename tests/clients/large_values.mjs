// A megabyte goes through each recommended driver, in both directions.
import assert from "node:assert/strict";
import { test } from "node:test";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { drizzle } from "drizzle-orm/libsql";
import { Kysely, sql as kyselySql } from "kysely";
import rqlite from "rqlite-js";
import { authToken, url } from "./cluster.mjs";
import { drivers } from "./drivers.mjs";

const text = "bär".repeat(1 << 18);
const sql = `SELECT '${text}' AS v`;
const readers = {
  drizzle: async () => (await drizzle({ connection: { url, authToken } }).get(sql)).v,
  async kysely() {
    const db = new Kysely({ dialect: new LibsqlDialect({ url, authToken }) });
    return (await kyselySql.raw(sql).execute(db)).rows[0].v;
  },
  async prisma() {
    const adapter = await new PrismaLibSql({ url, authToken }).connect();
    return (await adapter.queryRaw({ sql, args: [], argTypes: [] })).rows[0][0];
  },
  async rqlite() {
    const db = new rqlite.DataApiClient(url, { authentication: { username: "any", password: authToken } });
    return (await db.query([[sql]])).get(0).get("v");
  },
};
for (const [name, begin] of Object.entries(drivers).filter(([name]) => !name.endsWith("exec"))) {
  readers[name] = async () => {
    const tx = await begin(url);
    const rows = await tx.run(sql);
    await tx.commit();
    await tx.close();
    return rows[0].v;
  };
}

for (const [name, read] of Object.entries(readers)) test(name, async () => assert.ok((await read()) === text));
