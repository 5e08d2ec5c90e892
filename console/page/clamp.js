// clamp.js - lists that show three lines of each statement, and the rest on request, also while they are refreshed.
import {html, update} from './dom.js';

// A field that narrows a list of statements to those with all its words, in any case. Keep it outside the list, which
// is refreshed.
export function statementSearch(oninput) {
  const element = html('input', {type: 'search', class: 'search', placeholder: 'Search statements', 'aria-label': 'Search statements', oninput});
  const matches = ({sql}) => element.value.toLowerCase().split(/\s+/).every(word => (sql ?? '').toLowerCase().includes(word));
  return {element, matches};
}

export class ClampedList {
  expanded = new Set();  // the keys of the statements and other parts that the user has opened
  overflowing = new Set();  // the keys of the statements that have more lines

  constructor(attributes) {
    this.element = html('div', {...attributes, onclick: ({target}) => this.toggle(target.dataset.expand)});
  }

  toggle(key) {
    if (key === undefined) return;
    if (!this.expanded.delete(key)) this.expanded.add(key);
    this.show(this.render);
  }

  // The attributes never change, so that update() keeps the button and its focus.
  expander(key, label) {
    return html('button', {class: 'more', 'data-expand': key}, this.expanded.has(key) ? 'Show less' : label);
  }

  statement(sql, key = sql) {
    const isExpanded = this.expanded.has(key);
    return html('div', {}, html('code', {class: isExpanded ? 'whole' : 'clamped', 'data-key': key}, sql),
      (isExpanded || this.overflowing.has(key)) && this.expander(key, 'Show more'));
  }

  // render() returns the content. Only the layout tells which statements need a button, so it may run twice.
  show(render) {
    this.render = render;
    update(this.element, render());
    const clamped = [...this.element.querySelectorAll('.clamped')];
    const keys = clamped.filter(code => code.scrollHeight > code.clientHeight + 1).map(code => code.dataset.key);
    const before = this.overflowing;
    this.overflowing = new Set([...keys, ...this.expanded]);
    if (clamped.some(({dataset: {key}}) => before.has(key) !== this.overflowing.has(key))) update(this.element, render());
  }
}
