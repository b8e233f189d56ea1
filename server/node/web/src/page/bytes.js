// The bytes of a key, a value or a header as text, JSON, a number, Protobuf or hex.

const FORMATS = [['auto', 'Best fit'], ['text', 'Text'], ['json', 'JSON'], ['integer', 'Integer'], ['double', 'Double'], ['uuid', 'UUID'], ['protobuf', 'Protobuf'], ['hex', 'Hex']];
const MAX_HEX_BYTES = 64 * 1024;

function fromBase64(text) {
  const characters = atob(text);
  return new Uint8Array(characters.length).map((_, at) => characters.charCodeAt(at));
}

const toBase64 = bytes => btoa(Array.from(bytes, byte => String.fromCharCode(byte)).join(''));
const utf8 = text => new TextEncoder().encode(text);
const hex = bytes => Array.from(bytes, byte => byte.toString(16).padStart(2, '0')).join(' ');

function fromHex(text, what) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error(`${what}: enter pairs of hex digits.`);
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

const viewOf = bytes => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Confluent's serializers write a zero byte and the schema's id in four bytes before the data. Eight bytes are more likely a number. */
function schemaId(bytes) {
  const id = bytes.length >= 5 && bytes.length !== 8 && bytes[0] === 0 ? viewOf(bytes).getInt32(1) : 0;
  return id > 0 ? id : null;
}

/** The schema that a key or a value names, as {id, subject, version, message}, or null. Only a decoded one has a subject. */
function schemaOf(given) {
  const id = given.schema_id ?? (given.decoded ? null : schemaId(fromBase64(given.base64)));
  return id === null ? null : {id, ...given.schema};
}

const schemaBadge = ({id, subject, version, message}) => subject === undefined ? badge('info', '', `schema id ${id}`)
  : h('a', {class: 'badge info', href: addressOf({subject, version}), title: `schema id ${id}`}, named(`${subject} v${version}${message ? `, ${message}` : ''}`));

/** The bits of a count, a time or most ids, read as a double, are a number far outside this range. */
const isLikelyReal = real => Math.abs(real) >= 1e-9 && Math.abs(real) < 1e15;

/** A float has the fewest digits that are the same float, as in Java. */
function realText(real, length) {
  const shortest = length === 4 && [1, 2, 3, 4, 5, 6, 7, 8, 9].map(digits => Number(real.toPrecision(digits))).find(near => Math.fround(near) === real);
  return String(shortest || real);
}

/**
 * For each binary format, [name, text] of the bytes in it, or nothing if they are not in it. Kafka's serializers write
 * numbers big-endian. That of UUIDs writes text; other programs write the 16 bytes.
 */
const DECODERS = {
  integer: bytes => {
    const [name, read] = {2: ['Short', 'getInt16'], 4: ['Integer', 'getInt32'], 8: ['Long', 'getBigInt64']}[bytes.length] || [];
    return name && [name, String(viewOf(bytes)[read](0))];
  },
  double: bytes => {
    const [name, read] = {4: ['Float', 'getFloat32'], 8: ['Double', 'getFloat64']}[bytes.length] || [];
    return name && [name, realText(viewOf(bytes)[read](0), bytes.length)];
  },
  uuid: bytes => bytes.length === 16 && ['UUID', hex(bytes).replaceAll(' ', '').replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')],
  protobuf: (bytes, how) => {
    const text = protobufText(how.hasSchema ? bytes.subarray(5) : bytes, how);
    return text && ['Protobuf', text];
  },
};

/** The binary formats that bytes which are no text may be in, the likeliest first. */
function likelyFormats(bytes) {
  // Nearly every message begins with its field 1, and hardly any number with these bytes.
  const message = [0x08, 0x0a].includes(bytes[0]) ? ['protobuf'] : [];
  if (bytes.length === 8 && isLikelyReal(viewOf(bytes).getFloat64(0))) return [...message, 'double'];
  const isUuid = bytes.length === 16 && bytes[8] >> 6 === 2 && bytes[6] >> 4 >= 1 && bytes[6] >> 4 <= 8;
  return [...message, 'integer', ...isUuid ? ['uuid'] : [], 'protobuf'];
}

/**
 * The format of numbers that most of these fields seem to be in, if they all have one size; otherwise 'auto'. Looked at
 * alone, some Longs pass for Doubles, and some Integers for text.
 */
function commonFormat(fields) {
  const given = fields.filter(Boolean);
  if (![2, 4, 8].includes(given[0]?.size) || given.some(field => field.size !== given[0].size)) return 'auto';
  const guesses = given.filter(field => !('schema_id' in field || field.undecoded)).map(field => fromBase64(field.base64)).map(bytes => textOf(bytes) === null && likelyFormats(bytes)[0]);
  return ['integer', 'double'].find(format => 2 * guesses.filter(guess => guess === format).length > given.length) || 'auto';
}

/** Every second part is a match of the search. */
const markedParts = parts => parts.map((part, at) => at % 2 ? h('mark', null, part) : part);

/**
 * A field of a record in a format. `isWhole` is for an open record, and `found` is the search's excerpt of the field. If
 * the page has all of the field, the element's `wholeText` gives the text to copy.
 */
function bytesView(given, format, {isWhole = false, found = [], namesSchema = true} = {}) {
  if (given === null) return h('span', {class: 'quiet'}, 'null');
  const unexpected = given.expected_subject && badge('warn', '▲', 'no schema');
  if (given.size === 0) return h('span', null, unexpected, h('span', {class: 'quiet'}, 'empty'));
  const hasSchema = 'schema_id' in given;
  const shown = given.decoded && format !== 'hex' && !(hasSchema && format in DECODERS) ? given.decoded : given;
  const all = fromBase64(shown.base64);
  const schema = given.decoded && !hasSchema ? null : schemaId(all);
  const bytes = schema && format !== 'hex' ? all.subarray(5) : all;
  let length = all.length;
  const text = format === 'hex' ? null : textOf(bytes, length < shown.size);
  const how = {hasSchema: Boolean(schema), missing: shown.size - length, isGuess: format === 'auto', isWhole};
  const candidates = format in DECODERS ? [format] : how.isGuess && text === null ? likelyFormats(all).filter(each => !given.undecoded || each === 'protobuf') : [];
  const [kind, decoded] = candidates.reduce((first, each) => first || DECODERS[each](all, how), null) || [];
  const showsJson = text !== null && ['auto', 'json'].includes(format) && (length === shown.size ? isJson(text) : !isWhole && isJson(text, true));
  let content = decoded ?? (showsJson && format === 'json' && !isWhole ? indented(text) : null) ?? text ?? (format === 'text' ? new TextDecoder().decode(bytes) : null);
  const isHex = content === null;
  if (isHex) {
    length = Math.min(length, isWhole ? MAX_HEX_BYTES : 64);
    content = (isWhole ? hexDump : hex)(all.subarray(0, length));
  }
  const isExcerpt = found.length > 0 && text !== null && !kind && shown === (hasSchema ? given.decoded : given);
  const isCut = length < shown.size && !isExcerpt;
  const isNot = format === 'json' ? !showsJson && length === shown.size : format in DECODERS && !kind && format !== 'uuid';
  const isPlain = kind && kind !== 'Protobuf';
  const reason = given.undecoded || (!(isPlain && (format !== 'auto' || kind === 'UUID')) && given.maybe_plain);
  const marks = [
    unexpected,
    namesSchema && (hasSchema || schema) && !isPlain && schemaBadge(schemaOf(given)),
    shown !== given && !hasSchema && badge('', '', 'decoded'),
    kind && badge('', '', kind),
    isHex && format !== 'hex' && badge('', '', 'hex'),
    isNot && badge('warn', '', `not ${FORMATS.find(([name]) => name === format)[1]}`),
    isCut && badge('', '', isWhole ? `first ${sizeText(length)} of ${sizeText(shown.size)}` : sizeText(shown.size)),
  ].filter(Boolean);
  let parts = [content];
  if (isExcerpt) parts = [schema ? found[0].replace(/^\0[^{["]*/, '') : found[0], ...found.slice(1)];
  // What was decoded has other offsets than the bytes, so the match is looked for again.
  else if (found.length) parts = content.includes(found[1]) ? content.split(found[1]).flatMap((part, at) => at ? [found[1], part] : [part]) : ['', content];
  const isDump = isHex && isWhole;
  const isTree = showsJson && isWhole;
  const pieces = isTree ? jsonTree(text) : isWhole ? longText(content) : showsJson && !found.length ? coloured(content) : markedParts(parts);
  const element = h('div', {class: 'bytes'}, marks.length ? h('div', {class: 'marks'}, marks) : null,
    h('pre', {class: isDump ? 'dump' : isTree ? 'tree' : null, tabindex: isDump ? 0 : null}, pieces, isCut && !isDump ? '…' : null),
    isWhole && unexpected && h('p', {class: 'reason small quiet'}, 'Consumers that expect a schema of ', link({subject: given.expected_subject}, given.expected_subject), ' cannot read this.'),
    reason && h('p', {class: 'reason small quiet'}, isPlain ? 'Not decoded with a schema: ' : 'Not decoded: ', named(reason)));
  if (all.length === shown.size) element.wholeText = () => isHex ? hex(all) : isTree ? indented(text) : content;
  return Object.assign(element, {isCut});
}
