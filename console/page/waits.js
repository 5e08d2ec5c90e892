// waits.js - the part of the Activity page that shows each holder, its last statement and its waiters.
import {counted, duration, grouped, html, note, numberCell, report} from './dom.js';
import {holdersOf} from './holders.js';

const HOLDERS_SHOWN = 5;  // at first
const GROUPS_SHOWN = 6;
const INDENTS_MAX = 3;

export const cancelButton = (row, label = 'Cancel') => html('button', {'data-cancel': row.id, 'data-sql': row.sql ?? ''}, label);
const longestWait = rows => duration(Math.max(...rows.map(row => row.elapsed_ms)));

function waiterCells({rows, depth, blocksOthers}, list) {
  const [first] = rows;
  const statement = list.statement(first.sql, `${first.blocked_by} ${first.sql}`);
  return [
    html('div', {class: `depth${Math.min(depth, INDENTS_MAX)}`}, statement,
      rows.length === 1 && note(first.id, blocksOthers && [' ', html('strong', {class: 'badge warn'}, 'blocks others')])),
    depth === 0 ? 'the holder' : first.blocked_by,
    numberCell(grouped(rows.length)),
    numberCell(longestWait(rows)),
    html('td', {class: 'actions'}, rows.length === 1 && cancelButton(first)),
  ];
}

function holderFacts(holder, list) {
  if (holder.isUnlisted) return note(`The holder ${holder.id} is not in the list of queries; it may just have ended.`);
  const place = holder.partition ? `${holder.node} of partition ${holder.partition}` : holder.node;
  const isIdle = holder.state === 'idle in transaction';
  return [
    note(html('strong', {class: 'badge warn'}, holder.state), ` ${holder.id} · began ${duration(holder.elapsed_ms)} ago · ${place} · token ${holder.token}`,
      holder.client_addr && ` · from ${holder.client_addr}`),
    holder.blocked_by && note(`This is a deadlock: the holder itself waits for ${holder.blocked_by}.`),
    html('div', {class: 'held'}, note(isIdle ? 'Last statement' : 'Current statement'), list.statement(holder.sql, holder.id)),
  ];
}

function holderCard({holder, waiters, groups}, list) {
  const key = `waiters of ${holder.id}`;
  const shown = list.expanded.has(key) ? groups : groups.slice(0, GROUPS_SHOWN);
  return html('div', {class: 'card holder'},
    html('div', {class: 'title'}, html('h3', {}, `A holder blocks ${counted(waiters.length, 'request')}, for up to ${longestWait(waiters)}`),
      cancelButton(holder, 'Cancel the holder')),
    holderFacts(holder, list),
    report(`The ${key}`, ['Waiting statement', 'Waits for', 'Requests', 'Longest', 'Actions'], shown.map(group => waiterCells(group, list))),
    groups.length > GROUPS_SHOWN && list.expander(key, `Show all ${grouped(waiters.length)} waiters`));
}

// rows: of SHOW QUERIES. list: the ClampedList that will show the result.
export function waitSection(rows, list) {
  const holders = holdersOf(rows);
  const shown = list.expanded.has('holders') ? holders : holders.slice(0, HOLDERS_SHOWN);
  return [html('h2', {}, 'Who waits for whom'),
    holders.length === 0 && note('No request waits for another.'),
    shown.map(holder => holderCard(holder, list)),
    holders.length > HOLDERS_SHOWN && list.expander('holders', `Show all ${grouped(holders.length)} holders`)];
}
