// The pages about clients: `node clients.js URL URL_AT_LEVEL_OVERVIEW BINARY BOOTSTRAP PRODUCER_ID`.
'use strict';
const {execFileSync, spawn, spawnSync} = require('node:child_process');
const {DESKTOP, PHONE, check, checkAccess, checkContrast, checkWholeWords, click, close, open, run, screenshot, shows, until} = require('./browser');

const [url, overviewUrl, binary, bootstrap, producerId] = process.argv.slice(2);

/** A finding about a write does not last, so the mistake is repeated before each look at it. */
const writeWithoutKey = () => spawnSync('kcat', ['-b', bootstrap, '-P', '-t', 'prices', '-X', `client.id=${producerId}`], {input: '7\n'});

async function look(page, name) {
  await checkAccess(page, name);
  await checkContrast(page, name);
  check(await page.evaluate(() => !window.hacked && !document.querySelector('img')), `${name}: a client id became markup`);
  const text = await page.evaluate(() => document.body.innerText);
  check(!/undefined|NaN|\[object/.test(text), `${name}: ${text}`);
  await screenshot(page, `clients-${name}`);
}

async function scenario(browser) {
  for (const [name, view, scheme] of [['desktop', DESKTOP, 'light'], ['phone', PHONE, 'dark']]) {
    const page = await open(browser, `${url}?view=groups`, view, scheme);
    await shows(page, '#groups .good', 'Stable');
    writeWithoutKey();
    await shows(page, '#client-health', 'have no key');
    check(!(await page.$eval('#client-health', banner => banner.innerText)).includes('started at the end'), 'a note is in the banner');
    await click(page, '#client-health a');
    await shows(page, '#findings', JSON.stringify(producerId), 'auto.offset.reset');
    await shows(page, '#clients', 'billing-app', 'librdkafka', 'User:ANONYMOUS', '127.0.0.1', producerId, 'INVALID_RECORD');
    await look(page, name);
    for (const width of [400, 800, view.width]) {
      await page.setViewport({...view, width});
      await checkWholeWords(page, `the clients at ${width}`);
    }
    writeWithoutKey();
    await click(page, '#findings a[href="?topic=prices"]');
    await shows(page, '#findings', 'have no key');
    check(await page.$$eval('.finding', all => all.length) === 1, "a topic's page has the findings of others");
    await look(page, `topic-${name}`);
    await close(page);
  }

  const outline = await open(browser, `${overviewUrl}?group=billing`);
  await shows(outline, '#findings, #findings-note', 'started at the end', 'highwater doctor');
  check(!(await outline.evaluate(() => document.body.innerText)).includes('billing-app'), 'the level overview names a client');
  await look(outline, 'overview');
  await close(outline);

  const page = await open(browser, `${url}?group=billing`, {...DESKTOP, height: 1100});
  await shows(page, '#findings', 'Note: ', 'billing-app', 'auto.offset.reset');
  await shows(page, '#facts', 'subscribes to "orders"', 'the end, for which it had asked', 'waits for new records');
  await shows(page, '#rebalances', 'a member joined', 'billing-app');
  await look(page, 'group');
  execFileSync(binary, ['produce', 'orders', '-b', bootstrap], {input: 'paid\n'});
  await until(page, 'the end of the finding', () => !document.querySelector('.finding'));
  await shows(page, '#lags', 'caught up');
  check(await page.$eval('#lags', lags => lags.getBoundingClientRect().top < document.getElementById('facts').getBoundingClientRect().top), 'the facts push the lags down');
  await shows(page, '#tiles .good', 'Stable');
  await close(page);
}

run(browser => {
  const consumer = spawn('kcat', ['-b', bootstrap, '-X', 'client.id=billing-app', '-G', 'billing', 'orders'], {stdio: 'ignore'});
  return scenario(browser).finally(() => consumer.kill('SIGKILL'));
});
