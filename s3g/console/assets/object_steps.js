// Going from the open object to its neighbours in the list.

import { iconButton } from './dom.js';

/**
 * Returns the buttons for the previous and the next object of an ObjectList, and gives their work to the arrow keys
 * in a dialog. key is the object that is open now; go gets each later one.
 */
export function objectSteps(list, dialog, key, go) {
  let keys = [key];
  const neighbour = direction => keys[keys.indexOf(key) + direction];
  const previous = iconButton('left', 'Previous object (←)', () => step(-1));
  const next = iconButton('right', 'Next object (→)', () => step(1));
  function update() {
    const listed = list.entries.filter(entry => !entry.folder).map(entry => entry.key);
    if (listed.includes(key)) keys = listed; // an object that has left the list keeps its neighbours
    // A button that is really disabled would lose the focus, and the dialog the keyboard.
    previous.ariaDisabled = String(!neighbour(-1));
    next.ariaDisabled = String(!neighbour(1));
  }
  function step(direction) {
    if (!neighbour(direction)) return;
    key = neighbour(direction);
    update();
    go(key);
  }
  dialog.addEventListener('keydown', event => {
    const direction = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    const hasModifier = event.altKey || event.ctrlKey || event.metaKey || event.shiftKey;
    const isInControl = event.target.closest('form, input, select, audio, video');
    if (!direction || hasModifier || isInControl) return;
    event.preventDefault();
    step(direction);
  });
  list.element.addEventListener('rows', update);
  dialog.addEventListener('close', () => list.element.removeEventListener('rows', update));
  update();
  return [previous, next];
}
