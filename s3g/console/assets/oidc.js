// Signing in through an identity provider: the authorization code flow of OpenID Connect with PKCE. With the
// identity token, the browser gets temporary credentials, which it uses like an access key.

import { base64, sha256, utf8 } from './hash.js';
import { S3, S3Error } from './s3.js';
import { children, parse, text } from './xml.js';

const item = 'mini-ozone-sign-in'; // what the page needs when the browser returns from the provider
const path = '/_console/';

const urlSafe = bytes => base64(bytes).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
const random = () => urlSafe(crypto.getRandomValues(new Uint8Array(32)));

/** Returns the providers where people can sign in, [] if the request fails. */
export const providers = app => new S3(app.s3.region, app.secure).json({ query: { 'ozone-signin': '' } }).catch(() => []);

/** Opens the page of a provider. The browser returns to the current page, with the given role if there is one. */
export function leave(provider, role) {
  const redirect = new URL(provider.Redirect ?? path, location.origin).href;
  const begun = { provider: provider.Provider, role, back: location.search, state: random(), verifier: random(), redirect };
  const challenge = urlSafe(sha256(utf8(begun.verifier))); // also the nonce, which the gateway checks
  sessionStorage.setItem(item, JSON.stringify(begun));
  const url = new URL(provider.URL);
  for (const [name, value] of Object.entries({
    response_type: 'code', client_id: provider.ClientID, redirect_uri: redirect, scope: provider.Scope,
    state: begun.state, nonce: challenge, code_challenge: challenge, code_challenge_method: 'S256',
  })) url.searchParams.set(name, value);
  location.assign(url);
}

/**
 * Returns who has just signed in at a provider, with the roles to choose from; null if the page was opened
 * in another way. It restores the URL of the page, as the code must not stay there.
 */
export async function arrive(app) {
  const answer = new URLSearchParams(location.search);
  if (!answer.has('state') || !answer.has('code') && !answer.has('error')) return null;
  const begun = JSON.parse(sessionStorage.getItem(item));
  sessionStorage.removeItem(item);
  history.replaceState(null, '', path + (begun?.back ?? ''));
  if (begun?.state !== answer.get('state')) throw new Error('This sign-in did not begin in this tab, or took too long. Try again.');
  if (answer.has('error')) throw new Error(`The identity provider refused the sign-in: ${answer.get('error_description') ?? answer.get('error')}`);
  const body = JSON.stringify({ Provider: begun.provider, Code: answer.get('code'), Verifier: begun.verifier, Redirect: begun.redirect });
  const person = await (await new S3(app.s3.region, app.secure).send('POST', { query: { 'ozone-signin': '' }, body })).json();
  if (!person.Roles.length) throw new Error(`No role allows ${person.Session} to sign in. An administrator can change the trust policy of a role on the “Access” page.`);
  const same = person.Roles.filter(r => r.Name === begun.role);
  return { ...person, provider: begun.provider, Roles: same.length ? same : person.Roles };
}

/** Returns a client with the credentials of a role. */
export async function assume(app, person, role) {
  const form = new URLSearchParams({ Action: 'AssumeRoleWithWebIdentity', Version: '2011-06-15', WebIdentityToken: person.Token,
    RoleArn: role.ARN, RoleSessionName: person.Session, DurationSeconds: String(role.Seconds) });
  const response = await new S3(app.s3.region, app.secure).send('POST', { body: form.toString(), headers: { 'content-type': 'application/x-www-form-urlencoded' }, checksum: false });
  const result = children(parse(await response.text()), 'AssumeRoleWithWebIdentityResult')[0], value = name => text(result, 'Credentials', name);
  if (!value('AccessKeyId')) throw new S3Error(response.status, '', 'The server sent no credentials.');
  const lifetime = Date.parse(value('Expiration')) - Date.parse(response.headers.get('date')); // the clock of this computer may be wrong
  return new S3(app.s3.region, app.secure, {
    accessKey: value('AccessKeyId'), secretKey: value('SecretAccessKey'), sessionToken: value('SessionToken'),
    name: person.Session, role: role.Name, provider: person.provider, expires: Date.now() + lifetime,
  });
}

const early = 5 * 60_000; // how long before the end a session is renewed, in milliseconds

/**
 * Renews a session that has ended or ends soon, and reports whether the browser leaves the page for that.
 * Most providers send it back at once.
 */
export async function renew(app) {
  const { user } = app.s3, left = user.expires - Date.now();
  if (left > (app.uploads.active().length ? 0 : early)) return false;
  const provider = (await providers(app)).find(p => p.Provider === user.provider);
  if (provider) leave(provider, user.role);
  return !!provider;
}
