// The disks of a store on one machine, and the dialogs that add, replace and remove them.

import { ask, field, h, icon, size } from './dom.js';

const stateClass = { ok: 'good', leaving: 'warn', lost: 'bad', unused: 'dim' };
const stateName = { ok: 'Working', leaving: 'Being emptied', lost: 'Lost', unused: 'Not used' };

/** Returns the table of the disks. changed is called after a change. */
export function disks(app, all, changed) {
  const change = async query => {
    await app.s3.send('POST', { query: { 'ozone-disks': '', ...query } });
    changed();
  };
  const askFolder = (title, action, value, hint, query) => {
    const input = h('input', { required: true, value, pattern: '/.*', spellcheck: 'false' });
    ask({ title, action, content: field('Folder of the new disk', input, hint), submit: () => change({ add: input.value, ...query }) });
  };
  const add = path => askFolder('Add a disk', 'Add', path, 'The absolute path at which it is mounted on the server.');
  const replace = d => askFolder(`Replace ${d.Path}`, 'Replace', d.State === 'lost' ? d.Path : '',
    'The absolute path at which it is mounted on the server. ' +
    'Keep the old disk until the overview shows no warning about it.', { remove: d.ID });
  const remove = d => ask({
    title: `Remove ${d.Path}?`, action: 'Remove', danger: true, submit: () => change({ remove: d.ID }),
    content: h('p', {}, d.State === 'lost' ?
      'The store continues with fewer disks. Keep this one until it is shown as removed.' :
      'Its data are moved to the other disks first. Keep it until it is shown as removed.'),
  });
  const button = (label, d, run) => h('button', { type: 'button', class: 'quiet', 'aria-label': `${label} ${d.Path}`, onclick: run }, label);
  const actions = d => ({
    unused: [button('Add', d, () => add(d.Path))],
    leaving: [button('Keep', d, () => add(d.Path))],
  })[d.State] ?? [button('Replace', d, () => replace(d)), button('Remove', d, () => remove(d))];
  const rows = all.map(d => h('tr', {},
    h('td', { class: 'name' }, icon('server'), h('bdi', {}, d.Path), d.Journal && h('span', { class: 'badge' }, 'metadata')),
    h('td', { class: stateClass[d.State], colspan: d.Reason ? 2 : null }, stateName[d.State], d.Reason && `: ${d.Reason}`),
    !d.Reason && h('td', { class: 'size' }, `${size(d.FreeBytes)} free of ${size(d.CapacityBytes)}`),
    h('td', { class: 'size' }, app.may('admin:Decommission') && actions(d))));
  return h('section', {}, h('div', { class: 'title' }, h('h2', {}, 'Disks'),
    app.may('admin:Decommission') && h('button', { type: 'button', onclick: () => add('') }, 'Add a disk')),
    h('div', { class: 'card' }, h('table', { class: 'list flow' },
      h('thead', {}, h('tr', {}, h('th', {}, 'Folder'), h('th', {}, 'State'), h('th', { class: 'size' }, 'Space'), h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
      h('tbody', {}, rows))));
}
