// query.js - the page with the SQL editor. Its text and history are kept in sessionStorage; "allow writes" is not.
import {resultTable, runSql, saveCsv, valueText} from './answer.js';
import {get} from './api.js';
import {counted, duration, html, note} from './dom.js';

const ROWS_MAX = 1000;
const CELLS_MAX = 20000;
const HISTORY_MAX = 30;
const HISTORY_LENGTH_MAX = 50000;
const OUTCOME_TRIES = 20;
const UNCERTAIN_CODES = ['UNREACHABLE', 'REMOTE_ERROR', 'NO_QUORUM', 'TIMEOUT'];

const button = (label, onclick, attributes) => html('button', {onclick, ...attributes}, label);
const readHistory = () => JSON.parse(sessionStorage.getItem('history') ?? '[]');

function remember(sql) {
  if (sql.length > HISTORY_LENGTH_MAX) return;
  sessionStorage.setItem('history', JSON.stringify([...new Set([sql, ...readHistory()])].slice(0, HISTORY_MAX)));
}

function resultSection({columns, rows, row_count: total, rows_affected: changed, message}, i) {
  if (!columns?.length) return html('p', {}, message ?? `${counted(changed ?? 0, 'row')} changed.`);
  const shown = {columns, rows: rows.slice(0, Math.min(ROWS_MAX, Math.ceil(CELLS_MAX / columns.length)))};
  const count = counted(shown.rows.length, 'row');
  return html('div', {},
    html('div', {class: 'title'},
      note(total === shown.rows.length ? count : `The first ${count} only; grizzly export saves all of them.`),
      button('Save as CSV', () => saveCsv(shown))),
    resultTable(`Result ${i + 1}`, shown));
}

function planSection({rows}) {
  const depths = new Map();
  const lines = rows.map(row => row.map(valueText)).map(([id, parent, , detail]) => {
    depths.set(id, (depths.get(parent) ?? -1) + 1);
    return '   '.repeat(depths.get(id)) + detail;
  });
  return html('pre', {class: 'card'}, lines.join('\n') || 'This statement has no plan.');
}

// A browser repeats a request by itself when a kept connection breaks. The server takes no id for these statements.
function newRequestId(sql) {
  if (/^(?:\s|--.*\n|\/\*(?:[^*]|\*(?!\/))*\*\/)*(VACUUM|ADD|REMOVE)\b/i.test(sql)) return undefined;
  return [Date.now(), ...crypto.getRandomValues(new Uint32Array(2))].join('-');
}

async function outcomeOf(requestId) {
  for (let tries = 0; tries < OUTCOME_TRIES; tries++) {
    await new Promise(resolve => setTimeout(resolve, 200));
    const {state} = await get(`/writes/${requestId}`).catch(() => ({}));
    if (!state) break;
    if (state !== 'pending') return state === 'committed' ? 'The write was committed.' : 'Nothing was written.';
  }
  return `The write may still be committed; GET /writes/${requestId} will tell.`;
}

class QueryPage {
  running = null;  // the AbortController of the request under way
  editor = html('textarea', {
    id: 'sql', rows: 7, spellcheck: 'false', autocapitalize: 'off', 'aria-label': 'SQL', 'data-focus': '',
    placeholder: 'SELECT name FROM sqlite_schema', oninput: () => this.saveText(),
  }, sessionStorage.getItem('sql'));
  allowWrites = html('input', {id: 'allow-writes', type: 'checkbox'});
  cancel = button('Cancel', () => this.running?.abort(), {disabled: ''});
  state = html('p', {id: 'state', role: 'status'});
  results = html('div', {id: 'results'});
  history = html('ol', {class: 'history'});
  element = html('div', {tabindex: -1, onkeydown: event => this.onKey(event)},
    html('h1', {}, 'Query'), this.editor,
    html('div', {class: 'toolbar'},
      button('Run', () => this.run(), {class: 'primary'}), button('Plan', () => this.explain()), this.cancel,
      html('label', {}, this.allowWrites, ' Allow writes'), note('Ctrl+Enter runs the text or the selection. Esc cancels.')),
    this.state, this.results, html('details', {}, html('summary', {}, 'History'), this.history));

  constructor() {
    this.showHistory();
  }

  get sql() {
    const {value, selectionStart, selectionEnd} = this.editor;
    return (value.slice(selectionStart, selectionEnd) || value).trim();
  }

  saveText() {
    sessionStorage.setItem('sql', this.editor.value);
  }

  showHistory() {
    this.history.replaceChildren(...readHistory().map(sql => html('li', {}, button(sql, () => {
      this.editor.value = sql;
      this.editor.focus();
      this.saveText();
    }))));
  }

  onKey(event) {
    if (event.key === 'Escape') this.running?.abort();
    if (event.key === 'Enter' && (event.ctrlKey || event.metaKey) && !event.repeat) {
      event.preventDefault();
      this.run();
    }
  }

  run() {
    const {sql} = this;
    const allowWrites = this.allowWrites.checked;
    this.send({sql, request_id: allowWrites ? newRequestId(sql) : undefined}, allowWrites, resultSection);
  }

  // As an entry of statements the text must be one statement, so nothing behind it runs.
  explain() {
    this.send({statements: [{sql: `EXPLAIN QUERY PLAN ${this.sql}`}]}, this.allowWrites.checked, planSection);
  }

  say(text, className = '') {
    Object.assign(this.state, {textContent: text, className});
  }

  async sayFailure(error, requestId) {
    if (this.running.signal.aborted) this.say('Cancelled.');
    else this.say(`${error.code ?? 'Error'}: ${error.message}.`, 'banner bad');
    if (error.code === 'FORBIDDEN' && !this.allowWrites.checked) this.state.append(' “Allow writes” is off.');
    if (requestId && UNCERTAIN_CODES.includes(error.code)) this.state.append(` ${await outcomeOf(requestId)}`);
  }

  async send(body, allowWrites, section) {
    if (this.running || !this.sql) return;
    remember(this.sql);
    this.showHistory();
    this.running = new AbortController();
    this.cancel.disabled = false;
    this.results.replaceChildren();
    this.say('Running…');
    try {
      const answer = await runSql(body, {allowWrites, signal: this.running.signal});
      this.results.replaceChildren(...answer.results.map(section));
      this.say(answer.cut ? 'The answer is long; only its beginning was read.' :
        `Done in ${duration(answer.time_ms)} on ${answer.node}.`);
    } catch (error) {
      await this.sayFailure(error, body.request_id);
    }
    this.running = null;
    this.cancel.disabled = true;
  }
}

export const create = () => new QueryPage();
