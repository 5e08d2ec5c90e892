// sql.js - the little that the pages must know of SQL text: names, where statements begin, and which ones destroy data.

const COMMENT = /--[^\n]*|\/\*[^]*?(?:\*\/|$)/;
const QUOTED = /'[^']*'?|"[^"]*"?|`[^`]*`?|\[[^\]]*\]?/;
const PARAMETER = /(?:[$:#]|(?<!\d)@)(?:[\w$\u0080-\uffff]|::)+(?:\([^)\t-\r ]*\)?)?/; // not the @ of host:port@table
const WORD = /(?!\ufeff)[\w$\u0080-\uffff]+/;

// One of those, or a mark. What is left open reaches to the end of the text.
export const TOKEN = new RegExp([COMMENT, QUOTED, PARAMETER, WORD, /\S/].map(part => part.source).join('|'), 'g');
export const DML = ['SELECT', 'VALUES', 'INSERT', 'REPLACE', 'UPDATE', 'DELETE'];

// The tables in which virtual tables keep their data, each with its owner. SQLite takes the name up to the last
// underscore for the owner's. sqlite-vec does not declare the shadow tables NAME_vector_chunksNN.
export const SHADOW_TABLES_SQL = `
  SELECT name, substr(name, 1, length(rtrim(name, replace(name, '_', ''))) - 1) AS owner
    FROM pragma_table_list WHERE type = 'shadow'
  UNION ALL
  SELECT s.name, v.name FROM sqlite_schema s JOIN sqlite_schema v ON v.name = substr(s.name, 1, length(s.name) - 16)
    WHERE s.name GLOB '*_vector_chunks[0-9][0-9]' AND v.type = 'table' AND v.rootpage = 0`;

export const TABLES_SQL = `SELECT name, type = 'table' AND rootpage > 0, type FROM sqlite_schema WHERE type IN ('table', 'view')
  AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_grizzly_*' AND name <> 'grizzly_import'
  AND name NOT IN (SELECT name FROM (${SHADOW_TABLES_SQL})) ORDER BY name`;

export const quoted = name => `"${name.replaceAll('"', '""')}"`;
export const literal = text => `'${text.replaceAll("'", "''")}'`;

// JavaScript's conversions do not lead from each of these letters to all others.
const IRREGULAR_CASES = ['σςΣ', 'ßẞ', 'iIİı', 'µμΜ'];

function globClass(letter) {
  const forms = [letter, letter.toLowerCase(), letter.toUpperCase()].filter(form => [...form].length === 1);
  const all = IRREGULAR_CASES.find(cases => cases.includes(letter)) ?? [...new Set(forms)].join('');
  return all !== letter || '*?['.includes(letter) ? `[${all}]` : letter;
}

// The condition that a value contains the text, in any case. lower() knows only ASCII, and regexpi() fails for a value
// that is not UTF-8.
export function containsSql(value, text) {
  if (/^\p{ASCII}*$/u.test(text)) return `instr(lower(${value}), lower(${literal(text)})) > 0`;
  return `CAST(${value} AS TEXT) GLOB ${literal(`*${[...text].map(globClass).join('')}*`)}`;
}

const isInTrigger = tokens => /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP\w* )?TRIGGER /.test(tokens.slice(0, 7).join(' ')) &&
  tokens.slice(-2).join(' ') !== '; END';

// [{start, tokens}]. The tokens are in capitals; of a part in parentheses they have only the closing one.
export function statementsOf(sql) {
  const statements = [];
  let open = null;
  let depth = 0;
  for (const {0: token, index} of sql.matchAll(TOKEN)) {
    if (token.startsWith('--') || token.startsWith('/*')) continue;
    if (token === ';' && !(open && isInTrigger(open.tokens))) {
      [open, depth] = [null, 0];
      continue;
    }
    if (!open) statements.push(open = {start: index, tokens: []});
    depth += (token === '(') - (token === ')');
    if (depth <= 0) open.tokens.push(token.toUpperCase());
  }
  return statements;
}

export const verbOf = ({tokens}) =>
  tokens[0] === 'WITH' ? tokens.find((token, i) => tokens[i - 1] === ')' && DML.includes(token)) : tokens[0];
export const mayWrite = statement => !['SELECT', 'VALUES', 'EXPLAIN', 'SHOW'].includes(verbOf(statement));

// A sentence for the user who must confirm the statement; undefined if it needs no confirmation.
export function dangerOf({tokens}) {
  const verb = verbOf({tokens});
  if (verb === 'DROP') return 'DROP removes it with all its content.';
  if (verb === 'ALTER' && tokens.includes('DROP')) return 'DROP removes the column with all its values.';
  if (tokens.includes('WHERE')) return undefined;
  return {UPDATE: 'UPDATE without WHERE changes every row.', DELETE: 'DELETE without WHERE deletes every row.'}[verb];
}
