// rows.js - the rows of one table by page, with sorting, filters, foreign keys as links, and buttons to edit and export.
import {resultTable, runSql, valueText} from './answer.js';
import {signInId} from './api.js';
import {exportCsv} from './csv.js';
import {announce, button, choice, counted, grouped, html, note, onceButton, setText} from './dom.js';
import {editRow, isIdentifiable} from './edit.js';
import {OPERATORS, UNARY, anyColumnCondition, condition, isParsed} from './filter.js';
import {quoted} from './sql.js';

const PAGE_ROWS = 50;
const COUNT_TIMEOUT_MS = 10e3;
const SAMPLES = 20;

// Why the user cannot change the table's rows, or undefined.
function editingHint({obstacle, keys, rowidName}, mayWrite) {
  if (obstacle) return obstacle;
  if (!mayWrite) return 'Editing needs a token with the role write.';
  if (keys.length === 0 && !rowidName) return 'Rows cannot be edited: the table has no primary key or usable rowid.';
  return undefined;
}

export const tableLink = (...parts) => ['#tables', ...parts.map(encodeURIComponent)].join('/');

export class RowBrowser {
  starts = [0];  // the offsets of the pages up to the one shown; a page of large values has fewer rows
  end = 0;
  order = null;  // {column: its index, descending}
  applied = [];  // the filters of the rows shown: {column: its name, or '' for any, operator, text}
  where = null;  // a promise of their SQL
  loading = null;  // the AbortControllers of the requests for the page, the count and the export
  counting = null;
  exporting = null;
  content = html('div', {id: 'rows'});
  range = html('span');
  total = html('span');
  previous = button('Previous', () => this.turn(this.previous, () => this.starts.pop()));
  next = button('Next', () => this.turn(this.next, () => this.starts.push(this.end)));
  save = onceButton('Save as CSV', () => this.exporting ? this.exporting.abort() : this.export());
  filters = html('div');
  outcome = html('span', {role: 'status'});

  // source: see structure.js. wanted: the [column, value] that a foreign key leads to, or []. view: the URLSearchParams
  // of saveView().
  constructor(source, {wanted: [column, value], view, mayWrite, onWrite}) {
    const hint = editingHint(source, mayWrite);
    const canAdd = mayWrite && !source.obstacle;
    Object.assign(this, {source, onWrite, canEdit: !hint});
    this.element = html('div', {},
      html('form', {class: 'toolbar', onsubmit: event => {
        event.preventDefault();
        this.filter();
      }}, this.filters, html('button', {}, 'Filter'),
        button('Add filter', () => this.addFilter().firstChild.focus())),
      html('div', {class: 'title'}, html('div', {class: 'toolbar'}, canAdd && button('Add row', () => this.edit(null)),
        this.save, this.outcome, hint && note(hint)),
      html('div', {class: 'toolbar'}, html('span', {role: 'status'}, this.range, this.total), this.previous, this.next)), this.content);
    const filters = value !== undefined ? [{column, operator: 'is exactly', text: value}] :
      view.getAll('is').map((operator, i) => ({column: view.getAll('column')[i], operator, text: view.getAll('value')[i]}));
    for (const filter of filters.length > 0 ? filters : [{}]) this.addFilter(filter);
    const sorted = source.columns.findIndex(({name}) => name === view.get('sort'));
    if (sorted >= 0) this.order = {column: sorted, descending: view.has('descending')};
    this.filter();
  }

  // Returns its element, whose read() returns the filter. An address may name a column that no longer exists.
  addFilter({column = '', operator = OPERATORS[0], text = ''} = {}) {
    const isFirst = !this.filters.firstChild;
    const names = [...new Set(['', ...this.source.columns.map(({name}) => name), column])];
    const columns = choice('Column', names.map(name => name || 'Any column'));
    const operators = choice('Comparison', OPERATORS);
    const input = html('input', {id: isFirst && 'filter', type: 'search', placeholder: 'Value', 'aria-label': 'Value',
      oninput: () => input.value || this.filter()});
    const row = html('div', {class: 'toolbar'}, columns, operators, input, !isFirst && button('Remove', () => {
      row.remove();
      this.filter();
    }));
    columns.selectedIndex = names.indexOf(column);
    operators.selectedIndex = Math.max(0, OPERATORS.indexOf(operator));
    input.value = text;
    input.disabled = operators.value in UNARY;
    columns.onchange = operators.onchange = () => {
      input.disabled = operators.value in UNARY;
      this.filter();
    };
    row.read = () => ({column: names[columns.selectedIndex], operator: operators.value, text: input.disabled ? '' : input.value});
    this.filters.append(row);
    return row;
  }

  // Puts the filters and the order into the address. main.js drops them once this sign-in has ended.
  saveView() {
    if (!this.element.isConnected) return;
    const view = new URLSearchParams(this.applied.flatMap(({column, operator, text}) => [['column', column], ['is', operator], ['value', text]]));
    if (this.order) view.set('sort', this.source.columns[this.order.column].name);
    if (this.order?.descending) view.set('descending', '1');
    history.replaceState(signInId(), '', tableLink(this.source.name) + (view.size > 0 ? `?${view}` : ''));
  }

  edit(row) {
    const ownSignIn = signInId();
    announce('');
    setText(this.outcome, '');
    editRow(this.source, row, async outcome => {
      if (this.element.isConnected) await this.show();
      if (!this.element.isConnected) return outcome && signInId() === ownSignIn && announce(`${this.source.name}: ${outcome}`);
      setText(this.outcome, outcome);
      this.count();
      if (outcome) this.onWrite();
    }).catch(error => setText(this.outcome, error.message));
  }

  // aria-disabled, unlike disabled, leaves the focus on the button.
  turn(button, move) {
    if (button.ariaDisabled === 'true') return;
    move();
    this.show();
  }

  async samplesOf({name}) {
    const column = `t.${quoted(name)}`;
    const {rows} = await runSql({sql: `SELECT CAST(substr(${column}, 1, 40) AS TEXT) FROM ${quoted(this.source.name)} t
      WHERE ${column} <> '' LIMIT ${SAMPLES}`}, {timeoutMs: COUNT_TIMEOUT_MS}).catch(error => error.code === 'TIMEOUT' ? {rows: []} : Promise.reject(error));
    return rows.flat();
  }

  async conditionOf({column: name, operator, text}) {
    if (!name) return anyColumnCondition(this.source.columns, operator, text);
    const column = this.source.columns.find(other => other.name === name);
    if (!column) throw new Error(`${this.source.name} has no column ${name}`);
    return condition(column, operator, text, isParsed(column, operator) && await this.samplesOf(column));
  }

  filter() {
    this.applied = [...this.filters.children].map(row => row.read()).filter(({operator, text}) => text || operator in UNARY);
    this.where = Promise.all(this.applied.map(filter => this.conditionOf(filter)))
      .then(all => all.length > 0 ? `WHERE ${all.join(' AND ')}` : '');
    this.starts = [0];
    this.saveView();
    this.show();
    this.count();
  }

  // Ascending, descending, then the table's own order.
  async sort(column) {
    const before = this.order?.column === column ? this.order : null;
    this.order = before?.descending ? null : {column, descending: Boolean(before)};
    this.starts = [0];
    this.saveView();
    await this.show();
    this.content.querySelectorAll('th button')[column]?.focus();
  }

  async selectSql(what, rest) {
    return `SELECT ${what} FROM ${quoted(this.source.name)} t ${await this.where} ${rest}`;
  }

  async select(what, rest, options) {
    return runSql({sql: await this.selectSql(what, rest)}, options);
  }

  // Saves the filtered rows of all pages, in the order shown.
  async export() {
    const columns = this.source.columns.map(({name}) => name);
    const {signal} = this.exporting = new AbortController();
    const onProgress = count => setText(this.outcome, `${counted(count, 'row')} so far…`);
    setText(this.save, 'Stop saving');
    onProgress(0);
    try {
      const sql = await this.selectSql(columns.map((name, i) => `t.${quoted(name)} AS c${i}`), this.orderBy());
      const count = await exportCsv({name: this.source.name, columns, sql}, {signal, onProgress});
      setText(this.outcome, `Saved ${counted(count, 'row')}.`);
    } catch (error) {
      setText(this.outcome, signal.aborted ? 'Nothing was saved.' : `Nothing was saved: ${error.message}`);
      this.exporting.abort();
    }
    this.exporting = null;
    setText(this.save, 'Save as CSV');
  }

  async count() {
    this.counting?.abort();
    const {signal} = this.counting = new AbortController();
    setText(this.total, '');
    const text = await this.select('count(*)', '', {signal, timeoutMs: COUNT_TIMEOUT_MS}).then(
      ({rows}) => valueText(rows[0][0]) === '0' ? '' : ` of ${grouped(valueText(rows[0][0]))}`,
      error => error.code ? ` (not counted: ${error.code})` : '');
    if (!signal.aborted) setText(this.total, text);
  }

  // A page selects the columns, and behind them the values that identify a row.
  selected() {
    const {columns, keys, rowidName} = this.source;
    const values = columns.map(({name}) => `t.${quoted(name)}`);
    if (!this.canEdit) return values;
    return [...values, ...keys.map(({name}) => `CAST(t.${quoted(name)} AS BLOB)`), ...rowidName ? [`t.${rowidName}`] : []];
  }

  // Takes a result row of selected().
  rowOf(cells) {
    const {columns, keys} = this.source;
    const keysEnd = columns.length + keys.length;
    return {values: cells.slice(0, columns.length), keyBytes: cells.slice(columns.length, keysEnd), rowid: cells[keysEnd]};
  }

  // Without the primary key, a group would return all rows of one partition before those of the next.
  orderBy() {
    const {columns, keys, placement} = this.source;
    const sorted = new Set([...this.order ? [columns[this.order.column]] : [], ...placement === 'partitioned' ? keys : []]);
    const terms = [...sorted].map(column => `${columns.indexOf(column) + 1}${this.order?.descending ? ' DESC' : ''}`);
    return terms.length > 0 ? `ORDER BY ${terms}` : '';
  }

  table({rows}) {
    const {parents} = this.source;
    const [columns, types] = ['name', 'type'].map(key => this.source.columns.map(column => column[key]));
    const head = (name, i) => html('button', {onclick: () => this.sort(i)}, name,
      this.order?.column === i && (this.order.descending ? ' ▼' : ' ▲'));
    const link = (value, i) => parents.has(columns[i]) && value.$blob === undefined &&
      tableLink(...parents.get(columns[i]), valueText(value));
    const action = row => html('td', {class: 'actions'},
      isIdentifiable(this.source, row) ? button('Edit', () => this.edit(row)) : note('NULL key'));
    const cells = row => this.canEdit ? [...row.values, action(row)] : row.values;
    return resultTable('Rows', {columns: [...columns.map(head), ...this.canEdit ? ['Actions'] : []], types,
      rows: rows.slice(0, PAGE_ROWS).map(row => cells(this.rowOf(row)))}, link);
  }

  async show() {
    const offset = this.starts.at(-1);
    this.loading?.abort();
    const {signal} = this.loading = new AbortController();
    this.previous.ariaDisabled = this.next.ariaDisabled = true;
    setText(this.outcome, '');
    try {
      const answer = await this.select(this.selected(), `${this.orderBy()} LIMIT ${PAGE_ROWS + 1} OFFSET ${offset}`, {signal});
      if (answer.rows.length === 0 && offset > 0) {  // the page's rows were deleted
        this.starts.pop();
        return this.show();
      }
      this.end = offset + Math.min(answer.rows.length, PAGE_ROWS);
      setText(this.range, this.end > offset ? `Rows ${grouped(offset + 1)} to ${grouped(this.end)}` : 'No rows');
      this.content.replaceChildren(this.table(answer));
      this.next.ariaDisabled = answer.rows.length <= PAGE_ROWS && !answer.cut;
    } catch (error) {
      if (signal.aborted) return;
      setText(this.range, '');
      this.content.replaceChildren(html('p', {class: 'banner bad', role: 'alert'}, error.message));
    }
    this.previous.ariaDisabled = offset === 0;
  }
}
