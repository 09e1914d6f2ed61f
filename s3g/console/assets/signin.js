// Signing in with an access key or through an identity provider. The keys stay in the session storage of
// the tab.

import { field, h, icon, problem } from './dom.js';
import { IAM } from './iam.js';
import { arrive, assume, leave, providers } from './oidc.js';
import { S3 } from './s3.js';
import { text } from './xml.js';

const item = 'mini-ozone-user';

/** Returns the user of this tab, null if there is none. */
export const load = () => JSON.parse(sessionStorage.getItem(item));

/** Forgets the keys and shows the sign-in page. */
export function signOut(app) {
  if (app.uploads.active().length && !confirm('Cancel the uploads and sign out?')) return;
  app.uploads.clear();
  app.recentRequests = null;
  sessionStorage.removeItem(item);
  app.s3 = new S3(app.s3.region, app.secure);
  app.go({});
}

/**
 * Removes service workers, which could replace what the console shows of objects. Only a page that was
 * opened while the gateway was in open mode can have left one.
 */
export async function removeWorkers() {
  const workers = await navigator.serviceWorker?.getRegistrations().catch(() => []);
  await Promise.all(workers?.map(worker => worker.unregister()) ?? []);
}

/** Signs in with the user of s3, and shows the page again. */
export async function signIn(app, s3) {
  await s3.send('GET', { query: { 'max-buckets': '1' } })
    .catch(error => { if (error.code !== 'AccessDenied') throw error; }); // the keys are valid
  const name = s3.user.name ?? await nameOf(s3);
  const limited = await s3.json({ query: { 'ozone-status': '' } }) // whether the user may not see the cluster
    .then(() => false, error => error.code === 'AccessDenied');
  Object.assign(s3.user, { name, limited });
  sessionStorage.setItem(item, JSON.stringify(s3.user));
  app.s3 = s3;
  await app.show();
}

/** Returns the name of the user whose keys s3 has, undefined if they are those of the administrator. */
async function nameOf(s3) {
  const arn = text(await new IAM(s3).call('GetCallerIdentity'), 'Arn');
  return arn.split('/').slice(1).pop(); // after the path
}

/** Returns the sign-in page. error is why an earlier attempt failed. */
export function signInPage(app, error) {
  const key = h('input', { name: 'username', autocomplete: 'username', required: true, autofocus: true, spellcheck: 'false', autocapitalize: 'none' });
  const secret = h('input', { name: 'password', type: 'password', autocomplete: 'current-password', required: true });
  const errors = h('div', {}, error && problem(error)), button = h('button', { class: 'primary' }, 'Sign in'), others = h('div', { class: 'others' });
  providers(app).then(list => others.replaceChildren(...list.map(p =>
    h('button', { type: 'button', onclick: () => leave(p) }, icon('user'), `Sign in with ${p.Title}`))));
  return h('form', { class: 'card sign-in', onsubmit: submit },
    h('h1', {}, 'Sign in'), field('Access key', key), field('Secret key', secret), errors, button, others,
    h('p', { class: 'dim' }, 'The administrator uses the keys that the server was started with, and creates others on the “Access” page or with ',
      h('code', {}, 'ozone s3 getsecret -u NAME'), '.'));

  async function submit(event) {
    event.preventDefault();
    button.disabled = true;
    try {
      await signIn(app, new S3(app.s3.region, app.secure, { accessKey: key.value.trim(), secretKey: secret.value.trim() }));
    } catch (error) {
      const wrong = ['InvalidAccessKeyId', 'SignatureDoesNotMatch'].includes(error.code);
      errors.replaceChildren(problem(wrong ? new Error('The access key or the secret key is wrong.') : error));
      button.disabled = false;
    }
  }
}

/** Completes a sign-in if the browser comes from an identity provider, and reports whether it does. */
export async function completeSignIn(app) {
  try {
    const person = await arrive(app);
    if (!person) return false;
    if (person.Roles.length > 1) app.display(rolePage(app, person));
    else await signIn(app, await assume(app, person, person.Roles[0]));
  } catch (error) {
    app.display(signInPage(app, error));
  }
  return true;
}

/** Returns the page where a person with several roles chooses one. */
function rolePage(app, person) {
  const errors = h('div');
  const choose = role => async () => {
    try {
      await signIn(app, await assume(app, person, role));
    } catch (error) {
      errors.replaceChildren(problem(error));
    }
  };
  return h('div', { class: 'card sign-in' }, h('h1', {}, 'Choose a role'), h('p', { class: 'dim' }, `${person.Session} may sign in with one of these roles.`),
    h('div', { class: 'others' }, person.Roles.map(role => h('button', { type: 'button', onclick: choose(role) }, role.Name))), errors);
}
