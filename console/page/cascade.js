// cascade.js - says what else happens when a row is deleted: the actions of foreign keys, and triggers.
import {runSql, valueText} from './answer.js';
import {counted, visible} from './dom.js';
import {DML, quoted, statementsOf} from './sql.js';

const COUNT_TIMEOUT_MS = 5000;
const SENTENCES = {
  'CASCADE': rows => `This also deletes ${rows}.`,
  'SET NULL': rows => `This also sets the reference to NULL in ${rows}.`,
  'SET DEFAULT': rows => `This also sets the reference to its default in ${rows}.`,
  'NO ACTION': rows => `The foreign key in ${rows} may prevent this.`,
};

// The columns of all foreign keys, as one value so that no limit on rows cuts them; the triggers of :name.
const EFFECTS_SQL = `
  SELECT json_group_array(json_object('child', child.name, 'parent', parent.name, 'id', k.id, 'from', k."from",
      'action', replace(k.on_delete, 'RESTRICT', 'NO ACTION'),
      'to', coalesce(k."to", (SELECT name FROM pragma_table_info(parent.name) WHERE pk = k.seq + 1), '')))
    FROM sqlite_schema child CROSS JOIN pragma_foreign_key_list(child.name) k
    JOIN sqlite_schema parent ON parent.type = 'table' AND parent.name = k."table" COLLATE NOCASE
    WHERE child.type = 'table' AND child.name NOT GLOB '_grizzly_*';
  SELECT name, sql FROM sqlite_schema WHERE type = 'trigger' AND tbl_name = :name COLLATE NOCASE AND name NOT GLOB '_grizzly_*'`;

const eventOf = trigger => statementsOf(trigger)[0].tokens.find(token => DML.includes(token));

// It is read for each question, because the schema may have changed since the page was opened.
async function readEffects(name) {
  const {results: [references, triggers]} = await runSql({sql: EFFECTS_SQL, params: {name}});
  return {
    references: JSON.parse(references.rows[0]?.[0] ?? '[]'),
    triggers: triggers.rows.filter(([, sql]) => eventOf(sql) === 'DELETE').map(([trigger]) => trigger),
  };
}

const groupsOf = (items, keyOf) => [...new Set(items.map(keyOf))].map(key => items.filter(item => keyOf(item) === key));

// references have the same child table and action. The parent's column is on the left, so that its collation applies.
async function countChildren(table, {sql, params}, references) {
  const [{child, action}] = references;
  const matches = groupsOf(references, ({id}) => id).map(key => key.map(({from, to}) => `p.${quoted(to)} = c.${quoted(from)}`).join(' AND '));
  const identity = table.rowidName ? [table.rowidName] : table.keys.map(({name}) => quoted(name));
  const differs = identity.map(name => `p.${name} IS NOT c.${name}`);
  const others = child === table.name ? `WHERE ${differs.join(' OR ')}` : '';
  try {
    const {rows} = await runSql({sql: `SELECT count(*) FROM (${sql}) p JOIN ${quoted(child)} c ON ${matches.join(' OR ')} ${others}`, params},
      {timeoutMs: COUNT_TIMEOUT_MS});
    const count = Number(valueText(rows[0][0]));
    return count > 0 && {child, action, amount: counted(count, 'row')};
  } catch (error) {
    return {child, action, amount: `any child rows (not counted: ${error.code})`};
  }
}

// The tables that a deletion in these tables may reach.
function descendantsOf(tables, references) {
  const [deleting, reached] = [new Set(tables), new Set()];
  for (const table of deleting) {
    for (const {child, action} of references.filter(({parent}) => parent === table)) {
      if (action === 'NO ACTION') continue;
      reached.add(child);
      if (action === 'CASCADE') deleting.add(child);
    }
  }
  return [...reached];
}

// row: {sql, params} of a query for the row's columns, and for table.rowidName if there is one.
export async function deleteQuestion(table, row) {
  const {references, triggers} = await readEffects(table.name);
  const groups = groupsOf(references.filter(({parent}) => parent === table.name), ({action, child}) => action + child);
  const children = (await Promise.all(groups.map(group => countChildren(table, row, group)))).filter(Boolean);
  const further = descendantsOf(children.filter(({action}) => action === 'CASCADE').map(({child}) => child), references);
  const lines = children.map(({child, action, amount}) => SENTENCES[action](`${amount} of ${child}`));
  if (further.length > 0) lines.push(`The cascade may delete or change more rows of ${further.join(', ')}.`);
  return visible(['Delete this row?', ...lines, ...triggers.map(name => `The trigger ${name} may change other rows.`)].join('\n'));
}
