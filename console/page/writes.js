// writes.js - sends the user's writes, and finds out the outcome of one whose response is lost.
//
// A write is listed in sessionStorage until its outcome is known, so that a reload does not lose it.
import {runSql} from './answer.js';
import {ApiError, request, signInSignal} from './api.js';
import {announce} from './dom.js';
import {mayWrite, statementsOf} from './sql.js';

const REVOKE_TIMEOUT_MS = 8000;
const RETRY_MS = 1000;
const KEY_PREFIX = 'write ';
const VERBS_WITHOUT_ID = ['VACUUM', 'ADD', 'REMOVE', 'START', 'STOP', 'SHOW', 'CANCEL', 'RESET', 'REBALANCE',
  'ABANDON'];
// The record of a write to host:port@table is in that cluster, so a revocation here would prove nothing.
const KEEPS_NO_RECORD = /:\d+@/;

export const OUTCOMES = {
  asking: 'Asking whether the write was committed…',
  committed: 'The write was committed.',
  revoked: 'Nothing was written.',
  unknown: 'It is not known whether the write was done; look at the data before you repeat it.',
};

// An error that is no ApiError comes from a response that could not be read.
const isInDoubt = error => !(error instanceof ApiError) || error.outcome === 'unknown' || error.code === 'UNREACHABLE';
const listedKeys = () => Object.keys(sessionStorage).filter(key => key.startsWith(KEY_PREFIX));
export const isWriting = () => listedKeys().length > 0;

// A key of OUTCOMES. A lookup cannot see a copy that is still on its way, so this revokes the write. It asks until the
// cluster responds, or signedIn aborts.
async function settle({id, hasRecord}, signedIn) {
  const body = JSON.stringify({request_id: id});
  while (hasRecord && !signedIn.aborted) {
    try {
      const response = await request('/revoke', {method: 'POST', body, signal: AbortSignal.timeout(REVOKE_TIMEOUT_MS)});
      return (await response.json()).state;
    } catch (error) {
      if (!isInDoubt(error)) break;
    }
    await new Promise(resolve => setTimeout(resolve, RETRY_MS));
  }
  return 'unknown';
}

// As runSql(), but a lost response calls onDoubt(). Then the answer or the error has `settled`, a key of OUTCOMES.
export async function runWrite(body, {signal, onDoubt}) {
  const statements = statementsOf(body.sql);
  const [verb, object] = statements[0]?.tokens ?? [];
  const takesId = !VERBS_WITHOUT_ID.includes(verb) && !(verb === 'ALTER' && object === 'PARTITION');
  // A browser repeats a request by itself when a kept connection breaks, so each write needs an id.
  const id = [Date.now(), ...crypto.getRandomValues(new Uint32Array(2))].join('-');
  const write = {id, hasRecord: takesId && !KEEPS_NO_RECORD.test(body.sql), sql: body.sql.replace(/^(.{80}).+/su, '$1…')};
  const send = options => runSql({...body, request_id: takesId ? id : undefined}, {allowWrites: true, byUser: true, ...options});
  const signedIn = signInSignal();
  if (statements.some(mayWrite)) sessionStorage.setItem(KEY_PREFIX + id, JSON.stringify(write));
  try {
    return await send({signal});
  } catch (error) {
    if (!isInDoubt(error)) throw error;
    onDoubt();
    const settled = error.settled = await settle(write, signedIn);
    if (settled !== 'committed') throw error;
    // A committed id only fetches the stored response.
    return {...await send().catch(() => Promise.reject(error)), settled};
  } finally {
    sessionStorage.removeItem(KEY_PREFIX + id);
  }
}

// Reports the writes that were under way when the tab was reloaded.
export async function reportInterrupted() {
  const signedIn = signInSignal();
  const lines = [];
  for (const key of listedKeys()) {
    const write = JSON.parse(sessionStorage.getItem(key));
    const report = outcome => `The page was reloaded during “${write.sql}”. ${OUTCOMES[outcome]}`;
    announce([...lines, report('asking')].join('\n'));
    lines.push(report(await settle(write, signedIn)));
    if (signedIn.aborted) return;
    announce(lines.join('\n'));
    sessionStorage.removeItem(key);
  }
}
