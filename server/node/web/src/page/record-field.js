// The fields of the dialog that writes a record. A field that shows bytes of an earlier record sends those very bytes
// until it is edited, whatever a text area or an encoder would make of them.

/** A larger text would make its field slow. */
const MAX_EDITED_BYTES = 128 * 1024;

const isComplete = given => !given || fromBase64(given.base64).length === given.size;

/** The text of a key, a value or a header in a format, or null if it has none in that format. */
function spelling(given, format) {
  if (!given || format === 'null') return given === null && format === 'null' ? '' : null;
  if (format === 'schema') return given.schema && isComplete(given.decoded) ? indented(textOf(fromBase64(given.decoded.base64)) ?? '') : null;
  return format === 'hex' ? hex(fromBase64(given.base64)) : textOf(fromBase64(given.base64));
}

/**
 * A text area with the select of its format. `given` is what an earlier record had, or undefined. `schema` has the fields
 * for the format 'schema'. The result's `read` gives the bytes in Base64, and the schema that is to encode them.
 * With `emptyIsNull`, deleting the text selects null.
 */
function bytesField(id, label, given, {rows = 1, first = 'text', schema, nullText = 'Null', emptyIsNull} = {}) {
  const formats = [schema && ['schema', 'JSON by a schema'], ['text', 'Text'], ['hex', 'Hex'], ['null', nullText]].filter(Boolean);
  const text = h('textarea', {id, rows, spellcheck: 'false', 'aria-label': label});
  const format = select(`${id}-format`, formats, first);
  const state = () => JSON.stringify([format.value, text.value, format.value === 'schema' && schema.chosen()]);
  const earlierText = given && spelling(given, 'text');
  const lineEnds = new Set(earlierText?.match(/\r\n|\r|\n/g));
  let unchanged, shownText, whyNotShown;
  /** Bytes that have no text in the format, or too much, leave the text area empty. */
  const showGiven = () => {
    const spelled = spelling(given, format.value);
    whyNotShown = spelled === null ? 'not in this format' : Math.max(given?.size, spelled.length / 3) > MAX_EDITED_BYTES && 'too large to edit';
    text.value = whyNotShown ? '' : spelled;
    [unchanged, shownText] = [state(), text.value];
  };
  const offerFields = () => {
    schema?.offer(format.value === 'schema');
    text.disabled = format.value === 'null' && text.value !== '';
    text.placeholder = format.value === 'null' ? 'null'
      : whyNotShown && state() === unchanged ? `${sizeText(given.size)}, ${whyNotShown}. It is sent as it is, unless you type here.` : 'empty';
  };
  format.ariaLabel = `Format: ${label}`;
  format.addEventListener('change', () => {
    // Choosing a schema for plain JSON asks to have it encoded.
    const isToEncode = format.value === 'schema' && !given?.schema && text.value !== '' && isJson(earlierText ?? '');
    if (given && text.value === shownText && format.value !== 'null' && !isToEncode) showGiven();
    offerFields();
  });
  text.addEventListener('input', () => {
    if (format.value === 'null') format.value = schema?.chosen().subject ? 'schema' : 'text';
    else if (!text.value && emptyIsNull) format.value = 'null';
    offerFields();
  });
  if (given !== undefined) {
    [format.value] = formats.find(([name]) => spelling(given, name) !== null);
    showGiven();
  }
  offerFields();
  const isUnchanged = () => state() === unchanged;
  const read = () => {
    if (format.value === 'null') return [null, null];
    if (isUnchanged()) return [given.base64, null];
    // A text area turns every line end into LF.
    const typed = lineEnds.size === 1 ? text.value.replaceAll('\n', ...lineEnds) : text.value;
    return [toBase64(format.value === 'hex' ? fromHex(typed, label) : utf8(typed)), format.value === 'schema' ? schema.chosen() : null];
  };
  const losesLineEnds = () => lineEnds.size > 1 && format.value === 'text' && !isUnchanged();
  return {text, format, isUnchanged, losesLineEnds, read};
}

/** Fields that choose the schema of the `part` "key" or "value". `own` is the topic's subject for it, and `given` an earlier record's schema. */
function schemaFields(part, own, given, onExample) {
  const subject = input(`new-${part}-subject`, {value: given?.subject ?? own?.name, required: true, oninput: () => element.offer(true)});
  const version = wholeInput(`new-${part}-version`, {min: 1, placeholder: 'latest', value: given?.is_deleted ? null : given?.version});
  const message = input(`new-${part}-message`, {placeholder: 'first', value: given?.message});
  const element = h('div', {class: 'schema-fields', role: 'group', 'aria-label': `Schema of the ${part}`},
    field('Subject', subject), field('Version', version), field('Protobuf message', message), button(`new-${part}-example`, 'Example', onExample),
    given?.is_deleted && h('p', {class: 'reason small quiet'}, `The original's version ${given.version} is deleted, so edited JSON needs another.`));
  const hasMessages = () => subject.value.trim() !== own?.name || own.latest?.type === 'PROTOBUF' || Boolean(given?.message);
  element.offer = isOffered => {
    element.hidden = subject.disabled = version.disabled = !isOffered;
    offer(message, isOffered && hasMessages());
  };
  element.chosen = () => ({subject: subject.value.trim(), version: numberIn(version), message: (hasMessages() && message.value.trim()) || null});
  return element;
}

/** A header's name, or null if it is not UTF-8. */
function headerName({base64}) {
  try {
    return new TextDecoder('utf-8', {fatal: true, ignoreBOM: true}).decode(fromBase64(base64));
  } catch {
    return null;
  }
}

/** Why the page does not have the bytes of this key, value or header; nothing if it has. */
const whyCut = (what, given) => !isComplete(given) && `the console has only the first ${sizeText(fromBase64(given.base64).length)} of a ${what} of ${sizeText(given.size)}`;

const whyNotHeader = ([name, value]) => whyCut('name', name) || whyCut('value', value) || (headerName(name) === null && 'its name is not UTF-8');

/** The fields of one header, which may be an earlier record's. `read` gives its name, and its value in Base64. */
function editedHeader(id, [givenName, givenValue] = []) {
  const original = givenName && headerName(givenName);
  const name = input(`${id}-name`, {'aria-label': 'Name of a header', placeholder: 'name', value: original, required: !givenName});
  const value = bytesField(id, 'Value of a header', givenValue);
  const shownName = givenName && name.value;
  return {
    fields: [name, value.text, value.format],
    isUnchanged: () => name.value === shownName && value.isUnchanged(),
    losesLineEnds: value.losesLineEnds,
    read: () => [name.value === shownName ? original : name.value, value.read()[0]],
  };
}

/** As `editedHeader`, for one that can only be removed. */
function unsendableHeader([name], reason) {
  const text = `The header ${new TextDecoder().decode(fromBase64(name.base64)).slice(0, 64)} cannot be sent again`;
  return {
    fields: [h('p', {class: 'problem'}, named(`${text}: ${reason}.`))],
    isUnchanged: () => true,
    losesLineEnds: () => false,
    read: () => { throw new Error(`${text}. Remove it.`); },
  };
}

/** A row for each header, in order. `given` are those of an earlier record. `read` gives [name, value in Base64] for each. */
function headerFields(given) {
  const rows = h('div', {id: 'new-headers'});
  let made = 0;
  const addRow = header => {
    const reason = header && whyNotHeader(header);
    const {fields, ...methods} = reason ? unsendableHeader(header, reason) : editedHeader(`new-header-${made++}`, header);
    const remove = () => {
      row.remove();
      add.focus();
      rows.dispatchEvent(new Event('input', {bubbles: true}));
    };
    const row = h('div', {class: 'header-fields'}, fields, h('button', {type: 'button', 'aria-label': 'Remove this header', onclick: remove}, '✕'));
    rows.append(Object.assign(row, methods));
    return fields[0];
  };
  const add = button('add-header', 'Add a header', () => addRow().focus());
  given.forEach(header => addRow(header));
  return Object.assign(h('div', {class: 'entry', role: 'group', 'aria-label': 'Headers'}, h('div', {class: 'bar'}, h('b', null, 'Headers'), add), rows), {
    isUnchanged: () => rows.children.length === given.length && [...rows.children].every(row => row.isUnchanged()),
    losesLineEnds: () => [...rows.children].some(row => row.losesLineEnds()),
    read: () => [...rows.children].map(row => row.read()),
  });
}
