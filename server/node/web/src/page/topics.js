// The list of topics, the page of one, and what changes them.

/** Each look asks the leaders of all topics shown. */
const TOPICS_POLL_MS = 5000;

/** A page beyond the last partition, so that no broker is asked for offsets that are not shown. */
const NO_PARTITIONS = 2 ** 31;

const readersView = ({readers, reader_count}) => readers.length
  ? [...readers.map(group => h('div', null, link({group}, group))), reader_count > readers.length && note(`and ${numberText(reader_count - readers.length)} more`)]
  : h('span', {class: 'quiet'}, reader_count === 0 ? 'none' : '–');

const topicsPage = () => [
  title('Topics', null, button('create', 'Create a topic', createTopic)),
  list('Topics', 'topics', [
    ...topicColumns.slice(0, 3),
    ['Records', row => figure(row.records), 'whole', 'records'],
    ['Size', row => h('span', {class: 'number'}, sizeText(row.bytes ?? -1)), 'whole', 'bytes'],
    ['Readers', readersView, null, 'readers'],
    ...topicColumns.slice(3),
  ], 'No topics found.', {hasInternal: true, every: TOPICS_POLL_MS}),
];

function topicPage(query) {
  if (query.has('offset')) return recordPage(query);
  const name = query.get('topic');
  const tabs = [['records', 'Records'], ['partitions', 'Partitions'], ['settings', 'Settings']];
  const [tab] = tabs.find(([id]) => id === query.get('tab')) || tabs[about.no_read ? 1 : 0];
  const [glance, problem, done] = [tiles(), problemLine(), writtenLine(name)];
  let topic = null, content;
  const onWritten = written => {
    content.refresh?.();
    done.show(written);
  };
  const actions = [
    button('produce', 'Produce a record', () => produce(name).then(written => written && onWritten(written))),
    button('add-partitions', 'Add partitions', async () => await addPartitions(topic) && go({topic: name, tab: 'partitions'})),
    button('delete', 'Delete the topic', () => deleteTopic(topic), 'danger'),
  ];
  const draw = answer => {
    topic = answer;
    for (const action of actions) action.hidden = !topic || topic.internal;
    content?.classList.toggle('fixed', !topic || topic.internal);
    glance.show(topic ? [
      ['Partitions', numberText(topic.partitions)],
      ['Replicas', numberText(topic.replication_factor)],
      ['Under-replicated', troubleBadge(topic.under_replicated, 'warn', topic.in_doubt)],
      ['Offline', troubleBadge(topic.offline, 'bad', topic.in_doubt)],
    ] : []);
  };
  draw(null);
  if (tab === 'partitions') {
    content = list('Partitions', 'topic', partitionColumnsWithStart, 'No partitions found.', {id: 'partitions', of: name, draw, problem});
  } else {
    poll('topic', {name, skip: NO_PARTITIONS}, draw, problem);
    content = tab === 'records' ? recordsCard(name, query, onWritten) : settingsCard({topic: name}, !about.no_write && ((row, all) => changeSetting(topic, row, all)));
    content.classList.add('fixed');
  }
  return [
    title('Topic', name, ...actions), problem, done,
    h('div', {class: 'glance brief'}, glance, trafficChart({topic: name})),
    findingsCard({topic: name}),
    h('nav', {class: 'tabs', 'aria-label': 'Topic'}, tabs.map(([id, text]) => link({topic: name, tab: id}, text, id === tab))),
    content,
  ];
}

async function createTopic() {
  const [name, settings] = [input('new-name', {required: true}), area('new-settings', 3)];
  const partitions = wholeInput('new-partitions', {min: 1, placeholder: 'default'});
  const replicas = wholeInput('new-replicas', {min: 1, max: 2 ** 15 - 1, placeholder: 'default'});
  const create = () => requestChange('create-topic', {
    name: name.value.trim(), partitions: numberIn(partitions), replicas: numberIn(replicas),
    settings: pairsIn(settings, 'Settings').map(([key, value]) => [key, value.trim()]),
  });
  const content = [field('Name', name), h('div', {class: 'pair'}, field('Partitions', partitions), field('Replicas', replicas)),
    field('Settings', settings, 'one per line, such as cleanup.policy=compact')];
  if (await dialog('Create a topic', content, 'Create', create)) go({topic: name.value.trim()});
}

const shownTopic = topic => ({name: topic.topic, id: topic.id});

/** `row` is one of `all` settings, or null if the user is to name one. */
function changeSetting(topic, row, all) {
  let isTyped = false;
  const fillIn = () => { if (!isTyped) value.value = all.find(each => each.name === name.value.trim())?.value ?? ''; };
  const name = input('setting-name', {required: true, list: 'setting-names', value: row?.name, readonly: Boolean(row), onchange: fillIn});
  const value = input('setting-value', {value: row?.value, autofocus: Boolean(row), oninput: () => { isTyped = value.value !== ''; }});
  const save = () => requestChange('alter-topic', {topic: shownTopic(topic), name: name.value.trim(), value: value.disabled ? null : value.value.trim()});
  return dialog('Change a setting', [
    field('Setting', name), h('datalist', {id: 'setting-names'}, all.map(each => h('option', {value: each.name}))), field('Value', value),
    checkbox('setting-default', "Use the brokers' default", false, isDefault => { value.disabled = isDefault; }),
    note('A shorter retention or a different cleanup.policy can delete records immediately.'),
  ], 'Save', save);
}

function addPartitions(topic) {
  const count = wholeInput('partition-count', {required: true, min: topic.partitions + 1, value: topic.partitions + 1});
  return dialog('Add partitions', [
    h('p', null, `${topic.topic} has ${plural(topic.partitions, 'partition')}. Adding partitions changes which partition a key is sent to, `
      + 'so new records with a key may be read before older ones. Partitions cannot be removed later.'),
    field('Total partitions', count),
  ], 'Add', () => requestChange('add-partitions', {topic: shownTopic(topic), count: numberIn(count)}), true);
}

async function deleteTopic(topic) {
  const typed = input('confirm-name');
  const remove = () => {
    if (typed.value.trim() !== topic.topic) throw new Error('That is not the name of this topic.');
    return requestChange('delete-topic', shownTopic(topic));
  };
  const content = [h('p', null, `This deletes all records of ${topic.topic}, in ${plural(topic.partitions, 'partition')}, and the offsets that groups have committed for it. It cannot be undone.`),
    field('Type the name to confirm', typed)];
  if (await dialog('Delete the topic?', content, 'Delete', remove, true)) go({view: 'topics'});
}
