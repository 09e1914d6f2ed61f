// Folders that are shared with other users. The gateway edits the bucket policy, and says what stands in the way.

import { field, h, icon, iconButton, open, problem, radios } from './dom.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {{Folder: string, User: string, Access: 'read' | 'write', Deleted: boolean}} Share */

const verbs = { read: 'Can read', write: 'Can read and write' };

/**
 * Opens the dialog that shows who has access to a folder, and changes that. It stays open, so that it shows the result.
 * @param {App} app
 * @param {string} bucket
 * @param {string} prefix
 */
export async function shareDialog(app, bucket, prefix) {
  const people = h('div');
  const messages = h('div');
  const user = h('input', {
    required: true, autofocus: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'none',
  });
  const access = radios('Access', [
    ['read', verbs.read, 'List and download'],
    ['write', verbs.write, 'Also upload, overwrite and delete. Uploads belong to the bucket’s owner.'],
  ], 'read');

  async function showPeople() {
    /** @type {Share[]} */
    const shares = await app.s3.json({ bucket, query: { 'ozone-shares': '', prefix } });
    const end = (/** @type {Share} */ share) => change('DELETE', { prefix: share.Folder, user: share.User });
    people.replaceChildren(shares.length
      ? h('table', { class: 'list flow' }, h('tbody', {}, shares.map(share => row(share, prefix, end))))
      : h('p', { class: 'dim' }, 'This folder is not shared with anyone.'));
  }

  /**
   * @param {'PUT' | 'DELETE'} method
   * @param {Record<string, string>} query
   */
  async function change(method, query) {
    messages.replaceChildren();
    try {
      const response = await app.s3.send(method, { bucket, query: { 'ozone-shares': '', ...query } });
      /** @type {{Warning: string}} */
      const { Warning: warning } = await response.json();
      if (method === 'PUT') user.value = '';
      if (warning) messages.append(problem(new Error(warning)));
      await showPeople();
    } catch (error) {
      messages.append(problem(error));
    }
    user.focus();
  }

  await showPeople();
  const onsubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    change('PUT', { prefix, user: user.value.trim(), access: access.read() });
  };
  const dialog = open(h('dialog', { 'aria-labelledby': 'share-title' }, h('form', { onsubmit },
    h('div', { class: 'title' }, h('h2', { id: 'share-title' }, 'Share ', h('bdi', {}, prefix))),
    field('User', user, 'A share shows this folder, and nothing else in the bucket.'), access.element,
    h('h3', {}, 'Shared with'), people, messages,
    h('div', { class: 'actions' }, h('button', { type: 'button', onclick: () => dialog.close() }, 'Done'),
      h('button', { class: 'primary' }, 'Share')))));
}

/**
 * Returns the row of a share, which may be that of a folder above or in prefix.
 * @param {Share} share
 * @param {string} prefix
 * @param {(share: Share) => unknown} end
 */
function row(share, prefix, end) {
  const where = share.Folder !== prefix && [' ', h('bdi', {}, share.Folder)];
  return h('tr', {},
    h('td', { class: 'name' }, icon('user'), h('bdi', {}, share.User), share.Deleted && ' (deleted)',
      h('div', { class: 'dim' }, verbs[share.Access], where)),
    h('td', { class: 'tools' }, iconButton('trash', `Remove ${share.User} from ${share.Folder}`, () => end(share))));
}

/**
 * Returns links to the folders that are shared with the user, in one bucket or in all, or null if there are none.
 * @param {App} app
 * @param {string} bucket
 * @param {AbortSignal} signal
 * @returns {Promise<HTMLElement | null>}
 */
export async function sharedWithUser(app, bucket, signal) {
  if (!app.secure || app.visitor) return null;
  /** @type {{Bucket: string, Folder: string}[]} */
  const folders = await app.s3.json({ query: { 'ozone-shares': '', bucket }, signal }).catch(() => []);
  if (!folders.length) return null;
  const rows = folders.map(({ Bucket: name, Folder: prefix }) => h('tr', {}, h('td', { class: 'name' }, icon('folder'),
    h('a', { href: app.url({ bucket: name, prefix }) }, h('bdi', {}, `${name}/${prefix}`)))));
  return h('section', { class: 'shared' }, h('h2', { class: 'bar' }, 'Shared with you'),
    h('div', { class: 'card' }, h('table', { class: 'list flow' }, h('tbody', {}, rows))));
}
