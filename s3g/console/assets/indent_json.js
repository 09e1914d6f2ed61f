// Indenting JSON. Only white space changes: JSON.stringify would round large numbers, drop repeated keys and
// reorder numeric ones.

const tokens = /"(?:[^"\\]|\\.?)*"?|\{\s*\}|\[\s*\]|[{}[\],:]|[^"{}[\],:]+/gs;
const longest = 2 << 20; // characters; deep nesting makes the result grow with the square of the text

export function isJSON(text) {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

/** Indents one JSON object or array, or the beginning of one. It returns other texts as they are. */
export function indentJSON(text) {
  let result = '';
  let depth = 0;
  const newLine = () => '\n' + '  '.repeat(depth);
  for (const [spaced] of text.matchAll(tokens)) {
    const token = spaced.trim();
    if (!token) continue;
    const opens = token === '{' || token === '[';
    const isOutside = result ? depth === 0 : !opens;
    if (isOutside || result.length > longest) return text;
    if (opens) {
      depth++;
      result += token + newLine();
    } else if (token === '}' || token === ']') {
      depth--;
      result += newLine() + token;
    } else if (token === ',') result += token + newLine();
    else result += token === ':' ? ': ' : token;
  }
  return result || text;
}
