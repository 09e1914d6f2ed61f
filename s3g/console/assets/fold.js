// Parts of a page that are folded away, and stay as the user has left them when the page is updated.

import { h, replace } from './dom.js';

/** Returns content below a title that opens it. name identifies it within the page. */
export const fold = (name, title, ...content) =>
  h('details', { class: 'fold', 'data-name': name }, h('summary', {}, title), content);

/** Replaces the children of an element. Open folds and the text of search fields remain. */
export function redraw(element, children) {
  const all = selector => Array.from(element.querySelectorAll(selector));
  const opened = all('.fold[open]').map(details => details.dataset.name);
  const searches = new Map(all('[type=search]').map(input => [input.getAttribute('aria-label'), input.value]));
  // Restore them before they are in the page, whose height and scroll position would change otherwise.
  const next = h('div', {}, children);
  for (const details of next.querySelectorAll('.fold')) details.open = opened.includes(details.dataset.name);
  for (const input of next.querySelectorAll('[type=search]')) {
    input.value = searches.get(input.getAttribute('aria-label')) ?? input.value;
    input.dispatchEvent(new Event('input'));
  }
  replace(element, Array.from(next.children));
}
