// Whether the store is healthy, and what to do if it is not. The functions take the response to ?ozone-status.

import { advice } from './commands.js';
import { h, icon, size, time } from './dom.js';
import { fold } from './fold.js';

const fewItems = 3; // that a problem shows without a fold

/** Returns the health for the first page: one line, unless there are problems. */
export function briefHealth(app, cluster) {
  const details = h('a', { href: app.url({ page: 'overview' }) }, 'Details');
  return problems(cluster, h('p', {}, cluster.Status.Safety.summary, ' ', details)) ||
    h('p', { class: 'health good' }, icon('check'), h('strong', {}, 'The store is healthy'),
      h('span', { class: 'dim wide' }, `${size(cluster.Status.RoomBytes)} free`), details);
}

/** Returns the health with all that an operator should know. */
export function fullHealth(cluster) {
  const { Safety: safety, Notes: notes, CheckPassed: checked, OmitsReminders: omitsReminders } = cluster.Status;
  const hasPassed = new Date(checked).getFullYear() > 1970;
  const reminder = (words, line) => ({ text: `${words}, run ${line}`, commands: [line] });
  const noBackup = reminder('The store has no continuous backup. To learn how to set one up', 'ozone backup --help');
  const noCheck = reminder('The result of the first check will appear here. To check the store now',
    'ozone admin check');
  const remarks = [
    safety.summary && { text: safety.summary }, ...notes ?? [],
    !cluster.HasBackup && !omitsReminders && noBackup, !hasPassed && !omitsReminders && noCheck,
  ].filter(Boolean).map(({ text, commands }) => advice(text, commands, cluster));
  if (hasPassed) remarks.push(h('p', {}, 'The store last passed a check on ', time(checked), '.'));
  const more = remarks.length > 0 && h('div', { class: 'remarks dim' }, remarks);
  return problems(cluster, more) || h('section', { class: 'card verdict good' }, icon('check'), h('div', {},
    h('h2', {}, 'The store is healthy'),
    h('p', {}, 'All objects can be read and written, and all servers are running.'), more));
}

/** Returns the card with the problems, or null if there are none. */
function problems(cluster, footer) {
  const all = cluster.Status.Problems;
  if (!all?.length) return null;
  const hasErrors = all.some(p => p.Error);
  return h('section', { class: `card verdict ${hasErrors ? 'bad' : 'warn'}` }, icon('alert'), h('div', {},
    h('h2', {}, hasErrors ? 'Something is wrong' : 'The store needs attention'),
    all.filter(p => !p.Cause).map(p => fault(p, all, cluster)), footer));
}

/** Returns a problem: what to do, and then what it affects, means and causes. */
function fault(cause, all, cluster) {
  const consequences = all.filter(p => p.Cause === cause.Kind);
  const reference = (p, text) => h('a', { href: `/_console/problems#${p.Kind}`, target: '_blank' }, text);
  return h('div', { class: 'finding' }, h('h3', {}, cause.Title),
    h('div', { class: 'remedy' }, h('strong', {}, 'What to do'), advice(cause.Action, cause.Commands, cluster)),
    h('p', { class: 'dim' }, cause.Meaning, ' ', reference(cause, 'About this problem')), affected(cause),
    consequences.length > 0 && [h('p', {}, 'As a result:'),
      h('ul', {}, consequences.map(p => h('li', {}, reference(p, p.Title), affected(p))))]);
}

function affected({ Kind: kind, Items: items }) {
  if (!items?.length) return null;
  const list = h('ul', {}, items.map(item => h('li', {}, h('bdi', {}, item))));
  return items.length > fewItems ? fold(kind, 'What is affected', list) : list;
}
