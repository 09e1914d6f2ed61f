// The size of a folder. S3 keeps no sums for folders, so the console adds up a listing when it is asked to.

import { count, h, notify, size } from './dom.js';

/** Returns a button that is replaced by the size of the current objects below a prefix. */
export function folderSize(app, bucket, prefix, name) {
  const button = h('button', { type: 'button', class: 'link', 'aria-label': `Show size of ${name}`, onclick: add },
    'Show size');
  const result = h('span', { role: 'status' }, button);
  async function add() {
    let bytes = 0, objects = 0, token = '';
    try {
      do {
        result.replaceChildren(`${size(bytes)} so far…`);
        const page = await app.s3.list(bucket, { prefix, token });
        bytes += page.objects.reduce((sum, o) => sum + o.size, 0);
        objects += page.objects.filter(o => o.size || !o.key.endsWith('/')).length;
        token = page.next;
      } while (token && result.isConnected);
      result.replaceChildren(`${size(bytes)} in ${count(objects, 'object')}`);
    } catch (error) {
      result.replaceChildren(button);
      notify(error.message);
    }
  }
  return result;
}
