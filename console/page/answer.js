// answer.js - sends SQL, reads the answer with exact numbers and up to a bound, and shows its rows as a table or CSV.
import {ApiError, request} from './api.js';
import {counted, html, note, numberCell, table} from './dom.js';

const ANSWER_LENGTH_MAX = 4 << 20;
const CELL_TEXT = /^.{0,48}/u;  // what a cell shows of its value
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
function keepSource(key, value, context) {
  return typeof value === 'number' && Array.isArray(this) ? {$number: context?.source ?? String(value)} : value;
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
export async function runSql(body, {allowWrites, signal, timeoutMs = TIMEOUT_MS} = {}) {
  const answer = await readAnswer(await request('/query', {
    method: 'POST',
    headers: allowWrites ? {'Grizzly-Cancel-On-Close': '1'} : {'Grizzly-Role-Max': 'read'},
    body: JSON.stringify({...body, integers: 'text', timeout_ms: timeoutMs}),
    signal,
  }));
  if (answer.status === 'error') throw new ApiError(answer);
  return {results: [answer], ...answer};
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

// As the program grizzly writes a value that is not NULL.
export function valueText(value) {
  if (typeof value === 'string') return value;
  if (value.$blob === undefined) return value.$number ?? value.$int ?? value.$real.replace('inf', 'Inf');
  return `x'${Array.from(atob(value.$blob), byte => byte.charCodeAt(0).toString(16).padStart(2, '0')).join('')}'`;
}

function showWhole(text, isBlob) {
  const dialog = html('dialog', {class: 'card', 'aria-label': 'The whole value', onclose: () => dialog.remove()},
    html('div', {class: 'title'}, note(isBlob ? counted((text.length - 3) / 2, 'byte') : counted([...text].length, 'character')),
      html('button', {onclick: () => dialog.close()}, 'Close')),
    html('pre', {tabindex: 0}, text));
  document.getElementById('page').append(dialog);
  dialog.showModal();
}

function valueCell(value, href) {
  if (value === null) return html('td', {class: 'null'}, 'NULL');
  const text = valueText(value);
  const isBlob = value.$blob !== undefined;
  const [shown] = text.match(CELL_TEXT);
  if (shown !== text) return html('button', {class: 'value', title: 'Show the whole value', onclick: () => showWhole(text, isBlob)}, shown, '…');
  const content = html(href ? 'a' : 'span', {class: 'value', href}, text);
  return typeof value === 'string' || isBlob ? content : numberCell(content);
}

// link(value, column) may give an address for a cell.
export const resultTable = (label, {columns, rows}, link) =>
  table(label, columns, rows.map(row => row.map((value, i) => valueCell(value, value !== null && link?.(value, i)))));

// The file is for a spreadsheet, which would compute a text that begins like a formula.
function csvField(value) {
  if (value === null) return '';
  const text = typeof value === 'string' ? value.replace(/^[=+\-@\t\r]/, "'$&") : valueText(value);
  return /^$|^\s|\s$|[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

export function saveCsv({columns, rows}) {
  const lines = [columns, ...rows].map(row => `${row.map(csvField).join(',')}\n`);
  const url = URL.createObjectURL(new Blob(['\ufeff', ...lines], {type: 'text/csv'}));
  html('a', {href: url, download: 'result.csv'}).click();
  URL.revokeObjectURL(url);
}
