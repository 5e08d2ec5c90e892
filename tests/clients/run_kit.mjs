// Runs commands of drizzle-kit on a schema.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { authToken, url } from "./cluster.mjs";

// The event loop must keep running, or fetch() would reuse a connection that the server has closed as idle.
export async function runKit(schema, ...commands) {
  writeFileSync("schema.mjs", schema);
  const config = { dialect: "turso", schema: "schema.mjs", out: "generated", dbCredentials: { url, authToken } };
  writeFileSync("drizzle.config.json", JSON.stringify(config));
  for (const command of commands) {
    const child = spawn("../node_modules/.bin/drizzle-kit", command.split(" "), { stdio: ["ignore", "inherit", "inherit"] });
    assert.deepEqual(await once(child, "exit"), [0, null]);
  }
}
