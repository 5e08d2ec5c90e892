// The application's queries, and its one transaction.
import { db } from "./database.js";

/** A booking that cannot be made. The message is for the visitor. */
export class Refusal extends Error {}

export async function listEvents() {
  const { rows } = await db.execute("SELECT id, title, seats_left FROM event ORDER BY id");
  return rows;
}

export async function findBooking(id) {
  const { rows } = await db.execute({
    sql: "SELECT name, seats, title FROM booking JOIN event ON event.id = event_id WHERE booking.id = ?",
    args: [id],
  });
  return rows[0];
}

/** Books the seats. It books nothing twice, so the caller may repeat it even if an earlier COMMIT got no response. */
export async function book({ id, eventId, name, seats }) {
  const tx = await db.transaction("write");
  try {
    const { rows } = await tx.execute({ sql: "SELECT event_id, name, seats FROM booking WHERE id = ?", args: [id] });
    const [earlier] = rows;
    if (!earlier) {
      await takeSeats(tx, eventId, seats);
      await tx.execute({ sql: "INSERT INTO booking VALUES (?, ?, ?, ?)", args: [id, eventId, name, seats] });
    } else if (earlier.event_id !== eventId || earlier.name !== name || earlier.seats !== seats) {
      throw new Refusal("This form has already made another booking.");
    }
    await tx.commit(); // Even a transaction's reads are final only after COMMIT.
  } finally {
    tx.close(); // This rolls back, unless the transaction has committed.
  }
}

async function takeSeats(tx, eventId, seats) {
  const { rowsAffected } = await tx.execute({
    sql: "UPDATE event SET seats_left = seats_left - :seats WHERE id = :eventId AND seats_left >= :seats",
    args: { eventId, seats },
  });
  if (rowsAffected === 0) throw new Refusal("Not enough seats are left.");
}
