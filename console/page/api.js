// api.js - requests to the node that served the page. The token is kept in sessionStorage, never in a cookie.

const REPORT_TIMEOUT_MS = 8000;  // the endpoint holds a request for 5 s before it says why there is no master

let signedIn = new AbortController();

export const hasToken = () => Boolean(sessionStorage.getItem('token'));
export const signInId = () => sessionStorage.getItem('sign-in');
// It aborts when the current sign-in ends.
export const signInSignal = () => signedIn.signal;

// Ends the previous user's requests, and forgets all that was stored. An empty token signs nobody in.
export function setToken(token) {
  signedIn.abort();
  signedIn = new AbortController();
  sessionStorage.clear();
  if (!token) return;
  sessionStorage.setItem('token', token);
  sessionStorage.setItem('sign-in', Date.now());
}

// The keys are those of docs/reference/errors.md; code may also be UNREACHABLE.
export class ApiError extends Error {
  constructor({code, message, statement, offset, outcome, reason}) {
    super(message);
    Object.assign(this, {code, statement, offset, outcome, reason});
  }
}

// The response, if its status is 200. SHOW STATEMENTS should count only the user's own statements, which have byUser.
export async function request(path, {headers, byUser, signal, ...options}) {
  if (!byUser) headers = {...headers, 'Grizzly-Uncounted': '1'};
  const token = sessionStorage.getItem('token');
  const unreachable = {code: 'UNREACHABLE', message: `${location.host} does not answer`};
  signal = AbortSignal.any([signedIn.signal, signal].filter(Boolean));
  const response = await fetch(path, {...options, signal, cache: 'no-store', headers: {...headers, Authorization: `Bearer ${token}`}})
    .catch(() => Promise.reject(new ApiError(unreachable)));
  if (response.ok) return response;
  if (response.status === 401 && token && token === sessionStorage.getItem('token')) dispatchEvent(new Event('unauthorized'));
  const error = await response.json().catch(() => unreachable);
  // Only a node's refusal of the request itself is final. A proxy may have forwarded the request before its own error,
  // and a node's own failure may concern only the copy that a browser sends after a connection broke.
  const isFinal = error?.status === 'error' && response.status < 500 && error.code !== 'OVERLOADED';
  throw new ApiError({message: `HTTP status ${response.status}`, ...error, ...!isFinal && {outcome: 'unknown'}});
}

// The node's status, with the role of the token as tokenRole.
export async function getStatus() {
  const response = await request('/status', {signal: AbortSignal.timeout(REPORT_TIMEOUT_MS)});
  return {...await response.json(), tokenRole: response.headers.get('Grizzly-Role')};
}

export async function get(path, timeoutMs = REPORT_TIMEOUT_MS) {
  return (await request(path, {signal: AbortSignal.timeout(timeoutMs)})).json();
}
