// field.js - one column in the row editor: its controls, and its old and new value as SQL with parameters.
import {valueText, vectorText, vectorType} from './answer.js';
import {choice, html, note} from './dom.js';
import {quoted} from './sql.js';
import {EXPECTED, STORAGE_CLASSES, changesTimeForm, kindOf, kindToEdit, paramOf, parse, usualKind} from './values.js';

const REPLACE_QUESTION = 'Mixed line ends and invalid UTF-8 will be replaced. Save?';

function labelOf({name, type, keyPosition, isPartitionKey, isGenerated}) {
  const facts = [type, keyPosition && 'primary key', isPartitionKey && 'partition key', isGenerated && 'generated'];
  return html('div', {}, name, note(facts.filter(Boolean).join(', ')));
}

export class Field {
  isKindChosen = false;

  // value is undefined in a new row. bytes is the value as a blob, if that is known.
  constructor(column, value, bytes) {
    Object.assign(this, {column, value, bytes, name: quoted(column.name)});
    const isNew = value === undefined;
    const vector = vectorText(value, column.type);
    if (isNew || vector) this.kindToEdit = usualKind(column);
    else this.kindToEdit = kindToEdit(value, column);
    const kinds = new Set([...STORAGE_CLASSES, usualKind(column), this.kindToEdit, ...isNew ? ['default'] : []]);
    this.kind = choice(`Type of ${column.name}`, [...kinds]);
    this.input = html('textarea', {rows: 1, spellcheck: 'false', autocapitalize: 'off', 'aria-label': column.name});
    if (isNew) this.kind.value = 'default';
    else this.kind.value = vector ? 'vector' : kindOf(value);
    this.input.value = this.hasText ? vector ?? valueText(value) : '';
    this.input.disabled = this.kind.disabled = column.isGenerated || (column.isFixed && !isNew);
    this.kind.onchange = () => this.onKindChosen();
    this.input.oninput = () => this.onInput();
    this.showHint();
    this.initial = {kind: this.kind.value, text: this.input.value};
    this.element = html('div', {class: 'field'}, labelOf(column), this.kind, this.input);
  }

  get hasText() {
    return !['NULL', 'default'].includes(this.kind.value);
  }

  get isChanged() {
    return this.kind.value !== this.initial.kind || this.input.value !== this.initial.text;
  }

  // The server sends U+FFFD for bytes that are not UTF-8, so such a text is compared by its bytes.
  get isInexact() {
    return typeof this.value === 'string' && this.value.includes('\ufffd');
  }

  showHint() {
    const hints = {...EXPECTED, NULL: 'NULL', default: this.column.fallback ?? '', text: 'empty text'};
    this.input.placeholder = hints[this.kind.value];
  }

  onKindChosen() {
    this.isKindChosen = true;
    if (!this.hasText) this.input.value = '';
    this.showHint();
  }

  onInput() {
    if (!this.hasText || !this.isKindChosen) this.kind.value = this.kindToEdit;
    this.showHint();
  }

  // A textarea turns every line end into LF, so the value's own is put back.
  typedText() {
    const text = this.input.value;
    if (!['text', 'JSON'].includes(this.kind.value) || text === '') return text;
    const [end = '\n', otherEnd] = new Set(String(this.value).match(/\r\n?|\n/g));
    if ((otherEnd || this.isInexact) && !confirm(REPLACE_QUESTION)) throw new Error('Not saved');
    return text.replaceAll('\n', end);
  }

  confirmTimeForm(param) {
    if (typeof param !== 'string' || !changesTimeForm(this.value, param)) return;
    const question = `The new value of ${this.column.name} has another form than ${this.value}. ` +
      'SQL compares times as text, so filters and sorting can go wrong. Save?';
    if (!confirm(question)) throw new Error('Not saved');
  }

  // These two return SQL; bind(parameter) returns a placeholder.
  newValue(bind) {
    const param = parse(this.typedText(), this.kind.value, this.column);
    this.confirmTimeForm(param);
    const placeholder = bind(param);
    return this.kind.value === 'vector' ? `vector${vectorType(this.column.type).bits}(${placeholder})` : placeholder;
  }

  oldValue(bind) {
    return this.isInexact ? `CAST(${bind(this.bytes)} AS TEXT)` : bind(paramOf(this.value));
  }
}
