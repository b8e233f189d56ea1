// Fields of JSON values as columns of the list of records. A column is a path, such as `total.cents` or `items[0].sku`.

const MAX_COLUMNS = 30;
const MAX_CELL_CHARACTERS = 200;
/** Limits on the fields that are offered. */
const [MAX_OFFERED, MAX_OFFERED_DEPTH] = [300, 8];
/** So many values that a list has only the beginning of are read whole to find fields to offer. */
const WHOLE_SAMPLES = 3;

/** The JSON of a key or a value as {text, isCut}, or null if it has none. */
function jsonOf(given) {
  if (!given) return null;
  const shown = given.decoded ?? given;
  const bytes = fromBase64(shown.base64);
  const isCut = bytes.length < shown.size;
  const text = textOf(!given.decoded && schemaId(bytes) ? bytes.subarray(5) : bytes, isCut);
  return text !== null && /^\s*[[{]/.test(text) && isJson(text, isCut) ? {text, isCut} : null;
}

/** The members of an object or an array, each with its path. A path has no comma, so that the address can list paths. */
function pathsIn(text, start, parent) {
  const step = (quoted, index) => {
    if (quoted === undefined) return `[${index}]`;
    const name = isJson(quoted) ? JSON.parse(quoted) : quoted;
    return /^[\p{L}\p{N}_$@-]+$/u.test(name) ? `${parent && '.'}${name}` : `[${JSON.stringify(name).replaceAll(',', '\\u002c')}]`;
  };
  return membersOf(text, start).map((member, index) => ({...member, path: parent + step(member.name, index)}));
}

/** Adds the paths of a value's fields to the set `paths`. An array is offered whole, and with its first item. */
function addPaths(paths, text, start = text.search(/\S/), parent = '', depth = 0) {
  for (const member of pathsIn(text, start, parent).slice(0, text[start] === '[' ? 1 : MAX_OFFERED)) {
    if (paths.size >= MAX_OFFERED) return;
    const goesDeeper = hasMembers(text, member.start) && depth < MAX_OFFERED_DEPTH;
    if (!goesDeeper || text[member.start] === '[') paths.add(member.path);
    if (goesDeeper) addPaths(paths, text, member.start, member.path, depth + 1);
  }
}

/** The beginning of the JSON at `path`, '' if there is no such field, or undefined if the text is cut off too early to tell. */
function fieldAt(json, path) {
  const {text, isCut} = json;
  // The columns of a record share one pass over each object.
  const membersIn = ({start, path}) => (json.members ??= {})[start] ??= pathsIn(text, start, path);
  let member = {start: text.search(/\S/), path: ''};
  for (let depth = 0; member && member.path !== path; depth++) {
    const isOnTheWay = each => path.startsWith(each.path) && /^($|[.[])/.test(path.slice(each.path.length));
    const isWhole = !isCut || member.end !== undefined;
    member = hasMembers(text, member.start) && depth <= MAX_INDENT && membersIn(member).find(isOnTheWay);
    if (!member) return isWhole ? '' : undefined;
  }
  const found = text.slice(member.start, member.end);
  if (found.length > MAX_CELL_CHARACTERS) return detached(found.slice(0, MAX_CELL_CHARACTERS)) + '…';
  return member.end === undefined ? undefined : detached(found);
}

/** A copy of a slice, which would otherwise keep the whole text in memory. */
const detached = slice => [...slice].join('');

/** `cell` is what `fieldAt` gives, or an error. */
function cellView(cell) {
  if (cell instanceof Error) return h('span', {class: 'badge warn', title: cell.message}, cell.short ?? 'not read');
  if (!cell) return h('span', {class: 'quiet'}, cell === '' ? '–' : '…');
  if (hasMembers(cell, 0)) return h('pre', null, coloured(cell));
  const isText = cell[0] === '"' && cell !== '""';
  return h('pre', {class: jsonClass(cell[0])}, !isText ? cell : isJson(cell) ? JSON.parse(cell) : cell.slice(1));
}

/** The whole JSON of a listed record's value, as far as the console reads one. */
async function wholeJson(topic, {partition, offset, topic_id}, signal) {
  const whole = await call('record', {topic, topic_id, partition, offset}, signal);
  return jsonOf(whole.value);
}

/**
 * Gives the cells of a record in some columns, or null if its value is no JSON. A list has only the beginning of a long
 * value. If that lacks a field, the value is read whole, one at a time, and `onRead` is called.
 */
function cellReader(topic, onRead) {
  const {signal} = visit;
  const known = new WeakMap();
  let waiting = [], isReading = false;
  const readWaiting = async () => {
    isReading = true;
    while (waiting.length && !signal.aborted) {
      const [record, paths] = waiting.shift();
      const json = await wholeJson(topic, record, signal).catch(error => error);
      const tooLarge = Object.assign(new Error('The console reads the first MiB of a value.'), {short: 'too large'});
      for (const path of paths) known.get(record).set(path, json instanceof Error ? json : json ? fieldAt(json, path) ?? tooLarge : '');
      onRead();
    }
    isReading = false;
  };
  const cellsOf = (record, paths) => {
    const json = paths.some(path => !known.get(record)?.has(path)) && known.get(record) !== null && jsonOf(record.value);
    if (!known.has(record)) known.set(record, json ? new Map() : null);
    const cells = known.get(record);
    if (!cells) return null;
    for (const path of paths) if (!cells.has(path)) cells.set(path, fieldAt(json, path));
    const missing = paths.filter(path => cells.get(path) === undefined);
    if (missing.length) waiting.push([record, missing]);
    return paths.map(path => cells.get(path));
  };
  return (records, paths) => {
    waiting = [];
    const rows = records.map(record => paths.length ? cellsOf(record, paths) : null);
    if (!isReading) readWaiting();
    return rows;
  };
}

/** The button "Columns" and its panel. `panel.chosen` has the paths, and `panel.offer` takes the records of the list. */
function columnChooser(topic, query, onChange) {
  const {signal} = visit;
  const chosen = [...new Set(query.get('columns')?.split(',').filter(Boolean))].slice(0, MAX_COLUMNS);
  const [paths, sampled, choices] = [new Set(), new WeakSet(), h('div', {class: 'choices'})];
  const nothing = h('p', {class: 'small quiet'}, 'No value in the list is a JSON object or array.');
  let records = [], wholeSamples = 0;
  const change = edit => {
    edit();
    remember({columns: chosen.join() || null});
    draw();
    onChange();
  };
  const choice = path => h('label', {class: 'choice'}, h('input', {
    type: 'checkbox', value: path, onchange: () => change(() => chosen.includes(path) ? chosen.splice(chosen.indexOf(path), 1) : chosen.push(path)),
  }), mono(path));
  const draw = () => {
    say(control, chosen.length ? `Columns (${chosen.length})` : 'Columns');
    for (const path of panel.hidden ? [] : chosen) paths.add(path);
    keyed(choices, [...paths].map(path => [path, path]), choice);
    for (const box of choices.querySelectorAll('input')) {
      box.checked = chosen.includes(box.value);
      box.disabled = !box.checked && chosen.length === MAX_COLUMNS;
    }
    [nothing.hidden, reset.hidden] = [paths.size > 0, paths.size === 0];
  };
  const offer = (listed = records) => {
    records = listed;
    for (const record of panel.hidden ? [] : records.filter(each => !sampled.has(each))) {
      sampled.add(record);
      const json = jsonOf(record.value);
      if (json) addPaths(paths, json.text);
      if (!json?.isCut || wholeSamples++ >= WHOLE_SAMPLES) continue;
      // A record that is gone by now only has no fields to offer.
      wholeJson(topic, record, signal).then(whole => { if (whole) addPaths(paths, whole.text); draw(); }, () => wholeSamples--);
    }
    draw();
  };
  const reset = button('whole-values', 'Show whole values', () => change(() => chosen.splice(0)));
  const panel = h('div', {id: 'column-choices', class: 'bar', role: 'group', 'aria-label': 'Fields to show as columns', hidden: true}, choices, nothing, reset);
  const control = disclosure('columns', 'Columns', isOpen => { panel.hidden = !isOpen; offer(); });
  draw();
  return [control, Object.assign(panel, {chosen, offer})];
}
