// Copying an object onto itself, which is how S3 changes metadata and restores a version.

import { children, parse, text } from './xml.js';

/** The properties that CopyObject resets unless the request repeats them. */
const resetByCopy = ['x-amz-server-side-encryption', 'x-amz-server-side-encryption-aws-kms-key-id',
  'x-amz-server-side-encryption-bucket-key-enabled', 'x-amz-storage-class', 'x-amz-website-redirect-location', 'expires'];

/** Copies an object, or one of its versions, to its own key. Only what the headers in change name is changed. */
export async function copyOntoItself(s3, target, { version, change }) {
  const from = { ...target, query: version ? { versionId: version } : {} };
  const original = (await s3.send('HEAD', from)).headers;
  const headers = { 'x-amz-copy-source': source(target, version), ...await grantHeaders(s3, from, target), ...change };
  for (const name of resetByCopy) if (original.has(name)) headers[name] = original.get(name);
  await s3.send('PUT', { ...target, headers });
}

/** Returns the headers for the grants that both versions have, so that nobody gains access by the copy. */
async function grantHeaders(s3, from, current) {
  const [earlier, present] = await Promise.all([grantsOf(s3, from), grantsOf(s3, current)]);
  const kept = earlier.filter(a => a.isOwner || present.some(b => a.header === b.header && a.grantee === b.grantee));
  if (kept.every(grant => grant.isOwner)) return {};
  const headers = {};
  for (const { header, grantee } of kept) headers[header] = headers[header] ? `${headers[header]}, ${grantee}` : grantee;
  return headers;
}

/** Returns the grants of an object, or none if the object is deleted or the user may not read its ACL. */
async function grantsOf(s3, target) {
  const acl = parse(await s3.document(target, 'acl').catch(error => {
    if (![403, 404, 405].includes(error.status)) throw error;
  }) || '<none/>');
  return children(children(acl, 'AccessControlList')[0], 'Grant').map(grant => {
    const [grantee] = children(grant, 'Grantee'), id = text(grantee, 'ID');
    return {
      header: 'x-amz-grant-' + text(grant, 'Permission').toLowerCase().replace('_', '-'),
      grantee: id ? `id="${id}"` : `uri="${text(grantee, 'URI')}"`,
      isOwner: id === text(children(acl, 'Owner')[0], 'ID'),
    };
  });
}

/** Returns the value of x-amz-copy-source. */
const source = ({ bucket, key }, version) =>
  `/${bucket}/${encodeURIComponent(key)}` + (version ? `?versionId=${encodeURIComponent(version)}` : '');
