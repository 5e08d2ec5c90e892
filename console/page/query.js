// query.js - the page with the SQL editor. Its text and history are kept in sessionStorage; "allow writes" is not.
//
// A sign-in has one QueryPage, so a request goes on, and its result stays, while another page is open.
import {resultTable, runSql, watchSql} from './answer.js';
import {signInSignal} from './api.js';
import {saveCsv} from './csv.js';
import {announce, banner, button, counted, duration, html, note, onceButton, setText, visible} from './dom.js';
import {PLAN_PREFIX, explain, planSection} from './plan.js';
import {DML, TABLES_SQL, dangerOf, mayWrite, statementsOf, verbOf} from './sql.js';
import {OUTCOMES, runWrite} from './writes.js';

const ROWS_MAX = 1000;
const CELLS_MAX = 20000;
const HISTORY_MAX = 30;
const HISTORY_LENGTH_MAX = 50000;

const readHistory = () => JSON.parse(sessionStorage.getItem('history') ?? '[]');

function remember(sql) {
  if (sql.length > HISTORY_LENGTH_MAX) return;
  sessionStorage.setItem('history', JSON.stringify([...new Set([sql, ...readHistory()])].slice(0, HISTORY_MAX)));
}

// Only DML counts its rows.
function changeText(changed, statement) {
  const verb = statement && verbOf(statement);
  return changed || !verb || DML.includes(verb) ? `${counted(changed ?? 0, 'row')} changed.` : `${verb} was executed.`;
}

function resultSection({columns, types, rows, row_count: total, rows_affected: changed, message}, i, statement) {
  if (!columns?.length) return html('p', {}, message ?? changeText(changed, statement));
  const shown = {columns, types, rows: rows.slice(0, Math.min(ROWS_MAX, Math.ceil(CELLS_MAX / columns.length)))};
  const count = counted(shown.rows.length, 'row');
  return html('div', {},
    html('div', {class: 'title'},
      note(total === shown.rows.length ? count : `The first ${count} only; grizzly export saves all of them.`),
      onceButton('Save as CSV', () => saveCsv(shown))),
    resultTable(`Result ${i + 1}`, shown));
}

const lineAt = (text, index) => text.slice(index, index + 80).split('\n')[0];

// The index in sql of the error's place, or of its statement; undefined if the error names neither.
function placeOf({offset, statement}, sql) {
  if (offset === undefined) return statementsOf(sql)[statement]?.start;
  return new TextDecoder().decode(new TextEncoder().encode(sql).subarray(0, offset)).length;
}

function placeSection(text, index, {statement, offset}) {
  const lines = text.slice(0, index).split('\n');
  const [, word, behind] = lineAt(text, index).match(offset === undefined ? /^([^;]*)([^]*)/ : /^([\p{L}\w.]+|.?)([^]*)/u);
  return html('div', {id: 'place'},
    note(`Line ${lines.length}, column ${[...lines.at(-1)].length + 1}`, statement !== undefined && `, in statement ${statement + 1}`, ':'),
    html('pre', {class: 'card'}, lines.at(-1).length > 60 && '…', lines.at(-1).slice(-60), html('mark', {}, word), behind));
}

function userConfirms(sql, statements, isRepeated) {
  const questions = statements.filter(dangerOf).map(statement => `${lineAt(sql, statement.start)}\n${dangerOf(statement)}`);
  if (isRepeated) questions.unshift('This write was the last thing that you ran. It will be done a second time.');
  return questions.length === 0 || confirm(visible([...questions.slice(0, 5),
    ...questions.length > 5 ? [`… and ${questions.length - 5} more.`] : [], 'Are you sure?'].join('\n\n')));
}

// The columns are asked for when the table is opened.
function schemaEntry([name, , kind]) {
  const list = html('ul');
  const load = () => runSql({sql: 'SELECT name, type FROM pragma_table_xinfo(?) WHERE hidden <> 1', params: [name]}).then(
    ({rows}) => list.replaceChildren(...rows.map(([column, type]) => html('li', {}, column, ' ', html('span', {class: 'count'}, type)))),
    error => list.replaceChildren(html('li', {}, error.message)));
  return html('details', {ontoggle: event => event.target.open && load()},
    html('summary', {}, name, kind === 'view' && [' ', html('span', {class: 'count'}, 'view')]), list);
}

class QueryPage {
  running = null;  // the AbortController of the request under way
  watching = null;  // that of the live query
  written = null;  // the SQL that ran last, if it has changed rows or may have
  signedIn = signInSignal();
  editor = html('textarea', {
    id: 'sql', rows: 9, spellcheck: 'false', autocapitalize: 'off', 'aria-label': 'SQL', 'data-focus': '',
    placeholder: 'SELECT name FROM sqlite_schema', oninput: () => this.saveText(),
  });
  schema = html('section', {id: 'schema', class: 'card', 'aria-label': 'Tables and columns'});
  allowWrites = html('input', {id: 'allow-writes', type: 'checkbox'});
  live = html('input', {id: 'live', type: 'checkbox', onchange: () => this.live.checked ? this.run() : this.stopWatching()});
  cancel = button('Cancel', () => this.abort(), {disabled: ''});
  state = html('p', {id: 'state', role: 'status'});
  results = html('div', {id: 'results'});
  history = html('ol', {class: 'history'});
  element = html('div', {tabindex: -1, onkeydown: event => this.onKey(event)},
    html('h1', {}, 'Query'), html('div', {class: 'editor'}, this.editor, this.schema),
    html('div', {class: 'toolbar'},
      onceButton('Run', () => this.run(), {class: 'primary'}), button('Plan', () => this.explain()), this.cancel,
      html('label', {}, this.allowWrites, ' Allow writes'), html('label', {}, this.live, ' Live'),
      note('Ctrl+Enter runs the text or the selection. Esc cancels.')),
    this.state, this.results, html('details', {}, html('summary', {}, 'History'), this.history));

  constructor() {
    this.editor.value = sessionStorage.getItem('sql') ?? '';
    this.showHistory();
  }

  // What is to run, and where that begins in the editor's text.
  get chosen() {
    const {value: text, selectionStart, selectionEnd} = this.editor;
    const [from, to] = selectionStart < selectionEnd ? [selectionStart, selectionEnd] : [0, text.length];
    return {text, sql: text.slice(from, to).trim(), start: to - text.slice(from, to).trimStart().length};
  }

  async showSchema() {
    this.schema.replaceChildren(...await runSql({sql: TABLES_SQL}).then(
      ({rows}) => rows.length > 0 ? rows.map(schemaEntry) : [note('There are no tables yet.')], error => [note(error.message)]));
  }

  saveText() {
    sessionStorage.setItem('sql', this.editor.value);
  }

  showHistory() {
    this.history.replaceChildren(...readHistory().map(sql => html('li', {}, onceButton(sql, () => this.recall(sql)))));
  }

  // The draft joins the history. Only execCommand() makes a change that Ctrl+Z undoes.
  recall(sql) {
    const draft = this.editor.value.trim();
    if (draft && !readHistory().includes(draft)) remember(draft);
    this.showHistory();
    this.editor.focus();
    this.editor.select();
    document.execCommand('insertText', false, sql);
  }

  onKey(event) {
    if (event.key === 'Escape') this.abort();
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !event.repeat) {
      event.preventDefault();
      this.run();
    }
  }

  async run() {
    const {sql} = this.chosen;
    const statements = statementsOf(sql);
    const allowWrites = this.allowWrites.checked;
    if (this.running) return;
    if (this.live.checked) return this.watch();
    if (allowWrites && !userConfirms(sql, statements, sql === this.written)) return sql === this.written || this.say('Not executed.');
    const isShow = statements.length === 1 && statements[0].tokens[0] === 'SHOW';  // it may need an admin, but never writes
    const ask = allowWrites && !isShow ? ({signal}) => runWrite({sql}, {signal, onDoubt: () => this.say(OUTCOMES.asking)}) :
      options => runSql({sql}, {...options, byUser: true});
    await this.send(ask, allowWrites || isShow, (result, i) => resultSection(result, i, statements[i]));
    if (this.signedIn.aborted) return;
    if (allowWrites && !this.element.isConnected) announce(`Query: ${this.state.textContent}`);
    if (allowWrites && statements.some(({tokens}) => ['CREATE', 'ALTER', 'DROP'].includes(tokens[0]))) this.showSchema();
  }

  abort() {
    this.running?.abort();
    this.stopWatching();
  }

  stopWatching() {
    if (!this.watching) return;
    this.watching.abort();
    this.watching = null;
    this.cancel.disabled = true;
    this.say('The result is no longer live.');
  }

  close() {
    this.stopWatching();
    this.allowWrites.checked = this.live.checked = false;
  }

  // The new tables keep the scroll positions of the old ones.
  showLive({results, node}) {
    const tables = () => [...this.results.querySelectorAll('.scroll')];
    const places = tables().map(table => [table.scrollLeft, table.scrollTop]);
    this.results.replaceChildren(...results.map((result, i) => resultSection(result, i)));
    tables().forEach((table, i) => places[i] && table.scrollTo(...places[i]));
    this.say(`Live on ${node}.`);
  }

  async watch() {
    const {chosen} = this;
    if (!chosen.sql) return;
    this.begin(chosen.sql);
    const {signal} = this.watching = new AbortController();
    const error = await watchSql(chosen.sql, {
      signal, onAnswer: answer => this.showLive(answer),
      onRetry: ({message}) => this.say(`Reconnecting: ${message}.`, 'banner warn'),
    }).catch(reason => reason);
    if (signal.aborted) return;
    this.stopWatching();
    this.showPlace(error, chosen, '');
    this.say(`${error.code ?? 'Error'}: ${error.message}.`, 'banner bad');
  }

  explain() {
    if (this.running) return;
    if (statementsOf(this.chosen.sql).length > 1) {
      this.stopWatching();
      this.results.replaceChildren();
      return this.say('Plan takes one statement. Select it in the editor.', 'banner warn');
    }
    this.send(options => explain(this.chosen.sql, options), this.allowWrites.checked, planSection);
  }

  say(text, className = '') {
    setText(this.state, text);
    this.state.className = className;
  }

  // A selection stays as it is: it decides what runs next.
  showPlace(error, {text, sql, start}, prefix) {
    const place = placeOf(error, prefix + sql);
    if (place === undefined) return;
    const index = start + Math.max(0, place - prefix.length);
    this.results.replaceChildren(placeSection(text, index, error));
    if (this.editor.value === text && this.editor.selectionStart === this.editor.selectionEnd) this.editor.setSelectionRange(index, index);
  }

  // Without allowWrites the request has lowered its own role, which is the role that the server's message names.
  sayFailure(error, allowWrites, sql) {
    const isLocked = !allowWrites && error.reason === 'role' && statementsOf(sql).some(mayWrite);
    if (this.running.signal.aborted) this.say('Cancelled.');
    else if (isLocked) this.say('Not executed: “Allow writes” is off.', 'banner bad');
    else this.say(`${error.code ?? 'Error'}: ${error.message}.`, 'banner bad');
    if (error.settled) this.state.append(` ${OUTCOMES[error.settled]}`);
  }

  begin(sql) {
    this.stopWatching();
    this.written = null;
    announce('');
    remember(sql);
    this.showHistory();
    this.cancel.disabled = false;
    this.results.replaceChildren();
    this.say('Running…');
  }

  async send(ask, allowWrites, section) {
    const {chosen} = this;
    if (this.running || !chosen.sql) return;
    this.begin(chosen.sql);
    this.running = new AbortController();
    try {
      const answer = await ask({allowWrites, signal: this.running.signal});
      this.results.replaceChildren(answer.warning ? banner('warn', answer.warning) : '', ...answer.results.map(section));
      if (answer.results.some(result => result.rows_affected > 0)) this.written = chosen.sql;
      if (answer.settled) this.say(OUTCOMES[answer.settled]);
      else this.say(answer.cut ? 'The answer is long; only its beginning was read.' :
        `Done in ${duration(answer.time_ms)} on ${answer.node}.`);
    } catch (error) {
      this.showPlace(error, chosen, section === planSection ? PLAN_PREFIX : '');
      this.sayFailure(error, allowWrites, chosen.sql);
      if (error.settled && error.settled !== 'revoked') this.written = chosen.sql;
    }
    this.running = null;
    this.cancel.disabled = true;
  }
}

let page = null;

export function create() {
  if (!page || page.signedIn.aborted) page = new QueryPage();
  page.showSchema();
  return page;
}
