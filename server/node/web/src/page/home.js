// The first page: what is wrong with clients, the topics, and the groups with their lag.

const topicTrouble = row => row.offline ? badge('bad', '✕', `${numberText(row.offline)} offline`)
  : row.under_replicated > 0 && badge('warn', '▲', `${numberText(row.under_replicated)} under-replicated`);

function homePage() {
  const topics = list('Topics', 'topics', [
    ['Topic', row => [topicLink(row.topic), ' ', topicTrouble(row)]],
    ['Partitions', row => figure(row.partitions)],
    ['Records', row => figure(row.records)],
    ['Size', row => h('span', {class: 'number'}, sizeText(row.bytes ?? -1)), 'whole'],
  ], 'No topics found.', {every: TOPICS_POLL_MS});
  const groups = list('Groups', 'groups', [
    ['Group', row => [link({group: row.group}, row.group), note(named([...new Set(row.partitions.map(each => each.topic))].join(', ') || row.type))]],
    ['State', row => [groupState(row), note(plural(row.members, 'member'))]],
    ['Lag', row => h('span', {class: 'number'}, groupLag(row))],
  ], 'No groups found.');
  // These few columns fit a phone side by side.
  for (const each of [topics, groups]) each.querySelector('table').classList.remove('stack');
  return [title('Overview', null, button('create', 'Create a topic', createTopic)), findingsCard({}), h('div', {class: 'home'}, topics, groups)];
}
