// The dialog that writes a record: a new one, or an earlier one again.

/** The console's limit on a request. */
const MAX_REQUEST_BYTES = 2 << 20;
/** The record is checked against its schemas after this pause in typing. */
const CHECK_MS = 400;

/** The beginnings of the headers that end in `topic` and `partition`: of share groups, Spring, and Spring's retry topics. */
const DEAD_LETTER_HEADERS = ['__dlq.errors.', 'kafka_dlt-original-', 'kafka_original-'];

/** The topic and the partition that a dead letter came from; the partition may be unknown. The latest kind of header counts. Spring adds its own at each step, so of one kind the first does. */
function deadLetterOrigin(headers) {
  const bytesOf = wanted => fromBase64(headers.find(([name]) => headerName(name) === wanted)?.[1]?.base64 ?? '');
  const indexOf = prefix => headers.findIndex(([name]) => headerName(name) === `${prefix}topic`);
  for (const prefix of [...DEAD_LETTER_HEADERS].sort((one, other) => indexOf(other) - indexOf(one))) {
    const [topic, bytes] = [textOf(bytesOf(`${prefix}topic`)), bytesOf(`${prefix}partition`)];
    const digits = /^\d+$/.exec(textOf(bytes) ?? '')?.[0];
    if (topic) return {topic, partition: digits ?? (bytes.length === 4 ? viewOf(bytes).getInt32(0) : null)};
  }
  return null;
}

/** Why the page does not have the bytes that are needed to send this record again; nothing if it has. */
function whyNotAgain({key, value, headers, header_count}) {
  return whyCut('key', key) || whyCut('value', value)
    || (header_count > headers.length && `the console has only ${headers.length} of its ${numberText(header_count)} headers`);
}

/** The fields of the `part` "key" or "value". `subjects` are the topic's, or null without a registry. */
function partFields(part, label, subjects, given, tell, options) {
  const showExample = async () => {
    try {
      const {json} = await call('example', schema.chosen());
      bytes.text.value = indented(json);
      bytes.text.dispatchEvent(new Event('input', {bubbles: true}));
    } catch (error) {
      tell('warn', error.message);
    }
  };
  const schema = subjects && schemaFields(part, subjects[part], given?.schema, showExample);
  const bytes = bytesField(`new-${part}`, label, given, {...options, schema, ...subjects?.[part] && {first: 'schema'}});
  const element = h('div', {class: 'entry'}, h('div', {class: 'bar'}, h('b', null, label), bytes.format), schema, bytes.text);
  return {...bytes, element, prepare: () => given === undefined && subjects?.[part] && showExample()};
}

/** Asks before it writes a tombstone, or a record that consumers may fail at. Gives where it was written, if it was. */
async function writeRecord(record) {
  if (utf8(JSON.stringify(record)).length > MAX_REQUEST_BYTES - 100) throw new Error('The console writes records of up to about 1.5 MB. Use highwater produce.');
  let written = null;
  const write = async unless_warned => {
    const {warnings, ...place} = await requestChange('produce', {...record, unless_warned});
    if ('offset' in place) return written = {topic: record.topic, ...place};
    const content = [...warnings.map(text => h('p', null, named(text))), note('Consumers that use the schema registry may fail at this record until they skip it.')];
    return dialog('Write this record anyway?', content, 'Write it anyway', () => write(false), true);
  };
  if (record.value !== null) await write(true);
  else await dialog('Write a tombstone?', h('p', null, 'In a compacted topic, a tombstone deletes all earlier records with its key.'), 'Write the tombstone', () => write(true), true);
  return written;
}

/**
 * Opens the dialog, with the key, the headers and the value of the record `earlier` if there is one. Gives the topic,
 * the partition and the offset of the record that was written, if one was.
 */
async function produce(topic, earlier) {
  const reason = earlier && whyNotAgain(earlier);
  if (reason) throw new Error(`This record cannot be sent again from here: ${reason}. Use highwater consume --json and highwater produce --json.`);
  if (earlier && !earlier.key && !earlier.value && earlier.headers.some(([name]) => headerName(name) === '__dlq.errors.offset')) {
    throw new Error('This dead letter has no copy of its record. Open the record that its headers name, and send that again.');
  }
  const {signal} = visit;
  const origin = (earlier && deadLetterOrigin(earlier.headers)) ?? {topic, partition: earlier?.partition};
  const subjects = about.has_schemas ? await call('topic-subjects', {name: origin.topic}, signal).catch(error => ({problem: error.message})) : null;
  const verdict = h('p', {id: 'verdict', role: 'status'});
  const tell = (kind, text) => say(Object.assign(verdict, {className: `small ${kind}`}), text);
  const key = partFields('key', 'Key', subjects, earlier?.key, tell, {first: 'null', nullText: 'Null (no key)', emptyIsNull: true});
  const value = partFields('value', 'Value', subjects, earlier?.value, tell, {rows: 6, nullText: 'Null (tombstone)'});
  const headers = headerFields(earlier?.headers ?? []);
  const target = input('new-topic', {required: true, value: origin.topic});
  const targetName = () => target.value.trim();
  let isPartitionChosen = false;
  const partition = wholeInput('new-partition', {placeholder: 'by the key', oninput: () => { isPartitionChosen = true; }});
  await Promise.all([key.prepare(), value.prepare()]);
  if (signal.aborted || byId('new-value')) return null;

  const read = () => {
    const [[keyBytes, key_schema], [valueBytes, value_schema]] = [key.read(), value.read()];
    const topic_id = targetName() === topic ? earlier?.topic_id : null;
    return {topic: targetName(), topic_id, partition: numberIn(partition), key: keyBytes, key_schema, value: valueBytes, value_schema, headers: headers.read()};
  };
  const comparison = h('p', {id: 'comparison', role: 'status'});
  const compare = () => {
    const parts = Object.entries({key, value, headers});
    const names = test => parts.filter(([, part]) => test(part)).map(([name]) => `the ${name}`).join(' and ');
    const [changed, mixed] = [names(part => !part.isUnchanged()), names(part => part.losesLineEnds())];
    const unchosen = key.format.value === 'null' ? 'in any partition' : 'where the key chooses the partition';
    comparison.className = `small ${changed ? 'warn' : 'info'}`;
    say(comparison, [
      changed ? `Differs from the original in ${changed}.` : 'Has the same bytes as the original.',
      mixed && `The mixed line ends in ${mixed} all become LF; edit as Hex to keep them.`,
      `Goes to ${targetName()}, ${partition.value === '' ? unchosen : `partition ${partition.value}`}.`,
    ].filter(Boolean).join(' '));
  };
  let edits = 0;
  const check = async () => {
    const edit = ++edits;
    // The origin's partition says nothing of another key or another topic.
    if (earlier && !isPartitionChosen) partition.value = key.isUnchanged() && targetName() === origin.topic ? origin.partition : '';
    if (earlier) compare();
    if (verdict.matches('.good')) tell('', '');
    await pause(CHECK_MS);
    if (edit !== edits || !content.isConnected) return;
    // The browser names such a field when the form is submitted.
    if (content.querySelector(':invalid')) return tell('', '');
    try {
      const record = read();
      const schemas = [record.key_schema, record.value_schema].filter(Boolean).map(schema => schema.subject);
      if (!schemas.length || schemas.includes('')) return tell('', '');
      const {problem, warnings} = await call('check-record', record);
      if (edit === edits) tell(problem ? 'bad' : warnings.length ? 'warn' : 'good', problem ?? (warnings.join(' ') || `✓ Fits ${schemas.join(' and ')}`));
    } catch (error) {
      if (edit === edits) tell('warn', `Not checked. ${error.message}`);
    }
  };
  const content = h('div', {class: 'produce', oninput: check, onchange: event => event.target.matches('select') && check()},
    subjects?.problem && h('p', {class: 'problem'}, subjects.problem),
    h('div', {class: 'pair'}, earlier && field('Topic', target), field('Partition', partition)), key.element, value.element, headers);
  value.text.autofocus = true;
  if (!verdict.textContent) check();
  let written = null;
  const write = async () => Boolean(written = await writeRecord(read()));
  await dialog(earlier ? `Send ${topic}-${earlier.partition} @ ${earlier.offset} again` : `Produce a record to ${topic}`, content, 'Produce', write, false, [comparison, verdict]);
  return written;
}
