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

/** Reports whether an object may be text, because neither its type nor its name says otherwise. */
export const isText = (key, headers) => !mediaType(key, headers.get('content-type') ?? '');

/** Returns an element that shows the object, or one of its versions if target.query has a versionId. */
export function preview(s3, target, headers, viewer = { enlarge: null, atEnd: false }) {
  const declared = headers.get('content-type') ?? '', type = mediaType(target.key, declared), name = target.key.split('/').pop();
  const box = h('div', { class: 'preview' });
  const frame = type === 'application/pdf';
  if (frame && !s3.overrides && declared !== type) { // it could be HTML
    box.append(h('p', { class: 'dim' }, 'There is no preview of this type.'));
    return box;
  }
  const query = { ...target.query, 'response-content-type': type };
  if (!frame) query['response-content-disposition'] = 'attachment'; // “Open in a new tab” must not run the scripts of an SVG
  const src = type && s3.link({ ...target, query }, valid);
  const failed = () => box.replaceChildren(h('p', { class: 'dim' }, 'This browser cannot show the object.'));
  switch (type.split('/')[0]) {
    case 'image': box.append(h('img', { src, alt: name, onerror: failed })); break;
    case 'audio': box.append(h('audio', { src, controls: true, preload: 'metadata', 'aria-label': name, onerror: failed })); break;
    case 'video': box.append(h('video', { src, controls: true, preload: 'metadata', 'aria-label': name, onerror: failed })); break;
    case 'application': box.append(h('iframe', { src, title: name })); break;
    default: showText(s3, target, headers, box, viewer);
  }
  return box;
}
