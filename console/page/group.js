// group.js - the reports of a group's partitions, which the node that served the page fetches for it.
import {html} from './dom.js';

const REQUESTS_MAX = 4;  // a browser opens six connections to a server

export const prefixOf = partition => partition ? `/partitions/${Number(partition)}` : '';
// status is the response to GET /status. Empty for a single cluster.
export const membersOf = status => status?.partitions?.length > 1 ? status.partitions : [];

// Calls ask(the prefix of its paths) for each partition, or once for a single cluster.
// Returns [{partition, address, buckets, moving}], each with the keys of ask's result, or with error.
export async function askAll(status, ask) {
  const all = membersOf(status).length > 0 ? structuredClone(status.partitions) : [{}];
  const waiting = all.values();
  await Promise.all(Array.from({length: REQUESTS_MAX}, async () => {
    for (const part of waiting)
      Object.assign(part, await ask(part.partition === status.partition ? '' : prefixOf(part.partition)).catch(error => ({error})));
  }));
  return all;
}

// Links to the same page for each partition.
export function partitionLinks(page, chosen, status) {
  return membersOf(status).length > 0 && html('nav', {class: 'toolbar', 'aria-label': 'Partitions'}, status.partitions.map(({partition}) =>
    html('a', {href: partition === status.partition ? page : `${page}/${partition}`,
      'aria-current': partition === Number(chosen ?? status.partition) && 'page'}, `Partition ${partition}`)));
}
