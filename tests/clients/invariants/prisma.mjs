// The idioms in Prisma, which has no row locks, and drops the isolation level.
import { existsSync } from "node:fs";
import { PrismaLibSql } from "@prisma/adapter-libsql";
import { generateClient } from "../prisma_generate.mjs";

const model = (name, ...fields) => `model ${name} {\n id Int @id @default(autoincrement())\n ${fields.join("\n ")}\n}\n`;
const MODELS = [
  model("account", "balance Int", "posts post[]"),
  model("event", "seats Int"),
  model("ticket", "event_id Int", "seat Int", "mark Int"),
  model("tag", "name Int @unique", "mark Int"),
  model("job", "topic String", "mail String", "state String", "mark Int", "seen Int?"),
  model("post", "topic Int", "account_id Int", "account account @relation(fields: [account_id], references: [id])"),
  model("note", "topic Int", "mark Int"),
];
const PrismaClient = existsSync("prisma_client") // The first process generates it.
  ? (await import("../prisma_client/index.js")).PrismaClient
  : await generateClient(MODELS.join(""));

export function connect(url, authToken) {
  const transactionOptions = { maxWait: 100000, timeout: 100000 }; // for a busy machine
  const idle = [];

  // A PrismaClient runs one transaction at a time.
  async function withClient(steps) {
    const prisma = idle.pop() ?? new PrismaClient({ adapter: new PrismaLibSql({ url, authToken }), transactionOptions });
    try {
      return await steps(prisma);
    } finally {
      idle.push(prisma);
    }
  }
  const transaction = (steps, options) => withClient((prisma) => prisma.$transaction(steps, options));
  const serializable = (steps) => transaction(steps, { isolationLevel: "Serializable" });

  return {
    add: ({ key, mark }) => withClient(async (prisma) => {
      await prisma.account.update({ where: { id: key }, data: { balance: { increment: mark } } });
    }),

    deposit: ({ key, mark }, hold) => serializable(async (tx) => {
      const { balance } = await tx.account.findUniqueOrThrow({ where: { id: key } });
      await hold();
      await tx.account.update({ where: { id: key }, data: { balance: balance + mark } });
    }),

    book: ({ key, mark }, hold) => serializable(async (tx) => {
      const { seats } = await tx.event.findUniqueOrThrow({ where: { id: key } });
      const sold = await tx.ticket.count({ where: { event_id: key } });
      await hold();
      if (sold >= seats) return null;
      await tx.ticket.create({ data: { event_id: key, seat: sold, mark } });
      return sold;
    }),

    get_or_create: ({ key, mark }, hold) => serializable(async (tx) => {
      const tag = await tx.tag.upsert({ where: { name: key }, create: { name: key, mark }, update: {} });
      await hold();
      return [tag.id, tag.mark];
    }),

    // Prisma has no skipDuplicates for SQLite.
    enqueue: ({ topic, mail, mark }) => withClient((prisma) => prisma.$executeRaw`
      INSERT INTO job(topic, mail, state, mark) VALUES (${topic}, ${mail}, 'new', ${mark}) ON CONFLICT DO NOTHING`),

    work: ({ key }, hold) => transaction(async (tx) => {
      await tx.job.update({ where: { id: key }, data: { state: "done" } });
      const { balance } = await tx.account.findUniqueOrThrow({ where: { id: key } });
      await hold();
      await tx.job.update({ where: { id: key }, data: { seen: balance } });
    }),

    read: ({ key, mark, writes }, hold) => transaction(async (tx) => {
      await (writes ? tx.note.create({ data: { topic: key, mark } }) : tx.account.findUnique({ where: { id: key } }));
      await hold();
      const author = await tx.account.findFirstOrThrow({ where: { posts: { some: { topic: key } } } });
      return [author.id, author.balance];
    }),
  };
}
