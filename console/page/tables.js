// tables.js - the page that lists tables and views, and shows the rows, columns and indexes of one.
import {resultTable, runSql} from './answer.js';
import {grouped, html, note, update, withCode} from './dom.js';

const PAGE_ROWS = 50;
const TABLES_SQL = `SELECT name FROM sqlite_schema WHERE type IN ('table', 'view')
  AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_grizzly_*' ORDER BY name`;
const STRUCTURE_SQL = `
  SELECT name AS Name, type AS Type, trim(iif(pk, 'PRIMARY KEY ', '') || iif("notnull", 'NOT NULL', '')) AS Constraints,
    coalesce(dflt_value, '') AS "Default" FROM pragma_table_xinfo(:name) WHERE hidden <> 1;
  SELECT name AS Name,
    (SELECT group_concat(coalesce(name, 'an expression'), ', ') FROM pragma_index_info(list.name)) AS Columns,
    iif("unique", 'yes', 'no') AS "Unique" FROM pragma_index_list(:name) list ORDER BY 1;
  SELECT sql FROM sqlite_schema WHERE name = :name`;

function rowBrowser(name) {
  const starts = [0];  // the offsets of the pages up to the one shown; a page of large values has fewer rows
  const content = html('div', {id: 'rows'});
  const range = html('span', {role: 'status'});
  const previous = html('button', {onclick: () => turn(previous, () => starts.pop())}, 'Previous');
  const next = html('button', {onclick: () => turn(next, () => starts.push(end))}, 'Next');
  let end = 0;

  // aria-disabled, unlike disabled, leaves the focus on the button.
  function turn(button, move) {
    if (button.ariaDisabled === 'true') return;
    move();
    show();
  }

  async function show() {
    const offset = starts.at(-1);
    previous.ariaDisabled = next.ariaDisabled = true;
    try {
      const {columns, rows, cut} =
        await runSql({sql: `SELECT * FROM "${name.replaceAll('"', '""')}" LIMIT ${PAGE_ROWS + 1} OFFSET ${offset}`});
      end = offset + Math.min(rows.length, PAGE_ROWS);
      range.textContent = end > offset ? `Rows ${grouped(offset + 1)} to ${grouped(end)}` : 'No rows';
      content.replaceChildren(resultTable('Rows', {columns, rows: rows.slice(0, PAGE_ROWS)}));
      next.ariaDisabled = rows.length <= PAGE_ROWS && !cut;
    } catch (error) {
      content.replaceChildren(html('p', {class: 'banner bad', role: 'alert'}, error.message));
    }
    previous.ariaDisabled = offset === 0;
  }

  show();
  return [html('div', {class: 'title'}, html('h2', {}, name), html('div', {class: 'toolbar'}, range, previous, next)), content];
}

async function describe(name) {
  const {results: [columns, indexes, definition]} = await runSql({sql: STRUCTURE_SQL, params: {name}});
  return html('div', {}, rowBrowser(name),
    html('h3', {}, 'Columns'), resultTable('Columns', columns),
    html('h3', {}, 'Indexes'), indexes.rows.length > 0 ? resultTable('Indexes', indexes) : note('None.'),
    html('h3', {}, 'Definition'), html('pre', {class: 'card'}, definition.rows));
}

export function create(wanted) {
  const list = html('nav', {'aria-label': 'Tables'});
  const detail = html('div');

  async function refresh() {
    const names = (await runSql({sql: TABLES_SQL})).rows.flat();
    const chosen = names.includes(wanted) ? wanted : names[0];
    update(list, names.map(name => html('a', {href: `#tables/${encodeURIComponent(name)}`, 'aria-current': name === chosen && 'page'}, name)));
    if (wanted && document.activeElement === document.body) list.querySelector('[aria-current]')?.focus();
    detail.replaceChildren(names.length > 0 ? await describe(chosen) :
      html('p', {}, withCode('There are no tables yet. Create one on the Query page, or with `grizzly import FILE`.')));
  }

  return {element: html('div', {}, html('h1', {}, 'Tables'), html('div', {class: 'browser'}, list, detail)), refresh};
}
