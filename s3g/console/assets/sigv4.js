// AWS Signature Version 4, in headers and in presigned URLs.

import { hex, hmac, sha256, utf8 } from './hash.js';
import { headerBytes } from './header_text.js';

/** Percent-encodes everything but unreserved characters, as signatures require. */
export const encode = text =>
  encodeURIComponent(text).replace(/[!'()*]/g, c => '%' + c.charCodeAt(0).toString(16).toUpperCase());

/** Returns the query string of an object, in the order in which it is signed. */
export const queryString = query => Object.entries(query)
  .map(([name, value]) => [encode(name), encode(value)])
  .sort(([a], [b]) => a < b ? -1 : 1)
  .map(pair => pair.join('=')).join('&');

/** Returns the time in the format of signatures, such as 20260102T030405Z. */
const stamp = date => date.toISOString().replace(/[-:]|\.\d+/g, '');

/**
 * Returns the headers that authorize a request.
 * request: method, path (decoded), query and headers (both objects), host, hash of the body, service.
 * user: accessKey and secretKey, and sessionToken for temporary credentials.
 */
export function signHeaders(request, user, region, date) {
  const headers = { ...request.headers, 'x-amz-date': stamp(date), 'x-amz-content-sha256': request.hash };
  if (user.sessionToken) headers['x-amz-security-token'] = user.sessionToken;
  const signed = { host: request.host, ...headers };
  const { scope, names, signature } = sign({ ...request, headers: signed }, user.secretKey, region, stamp(date));
  const authorization = `AWS4-HMAC-SHA256 Credential=${user.accessKey}/${scope}, SignedHeaders=${names}, Signature=${signature}`;
  return { ...headers, authorization };
}

/** Returns the query of a presigned URL that is valid for some seconds. */
export function presign(request, user, region, date, seconds) {
  const query = {
    ...request.query,
    'X-Amz-Algorithm': 'AWS4-HMAC-SHA256',
    'X-Amz-Credential': `${user.accessKey}/${scopeOf(region, stamp(date))}`,
    'X-Amz-Date': stamp(date),
    'X-Amz-Expires': String(seconds),
    'X-Amz-SignedHeaders': 'host',
    ...user.sessionToken && { 'X-Amz-Security-Token': user.sessionToken },
  };
  const unsigned = { ...request, query, headers: { host: request.host }, hash: 'UNSIGNED-PAYLOAD' };
  return { ...query, 'X-Amz-Signature': sign(unsigned, user.secretKey, region, stamp(date)).signature };
}

const scopeOf = (region, time, service = 's3') => `${time.slice(0, 8)}/${region}/${service}/aws4_request`;

function sign({ method, path, query, headers, hash, service }, secret, region, time) {
  const sorted = Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]).sort(([a], [b]) => a < b ? -1 : 1);
  const names = sorted.map(([name]) => name).join(';');
  const canonical = [
    method, path.split('/').map(encode).join('/'), queryString(query),
    ...sorted.map(([name, value]) => `${name}:${value.replace(/^[ \t]+|[ \t]+$/g, '').replace(/ +/g, ' ')}`), '', names, hash,
  ].join('\n');
  const scope = scopeOf(region, time, service);
  const text = ['AWS4-HMAC-SHA256', time, scope, hex(sha256(headerBytes(canonical)))].join('\n');
  const key = scope.split('/').reduce((key, part) => hmac(key, utf8(part)), utf8('AWS4' + secret));
  return { scope, names, signature: hex(hmac(key, utf8(text))) };
}
