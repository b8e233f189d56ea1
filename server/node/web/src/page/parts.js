// What the console's pages are made of: calls to the broker, links, tables, lists and dialogs.

const POLL_MS = 2000;
/** For what changes seldom. */
const SLOW_POLL_MS = 10000;
/** The node gives up on a change sooner, so after this its answer is lost. */
const CHANGE_TIMEOUT_MS = 30000;

/** Whose console this is, and why it may not read or write. */
const about = {no_read: 'This is switched off.', no_write: 'This is switched off.'};
/** Aborted when the page is left, which ends all that the page has begun. */
let visit = new AbortController();

const pause = ms => new Promise(resolve => setTimeout(resolve, ms));

function ageText(since) {
  const seconds = Math.max(0, Math.round((Date.now() - since) / 1000));
  return seconds < 120 ? `${seconds} s` : seconds < 7200 ? `${Math.floor(seconds / 60)} min` : `${Math.floor(seconds / 3600)} h`;
}

const drawAge = element => say(element, `${ageText(Number(element.dataset.since))} ago`);
setInterval(() => document.querySelectorAll('[data-since]').forEach(drawAge), 1000);

/** How long ago the node's clock showed `ms`. The text keeps itself up to date. */
function ageView(ms) {
  const element = h('span', {'data-since': ms - (about.clock_lead_ms ?? 0)});
  drawAge(element);
  return element;
}

/** Makes a call. A refusal is thrown with the broker's sentence, the status, and whether it `isExplained` by the console. */
async function send(name, body, signal) {
  let answer;
  try {
    // The origin leaves out a password in the page's own address, which fetch would refuse.
    answer = await fetch(`${location.origin}/console/${name}`, {
      method: 'POST', headers: {'Content-Type': 'application/json'}, body: JSON.stringify(body), signal,
    });
  } catch (error) {
    if (signal?.aborted) throw error;
    throw new Error('The broker does not answer.');
  }
  if (answer.ok) return answer;
  const reason = await answer.json().then(refusal => refusal.error, () => null);
  throw Object.assign(new Error(reason ?? `The broker returned HTTP status ${answer.status}.`), {status: answer.status, isExplained: Boolean(reason)});
}

const call = async (name, body, signal) => (await send(name, body, signal)).json();

/** Makes a call that changes something. Only a refusal proves that nothing was changed; a proxy's 502 or 504 does not. */
async function requestChange(name, body) {
  try {
    return await call(name, body, AbortSignal.timeout(CHANGE_TIMEOUT_MS));
  } catch (error) {
    if (error.isExplained || error.status < 500) throw error;
    throw new Error('No answer came from the broker. The change may still have been applied, so check before you try again.');
  }
}

/** Waits while the tab is in the background, where it is to cost the broker nothing. */
async function untilVisible() {
  while (document.hidden) await new Promise(resolve => document.addEventListener('visibilitychange', resolve, {once: true}));
}

/**
 * Repeats a call until `signal` ends it or a right is lacking. A failure is written into `problem`, with the age of
 * what an earlier answer has drawn.
 */
async function poll(name, body, draw, problem, {signal = visit.signal, every = POLL_MS} = {}) {
  let drawn = null;
  while (!signal.aborted) {
    try {
      const answer = await call(name, typeof body === 'function' ? body() : body, signal);
      say(problem, (answer.problems || []).join(' '));
      problem.classList.remove('old');
      draw(answer);
      drawn = Date.now();
    } catch (error) {
      if (signal.aborted) return;
      if (error.status === 404) {
        draw(null);
        drawn = null;
      }
      say(problem, drawn ? `${error.message} What is shown is as of ${ageText(drawn)} ago.` : error.message);
      problem.classList.toggle('old', Boolean(drawn));
      if (error.status === 403) return;
    }
    await pause(every);
    await untilVisible();
  }
}

/** A controller that also ends with the visit. */
function withinVisit() {
  const own = new AbortController();
  visit.signal.addEventListener('abort', () => own.abort(), {signal: own.signal});
  return own;
}

const addressOf = query => `?${new URLSearchParams(Object.entries(query).filter(([, value]) => value !== null && value !== undefined))}`;

/** Changes the address without leaving the page, so that what is shown can be shared. */
function remember(changes) {
  history.replaceState(null, '', addressOf({...Object.fromEntries(new URLSearchParams(location.search)), ...changes}));
}

/** A table breaks no word, unless it is longer than any of Kafka's own names. */
const longWords = text => String(text).split(/\s/).some(word => word.length > 40) ? 'long' : '';
/** A user's text, which cannot turn the direction of the text around it. */
const named = text => h('bdi', {class: longWords(text) || null}, text === '' ? '(empty)' : text);
const link = (query, text, isCurrent) => h('a', {href: addressOf(query), 'aria-current': isCurrent ? 'page' : null}, named(text));
const topicLink = topic => link({topic}, topic);
const brokerLink = (id, word = 'broker') => link({broker: id}, `${word} ${id}`);
const partitionLink = row => link({topic: row.topic, partition: row.partition}, `${row.topic}-${row.partition}`);
const figure = value => h('span', {class: 'number'}, numberText(value));
/** A long name, such as a setting's, may break between its parts. */
const mono = text => h('bdi', {class: `mono ${longWords(text)}`}, text.length > 24 ? text.split(/(?<=[.,=])/).flatMap(part => [part, h('wbr')]) : text);
const note = (...content) => h('div', {class: 'small quiet'}, ...content);
const button = (id, text, onclick, kind) => h('button', {id, type: 'button', class: kind, onclick}, text);

/** A button that shows or hides something. `onToggle` gets whether that is to be shown. */
function disclosure(id, text, onToggle) {
  const onclick = () => {
    control.ariaExpanded = control.ariaExpanded === 'false';
    onToggle?.(control.ariaExpanded === 'true');
  };
  const control = h('button', {id, type: 'button', 'aria-expanded': 'false', onclick}, text);
  return control;
}

const problemLine = () => h('p', {class: 'problem', role: 'status'});
const plural = (count, word) => `${numberText(count)} ${word}${count === 1 ? '' : 's'}`;

function sizeText(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB'];
  const unit = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(bytes, 1)) / 10));
  return bytes < 0 ? '–' : `${unit ? (bytes / 1024 ** unit).toFixed(1) : bytes} ${units[unit]}`;
}

/** The page's heading, with its buttons if the console may make changes. */
function title(kind, name, ...actions) {
  return h('div', {class: 'title'},
    h('h2', {tabindex: -1}, name === null ? kind : [h('span', {class: 'quiet'}, `${kind} `), named(name)]),
    about.no_write ? null : h('div', {class: 'bar'}, actions));
}

const card = (heading, tools, ...content) => h('section', {class: 'card', 'aria-label': heading}, h('header', null, h('h3', null, heading), tools), ...content);

/** In place of a section that `http.console.access` does not allow. */
const closed = heading => card(heading, null, h('p', {class: 'empty closed'}, about.no_read));

/** Labelled values; `show` takes [label, content, note] for each. */
function tiles() {
  const element = h('dl', {class: 'tiles', id: 'tiles'});
  const tile = ([label, value, small]) => h('div', {class: 'tile'}, h('dt', null, label), h('dd', null, value, small ? h('small', null, ' ', small) : null));
  element.show = all => {
    const made = all.filter(Boolean).map(tile);
    keyed(element, made.map((each, at) => [at, each.outerHTML]), (_, at) => made[at]);
  };
  return element;
}

/**
 * A table whose columns are [label, content of a row's cell, class, name to sort by]. The first column names the row.
 * `onSort` gets the name of a column whose heading is pressed.
 */
function table(id, columns, nothing, onSort) {
  const body = h('tbody', {id});
  const empty = h('p', {class: 'empty', id: `no-${id}`, hidden: true}, nothing);
  const heading = ([label, , , name]) => h('th', {scope: 'col', 'data-sort': onSort && name}, onSort && name ? button(`sort-${name}`, label, () => onSort(name)) : label);
  const grid = h('table', {class: 'stack'}, h('thead', null, h('tr', null, columns.map(heading))), body);
  const element = h('div', {class: 'sideways'}, grid, empty);
  const row = value => h('tr', null, columns.map(([label, content, kind], at) =>
    at ? h('td', {'data-label': label, class: kind}, h('div', null, content(value))) : h('th', {scope: 'row'}, content(value))));
  element.show = (rows, key = (_, at) => at) => {
    keyed(body, rows.map((value, at) => [key(value, at), value]), row);
    grid.hidden = rows.length === 0;
    empty.hidden = rows.length > 0;
  };
  element.sorted = (name, isDescending) => {
    for (const cell of grid.tHead.rows[0].cells) cell.ariaSort = cell.dataset.sort !== name ? null : isDescending ? 'descending' : 'ascending';
  };
  // For a column whose meaning is known only with the first answer.
  element.relabel = (at, label) => {
    columns = columns.map((column, index) => index === at ? [label, ...column.slice(1)] : column);
    say(grid.tHead.rows[0].cells[at], label);
    for (const each of body.rows) each.cells[at].dataset.label = label;
  };
  return element;
}

/** Buttons for the pages of a list; `turn` gets the number of rows to skip. */
function pager(id, turn) {
  const range = h('span', {class: 'quiet', role: 'status'});
  let page;
  const previous = button(`${id}-previous`, '← Previous', () => page.skip > 0 && turn(Math.max(0, page.skip - page.page_size)));
  const next = button(`${id}-next`, 'Next →', () => page.skip + page.page_size < page.matching && turn(page.skip + page.page_size));
  const element = h('nav', {class: 'bar small pager', 'aria-label': `Pages of ${id}`, hidden: true}, previous, range, next);
  element.show = shown => {
    page = shown;
    const last = Math.min(page.skip + page.page_size, page.matching);
    say(range, page.matching > page.skip ? `${numberText(page.skip + 1)}–${numberText(last)} of ${numberText(page.matching)}` : `${numberText(page.matching)} in total`);
    // A disabled button would lose the focus.
    previous.setAttribute('aria-disabled', page.skip === 0);
    next.setAttribute('aria-disabled', last >= page.matching);
    element.hidden = page.skip === 0 && last >= page.matching;
  };
  return element;
}

function filterBox(id, label, value, changed) {
  let typing = 0;
  const {signal} = visit;
  const oninput = event => {
    clearTimeout(typing);
    typing = setTimeout(() => signal.aborted || changed(event.target.value.trim()), 250);
  };
  return h('input', {id, type: 'search', 'aria-label': label, placeholder: 'Filter', autocomplete: 'off', spellcheck: 'false', value, oninput});
}

const checkbox = (id, label, checked, changed) =>
  h('label', {class: 'small'}, h('input', {id, type: 'checkbox', checked, onchange: event => changed?.(event.target.checked)}), label);

/**
 * A card with a list that a call gives page by page. With `of`, the call is about the thing of that name, and `draw`
 * gets its answer, or null if there is no such thing. Otherwise the list has a filter.
 */
function list(heading, name, columns, nothing, {id = name, of, draw, hasInternal, every, problem} = {}) {
  const query = new URLSearchParams(location.search);
  const skip = Math.max(0, parseInt(query.get(`${id}.skip`)) || 0);
  const asked = {name: of ?? query.get(`${id}.filter`) ?? '', skip, internal: query.get('internal') === '1'};
  const canSort = columns.some(column => column[3]);
  if (canSort) {
    const sort = columns.map(column => column[3]).find(name => name === query.get('sort')) || 'name';
    Object.assign(asked, {sort, descending: query.get('descending') === '1'});
  }
  // A name begins with A, and a figure with the largest.
  const onSort = sort => watch({sort, descending: sort === asked.sort ? !asked.descending : sort !== 'name', skip: 0});
  const [rows, line] = [table(id, columns, nothing, canSort && onSort), problem ? null : problemLine()];
  let watching;
  const watch = changes => {
    Object.assign(asked, changes);
    remember({[`${id}.skip`]: asked.skip || null, [`${id}.filter`]: (of === undefined && asked.name) || null, internal: asked.internal ? 1 : null});
    if (canSort) {
      remember({sort: asked.sort === 'name' ? null : asked.sort, descending: asked.descending ? 1 : null});
      rows.sorted(asked.sort, asked.descending);
    }
    watching?.abort();
    watching = withinVisit();
    poll(name, asked, answer => {
      const page = answer?.page || answer || {rows: [], skip: 0, matching: 0, page_size: 0};
      rows.show(page.rows);
      pages.show(page);
      draw?.(answer);
    }, problem || line, {signal: watching.signal, every});
  };
  const pages = pager(id, skip => watch({skip}));
  watch({});
  const element = card(heading, h('div', {class: 'bar'},
    of === undefined && filterBox(`${id}-filter`, `Filter ${heading}`, asked.name, name => watch({name, skip: 0})),
    hasInternal && checkbox('internal', 'internal topics', asked.internal, internal => watch({internal, skip: 0}))),
  line, rows, pages);
  return Object.assign(element, {relabel: rows.relabel});
}

/** The settings of a topic, a group or a broker. With `change`, each has a button that calls it, and so has the card. */
function settingsCard(owner, change) {
  if (about.no_read) return closed('Settings');
  const problem = problemLine();
  const edit = async row => await change(row, shown.all) && watch();
  const rows = table('settings', [
    ['Setting', row => mono(row.name)],
    ['Value', row => row.secret && row.source !== 'default' ? badge('', '', 'secret') : row.value === null ? h('span', {class: 'quiet'}, 'not set') : mono(row.value)],
    ['Source', row => row.source === 'default' ? h('span', {class: 'quiet'}, row.source) : badge('info', '', row.source)],
    change && ['Action', row => h('button', {type: 'button', class: 'change', 'aria-label': `Change ${row.name}`, onclick: () => edit(row)}, 'Change')],
  ].filter(Boolean), 'All matching settings have their default values.');
  const shown = {all: [], filter: '', defaults: false};
  const draw = changes => {
    Object.assign(shown, changes);
    // A filter finds a setting whether or not it has its default.
    rows.show(shown.all.filter(row => shown.filter ? row.name.toLowerCase().includes(shown.filter.toLowerCase()) : shown.defaults || row.source !== 'default'), row => row.name);
  };
  let watching;
  const watch = () => {
    watching?.abort();
    watching = withinVisit();
    poll('settings', owner, answer => draw({all: answer?.rows || []}), problem, {signal: watching.signal, every: SLOW_POLL_MS});
  };
  watch();
  return card('Settings', h('div', {class: 'bar'},
    filterBox('settings-filter', 'Filter settings', '', filter => draw({filter})),
    checkbox('defaults', 'show defaults', false, defaults => draw({defaults})),
    change && button('set', 'Add a setting', () => edit(null), 'change')), problem, rows);
}

const field = (label, control, hint) => h('label', {class: 'field'}, h('span', {class: 'small'}, label, hint ? h('span', {class: 'quiet'}, ` ${hint}`) : null), control);
const input = (id, props) => h('input', {id, autocomplete: 'off', spellcheck: 'false', ...props});
/** Most of Kafka's numbers have 32 bits. */
const wholeInput = (id, props) => input(id, {type: 'number', min: 0, max: 2 ** 31 - 1, step: 1, ...props});
const offsetInput = (id, value) => wholeInput(id, {max: Number.MAX_SAFE_INTEGER, value, required: true});
const area = (id, rows) => h('textarea', {id, rows, spellcheck: 'false'});
const select = (id, options, chosen, onchange) => h('select', {id, onchange}, options.map(([value, text]) => h('option', {value, selected: value === chosen}, text)));
const numberIn = element => element.value === '' ? null : Number(element.value);

/** The lines `name=value` of a text area. */
function pairsIn(element, what) {
  return element.value.split('\n').filter(line => line.trim()).map(line => {
    const at = line.indexOf('=');
    if (at < 0) throw new Error(`${what}: expected name=value, but found “${line}”.`);
    return [line.slice(0, at).trim(), line.slice(at + 1)];
  });
}

/**
 * A modal dialog whose button runs `act`. It stays open with the reason if that throws, and also if it returns false.
 * Resolves to whether it was acted on. One that `destroys` and has no field begins with the focus on Cancel.
 * The `status` stays in view with the buttons while the content scrolls.
 */
function dialog(heading, content, verb, act, destroys, status) {
  return new Promise(resolve => {
    const problem = h('p', {class: 'problem', role: 'alert'});
    const submit = h('button', {type: 'submit', class: destroys ? 'primary danger' : 'primary'}, verb);
    let isBusy = false;
    const onsubmit = async event => {
      event.preventDefault();
      if (isBusy) return;
      isBusy = true;
      submit.setAttribute('aria-disabled', true);
      say(problem, '');
      try {
        if (await act() !== false) element.close('done');
      } catch (error) {
        say(problem, error.message);
      }
      isBusy = false;
      submit.removeAttribute('aria-disabled');
    };
    const onclose = () => {
      element.remove();
      resolve(element.returnValue === 'done');
    };
    // A change that is on its way cannot be taken back, so its outcome is waited for.
    const oncancel = event => isBusy && event.preventDefault();
    const element = h('dialog', {'aria-label': heading, onclose, oncancel}, h('form', {onsubmit, oninput: () => say(problem, '')},
      h('h3', null, heading), h('div', {class: 'content'}, content), status, problem,
      h('div', {class: 'bar end'}, button(null, 'Cancel', () => isBusy || element.close()), submit)));
    document.body.append(element);
    element.showModal();
  });
}
