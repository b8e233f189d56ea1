// Renders the playground: one lane of records for each broker, the lesson, the produce responses and the events.

const CELLS = 12, CELLS_ON_A_PHONE = 6, EPOCH_COLOURS = 6;
const token = new URLSearchParams(location.search).get('token') || '';

const processBadges = {
  running: null,
  starting: () => badge('info', '…', 'starting'),
  frozen: () => badge('warn', '❄', 'frozen'),
  down: () => badge('bad', '✕', 'down'),
};

function roleBadge(broker) {
  if (broker.role === 'none') return badge('', '', 'no replica');
  if (broker.role === 'leader') return badge('info', '★', 'leader');
  if (broker.eligible && !broker.in_sync) return badge('info', '☆', 'eligible');
  return broker.in_sync ? badge('good', '✓', 'in sync') : badge('warn', '▲', 'out of sync');
}

function recordCell(offset, record, broker, old) {
  const classes = old ? 'old' : '';
  const hw = broker.high_watermark;
  const mark = hw !== null && offset === hw - 1 ? ' hw' : '';
  if (!record) return h('li', {class: classes + mark}, h('div', {class: 'record gap'}, h('small', null, offset), h('span', {class: 'hidden'}, ' nothing')));
  const [, epoch, value] = record;
  const committed = hw !== null && offset < hw;
  const kind = `record in e${epoch % EPOCH_COLOURS}${committed ? '' : ' open'}${value.startsWith('dirty') ? ' dirty' : ''}${value.length > 5 ? ' long' : ''}`;
  return h('li', {class: classes + mark, title: `offset ${offset}, leader epoch ${epoch}: ${value}`},
    h('div', {class: kind}, h('small', null, offset), h('b', null, value), h('small', null, `e${epoch}`),
      h('span', {class: 'hidden'}, committed ? ' committed' : ' not committed')));
}

function logStrip(broker, last) {
  const end = Math.max(CELLS, last), start = end - CELLS;
  const records = new Map(broker.tail.map(record => [record[0], record]));
  const own = broker.log_end_offset;
  const label = `Log of broker ${broker.id}: ends at ${numberText(own)}, high watermark ${numberText(broker.high_watermark)}`;
  if (own !== null && start > 0 && own <= start) {
    return h('ol', {class: 'log', 'aria-label': label}, h('li', {class: 'behind'}, `${numberText(last - own)} records behind, its log ends at ${numberText(own)}`));
  }
  const cells = [];
  for (let offset = start; offset < start + CELLS; offset++) {
    const old = offset < last - CELLS_ON_A_PHONE || offset >= Math.max(last, CELLS_ON_A_PHONE);
    const record = records.get(offset);
    cells.push(recordCell(offset, record, broker, old));
  }
  return h('ol', {class: 'log', 'aria-label': label}, cells);
}

const isCutOff = (links, id) => links.filter(link => link.cut && (link.from === id || link.to === id)).length >= 6;

function tool(label, id, action) {
  return h('button', {type: 'button', 'aria-label': `${label} broker ${id}`, onclick: () => act(action)}, label);
}

function tools({id, process, console, isolated, slow}) {
  const down = process === 'down';
  return h('div', {class: 'tools', role: 'group', 'aria-label': `Broker ${id}`},
    down ? tool('Start', id, {do: 'start', broker: id}) : tool('Kill', id, {do: 'kill', broker: id}),
    down ? null : process === 'frozen' ? tool('Thaw', id, {do: 'thaw', broker: id}) : tool('Freeze', id, {do: 'freeze', broker: id}),
    isolated ? tool('Reconnect', id, {do: 'reconnect', broker: id}) : down ? null : tool('Cut off', id, {do: 'isolate', broker: id}),
    down ? null : tool(slow ? 'Quicken' : 'Slow', id, {do: 'slow', broker: id, slow: !slow}),
    process === 'running' ? h('a', {href: `http://127.0.0.1:${console}/?view=cluster`, target: '_blank', rel: 'noopener', 'aria-label': `Console of broker ${id}`}, 'Console') : null);
}

function who({broker, isolated, cuts, slow}) {
  const process = processBadges[broker.process];
  const {believes} = broker;
  return h('div', null, h('div', {class: 'who'}, h('h3', null, `Broker ${broker.id}`), roleBadge(broker), process && process(),
    cuts ? badge('warn', '✂', isolated ? 'cut off' : `${cuts} ${cuts === 1 ? 'link' : 'links'} cut`) : null,
    slow ? badge('warn', '⧗', 'slow') : null,
    h('span', {class: 'offsets'},
      h('span', null, h('abbr', {title: 'log end offset'}, 'LEO'), ' ', h('b', {class: 'leo'}, numberText(broker.log_end_offset))),
      h('span', null, h('abbr', {title: 'high watermark'}, 'HW'), ' ', h('b', {class: 'high'}, numberText(broker.high_watermark)), broker.old_high_watermark ? ' (last known)' : null))),
  believes && h('p', {class: 'small'}, badge('warn', '▲', 'out of date'),
    ` Believes that ${believes.leader === broker.id ? 'it leads' : believes.leader === null ? 'nobody leads' : `broker ${believes.leader} leads`} in leader epoch ${believes.leader_epoch}.`));
}

/** Redraws each part of a lane separately, so that arriving records do not replace its buttons. */
function drawLane(broker, links, last) {
  const id = broker.id;
  let item = byId(`lane-${id}`);
  if (!item) {
    item = h('li', {id: `lane-${id}`, 'data-broker': id}, h('div'), h('div'), h('div'));
    byId('lanes').append(item);
  }
  item.className = `lane ${broker.role} ${broker.process}`;
  const isolated = isCutOff(links, id);
  const slow = links.some(link => link.slow && link.to === id);
  // A cut link to a fully isolated broker is shown only in that broker's lane.
  const cuts = links.filter(link => link.cut && (link.from === id || link.to === id)
    && (isolated || !isCutOff(links, link.from === id ? link.to : link.from))).length;
  const {tail, console, process, ...facts} = broker;
  const [head, log, foot] = item.children;
  keyed(head, [[0, {broker: {...facts, process}, isolated, cuts, slow}]], who);
  keyed(log, broker.role === 'none' && !tail.length ? [] : [[0, {broker: {id, tail, log_end_offset: facts.log_end_offset, high_watermark: facts.high_watermark}, last}]],
    row => logStrip(row.broker, row.last));
  keyed(foot, [[0, {id, process, console, isolated, slow}]], tools);
}

function summary(partition) {
  const fact = (kind, label, value) => h('span', {class: `badge ${kind}`}, `${label} `, h('b', null, value));
  const set = ids => `{${[...ids].sort().join(', ')}}`;
  const eligible = partition.eligible.length > 0 && fact('info', 'eligible', set(partition.eligible));
  if (!partition.known) return [badge('warn', '▲', 'no broker answers'), eligible];
  return [
    partition.leader === null ? badge('bad', '✕', 'no leader') : fact('info', 'leader', `broker ${partition.leader}`),
    fact('info', 'leader epoch', numberText(partition.leader_epoch)),
    fact(partition.isr.length < partition.replicas.length ? 'warn' : 'good', 'ISR', set(partition.isr)),
    eligible,
    fact('', 'HW', numberText(partition.high_watermark)),
  ];
}

const stepSigns = {done: '✓', running: '…', stuck: '✕', 'to do': '○'};

function stepItem({step, current}) {
  return h('li', {class: `${step.state}${current ? ' current' : ''}`, 'aria-current': current ? 'step' : null},
    h('span', {class: 'sign', 'aria-hidden': 'true'}, stepSigns[step.state]),
    h('b', null, step.title, h('span', {class: 'hidden'}, ` (${step.state})`)),
    current || step.state === 'done' ? h('p', null, step.text) : null,
    step.seen ? h('p', {class: 'seen'}, step.seen) : null);
}

let revealedStep = null;

/**
 * Scrolls the list when the current step changes, and otherwise leaves the scrolling to the reader. Until that step
 * runs, the step before it stays in view with its result, as far as that leaves room for the current step's title.
 */
function revealCurrentStep() {
  const list = byId('steps'), step = list.querySelector('.current');
  if (step === revealedStep) return;
  revealedStep = step;
  if (!step) return;
  const toShow = element => element.offsetTop + element.offsetHeight - list.clientHeight;
  const first = step.matches('.done + .to.do') ? step.previousElementSibling : step;
  list.scrollTop = Math.max(Math.min(first.offsetTop, toShow(step)), toShow(step.querySelector('b')));
}

/** What the page says at a stage of the lesson, and the label and action of its button. Without an action it waits. */
function stageOf({stage, detail, steps, at, name}) {
  const next = `Next: ${steps[at]?.title}`, again = {label: 'Start again', action: {do: 'lesson', name}};
  return {
    preparing: {text: 'Preparing the cluster: all brokers up, all links restored, a new topic …', label: next},
    'not ready': {text: `The cluster is not ready: ${detail}`, ...again},
    ready: {text: '', label: next, action: {do: 'next'}},
    running: {text: `Waiting for: ${detail}`, label: next},
    stuck: {text: detail, ...again},
    finished: {text: '✓ Done: every step was checked against the brokers.', label: 'Back to the scripts', action: {do: 'leave'}},
    leaving: {text: 'Leaving: all brokers up, all links restored, a new topic with your settings …', label: 'Back to the scripts'},
  }[stage];
}

function drawLesson(lesson) {
  byId('lessons').hidden = Boolean(lesson);
  byId('lesson').hidden = !lesson;
  byId('leave').hidden = !lesson || lesson.stage === 'leaving';
  if (!lesson) return;
  say(byId('lesson-title'), lesson.title);
  say(byId('lesson-about'), lesson.about);
  const {text, label, action} = stageOf(lesson);
  say(byId('lesson-detail'), text);
  say(byId('next'), label);
  // aria-disabled instead of disabled, so that the button keeps the keyboard focus.
  byId('next').setAttribute('aria-disabled', String(!action));
  // The current step is the next one to run, or the last one once the lesson has finished.
  const current = lesson.stage === 'preparing' ? null : Math.min(lesson.at, lesson.steps.length - 1);
  keyed(byId('steps'), lesson.steps.map((step, at) => [at, {step, current: at === current}]), stepItem);
  revealCurrentStep();
}

const producedSigns = {
  waiting: ['info', '…'], ok: ['good', '✓'], sent: ['', '→'], refused: ['bad', '✕'], failed: ['warn', '?'], lost: ['bad', '✕'],
};

function producedItem(row) {
  const [kind, sign] = producedSigns[row.kind];
  const what = row.count > 1 ? `${row.first} +${row.count - 1}` : row.first;
  return h('li', {class: row.kind}, h('span', {class: 'mono'}, what),
    h('span', {class: 'quiet'}, `${row.broker === null ? 'nobody' : `broker ${row.broker}`}, acks=${row.acks}`), badge(kind, sign, row.text),
    row.written === null ? null : h('span', {class: 'quiet'}, `written at offset ${row.written}`));
}

const eventKinds = {
  control: ['', '▸'], leader: ['info', '★'], follower: ['', '↳'], isr: ['good', '◉'], 'high watermark': ['good', '≈'],
  fenced: ['warn', '⊘'], truncated: ['bad', '✂'], lost: ['bad', '✕'], refused: ['bad', '✕'],
};

function eventItem(row) {
  const [kind, sign] = eventKinds[row.kind];
  const minutes = Math.floor(row.seconds / 60), seconds = String(row.seconds % 60).padStart(2, '0');
  return h('li', null, h('span', {class: 'number'}, `${minutes}:${seconds}`),
    h('span', null, badge(kind, sign, row.kind), row.text),
    row.rule ? h('span', {class: 'rule'}, row.rule) : null);
}

/** The rows that the page shows. */
let shownRows = new Map();

/** The highest log end offset among the brokers. */
const logEnd = rows => Math.max(0, ...rowsOf(rows, 'broker/').map(([, broker]) => broker.log_end_offset || 0));

function draw(rows) {
  shownRows = rows;
  const partition = rows.get('partition'), settings = rows.get('settings');
  if (!partition || !settings) return;
  const links = rows.get('links');
  const brokers = rowsOf(rows, 'broker/').map(([, row]) => row);
  const last = logEnd(rows);
  say(byId('topic'), `${partition.topic}-0`);
  keyed(byId('summary'), [[0, partition]], row => h('span', {class: 'facts'}, summary(row)));
  for (const broker of brokers) drawLane(broker, links, last);
  drawLesson(rows.get('lesson'));
  const produced = rowsOf(rows, 'produced/').reverse();
  byId('no-produced').hidden = produced.length > 0;
  keyed(byId('produced'), produced, producedItem);
  keyed(byId('events'), rowsOf(rows, 'event/').reverse().slice(0, 80), eventItem);
  drawControls(settings, links);
}
