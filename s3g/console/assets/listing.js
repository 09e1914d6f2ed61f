// Reading the list of a folder. S3 returns names in alphabetical order, some at a time. To sort or search them,
// the console reads all of them, and keeps only those of the page that it shows.

import { maxKeys } from './s3.js';

/** The number of rows on a page. */
const pageRows = 500;

const byName = (a, b) => Number(a.key > b.key) - Number(a.key < b.key);
const foldersFirst = (a, b) => Number(b.folder) - Number(a.folder);

/** The values of page.sort. No two entries are equal, so a page can begin after the last entry of the one before. */
const orders = new Map(Object.entries({
  'name': (a, b) => foldersFirst(a, b) || byName(a, b),
  '-name': (a, b) => foldersFirst(b, a) || byName(b, a),
  'size': (a, b) => foldersFirst(a, b) || a.size - b.size || byName(a, b),
  '-size': (a, b) => foldersFirst(b, a) || b.size - a.size || byName(a, b),
  'date': (a, b) => foldersFirst(a, b) || a.time - b.time || byName(a, b),
  '-date': (a, b) => foldersFirst(b, a) || b.time - a.time || byName(a, b),
  // Within a millisecond, a name with a higher number or date is more likely the newer.
  'newest': (a, b) => b.time - a.time || byName(b, a),
}));

const folderEntry = key => ({ key, folder: true, size: 0, time: 0 });
const objectEntry = object => Object.assign(object, { folder: false, time: Date.parse(object.modified) });

/** Reports whether the rows of a page are known only after all names have been read. */
export const needsAllNames = ({ search, sort }) => !!(search || sort);

/**
 * Reads the rows of a page of the console, and yields what it has found after each response:
 * - entries: the best rows so far
 * - folders, objects: how many have been found, on this page and on others if needsAllNames
 * - names: how many have been read
 * - done: whether this is the result
 * - next: the start of the next page, if there is one
 */
export async function* readRows(s3, page, start, signal) {
  if (needsAllNames(page)) return yield* scan(s3, page, start, signal);
  const { folders, objects, next } = await readFolder(s3, page, pageRows, signal, start);
  const entries = [...folders.map(folderEntry), ...objects.map(objectEntry)];
  yield { entries, folders: folders.length, objects: objects.length, names: entries.length, done: true, next };
}

/** Returns at least n folders and objects from a token on, if there are so many. next is set if there are more. */
export async function readFolder(s3, page, n, signal, token = '') {
  const all = { folders: [], objects: [], next: token };
  const missing = () => n - all.folders.length - all.objects.length;
  do {
    const limit = Math.min(maxKeys, page.deleted ? n : missing()); // old versions count for the limit, but have no row
    const { folders, objects, next } = await list(s3, page, { delimiter: '/', token: all.next, limit, signal });
    all.folders.push(...folders);
    all.objects.push(...objects);
    all.next = next;
  } while (all.next && missing() > 0);
  return all;
}

/** Sends one request. It leaves out old versions, and the object that stands for the folder itself. */
async function list(s3, { bucket, prefix = '', deleted, query = {} }, options) {
  const listed = await s3[deleted ? 'versions' : 'list'](bucket, { prefix, query, ...options });
  return { ...listed, objects: listed.objects.filter(o => o.key !== prefix && (!deleted || o.latest)) };
}

/** Does the work of readRows for a search or an order. The page begins after the entry start. */
async function* scan(s3, page, start, signal) {
  const compare = orders.get(page.sort) ?? orders.get('name');
  const withSubfolders = page.search || page.sort === 'newest';
  const rowsOf = withSubfolders ? matcher(page) : object => [objectEntry(object)];
  const counts = { names: 0, folders: 0, objects: 0 };
  let best = []; // one more than a page, to know whether another follows
  let token = '';
  do {
    const listed = await list(s3, page, { delimiter: withSubfolders ? '' : '/', token, signal });
    token = listed.next;
    counts.names += listed.folders.length + listed.objects.length;
    const found = [...listed.folders.map(folderEntry), ...listed.objects.flatMap(rowsOf)];
    for (const entry of found) counts[entry.folder ? 'folders' : 'objects']++;
    const candidates = start ? found.filter(entry => compare(entry, start) > 0) : found;
    // Without the copy, each name would keep the whole response in memory that it is a part of.
    best = structuredClone([...best, ...candidates].sort(compare).slice(0, pageRows + 1));
    const entries = best.slice(0, pageRows);
    yield { ...counts, entries, done: !token, next: best.length > pageRows && entries.at(-1) };
  } while (token);
}

/** Returns the path if the text is the URL of an object, and otherwise the text. */
function withoutOrigin(text) {
  if (!/^https?:\/\/[^/]+\/./.test(text)) return text;
  try {
    return decodeURIComponent(new URL(text).pathname);
  } catch {
    return text;
  }
}

/**
 * Returns a function that gets each object below the folder, in the order of S3, and returns the rows for it.
 * A folder whose name has the text is one row, which stands for its contents. "Newest first" has only objects.
 */
function matcher({ bucket, prefix = '', search = '', sort }) {
  const comparable = text => text.normalize().toLowerCase(); // macOS writes “ü” as two characters
  const wanted = comparable(search.trim() || search);
  const pathOf = key => comparable(key.slice(prefix.length));

  // A path or URL that is pasted from a log also has the folder, and perhaps the bucket.
  const fullPath = comparable(withoutOrigin(search.trim()));
  const folderPaths = [`s3://${bucket}/`, `/${bucket}/`, `${bucket}/`, '/', ''].map(root => comparable(root + prefix));
  const pasted = folderPaths.filter(path => fullPath.startsWith(path)).map(path => fullPath.slice(path.length));
  const endOfMatch = path => {
    const at = path.lastIndexOf(wanted);
    return at >= 0 ? at + wanted.length : pasted.find(rest => rest && path.startsWith(rest))?.length ?? -1;
  };
  const matchesOwnName = key => {
    const path = pathOf(key);
    const nameStart = path.slice(0, -1).lastIndexOf('/') + 1;
    return endOfMatch(path) > nameStart;
  };
  let previous = '';
  return object => {
    const { key } = object;
    if (endOfMatch(pathOf(key)) < 0) return [];
    const isFolder = key.endsWith('/');
    if (sort === 'newest') return isFolder ? [] : [objectEntry(object)];
    const rows = !isFolder && matchesOwnName(key) ? [objectEntry(object)] : [];
    for (let end = key.indexOf('/', prefix.length); end >= 0; end = key.indexOf('/', end + 1)) {
      const folder = key.slice(0, end + 1);
      const isNew = !previous.startsWith(folder); // the keys of a folder follow each other
      if (isNew && matchesOwnName(folder)) rows.push(folderEntry(folder));
    }
    previous = key;
    return rows;
  };
}
