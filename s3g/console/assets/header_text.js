// Text in HTTP headers. To a browser, the value of a header is a string with one character for each byte.

import { utf8 } from './hash.js';

/** Returns the bytes of a header's value. */
export const headerBytes = value => Uint8Array.from(Array.from(value, c => c.charCodeAt(0)));

/** Returns the value of a header with text in UTF-8. */
export const toHeader = text => Array.from(utf8(text), byte => String.fromCharCode(byte)).join('');

/** Returns the value for user metadata. Text that is not ASCII follows RFC 2047, the form in which AWS returns it. */
export const toMetadata = text => /^[ -~]*$/.test(text) ? text : `=?UTF-8?B?${btoa(toHeader(text))}?=`;

/** Returns the text of a header in UTF-8 or ISO 8859-1, with the encoded words of RFC 2047 decoded. */
export function fromHeader(value) {
  const decode = (bytes, charset) => new TextDecoder(charset, { fatal: true }).decode(headerBytes(bytes));
  const unquote = word => word.replaceAll('_', ' ').replace(/=([\da-f]{2})/gi, (_, hex) => String.fromCharCode(parseInt(hex, 16)));
  try {
    return decode(value, 'utf-8').replace(/=\?([\w-]+)\?([bq])\?([^?\s]*)\?=(?:\s+(?==\?))?/gi,
      (_, charset, form, word) => decode(form.toLowerCase() === 'b' ? atob(word) : unquote(word), charset));
  } catch {
    return value;
  }
}
