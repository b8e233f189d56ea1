// The bytes of a key, a value or a header as text, JSON or hex.

const FORMATS = [['auto', 'Best fit'], ['text', 'Text'], ['json', 'JSON'], ['hex', 'Hex']];
const MAX_HEX_BYTES = 64 * 1024;
/** Deeper JSON is indented no further, or its size would grow with the square of its depth. */
const MAX_INDENT = 20;

const fromBase64 = text => Uint8Array.from(atob(text), character => character.charCodeAt(0));
const toBase64 = bytes => btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''));
const utf8 = text => new TextEncoder().encode(text);
const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join(' ');

function fromHex(text, what) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error(`${what}: pairs of hex digits are expected.`);
  return Uint8Array.from(digits.match(/../g) || [], pair => parseInt(pair, 16));
}

function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const letters = Array.from(line, byte => byte >= 32 && byte < 127 ? String.fromCharCode(byte) : '.').join('');
    lines.push(`${at.toString(16).padStart(6, '0')}  ${hex(line).padEnd(47)}  ${letters}`);
  }
  return lines.join('\n');
}

/** The text, or null if the bytes are none. Where they are cut off, they may end within a character. */
function textOf(bytes, isCut) {
  try {
    const text = new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(bytes, {stream: isCut});
    return /[\0-\x08\x0b\x0c\x0e-\x1f]/.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** Indents JSON, or gives null if the text is none. Only blanks change: parsing would round numbers beyond 2^53. */
function indented(text) {
  try {
    JSON.parse(text);
  } catch {
    return null;
  }
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(Math.min(depth, MAX_INDENT))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g, token => {
    if (token === '{' || token === '[') return depth++, token + newLine();
    if (token === '}' || token === ']') return depth--, newLine() + token;
    return token === ',' ? token + newLine() : token === ':' ? ': ' : token[0] === '"' ? token : token.replace(/\s/g, '');
  });
}

/** Confluent's serializers write a zero byte and the schema's id in four bytes before the data. */
function schemaId(bytes) {
  const id = bytes.length >= 5 && bytes[0] === 0 ? new DataView(bytes.buffer).getInt32(1) : 0;
  return id > 0 ? id : null;
}

/** A field of a record in a format. `isWhole` is for the record's own page, where there is room. */
function bytesView(given, format, isWhole) {
  if (given === null) return h('span', {class: 'quiet'}, 'null');
  if (given.size === 0) return h('span', {class: 'quiet'}, 'empty');
  const shown = given.decoded && format !== 'hex' ? given.decoded : given;
  const all = fromBase64(shown.base64);
  const schema = given.decoded ? null : schemaId(all);
  const bytes = schema && format !== 'hex' ? all.subarray(5) : all;
  let length = all.length;
  const text = format === 'hex' ? null : textOf(bytes, length < shown.size);
  const json = text !== null && (format === 'json' || (format === 'auto' && isWhole)) ? indented(text) : null;
  let content = json ?? text ?? (format === 'text' ? new TextDecoder().decode(bytes) : null);
  const isHex = content === null;
  if (isHex) {
    length = Math.min(length, isWhole ? MAX_HEX_BYTES : 64);
    content = (isWhole ? hexDump : hex)(all.subarray(0, length));
  }
  const isCut = length < shown.size;
  const marks = [
    schema && badge('info', '', `schema id ${schema}`),
    shown !== given && badge('', '', 'decoded'),
    isHex && format !== 'hex' && badge('', '', 'hex'),
    format === 'json' && json === null && !isCut && badge('warn', '', 'not JSON'),
    isCut && badge('', '', `first ${sizeText(length)} of ${sizeText(shown.size)}`),
  ].filter(Boolean);
  const isDump = isHex && isWhole;
  return h('div', {class: 'bytes'}, marks.length ? h('div', {class: 'marks'}, marks) : null,
    h('pre', {class: isDump ? 'dump' : null, tabindex: isDump ? 0 : null}, content, isCut && !isDump ? '…' : null));
}
