// Reading the beginning or the end of an object as text, also if it is compressed.

const textLimit = 256 << 10;

// The end of compressed data is known only after unpacking all of it. The console gives up at these sizes.
const packedLimit = 16 << 20;
const unpackedLimit = 64 << 20;
const tooLarge = 'This compressed object is too large to show its end. Download it instead.';
const damaged = 'This browser cannot unpack the whole object. Download it instead.';

/**
 * Reads the beginning of an object, or with atEnd its end. headers are those of its HEAD. The result has:
 * - text, which is null for other data, and its charset
 * - bytes: what the text was decoded from
 * - whole: whether that is all of the object
 * - unpacked: whether the object is compressed
 */
export async function readText(s3, target, headers, atEnd = false) {
  const part = await readPart(s3, target, headers, atEnd);
  const cutStart = atEnd && !part.whole;
  const cutEnd = !atEnd && !part.whole;
  return { ...part, ...decode(cutStart ? fromWholeLine(part.bytes) : part.bytes, cutEnd) };
}

async function readPart(s3, target, headers, atEnd) {
  if (headers.get('content-length') === '0') return { bytes: new Uint8Array(), whole: true, unpacked: false };

  // Browsers cannot decode a range of a response with a Content-Encoding. So ask for the stored bytes if the
  // console may and can unpack them, and otherwise for no range.
  const encoding = headers.get('content-encoding') ?? '';
  if (/gzip/i.test(encoding) && s3.overrides) {
    target = { ...target, query: { ...target.query, 'response-content-encoding': 'identity' } };
  } else if (/\b(gzip|br|zstd|deflate)\b/i.test(encoding)) {
    return readUnpacked((await s3.send('GET', target)).body, atEnd);
  }

  const first = await readRange(s3, target, `0-${textLimit - 1}`);
  const isGzip = first.bytes[0] === 0x1f && first.bytes[1] === 0x8b;
  const needsMore = atEnd && !first.whole;
  if (!isGzip) return needsMore ? readRange(s3, target, `-${textLimit}`) : first;
  if (needsMore && first.total > packedLimit) throw new Error(tooLarge);
  const packed = needsMore ? await readRange(s3, target, `0-${packedLimit - 1}`) : first;
  return readUnpacked(gunzip(packed.bytes), atEnd);
}

async function readRange(s3, target, range) {
  const response = await s3.send('GET', { ...target, headers: { range: `bytes=${range}` } });
  const bytes = new Uint8Array(await response.arrayBuffer());
  const total = Number(response.headers.get('content-range')?.split('/')[1] ?? bytes.length);
  return { bytes, total, whole: bytes.length === total, unpacked: false };
}

function gunzip(bytes) {
  const step = 1024; // the browser unpacks each piece at once, to as much as a thousand times its size
  let at = 0;
  const pull = controller => {
    controller.enqueue(bytes.subarray(at, at + step));
    at += step;
    if (at >= bytes.length) controller.close();
  };
  return new ReadableStream({ pull }).pipeThrough(new DecompressionStream('gzip'));
}

/** Returns the first or the last bytes of a stream, which may be endless. */
async function readUnpacked(stream, atEnd) {
  const reader = stream.getReader();
  const chunks = [];
  let kept = 0;
  let total = 0;
  let ended = false;
  try {
    while (total <= (atEnd ? unpackedLimit : textLimit)) {
      const { value, done } = await reader.read();
      ended = done;
      if (ended) break;
      chunks.push(value);
      kept += value.length;
      total += value.length;
      while (atEnd && kept - chunks[0].length >= textLimit) kept -= chunks.shift().length;
    }
    await reader.cancel();
  } catch {
    if (atEnd || !total) throw new Error(damaged); // otherwise, what has been read is still the beginning
  }
  if (atEnd && !ended) throw new Error(tooLarge);
  const all = new Uint8Array(await new Blob(chunks).arrayBuffer());
  const bytes = atEnd ? all.subarray(-textLimit) : all.subarray(0, textLimit);
  return { bytes, whole: ended && total <= textLimit, unpacked: true };
}

/** Drops the rest of a line that was cut; of a very long line, only the rest of a character. */
function fromWholeLine(bytes) {
  const newline = bytes.subarray(0, 4096).indexOf(0x0a);
  const beginsCharacter = byte => (byte & 0xc0) !== 0x80;
  return bytes.subarray(newline >= 0 ? newline + 1 : Math.max(0, bytes.findIndex(beginsCharacter)));
}

/** Decodes UTF-8, or else Windows-1252, which Excel writes. With cutEnd, the last character may be incomplete. */
function decode(bytes, cutEnd) {
  const text = new TextDecoder().decode(bytes, { stream: cutEnd });
  if (!text.includes('\ufffd')) return { text: text.includes('\0') ? null : text, charset: 'UTF-8' };

  // Any bytes are valid Windows-1252, so only control characters tell other data from text.
  const isBinary = bytes.some(byte => byte < 0x20 && !'\t\n\f\r\x1b'.includes(String.fromCharCode(byte)));
  const isMostlyUTF8 = text.match(/[\u0080-\ufffc]/g)?.length > text.match(/\ufffd/g).length;
  const charset = isMostlyUTF8 ? 'UTF-8' : 'Windows-1252';
  return { text: isBinary ? null : new TextDecoder(charset).decode(bytes, { stream: cutEnd }), charset };
}
