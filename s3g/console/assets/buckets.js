// The list of buckets.

import { ask, choice, count, field, h, icon, iconButton, size, time } from './dom.js';
import { emptyBucket } from './delete.js';
import { filter } from './filter.js';
import { publicBadge } from './public_access.js';
import { settingsPageActions } from './rights.js';
import { deletedBuckets, historyOf, undoable } from './undo.js';

/** The length of a full page of ?ozone-buckets, after which more may follow. */
export const bucketsPerPage = 500;

const firstRows = 10; // that are shown of a long list

/** Returns a page of the buckets, or null if the user may not list them. */
export async function readBuckets(app, { prefix, after }, signal) {
  try {
    const actions = settingsPageActions.join(' ');
    return await app.s3.json({ query: { 'ozone-buckets': '', actions, prefix, after }, signal });
  } catch (error) {
    if (error.code !== 'AccessDenied') throw error;
    return null;
  }
}

/** Returns the list for a result of readBuckets. view.showsAll remembers that the user has unfolded it. */
export async function bucketList(app, buckets, view) {
  if (!buckets) return [h('h1', {}, 'Buckets'), openBucket(app)];
  const { prefix, after } = view;
  const isFirst = !prefix && !after;
  const isFull = buckets.length === bucketsPerPage;
  const isComplete = isFirst && !isFull;
  const create = app.may('s3:CreateBucket') &&
    h('button', { class: 'primary', type: 'button', onclick: () => createBucket(app) }, icon('plus'), 'Create bucket');
  const head = h('div', { class: 'head' }, h('h1', {}, 'Buckets'),
    isComplete && buckets.length > 0 && h('span', { class: 'dim wide' }, count(buckets.length, 'bucket')), create);
  const deleted = isFirst && await deletedBuckets(app);
  if (isFirst && !buckets.length) return [head, welcome(app), deleted].filter(Boolean);
  const rows = buckets.map(b => ({ name: b.Name, element: row(app, b) }));
  const nameFilter = isComplete && filter(rows);
  const search = isComplete ? nameFilter : searchForm(app, prefix);
  const nextPage = isFull && app.url({ page: 'buckets', prefix, after: buckets.at(-1).Name });
  const next = isFull && h('a', { class: 'button', href: nextPage }, 'Next page');
  const body = h('tbody');
  const foot = h('p', { class: 'more' });
  function showRows() {
    const matching = rows.map(r => r.element).filter(element => !element.hidden);
    const shown = view.showsAll ? matching : matching.slice(0, firstRows);
    const folded = matching.length - shown.length;
    const more = folded > 0 && h('button', { type: 'button', onclick: unfold }, `Show ${folded} more`);
    body.replaceChildren(...shown);
    foot.replaceChildren(more || next || (shown.length ? '' : 'No bucket matches.'));
  }
  function unfold() {
    view.showsAll = true;
    showRows();
    body.children[firstRows].querySelector('a').focus();
  }
  if (nameFilter) nameFilter.addEventListener('input', showRows);
  showRows();
  return [head, search && h('div', { class: 'bar' }, search), h('div', { class: 'card' }, h('table', { class: 'list flow' },
    h('thead', {}, h('tr', {}, h('th', {}, 'Name'), h('th', {}, 'Features'), h('th', { class: 'size' }, 'Objects'), h('th', { class: 'size' }, 'Size'),
      h('th', { class: 'date' }, 'Created'), h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
    body)), foot, deleted].filter(Boolean);
}

/** Returns the field that searches on the server, for a list of several pages. */
function searchForm(app, prefix) {
  const label = 'Name begins with';
  const input = h('input', { type: 'search', value: prefix, placeholder: label, 'aria-label': label });
  return h('form', { onsubmit: event => {
    event.preventDefault();
    app.go({ page: 'buckets', prefix: input.value.trim() });
  } }, input);
}

/** Returns the form for users who may use some buckets, but not list them. */
function openBucket(app) {
  const name = h('input', { required: true, pattern: bucketName, spellcheck: 'false', autocapitalize: 'none' });
  return h('form', { class: 'card explain', onsubmit: event => {
    event.preventDefault();
    app.go({ bucket: name.value });
  } }, h('p', {}, 'You do not have permission to list the buckets. If you have access to a bucket, enter its name.'), field('Name', name), h('div', { class: 'actions' }, h('button', { class: 'primary' }, 'Open bucket')));
}

function welcome(app) {
  return h('div', { class: 'card empty' }, icon('bucket'), h('h2', {}, 'No buckets yet'),
    app.may('s3:CreateBucket') && h('p', {}, 'Run the commands above, or create a bucket and drop files on its page.'));
}

function row(app, { Name: name, Created: created, Versioning: versioning, ObjectLock: lock, Encrypted: encrypted,
  Public: open, PublicRights: publicRights, OwnRights: rights, Usage: usage, HistoryBytes: past }) {
  return h('tr', {},
    h('td', { class: 'name' }, icon('bucket'), h('a', { href: app.url({ bucket: name }) }, name)),
    h('td', { class: 'badges' }, versioning && h('span', { class: 'badge' }, 'Versioning'), lock && h('span', { class: 'badge' }, 'Object lock'),
      encrypted && h('span', { class: 'badge' }, 'Encrypted'),
      usage.QuotaBytes > 0 && h('span', { class: 'badge' }, `Limit ${size(usage.QuotaBytes)}`),
      usage.QuotaObjects > 0 && h('span', { class: 'badge' }, `Limit ${count(usage.QuotaObjects, 'object')}`),
      past > 0 && h('span', { class: 'badge', title: 'Deleted and overwritten objects, for undo and snapshots' }, `History ${size(past)}`),
      open && publicBadge(publicRights)),
    h('td', { class: 'size' }, usage.Objects.toLocaleString(), h('span', { class: 'narrow' }, usage.Objects === 1 ? ' object' : ' objects')), h('td', { class: 'size' }, size(usage.Bytes)), h('td', { class: 'date wide' }, time(created)),
    h('td', { class: 'tools' },
      rights.length > 0 && h('a', { class: 'button quiet', href: app.url({ bucket: name, view: 'settings' }), title: 'Settings', 'aria-label': `Settings of ${name}` }, icon('settings')),
      rights.includes('s3:DeleteBucket') && iconButton('trash', `Delete ${name}`, () => deleteBucket(app, name))));
}

/** The rules of S3 for bucket names, as a pattern of an input. */
const bucketName = '[a-z0-9][a-z0-9.\\-]{1,61}[a-z0-9]';

function createBucket(app) {
  const name = h('input', { required: true, pattern: bucketName, autofocus: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'none' });
  const versioning = h('input', { type: 'checkbox' });
  const lock = h('input', { type: 'checkbox', onchange: () => {
    versioning.disabled = lock.checked;
    versioning.checked ||= lock.checked;
  } });
  ask({
    title: 'Create bucket', action: 'Create',
    content: [
      field('Name', name, '3 to 63 lower-case letters, digits, dots and hyphens'),
      choice(versioning, 'Versioning', 'Deleted and replaced objects are kept until you delete their versions.'),
      choice(lock, 'Object lock', 'Objects can be protected from deletion for a period of time. This needs versioning and cannot be turned off.'),
    ],
    async submit() {
      const bucket = name.value;
      if (await app.s3.send('HEAD', { bucket }).then(() => true, () => false)) throw new Error('There is already a bucket with this name.'); // S3 would accept it
      await app.s3.send('PUT', { bucket, headers: lock.checked ? { 'x-amz-bucket-object-lock-enabled': 'true' } : {} });
      if (versioning.checked && !lock.checked) await app.s3.setDocument({ bucket }, 'versioning', versioningDocument('Enabled'));
      app.go({ bucket });
    },
  });
}

export const versioningDocument = status => `<VersioningConfiguration><Status>${status}</Status></VersioningConfiguration>`;

/** Deletes a bucket after a confirmation, and everything in it if the user wants that. */
export async function deleteBucket(app, bucket) {
  const past = await historyOf(app.s3, bucket);
  const name = h('input', { required: true, autofocus: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'none' });
  const everything = h('input', { type: 'checkbox' });
  ask({
    title: `Delete ${bucket}?`, action: 'Delete bucket', danger: true,
    content: [
      h('p', {}, undoable(past), past?.WindowSeconds > 0 && ' A bucket that has had no objects in that time is not kept.'),
      choice(everything, 'Also delete all objects in it', 'Including old versions'),
      field(`Type “${bucket}” to confirm`, name),
    ],
    async submit(progress) {
      if (name.value !== bucket) throw new Error(`The name is not “${bucket}”.`);
      if (past?.Snapshots.length) throw new Error('The bucket has snapshots. Delete them on its page “History” first.');
      if (everything.checked) await emptyBucket(app.s3, bucket, n => progress(`${count(n, 'version')} deleted…`));
      await app.s3.send('DELETE', { bucket });
      app.go({ page: 'buckets' });
    },
  });
}
