// The page of the cluster's brokers and replicas, and the columns that it shares with the others.

const troubleBadge = (count, kind, isInDoubt) => count ? badge(kind, '▲', numberText(count))
  : drawNoTrouble(h('span', {'data-no-trouble': isInDoubt ? 'in doubt' : 'certain'}));

function replicaState({id, in_sync, error}, partition) {
  const leads = id === partition.leader;
  if (partition.out_of_sync.includes(id)) return badge('warn', '▲', 'out of sync');
  if (!in_sync && !leads) return badge('', '', partition.adding.includes(id) ? 'being added' : 'observer');
  if (error) return badge('warn', '?', leads ? 'leader' : 'in the ISR');
  return leads ? badge('info', '★', 'leader') : badge('good', '✓', 'in sync');
}

function replicaItem(replica, partition) {
  const leads = replica.id === partition.leader;
  const offsets = replica.error
    ? h('span', {class: 'offsets failed'}, replica.error)
    : h('span', {class: 'offsets'},
      h('span', null, h('abbr', {title: 'log end offset'}, 'LEO'), ' ', h('b', null, numberText(replica.log_end_offset))),
      h('span', null, h('abbr', {title: 'high watermark'}, 'HW'), ' ', h('b', null, numberText(replica.high_watermark))));
  const {status} = replica;
  const isWell = replica.in_sync && !replica.error && !status?.reason;
  const why = status && !isWell && note(status.behind > 0 && `${numberText(status.behind)} behind, `, named(status.state));
  return h('li', {class: `replica${isWell ? leads ? ' leads' : '' : ' out'}`},
    h('strong', null, `Broker ${replica.id} `, replicaState(replica, partition)), offsets, why);
}

/** The first replica is the preferred leader. */
function leaderView({leader, leader_epoch, leader_change: change, replicas: [preferred]}) {
  const changed = change && note(`${change.from ?? 'none'} → ${change.to ?? 'none'}, `, ageView(change.at_ms));
  if (leader === null) return [badge('bad', '✕', 'none'), changed];
  return [brokerLink(leader), note(`epoch ${leader_epoch}`), changed, leader !== preferred.id && badge('warn', '', `${preferred.id} is preferred`)];
}

const partitionColumns = [
  ['Partition', partitionLink],
  ['Leader', leaderView, 'whole'],
  ['ISR', row => [
    h('span', {class: 'number'}, row.isr.join(', ') || 'empty'),
    row.min_insync_replicas ? note(`at least ${row.min_insync_replicas}`) : null,
    row.out_of_sync.length ? note(`out of sync: ${row.out_of_sync.join(', ')}`) : null,
    row.eligible_leader_replicas.length ? note(`eligible to lead: ${row.eligible_leader_replicas.join(', ')}`) : null]],
  ['Replicas: log end offset (LEO) and high watermark (HW)', row => h('ul', {class: 'replicas'}, row.replicas.map(replica => replicaItem(replica, row))), 'wide'],
];
const partitionColumnsWithStart = [...partitionColumns.slice(0, 3), ['Log start offset', row => figure(row.log_start_offset)], partitionColumns[3]];

function brokerState(row) {
  if (row.state === 'active') return row.no_answer ? badge('bad', '✕', 'unreachable') : badge('good', '✓', 'active');
  return row.state === 'fenced' ? badge('bad', '✕', 'fenced') : badge('warn', '▲', row.state);
}

const brokerColumns = [
  ['Broker', row => [brokerLink(row.id, 'Broker'), row.rack ? h('span', {class: 'small quiet'}, ' rack ', named(row.rack)) : null]],
  ['State', brokerState],
  ['Address', row => mono(row.address || '–')],
  ['Leads', row => figure(row.leads)],
  ['Replicas', row => figure(row.replicas)],
  ['Broker epoch', row => figure(row.broker_epoch)],
];

const controllerColumns = [
  ['Controller', row => `Controller ${row.id}`],
  ['Role', row => row.active ? badge('info', '★', 'active') : row.unreachable ? badge('bad', '✕', 'unreachable') : badge('', '', row.in_doubt ? 'unknown' : 'standby')],
  ['Address', row => row.address ? mono(row.address) : 'inside this process; it opens no port'],
];

const topicColumns = [
  ['Topic', row => topicLink(row.topic), null, 'name'],
  ['Partitions', row => figure(row.partitions), null, 'partitions'],
  ['Replicas', row => figure(row.replication_factor)],
  ['Under-replicated', row => troubleBadge(row.under_replicated, 'warn', row.in_doubt)],
  ['Config overrides', row => Object.keys(row.configs).length
    ? Object.entries(row.configs).map(([key, value]) => h('div', {class: 'small'}, mono(`${key}=${value}`)))
    : h('span', {class: 'quiet'}, 'none')],
];

function groupState(row) {
  const state = h('span', {'data-group': row.group, 'data-state': row.state});
  drawGroupState(state);
  return state;
}

// In a partition without an offset, a group has yet to read all records or none, so its lag is a range.
function groupLag(row) {
  if (!row.partition_count) return row.type === 'share' ? 'no start offset' : 'none committed';
  if (row.lag === null || row.records_without_offset === 0) return numberText(row.lag);
  if (row.records_without_offset === null) return `${numberText(row.lag)} or more`;
  return `${numberText(row.lag)} to ${numberText(row.lag + row.records_without_offset)}`;
}

const groupColumns = [
  ['Group', row => link({group: row.group}, row.group)],
  ['Type', row => row.type, 'whole'],
  ['State', groupState],
  ['Members', row => figure(row.members)],
  ['Lag', row => h('span', {class: 'number'}, groupLag(row)), 'whole'],
  ['Partitions with the most lag', row => [
    ...row.partitions.slice(0, 3).map(each => h('div', {class: 'small'}, `${each.topic}-${each.partition}: `, h('b', null, figure(each.lag)),
      h('span', {class: 'quiet'}, ` (${row.type === 'share' ? 'from ' : ''}${numberText(each.committed)} of ${numberText(each.end)})`))),
    row.partition_count > 3 ? note(`and ${row.partition_count - 3} more`) : null], 'wide'],
];

const openFor = row => `${numberText(row.open_seconds)} s of ${numberText(row.timeout_ms / 1000)}`;

const openTransactionColumns = [
  ['Transactional id', row => link({transaction: row.id}, row.id)],
  ['State', row => badge('', '', row.state)],
  ['Producer', row => h('span', {class: 'number'}, `${row.producer_id}, epoch ${row.producer_epoch}`)],
  ['Open for', row => h('span', {class: 'number'}, openFor(row))],
  ['Partitions', row => h('span', {class: 'small'}, row.partitions.join(', '),
    row.partition_count > row.partitions.length ? ` and ${row.partition_count - row.partitions.length} more` : null), 'wide'],
];

/** The tiles count what the tables show. Internal topics that are hidden are named apart, so that their trouble shows. */
function clusterTiles(cluster, brokers, withInternal) {
  const count = (label, key, show, kind) => {
    const hidden = withInternal ? 0 : cluster.internal?.[key] || 0;
    const rest = `and ${numberText(hidden)} internal`;
    return [label, show(cluster[key] - hidden, kind, cluster.in_doubt), hidden && (kind ? badge(kind, '▲', rest) : rest)];
  };
  return [
    ['Brokers active', numberText(brokers.filter(broker => broker.state === 'active' && !broker.no_answer).length), `of ${brokers.length}`],
    ['Active controller', cluster.controller === null ? badge('bad', '✕', 'none') : String(cluster.controller), `epoch ${cluster.controller_epoch}`],
    count('Topics', 'topics', numberText),
    count('Partitions', 'partitions', numberText),
    count('Under-replicated', 'under_replicated', troubleBadge, 'warn'),
    count('Offline', 'offline', troubleBadge, 'bad'),
  ];
}

const BUDGET_NAMES = {process: 'The whole process', takeover: 'The process plus its takeover reserve'};

function memoryCard() {
  const problem = problemLine();
  const share = row => `${Math.round(100 * row.used / row.limit)} %`;
  const rows = table('memory', [
    ['Budget', row => BUDGET_NAMES[row.budget] || mono(row.budget)],
    ['In use', row => sizeText(row.used)],
    ['Limit', row => row.limit === null ? h('span', {class: 'quiet'}, 'the process limit') : sizeText(row.limit)],
    ['Share', row => !row.limit ? '' : row.is_high ? badge('warn', '▲', share(row)) : share(row)],
  ], 'No data yet.');
  poll('memory', {}, answer => rows.show(answer?.rows || []), problem, {every: SLOW_POLL_MS});
  return card(`Memory of node ${about.node_id}`, null, problem, rows);
}

function clusterPage(query) {
  const shown = {topic: query.get('filter') || '', skip: Math.max(0, parseInt(query.get('skip')) || 0), internal: query.get('internal') === '1'};
  const [glance, alarm] = [tiles(), h('p', {class: 'hidden', 'aria-live': 'polite'})];
  const tables = {
    partition: table('partitions', partitionColumns, 'No partitions found.'),
    broker: table('brokers', brokerColumns, 'No broker has registered.'),
    controller: table('controllers', controllerColumns, 'No controller is known.'),
    topic: table('topics', topicColumns, 'No topics found.'),
    group: table('groups', groupColumns, 'No group has committed an offset or has members.'),
    transaction: table('transactions', openTransactionColumns, 'No transaction is open.'),
  };
  const draw = rows => {
    const cluster = rows.get('cluster');
    if (!cluster) return;
    for (const [kind, element] of Object.entries(tables)) {
      const entries = rowsOf(rows, `${kind}/`);
      element.show(entries.map(([, row]) => row), (_, at) => entries[at][0]);
    }
    glance.show(clusterTiles(cluster, rowsOf(rows, 'broker/').map(([, row]) => row), shown.internal));
    say(alarm, `${cluster.under_replicated} partitions are under-replicated, ${cluster.offline} have no leader.`);
    pages.show(cluster);
  };
  const problem = problemLine();
  const onState = state => {
    // Without calls there is no `watchHealth`.
    if (about.node_id === undefined) showState(state);
    problem.classList.toggle('old', state !== 'live');
    if (state === 'live') say(problem, '');
    else if (!problem.textContent) say(problem, `This page has had no updates since ${new Date().toLocaleTimeString()}: the node is unreachable, or too many cluster pages are open.`);
  };
  let stop = () => {};
  const watch = changes => {
    Object.assign(shown, changes);
    remember({view: 'cluster', filter: shown.topic || null, skip: shown.skip || null, internal: shown.internal ? 1 : null});
    stop();
    if (!document.hidden) stop = follow(`/events?${new URLSearchParams({...shown, internal: Number(shown.internal)})}`, draw, onState);
  };
  const pages = pager('partitions', skip => watch({skip}));
  visit.signal.addEventListener('abort', () => stop());
  document.addEventListener('visibilitychange', () => watch({}), {signal: visit.signal});
  watch({});
  return [
    title('Cluster', null, button('create', 'Create a topic', createTopic)), problem,
    h('div', {class: 'glance'}, glance, trafficChart({})), alarm,
    card('Partitions', h('div', {class: 'bar'},
      filterBox('topic', 'Topics whose name contains', shown.topic, topic => watch({topic, skip: 0})),
      checkbox('internal', 'internal topics', shown.internal, internal => watch({internal, skip: 0}))), tables.partition, pages),
    card('Brokers', null, tables.broker),
    card('Controllers', null, tables.controller),
    card('Topics on this page', link({view: 'topics'}, 'All topics'), tables.topic),
    card('Groups', link({view: 'groups'}, 'All groups'), tables.group),
    card('Open transactions', link({view: 'transactions'}, 'All transactional ids'), tables.transaction),
    about.node_id !== undefined && memoryCard(),
  ];
}
