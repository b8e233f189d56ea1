// The list of groups, the page of one, and the reset of its offsets.

const groupsPage = () => [title('Groups', null), list('Groups', 'groups', groupColumns, 'No groups found.')];

const assignmentView = topics => Object.entries(topics).map(([topic, numbers]) => h('div', null, topicLink(topic), h('span', {class: 'number'}, ` ${numbers.join(', ')}`)));

/** Tasks by role, each under its name in Kafka Streams: subtopology_partition. */
function tasksView(roles) {
  const names = tasks => Object.entries(tasks).flatMap(([id, numbers]) => numbers.map(number => `${id}_${number}`)).join(', ');
  const held = Object.entries(roles).filter(([, tasks]) => Object.keys(tasks).length);
  return held.length ? held.map(([role, tasks]) => h('div', null, `${role} `, mono(names(tasks)))) : [h('span', {class: 'quiet'}, 'none')];
}

const threadTasks = ({tasks, target}) => [...tasksView(tasks), JSON.stringify(target) === JSON.stringify(tasks) ? null : note('moving to ', tasksView(target))];

const topicsView = topics => topics.length
  ? topics.map(({topic, partitions}) => h('div', null, partitions === null ? [named(topic), ' ', badge('warn', '!', 'missing')] : [topicLink(topic), note(plural(partitions, 'partition'))]))
  : h('span', {class: 'quiet'}, 'none');

const topologyColumns = [
  ['Subtopology', row => named(row.id)],
  ['Reads', row => topicsView(row.reads)],
  ['Repartitions into', row => topicsView(row.writes)],
  ['Changelogs', row => topicsView(row.changelogs)],
];

const memberColumns = [
  ['Member', row => [
    mono(row.id), row.instance_id === null ? null : note('instance ', named(row.instance_id)),
    row.thread && note('process ', named(row.thread.process)), row.thread?.endpoint ? note('endpoint ', named(row.thread.endpoint)) : null]],
  ['Client', row => [named(row.client_id), note(row.host)]],
  ['Assigned partitions', row => row.thread ? threadTasks(row.thread) : [
    ...Object.keys(row.assigned).length ? assignmentView(row.assigned) : [h('span', {class: 'quiet'}, 'none')],
    row.target && JSON.stringify(row.target) !== JSON.stringify(row.assigned) ? note('moving to ', Object.keys(row.target).length ? assignmentView(row.target) : 'none') : null], 'wide'],
];

const lagColumns = [
  ['Partition', partitionLink],
  ['Committed', row => row.committed === null ? h('span', {class: 'quiet'}, 'nothing yet') : figure(row.committed)],
  ['High watermark', row => figure(row.end)],
  ['Lag', row => h('b', null, figure(row.lag))],
];

function groupPage(query) {
  const name = query.get('group');
  const [glance, problem, done] = [tiles(), problemLine(), h('p', {id: 'done', class: 'done', role: 'status'})];
  const lag = chart('lag', `group ${name}`, 'Lag');
  let group = null;
  const reset = button('reset', 'Reset offsets', async () => say(done, await resetOffsets(group) ? 'The offsets are reset.' : ''), 'danger');
  const members = about.no_read ? closed('Members') : list('Members', 'members', memberColumns, 'The group has no members.', {of: name});
  let topology = null;
  const draw = answer => {
    group = answer;
    reset.hidden = !group;
    if (group) lags.relabel(1, group.type === 'share' ? 'Start offset' : 'Committed');
    const isStreams = group?.type === 'streams';
    members.relabel?.(2, isStreams ? 'Tasks' : 'Assigned partitions');
    if (isStreams && !topology) {
      topology = about.no_read ? closed('Topology') : list('Topology', 'topology', topologyColumns, 'The group has no topology.', {of: name});
      members.after(topology);
    }
    if (topology) topology.hidden = !isStreams;
    glance.show(group ? [
      ['State', groupState(group)],
      ['Members', numberText(group.members)],
      ['Type', group.type, group.protocol && named(group.protocol)],
      ['Coordinator', brokerLink(group.coordinator)],
      ['Lag', groupLag(group)],
    ] : []);
    if (group && group.lag !== null) lag.add(Date.now(), group.lag);
  };
  let statuses = new Map();
  const drawStatus = cell => {
    cell.replaceChildren(h('div', null, statusView(statuses.get(cell.dataset.status))));
    return cell;
  };
  const status = ['Status', row => drawStatus(h('div', {'data-status': `${row.topic}-${row.partition}`})), 'wide'];
  const lags = list('Lag by partition', 'group', about.no_read ? lagColumns : [...lagColumns, status], 'The group has no offsets, and nothing is assigned.', {id: 'lags', of: name, draw, problem});
  lags.showStatuses = rows => {
    statuses = new Map(rows.map(row => [`${row.topic}-${row.partition}`, row]));
    lags.querySelectorAll('[data-status]').forEach(drawStatus);
  };
  draw(null);
  return [
    title('Group', name, reset), problem, done, h('div', {class: 'glance'}, glance, lag),
    findingsCard({group: name}, lags),
    members,
    rebalancesCard(name),
    settingsCard({group: name}),
  ];
}

function resetOffsets(group) {
  const topic = input('reset-topic', {required: true, list: 'reset-topics', value: group.topics[0]});
  const partition = wholeInput('reset-partition', {placeholder: 'all'});
  const [offset, time] = [offsetInput('reset-offset', 0), timeInput('reset-time', Date.now() - 60 * 60 * 1000)];
  const offerFields = () => { offer(offset, to.value === 'offset'); offer(time, to.value === 'time'); };
  const to = select('reset-to', [['earliest', 'The earliest offset'], ['latest', 'The latest offset'], ['offset', 'An offset'], ['time', 'A time']], null, offerFields);
  const preview = async () => {
    const which = {group: group.group, topic: topic.value.trim()};
    const position = {offset: {offset: numberIn(offset)}, time: {time: timeIn(time)}}[to.value] || to.value;
    const {rows} = await call('plan-offsets', {...which, partition: numberIn(partition), to: position});
    const remarks = {
      before_start: 'The log starts later, so this is its start.',
      past_end: `${to.value === 'time' ? 'No record is that late' : 'The log ends earlier'}, so this is the end of the log.`,
    };
    const plan = table('plan', [
      ['Partition', row => `${which.topic}-${row.partition}`],
      ['Current offset', row => figure(row.committed)],
      ['New offset', row => [h('b', null, figure(row.offset)), row.outside && note(remarks[row.outside])]],
    ]);
    plan.show(rows);
    const commit = () => requestChange('reset-offsets', {...which, offsets: Object.fromEntries(rows.map(row => [row.partition, row.offset]))});
    const effect = group.type === 'share'
      ? 'The group will receive every record from these offsets onwards, including records that it has acknowledged, and no earlier records. All delivery counts start again.'
      : 'Moving an offset back makes the group read records again. Moving it forward makes the group skip records.';
    const state = group.type === 'streams' ? ' The application keeps its stores, so each record that it reads again counts twice in those state stores.' : '';
    return dialog('Reset these offsets?', [h('p', null, effect, state), plan], 'Reset', commit, true);
  };
  const content = [
    h('div', {class: 'pair'}, field('Topic', topic), field('Partition', partition)),
    h('datalist', {id: 'reset-topics'}, group.topics.map(value => h('option', {value}))),
    field('Reset to', to), field('Offset', offset), timeField(time),
  ];
  offerFields();
  return dialog('Reset offsets', content, 'Preview', preview);
}
