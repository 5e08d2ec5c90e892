// Usage: node --require ../sqlite-preload.cjs read_then_write.mjs IDIOM
//
// Four clients protect a read in the way that their ORM offers, and then write. The first readers pause until all have
// read or the master holds one back, so that an unprotected read always loses an update.
import { createClient } from "@libsql/client/http";
import { authToken, url } from "./cluster.mjs";

const CLIENTS = 4;
const ROUNDS = Number(process.env.ROUNDS);

// Each idiom makes one client: a function that runs one transaction, and calls pause() between its read and its write.
const idioms = {
  async knex_for_update() {
    const { default: knex } = await import("knex");
    const db = knex({ client: "sqlite3", connection: { filename: "unused" }, useNullAsDefault: true });
    return (pause) =>
      db.transaction(async (tx) => {
        const { n } = await tx("acct").where({ id: 1 }).forUpdate().first();
        await pause();
        await tx("acct").where({ id: 1 }).update({ n: n + 1 });
      });
  },

  async prisma_serializable() {
    const { PrismaLibSql } = await import("@prisma/adapter-libsql");
    const { generateClient } = await import("./prisma_generate.mjs");
    this.PrismaClient ??= await generateClient("model acct {\n id Int @id\n n Int\n}");
    const db = new this.PrismaClient({ adapter: new PrismaLibSql({ url, authToken }) });
    const options = { isolationLevel: "Serializable", maxWait: 100000, timeout: 100000 };
    return (pause) =>
      db.$transaction(async (tx) => {
        const { n } = await tx.acct.findUniqueOrThrow({ where: { id: 1 } });
        await pause();
        await tx.acct.update({ where: { id: 1 }, data: { n: n + 1 } });
      }, options);
  },

  async drizzle_exclusive() {
    const { drizzle } = await import("drizzle-orm/libsql");
    const { integer, sqliteTable } = await import("drizzle-orm/sqlite-core");
    const { eq } = await import("drizzle-orm");
    const acct = sqliteTable("acct", { id: integer().primaryKey(), n: integer() });
    const db = drizzle(createClient({ url, authToken }));
    return (pause) =>
      db.transaction(async (tx) => {
        const [{ n }] = await tx.select().from(acct).where(eq(acct.id, 1));
        await pause();
        await tx.update(acct).set({ n: n + 1 }).where(eq(acct.id, 1));
      }, { behavior: "exclusive" });
  },

  kysely_serializable: () => withKysely((begin) => begin.setIsolationLevel("serializable"), (read) => read),
  kysely_for_update: () => withKysely((begin) => begin, (read) => read.forUpdate()),

  create_missing_table() {
    const db = createClient({ url, authToken });
    return async (pause, round) => {
      const tx = await db.transaction("write");
      try {
        const { rows } = await tx.execute({ sql: "SELECT 1 FROM sqlite_master WHERE name = ?", args: [`t${round}`] });
        await pause();
        if (rows.length === 0) await tx.execute(`CREATE TABLE t${round}(n)`);
        await tx.execute("UPDATE acct SET n = n + 1 WHERE id = 1");
        await tx.commit();
      } finally {
        tx.close();
      }
    };
  },
};

async function withKysely(configure, lock) {
  const { LibsqlDialect } = await import("@libsql/kysely-libsql");
  const { Kysely } = await import("kysely");
  const dialect = new LibsqlDialect({ client: createClient({ url, authToken }) });
  return (pause) =>
    configure(new Kysely({ dialect }).transaction()).execute(async (tx) => {
      const { n } = await lock(tx.selectFrom("acct").select("n").where("id", "=", 1)).executeTakeFirstOrThrow();
      await pause();
      await tx.updateTable("acct").set({ n: n + 1 }).where("id", "=", 1).execute();
    });
}

async function anyWaits() {
  const { rows } = await observer.execute("SHOW QUERIES");
  return rows.some((row) => row.blocked_by !== null);
}

const clients = [];
while (clients.length < CLIENTS) clients.push(await idioms[process.argv[2]]());

const observer = createClient({ url, authToken });
let reads = 0;
async function pause() {
  reads++;
  while (reads < CLIENTS && !(await anyWaits()));
}
await Promise.all(clients.map(async (transact) => {
  for (let round = 0; round < ROUNDS; round++) {
    await transact(pause, round).catch((error) => {
      if (!error.message.includes("database is locked")) throw error;
      console.log("busy");
    });
  }
}));
process.exit(); // The clients' pools would keep the process alive.
