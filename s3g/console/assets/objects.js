// The objects of a bucket: the page of one folder.

import { keyDialog } from './access_keys.js';
import { ask, field, guard, h, icon, iconButton, onReturn, open } from './dom.js';
import { objectDialog } from './object.js';
import { ObjectList } from './object_list.js';
import { isPublic, publicAccess, publicBadge, publicDialog } from './public_access.js';
import { settingsPageActions } from './rights.js';
import { endpoint } from './s3.js';
import { shareDialog, sharedWithUser } from './shared_folders.js';
import { undoDialog } from './undo.js';

export async function objectsPage(app, page, signal) {
  const { bucket, prefix = '' } = page;
  const view = { app, page: { ...page, object: '' }, bucket, prefix };
  view.list = new ObjectList(view, signal);
  view.change = parameters => change(view, parameters);
  if (app.secure && app.may('s3:GetBucketPolicy')) {
    view.access = await publicAccess(app.s3, bucket, prefix).catch(() => null);
  }
  try {
    [view.versioning] = await Promise.all([app.s3.versioning(bucket).catch(() => ''), view.list.open()]);
  } catch (error) {
    // The links above a shared folder lead to pages that its user cannot list.
    const shared = error.code === 'AccessDenied' && await sharedWithUser(app, bucket, signal);
    if (!shared) throw error;
    return [h('div', { class: 'head' }, crumbs(app, bucket, prefix)),
      h('p', { class: 'bar dim' }, 'You do not have permission to list this folder.'), shared];
  }
  if (signal.aborted) return [];
  onReturn(() => {
    const atRest = ['done', 'failed'].includes(view.list.state); // a search that the user has stopped stays so
    if (atRest) view.list.refresh();
  }, signal);
  app.folder = view;
  if (page.object) queueMicrotask(() => objectDialog(app, page));
  return [
    h('div', { class: 'head' }, crumbs(app, bucket, prefix),
      view.access && isPublic(view.access) && publicBadge(view.access), tabs(app, bucket, 'objects')),
    toolbar(view), view.list.element,
  ];
}

/** Returns links to the bucket and the parent folders, and the name of this one as the heading. page is added to them. */
export function crumbs(app, bucket, prefix, page = {}) {
  const folders = prefix.split('/').slice(0, -1);
  const links = [['Buckets', { page: 'buckets' }], [bucket, { bucket, ...page }],
    ...folders.map((name, i) => [name || '/', { bucket, prefix: folders.slice(0, i + 1).join('/') + '/', ...page }])];
  const [here] = links.pop();
  return h('nav', { 'aria-label': 'Breadcrumb' }, h('ol', { class: 'crumbs' },
    links.map(([name, target], i) =>
      h('li', { class: i === 0 && 'root' }, h('a', { href: app.url(target) }, h('bdi', {}, name)))),
    h('li', {}, h('h1', {}, h('bdi', {}, here)))));
}

/** Returns the links between the pages of a bucket. */
export const tabs = (app, bucket, current) => !app.visitor && h('nav', { class: 'tabs', 'aria-label': 'Bucket' },
  [['objects', 'Objects', { bucket }], app.may('ozone:ReadHistory') && ['history', 'History', { bucket, view: 'history' }],
    settingsPageActions.some(action => app.may(action)) && ['settings', 'Settings', { bucket, view: 'settings' }],
  ].filter(Boolean).map(([name, label, target]) =>
    h('a', { href: app.url(target), 'aria-current': name === current && 'page' }, label)));

function toolbar(view) {
  const { app, page, bucket, prefix } = view;
  let timer;
  const search = h('input', { type: 'search', value: page.search, placeholder: 'Search', 'aria-label': 'Search names',
    autocomplete: 'off', spellcheck: 'false', oninput: () => {
      clearTimeout(timer);
      timer = setTimeout(() => change(view, { search: search.value }), 250);
    } });
  const deleted = h('input', { type: 'checkbox', checked: !!page.deleted,
    onchange: () => change(view, { deleted: deleted.checked ? '1' : '' }) });
  const files = h('input', { type: 'file', multiple: true, hidden: true, id: 'files' });
  const folder = h('input', { type: 'file', webkitdirectory: true, hidden: true, id: 'folder' });
  for (const input of [files, folder]) input.addEventListener('change', () => {
    app.uploads.add(bucket, prefix, Array.from(input.files, file => ({ file, name: file.webkitRelativePath || file.name })));
    input.value = '';
  });
  const tool = (symbol, label, onclick, type) =>
    h('button', { type: 'button', class: type, onclick }, icon(symbol), label);
  const isNewest = () => view.page.sort === 'newest';
  const newest = h('button', { type: 'button', title: 'The latest uploads, including those in subfolders',
    'aria-pressed': String(isNewest()), onclick: () => change(view, { sort: isNewest() ? '' : 'newest' }) },
  icon('clock'), 'Newest first');
  view.list.element.addEventListener('rows', () => newest.setAttribute('aria-pressed', isNewest()));
  const actions = h('div', { class: 'folder-actions' },
    view.versioning && app.may('s3:ListBucketVersions') && h('label', { class: 'choice' }, deleted, 'Show deleted'),
    !app.visitor && tool('plug', 'Connect', () => connect(app, bucket, prefix)),
    prefix !== '' && view.access && app.may('s3:PutBucketPolicy') &&
      tool('group', 'Share with…', () => guard(() => shareDialog(app, bucket, prefix))),
    view.access && app.may('s3:PutBucketPolicy') &&
      tool('globe', 'Public access…', () => guard(() => publicDialog(app, bucket, prefix))),
    app.may('ozone:Undo') && tool('undo', 'Undo…', () => undoDialog(app, bucket, prefix)),
    app.may('s3:PutObject') && [
      tool('folder', 'New folder', () => newFolder(view)),
      tool('upload', 'Upload folder', () => folder.click(), 'wide'),
      tool('upload', 'Upload files', () => files.click(), 'primary'), files, folder]);
  // On a phone, the actions are folded so that the objects begin higher up.
  const unfold = iconButton('menu', 'Upload and other actions', () => {
    unfold.ariaExpanded = String(unfold.ariaExpanded !== 'true');
  });
  const isEmpty = !view.list.entries.length && !page.search; // then the page says to choose “Upload files”
  unfold.ariaExpanded = String(isEmpty);
  return h('div', { class: 'bar tools-row' }, search, newest,
    iconButton('refresh', 'Refresh', () => view.list.refresh()), actions.firstElementChild && [unfold, actions]);
}

/** Shows what programs need to use the bucket. */
function connect(app, bucket, prefix) {
  const { region, user } = app.s3;
  // A colleague can list only the shared folder. Other names would need different quotes in each example.
  const folder = /^[\w./-]*$/.test(prefix) ? prefix : 'FOLDER/';
  const path = folder ? `${bucket}/${folder}` : bucket;
  const examples = {
    'AWS CLI': `aws --endpoint-url ${endpoint} s3 ls s3://${path}`,
    'mc': `mc alias set store ${endpoint} ACCESS_KEY SECRET_KEY\nmc ls store/${path}`,
    'Python': `s3 = boto3.client("s3", endpoint_url="${endpoint}")\ns3.list_objects_v2(Bucket="${bucket}"${folder && `, Prefix="${folder}"`})`,
  };
  open(h('dialog', { class: 'wide-dialog', 'aria-labelledby': 'connect-title' }, h('form', { method: 'dialog', class: 'code' },
    h('h2', { id: 'connect-title' }, `Connect to ${bucket}`),
    h('dl', {}, Object.entries({ Endpoint: endpoint, Region: region, Bucket: bucket }).map(([name, value]) => [h('dt', {}, name), h('dd', {}, h('code', {}, value))])),
    Object.entries(examples).map(([name, code]) => h('div', {}, h('h3', {}, name), h('pre', {}, code))),
    h('div', { class: 'actions' },
      user && !user.provider && app.may('iam:CreateAccessKey') &&
        h('button', { onclick: () => guard(() => keyDialog(app, { bucket })) }, icon('key'), 'Create access key'),
      h('button', { class: 'primary' }, 'Done')))));
}

/** Shows the list with other parameters. The rest of the page and the focus remain. */
function change(view, parameters) {
  if (view.app.folder !== view) return; // the user has left while the search waited for more letters
  view.page = { ...view.page, ...parameters };
  history.replaceState(null, '', view.app.url(view.page));
  view.list.restart();
}

function newFolder({ app, bucket, prefix }) {
  const name = h('input', { required: true, autofocus: true, autocomplete: 'off' });
  ask({
    title: 'New folder', action: 'Create', content: field('Name', name),
    async submit() {
      const key = prefix + name.value.replace(/^\/+|\/+$/g, '') + '/';
      await app.s3.send('PUT', { bucket, key, body: '' });
      app.go({ bucket, prefix: key });
    },
  });
}
