// plan.js - the plan of a statement, and in a group the partitions that would run it.
import {runSql, valueText} from './answer.js';
import {get} from './api.js';
import {html, note, report} from './dom.js';
import {membersOf} from './group.js';
import {TOKEN} from './sql.js';

export const PLAN_PREFIX = 'EXPLAIN QUERY PLAN ';

// As an entry of statements the text must be one statement, so nothing behind it runs.
export async function explain(sql, options) {
  const samples = length => Array.from({length}, (_, i) => i + 1);
  let params = samples(sql.match(TOKEN).filter(token => token === '?').length);
  const ask = prefix => runSql({statements: [{sql: prefix + sql, params}]}, options);
  const answer = await ask(PLAN_PREFIX).catch(error => {
    const count = error.code === 'BAD_REQUEST' && /(\d+) parameters? expected/.exec(error.message)?.[1];
    if (!count) throw error;
    params = samples(count);
    return ask(PLAN_PREFIX);
  });
  const routing = membersOf(await get('/status')).length > 0 &&
    await ask('EXPLAIN PARTITIONS ').then(({results}) => results[0], error => ({error}));
  return {...answer, results: [{...answer.results[0], routing, params}]};
}

export const indented = (step, depth) => '   '.repeat(depth) + step;

export function planSection({rows, routing, params}) {
  const depths = new Map();
  const lines = rows.map(row => row.map(valueText)).map(([id, parent, , detail]) => {
    depths.set(id, (depths.get(parent) ?? -1) + 1);
    return indented(detail, depths.get(id));
  });
  return html('div', {}, html('pre', {class: 'card'}, lines.join('\n') || 'This statement has no plan.'),
    routing.rows && report('Partitions', ['Strategy', 'Partitions', 'Statement'],
      routing.rows.map(([way, partitions, sql]) => [way, partitions, html('code', {}, sql)])),
    routing.error && note(`The partitions are not known: ${routing.error.message}`),
    params.length > 0 && note('Planned with sample values. Other values may use other indexes', routing && ' and partitions', '.'));
}
