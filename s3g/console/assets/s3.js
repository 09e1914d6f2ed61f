// A client of the S3 API on the page's own origin.

import { base64, hex, sha256, utf8 } from './hash.js';
import { entriesOf, valueOf } from './list_response.js';
import { queryString, presign, signHeaders } from './sigv4.js';
import { build, children, parse, text } from './xml.js';

/** The largest number of keys in a request that lists or deletes them. */
export const maxKeys = 1000;

/** The URL of S3 for other people and programs. */
export const endpoint = new URL(document.body.dataset.endpoint || location.origin).origin;

const sameName = 'There is already a bucket with this name.';

/** What the codes and messages of S3 mean to a person who uses the console. */
const sentences = {
  BucketAlreadyExists: sameName, BucketAlreadyOwnedByYou: sameName,
  BucketNotEmpty: 'The bucket is not empty.',
  NoSuchBucket: 'There is no bucket with this name.',
  NoSuchKey: 'There is no object with this name.',
  ServiceUnavailable: 'A part of the store does not respond. Check that om and the datanodes are running.',
  SlowDown: 'The server is busy. Try again in a moment.',
  'Access Denied': 'You do not have permission to do this.',
  'Access Denied because object protected by object lock.': 'Object lock protects this version. It cannot be deleted yet.',
};

const sentence = (code, message) => sentences[code] ?? sentences[message] ?? message;

/** An error response of S3, or a request that got no response (status 0). */
export class S3Error extends Error {
  constructor(status, code, message) {
    super(message || code || `The server responded with status ${status}.`);
    this.status = status;
    this.code = code;
    this.etag = ''; // a setting that a bucket lacks has one too
  }

  /** Whether the same request may succeed later. */
  get passing() { return this.status === 0 || this.status >= 500; }

  /** Returns the error in the body of a response. */
  static parse(status, body) {
    if (body.startsWith('{"')) { // of the admin API
      const refusal = JSON.parse(body);
      return new S3Error(status, refusal.Code, sentence(refusal.Code, refusal.Message));
    }
    const doc = body.startsWith('<') ? parse(body) : null;
    const error = children(doc, 'Error')[0] ?? doc; // of IAM, or of S3
    const code = text(error, 'Code') || (status === 404 ? 'NoSuchKey' : '');
    return new S3Error(status, code, sentence(code, text(error, 'Message')));
  }
}

/** Returns the path of a key in a URL. Browsers resolve "." and "..", so it escapes the slashes beside them. */
function keyPath(key) {
  if (key === '.' || key === '..') {
    throw new S3Error(400, 'InvalidURI', `Browsers cannot open an object named “${key}”. Use the command line.`);
  }
  const parts = key.split('/').map(encodeURIComponent);
  return parts.join(parts.some(p => p === '.' || p === '..') ? '%2F' : '/');
}

/** @typedef {{prefix?: string, delimiter?: string, token?: string, limit?: number, signal?: AbortSignal, query?: Record<string, string>}} ListOptions */

export class S3 {
  /** secure is the mode of the server. user has accessKey and secretKey; null: requests are not signed. */
  constructor(region, secure, user = null) {
    this.region = region;
    this.secure = secure;
    this.user = user;
    this.skew = 0; // milliseconds by which the server's clock is ahead
  }

  /** Reports whether links can replace headers of the response. In secure mode this needs a signature. */
  get overrides() { return !this.secure || !!this.user; }

  now() { return new Date(Date.now() + this.skew); }

  #request(method, { bucket = '', key = '', query = {}, headers = {}, hash = 'UNSIGNED-PAYLOAD', service }) {
    const path = '/' + bucket + (key && '/' + key);
    return { method, path, query, headers, hash, service, host: location.host };
  }

  #url({ bucket = '', key = '' }, query) {
    const search = queryString(query);
    return '/' + bucket + (key && '/' + keyPath(key)) + (search && '?' + search);
  }

  /** Returns the URL and the headers of a signed request. */
  prepare(method, target) {
    const request = this.#request(method, target);
    const headers = this.user ? signHeaders(request, this.user, this.region, this.now()) : request.headers;
    // To a conditional request, browsers add a Cache-Control of their own, which would be stored with the object.
    const noCacheControl = 'if-none-match' in headers && { 'cache-control': '' };
    const mark = { 'x-ozone-console': '1' }; // for the page “Requests”
    return { url: this.#url(target, request.query), headers: { ...mark, ...noCacheControl, ...headers } };
  }

  /** Returns a complete URL that needs no further authorization for some seconds. */
  link(target, seconds, method = 'GET', origin = location.origin) {
    if (!this.overrides) target = { ...target, query: Object.fromEntries(Object.entries(target.query ?? {}).filter(([name]) => !name.startsWith('response-'))) };
    const request = { ...this.#request(method, target), host: new URL(origin).host };
    const query = this.user ? presign(request, this.user, this.region, this.now(), seconds) : request.query;
    return origin + this.#url(target, query);
  }

  /**
   * Sends a request and returns the response, or throws an S3Error. target.body is a string. It is
   * sent with its checksum, unless target.checksum is false.
   */
  async send(method, target, retry = true) {
    if (target.body != null) target = withHash(target);
    const { url, headers } = this.prepare(method, target);
    // With no-store, the browser sends a Cache-Control header, which a write would store with the object.
    const cache = method === 'GET' || method === 'HEAD' ? 'no-store' : 'default';
    let response;
    try {
      response = await fetch(url, { method, headers, body: target.body, signal: target.signal, cache });
    } catch (error) {
      if (error.name === 'AbortError') throw error;
      throw new S3Error(0, 'NetworkError', 'The server does not respond. Check the connection and try again.');
    }
    if (response.ok) return response;
    const error = S3Error.parse(response.status, await response.text());
    error.etag = response.headers.get('etag') ?? '';
    if (error.code === 'RequestTimeTooSkewed' && retry) { // the clock of this computer is wrong
      this.skew = Date.parse(response.headers.get('date')) - Date.now();
      return this.send(method, target, false);
    }
    throw error;
  }

  async #read(target) { return parse(await (await this.send('GET', target)).text()); }

  /** Returns the JSON document that GET returns. */
  async json(target) { return (await this.send('GET', target)).json(); }

  async buckets() {
    const doc = await this.#read({});
    return children(children(doc, 'Buckets')[0], 'Bucket').map(b => ({ name: text(b, 'Name'), created: text(b, 'CreationDate') }));
  }

  /**
   * Lists keys: folders, objects, and next, the token of the next page.
   * @param {string} bucket
   * @param {ListOptions} options
   */
  async list(bucket, { prefix = '', delimiter = '', token = '', limit = maxKeys, signal, query: more } = {}) {
    /** @type {Record<string, string>} */
    const query = { ...more, 'list-type': '2', prefix, 'max-keys': String(limit), 'ozone-milliseconds': '' };
    if (delimiter) query.delimiter = delimiter;
    if (token) query['continuation-token'] = token;
    const xml = await (await this.send('GET', { bucket, query, signal })).text();
    return { ...entriesOf(xml), next: valueOf(xml, 'NextContinuationToken') };
  }

  /**
   * Lists versions and delete markers; next is the token of the next page.
   * @param {string} bucket
   * @param {ListOptions} options
   */
  async versions(bucket, { prefix = '', delimiter = '', token = '', limit = maxKeys, signal } = {}) {
    const query = { versions: '', prefix, 'max-keys': String(limit), 'ozone-milliseconds': '' };
    if (delimiter) query.delimiter = delimiter;
    if (token) [query['key-marker'], query['version-id-marker']] = JSON.parse(token);
    if (!query['version-id-marker']) delete query['version-id-marker'];
    const xml = await (await this.send('GET', { bucket, query, signal })).text();
    const markers = [valueOf(xml, 'NextKeyMarker'), valueOf(xml, 'NextVersionIdMarker')];
    return { ...entriesOf(xml), next: valueOf(xml, 'IsTruncated') === 'true' ? JSON.stringify(markers) : '' };
  }

  /** Deletes up to maxKeys objects or versions, and returns the delete markers that it added. */
  async delete(bucket, objects) {
    const body = build('Delete', { Object: objects.map(o => ({ Key: o.key, VersionId: o.version })) });
    const doc = parse(await (await this.send('POST', { bucket, query: { delete: '' }, body })).text());
    const [failed] = children(doc, 'Error');
    if (failed) throw new S3Error(200, text(failed, 'Code'), `${text(failed, 'Key')}: ${sentence(text(failed, 'Code'), text(failed, 'Message'))}`);
    return children(doc, 'Deleted').filter(d => !text(d, 'VersionId') && text(d, 'DeleteMarkerVersionId'))
      .map(d => ({ key: text(d, 'Key'), version: text(d, 'DeleteMarkerVersionId') }));
  }

  /** Returns a document of a bucket or an object, such as "tagging", "" if there is none. */
  async document(target, name) { return (await this.documentToEdit(target, name)).doc; }

  /**
   * Returns a document with its ETag for setDocument. Only the settings that AWS has for buckets have one.
   * @returns {Promise<{doc: string, etag: string}>}
   */
  async documentToEdit(target, name) {
    try {
      const response = await this.send('GET', { ...target, query: { ...target.query, [name]: '' } });
      return { doc: await response.text(), etag: response.headers.get('etag') ?? '' };
    } catch (error) {
      if (error.status === 404 && !['NoSuchBucket', 'NoSuchKey', 'NoSuchVersion'].includes(error.code)) return { doc: '', etag: error.etag };
      throw error;
    }
  }

  /** Replaces a document; "" deletes it. With an etag, it fails if somebody has changed the document since. */
  async setDocument(target, name, body, etag = '') {
    const headers = etag ? { 'if-match': etag } : {};
    await this.send(body ? 'PUT' : 'DELETE', { ...target, headers, query: { ...target.query, [name]: '' }, body: body || null });
  }

  /** Returns "Enabled" if deleted and replaced objects of a bucket can be restored, "Suspended" if only earlier ones can, else "". */
  async versioning(bucket) {
    return text(parse(await this.document({ bucket }, 'versioning')), 'Status');
  }
}

/** Adds the hash of the body, which documents need, to a request. */
function withHash(target) {
  const sum = sha256(utf8(target.body));
  const headers = target.checksum === false ? target.headers : { ...target.headers, 'x-amz-checksum-sha256': base64(sum) };
  return { ...target, hash: hex(sum), headers };
}
