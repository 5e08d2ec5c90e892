// filter.js - turns the filters of a table's page into SQL. Pure.
import {containsSql, literal, quoted} from './sql.js';
import {NUMBERS, comparable, kindToCompare, usualKind} from './values.js';

const NUMBER_OR_BLOB = /^(-?(0|[1-9]\d*)(\.\d+)?(e[-+]?\d+)?|x'([\da-f]{2})*')$/i;
export const UNARY = {'is NULL': 'IS NULL', 'is not NULL': 'IS NOT NULL', 'is empty': "= ''"};
export const OPERATORS = ['contains', 'equals', 'differs from', '<', '<=', '>', '>=', 'is exactly', ...Object.keys(UNARY)];

const isOrder = operator => /^[<>]/.test(operator);
const storesText = ({type}) => /CHAR|CLOB|TEXT/i.test(type);

// Whether the filter reads its text as a value of the column's kind.
export const isParsed = (column, operator) =>
  isOrder(operator) || (['equals', 'differs from'].includes(operator) && !storesText(column));

// A column without a type does not convert the text, so a number or blob is also compared as one.
function operand(text, column) {
  if (usualKind(column) === 'boolean' && /^(true|false)$/i.test(text)) return /^t/i.test(text) ? '1' : '0';
  return NUMBER_OR_BLOB.test(text) && !storesText(column) ? text : literal(text);
}

// A text that spells a number, such as strftime('%d') gives, compares as that number: '9' is less than 10.
const textOrder = (column, operator, number) => `iif(CAST(${column} AS NUMERIC) = ${column},
  CAST(${column} AS NUMERIC) ${operator} ${number}, CAST(${column} AS TEXT) ${operator} ${literal(number)})`;

// samples: some of the column's values as text, if the filter isParsed(). It throws an error for the user.
export function condition(column, operator, typed, samples) {
  const name = `t.${quoted(column.name)}`;
  if (operator in UNARY) return `${name} ${UNARY[operator]}`;
  if (operator === 'contains') return containsSql(name, typed);
  const kind = samples ? kindToCompare(column, samples) : 'text';
  const text = comparable(typed, kind, column);
  const value = NUMBERS.includes(kind) ? text : operand(text, column);
  if (kind === 'date' && /[ T]/.test(text)) {
    return `replace(${name}, 'T', ' ') ${{equals: '=', 'differs from': 'IS NOT'}[operator] ?? operator} ${literal(text.replace('T', ' '))}`;
  }
  if (!isOrder(operator)) return `(${name} IN (${literal(typed)}, ${value}))${operator === 'differs from' ? ' IS NOT 1' : ''}`;
  // SQLite sorts every text after every number, so a date or a view's text is compared with the text as typed.
  if (value === text && !/^x/i.test(text) && !NUMBERS.includes(usualKind(column))) {
    return `iif(typeof(${name}) = 'text', ${textOrder(name, operator, text)}, ${name} ${operator} ${value})`;
  }
  return `${name} ${operator} ${value}`;
}

export function anyColumnCondition(columns, operator, text) {
  if (isOrder(operator)) throw new Error(`Choose a column to compare with “${operator}”`);
  return `1 IN (${columns.map(column => condition(column, operator, text))})`;
}
