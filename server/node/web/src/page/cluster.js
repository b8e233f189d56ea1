// The pages of a broker, of transactions, and of who may do what.

function logDirsCard(name) {
  if (about.no_read) return closed('Log directories');
  const problem = problemLine();
  const rows = table('log-dirs', [
    ['Directory', row => [mono(row.path), row.error ? h('p', {class: 'problem'}, row.error) : null]],
    ['Replicas', row => figure(row.replicas)],
    ['Logs', row => sizeText(row.log_bytes)],
    ['Free disk space', row => `${sizeText(row.usable_bytes)} of ${sizeText(row.total_bytes)}`],
  ], 'No log directories.');
  poll('log-dirs', {name}, answer => rows.show(answer?.rows || []), problem, {every: SLOW_POLL_MS});
  return card('Log directories', null, problem, rows);
}

function brokerPage(query) {
  const name = query.get('broker');
  const [glance, problem, listeners] = [tiles(), problemLine(), h('p', {id: 'listeners', class: 'small mono'})];
  const draw = broker => {
    say(listeners, broker ? broker.listeners.join(', ') : '');
    glance.show(broker ? [
      ['State', brokerState(broker)],
      ['Leads', numberText(broker.leads), `of ${plural(broker.replicas, 'replica')}, including internal topics`],
      ['Rack', broker.rack ? named(broker.rack) : 'none'],
      ['Broker epoch', numberText(broker.broker_epoch)],
    ] : []);
  };
  return [
    title('Broker', name), listeners, problem, h('div', {class: 'glance'}, glance, /^\d+$/.test(name) && trafficChart({broker: Number(name)})),
    list('Partitions', 'broker', partitionColumnsWithStart, 'No partitions found.', {id: 'partitions', of: name, draw, problem, hasInternal: true}),
    logDirsCard(name), settingsCard({broker: name}),
  ];
}

const transactionsPage = () => [title('Transactions', null), list('Transactional ids', 'transactions', [
  ['Transactional id', row => link({transaction: row.id}, row.id)],
  ['State', row => badge(row.state === 'Ongoing' ? 'info' : '', '', row.state)],
  ['Producer', row => mono(row.producer_id)],
  ['Coordinator', row => brokerLink(row.coordinator)],
], 'No transactional ids found.')];

function transactionPage(query) {
  const name = query.get('transaction');
  const [glance, problem] = [tiles(), problemLine()];
  const draw = row => glance.show(row ? [
    ['State', badge(row.is_open ? 'info' : '', '', row.state)],
    row.is_open ? ['Open for', openFor(row)] : ['Timeout', `${numberText(row.timeout_ms / 1000)} s`],
    ['Producer', row.producer_id, `epoch ${row.producer_epoch}`],
    ['Coordinator', brokerLink(row.coordinator)],
  ] : []);
  return [
    title('Transaction', name), problem, glance,
    list('Partitions in the transaction', 'transaction', [['Partition', partitionLink]], 'No partition is part of a transaction now.', {id: 'partitions', of: name, draw, problem}),
  ];
}

function securityPage() {
  const section = (heading, name, labels, nothing) => about.no_read ? closed(heading)
    : list(heading, name, labels.map((label, at) => [label, row => named(row[at])]), nothing, {every: SLOW_POLL_MS});
  return [
    title('Security', null),
    section('ACLs', 'acls', ['Principal', 'Permission', 'Operation', 'Resource type', 'Name', 'Pattern', 'Host'], 'No ACLs found.'),
    section('SCRAM users', 'users', ['User', 'Mechanism', 'Iterations'], 'No users found.'),
    section('Quotas', 'quotas', ['Entity', 'Quota', 'Value'], 'No quotas found.'),
  ];
}
