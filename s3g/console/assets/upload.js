// Uploads: a queue that survives a change of the page, and the panel that shows it.

import { count, h, icon, iconButton, size } from './dom.js';
import { hex } from './hash.js';
import { S3Error } from './s3.js';
import { Speed } from './speed.js';
import { build, parse, text } from './xml.js';

/** Larger files are uploaded in parts of this size, or more if there would be too many. */
const partSize = 16 << 20;
const maxParts = 10000;

/** Requests in progress, out of the six connections of a browser. */
const parallel = 4;

const attempts = 5;

/**
 * Uploads files that are dropped on the page to the folder that it shows. Without this, the
 * browser would leave the console and open the file.
 */
export function acceptDrops(app) {
  const folder = h('bdi');
  const zone = h('div', { class: 'drop', hidden: true }, icon('upload'), h('p', {}, 'Drop to upload to ', h('strong', {}, folder)));
  document.body.append(zone);
  const on = (event, listener) => document.addEventListener(event, e => {
    if (!e.dataTransfer?.types.includes('Files')) return;
    e.preventDefault();
    const page = new URLSearchParams(location.search);
    const bucket = !page.get('view') && !document.querySelector('dialog[open]') && page.get('bucket');
    if (bucket && (app.visitor || app.may('s3:PutObject'))) listener(e, bucket, page.get('prefix') ?? '');
    else e.dataTransfer.dropEffect = 'none';
  });
  const show = (_, bucket, prefix) => {
    folder.replaceChildren(`${bucket}/${prefix}`);
    zone.hidden = false;
  };
  on('dragenter', show);
  on('dragover', show);
  on('dragleave', event => { if (!event.relatedTarget) zone.hidden = true; });
  on('drop', async (event, bucket, prefix) => {
    zone.hidden = true;
    app.uploads.add(bucket, prefix, await droppedFiles(event.dataTransfer));
  });
}

/** Returns the files of a drop, with those in folders. */
async function droppedFiles(transfer) {
  const entries = Array.from(transfer.items, item => item.webkitGetAsEntry()).filter(Boolean);
  const files = [];
  const visit = async entry => {
    if (entry.isFile) {
      files.push({ file: await new Promise((done, fail) => entry.file(done, fail)), name: entry.fullPath.slice(1) });
      return;
    }
    const reader = entry.createReader();
    for (let batch; (batch = await new Promise((done, fail) => reader.readEntries(done, fail))).length;) {
      for (const child of batch) await visit(child);
    }
  };
  for (const entry of entries) await visit(entry);
  return files;
}

export class Uploads {
  constructor(app) {
    this.app = app;
    this.items = [];
    this.waiting = [];
    this.running = 0;
    this.speed = new Speed();
    this.panel = document.getElementById('uploads');
    addEventListener('beforeunload', event => { if (this.active().length) event.preventDefault(); });
  }

  active() { return this.items.filter(i => i.state === 'active'); }

  /** Cancels all unfinished uploads, and closes the panel. */
  clear() {
    this.#cancel(this.items);
    this.items = [];
    this.#render();
  }

  /** Adds files, given as file and name (a relative path), to a folder of a bucket. */
  async add(bucket, prefix, files) {
    if (!this.active().length) {
      this.items = this.items.filter(i => i.state !== 'done');
      this.speed = new Speed();
    }
    const { s3 } = this.app;
    const replace = await s3.versioning(bucket).catch(() => '') === 'Enabled'; // old versions remain
    const items = files.map(({ file, name }) => ({ s3, bucket, key: prefix + name, file, replace, sent: new Map(), parts: [] }));
    const again = old => old.state !== 'active' && items.some(i => i.bucket === old.bucket && i.key === old.key);
    this.#cancel(this.items.filter(again));
    this.items = [...this.items.filter(i => !again(i)), ...items];
    items.forEach(item => this.#start(item));
  }

  /** Starts an item, or continues one after a temporary error: uploaded parts are not sent again. */
  async #start(item) {
    Object.assign(item, { state: 'active', error: null, abort: new AbortController() });
    this.#draw();
    try {
      await (item.file.size <= partSize ? this.#whole(item) : this.#multipart(item));
      Object.assign(item, { state: 'done', id: null });
    } catch (error) {
      const state = item.abort.signal.aborted ? 'canceled' : error.status === 412 ? 'exists' : 'failed';
      Object.assign(item, { state, error });
      if (item.state === 'canceled' || (item.state === 'failed' && !error.passing)) this.#cancel([item]);
    }
    this.#draw();
    if (!this.active().length) this.#finished(item);
  }

  #finished({ bucket }) {
    const page = new URLSearchParams(location.search);
    if (page.get('bucket') === bucket && !page.get('view') && !document.querySelector('dialog[open]')) this.app.refresh();
  }

  /** The condition that protects existing objects. */
  #headers(item) { return item.replace ? {} : { 'if-none-match': '*' }; }

  #whole(item) {
    const headers = { ...this.#headers(item), 'content-type': item.file.type || 'application/octet-stream' };
    return this.#send(item, 0, item.file, { headers });
  }

  async #multipart(item) {
    const { s3, bucket, key, file, abort: { signal } } = item;
    if (!item.replace && await exists(s3, bucket, key)) throw new S3Error(412);
    if (!item.id) {
      const headers = { 'content-type': file.type || 'application/octet-stream' };
      const response = await s3.send('POST', { bucket, key, query: { uploads: '' }, headers, signal });
      item.id = text(parse(await response.text()), 'UploadId');
    }
    const step = Math.max(partSize, Math.ceil(file.size / maxParts / (1 << 20)) << 20);
    const numbers = Array.from({ length: Math.ceil(file.size / step) }, (_, i) => i + 1).filter(n => !item.parts[n]);
    const results = await Promise.allSettled(numbers.map(async n => {
      const query = { partNumber: String(n), uploadId: item.id };
      const { parts } = item;
      parts[n] = await this.#send(item, n, file.slice((n - 1) * step, n * step), { query });
    }));
    for (const result of results) {
      if (result.status === 'rejected') throw result.reason;
    }
    const body = build('CompleteMultipartUpload', { Part: item.parts.map((ETag, PartNumber) => ({ PartNumber, ETag })).filter(Boolean) });
    const response = await s3.send('POST', { bucket, key, query: { uploadId: item.id }, headers: this.#headers(item), body, signal,
      checksum: false }); // here the header would be the checksum of the object
    const doc = await response.text(); // an error can follow status 200
    if (parse(doc).localName === 'Error') throw S3Error.parse(500, doc);
  }

  /** Waits for a free connection and sends one request with file data. Repeats it after temporary errors. Returns the ETag. */
  async #send(item, part, blob, target) {
    await this.#turn();
    try {
      for (let attempt = 1; ; attempt++) {
        item.abort.signal.throwIfAborted();
        try {
          return await put(item, part, blob, target, () => this.#draw());
        } catch (error) {
          item.sent.delete(part);
          if (!error.passing || attempt === attempts || item.abort.signal.aborted) throw error;
        }
        await new Promise(done => setTimeout(done, 250 * 2 ** attempt));
      }
    } finally {
      this.running--;
      this.waiting.shift()?.();
    }
  }

  async #turn() {
    if (this.running >= parallel) await new Promise(next => this.waiting.push(next));
    this.running++;
  }

  /** Stops the items and deletes their uploaded parts, which count towards quotas. */
  #cancel(items) {
    for (const item of items) {
      item.abort.abort();
      if (item.id) item.s3.send('DELETE', { bucket: item.bucket, key: item.key, query: { uploadId: item.id } }).catch(() => {});
      item.id = null;
      item.parts = [];
      item.sent.clear();
    }
  }

  #draw() { this.frame ??= requestAnimationFrame(() => { this.frame = null; this.#render(); }); }

  #render() {
    const active = this.active(), done = this.items.filter(i => i.state === 'done');
    const open = this.items.filter(i => i.state === 'failed' || i.state === 'exists');
    const existing = open.filter(i => i.state === 'exists');
    const total = [...active, ...done].reduce((sum, i) => sum + i.file.size, 0);
    const sent = active.reduce((sum, i) => sum + sentOf(i), done.reduce((sum, i) => sum + i.file.size, 0));
    if (!active.length && !done.length && !open.length) return this.panel.replaceChildren();
    const lines = [...open, ...active.filter(i => i.sent.size)].slice(0, 50).map(i => this.#line(i));
    const title = active.length ? `Uploading ${count(active.length, 'file')}`
      : !done.length ? 'Not uploaded' : `${count(done.length, 'file')} uploaded${open.length ? `, ${open.length.toLocaleString()} not` : ''}`;
    const close = active.length
      ? h('button', { type: 'button', onclick: () => this.#cancel(active) }, 'Cancel')
      : iconButton('close', 'Close', () => this.clear());
    this.panel.replaceChildren(h('section', { class: 'card uploads', 'aria-label': 'Uploads' },
      h('div', { class: 'title' }, h('strong', { role: 'status' }, title), active.length > 0 && h('span', { class: 'dim' }, `${size(sent)} of ${size(total)}`), close),
      active.length > 0 && [
        h('progress', { max: total || 1, value: sent, 'aria-label': 'Progress' }),
        h('small', {}, this.speed.describe(sent, total))],
      existing.length > 1 && h('button', { type: 'button', onclick: () => existing.forEach(i => this.#replace(i)) }, `Replace all ${existing.length}`),
      lines.length > 0 && h('ul', {}, lines)));
  }

  #line(item) {
    const name = h('bdi', { title: item.key }, item.key);
    if (item.state === 'exists') {
      return h('li', {}, icon('file'), name, h('span', {}, 'already exists'), h('button', { type: 'button', onclick: () => this.#replace(item) }, 'Replace'));
    }
    if (item.state === 'failed') {
      return h('li', {}, icon('file'), name, h('span', { class: 'problem' }, item.error.message), h('button', { type: 'button', onclick: () => this.#start(item) }, 'Try again'));
    }
    return h('li', {}, icon('file'), name, h('span', { class: 'dim' }, `${Math.floor(100 * sentOf(item) / (item.file.size || 1))} %`));
  }

  #replace(item) {
    item.replace = true;
    this.#start(item);
  }
}

const sentOf = item => Math.min(Array.from(item.sent.values()).reduce((a, b) => a + b, 0), item.file.size);

async function exists(s3, bucket, key) {
  try {
    await s3.send('HEAD', { bucket, key });
    return true;
  } catch (error) {
    if (error.status === 404) return false;
    throw error;
  }
}

/** Sends a blob with progress, which fetch does not report. The signature covers the data if the browser can hash it. */
async function put({ s3, bucket, key, sent, abort: { signal } }, part, blob, target, draw) {
  const data = await blob.arrayBuffer();
  const hash = crypto.subtle ? hex(new Uint8Array(await crypto.subtle.digest('SHA-256', data))) : undefined;
  const { url, headers } = s3.prepare('PUT', { bucket, key, hash, ...target });
  signal.throwIfAborted();
  const request = new XMLHttpRequest();
  return new Promise((done, fail) => {
    const lost = () => fail(new S3Error(0, 'NetworkError', 'The connection was lost.'));
    request.open('PUT', url);
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    request.upload.onprogress = event => { sent.set(part, event.loaded); draw(); };
    request.onload = () => request.status === 200 ? done(request.getResponseHeader('etag')) : fail(S3Error.parse(request.status, request.responseText));
    request.onerror = lost;
    request.onabort = lost;
    signal.addEventListener('abort', () => request.abort(), { once: true });
    request.send(blob);
  });
}
