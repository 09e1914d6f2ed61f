// What the console says about open mode: the banner, and how to turn on access control.

import { command } from './commands.js';
import { h, icon, iconButton } from './dom.js';

const item = 'mini-ozone-banner-shrunk'; // in the local storage

/** Lets the user shrink the banner to a badge in the header, and bring it back. The browser remembers the choice. */
export function shrinkableBanner() {
  const banner = document.getElementById('banner');
  const badge = h('button', { type: 'button', class: 'badge warn', onclick: () => choose(false) }, 'Open mode');
  const shrink = iconButton('close', 'Shrink to a badge', () => choose(true));
  function show(isShrunk) {
    banner.hidden = isShrunk;
    badge.hidden = !isShrunk;
  }
  function choose(isShrunk) {
    show(isShrunk);
    (isShrunk ? badge : shrink).focus();
    storage()?.setItem(item, String(isShrunk));
  }
  banner.append(shrink);
  document.querySelector('header').append(badge);
  show(storage()?.getItem(item) === 'true');
}

/** Returns the local storage, or null in a browser that blocks it. */
function storage() {
  try {
    return localStorage;
  } catch {
    return null;
  }
}

export async function openModePage(app) {
  const cluster = await app.s3.json({ query: { 'ozone-status': '' } });
  return [h('h1', {}, 'Access'), h('div', { class: 'card explain' }, icon('lock'), h('h2', {}, 'Access control is off'),
    h('p', {}, 'This server is in open mode: any access key works, and everyone may do everything. ',
      'So there are no users to manage.'),
    h('h3', {}, 'How to turn it on'),
    h('ol', {}, h('li', {}, 'Keep the administrator’s keys below. ', howToSecure(cluster)),
      h('li', {}, 'Sign in here as the administrator, and create users.')),
    h('p', { class: 'dim' }, 'Existing buckets and objects remain.'))];
}

function howToSecure({ StartCommand: start, CommandPrefix: prefix }) {
  // The command is meant to be pasted, so a placeholder would become the password.
  const secret = Array.from(crypto.getRandomValues(new Uint32Array(4)), n => n.toString(36)).join('');
  const settings = [
    'ozone.security.enabled=true', 'mini.s3g.root.access.key=admin', `mini.s3g.root.secret.key=${secret}`,
  ];
  // Other users of the machine can read a command line, so the password goes into a variable.
  if (start === 'ozone server') {
    return ['Stop ', h('code', {}, start), ', and set these variables:',
      command('export MINIO_ROOT_USER=admin', `export MINIO_ROOT_PASSWORD=${secret}`),
      'Docker needs each variable in an option ', h('code', {}, '--env'), ', and systemd reads them from ',
      h('code', {}, '/etc/ozone/administrator.env'), '. Then start the server again with this option at the end:',
      command(`-D ${settings[0]}`)];
  }
  if (start) {
    const options = settings.slice(0, -1).map(setting => `-D ${setting}`);
    return ['Stop ', h('code', {}, start), ', and set the password in its terminal:',
      command(`export OZONE_ROOT_SECRET_KEY=${secret}`),
      'Then start it again with these options at the end:', command(options.join(' \\\n')),
      'With make, write them in one line: make run RUN=\'OPTIONS\''];
  }
  const compose = prefix.match(/^docker[- ]compose/)?.[0];
  if (compose) {
    return ['Run this in the folder of the Compose file, with your ', h('code', {}, 'OZONE_REPLICATION_FACTOR'),
      ' and ', h('code', {}, '--scale'), ' if you use them:',
      command('cat >> .env <<\'END\'', 'MINI_OZONE_ROOT_USER=admin', `MINI_OZONE_ROOT_PASSWORD=${secret}`, 'END',
        `echo OZONE-SITE.XML_${settings[0]} >> docker-config`, `${compose} up -d`)];
  }
  return ['Restart every server with these settings, and with the same key in ',
    h('code', {}, 'ozone.admin.key.file'), ':', command(...settings)];
}
