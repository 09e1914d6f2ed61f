// Commands that stand on lines of their own, to be copied.

import { copy, guard, h, iconButton, notify } from './dom.js';

export const copyButton = (label, text) => iconButton('copy', label, () => guard(async () => {
  await copy(text);
  notify('Copied.');
}));

/** Returns lines for a shell, with a button that copies them. */
export function command(...lines) {
  const text = lines.join('\n');
  return h('div', { class: 'command' }, h('pre', {}, text), copyButton('Copy the command', text));
}

// The servers put a command in quotation marks, or at the end of a clause. Advice can contain names that others have
// chosen, so nothing is offered for copying that has a special character of the shell.
const quoted = /"((?:ozone|docker-compose) [\w ./:=,@-]+)"/;
const endOfClause = /(?<=: |then )(ozone(?: [\w/-]+)+)(?=[.,] |\.?$)/;
const anyCommand = new RegExp(`(?:${quoted.source}|${endOfClause.source})[.,:;]?`, 'g');

/** These commands need a stopped server, so they cannot be run in its container. */
const offline = /^ozone (admin disk recover|admin om restore|repair|server|local)\b/;

/** Makes a command reach this store, which may be in a container, or the second on its machine. */
function forStore(line, { CommandPrefix: prefix, CommandOM: om }) {
  if (!line.startsWith('ozone') || offline.test(line)) return line;
  if (prefix) return `${prefix} ${line}`;
  const hasOtherPort = om && !om.endsWith(':9862');
  return hasOtherPort && !line.startsWith('ozone mc') ? `${line} --om ${om}` : line;
}

/** Returns advice as paragraphs and commands. cluster is the response to ?ozone-status. */
export function advice(text, cluster) {
  const paragraph = words => words.trim() && h('p', {}, words.trim());
  const parts = [];
  let end = 0;
  for (const match of text.matchAll(anyCommand)) {
    const line = match[1] ?? match[2];
    parts.push(paragraph(text.slice(end, match.index)), command(forStore(line, cluster)));
    end = match.index + match[0].length;
  }
  return h('div', { class: 'advice' }, parts, paragraph(text.slice(end)));
}
