// Runs the tasks of tests/chaos/invariants.py. tests/chaos/client_processes.py describes the messages.
import { createInterface } from "node:readline";

const tell = (message) => console.log(JSON.stringify(message));
const releases = new Map();
const describe = (error) => `${error.code ?? error.name}: ${error.message}${error.cause ? `; ${describe(error.cause)}` : ""}`;

async function run(client, task) {
  async function hold() {
    if (!task.holds) return;
    tell({ id: task.id, event: "held" });
    await new Promise((resolve) => releases.set(task.id, resolve));
    releases.delete(task.id);
  }

  try {
    tell({ id: task.id, event: "ok", value: await client[task.action](task, hold), reports: task.reports });
  } catch (error) {
    const text = describe(error);
    tell({ id: task.id, event: text.includes("may have been committed") ? "info" : "fail", error: text, reports: task.reports });
  }
}

const clients = {};
for (const [name, url] of Object.entries(JSON.parse(process.argv[2]))) {
  const { connect } = await import(`./${name}.mjs`);
  clients[name] = await connect(url, process.env.GRIZZLY_TOKEN);
}
tell({ event: "ready" });
for await (const line of createInterface({ input: process.stdin })) {
  const message = JSON.parse(line);
  if ("release" in message) releases.get(message.release)();
  else run(clients[message.client], { ...message, reports: [] });
}
process.exit();
