// rows.js - the rows of one table by page, with sorting, filters, foreign keys as links, and buttons to edit and export.
import {resultTable, runSql, valueText} from './answer.js';
import {exportCsv} from './csv.js';
import {button, choice, counted, grouped, html, note, setText} from './dom.js';
import {editRow, isIdentifiable} from './edit.js';
import {containsSql, literal, quoted} from './sql.js';
import {NUMBERS, usualKind} from './values.js';

const PAGE_ROWS = 50;
const COUNT_TIMEOUT_MS = 10e3;
const NUMBER_OR_BLOB = /^(-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?|x'([\da-f]{2})*')$/i;
const UNARY = {'is NULL': 'IS NULL', 'is not NULL': 'IS NOT NULL', 'is empty': "= ''"};
const OPERATORS = ['contains', 'equals', 'differs from', '<', '<=', '>', '>=', ...Object.keys(UNARY)];

// A column without a type does not convert the text, so a number or blob is also compared as one.
function operand(text, type) {
  if (usualKind({type}) === 'boolean' && /^(true|false)$/i.test(text)) return /^t/i.test(text) ? '1' : '0';
  return NUMBER_OR_BLOB.test(text) && !/CHAR|CLOB|TEXT/i.test(type) ? text : literal(text);
}

// A text that spells a number, such as strftime('%d') gives, compares as that number: '9' is less than 10.
const textOrder = (column, operator, number) => `iif(CAST(${column} AS NUMERIC) = ${column},
  CAST(${column} AS NUMERIC) ${operator} ${number}, CAST(${column} AS TEXT) ${operator} ${literal(number)})`;

function condition({name, type}, operator, text) {
  const column = `t.${quoted(name)}`;
  const value = operand(text, type);
  const equals = `${column} IN (${literal(text)}, ${value})`;
  // SQLite sorts every text after every number, so a date or a view's text is compared with the text as typed.
  if (/^[<>]/.test(operator) && value === text && !/^x/i.test(text) && !NUMBERS.includes(usualKind({type}))) {
    return `iif(typeof(${column}) = 'text', ${textOrder(column, operator, text)}, ${column} ${operator} ${value})`;
  }
  return {contains: containsSql(column, text), equals, 'differs from': `(${equals}) IS NOT 1`}[operator] ??
    `${column} ${UNARY[operator] ?? `${operator} ${value}`}`;
}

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
  where = '';
  loading = null;  // the AbortControllers of the requests for the page, the count and the export
  counting = null;
  exporting = null;
  content = html('div', {id: 'rows'});
  range = html('span');
  total = html('span');
  previous = button('Previous', () => this.turn(this.previous, () => this.starts.pop()));
  next = button('Next', () => this.turn(this.next, () => this.starts.push(this.end)));
  save = button('Save as CSV', () => this.exporting ? this.exporting.abort() : this.export());
  filters = html('div');
  outcome = html('span', {role: 'status'});

  // source: see structure.js. wanted: the [column, value] to begin with, or [].
  constructor(source, {wanted: [column, value], mayWrite, onWrite}) {
    const hint = editingHint(source, mayWrite);
    const canAdd = mayWrite && !source.obstacle;
    Object.assign(this, {source, onWrite, canEdit: !hint});
    this.element = html('div', {},
      html('form', {class: 'toolbar', onsubmit: event => this.filter(event)}, this.filters, html('button', {}, 'Filter'),
        button('Add filter', () => this.addFilter()[0].focus())),
      html('div', {class: 'title'}, html('div', {class: 'toolbar'}, canAdd && button('Add row', () => this.edit(null)),
        this.save, this.outcome, hint && note(hint)),
      html('div', {class: 'toolbar'}, html('span', {role: 'status'}, this.range, this.total), this.previous, this.next)), this.content);
    const [columns, operator, text] = this.addFilter();
    if (value !== undefined) {
      columns.selectedIndex = source.columns.findIndex(({name}) => name === column) + 1;
      operator.value = 'equals';
      text.value = value;
    }
    this.filter();
  }

  // Returns its controls.
  addFilter() {
    const isFirst = !this.filters.firstChild;
    const operator = choice('Comparison', OPERATORS);
    const text = html('input', {id: isFirst && 'filter', type: 'search', placeholder: 'Value', 'aria-label': 'Value',
      oninput: () => text.value || this.filter()});
    const row = html('div', {class: 'toolbar', onchange: () => text.disabled = operator.value in UNARY},
      choice('Column', ['Any column', ...this.source.columns.map(({name}) => name)]), operator, text, !isFirst && button('Remove', () => {
        row.remove();
        this.filter();
      }));
    this.filters.append(row);
    return row.children;
  }

  edit(row) {
    setText(this.outcome, '');
    editRow(this.source, row, async outcome => {
      await this.show();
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

  filter(event) {
    const {columns} = this.source;
    const all = [...this.filters.children].flatMap(({children: [{selectedIndex: index}, {value: operator}, {value: text}]}) => {
      if (!text && !UNARY[operator]) return [];
      const tests = (index > 0 ? [columns[index - 1]] : columns).map(column => condition(column, operator, text));
      return tests.length > 1 ? `1 IN (${tests})` : tests;
    });
    event?.preventDefault();
    this.where = all.length > 0 ? `WHERE ${all.join(' AND ')}` : '';
    this.starts = [0];
    this.show();
    this.count();
  }

  // Ascending, descending, then the table's own order.
  async sort(column) {
    const before = this.order?.column === column ? this.order : null;
    this.order = before?.descending ? null : {column, descending: Boolean(before)};
    this.starts = [0];
    await this.show();
    this.content.querySelectorAll('th button')[column]?.focus();
  }

  selectSql(what, rest) {
    return `SELECT ${what} FROM ${quoted(this.source.name)} t ${this.where} ${rest}`;
  }

  select(what, rest, options) {
    return runSql({sql: this.selectSql(what, rest)}, options);
  }

  // Saves the filtered rows of all pages, in the order shown.
  async export() {
    const columns = this.source.columns.map(({name}) => name);
    const sql = this.selectSql(columns.map((name, i) => `t.${quoted(name)} AS c${i}`), this.orderBy());
    const {signal} = this.exporting = new AbortController();
    const onProgress = count => setText(this.outcome, `${counted(count, 'row')} so far…`);
    setText(this.save, 'Stop saving');
    onProgress(0);
    try {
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
      ({rows}) => valueText(rows[0][0]) === '0' ? '' : ` of ${grouped(valueText(rows[0][0]))}`, error => ` (not counted: ${error.code})`);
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
    try {
      const answer = await this.select(this.selected(), `${this.orderBy()} LIMIT ${PAGE_ROWS + 1} OFFSET ${offset}`, {signal});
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
