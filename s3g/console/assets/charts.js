// Small charts of the load of the gateway and of the used space.

import { count, h, size, svg, time } from './dom.js';

const width = 100, height = 30; // of the drawing, which is stretched to fill its element

/**
 * Returns a chart with one or two lines of numbers, from the oldest to the newest. about describes it to
 * screen readers.
 */
function chart(about, ...lines) {
  const top = Math.max(...lines.flat(), 0) * 1.05 || 1;
  const paths = lines.map(values => {
    if (values.length === 1) values = [values[0], values[0]];
    const points = values.map((v, i) => `${(i / (values.length - 1) * width).toFixed(2)} ${(height - v / top * height).toFixed(2)}`);
    return points.length ? `M${points.join('L')}` : `M0 ${height}H${width}`;
  });
  return svg('svg', { class: 'chart', viewBox: `0 0 ${width} ${height}`, preserveAspectRatio: 'none', role: 'img', 'aria-label': about },
    svg('path', { class: 'area', d: `${paths[0]}V${height}H0Z` }), ...paths.map(d => svg('path', { d })));
}

/** Returns a number with about three digits. */
const short = n => n.toLocaleString(undefined, { maximumFractionDigits: n < 10 ? 1 : 0 });

/** Returns a time in microseconds with a unit; 0 is none. */
const duration = µs => !µs ? '–' : µs < 1000 ? `${µs} µs` : µs < 1_000_000 ? `${short(µs / 1000)} ms` : `${short(µs / 1_000_000)} s`;

const card = (title, value, unit, picture, ...notes) => h('section', { class: 'card' }, h('h2', {}, title),
  h('p', { class: 'value' }, value, ' ', h('small', {}, unit)), picture, h('small', {}, notes));

/** Returns the text of a line in the colour of the line. */
const key = (line, text) => h('span', { class: `key line-${line}` }, text);

/** Returns how long a history is, in words. */
function length(load) {
  const minutes = Math.max(Math.round((load.Requests ?? []).length * load.Seconds / 60), 1);
  return minutes < 120 ? count(minutes, 'minute') : count(Math.round(minutes / 60), 'hour');
}

/**
 * Returns the charts of the last hour or day, as GET ?ozone-status returns them, and of the used space. choose
 * is called with the other period.
 */
export function charts({ Load: hour, Day: day, Status: { History: history, UsedBytes: now } }, ofDay, choose) {
  const load = ofDay ? day : hour, full = (load.Requests ?? []).length * load.Seconds >= (ofDay ? 86400 : 3600);
  const perSecond = values => (values ?? []).map(v => v / load.Seconds);
  const requests = perSecond(load.Requests), received = perSecond(load.Received), sent = perSecond(load.Sent);
  const median = load.Median ?? [], slow = load.Slow ?? [], used = [...(history ?? []).map(s => s.UsedBytes), now];
  const last = values => values.at(-1) ?? 0, most = values => Math.max(...values, 0);
  const tab = (label, value) =>
    h('button', { type: 'button', 'aria-pressed': String(value === ofDay), onclick: () => choose(value) }, label);
  const about = 'This gateway ' + (full ? `in the last ${ofDay ? 'day' : 'hour'}` : `since its start ${length(load)} ago`);
  return h('section', {}, h('div', { class: 'title' }, h('h2', {}, 'Load'), h('small', {}, about),
    h('div', { class: 'tabs', role: 'group', 'aria-label': 'Period' }, tab('Hour', false), tab('Day', true))),
  h('div', { class: 'tiles charts' },
    card('Requests', short(last(requests)), 'per second', chart(`Requests per second: now ${short(last(requests))}, at most ${short(most(requests))}`, requests),
      `At most ${short(most(requests))} per second`),
    card('Throughput', size(last(received) + last(sent)), 'per second', chart(`Bytes per second: at most ${size(most(received))} received and ${size(most(sent))} sent`, received, sent),
      key(0, `${size(last(received))} in`), ' ', key(1, `${size(last(sent))} out`)),
    card('Response time', duration(last(median)), 'median', chart(`Response time: at most ${duration(most(median))} for half of the requests, ${duration(most(slow))} for 99 % of them`, median, slow),
      key(0, 'Median'), ' ', key(1, `99 %: ${duration(last(slow))}`)),
    card('Used space', size(last(used)), 'with all copies', chart(`Used space: now ${size(last(used))}`, used), history?.length > 0 && ['Since ', time(history[0].Time)])));
}
