// The card with the targets to which a bucket is replicated.

import { ask, choice, field, h, problem, readOnly } from './dom.js';

/** Returns a list with the card, which is empty for those who are no administrators. */
export async function replicationCard(app, bucket) {
  const target = { bucket, query: { 'ozone-targets': '' } }, body = h('div');
  const change = async request => {
    await app.s3.send('POST', { ...target, body: JSON.stringify(request) });
    await show();
  };
  const add = () => {
    const input = properties => h('input', { required: true, spellcheck: 'false', autocomplete: 'off', ...properties });
    const url = input({ type: 'url', placeholder: 'https://site2.example.com' }), name = input({ value: bucket });
    const key = input(), secret = input({ type: 'password' }), deletes = h('input', { type: 'checkbox', checked: true });
    ask({
      title: `Replicate ${bucket}`, action: 'Replicate',
      content: [field('Address of the other store', url), field('Its bucket', name, 'It must exist.'), field('Access key', key), field('Secret key', secret),
        choice(deletes, 'Send deletions too')],
      submit: () => change({ URL: url.value, Bucket: name.value, AccessKey: key.value, Secret: secret.value, KeepsDeleted: !deletes.checked }),
    });
  };
  const remove = t => ask({ title: `Stop replicating to ${t.Name}?`, action: 'Stop', danger: true,
    content: h('p', {}, 'The copies stay there. What has not been sent yet is not sent.'), submit: () => change({ Remove: t.ARN }) });
  const show = async () => body.replaceChildren(...(await app.s3.json(target)).map(t => h('p', {}, h('strong', {}, t.Name), ': ', h('bdi', {}, t.Summary), ' ',
    h('button', { type: 'button', class: 'quiet', 'aria-label': `Stop replicating to ${t.Name}`, onclick: () => remove(t) }, 'Stop…'))),
  h('div', { class: 'actions' }, h('button', { type: 'button', onclick: add }, 'Add a target…')));
  try {
    await show();
    if (!app.may('admin:SetBucketTarget')) readOnly(body);
  } catch (error) {
    if (error.code === 'AccessDenied') return [];
    body.replaceChildren(problem(error));
  }
  return [h('section', { class: 'card', 'aria-label': 'Replication' }, h('h2', {}, 'Replication'),
    h('p', { class: 'dim' }, 'Existing objects and all changes are sent to a bucket of another store.'), body)];
}
