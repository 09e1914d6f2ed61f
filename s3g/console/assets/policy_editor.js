// The editor of IAM policies.

import { field, h, select } from './dom.js';

const document = (...statements) => JSON.stringify({ Version: '2012-10-17', Statement: statements }, null, 2);
const allow = (actions, ...resources) => ({ Effect: 'Allow', Action: actions, Resource: resources });
const arns = bucket => [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`];

const all = '*';

const reading = [
  's3:GetObject*', 's3:ListBucket*', 's3:GetBucketLocation', 's3:GetBucketVersioning',
  's3:GetBucketObjectLockConfiguration',
];
const uploading = ['s3:PutObject', 's3:AbortMultipartUpload', 's3:ListMultipartUploadParts'];
const writing = [...uploading, 's3:CreateBucket']; // some clients create their bucket before each upload
const deleting = ['s3:DeleteObject', 's3:DeleteObjectVersion'];
const tagging = ['s3:PutObjectTagging', 's3:DeleteObjectTagging']; // a tag can make a lifecycle rule delete the object

const allowIn = (bucket, ...actions) =>
  allow([...actions.flat(), ...bucket === all ? ['s3:ListAllMyBuckets'] : []], ...arns(bucket));

/** Common policies for a bucket. None can change its settings, because those can publish and delete objects. */
export const templates = {
  'Read and write': bucket => document(allowIn(bucket, reading, writing, deleting, tagging)),
  'Read': bucket => document(allowIn(bucket, reading)),
  'Upload and overwrite only': bucket => document(allow([...uploading, 's3:GetBucketLocation'], ...arns(bucket))),
  'Read, upload and overwrite, but not delete': bucket =>
    document(allowIn(bucket, reading, writing), { Effect: 'Deny', Action: deleting, Resource: arns(bucket) }),
};

/**
 * Returns a field with the document, and read, which returns it. With buckets, it offers templates for them.
 * @param {string} text
 * @param {{buckets?: string[], label?: string, check?: (text: string) => string}} options
 */
export function policyEditor(text, { buckets, label = 'Policy document', check = checkPolicy } = {}) {
  const area = h('textarea', { rows: 16, spellcheck: 'false', required: true });
  const message = h('p', { class: 'validity', role: 'status' });
  const validate = () => {
    const wrong = check(area.value);
    area.setCustomValidity(wrong);
    message.className = `validity ${wrong ? 'problem' : 'good'}`;
    message.replaceChildren(wrong || 'The document is valid.');
  };
  area.addEventListener('input', validate);
  const set = value => { area.value = value; validate(); };
  const chooser = buckets && templateChooser(buckets, set);
  if (!chooser || text) set(text);
  return { element: h('div', { class: 'policy' }, chooser, field(label, area), message), read: () => area.value };
}

function templateChooser(buckets, set) {
  const kind = select(Object.keys(templates).map(name => [name, name]), 'Read and write', { onchange: update });
  const bucket = select([[all, 'All buckets'], ...buckets.map(name => [name, name])], all, { onchange: update });
  function update() { set(templates[kind.value](bucket.value)); }
  update();
  return h('div', { class: 'pair' }, field('Allow', kind), field('In', bucket));
}

const list = value => value === undefined ? [] : [value].flat();

/** Returns the first obvious error in an identity policy, "" if there is none. The server checks the rest. */
function checkPolicy(text) {
  let policy;
  try {
    policy = JSON.parse(text);
  } catch (error) {
    return `This is not valid JSON: ${error.message}`;
  }
  const statements = list(policy?.Statement);
  if (!statements.length) return 'A policy needs a “Statement”.';
  for (const [i, s] of statements.entries()) {
    const wrong = checkStatement(s);
    if (wrong) return `Statement ${i + 1}: ${wrong}`;
  }
  return '';
}

function checkStatement(s) {
  if (s?.Effect !== 'Allow' && s?.Effect !== 'Deny') return '“Effect” must be “Allow” or “Deny”.';
  const actions = list(s.Action ?? s.NotAction), resources = list(s.Resource ?? s.NotResource);
  if (!actions.length) return '“Action” is missing.';
  const action = actions.find(a => typeof a !== 'string' || a !== '*' && !/^[a-z0-9-]+:[\w*?]+$/i.test(a));
  if (action !== undefined) return `“${action}” is not an action. Actions look like “s3:GetObject”.`;
  if (!resources.length && !actions.every(a => a.startsWith('admin:'))) return '“Resource” is missing.';
  const resource = resources.find(r => typeof r !== 'string' || r !== '*' && !r.startsWith('arn:'));
  if (resource !== undefined) return `“${resource}” is not a resource. Resources look like “arn:aws:s3:::bucket/*”.`;
  if (s.Principal !== undefined) return 'Policies of users have no “Principal”. Bucket policies do.';
  return '';
}

/** Returns what is wrong with a trust policy. */
export function checkJSON(text) {
  try {
    JSON.parse(text);
    return '';
  } catch (error) {
    return `This is not valid JSON: ${error.message}`;
  }
}
