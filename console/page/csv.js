// csv.js - saves rows as a CSV file for a spreadsheet.
import {streamRows, valueText} from './answer.js';
import {html, size} from './dom.js';

const FILE_BYTES_MAX = 256 << 20;  // The browser keeps the file in memory.

// A spreadsheet would compute a text that begins like a formula.
function csvField(value) {
  if (value === null) return '';
  const text = typeof value === 'string' ? value.replace(/^[=+\-@\t\r]/, "'$&") : valueText(value);
  return /^$|^\s|\s$|[",;\t\r\n]/.test(text) ? `"${text.replaceAll('"', '""')}"` : text;
}

const csvLines = rows => rows.map(row => `${row.map(csvField).join(',')}\n`).join('');

function save(name, columns, parts) {
  const url = URL.createObjectURL(new Blob(['\ufeff', csvLines([columns]), ...parts], {type: 'text/csv'}));
  html('a', {href: url, download: `${name}.csv`}).click();
  URL.revokeObjectURL(url);
}

export const saveCsv = ({columns, rows}) => save('result', columns, [csvLines(rows)]);

// Saves all rows of a query for streamRows(), or nothing, and returns their number. onProgress gets the number so far.
export async function exportCsv({name, columns, sql}, {signal, onProgress}) {
  const parts = [];
  let count = 0, bytes = 0;
  for await (const rows of streamRows(sql, signal)) {
    parts.push(new Blob([csvLines(rows)]));
    bytes += parts.at(-1).size;
    if (bytes > FILE_BYTES_MAX) throw new Error(`the file would have more than ${size(FILE_BYTES_MAX)}; use grizzly export`);
    onProgress(count += rows.length);
  }
  save(name, columns, parts);
  return count;
}
