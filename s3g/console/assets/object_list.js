// The list on the page of a folder: what has been read so far, and how far that can be trusted.

import { count, h, icon, problem } from './dom.js';
import { needsAllNames, readRows } from './listing.js';
import { objectTable } from './objecttable.js';

// Drawing a whole page after each response would take longer than reading.
const drawEvery = 300; // milliseconds
const rowsWhileReading = 50;

const nothingYet = { entries: [], folders: 0, objects: 0, names: 0, done: false, next: null };

/** The list of view.page. Its element gets the event "rows" when the rows may have changed. */
export class ObjectList {
  /** left is the signal that the user has left the page. */
  constructor(view, left) {
    this.view = view;
    this.left = left;
    this.starts = []; // where each page after the first begins, up to the one that is shown
    this.entries = []; // the rows
    this.found = nothingYet;
    this.state = 'reading'; // or done, stopped or failed
    this.keepsRows = false; // whether the rows are those from before a refresh
    this.reading = new AbortController();
    left.addEventListener('abort', () => this.reading.abort());

    const button = (label, onclick) => h('button', { type: 'button', onclick }, label);
    this.stop = button('Stop', () => this.#end('stopped'));
    this.again = button('Try again', () => this.refresh());
    this.previous = button('Previous page', () => this.#turn(this.starts.slice(0, -1)));
    this.next = button('Next page', () => this.#turn([...this.starts, this.found.next]));
    this.status = h('p', { role: 'status' });
    this.progress = h('div', { class: 'progress' }, this.status, this.stop, this.again);
    this.message = h('div');
    this.table = objectTable(view);
    this.total = h('p', { class: 'dim', role: 'status' });
    this.element = h('div', { class: 'object-list' }, this.progress, this.message, this.table.element,
      h('div', { class: 'foot' }, this.total, this.previous, this.next));
  }

  /** Returns after the first response, and reads on. An error of that response is one of the whole page. */
  open() {
    return new Promise((resolve, reject) => {
      this.#read(false, resolve).then(() => this.error ? reject(this.error) : resolve(null));
    });
  }

  /** Shows the first page, after a change of the search or the order. */
  restart() {
    this.starts = [];
    return this.#read(false);
  }

  /** Reads the page again. Its rows stay until the new ones are known, and so do selection and scroll position. */
  refresh() {
    const hasResult = this.found.done || this.keepsRows;
    this.table.forgetSizes();
    return this.#read(hasResult && this.entries.length > 0);
  }

  #turn(starts) {
    this.starts = starts;
    scrollTo(0, 0);
    this.#read(false);
  }

  async #read(keepsRows, responded) {
    if (this.left.aborted) return;
    this.reading.abort();
    this.reading = new AbortController();
    const { signal } = this.reading;
    this.keepsRows = keepsRows;
    this.found = nothingYet;
    this.state = 'reading';
    this.element.dataset.state = this.state;
    this.next.disabled = true;
    this.error = null;
    const timer = setInterval(() => this.#draw(), drawEvery);
    try {
      for await (const found of readRows(this.view.app.s3, this.view.page, this.starts.at(-1), signal)) {
        if (signal.aborted) return;
        const isFirst = this.found === nothingYet;
        this.found = found;
        if (found.done) this.#end('done');
        else if (isFirst) this.#draw();
        responded?.();
      }
    } catch (error) {
      if (signal.aborted) return;
      this.error = error;
      this.#end('failed');
    } finally {
      clearInterval(timer);
    }
  }

  #end(state) {
    this.reading.abort();
    this.state = state;
    if (state === 'done') this.keepsRows = false;
    this.#draw();
  }

  #draw() {
    const { found, state, view } = this;
    const reading = state === 'reading';
    const done = state === 'done';
    if (!this.keepsRows) {
      this.entries = reading ? found.entries.slice(0, rowsWhileReading) : found.entries;
      this.table.show(this.entries, done);
      this.next.hidden = !done || !found.next;
      this.total.textContent = done ? this.#total() : '';
    }
    this.next.disabled = !done;
    this.previous.hidden = !this.starts.length;

    // The line would push the rows of a plain folder down for the moment of a refresh.
    const isRoutine = done || (reading && this.keepsRows);
    this.progress.hidden = isRoutine && !needsAllNames(view.page);
    this.status.ariaLive = reading ? 'off' : 'polite';
    this.status.textContent = this.#status();
    this.stop.hidden = !reading;
    this.again.hidden = reading || done;

    const isEmpty = done && !this.entries.length && !this.starts.length;
    this.message.replaceChildren(this.error ? problem(this.error) : isEmpty ? empty(view) : '');
    this.element.dataset.state = state;
    this.element.dispatchEvent(new Event('rows'));
  }

  #status() {
    const { search, sort } = this.view.page;
    const names = count(this.found.names, 'name');
    const number = numberOf(this.found);
    const matches = search && number ? `${number} found. ` : '';
    if (this.state === 'reading') return `${this.keepsRows ? 'Refreshing…' : 'Reading…'} ${names} read. ${matches}`;
    if (this.state === 'done') {
      return `${matches}${names} read, ${search || sort === 'newest' ? 'including' : 'without'} subfolders.`;
    }
    if (this.keepsRows) return 'The refresh did not finish. The list may be out of date.';
    return `Stopped after ${names}. ${matches}${search ? 'The rest was not searched.' : 'The list is incomplete.'}`;
  }

  #total() {
    const number = numberOf(this.found);
    const hasPages = this.starts.length || this.found.next;
    if (!hasPages) return number;
    const page = `Page ${this.starts.length + 1}`;
    if (!this.entries.length) return `${page} is empty now.`;
    return needsAllNames(this.view.page) ? `${page}. ${number} in all.` : `${page}, with ${number}.`;
  }
}

const numberOf = ({ folders, objects }) =>
  [folders && count(folders, 'folder'), objects && count(objects, 'object')].filter(Boolean).join(', ');

function empty({ app, prefix, page }) {
  const place = prefix ? 'folder' : 'bucket';
  const onlyObjects = page.sort === 'newest';
  if (page.search) {
    return h('div', { class: 'card empty' }, icon('search'), h('h2', {}, 'Nothing found'),
      h('p', {}, `No ${onlyObjects ? 'object’s ' : ''}name in this ${place} contains “`,
        h('bdi', {}, page.search), '”.'),
      prefix && h('p', {}, h('a', { href: app.url({ ...page, prefix: '' }) }, 'Search the whole bucket')));
  }
  return h('div', { class: 'card empty' }, icon('upload'),
    h('h2', {}, `This ${place} ${onlyObjects ? 'has no files' : 'is empty'}`),
    app.may('s3:PutObject') && h('p', {}, 'Drop files or folders here, or choose “Upload files”.'));
}
