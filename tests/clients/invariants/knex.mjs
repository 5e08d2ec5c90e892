// The idioms in Knex, which drops forUpdate(). A process can have only one such client.
import knex from "knex";

export async function connect(url) {
  process.env.GRIZZLY_URL = url;
  await import("../../sqlite-preload.cjs");
  const db = knex({ client: "sqlite3", connection: { filename: "unused" }, useNullAsDefault: true, pool: { max: 30 } });

  return {
    async add({ key, mark }) {
      await db("account").where({ id: key }).increment("balance", mark);
    },

    deposit: ({ key, mark }, hold) => db.transaction(async (tx) => {
      const account = () => tx("account").where({ id: key });
      await account().forUpdate().first("id");
      const { balance } = await account().first();
      await hold();
      await account().update({ balance: balance + mark });
    }),

    book: ({ key, mark }, hold) => db.transaction(async (tx) => {
      const { seats } = await tx("event").where({ id: key }).forUpdate().first();
      const [{ sold }] = await tx("ticket").where({ event_id: key }).count({ sold: "*" });
      await hold();
      if (sold >= seats) return null;
      await tx("ticket").insert({ event_id: key, seat: sold, mark });
      return sold;
    }),

    get_or_create: ({ key, mark }, hold) => db.transaction(async (tx) => {
      await tx("tag").insert({ name: key, mark }).onConflict("name").ignore();
      const tag = await tx("tag").where({ name: key }).first();
      await hold();
      return [tag.id, tag.mark];
    }),

    async enqueue({ topic, mail, mark }) {
      await db("job").insert({ topic, mail, state: "new", mark }).onConflict().ignore();
    },

    work: ({ key }, hold) => db.transaction(async (tx) => {
      await tx("job").where({ id: key }).update({ state: "done" });
      const { balance } = await tx("account").where({ id: key }).first();
      await hold();
      await tx("job").where({ id: key }).update({ seen: balance });
    }),

    read: ({ key, mark, writes }, hold) => db.transaction(async (tx) => {
      await (writes ? tx("note").insert({ topic: key, mark }) : tx("account").where({ id: key }));
      await hold();
      const author = await tx("post").join("account", "account.id", "account_id").where({ topic: key }).first("account.*");
      return [author.id, author.balance];
    }),
  };
}
