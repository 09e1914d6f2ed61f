// The icon of an object in a list. Listings have no content types, so it goes by the name.

import { icon } from './dom.js';

const kinds = Object.entries({
  image: /\.(png|jpe?g|gif|webp|avif|svg|bmp|ico|tiff?|heic)$/i,
  media: /\.(mp[34]|m4[av]|og[gav]|opus|wav|flac|aac|webm|mov|mkv)$/i,
  archive: /\.(zip|t?gz|tar|bz2|xz|zst|7z|rar|jar)$/i,
  table: /\.([ct]sv|parquet|orc|avro|xlsx?|ods)$/i,
  braces: /\.(jsonl?|ndjson|xml|ya?ml|toml|html?|css|js|py|go|sh|sql)$/i,
  text: /\.(txt|log|md|pdf|docx?|odt)$/i,
});

export const fileIcon = key => icon(kinds.find(([, names]) => names.test(key))?.[0] ?? 'file');
