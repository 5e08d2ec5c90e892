// rows.js - the rows of one table by page, with sorting, a filter, and foreign keys as links.
import {resultTable, runSql, valueText} from './answer.js';
import {grouped, html, setText} from './dom.js';
import {quoted} from './sql.js';

const PAGE_ROWS = 50;
const COUNT_TIMEOUT_MS = 10e3;
const PLAIN_NUMBER = /^-?(0|[1-9]\d*)(\.\d*[1-9]|\.0)?$/;

export const tableLink = (...parts) => ['#tables', ...parts.map(encodeURIComponent)].join('/');

export class RowBrowser {
  starts = [0];  // the offsets of the pages up to the one shown; a page of large values has fewer rows
  end = 0;
  order = null;  // {column: its index, descending}
  where = {sql: ''};
  loading = null;  // the AbortControllers of the requests for the page and for the count
  counting = null;
  content = html('div', {id: 'rows'});
  range = html('span');
  total = html('span');
  previous = html('button', {onclick: () => this.turn(this.previous, () => this.starts.pop())}, 'Previous');
  next = html('button', {onclick: () => this.turn(this.next, () => this.starts.push(this.end))}, 'Next');
  operator = html('select', {'aria-label': 'Comparison'}, html('option', {}, 'contains'), html('option', {}, 'equals'));
  text = html('input', {id: 'filter', type: 'search', 'aria-label': 'Text to look for', oninput: () => this.text.value || this.filter()});

  // parents: a Map from a column to the [table, column] that it refers to. wanted: [column, value] to begin with, or [].
  constructor(name, columns, parents, [column, value]) {
    Object.assign(this, {name, columns, parents});
    this.column = html('select', {'aria-label': 'Column'}, ['Any column', ...columns].map(label => html('option', {}, label)));
    this.element = html('div', {}, html('div', {class: 'title'},
      html('form', {class: 'toolbar', onsubmit: event => this.filter(event)}, this.column, this.operator, this.text, html('button', {}, 'Filter')),
      html('div', {class: 'toolbar'}, html('span', {role: 'status'}, this.range, this.total), this.previous, this.next)), this.content);
    if (value !== undefined) {
      this.column.selectedIndex = columns.indexOf(column) + 1;
      this.operator.value = 'equals';
      this.text.value = value;
    }
    this.filter();
  }

  // aria-disabled, unlike disabled, leaves the focus on the button.
  turn(button, move) {
    if (button.ariaDisabled === 'true') return;
    move();
    this.show();
  }

  // The text is a parameter. A column without a type does not convert it, so a number is also compared as one.
  filter(event) {
    const text = this.text.value;
    const index = this.column.selectedIndex;
    const tests = (index > 0 ? [this.columns[index - 1]] : this.columns).map(quoted).map(column => this.operator.value === 'equals' ?
      `t.${column} IN (:text${PLAIN_NUMBER.test(text) ? `, ${text}` : ''})` : `instr(lower(t.${column}), lower(:text)) > 0`);
    event?.preventDefault();
    this.where = text ? {sql: `WHERE ${tests.length > 1 ? `1 IN (${tests})` : tests}`, params: {text}} : {sql: ''};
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

  select(what, rest, options) {
    return runSql({sql: `SELECT ${what} FROM ${quoted(this.name)} t ${this.where.sql} ${rest}`, params: this.where.params}, options);
  }

  async count() {
    this.counting?.abort();
    const {signal} = this.counting = new AbortController();
    setText(this.total, '');
    const text = await this.select('count(*)', '', {signal, timeoutMs: COUNT_TIMEOUT_MS}).then(
      ({rows}) => valueText(rows[0][0]) === '0' ? '' : ` of ${grouped(valueText(rows[0][0]))}`, error => ` (not counted: ${error.code})`);
    if (!signal.aborted) setText(this.total, text);
  }

  table({columns, rows}) {
    const head = (name, i) => html('button', {onclick: () => this.sort(i)}, name,
      this.order?.column === i && (this.order.descending ? ' ▼' : ' ▲'));
    const link = (value, i) => this.parents.has(columns[i]) && value.$blob === undefined &&
      tableLink(...this.parents.get(columns[i]), valueText(value));
    return resultTable('Rows', {columns: columns.map(head), rows: rows.slice(0, PAGE_ROWS)}, link);
  }

  async show() {
    const offset = this.starts.at(-1);
    const order = this.order ? `ORDER BY ${this.order.column + 1} ${this.order.descending ? 'DESC' : ''}` : '';
    this.loading?.abort();
    const {signal} = this.loading = new AbortController();
    this.previous.ariaDisabled = this.next.ariaDisabled = true;
    try {
      const answer = await this.select('*', `${order} LIMIT ${PAGE_ROWS + 1} OFFSET ${offset}`, {signal});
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
