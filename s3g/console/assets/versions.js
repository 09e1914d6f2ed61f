// The versions of an object: comparing, downloading, restoring and deleting them.

import { copyOntoItself } from './copy.js';
import { ask, guard, h, iconButton, notify, size, time } from './dom.js';
import { compareVersion } from './compare.js';
import { restore } from './delete.js';
import { download } from './download.js';
import { historyOf, undoable } from './undo.js';

/** Returns the versions of an object, the newest first. */
export const versionsOf = async (s3, { bucket, key }) =>
  (await s3.versions(bucket, { prefix: key })).objects.filter(o => o.key === key);

/** Returns the table of versions. changed runs after a change of the current one. */
export async function versionTable(app, target, changed) {
  const all = await versionsOf(app.s3, target), current = all.some(o => o.latest && !o.deleted);
  const marker = o => o.latest && o.deleted && all.length > 1; // "Restore" removes it
  const restoreVersion = ({ version }) => guard(async () => {
    await copyOntoItself(app.s3, target, { version });
    notify('The old version was restored.');
    await changed();
  });
  const rows = all.map(o => h('tr', {},
    h('td', {}, time(o.modified, 'medium')),
    h('td', { class: 'size' }, o.deleted ? 'Deleted' : size(o.size)),
    h('td', { class: 'tools' },
      o.latest && !o.deleted && h('span', { class: 'badge' }, 'Current'),
      marker(o) && app.may('s3:DeleteObjectVersion') &&
        h('button', { type: 'button', onclick: () => restore(app, target.bucket, [o]) }, 'Restore'),
      !o.latest && !o.deleted && app.may('s3:PutObject') &&
        h('button', { type: 'button', onclick: () => restoreVersion(o) }, 'Restore'),
      !o.deleted && [
        current && !o.latest &&
          iconButton('compare', 'Compare this version', () => guard(() => compareVersion(app, target, o))),
        iconButton('download', 'Download this version', () => download(app, target.bucket, target.key, o.version))],
      !marker(o) && app.may('s3:DeleteObjectVersion') &&
        iconButton('trash', 'Delete this version', () => deleteVersion(app, target, o, all, changed)))));
  return h('table', { class: 'list small versions' },
    h('thead', {}, h('tr', {}, h('th', {}, 'Modified'), h('th', { class: 'size' }, 'Size'),
      h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
    h('tbody', {}, rows));
}

/** Deletes one version, after a confirmation that says what happens to the object. */
async function deleteVersion({ s3 }, target, version, all, changed) {
  const past = await historyOf(s3, target.bucket);
  const next = all[all.indexOf(version) + 1];
  const effect = !version.latest ? 'The object and its other versions remain.'
    : !next ? 'It is the only version, so the object will be gone.'
    : next.deleted ? 'The object will be deleted, as it was before this version.'
    : ['The version from ', time(next.modified, 'medium'), ' becomes the current one.'];
  ask({
    title: 'Delete this version?', action: 'Delete version', danger: true,
    content: [h('p', {}, 'The version from ', time(version.modified, 'medium'), ' will be deleted. ', undoable(past)),
      h('p', {}, effect)],
    async submit() {
      await s3.send('DELETE', { ...target, query: { versionId: version.version } });
      notify('The version was deleted.');
      await changed();
    },
  });
}
