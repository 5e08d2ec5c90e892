// The main loop of the applications that tests/support/applications.py runs. Each transaction prints one JSON line.
// The line "pause" on standard input stops the workers, "go" starts them, and the end of the input ends the program.
import { createInterface } from "node:readline";
import { setImmediate as poll, setTimeout as sleep } from "node:timers/promises";

const WORKERS = 4;

// order(id, customer) adds 2 to the customer's `spent` and inserts two items, in one transaction.
export async function serve(order) {
  let count = 0;
  let workers = [];
  let isWorking = false;
  const work = async (_, worker) => {
    while (isWorking) {
      const id = ++count;
      const error = await order(id, 1 + (worker % 2)).then(() => null, (e) => `${e.code} ${e.message}`);
      console.log(JSON.stringify({ id, error }));
      await sleep(error ? 100 : 20);
      await poll(); // With a blocking driver, overdue timers would keep Node.js from reading its input.
    }
  };
  for await (const line of createInterface({ input: process.stdin })) {
    isWorking = line === "go";
    await Promise.all(workers);
    workers = Array.from({ length: WORKERS }, work);
    console.log(JSON.stringify({ state: line }));
  }
}
