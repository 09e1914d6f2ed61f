// The history of a bucket: a folder as it was at an earlier time or in a snapshot.

import { ask, count, field, h, icon, iconButton, select, shortName, size, svg, time } from './dom.js';
import { download } from './download.js';
import { fileIcon } from './file_icon.js';
import { readFolder } from './listing.js';
import { crumbs, tabs } from './objects.js';
import { changeSetsOf, duration, earliest, isTime, localValue, pointInTimeOf, undoDialog } from './undo.js';

/** The number of names that the list shows at first, and that "Show more" adds. */
const step = 500;

export async function historyPage(app, page) {
  const { bucket, prefix = '' } = page;
  const past = await app.s3.json({ bucket, query: { 'ozone-history': 'sizes' } });
  const view = { app, bucket, prefix, past, changeSets: [], rows: step, list: h('div'), at: page.at || pointInTimeOf(Date.parse(past.Now)) };
  [view.changeSets] = await Promise.all([changeSetsOf(app.s3, bucket, prefix), fill(view)]);
  return [
    h('div', { class: 'head' }, crumbs(app, bucket, prefix, { view: 'history', at: view.at }), tabs(app, bucket, 'history')),
    timeline(view), changeSetList(view), view.list, snapshots(view),
  ];
}

/** Returns the controls that choose the time. */
function timeline(view) {
  const { app, bucket, prefix, past } = view, from = Math.floor(earliest(past) / 1000), now = Math.floor(Date.parse(past.Now) / 1000);
  const chosen = isTime(view.at) ? Date.parse(view.at) : Date.parse(past.Snapshots.find(s => s.Name === view.at)?.Time ?? past.Now);
  const slider = h('input', { type: 'range', min: from, max: now, value: Math.floor(chosen / 1000), 'aria-label': 'Go back in time' });
  const exact = h('input', { type: 'datetime-local', step: '1', value: localValue(chosen), max: localValue(now * 1000), 'aria-label': 'Time' });
  let timer;
  const choose = ms => {
    if (isNaN(ms)) return;
    view.at = pointInTimeOf(ms);
    clearTimeout(timer);
    timer = setTimeout(() => slider.isConnected && fill(view), 150);
  };
  slider.addEventListener('input', () => { exact.value = localValue(slider.value * 1000); choose(slider.value * 1000); });
  exact.addEventListener('input', () => { slider.value = Date.parse(exact.value) / 1000; choose(Date.parse(exact.value)); });
  const kept = past.WindowSeconds ? `Deleted and replaced objects are kept for up to ${duration(past.WindowSeconds)}.` : 'Undo is off for this bucket.';
  return h('div', { class: 'card timeline' },
    past.WindowSeconds > 0 && [slider, marks(view, from, now), h('div', { class: 'title dim' }, time(from * 1000), 'Now')],
    h('div', { class: 'bar' }, past.WindowSeconds > 0 && exact, h('small', {}, `${kept} The history takes ${size(past.Bytes)}.`),
      app.may('s3:CreateBucket') && h('button', { type: 'button', onclick: () => fork(app, bucket, view.at === pointInTimeOf(now * 1000) ? null : view.at) }, icon('bucket'), 'Fork…'),
      app.may('ozone:Undo') && h('button', { type: 'button', class: 'primary', onclick: () => undoDialog(app, bucket, prefix, { at: view.at }) }, icon('undo'), 'Undo later changes…')));
}

/** Returns the marks below the slider: when the change sets began. */
function marks({ changeSets }, from, now) {
  const line = ({ began, text }) => {
    const x = `${Math.min(Math.max((Date.parse(began) / 1000 - from) / (now - from || 1), 0), 1) * 100}%`;
    return svg('line', { x1: x, x2: x, y1: 0, y2: '100%' }, svg('title', {}, text));
  };
  return svg('svg', { class: 'marks', role: 'img', 'aria-label': 'Times of changes' }, ...changeSets.map(line));
}

/** Returns the list of who has deleted or replaced what. */
function changeSetList({ app, bucket, prefix, changeSets }) {
  const row = a => h('tr', {}, h('td', { class: 'name' }, icon('user'), h('bdi', {}, a.text)), h('td', { class: 'date' }, time(a.began, 'medium')),
    h('td', { class: 'tools' }, app.may('ozone:Undo') && h('button', { type: 'button', 'aria-label': `Undo: ${a.text}`, onclick: () => undoDialog(app, bucket, prefix, a) }, 'Undo…')));
  return changeSets.length > 0 && h('section', { 'aria-label': 'Deleted and replaced' }, h('div', { class: 'title' }, h('h2', {}, 'Deleted and replaced')),
    h('div', { class: 'card' }, h('table', { class: 'list flow' },
      h('thead', {}, h('tr', {}, h('th', {}, 'Change'), h('th', { class: 'date' }, 'Time'), h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
      h('tbody', {}, changeSets.map(row)))));
}

/** Opens the dialog that forks a bucket, as it is or as it was at a point in time. */
function fork(app, bucket, at) {
  const name = h('input', { required: true, value: `${bucket.slice(0, 58)}-fork`, autofocus: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'none' });
  const expires = select([['', 'Never'], ...[3600, 86400, 7 * 86400].map(seconds => [String(seconds), `After ${duration(seconds)}`])]);
  ask({
    title: `Fork ${bucket}`, action: 'Create fork',
    content: [
      h('p', {}, 'A fork is a new bucket with the objects that this one ', !at ? 'has now' : isTime(at) ? ['had on ', time(at, 'medium')] : `has in the snapshot ${at}`,
        '. It shares their bytes, and changes to one do not affect the other.'),
      field('Name', name), field('Delete the fork', expires),
    ],
    async submit() {
      const headers = { 'x-amz-fork-source': at ? `${bucket}@${at}` : bucket, ...expires.value && { 'x-amz-fork-expires': expires.value } };
      await app.s3.send('PUT', { bucket: name.value, headers, body: '' });
      app.go({ bucket: name.value });
    },
  });
}

/** Without this parameter, a path below .snapshot/ is closed even to the administrator. */
const meansThePast = { 'x-ozone-history': '' };

/** Reads the folder at the chosen point in time and shows it. */
async function fill(view) {
  const { app, bucket, prefix, at, list } = view, root = `.snapshot/${at}/`;
  if (list.isConnected) history.replaceState(null, '', app.url({ bucket, view: 'history', prefix, at }));
  view.reading?.abort();
  const { signal } = view.reading = new AbortController();
  const content = await readFolder(app.s3, { bucket, prefix: root + prefix, query: meansThePast }, view.rows, signal)
    .then(found => table(view, root, found), error => signal.aborted ? [] : [app.explain(error, '', () => fill(view))]);
  if (!signal.aborted) list.replaceChildren(h('h2', {}, isTime(at) ? ['As it was on ', time(at, 'medium')] : `Snapshot ${at}`), ...content);
}

function table(view, root, { folders, objects, next }) {
  const { app, bucket, prefix, at } = view, nameOf = key => key.slice(root.length + prefix.length);
  if (!folders.length && !objects.length) return [h('div', { class: 'card empty' }, icon('folder'), h('p', {}, 'There was nothing here.'))];
  const folderRow = key => h('tr', {}, h('td', { class: 'name' }, icon('folder'),
    h('a', { href: app.url({ bucket, view: 'history', prefix: key.slice(root.length), at }) }, shortName(nameOf(key).slice(0, -1) || '/'))),
  h('td', { class: 'size' }), h('td', { class: 'date' }), h('td', { class: 'tools' }));
  const objectRow = o => h('tr', {}, h('td', { class: 'name' }, fileIcon(o.key), shortName(nameOf(o.key))),
    h('td', { class: 'size', title: count(o.size, 'byte') }, size(o.size)), h('td', { class: 'date' }, time(o.modified)),
    h('td', { class: 'tools' }, iconButton('download', `Download ${nameOf(o.key)}`, () => download(app, bucket, o.key, '', meansThePast))));
  const more = () => { view.rows += step; fill(view); };
  return [h('div', { class: 'card' }, h('table', { class: 'list flow' },
    h('thead', {}, h('tr', {}, h('th', {}, 'Name'), h('th', { class: 'size' }, 'Size'), h('th', { class: 'date' }, 'Modified'),
      h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
    h('tbody', {}, folders.map(folderRow), objects.map(objectRow)))),
  next && h('div', { class: 'foot' }, h('button', { type: 'button', onclick: more }, 'Show more'))].filter(Boolean);
}

function snapshots({ app, bucket, prefix, past }) {
  const badge = (...text) => h('span', { class: 'badge' }, text);
  const row = ({ Name: name, Time: taken, ExclusiveBytes: bytes = 0, LockedUntil: locked, Expires: expires, Incomplete: incomplete }) => h('tr', {},
    h('td', { class: 'name' }, icon('clock'), h('a', { href: app.url({ bucket, view: 'history', prefix, at: name }) }, name),
      Date.parse(locked) > Date.parse(past.Now) && badge('locked until ', time(locked)), expires && badge('deleted, kept until ', time(expires)),
      incomplete && badge('incomplete')),
    h('td', { class: 'size' }, h('span', { class: 'narrow' }, 'Deleting frees '), size(bytes)),
    h('td', { class: 'date' }, time(taken)),
    h('td', { class: 'tools' }, app.may('admin:SetBucketHistory') &&
      iconButton('trash', `Delete ${name}`, () => deleteSnapshot(app, bucket, name))));
  return h('section', { 'aria-label': 'Snapshots' },
    h('div', { class: 'title' }, h('h2', {}, 'Snapshots'),
      app.may('admin:SetBucketHistory') &&
        h('button', { type: 'button', onclick: () => createSnapshot(app, bucket) }, icon('plus'), 'Create snapshot')),
    !past.Snapshots.length ? h('p', { class: 'dim' }, 'A snapshot keeps the bucket as it is now, until you delete the snapshot.')
      : h('div', { class: 'card' }, h('table', { class: 'list flow' },
        h('thead', {}, h('tr', {}, h('th', {}, 'Name'), h('th', { class: 'size' }, 'Deleting frees'), h('th', { class: 'date' }, 'Time'), h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
        h('tbody', {}, past.Snapshots.map(row).reverse()))));
}

function createSnapshot(app, bucket) {
  const name = h('input', { required: true, pattern: '[A-Za-z0-9][A-Za-z0-9._\\-]{0,62}', autofocus: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'none' });
  ask({
    title: 'Create snapshot', action: 'Create', content: field('Name', name, 'Letters, digits, dots, hyphens and underscores'),
    async submit() {
      await app.s3.send('PUT', { bucket, query: { 'ozone-snapshot': name.value }, body: '' });
      app.go({ bucket, view: 'history', at: name.value });
    },
  });
}

function deleteSnapshot(app, bucket, name) {
  ask({
    title: `Delete ${name}?`, action: 'Delete snapshot', danger: true,
    content: h('p', {}, 'Objects that only this snapshot has will be deleted permanently. With access keys, it first stays for the undo window, and at least for a day.'),
    async submit() {
      await app.s3.send('DELETE', { bucket, query: { 'ozone-snapshot': name } });
      app.go({ bucket, view: 'history' });
    },
  });
}
