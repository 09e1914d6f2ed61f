// Reading the list of a folder. S3 returns names in alphabetical order, some at a time. To sort or search them,
// the console needs all of them, so it reads up to a limit.

import { maxKeys } from './s3.js';

/** The number of names that are sorted or searched. */
export const most = 10_000;

/** What objects can be sorted by. */
const orders = {
  name: (a, b) => a.key < b.key ? -1 : 1,
  size: (a, b) => a.size - b.size,
  date: (a, b) => Date.parse(a.modified) - Date.parse(b.modified),
};

/**
 * Returns the folders and objects on a page of the console: at least the first n, if there are so many.
 * next is set if there are more. page.search is a part of the names, page.sort the order: name, size or date,
 * with a hyphen for descending.
 */
export async function readFolder(s3, page, n, signal) {
  const { bucket, prefix = '', search, sort = '', deleted } = page;
  const list = options => s3[deleted ? 'versions' : 'list'](bucket, { ...options, signal });
  const found = await (search ? find(list, prefix, search) : read(list, { prefix, delimiter: '/' }, sort ? most : n));
  found.objects = found.objects.filter(o => o.key !== prefix && (!deleted || o.latest)); // prefix is the folder itself
  const down = sort.startsWith('-'), compare = orders[down ? sort.slice(1) : sort];
  if (compare) found.objects.sort((a, b) => down ? compare(b, a) : compare(a, b));
  if (sort === '-name') found.folders.reverse();
  return found;
}

/** Reads a list until it has n entries or is complete. */
async function read(list, options, n) {
  const all = { folders: [], objects: [], next: '' }, missing = () => n - all.folders.length - all.objects.length;
  do {
    const { folders, objects, next } = await list({ ...options, token: all.next, limit: Math.min(maxKeys, missing()) });
    all.folders.push(...folders);
    all.objects.push(...objects);
    all.next = next;
  } while (all.next && missing() > 0);
  return all;
}

/** Finds folders and objects below a prefix whose names contain a text, in any case. */
async function find(list, prefix, search) {
  const wanted = search.toLowerCase();
  const matches = path => { // not because of the name of a folder above
    const at = path.toLowerCase().lastIndexOf(wanted);
    return at >= 0 && at + wanted.length > path.lastIndexOf('/');
  };
  const { objects, next } = await read(list, { prefix }, most);
  const folders = new Set(), found = new Map();
  for (const o of objects) {
    const path = o.key.slice(prefix.length);
    if (matches(path)) found.set(o.key + o.version, o);
    for (let end = path.indexOf('/'); end >= 0; end = path.indexOf('/', end + 1)) {
      if (matches(path.slice(0, end))) folders.add(prefix + path.slice(0, end + 1));
    }
  }
  if (next) { // S3 finds the beginning of names beyond the limit
    const more = await list({ prefix: prefix + search, delimiter: '/' });
    for (const o of more.objects) found.set(o.key + o.version, o);
    for (const folder of more.folders) folders.add(folder);
  }
  return { folders: Array.from(folders), objects: Array.from(found.values()), next };
}
