// What anyone may do without an access key. The gateway decides that, and proposes the changes of the bucket policy.

import { ask, h, radios } from './dom.js';
import { endpoint } from './s3.js';
import { build, children, parse, text } from './xml.js';

const verbs = { List: 'list', Read: 'download', Write: 'upload' };
const rightsOf = access => Object.keys(verbs).filter(right => access[right]);
const words = new Intl.ListFormat('en');

export const isPublic = access => access.More || rightsOf(access).length > 0;

/** Returns what is public in a bucket or a folder. */
export const publicAccess = (s3, bucket, prefix, more) =>
  s3.json({ bucket, query: { 'ozone-public': '', prefix, ...more } });

/** Describes access that is public. */
function sentence(access) {
  const allowed = rightsOf(access).map(right => verbs[right]);
  if (access.Write) allowed.push('overwrite');
  if (access.Delete) allowed.push('delete');
  return allowed.length ? `Anyone can ${words.format(allowed)} objects.` : 'Some objects or requests are public.';
}

/** Returns the badge for access that is public. */
export const publicBadge = access =>
  h('span', { class: 'badge warn', title: sentence(access) }, rightsOf(access).length ? 'Public' : 'Partly public');

/** Returns fields that show the access, and save, which applies the choice. */
export function publicForm(app, bucket, access) {
  const honorsACLs = access.ObjectACLs && !access.OpenMode; // then "Private" is not what the bucket has
  const current = rightsOf(access).join() || (access.More || honorsACLs ? '' : 'none');
  const { element, read } = radios('Access', [
    ['none', 'Private', access.Prefix ? 'Also closes the folders in it' : 'Also closes the folders in it, and ignores public access control lists'],
    ['Read', 'Anyone can download objects', 'Only with the exact name of an object'],
    ['List,Read', 'Anyone can list and download objects'],
  ], current);
  element.querySelector('input').required = true;
  const folder = f => h('p', {},
    h('a', { href: app.url({ bucket, prefix: f.Prefix }) }, h('bdi', {}, f.Prefix)), ': ', sentence(f));
  const state = isPublic(access) && h('p', {}, publicBadge(access), ' ', sentence(access),
    access.ByACL && ' The access control list of the bucket is public.');
  return {
    fields: [state, honorsACLs && h('p', {}, 'Access control lists can make single objects public.'), access.Folders.map(folder), element],
    save: () => setPublic(app.s3, bucket, access.Prefix, read()),
  };
}

/** Gives everyone the rights, and fails if other rules of the bucket lead to another result. */
async function setPublic(s3, bucket, prefix, rights) {
  const proposal = await publicAccess(s3, bucket, prefix, { propose: rights });
  await s3.setDocument({ bucket }, 'policy', proposal.Policy, proposal.PolicyETag);
  if (proposal.ByACL && !prefix) await removePublicGrants(s3, bucket);
  if (proposal.ObjectACLs && !prefix && rights === 'none') await ignorePublicACLs(s3, bucket);
  const result = await publicAccess(s3, bucket, prefix);
  if (rights === 'none' ? isPublic(result) : rightsOf(result).join() !== rights) {
    throw new Error('Saved, but the rules of a folder above or of the bucket lead to another result: ' +
      `${isPublic(result) ? sentence(result) : 'Nothing is public.'} Change them in the settings of the bucket.`);
  }
  if (rights === 'none' && result.ObjectACLs && !result.OpenMode) {
    throw new Error('Saved, but access control lists can still make objects in this folder public. ' +
      'To ignore them, make the whole bucket private in its settings.');
  }
}

async function removePublicGrants(s3, bucket) {
  const acl = parse(await s3.document({ bucket }, 'acl'));
  for (const grant of children(children(acl, 'AccessControlList')[0], 'Grant')) {
    if (text(grant, 'Grantee', 'URI').endsWith('/AllUsers')) grant.remove();
  }
  await s3.setDocument({ bucket }, 'acl', new XMLSerializer().serializeToString(acl));
}

/**
 * Turns on IgnorePublicAcls, and leaves the other switches of the public access block as they are.
 * @param {import('./s3.js').S3} s3
 * @param {string} bucket
 */
async function ignorePublicACLs(s3, bucket) {
  const { doc, etag } = await s3.documentToEdit({ bucket }, 'publicAccessBlock');
  const block = parse(doc || '<none/>');
  const others = ['BlockPublicAcls', 'BlockPublicPolicy', 'RestrictPublicBuckets'].map(name => [name, text(block, name) === 'true']);
  const switches = { IgnorePublicAcls: true, ...Object.fromEntries(others) };
  await s3.setDocument({ bucket }, 'publicAccessBlock', build('PublicAccessBlockConfiguration', switches), etag);
}

/** Opens the dialog that makes a folder public or private. */
export async function publicDialog(app, bucket, prefix) {
  const form = publicForm(app, bucket, await publicAccess(app.s3, bucket, prefix));
  const address = `${endpoint}/${bucket}/${prefix.split('/').map(encodeURIComponent).join('/')}NAME`;
  ask({
    title: `Public access to ${prefix || bucket}`, action: 'Save',
    content: [form.fields, h('p', { class: 'dim' }, 'Public objects are at ', h('code', {}, address), '.')],
    async submit() {
      await form.save();
      await app.show();
    },
  });
}
