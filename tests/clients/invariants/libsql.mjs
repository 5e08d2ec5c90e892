// The idioms in plain SQL, with @libsql/client. Its FOR UPDATE reaches the server.
import { createClient } from "@libsql/client/http";

async function firstRow(db, sql, ...args) {
  const { rows: [row] } = await db.execute({ sql, args });
  return row && Array.from(row);
}

const BALANCE = "SELECT balance FROM account WHERE id = ?";
const now = () => Number(process.hrtime.bigint()) / 1e9;

// tests/chaos/shop_trials.py describes the reports.
async function report(reports, send) {
  const sent = now();
  try {
    const { rows = [], rowsAffected, lastInsertRowid } = (await send()) ?? {};
    const key = lastInsertRowid === undefined ? null : Number(lastInsertRowid);
    reports.push([rows.map((row) => Array.from(row)), rowsAffected, key, null, sent, now()]);
  } catch (error) {
    if (!error.code?.startsWith("SQLITE_CONSTRAINT")) throw error;
    reports.push([null, null, null, error.message, sent, now()]);
  }
}

export function connect(url, authToken) {
  const db = createClient({ url, authToken });

  async function transaction(steps) {
    const tx = await db.transaction(url.endsWith("/read-committed/") ? "deferred" : "write");
    try {
      const result = await steps((...statement) => firstRow(tx, ...statement));
      await tx.commit();
      return result;
    } finally {
      tx.close();
    }
  }

  return {
    async shop({ statements: [first, ...others], holdsAfter, reports }, hold) {
      if (!others.length) return report(reports, () => db.execute(first));
      const tx = await db.transaction(first === "BEGIN" ? "deferred" : "write");
      try {
        await report(reports, () => {}); // The client sends BEGIN with the next statement.
        for (const sql of others) {
          await report(reports, { COMMIT: () => tx.commit(), ROLLBACK: () => tx.rollback() }[sql] ?? (() => tx.execute(sql)));
          if (reports.length === holdsAfter + 1) await hold();
        }
      } finally {
        tx.close();
      }
    },

    add: ({ key, mark }) => firstRow(db, "UPDATE account SET balance = balance + ? WHERE id = ?", mark, key),

    deposit: ({ key, mark }, hold) => transaction(async (run) => {
      await run("SELECT id FROM account WHERE id = ? FOR UPDATE", key);
      const [balance] = await run(BALANCE, key);
      await hold();
      await run("UPDATE account SET balance = ? WHERE id = ?", balance + mark, key);
    }),

    book: ({ key, mark }, hold) => transaction(async (run) => {
      const [, seats] = await run("SELECT * FROM event WHERE id = ? FOR UPDATE", key);
      const [sold] = await run("SELECT count(*) FROM ticket WHERE event_id = ?", key);
      await hold();
      if (sold >= seats) return null;
      await run("INSERT INTO ticket(event_id, seat, mark) VALUES (?, ?, ?)", key, sold, mark);
      return sold;
    }),

    get_or_create: ({ key, mark }, hold) => transaction(async (run) => {
      const find = () => run("SELECT id, mark FROM tag WHERE name = ?", key);
      const create = "INSERT INTO tag(name, mark) VALUES (?, ?) ON CONFLICT DO NOTHING RETURNING id, mark";
      const tag = (await find()) ?? (await run(create, key, mark)) ?? (await find());
      await hold();
      return tag;
    }),

    enqueue: ({ topic, mail, mark }) => firstRow(
      db, "INSERT INTO job(topic, mail, state, mark) VALUES (?, ?, 'new', ?) ON CONFLICT DO NOTHING", topic, mail, mark),

    work: ({ key }, hold) => transaction(async (run) => {
      await run("UPDATE job SET state = 'done' WHERE id = ?", key);
      const [balance] = await run(BALANCE, key);
      await hold();
      await run("UPDATE job SET seen = ? WHERE id = ?", balance, key);
    }),

    read: ({ key, mark, writes }, hold) => transaction(async (run) => {
      await (writes ? run("INSERT INTO note(topic, mark) VALUES (?, ?)", key, mark) : run(BALANCE, key));
      await hold();
      return run("SELECT a.* FROM post p JOIN account a ON a.id = p.account_id WHERE p.topic = ? LIMIT 1", key);
    }),
  };
}
