// The responses to listings of objects and versions. A search reads thousands of them, and a DOM for each would take
// most of its time. The gateway escapes every "<" in a value, so the tags can be found in the text.

const entities = { lt: '<', gt: '>', amp: '&', quot: '"', apos: "'" };

const decode = text => text.replace(/&(?:#(\w+)|(\w+));/g,
  (_, number, name) => number ? String.fromCodePoint(Number('0' + number)) : entities[name]);

/** Returns the text of the first element with a name, "" if there is none. */
export function valueOf(xml, name) {
  const tag = `<${name}>`;
  const at = xml.indexOf(tag);
  return at < 0 ? '' : decode(xml.slice(at + tag.length, xml.indexOf('<', at + 1)));
}

/** Returns the folders and the objects of a response. */
export function entriesOf(xml) {
  const isListing = /<\/List\w+Result>\s*$/.test(xml.slice(-100));
  if (!isListing) throw new Error('The response of the server is not a list of objects.');
  const folders = [];
  const objects = [];
  for (const [, kind, inner] of xml.matchAll(/<(Contents|Version|DeleteMarker|CommonPrefixes)\b[^>]*>(.*?)<\/\1>/gs)) {
    if (kind === 'CommonPrefixes') folders.push(valueOf(inner, 'Prefix'));
    else objects.push(objectOf(kind, inner));
  }
  return { folders, objects };
}

const objectOf = (kind, xml) => ({
  key: valueOf(xml, 'Key'),
  size: Number(valueOf(xml, 'Size')),
  modified: valueOf(xml, 'LastModified'),
  version: valueOf(xml, 'VersionId'),
  latest: valueOf(xml, 'IsLatest') === 'true',
  deleted: kind === 'DeleteMarker',
});
