// cluster.js - the first page: the diagnosis, a picture of the nodes, and some figures.
import {resultTable, runSql} from './answer.js';
import {get} from './api.js';
import {diagnose, diagnoseFailure, diagnoseGroup} from './diagnosis.js';
import {counted, duration, grouped, html, moment, note, size, svg, update, withCode} from './dom.js';
import {askAll, membersOf} from './group.js';

const PATIENCE_MS = 2000;
const PARTITIONS_TIMEOUT_MS = 5000;
const DETAILED_NODES_MAX = 9;
// Each level has a shape of its own, so that it can be told without its colour.
const SHAPES = {
  good: 'M8 1a7 7 0 1 0 .01 0M5 8.3l2 2 4-4.3',
  warn: 'M8 1.5l7 13H1zM8 6.5v3.5M8 12.2v.1',
  bad: 'M1.5 1.5h13v13h-13zM5.5 5.5l5 5M10.5 5.5l-5 5',
};

const isSilent = node => ['down', 'hung', 'away'].includes(node.state);
const nodeLevel = node => isSilent(node) ? 'bad' : node.keeps_up && !node.low_space ? 'good' : 'warn';

// How many more voting nodes may fail; negative: the majority is gone.
function spareVoters(cluster) {
  const voters = cluster.nodes.filter(node => node.voting);
  return voters.filter(node => ['up', 'catching-up'].includes(node.state)).length - Math.floor(voters.length / 2) - 1;
}

const icon = level =>
  svg('svg', {class: `icon ${level}`, viewBox: '0 0 16 16', 'aria-hidden': true}, svg('path', {d: SHAPES[level]}));

function banner([first, ...others]) {
  const item = ({text, advice = ''}) => html('li', {}, html('strong', {}, text), html('br'), withCode(advice));
  return html('div', {class: `banner ${first.level}`},
    html('h1', {}, icon(first.level), first.text),
    first.advice && html('p', {}, withCode(first.advice)),
    first.detail && note(first.detail),
    others.length > 0 && html('ul', {}, others.map(item)));
}

function nodeCard(node, cluster) {
  const isMaster = node.id === cluster.master;
  const level = nodeLevel(node);
  const showsLag = cluster.master && !isMaster && !isSilent(node) && node.lag_ms !== null;
  return html('div', {class: `node card ${level}${isMaster ? ' master' : ''}`},
    html('div', {class: 'title'}, html('strong', {}, node.id),
      html('span', {class: 'role'}, isMaster ? 'master' : node.voting ? 'replica' : node.member)),
    html('div', {class: 'title'}, html('span', {}, icon(level), level === 'good' ? 'up' : node.state),
      showsLag && html('span', {}, `lag ${duration(node.lag_ms)}`)),
    (isMaster || cluster.nodes.length <= DETAILED_NODES_MAX) && note(node.http, html('br'),
      !isSilent(node) && node.applied_lsn !== null && `LSN ${grouped(node.applied_lsn)} · `, counted(node.restarts ?? 0, 'restart')));
}

// A curve from the master down to each column; it is dashed where no node of the column answers.
function streams(columns) {
  const curve = (nodes, i) => {
    const x = (i + 0.5) * 100 / columns.length;
    return svg('path', {d: `M50 0C50 7 ${x} 3 ${x} 10`, class: nodes.every(isSilent) && 'broken'});
  };
  return svg('svg', {class: 'streams', viewBox: '0 0 100 10', preserveAspectRatio: 'none', 'aria-hidden': true},
    columns.map(curve));
}

// Below the master stands a column for each host; on a single host, up to five columns of replicas.
function picture(cluster) {
  const master = cluster.nodes.find(node => node.id === cluster.master);
  const replicas = cluster.nodes.filter(node => node !== master);
  const byHost = new Set(cluster.nodes.map(node => node.host)).size > 1;
  const columnOf = (node, i) => byHost ? node.host : i % 5;
  const columns = [...new Set(replicas.map(columnOf))].sort()
    .map(key => replicas.filter((node, i) => columnOf(node, i) === key));
  return html('section', {class: 'picture', 'aria-label': 'Nodes'},
    master && [nodeCard(master, cluster), columns.length > 0 && streams(columns)],
    html('div', {class: 'columns'}, columns.map(nodes =>
      html('div', {}, byHost && html('h2', {}, `Host ${nodes[0].host}`), nodes.map(node => nodeCard(node, cluster))))));
}

function figures(cluster, node, events, partition) {
  const figure = (name, value, ...detail) =>
    html('div', {class: 'card'}, html('dt', {}, name), html('dd', {}, html('strong', {}, value), note(detail)));
  const last = events?.findLast(event => event.event === 'master-ready' && event.outage_ms !== undefined);
  const [fullest] = cluster.nodes.filter(n => n.disk_free_bytes || n.low_space)
    .sort((a, b) => a.disk_free_bytes - b.disk_free_bytes);
  const spare = spareVoters(cluster);
  const master = cluster.nodes.find(n => n.id === cluster.master);
  const backupAgeS = master?.backup_age_s ?? null;
  const sentUs = Math.max(0, ...cluster.nodes.map(n => n.backup_sent_us ?? 0));
  return html('dl', {class: 'figures'},
    figure('Majority', spare < 0 ? `lacks ${counted(-spare, 'node')}` : `${spare ? counted(spare, 'node') : 'no node'} may fail`,
      `term ${cluster.term}, ${counted(cluster.failovers, 'failover')}`),
    last ? figure('Last failover or switchover', html('a', {href: partition ? `#timeline/${partition}` : '#timeline'}, `${last.outage_heard_ms ?? last.outage_ms} ms outage`),
      `to ${last.node}, `, moment(last.time),
      last.outage_heard_ms > last.outage_ms && `\n${last.outage_ms} ms after it was noticed`) :
      figure('Last failover', events ? 'none' : 'unknown', 'in this host’s recent events'),
    node && figure('Database', size(node.db_size_bytes), `and ${size(node.wal_size_bytes)} of log`),
    fullest && figure('Disk', `${size(fullest.disk_free_bytes)} free`, `on the fullest disk, ${fullest.id}’s`),
    cluster.archive?.startsWith('s3://') && figure('Last backup',
      backupAgeS === null ? 'none known' : `${backupAgeS < 10 ? `${backupAgeS} s` : duration(backupAgeS * 1000)} ago`, cluster.archive),
    sentUs > 0 && figure('Last backup', moment(new Date(sentUs / 1000).toISOString()), 'to a file'),
    master?.sinks?.map(sink => figure(`Sink ${sink.name}`,
      sink.lag_events === undefined ? 'no position' : `${counted(sink.lag_events, 'event')} behind`, sink.state, sink.error && `: ${sink.error}`)));
}

// Only SHOW PARTITIONS knows the partitions that are outdated, and the prepared transactions.
function partitionTable() {
  return runSql({sql: 'SHOW PARTITIONS'}, {timeoutMs: PARTITIONS_TIMEOUT_MS})
    .then(result => resultTable('Partitions', result), error => note(`SHOW PARTITIONS failed: ${error.message}`));
}

async function readPartition(prefix) {
  return {cluster: await get(`${prefix}/cluster`), node: await get(`${prefix}/status`), events: (await get(`${prefix}/events`)).events};
}

function partitionSection({partition, address, cluster, node, events, error}) {
  return html('section', {class: 'partition'},
    html('div', {class: 'toolbar'}, html('h2', {}, `Partition ${partition}`), note(address), node?.move && note(node.move)),
    error ? html('p', {class: 'banner bad'}, error.message) :
      [html('div', {class: 'figures'}, cluster.nodes.map(member => nodeCard(member, cluster))), figures(cluster, node, events, partition)]);
}

export function create() {
  const verdict = html('div', {id: 'verdict', role: 'status'});
  const details = html('div');

  // No picture is better than an old one in which all is well.
  function showFailure(error, node) {
    update(verdict, banner([diagnoseFailure(error, node)]));
    update(details);
  }

  async function showGroup(status) {
    const waiting = setTimeout(() => verdict.querySelector('.bad') ||
      update(verdict, banner([{level: 'warn', text: 'Waiting for the other partitions.'}])), PATIENCE_MS);
    const [parts, summary] = await Promise.all([askAll(status, readPartition), partitionTable()]).finally(() => clearTimeout(waiting));
    update(verdict, banner(diagnoseGroup(parts)));
    update(details, summary, note(`Partition ${status.partition} serves this page.`, parts.every(({node}) => node) &&
      ` The group’s database has ${size(parts.reduce((sum, {node}) => sum + node.db_size_bytes, 0))}.`), parts.map(partitionSection));
  }

  async function refresh() {
    const waiting = setTimeout(showFailure, PATIENCE_MS, {message: 'a failover may be under way'});
    const [cluster, node, events] = await Promise.allSettled([get('/cluster'), get('/status'), get('/events')]);
    clearTimeout(waiting);
    if (cluster.reason?.code === 'FORBIDDEN') throw cluster.reason;
    if (!cluster.value) return showFailure(cluster.reason, node.value);
    if (membersOf(node.value).length > 0) return showGroup(node.value);
    update(verdict, banner(diagnose(cluster.value)));
    update(details, picture(cluster.value), figures(cluster.value, node.value, events.value?.events));
  }

  return {element: html('div', {}, verdict, details), refresh, intervalMs: 1000};
}
