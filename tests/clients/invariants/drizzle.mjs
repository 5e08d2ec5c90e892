// The idioms in drizzle-orm, which has no row locks for SQLite, and drops the transaction's behavior.
import { eq, sql } from "drizzle-orm";
import { drizzle } from "drizzle-orm/libsql";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const table = (name, columns) => sqliteTable(name, { id: integer().primaryKey(), ...columns });
const account = table("account", { balance: integer() });
const event = table("event", { seats: integer() });
const ticket = table("ticket", { event_id: integer(), seat: integer(), mark: integer() });
const tag = table("tag", { name: integer(), mark: integer() });
const job = table("job", { topic: text(), mail: text(), state: text(), mark: integer(), seen: integer() });
const post = table("post", { topic: integer(), account_id: integer() });
const note = table("note", { topic: integer(), mark: integer() });

const byId = (tx, from, id) => tx.select().from(from).where(eq(from.id, id)).get();
const update = (tx, target, id, values) => tx.update(target).set(values).where(eq(target.id, id));

export function connect(url, authToken) {
  const db = drizzle({ connection: { url, authToken } });
  const exclusive = (steps) => db.transaction(steps, { behavior: "exclusive" });

  return {
    async add({ key, mark }) {
      await update(db, account, key, { balance: sql`${account.balance} + ${mark}` });
    },

    deposit: ({ key, mark }, hold) => exclusive(async (tx) => {
      const { balance } = await byId(tx, account, key);
      await hold();
      await update(tx, account, key, { balance: balance + mark });
    }),

    book: ({ key, mark }, hold) => exclusive(async (tx) => {
      const { seats } = await byId(tx, event, key);
      const sold = await tx.$count(ticket, eq(ticket.event_id, key));
      await hold();
      if (sold >= seats) return null;
      await tx.insert(ticket).values({ event_id: key, seat: sold, mark });
      return sold;
    }),

    get_or_create: ({ key, mark }, hold) => exclusive(async (tx) => {
      const row = (await tx.select().from(tag).where(eq(tag.name, key)).get()) ??
        (await tx.insert(tag).values({ name: key, mark }).returning().get());
      await hold();
      return [row.id, row.mark];
    }),

    async enqueue({ topic, mail, mark }) {
      await db.insert(job).values({ topic, mail, state: "new", mark }).onConflictDoNothing();
    },

    work: ({ key }, hold) => db.transaction(async (tx) => {
      await update(tx, job, key, { state: "done" });
      const { balance } = await byId(tx, account, key);
      await hold();
      await update(tx, job, key, { seen: balance });
    }),

    read: ({ key, mark, writes }, hold) => db.transaction(async (tx) => {
      await (writes ? tx.insert(note).values({ topic: key, mark }) : byId(tx, account, key));
      await hold();
      const [author] = await tx.select({ id: account.id, balance: account.balance }).from(post)
        .innerJoin(account, eq(account.id, post.account_id)).where(eq(post.topic, key)).limit(1);
      return [author.id, author.balance];
    }),
  };
}
