// Workers that use @libsql/client without any retry, for driver_failover.py. Their calls are those of driver_load.py.
//
// Arguments: the number of workers, and "separate" or "shared" for their counters. After each line of the input, it
// prints "ok" once every worker has completed a new write. At the end of the input, it prints the calls as JSON.
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "@libsql/client";

const THINK_MS = 5;
const [workerCount, sharesRow] = [Number(process.argv[2]), process.argv[3] === "shared"];
const db = createClient({ url: process.env.GRIZZLY_URL, authToken: process.env.GRIZZLY_TOKEN });
const now = () => Number(process.hrtime.bigint()) / 1e9; // the clock of Python's time.monotonic()

const calls = [];
const wroteAt = new Array(workerCount).fill(0); // the beginning of each worker's last acknowledged write
let isStopping = false;

const readCounter = (client, row) => client.execute({ sql: "SELECT n FROM counters WHERE thread = ?", args: [row] });

// Each returns the values that its write must have stored.
const actions = {
  async read(row) {
    await readCounter(db, row);
  },
  async single_write(_, name) {
    return [(await db.execute({ sql: "INSERT INTO orders(name) VALUES (?) RETURNING id", args: [name] })).rows[0].id];
  },
  async transaction(row, name) {
    const tx = await db.transaction("deferred");
    try {
      const { n } = (await readCounter(tx, row)).rows[0];
      await tx.execute({ sql: "UPDATE counters SET n = n + 1 WHERE thread = ?", args: [row] });
      await sleep(THINK_MS);
      await tx.execute({ sql: "INSERT INTO entries VALUES (?, ?)", args: [name, n] });
      await tx.commit();
      return [n];
    } finally {
      tx.close();
    }
  },
};

async function work(worker) {
  const kinds = Object.keys(actions);
  for (let count = 0; !isStopping; count++) {
    const kind = kinds[Math.floor(Math.random() * kinds.length)];
    const call = { kind, name: `${worker}.${count}`, began: now() };
    try {
      call.told = await actions[kind](sharesRow ? 0 : worker, call.name);
      if (call.told) wroteAt[worker] = call.began;
    } catch (error) {
      call.error = error.code ?? error.cause?.code ?? error.name;
      call.message = error.message;
    }
    calls.push({ ...call, ended: now() });
  }
}

const workers = wroteAt.map((_, worker) => work(worker));
for await (const _ of createInterface({ input: process.stdin })) {
  for (const since = now(); Math.min(...wroteAt) < since; ) await sleep(10);
  console.log("ok");
}
isStopping = true;
await Promise.all(workers);
console.log(JSON.stringify(calls));
db.close();
