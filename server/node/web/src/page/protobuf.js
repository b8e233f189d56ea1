// Protobuf without its schema: fields by their numbers, as `protoc --decode_raw` shows them.

const MAX_PROTOBUF_DEPTH = 20;
/** Unless the user says that bytes are Protobuf, they must look like it: small field numbers, which ascend if the end is cut off. */
const [MAX_LIKELY_FIRST_FIELD, MAX_LIKELY_FIELD] = [15n, 2000n];

/** A reader of varints and runs of bytes. It throws a RangeError at the end. */
function wireReader(bytes) {
  let at = 0;
  const take = length => {
    if (at + length > bytes.length) throw new RangeError();
    return bytes.subarray(at, at += length);
  };
  const varint = () => {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      const [byte] = take(1);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw new SyntaxError();
  };
  return {take, varint, rest: () => bytes.subarray(at)};
}

/** The fields as [number, text or fields], or null if the bytes are no message. `missing` more bytes were cut off. */
function protobufFields(bytes, missing, isGuess, depth = 0) {
  const [reader, fields] = [wireReader(bytes), []];
  const fixed = length => {
    const view = viewOf(reader.take(length));
    const real = length === 8 ? view.getFloat64(0, true) : view.getFloat32(0, true);
    return isLikelyReal(real) ? realText(real, length) : String(length === 8 ? view.getBigInt64(0, true) : view.getInt32(0, true));
  };
  // The wire does not say whether this is a string, a message or bytes.
  const delimited = () => {
    const length = Number(reader.varint());
    const cut = Math.max(0, length - reader.rest().length);
    if (cut > missing) throw new SyntaxError();
    const inner = reader.take(length - cut);
    const text = textOf(inner, cut > 0);
    const mayBeMessage = depth < MAX_PROTOBUF_DEPTH && (text === null || text.startsWith('\n'));
    const read = (mayBeMessage && protobufFields(inner, cut, false, depth + 1)) || (text !== null && JSON.stringify(text));
    // Any bytes can pass for the beginning of one long field.
    if (!read && isGuess && cut && cut < missing && !fields.length) throw new SyntaxError();
    return read || `0x${hex(inner).replaceAll(' ', '')}`;
  };
  const readers = {0: () => String(BigInt.asIntN(64, reader.varint())), 1: () => fixed(8), 2: delimited, 5: () => fixed(4)};
  try {
    while (reader.rest().length) {
      const tag = reader.varint();
      const [number, read, last] = [tag >> 3n, readers[tag & 7n], fields.at(-1)?.[0]];
      const [least, most] = !isGuess ? [1n, depth ? MAX_LIKELY_FIELD : 2n ** 29n] : last ? [missing ? last : 1n, MAX_LIKELY_FIELD] : [1n, MAX_LIKELY_FIRST_FIELD];
      if (!read || number < least || number > most) return null;
      fields.push([number, read()]);
    }
  } catch (error) {
    if (!(missing && error instanceof RangeError)) return null;
  }
  return fields.length ? fields : null;
}

/** In one line, or with `indent` in one for each field. */
function fieldsText(fields, indent) {
  const inner = indent === null ? null : `${indent}  `;
  const nested = value => indent === null ? `{${fieldsText(value, null)}}` : `{\n${fieldsText(value, inner)}\n${indent}}`;
  return fields.map(([number, value]) => `${indent ?? ''}${number}: ${Array.isArray(value) ? nested(value) : value}`).join(indent === null ? ', ' : '\n');
}

/** The text of a message, or null. After a schema id, Confluent's serializer first says which of the schema's messages it is. */
function protobufText(bytes, {hasSchema, missing, isGuess, isWhole}) {
  // A count and so many indexes, each doubled. Avro begins with a length and letters here, which are not so small.
  const [reader, prefix] = [wireReader(bytes), []];
  try {
    while (hasSchema && prefix.length <= (prefix[0] ?? 0n) / 2n) prefix.push(reader.varint());
  } catch {
    return null;
  }
  if (isGuess && (prefix.length > 4 || prefix.some(number => number % 2n || number >= 32n))) return null;
  const fields = protobufFields(reader.rest(), missing, isGuess);
  return fields && fieldsText(fields, isWhole ? '' : null);
}
