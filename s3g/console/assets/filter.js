// The field above a long table that shows only the rows with some text in their names.

import { h } from './dom.js';

const few = 10; // rows that need no field

/** Returns the field for rows, which have a name and an element; false for a short table. */
export function filter(rows, label = 'Filter by name') {
  const oninput = () => {
    const wanted = input.value.trim().toLowerCase();
    for (const { name, element } of rows) element.hidden = !name.toLowerCase().includes(wanted);
  };
  const input = h('input', { type: 'search', placeholder: label, 'aria-label': label, oninput });
  return rows.length > few && input;
}
