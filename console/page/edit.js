// edit.js - the dialog that adds a row, or changes or deletes one by its primary key. Values are always parameters.
import {isInDoubt, newRequestId, outcomeOf, runSql, valueText, vectorText, vectorType} from './answer.js';
import {deleteQuestion} from './cascade.js';
import {banner, button, choice, html, note, showDialog, update} from './dom.js';
import {quoted} from './sql.js';

const REAL = /^[-+]?((\d+\.?\d*|\.\d+)(e[-+]?\d+)?|Inf)$/i;
const INTEGER = /^[-+]?\d+$/;
const ISO_DAY = /\d{4}-(0[1-9]|1[0-2])-(0[1-9]|[12]\d|3[01])/.source;
const ISO_TIME = /([01]\d|2[0-4]):[0-5]\d(:[0-5]\d(\.\d+)?)? ?(Z|[-+]\d\d:\d\d)?/.source;
const ISO_DATE = new RegExp(`^(${ISO_DAY}([ T]${ISO_TIME})?|${ISO_TIME})$`);

// The kind of value that a declared type calls for. The first four rules are SQLite's. All other types have NUMERIC
// affinity, which silently keeps a text that is no number, so the name must tell what the column is for.
const KINDS = [[/INT/i, 'integer'], [/CHAR|CLOB|TEXT/i, 'text'], [/BLOB/i, 'blob'], [/REAL|FLOA|DOUB/i, 'real'],
  [/BOOL|^BIT(\(1\))?$/i, 'boolean'], [/\bNUM|DEC|MONEY|CURRENCY|FIXED|SERIAL|YEAR/i, 'number'], [/DATE|TIME/i, 'date'],
  [/BINARY|BYTEA/i, 'blob'], [/^/, 'text']];
const STORAGE_CLASSES = ['text', 'integer', 'real', 'blob', 'NULL'];
const NUMBERS = ['integer', 'real', 'number', 'boolean'];

// Each returns the parameter for a text, or false.
const PARSERS = {
  text: text => text,
  integer: text => INTEGER.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text) && {$int: String(BigInt(text))},
  real(text) {
    const number = Number(text);
    if (!REAL.test(text)) return false;
    if (!Number.isFinite(number)) return /f$/i.test(text) && {$real: text[0] === '-' ? '-inf' : 'inf'};
    return JSON.rawJSON?.(number.toExponential()) ?? number;
  },
  number: text => INTEGER.test(text) ? PARSERS.integer(text) : PARSERS.real(text),
  boolean: text => PARSERS.integer(text.replace(/^(true|t|yes|y|on)$/i, '1').replace(/^(false|f|no|n|off)$/i, '0')),
  date: text => ISO_DATE.test(text) && text,
  blob(text) {
    const hex = text.replace(/^x'(.*)'$/i, '$1');
    return !/[^\da-f]/i.test(hex) && hex.length % 2 === 0 && {$blob: btoa(hex.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16))))};
  },
  vector: (text, type) => text.split(',').length === vectorType(type).length && text,
  NULL: () => null,
};
const EXPECTED = {integer: 'a 64-bit integer', real: 'a number such as 12.5', number: 'a number such as 12.5', boolean: 'true or false',
  date: 'a date or time such as 2026-01-31 17:05:00', blob: 'pairs of hex digits', vector: 'a vector of the column’s length'};

function kindOf(value) {
  if (value === null) return 'NULL';
  if (typeof value === 'string') return 'text';
  if (value.$blob !== undefined) return 'blob';
  return /^-?\d+$/.test(valueText(value)) ? 'integer' : 'real';
}

// The kind as which an edit of the value is read, unless the user chooses another. usual is the column's kind.
function kindToEdit(value, usual) {
  const stored = kindOf(value);
  if (stored === 'NULL' || (stored === 'text' && NUMBERS.includes(usual))) return usual;
  const fits = ['number', 'boolean', 'date'].includes(usual) && PARSERS[usual](valueText(value)) !== false;
  return fits ? usual : stored;
}

// The server sends U+FFFD for bytes that are not UTF-8, so such a text is compared by its bytes.
const isInexact = value => typeof value === 'string' && value.includes('\ufffd');

class Field {
  // value is undefined in a new row.
  constructor(column, value, bytes) {
    const {name, type, fallback, isKey, isGenerated, isPartitionKey} = column;
    const vector = vectorText(value, type);
    const isNew = value === undefined;
    const usual = vectorType(type) ? 'vector' : KINDS.find(([pattern]) => pattern.test(type))[1];
    const kind = choice(`Type of ${name}`, [...new Set([...STORAGE_CLASSES, usual]), ...isNew ? ['default'] : []]);
    const input = html('textarea', {rows: 1, spellcheck: 'false', autocapitalize: 'off', 'aria-label': name});
    const hasNoText = () => ['NULL', 'default'].includes(kind.value);
    kind.value = isNew ? 'default' : vector ? 'vector' : kindOf(value);
    input.value = hasNoText() ? '' : vector ?? valueText(value);
    input.disabled = kind.disabled = isGenerated || (isPartitionKey && !isNew);
    let isKindChosen = false;
    const showKind = () => {
      if (hasNoText()) input.value = '';
      input.placeholder = {NULL: 'NULL', default: fallback ?? '', text: 'empty text'}[kind.value] ?? EXPECTED[kind.value];
    };
    kind.onchange = () => {
      isKindChosen = true;
      showKind();
    };
    input.oninput = () => {
      if (hasNoText()) kind.value = usual;
      else if (!isKindChosen && !isNew && !vector) kind.value = kindToEdit(value, usual);
      showKind();
    };
    showKind();
    Object.assign(this, {column, value, bytes, kind, input, name: quoted(name), initial: [kind.value, input.value]});
    this.elements = [html('div', {}, name, note([type, isKey && 'primary key', isPartitionKey && 'partition key', isGenerated && 'generated']
      .filter(Boolean).join(', '))), kind, input];
  }

  get isChanged() {
    return this.kind.value !== this.initial[0] || this.input.value !== this.initial[1];
  }

  // These two return SQL. A textarea turns every line end into LF, so the value's own is put back.
  newValue(bind) {
    const {kind: {value: kind}, input: {value: text}, column: {name, type}} = this;
    const [end = '\n', otherEnd] = new Set(String(this.value).match(/\r\n?|\n/g));
    if (kind === 'text' && text && (otherEnd || isInexact(this.value)) &&
      !confirm('Mixed line ends and invalid UTF-8 will be replaced. Save?')) throw new Error('Not saved');
    const param = PARSERS[kind](kind === 'text' ? text.replaceAll('\n', end) : text.trim(), type);
    if (param === false) throw new Error(`${name} must be ${EXPECTED[kind]}, or have another type`);
    return kind === 'vector' ? `vector${vectorType(type).bits}(${bind(param)})` : bind(param);
  }

  oldValue(bind) {
    const {value} = this;
    if (isInexact(value)) return `CAST(${bind(this.bytes)} AS TEXT)`;
    return bind(value?.$number ? PARSERS[kindOf(value)](value.$number) : value);
  }
}

// build(bind) returns the SQL; bind(value) returns a placeholder.
function statement(build) {
  const params = [];
  return {sql: build(value => params.push(value) && '?'), params};
}

// table: see RowBrowser. row has the values and then the bytes of the keys, or is [] for a new row.
export async function editRow(table, row, onEnd) {
  const {name, columns, hasConflictClause} = table;
  const keyBytes = row.slice(columns.length);
  const fields = columns.map((column, i) => new Field(column, row[i], column.isKey ? keyBytes.shift() : null));
  const keys = fields.filter(field => field.column.isKey);
  const [target, policy] = [quoted(name), hasConflictClause ? ' OR ABORT' : ''];  // REPLACE would delete another row
  const isNew = row.length === 0;
  const problem = html('div', {role: 'alert'});
  let isBusy = false;

  // Matches the row only while the guarded fields have the values that the user saw.
  const where = (guarded, bind) => [...keys.map(key => `${key.name} = ${key.oldValue(bind)}`),
    ...[...new Set([...keys, ...guarded])].map(field => `${field.name} IS ${field.oldValue(bind)} COLLATE BINARY`)].join(' AND ');

  async function write(done, build) {
    const requestId = newRequestId();
    if (isBusy) return;
    isBusy = true;
    update(problem, note('Writing…'));
    try {
      const {rows_affected: count} = await runSql({...statement(build), request_id: requestId}, {allowWrites: true, byUser: true});
      if (!count) throw new Error(isNew ? 'A trigger has skipped the row' : 'Not written: the row was changed or deleted meanwhile, or a trigger has skipped it');
      dialog.close();
      onEnd(done);
    } catch (error) {
      update(problem, banner('bad', `${error.message}. `, isInDoubt(error) && await outcomeOf(requestId)));
      onEnd(dialog.open ? '' : problem.textContent);
    }
    isBusy = false;
  }

  function save() {
    const changed = fields.filter(field => field.isChanged);
    if (isNew) {
      write('The row was added.', bind => `INSERT${policy} INTO ${target} ${changed.length === 0 ? 'DEFAULT VALUES' :
        `(${changed.map(field => field.name)}) VALUES (${changed.map(field => field.newValue(bind))})`}`);
    } else if (changed.length > 0) {
      write('The row was saved.', bind =>
        `UPDATE${policy} ${target} SET ${changed.map(field => `${field.name} = ${field.newValue(bind)}`)} WHERE ${where(fields.filter(field => field.isChanged || field.column.isPartitionKey), bind)}`);
    } else dialog.close();
  }

  async function remove() {
    if (isBusy) return;
    isBusy = true;
    update(problem, note('Counting the rows that refer to this one…'));
    const question = await deleteQuestion(table, statement(bind => `SELECT * FROM ${target} WHERE ${where([], bind)}`));
    update(problem);
    isBusy = false;
    if (!dialog.open || !confirm(question)) return;
    write('The row was deleted.', bind => `DELETE FROM ${target} WHERE ${where(fields.filter(field => !field.column.isGenerated), bind)}`);
  }

  for (const field of fields.filter(({value, bytes}) => isInexact(value) && !bytes)) {
    const {rows: [now]} = await runSql(statement(bind => `SELECT ${field.name}, CAST(${field.name} AS BLOB) FROM ${target} WHERE ${where([], bind)}`));
    field.bytes = now?.[0] === field.value ? now[1] : field.value;
  }
  const dialog = showDialog(`${isNew ? 'New row' : 'Row'} of ${name}`, html('div', {class: 'fields'}, fields.map(field => field.elements)), problem,
    html('div', {class: 'title'}, button('Save', save, {class: 'primary'}), !isNew && button('Delete', remove)));
  dialog.querySelector('textarea:enabled')?.focus();
}
