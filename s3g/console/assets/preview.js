// Previews of objects. Text is shown as text, and media elements never run scripts. The type of
// everything else is fixed in the request, so that no object is opened as a web page.

import { h } from './dom.js';
import { showText } from './text_preview.js';

const valid = 12 * 3600; // seconds, for links in players

const types = {
  image: { png: 'png', jpg: 'jpeg', jpeg: 'jpeg', gif: 'gif', webp: 'webp', avif: 'avif', svg: 'svg+xml', bmp: 'bmp', ico: 'x-icon' },
  audio: { mp3: 'mpeg', ogg: 'ogg', oga: 'ogg', opus: 'ogg', wav: 'wav', flac: 'flac', m4a: 'mp4', aac: 'aac' },
  video: { mp4: 'mp4', m4v: 'mp4', webm: 'webm', ogv: 'ogg', mov: 'mp4' },
  application: { pdf: 'pdf' },
};

/** Returns the media type of an object, by its type or else by its name; "" for text and unknown data. */
function mediaType(key, type) {
  const declared = type.split(';')[0].trim().toLowerCase();
  if (/^(image|audio|video)\/|^application\/pdf$/.test(declared)) return declared;
  const extension = key.split('.').pop().toLowerCase();
  for (const [kind, names] of Object.entries(types)) if (Object.hasOwn(names, extension)) return `${kind}/${names[extension]}`;
  return '';
}

/** How pictures begin, in hexadecimal. SVG is text, and is shown as text. */
const signatures = {
  'image/png': /^89504e470d0a1a0a/,
  'image/jpeg': /^ffd8ff/,
  'image/gif': /^474946383[79]61/, // GIF87a, GIF89a
  'image/webp': /^52494646.{8}57454250/, // RIFF, a size, WEBP
  'image/avif': /^.{8}66747970617669(66|73)/, // a size, ftypavif or ftypavis
  'image/bmp': /^424d.{8}00000000/, // BM, a size, reserved bytes
  'image/x-icon': /^00000100(?!00)..00/, // with the number of icons
};

/** Returns the media type of a picture by its first bytes; undefined for other data. */
function pictureType(bytes) {
  const beginning = Array.from(bytes.subarray(0, 12), byte => byte.toString(16).padStart(2, '0')).join('');
  return Object.keys(signatures).find(type => signatures[type].test(beginning));
}

/** Reports whether an object may be text, because neither its type nor its name says otherwise. */
export const isText = (key, headers) => !mediaType(key, headers.get('content-type') ?? '');

/** Returns an element that shows the object, or one of its versions if target.query has a versionId. */
export function preview(s3, target, headers, viewer = { enlarge: null, atEnd: false }) {
  const declared = headers.get('content-type') ?? '';
  const type = mediaType(target.key, declared);
  const box = h('div', { class: 'preview' });
  const couldBeHTML = type === 'application/pdf' && !s3.overrides && declared !== type;
  const showIfPicture = bytes => {
    const found = pictureType(bytes);
    if (found) box.replaceChildren(media(s3, target, found));
    return Boolean(found);
  };
  if (couldBeHTML) box.append(h('p', { class: 'dim' }, 'There is no preview of this type.'));
  else if (type) box.append(media(s3, target, type));
  else showText(s3, target, headers, box, viewer, showIfPicture);
  return box;
}

/** Returns the element for a picture, a sound, a video or a PDF file. */
function media(s3, target, type) {
  const name = target.key.split('/').pop();
  const query = { ...target.query, 'response-content-type': type };
  if (type === 'application/pdf') return h('iframe', { src: s3.link({ ...target, query }, valid), title: name });

  query['response-content-disposition'] = 'attachment'; // “Open in a new tab” must not run the scripts of an SVG
  const src = s3.link({ ...target, query }, valid);
  const onerror = event => event.target.replaceWith(h('p', { class: 'dim' }, 'This browser cannot show the object.'));
  if (type.startsWith('image/')) return h('img', { src, alt: name, onerror });
  const player = type.startsWith('audio/') ? 'audio' : 'video';
  return h(player, { src, controls: true, preload: 'metadata', 'aria-label': name, onerror });
}
