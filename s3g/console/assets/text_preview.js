// The preview of a text: its beginning or its end.

import { h, problem, size } from './dom.js';
import { indentJSON, isJSON } from './indent_json.js';
import { readText } from './read_text.js';

/**
 * Shows an object in a box if it is text. viewer.enlarge opens the larger view, where there is one. viewer.atEnd
 * remembers the user's choice, so that the end of a growing log stays in view. showOther gets the first bytes of an
 * object that is no text, and reports whether it has shown the object.
 */
export function showText(s3, target, headers, box, viewer, showOther) {
  const { enlarge } = viewer;
  const namedJSON = /\.json(\.gz)?$/i.test(target.key) || /json/i.test(headers.get('content-type'));
  const say = text => h('p', { class: 'dim' }, text);
  const content = h('div', { class: 'content' }, say('Loading…'));
  const note = h('small');
  const beginning = h('button', { type: 'button', onclick: () => show(false) }, 'Beginning');
  const end = h('button', { type: 'button', onclick: () => show(true) }, 'End');
  const parts = h('div', { class: 'tabs', hidden: true }, beginning, end);
  const caption = h('div', { class: 'caption', hidden: true }, note, parts);
  box.append(caption, content);

  let requests = 0;
  async function show(atEnd) {
    viewer.atEnd = atEnd;
    const request = ++requests;
    const part = await readText(s3, target, headers, atEnd).catch(error => error);
    if (request !== requests) return;
    beginning.ariaPressed = String(!atEnd);
    end.ariaPressed = String(atEnd);
    note.textContent = '';
    if (part instanceof Error) return content.replaceChildren(problem(part, () => show(atEnd)));
    const isStoredBeginning = !part.unpacked && (part.whole || !atEnd);
    if (part.text === null && isStoredBeginning && showOther(part.bytes)) return;
    if (part.text === null) return content.replaceChildren(say('There is no preview of this type.'));
    if (!part.bytes.length) return content.replaceChildren(say('The object is empty.'));

    const indents = part.whole ? isJSON(part.text) : namedJSON && !atEnd;
    const text = indents ? indentJSON(part.text) : part.text;
    note.textContent = [
      !part.whole && `The ${atEnd ? 'last' : 'first'} ${size(part.bytes.length)}`,
      part.unpacked && 'Unpacked',
      text.trim() !== part.text.trim() && 'Indented',
      part.charset !== 'UTF-8' && `Read as ${part.charset}`,
    ].filter(Boolean).join(' · ');

    const pre = h('pre', { tabindex: '0', 'aria-label': 'Content' }, text);
    const more = h('button', { type: 'button', class: 'read-on', hidden: true, onclick: enlarge }, 'Show more');
    content.replaceChildren(pre, more);
    const fit = () => {
      const overflows = pre.scrollHeight > pre.clientHeight;
      more.hidden = !overflows || !enlarge;
      parts.hidden = part.whole && !overflows;
      caption.hidden = parts.hidden && !note.textContent;
      if (atEnd) pre.scrollTop = pre.scrollHeight;
    };
    fit();
    new ResizeObserver(() => requestAnimationFrame(fit)).observe(pre); // an observer itself must not change sizes
  }
  show(viewer.atEnd);
}
