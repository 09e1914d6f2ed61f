// Copying an object onto itself, which is how S3 changes metadata and restores a version.

import { children, parse, text } from './xml.js';

const sse = 'x-amz-server-side-encryption';

// CopyObject resets these properties unless the request repeats them.
const encryption = [sse, sse + '-aws-kms-key-id', sse + '-bucket-key-enabled'];
const otherProperties = ['x-amz-storage-class', 'x-amz-website-redirect-location', 'expires'];

const pick = (headers, names) => Object.fromEntries(Array.from(headers).filter(([name]) => names.includes(name)));

/**
 * Copies an object, or one of its versions, to its own key, with the further headers in change. The copy is encrypted
 * like the current version, or else like the original.
 * @param {import('./s3.js').S3} s3
 * @param {{bucket: string, key: string}} target
 * @param {{version?: string, change?: Record<string, string>}} options
 */
export async function copyOntoItself(s3, target, { version, change }) {
  const from = { ...target, query: version ? { versionId: version } : {} };
  const original = (await s3.send('HEAD', from)).headers;
  const current = (await s3.send('HEAD', target).catch(ignoreUnreadable))?.headers;
  const grants = await grantHeaders(s3, from, target);
  const headers = {
    'x-amz-copy-source': source(target, version), ...pick(current?.has(sse) ? current : original, encryption),
    ...pick(original, otherProperties), ...grants, ...change,
  };
  await s3.send('PUT', { ...target, headers }).catch(error => {
    if (error.status === 403 && Object.keys(grants).length) error.message += ' The object is shared by an ACL, which you must be allowed to set.';
    throw error;
  });
}

/** Throws an error again, unless it says that the object is deleted or that the user cannot read it. */
function ignoreUnreadable(error) {
  if (![400, 403, 404, 405].includes(error.status)) throw error;
}

/** Returns the headers for the grants that both versions have, so that nobody gains access by the copy. */
async function grantHeaders(s3, from, current) {
  const [earlier, present] = await Promise.all([grantsOf(s3, from), grantsOf(s3, current)]);
  const kept = earlier.filter(a => present.some(b => a.header === b.header && a.grantee === b.grantee));
  if (kept.every(grant => grant.isOwner)) return {};
  const headers = {};
  for (const { header, grantee } of kept) headers[header] = headers[header] ? `${headers[header]}, ${grantee}` : grantee;
  return headers;
}

/** Returns the grants of an object, or none if the object is deleted or the user may not read its ACL. */
async function grantsOf(s3, target) {
  const acl = parse(await s3.document(target, 'acl').catch(ignoreUnreadable) || '<none/>');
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
