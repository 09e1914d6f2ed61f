// The details of an object: preview, properties, link, versions, tags and metadata.

import { choice, count, endOfDay, field, h, icon, iconButton, notify, open, pairs, problem, readOnly, select, size, time } from './dom.js';
import { copyOntoItself } from './copy.js';
import { deleteObjects } from './delete.js';
import { download } from './download.js';
import { fromHeader, toHeader, toMetadata } from './header_text.js';
import { objectSteps } from './object_steps.js';
import { preview } from './preview.js';
import { rename } from './rename.js';
import { share } from './share.js';
import { localValue } from './undo.js';
import { versionsOf, versionTable } from './versions.js';
import { build, children, parse, text } from './xml.js';

/** Opens the dialog of page.object. Closing it returns to the list. */
export function objectDialog(app, page) {
  const { list } = app.folder;
  let key = page.object;
  let changed = false;
  let shownRow;
  const viewer = { enlarge: toggleSize, atEnd: false };
  const listedRow = () => JSON.stringify(list.entries.find(entry => entry.key === key));
  const heading = h('h2', { id: 'object-name', tabindex: '-1', autofocus: true });
  const dialog = h('dialog', { class: 'drawer', 'aria-labelledby': 'object-name' });
  const larger = iconButton('expand', 'Larger view', toggleSize);
  larger.ariaPressed = 'false';
  let body = h('div');
  dialog.append(h('div', { class: 'title' }, heading, h('div', { class: 'controls' },
    objectSteps(list, dialog, key, show), larger, iconButton('close', 'Close', () => dialog.close()))), body);

  function toggleSize() {
    larger.ariaPressed = String(dialog.classList.toggle('large'));
    body.querySelector('.preview pre')?.focus({ preventScroll: true }); // so that the keyboard scrolls it
  }
  function show(object) {
    if (object !== key) viewer.atEnd = false;
    key = object;
    shownRow = listedRow();
    history.replaceState(null, '', app.url({ ...page, object }));
    heading.replaceChildren(h('bdi', {}, key.split('/').pop() || key));
    if (body.contains(document.activeElement)) heading.focus();
    // Each object has an element of its own, so a late response cannot appear under another name.
    const old = body;
    body = objectBody(app, { bucket: page.bucket, key }, viewer, () => { changed = true; });
    old.replaceWith(body);
  }
  function followList() {
    const hasChanged = list.state === 'done' && shownRow && shownRow !== listedRow();
    const mayBeEditing = body.querySelector('details[open] form');
    if (hasChanged && dialog.open && !mayBeEditing) show(key);
    shownRow ??= listedRow();
  }
  list.element.addEventListener('rows', followList);
  dialog.addEventListener('close', () => {
    list.element.removeEventListener('rows', followList);
    if (changed) list.refresh();
    const isInURL = new URLSearchParams(location.search).get('object') === key;
    if (isInURL) history.replaceState(null, '', app.url({ ...page, object: '' }));
  });
  dialog.addEventListener('click', event => { if (event.target === dialog) dialog.close(); });
  show(key);
  open(dialog);
}

/** Returns the element that loads and shows an object. changed runs when the user has changed the object. */
function objectBody(app, target, viewer, changed) {
  const body = h('div', { class: 'body' });
  const update = () => {
    changed();
    return show();
  };
  const show = async () => {
    try {
      const { headers } = await app.s3.send('HEAD', target);
      body.replaceChildren(actions(app, target), preview(app.s3, target, headers, viewer),
        properties(target.key, headers),
        section('Share', () => share(app, target)), ...app.visitor ? [] : [
          app.may('s3:ListBucketVersions') && section('Versions', () => versionTable(app, target, update)),
          app.may('s3:GetObjectTagging') && section('Tags', () => tags(app, target)),
          section('Metadata', () => metadata(app, target, headers, update)),
          app.may('s3:PutObjectLegalHold') && section('Protection', () => protection(app, target))].filter(Boolean));
    } catch (error) {
      const deleted = error.status === 404 && (await versionsOf(app.s3, target).catch(() => [])).length > 0;
      body.replaceChildren(...!deleted ? [problem(error, show)]
        : [h('p', {}, 'This object has been deleted.'), section('Versions', () => versionTable(app, target, update), true)]);
    }
  };
  show();
  return body;
}

function actions(app, { bucket, key }) {
  return h('div', { class: 'bar' },
    h('button', { type: 'button', class: 'primary', onclick: () => download(app, bucket, key) }, icon('download'), 'Download'),
    app.may('s3:GetObject', 's3:PutObject', 's3:DeleteObject') &&
      h('button', { type: 'button', onclick: () => rename(app, bucket, key) }, icon('edit'), 'Rename'),
    app.may('s3:DeleteObject') &&
      h('button', { type: 'button', onclick: () => deleteObjects(app, bucket, { keys: [key], folders: [] }) }, icon('trash'), 'Delete'));
}

/** Returns a section whose content is loaded when the user opens it. */
function section(title, load, opened = false) {
  const content = h('div');
  const fill = async () => {
    try {
      content.replaceChildren(...[await load()].flat());
    } catch (error) {
      content.replaceChildren(problem(error, fill));
    }
  };
  const ontoggle = () => details.open && !content.firstChild && fill();
  const details = h('details', { open: opened, ontoggle }, h('summary', {}, title), content);
  return details;
}

function properties(key, headers) {
  const bytes = Number(headers.get('content-length'));
  const rows = {
    'Name': key.includes('/') && h('bdi', {}, key),
    'Size': `${size(bytes)}${bytes < 1024 ? '' : ` (${count(bytes, 'byte')})`}`,
    'Modified': time(headers.get('last-modified')),
    'Type': headers.get('content-type'),
    'ETag': h('code', {}, headers.get('etag')?.replaceAll('"', '') ?? ''),
    'Encryption': { AES256: 'SSE-S3 (keys of this cluster)', 'aws:kms': 'SSE-KMS (keys of the KMS)' }[headers.get('x-amz-server-side-encryption')],
    'Locked until': headers.get('x-amz-object-lock-retain-until-date') &&
      [time(headers.get('x-amz-object-lock-retain-until-date')), ` (${headers.get('x-amz-object-lock-mode').toLowerCase()} mode)`],
    'Legal hold': headers.get('x-amz-object-lock-legal-hold') === 'ON' && 'On',
  };
  return h('dl', {}, Object.entries(rows).filter(([, value]) => value).flatMap(([name, value]) => [h('dt', {}, name), h('dd', {}, value)]));
}

async function tags(app, target) {
  const doc = await app.s3.document(target, 'tagging');
  const entries = children(children(doc && parse(doc), 'TagSet')[0], 'Tag').map(t => [text(t, 'Key'), text(t, 'Value')]);
  const { element, read } = pairs(entries, ['Key', 'Value']);
  return editor(app.may('s3:PutObjectTagging'), element, async () => {
    const tags = read().map(([Key, Value]) => ({ Key, Value }));
    await app.s3.setDocument(target, 'tagging', tags.length ? build('Tagging', { TagSet: { Tag: tags } }) : '');
  });
}

/** Headers that describe the content, which can be changed together with the metadata. */
const contentHeaders = { 'content-type': 'Content type', 'cache-control': 'Cache control', 'content-disposition': 'Content disposition',
  'content-encoding': 'Content encoding', 'content-language': 'Content language' };

const userPrefix = 'x-amz-meta-';

function metadata(app, target, headers, changed) {
  const inputs = Object.entries(contentHeaders).map(([name, label]) => [name, label, h('input', { value: fromHeader(headers.get(name) ?? '') })]);
  const entries = Array.from(headers).filter(([name]) => name.startsWith(userPrefix)).map(([name, value]) => [name.slice(userPrefix.length), fromHeader(value)]);
  const { element, read } = pairs(entries);
  const fields = [inputs.map(([, label, input]) => field(label, input)), h('h3', {}, 'User metadata'), element];
  const locked = headers.has('x-amz-object-lock-mode') || headers.get('x-amz-object-lock-legal-hold') === 'ON';
  if (app.may('s3:PutObject')) {
    fields.push(h('p', { class: 'dim' }, 'Saving writes a copy that belongs to you. The copy keeps the ACL if you may read the ACL.',
      locked ? ' The lock stays on the present version.' : ''));
  }
  return editor(app.may('s3:PutObject'), fields, async () => {
    const change = { 'x-amz-copy-source-if-match': headers.get('etag'), 'x-amz-metadata-directive': 'REPLACE' };
    // A value that the user has not edited keeps its bytes.
    const set = (name, text, encode) => { change[name] = headers.has(name) && fromHeader(headers.get(name)) === text ? headers.get(name) : encode(text); };
    for (const [name, , input] of inputs) if (input.value) set(name, input.value, toHeader);
    for (const [name, value] of read()) {
      if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name)) throw new Error(`“${name}” cannot be a name of metadata. Use letters from a to z, digits and hyphens.`);
      set(userPrefix + name.toLowerCase(), value, toMetadata);
    }
    await copyOntoItself(app.s3, target, { change }).catch(error => {
      throw error.status === 412 ? new Error('The object has been replaced meanwhile. Open it again.') : error;
    });
    notify('The metadata was saved.');
    await changed();
  });
}

/** Returns the form that protects an object from deletion. */
async function protection(app, target) {
  if (!await app.s3.document({ bucket: target.bucket }, 'object-lock')) return h('p', { class: 'dim' }, 'Only objects in buckets that were created with object lock can be protected.');
  const [retention, legalHold] = await Promise.all(['retention', 'legal-hold'].map(async name => parse(await app.s3.document(target, name) || '<none/>')));
  const hold = h('input', { type: 'checkbox', checked: text(legalHold, 'Status') === 'ON' });
  const mode = select([['', 'None'], ['GOVERNANCE', 'Governance'], ['COMPLIANCE', 'Compliance']], text(retention, 'Mode'), { onchange: update });
  const loaded = text(retention, 'RetainUntilDate'), loadedDay = loaded && localValue(Date.parse(loaded)).slice(0, 10);
  const until = h('input', { type: 'date', value: loadedDay });
  const untilField = field('Until', until);
  function update() {
    untilField.hidden = !mode.value;
    until.required = !!mode.value;
  }
  update();
  const chosenRetention = () => mode.value && `${mode.value} ${until.value}`;
  const saved = { hold: hold.checked, retention: chosenRetention() }; // only what the user changes is sent
  return editor(true, [choice(hold, 'Legal hold', 'This version cannot be deleted until the hold is removed.'), field('Retention', mode, 'With governance, some users can delete the version earlier. With compliance, no user can.'), untilField], async () => {
    const chosen = { hold: hold.checked, retention: chosenRetention() }; // the user may edit on during the requests
    if (chosen.retention !== saved.retention) {
      const end = () => until.value === loadedDay ? loaded : endOfDay(until.value);
      await app.s3.setDocument(target, 'retention', build('Retention', mode.value ? { Mode: mode.value, RetainUntilDate: end() } : {}));
      saved.retention = chosen.retention;
    }
    if (chosen.hold !== saved.hold) {
      await app.s3.setDocument(target, 'legal-hold', build('LegalHold', { Status: chosen.hold ? 'ON' : 'OFF' }));
      saved.hold = chosen.hold;
    }
  });
}

/** Returns a form around fields, with a button that saves them if they are editable. */
function editor(editable, fields, save) {
  if (!editable) return readOnly(h('form', {}, fields));
  const status = h('span', { role: 'status', class: 'dim' });
  return h('form', { onsubmit: async event => {
    event.preventDefault();
    try {
      await save();
      status.replaceChildren('Saved.');
    } catch (error) {
      status.replaceChildren(problem(error));
    }
  } }, fields, h('div', { class: 'actions' }, status, h('button', { class: 'primary' }, 'Save')));
}
