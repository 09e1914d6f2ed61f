// Comparing an old version of an object with the current one.

import { h, iconButton, open, time } from './dom.js';
import { isText, preview } from './preview.js';
import { readText } from './read_text.js';

const context = 3; // unchanged lines that are shown beside a change
const limit = 4_000_000; // comparisons of lines

/** Opens a dialog that shows the changes to a text since a version. For other objects, it shows both versions. */
export async function compareVersion(app, target, { version, modified }) {
  const old = { ...target, query: { versionId: version } };
  const [before, now] = await Promise.all([old, target].map(async t => ({ target: t, headers: (await app.s3.send('HEAD', t)).headers })));
  const parts = isText(target.key, now.headers) &&
    await Promise.all([before, now].map(v => readText(app.s3, v.target, v.headers)));
  const areTexts = parts && parts.every(part => part.text !== null);
  const picture = v => preview(app.s3, v.target, v.headers);
  const dialog = open(h('dialog', { class: 'wide-dialog compare', 'aria-labelledby': 'compare-title' },
    h('div', { class: 'title' }, h('h2', { id: 'compare-title' }, 'Changes since ', time(modified)), iconButton('close', 'Close the comparison', () => dialog.close())),
    areTexts && parts.some(part => !part.whole) && h('p', { class: 'warn' }, 'Only the beginnings were compared.'),
    areTexts ? changes(parts[0].text, parts[1].text) : h('div', { class: 'both' },
      h('figure', {}, h('figcaption', {}, 'Then'), picture(before)),
      h('figure', {}, h('figcaption', {}, 'Now'), picture(now)))));
}

function changes(before, now) {
  if (before.endsWith('\n') && now.endsWith('\n')) [before, now] = [before, now].map(text => text.slice(0, -1)); // it begins no line
  const lines = compare(before.split('\n'), now.split('\n')), near = i => lines.slice(Math.max(i - context, 0), i + context + 1).some(([kind]) => kind !== 'span');
  if (!lines.some(([kind]) => kind !== 'span')) return h('p', { class: 'dim' }, 'The contents are the same.');
  return h('pre', { class: 'changes', tabindex: '0', 'aria-label': 'Changes' }, lines.map(([kind, text], i) =>
    near(i) ? h(kind, {}, `${{ ins: '+', del: '−', span: ' ' }[kind]} ${text}\n`) : near(i - 1) && h('small', {}, '…')));
}

/** Returns all lines of two texts in order, each as "span" (in both), "del" or "ins", and its text. */
function compare(before, now) {
  let start = 0, end = 0;
  while (start < before.length && start < now.length && before[start] === now[start]) start++;
  while (end < Math.min(before.length, now.length) - start && before.at(-1 - end) === now.at(-1 - end)) end++;
  const same = lines => lines.map(text => ['span', text]);
  return [...same(before.slice(0, start)), ...middle(before.slice(start, before.length - end), now.slice(start, now.length - end)), ...same(before.slice(before.length - end))];
}

/** Does the same as compare, for texts whose first lines differ and whose last lines differ. */
function middle(before, now) {
  if (before.length * now.length > limit) return [...before.map(text => ['del', text]), ...now.map(text => ['ins', text])];
  // common[i][j] is the length of the longest common subsequence of before.slice(i) and now.slice(j).
  const common = Array.from({ length: before.length + 1 }, () => new Uint32Array(now.length + 1));
  for (let i = before.length - 1; i >= 0; i--) {
    for (let j = now.length - 1; j >= 0; j--) common[i][j] = before[i] === now[j] ? common[i + 1][j + 1] + 1 : Math.max(common[i + 1][j], common[i][j + 1]);
  }
  const lines = [];
  for (let i = 0, j = 0; i < before.length || j < now.length;) {
    if (i < before.length && j < now.length && before[i] === now[j]) {
      lines.push(['span', before[i]]);
      i++;
      j++;
    } else if (j === now.length || i < before.length && common[i + 1][j] >= common[i][j + 1]) lines.push(['del', before[i++]]);
    else lines.push(['ins', now[j++]]);
  }
  return lines;
}
