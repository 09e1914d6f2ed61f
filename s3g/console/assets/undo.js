// Undoing deletions and overwrites, and bringing back deleted buckets.

import { ask, choice, count, field, guard, h, icon, notify, problem, radios, select, shortName, size, time } from './dom.js';
import { filter } from './filter.js';
import { fold } from './fold.js';

/** Returns what a bucket keeps of its past, or null if the user may not know that. */
export const historyOf = (s3, bucket) => s3.json({ bucket, query: { 'ozone-history': '' } }).catch(() => null);

/** Returns a number of seconds in the largest unit that divides it, such as "24 hours". */
export function duration(seconds) {
  /** @type {[number, string][]} */
  const units = [[86400, 'day'], [3600, 'hour'], [60, 'minute'], [1, 'second']];
  const [length, unit] = units.find(([length]) => seconds % length === 0 && (length < 86400 || seconds > length));
  return count(seconds / length, unit);
}

/** Returns the sentence that says whether a deletion can be undone, in a bucket with that history. */
export const undoable = past => !past ? 'You may not be able to undo this.'
  : past.WindowSeconds ? `You can undo this for up to ${duration(past.WindowSeconds)}.`
  : 'This cannot be undone, because undo is off for this bucket.';

/** Returns a time as a point in time, which names a state of a bucket. The name of a snapshot is one too. */
export const pointInTimeOf = ms => new Date(ms).toISOString().replace(/\.\d+/, '');

export const isTime = pointInTime => pointInTime.includes(':');

/** Returns a time as the value of an input. */
export const localValue = ms => new Date(ms - new Date(ms).getTimezoneOffset() * 60_000).toISOString().slice(0, 19);

/** Returns who has deleted or replaced what in a folder, the latest first. Each entry has the options of its undo. */
export async function changeSetsOf(s3, bucket, prefix) {
  const all = await s3.json({ bucket, query: { 'ozone-accidents': '', prefix } }).catch(() => []);
  return all.map((a, i) => ({
    text: a.Description + (a.IsPart ? ', as part of a longer series' : ''), began: a.Began, at: a.At, until: a.Until, by: a.By, prefix,
    earlier: all.slice(i + 1).find(other => other.By === a.By && other.At !== a.At && !other.IsPart)?.Began,
  }));
}

/** Yields the pages of an undo, or of its preview. selection has the keys to undo (Only), or to leave (Skip). */
async function* pages(s3, bucket, { at, until = '', by = '', prefix = '', deleted, deletedBy, exact, all, trusted, selection, preview, signal }) {
  const flags = { ...deleted && { deleted }, ...exact && { exact: '' }, ...all && { all: '' }, ...trusted && { 'keep-settings': '' }, ...preview && { 'dry-run': '' } };
  for (let after = ''; ;) {
    const query = { 'ozone-undo': at, until, by, prefix, after, ...flags, ...deletedBy && { 'deleted-by': deletedBy } };
    const page = await (await s3.send('POST', { bucket, query, body: selection ? JSON.stringify(selection) : '', signal })).json();
    yield page;
    if (!(after = page.Next)) return;
  }
}

/** Returns the present point in time more exactly than a timestamp can. options are those of the undo that is to end there. */
export const presentPointInTime = async (s3, bucket, options) => (await pages(s3, bucket, { ...options, preview: true }).next()).value.Began;

/** Why a change is not undone. */
const reasons = {
  AccessDenied: 'you do not have permission', QuotaExceeded: 'the size limit is reached',
  PreconditionFailed: 'it has just been changed', InvalidBucketState: 'undo is off, so the present content would be lost',
};

const skipped = changes => changes.length > 0 &&
  `${count(changes.length, 'object')} cannot come back: ${reasons[changes[0].Error] ?? 'it is no longer kept'}.`;

/** Returns the sentences about the bucket itself. With deleted, the objects of the page come from a deleted bucket. */
const bucketChanges = (page, { deleted }) => [
  page.Replaced && 'An earlier bucket with this name was deleted since. To get its objects, restore it under “Deleted buckets”',
  page.Settings && (deleted ? `The deleted bucket has had other settings: ${page.Settings.join(', ')}`
    : `These settings have changed, and are not undone: ${page.Settings.join(', ')}. An administrator can take them back with “ozone undo --settings”`),
].filter(Boolean);

/** Adds the warnings of a page to those of the earlier pages, a map by their kind. */
function addWarnings(warnings, page, options) {
  for (const w of page.Warnings) {
    const earlier = warnings.get(w.Kind);
    warnings.set(w.Kind, earlier ? { ...earlier, Count: earlier.Count + w.Count } : w);
  }
  const mixed = page.Folders.filter(f => f.Warning).map(f => `${f.Warning}. ${f.Consequence}`);
  [...bucketChanges(page, options), ...mixed].forEach(Text => warnings.set(Text, { Text }));
}

/** Returns the sentences of such a map. */
const sentences = warnings => [...warnings.values()].map(({ Text, Count, First }) =>
  `${Text}${Count ? `: ${First}` : ''}${Count > 1 ? ` and ${count(Count - 1, 'other')}` : ''}.`);

const returnLabel = folder => `Return ${folder || 'the whole bucket'} to how it was`;

/** Carries out an undo and says what has happened. */
async function undo(app, bucket, options, progress) {
  const failed = [], back = { prefix: options.prefix, exact: true, text: 'the last undo' };
  let restored = 0, deleted = 0;
  const warnings = new Map();
  let mixed = [];
  for await (const page of pages(app.s3, bucket, options)) {
    const { Changes: changes, Before, After, By } = page;
    addWarnings(warnings, page, options);
    if (!options.deleted) mixed = page.Folders.filter(f => f.Warning);
    failed.push(...changes.filter(c => c.Error));
    deleted += changes.filter(c => !c.Error && c.Change === 'created').length;
    restored += changes.filter(c => !c.Error && c.Change !== 'created').length;
    [back.at, back.until, back.by] = [back.at || Before, After || back.until, By || back.by];
    progress(`${count(restored, 'object')} restored…`);
  }
  const reverse = back.at && { label: 'Undo', run: () => undoDialog(app, bucket, options.prefix, back) };
  const returns = mixed.map(({ Name }) => ({
    label: `${returnLabel(Name)}…`,
    run: () => undoDialog(app, bucket, Name, { at: options.at, exact: true, text: `all later changes in ${bucket}/${Name}, whoever made them` }),
  }));
  notify([`${count(restored, 'object')} restored.`, deleted && `${count(deleted, 'newer object')} deleted.`, skipped(failed), ...sentences(warnings)].filter(Boolean).join(' '),
    ...returns, reverse);
}

const previewed = 20_000, named = 200; // objects

/**
 * @typedef {object} Preview What an undo would do, or only the error with which reading that has failed.
 * @property {{Key: string, Change: string, User: string, Time: string, Size: number, Error?: string}[]} [changes]
 * @property {boolean} [more] whether there are further changes
 * @property {Map<string, {Text: string, Count?: number, First?: string}>} [warnings]
 * @property {string} [until]
 * @property {{Name: string, Warning?: string}[]} [folders]
 * @property {boolean} [otherSettings]
 * @property {Error} [error]
 */

/** Reads what an undo would do. */
async function preview(s3, bucket, options) {
  /** @type {Preview} */
  const found = { changes: [], warnings: new Map() };
  for await (const page of pages(s3, bucket, { ...options, preview: true })) {
    found.changes.push(...page.Changes);
    found.until = options.until || page.Began; // what is written while the user decides must stay
    found.folders = page.Folders;
    found.otherSettings ||= !!page.Settings;
    addWarnings(found.warnings, page, options);
    if ((found.more = !!page.Next) && found.changes.length >= previewed) break;
  }
  return found;
}

/**
 * Returns the elements that show a preview, and selection, which returns the keys that the user has chosen in it.
 * @param {Preview} preview
 * @param {(hasChanges: boolean) => void} enable
 */
function previewList({ changes, more, warnings, until }, enable) {
  const possible = changes.filter(c => !c.Error), denied = skipped(changes.filter(c => c.Error));
  const every = h('input', { type: 'checkbox', checked: true }), boxes = new Map(), sum = h('strong');
  const chosen = c => (boxes.get(c.Key) ?? every).checked;
  const row = c => {
    const first = !boxes.has(c.Key); // the versions of a key come back together
    if (first) boxes.set(c.Key, h('input', { type: 'checkbox', checked: true }));
    return first && h('li', {}, choice(boxes.get(c.Key), shortName(c.Key), [`${c.Change} by ${c.User}, `, time(c.Time, 'medium')]));
  };
  const update = event => {
    event?.stopPropagation(); // the preview stays
    if (event?.target === every) boxes.forEach(box => { box.checked = every.checked; });
    every.indeterminate = [...boxes.values()].some(box => box.checked !== every.checked);
    const coming = possible.filter(c => chosen(c) && c.Change !== 'created'), going = possible.filter(chosen).length - coming.length;
    const about = more && every.checked ? 'More than ' : '', bytes = size(coming.reduce((sum, c) => sum + c.Size, 0));
    sum.replaceChildren(`${about}${count(coming.length, 'object')} (${bytes}) will come back.`, going ? ` ${count(going, 'newer object')} will be deleted.` : '');
    enable(!!about || coming.length + going > 0);
  };
  const list = h('ul', { class: 'names choices', onchange: update }, possible.length > 1 && h('li', {}, choice(every, 'All')),
    possible.slice(0, named).map(row), possible.length > named && h('li', { class: 'dim' }, `and ${(possible.length - named).toLocaleString()} more`));
  update();
  return {
    elements: [
      possible.length ? h('p', {}, sum) : !denied && h('p', { class: 'dim' }, 'Nothing comes back with these choices.'),
      denied && h('p', { class: 'warn' }, denied), sentences(warnings).map(text => h('p', { class: 'warn' }, text)),
      possible.length > 0 && list,
    ].flat().filter(Boolean),
    until,
    selection: () => ({ [every.checked ? 'Skip' : 'Only']: [...boxes].filter(([, box]) => box.checked !== every.checked).map(([key]) => key) }),
  };
}

/** Returns the controls with which the user chooses a change set or a time, and read, which returns the choice. */
async function chooser(s3, bucket, prefix) {
  const [past, changeSets] = await Promise.all([historyOf(s3, bucket), changeSetsOf(s3, bucket, prefix)]);
  const now = past ? Date.parse(past.Now) : s3.now().getTime(), oldest = past ? Date.parse(past.Oldest) : 0;
  const times = [5 * 60, 15 * 60, 3600, 6 * 3600, 86400].map(seconds => [pointInTimeOf(now - seconds * 1000), `${duration(seconds)} ago`]);
  const kept = times.filter(([at]) => Date.parse(at) >= oldest + 60_000);
  const since = select([...kept, ...(past?.Snapshots ?? []).map(s => [s.Name, `Snapshot ${s.Name}`]).reverse(), ['', 'Another time']]);
  const exact = h('input', { type: 'datetime-local', step: '1', value: localValue(now), max: localValue(now) });
  const sinceField = field('Since', since), exactField = field('Time', exact);
  const buttons = [...changeSets, null].map((_, i) => h('input', { type: 'radio', name: 'changeSet', checked: i === 0 }));
  return {
    elements: [
      changeSets.length > 0 && h('ul', { class: 'names choices' }, changeSets.map((a, i) => h('li', {}, choice(buttons[i], a.text, time(a.began, 'medium')))),
        h('li', {}, choice(buttons.at(-1), 'All changes since a time'))),
      sinceField, exactField,
    ],
    read() {
      const changeSet = changeSets[buttons.findIndex(r => r.checked)];
      sinceField.hidden = !!changeSet;
      exactField.hidden = !!changeSet || !!since.value;
      return changeSet ?? { prefix, at: since.value || (exact.value && pointInTimeOf(Date.parse(exact.value))) };
    },
  };
}

/** Returns the choice between bringing objects back and returning a folder to how it was. */
function purposeChooser() {
  const element = h('div', { class: 'purpose' });
  let group, folders = [];
  return {
    element,
    /** Offers to return each of these folders, and chooses to bring objects back. */
    offer(names) {
      if (group && names.join('\n') === folders.join('\n') && !group.read()) return; // the focus stays
      folders = names;
      group = radios('What to undo', [['', 'Bring back what was deleted or replaced', 'Newer objects stay.'],
        ...names.map((name, i) => [String(i), returnLabel(name), 'Also deletes newer objects and takes back all later changes, whoever made them. Choose this if the files of a table were replaced.'])], '');
      element.replaceChildren(group.element);
    },
    /** Returns the options of the undo that the choice overrides. */
    read: () => group?.read() ? { exact: true, prefix: folders[group.read()], until: '', by: '' } : {},
  };
}

/** Returns the folders that the user may want to return, after a preview has found the restored ones. */
function foldersToOffer({ prefix, until }, restored = []) {
  const isOneMistake = until && restored.length > 0; // the user has not asked for the rest of the open folder
  return isOneMistake ? restored.map(f => f.Name) : [...new Set([...restored.filter(f => f.Warning).map(f => f.Name), prefix])];
}

/** Opens the dialog that undoes changes in a folder. given has the options of the undo; without it, the user chooses them. */
export async function undoDialog(app, bucket, prefix, given) {
  const choices = given ? { read: () => ({ prefix, ...given }) } : await chooser(app.s3, bucket, prefix);
  const all = h('input', { type: 'checkbox', checked: !!given?.all });
  const purpose = purposeChooser(), hasPurposes = !given?.deleted && !given?.exact;
  const allChoice = choice(all, 'Also bring back lock files and temporary files of jobs'), found = h('div', { class: 'collection', role: 'status' });
  const trusted = h('input', { type: 'checkbox', onchange: event => event.stopPropagation() }); // the preview stays
  const trustChoice = choice(trusted, 'I trust the present settings of this bucket');
  const options = () => ({ ...choices.read(), ...purpose.read(), all: all.checked });
  let reading, shown;
  const dialog = ask({
    title: 'Undo changes', action: 'Restore', wide: true,
    content: [
      h('p', {}, given?.text ? `This undoes: ${given.text}.` : ['Objects in ', h('bdi', {}, `${bucket}/${prefix}`), ' that were deleted or replaced ',
        !given ? '' : isTime(given.at) ? ['since ', time(given.at, 'medium'), ' '] : `since the snapshot ${given.at} `, 'come back.']),
      choices.elements, hasPurposes && purpose.element, allChoice, found, trustChoice,
    ],
    async submit(progress) {
      await undo(app, bucket, { ...options(), until: shown.until, trusted: trusted.checked, selection: shown.selection() }, progress);
      app.folder ? app.refresh() : app.go({ bucket, prefix });
    },
  });
  const update = async event => {
    const keepsChanges = event && (purpose.element.contains(event.target) || event.target === all);
    if (!keepsChanges) purpose.offer([prefix]); // other changes may be in other folders
    reading?.abort();
    const { signal } = reading = new AbortController(), button = dialog.querySelector('.primary');
    button.disabled = true;
    found.replaceChildren(h('p', { class: 'dim' }, 'Looking for changes…'));
    /** @type {Preview} */
    const result = await preview(app.s3, bucket, { ...options(), signal }).catch(error => ({ error }));
    if (signal.aborted) return;
    allChoice.hidden = !['lock-file', 'job-file'].some(kind => result.warnings?.has(kind)) && !(all.checked && !given?.all);
    if (!options().exact) purpose.offer(foldersToOffer(options(), result.folders));
    trustChoice.hidden = !(given?.deleted && result.otherSettings);
    shown = result.error ? { elements: [problem(result.error)] } : previewList(result, any => { button.disabled = !any; });
    found.replaceChildren(...shown.elements);
    const { by, earlier } = options();
    if (earlier && by) found.append(h('p', { class: 'dim' }, `Earlier changes by ${by} stay. To include them, also undo the whole series that began `, time(earlier, 'medium'), '.'));
  };
  allChoice.hidden = trustChoice.hidden = true;
  dialog.addEventListener('change', update);
  dialog.addEventListener('close', () => reading.abort());
  await update();
}

/** Returns the earliest time to offer. The end of the window moves on while the user decides. */
export function earliest({ Oldest, Now, WindowSeconds }) {
  const now = Date.parse(Now), margin = Math.min(60, WindowSeconds / 10);
  return Math.min(now, Math.max(Date.parse(Oldest) + 999, now - (WindowSeconds - margin) * 1000));
}

/** Returns the section with the deleted buckets, if there are any. */
export async function deletedBuckets(app) {
  const all = await app.s3.json({ query: { 'ozone-deleted': '' } }).catch(() => []);
  const row = b => h('tr', { class: 'deleted' }, h('td', { class: 'name' }, icon('bucket'), b.Name),
    h('td', { class: 'size' }, size(b.Bytes), h('span', { class: 'narrow' }, ' of history')), h('td', { class: 'date' }, time(b.Deleted)),
    h('td', { class: 'tools' }, b.MayRestore &&
      h('button', { type: 'button', 'aria-label': `Restore ${b.Name}`, onclick: () => undelete(app, b) }, 'Restore')));
  const latestFirst = all.toSorted((a, b) => Date.parse(b.Deleted) - Date.parse(a.Deleted));
  const rows = latestFirst.map(b => ({ name: b.Name, element: row(b) }));
  const search = filter(rows, 'Filter deleted buckets');
  return all.length > 0 && fold('deleted', `Deleted buckets (${all.length.toLocaleString()})`,
    search && h('div', { class: 'bar' }, search),
    h('div', { class: 'card' }, h('table', { class: 'list flow' },
      h('thead', {}, h('tr', {}, h('th', {}, 'Name'), h('th', { class: 'size' }, 'History'), h('th', { class: 'date' }, 'Deleted'),
        h('th', {}, h('span', { class: 'hidden' }, 'Actions')))),
      h('tbody', {}, rows.map(r => r.element)))));
}

async function undelete(app, { Name: bucket, ID: id, Full: full, DeletedBy: deletedBy }) {
  if (await historyOf(app.s3, bucket)) { // it has been created again
    return undoDialog(app, bucket, '', { at: full, deleted: id, text: `the deletion of ${bucket}. The bucket exists again, so it gets the missing objects and keeps its present settings` });
  }
  ask({
    title: `Restore ${bucket}?`, action: 'Restore bucket',
    content: h('p', {}, 'The bucket comes back with its settings, its access rights and the objects that were deleted with it. If the bucket was replicated, set up the replication again.'),
    async submit(progress) {
      const { Full: at } = await (await app.s3.send('POST', { bucket, query: { 'ozone-undelete': id }, body: '' })).json();
      if (at) await guard(() => undo(app, bucket, { at, prefix: '', deletedBy }, progress));
      app.go({ bucket });
    },
  });
}
