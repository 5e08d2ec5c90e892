// dom.js - builds elements and formats figures. Data enters the page as text nodes only, never as markup.

// Control characters and those that change the direction of text become escapes, as in the shell.
export const visible = text => text.replace(/(?![\t\n\r])[\p{Cc}\p{Bidi_Control}]/gu, c => {
  const digits = c.charCodeAt(0).toString(16);
  return digits.length > 2 ? `\\u${digits.padStart(4, '0')}` : `\\x${digits.padStart(2, '0')}`;
});

function fill(element, attributes, children) {
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (value !== false && value !== undefined) element.setAttribute(name, value);
  }
  element.append(...children.flat(Infinity).filter(child => child || child === 0)
    .map(child => typeof child === 'string' ? visible(child) : child));
  return element;
}

export const html = (tag, attributes = {}, ...children) => fill(document.createElement(tag), attributes, children);
export const svg = (tag, attributes = {}, ...children) =>
  fill(document.createElementNS('http://www.w3.org/2000/svg', tag), attributes, children);

// Screen readers announce a live region whenever its text is set.
export function setText(element, text) {
  if (element.textContent !== visible(text)) element.textContent = visible(text);
}

// Gives parent these children, but keeps the nodes that are there, and with them focus, selection and scroll position.
// Only for elements without listeners.
export function update(parent, ...children) {
  const wanted = [...html('div', {}, children).childNodes];
  wanted.forEach((node, i) => {
    const old = parent.childNodes[i];
    if (!old) parent.append(node);
    else if (!old.cloneNode().isEqualNode(node.cloneNode())) old.replaceWith(node);
    else if (!old.isEqualNode(node)) update(old, [...node.childNodes]);
  });
  while (parent.childNodes.length > wanted.length) parent.lastChild.remove();
}

// A table that scrolls by keyboard, too. A cell is a <td> or the content of one.
export function table(label, columns, rows) {
  const cell = content => content instanceof HTMLTableCellElement ? content : html('td', {}, content);
  const isNumber = i => rows.some(row => row[i]?.className === 'number');
  const head = (name, i) => html('th', {scope: 'col', class: isNumber(i) && 'number'}, name);
  return html('div', {class: 'scroll', tabindex: 0, role: 'group', 'aria-label': label},
    html('table', {},
      html('thead', {}, html('tr', {}, columns.map(head))),
      html('tbody', {}, rows.map(row => html('tr', {}, row.map(cell))))));
}

// A table whose rows a narrow screen shows as blocks, with the name of its column beside each figure.
export function report(label, columns, rows) {
  const element = table(label, columns, rows);
  const names = [...element.querySelectorAll('th')].map(head => head.textContent);
  for (const cell of element.querySelectorAll('td')) cell.dataset.label = names[cell.cellIndex];
  element.classList.add('report');
  return element;
}

// Shows the outcome of a write whose page is no longer open.
export const announce = text => setText(document.getElementById('outcome'), text);

// While dialog.closeQuestion() returns a question, the user must confirm it to close the dialog.
export function showDialog(title, ...content) {
  const close = event => {
    const question = dialog.closeQuestion?.();
    event.preventDefault();
    if (!question || confirm(question)) dialog.close();
  };
  // A browser lets a page prevent only the first of several cancel events, so Esc is handled as a key.
  const dialog = html('dialog', {class: 'card', 'aria-label': title, onclose: () => dialog.remove(), oncancel: close,
    onkeydown: event => event.key === 'Escape' && !event.isComposing && close(event)},
  html('div', {class: 'title'}, html('h2', {}, title), button('Close', close)), content);
  document.querySelector('dialog')?.remove();
  document.getElementById('page').append(dialog);
  dialog.showModal();
  return dialog;
}

export const button = (label, onclick, attributes) => html('button', {type: 'button', onclick, ...attributes}, label);
// A button that acts once for a double click, or for a key that is held.
export const onceButton = (label, onclick, attributes) => button(label, event => event.detail > 1 || onclick(),
  {onkeydown: event => event.repeat && event.key === 'Enter' && event.preventDefault(), ...attributes});
export const choice = (label, options) => html('select', {'aria-label': label}, options.map(option => html('option', {}, option)));
export const banner = (level, ...content) => html('p', {class: `banner ${level}`}, content);
export const numberCell = text => html('td', {class: 'number'}, text);
export const note = (...content) => html('p', {class: 'note'}, content);
// Text in which `this` is code.
export const withCode = text => text.split('`').map((part, i) => i % 2 ? html('code', {}, part) : part);

export const grouped = number => String(number).replace(/(?<!\.\d*)\B(?=(\d{3})+\b)/g, ',');
export const rounded = number => grouped(number >= 100 ? Math.round(number) : Number(number.toPrecision(3)));
export const counted = (count, noun) => `${grouped(count)} ${noun}${count === 1 ? '' : 's'}`;

export function duration(ms) {
  if (ms < 10e3) return `${rounded(ms)} ms`;
  if (ms < 120e3) return `${Math.round(ms / 1e3)} s`;
  return ms < 7200e3 ? `${Math.round(ms / 60e3)} min` : `${Math.round(ms / 3600e3)} h`;
}

export function size(bytes) {
  const power = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${rounded(bytes / 1024 ** power)} ${['bytes', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`;
}

// Times are in UTC, as in the logs.
export const moment = time => html('time', {datetime: time}, `${time.slice(0, 19).replace('T', ' ')} UTC`);
