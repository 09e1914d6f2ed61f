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

/** These commands need a stopped server, so they cannot be run in its container. */
const offline = /^ozone (admin disk recover|admin om restore|repair|server|local)\b/;

/** Makes a command reach this store, which may be in a container, or the second on its machine. */
function forStore(line, { CommandPrefix: prefix, CommandOM: om }) {
  if (!line.startsWith('ozone') || offline.test(line)) return line;
  if (prefix) return `${prefix} ${line}`;
  const hasOtherPort = om && !om.endsWith(':9862');
  return hasOtherPort && !line.startsWith('ozone mc') ? `${line} --om ${om}` : line;
}

/**
 * Returns advice as paragraphs and commands. The text can contain names that others have chosen, so only the commands
 * that the server lists, in their order, are offered for copying. cluster is the response to ?ozone-status.
 */
export function advice(text, commands, cluster) {
  const paragraph = words => words.trim() && h('p', {}, words.trim());
  const parts = [];
  let end = 0;
  for (const line of commands ?? []) {
    const written = [`"${line}"`, line].find(form => text.includes(form, end));
    if (!written) continue;
    const start = text.indexOf(written, end);
    parts.push(paragraph(text.slice(end, start)), command(forStore(line, cluster)));
    end = start + written.length;
    if (['.', ',', ':', ';'].includes(text[end])) end++;
  }
  return h('div', { class: 'advice' }, parts, paragraph(text.slice(end)));
}
