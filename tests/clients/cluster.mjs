// The cluster that tests/integration/gateway/test_clients.py has started for these tests.
import { execFileSync } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";

export const url = process.env.GRIZZLY_URL;
export const authToken = process.env.GRIZZLY_TOKEN;
export const BIG = 9007199254740993n; // the first integer that a double cannot hold

export function status() {
  return JSON.parse(execFileSync("grizzly-supervisor", ["status", "--json", "--data-dir", process.env.DATA_DIR]));
}

export function nodeUrl(id) {
  return `http://${new URL(url).hostname}:${Number(new URL(url).port) + Number(id.slice("node".length))}`;
}

export function replicaUrl() {
  const { nodes, master } = status();
  return nodeUrl(nodes.find((node) => node.id !== master).id);
}

async function waitForStatus(condition) {
  for (;;) {
    await sleep(20);
    try {
      const now = status();
      if (now.master && condition(now)) return now;
    } catch (error) {
      if (!error.status) throw error; // the command's exit code tells of a node that is down
    }
  }
}

export function allNodesUp() {
  return waitForStatus(({ nodes }) => nodes.every((node) => node.state === "up"));
}

// Returns when there is a new master, and the old one runs again.
export async function killMaster() {
  const before = await allNodesUp();
  process.kill(before.nodes.find((node) => node.id === before.master).pid, "SIGKILL");
  await waitForStatus(({ term }) => term > before.term);
  await allNodesUp();
  await sleep(20); // status() has blocked the event loop, which must see that the kept connections have ended
}
