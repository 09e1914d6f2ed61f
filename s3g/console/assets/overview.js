// The operator's page: problems, load, used space and servers of the cluster.

import { bucketsPerPage } from './buckets.js';
import { charts } from './charts.js';
import { disks } from './disks.js';
import { count, h, icon, replace, size, time } from './dom.js';
import { redraw } from './fold.js';
import { fullHealth } from './health.js';

const interval = 10_000; // between two updates, in milliseconds

export async function overviewPage(app, _, signal) {
  const content = h('div', { class: 'parts' });
  let ofDay = false;
  const get = name => app.s3.json({ query: { [name]: '' }, signal });
  const read = () => Promise.all([get('ozone-status'), get('ozone-buckets')]);
  const show = ([cluster, buckets]) => {
    const choose = value => { ofDay = value; show([cluster, buckets]); };
    redraw(content, [fullHealth(cluster), work(cluster.Status), tiles(cluster, buckets),
      buckets.length > 0 && cluster.Load && charts(cluster, ofDay, choose), jobs(cluster.Status), storage(cluster.Status.Encoding),
      buckets.length > 0 && usedSpace(cluster.Status), largest(app, buckets, cluster.Status),
      cluster.Status.Disks ? disks(app, cluster.Status.Disks, update) : servers(cluster),
      h('p', { class: 'dim' }, `Mini Ozone ${cluster.Version}`)].filter(Boolean));
  };
  const update = () => read().then(show, error => {
    if (error.code === 'ExpiredToken') app.show();
    else if (!signal.aborted) replace(content, [app.explain(error, '', update)]);
  });
  show(await read());
  const timer = setInterval(() => { if (!document.hidden) update(); }, interval);
  signal.addEventListener('abort', () => clearInterval(timer));
  return [h('h1', { class: 'hidden' }, 'Overview'), content];
}

/** Returns how far each piece of long work is, or what it waits for. */
function work({ Work: all }) {
  const piece = w => {
    const isHalted = w.waitsFor || w.stalledSeconds;
    return h('div', { class: isHalted ? 'halted' : '' }, h('h3', {}, h('bdi', {}, w.title)),
      w.total > 0 && h('meter', { min: 0, max: w.total, value: w.done, 'aria-label': w.title }),
      h('p', { class: isHalted ? 'warn' : 'dim' }, w.summary));
  };
  return all?.length > 0 && h('section', {}, h('h2', {}, 'Background work'), h('div', { class: 'card work' }, all.map(piece)));
}

function tiles({ Status: s, Datanodes: nodes, OMs: oms }, buckets) {
  const most = s.UsedBytes + s.FreeBytes; // without the data of other programs on the disks
  const isLow = (s.Problems ?? []).some(p => p.Kind === 'low-space');
  const others = s.CapacityBytes - most;
  const isCrowded = isLow && others > s.UsedBytes; // the store's own share would not explain the warning
  const atLeast = buckets.length === bucketsPerPage ? 'at least ' : '';
  const full = new Date(s.Full);
  const members = (s.Disks ?? []).filter(d => d.ID), working = members.filter(d => d.State !== 'lost').length;
  const running = nodes.filter(n => n.Health === 'HEALTHY').length + oms.filter(o => !o.IsSilent).length, all = nodes.length + oms.length;
  return h('div', { class: 'tiles' },
    tile('Space', size(s.RoomBytes), 'free for objects',
      isCrowded ? h('meter', { min: 0, max: s.CapacityBytes, value: others + s.UsedBytes, high: 0, 'aria-label': 'Used space of the disks' }) :
      h('meter', { min: 0, max: most, value: s.UsedBytes, high: isLow ? 0 : most, 'aria-label': 'Space that this store uses' }),
      h('small', {}, `This store uses ${size(s.UsedBytes)} of ${size(most)} for data.`),
      isCrowded && h('small', {}, `Other files and the reserve take ${size(others)}.`),
      full.getFullYear() > 2000 && h('small', {}, 'At the current rate, it is full on ', time(full), '.')),
    tile('Data', size(s.ObjectBytes), `in ${count(s.Objects, 'object')}`, h('small', {}, `In ${atLeast}${count(buckets.length, 'bucket')}, with all versions`),
      s.PastBytes > 0 && h('small', {}, `Undo and snapshots keep another ${size(s.PastBytes)}.`)),
    s.Disks ? tile('Disks', working === members.length ? 'All' : `${working} of ${members.length}`, 'working', h('small', {}, count(members.length, 'disk'))) :
    tile('Servers', running === all ? 'All' : `${running} of ${all}`, 'running',
      h('small', {}, `${count(nodes.length, 'datanode')}, ${count(oms.length, 'metadata server')}`)));
}

const tile = (title, value, unit, ...more) =>
  h('section', { class: 'card' }, h('h2', {}, title), h('p', { class: 'value' }, value, ' ', h('small', {}, unit)), more);

/** Returns how far the backup and the replications are. */
function jobs({ Jobs: all }) {
  return all && h('section', {}, h('h2', {}, 'Copies in other places'), h('div', { class: 'card' }, h('table', { class: 'list flow jobs' },
    h('thead', {}, h('tr', {}, h('th', {}, 'Job'), h('th', {}, 'Complete up to'), h('th', {}, 'Details'))),
    h('tbody', {}, all.map(j => h('tr', {}, h('td', { class: 'name' }, icon('server'), j.Title),
      h('td', { class: j.Late || j.Failed ? 'warn' : 'good' }, new Date(j.Complete).getFullYear() > 2000
        ? [h('span', { class: 'narrow' }, 'Complete up to '), time(new Date(j.Complete))] : 'Nothing yet'),
      h('td', {}, h('bdi', {}, [j.Text, j.Waiting && `${j.Waiting} waiting`, j.Failed && `${j.Failed} failed`, j.Error].filter(Boolean).join('; ')))))))));
}

/** Returns how much is replicated and encoded, if erasure coding is used. */
function storage({ Replicated, Waiting, Encoded, Degraded, SavedBytes, ByScheme }) {
  if (!(Waiting.Containers + Encoded.Containers + Degraded.Containers)) return null;
  const rows = [['Replicated', Replicated], ['Waiting for conversion', Waiting], ['Encoded', Encoded], ['Degraded: shards are lost', Degraded]]
    .filter(([, amount]) => amount.Containers);
  const all = rows.reduce((sum, [, amount]) => sum + amount.Bytes, 0) || 1, schemes = Object.keys(ByScheme).join(', ');
  return h('section', {}, h('div', { class: 'title' }, h('h2', {}, 'Erasure coding'), schemes && h('span', { class: 'dim' }, `${schemes} saves ${size(SavedBytes)}`)),
    h('div', { class: 'card' }, h('table', { class: 'list flow bars' }, h('thead', {}, h('tr', {}, h('th', {}, 'State'), h('th', {}, h('span', { class: 'hidden' }, 'Share')),
      h('th', { class: 'size' }, 'Data'), h('th', { class: 'size' }, 'Disk space'))),
    h('tbody', {}, rows.map(([name, amount]) => h('tr', {}, h('td', { class: amount === Degraded ? 'name warn' : 'name' }, icon('server'), name),
      h('td', { class: 'bar-cell' }, h('meter', { min: 0, max: all, value: amount.Bytes, 'aria-label': name })),
      h('td', { class: 'size' }, size(amount.Bytes)), h('td', { class: 'size' }, size(amount.DiskBytes), h('span', { class: 'narrow' }, ' on the disks'))))))));
}

/** Returns what takes the space of the disks. */
function usedSpace({ Use: use }) {
  if (!use) return null;
  const rows = [['Objects', use.objects], ['History for undo and snapshots', use.history], ['Unfinished uploads', use.uploads],
    ['Deleted data, not yet freed', use.dead], ['Metadata', use.metadata]];
  const all = rows.reduce((sum, [, bytes]) => sum + bytes, 0);
  return h('section', {}, h('div', { class: 'title' }, h('h2', {}, 'On the disks'), h('span', { class: 'dim' }, `${size(all)} with all copies and the metadata`)),
    h('div', { class: 'card' }, h('table', { class: 'list flow bars' },
      h('thead', {}, h('tr', {}, h('th', {}, 'Part'), h('th', {}, h('span', { class: 'hidden' }, 'Share')), h('th', { class: 'size' }, 'Disk space'))),
      h('tbody', {}, rows.map(([name, bytes]) => h('tr', {}, h('td', { class: 'name' }, icon('server'), name),
        h('td', { class: 'bar-cell' }, h('meter', { min: 0, max: all || 1, value: bytes, 'aria-label': `Share of the space: ${name}` })),
        h('td', { class: 'size' }, size(bytes))))))));
}

/** Returns the largest buckets, with bars that compare their sizes. */
function largest(app, buckets, status) {
  if (!buckets.length) {
    return h('section', {}, h('h2', {}, 'Buckets'), h('div', { class: 'card empty' }, icon('bucket'), h('h3', {}, 'No buckets yet'),
      h('p', {}, h('a', { class: 'button primary', href: app.url({ page: 'buckets' }) }, 'Create the first bucket'))));
  }
  // One page need not have the largest buckets. The status names them too, but does not count their objects.
  const isComplete = buckets.length < bucketsPerPage;
  const ofStatus = (status.Use?.largestBuckets ?? []).filter(b => b.path.startsWith('/s3v/') && b.objects > 0)
    .map(b => ({ Name: b.path.slice('/s3v/'.length), Usage: { Bytes: b.objects + b.uploads } }));
  const top = (isComplete ? buckets : ofStatus).toSorted((a, b) => b.Usage.Bytes - a.Usage.Bytes).slice(0, 5);
  if (!top.length) return null;
  const most = top[0].Usage.Bytes || 1;
  return h('section', {}, h('div', { class: 'title' }, h('h2', {}, 'Largest buckets'), h('a', { href: app.url({ page: 'buckets' }) }, 'All buckets')),
    h('div', { class: 'card' }, h('table', { class: 'list flow bars' }, h('thead', {}, h('tr', {}, h('th', {}, 'Name'), h('th', {}, h('span', { class: 'hidden' }, 'Share')),
      isComplete && h('th', { class: 'size' }, 'Objects'), h('th', { class: 'size' }, 'Size'))),
    h('tbody', {}, top.map(b => h('tr', {}, h('td', { class: 'name' }, icon('bucket'), h('a', { href: app.url({ bucket: b.Name }) }, b.Name)),
      h('td', { class: 'bar-cell' }, h('meter', { min: 0, max: most, value: b.Usage.Bytes, 'aria-label': `Size of ${b.Name}` })),
      isComplete && h('td', { class: 'size' }, b.Usage.Objects.toLocaleString(), h('span', { class: 'narrow' }, b.Usage.Objects === 1 ? ' object' : ' objects')),
      h('td', { class: 'size' }, size(b.Usage.Bytes))))))));
}

const healthClass = { HEALTHY: 'good', STALE: 'warn', DEAD: 'bad' };
const healthName = { HEALTHY: 'Running', STALE: 'Not responding', DEAD: 'Down' };
const stateName = state => state === 'IN_SERVICE' ? '' : state.toLowerCase().replaceAll('_', ' ');

function servers({ Datanodes: nodes, OMs: oms }) {
  const alone = host => nodes.filter(n => n.Host === host).length === 1;
  const rows = nodes.map(n => {
    const disks = n.Disks ?? [], failed = disks.filter(d => d.Failed).length;
    const folder = nodes.every(other => other.Host === n.Host) && disks.length === 1 && disks[0].Path; // the disks of one machine
    return h('tr', {}, h('td', { class: 'name' }, icon('server'), alone(n.Host) && n.Host || folder || n.Address), h('td', { class: 'kind' }, 'Datanode'),
      h('td', { class: healthClass[n.Health] }, healthName[n.Health] ?? n.Health, stateName(n.OpState) && h('span', { class: 'badge' }, stateName(n.OpState))),
      h('td', { class: 'size' }, `${size(n.Remaining)} free of ${size(n.Capacity)}`),
      h('td', { class: 'size' }, failed ? h('span', { class: 'bad' }, `${failed} of ${disks.length} disks failed`) : count(disks.length, 'disk')));
  });
  rows.push(...oms.map(o => {
    const trouble = [o.Trouble, o.Clock].filter(Boolean).join('; ');
    return h('tr', {}, h('td', { class: 'name' }, icon('server'), o.ID), h('td', { class: 'kind' }, 'Metadata server'),
      h('td', { class: trouble ? 'warn' : 'good' }, o.Role[0] + o.Role.slice(1).toLowerCase(), trouble && `: ${trouble}`), h('td', {}), h('td', {}));
  }));
  return h('section', {}, h('h2', {}, 'Servers'), h('div', { class: 'card' }, h('table', { class: 'list flow' },
    h('thead', {}, h('tr', {}, h('th', {}, 'Name'), h('th', {}, 'Kind'), h('th', {}, 'State'), h('th', { class: 'size' }, 'Space'), h('th', { class: 'size' }, 'Disks'))),
    h('tbody', {}, rows))));
}
