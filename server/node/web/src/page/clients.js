// What is wrong with clients, the list of connected ones, and a group's rebalances.

/** Each look asks all brokers. */
const CLIENTS_POLL_MS = 3000;
/** How many lines the findings take above every page. */
const MAX_HEADLINES = 3;
/** How many partitions the facts of a topic list. The worst come first. */
const MAX_STATUSES = 50;

/** The groups that have a problem. */
let troubledGroups = new Set();

const agoText = ms => ms < 1000 ? 'now' : `${ageText(Date.now() - ms)} ago`;

/** Links to the group, topic and transactional id of a finding or an error, each behind a dot. */
const aboutLinks = row => [['group', row.group], ['topic', row.topic], ['transaction', row.transactional_id]]
  .filter(([, name]) => typeof name === 'string')
  .flatMap(([kind, name]) => [` · ${kind} `, link({[kind]: name}, name)]);

/** A group with a problem is not green, however stable it is. */
function drawGroupState(element) {
  const {group, state} = element.dataset;
  const [kind, sign] = troubledGroups.has(group) ? ['warn', '▲'] : state === 'Stable' ? ['good', '✓'] : ['', ''];
  element.replaceChildren(badge(kind, sign, kind === 'warn' ? `${state}, with a problem` : state));
}

function showHeadlines({headlines: {rows, matching}, groups}) {
  const lines = rows.slice(0, matching > MAX_HEADLINES ? MAX_HEADLINES - 1 : MAX_HEADLINES);
  if (matching > lines.length) lines.push({title: plural(matching - lines.length, 'more client problem')});
  keyed(byId('client-health'), [...lines.entries()], line => h('li', {class: 'warn'},
    h('span', {'aria-hidden': 'true'}, `${SIGNS.warn} `), link({view: 'clients'}, line.title), aboutLinks(line)));
  troubledGroups = new Set(groups);
  document.querySelectorAll('[data-group]').forEach(drawGroupState);
}

async function watchClients() {
  for (;;) {
    // `watchHealth` reports a node that does not answer.
    showHeadlines(await call('findings', {}).catch(() => ({headlines: {rows: [], matching: 0}, groups: []})));
    await pause(CLIENTS_POLL_MS);
    await untilVisible();
  }
}

function findingView(row) {
  const parts = [['Who', row.who], ['Observed', row.observed], ['Change', row.change]];
  return h('article', {class: `finding is-${row.severity}`},
    h('h4', null, row.severity === 'note' && 'Note: ', row.title, h('span', {class: 'small quiet'}, aboutLinks(row), row.age_ms >= 1000 && ` · ${agoText(row.age_ms)}`)),
    row.who && h('dl', null, parts.flatMap(([label, text]) => [h('dt', null, label), h('dd', null, text.split('\n').map(line => h('div', null, named(line))))])));
}

/** What the doctor says of a group in a partition. */
const statusView = row => !row?.status ? '–' : [
  ['stalled', 'falling behind'].includes(row.status) ? badge('warn', '▲', row.status) : row.status,
  row.position !== null && row.position !== row.committed && note(`fetched to ${numberText(row.position)}`),
  row.next_record && note(named(`next: ${row.next_record}`))];

const statusColumns = [['Partition', partitionLink], ['Group', row => named(row.group)], ['Lag', row => figure(row.lag)], ['Status', statusView, 'wide']];

function factView({title, lines, rows}) {
  const read = rows.filter(row => row.group !== null);
  const statuses = read.length > 0 && table('statuses', statusColumns, '');
  if (statuses) statuses.show(read.slice(0, MAX_STATUSES));
  return h('div', {class: 'fact'}, h('h4', null, named(title)), lines.length > 0 && h('ul', null, lines.map(line => h('li', null, named(line)))),
    statuses, read.length > MAX_STATUSES && note(plural(read.length - MAX_STATUSES, 'more row')));
}

/**
 * The findings and the facts of a group or a topic, each hidden while there is none. Without `scope`, the findings of all clients.
 * A group's table of `lags` goes between the two, and gets the rows of the partitions.
 */
function findingsCard(scope, lags) {
  const [problem, rows, rest] = [problemLine(), h('div', {id: 'findings'}), h('p', {id: 'findings-note', class: 'small quiet'})];
  const element = card('Problems and notes', null, problem, rows, rest);
  element.hidden = Boolean(scope);
  const facts = h('div', {id: 'facts'});
  // A topic's page has its records below, which this must not push out of sight.
  const factsCard = h('details', {class: 'card facts', hidden: true, open: Boolean(scope?.group)}, h('summary', null, 'Readers, writers and what they wait for'), facts);
  poll('findings', scope || {}, answer => {
    // Drawing a newer age would clear the selection of somebody who is copying a command.
    if (!answer || (!getSelection().isCollapsed && [rows, facts].some(part => part.contains(getSelection().anchorNode)))) return;
    factsCard.hidden = !answer.facts?.length;
    // Ages change with every answer, which is not worth the highlight of `keyed`.
    const sections = answer.facts || [];
    facts.replaceChildren(...sections.map(section => factView(lags ? {...section, rows: []} : section)));
    lags?.showStatuses(sections.flatMap(section => section.rows));
    keyed(rows, [...answer.rows.entries()], findingView);
    const more = answer.matching - answer.rows.length;
    say(rest, [!answer.matching && !answer.problems.length && 'None found.', more && `Run highwater doctor to see ${numberText(more)} more.`, answer.hidden].filter(Boolean).join(' '));
    rest.hidden = !rest.textContent;
    element.hidden = Boolean(scope) && !answer.matching;
  }, problem, {every: CLIENTS_POLL_MS});
  return h('div', {class: 'diagnosis'}, element, lags, factsCard);
}

const clientColumns = [
  ['Client id', row => named(row.id)],
  ['Software', row => row.software ? [named(row.software), note(named(row.version))] : h('span', {class: 'quiet'}, 'unknown')],
  ['User', row => named(row.user)],
  ['Address', row => [mono(row.host), note(row.listener)], 'whole'],
  ['Connections', row => [figure(row.connections), note(`to broker${row.brokers.length > 1 ? 's' : ''} ${row.brokers.join(', ')}`)]],
  ['Last error', ({last_error: last}) => last ? [named(last.error), note(agoText(last.age_ms), aboutLinks(last.about))] : h('span', {class: 'quiet'}, 'none'), 'wide'],
];

const clientsPage = () => [
  title('Clients', null), findingsCard(),
  about.no_read ? closed('Connected clients') : list('Connected clients', 'clients', clientColumns, 'No clients found.', {every: CLIENTS_POLL_MS}),
];

const rebalancesCard = group => about.no_read ? closed('Recent rebalances') : list('Recent rebalances', 'rebalances', [
  ['When', row => agoText(row.age_ms)],
  ['Cause', row => named(row.cause)],
  ['Member', row => row.who ? named(row.who) : '–'],
], 'The coordinator has seen no rebalance recently.', {of: group, every: CLIENTS_POLL_MS});
