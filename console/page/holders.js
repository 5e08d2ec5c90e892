// holders.js - arranges the rows of SHOW QUERIES by who waits for whom. Pure.

// Statements count as the same if only their values or the names of their savepoints differ.
const formOf = ({sql}) => sql.replace(/'[^']*'|\b\d+\b|\bSAVEPOINT [^\s;]+/gi, '?');

function groupBy(rows, keyOf) {
  const groups = new Map();
  for (const row of rows) {
    const key = keyOf(row);
    if (!groups.has(key)) groups.set(key, []);
    groups.get(key).push(row);
  }
  return groups;
}

// The request at the head of row's chain. In a cycle, that is any of its members.
function headOf(row, byId) {
  const seen = new Set();
  while (row.blocked_by && !seen.has(row)) {
    seen.add(row);
    row = byId.get(row.blocked_by) ?? {id: row.blocked_by, isUnlisted: true};
  }
  return row;
}

// A waiter that blocks others is a group by itself, and comes first. The others are grouped by their statements.
function groupsBehind(blocker, head, waitersOf) {
  const waiters = (waitersOf.get(blocker.id) ?? []).filter(row => row !== head);
  return [...waiters.filter(row => waitersOf.has(row.id)).map(row => [row]),
    ...groupBy(waiters.filter(row => !waitersOf.has(row.id)), formOf).values()];
}

// Each group follows its blocker. A chain can be too long for recursion.
function allGroupsBehind(head, waitersOf) {
  const groups = [];
  const stack = [{rows: [head], depth: -1}];
  while (stack.length > 0) {
    const {rows, depth} = stack.pop();
    if (depth >= 0) groups.push({rows, depth, blocksOthers: waitersOf.has(rows[0].id)});
    for (const behind of groupsBehind(rows[0], head, waitersOf).reverse()) stack.push({rows: behind, depth: depth + 1});
  }
  return groups;
}

// [{holder, waiters, groups: [{rows, depth, blocksOthers}]}], the holder with the most waiters first.
export function holdersOf(rows) {
  const byId = new Map(rows.map(row => [row.id, row]));
  const unplaced = new Set([...byId.values()].filter(row => row.blocked_by));
  const waitersOf = groupBy(unplaced, row => row.blocked_by);
  const holders = [];
  for (const row of unplaced) {
    const holder = headOf(row, byId);
    const groups = allGroupsBehind(holder, waitersOf);
    const waiters = groups.flatMap(group => group.rows);
    for (const placed of [holder, ...waiters]) unplaced.delete(placed);
    holders.push({holder, waiters, groups});
  }
  return holders.sort((a, b) => b.waiters.length - a.waiters.length);
}
