// load.js - the page with requests a second, latencies and the wait for the quorum, from GET /history.
import {get} from './api.js';
import {chart} from './chart.js';
import {html, note, update} from './dom.js';

const CARD_PADDING = 34;
const WRITE_DELAY_MS = 500;  // after an interval's end, until every node has written its sample

// The beginning of each complete interval in the span, with the samples of all nodes for it.
function intervals({samples, now_ms: nowMs, interval_ms: stepMs}, spanMs) {
  const end = Math.floor((nowMs - WRITE_DELAY_MS) / stepMs) * stepMs;
  const byTime = new Map();
  for (let time = end - spanMs; time < end; time += stepMs) byTime.set(time, []);
  for (const sample of samples) byTime.get(Date.parse(sample.time))?.push(sample);
  return byTime;
}

function charts(history, events, spanMs, width) {
  const byTime = intervals(history, spanMs);
  const times = [...byTime.keys()];
  // A master that dies takes its last interval's counts along: that is a gap, not a drop.
  const gaps = new Set(events.filter(event => event.event === 'master-lost')
    .map(event => Math.floor(Date.parse(event.time) / history.interval_ms) * history.interval_ms));
  const series = (name, combine) => ({name, values: times.map(time => gaps.has(time) ? null : combine(byTime.get(time)))});
  const rate = key => series(key, all => all.reduce((sum, sample) => sum + sample[key], 0) * 1000 / history.interval_ms);
  const latency = (name, key) => series(name, all => Math.max(0, ...all.map(sample => sample[key])) / 1000 || null);
  const marks = events.filter(event => event.event === 'master-ready' && event.outage_ms !== undefined)
    .map(event => ({time: Math.min(Date.parse(event.time), times.at(-1)), label: `${event.node} took over`}))
    .filter(({time}) => time >= times[0]);
  const frame = {times, marks, width};
  return [
    chart('Requests a second', ['reads', 'writes', 'forwarded'].map(rate), frame),
    chart('Time to answer, ms', [latency('p50', 'p50_us'), latency('p99', 'p99_us')], frame),
    chart('Wait for the quorum, ms', [latency('p50', 'quorum_p50_us'), latency('p99', 'quorum_p99_us')], frame),
  ];
}

export function create() {
  const content = html('div');
  const span = html('select', {onchange: draw},
    [60, 15, 5].map(minutes => html('option', {value: minutes * 60e3}, `${minutes} minutes`)));
  let history, events;

  function draw() {
    if (history) update(content, charts(history, events, Number(span.value), Math.max(240, content.clientWidth - CARD_PADDING)));
  }

  async function refresh() {
    [history, {events}] = await Promise.all([get('/history'), get('/events')]);
    draw();
  }

  const element = html('div', {},
    html('div', {class: 'title'}, html('h1', {}, 'Load'), html('label', {}, 'The last ', span)), content,
    note('Successful requests to the nodes of this host; percentiles are those of the slowest node. ',
      'A vertical line is a failover or switchover. Times are UTC.'));
  return {element, refresh, intervalMs: 2500};
}
