// Deleting objects and folders, and undoing it.

import { ask, count, guard, h, notify } from './dom.js';
import { maxKeys } from './s3.js';
import { historyOf, pointInTimeOf, presentPointInTime, undoable, undoDialog } from './undo.js';

/** Deletes all versions of all objects in a bucket. progress receives their number. */
export async function emptyBucket(s3, bucket, progress) {
  for (let deleted = 0; ;) {
    const { objects } = await s3.versions(bucket);
    if (!objects.length) return;
    await s3.delete(bucket, objects);
    progress(deleted += objects.length);
  }
}

/**
 * Deletes objects and everything in folders. The notice offers to undo it, if that is possible.
 * Without versioning, the user must confirm it.
 */
export async function deleteObjects(app, bucket, { keys, folders }) {
  const what = [folders.length && count(folders.length, 'folder'), keys.length && count(keys.length, 'object')].filter(Boolean).join(' and ');
  const versioned = await app.s3.versioning(bucket).catch(() => '') === 'Enabled';
  let past = !versioned && await historyOf(app.s3, bucket);
  if (versioned && !folders.length) return finish(await remove(() => {}));
  ask({
    title: `Delete ${what}?`, action: 'Delete', danger: true,
    content: h('p', {}, versioned ? 'You can undo this.' : undoable(past)),
    async submit(progress) { await finish(await remove(n => progress(`${count(n, 'object')} deleted…`))); },
  });

  async function remove(progress) {
    const markers = [];
    let deleted = 0;
    if (past) await historyOf(app.s3, bucket).then(latest => { past = latest; }); // for the time of the server
    for await (const batch of batches(app.s3, bucket, keys, folders)) {
      markers.push(...await app.s3.delete(bucket, batch.map(key => ({ key }))));
      progress(deleted += batch.length);
    }
    return { deleted, markers };
  }

  /** Returns the action that opens the undo of this deletion. It leaves later changes alone. */
  async function undoFromHistory() {
    const prefix = app.folder?.prefix ?? '', at = pointInTimeOf(Date.parse(past.Now));
    const until = await presentPointInTime(app.s3, bucket, { at, prefix }).catch(() => '');
    return until && (() => undoDialog(app, bucket, prefix, { at, until, all: true, text: `the deletion of ${what}` }));
  }

  async function finish({ deleted, markers }) {
    app.refresh();
    const run = markers.length ? () => restore(app, bucket, markers)
      : past?.WindowSeconds > 0 && app.may('ozone:Undo') && await undoFromHistory();
    notify(`${count(deleted, 'object')} deleted.`, run && { label: 'Undo', run });
  }
}

/** Yields the keys to delete, at most maxKeys at a time. */
export async function* batches(s3, bucket, keys, folders) {
  for (let i = 0; i < keys.length; i += maxKeys) yield keys.slice(i, i + maxKeys);
  for (const prefix of folders) {
    for (let token = ''; ;) {
      const { objects, next } = await s3.list(bucket, { prefix, token });
      if (objects.length) yield objects.map(o => o.key);
      if (!(token = next)) break;
    }
  }
}

/** Restores deleted objects by removing their delete markers. */
export async function restore(app, bucket, markers) {
  await guard(async () => {
    for (let i = 0; i < markers.length; i += maxKeys) await app.s3.delete(bucket, markers.slice(i, i + maxKeys));
    notify(`${count(markers.length, 'object')} restored.`);
  });
  app.refresh();
}
