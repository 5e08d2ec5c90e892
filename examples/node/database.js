// The connection to Grizzly. This entry point of the driver needs no native module.
import { createClient } from "@libsql/client/http";

const TIMEOUT_MS = 35_000; // Longer than the server's limit, because the server's error says more.

export const db = createClient({
  url: process.env.GRIZZLY_URL ?? "http://127.0.0.1:8080",
  authToken: process.env.GRIZZLY_TOKEN,
  fetch: (request) => fetch(request, { signal: AbortSignal.timeout(TIMEOUT_MS) }),
});
