// answer.js - sends SQL, reads the answer with exact numbers and up to a bound, and shows its rows as a table.
import {ApiError, request} from './api.js';
import {button, counted, html, numberCell, showDialog, table} from './dom.js';

const ANSWER_LENGTH_MAX = 4 << 20;
const CELL_TEXT = /^.{0,48}/u;  // what a cell shows of its value
const CELL_ELEMENTS = 20;  // of a vector: more than a cell shows
const TIMEOUT_MS = 300e3;
const SILENCE_MS = 10e3;  // a live query sends an empty line every 2 s
const RECONNECT_MS = 500;
const TEMPORARY_CODES = ['UNREACHABLE', 'NO_MASTER', 'NO_QUORUM', 'TIMEOUT', 'OVERLOADED'];
const BROKE_OFF = {code: 'UNREACHABLE', message: 'the answer broke off'};

// The beginning of an answer up to its last whole row, closed so that it is JSON.
function closeAtLastRow(text) {
  let closers = '';
  let cut = null;
  let inString = false;
  for (let i = 0; i < text.length; i++) {
    const c = text[i];
    if (c === '\\') i++;
    else if (c === '"') inString = !inString;
    else if (inString) continue;
    else if (c === '[' || c === '{') closers = (c === '[' ? ']' : '}') + closers;
    else if (c === ']' || c === '}') {
      if (closers.startsWith(']]')) cut = {at: i, closers};
      closers = closers.slice(1);
    }
  }
  if (!cut) throw new ApiError({code: 'TOO_LARGE', message: 'the first row is too large for the console; use the program grizzly'});
  return text.slice(0, cut.at) + cut.closers;
}

// A number in a row becomes {$number: its text}, so that 1.0 stays 1.0. Browsers without context.source still show
// integers exactly, since large ones are asked for as text.
const exactNumber = (key, value, context) => typeof value === 'number' ? {$number: context?.source ?? String(value)} : value;

function keepSource(key, value, context) {
  return Array.isArray(this) ? exactNumber(key, value, context) : value;
}

async function readAnswer(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  let text = '';
  while (text.length <= ANSWER_LENGTH_MAX) {
    const {done, value} = await reader.read().catch(() => Promise.reject(new ApiError(BROKE_OFF)));
    if (done) return JSON.parse(text, keepSource);
    text += value;
  }
  await reader.cancel();
  return {...JSON.parse(closeAtLastRow(text), keepSource), cut: true};
}

// body is that of POST /query. The answer always has results; cut is set if it was not read to its end.
export async function runSql(body, {allowWrites, byUser, signal, timeoutMs = TIMEOUT_MS} = {}) {
  const answer = await readAnswer(await request('/query', {
    method: 'POST',
    headers: allowWrites ? {'Grizzly-Cancel-On-Close': '1'} : {'Grizzly-Role-Max': 'read'},
    body: JSON.stringify({...body, integers: 'text', timeout_ms: timeoutMs}),
    byUser,
    signal,
  }));
  if (answer.status === 'error') throw new ApiError(answer);
  return {results: [answer], ...answer};
}

function rowOfLine(line) {
  const row = JSON.parse(line, exactNumber);
  if (row.status === 'error') throw new ApiError(row);
  return Object.values(row);
}

// Yields the rows of a read in batches, without a bound. Its columns must have distinct names other than "status".
export async function* streamRows(sql, signal) {
  const body = JSON.stringify({sql, format: 'ndjson', integers: 'text', timeout_ms: TIMEOUT_MS});
  const response = await request('/query', {method: 'POST', body, signal});
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const {done, value} = await reader.read().catch(() => Promise.reject(new ApiError(BROKE_OFF)));
    if (done && rest) throw new ApiError(BROKE_OFF);
    if (done) return;
    const lines = value.split('\n');
    lines[0] = rest + lines[0];
    rest = lines.pop();
    yield lines.filter(Boolean).map(rowOfLine);
  }
}

// Yields the lines of a response that never ends by itself. A host that has died closes no connection.
async function* linesOf(response) {
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = ''; ;) {
    const watchdog = setTimeout(() => reader.cancel(), SILENCE_MS);
    const {value} = await reader.read().catch(() => ({}));
    clearTimeout(watchdog);
    if (value === undefined) throw new ApiError(BROKE_OFF);
    const lines = (rest + value).split('\n');
    rest = lines.pop();
    yield* lines.filter(Boolean);
  }
}

// Calls onAnswer with each result of a live query, and onRetry with each error after which it reconnects. It throws
// any other error, and also when signal aborts.
export async function watchSql(sql, {signal, onAnswer, onRetry}) {
  for (let lsn = 0; ;) {
    try {
      const body = JSON.stringify({sql, integers: 'text', min_lsn: lsn});
      for await (const line of linesOf(await request('/watch', {method: 'POST', body, signal}))) {
        const answer = JSON.parse(line, keepSource);
        if (answer.status === 'error') throw new ApiError(answer);
        lsn = answer.lsn;
        onAnswer({results: [answer], ...answer});
      }
    } catch (error) {
      if (signal.aborted || !TEMPORARY_CODES.includes(error.code)) throw error;
      onRetry(error);
    }
    await new Promise(resolve => setTimeout(resolve, RECONNECT_MS));
  }
}

const bytesOf = value => Uint8Array.from(atob(value.$blob), byte => byte.charCodeAt(0));
export const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join('');

// As the program grizzly writes a value that is not NULL.
export function valueText(value) {
  if (typeof value === 'string') return value;
  if (value.$blob === undefined) return value.$number ?? value.$int ?? value.$real.replace('inf', 'Inf');
  return `x'${hex(bytesOf(value))}'`;
}

// {bits, length} for the declared type of a vector column; otherwise null.
export function vectorType(type) {
  const match = /^(?:F(32|64)_BLOB|FLOAT(32|64))\s*\(\s*(\d+)/i.exec(type);
  return match && {bits: Number(match[1] ?? match[2]), length: Number(match[3])};
}

// The first count elements, each with the fewest digits that keep it exact; undefined if the value is no such vector.
export function vectorText(value, type, count = Infinity) {
  const {bits, length} = vectorType(type) ?? {};
  const bytes = bits && value?.$blob && bytesOf(value);
  if (!bytes || bytes.length !== length * bits / 8 + (bits === 64)) return undefined;
  const view = new DataView(bytes.buffer);
  const shortest = x => [6, 7, 8, 9].map(digits => Number(x.toPrecision(digits))).find(y => Math.fround(y) === x) ?? x;
  return `[${Array.from({length: Math.min(length, count)}, (_, i) =>
    bits === 64 ? view.getFloat64(i * 8, true) : shortest(view.getFloat32(i * 4, true))).join(', ')}]`;
}

function showWhole(value, type) {
  const vector = vectorText(value, type);
  const text = vector ?? valueText(value);
  showDialog(vector ? counted(vectorType(type).length, 'dimension') :
    value.$blob ? counted((text.length - 3) / 2, 'byte') : counted([...text].length, 'character'), html('pre', {tabindex: 0}, text));
}

function valueCell(value, type, href) {
  if (value instanceof Node) return value;
  if (value === null) return html('td', {class: 'null'}, 'NULL');
  const text = vectorText(value, type, CELL_ELEMENTS) ?? valueText(value);
  const [shown] = text.match(CELL_TEXT);
  if (shown !== text) return button(`${shown}…`, () => showWhole(value, type), {class: 'value', title: 'Show the whole value'});
  const content = html(href ? 'a' : 'span', {class: 'value', href}, text);
  return typeof value === 'string' || '$blob' in value ? content : numberCell(content);
}

// link(value, column) may give an address for a cell.
export const resultTable = (label, {columns, types, rows}, link) =>
  table(label, columns, rows.map(row => row.map((value, i) => valueCell(value, types?.[i], value !== null && link?.(value, i)))));
