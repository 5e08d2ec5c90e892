// The Model Context Protocol's own client, in the current revision and in the last one with "initialize".
import assert from "node:assert/strict";
import { test } from "node:test";
import { Client, StreamableHTTPClientTransport } from "@modelcontextprotocol/client";
import { BIG, authToken, replicaUrl, url } from "./cluster.mjs";

const headers = { Authorization: `Bearer ${authToken}` };
const sql = `CREATE TABLE "berry's"(id INTEGER PRIMARY KEY, name TEXT NOT NULL, parent REFERENCES "berry's"(id));
  CREATE INDEX berry_name ON "berry's"(name, parent); INSERT INTO "berry's" VALUES (${BIG}, 'blue', NULL)`;
assert.ok((await fetch(`${url}/query`, { method: "POST", headers, body: JSON.stringify({ sql }) })).ok);

for (const [mode, version, address] of [["auto", "2026-07-28", url], ["legacy", "2025-11-25", replicaUrl()]]) {
  test(`all tools in revision ${version}`, async () => {
    const client = new Client({ name: "test", version: "1" }, { versionNegotiation: { mode } });
    await client.connect(new StreamableHTTPClientTransport(new URL("/mcp", address), { requestInit: { headers } }));
    assert.deepEqual([client.getNegotiatedProtocolVersion(), client.getServerVersion().name], [version, "grizzly"]);
    const call = async (name, args) => {
      const result = await client.callTool({ name, arguments: args });
      if (result.isError) throw new Error(result.content[0].text);
      return result.structuredContent;
    };

    const { tools } = await client.listTools();
    assert.deepEqual(tools.map((tool) => tool.name), ["list_tables", "describe_table", "query", "explain"]);
    assert.ok((await call("list_tables")).tables.some((table) => table.name === "berry's"));

    const table = await call("describe_table", { table: "Berry's" });
    assert.deepEqual(table.columns[1], { name: "name", type: "TEXT", not_null: 1, default: null, primary_key: 0 });
    assert.deepEqual([table.indexes[0].columns, table.foreign_keys[0].from], ["name, parent", "parent"]);
    await assert.rejects(call("describe_table", { table: "nowhere" }), /no such table: nowhere/);

    const read = { sql: `SELECT id FROM "berry's" WHERE name = ?`, params: ["blue"] };
    assert.deepEqual(await call("query", read), { rows: [{ id: { $int: `${BIG}` } }] });
    assert.match((await call("explain", read)).plan[0].detail, /INDEX berry_name/);
    await assert.rejects(call("query", { sql: `DELETE FROM "berry's"` }), /read-only/);
    await client.close();
  });
}
