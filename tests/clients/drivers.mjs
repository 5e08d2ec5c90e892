// One interface for the recommended drivers, in each of the ways in which they send a transaction's statements.
import { createClient } from "@libsql/client";
import knexClient from "@libsql/knex-libsql";
import { connect } from "@tursodatabase/serverless";
import knex from "knex";
import Database from "libsql";
import { authToken } from "./cluster.mjs";

// Each function begins a transaction, and returns its run(), commit(), rollback() and close().
async function begin(run, close) {
  await run("BEGIN");
  return { run, commit: () => run("COMMIT"), rollback: () => run("ROLLBACK"), close };
}

const serverless = (send) => (url) => {
  const db = connect({ url, authToken });
  return begin((sql) => send(db, sql), () => db.close());
};

const libsql = (send) => (url) => {
  const db = new Database(url.replace(/concurrent\/$/, "concurrent"), { authToken });
  return begin(async (sql) => send(db, sql), () => db.close());
};

export const drivers = {
  "serverless all": serverless((db, sql) => db.all(sql)),
  "serverless prepare": serverless(async (db, sql) => (await db.prepare(sql)).all()),
  "serverless batch": serverless(async (db, sql) => (await db.batch([sql]))[0].rows),
  "serverless exec": serverless((db, sql) => db.exec(sql)),
  "libsql prepare": libsql((db, sql) => db.prepare(sql)[/^(SELECT|WITH)/.test(sql) ? "all" : "run"]()),
  "libsql exec": libsql((db, sql) => db.exec(sql)),

  async "@libsql/client"(url) {
    const db = createClient({ url, authToken });
    const tx = await db.transaction("deferred");
    const run = async (sql) => (await tx.execute(sql)).rows;
    return { run, commit: () => tx.commit(), rollback: () => tx.rollback(), close: () => db.close() };
  },

  async knex(url) {
    const connection = { filename: `${url}?authToken=${authToken}` };
    const db = knex({ client: knexClient, connection, useNullAsDefault: true });
    const tx = await db.transaction();
    const end = (method) => () => Promise.all([tx.executionPromise, tx[method]()]);
    return { run: async (sql) => tx.raw(sql), commit: end("commit"), rollback: end("rollback"), close: () => db.destroy() };
  },
};
