// The table of folders and objects, and what can be done with the selected ones.

import { count, h, icon, iconButton, replace, setChildren, shortName, size, time } from './dom.js';
import { deleteObjects, restore } from './delete.js';
import { download, downloadArchive } from './download.js';
import { fileIcon } from './file_icon.js';
import { folderSize } from './folder_size.js';
import { publicBadge } from './public_access.js';
import { rename } from './rename.js';
import { copyLink } from './share.js';

/**
 * Returns the element of the table, and functions that update it. A row that has not changed stays in the document,
 * so that an update loses no click, focus or scroll position.
 */
export function objectTable(view) {
  const selected = new Set();
  let rows = new Map(); // the entry and the element of each row, by all that the row shows
  let shownPage;
  const all = h('input', { type: 'checkbox', 'aria-label': 'Select all', onchange: () => {
    selected.clear();
    select(selectable().map(row => row.entry.key), all.checked);
  } });
  const head = h('tr');
  const body = h('tbody');
  const bar = h('div', { class: 'selection', role: 'status' });
  const selectable = () => Array.from(rows.values()).filter(row => !row.entry.deleted);
  const chosenKeys = () => selectable().map(row => row.entry.key).filter(key => selected.has(key));
  const box = key => h('td', { class: 'check' }, h('input', { type: 'checkbox',
    'aria-label': `Select ${nameOf(view, key)}`, onchange: event => select([key], event.target.checked) }));

  function select(keys, checked) {
    for (const key of keys) selected[checked ? 'add' : 'delete'](key);
    showSelection();
  }

  let shownSelection;
  function showSelection() {
    const chosen = chosenKeys(); // an action never applies to something that has no row
    for (const row of selectable()) row.element.querySelector('input').checked = selected.has(row.entry.key);
    all.checked = chosen.length > 0 && chosen.length === selectable().length;
    all.indeterminate = !all.checked && chosen.length > 0;
    const selection = JSON.stringify(chosen);
    if (selection !== shownSelection) bar.replaceChildren(...actions(view, chosen));
    shownSelection = selection;
  }

  /** Shows entries. If they are final, selected keys that are not among them are forgotten. */
  function show(entries, final) {
    if (shownPage !== view.page) { // the links of the rows have the search and the order
      shownPage = view.page;
      rows.clear();
      replace(head, [h('th', { class: 'check' }, all),
        column(view, 'name', 'Name'), column(view, 'size', 'Size'), column(view, 'date', 'Modified'),
        h('th', { class: 'tools' }, h('span', { class: 'hidden' }, 'Actions'))]);
    }
    rows = new Map(entries.map(entry => {
      const id = JSON.stringify(entry);
      const create = () => entry.folder ? folderRow(view, entry.key, box) : objectRow(view, entry, box);
      return [id, rows.get(id) ?? { entry, element: create() }];
    }));
    setChildren(body, new Set(Array.from(rows.values(), row => row.element)));
    element.hidden = !rows.size;
    const chosen = chosenKeys();
    if (final) selected.clear();
    select(chosen, true);
  }

  /** Removes the sizes of folders. A listing does not tell whether they are still right. */
  function forgetSizes() {
    for (const { entry, element } of rows.values()) {
      if (entry.folder) element.querySelector('.size').replaceWith(sizeCell(view, entry.key));
    }
  }

  const element = h('div', { class: 'card' }, h('table', { class: 'list objects' }, h('thead', {}, head), body), bar);
  return { element, show, forgetSizes };
}

/** Returns the head of a column, which sorts the list. The largest and the newest objects come first. */
function column(view, name, label) {
  const sort = view.page.sort === 'newest' ? '-date' : view.page.sort || 'name';
  const up = sort === name;
  const down = sort === `-${name}`;
  const next = name === 'name' ? up ? '-name' : '' : down ? name : `-${name}`;
  return h('th', { class: name, 'aria-sort': up ? 'ascending' : down && 'descending' },
    h('button', { type: 'button', class: 'sort', onclick: () => view.change({ sort: next }) }, label));
}

const nameOf = ({ prefix }, key) => key.slice(prefix.length);
const folderName = (view, key) => nameOf(view, key).slice(0, -1) || '/';

const sizeCell = (view, key) =>
  h('td', { class: 'size' }, folderSize(view.app, view.bucket, key, folderName(view, key)));

function folderRow(view, key, box) {
  const { app, page, bucket, access } = view;
  const name = folderName(view, key);
  const href = app.url({ bucket, prefix: key, deleted: page.deleted });
  const opened = access?.Folders.find(folder => folder.Prefix === key);
  return h('tr', {}, box(key),
    h('td', { class: 'name' }, icon('folder'), h('a', { href }, shortName(name)), opened && publicBadge(opened)),
    sizeCell(view, key),
    h('td', { class: 'date' }), h('td', { class: 'tools' }));
}

function objectRow(view, o, box) {
  const { app, page, bucket } = view, name = nameOf(view, o.key), target = { bucket, key: o.key };
  const link = h('a', { href: app.url({ ...page, object: o.key }) }, shortName(name));
  if (o.deleted) {
    return h('tr', { class: 'deleted' }, h('td', { class: 'check' }),
      h('td', { class: 'name' }, fileIcon(o.key), link, h('span', { class: 'badge' }, 'Deleted')),
      h('td', { class: 'size' }), h('td', { class: 'date' }, time(o.modified)),
      h('td', { class: 'tools' }, app.may('s3:DeleteObjectVersion') &&
        iconButton('undo', `Restore ${name}`, () => restore(app, bucket, [o]))));
  }
  return h('tr', {}, box(o.key), h('td', { class: 'name' }, fileIcon(o.key), link),
    h('td', { class: 'size', title: count(o.size, 'byte') }, size(o.size)),
    h('td', { class: 'date' }, time(o.modified, page.sort === 'newest' ? 'medium' : 'short')),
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
