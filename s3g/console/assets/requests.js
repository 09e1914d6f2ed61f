// The page that shows requests as they arrive.

import { choice, count, h, icon, shortName } from './dom.js';
import { readTrace } from './trace.js';

const maxRows = 200;
const maxText = 1100; // characters of a name or a reason; more than the longest key
const drawDelay = 200; // milliseconds
const reconnectDelay = 2000; // milliseconds

/** The latest requests. Failures and matches have lists of their own, so that other requests do not push them out. */
class Recent {
  constructor() {
    this.total = 0;
    this.all = [];
    this.failed = [];
    this.matching = [];
  }

  add(request, matches) {
    request.number = ++this.total;
    for (const list of [this.all, request.failed && this.failed, matches(request) && this.matching].filter(Boolean)) {
      list.push(request);
      if (list.length > maxRows) list.shift();
    }
  }

  /** Returns each request that is kept, the oldest first. */
  kept() { return [...new Set([...this.all, ...this.failed, ...this.matching])].sort((a, b) => a.number - b.number); }
}

export function requestsPage(app, _, signal) {
  // The rows stay while the user mends a policy on another page.
  const recent = app.recentRequests ??= new Recent();
  const stream = { state: 'Connecting…', missed: 0, ofConsole: 0, broken: null, wasClosed: recent.total > 0 };
  let paused = null; // what had arrived when the pause began
  let timer = 0;

  const bucket = h('input', { type: 'search', placeholder: 'Bucket', 'aria-label': 'Bucket', oninput: refilter });
  const onlyErrors = h('input', { type: 'checkbox', onchange: refilter });
  const withConsole = h('input', { type: 'checkbox' });
  const pause = h('button', { type: 'button', class: 'aside', onclick: togglePause }, 'Pause');
  const state = h('span', { role: 'status' });
  const gaps = h('p', { class: 'card note' });
  const rows = h('tbody');
  const nothing = h('p');
  const empty = h('div', { class: 'empty dim' }, icon('clock'), nothing);
  const totals = h('p', { class: 'dim more' });
  const titles = ['Time', 'Status', 'Operation', 'Bucket and key', 'User', 'Duration'];
  const table = h('table', {}, h('thead', {}, h('tr', {}, titles.map(title => h('th', {}, title)))), rows);
  const content = h('div', { class: 'requests' },
    h('div', { class: 'bar' }, bucket, choice(onlyErrors, 'Only errors'), choice(withConsole, 'Include the console'),
      pause),
    gaps, h('div', { class: 'card' }, table, empty), totals);
  const matches = request => request.bucket.startsWith(bucket.value.trim()) && (request.failed || !onlyErrors.checked);

  function refilter() {
    recent.matching = recent.kept().filter(matches).slice(-maxRows);
    draw();
  }
  function togglePause() {
    paused = paused ? null : recent.kept();
    pause.textContent = paused ? 'Resume' : 'Pause';
    draw();
  }
  function draw() {
    timer = 0;
    const shown = paused?.filter(matches).slice(-maxRows) ?? recent.matching;
    showRows(rows, shown);
    const label = paused && stream.state === 'Live' ? 'Paused' : stream.state;
    if (state.textContent !== label) state.textContent = label; // screen readers announce each assignment
    state.className = label === 'Live' ? 'badge' : 'badge warn';
    gaps.textContent = describeGaps(stream);
    gaps.hidden = !gaps.textContent;
    table.hidden = !shown.length;
    empty.hidden = !table.hidden;
    nothing.textContent = recent.total ? 'None of the latest requests matches.' :
      'Requests appear here from now on. Run your application, or repeat the request that failed.';
    totals.textContent = `${count(recent.total, 'request')} received. The latest ${maxRows} that match are shown.`;
    if (stream.ofConsole) totals.append(` Left out: ${count(stream.ofConsole, 'request')} of the console.`);
  }
  function opened() {
    stream.state = 'Live';
    draw();
  }
  function received(entry) {
    if (entry.missed) stream.missed += entry.missed;
    else if (entry.http.request.headers['X-Ozone-Console'] && !withConsole.checked) stream.ofConsole++;
    else recent.add(requestOf(entry), matches);
    if (!timer) timer = setTimeout(draw, drawDelay);
  }
  async function follow() {
    if (signal.aborted) return;
    const error = await readTrace(app.s3, signal, opened, received).catch(thrown => thrown);
    if (signal.aborted) return;
    const isRefused = error?.status >= 400 && !error.passing;
    if (stream.state === 'Live') stream.broken = new Date();
    stream.state = isRefused ? 'Stopped' : 'Reconnecting…';
    draw();
    if (isRefused) content.replaceChildren(app.explain(error));
    else setTimeout(follow, reconnectDelay);
  }

  refilter();
  follow();
  return [h('div', { class: 'head' }, h('h1', {}, 'Requests'), state),
    h('p', { class: 'lead dim' }, `Covers all ports of the one gateway that answers this page at ${location.host}. `,
      'If the store has more gateways, open this page on each.'), content];
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });

const describeGaps = ({ missed, broken, wasClosed }) => [
  wasClosed && 'Requests that arrived while you were on other pages are missing here.',
  missed && `The gateway dropped ${count(missed, 'request')} from this list, because the page could not keep up.`,
  broken && `The stream broke at ${clock.format(broken)}. Requests during the interruption are missing here.`,
].filter(Boolean).join(' ');

// If an application encodes a link twice, its query becomes a part of the key.
const linkSecret = /((?:Signature|Security-Token)(?:=|%(?:25)*3D))[^&\s]+/gi;

const forDisplay = text => text.replace(linkSecret, '$1…').slice(0, maxText);

/** Returns what the page keeps of an entry of the trace. Headers and the query are not among it. */
function requestOf({ ozone: summary, time, dur: nanoseconds, http: { response: { statuscode: status } } }) {
  const { operation, bucket, key, user, code } = summary;
  // Mounts ask whether a name exists before each new file. The answer no would crowd out the real failures.
  const isLookupMiss = status === 404 && ['HeadObject', 'HeadBucket'].includes(operation);
  const failedAfterStatus = Boolean(code) && status < 300;
  return {
    time, status, operation, code, milliseconds: nanoseconds / 1e6,
    failed: (status >= 400 && !isLookupMiss) || failedAfterStatus,
    bucket: forDisplay(bucket), key: forDisplay(key), user: forDisplay(user), reason: forDisplay(reasonOf(summary)),
  };
}

/** Says why a request has failed, in plainer words where those of S3 do not help. */
function reasonOf({ code, reason = '', action, resource, user }) {
  if (action) {
    const why = reason === 'anonymous' ? '' : `: ${reason}`;
    const unsigned = user === 'anonymous' ? 'The request has no access key. ' : '';
    return `${unsigned}${action} is not allowed${resource ? ` on ${resource}` : ''}${why}.`;
  }
  if (code === 'InvalidAccessKeyId') return 'The access key is unknown, disabled or expired.';
  const message = reason.replace(`${code}: `, '');
  if (message.startsWith('The request signature we calculated')) {
    return 'The secret key is wrong, or the host, path or headers were changed after the request was signed.';
  }
  if (message.endsWith(' ')) return message + '…'; // the gateway has cut off a quotation of credentials
  return message.startsWith('Request has expired') ? 'The presigned link has expired.' : message;
}

/** Shows the requests, the newest first. Rows that remain are not touched, so that their text can be selected. */
function showRows(body, requests) {
  const wanted = new Set(requests.map(request => request.row ??= row(request)).reverse());
  for (const old of Array.from(body.children)) if (!wanted.has(old)) old.remove();
  let next = body.firstChild;
  for (const element of wanted) {
    if (element === next) next = next.nextSibling;
    else body.insertBefore(element, next);
  }
}

function row({ time, status, operation, bucket, key, user, milliseconds, failed, code, reason }) {
  const duration = milliseconds < 1000 ? `${milliseconds.toFixed(1)} ms` : `${(milliseconds / 1000).toFixed(1)} s`;
  return h('tr', {}, h('td', { class: 'dim' }, clock.format(new Date(time))),
    h('td', { class: failed ? 'bad' : 'good' }, h('strong', {}, status)), h('td', {}, operation),
    h('td', { class: 'target' }, shortName(key ? `${bucket}/${key}` : bucket),
      failed && code && h('small', { class: 'bad' }, h('strong', {}, code), ' ', h('bdi', {}, reason))),
    h('td', { class: 'caller' }, user ? shortName(user) : h('span', { class: 'dim' }, 'not verified')),
    h('td', { class: 'dim size' }, duration));
}
