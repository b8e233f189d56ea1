// One record in full: opened within a list, or on a page of its own.

const KINDS = {
  committed: ['good', '✓', 'committed'], aborted: ['bad', '✕', 'aborted'], unstable: ['warn', '▲', 'not stable yet'],
  'commit marker': ['info', '', 'commit marker'], 'abort marker': ['info', '', 'abort marker'], control: ['info', '', 'control'],
};

const recordMarks = record => [KINDS[record.kind] && badge(...KINDS[record.kind]), record.value === null && badge('warn', '', 'tombstone')].filter(Boolean);

/** A page that is neither on localhost nor on HTTPS has no `navigator.clipboard`. */
async function copyText(text) {
  if (navigator.clipboard) return navigator.clipboard.writeText(text);
  const oncopy = event => {
    event.clipboardData.setData('text/plain', text);
    event.preventDefault();
  };
  document.addEventListener('copy', oncopy);
  const isDone = document.execCommand('copy');
  document.removeEventListener('copy', oncopy);
  if (!isDone) throw new Error('The browser does not allow it.');
}

function copyButton(what, text, problem) {
  const label = h('span', {'aria-live': 'polite'}, 'Copy');
  const copy = () => copyText(text()).then(() => say(label, 'Copied'), error => say(problem, `The ${what} was not copied. ${error.message}`));
  return h('button', {type: 'button', class: 'copy', onclick: copy, onblur: () => say(label, 'Copy')}, label, h('span', {class: 'hidden'}, ` the ${what}`));
}

/** How much Base64 of a header's name or value is drawn at first. A record can have megabytes of headers. */
const HEADER_PREVIEW = 128;

/** The name or the value of a header, with a button for the rest of a long one. */
function headerView(given, format, problem) {
  const preview = bytesView(given && {...given, base64: given.base64.slice(0, HEADER_PREVIEW)}, format);
  if (!preview.isCut) return preview;
  const showAll = () => {
    const whole = bytesView(given, format, {isWhole: true});
    element.replaceChildren(whole, h('div', {class: 'bar'}, whole.wholeText && copyButton('header', whole.wholeText, problem)));
    element.focus({preventScroll: true});
  };
  const element = h('div', {tabindex: -1}, preview, h('div', {class: 'bar'}, button(null, 'Show all', showAll)));
  return element;
}

const definitions = (className, pairs) => h('dl', {class: className}, pairs.filter(Boolean).flatMap(([name, value]) => [h('dt', null, name), h('dd', null, value)]));

const recordFacts = record => definitions('facts small', [
  record.key === null && ['Key', 'null'],
  ['Time', [h('span', {class: 'number'}, timeText(record.timestamp)), ` ${record.timestamp_type}`]],
  record.producer_id && ['Producer', `${record.producer_id}, epoch ${record.producer_epoch}`],
  ['Leader epoch', numberText(record.leader_epoch)],
  ['Compression', record.compression ?? 'unknown'],
]);

/**
 * Reads the record at `address` and shows it. `formats` gives those of the key and the value, and `draw` applies a change
 * of them. `onWritten` gets the topic, the partition and the offset of a record that was sent again.
 */
function recordView(address, formats, onWritten, links) {
  const [problem, content] = [problemLine(), h('div', {class: 'parts'}, h('p', {class: 'small quiet'}, 'Reading …'))];
  let record;
  const download = async name => {
    try {
      const blob = await (await send('download', {...address, topic_id: record.topic_id, key: name === 'key'})).blob();
      saveFile(blob, `${address.topic}-${address.partition}-${address.offset}.${name}`);
    } catch (error) {
      say(problem, error.message);
    }
  };
  const section = (name, label, tools, ...children) =>
    h('div', {class: `part part-${name}`}, h('div', {class: 'bar'}, h('h3', null, label), tools), children);
  const part = (name, label, format) => {
    const view = bytesView(record[name], format, {isWhole: true});
    const tools = record[name]?.size > 0 && [view.querySelector('.marks'), h('span', {class: 'bar push'},
      view.wholeText && copyButton(name, view.wholeText, problem),
      h('button', {type: 'button', class: 'download', onclick: () => download(name)}, `Download ${sizeText(record[name].size)}`))];
    return section(name, label, tools, view);
  };
  const sendAgain = async () => {
    try {
      const written = await produce(address.topic, record);
      if (written) onWritten(written);
    } catch (error) {
      say(problem, error.message);
    }
  };
  const draw = () => {
    if (!record) return;
    const [keyFormat, format] = formats();
    const headerFormat = ['text', 'hex'].includes(format) ? format : 'auto';
    const {headers, header_count} = record;
    const marks = recordMarks(record);
    content.replaceChildren(headers ? part('value', 'Value', format) : '', h('div', {class: 'beside'},
      h('div', {class: 'bar'}, headers && !about.no_write && button(null, 'Send again', sendAgain, 'primary change again'), marks, links),
      record.key && part('key', 'Key', keyFormat),
      header_count > 0 && section('headers', 'Headers', null,
        definitions('headers', headers.map(([name, value]) => [headerView(name, 'text', problem), headerView(value, headerFormat, problem)])),
        header_count > headers.length && note(`and ${plural(header_count - headers.length, 'more header')}`)),
      recordFacts(record)));
  };
  call('record', address, visit.signal).then(answer => {
    record = answer;
    say(problem, record.error || '');
    draw();
  }, error => {
    say(problem, error.message);
    content.replaceChildren();
  });
  return Object.assign(h('div', {class: 'record'}, problem, content), {draw});
}

/** The selects of the key's and the value's format, which the address keeps. */
function formatChoices(query, onChange) {
  const choice = (id, name) => select(id, FORMATS, query.get(name), event => { remember({[name]: event.target.value}); onChange(); });
  const [keys, values] = [choice('key-format', 'key'), choice('format', 'format')];
  return [[h('label', {class: 'small'}, 'Keys', keys), h('label', {class: 'small'}, 'Values', values)], () => [keys.value, values.value]];
}

/** Says on the page of `topic` where a record was written. `show` takes its topic, partition and offset. */
function writtenLine(topic) {
  const element = h('p', {id: 'done', class: 'done', role: 'status'});
  element.show = written => {
    element.replaceChildren('Written: ', link(written, `${written.topic === topic ? '' : `${written.topic}, `}partition ${written.partition}, offset ${written.offset}`));
    element.lastChild.focus();
  };
  return element;
}

function recordPage(query) {
  const address = {topic: query.get('topic'), partition: Number(query.get('partition')), offset: Number(query.get('offset'))};
  const heading = title('Record', `${address.topic}-${address.partition} @ ${address.offset}`);
  if (about.no_read) return [heading, closed('Record')];
  const [choices, formats] = formatChoices(query, () => view.draw());
  const done = writtenLine(address.topic);
  const view = recordView(address, formats, done.show);
  const from = {topic: address.topic, partition: address.partition, start: 'offset', at: address.offset};
  const element = h('section', {class: 'card records fixed', 'aria-label': 'Record'},
    h('header', null, topicLink(address.topic), link(from, 'Browse from this record'), h('div', {class: 'bar push'}, choices)), view);
  // The view says why there is no such topic.
  call('topic', {name: address.topic, skip: NO_PARTITIONS}, visit.signal).then(topic => element.classList.toggle('fixed', topic.internal), () => {});
  return [heading, done, element];
}
