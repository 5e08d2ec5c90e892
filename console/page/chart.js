// chart.js - a line chart over time, in SVG. Series differ by their dashes as well as by colour.
import {html, rounded, svg} from './dom.js';

const HEIGHT = 170;
const MARGIN = {left: 56, right: 20, top: 18, bottom: 22};
const LABEL_WIDTH = 80;

// The lowest round number that is not below value.
function roundUp(value) {
  const unit = 10 ** Math.floor(Math.log10(value));
  return [1, 2, 4, 6, 8, 10].find(factor => factor * unit >= value) * unit;
}

// A null leaves a gap.
function linePath(times, values, x, y) {
  return values.map((value, i) => value === null ? '' :
    `${(values[i - 1] ?? null) === null ? 'M' : 'L'}${x(times[i]).toFixed(1)} ${y(value).toFixed(1)}`).join('');
}

// A value between two gaps has no line, and a narrow peak may fall between two dashes.
function dots(times, values, x, y) {
  const peak = values.indexOf(Math.max(...values) || NaN);
  return values.map((value, i) => value !== null && (i === peak || (values[i - 1] ?? values[i + 1] ?? null) === null) &&
    svg('circle', {cx: x(times[i]), cy: y(value), r: 1.5}));
}

function timeLabels(times, x) {
  const stepMs = [1, 2, 5, 10, 20].map(minutes => minutes * 60e3).find(ms => x(ms) - x(0) >= LABEL_WIDTH) ?? 1800e3;
  return times.filter(time => time % stepMs === 0).map(time =>
    svg('text', {x: x(time), y: HEIGHT - 4, 'text-anchor': 'middle'}, new Date(time).toISOString().slice(11, 16)));
}

function markLines(marks, x) {
  return marks.map(({time, label}, i) => [
    svg('path', {class: 'mark', d: `M${x(time)} 2V${HEIGHT - MARGIN.bottom}`}),
    x(time) - (i > 0 ? x(marks[i - 1].time) : 0) > 1.6 * LABEL_WIDTH &&
      svg('text', {x: x(time) - 5, y: 12, 'text-anchor': 'end'}, label),
  ]);
}

function legendItem({name, values}, i) {
  const last = values.findLast(value => value !== null);
  return html('li', {},
    svg('svg', {width: 26, height: 8, 'aria-hidden': true}, svg('path', {class: `line series${i}`, d: 'M1 4h24'})),
    html('strong', {}, ` ${name} `), last === undefined ? 'none' : `last ${rounded(last)}, peak ${rounded(Math.max(...values))}`);
}

// series: [{name, values}], with a value for each of times. marks: [{time, label}].
export function chart(title, series, {times, marks, width}) {
  const top = roundUp(Math.max(...series.flatMap(({values}) => values)) || 1);
  const right = width - MARGIN.right;
  const x = time => MARGIN.left + (time - times[0]) / (times.at(-1) - times[0]) * (right - MARGIN.left);
  const y = value => MARGIN.top + (1 - value / top) * (HEIGHT - MARGIN.top - MARGIN.bottom);
  const gridLine = value => [
    svg('path', {class: 'grid', d: `M${MARGIN.left} ${y(value)}H${right}`}),
    svg('text', {x: MARGIN.left - 6, y: y(value) + 4, 'text-anchor': 'end'}, rounded(value)),
  ];
  return html('section', {class: 'card chart'},
    html('div', {class: 'title'}, html('h2', {}, title), html('ul', {}, series.map(legendItem))),
    svg('svg', {viewBox: `0 0 ${width} ${HEIGHT}`, role: 'img', 'aria-label': `${title}, over time`},
      [0, top / 2, top].map(gridLine), timeLabels(times, x), markLines(marks, x),
      series.map(({values}, i) => svg('g', {class: `line series${i}`}, svg('path', {d: linePath(times, values, x, y)}), dots(times, values, x, y)))));
}
