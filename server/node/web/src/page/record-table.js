// The table of a topic's records, whose rows open in place.

const headerText = ([name, value]) => [name, value].map(each => {
  const bytes = fromBase64(each?.base64 || '');
  const isCut = bytes.length < each?.size;
  return each === null ? 'null' : (textOf(bytes, isCut) ?? hex(bytes)) + (isCut ? '…' : '');
}).join('=');

/** The headers of a record in a list. One that the search has found comes first, since it may be none of those sent. */
function headersView({headers = [], found, header_count}) {
  const texts = headers.map(headerText);
  const match = found?.header[1];
  const at = match === undefined ? -1 : texts.findIndex(text => text.includes(match));
  const first = at < 0 ? found?.header || [] : texts.splice(at, 1)[0].split(match).flatMap((part, index) => index ? [match, part] : [part]);
  const more = header_count > headers.length && `and ${numberText(header_count - headers.length)} more`;
  return h('pre', {class: 'quiet'}, markedParts(first), first.length && texts.length ? ', ' : '', [...texts.map(text => named(text)), more].filter(Boolean).flatMap((each, index) => index ? [', ', each] : [each]));
}

/** A narrow window leaves out today's date. */
function timeView(ms) {
  const [, date, time] = /^(\S+ )?(.*)$/.exec(timeText(ms));
  return h('span', {class: 'number'}, date && h('span', {class: timeText(Date.now()).startsWith(date) ? 'quiet today' : 'quiet'}, date), time);
}

/** How the keys or the values of a list are shown: their format, and the schema if all of them have the same. */
function partLayout(records, name, chosen) {
  const fields = records.map(record => record[name]).filter(Boolean);
  const format = chosen === 'auto' ? commonFormat(fields) : chosen;
  const schema = fields.length && !(format in DECODERS) ? schemaOf(fields[0]) : null;
  const isShared = schema && fields.every(field => JSON.stringify(schemaOf(field)) === JSON.stringify(schema));
  return {isPresent: fields.length > 0, format, schema: isShared ? schema : null};
}

/**
 * `formats` and `onWritten` are as for `recordView`, and `onOpen` is called when a record is opened. The table's `show`
 * takes the records and the paths of the chosen columns, and its `schemas` names those that all records share.
 */
function recordTable(topic, formats, onOpen, onWritten) {
  const [grid, schemas] = [h('table'), h('span', {id: 'shared-schemas', class: 'bar small quiet'})];
  const empty = h('p', {class: 'empty', id: 'no-records', hidden: true}, 'No records found.');
  /** The view of each open record, which outlives a change of the columns. */
  const opened = new Map();
  const cellsOf = cellReader(topic, () => draw());
  let records = [], paths = [], layout;

  const toggle = (record, control) => {
    const address = {topic, partition: record.partition, offset: record.offset};
    if (!opened.delete(record)) {
      opened.set(record, recordView({...address, topic_id: record.topic_id}, () => [layout.key.format, layout.value.format], onWritten, link(address, 'Link to this record')));
      onOpen();
    }
    control.ariaExpanded = opened.has(record);
    draw();
  };
  const partView = (record, name) => record[name] !== undefined
    && bytesView(record[name], layout[name].format, {found: record.found?.[name], namesSchema: !layout[name].schema});
  const row = (record, cells) => {
    const control = h('button', {type: 'button', class: 'open', 'aria-expanded': String(opened.has(record))}, `${record.partition} @ ${record.offset}`);
    // Neither a link nor the selection of a text opens the record.
    const onclick = ({target}) => (target === control || (!target.closest('a') && getSelection().isCollapsed)) && toggle(record, control);
    const cell = (className, label, content, colspan) => h('td', {class: className, 'data-label': label, colspan}, h('div', null, content));
    const notes = [...recordMarks(record), record.error && h('p', {class: 'problem'}, record.error)];
    return h('tr', {class: 'row', onclick},
      h('th', {scope: 'row'}, control), cell('time', null, timeView(record.timestamp)),
      layout.key.isPresent && cell('key', null, partView(record, 'key')),
      cells ? cells.map((each, at) => cell('cell', paths[at], [...at ? [] : notes, cellView(each)]))
        : cell('value', null, [...notes, record.value !== null && partView(record, 'value')], paths.length || null),
      layout.hasHeaders && cell('headers', null, headersView(record)));
  };
  const drawHead = () => {
    const heading = (label, className) => h('th', {scope: 'col', class: className}, label);
    grid.className = paths.length ? 'of-fields' : '';
    grid.replaceChildren(h('thead', null, h('tr', null,
      heading('Partition @ offset', 'place'), heading('Time'), layout.key.isPresent && heading('Key'),
      paths.length ? paths.map(path => heading(mono(path))) : heading('Value'), layout.hasHeaders && heading('Headers'))), h('tbody', {id: 'records'}));
    schemas.replaceChildren(...[['Keys', layout.key], ['Values', layout.value]].filter(([, part]) => part.schema)
      .map(([label, part]) => h('span', null, `${label}: `, schemaBadge(part.schema))));
  };
  const draw = () => {
    const cells = cellsOf(records, paths);
    const width = grid.tHead.rows[0].cells.length;
    // Of a row, only the cells can change.
    const makers = new Map();
    const entries = records.flatMap((record, at) => {
      const id = `${record.partition}/${record.offset}`;
      makers.set(id, () => row(record, cells[at]));
      if (!opened.has(record)) return [[id, cells[at]]];
      makers.set(`${id} opened`, () => h('tr', {class: 'opened'}, h('td', {colspan: width}, opened.get(record))));
      return [[id, cells[at]], [`${id} opened`, null]];
    });
    keyed(grid.tBodies[0], entries, (_, id) => makers.get(id)());
  };
  const show = (listed, columns, isComplete) => {
    [records, paths] = [listed, [...columns]];
    for (const record of opened.keys()) if (!records.includes(record)) opened.delete(record);
    const [key, value] = formats().map((format, at) => partLayout(records, ['key', 'value'][at], format));
    const [before, hasHeaders] = [layout, records.some(record => record.header_count)];
    layout = {key, value, hasHeaders, paths};
    if (JSON.stringify(layout) !== JSON.stringify(before)) drawHead();
    if (before?.key.format !== key.format || before?.value.format !== value.format) opened.forEach(view => view.draw());
    draw();
    [grid.hidden, empty.hidden] = [records.length === 0, records.length > 0 || !isComplete];
  };
  return Object.assign(h('div', {class: 'listed'}, grid, empty), {show, schemas});
}
