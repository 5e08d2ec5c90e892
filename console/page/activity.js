// activity.js - the page with SHOW QUERIES and SHOW STATEMENTS, and buttons to cancel a query and to see a plan.
import {runSql, valueText} from './answer.js';
import {ClampedList, statementSearch} from './clamp.js';
import {banner, duration, grouped, html, note, numberCell, report, showDialog, update, visible} from './dom.js';
import {explain, planSection} from './plan.js';
import {DML, literal, statementsOf} from './sql.js';
import {cancelButton, waitSection} from './waits.js';

const ROWS_MAX = 200;
const STATEMENTS_MS = 3000;
const AS_ADMIN = {allowWrites: true, timeoutMs: 10e3};
const QUERIES_TITLE = 'Running queries and open transactions';
const FIGURES = {calls: 'Calls', total_ms: 'Total', mean_ms: 'Mean', max_ms: 'Longest', rows: 'Rows',
  full_scan_rows: 'Rows scanned', errors: 'Errors', conflicts: 'Conflicts', vm_steps: 'VM steps'};

async function show(what) {
  const {columns, rows, warning, cut} = await runSql({sql: `SHOW ${what}`}, AS_ADMIN);
  const plain = value => value === null || typeof value === 'string' ? value : Number(valueText(value));
  return {warning, cut, rows: rows.map(row => Object.fromEntries(row.map((value, i) => [columns[i], plain(value)]))).filter(row => !/^SHOW (QUERIES|STATEMENTS)$/.test(row.sql))};
}

// The statements of a request that have a plan.
const plannable = sql => statementsOf(sql ?? '').flatMap(({start, tokens}, i, all) =>
  ['WITH', ...DML].includes(tokens[0]) ? sql.slice(start, all[i + 1]?.start) : []);
const planButton = sql => plannable(sql).length > 0 && html('button', {'data-plan': sql}, 'Plan');

async function showPlan(text) {
  const dialog = showDialog('Plan');
  for (const sql of plannable(text)) {
    dialog.append(html('pre', {}, sql), /…$|, …[ )]/.test(sql) ? note('Only a part of this statement is kept, so it has no plan.') :
      await explain(sql, AS_ADMIN).then(({results}) => planSection(results[0]), error => banner('bad', error.message)));
  }
}

function listing(label, {warning, cut}, heads, rows, cells, none = 'None.') {
  return [html('div', {}, warning && banner('warn', `Incomplete: ${warning}.`)),
    rows.length > 0 ? report(label, [...heads, 'Actions'], rows.slice(0, ROWS_MAX).map(cells)) : note(none),
    rows.length > ROWS_MAX && note(`The first ${ROWS_MAX} of ${grouped(rows.length)}${cut ? ' or more' : ''}.`)];
}

function queryList(answer, list) {
  const blockers = new Set(answer.rows.map(row => row.blocked_by));
  return listing(QUERIES_TITLE, answer, ['Statement', 'State', 'Elapsed', 'Node', 'Token'],
    answer.rows.filter(row => row.id), row => [
      [list.statement(row.sql, row.id), note(row.id)],
      [row.state, row.waiting_for && note(`waiting for its ${row.waiting_for}`),
        blockers.has(row.id) && note(html('strong', {class: 'badge warn'}, 'blocks others')), row.blocked_by && note(`blocked by ${row.blocked_by}`)],
      numberCell(duration(row.elapsed_ms)), [row.node, row.partition && note(`partition ${row.partition}`)],
      [row.token, row.client_addr && note(`from ${row.client_addr}`)],
      html('td', {class: 'actions'}, cancelButton(row), planButton(row.sql)),
    ]);
}

function statementList(answer, order, search, list) {
  const heads = Object.entries(FIGURES).map(([key, name]) => html('button', {'data-sort': key}, name, key === order && ' ▼'));
  const rows = answer.rows.filter(row => row.calls > 0 && search.matches(row)).map(row => ({...row, mean_ms: row.total_ms / row.calls}));
  return listing('Statements', answer, ['Statement', ...heads], rows.sort((a, b) => b[order] - a[order]), row => [
    list.statement(row.sql), ...Object.keys(FIGURES).map(key => numberCell((key.endsWith('_ms') ? duration : grouped)(row[key]))),
    html('td', {class: 'actions'}, planButton(row.sql)),
  ], search.element.value ? `No statement matches${answer.cut ? ' among those that were read' : ''}.` : undefined);
}

export function create() {
  const outcome = html('div', {role: 'status'});
  const [waits, queries, statements] = ['waits', 'queries', 'statements'].map(id => new ClampedList({id}));
  const search = statementSearch(showStatements);
  const title = html('div', {class: 'title', hidden: true}, html('h2', {}, 'Statements'), search.element);
  let order = 'total_ms', totals, totalsDue = 0;

  function showStatements() {
    title.hidden = false;
    statements.show(() => [statementList(totals, order, search, statements),
      note('Sums of all nodes since each one started, or since RESET STATEMENTS. “Rows scanned” counts full scans, which an index may avoid. ' +
        '“VM steps” also shows the work in indexes.')]);
  }

  // Rows move as queries end, so the question shows which one was hit.
  async function onclick({target: {dataset: {plan, sort, cancel, sql}}}) {
    if (plan) showPlan(plan);
    if (sort) {
      order = sort;
      showStatements();
    }
    if (cancel && confirm(visible(`Cancel this query and undo its changes?\n\n${sql}`))) {
      update(outcome, await runSql({sql: `CANCEL QUERY ${literal(cancel)}`}, AS_ADMIN).then(
        ({message}) => banner('good', message), error => banner('bad', `${error.code}: ${error.message}`)));
    }
  }

  async function refresh() {
    try {
      const answer = await show('QUERIES');
      waits.show(() => waitSection(answer.rows, waits));
      queries.show(() => [html('h2', {}, QUERIES_TITLE), queryList(answer, queries)]);
    } catch (error) {
      if (error.code !== 'FORBIDDEN') throw error;
      update(queries.element, banner('warn', 'This page needs a token with the role admin.'));
      page.intervalMs = undefined;
      return;
    }
    if (performance.now() < totalsDue) return;
    totals = await show('STATEMENTS');
    showStatements();
    totalsDue = performance.now() + STATEMENTS_MS;
  }

  const element = html('div', {onclick}, html('h1', {}, 'Activity'), outcome, waits.element, queries.element, title, statements.element);
  const page = {element, refresh, intervalMs: 1000};
  return page;
}
