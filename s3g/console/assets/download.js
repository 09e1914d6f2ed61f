// Saving objects to disk: one as it is, several as a zip file.

import { count, guard, h, notify, size } from './dom.js';

/**
 * Saves an object to disk. The link is signed now, so that it has not expired.
 * @param {Record<string, string>} more further query parameters
 */
export function download(app, bucket, key, version, more = {}) {
  const name = key.split('/').filter(Boolean).pop() ?? key;
  const escaped = encodeURIComponent(name).replace(/['()*]/g, escape);
  /** @type {Record<string, string>} */
  const query = { ...more, 'response-content-disposition': `attachment; filename*=UTF-8''${escaped}` };
  if (version) query.versionId = version;
  h('a', { href: app.s3.link({ bucket, key, query }, 3600), download: name }).click();
}

const lastName = path => path.split('/').filter(Boolean).pop();

/** Saves objects and everything in folders as one zip file, which the gateway creates while it sends it. */
export async function downloadArchive(app, bucket, prefix, { keys, folders }) {
  const name = (folders.length === 1 && !keys.length && lastName(folders[0]) || lastName(prefix) || bucket) + '.zip';
  const fields = [['folder', prefix], ['name', name],
    ...keys.map(key => ['key', key]), ...folders.map(folder => ['prefix', folder])];
  const target = { bucket, query: { 'ozone-zip': '' } };
  await guard(async () => {
    const body = new URLSearchParams([...fields, ['check', '']]).toString();
    const { Objects: objects, Bytes: bytes } = await (await app.s3.send('POST', { ...target, body })).json();
    const frame = h('iframe', { name: 'archive', hidden: true, title: 'Download' });
    const action = app.s3.link(target, 300, 'POST');
    // A form would turn each line break in a key into CRLF. So the fields are encoded here, and sent as plain text, to
    // which the browser adds "=" and a line break.
    const form = h('form', { method: 'post', action, enctype: 'text/plain', target: 'archive', hidden: true },
      h('input', { type: 'hidden', name: `${new URLSearchParams(fields)}&end` }));
    document.getElementById('archive').replaceChildren(frame, form);
    form.submit();
    notify(`${name} has ${count(objects, 'object')} (${size(bytes)}).`);
  });
}
