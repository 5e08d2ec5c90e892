// The HTML. Every value from a visitor or from the database goes through escapeHtml().
import { randomUUID } from "node:crypto";

export const NAME_LENGTH_MAX = 100;
export const SEATS_MAX = 8;

const ENTITIES = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#x27;" };
const escapeHtml = (value) => String(value).replace(/[&<>"']/g, (character) => ENTITIES[character]);

const layout = (content) => `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>Box office</title>
<style>body { font-family: sans-serif; max-width: 40rem; margin: auto; padding: 1rem; }</style>
<h1><a href="/">Box office</a></h1>
<main>${content}</main>
</html>`;

const form = ({ id, eventId, name, seats }) => `
<form method="post" action="/events/${escapeHtml(eventId)}/book">
  <input type="hidden" name="id" value="${escapeHtml(id)}">
  <p><label>Name: <input name="name" value="${escapeHtml(name)}" maxlength="${NAME_LENGTH_MAX}" required></label></p>
  <p><label>Seats:
    <input type="number" name="seats" value="${escapeHtml(seats)}" min="1" max="${SEATS_MAX}" required></label></p>
  <button>Book</button>
</form>`;

const offer = (event) => `
<h2>${escapeHtml(event.title)}</h2>
<p>Seats left: ${escapeHtml(event.seats_left)}</p>
${form({ id: randomUUID(), eventId: event.id, name: "", seats: 1 })}`;

export const eventsPage = (events) => layout(events.map(offer).join(""));
export const messagePage = (message) => layout(`<p>${escapeHtml(message)}</p>`);
export const formPage = (message, booking) => layout(`<p role="alert">${escapeHtml(message)}</p>${form(booking)}`);
