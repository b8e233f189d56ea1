// What each page of the console says while something is wrong: `node faults.js SCENARIO ARGUMENT...`.
'use strict';
const {execFileSync, spawn} = require('node:child_process');
const {once} = require('node:events');
const fs = require('node:fs');
const net = require('node:net');
const os = require('node:os');
const {LAPTOP, PHONE, check, checkAccess, checkContrast, close, open, run, screenshot, seen, shows, until} = require('./browser');
const {fill, press, submit} = require('./keyboard');

const [scenario, ...args] = process.argv.slice(2);
const PAGES = [
  {view: 'topics'}, {topic: 'orders'}, {topic: 'orders', tab: 'partitions'}, {topic: 'orders', tab: 'settings'},
  {topic: 'orders', partition: 0, offset: 0}, {view: 'groups'}, {group: 'billing'}, {broker: 2},
  {view: 'transactions'}, {transaction: 'payments'}, {view: 'security'}, {}, {view: 'cluster'},
];

const goTo = (page, query) => page.evaluate(query => go(query), query);

/** Every page has these sentences on its first screen. The page of the cluster stays open. */
async function everyPageSays(page, name, ...parts) {
  for (const query of PAGES) {
    await goTo(page, query);
    await shows(page, '#health', ...parts);
    const {bottom, text} = await page.evaluate(() => ({bottom: document.getElementById('health').getBoundingClientRect().bottom, text: document.body.innerText}));
    check(bottom < LAPTOP.height / 2, `${name}: the findings reach down to ${bottom}`);
    check(!/os error|undefined|NaN/.test(text), `${name}: ${text}`);
  }
  seen(`${name} on every page`);
}

/** The text of all that is green on the page. */
const green = page => page.$$eval('main .good', all => all.filter(each => getComputedStyle(each).color !== getComputedStyle(document.querySelector('footer')).color)
  .map(each => each.textContent).join());

async function look(page, name) {
  await checkContrast(page, name);
  await screenshot(page, `fault-${name}`);
}

/** The browser logs each refusal, and each connection that fails. */
function closeAfterFaults(page) {
  page.problems = page.problems.filter(problem => !problem.startsWith('Failed to load resource'));
  return close(page);
}

/** The test cluster of the arguments: what it has printed, the program, and a call of its control API. */
function testCluster() {
  const [ready, binary] = [JSON.parse(args[0]), args[1]];
  const call = async (name, body = {}) => {
    const answer = await fetch(`${ready.control_url}/${name}`, {method: 'POST', body: JSON.stringify(body)});
    check(answer.ok, `${name}: ${await answer.text()}`);
  };
  return {ready, binary, call};
}

/** Asks this very broker for a topic, with version 1 of Metadata, which has a missing one created. */
async function askForTopic(address, topic) {
  const frame = Buffer.from([0, 0, 0, 16 + topic.length, 0, 3, 0, 1, 0, 0, 0, 1, 0, 0, 0, 0, 0, 1, 0, topic.length, ...Buffer.from(topic)]);
  const socket = net.connect(...address.split(':').reverse());
  socket.write(frame);
  await once(socket, 'data');
  socket.destroy();
}

const scenarios = {
  /** The one node of three that is left. */
  async 'no-quorum'(browser) {
    const page = await open(browser, args[0], LAPTOP, 'light', 'no controller');
    await everyPageSays(page, 'no-quorum', 'This node has no controller', ' s ago', 'is unreachable', 'Led by an unreachable broker: orders-');
    await shows(page, '#tiles', 'Brokers active1 of 3', 'Active controller✕none', 'Offline?unknown');
    await until(page, 'two controllers and six replicas that are unreachable', () =>
      ['controllers', 'partitions'].map(id => document.getElementById(id).textContent.split('unreachable').length - 1).join() === '2,6');
    check(await green(page) === '', 'something is green without a controller');
    const age = () => Number(/as of (\d+) s ago/.exec(document.getElementById('health').textContent)[1]);
    await until(page, 'an age that grows', `(${age})() > ${await page.evaluate(age)}`);
    await look(page, 'no-quorum');
    await page.setViewport({width: PHONE.width, height: PHONE.height});
    await checkAccess(page, 'the findings on a phone');
    await screenshot(page, 'fault-no-quorum-phone');
    await closeAfterFaults(page);
  },

  /** Each fault of a test cluster, seen from broker 1. Broker 2 leads orders-1. */
  async 'test-cluster'(browser) {
    const {ready, binary, call} = testCluster();
    const page = await open(browser, ready.console_urls[0], LAPTOP);
    const allIsWell = async () => {
      await goTo(page, {view: 'cluster'});
      await until(page, 'nothing wrong', () => document.getElementById('health').children.length === 0 && document.getElementById('state').textContent === '● live');
      await shows(page, '#tiles', 'Brokers active3 of 3', 'Under-replicated✓none', 'Offline✓none');
    };
    const leadAsAtFirst = async () => {
      for (const partition of [0, 1, 2]) await call('move_leader', {topic: 'orders', partition, broker: partition + 1});
    };
    await call('produce', {topic: 'orders', value: 'first'});
    await leadAsAtFirst();
    await call('move_coordinator', {group: 'billing', broker: 2});
    await call('roll', {topic: 'orders'});
    await call('apply_retention', {topic: 'orders'});
    await allIsWell();

    await goTo(page, {transaction: 'payments'});
    await shows(page, '#tiles', 'Ongoing');
    await call('expire_transaction', {transactional_id: 'payments'});
    await shows(page, '#tiles', 'CompleteAbort');
    const consumer = spawn(binary, ['console-consumer', '--bootstrap-server', ready.bootstrap_servers, '--topic', 'orders', '--group', 'billing', '--from-beginning'], {stdio: 'ignore'});
    try {
      await goTo(page, {group: 'billing'});
      await shows(page, '#tiles', 'StableMembers1');
      await shows(page, '#lags b', '0');
    } finally {
      consumer.kill('SIGKILL');
    }
    await call('expire_sessions', {group: 'billing'});
    await shows(page, '#tiles', 'EmptyMembers0');

    // The group's page has been drawn, and then its coordinator hangs.
    await call('cut_link', {broker: 2, peer: 1});
    await shows(page, 'main > .problem', 'Broker 2 is unreachable. What is shown is as of ');
    await everyPageSays(page, 'cut-brokers', 'Broker 2 is unreachable.', 'Led by an unreachable broker: orders-1', 'has cut: broker 1 ↔ broker 2.');
    await shows(page, '#partitions', 'Broker 2 ?leaderunreachable', 'Broker 2 ?in the ISRunreachable');
    await shows(page, '#tiles', 'Brokers active2 of 3');
    check(!(await green(page)).includes('none'), 'a tile is green beside a silent leader');
    await look(page, 'cut-brokers');
    await goTo(page, {view: 'topics'});
    await shows(page, '#topics', 'orders33––');
    await look(page, 'cut-brokers-topics');
    await call('heal_links');
    await allIsWell();

    const orders = partition => ({topic: 'orders', partition});
    const fenced = ['Broker 2 is unreachable. The controller has fenced it.', 'With a replica out of sync: orders-0, orders-1, orders-2 and '];
    const healed = [['heal_links']];
    for (const [name, faults, parts, cures] of [
      ['stop', [['stop_broker', {broker: 2}]], fenced, [['start_broker', {broker: 2}]]],
      ['kill', [['kill_broker', {broker: 2}], ['create_topic', {topic: 'other', replicas: 2}], ['kill_broker', {broker: 3}]],
        [fenced[0], 'Broker 3 is unreachable', 'Below min.insync.replicas, so acks=all is refused: orders-0'], [2, 3].map(broker => ['start_broker', {broker}])],
      ['offline', [['create_topic', {topic: 'single', replicas: 1}], ['move_leader', {topic: 'single', partition: 0, broker: 3}], ['kill_broker', {broker: 3}]],
        ['Without a leader, so neither written nor read: single-0.'], [['start_broker', {broker: 3}]]],
      ['pause', [['pause_broker', {broker: 2}]], ['Broker 2 is unreachable', 'has paused: broker 2.'], [['resume_broker', {broker: 2}]]],
      ['cut-clients', [['cut_link', {broker: 1, peer: 'clients'}]], ['has cut: clients ↔ broker 1.'], healed],
      ['cut-controller', [['cut_link', {broker: 2, peer: 'controller'}]], ['Broker 2 is fenced', 'do not reach the controller'], healed],
      ['own-controller', [['cut_link', {broker: 1, peer: 'controller'}]], ['This node has no controller', 'broker 1 ↔ controller'], healed],
      ['delay', [['delay_link', {broker: 2, peer: 'brokers', ms: 300}]], ['Broker 2 is slow', 'broker 2 ↔ broker 3 by 300 ms'], healed],
      ['hold', [['move_leader', {...orders(0), broker: 1}], ['hold_follower', {...orders(0), broker: 3}]],
        ['With a replica out of sync: orders-0.', 'holds followers back: broker 3 in orders-0.'], [['release_follower', {...orders(0), broker: 3}]]],
      ['requests', [['fail_requests', {api: 'Produce', error: 6, topic: '<b>', count: 3}], ['delay_requests', {api: 'Fetch', ms: 9}], ['disconnect_requests', {api: 'JoinGroup'}]],
        ['fail_requests(Produce, NOT_LEADER_OR_FOLLOWER, topic="<b>", count=3), delay_requests(Fetch, 9 ms), disconnect_requests(JoinGroup)'], [['clear_request_faults']]],
    ]) {
      for (const fault of faults) await call(...fault);
      await everyPageSays(page, name, ...parts);
      await shows(page, '#partitions', 'orders-2');
      await look(page, name);
      for (const cure of cures) await call(...cure);
      await allIsWell();
    }

    await call('kill_broker', {broker: 2});
    await goTo(page, {topic: 'orders', tab: 'partitions'});
    await shows(page, '#partitions', 'at least 2', 'its broker is down');
    await look(page, 'reasons');
    await call('start_broker', {broker: 2});
    await goTo(page, {});
    await allIsWell();

    await call('delay_requests', {api: 'ApiVersions', ms: 3_600_000});
    const client = spawn(binary, ['topics', '--bootstrap-server', ready.bootstrap_servers, '--list'], {stdio: 'ignore'});
    await shows(page, '#health', 'is delaying requests: 1.').finally(() => client.kill('SIGKILL'));
    await call('clear_request_faults');

    // The node that serves the page.
    for (const [fault, cure] of [['pause_broker', 'resume_broker'], ['kill_broker', 'start_broker']]) {
      await call(fault, {broker: 1});
      await shows(page, '#health', 'Node 1, which serves this page, does not answer. What is shown is as of ');
      await shows(page, '#state', 'connection lost');
      check(await green(page) === '', 'something is green without a connection');
      await look(page, `own-${fault}`);
      await call(cure, {broker: 1});
      await allIsWell();
    }
    await closeAfterFaults(page);
  },

  /** Broker 2 is cut off and then killed, and so is broker 3, seen from broker 1. */
  async 'lost-brokers'(browser) {
    const {ready, binary, call} = testCluster();
    const bootstrap = ['--bootstrap-server', ready.bootstrap_servers.split(',')[0]];
    const tool = line => execFileSync(binary, [...line.split(' '), ...bootstrap], {encoding: 'utf8'});
    for (const [topic, replicas] of [['own', '1'], ['moved', '2:1,1:2'], ['halved', '2,1']]) tool(`topics --create --topic ${topic} --replica-assignment ${replicas}`);
    await call('find_coordinator', {group: 'billing'});
    tool('configs --alter --topic __consumer_offsets --add-config min.insync.replicas=2');
    const page = await open(browser, ready.console_urls[0], LAPTOP);

    await goTo(page, {topic: 'own', tab: 'partitions'});
    await shows(page, '#tiles', 'Under-replicated✓none', 'Offline✓none');
    await call('cut_link', {broker: 2, peer: 1});
    await shows(page, '#health', 'Broker 2 is unreachable.');
    const tiles = () => page.$eval('#tiles', tiles => tiles.textContent);
    check(!(await tiles()).includes('✓'), `under the banner: ${await tiles()}`);
    await shows(page, '#tiles', 'Under-replicated?unknown', 'Offline?unknown');
    await call('heal_links');
    await shows(page, '#tiles', 'Offline✓none');

    await call('kill_broker', {broker: 2});
    await shows(page, '#tiles', 'Under-replicatednone', 'Offlinenone');
    await goTo(page, {topic: 'moved', tab: 'partitions'});
    const leader = row => `#partitions tr:nth-child(${row}) [data-label=Leader]`;
    await shows(page, leader(1), 'broker 1', '2 → 1, ', ' s ago', '2 is preferred');
    const [moved, stayed] = await Promise.all([1, 2].map(row => page.$eval(leader(row), cell => cell.textContent)));
    check(/^broker 1epoch \d+$/.test(stayed), `a partition that has not moved has ${stayed}`);
    await until(page, 'an age that grows', (cell, before) => document.querySelector(cell).textContent !== before, leader(1), moved);
    await look(page, 'moved');
    await goTo(page, {view: 'cluster', filter: 'halved'});
    await shows(page, leader(1), '2 → none, ');

    // Twelve fair choices all miss the offline partition once in 4,096 times.
    await goTo(page, {topic: 'halved', tab: 'partitions'});
    for (let offset = 0; offset < 12; offset++) {
      await press(page, '#produce');
      await fill(page, '#new-value', 'v');
      await submit(page);
      await shows(page, '#done', `partition 1, offset ${offset}`);
    }

    // The new replica never reaches its leader, so it stays out of sync.
    await call('cut_link', {broker: 3, peer: 1});
    const folder = fs.mkdtempSync(`${os.tmpdir()}/highwater-plan-`);
    fs.writeFileSync(`${folder}/plan.json`, JSON.stringify({version: 1, partitions: [{topic: 'own', partition: 0, replicas: [1, 3]}]}));
    execFileSync(binary, ['reassign-partitions', '--execute', '--reassignment-json-file', `${folder}/plan.json`, ...bootstrap]);
    fs.rmSync(folder, {recursive: true});
    await call('kill_broker', {broker: 3});
    await goTo(page, {topic: 'own', tab: 'partitions'});
    await shows(page, '#partitions', 'Broker 3 being added');
    check(tool('topics --describe --topic own --under-replicated-partitions') === '', 'the tool counts the new replica');
    await shows(page, '#tiles', 'Replicas1Under-replicatednone');
    await look(page, 'adding');

    const producer = spawn(binary, ['produce', 'orders', '-X', 'acks=all', ...bootstrap], {stdio: ['pipe', 'ignore', 'ignore']});
    try {
      producer.stdin.end('refused\n');
      await goTo(page, {topic: 'orders', tab: 'partitions'});
      await shows(page, '#findings', 'Writes with acks=all were refused: topic', '__consumer_offsets');
      const first = await page.$eval('#findings dd:nth-of-type(2) div', line => line.textContent);
      check(first.includes('orders') && !first.includes('Its '), `the page begins with: ${first}`);
      await look(page, 'two-down');
    } finally {
      producer.kill('SIGKILL');
    }
    await closeAfterFaults(page);
  },

  /** Broker 1 is asked for a topic that exists, before it has heard of it. */
  async created(browser) {
    const {ready, call} = testCluster();
    const [first] = ready.bootstrap_servers.split(',');
    const page = await open(browser, ready.console_urls[1], LAPTOP);
    await call('delay_link', {broker: 1, peer: 'controller', ms: 500});
    await page.evaluate(() => call('create-topic', {name: 'planned', replicas: 1}));
    await askForTopic(first, 'planned');
    await call('heal_links');
    await askForTopic(first, 'other');
    await goTo(page, {topic: 'other'});
    await shows(page, '#facts', 'It was created automatically.');
    await goTo(page, {topic: 'planned'});
    await shows(page, '#facts', 'No record has been written to it.');
    check(!(await page.$eval('#facts', facts => facts.textContent)).includes('automatically'), 'a topic that was created is said to be automatic');
    await closeAfterFaults(page);
  },

  /** Broker 1 leads the topics. faults.rs says where their followers are. */
  async disks(browser) {
    const [url, second, third] = args;
    const page = await open(browser, url, LAPTOP);
    const explains = async (topic, ...parts) => {
      // The write waits until the follower has left the ISR, which the console may give up on.
      await page.evaluate(topic => Promise.allSettled([call('produce', {topic, value: ''})]), topic);
      await goTo(page, {topic, tab: 'partitions'});
      await shows(page, '.replica.out', 'out of sync', ...parts);
      await look(page, `disk-${topic}`);
    };
    await explains('full', `no space left in ${third}`);
    fs.rmSync(`${second}/failed-0`, {recursive: true});
    await explains('failed', 'its log has failed');
    // The first record has this file written, and whoever opens a pipe waits for its other end.
    execFileSync('mkfifo', [`${second}/hung-0/leader-epoch-checkpoint.tmp`]);
    await explains('hung', `its disk hangs in ${second}`);
    await closeAfterFaults(page);
  },
};

run(scenarios[scenario]);
