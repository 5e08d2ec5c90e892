// edit.js - the dialog that adds, changes or deletes one row. Values are always parameters.
import {runSql} from './answer.js';
import {deleteQuestion} from './cascade.js';
import {banner, html, note, onceButton, showDialog, update} from './dom.js';
import {Field} from './field.js';
import {quoted} from './sql.js';
import {paramOf} from './values.js';
import {OUTCOMES, runWrite} from './writes.js';

const NOT_ADDED = 'A trigger has skipped the row';
const NOT_WRITTEN = 'Not written: the row was changed or deleted meanwhile, or a trigger has skipped it';

// build(bind) returns the SQL; bind(value) returns a placeholder.
function statement(build) {
  const params = [];
  return {sql: build(value => params.push(value) && '?'), params};
}

const hasKey = (table, {keyBytes}) => table.keys.length > 0 && !keyBytes.includes(null);

// Whether a statement can name this row and no other.
export const isIdentifiable = (table, row) => hasKey(table, row) || Boolean(table.rowidName);

class RowEditor {
  isBusy = false;
  isWriting = false;
  problem = html('div', {role: 'alert'});

  constructor(table, row, onEnd) {
    Object.assign(this, {table, row, onEnd, target: quoted(table.name)});
    this.fields = table.columns.map((column, i) =>
      new Field(column, row?.values[i], row?.keyBytes[table.keys.indexOf(column)]));
    this.stored = this.fields.filter(field => !field.column.isGenerated);
    this.isByRowid = Boolean(row) && !hasKey(table, row);
    this.policy = table.hasConflictClause ? ' OR ABORT' : '';  // REPLACE would delete another row
  }

  // Matches the row only while the guarded fields have the values that the user saw. The partition key is part of the
  // row's name, because two partitions can have the same id. A key is compared twice: with its own collation, which
  // lets SQLite use the index, and exactly.
  where(guarded, bind) {
    const isKey = ({column}) => column.keyPosition || column.isPartitionKey;
    const keys = this.isByRowid ? [] : this.fields.filter(isKey);
    return [
      ...this.isByRowid ? [`${this.table.rowidName} = ${bind(paramOf(this.row.rowid))}`] : [],
      ...keys.filter(({value}) => value !== null).map(key => `${key.name} = ${key.oldValue(bind)}`),
      ...[...new Set([...keys, ...guarded])].map(field => `${field.name} IS ${field.oldValue(bind)} COLLATE BINARY`),
    ].join(' AND ');
  }

  select(what) {
    return statement(bind => `SELECT ${what} FROM ${this.target} WHERE ${this.where([], bind)}`);
  }

  // If the text has changed meanwhile, its guard is left with a value that does not match.
  async readInexactBytes() {
    for (const field of this.fields.filter(({isInexact, bytes}) => isInexact && !bytes)) {
      const {rows: [now]} = await runSql(this.select(`${field.name}, CAST(${field.name} AS BLOB)`));
      field.bytes = now?.[0] === field.value ? now[1] : field.value;
    }
  }

  // The dialog stays open only if nothing was written, so that a second Save makes no duplicate.
  async write(done, build) {
    if (this.isBusy) return;
    this.isBusy = this.isWriting = true;
    update(this.problem, note('Writing…'));
    try {
      const answer = await runWrite(statement(build), {onDoubt: () => update(this.problem, note(OUTCOMES.asking))});
      if (!answer.rows_affected) throw new Error(this.row ? NOT_WRITTEN : NOT_ADDED);
      this.dialog.close();
      this.onEnd(done);
    } catch ({message, settled}) {
      update(this.problem, banner('bad', `${message}. `, OUTCOMES[settled]));
      if (settled && settled !== 'revoked') this.dialog.close();
      this.onEnd(this.dialog.open && this.dialog.isConnected ? '' : this.problem.textContent);
    }
    this.isBusy = this.isWriting = false;
  }

  insert(changed) {
    const values = bind => changed.length === 0 ? 'DEFAULT VALUES' :
      `(${changed.map(field => field.name)}) VALUES (${changed.map(field => field.newValue(bind))})`;
    this.write('The row was added.', bind => `INSERT${this.policy} INTO ${this.target} ${values(bind)}`);
  }

  // After a DELETE or a VACUUM, the rowid can belong to another row, so all fields must be as the user saw them.
  change(changed) {
    const guarded = this.isByRowid ? this.stored : changed;
    const assignments = bind => changed.map(field => `${field.name} = ${field.newValue(bind)}`);
    this.write('The row was saved.', bind =>
      `UPDATE${this.policy} ${this.target} SET ${assignments(bind)} WHERE ${this.where(guarded, bind)}`);
  }

  get changed() {
    return this.fields.filter(field => field.isChanged);
  }

  save() {
    const {changed} = this;
    if (this.isBusy) return;
    if (!this.row) this.insert(changed);
    else if (changed.length > 0) this.change(changed);
    else this.dialog.close();
  }

  async remove() {
    if (this.isBusy) return;
    const {rowidName} = this.table;
    this.isBusy = true;
    update(this.problem, note('Counting the rows that refer to this one…'));
    let question;
    try {
      question = await deleteQuestion(this.table, this.select(rowidName ? `*, ${rowidName} AS ${rowidName}` : '*'));
      update(this.problem);
    } catch (error) {
      update(this.problem, banner('bad', `Not deleted: ${error.message}.`));
    }
    this.isBusy = false;
    if (!question || !this.dialog.open || !this.dialog.isConnected || !confirm(question)) return;
    this.write('The row was deleted.', bind => `DELETE FROM ${this.target} WHERE ${this.where(this.stored, bind)}`);
  }

  // Enter adds a line only with Shift, or to a text that has several already.
  onKey(event) {
    const {key, target, shiftKey, ctrlKey, metaKey} = event;
    if (key !== 'Enter' || event.isComposing || !target.matches('textarea')) return;
    if (!ctrlKey && !metaKey && (shiftKey || target.value.includes('\n'))) return;
    event.preventDefault();
    if (!event.repeat && this.changed.length > 0) this.save();
  }

  closeQuestion() {
    if (this.isWriting) return 'The write is under way, and goes on if you close this. Close?';
    return this.changed.length > 0 && 'Discard your changes to this row?';
  }

  open() {
    this.dialog = showDialog(`${this.row ? 'Row' : 'New row'} of ${this.table.name}`,
      html('div', {class: 'fields', onkeydown: event => this.onKey(event)}, this.fields.map(field => field.element)),
      html('div', {class: 'foot'}, this.problem, html('div', {class: 'title'},
        html('div', {class: 'toolbar'}, onceButton('Save', () => this.save(), {class: 'primary'}), note('Shift+Enter adds a line.')),
        this.row && onceButton('Delete', () => this.remove()))));
    this.dialog.closeQuestion = () => this.closeQuestion();
    this.dialog.querySelector('textarea:enabled')?.focus();
  }
}

// table: see structure.js. row: {values, keyBytes, rowid}, or null for a new row. onEnd(outcome) follows each attempt
// to write; outcome is empty while the dialog still shows it.
export async function editRow(table, row, onEnd) {
  const editor = new RowEditor(table, row, onEnd);
  await editor.readInexactBytes();
  editor.open();
}
