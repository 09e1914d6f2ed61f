// The table of folders and objects, and what can be done with the selected ones.

import { count, h, icon, iconButton, shortName, size, time } from './dom.js';
import { deleteObjects, restore } from './delete.js';
import { download, downloadArchive } from './download.js';
import { folderSize } from './folder_size.js';
import { most } from './listing.js';
import { publicBadge } from './public_access.js';
import { rename } from './rename.js';
import { copyLink } from './share.js';

/** Returns the elements for the first view.rows of the found folders and objects. more shows more of them. */
export function objectTable(view, found, more) {
  const { selected } = view, boxes = [];
  const bar = h('div', { class: 'selection', role: 'status' });
  const update = () => {
    const chosen = boxes.filter(b => b.input.checked).map(b => b.key);
    selected.clear();
    chosen.forEach(key => selected.add(key));
    all.checked = chosen.length === boxes.length && chosen.length > 0;
    all.indeterminate = !all.checked && chosen.length > 0;
    bar.replaceChildren(...actions(view, chosen));
  };
  const box = key => {
    const label = `Select ${nameOf(view, key)}`;
    const input = h('input', { type: 'checkbox', 'aria-label': label, checked: selected.has(key), onchange: update });
    boxes.push({ input, key });
    return h('td', { class: 'check' }, input);
  };
  const all = h('input', { type: 'checkbox', 'aria-label': 'Select all', onchange: () => {
    for (const { input } of boxes) input.checked = all.checked;
    update();
  } });
  const down = view.page.sort?.startsWith('-');
  const row = e => typeof e === 'string' ? folderRow(view, e, box) : objectRow(view, e, box);
  const entries = down ? [...found.objects, ...found.folders] : [...found.folders, ...found.objects];
  const rows = entries.slice(0, view.rows).map(row);
  update();
  return [h('div', { class: 'card' }, h('table', { class: 'list objects' },
    h('thead', {}, h('tr', {}, h('th', { class: 'check' }, all),
      column(view, 'name', 'Name'), column(view, 'size', 'Size'), column(view, 'date', 'Modified'),
      h('th', { class: 'tools' }, h('span', { class: 'hidden' }, 'Actions')))),
    h('tbody', {}, rows)), bar), footer(view.page, found, rows.length, more)];
}

/** Returns the head of a column, which sorts the list. The largest and the newest objects come first. */
function column(view, name, label) {
  const sort = view.page.sort || 'name', up = sort === name, down = sort === `-${name}`;
  const next = name === 'name' ? up ? '-name' : '' : down ? name : `-${name}`;
  return h('th', { class: name, 'aria-sort': up ? 'ascending' : down && 'descending' },
    h('button', { type: 'button', class: 'sort', onclick: () => view.change({ sort: next }) }, label));
}

const nameOf = ({ prefix }, key) => key.slice(prefix.length);

function folderRow({ app, page, bucket, prefix, access }, key, box) {
  const name = nameOf({ prefix }, key).slice(0, -1) || '/';
  const href = app.url({ bucket, prefix: key, deleted: page.deleted });
  const opened = access?.Folders.find(folder => folder.Prefix === key);
  return h('tr', {}, box(key),
    h('td', { class: 'name' }, icon('folder'), h('a', { href }, shortName(name)), opened && publicBadge(opened)),
    h('td', { class: 'size' }, folderSize(app, bucket, key, name)),
    h('td', { class: 'date' }), h('td', { class: 'tools' }));
}

function objectRow(view, o, box) {
  const { app, page, bucket } = view, name = nameOf(view, o.key), target = { bucket, key: o.key };
  const link = h('a', { href: app.url({ ...page, object: o.key }) }, shortName(name));
  if (o.deleted) {
    return h('tr', { class: 'deleted' }, h('td', { class: 'check' }),
      h('td', { class: 'name' }, icon('file'), link, h('span', { class: 'badge' }, 'Deleted')),
      h('td', { class: 'size' }), h('td', { class: 'date' }, time(o.modified)),
      h('td', { class: 'tools' }, app.may('s3:DeleteObjectVersion') &&
        iconButton('undo', `Restore ${name}`, () => restore(app, bucket, [o]))));
  }
  return h('tr', {}, box(o.key), h('td', { class: 'name' }, icon('file'), link),
    h('td', { class: 'size', title: count(o.size, 'byte') }, size(o.size)),
    h('td', { class: 'date' }, time(o.modified)),
    h('td', { class: 'tools' }, app.may('s3:GetObject') && [
      iconButton('link', `Copy link to ${name}`, () => copyLink(app, target)),
      iconButton('download', `Download ${name}`, () => download(app, bucket, o.key))]));
}

/** Returns what can be done with the chosen keys. Those of folders end with a slash. */
function actions({ app, bucket, prefix }, chosen) {
  if (!chosen.length) return [];
  const folders = chosen.filter(key => key.endsWith('/')), keys = chosen.filter(key => !key.endsWith('/'));
  const one = chosen.length === 1;
  const save = () => one && keys.length ? download(app, bucket, keys[0])
    : downloadArchive(app, bucket, prefix, { keys, folders });
  const button = (label, symbol, onclick, type) =>
    h('button', { type: 'button', class: type, onclick }, icon(symbol), label);
  return [
    h('span', {}, `${chosen.length.toLocaleString()} selected`),
    app.may('s3:GetObject') && button('Download', 'download', save),
    one && app.may('s3:GetObject', 's3:PutObject', 's3:DeleteObject') &&
      button('Rename', 'edit', () => rename(app, bucket, chosen[0])),
    app.may('s3:DeleteObject') &&
      button('Delete', 'trash', () => deleteObjects(app, bucket, { keys, folders }), 'danger'),
  ].filter(Boolean);
}

/** Says how much of the folder the table shows. */
function footer({ search, sort }, { folders, objects, next }, shown, more) {
  const hidden = shown < folders.length + objects.length || (next && !search && !sort), limit = most.toLocaleString();
  const number = [folders.length && count(folders.length, 'folder'), objects.length && count(objects.length, 'object')]
    .filter(Boolean).join(', ');
  const text = [
    search ? `${number} found.` : !next && (hidden ? `${number}.` : number),
    hidden && `The first ${shown.toLocaleString()} are shown.`,
    next && search && `Only the first ${limit} names were searched, and all that begin with “${search}”.`,
    next && sort && !search && `Only the first ${limit} names are sorted, because the folder has more.`,
  ].filter(Boolean).join(' ');
  return h('div', { class: 'foot' }, h('p', { class: 'dim', role: 'status' }, text),
    hidden && h('button', { type: 'button', onclick: more }, 'Show more'));
}
