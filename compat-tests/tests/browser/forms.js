// The console's dialogs, searches and lists, on an empty broker: `node forms.js SCENARIO URL BINARY BOOTSTRAP`.
'use strict';
const {spawnSync} = require('node:child_process');
const {LAPTOP, PHONE, check, checkAccess, checkContrast, click, close, open, run, screenshot, shows, until} = require('./browser');
const {choose, fill, press, submit} = require('./keyboard');

const [scenario, url, binary, bootstrap] = process.argv.slice(2);

const tryTool = (args, input) => spawnSync(binary, [...args, '--bootstrap-server', bootstrap], {input, encoding: 'utf8'});

function tool(line, input) {
  const {status, stdout, stderr} = tryTool(line.split(' '), input);
  check(status === 0, `${line}: ${stderr}`);
  return stdout;
}

function createTopic(name, partitions) {
  tool(`topics --create --topic ${name} --partitions ${partitions}`);
  // This waits for the leaders.
  tool(`get-offsets --topic ${name}`);
}

const visit = (page, query) => page.goto(`${url}?${new URLSearchParams(query)}`, {waitUntil: 'domcontentloaded'});
const textOf = (page, selector) => page.$eval(selector, element => element.textContent);
const holds = (page, selector, value) => until(page, `${selector} with the value "${value}"`,
  (selector, value) => document.querySelector(selector)?.value === value, selector, value);

/** Writes a record to partition 0, and gives its offset. Each character of a text is one byte. */
async function write(page, topic, value, headers = []) {
  const record = {topic, partition: 0, key: btoa('k'), value: btoa(value), headers: headers.map(([name, text]) => [name, btoa(text)])};
  return (await page.evaluate(record => call('produce', record), record)).offset;
}

async function look(page, name) {
  for (const {width, height} of [PHONE, LAPTOP]) {
    await page.setViewport({width, height});
    await checkAccess(page, name);
    await checkContrast(page, name);
    await screenshot(page, `forms-${name}-${width}`);
  }
}

async function search(page, text) {
  await fill(page, '#search', text);
  await page.keyboard.press('Enter');
}

const scenarios = {
  async deadLetters(page) {
    createTopic('orders', 4);
    createTopic('dead', 1);
    const again = async (value, headers) => {
      await visit(page, {topic: 'dead', partition: 0, offset: await write(page, 'dead', value, headers)});
      await press(page, '.again');
    };
    const arrives = async (value, partition) => {
      await submit(page);
      await shows(page, '#done', `orders, partition ${partition}`);
      await press(page, '#done a');
      await shows(page, 'h2', `Record orders-${partition} @`);
      await shows(page, '.part-value', value);
    };
    const origin = (prefix, topic, partition) => [[`${prefix}topic`, topic], [`${prefix}partition`, partition]];
    for (const [value, headers, partition] of [
      ['of a share group', origin('__dlq.errors.', 'orders', '1'), 1],
      ['of Spring', origin('kafka_dlt-original-', 'orders', '\0\0\0\x02'), 2],
      ['of a retry', [...origin('kafka_original-', 'orders', '\0\0\0\x03'), ...origin('kafka_original-', 'orders-retry', '\0\0\0\0')], 3],
      ['of two kinds', [...origin('__dlq.errors.', 'older', '0'), ...origin('kafka_dlt-original-', 'orders', '\0\0\0\x02')], 2],
    ]) {
      await again(value, headers);
      await shows(page, '#comparison', `Goes to orders, partition ${partition}.`);
      await arrives(value, partition);
    }

    const named = [...origin('__dlq.errors.', 'orders', '1'), ['__dlq.errors.offset', '0']].map(([name, value]) => [name, btoa(value)]);
    const empty = await page.evaluate(headers => call('produce', {topic: 'dead', key: null, value: null, headers}), named);
    await visit(page, {topic: 'dead', partition: 0, offset: empty.offset});
    await press(page, '.again');
    await shows(page, 'body', 'This dead letter has no copy of its record.');

    const {partition: ofKey} = await page.evaluate(() => call('produce', {topic: 'orders', key: btoa('k'), value: ''}));
    await again('without headers', []);
    await holds(page, '#new-topic', 'dead');
    await fill(page, '#new-topic', 'ordres');
    await submit(page);
    await shows(page, 'dialog form > .problem', 'There is no topic ordres.');
    await fill(page, '#new-topic', 'orders');
    await holds(page, '#new-partition', '');
    await arrives('without headers', ofKey);

    await again('with a trace', [...origin('kafka_dlt-original-', 'orders', '\0\0\0\x02'), ['kafka_dlt-exception-stacktrace', 'x'.repeat(20_000)]]);
    await shows(page, '#new-headers', 'kafka_dlt-exception-stacktrace cannot be sent again', '19.5 KiB');
    await look(page, 'dead-letter');
    await submit(page);
    await shows(page, 'dialog form > .problem', 'Remove it.');
    await press(page, '.header-fields:last-child button');
    await arrives('with a trace', 2);
    check(!(await textOf(page, '.part-headers')).includes('stacktrace'), 'the removed header is sent');
  },

  async groups(page) {
    createTopic('wide', 120);
    tool('consumer-groups --reset-offsets --group billing --topic wide --to-latest --execute');
    tool('produce wide --partition 117', 'a\nb\nc\n');
    await page.emulateTimezone('Asia/Tokyo');
    await visit(page, {group: 'billing'});
    await shows(page, '#lags tr:first-child', 'wide-117033');

    await press(page, '#reset');
    await fill(page, '#reset-partition', '117');
    const previews = async expected => {
      await submit(page);
      await shows(page, '#plan', 'wide-117');
      const shown = await textOf(page, '#plan td:last-child');
      check(shown === expected, `the new offset is ${shown}`);
      await look(page, 'plan');
      await page.keyboard.press('Escape');
      await until(page, 'the first dialog again', () => document.querySelector('dialog:only-of-type [type=submit]:not([aria-disabled])'));
    };
    await choose(page, '#reset-to', 'offset');
    for (const [offset, expected] of [['3', '3'], ['4', '3The log ends earlier, so this is the end of the log.']]) {
      await fill(page, '#reset-offset', offset);
      await previews(expected);
    }
    await choose(page, '#reset-to', 'time');
    await shows(page, 'dialog label:not([hidden])', 'Time in Asia/Tokyo');
    await previews('0');
    await page.$eval('#reset-time', time => { time.value = '2999-01-01T00:00'; });
    await previews('3No record is that late, so this is the end of the log.');
  },

  async searches(page) {
    createTopic('Orders', 1);
    for (const [cents, source] of [[650, 'web'], [4000, 'app'], [11800, 'app']]) {
      await write(page, 'Orders', JSON.stringify({total: {cents}}), [['trace', 'web'], ['source', source]]);
    }
    await visit(page, {topic: 'Orders'});
    await page.evaluate(() => {
      URL.createObjectURL = blob => { window.saved = blob; return '#'; };
      HTMLAnchorElement.prototype.click = () => {};
    });
    for (const [filter, count, offsets] of [['total.cents > 5000', '1 record ', '2'], ['total.cents < 5000', '2 records ', '0,1']]) {
      await fill(page, '#search', filter);
      await press(page, '#export');
      await shows(page, '#exported', `Exported ${count}`);
      await shows(page, '#status', `${parseInt(count)} found`);
      const saved = await page.evaluate(async () => (await window.saved.text()).trimEnd().split('\n').map(line => JSON.parse(line).offset).join());
      check(saved === offsets, `${filter} saves the offsets ${saved}`);
    }

    await search(page, 'total.cents > 5,000');
    await shows(page, '.records > .problem', 'cannot compare with 5,000');
    check(await page.$('#records th') === null, 'a refused filter lists records');
    const refused = tryTool(['consume', 'Orders', '-e', '--filter', 'total.cents > 5,000']);
    check(refused.status === 1 && !refused.stdout && refused.stderr.includes('cannot compare with 5,000'), `consume says ${refused.stdout}${refused.stderr}`);
    await search(page, "total.cents > '5,000'");
    await shows(page, '#records', '650');

    await search(page, 'source=web');
    await shows(page, '#records mark', 'source=web');
    await shows(page, '#status', '1 found');
    check(tool('consume Orders -e --filter source=web') === '{"total":{"cents":650}}\n', 'consume does not find the header');

    createTopic('many', 1);
    tool('produce many', 'r\n'.repeat(560));
    await visit(page, {topic: 'many', start: 'oldest'});
    for (let count = 50; count <= 500; count += 50) {
      await until(page, `${count} records`, count => document.getElementById('status')?.textContent.startsWith(`${count} records`), count);
      check(await page.$eval('#dropped', line => line.hidden), 'rows are dropped early');
      if (count === 500) await shows(page, '#more', 'in place of the first rows');
      await click(page, '#more');
    }
    await shows(page, '#dropped:not([hidden])', 'dropped the first 50 records');
    await shows(page, '#records tr:first-child', '0 @ 50');
    await screenshot(page, 'forms-dropped');

    await visit(page, {view: 'topics'});
    await shows(page, '#topics', 'many');
    await fill(page, '#topics-filter', 'oRD');
    await until(page, 'the one topic', () => [...document.querySelectorAll('#topics th')].map(name => name.textContent).join() === 'Orders');
    await visit(page, {topic: 'Orders', tab: 'settings'});
    await fill(page, '#settings-filter', 'Retention.MS');
    await shows(page, '#settings', 'retention.ms');
  },

  async dialogs(page) {
    createTopic('orders', 1);
    await visit(page, {topic: 'orders', tab: 'settings'});
    await press(page, '#defaults', null, 'Space');
    await shows(page, '#settings', 'cleanup.policy');
    await press(page, '#set');
    await fill(page, '#setting-name', 'cleanup.policy');
    await page.keyboard.press('Tab');
    await holds(page, '#setting-value', 'delete');
    await fill(page, '#setting-value', '5000000');
    await fill(page, '#setting-name', 'retention.ms');
    await submit(page);
    await shows(page, '#settings', 'retention.ms5000000this topic');

    const refusesHugeNumber = async (selector, text) => {
      await fill(page, selector, text);
      await submit(page);
      await until(page, `the browser's refusal of ${text}`, selector => document.activeElement.matches(`${selector}:out-of-range`), selector);
      check(await textOf(page, 'dialog form > .problem') === '', `${text} has reached the broker`);
      await page.$eval(selector, input => { input.value = ''; });
    };
    await press(page, '#add-partitions');
    await refusesHugeNumber('#partition-count', '99999999999');
    await visit(page, {view: 'topics'});
    await press(page, '#create');
    await fill(page, '#new-name', 'huge');
    await refusesHugeNumber('#new-partitions', '2147483648');
    await refusesHugeNumber('#new-replicas', '32768');

    // The broker gets each request. The answer is lost with the connection, or a proxy sends its own.
    for (const [offset, status] of [null, 504].entries()) {
      await visit(page, {topic: 'orders'});
      await page.evaluate(status => {
        const real = fetch;
        window.fetch = async (address, options) => {
          const answer = await real(address, options);
          if (!address.endsWith('/produce')) return answer;
          if (status) return new Response('<h1>Gateway Timeout</h1>', {status});
          throw new TypeError('Failed to fetch');
        };
      }, status);
      await press(page, '#produce');
      await fill(page, '#new-value', 'once');
      await submit(page);
      await shows(page, 'dialog form > .problem', 'may still have been applied');
      check(tool('get-offsets --topic orders') === `orders:0:${offset + 1}\n`, 'the record is not written once');
    }
  },
};

run(async browser => {
  const page = await open(browser, url, LAPTOP);
  await scenarios[scenario](page);
  // The browser logs each refusal.
  page.problems = page.problems.filter(problem => !/status of (400|404)/.test(problem));
  await close(page);
});
