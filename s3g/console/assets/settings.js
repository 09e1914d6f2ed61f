// The settings of a bucket. Each is a document of S3: a form for the common cases, and the whole
// document for the rest.

import { choice, count, field, h, iconButton, icon, problem, radios, readOnly, select, size } from './dom.js';
import { deleteBucket, versioningDocument } from './buckets.js';
import { tabs } from './objects.js';
import { publicAccess, publicForm } from './public_access.js';
import { replicationCard } from './replication.js';
import { settingActions } from './rights.js';
import { S3Error } from './s3.js';
import { duration } from './undo.js';
import { build, children, format, parse, text } from './xml.js';

export async function settingsPage(app, { bucket }) {
  await app.s3.send('HEAD', { bucket });
  const cards = (await Promise.all([versioning, undo, policy, quota, redundancy, lifecycle, encryption, cors, notifications].map(setting => card(app, bucket, setting(bucket, app))))).filter(Boolean);
  if (cards.length < 2) throw new S3Error(403, 'AccessDenied', 'Only the owner of this bucket can see and change its settings.');
  cards.push(...await replicationCard(app, bucket), others(app, bucket));
  if (app.may('s3:DeleteBucket')) cards.push(h('section', { class: 'card' }, h('h2', {}, 'Delete bucket'),
    h('p', { class: 'dim' }, 'This deletes the bucket and, if you want, everything in it.'),
    h('div', { class: 'actions' }, h('button', { type: 'button', class: 'danger', onclick: () => deleteBucket(app, bucket) }, 'Delete bucket…'))));
  return [
    h('div', { class: 'head' }, h('nav', { 'aria-label': 'Breadcrumb' }, h('ol', { class: 'crumbs' },
      h('li', {}, h('a', { href: app.url({ page: 'buckets' }) }, 'Buckets')), h('li', {}, h('h1', {}, bucket)))), tabs(app, bucket, 'settings')),
    index(cards), h('div', { class: 'settings' }, cards),
  ];
}

/** Returns a button for each card, which goes to its heading. */
const index = cards => h('nav', { class: 'tabs index', 'aria-label': 'Settings on this page' }, cards.map(({ firstChild: heading }) =>
  h('button', { type: 'button', 'aria-label': `Go to ${heading.textContent}`, onclick: () => {
    heading.tabIndex = -1;
    heading.parentNode.scrollIntoView();
    heading.focus({ preventScroll: true });
  } }, heading.textContent)));

/**
 * Returns the card of a setting, which has a title, a description, the name of the document, and
 * form. form receives the document, "" if there is none. It returns null if the form cannot
 * represent the document, or fields and read, which returns the new document, or save.
 * empty replaces an empty
 * document, if the setting cannot be deleted. Returns null if the user may not read the setting.
 * @param {import('./app.js').App} app
 * @param {string} bucket
 * @param {{title: string, about?: string, name: string, form?: (doc: string) => any,
 *   json?: boolean, empty?: string}} setting
 */
async function card(app, bucket, { title, about, name, form, json, empty = '' }) {
  const body = h('div'), status = h('div', { role: 'status' });
  const mode = h('button', { type: 'button', class: 'quiet' });
  let asDocument = false;
  mode.addEventListener('click', () => { asDocument = !asDocument; show().catch(fail); });
  const fail = error => status.replaceChildren(problem(error));
  const show = async () => {
    const { doc, etag } = await app.s3.documentToEdit({ bucket }, name);
    const simple = await form?.(doc);
    const editor = asDocument || !simple ? wholeDocument(title, doc, json) : simple;
    mode.replaceChildren(asDocument ? 'Edit as form' : `Edit as ${json ? 'JSON' : 'XML'}`);
    mode.hidden = !simple;
    status.replaceChildren();
    const save = h('button', { class: 'primary', disabled: true }, 'Save');
    body.replaceChildren(h('form', { oninput: () => { save.disabled = false; }, onsubmit: async event => {
      event.preventDefault();
      save.disabled = true;
      try {
        await (editor.save?.() ?? app.s3.setDocument({ bucket }, name, editor.read() || empty, etag));
        await show();
        status.replaceChildren(h('p', { class: 'good' }, 'Saved.'));
      } catch (error) {
        fail(error);
        save.disabled = false;
      }
    } }, !simple && form && h('p', { class: 'dim' }, 'The form does not show all of these settings. Edit the document instead.'),
    editor.fields, h('div', { class: 'actions' }, mode, save)));
    if (!app.may(settingActions[name])) readOnly(body);
  };
  const start = () => show().then(() => true, error => {
    body.replaceChildren(problem(error, start));
    return error.code !== 'AccessDenied';
  });
  if (!await start()) return null;
  return h('section', { class: 'card', 'aria-label': title }, h('h2', {}, title), about && h('p', { class: 'dim' }, about), body, status);
}

/** Returns an editor of the text of a document. */
function wholeDocument(title, doc, json) {
  const pretty = !doc ? '' : json ? JSON.stringify(JSON.parse(doc), null, 2) : format(parse(doc));
  const area = h('textarea', { spellcheck: 'false', rows: Math.min(Math.max(pretty.split('\n').length, 6), 24) });
  area.value = pretty;
  return { fields: field(`${title}: ${json ? 'JSON' : 'XML'} document`, area, 'An empty document removes the setting.'), read: () => area.value.trim() };
}

const versioning = () => ({
  title: 'Versioning', name: 'versioning',
  about: 'With versioning, deleted and replaced objects are kept until you delete their versions.',
  form(doc) {
    const status = text(parse(doc), 'Status');
    const { element, read } = radios('Versioning', [
      ['Enabled', 'On'],
      ['Suspended', status ? 'Suspended' : 'Off', status && 'Existing versions remain.'],
    ], status || 'Suspended');
    return { fields: element, read: () => versioningDocument(read()) };
  },
});

const undo = () => ({
  title: 'Undo and snapshots', name: 'ozone-history', json: true,
  about: 'The size limit does not count what they keep, and only administrators can change these settings. Keeping less needs the command line, so that a stolen key cannot erase the history.',
  form(doc) {
    const past = JSON.parse(doc), current = past.DefaultWindow ? -1 : past.WindowSeconds;
    const lengths = new Set([-1, 0, 3600, 86400, 7 * 86400, 30 * 86400, current]);
    const label = seconds => seconds < 0 ? 'Default' + (past.DefaultWindow ? ` (${label(past.WindowSeconds)})` : '') : seconds ? duration(seconds) : 'Off';
    const length = select(Array.from(lengths, seconds => [seconds, label(seconds)]), current);
    const [hourly, daily] = [past.Hourly, past.Daily].map(n => h('input', { type: 'number', min: '0', value: n || '', placeholder: 'None' }));
    return {
      fields: [field('Keep deleted and replaced objects', length), h('div', { class: 'pair' }, field('Hourly snapshots', hourly), field('Daily snapshots', daily))],
      read: () => JSON.stringify({ WindowSeconds: Number(length.value), Hourly: Number(hourly.value), Daily: Number(daily.value) }),
    };
  },
});

const policy = (bucket, app) => ({
  title: 'Access', name: 'policy', json: true,
  about: app.secure ? 'What anyone may do without an access key. The JSON of the bucket policy can also name users.' : 'The bucket policy has no effect while the server is in open mode.',
  form: async () => publicForm(app, bucket, await publicAccess(app.s3, bucket, '')),
});

const units = [['20', 'MiB'], ['30', 'GiB'], ['40', 'TiB']];

const quota = () => ({
  title: 'Size limit', name: 'ozone-quota', json: true,
  about: 'Uploads beyond the limit fail, and only administrators can change it.',
  form(doc) {
    const usage = JSON.parse(doc);
    const exponent = units.findLast(([e]) => usage.QuotaBytes && usage.QuotaBytes % 2 ** Number(e) === 0)?.[0] ?? '30';
    const bytes = h('input', { type: 'number', min: '0', step: 'any', value: usage.QuotaBytes ? usage.QuotaBytes / 2 ** Number(exponent) : '', placeholder: 'Unlimited' });
    const unit = select(units, exponent, { 'aria-label': 'Unit' });
    const objects = h('input', { type: 'number', min: '0', value: usage.QuotaObjects || '', placeholder: 'Unlimited' });
    const sized = field('Total size', bytes);
    sized.append(h('div', { class: 'pair' }, bytes, unit));
    return {
      fields: [h('p', {}, `The bucket has ${size(usage.Bytes)} in ${count(usage.Objects, 'object')}, with all versions.`), sized, field('Number of objects', objects)],
      read: () => JSON.stringify({ QuotaBytes: Math.round(bytes.value * 2 ** unit.value), QuotaObjects: Number(objects.value) }),
    };
  },
});

const schemes = [[2, 2], [3, 2], [4, 2], [6, 3], [10, 4]].map(([data, parity]) => [`rs-${data}-${parity}-1024k`,
  `${data} + ${parity}: ${Number((1 + parity / data).toFixed(2))} times the size, ${data + parity} disks`]);

const redundancy = () => ({
  title: 'Erasure coding', name: 'ozone-replication', json: true,
  about: 'Erasure coding needs half the space of three copies, or two thirds with four disks. Existing objects are converted in the background. Only administrators can change it.',
  form(doc) {
    const { Replication, Scheme } = JSON.parse(doc), chosen = Scheme.startsWith('rs-');
    if (chosen && !schemes.some(([name]) => name === Scheme)) return null;
    const { element, read } = radios('Erasure coding', [
      ['', 'As the store\'s default'], ['none', 'Off', Replication === 'ONE' ? 'Objects have one copy.' : 'Objects keep three copies.'],
      ['auto', 'Automatic', 'As safe as three copies, with four disks or more'], ['chosen', 'A specific scheme'],
    ], chosen ? 'chosen' : Scheme);
    const scheme = select(schemes, chosen ? Scheme : 'rs-4-2-1024k');
    const schemeField = field('Data and parity shards', scheme, 'The data survive the loss of as many disks as there are parity shards.');
    const update = () => { schemeField.hidden = read() !== 'chosen'; };
    element.addEventListener('change', update);
    update();
    return {
      fields: [element, schemeField],
      read: () => JSON.stringify({ Replication: read() === 'none' ? Replication : '', Scheme: read() === 'chosen' ? scheme.value : read() }),
    };
  },
});

const encryption = () => ({
  title: 'Encryption', name: 'encryption',
  about: 'New objects are encrypted with these keys, unless the request specifies others.',
  form(doc) {
    const rules = doc ? children(parse(doc), 'Rule') : [];
    const rule = rules[0], path = ['ApplyServerSideEncryptionByDefault'];
    if (rules.length > 1 || text(rule, 'BlockedEncryptionTypes', 'EncryptionType')) return null;
    const key = h('input', { value: text(rule, ...path, 'KMSMasterKeyID'), autocomplete: 'off', spellcheck: 'false' });
    const { element, read } = radios('Encryption', [
      ['', 'None'], ['AES256', 'SSE-S3', 'Keys of this cluster'], ['aws:kms', 'SSE-KMS', 'Keys of the configured KMS'],
    ], text(rule, ...path, 'SSEAlgorithm'));
    const keyField = field('KMS key (optional)', key);
    const update = () => { keyField.hidden = read() !== 'aws:kms'; };
    element.addEventListener('change', update);
    update();
    return {
      fields: [element, keyField],
      read: () => read() && build('ServerSideEncryptionConfiguration', { Rule: { ApplyServerSideEncryptionByDefault: {
        SSEAlgorithm: read(), KMSMasterKeyID: read() === 'aws:kms' && key.value.trim() || null } } }),
    };
  },
});

/** The parts of a lifecycle rule that the form has: paths of names, and labels. */
const ages = [
  [['Expiration', 'Days'], 'Delete objects after (days)'],
  [['NoncurrentVersionExpiration', 'NoncurrentDays'], 'Delete old versions after (days)'],
  [['AbortIncompleteMultipartUpload', 'DaysAfterInitiation'], 'Remove unfinished uploads after (days)'],
];

/** Reports whether an element has only children with these names. */
const only = (element, ...names) => Array.from(element?.children ?? []).every(c => names.includes(c.localName));

const simpleLifecycle = rule => only(rule, 'ID', 'Status', 'Filter', 'Prefix', ...ages.map(([[name]]) => name)) &&
  only(children(rule, 'Filter')[0], 'Prefix') && ages.every(([[name, days]]) => only(children(rule, name)[0], days)) && text(rule, 'Status') === 'Enabled';

const lifecycle = () => ({
  title: 'Lifecycle', name: 'lifecycle',
  about: 'Rules can delete old objects, old versions and unfinished uploads. Without a rule, nothing expires.',
  form(doc) {
    const rules = doc ? children(parse(doc), 'Rule') : [];
    if (!rules.every(simpleLifecycle)) return null;
    return ruleList(rules, rule => {
      const prefix = h('input', { value: text(rule, 'Filter', 'Prefix') || text(rule, 'Prefix'), placeholder: 'All objects', spellcheck: 'false' });
      const days = ages.map(([path]) => h('input', { type: 'number', min: '1', value: text(rule, ...path) }));
      return {
        fields: [field('Names that begin with', prefix), ...ages.map(([, label], i) => field(label, days[i]))],
        read: () => ({
          ID: text(rule, 'ID') || null, Status: 'Enabled', Filter: { Prefix: prefix.value },
          ...Object.fromEntries(ages.map(([[name, unit]], i) => [name, days[i].value && { [unit]: days[i].value } || null])),
        }),
      };
    }, rules => build('LifecycleConfiguration', { Rule: rules }));
  },
});

const methods = ['GET', 'PUT', 'POST', 'DELETE', 'HEAD'];
const lines = value => value.split(/[\s,]+/).filter(Boolean);

const cors = () => ({
  title: 'CORS', name: 'cors',
  about: 'Rules name the websites that may use the bucket from a browser. Without a rule, the default of the server applies.',
  form(doc) {
    const rules = doc ? children(parse(doc), 'CORSRule') : [];
    return ruleList(rules, rule => {
      const values = name => children(rule, name).map(e => e.textContent);
      const input = name => h('input', { value: values(name).join(', '), spellcheck: 'false' });
      const origins = input('AllowedOrigin'), headers = input('AllowedHeader'), exposed = input('ExposeHeader');
      if (!rule) { // uploads send a content type, and those in parts read the ETag
        headers.value = '*';
        exposed.value = 'ETag';
      }
      origins.required = true;
      origins.placeholder = 'https://www.example.com';
      const boxes = methods.map(m => h('input', { type: 'checkbox', checked: rule ? values('AllowedMethod').includes(m) : m === 'GET' }));
      const age = h('input', { type: 'number', min: '0', value: text(rule, 'MaxAgeSeconds') });
      return {
        fields: [field('Origins', origins, 'Separated by commas; * allows all.'),
          h('fieldset', { class: 'inline' }, h('legend', {}, 'Methods'), methods.map((m, i) => choice(boxes[i], m))),
          field('Allowed request headers', headers), field('Readable response headers', exposed), field('Cache time (seconds)', age)],
        read: () => ({
          ID: text(rule, 'ID') || null, AllowedOrigin: lines(origins.value), AllowedMethod: methods.filter((_, i) => boxes[i].checked),
          AllowedHeader: lines(headers.value), ExposeHeader: lines(exposed.value), MaxAgeSeconds: age.value || null,
        }),
      };
    }, rules => build('CORSConfiguration', { CORSRule: rules }));
  },
});

const events = [['s3:ObjectCreated:*', 'Created or replaced'], ['s3:ObjectRemoved:*', 'Deleted']];
const target = 'arn:ozone:s3:::'; // before the name of a target

const notifications = () => ({
  title: 'Notifications', name: 'notification', empty: '<NotificationConfiguration/>',
  about: 'A target in the configuration of the servers (mini.om.notification.targets) gets an event for each changed object.',
  form(doc) {
    const rules = Array.from(parse(doc).children), values = (rule, name) => children(rule, name).map(e => e.textContent);
    const simple = rule => rule.localName === 'QueueConfiguration' && text(rule, 'Queue').startsWith(target) && values(rule, 'Event').every(e => events.some(([name]) => name === e));
    if (!rules.every(simple)) return null;
    return ruleList(rules, rule => {
      const filter = name => children(children(children(rule, 'Filter')[0], 'S3Key')[0], 'FilterRule').find(r => text(r, 'Name') === name);
      const name = h('input', { value: text(rule, 'Queue').slice(target.length), required: true, spellcheck: 'false', autocapitalize: 'none' });
      const boxes = events.map(([event]) => h('input', { type: 'checkbox', checked: !rule || values(rule, 'Event').includes(event) }));
      const ends = ['prefix', 'suffix'].map(end => h('input', { value: text(filter(end), 'Value'), placeholder: 'All objects', spellcheck: 'false' }));
      return {
        fields: [field('Target', name), h('fieldset', { class: 'inline' }, h('legend', {}, 'When an object is'), events.map(([, label], i) => choice(boxes[i], label))),
          field('Names that begin with', ends[0]), field('Names that end with', ends[1])],
        read: () => ({
          Id: text(rule, 'Id') || null, Queue: target + name.value.trim(), Event: events.map(([event]) => event).filter((_, i) => boxes[i].checked),
          Filter: { S3Key: { FilterRule: ['prefix', 'suffix'].map((Name, i) => ends[i].value ? { Name, Value: ends[i].value } : null) } },
        }),
      };
    }, rules => build('NotificationConfiguration', { QueueConfiguration: rules }));
  },
});

/** Returns an editor of rules. edit returns the fields of a rule and read, which returns its value. */
function ruleList(elements, edit, document) {
  const editors = new Map();
  const list = h('div');
  const changed = () => list.dispatchEvent(new Event('input', { bubbles: true }));
  const add = element => {
    const editor = edit(element);
    const box = h('div', { class: 'rule' }, editor.fields, iconButton('trash', 'Remove this rule', () => { editors.delete(box); box.remove(); changed(); }));
    editors.set(box, editor);
    list.append(box);
    return box;
  };
  elements.forEach(add);
  const more = h('button', { type: 'button', onclick: () => { add(null).querySelector('input').focus(); changed(); } }, icon('plus'), 'Add rule');
  return { fields: [list, more], read: () => editors.size ? document(Array.from(editors.values(), e => e.read())) : '' };
}

/** Documents without a form. */
const otherDocuments = [
  ['object-lock', 'Object lock'], ['publicAccessBlock', 'Public access block'],
  ['ownershipControls', 'Object ownership'], ['tagging', 'Tags of the bucket'], ['acl', 'Access control list'],
];

function others(app, bucket) {
  const box = h('div');
  const chooser = select([['', 'Choose…'], ...otherDocuments], '', { onchange: async () => {
    const [name, title] = otherDocuments.find(([name]) => name === chooser.value) ?? [];
    box.replaceChildren(name ? await card(app, bucket, { name, title }) ?? 'You do not have permission to see this setting.' : '');
  } });
  return h('section', { class: 'card' }, h('h2', {}, 'Other settings'), field('Document', chooser), box);
}
