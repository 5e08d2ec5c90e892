// values.js - turns the text that a user has typed into a parameter, according to the column's declared type. Pure.
//
// A kind is one of SQLite's storage classes, or a way to read a text that leads to one, such as boolean or date.
import {valueText, vectorType} from './answer.js';

export const STORAGE_CLASSES = ['text', 'integer', 'real', 'blob', 'NULL'];

const REAL = /^[-+]?((\d+\.?\d*|\.\d+)(e[-+]?\d+)?|Inf)$/i;
const INTEGER = /^[-+]?\d+$/;
const TIME = /^([01]\d|2[0-3]):[0-5]\d(:[0-5]\d(\.\d+)?)? ?(Z|[-+]\d\d:\d\d)?$/;
const DAY_AND_TIME = /^(\d{4}-\d\d-\d\d)(?:[ T](.*))?$/;
const FORM_LENGTH_MAX = 100;

// The first match gives the kind that a declared type calls for. SQLite's affinity cannot, because it is NUMERIC for
// BOOLEAN, DECIMAL, DATE and UUID alike, and silently keeps a text that is no number.
const KINDS = [
  [/BOOL|^BIT(\(1\))?$|^TINYINT\(1\)/i, 'boolean'],
  [/INTERVAL|^(MULTI)?POINT/i, 'text'],
  [/INT(EGER|\d+)?\b(?<!POINT)/i, 'integer'],
  [/CHAR|CLOB|TEXT/i, 'text'],
  [/BLOB|BINARY|BYTEA/i, 'blob'],
  [/REAL|FLOA|DOUB/i, 'real'],
  [/\bNUM|DEC|MONEY|CURRENCY|FIXED|SERIAL|YEAR/i, 'number'],
  [/DATE|TIMESTAMP/i, 'date'],
  [/TIME/i, 'time'],
  [/JSON/i, 'JSON'],
];
export const NUMBERS = ['integer', 'real', 'number', 'boolean'];

export const EXPECTED = {
  integer: 'a 64-bit integer',
  real: 'a number such as 12.5',
  number: 'a number such as 12.5',
  boolean: 'true or false',
  date: 'a date such as 2026-01-31 or 2026-01-31 17:05:00',
  time: 'a time such as 17:05:00',
  JSON: 'valid JSON',
  blob: 'pairs of hex digits',
  vector: 'a vector of the column’s length',
};

function parseInteger(text) {
  if (!INTEGER.test(text)) return false;
  const integer = BigInt(text);
  return BigInt.asIntN(64, integer) === integer && {$int: String(integer)};
}

// The exponent makes the server bind 3 as a real.
function parseReal(text) {
  if (!REAL.test(text)) return false;
  const number = Number(text);
  if (!Number.isFinite(number)) return /f$/i.test(text) && {$real: text[0] === '-' ? '-inf' : 'inf'};
  return JSON.rawJSON?.(number.toExponential()) ?? number;
}

function parseBoolean(text) {
  if (/^(true|t|yes|y|on)$/i.test(text)) return parseInteger('1');
  return parseInteger(/^(false|f|no|n|off)$/i.test(text) ? '0' : text);
}

function parseDate(text) {
  const [, day, time] = DAY_AND_TIME.exec(text) ?? [];
  const exists = day !== undefined && new Date(day).toJSON()?.startsWith(day) === true;
  return exists && (time === undefined || TIME.test(time)) && text;
}

// All but the digits and the fraction of a date or time. An offset keeps its digits.
const formOf = text => text.replace(/\.\d+/, '').replace(/(?<=:.*)[-+].*|\d/g, part => part.length > 1 ? part : '0');

// Whether the old value is a date or time that SQL, which compares texts, could not compare with the new one.
export function changesTimeForm(old, text) {
  const isTime = typeof old === 'string' && (parseDate(old) !== false || TIME.test(old));
  return isTime && formOf(old) !== formOf(text.slice(0, FORM_LENGTH_MAX));
}

function parseJson(text) {
  try {
    JSON.parse(text);
    return text;
  } catch {
    return false;
  }
}

function parseBlob(text) {
  const hex = text.replace(/^x'(.*)'$/i, '$1');
  if (/[^\da-f]/i.test(hex) || hex.length % 2 !== 0) return false;
  return {$blob: btoa(hex.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16))))};
}

// Each returns the parameter for a text, or false.
const PARSERS = {
  text: text => text,
  integer: parseInteger,
  real: parseReal,
  number: text => INTEGER.test(text) ? parseInteger(text) : parseReal(text),
  boolean: parseBoolean,
  date: parseDate,
  time: text => TIME.test(text) && text,
  JSON: parseJson,
  blob: parseBlob,
  vector: (text, type) => text.split(',').length === vectorType(type).length && text,
  NULL: () => null,
};

// A column that stores every value as it is given.
const isUntyped = ({type, isStrict}) => type === '' || (isStrict && /^ANY$/i.test(type));

// Whether the column's affinity turns a text that looks like a number into one.
function convertsText(column) {
  if (isUntyped(column)) return false;
  return /INT/i.test(column.type) || !/CHAR|CLOB|TEXT|BLOB/i.test(column.type);
}

const significantDigits = text => text.replace(/e.*|\D/gi, '').replace(/^0+|0+$/g, '');

// A sentence if SQLite would not store what the text says.
function lossOf(text, kind, column) {
  const isFinite = REAL.test(text.trim()) && !/f\s*$/i.test(text);
  if (!isFinite) return undefined;
  const stored = parseInteger(text.trim()).$int ?? String(Number(text));
  if (kind === 'number' && significantDigits(stored) !== significantDigits(text))
    return `${column.name} would be rounded to ${stored}; choose the type real to accept that`;
  if (kind === 'text' && convertsText(column) && stored !== text)
    return `${column.name} is declared as ${column.type}, so SQLite would turn this text into the number ${stored}`;
  return undefined;
}

// The parameter for a text. It throws an error for the user if the text is not of that kind.
export function parse(text, kind, column) {
  const meant = kind === 'text' ? text : text.trim();
  const param = PARSERS[kind](meant, column.type);
  if (param === false) throw new Error(`${column.name} must be ${EXPECTED[kind]}, or have another type`);
  const loss = lossOf(meant, kind, column);
  if (loss) throw new Error(loss);
  return param;
}

// A filter also takes the beginning of a date, such as 2026-01.
const wholeDate = text => text + ({4: '-01-01', 7: '-01', 13: ':00'}[text.length] ?? '');

// The kind as which a filter reads its text. samples are some of the column's values as text: they tell what a view's
// column holds, or a DATE with Unix times.
export function kindToCompare(column, samples) {
  const usual = usualKind(column);
  const allAre = test => samples.length > 0 && samples.every(test);
  if (usual === 'boolean') return usual;
  if (NUMBERS.includes(usual) || allAre(text => REAL.test(text))) return 'number';
  if (usual === 'date' || allAre(text => parseDate(wholeDate(text)))) return 'date';
  return usual === 'time' || allAre(text => TIME.test(text)) ? 'time' : 'text';
}

// The text that a filter compares with; a number is in SQL's form. It throws an error as parse() does.
export function comparable(text, kind, column) {
  if (kind === 'text') return text;
  const meant = text.trim();
  const param = PARSERS[kind](kind === 'date' ? wholeDate(meant) : meant);
  if (param === false) throw new Error(`${column.name} must be ${EXPECTED[kind]}. To find another value, use “is exactly”`);
  return NUMBERS.includes(kind) ? param.$int ?? meant.replace(/inf/i, '9e999') : meant;
}

// The storage class of a value in a result.
export function kindOf(value) {
  if (value === null) return 'NULL';
  if (typeof value === 'string') return 'text';
  if (value.$blob !== undefined) return 'blob';
  return INTEGER.test(valueText(value)) ? 'integer' : 'real';
}

// The parameter that equals a value in a result.
export const paramOf = value => value?.$number ? PARSERS[kindOf(value)](value.$number) : value;

// The kind of a new value in the column.
export function usualKind({type}) {
  if (vectorType(type)) return 'vector';
  return KINDS.find(([pattern]) => pattern.test(type))?.[1] ?? 'text';
}

// The kind as which an edit of a stored value is read, unless the user chooses another.
export function kindToEdit(value, column) {
  const [stored, usual] = [kindOf(value), usualKind(column)];
  if (stored === 'NULL' || (stored === 'text' && NUMBERS.includes(usual))) return usual;
  if (stored === 'integer' && usual === 'text') return 'number';
  const refinesStored = ['number', 'boolean', 'date', 'time', 'JSON'].includes(usual);
  return refinesStored && PARSERS[usual](valueText(value)) !== false ? usual : stored;
}
