// The idioms in Kysely, which sends forUpdate() but drops the isolation level.
import { createClient } from "@libsql/client";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely } from "kysely";

const byId = (tx, table, id) => tx.selectFrom(table).selectAll().where("id", "=", id).executeTakeFirstOrThrow();
const update = (tx, table, id, values) => tx.updateTable(table).set(values).where("id", "=", id).execute();

export function connect(url, authToken) {
  const dialect = new LibsqlDialect({ client: createClient({ url, authToken }) });
  const db = () => new Kysely({ dialect }); // Each object runs one transaction at a time.
  const serializable = (steps) => db().transaction().setIsolationLevel("serializable").execute(steps);

  return {
    async add({ key, mark }) {
      await update(db(), "account", key, (expression) => ({ balance: expression("balance", "+", mark) }));
    },

    deposit: ({ key, mark }, hold) => db().transaction().execute(async (tx) => {
      await tx.selectFrom("account").select("id").where("id", "=", key).forUpdate().execute();
      const { balance } = await byId(tx, "account", key);
      await hold();
      await update(tx, "account", key, { balance: balance + mark });
    }),

    book: ({ key, mark }, hold) => serializable(async (tx) => {
      const { seats } = await byId(tx, "event", key);
      const [{ sold }] = await tx.selectFrom("ticket").select(tx.fn.countAll().as("sold")).where("event_id", "=", key).execute();
      await hold();
      if (sold >= seats) return null;
      await tx.insertInto("ticket").values({ event_id: key, seat: sold, mark }).execute();
      return sold;
    }),

    get_or_create: ({ key, mark }, hold) => serializable(async (tx) => {
      const tag = (await tx.selectFrom("tag").selectAll().where("name", "=", key).executeTakeFirst()) ??
        (await tx.insertInto("tag").values({ name: key, mark }).returningAll().executeTakeFirstOrThrow());
      await hold();
      return [tag.id, tag.mark];
    }),

    async enqueue({ topic, mail, mark }) {
      await db().insertInto("job").values({ topic, mail, state: "new", mark }).onConflict((c) => c.doNothing()).execute();
    },

    work: ({ key }, hold) => db().transaction().execute(async (tx) => {
      await update(tx, "job", key, { state: "done" });
      const { balance } = await byId(tx, "account", key);
      await hold();
      await update(tx, "job", key, { seen: balance });
    }),

    read: ({ key, mark, writes }, hold) => db().transaction().execute(async (tx) => {
      await (writes ? tx.insertInto("note").values({ topic: key, mark }).execute() : byId(tx, "account", key));
      await hold();
      const [author] = await tx.selectFrom("post").innerJoin("account", "account.id", "post.account_id")
        .selectAll("account").where("topic", "=", key).limit(1).execute();
      return [author.id, author.balance];
    }),
  };
}
