// Creates the tables and two events, in one transaction. It needs the role migrate, and can be repeated.
import { db } from "./database.js";

await db.batch(
  [
    `CREATE TABLE IF NOT EXISTS event(
       id INTEGER PRIMARY KEY,
       title TEXT NOT NULL,
       seats_left INTEGER NOT NULL CHECK (seats_left >= 0))`,
    `CREATE TABLE IF NOT EXISTS booking(
       id TEXT PRIMARY KEY,
       event_id INTEGER NOT NULL REFERENCES event,
       name TEXT NOT NULL,
       seats INTEGER NOT NULL CHECK (seats > 0))`,
    "INSERT INTO event VALUES (1, 'Salmon run', 10), (2, 'Honey tasting', 500) ON CONFLICT DO NOTHING",
  ],
  "write",
);
db.close();
