// Elements of the pages. Text always becomes text nodes, never HTML.

/**
 * Creates an element. Properties that start with "on" are event listeners, true is an empty
 * attribute, and false, null and undefined are none. Children are nodes or text.
 */
export function h(name, properties, ...children) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(properties ?? {})) {
    if (key.startsWith('on')) element.addEventListener(key.slice(2), value);
    else if (value != null && value !== false) element.setAttribute(key, value === true ? '' : value);
  }
  element.append(...children.flat(Infinity).filter(c => c != null && c !== false));
  return element;
}

/** Creates an element of SVG. */
export function svg(name, attributes, ...children) {
  const element = document.createElementNS('http://www.w3.org/2000/svg', name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, value);
  element.append(...children);
  return element;
}

/** Returns an icon of the page's SVG symbols. It is hidden from screen readers. */
export const icon = name => svg('svg', { class: `icon ${name}`, 'aria-hidden': 'true' }, svg('use', { href: `#icon-${name}` }));

const longName = 80; // characters

/** Returns the name of an object for a list. Long ones lose their middle, and have the whole name as tooltip. */
export function shortName(name) {
  const letters = Array.from(name);
  if (letters.length <= longName) return h('bdi', {}, name);
  return h('bdi', { title: name }, [...letters.slice(0, longName / 2), '…', ...letters.slice(1 - longName / 2)].join(''));
}

/** Returns a button with an icon; its label is the tooltip. */
export const iconButton = (name, label, onclick) =>
  h('button', { type: 'button', class: 'quiet', title: label, 'aria-label': label, onclick }, icon(name));

/** Returns a labelled input, select or textarea. The optional hint says what the input accepts. */
export function field(label, control, hint) {
  control.id ||= `field-${crypto.getRandomValues(new Uint32Array(1))[0]}`;
  const note = hint && h('small', { id: control.id + '-hint' }, hint);
  if (note) control.setAttribute('aria-describedby', note.id);
  if (note && control.pattern) {
    control.addEventListener('invalid', () => control.setCustomValidity(control.validity.patternMismatch ? hint : ''));
    control.addEventListener('input', () => control.setCustomValidity(''));
  }
  return h('div', { class: 'field' }, h('label', { for: control.id }, label), control, note);
}

/** Returns a checkbox or radio button with its label. */
export const choice = (input, label, hint) =>
  h('label', { class: 'choice' }, input, h('span', {}, label, hint && h('small', {}, hint)));

/** Returns a group of radio buttons and read, which returns the chosen value. */
export function radios(name, options, value) {
  const inputs = options.map(([v]) => h('input', { type: 'radio', name, value: v, checked: v === value }));
  return {
    element: h('fieldset', {}, h('legend', { class: 'hidden' }, name), options.map(([, label, hint], i) => choice(inputs[i], label, hint))),
    read: () => inputs.find(i => i.checked)?.value ?? '',
  };
}

/** Returns a select with options, given as pairs of value and label. */
export const select = (options, value, properties) =>
  h('select', properties, options.map(([v, label]) => h('option', { value: v, selected: v === value }, label)));

const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** Returns a size such as "3.2 MiB". */
export function size(bytes) {
  const unit = bytes < 1024 ? 0 : Math.min(Math.floor(Math.log2(bytes) / 10), units.length - 1);
  const value = bytes / 1024 ** unit;
  return `${unit && value < 10 ? value.toFixed(1) : Math.round(value)} ${units[unit]}`;
}

/** Returns "1 object", "2 objects" and so on. */
export const count = (n, noun) => `${n.toLocaleString()} ${noun}${n === 1 ? '' : 's'}`;

const format = timeStyle => new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle });
const formats = { short: format('short'), medium: format('medium') };

/** Returns a date and a time. The style "medium" has seconds. */
export function time(value, style = 'short') {
  const date = new Date(value);
  if (isNaN(date.getTime())) return '';
  const iso = date.toISOString();
  return h('time', { datetime: iso, title: iso }, formats[style].format(date));
}

/** Returns the last second of the local day in a date field, as a time for requests. */
export const endOfDay = day => new Date(`${day}T23:59:59`).toISOString();

/** Replaces the children of an element. The focus remains on the control at the same position. */
export function replace(element, children) {
  const controls = () => Array.from(element.querySelectorAll('a, button, input, summary'));
  const focused = controls().indexOf(document.activeElement);
  element.replaceChildren(...children);
  controls()[focused]?.focus({ preventScroll: true });
}

/** Makes a set of elements the children of a parent, without moving those that are in their place. */
export function setChildren(parent, elements) {
  for (const child of Array.from(parent.children)) if (!elements.has(child)) child.remove();
  let following = parent.firstChild;
  for (const element of elements) {
    if (element === following) following = element.nextSibling;
    else parent.insertBefore(element, following);
  }
}

/** Returns an element that describes an error. If the error may pass, a button runs again. */
export const problem = (error, again) => h('div', { class: 'problem', role: 'alert' }, h('p', {}, error.message),
  again && error.passing && h('button', { type: 'button', onclick: again }, 'Try again'));

/**
 * Opens a dialog with a form and returns the dialog. submit runs when the form is sent; the
 * dialog closes when it succeeds, and shows the error when it fails.
 * @param {{title: string, content: unknown, action: string, danger?: boolean, wide?: boolean,
 *   submit: (progress: (text: string) => void) => Promise<unknown>}} options
 */
export function ask({ title, content, action, danger, wide, submit }) {
  const button = h('button', { class: danger ? 'danger' : 'primary' }, action);
  const errors = h('div');
  const form = h('form', { method: 'dialog', onsubmit: send, oninput: () => errors.replaceChildren() }, h('h2', { id: 'dialog-title' }, title), content, errors,
    h('div', { class: 'actions' }, h('button', { type: 'button', onclick: () => dialog.close() }, 'Cancel'), button));
  const dialog = open(h('dialog', { class: wide && 'wide-dialog', 'aria-labelledby': 'dialog-title' }, form));
  async function send(event) {
    event.preventDefault();
    button.disabled = true;
    errors.replaceChildren();
    try {
      await submit(text => button.replaceChildren(text));
      dialog.close();
    } catch (error) {
      errors.replaceChildren(problem(error));
      button.replaceChildren(action);
      button.disabled = false;
    }
  }
  return dialog;
}

/** Shows a dialog above the page and removes it when it closes. */
export function open(dialog) {
  dialog.addEventListener('close', () => {
    const message = dialog.contains(box);
    dialog.remove();
    if (message) top().append(box);
  });
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

const box = document.getElementById('notice');

/** Removes the message. */
export const close = () => box.replaceChildren();

/** Returns the element that is not covered: the dialog that was opened last, or the page. */
const top = () => Array.from(document.querySelectorAll('dialog[open]')).at(-1) ?? document.body;

/** Shows a message until the user closes it or the next one appears. Each action has a label and run. */
export function notify(message, ...actions) {
  top().append(box);
  box.replaceChildren(h('div', { class: 'notice' }, h('span', {}, message),
    actions.filter(Boolean).map(action => h('button', { type: 'button', onclick: () => { close(); action.run(); } }, action.label)),
    iconButton('close', 'Close the message', close)));
}

/** Runs a change and shows its error. */
export async function guard(change) {
  try {
    await change();
  } catch (error) {
    notify(error.message);
  }
}

/** Copies a text. Browsers have navigator.clipboard only on https and localhost. */
export async function copy(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const input = h('textarea', { class: 'hidden' }, text);
  const focused = /** @type {HTMLElement} */ (document.activeElement);
  top().append(input);
  input.select();
  document.execCommand('copy');
  input.remove();
  focused.focus();
}

/** Returns an editor of names and values, and read, which returns its entries. */
export function pairs(entries, labels = ['Name', 'Value']) {
  const rows = h('div', { class: 'pairs' });
  const add = ([name, value]) => {
    const row = h('div', { class: 'pair' },
      h('input', { value: name, 'aria-label': labels[0], placeholder: labels[0] }),
      h('input', { value, 'aria-label': labels[1], placeholder: labels[1] }),
      iconButton('close', 'Remove', () => row.remove()));
    rows.append(row);
    return row;
  };
  entries.forEach(add);
  const more = h('button', { type: 'button', onclick: () => add(['', '']).firstChild.focus() }, icon('plus'), 'Add');
  const read = () => Array.from(rows.children, row => Array.from(row.querySelectorAll('input'), i => i.value.trim())).filter(([name]) => name);
  return { element: h('div', {}, rows, more), read };
}

/** Makes the forms in an element show their values without offering changes, and returns the element. */
export function readOnly(element) {
  element.querySelectorAll('button').forEach(button => button.remove());
  element.querySelectorAll('input, select, textarea').forEach(control => { control.disabled = true; });
  return element;
}

/** Calls a function when the user returns from another tab, or from a terminal beside the browser. */
export function onReturn(listener, signal) {
  document.addEventListener('visibilitychange', () => { if (!document.hidden) listener(); }, { signal });
  addEventListener('focus', listener, { signal });
}
