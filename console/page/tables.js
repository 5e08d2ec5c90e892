// tables.js - the page that lists tables and views, and shows the rows, columns and indexes of one.
import {hex, resultTable, runSql, valueText} from './answer.js';
import {get} from './api.js';
import {EFFECTS_SQL, effectsOf} from './cascade.js';
import {grouped, html, note, setText, size, update, withCode} from './dom.js';
import {askAll, membersOf} from './group.js';
import {RowBrowser, tableLink} from './rows.js';
import {TABLES_SQL, literal, quoted} from './sql.js';

// Counts and sizes read whole tables, so they are bounded.
const TABLES_COUNTED_MAX = 200;
const ROWS_COUNTED_MAX = 100000;
const FIGURE_TIMEOUT_MS = 5000;

const STRUCTURE_SQL = `
  SELECT name AS Name, type AS Type, trim(iif(pk, 'PRIMARY KEY ', '') || iif("notnull", 'NOT NULL', '')) AS Constraints,
    coalesce(dflt_value, '') AS "Default" FROM pragma_table_xinfo(:name) WHERE hidden <> 1;
  SELECT name AS Name,
    (SELECT group_concat(coalesce(name, 'an expression'), ', ') FROM pragma_index_info(list.name)) AS Columns,
    iif("unique", 'yes', 'no') AS "Unique" FROM pragma_index_list(:name) list ORDER BY 1;
  SELECT sql FROM sqlite_schema WHERE name = :name;
  SELECT k."from", parent.name, c.name
    FROM (SELECT * FROM pragma_foreign_key_list(:name) GROUP BY id HAVING count(*) = 1) k
    JOIN sqlite_schema parent ON parent.type = 'table' AND parent.name = k."table" COLLATE NOCASE
    JOIN pragma_table_info(parent.name) c ON coalesce(c.name = k."to" COLLATE NOCASE, c.pk = 1);
  SELECT name, type, dflt_value, nullif(pk, 0), nullif(hidden, 0) FROM pragma_table_xinfo(:name) WHERE hidden <> 1;
  ${EFFECTS_SQL}`;

// dbstat covers only the partition that runs it.
async function sizeText(name, status) {
  const sql = `SELECT total((SELECT pgsize FROM dbstat('main', 1) WHERE name = s.name))
    FROM sqlite_schema s WHERE tbl_name = ${literal(name)} AND rootpage > 0`;
  const parts = await askAll(status, async prefix => {
    const {results: [{values, error}]} = await get(prefix ? `${prefix}/size?${hex(new TextEncoder().encode(name))}` :
      `/db/query?db_timeout=${FIGURE_TIMEOUT_MS}ms&q=${encodeURIComponent(sql)}`);
    if (error) throw new Error(error);
    return {bytes: values[0][0]};
  });
  const failed = parts.find(part => part.error);
  if (failed) return `Size not known: ${failed.error.message}`;
  const total = parts.reduce((sum, part) => sum + part.bytes, 0);
  const shares = parts.length > 1 ? ` (${parts.map(part => `partition ${part.partition}: ${size(part.bytes)}`).join(', ')})` : '';
  return total ? `${size(total)} with its indexes${shares}` : '';
}

async function describe(name, wanted, onWrite) {
  const [{results: [columns, indexes, definition, keys, details, ...effects]}, status] =
    await Promise.all([runSql({sql: STRUCTURE_SQL, params: {name}}), get('/status')]);
  const [kind, key] = status.partition && (await runSql({sql: 'SELECT kind, key FROM _grizzly_tables WHERE name = ?', params: [name]})).rows[0] || [];
  const parents = new Map(keys.rows.map(([column, ...parent]) => [column, parent]));
  const source = {name, isTable: !/^CREATE VIEW/.test(definition.rows), hasConflictClause: /\bCONFLICT\b/i.test(definition.rows),
    effects: effectsOf(effects),
    columns: details.rows.map(([column, type, fallback, isKey, isGenerated]) =>
      ({name: column, type, fallback, isKey, isGenerated, isPartitionKey: column === key}))};
  const placement = {partitioned: `Partitioned by ${key}`, copied: 'Copied to all partitions'}[kind] ??
    (source.isTable && membersOf(status).length > 0 && 'In partition 1');
  const bytes = note();
  sizeText(name, status).then(text => setText(bytes, text));
  return html('div', {}, html('div', {class: 'toolbar'}, html('h2', {}, name), placement && html('span', {}, placement), bytes),
    new RowBrowser(source, parents, wanted, onWrite).element,
    html('h3', {}, 'Columns'), resultTable('Columns', columns),
    html('h3', {}, 'Indexes'), indexes.rows.length > 0 ? resultTable('Indexes', indexes) : note('None.'),
    html('h3', {}, 'Definition'), html('pre', {class: 'card'}, definition.rows));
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
  const list = html('nav', {'aria-label': 'Tables'});
  const detail = html('div');

  async function refresh() {
    const {rows} = await runSql({sql: TABLES_SQL});
    const names = rows.map(([name]) => name);
    const stored = rows.filter(([, isStored]) => valueText(isStored) === '1').map(([name]) => name);
    const chosen = names.includes(wanted) ? wanted : names[0];
    const showList = counts => update(list, names.map(name => html('a', {href: tableLink(name), 'aria-current': name === chosen && 'page'},
      html('span', {}, name), html('span', {class: 'count'}, counts.get(name)))));
    const showCounts = async () => showList(await countRows(stored.slice(0, TABLES_COUNTED_MAX)));
    showList(new Map());
    if (wanted && document.activeElement === document.body) list.querySelector('[aria-current]')?.focus();
    detail.replaceChildren(names.length === 0 ?
      html('p', {}, withCode('There are no tables yet. Create one on the Query page, or with `grizzly import FILE`.')) :
      await describe(chosen, chosen === wanted ? filter : [], showCounts));
    await showCounts();
  }

  return {element: html('div', {}, html('h1', {}, 'Tables'), html('div', {class: 'browser'}, list, detail)), refresh};
}
