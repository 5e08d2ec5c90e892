// load.js - the page with requests, errors, latencies, waits, CPU and memory, from GET /history.
import {get} from './api.js';
import {chart} from './chart.js';
import {html, note, update} from './dom.js';
import {prefixOf} from './group.js';

const CARD_PADDING = 34;
const IDLE_SAMPLE_MS = 60e3;
const WRITE_DELAY_MS = 500;  // after an interval's end, until every node has written its sample

// The beginning of each complete interval in the span, with the samples of all nodes for it.
function intervals({samples, now_ms: nowMs, interval_ms: stepMs}, spanMs) {
  const end = Math.floor((nowMs - WRITE_DELAY_MS) / stepMs) * stepMs;
  const byTime = new Map();
  for (let time = end - spanMs; time < end; time += stepMs) byTime.set(time, []);
  for (const sample of samples) byTime.get(Date.parse(sample.time))?.push(sample);
  return byTime;
}

// Each node's latest sample for each interval, because an idle node writes only one a minute.
function latestSamples(byTime) {
  const latest = new Map();
  return [...byTime].map(([time, samples]) => {
    for (const sample of samples) latest.set(sample.node, sample);
    return [...latest.values()].filter(sample => time - Date.parse(sample.time) <= IDLE_SAMPLE_MS);
  });
}

function charts(history, events, spanMs, width) {
  const byTime = intervals(history, spanMs);
  const times = [...byTime.keys()];
  // A master that dies takes its last interval's counts along: that is a gap, not a drop.
  const gaps = new Set(events.filter(event => event.event === 'master-lost')
    .map(event => Math.floor(Date.parse(event.time) / history.interval_ms) * history.interval_ms));
  const series = (name, combine) => ({name, values: times.map(time => gaps.has(time) ? null : combine(byTime.get(time)))});
  const sum = (all, key) => all.reduce((total, sample) => total + (sample[key] ?? 0), 0);
  const rate = (name, key = name) => series(name, all => sum(all, key) * 1000 / history.interval_ms);
  const gauge = (name, key) => series(name, all => sum(all, key));
  const errors = [
    series('client', all => (sum(all, 'client_errors') - sum(all, 'overloaded')) * 1000 / history.interval_ms),
    rate('server', 'server_errors'),
    rate('overloaded'),
  ];
  const usage = (samples, key, unit) => [
    {name: 'total', values: samples.map(all => sum(all, key) / unit)},
    {name: 'highest node', values: samples.map(all => Math.max(0, ...all.map(sample => sample[key] ?? 0)) / unit)},
  ];
  const latency = (name, key) => series(name, all => Math.max(0, ...all.map(sample => sample[key])) / 1000 || null);
  const marks = events.filter(event => event.event === 'master-ready' && event.outage_ms !== undefined)
    .map(event => ({time: Math.min(Date.parse(event.time), times.at(-1)), label: `${event.node} took over`}))
    .filter(({time}) => time >= times[0]);
  const frame = {times, marks, width};
  return [
    chart('Requests a second', ['reads', 'writes', 'forwarded'].map(key => rate(key)), frame),
    chart('Errors a second', errors, frame),
    chart('Time to answer, ms', [latency('p50', 'p50_us'), latency('p99', 'p99_us')], frame),
    chart('Wait for the quorum, ms', [latency('p50', 'quorum_p50_us'), latency('p99', 'quorum_p99_us')], frame),
    chart('Waits for rows a second', [rate('waits'), rate('timed out', 'wait_timeouts')], frame),
    chart('Waiting requests', [gauge('for rows', 'row_waiters'), gauge('for the write lock', 'write_lock_waiters')], frame),
    chart('Deadlocks a second', [rate('deadlocks')], frame),
    chart('Conflicts (SQLITE_BUSY) a second', [rate('conflicts')], frame),
    chart('CPU, % of a core', usage([...byTime.values()], 'cpu_us', history.interval_ms * 10), frame),
    chart('Resident memory, MiB', usage(latestSamples(byTime), 'memory_bytes', 2 ** 20), frame),
  ];
}

export function create(partition) {
  const content = html('div', {class: 'charts'});
  const span = html('select', {onchange: draw},
    [60, 15, 5].map(minutes => html('option', {value: minutes * 60e3}, `${minutes} minutes`)));
  let history, events;

  function draw() {
    const cardWidth = parseFloat(getComputedStyle(content).gridTemplateColumns) || 0;
    if (history) update(content, charts(history, events, Number(span.value), Math.max(240, cardWidth - CARD_PADDING)));
  }

  async function refresh() {
    [history, {events}] = await Promise.all([get(`${prefixOf(partition)}/history`), get(`${prefixOf(partition)}/events`)]);
    draw();
  }

  const element = html('div', {},
    html('div', {class: 'title'}, html('h1', {}, 'Load'), html('label', {}, 'The last ', span)), content,
    note('The nodes of one host. Percentiles are estimates, for the slowest node’s successful requests. ',
      'A vertical line is a failover or switchover. Times are UTC.'));
  return {element, refresh, intervalMs: 2500, isPerPartition: true};
}
