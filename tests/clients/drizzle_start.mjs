// An application that calls drizzle's migrate() at each start. A refused step of its batch would end the process.
import { drizzle } from "drizzle-orm/libsql";
import { migrate } from "drizzle-orm/libsql/migrator";
import { authToken, url } from "./cluster.mjs";

for (const token of [authToken, ...process.argv.slice(2)]) {
  for (const path of ["/", "/read-committed/", "/parallel/", "/concurrent/"]) {
    await migrate(drizzle({ connection: { url: url + path, authToken: token } }), { migrationsFolder: "migrations" });
  }
}
