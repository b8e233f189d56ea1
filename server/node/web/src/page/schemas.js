// The subjects of the schema registry, their versions, and what changed between two.

const SCHEMA_COLUMNS = 110;
const CONTEXT_LINES = 3;
/** The time of a comparison grows with the square of the changed lines. Beyond so many, all lines count as changed. */
const MAX_EDITS = 3000;

/** JSON is indented, but a short field or property stays on one line. */
function schemaLines({text}) {
  const [json, lines, open] = [indented(text), [], []];
  if (json === null) return text.trimEnd().split(/\r?\n/);
  for (const line of json.split('\n')) {
    lines.push(line);
    if (/[[{]$/.test(line)) open.push(lines.length - 1);
    if (!/^ *[\]}]/.test(line)) continue;
    const start = open.pop();
    const joined = lines.slice(start, start + SCHEMA_COLUMNS).join('\n').replace(/,\n */g, ', ').replace(/\n */g, '');
    if (open.length > 1 && joined.length < SCHEMA_COLUMNS) lines.splice(start, Infinity, joined);
  }
  return lines;
}

/** The fewest edits from `before` to `after` (Myers' algorithm), as [tag, lines]. A comma at the end is no change. */
function lineChanges(before, after) {
  const [old, now] = [before, after].map(lines => lines.map(line => line.replace(/,$/, '')));
  // A path has passed x old lines and y new ones. Its last edit is followed by the equal lines from `start` on.
  const extend = (previous, x, y) => {
    const start = y;
    while (x < old.length && old[x] === now[y]) [x, y] = [x + 1, y + 1];
    return {previous, start, x, y};
  };
  let paths = [extend(null, 0, 0)], path;
  while (!(path = paths.find(({x, y}) => x === old.length && y === now.length))) {
    if (paths.length > MAX_EDITS) return [['del', before], ['ins', after]];
    paths = [null, ...paths].map((left, at) => !left || left.x < paths[at]?.x ? extend(paths[at], paths[at].x, paths[at].y + 1) : extend(left, left.x + 1, left.y));
  }
  const changes = [];
  for (; path; path = path.previous) {
    const {previous, start, y} = path;
    if (start < y) changes.push(['span', after.slice(start, y)]);
    if (previous) changes.push(previous.y < start ? ['ins', [after[previous.y]]] : ['del', [before[previous.x]]]);
  }
  return changes.reverse();
}

function changesCard(before, after) {
  const linesOf = schema => [`type ${schema.type}`, ...schema.references.map(([name, subject, version]) => `reference ${name}: ${subject}, version ${version}`), ...schemaLines(schema)];
  const folded = lines => lines.length <= 3 * CONTEXT_LINES ? lines
    : [...lines.slice(0, CONTEXT_LINES), `⋯ ${plural(lines.length - 2 * CONTEXT_LINES, 'unchanged line')}`, ...lines.slice(-CONTEXT_LINES)];
  const view = ([tag, lines]) => h(tag, null, (tag === 'span' ? folded(lines) : lines).map(line => `${{ins: '+', del: '-', span: ' '}[tag]} ${line}\n`).join(''));
  const changes = lineChanges(linesOf(before), linesOf(after));
  return card(`Changes from version ${before.version} to ${after.version}`, null, h('pre', {id: 'changes'}, changes.length > 1 ? changes.map(view) : 'The text and the references are the same.'));
}

const versionState = row => row.is_deleted ? badge('warn', '', 'soft-deleted') : badge('', '', 'live');
const schemaCard = schema => card(`Version ${schema.version}`, h('div', {class: 'marks'}, badge('', '', schema.type), badge('info', '', `schema id ${schema.id}`), versionState(schema)),
  h('div', {id: 'references'}, schema.references.map(([name, subject, version]) => note('References ', mono(name), ' in ', link({subject, version}, `${subject}, version ${version}`)))),
  h('pre', {id: 'schema'}, schemaLines(schema).join('\n')));

const subjectsPage = () => [title('Schemas', null), about.no_read ? closed('Subjects') : list('Subjects', 'subjects', [
  ['Subject', row => link({subject: row.name}, row.name)], ['Type', row => row.latest?.type], ['Latest version', row => row.latest?.version],
  ['Schema id', row => row.latest?.id], ['Compatibility', row => row.compatibility], ['Mode', row => row.mode],
], 'No subjects found.')];

function subjectPage(query) {
  const name = query.get('subject');
  if (about.no_read) return [title('Subject', name), closed('Versions')];
  const [glance, problem, choices, cards] = [tiles(), problemLine(), h('div', {class: 'bar'}), h('div', {class: 'sections'})];
  let chosen, offered, loading;
  const show = changes => {
    Object.assign(chosen, changes);
    remember(changes);
    loading?.abort();
    const {signal} = loading = withinVisit();
    Promise.all([chosen.version, chosen.from].map(version => version && call('schema', {name, version: Number(version)}, signal))).then(
      ([after, before]) => cards.replaceChildren(before && changesCard(before, after), schemaCard(after)),
      error => signal.aborted || cards.replaceChildren(h('p', {class: 'problem', role: 'alert'}, error.message)));
  };
  const draw = subject => {
    glance.show(subject ? [['Latest version', subject.latest?.version ?? 'none'], ['Compatibility', subject.compatibility], ['Mode', subject.mode]] : []);
    choices.hidden = cards.hidden = !subject;
    if (!subject || offered === String(subject.numbers)) return;
    offered = String(subject.numbers);
    const version = query.get('version') || String(subject.latest?.version ?? subject.numbers[0]);
    chosen ??= {version, from: query.get('from') ?? String(subject.numbers.find(number => number < version) ?? '')};
    const choice = (id, ...more) => select(id, [...more, ...subject.numbers.map(number => [String(number), `version ${number}`])], chosen[id], event => show({...chosen, [id]: event.target.value}));
    choices.replaceChildren(h('label', null, 'Show', choice('version')), h('label', null, 'Compare with', choice('from', ['', 'nothing'])));
    show({});
  };
  const columns = [['Version', ({version}) => link({subject: name, version}, `version ${version}`)], ['Schema id', row => row.id], ['Type', row => row.type], ['State', versionState]];
  return [title('Subject', name), problem, h('div', {class: 'brief'}, glance), choices, cards, list('Versions', 'subject', columns, 'No versions found.', {id: 'versions', of: name, draw, problem})];
}
