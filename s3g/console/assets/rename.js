// Renaming objects and folders, which can also move them to another folder of the bucket.

import { ask, count, field, h, notify } from './dom.js';
import { batches } from './delete.js';

const parallel = 6; // requests

/** Asks for the new name of an object or, if the key ends with a slash, of a folder. */
export function rename(app, bucket, key) {
  const folder = key.endsWith('/'), old = folder ? key.slice(0, -1) : key;
  const name = h('input', { value: old, required: true, autofocus: true, autocomplete: 'off', spellcheck: 'false' });
  const hint = folder ? 'The objects in the folder are renamed one after the other, and nothing is replaced.'
    : 'To move the object, change the folders before its name.';
  ask({
    title: folder ? 'Rename folder' : 'Rename object', action: 'Rename', content: field('Name', name, hint),
    async submit(progress) {
      if (!folder && name.value.endsWith('/')) throw new Error('Add the name of the object after the slash.');
      const to = name.value.replace(/^\/+|\/+$/g, '');
      if (!to || to === old) throw new Error('Enter a new name.');
      if (to.split('/').some(part => part === '.' || part === '..')) {
        throw new Error('Enter the whole path in the bucket, without “.” or “..” as a part of it.');
      }
      if (folder) await renameFolder(app.s3, bucket, key, to + '/', n => progress(`${count(n, 'object')} renamed…`));
      else await renameObject(app.s3, bucket, key, to);
      app.refresh();
      notify(`“${old}” is now “${to}”.`);
    },
  });
  const extension = folder ? '' : /(?<=[^/])\.[^./]+$/.exec(old)?.[0] ?? '';
  name.setSelectionRange(old.lastIndexOf('/') + 1, old.length - extension.length);
}

/** Renames an object unless there is one with the new name. */
async function renameObject(s3, bucket, from, to) {
  const headers = { 'x-amz-rename-source': encodeURIComponent(from), 'if-none-match': '*' };
  try {
    await s3.send('PUT', { bucket, key: to, query: { renameObject: '' }, headers });
  } catch (error) {
    throw error.status === 412 ? new Error(`There is already an object “${to}”.`) : error;
  }
}

/** Renames all objects in a folder. If this stops halfway, the rest of them remain where they were. */
async function renameFolder(s3, bucket, from, to, progress) {
  if (to.startsWith(from)) throw new Error('A folder cannot be moved into itself.');
  const move = async key => {
    const target = to + key.slice(from.length);
    if (!key.endsWith('/')) return renameObject(s3, bucket, key, target);
    const marker = await s3.send('HEAD', { bucket, key });
    if (Number(marker.headers.get('content-length')) > 0) throw new Error(`“${key}” has content: move it with an S3 client.`);
    await s3.send('PUT', { bucket, key: target, body: '', headers: { 'if-none-match': '*' } }) // an empty folder
      .catch(error => { if (error.status !== 412) throw error; });
    await s3.send('DELETE', { bucket, key });
  };
  let renamed = 0;
  for await (const keys of batches(s3, bucket, [], [from])) {
    for (let i = 0; i < keys.length; i += parallel) {
      const some = keys.slice(i, i + parallel);
      const results = await Promise.allSettled(some.map(move));
      const failures = results.flatMap(result => result.status === 'rejected' ? [result.reason] : []);
      progress(renamed += some.length - failures.length);
      if (failures.length) throw new Error(`${failures[0].message} The renaming has stopped after ${count(renamed, 'object')}.`);
    }
  }
}
