// The first page: the health of the store, how to connect to it, and the buckets.

import { bucketList, readBuckets } from './buckets.js';
import { command, copyButton } from './commands.js';
import { h, icon, onReturn } from './dom.js';
import { redraw } from './fold.js';
import { briefHealth } from './health.js';
import { endpoint } from './s3.js';
import { sharedWithUser } from './shared_folders.js';

const healthInterval = 10_000; // milliseconds between two updates
const healthPatience = 1000; // milliseconds for which the buckets wait, so that they do not move when the health comes

export async function homePage(app, { prefix = '', after = '' }, signal) {
  const health = livePart(signal, async () => ({ content: await readHealth(app, signal) }));
  const view = { prefix, after, showsAll: Boolean(after) };
  const buckets = livePart(signal, async () => {
    try {
      const [found, shared] = await Promise.all([readBuckets(app, view, signal), sharedWithUser(app, '', signal)]);
      const needsFirstBucket = found?.length === 0 && !prefix && !after && app.may('s3:CreateBucket');
      const content = [connection(app, found, needsFirstBucket), shared, await bucketList(app, found, view)];
      return { content, folded: JSON.stringify(found) };
    } catch (error) {
      return { content: !signal.aborted && [h('h1', {}, 'Buckets'), app.explain(error)] };
    }
  });

  const timer = setInterval(() => {
    if (document.hidden) return;
    health.update();
    if (buckets.element.querySelector('.problem')) buckets.update();
  }, healthInterval);
  signal.addEventListener('abort', () => clearInterval(timer));
  const patience = new Promise(resolve => { setTimeout(resolve, healthPatience); });
  await Promise.all([buckets.update(), Promise.race([health.update(), patience])]);
  return [health.element, buckets.element];
}

async function readHealth(app, signal) {
  if (app.s3.user?.limited) return null;
  try {
    return briefHealth(app, await app.s3.json({ query: { 'ozone-status': '' }, signal }));
  } catch (error) {
    const hasExpiredMeanwhile = error.code === 'ExpiredToken' && !app.main.ariaBusy;
    if (hasExpiredMeanwhile) app.show(); // renews the session
    return h('p', { class: 'health warn' }, icon('alert'), `The health of the store is unknown. ${error.message}`);
  }
}

/**
 * Returns an element, and update, which fills it. Returning to the page updates it too. load returns the content, and
 * as folded a text that changes with whatever the content shows only on demand.
 */
function livePart(signal, load) {
  const element = h('div', { class: 'home' });
  let shown = null;
  let isLoading = false;
  async function update() {
    if (isLoading) return;
    isLoading = true;
    const { content, folded } = await load();
    const next = h('div', { 'data-folded': folded }, content);
    isLoading = false;
    if (next.isEqualNode(shown)) return; // a click or a selection of text would be lost for nothing
    shown = next.cloneNode(true);
    redraw(element, Array.from(next.children));
  }
  onReturn(update, signal);
  return { element, update };
}

/** Returns the endpoint, and commands that use it. buckets is null if the user may not list them. */
function connection(app, buckets, needsFirstBucket) {
  const [key, secret] = app.secure ? ['ACCESS_KEY', 'SECRET_KEY'] : ['thisisakey', 'any-secret'];
  const aws = `aws --endpoint-url ${endpoint} s3`;
  const upload = [`${aws} mb s3://my-bucket`, `echo hello | ${aws} cp - s3://my-bucket/hello.txt`];
  const list = [buckets ? `${aws} ls` : `${aws} ls s3://BUCKET`];
  // The server cannot know to which port Docker or a proxy maps that of S3.
  const isConsolePort = document.body.dataset.ownPort === 'true' && endpoint === location.origin;
  return h('section', { class: 'card connection', 'aria-label': 'Endpoint' },
    h('div', {}, h('h2', {}, 'Endpoint'),
      h('p', { class: 'endpoint' }, h('strong', {}, endpoint), copyButton('Copy the endpoint', endpoint)),
      isConsolePort && h('div', {}, h('small', {}, 'The console’s port. It works like that of S3.')),
      h('small', {}, `Region ${app.s3.region} · `,
        app.secure ? h('a', { href: app.url({ page: 'keys' }) }, 'Your keys') : 'any access key works')),
    h('div', {}, h('h2', {}, needsFirstBucket ? 'Make your first upload' : 'Try it'),
      command(`export AWS_ACCESS_KEY_ID=${key} AWS_SECRET_ACCESS_KEY=${secret}`, ...needsFirstBucket ? upload : list)));
}
