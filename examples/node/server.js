// The web server: routes, input checks, and the response to each kind of failure.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";

import { NAME_LENGTH_MAX, SEATS_MAX, eventsPage, formPage, messagePage } from "./pages.js";
import { Refusal, book, findBooking, listEvents } from "./tickets.js";

const FORM_BYTES_MAX = 4096;
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const NOT_FOUND = { status: 404, body: messagePage("There is no such page.") };
const UNCONFIRMED = "Your booking may or may not have been stored. Send this form again; it never books twice.";

/** Returns the form's fields, or null if one is invalid. */
async function readForm(request) {
  if (Number(request.headers["content-length"] ?? Infinity) > FORM_BYTES_MAX) return null;
  const form = new URLSearchParams(await text(request));
  const id = form.get("id") ?? "";
  const name = form.get("name")?.trim() ?? "";
  const seats = Number(form.get("seats"));
  const hasName = name.length > 0 && name.length <= NAME_LENGTH_MAX;
  const hasSeats = Number.isInteger(seats) && seats >= 1 && seats <= SEATS_MAX;
  return UUID.test(id) && hasName && hasSeats ? { id, name, seats } : null;
}

async function postBooking(request, eventId) {
  const fields = await readForm(request);
  if (!fields) return { status: 400, body: messagePage(`Enter a name, and 1 to ${SEATS_MAX} seats.`) };
  const booking = { ...fields, eventId };
  try {
    await book(booking);
  } catch (error) {
    if (error instanceof Refusal) return { status: 409, body: formPage(error.message, booking) };
    console.error(error);
    return { status: 503, body: formPage(UNCONFIRMED, booking) };
  }
  return { status: 303, headers: { Location: `/bookings/${booking.id}` } };
}

async function getBooking(id) {
  const booking = await findBooking(id);
  if (!booking) return NOT_FOUND;
  return { status: 200, body: messagePage(`Booked for ${booking.name}: ${booking.seats} × ${booking.title}`) };
}

async function route(request) {
  const target = `${request.method} ${request.url.split("?")[0]}`;
  if (target === "GET /") return { status: 200, body: eventsPage(await listEvents()) };

  const event = target.match(/^POST \/events\/(\d{1,15})\/book$/);
  if (event) return postBooking(request, Number(event[1]));

  const booking = target.match(/^GET \/bookings\/([\w-]+)$/);
  return booking ? getBooking(booking[1]) : NOT_FOUND;
}

const server = createServer(async (request, response) => {
  const { status, headers, body } = await route(request).catch((error) => {
    console.error(error);
    return { status: 500, body: messagePage("This page is not available. Try again later.") };
  });
  // A cached page would give a second booking the id of the first.
  response.writeHead(status, { "Content-Type": "text/html; charset=utf-8", "Cache-Control": "no-store", ...headers });
  response.end(body);
});

server.listen(Number(process.env.PORT ?? 3000), "127.0.0.1", () => {
  console.log(`Open http://127.0.0.1:${server.address().port}/`);
});
