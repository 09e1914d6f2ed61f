// The stream of requests: the latest failures, and then what "mc admin trace" sees, as rows.

import { S3 } from './s3.js';

const maxSilence = 20_000; // milliseconds; the gateway sends an empty line every five seconds

/** Calls opened, and then received for each entry, until the stream ends. Throws if it is refused or breaks. */
export async function readTrace(s3, signal, opened, received) {
  // Only a signature for the empty region tells the admin API from a bucket named minio. Open mode accepts any key.
  const admin = new S3('', s3.secure, s3.user ?? { accessKey: 'console', secretKey: 'any-secret' });
  const connection = new AbortController();
  const end = () => connection.abort();
  signal.addEventListener('abort', end, { signal: connection.signal });
  addEventListener('pagehide', end, { signal: connection.signal }); // the browser may keep the page for its Back button
  let watchdog = setTimeout(end, maxSilence);
  try {
    const response = await admin.send('GET',
      { bucket: 'minio', key: 'admin/v3/trace', query: { 'ozone-rows': '' }, signal: connection.signal });
    opened();
    const reader = response.body.pipeThrough(new window.TextDecoderStream()).getReader();
    for (let unfinished = ''; ;) {
      const { value, done } = await reader.read();
      if (done) return;
      clearTimeout(watchdog);
      watchdog = setTimeout(end, maxSilence);
      const lines = (unfinished + value).split('\n');
      unfinished = lines.pop();
      for (const line of lines.filter(Boolean)) received(JSON.parse(line));
    }
  } finally {
    clearTimeout(watchdog);
    end();
  }
}
