// The records of the console, by keyboard alone: `node shop.js URL BINARY BOOTSTRAP`. shop.rs says what the broker holds.
'use strict';
const {execFileSync} = require('node:child_process');
const {LAPTOP, check, checkAccess, checkContrast, close, open, run, screenshot, seen, shows, until} = require('./browser');
const {choose, fill, press, submit} = require('./keyboard');

const [url, binary, bootstrap] = process.argv.slice(2);
const NARROW = {width: 400, height: 800};

const tool = (...args) => execFileSync(binary, [...args, '--bootstrap-server', bootstrap], {stdio: 'pipe'});
const visit = (page, query) => page.goto(`${url}?${new URLSearchParams(query)}`, {waitUntil: 'domcontentloaded'});
const texts = (page, selector) => page.$$eval(selector, all => all.map(each => each.textContent));
const has = (page, selector, ...expected) => until(page, `${selector} as ${expected.join(' | ')}`, (selector, expected) =>
  JSON.stringify([...document.querySelectorAll(selector)].map(each => each.textContent)) === expected, selector, JSON.stringify(expected));
const isInView = (page, selector) => page.$eval(selector, element => {
  const {left, top, width, bottom} = element.getBoundingClientRect();
  return [top + 2, bottom - 2].every(y => element.contains(document.elementFromPoint(left + width / 2, y)));
});

/** The key, the value and the headers as kcat reads them. A null has the size -1, and a header ends at its first byte 0. */
const stored = (topic, offset, partition = 0) => execFileSync('kcat',
  ['-C', '-q', '-b', bootstrap, '-t', topic, '-p', partition, '-o', offset, '-c', 1, '-f', '%K:%k %S:%s %h'].map(String), {encoding: 'latin1', maxBuffer: 1 << 24});

async function look(page, name, inView) {
  check(await page.evaluate(() => !window.hacked && !document.querySelector('img')), `${name}: a user's text has become markup`);
  for (const [view, scheme] of [[NARROW, 'light'], [{width: 800, height: 800}, 'dark'], [LAPTOP, 'light']]) {
    await page.setViewport(view);
    await page.emulateMediaFeatures([{name: 'prefers-color-scheme', value: scheme}, {name: 'prefers-reduced-motion', value: 'reduce'}]);
    await page.evaluate(() => scrollTo(0, 0));
    await checkAccess(page, `${name} at ${view.width}`);
    await checkContrast(page, `${name} at ${view.width}`);
    check(!inView || await isInView(page, inView), `${name}: ${inView} is not on the first screen at ${view.width}`);
    await screenshot(page, `shop-${name}-${view.width}`);
  }
}

async function openRecord(page, place) {
  await shows(page, '#records .open', place);
  await press(page, '#records .open', place);
  await page.waitForSelector('.opened .facts');
}

/** Submits the dialog, and gives the offset of the record. */
async function produced(page, confirms) {
  await submit(page);
  if (confirms) await shows(page, 'dialog:last-of-type h3', confirms).then(() => submit(page));
  await until(page, 'the link to the new record in focus', () => document.activeElement.matches('#done a'));
  return Number(/offset (\d+)/.exec(await texts(page, '#done'))[1]);
}

async function firstPage(page) {
  tool('consumer-groups', '--reset-offsets', '--group', 'billing', '--topic', 'orders', '--to-offset', '1', '--execute');
  await has(page, '#topics a', 'customers', 'framed', 'large', 'orders', 'products', 'retired', 'tricky', 'wide');
  await shows(page, '#groups', 'billingordersEmpty0 members9');
  check(!(await texts(page, 'main'))[0].includes('LEO'), 'the first page has replicas');
  await look(page, 'first', '#topics tr');
  await press(page, '#views a', 'Cluster');
  await shows(page, '#partitions', 'orders-0', 'LEO 4');
  check(!(await texts(page, '#partitions'))[0].includes('_schemas'), 'an internal topic is listed');
  await visit(page, {filter: '_sch', internal: 1});
  await has(page, '#partitions th', '_schemas-0');
  await press(page, '#partitions a');
  await shows(page, '#tiles', 'Partitions1');
  await openRecord(page, '0 @ 0');
  check(await page.$$eval('#produce, #delete, .again', all => all.length === 3 && !all.some(each => each.checkVisibility())), 'an internal topic can be changed');
}

async function listOfOrders(page) {
  await visit(page, {topic: 'orders'});
  await shows(page, '#records', '"cents":11800');
  await has(page, '.listed thead th', 'Partition @ offset', 'Time', 'Value', 'Headers');
  await has(page, '.records a.badge', 'orders-value v1');
  check(await page.$$eval('.value pre', all => all.every(each => each.scrollWidth <= each.clientWidth)), 'a total is cut off');
  await look(page, 'orders', '.row');

  await press(page, '#columns');
  await has(page, '.choice', 'customer', 'product', 'count', 'total.currency', 'total.cents');
  for (const path of ['customer', 'product', 'count', 'total.cents']) await press(page, `.choice [value="${path}"]`, null, 'Space');
  await page.reload();
  await has(page, '.listed thead th', 'Partition @ offset', 'Time', 'customer', 'product', 'count', 'total.cents', 'Headers');
  await shows(page, '#records', 'dariopot211800source=web');
  await press(page, '#columns');
  await press(page, '#whole-values');
  await has(page, '.listed thead th', 'Partition @ offset', 'Time', 'Value', 'Headers');

  await visit(page, {topic: 'orders'});
  await shows(page, '#status', '12 records');
  await openRecord(page, (await texts(page, '#records .open'))[2]);
  await page.evaluate(() => document.activeElement.blur());
  await page.setViewport({...LAPTOP, height: 900});
  await screenshot(page, 'shop');
  await look(page, 'opened');
  await visit(page, {topic: 'customers'});
  await has(page, '.listed thead th', 'Partition @ offset', 'Time', 'Key', 'Value');
  await has(page, '.records a.badge', 'customers-value v1');
}

async function oddColumns(page) {
  await visit(page, {topic: 'wide', start: 'oldest'});
  await press(page, '#columns');
  const paths = ['id', 'items[0].sku', '["a.b\\u002cc"]', 'a["b\\u002cc"]'];
  await shows(page, '.choice', ...paths);
  for (const path of paths) await press(page, `.choice [value=${JSON.stringify(path)}]`, null, 'Space');
  await page.reload();
  await has(page, '.row :is(.cell, .value)', '9007199254740993', 'tea', 'null', '–', '7', '–', '–', '1', 'no JSON');
  await look(page, 'columns', '.row');
}

async function openRecords(page) {
  await visit(page, {topic: 'tricky', partition: 0, start: 'offset', at: 6});
  const address = page.url();
  await openRecord(page, '0 @ 6');
  const beginning = '{\n  "id": 9007199254740993,\n  "2": 1e400,\n  "1": {\n    "a": [\n      1,\n      {}\n    ]\n  },\n  "id": -0.0,\n  "<img';
  const shown = () => page.$eval('.tree', tree => tree.innerText);
  await shows(page, '.tree', beginning);
  check(page.url() === address, 'a record opens on another page');
  const colours = await page.$$eval('.tree [class^=json]', all => new Set(all.map(each => getComputedStyle(each).color)).size);
  check(colours === 3, `names, numbers and strings have ${colours} colours`);
  await press(page, `.fold[aria-label='"1", 1 field']`);
  check(!(await shown()).includes('"a"'), 'an object does not fold');
  await page.browserContext().overridePermissions(url, ['clipboard-read', 'clipboard-sanitized-write']);
  for (const hasClipboard of [true, false]) {
    await page.evaluate(async hasClipboard => {
      await (window.clipboard ??= navigator.clipboard).writeText('');
      if (!hasClipboard) Object.defineProperty(navigator, 'clipboard', {value: undefined});
    }, hasClipboard);
    await press(page, '.part-value .copy');
    await until(page, 'the whole JSON in the clipboard', async beginning => (await clipboard.readText()).startsWith(beginning), beginning);
  }
  await press(page, `.fold[aria-label='"1", 1 field']`, null, 'Space');
  check((await shown()).includes('"a"'), 'an object does not unfold');
  await look(page, 'tree');
  await press(page, '.open', '0 @ 6');
  await has(page, '.opened');

  await visit(page, {topic: 'wide', start: 'tail'});
  await shows(page, '#no-records:not([hidden])', 'No record');
  await page.evaluate(() => call('produce', {topic: 'wide', value: btoa('now')}));
  await openRecord(page, '0 @ 3');
  await shows(page, '#step', 'Resume');
}

async function sendingAgain(page) {
  const again = async (topic, offset) => {
    await visit(page, {topic, partition: 0, offset});
    await press(page, '.again');
  };
  for (const [topic, count] of [['tricky', 7], ['framed', 2], ['customers', 1], ['products', 1]]) {
    for (let offset = 0; offset < count; offset++) {
      await again(topic, offset);
      await shows(page, '#comparison', 'the same bytes', 'partition 0');
      if (offset === 4) await look(page, 'again', 'dialog [type=submit]');
      const copy = await produced(page, topic === 'tricky' && offset === 2 && 'Write a tombstone?');
      check(stored(topic, copy) === stored(topic, offset), `${topic} @ ${offset} has changed on its way`);
      const headers = await page.evaluate((topic, ...offsets) => Promise.all(offsets.map(async offset =>
        JSON.stringify((await call('record', {topic, partition: 0, offset})).headers))), topic, offset, copy);
      check(headers[0] === headers[1], `the headers of ${topic} @ ${offset} have changed on their way`);
    }
  }
  for (const [offset, reason] of [[7, 'first 1.0 MiB of a value'], [8, '200 of its 201 headers']]) {
    await again('tricky', offset);
    await shows(page, '.record .problem', 'cannot be sent again', reason);
  }

  // An edit changes only its own field.
  await again('tricky', 0);
  await choose(page, '#new-value-format', 'text');
  await fill(page, '#new-value', 'edited');
  await press(page, '#add-header');
  await fill(page, '#new-header-0-name', 'retry');
  await fill(page, '#new-header-0', '1');
  await shows(page, '#comparison', 'Differs from the original in the value and the headers.');
  check(stored('tricky', await produced(page)) === '3:\xff\0\x80 6:edited retry=1', 'the edited record is another');

  await visit(page, {topic: 'orders', partition: 1, start: 'oldest'});
  await openRecord(page, '1 @ 0');
  await press(page, '.again');
  await fill(page, '#new-key', 'k');
  check(await page.$eval('#new-partition', input => input.value) === '', 'another key keeps the partition');
  await page.keyboard.press('Backspace');
  await fill(page, '#new-value', (await page.$eval('#new-value', area => area.value)).replace('1400', '9007199254740993'));
  await press(page, '[aria-label="Remove this header"]');
  await shows(page, '#verdict', 'Fits orders-value');
  await produced(page);
  await shows(page, '.row:last-child', '1 @ 4', '"customer":"bjorn"', '"cents":9007199254740993');
  check(stored('orders', 4, 1).endsWith(' '), 'a removed header is sent');
}

async function touchingAndEditing(page) {
  const write = async (text, headers = []) => {
    const {offset} = await page.evaluate(record => call('produce', record), {topic: 'wide', key: '/wA=', value: btoa(text), headers});
    await visit(page, {topic: 'wide', partition: 0, offset});
    return offset;
  };
  for (const text of ['\x01\xff\x02', '\xff'.repeat(200_000)]) {
    const offset = await write(text, [['a', '/w==']]);
    await press(page, '.again');
    for (const id of ['key', 'value', 'header-0']) await choose(page, `#new-${id}-format`, 'text');
    await shows(page, '#comparison', 'the same bytes');
    check(stored('wide', await produced(page)) === stored('wide', offset), 'a look at another format changes the bytes');
  }
  for (const [text, edited, said] of [['a\r\nb', 'a\r\nb!'], ['a\rb', 'a\rb!'], ['a\r\nb\nc', 'a\nb\nc!', 'all become LF']]) {
    await write(text);
    await press(page, '.again');
    await page.waitForSelector('#new-value');
    await page.keyboard.type('!');
    await shows(page, '#comparison', said ?? 'in the value. Goes');
    check(stored('wide', await produced(page)).endsWith(`:${edited} `), `the line ends of ${JSON.stringify(text)} are others`);
  }

  await write('v', [['bytes', btoa('\xff'.repeat(199) + '\xfe')], ...Array(55).fill(['json', btoa(JSON.stringify(Array(8000).fill(1)))])]);
  await press(page, '.part-headers button', 'Show all');
  await shows(page, '.part-headers', 'ff fe', 'Copy');
  check(await page.$$eval('main *', all => all.length) < 5000, 'long headers are drawn whole');
}

async function changedTopics(page) {
  const create = async value => {
    await page.evaluate(() => call('create-topic', {name: 'anew'}));
    tool('get-offsets', '--topic', 'anew');
    await page.evaluate(value => Promise.all([0, 1].map(() => call('produce', {topic: 'anew', value}))), btoa(value));
  };
  await create('old');
  await visit(page, {topic: 'anew'});
  await openRecord(page, '0 @ 0');
  await page.evaluate(async () => call('delete-topic', {name: 'anew', id: (await call('topic', {name: 'anew'})).id}));
  await create('new');
  await until(page, 'the new topic', () => document.getElementById('produce').checkVisibility());
  await press(page, '.open', '0 @ 1');
  await shows(page, '.record .problem', 'created again');
  await press(page, '.again');
  await submit(page);
  await shows(page, 'dialog .problem', 'created again');

  await visit(page, {topic: 'retired', partition: 0, offset: 0});
  await press(page, '.again');
  await shows(page, 'dialog', 'version 1 is deleted');
  await fill(page, '#new-value', '2');
  await shows(page, '#verdict', 'Fits retired-value');
  await page.keyboard.press('Escape');
  page.problems = page.problems.filter(problem => !/status of (404|409|503)/.test(problem));
}

async function examples(page) {
  for (const [topic, example, [right, wrong], field] of [
    ['orders', '{"customer":"text","product":"text","count":1,"total":{"currency":"text","cents":1}}', ['"cents": 1', '"cents": "x"'], 'total.cents'],
    ['customers', '{"name":"text","email":"text","address":{"city":"text","country":"text"}}', ['"city": "text"', '"city": 7'], 'address.city'],
    ['products', '{"name":"text","cents":1}', ['"cents": 1', '"cents": -1'], 'cents'],
  ]) {
    await visit(page, {topic});
    await press(page, '#produce');
    await shows(page, '#verdict', `Fits ${topic}-value`);
    await fill(page, '#new-value', (await page.$eval('#new-value', area => area.value)).replace(right, wrong));
    await shows(page, '#verdict.bad', field);
    if (topic === 'orders') await look(page, 'produce', 'dialog [type=submit]');
    await press(page, '#new-value-example');
    await shows(page, '#verdict', 'Fits');
    await produced(page);
    await shows(page, '.row:first-child', example);
  }
  check(stored('products', 5).startsWith('-1: '), 'a key that was left empty is not null');
}

/** The page stays responsive because it draws little, whatever the size of the values. */
async function largeValues(page) {
  await visit(page, {topic: 'large', start: 'oldest', columns: 'last'});
  await has(page, '.cell', ...'abc'.repeat(17).slice(0, 50));
  for (const offset of [0, 1, 2]) {
    await openRecord(page, `0 @ ${offset}`);
    await until(page, 'one more tree', count => document.querySelectorAll('.tree').length === count, offset + 1);
  }
  await press(page, `.fold[aria-label='"items", 50,000 items']`);
  await page.$eval('.more[aria-label="49,800 more"]', more => more.focus());
  await page.keyboard.press('Enter');
  await page.waitForSelector('.more[aria-label="49,600 more"]');
  await page.waitForSelector('.more[aria-label="992,002 more characters"]');
  const [elements, characters] = await page.$eval('main', main => [main.querySelectorAll('*').length, main.textContent.length]);
  check(elements < 5000 && characters < 30_000, `the page has ${elements} elements and ${characters} characters`);
}

run(async browser => {
  const page = await open(browser, url, LAPTOP);
  for (const part of [firstPage, listOfOrders, oddColumns, openRecords, sendingAgain, touchingAndEditing, changedTopics, examples, largeValues]) {
    await part(page);
    seen(part.name);
  }
  await close(page);
});
