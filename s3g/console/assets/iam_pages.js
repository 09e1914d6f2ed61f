// Users, groups, roles and policies. Everything here is a request to the IAM API, with the rights of
// the signed-in user.

import { ask, choice, field, guard, h, icon, iconButton, notify, problem, readOnly, select, time } from './dom.js';
import { filter } from './filter.js';
import { IAM, document } from './iam.js';
import { openModePage } from './open_mode.js';
import { createKey, keysCard, keysOf, showKey } from './access_keys.js';
import { checkJSON, policyEditor } from './policy_editor.js';
import { rightsOfUser, whenVisible } from './user_rights.js';
import { children, text } from './xml.js';

const kinds = { User: 'Users', Group: 'Groups', Role: 'Roles', Policy: 'Policies' };

const about = {
  User: 'Users are people and programs that sign in with access keys.',
  Group: 'Users in a group have the policies of the group.',
  Role: 'Users and programs with a web identity can assume a role for a limited time.',
  Policy: 'Policies say what users, groups and roles may do.',
};

export async function accessPage(app, { kind = 'User', name }) {
  if (!app.secure) return openModePage(app);
  const iam = new IAM(app.s3);
  try {
    if (!Object.hasOwn(kinds, kind)) kind = 'User';
    if (!name) return [head(app, kind), await listPage(app, iam, kind)];
    return kind === 'Policy' ? await policyPage(app, iam, name) : await identityPage(app, iam, kind, name);
  } catch (error) {
    if (error.code !== 'AccessDenied') throw error;
    return ownKeysPage(app);
  }
}

/** Returns the page with the keys of the signed-in user. Without the right to manage them, it shows only a message. */
export async function ownKeysPage(app) {
  if (!app.secure) return openModePage(app);
  const { provider, role, name, expires } = app.s3.user;
  if (provider) {
    const rights = role ? ['of the role ', h('strong', {}, role)] : ['from single sign-on'];
    return [h('h1', {}, 'Access'), h('div', { class: 'card empty' }, icon('user'), h('h2', {}, `You are signed in as ${name}`),
      h('p', {}, 'You have the rights ', ...rights, ' until ', time(expires), '. Then your session is renewed.'))];
  }
  try {
    return [h('h1', {}, 'Access'), h('p', { class: 'dim lead' }, 'To replace a key, create a new one, use it everywhere, and then delete the old one.'),
      h('div', { class: 'settings' }, await keysCard(app, new IAM(app.s3), ''))];
  } catch (error) {
    const root = error.code === 'ValidationError'; // is no user
    if (!root && error.code !== 'AccessDenied') throw error;
    return [h('h1', {}, 'Access'), h('div', { class: 'card empty' }, icon('lock'), h('h2', {}, root ? 'You are signed in as the administrator' : 'Only administrators can manage access'),
      h('p', {}, root ? 'These keys are in the configuration of the server (mini.s3g.root.access.key).' : 'If you need new keys or other rights, ask an administrator.'))];
  }
}

function head(app, kind) {
  return h('div', { class: 'head' }, h('h1', {}, 'Access'), h('nav', { class: 'tabs', 'aria-label': 'Access' },
    Object.entries(kinds).map(([k, title]) => h('a', { href: app.url({ page: 'access', kind: k }), 'aria-current': k === kind && 'page' }, title))));
}

const link = (app, kind, name) => h('a', { href: app.url({ page: 'access', kind, name }) }, h('bdi', {}, name));
const bucketNames = async app => (await app.s3.buckets()).map(b => b.name);
const own = policy => !text(policy, 'Arn').startsWith('arn:aws:iam::aws:');

/** Returns one policy for each name: an imported policy hides the built-in one. */
async function policies(iam) {
  const all = await iam.list('ListPolicies', 'Policies');
  const taken = new Set(all.filter(own).map(p => text(p, 'PolicyName')));
  return all.filter(p => own(p) || !taken.has(text(p, 'PolicyName')));
}

/** The columns that a list has besides names and dates. */
const columns = { User: ['Policies', 'Groups'], Group: [], Role: [], Policy: ['Used by'] };

async function listPage(app, iam, kind) {
  const entries = await iam.list(`List${kinds[kind]}`, kinds[kind]);
  const links = (kind, names) => names.flatMap(name => [', ', link(app, kind, name)]).slice(1);
  const add = h('button', { type: 'button', class: 'primary', onclick: () => guard(() => create[kind](app, iam)) },
    icon('plus'), `Create ${kind.toLowerCase()}`);
  const bar = search => h('div', { class: 'bar' },
    h('p', { class: 'dim' }, about[kind]), h('span', { class: 'space' }), search, app.may(`iam:Create${kind}`) && add);
  if (!entries.length) {
    const none = `No ${kinds[kind].toLowerCase()} yet`;
    return [bar(), h('div', { class: 'card empty' }, icon(iconOf[kind]), h('h2', {}, none))];
  }
  if (kind === 'Policy') entries.sort((a, b) => Number(own(b)) - Number(own(a)));
  const row = e => {
    const name = text(e, `${kind}Name`), builtIn = kind === 'Policy' && !own(e);
    const badge = builtIn && h('span', { class: 'badge' }, 'Built in');
    const cells = columns[kind].map(() => h('td', { class: 'rights' }));
    const fill = (...values) => values.forEach((parts, i) => {
      if (parts.length > 0) cells[i].append(h('span', { class: 'narrow' }, `${columns[kind][i]}: `), ...parts);
    });
    const element = h('tr', {}, h('td', { class: 'name' }, icon(iconOf[kind]), link(app, kind, name), badge),
      cells,
      h('td', { class: 'date' }, !builtIn && time(text(e, 'CreateDate'))),
      h('td', { class: 'tools' }, !builtIn && app.may(`iam:Delete${kind}`) &&
        iconButton('trash', `Delete ${name}`, () => remove(app, iam, kind, name))));
    if (kind === 'Policy' && text(e, 'AttachmentCount') !== '0') fill([text(e, 'AttachmentCount')]);
    if (kind === 'User') {
      whenVisible(element, async () => {
        const rights = await rightsOfUser(iam, name);
        if (rights) fill(links('Policy', rights.policies), links('Group', rights.groups));
        else fill(['Not visible to you']);
      });
    }
    return element;
  };
  const rows = entries.map(e => ({ name: text(e, `${kind}Name`), element: row(e) }));
  return [bar(filter(rows)), h('div', { class: 'card' }, h('table', { class: 'list flow' },
    h('thead', {}, h('tr', {}, h('th', {}, 'Name'), columns[kind].map(title => h('th', {}, title)),
      h('th', { class: 'date' }, 'Created'), h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
    h('tbody', {}, rows.map(r => r.element))))];
}

const iconOf = { User: 'user', Group: 'group', Role: 'key', Policy: 'file' };

const nameInput = () => h('input', { required: true, autofocus: true, autocomplete: 'off', spellcheck: 'false', autocapitalize: 'none', pattern: '[A-Za-z0-9+=,.@_\\-]+', maxlength: '64' });

/** Allows users to manage their own access keys. Like on AWS, they need a policy for that. */
const ownKeysPolicy = JSON.stringify({ Version: '2012-10-17', Statement: [
  { Effect: 'Allow', Action: ['iam:GetUser', 'iam:*AccessKey*'], Resource: 'arn:aws:iam::*:user/${aws:username}' }] });

const create = {
  async User(app, iam) {
    const all = await policies(iam), name = nameInput();
    const policy = select([['', 'None yet'], ...all.map(p => [text(p, 'Arn'), text(p, 'PolicyName')])], '');
    const self = h('input', { type: 'checkbox', checked: true }), key = h('input', { type: 'checkbox', checked: true });
    ask({
      title: 'Create user', action: 'Create',
      content: [field('Name', name, 'Letters, digits and +=,.@_-'), field('Policy', policy, 'It says what the user may do, and can be changed later.'),
        choice(key, 'Create an access key'), choice(self, 'The user may manage their own access keys')],
      async submit() {
        const UserName = name.value;
        await iam.call('CreateUser', { UserName });
        if (policy.value) await iam.call('AttachUserPolicy', { UserName, PolicyArn: policy.value });
        if (self.checked) await iam.call('PutUserPolicy', { UserName, PolicyName: 'OwnAccessKeys', PolicyDocument: ownKeysPolicy });
        const created = key.checked && await createKey(iam, UserName);
        await app.go({ page: 'access', kind: 'User', name: UserName });
        if (created) showKey(app, created);
      },
    });
  },

  async Group(app, iam) {
    const name = nameInput();
    ask({ title: 'Create group', action: 'Create', content: field('Name', name), async submit() {
      await iam.call('CreateGroup', { GroupName: name.value });
      app.go({ page: 'access', kind: 'Group', name: name.value });
    } });
  },

  async Role(app, iam) {
    const name = nameInput();
    const trust = policyEditor(JSON.stringify({ Version: '2012-10-17', Statement: [
      { Effect: 'Allow', Principal: { AWS: 'arn:aws:iam::000000000000:root' }, Action: 'sts:AssumeRole' }] }, null, 2), { label: 'Who may assume this role', check: checkJSON });
    ask({ title: 'Create role', action: 'Create', wide: true, content: [field('Name', name), trust.element], async submit() {
      await iam.call('CreateRole', { RoleName: name.value, AssumeRolePolicyDocument: trust.read() });
      app.go({ page: 'access', kind: 'Role', name: name.value });
    } });
  },

  async Policy(app, iam) {
    const name = nameInput(), editor = policyEditor('', { buckets: await bucketNames(app) });
    ask({ title: 'Create policy', action: 'Create', wide: true, content: [field('Name', name), editor.element], async submit() {
      await iam.call('CreatePolicy', { PolicyName: name.value, PolicyDocument: editor.read() });
      app.go({ page: 'access', kind: 'Policy' });
    } });
  },
};

/** Returns the head of the page of one user, group, role or policy. */
const title = (app, iam, kind, name, removable = true) => h('div', { class: 'head' },
  h('nav', { 'aria-label': 'Breadcrumb' }, h('ol', { class: 'crumbs' }, h('li', {}, h('a', { href: app.url({ page: 'access', kind }) }, kinds[kind])),
    h('li', {}, h('h1', {}, h('bdi', {}, name))))),
  removable && app.may(`iam:Delete${kind}`) &&
    h('button', { type: 'button', class: 'danger aside', onclick: () => remove(app, iam, kind, name) }, `Delete ${kind.toLowerCase()}`));

async function identityPage(app, iam, kind, name) {
  const who = { [`${kind}Name`]: name };
  const entity = children(await iam.call(`Get${kind}`, who), kind)[0];
  const cards = {
    User: () => [keysCard(app, iam, name), attachedCard(app, iam, kind, who), memberships(app, iam, name), inlineCard(app, iam, kind, who),
      app.may('admin:GetPolicy') && explainCard(app, iam, name)],
    Group: () => [members(app, iam, name), attachedCard(app, iam, kind, who), inlineCard(app, iam, kind, who)],
    Role: () => [attachedCard(app, iam, kind, who), inlineCard(app, iam, kind, who), trustCard(app, iam, name, entity)],
  }[kind]();
  return [title(app, iam, kind, name), h('div', { class: 'settings' }, await Promise.all(cards))];
}

/**
 * Returns a card with a list of names that can be added and removed. items returns the current
 * names, options the names that can be added, and show the element for a name.
 */
async function collection({ title, none, items, options, add, remove, mayAdd, mayRemove, show }) {
  const body = h('div', { class: 'collection' });
  const run = change => name => guard(async () => {
    await change(name);
    await draw();
  });
  const draw = async () => {
    const [present, all] = await Promise.all([items(), options()]);
    const rest = all.filter(name => !present.includes(name));
    const chooser = select([['', 'Choose…'], ...rest.map(name => [name, name])], '', { 'aria-label': `Add to ${title.toLowerCase()}` });
    // Choosing must grant nothing, because an arrow key changes the choice too.
    const button = h('button', { type: 'button', onclick: () => chooser.value ? run(add)(chooser.value) : chooser.focus() }, 'Add');
    body.replaceChildren(present.length ? h('ul', { class: 'names' }, present.map(name =>
      h('li', {}, show(name), mayRemove && iconButton('close', `Remove ${name}`, () => run(remove)(name))))) : h('p', { class: 'dim' }, none),
    mayAdd && rest.length > 0 && h('div', { class: 'chooser' }, chooser, button) || '');
  };
  await draw();
  return h('section', { class: 'card', 'aria-label': title }, h('h2', {}, title), body);
}

async function attachedCard(app, iam, kind, who) {
  const all = await policies(iam), nameOf = p => text(p, 'PolicyName');
  const attached = () => iam.list(`ListAttached${kind}Policies`, 'AttachedPolicies', who);
  const named = (list, name) => list.find(p => nameOf(p) === name);
  const change = (action, PolicyArn) => iam.call(`${action}${kind}Policy`, { ...who, PolicyArn });
  return collection({
    title: 'Policies', none: kind === 'User' ? 'None. Users without a policy have only the rights of their groups and of bucket policies.' : 'None',
    mayAdd: app.may(`iam:Attach${kind}Policy`), mayRemove: app.may(`iam:Detach${kind}Policy`),
    items: async () => (await attached()).map(nameOf), options: async () => all.map(nameOf).sort(),
    add: name => change('Attach', text(named(all, name), 'Arn')), show: name => link(app, 'Policy', name),
    remove: async name => change('Detach', text(named(await attached(), name), 'PolicyArn')),
  });
}

const memberships = (app, iam, UserName) => collection({
  title: 'Groups', none: 'None',
  mayAdd: app.may('iam:AddUserToGroup'), mayRemove: app.may('iam:RemoveUserFromGroup'),
  items: () => iam.names('ListGroupsForUser', 'Groups', 'GroupName', { UserName }), options: () => iam.names('ListGroups', 'Groups', 'GroupName'),
  add: GroupName => iam.call('AddUserToGroup', { UserName, GroupName }), remove: GroupName => iam.call('RemoveUserFromGroup', { UserName, GroupName }),
  show: name => link(app, 'Group', name),
});

const members = (app, iam, GroupName) => collection({
  title: 'Members', none: 'None yet',
  mayAdd: app.may('iam:AddUserToGroup'), mayRemove: app.may('iam:RemoveUserFromGroup'),
  items: () => iam.names('GetGroup', 'Users', 'UserName', { GroupName }), options: () => iam.names('ListUsers', 'Users', 'UserName'),
  add: UserName => iam.call('AddUserToGroup', { UserName, GroupName }), remove: UserName => iam.call('RemoveUserFromGroup', { UserName, GroupName }),
  show: name => link(app, 'User', name),
});

/** Returns the card with the policies that only this user, group or role has. */
async function inlineCard(app, iam, kind, who) {
  const body = h('div', { class: 'collection' });
  const draw = async () => {
    const names = await iam.names(`List${kind}Policies`, 'PolicyNames', '', who);
    body.replaceChildren(names.length ? h('ul', { class: 'names' }, names.map(name => h('li', {},
      h('button', { type: 'button', class: 'link', onclick: () => guard(() => edit(name)) }, name),
      app.may(`iam:Delete${kind}Policy`) &&
      iconButton('close', `Delete ${name}`, () => guard(() => iam.call(`Delete${kind}Policy`, { ...who, PolicyName: name }).then(draw)))))) : h('p', { class: 'dim' }, 'None'),
    !app.may(`iam:Put${kind}Policy`) ? ''
      : h('button', { type: 'button', onclick: () => guard(() => edit('')) }, icon('plus'), 'Add inline policy'));
  };
  const edit = async name => {
    const present = name && document(await iam.call(`Get${kind}Policy`, { ...who, PolicyName: name }), 'PolicyDocument');
    const input = nameInput(), editor = policyEditor(present, { buckets: present ? null : await bucketNames(app) });
    input.value = name;
    input.readOnly = !!name;
    ask({ title: name ? 'Edit policy' : 'Add inline policy', action: 'Save', wide: true, content: [field('Name', input), editor.element], async submit() {
      const taken = name ? [] : await iam.names(`List${kind}Policies`, 'PolicyNames', '', who);
      if (taken.some(other => other.toLowerCase() === input.value.toLowerCase())) throw new Error('There is already an inline policy with this name.');
      await iam.call(`Put${kind}Policy`, { ...who, PolicyName: input.value, PolicyDocument: editor.read() });
      await draw();
    } });
  };
  await draw();
  return h('section', { class: 'card', 'aria-label': 'Inline policies' }, h('h2', {}, 'Inline policies'), h('p', { class: 'dim' }, `They apply only to this ${kind.toLowerCase()}.`), body);
}

/** Returns a card with a form whose result is shown below it. Without an action, it only shows the fields. */
function formCard(title, about, fields, action, submit) {
  if (!action) return readOnly(h('section', { class: 'card', 'aria-label': title }, h('h2', {}, title), fields));
  const result = h('div', { role: 'status' });
  return h('section', { class: 'card', 'aria-label': title }, h('h2', {}, title), about && h('p', { class: 'dim' }, about), h('form', { onsubmit: async event => {
    event.preventDefault();
    try {
      result.replaceChildren(await submit());
    } catch (error) {
      result.replaceChildren(problem(error));
    }
  } }, fields, h('div', { class: 'actions' }, h('button', {}, action))), result);
}

function trustCard(app, iam, RoleName, role) {
  const editor = policyEditor(document(role, 'AssumeRolePolicyDocument'), { label: 'Trust policy', check: checkJSON });
  const action = app.may('iam:UpdateAssumeRolePolicy') && 'Save';
  return formCard('Who may assume this role', '', editor.element, action, async () => {
    await iam.call('UpdateAssumeRolePolicy', { RoleName, PolicyDocument: editor.read() });
    return h('p', { class: 'good' }, 'Saved.');
  });
}

const commonActions = ['s3:GetObject', 's3:PutObject', 's3:DeleteObject', 's3:ListBucket', 's3:CreateBucket', 's3:DeleteBucket', 's3:PutBucketPolicy'];

/** Returns the card that explains why a request is allowed or denied. */
async function explainCard(app, iam, user) {
  const keys = await keysOf(iam, user), who = select([[user, 'Any key without limits'], ...keys.map(id => [id, id])], user);
  const action = select(commonActions.map(a => [a, a]), commonActions[0]);
  const resource = h('input', { required: true, placeholder: 'bucket/key', spellcheck: 'false', autocapitalize: 'none' });
  return formCard('May this user…?', 'The answer takes policies, groups, bucket policies and ACLs into account. Conditions on the address of a client or on HTTPS can change the result of a real request.',
    [keys.length > 0 && field('With the access key', who), h('div', { class: 'pair' }, field('Action', action), field('Bucket and key', resource))], 'Check', async () => {
      const { Allowed, Reason } = await app.s3.json({ query: { 'ozone-explain': '', user: who.value, action: action.value, resource: resource.value } });
      return h('p', {}, h('strong', { class: Allowed ? 'good' : 'bad' }, Allowed ? 'Allowed' : 'Denied'), `: ${Reason}.`);
    });
}

async function policyPage(app, iam, name) {
  const policy = (await policies(iam)).find(p => text(p, 'PolicyName') === name);
  if (!policy) throw new Error(`There is no policy “${name}”.`);
  const PolicyArn = text(policy, 'Arn'), editable = own(policy);
  const version = await iam.call('GetPolicyVersion', { PolicyArn, VersionId: text(policy, 'DefaultVersionId') });
  const present = document(version, 'PolicyVersion', 'Document'), users = await iam.call('ListEntitiesForPolicy', { PolicyArn });
  const using = ['User', 'Group', 'Role'].flatMap(kind => children(children(users, `Policy${kinds[kind]}`)[0], 'member').map(e => [kind, text(e, `${kind}Name`)]));
  const action = app.may('iam:CreatePolicyVersion') && 'Save';
  const editor = editable && policyEditor(present);
  return [title(app, iam, 'Policy', name, editable), h('div', { class: 'settings' },
    editable ? formCard('Document', 'A change applies within a few seconds.', editor.element, action, async () => {
      const PolicyDocument = editor.read();
      await dropOldVersion(iam, PolicyArn);
      await iam.call('CreatePolicyVersion', { PolicyArn, PolicyDocument, SetAsDefault: 'true' });
      return h('p', { class: 'good' }, 'Saved.');
    }) : h('section', { class: 'card' }, h('h2', {}, 'Document'), h('p', { class: 'dim' }, 'This policy is built in and cannot be changed.'), h('pre', { tabindex: '0' }, present)),
    h('section', { class: 'card' }, h('h2', {}, 'Used by'), using.length
      ? h('ul', { class: 'names' }, using.map(([kind, name]) => h('li', {}, icon(iconOf[kind]), link(app, kind, name)))) : h('p', { class: 'dim' }, 'Nothing')))];
}

/** Deletes the oldest version of a policy if it has five, which is the limit. */
async function dropOldVersion(iam, PolicyArn) {
  const versions = await iam.list('ListPolicyVersions', 'Versions', { PolicyArn });
  if (versions.length < 5) return;
  const old = versions.findLast(v => text(v, 'IsDefaultVersion') !== 'true');
  await iam.call('DeletePolicyVersion', { PolicyArn, VersionId: text(old, 'VersionId') });
}

/** Deletes a user, group, role or policy with everything that belongs to it, after a confirmation. */
function remove(app, iam, kind, name) {
  ask({
    title: `Delete ${name}?`, action: `Delete ${kind.toLowerCase()}`, danger: true,
    content: h('p', {}, { User: 'The access keys of the user stop working. Buckets and objects remain.', Group: 'The members lose the rights of the group.',
      Role: 'Its sessions end.', Policy: 'Its users, groups and roles lose these rights.' }[kind]),
    async submit() {
      await (kind === 'Policy' ? removePolicy(iam, name) : removeIdentity(iam, kind, name));
      await app.go({ page: 'access', kind });
      notify(`${name} was deleted.`);
    },
  });
}

async function removeIdentity(iam, kind, name) {
  const who = { [`${kind}Name`]: name };
  const each = async (names, action, parameter) => { for (const value of await names) await iam.call(action, { ...who, [parameter]: value }); };
  if (kind === 'User') {
    await each(iam.names('ListAccessKeys', 'AccessKeyMetadata', 'AccessKeyId', who), 'DeleteAccessKey', 'AccessKeyId');
    await each(iam.names('ListGroupsForUser', 'Groups', 'GroupName', who), 'RemoveUserFromGroup', 'GroupName');
  }
  if (kind === 'Group') await each(iam.names('GetGroup', 'Users', 'UserName', who), 'RemoveUserFromGroup', 'UserName');
  await each(iam.names(`ListAttached${kind}Policies`, 'AttachedPolicies', 'PolicyArn', who), `Detach${kind}Policy`, 'PolicyArn');
  await each(iam.names(`List${kind}Policies`, 'PolicyNames', '', who), `Delete${kind}Policy`, 'PolicyName');
  await iam.call(`Delete${kind}`, who);
}

async function removePolicy(iam, name) {
  const PolicyArn = text((await policies(iam)).find(p => text(p, 'PolicyName') === name && own(p)), 'Arn');
  const bounded = await iam.call('ListEntitiesForPolicy', { PolicyArn, PolicyUsageFilter: 'PermissionsBoundary' });
  if (bounded.querySelector('member')) throw new Error('The policy is a permissions boundary. Remove it from those users and roles first.');
  const users = await iam.call('ListEntitiesForPolicy', { PolicyArn });
  for (const kind of ['User', 'Group', 'Role']) {
    for (const e of children(children(users, `Policy${kinds[kind]}`)[0], 'member')) {
      await iam.call(`Detach${kind}Policy`, { PolicyArn, [`${kind}Name`]: text(e, `${kind}Name`) });
    }
  }
  for (const v of await iam.list('ListPolicyVersions', 'Versions', { PolicyArn })) {
    if (text(v, 'IsDefaultVersion') !== 'true') await iam.call('DeletePolicyVersion', { PolicyArn, VersionId: text(v, 'VersionId') });
  }
  await iam.call('DeletePolicy', { PolicyArn });
}
