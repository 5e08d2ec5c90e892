// structure.js - reads what the pages must know of one table or view: its columns, keys, placement and definition.
import {runSql, valueText} from './answer.js';
import {SHADOW_TABLES_SQL, TOKEN} from './sql.js';

const ROWID_NAMES = ['_rowid_', 'rowid', 'oid'];  // a column hides the one that it is named after

const STRUCTURE_SQL = `
  SELECT name AS Name, type AS Type, trim(iif(pk, 'PRIMARY KEY ', '') || iif("notnull", 'NOT NULL', '')) AS Constraints,
    coalesce(dflt_value, '') AS "Default" FROM pragma_table_xinfo(:name) WHERE hidden <> 1;
  SELECT name AS Name,
    (SELECT group_concat(coalesce(name, 'an expression'), ', ') FROM pragma_index_info(list.name)) AS Columns,
    iif("unique", 'yes', 'no') AS "Unique" FROM pragma_index_list(:name) list ORDER BY 1;
  SELECT s.sql, l.type, l.wr, l.strict FROM sqlite_schema s, pragma_table_list(:name) l
    WHERE s.name = :name AND s.type IN ('table', 'view') AND l.schema = 'main';
  SELECT k."from", parent.name, c.name
    FROM (SELECT * FROM pragma_foreign_key_list(:name) GROUP BY id HAVING count(*) = 1) k
    JOIN sqlite_schema parent ON parent.type = 'table' AND parent.name = k."table" COLLATE NOCASE
    JOIN pragma_table_info(parent.name) c ON coalesce(c.name = k."to" COLLATE NOCASE, c.pk = 1);
  SELECT name, type, dflt_value, pk, hidden FROM pragma_table_xinfo(:name);
  SELECT name FROM (${SHADOW_TABLES_SQL}) WHERE owner = :name;
  SELECT 1 FROM sqlite_schema WHERE name = '_grizzly_tables'`;

const numberOf = value => Number(valueText(value));

// [kind, partition key], or [] for an ordinary table.
async function readPlacement(name) {
  const {rows} = await runSql({sql: 'SELECT kind, key FROM _grizzly_tables WHERE name = ?', params: [name]});
  return rows[0] ?? [];
}

// A group can change neither the partition key of a row nor its generated id. Only such an id can be a primary key
// without the partition key.
function columnsOf(rows, partitionKey, isStrict) {
  const all = rows.map(([name, type, fallback, pk, hidden]) => ({
    name, type, fallback, isStrict,
    keyPosition: numberOf(pk),
    isHidden: numberOf(hidden) === 1,
    isGenerated: numberOf(hidden) > 1,
    isPartitionKey: name === partitionKey,
  }));
  const hasGeneratedId = all.some(column => column.isPartitionKey && !column.keyPosition);
  const isFixed = column => column.isPartitionKey || (hasGeneratedId && column.keyPosition > 0);
  return all.filter(column => !column.isHidden).map(column => ({...column, isFixed: isFixed(column)}));
}

// Why the rows cannot be edited. A write to a full-text table with the option content changes only its index.
function obstacleOf(type, definition) {
  if (type === 'view') return 'The rows of a view cannot be edited here.';
  const tokens = definition.match(TOKEN);
  if (type === 'virtual' && tokens.some((token, i) => /^content$/i.test(token) && tokens[i + 1] === '='))
    return 'This full-text table does not store its rows, so they cannot be edited here.';
  return undefined;
}

// Returns {
//   name, definition, isView, hasConflictClause,
//   columns: [{name, type, fallback, isStrict, keyPosition (from 1, or 0), isGenerated, isPartitionKey, isFixed}],
//   keys: the columns of the primary key, in its order,
//   rowidName: undefined unless the rowid identifies a row; it repeats between the partitions of a partitioned table,
//   placement: 'partitioned', 'copied' or undefined, obstacle: see obstacleOf(), shadowTables: their names,
//   parents: a Map from a column to the [table, column] that it refers to,
//   columnList, indexList: results to show,
// }
export async function readStructure(name) {
  const {results} = await runSql({sql: STRUCTURE_SQL, params: {name}});
  const [columnList, indexList, entry, references, details, shadows, catalog] = results;
  if (entry.rows.length === 0) throw new Error(`${name} no longer exists`);
  const [[definition, type, withoutRowid, strict]] = entry.rows;
  const [placement, partitionKey] = catalog.rows.length > 0 ? await readPlacement(name) : [];
  const columns = columnsOf(details.rows, partitionKey, numberOf(strict) === 1);
  const obstacle = obstacleOf(type, definition);
  const hasRowid = !obstacle && numberOf(withoutRowid) === 0 && placement !== 'partitioned';
  const taken = details.rows.map(([column]) => column.toLowerCase());
  return {
    name, definition, columns, placement, obstacle, columnList, indexList,
    isView: type === 'view',
    hasConflictClause: /\bCONFLICT\b/i.test(definition),
    keys: columns.filter(column => column.keyPosition).sort((a, b) => a.keyPosition - b.keyPosition),
    rowidName: hasRowid ? ROWID_NAMES.find(rowid => !taken.includes(rowid)) : undefined,
    shadowTables: shadows.rows.flat(),
    parents: new Map(references.rows.map(([column, ...parent]) => [column, parent])),
  };
}
