// Links to objects, for people without an access key.

import { copy, field, guard, h, icon, notify, select, time } from './dom.js';
import { endpoint, S3 } from './s3.js';

const hour = 3600, day = 24 * hour; // seconds

/** Returns a link to an object, and its end: the time until when it is valid, if it is not valid forever. */
async function link(app, target, seconds) {
  const unsigned = new S3(app.s3.region, app.secure);
  /** @type {RequestInit} */
  const anyone = { method: 'HEAD', credentials: 'omit', cache: 'no-store' };
  if (!app.s3.user || await fetch(unsigned.link(target), anyone).then(r => r.ok, () => false)) {
    return { url: unsigned.link(target, 0, 'GET', endpoint) };
  }
  const end = Math.min(Date.now() + seconds * 1000, app.s3.user.expires ?? Infinity);
  return { url: app.s3.link(target, seconds, 'GET', endpoint), end };
}

/** Says who can use a link. */
const meaning = end =>
  ['Anyone with the link can download the object ', ...end ? ['until ', time(end), ', as long as your access key is valid'] : ['at any time'], '.'];

/** Copies a link that is valid for a day, or forever if the object is public. */
export const copyLink = (app, target) => guard(async () => {
  const { url, end } = await link(app, target, day);
  await copy(url);
  notify(['Copied. ', ...meaning(end)]);
});

/** Returns the form that creates a link. */
export function share(app, target) {
  const input = h('input', { readonly: true, 'aria-label': 'Link' }), about = h('p', { class: 'dim' });
  const done = h('span', { class: 'dim', role: 'status' });
  const periods = [[hour, '1 hour'], [day, '1 day'], [7 * day, '7 days']];
  const expiry = select(periods, day, { onchange: () => guard(update) });
  const period = field('The link is valid for', expiry);
  async function update() {
    const { url, end } = await link(app, target, Number(expiry.value));
    input.value = url;
    period.hidden = !end;
    about.replaceChildren(...meaning(end));
    done.replaceChildren();
  }
  const button = h('button', { type: 'button', onclick: () => guard(async () => {
    await copy(input.value);
    done.replaceChildren('Copied.');
  }) }, icon('link'), 'Copy link');
  return update().then(() => [period, h('div', { class: 'bar' }, input, button, done), about]);
}
