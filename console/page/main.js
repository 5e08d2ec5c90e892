// main.js - signs in, shows the page that the address names, and refreshes it.
//
// A page is a module with create(...the parts of the address behind its name), which returns
// {element, refresh, intervalMs, close, isPerPartition}; all but the first are optional.
import {get, hasToken, setToken, signInId} from './api.js';
import * as cluster from './cluster.js';
import {announce, setText} from './dom.js';
import {partitionLinks} from './group.js';
import {isWriting, reportInterrupted} from './writes.js';

const SIGN_OUT_QUESTION = 'A write is under way. If you sign out now, you will not learn whether it was committed. Sign out?';

const byId = id => document.getElementById(id);
const links = [...document.querySelectorAll('nav a')];
let visit = 0;  // counts the pages shown; work for an earlier one ends
let shown = null;  // the page that was opened last

async function keepFresh(page, ownVisit) {
  let problem = '';
  try {
    await page.refresh();
  } catch (error) {
    problem = error.code === 'FORBIDDEN' ? 'This page needs a token with the role read.' :
      `This page is not up to date: ${error.message}`;
  }
  if (visit !== ownVisit) return;
  setText(byId('problem'), problem);
  if (page.intervalMs || problem) {
    setTimeout(() => visit === ownVisit && keepFresh(page, ownVisit), page.intervalMs ?? 2000);
  }
}

async function openPage(link, parts, ownVisit) {
  const module = link === links[0] ? cluster : await import(`./${link.hash.slice(1)}.js`);
  if (visit !== ownVisit) return;
  const page = shown = module.create(...parts.map(decodeURIComponent));
  byId('page').replaceChildren(page.element);
  page.element.querySelector('[data-focus]')?.focus();
  if (page.refresh) keepFresh(page, ownVisit);
  if (page.isPerPartition) page.element.firstChild.after(partitionLinks(link.hash, parts[0], await get('/status')) || '');
}

function show() {
  const [hash, ...parts] = location.hash.split('?')[0].split('/');
  const current = links.find(link => link.hash === hash) ?? links[0];
  // An address with a user's data has the id of that sign-in as its state.
  if (history.state && history.state !== signInId()) {
    history.replaceState(null, '', current.hash);
    return show();
  }
  visit++;
  shown?.close?.();
  for (const link of links) link.setAttribute('aria-current', link === current ? 'page' : 'false');
  document.title = `${current.textContent} · Grizzly`;
  byId('sign-in').hidden = hasToken();
  byId('sign-out').hidden = !hasToken();
  setText(byId('problem'), '');
  announce('');
  byId('page').replaceChildren();
  if (!hasToken()) return byId('token').focus();
  const ownVisit = visit;
  openPage(current, parts, ownVisit).catch(error => {
    if (visit === ownVisit) setText(byId('problem'), `This page could not be opened; reload to try again. ${error.message}`);
  });
}

const closeQuestion = () => document.querySelector('dialog[open]')?.closeQuestion?.();

// Back cannot be prevented, so the old address is put back. A write needs no question, because its outcome is announced.
function leave({oldURL}) {
  const question = !isWriting() && closeQuestion();
  if (question && !confirm(question)) history.pushState(signInId(), '', oldURL);
  else show();
}

function useToken(token, refusal = '') {
  setToken(token);
  byId('token').value = '';
  byId('refusal').textContent = refusal;
  show();
}

byId('sign-in').addEventListener('submit', event => {
  event.preventDefault();
  useToken(byId('token').value.trim());
});
byId('sign-out').addEventListener('click', () => (!isWriting() || confirm(SIGN_OUT_QUESTION)) && useToken(''));
addEventListener('unauthorized', () => useToken('', 'The token is wrong, expired or revoked.'));
addEventListener('beforeunload', event => closeQuestion() && event.preventDefault());
addEventListener('hashchange', leave);
show();
reportInterrupted();
