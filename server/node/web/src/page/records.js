// The records of a topic: where to begin, the search, the live tail, and the calls that read them.

/** A search pauses after so many matches, or after so long. */
const SEARCH_MATCHES = 50;
const SEARCH_MS = 60 * 1000;
const TAIL_MS = 500;
/** Rows that are kept; those that came first make room. */
const MAX_ROWS = 500;

const STARTS = [['newest', 'Newest first'], ['oldest', 'Oldest first'], ['offset', 'From an offset'], ['time', 'From a time'], ['tail', 'Live tail']];
const PLACES = [['anywhere', 'Anywhere'], ['key', 'Key'], ['value', 'Value'], ['headers', 'Headers']];

/** A time in the browser's zone, as a datetime-local field takes it; null if no calendar has it. */
function localTime(ms) {
  const date = new Date(ms - new Date(ms).getTimezoneOffset() * 60000);
  return ms < 0 || !(date.getUTCFullYear() <= 9999) ? null : date.toISOString().slice(0, -1);
}

const timeText = ms => localTime(ms)?.replace('T', ' ') ?? (ms === -1 ? 'none' : String(ms));
const timeInput = (id, ms) => input(id, {type: 'datetime-local', step: 'any', value: localTime(ms)?.slice(0, 19), required: true});
const timeField = control => field('Time', control, `in ${Intl.DateTimeFormat().resolvedOptions().timeZone}`);
const timeIn = element => Math.max(0, new Date(element.value).getTime());

/** Shows a labelled field or takes it out of its form. */
function offer(control, isOffered) {
  control.parentElement.hidden = control.disabled = !isOffered;
}

/** `onWritten` is as for `recordView`. */
function recordsCard(topic, query, onWritten) {
  if (about.no_read) return closed('Records');
  const at = query.has('at') ? Number(query.get('at')) : null;
  const start = select('start', STARTS, query.get('start'), () => offerFields());
  const offset = offsetInput('from-offset', start.value === 'offset' ? at : 0);
  const time = timeInput('from-time', start.value === 'time' && at !== null ? at : Date.now() - CHART_MS);
  const partition = wholeInput('partition', {placeholder: 'all', value: query.get('partition')});
  const search = input('search', {type: 'search', 'aria-label': 'Search', value: query.get('search'), placeholder: 'Search: text, or status = FAILED and total > 100'});
  const matchCase = checkbox('match-case', 'match case', query.get('case') === '1', () => form.requestSubmit());
  const place = select('place', PLACES, query.get('in'));
  const [formatLabels, formats] = formatChoices(query, () => draw());
  const wrap = checkbox('wrap', 'wrap lines', query.get('wrap') === '1', isOn => { remember({wrap: isOn ? 1 : null}); draw(); });
  const [columnsButton, columns] = columnChooser(topic, query, () => draw());
  const [problem, status, progress] = [problemLine(), h('span', {id: 'status', class: 'small quiet', role: 'status'}), h('progress', {hidden: true, 'aria-label': 'Progress of the search'})];
  const step = button('step', 'Stop', () => running ? running.abort() : read());
  const more = button('more', 'More', () => running || read());
  const [exportButton, exported] = exportControls(() => {
    if (!form.reportValidity()) return null;
    // The list is to show what the file has.
    if (Object.entries(readForm()).some(([name, value]) => JSON.stringify(value) !== JSON.stringify(asked[name]))) form.requestSubmit();
    return {...asked, cursors: {}};
  });
  const dropped = h('p', {id: 'dropped', class: 'small quiet', role: 'status', hidden: true});
  const warning = h('p', {id: 'search-warning', class: 'problem', role: 'status'});
  // New records would push an open one out of sight.
  const rows = recordTable(topic, formats, () => asked.start === 'tail' && running?.abort(), onWritten);
  let records = [], asked, passed = 0, left = 0, found = 0, isInOrder, isFilter, undecoded, running = null;

  const offerFields = () => { offer(offset, start.value === 'offset'); offer(time, start.value === 'time'); };
  const draw = () => {
    // A record has one line, unless that would hide a match or the layout of JSON.
    rows.classList.toggle('lines', !(wrap.control.checked || asked.search || formats()[1] === 'json'));
    rows.show(records, columns.chosen, Boolean(asked.cursors) && (asked.start === 'tail' || !left));
    columns.offer(records);
  };
  const tell = state => {
    const isTail = asked.start === 'tail';
    const counts = isTail ? `${plural(found, 'record')}${left ? `, ${numberText(left)} skipped to keep up` : ''}`
      : asked.search ? `${numberText(found)} found in ${numberText(passed)} of ${plural(passed + left, 'offset')}`
        : `${plural(found, 'record')}${left ? `, ${plural(left, 'offset')} to go` : ''}`;
    const how = !asked.search || !asked.cursors ? '' : isFilter ? ', by a filter on JSON' : ', as a text search';
    say(status, `${state}${counts}${how}${undecoded ? `. Some records were searched only as bytes (${undecoded})` : ''}${isInOrder ? '' : '. The records are in the order found, not in timestamp order.'}`);
    progress.hidden = !asked.search || isTail;
    progress.max = passed + left || 1;
    progress.value = passed + left ? passed : Number(Boolean(asked.cursors));
    say(step, running ? 'Stop' : isTail ? 'Resume' : asked.search ? 'Search on' : 'More');
    say(more, records.length < MAX_ROWS ? 'More' : 'More, in place of the first rows');
    dropped.hidden = found === records.length;
    say(dropped, `The list holds ${MAX_ROWS} rows, so it has dropped the ${isTail ? 'oldest' : 'first'} ${plural(found - records.length, 'record')}.`);
    const isOver = !running && !isTail && asked.cursors && !left && !problem.textContent;
    if (isOver && [step, more].includes(document.activeElement)) byId('show').focus({preventScroll: true});
    more.hidden = Boolean(isOver) || isTail || !records.length;
    step.hidden = Boolean(isOver);
  };

  /** Makes calls until there is a page of records, or until it is stopped. */
  async function read() {
    const own = running = withinVisit();
    const [isTail, began, before] = [asked.start === 'tail', Date.now(), found];
    const doing = isTail ? 'Following: ' : asked.search ? 'Searching: ' : 'Reading: ';
    tell(doing);
    while (!own.signal.aborted) {
      try {
        const answer = await call('records', asked, own.signal);
        Object.assign(asked, {cursors: answer.cursors, topic_id: answer.topic_id});
        for (const record of answer.records) record.topic_id = answer.topic_id;
        isFilter = answer.is_filter;
        say(warning, answer.search_warning ?? '');
        undecoded ||= asked.search && answer.undecoded;
        isInOrder &&= answer.in_order || isTail || answer.records.length === 0 || Object.keys(answer.cursors).length === 1;
        const problems = Object.entries(answer.problems);
        say(problem, problems.length ? `${plural(problems.length, 'partition')} could not be read. Partition ${problems[0].join(': ')}` : '');
        records = isTail ? [...answer.records, ...records].slice(0, MAX_ROWS) : [...records, ...answer.records].slice(-MAX_ROWS);
        [found, passed, left] = [found + answer.records.length, passed + answer.passed, answer.left + (isTail ? left : 0)];
        draw();
        const isEnough = found - before >= (asked.search ? SEARCH_MATCHES : 1) || Date.now() - began >= SEARCH_MS;
        if (!isTail && (isEnough || !left || !answer.passed)) break;
        tell(doing);
      } catch (error) {
        if (own.signal.aborted) break;
        say(problem, error.message);
        if (!isTail || error.status < 500) break;
      }
      if (isTail) await pause(TAIL_MS).then(untilVisible);
    }
    if (running !== own) return;
    running = null;
    tell(own.signal.aborted ? 'Stopped: ' : '');
    own.abort();
  }

  const readForm = () => {
    const from = {oldest: 'earliest', offset: {offset: numberIn(offset)}, time: {time: timeIn(time)}}[start.value];
    return {
      topic, partition: numberIn(partition), start: from ? {from} : start.value,
      search: search.value ? toBase64(utf8(search.value)) : null, search_in: place.value, ignore_case: !matchCase.control.checked,
    };
  };
  const begin = event => {
    event?.preventDefault();
    asked = readForm();
    if (event) {
      const {from} = asked.start;
      remember({start: start.value, at: from?.offset ?? from?.time, partition: asked.partition, search: search.value || null, in: search.value ? place.value : null, case: asked.ignore_case ? null : 1});
    }
    running?.abort();
    [records, passed, left, found, isInOrder, undecoded] = [[], 0, 0, 0, true, null];
    say(problem, '');
    say(warning, '');
    draw();
    read();
  };
  const options = [field('Look in', place), matchCase, field('Start', start), field('Offset', offset), timeField(time), field('Partition', partition)];
  const form = h('form', {class: 'controls', onsubmit: begin},
    search, options, h('button', {id: 'show', type: 'submit', class: 'primary'}, 'Show'), disclosure('options', 'Options'));
  const display = h('div', {class: 'bar push'}, formatLabels, wrap, exportButton, columnsButton);
  // A phone shows these on demand.
  for (const option of [...options, display]) option.classList.add('option');
  offerFields();
  begin();
  const element = h('section', {class: 'card records', 'aria-label': 'Records'},
    form, h('div', {class: 'bar progress'}, step, progress, status, rows.schemas, display), columns, problem, warning, exported, dropped, rows, more);
  element.refresh = () => asked.start === 'tail' || begin();
  return element;
}
