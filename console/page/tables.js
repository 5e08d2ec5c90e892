// tables.js - the page that lists tables and views, and shows the rows, columns and indexes of one.
import {hex, resultTable, runSql, valueText} from './answer.js';
import {get, getStatus, signInId} from './api.js';
import {banner, grouped, html, note, setText, size, update, withCode} from './dom.js';
import {askAll, membersOf} from './group.js';
import {RowBrowser, tableLink} from './rows.js';
import {TABLES_SQL, literal, quoted} from './sql.js';
import {readStructure} from './structure.js';

// Counts and sizes read whole tables, so they are bounded.
const TABLES_COUNTED_MAX = 200;
const ROWS_COUNTED_MAX = 100000;
const FIGURE_TIMEOUT_MS = 5000;

// dbstat covers only the partition that runs it.
function readSizes(name, status) {
  const sql = `SELECT total((SELECT pgsize FROM dbstat('main', 1) WHERE name = s.name))
    FROM sqlite_schema s WHERE tbl_name = ${literal(name)} AND rootpage > 0`;
  return askAll(status, async prefix => {
    const {results: [{values, error}]} = await get(prefix ? `${prefix}/size?${hex(new TextEncoder().encode(name))}` :
      `/db/query?db_timeout=${FIGURE_TIMEOUT_MS}ms&q=${encodeURIComponent(sql)}`);
    if (error) throw new Error(error);
    return {bytes: values[0][0]};
  });
}

// The data of a virtual table is in its shadow tables.
async function sizeText({name, shadowTables}, status) {
  const sizes = [];
  for (const table of [name, ...shadowTables]) sizes.push(...await readSizes(table, status));
  const failed = sizes.find(part => part.error);
  if (failed) return `Size not known: ${failed.error.message}`;
  const sum = parts => parts.reduce((total, part) => total + part.bytes, 0);
  const shares = membersOf(status).map(({partition}) =>
    `partition ${partition}: ${size(sum(sizes.filter(part => part.partition === partition)))}`);
  if (sum(sizes) === 0) return '';
  return `${size(sum(sizes))} with its indexes${shares.length > 0 ? ` (${shares.join(', ')})` : ''}`;
}

function placementText({placement, columns, isView}, status) {
  if (isView) return 'View';
  if (placement === 'partitioned') return `Partitioned by ${columns.find(column => column.isPartitionKey).name}`;
  if (placement === 'copied') return 'Reference table, in every partition';
  return membersOf(status).length > 0 && 'In partition 1';
}

// A view whose table was dropped has no columns, but its definition shows what it lacks.
async function describeBroken(name, error) {
  if (error.code !== 'SQL_ERROR') throw error;
  const {rows} = await runSql({sql: "SELECT sql FROM sqlite_schema WHERE name = ? AND type <> 'trigger'", params: [name]});
  return html('div', {}, html('div', {class: 'toolbar'}, html('h2', {}, name)), banner('bad', `It cannot be read: ${error.message}`),
    html('h3', {}, 'Definition'), html('pre', {class: 'card'}, rows[0]));
}

// options: see RowBrowser.
async function describe(name, options) {
  const [table, status] = await Promise.all([readStructure(name), getStatus()]);
  const placement = placementText(table, status);
  const bytes = note();
  sizeText(table, status).then(text => setText(bytes, text));
  return html('div', {},
    html('div', {class: 'toolbar'}, html('h2', {}, name), placement && html('span', {}, placement), bytes),
    new RowBrowser(table, {...options, mayWrite: !['read', 'backup'].includes(status.tokenRole)}).element,
    html('h3', {}, 'Columns'), resultTable('Columns', table.columnList),
    html('h3', {}, 'Indexes'), table.indexList.rows.length > 0 ? resultTable('Indexes', table.indexList) : note('None.'),
    html('h3', {}, 'Definition'), html('pre', {class: 'card'}, table.definition));
}

// A Map from each name to its count as text; empty when time runs out or a table cannot be read, which its own page reports.
async function countRows(names) {
  if (names.length === 0) return new Map();
  const counts = names.map(name => `(SELECT count(*) FROM (SELECT 1 FROM ${quoted(name)} LIMIT ${ROWS_COUNTED_MAX + 1}))`);
  const {rows: [row]} = await runSql({sql: `SELECT ${counts}`}, {timeoutMs: FIGURE_TIMEOUT_MS})
    .catch(error => ['TIMEOUT', 'SQL_ERROR', 'REMOTE_ERROR'].includes(error.code) ? {rows: [[]]} : Promise.reject(error));
  return new Map(row.map(valueText).map((count, i) => [names[i], count > ROWS_COUNTED_MAX ? `${grouped(ROWS_COUNTED_MAX)}+` : grouped(count)]));
}

// filter is the column and the value that a foreign key leads to.
export function create(wanted, ...filter) {
  // A link to the address that is open fires no event.
  const reload = ({target}) => target.closest('a')?.hash === location.hash && dispatchEvent(new Event('hashchange'));
  const list = html('nav', {'aria-label': 'Tables', onclick: reload});
  const view = new URLSearchParams(location.hash.split(/\?(.*)/)[1]);
  const detail = html('div');
  const missing = html('p', {class: 'banner warn'});

  async function refresh() {
    const {rows} = await runSql({sql: TABLES_SQL});
    if (list.isConnected) history.replaceState(signInId(), '');
    const names = rows.map(([name]) => name);
    const stored = rows.filter(([, isStored]) => valueText(isStored) === '1').map(([name]) => name);
    const views = new Set(rows.filter(([, , type]) => type === 'view').map(([name]) => name));
    const chosen = names.includes(wanted) ? wanted : names[0];
    const showList = counts => update(list, names.map(name => html('a', {href: tableLink(name), 'aria-current': name === chosen && 'page'},
      html('span', {}, name), html('span', {class: 'count'}, views.has(name) ? 'view' : counts.get(name)))));
    const showCounts = async () => showList(await countRows(stored.slice(0, TABLES_COUNTED_MAX)));
    showList(new Map());
    if (wanted && document.activeElement === document.body) list.querySelector('[aria-current]')?.focus();
    setText(missing, wanted && chosen !== wanted ? `The list has no table named ${wanted}.` : '');
    detail.replaceChildren(names.length === 0 ?
      html('p', {}, withCode('There are no tables yet. Create one on the Query page, or with `grizzly import FILE`.')) :
      await describe(chosen, {...chosen === wanted ? {wanted: filter, view} : {wanted: [], view: new URLSearchParams()}, onWrite: showCounts})
        .catch(error => describeBroken(chosen, error)));
    await showCounts();
  }

  return {element: html('div', {}, html('h1', {}, 'Tables'), missing, html('div', {class: 'browser'}, list, detail)), refresh};
}
