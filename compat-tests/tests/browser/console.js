// Each page and action of the console, by keyboard alone: `node console.js URL BINARY BOOTSTRAP BROKERS [streams|schemas]`.
// console.rs, streams.rs and schemas.rs say what the brokers hold.
'use strict';
const {execFileSync, spawn} = require('node:child_process');
const {DESKTOP, LAPTOP, PHONE, check, checkAccess, checkContrast, close, open, run, screenshot, seen, shows, until} = require('./browser');
const {choose, fill, press, submit} = require('./keyboard');

const [url, binary, bootstrap, brokers, scenario] = process.argv.slice(2);
const MARKUP = '<img src=x onerror=window.hacked=1>/?&#"';

const tool = (name, args, input) => execFileSync(binary, [name, '--bootstrap-server', bootstrap, ...args], {input, encoding: 'utf8', stdio: 'pipe'});

/** Waits until the list of records begins with these. */
const lists = (page, ...rows) => until(page, `the records ${rows.join(', ')}`, rows =>
  rows.every((row, at) => document.querySelectorAll('#records th')[at]?.textContent === row), rows);

const visit = (page, query) => page.goto(`${url}?${new URLSearchParams(query)}`, {waitUntil: 'domcontentloaded'});

/** The page as it is now: light, dark and at a phone's width. No user's text has become an element. */
async function look(page, name) {
  check(await page.evaluate(() => !window.hacked && !document.querySelector('img')), `${name}: a user's text has become markup`);
  for (const [form, view, scheme] of [['phone', PHONE, 'light'], ['dark', DESKTOP, 'dark'], ['light', DESKTOP, 'light']]) {
    await page.setViewport({width: view.width, height: view.height});
    await page.emulateMediaFeatures([{name: 'prefers-color-scheme', value: scheme}, {name: 'prefers-reduced-motion', value: 'reduce'}]);
    if (form !== 'dark') await checkAccess(page, `${name}, ${form}`);
    if (form !== 'phone') await checkContrast(page, `${name}, ${form}`);
    check(await page.$$eval('dialog', all => all.every(dialog => dialog.scrollWidth <= dialog.clientWidth)), `${name}: a dialog is too narrow`);
    await screenshot(page, `${name}-${brokers}-${form}`);
  }
}

/** Waits for a text that follows a refusal, which the browser logs as an error. */
async function refused(page, selector, text) {
  await shows(page, selector, text);
  page.problems = page.problems.filter(problem => !problem.startsWith('Failed to load resource'));
}

/** Presses Export, waits for these texts, and gives the records of the file, if one is saved. */
async function exported(page, ...texts) {
  await page.evaluate(() => {
    URL.createObjectURL = blob => { window.saved = blob; return '#'; };
    HTMLAnchorElement.prototype.click = () => {};
  });
  await press(page, '#export');
  await shows(page, '#exported', ...texts);
  return page.evaluate(async () => (await window.saved?.text())?.trimEnd().split('\n').map(line => JSON.parse(line)));
}

async function exportedRecords(page) {
  await visit(page, {topic: 'orders'});
  const orders = await exported(page, 'Exported 120 records to orders.jsonl');
  check(orders.every(({partition, offset}, at) => partition * 40 + offset === at), 'the export is not in the order of the log');
  await visit(page, {topic: 'payments', search: 'status = FAILED'});
  check((await exported(page, 'Exported 10 records')).every(({value}) => value.includes('FAILED')), 'the export ignores the filter');
  await visit(page, {topic: 'odd', start: 'offset', at: 4});
  const odd = await exported(page, 'Exported 2 records', 'Left out 1 aborted record.', 'Left out 1 transactional record');
  check(odd[0].value.length === 10_000_000 && odd[1].offset === 5, 'the export lacks the whole committed records');
  await look(page, 'exported');
  await visit(page, {topic: 'payments', search: 'status = FAILED and'});
  await shows(page, '#search-warning', 'text');
  check(!await exported(page, 'no records to export'), 'an empty export is saved');
  await visit(page, {topic: 'many'});
  await exported(page, 'offsets to go');
  check(!await exported(page, 'cancelled'), 'a part of an export is saved');
  page.problems = page.problems.filter(problem => !problem.includes('ERR_ABORTED'));
}

async function overview(page) {
  await shows(page, '#views', 'OverviewTopicsGroups');
  await shows(page, '#groups', MARKUP);
  await look(page, 'first');
  await press(page, '#views a', 'Cluster');
  await shows(page, '#tiles', `Brokers active${brokers} of ${brokers}`, 'Topics6 and 2 internal', 'Partitions8 and ');
  await shows(page, '#controllers', brokers === '1' ? 'inside this process' : '127.0.0.1:');
  await shows(page, '#groups', MARKUP);
  await shows(page, '#transactions', MARKUP);
  await shows(page, '#memory', 'The whole process', 'coordinator.state.max.bytes', 'http.max.response.bytes');
  await look(page, 'overview');
  await press(page, '#internal', null, 'Space');
  await until(page, 'tiles that count internal topics', () => /Topics8Partitions/.test(document.getElementById('tiles').textContent));
  await press(page, '#brokers a', `Broker ${brokers}`);
  await shows(page, '#listeners', '://127.0.0.1:');
  await shows(page, '#partitions', 'orders-2', 'LEO 40');
  await shows(page, '#log-dirs', ' of ');
  await fill(page, '#settings-filter', 'ssl.keystore.password');
  await shows(page, '#settings', "ssl.keystore.passwordsecretthe broker's start");
  check(!(await page.content()).includes('hunter2'), 'a secret is shown');
  await look(page, 'broker');
  await page.goBack();
  await shows(page, 'h2', 'Cluster');
}

async function records(page) {
  await press(page, '#views a', 'Topics');
  const sortedAs = (...names) => until(page, `the topics ${names}`, names =>
    [...document.querySelectorAll('#topics th')].map(cell => cell.textContent).join().startsWith(names), names.join());
  await sortedAs('many', 'odd', 'orders', 'payments', 'secret', 'typed');
  await until(page, 'records, size and readers', (row, group) => new RegExp(row).test(document.querySelector('#topics tr:nth-child(3)').textContent)
    && document.querySelector('#topics tr:nth-child(3) td a').textContent === group, `^orders3${brokers}120\\d+\\.\\d KiB`, MARKUP);
  await press(page, '#sort-records');
  await sortedAs('many', 'orders', 'payments', 'odd', 'typed', 'secret');
  await look(page, 'topics-sorted');
  await press(page, '#sort-bytes');
  await sortedAs('many', 'odd', 'payments', 'orders', 'typed', 'secret');
  await press(page, '#sort-bytes');
  await page.reload();
  await sortedAs('secret', 'typed', 'orders');
  await press(page, '#sort-readers');
  await sortedAs('orders', 'many');
  await fill(page, '#topics-filter', 'ord');
  await until(page, 'one topic', () => document.querySelectorAll('#topics tr').length === 1);
  await look(page, 'topics');
  await press(page, '#topics a');
  await lists(page, '2 @ 39', '1 @ 39', '0 @ 39', '2 @ 38');
  await until(page, 'the last minutes in the chart', () => !document.getElementById('traffic').textContent.includes('at most 0now')
    && document.querySelector('#traffic .line').points.length > 1);
  await look(page, 'topic');
  for (const [count, button] of [[100, '#step'], [120, '#more']]) {
    await press(page, button, 'More');
    await shows(page, '#status', `${count} records`);
  }
  check(await page.$$eval('#records th', all => new Set(all.map(cell => cell.textContent)).size) === 120, 'a record is missing or doubled');
  await choose(page, '#start', 'offset');
  await fill(page, '#from-offset', '37');
  await fill(page, '#partition', '1');
  await page.keyboard.press('Enter');
  await lists(page, '1 @ 37', '1 @ 38', '1 @ 39');
  await page.reload();
  await lists(page, '1 @ 37', '1 @ 38', '1 @ 39');
  const time = await page.$eval('#records tr:nth-child(2) .number', cell => new Date(cell.textContent).getTime());
  await visit(page, {topic: 'orders', start: 'time', at: time});
  await lists(page, '1 @ 38', '2 @ 38', '0 @ 39');

  await choose(page, '#start', 'tail');
  await press(page, '#show');
  await shows(page, '#no-records:not([hidden])', 'No record');
  tool('console-producer', ['--topic', 'orders'], 'just now\n');
  await shows(page, '#records', 'just now');
  await press(page, '#step', 'Stop');
  await shows(page, '#status', 'Stopped: 1 record');
  await press(page, 'main .tabs a', 'Partitions');
  await until(page, 'all replicas', count => document.querySelectorAll('.replica .offsets b').length === count, 6 * brokers);
  await look(page, 'partitions');
  await press(page, 'main .tabs a', 'Settings');
  await shows(page, '#settings', 'retention.ms86400000this topic');
  await press(page, '#defaults', null, 'Space');
  await shows(page, '#settings', 'cleanup.policydeletedefault');
  await look(page, 'settings');
}

async function oddRecords(page) {
  await visit(page, {topic: 'odd', start: 'oldest'});
  const expected = [
    [`key ${MARKUP}`, `value ${MARKUP}`, `name ${MARKUP}=header ${MARKUP}`], ['tombstone'], ['ff 00 80'], ['schema id 258', '{"id":9007199254740993}'],
    ['9.5 MiBa long text', '…'], ['✓committed'], ['commit marker'], ['✕aborted'], ['abort marker'], ['not stable yet'],
  ];
  // A call reads for about a second, which the large record can take on a busy machine.
  await until(page, 'all odd records', count => {
    document.querySelector('#more:not([hidden])')?.click();
    return document.getElementById('status')?.textContent === `${count} records`;
  }, expected.length);
  for (const [at, parts] of expected.entries()) await shows(page, `#records tr:nth-child(${at + 1})`, ...parts);
  await look(page, 'odd');
  for (const [text, place, row] of [['header <img', 'headers', '0 @ 0'], ['the end', 'value', '0 @ 4'], ['gone', 'key', '0 @ 1']]) {
    await fill(page, '#search', text);
    await choose(page, '#place', place);
    await press(page, '#show');
    await lists(page, row);
    await shows(page, '#status', '1 found in 10 of 10 offsets');
  }
  await choose(page, '#key-format', 'hex');
  await shows(page, '#records', '67 6f 6e 65');
  await press(page, '#records .open');
  await press(page, '.opened a', 'Link to this record');
  await shows(page, 'h2', 'Record odd-0 @ 1');
  await shows(page, '.record', 'tombstone');

  await visit(page, {topic: 'odd', partition: 0, offset: 0});
  await shows(page, '.part-headers', `name ${MARKUP}`, `header ${MARKUP}`);
  await look(page, 'markup');
  await visit(page, {topic: 'odd', partition: 0, offset: 3});
  await shows(page, '.part-value', 'schema id 258', '{\n  "id": 9007199254740993\n}');
  await look(page, 'record');
  await choose(page, '#format', 'hex');
  await shows(page, '.part-value', '000000  00 00 00 01 02 7b');
  await look(page, 'hex');
  await visit(page, {topic: 'odd', partition: 0, offset: 4});
  await shows(page, '.part-value .marks', 'first 1.0 MiB of 9.5 MiB');
  await page.evaluate(() => {
    URL.createObjectURL = blob => { window.saved = blob; return '#'; };
    HTMLAnchorElement.prototype.click = () => {};
  });
  await press(page, '.part-value .download');
  await until(page, 'the whole value', async () => window.saved?.size === 10_000_000 && await window.saved.slice(-7).text() === 'the end');
  await visit(page, {topic: 'odd', partition: 0, offset: 10});
  await refused(page, '.problem', 'There is no record at offset 10');

  await visit(page, {topic: '__consumer_offsets'});
  await shows(page, '#records', 'decoded', '{"OffsetCommitKey":{"group":"<img', '"offset":30');
  check(await page.$eval('#delete', button => button.hidden), 'an internal topic can be deleted');
  await visit(page, {topic: '__transaction_state'});
  await shows(page, '#records', '"transactionalId":"<img', '"transactionStatus"');
  await visit(page, {topic: 'secret'});
  await refused(page, '.problem', 'TOPIC_AUTHORIZATION_FAILED: The ACLs do not allow Fetch to User:console.');
}

/** JSON as Python writes it, with a long tail and headers. */
async function realRecords(page) {
  await visit(page, {topic: 'payments'});
  await lists(page, '0 @ 29');
  await shows(page, '#tiles', 'Offline');
  await page.setViewport(LAPTOP);
  // The refusals that this test has provoked are named above the page for a while.
  const visible = await page.$$eval('#records tr', rows =>
    rows.filter(row => row.getBoundingClientRect().bottom <= innerHeight + document.getElementById('client-health').offsetHeight).length);
  check(visible >= 10, `${visible} records are on the first screen`);
  await screenshot(page, `payments-${brokers}-laptop`);
  await page.setViewport(DESKTOP);
  const finds = async (text, count, how, ...marks) => {
    await fill(page, '#search', text);
    await page.keyboard.press('Enter');
    await shows(page, '#status', `${count} found in 30 of 30 offsets, ${how}`);
    await until(page, `the marks ${marks}`, (count, marks) => document.querySelectorAll('#records th').length === count
      && [...document.querySelectorAll('#records tr:first-child mark')].map(mark => mark.textContent).join() === marks, count, marks.join());
  };
  await finds('failed', 10, 'as a text', 'FAILED');
  await finds('"status":"FAILED"', 10, 'as a text', '"status": "FAILED"');
  await finds('Zoë', 15, 'as a text', 'Zo\\u00eb');
  await finds('status = FAILED and total > 100', 6, 'by a filter on JSON', '"FAILED"', '270.5');
  await finds('status != PAID and total > 100', 13, 'by a filter on JSON', '"PENDING"', '290.5');
  await look(page, 'filter');
  // Beyond the bytes that a list has of a value, in a header, and in a key of type Long.
  await finds('carrier = post-7', 1, 'by a filter on JSON', '"post-7"');
  await finds('TRACE-12', 1, 'as a text', 'trace-12');
  await finds('5000000021', 1, 'as a text', '5000000021');
  await press(page, '#match-case', null, 'Space');
  await finds('failed', 0, 'as a text');

  await visit(page, {topic: 'typed', start: 'oldest'});
  const expected = [
    ['Integer-7', 'Long9007199254740993'], ['Long1767225600000', 'Double-12.5'], ['f81d4fae-7dec-11d0-a765-00a0c91e6bf6', 'UUID0f8fad5b-d9cb-469f-a165-70867728950e'],
    ['Short300', 'Protobuf1: 150, 2: "tea", 3: {1: -1, 2: 0.25}, 4: 0xff00'], ['schema id 7Protobuf1: "rice", 2: 1.1'], ['schema id 7hex'],
  ];
  for (const [at, parts] of expected.entries()) await shows(page, `#records tr:nth-child(${at + 1})`, ...parts);
  await look(page, 'typed');
  const hashes = ['AAAAAAAAAAE=', 'QFkAAAAAAAA=', 'gZIAAAAAAAI='].map(base64 => ({size: 8, base64}));
  check(await page.evaluate(fields => commonFormat(fields), hashes) === 'integer', 'one Long among others is taken for a Double');
  await choose(page, '#format', 'integer');
  await shows(page, '#records', 'Long-4600145544382251008', 'not Integer');
  await visit(page, {topic: 'typed', partition: 0, offset: 3});
  await shows(page, '.part-value', '1: 150\n2: "tea"\n3: {\n  1: -1\n  2: 0.25\n}');
}

/** Follows a stopped search for as long as it advances. The page stops it again after each minute. */
async function searchesToTheEnd(page, result) {
  for (;;) {
    const [status, step, passed] = await page.evaluate(() => [
      ...['#status', '#step'].map(selector => document.querySelector(selector).textContent),
      document.querySelector('progress').value,
    ]);
    if (status.includes(result)) return;
    if (step === 'Search on') await press(page, '#step', step);
    await until(page, `a search beyond ${passed} offsets`, before => document.querySelector('progress').value > before, passed);
  }
}

async function manyRecords(page) {
  await visit(page, {topic: 'many'});
  await lists(page, '0 @ 9999999', '0 @ 9999998');
  // The first call of the search is held, so that there is a search to stop however fast the machine is.
  await page.evaluate(() => {
    const real = fetch;
    window.fetch = (address, options) => {
      if (!address.endsWith('/records')) return real(address, options);
      window.fetch = real;
      return new Promise((_, reject) => options.signal.addEventListener('abort', () => reject(options.signal.reason)));
    };
  });
  await fill(page, '#search', 'needle');
  await page.keyboard.press('Enter');
  await shows(page, '#status', 'Searching');
  await press(page, '#step', 'Stop');
  await shows(page, '#status', 'Stopped');
  await searchesToTheEnd(page, '1 found in 10,000,000 of 10,000,000 offsets');
  await lists(page, '0 @ 1234');
  check(await page.$eval('progress', bar => !bar.hidden && bar.position === 1), 'the progress is not shown');
  await look(page, 'search');
}

async function groups(page) {
  await press(page, '#views a', 'Groups');
  await shows(page, '#groups', MARKUP);
  await look(page, 'groups');
  await press(page, '#groups a');
  await shows(page, 'h2', MARKUP);
  await shows(page, '#lags', 'orders-030');
  await press(page, '#reset');
  await fill(page, '#reset-topic', 'many');
  await choose(page, '#reset-to', 'offset');
  await fill(page, '#reset-offset', '9999000');
  await look(page, 'reset');
  await submit(page);
  await shows(page, '#plan', 'many-0', '9,999,000');
  await look(page, 'plan');
  check(await page.evaluate(() => document.activeElement.textContent) === 'Cancel', 'Enter would destroy');
  await page.keyboard.press('Escape');
  const described = () => tool('consumer-groups', ['--describe', '--group', MARKUP]);
  check(!described().includes('9999000'), 'the offsets were reset without a confirmation');
  await until(page, 'one dialog', () => document.querySelectorAll('dialog').length === 1);
  await submit(page);
  await shows(page, '#plan', '9,999,000');
  await submit(page);
  await shows(page, '#lags', 'many-09,999,00010,000,0001,000');
  await until(page, 'the lag in the chart', () => /^1,01[01]$/.test(document.querySelector('#lag strong').textContent));
  check(described().includes('9999000'), 'the offsets were not reset');

  for (const protocol of ['classic', 'consumer']) {
    const properties = [`client.id=${MARKUP}`, `group.protocol=${protocol}`].flatMap(each => ['--consumer-property', each]);
    const consumer = spawn(binary, ['console-consumer', '--bootstrap-server', bootstrap, '--topic', 'orders', '--group', protocol, '--from-beginning', ...properties], {stdio: 'ignore'});
    try {
      await visit(page, {group: protocol});
      await refused(page, '#members', 'orders 0, 1, 2');
      await shows(page, '#members', MARKUP, '127.0.0.1');
      await refused(page, '#tiles', `StableMembers1Type${protocol}`);
      await look(page, `group-${protocol}`);
      await press(page, '#reset');
      await submit(page);
      await refused(page, 'dialog', 'The group has members');
      await page.keyboard.press('Escape');
    } finally {
      consumer.kill();
    }
  }
}

async function unknownLag(page) {
  tool('topics', ['--create', '--topic', 'partly', '--partitions', '2']);
  for (const partition of ['0', '1']) tool('produce', ['partly', '--partition', partition], 'a\nb\nc\n');
  tool('consumer-groups', ['--reset-offsets', '--group', 'partly', '--topic', 'partly:0', '--to-offset', '1', '--execute']);
  await visit(page, {group: 'partly'});
  await shows(page, '#tiles', 'Lag2 to 5');
  await look(page, 'group-partly');
}

async function shareGroups(page) {
  const group = `shared ${MARKUP}`;
  tool('configs', ['--alter', '--group', group, '--add-config', 'share.auto.offset.reset=earliest']);
  await visit(page, {group});
  await refused(page, '#settings', 'share.auto.offset.resetearliestthis group');
  const options = ['--topic', 'orders', '--group', group, '--command-property', `client.id=${MARKUP}`];
  const consumer = spawn(binary, ['console-share-consumer', '--bootstrap-server', bootstrap, ...options], {stdio: 'ignore'});
  try {
    await refused(page, '#members', 'orders 0, 1, 2');
    await shows(page, '#members', MARKUP, '127.0.0.1');
    await refused(page, '#tiles', 'StableMembers1Typeshare simple');
    await shows(page, '[aria-label="Lag by partition"] thead', 'Start offset');
    await until(page, 'three partitions without lag', () => [...document.querySelectorAll('#lags b')].map(lag => lag.textContent).join() === '0,0,0');
    await look(page, 'group-share');
    await press(page, '#reset');
    await submit(page);
    await refused(page, 'dialog', 'The group has members');
    await page.keyboard.press('Escape');
  } finally {
    consumer.kill();
  }
  await shows(page, '#tiles', 'EmptyMembers0');
  await press(page, '#reset');
  await fill(page, '#reset-topic', 'many');
  await choose(page, '#reset-to', 'offset');
  await fill(page, '#reset-offset', '9998000');
  await submit(page);
  await shows(page, 'dialog', 'many-0', '9,998,000', 'delivery counts start again');
  await submit(page);
  await shows(page, '#lags', 'many-09,998,00010,000,0002,000');
  await press(page, '#views a', 'Groups');
  await shows(page, '#groups', `${group}shareEmpty02,000many-0: 2,000 (from 9,998,000 of 10,000,000)`);
  await look(page, 'groups-share');
}

async function streamsGroups(page) {
  await press(page, '#views a', 'Groups');
  await shows(page, '#groups', 'countsstreams✓Stable230orders-1: 30 (10 of 40)', 'waitingstreamsNotReady1', 'stoppedstreamsEmpty0');
  await press(page, '#groups a', 'counts');
  await shows(page, '#tiles', 'StableMembers2Typestreams sticky');
  await shows(page, '#lags', 'orders-1104030', 'counts-counts-repartition-2nothing yet');
  await shows(page, '[aria-label=Members] thead', 'Tasks');
  await shows(page, '#members', `process ${MARKUP}endpoint ${MARKUP}:8080`, 'process process-of-second', 'active 0_', 'standby 1_');
  await shows(page, '#topology', '0orders3 partitionscounts-counts-repartition3 partitionsnone', 'nonecounts-counts-changelog3 partitions');
  await look(page, 'group-streams');
  await press(page, '#reset');
  await submit(page);
  await refused(page, 'dialog', 'The group has members');
  await visit(page, {group: 'waiting'});
  await shows(page, '#topology', 'absent !missing');
  await look(page, 'group-streams-waiting');
  await visit(page, {group: 'guarded'});
  for (const card of ['Members', 'Topology']) await refused(page, `[aria-label=${card}]`, 'The ACLs do not allow StreamsGroupDescribe to User:console');
  await visit(page, {group: 'stopped'});
  await press(page, '#reset');
  await fill(page, '#reset-topic', 'orders');
  await submit(page);
  await shows(page, 'dialog', 'orders-2', 'keeps its stores');
  await submit(page);
  await shows(page, '#lags', 'orders-20');
}

async function transactionsAndSecurity(page) {
  await press(page, '#views a', 'Transactions');
  await shows(page, '#transactions', MARKUP, 'Ongoing');
  await look(page, 'transactions');
  await press(page, '#transactions a');
  await shows(page, '#tiles', 'Ongoing', 's of 900');
  await shows(page, '#partitions', 'odd-0');
  await look(page, 'transaction');
  await press(page, '#views a', 'Security');
  await shows(page, '#acls', `User:${MARKUP}ALLOWREADTOPICsecretLITERAL*`);
  await shows(page, '#users', `${MARKUP}SCRAM-SHA-2564096`);
  await shows(page, '#quotas', `client-id '${MARKUP}'producer_byte_rate1024`);
  check(!(await page.content()).includes('hunter2'), 'a secret is shown');
  await look(page, 'security');
}

async function changes(page) {
  await press(page, '#views a', 'Topics');
  await press(page, '#create');
  await fill(page, '#new-name', MARKUP);
  await submit(page);
  await refused(page, 'dialog .problem', 'INVALID_TOPIC_EXCEPTION');
  await look(page, 'create');
  await fill(page, '#new-name', 'fresh');
  await fill(page, '#new-partitions', '60');
  await fill(page, '#new-settings', 'cleanup.policy = compact');
  await submit(page);
  await shows(page, 'h2', 'Topic fresh');
  check(/PartitionCount: 60.*cleanup.policy=compact/.test(tool('topics', ['--describe', '--topic', 'fresh'])), 'the topic is another');
  // A request that follows a topic's creation at once may find its leader without the log.
  tool('get-offsets', ['--topic', 'fresh']);
  tool('console-producer', ['--topic', 'fresh', '--property', 'parse.key=true'], `${MARKUP}\tfirst\n`);

  await press(page, '#produce');
  await fill(page, '#new-key', MARKUP);
  await fill(page, '#new-value', 'grüß\ndich');
  await press(page, '#add-header');
  await fill(page, '#new-header-0-name', 'trace');
  await fill(page, '#new-header-0', 'a=b');
  await look(page, 'produce');
  await submit(page);
  await shows(page, '#done', 'offset 1');
  await shows(page, '#records', 'grüß\ndich', 'trace=a=b');
  await press(page, '#produce');
  await fill(page, '#new-key', Buffer.from(MARKUP).toString('hex'));
  await choose(page, '#new-key-format', 'hex');
  await choose(page, '#new-value-format', 'null');
  await submit(page);
  await shows(page, 'dialog h3', 'Write a tombstone?');
  await submit(page);
  await shows(page, '#done', 'offset 2');
  const printed = ['key', 'headers'].flatMap(each => ['--property', `print.${each}=true`]);
  const read = tool('console-consumer', ['--topic', 'fresh', '--from-beginning', '--max-messages', '3', ...printed]);
  check(read.endsWith(`trace:a=b\t${MARKUP}\tgrüß\ndich\nNO_HEADERS\t${MARKUP}\tnull\n`), `a consumer reads ${read}`);

  const described = () => tool('topics', ['--describe', '--topic', 'fresh']);
  await press(page, 'main .tabs a', 'Settings');
  await press(page, '#set');
  await fill(page, '#setting-name', 'retention.ms');
  await fill(page, '#setting-value', 'a week');
  await submit(page);
  await refused(page, 'dialog .problem', 'INVALID_CONFIG');
  await look(page, 'set');
  await fill(page, '#setting-value', '5000');
  await submit(page);
  await shows(page, '#settings', 'retention.ms5000this topic');
  await press(page, '[aria-label="Change cleanup.policy"]');
  await press(page, '#setting-default', null, 'Space');
  await submit(page);
  await until(page, 'the default again', () => !document.getElementById('settings').textContent.includes('cleanup.policy'));
  check(/retention.ms=5000/.test(described()) && !described().includes('cleanup.policy'), 'the settings are others');
  await press(page, '#add-partitions');
  await fill(page, '#partition-count', '62');
  await look(page, 'add-partitions');
  await submit(page);
  await press(page, '#partitions-next');
  await shows(page, '.pager', '51–62 of 62');
  check(described().includes('PartitionCount: 62'), 'no partition was added');
  await press(page, '#delete');
  await submit(page);
  await shows(page, 'dialog .problem', 'not the name');
  await look(page, 'delete');
  await fill(page, '#confirm-name', 'fresh');
  await submit(page);
  await until(page, 'the topics without it', () => document.getElementById('topics')?.textContent.includes('orders') && !document.getElementById('topics').textContent.includes('fresh'));
  await visit(page, {topic: 'fresh'});
  await refused(page, '.problem', 'There is no topic fresh.');
}

async function decodedRecords(page) {
  await visit(page, {topic: 'orders', start: 'oldest'});
  const expected = [
    ['"ab"', `orders-value v1{"note":${JSON.stringify(MARKUP)},"total":10}`], ['orders-value v1{"note":"by header","total":20}', 'and 26 more'],
    ['KiB{"note":"a long note.'], ['bills v1{"price":{"cents":99}}'], [`${MARKUP} v1{"total":`], ['03 e7 ff feNot decoded'], ['01 7e ffNot decoded'],
  ];
  for (const [at, parts] of expected.entries()) await shows(page, `#records tr:nth-child(${at + 1})`, ...parts);
  await shows(page, '#shared-schemas', 'Keys: orders-key v1');
  await look(page, 'decoded');
  await visit(page, {topic: 'orders', search: 'total > 15 or price.cents = 99'});
  await shows(page, '#records mark', '400\n99\n300\n20');
  await shows(page, '#status', '4 found', 'searched only as bytes');
  await screenshot(page, 'decoded-filter');
  await visit(page, {topic: 'orders', search: '"ab"', in: 'key'});
  await press(page, '#records .open', '0 @ 0');
  await shows(page, '.part-value', 'orders-value v1', '\n  "total": 10\n}');
  await screenshot(page, 'decoded-record');
  await choose(page, '#key-format', 'hex');
  await shows(page, '.part-key', '00 00 00 00 02 04 61 62');
  const saved = await page.evaluate(async () => (await send('download', {topic: 'orders', partition: 0, offset: 0, key: true})).text());
  check(saved === '\0\0\0\0\x02\x04ab', 'the download is not the raw key');

  await visit(page, {topic: 'orders', start: 'tail'});
  await shows(page, '#no-records:not([hidden])', 'No record');
  await page.evaluate(() => call('produce', {topic: 'orders', value: btoa('\0\0\0\0\x01\x06now\x02')}));
  await shows(page, '#records', '{"note":"now","total":1}');

  for (const [search, ...parts] of [['', 'Long7', 'Long5000000021', 'Long33841506'], ['5000000021', 'Long5000000021'], ['33841506', 'Long33841506']]) {
    await visit(page, {topic: 'longs', search});
    await shows(page, '#records', ...parts);
    check(!/schema|as bytes/.test(await page.$eval('.records', card => card.textContent)), 'a number is taken for a record with a schema');
  }
}

async function writingBySchema(page) {
  const write = async fields => {
    for (const [name, text] of Object.entries(fields)) await fill(page, `#new-${name}`, text);
    await submit(page);
  };
  await visit(page, {topic: 'orders'});
  await press(page, '#produce');
  await write({key: '"k"', value: '{"note": "typed", "total": "many"}'});
  await refused(page, 'dialog .problem', 'The value cannot be encoded by orders-value');
  await look(page, 'produce-by-schema');
  await write({value: '{"note": "typed", "total": 9007199254740993}', 'value-version': '1'});
  await shows(page, '#records tr:first-child', '0 @ 8', '"k"', 'orders-value v1{"note":"typed","total":9007199254740993}');

  await press(page, '#produce');
  await choose(page, '#new-value-format', 'text');
  await write({value: '{"note": "plain"}'});
  await shows(page, 'dialog:last-of-type', 'The value has no schema, but the subject orders-value exists');
  await look(page, 'produce-warning');
  await submit(page);
  await shows(page, '#records tr:first-child', '0 @ 9', 'no schema{"note": "plain"}');
  check(await page.$eval('#records', rows => rows.textContent.split('▲no schema').length) === 2, 'a record with a schema is marked');
  await look(page, 'no-schema');
  await press(page, '#records .open', '0 @ 9');
  await shows(page, '.part-value', 'expect a schema of orders-value');

  await visit(page, {topic: 'tickets'});
  await press(page, '#produce');
  await write({value: '"ticket-1"'});
  await shows(page, 'dialog:last-of-type', 'does not fit a logical type');
  await press(page, 'dialog:last-of-type button', 'Cancel');
  await until(page, 'one dialog', () => document.querySelectorAll('dialog').length === 1);
  await write({value: '{"price": {"cents": 5}}', 'value-subject': 'bills', 'value-message': 'Bill'});
  await shows(page, '#records tr:first-child', '0 @ 0', '{"price":{"cents":5}}');
  await shows(page, '#shared-schemas', 'Values: bills v1');
  const [bill] = await exported(page, 'Exported 1 record');
  check(bill.value.price.cents === 5 && bill.value_schema_id === 4, 'the export is not decoded');
}

async function subjects(page) {
  await press(page, '#views a', 'Schemas');
  await shows(page, '#subjects', MARKUP, 'orders-valueAVRO37BACKWARDREADWRITE');
  await look(page, 'subjects');
  await press(page, '#subjects-next');
  await shows(page, '.pager', '51–100 of 10,000');
  await fill(page, '#subjects-filter', 'orders-v');
  await until(page, 'one subject', () => document.querySelectorAll('#subjects tr').length === 1);
  await press(page, '#subjects a');
  const changes = (...lines) => until(page, `the changes ${lines}`, text =>
    [...document.querySelectorAll('del, ins')].map(line => line.textContent).join('') === text, lines.join(''));
  const line = (sign, name) => `${sign}     {"name": "${name}", "type": ["null", "string"], "default": null}\n`;
  await changes(line('-', 'coupon'), line('+', 'carrier'));
  await shows(page, '#versions', 'version 26AVROsoft-deleted');
  await look(page, 'subject');
  await choose(page, '#from', '1');
  await changes(line('+', 'carrier'));
  await page.reload();
  await changes(line('+', 'carrier'));
  await choose(page, '#version', '1');
  await shows(page, '#changes', 'are the same');
  await visit(page, {subject: 'bills'});
  await shows(page, '#schema', 'message Bill {\n  Money price = 1;');
  await screenshot(page, 'subject-references');
  await press(page, '#references a', 'money, version 1');
  await shows(page, '#schema', 'int32 cents = 1;');
  await visit(page, {subject: MARKUP});
  await shows(page, '#schema', JSON.stringify(MARKUP));
  await visit(page, {subject: 'money', version: 9});
  await refused(page, '.problem', 'There is no version 9 of subject money.');
  await visit(page, {subject: 'absent'});
  await refused(page, '.problem', 'There is no subject absent.');
}

/** The changes between any two texts have both texts, and keep as many lines as can be kept. */
const comparisons = page => page.evaluate(() => {
  const verify = (before, after, kept) => {
    const changes = lineChanges(before, after);
    const linesOf = (...tags) => changes.filter(([tag]) => tags.includes(tag)).flatMap(([, lines]) => lines);
    const isRight = `${linesOf('span', 'del')}|${linesOf('span', 'ins')}` === `${before}|${after}` && linesOf('span').length === kept;
    if (!isRight) throw new Error(`wrong changes from ${before.slice(0, 9)} to ${after.slice(0, 9)}`);
  };
  const common = (a, b) => !a.length || !b.length ? 0 : a[0] === b[0] ? 1 + common(a.slice(1), b.slice(1)) : Math.max(common(a.slice(1), b), common(a, b.slice(1)));
  const texts = Array.from({length: 81}, (_, number) => [...number.toString(3).slice(1)]);
  for (const before of texts) for (const after of texts) verify(before, after, common(before, after));
  const wide = changed => schemaLines({text: JSON.stringify({fields: Array.from({length: 5000}, (_, at) => ({name: `f${at}`, type: at < changed ? 'long' : 'int'}))})});
  verify(wide(0), wide(1500), 3504);
  verify(wide(0), wide(1501), 0);
});

run(async browser => {
  const page = await open(browser, url);
  await press(page, '.skip');
  check(await page.evaluate(() => document.activeElement.id) === 'main', 'the first link does not lead past the header');
  const parts = {streams: [streamsGroups], schemas: [decodedRecords, writingBySchema, subjects, comparisons]}[scenario]
    || [overview, exportedRecords, records, oddRecords, realRecords, manyRecords, groups, shareGroups, transactionsAndSecurity, unknownLag, changes];
  for (const part of parts) {
    await part(page);
    seen(part.name);
  }
  // The last page goes on asking for a topic that is gone.
  page.problems = page.problems.filter(problem => !problem.includes('status of 404'));
  await close(page);
});
