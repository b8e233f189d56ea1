// Protobuf without its schema: fields by their numbers, as `protoc --decode_raw` shows them.

const MAX_PROTOBUF_DEPTH = 20;
/** Bytes that have a larger field number are more likely something else, unless the user says that they are Protobuf. */
const MAX_LIKELY_FIELD = 2000n;

/** A reader of varints and runs of bytes. It throws a RangeError at the end. */
function wireReader(bytes) {
  let at = 0;
  const take = (length, mayBeCut) => {
    if (at + length > bytes.length && !mayBeCut) throw new RangeError();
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

/** The fields as [number, text or fields], or null if the bytes are no message. Cut bytes may end within a field. */
function protobufFields(bytes, isCut, isGuess, depth = 0) {
  const [reader, fields] = [wireReader(bytes), []];
  const fixed = length => {
    const view = viewOf(reader.take(length));
    const real = length === 8 ? view.getFloat64(0, true) : view.getFloat32(0, true);
    return isLikelyReal(real) ? realText(real, length) : String(length === 8 ? view.getBigInt64(0, true) : view.getInt32(0, true));
  };
  // The wire does not say whether this is a string, a message or bytes.
  const delimited = () => {
    const length = Number(reader.varint());
    const inner = reader.take(length, isCut);
    const isInnerCut = inner.length < length;
    const text = textOf(inner, isInnerCut);
    const mayBeMessage = depth < MAX_PROTOBUF_DEPTH && (text === null || text.startsWith('\n'));
    return (mayBeMessage && protobufFields(inner, isInnerCut, true, depth + 1)) || (text === null ? `0x${hex(inner).replaceAll(' ', '')}` : JSON.stringify(text));
  };
  const readers = {0: () => String(BigInt.asIntN(64, reader.varint())), 1: () => fixed(8), 2: delimited, 5: () => fixed(4)};
  try {
    while (reader.rest().length) {
      const tag = reader.varint();
      const [number, read] = [tag >> 3n, readers[tag & 7n]];
      if (!read || number === 0n || number > (isGuess ? MAX_LIKELY_FIELD : 2n ** 29n)) return null;
      fields.push([number, read()]);
    }
  } catch (error) {
    if (!(isCut && error instanceof RangeError)) return null;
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
function protobufText(bytes, {hasSchema, isCut, isGuess, isWhole}) {
  const reader = wireReader(bytes);
  try {
    for (let indexes = hasSchema ? reader.varint() >> 1n : 0n; indexes > 0n; indexes--) reader.varint();
  } catch {
    return null;
  }
  const fields = protobufFields(reader.rest(), isCut, isGuess);
  return fields && fieldsText(fields, isWhole ? '' : null);
}
