// The page that shows the latest failures, and requests as they arrive.

import { choice, count, h, icon, setChildren, shortName } from './dom.js';
import { readTrace } from './trace.js';

const maxRows = 200;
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
    const isRepeated = request.failed && this.failed.some(known => known.id === request.id);
    if (isRepeated) return; // each new stream begins with the latest failures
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
    // Rows that remain are not touched, so that their text can be selected.
    setChildren(rows, new Set(shown.map(request => request.row ??= row(app, request)).reverse()));
    const label = paused && stream.state === 'Live' ? 'Paused' : stream.state;
    if (state.textContent !== label) state.textContent = label; // screen readers announce each assignment
    state.className = label === 'Live' ? 'badge' : 'badge warn';
    gaps.textContent = describeGaps(stream);
    gaps.hidden = !gaps.textContent;
    table.hidden = !shown.length;
    empty.hidden = !table.hidden || (!recent.total && stream.state !== 'Live');
    nothing.textContent = recent.total ? 'None of the latest requests matches.' :
      'No failures since this gateway started. Run your application, and its requests appear here.';
    totals.textContent = `${count(recent.total, 'request')} received. The latest ${maxRows} that match are shown.`;
    if (stream.ofConsole) totals.append(` Left out: ${count(stream.ofConsole, 'request')} of the console.`);
  }
  function opened() {
    stream.state = 'Live';
    if (!timer) timer = setTimeout(draw, drawDelay); // the earlier failures are about to arrive
  }
  function received(entry) {
    if (entry.missed) stream.missed += entry.missed;
    else if (entry.ofConsole && !withConsole.checked) stream.ofConsole++;
    else recent.add(entry, matches);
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
    h('p', { class: 'lead dim' }, 'Begins with the last 100 failures. ',
      `Covers all ports of the one gateway that answers this page at ${location.host}. `,
      'If the store has more gateways, open this page on each.'), content];
}

const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'medium' });
const day = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium' });

/** Returns the time of a request, with the day unless that is today. */
const when = date => [clock.format(date), day.format(date) !== day.format() && h('small', {}, day.format(date))];

const describeGaps = ({ missed, broken, wasClosed }) => [
  wasClosed && 'For the time that you spent on other pages, only the latest failures are shown.',
  missed && `The gateway dropped ${count(missed, 'request')} from this list, because the page could not keep up.`,
  broken && `The connection was lost at ${clock.format(broken)}. Only the latest failures from that gap are shown.`,
].filter(Boolean).join(' ');

/** Says why a request has failed, in plainer words where those of S3 do not help. */
function reasonOf({ code, reason = '', action, resource, user }) {
  if (action) {
    const why = reason === 'anonymous' ? '' : `: ${reason}`;
    const unsigned = user === 'anonymous' ? 'The request has no access key. ' : '';
    return `${unsigned}${action} is not allowed${resource ? ` on ${resource}` : ''}${why}.`;
  }
  if (code === 'InvalidAccessKeyId') return 'The access key is unknown, disabled or expired.';
  const message = reason.replace(`${code}: `, '');
  return message.endsWith(' ') ? message + '…' : message; // the gateway has cut off a quotation of credentials
}

/** Returns the bucket and the key of a request, as a link if they name an object. */
function target(app, { bucket, key, namesObject }) {
  const name = shortName(key ? `${bucket}/${key}` : bucket);
  if (!namesObject) return name;
  const prefix = key.slice(0, key.lastIndexOf('/') + 1);
  return h('a', { href: app.url({ bucket, prefix, object: key === prefix ? '' : key }) }, name);
}

function howToAddRule(app, bucket) {
  if (!bucket) return h('small', {}, 'Add the origin to the setting mini.s3g.cors.origins.');
  const settings = h('a', { href: app.url({ bucket, view: 'settings' }) }, 'settings of the bucket');
  return h('small', {}, 'Add a rule under “CORS” in the ', settings, '.');
}

function row(app, request) {
  const { time, status, operation, bucket, user, failed, code, lacksCORSRule } = request;
  const milliseconds = request.nanoseconds / 1e6;
  const duration = milliseconds < 1000 ? `${milliseconds.toFixed(1)} ms` : `${(milliseconds / 1000).toFixed(1)} s`;
  return h('tr', {}, h('td', { class: 'dim' }, when(new Date(time))),
    h('td', { class: failed ? 'bad' : 'good' }, h('strong', {}, status)), h('td', {}, operation),
    h('td', { class: 'target' }, target(app, request),
      failed && code && h('small', { class: 'bad' }, h('strong', {}, code), ' ', h('bdi', {}, reasonOf(request))),
      lacksCORSRule && howToAddRule(app, bucket)),
    h('td', { class: 'caller' }, user ? shortName(user) : h('span', { class: 'dim' }, 'not verified')),
    h('td', { class: 'dim size' }, duration));
}
