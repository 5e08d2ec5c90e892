// timeline.js - the page with each failover's steps and all other events, from GET /events.
import {get} from './api.js';
import {html, moment, note, numberCell, report, svg, update} from './dom.js';
import {prefixOf} from './group.js';

const BEGINNINGS = ['master-lost', 'switchover-begin'];
const ENDS = ['master-ready', 'switchover-failed', 'supervisor-stop'];
const FIRST_SIGNS = ['heartbeat-missed', 'node-killed', 'node-exit', 'fenced'];
const FIRST_SIGNS_MS = 5000;

// Splits the events into runs: [{change, events}], where change is the event that began a change of the master, if any.
function runsOf(events) {
  const runs = [{events: []}];
  for (const event of events) {
    const run = runs.at(-1);
    if (!run.change && BEGINNINGS.includes(event.event)) {
      const unrelated = run.events.findLastIndex(other => other.node !== event.node ||
        !FIRST_SIGNS.includes(other.event) || event.mono_ms - other.mono_ms > FIRST_SIGNS_MS);
      runs.push({change: event, events: [...run.events.splice(unrelated + 1), event]});
    } else if (run.change && event.event === 'supervisor-start') {  // mono_ms may have begun anew
      runs.push({events: [event]});
    } else {
      run.events.push(event);
      if (run.change && ENDS.includes(event.event)) runs.push({events: []});
    }
  }
  return runs.filter(run => run.events.length > 0);
}

function changeSection({change, events}) {
  const last = events.at(-1);
  const kind = change.event === 'master-lost' ? 'Failover' : 'Switchover';
  const outage = last.outage_ms === undefined ? '' : `: ${last.outage_heard_ms ?? last.outage_ms} ms outage`;
  const title = last.event === 'master-ready' ? `${kind} to ${last.node}${outage}` : `${kind}, not completed on this host`;
  const x = event => 118 * (event.mono_ms - events[0].mono_ms) / (last.mono_ms - events[0].mono_ms || 1);
  const bar = (from, to) => svg('svg', {class: 'step', width: 120, height: 10, 'aria-hidden': true},
    svg('rect', {x: x(from), width: Math.max(0, x(to) - x(from)) + 2, height: 10}));
  const step = (event, i) =>
    [numberCell(`${event.mono_ms - events[0].mono_ms} ms`), bar(events[i - 1] ?? event, event), event.event, event.node, event.text];
  return [
    html('div', {class: 'title'}, html('h2', {}, title), moment(change.time)),
    report(title, ['At', 'Took', 'Step', 'Node', 'What happened'], events.map(step)),
  ];
}

function otherEvents(runs) {
  const events = runs.filter(run => !run.change).flatMap(run => run.events).reverse();
  return report('Other events', ['Time', 'Event', 'Node', 'What happened'],
    events.map(event => [moment(event.time), event.event, event.node, event.text]));
}

export function create(partition) {
  const changes = html('div');
  const others = html('div');

  async function refresh() {
    const runs = runsOf((await get(`${prefixOf(partition)}/events`)).events);
    const sections = runs.filter(run => run.change).reverse().map(changeSection);
    update(changes, sections.length > 0 ? sections : note('There is no failover among the recent events of this host.'));
    update(others, html('h2', {}, 'Other events'), otherEvents(runs));
  }

  return {element: html('div', {class: 'timeline'}, html('h1', {}, 'Timeline'), changes, others), refresh, intervalMs: 2000, isPerPartition: true};
}
